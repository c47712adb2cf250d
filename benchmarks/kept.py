"""Kept sandboxes in `ww gateway`: 10,000 with 100 kB of variables each, of which 200 are awake.

With --quick there are 1,000, and WETWARE_BENCH_SANDBOXES sets any other number. The part `isolated` has a
tenth of the sandboxes. All requests use E2B's routes over HTTP. The row for E2B's own client needs the
environment that `tests/gateway/test_e2b_clients.py` builds.

The part `files` uses wetware's own client. It compares a save after one edit among 6,900 generated files with
a save without files. WETWARE_BENCH_TREE names a tar archive to use instead, such as Django's source.
"""

import asyncio
import contextlib
import http.client
import json
import os
import random
import subprocess
import sys
import time
from pathlib import Path

from peer_tools import report_skipped
from process_tree import children, tree_cpu_seconds
from report import Report, median, options, percentile
from run_code import WW, gateway
from sizes import TINY, sized
from wetware import connect
from wetware.cluster.keys.key_file import load_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory

FILL = "import os; data = os.urandom(100_000); data[:8].hex()"
GENERATE = f"""
import os
for number in range({sized(6900, 120)}):
    os.makedirs(folder := f"tree/{{number // 100}}/{{number // 2}}", exist_ok=True)
    with open(path := f"{{folder}}/{{number}}.py", "wb") as file:
        file.write(os.urandom(6500))
"""
UNPACK = """
import glob, os, subprocess, sys
subprocess.run([sys.executable, "-m", "tarfile", "-e", "/tmp/archive", "tree"], check=True)
os.remove("/tmp/archive")
path = next(glob.iglob("tree/**/*.py", recursive=True))
"""
EDIT = "with open(path, 'a') as file: file.write('# edited')"
SETTLE_SECONDS = sized(12, 0)
E2B_PYTHON = Path(__file__).parent.parent / "build/clients/e2b/bin/python"
E2B_PROGRAM = """
import sys, time
from e2b_code_interpreter import Sandbox

for _ in range(int(sys.argv[1])):
    began, cpu = time.perf_counter(), time.process_time()
    sandbox = Sandbox.create("kept")
    assert sandbox.run_code("1 + 1").text == "2"
    print(1000 * (time.perf_counter() - began), 1000 * (time.process_time() - cpu))
    sandbox.kill()
"""


class Sandboxes:
    """A minimal client of a gateway, which checks that each sandbox wakes with its own data."""

    def __init__(self, pid, port, token):
        self.pid, self.port, self.token = pid, port, token
        self.connection = http.client.HTTPConnection("127.0.0.1", port)
        self.contents = {}

    def post(self, path, sandbox="", **body):
        self.connection.request(
            "POST", path, json.dumps(body).encode(), {"x-api-key": self.token, "e2b-sandbox-id": sandbox}
        )
        response = self.connection.getresponse()
        content = response.read()
        assert response.status < 300, content
        return json.loads(content.partition(b"\n")[0] or "{}")

    def create(self, _number):
        sandbox = self.post("/sandboxes", templateID="kept", timeout=86400)["sandboxID"]
        self.contents[sandbox] = self.post("/execute", sandbox, code=FILL)["text"]
        return sandbox

    def pause(self, sandbox):
        self.post(f"/sandboxes/{sandbox}/pause")

    def wake(self, sandbox):
        assert self.post("/execute", sandbox, code="data[:8].hex()")["text"] == self.contents[sandbox]

    def timed(self, work, items):
        """Return the milliseconds that each item has taken, and a note on the server's CPU time."""
        times, cpu = [], tree_cpu_seconds(self.pid)
        with contextlib.closing(self.connection):  # the server would close it while it is idle
            for item in items:
                began = time.perf_counter()
                work(item)
                times.append(1000 * (time.perf_counter() - began))
        return times, f"{1000 * (tree_cpu_seconds(self.pid) - cpu) / len(times):.1f} ms of CPU each"

    def timed_with_e2b(self, count):
        """Return the median milliseconds to create a sandbox and run a line, and the client's CPU time."""
        url = f"http://127.0.0.1:{self.port}"
        env = {"E2B_API_KEY": self.token, "E2B_API_URL": url, "E2B_SANDBOX_URL": url}
        output = subprocess.check_output([E2B_PYTHON, "-c", E2B_PROGRAM, str(count)], env=env)
        numbers = [float(each) for each in output.split()]
        return median(numbers[::2]), median(numbers[1::2])


def memory_bytes(pid):
    """Return the memory of a process and its descendants: their share of mapped pages, and page tables."""
    text = Path(f"/proc/{pid}/smaps_rollup").read_text() + Path(f"/proc/{pid}/status").read_text()
    own = sum(int(line.split()[1]) << 10 for line in text.split("\n") if line.startswith(("Pss:", "VmPTE:")))
    return own + sum(map(memory_bytes, children(pid)))


def disk_bytes(folder):
    return sum(path.stat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


def wait_until_quiet(pid):
    """Wait while the node recompiles the interpreter in the background."""
    for _ in range(sized(100, 0)):
        cpu = tree_cpu_seconds(pid)
        time.sleep(5)
        if tree_cpu_seconds(pid) - cpu < 0.5:
            return


def measure(add, boxes, data, count, awake, idle_seconds):
    def fill(number):
        boxes.pause(boxes.create(number))

    boxes.timed(fill, [0])
    boxes.timed(boxes.wake, boxes.contents)  # the first wake-up loads the interpreter
    wait_until_quiet(boxes.pid)
    if E2B_PYTHON.exists() and not TINY:
        taken, cpu = boxes.timed_with_e2b(awake)
        add("create and run one line, E2B's client", taken, "ms", f"{cpu:.1f} ms of the client's CPU")
    else:
        report_skipped("E2B's client", "run tests/gateway/test_e2b_clients.py, which installs it")
    times, note = boxes.timed(boxes.create, range(awake - 1))
    add("create and run one line", median(times), "ms", note)
    times, note = boxes.timed(boxes.pause, boxes.contents)
    add("save and sleep", median(times), "ms", note)
    times, note = boxes.timed(fill, range(count - awake))
    add("create, run and save, the last ones", median(times[-awake:]), "ms", note)
    time.sleep(SETTLE_SECONDS)
    times, note = boxes.timed(boxes.wake, random.sample(list(boxes.contents), awake))
    add("wake-up, median", median(times), "ms", note)
    add("wake-up, p99", percentile(times, 0.99), "ms")
    time.sleep(sized(75, 0))  # until the sandboxes have saved their changes
    wait_until_quiet(boxes.pid)
    cpu = tree_cpu_seconds(boxes.pid)
    time.sleep(idle_seconds)
    add("CPU when idle", 100 * (tree_cpu_seconds(boxes.pid) - cpu) / idle_seconds, "% of a core")
    add("memory", memory_bytes(boxes.pid) / 2**20, "MiB", f"{count:,} sandboxes, {awake} awake")
    size = disk_bytes(data)
    add("disk", size / 2**20, "MiB", f"{size / count / 1000:.0f} kB each")


def set_template(pid, isolation, more=""):
    """Give a gateway the template `kept`, and return its data directory."""
    variables = os.fsdecode(Path(f"/proc/{pid}/environ").read_bytes()).split("\0")
    env = dict(each.partition("=")[::2] for each in variables if each)
    template = f'accounts = "all"\nidle = "1d"\nisolation = "{isolation}"\n{more}'.encode()
    command = [sys.executable, "-c", WW, "template", "set", "kept", "-"]
    subprocess.run(command, env=env, input=template, check=True)
    return Path(env["WW_DATA"])


async def cpu_of_saves(pid, data):
    """Return the server's CPU milliseconds for a snippet and a save: without files, and with one edit."""
    runtime = RuntimeDirectory(data.with_name("run"))
    async with connect(ns="gateway", key=load_key(data / "account.key"), runtime=runtime) as client:
        sandboxes = (await client.reached()).sandboxes
        empty, full = [sandboxes[(await sandboxes.create("kept")).id] for _ in range(2)]
        if archive := os.environ.get("WETWARE_BENCH_TREE"):
            await full.files.write("/tmp/archive", await asyncio.to_thread(Path(archive).read_bytes))
        result = await full.run(UNPACK if archive else GENERATE, timeout=600)
        assert result.ok, result.stderr
        await full.save()
        await asyncio.to_thread(wait_until_quiet, pid)
        times, count = [], sized(10, 2)
        for sandbox, source in [(empty, "x = 1"), (full, EDIT)] * sized(7, 1):
            cpu = tree_cpu_seconds(pid)
            for _ in range(count):
                assert (await sandbox.run(source)).ok
                await sandbox.save()
            times.append(1000 * (tree_cpu_seconds(pid) - cpu) / count)
        return median(times[::2]), median(times[1::2])


def run_files_part(report):
    for isolation in ("shared", "process"):
        with gateway() as (pid, _, _):
            data = set_template(pid, isolation, 'limits = {files = "128MiB", memory = "512MiB"}')
            empty, full = asyncio.run(cpu_of_saves(pid, data))
        note = f"{full:.0f} ms of CPU, and {empty:.0f} ms without files"
        report.add(f"files, {isolation}: one edit and a save", full / max(empty, 1), "×", note)


def run_part(report, part, quick):
    def add(what, value, unit, note=""):
        report.add(f"{part}: {what}", value, unit, note)

    isolation, share = ("shared", 1) if part == "shared" else ("process", 10)
    count = int(os.environ.get("WETWARE_BENCH_SANDBOXES") or (1000 if quick else 10_000))
    sizes = sized(count // share, 3), sized(200 // share, 2), sized(60 if quick else 300, 0.1)
    with gateway() as (pid, port, token):
        measure(add, Sandboxes(pid, port, token), set_template(pid, isolation), *sizes)


def main():
    chosen, report = options(__doc__, ["shared", "isolated", "files"]), Report("kept sandboxes")
    for part in chosen.parts:
        if part == "files":
            run_files_part(report)
        else:
            run_part(report, part, chosen.quick)
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
