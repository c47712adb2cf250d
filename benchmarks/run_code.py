"""Requests per second of `/run_code`, beside an unconfined `python -I` behind the same server.

The variants alternate, so that background load affects all equally.
"""

import asyncio
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import venv

from package import PACKAGE
from process_tree import tree_cpu_seconds, wait_for_compilation
from report import Report, median, options
from sizes import sized

BASELINE = "python -I"
CONNECTIONS = sized(16, 2)
BODY = json.dumps(
    {
        "language": "python",
        "code": "print(sum(map(int, input().split())))",
        "stdin": "20 22",
        "run_timeout": 200,
    }
)
WW = "from wetware.cli.main import main; main()"
UNCONFINED = """
import asyncio
from subprocess import PIPE
from wetware.tokens.session import TokenSession

async def run(self, source, *, stdin, **_):
    command = PYTHON, "-I", "-c", source
    child = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, stderr=PIPE)
    out, errors = await child.communicate(stdin.encode())
    rest = dict(reason="", limit="", seconds=0, cpu=0, files={})
    return dict(stdout=out.decode(), stderr=errors.decode(), exit_code=child.returncode, **rest)

TokenSession.run = run
"""


@contextlib.contextmanager
def gateway(prelude="", *words):
    """Run `ww gateway` with the templates `shared` and `account`, and yield its pid, port and token."""
    with tempfile.TemporaryDirectory() as folder:
        env = {name: value for name, value in os.environ.items() if name != "WW_PEERS"}
        env |= {"PYTHONPATH": str(PACKAGE), "WW_DATA": f"{folder}/data", "WW_RUNTIME": f"{folder}/run"}
        command = [
            sys.executable,
            "-c",
            prelude + WW,
            "gateway",
            "--listen",
            "127.0.0.1:0",
            "--rate",
            "99999",
            *words,
        ]
        with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True) as process:
            try:
                endpoint = next(line for line in process.stdout if "SANDBOX_FUSION" in line)
                token, port = re.search(r":(\w+)@.*:(\d+)", endpoint).groups()
                for mode in ("shared", "account"):
                    template = f'accounts = "all"\nisolation = "{mode}"'.encode()
                    setting = [sys.executable, "-c", WW, "template", "set", mode, "-"]
                    subprocess.run(setting, env=env, input=template, check=True)
                yield process.pid, int(port), token
            finally:
                process.terminate()


async def send_requests(port, token, template, count, sockets=(None,) * CONNECTIONS):
    request = (
        f"POST /templates/{template}/run_code HTTP/1.1\r\nhost: localhost\r\nx-api-key: {token}\r\n"
        f"content-type: application/json\r\ncontent-length: {len(BODY)}\r\n\r\n{BODY}"
    ).encode()
    remaining = iter(range(count))

    async def connection(sock):
        address = () if sock else ("127.0.0.1", port)
        reader, writer = await asyncio.open_connection(*address, sock=sock)
        with contextlib.closing(writer):
            for _ in remaining:
                writer.write(request)
                head = await reader.readuntil(b"\r\n\r\n")
                body = await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))
                assert b'"stdout":"42\\n"' in body, body

    await asyncio.gather(*map(connection, sockets))


def measure(server, template, count):
    """Return the requests per second, and the server's milliseconds of CPU time for each."""
    pid, port, token = server
    asyncio.run(send_requests(port, token, template, 2 * CONNECTIONS))
    cpu, began = tree_cpu_seconds(pid), time.perf_counter()
    asyncio.run(send_requests(port, token, template, count))
    return count / (time.perf_counter() - began), 1000 * (tree_cpu_seconds(pid) - cpu) / count


def main():
    chosen, report = options(__doc__, ["shared", "account", "isolated"]), Report("/run_code")
    count = sized(100 if chosen.quick else 300, 2)
    with contextlib.ExitStack() as stack:
        empty = stack.enter_context(tempfile.TemporaryDirectory())
        venv.create(empty, symlinks=True)  # the `.pth` files of installed packages would slow down each start
        unconfined = stack.enter_context(gateway(f"PYTHON = {empty + '/bin/python'!r}{UNCONFINED}"))
        server = stack.enter_context(gateway())
        variants = {
            BASELINE: (unconfined, "default", count),
            "shared": (server, "shared", 4 * count),
            "account": (server, "account", 4 * count),
            "isolated": (server, "default", count),
        }
        for part in chosen.parts:
            measure(*variants[part][:2], 1)
        wait_for_compilation(server[0])
        rounds = [
            {name: measure(*variants[name]) for name in (BASELINE, *chosen.parts)}
            for _ in range(sized(3 if chosen.quick else 7))
        ]
    for name in rounds[0]:
        report.add(name, median([each[name][0] for each in rounds]), "requests/s")
        report.add(f"{name}: CPU time", median([each[name][1] for each in rounds]), "ms")
        if name != BASELINE:
            ratio = median([each[name][0] / each[BASELINE][0] for each in rounds])
            report.add(f"{name} / {BASELINE}", ratio, "×")
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
