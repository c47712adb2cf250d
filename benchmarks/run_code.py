"""Requests per second of `/run_code`, beside an unconfined `python -I` behind the same server."""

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
from pathlib import Path

from package import PACKAGE
from report import Report, options
from sizes import sized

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
def gateway(prelude=""):
    """Run `ww gateway` with the additional template `shared`, and yield its pid, port and token."""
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
        ]
        with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True) as process:
            try:
                endpoint = next(line for line in process.stdout if "SANDBOX_FUSION" in line)
                token, port = re.search(r":(\w+)@.*:(\d+)", endpoint).groups()
                template = b'accounts = "all"\nisolation = "shared"'
                setting = [sys.executable, "-c", WW, "template", "set", "shared", "-"]
                subprocess.run(setting, env=env, input=template, check=True)
                yield process.pid, int(port), token
            finally:
                process.terminate()


def cpu_seconds(pid):
    """Return the CPU time of a process and its descendants, including those that have ended."""
    try:
        ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        children = " ".join(each.read_text() for each in Path(f"/proc/{pid}/task").glob("*/children"))
    except OSError:
        return 0.0
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + sum(map(cpu_seconds, children.split()))


async def send_requests(port, token, template, count):
    request = (
        f"POST /templates/{template}/run_code HTTP/1.1\r\nhost: localhost\r\nx-api-key: {token}\r\n"
        f"content-type: application/json\r\ncontent-length: {len(BODY)}\r\n\r\n{BODY}"
    ).encode()
    remaining = iter(range(count))

    async def connection():
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with contextlib.closing(writer):
            for _ in remaining:
                writer.write(request)
                head = await reader.readuntil(b"\r\n\r\n")
                body = await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))
                assert b'"stdout":"42\\n"' in body, body

    await asyncio.gather(*(connection() for _ in range(CONNECTIONS)))


def measure(server, template, count):
    """Return the requests per second, and the server's milliseconds of CPU time for each."""
    pid, port, token = server
    asyncio.run(send_requests(port, token, template, 2 * CONNECTIONS))
    cpu, began = cpu_seconds(pid), time.perf_counter()
    asyncio.run(send_requests(port, token, template, count))
    return count / (time.perf_counter() - began), 1000 * (cpu_seconds(pid) - cpu) / count


def main():
    chosen, report = options(__doc__, ["shared", "isolated"]), Report("/run_code")
    count = sized(200 if chosen.quick else 1500, 2)
    with tempfile.TemporaryDirectory() as empty:
        venv.create(empty, symlinks=True)  # the `.pth` files of installed packages would slow down each start
        with gateway(f"PYTHON = {empty + '/bin/python'!r}{UNCONFINED}") as server:
            baseline, cpu = measure(server, "default", count)
    report.add("python -I", baseline, "requests/s", note=f"{cpu:.1f} ms of CPU each")
    with gateway() as server:
        for part, template, factor, target in ("shared", "shared", 5, 4), ("isolated", "default", 1, 0.8):
            if part in chosen.parts:
                rate, cpu = measure(server, template, factor * count)
                report.add(part, rate, "requests/s", note=f"{cpu:.1f} ms of CPU each")
                report.add(f"{part}, beside python -I", rate / baseline, "times", f">= {target}")
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
