"""A gateway with its defaults, at its capacity and at ten times that; its cluster; and its memory.

The capacity is one client for each core. Clients call as verl does, with a new connection for each run and a
retry only after status 504, or as E2B's client does, without any retry.
"""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from process_tree import wait_for_compilation
from report import Report, options
from run_code import PACKAGE, WW
from sizes import sized
from wetware.base.system.cpus import usable_cpus

COMPUTE = f"""
import time
end = time.process_time() + {sized(0.3, 0.01)}
while time.process_time() < end: sum(range(9999))
print(6 * 7000)
"""
COUNT_ALLOCATIONS = """
import ctypes, gc, signal
from wetware.raft.node.options import Options

def frequent_snapshots(self, init=Options.__init__, **given):
    init(self, **{**given, "snapshot_bytes": 256 << 10})

class Info(ctypes.Structure):
    _fields_ = [("sizes", ctypes.c_size_t * 10)]

def count(*_):
    gc.collect()
    mallinfo = ctypes.CDLL(None).mallinfo2
    mallinfo.restype = Info
    sizes = mallinfo().sizes
    with open(PIPE, "w") as pipe:
        print(sizes[4] + sizes[7], file=pipe)  # the bytes in use, in mappings and in arenas

Options.__init__ = frequent_snapshots
signal.signal(signal.SIGUSR1, count)
"""


class Machine(contextlib.ExitStack):
    """Starts nodes and a gateway on loopback, and calls that gateway."""

    prelude = ""

    def __init__(self):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        own = {
            "WW_DATA": f"{self.folder}/data",
            "WW_RUNTIME": f"{self.folder}/run",
            "PYTHONPATH": str(PACKAGE),
        }
        self.env = {name: value for name, value in os.environ.items() if name != "WW_PEERS"} | own

    def start(self, pattern, *words):
        """Start `ww`. Return the process, and the pattern's match in its output."""
        log = self.enter_context(tempfile.NamedTemporaryFile())  # noqa: SIM115 - this is an exit stack
        command = [sys.executable, "-c", self.prelude + WW, *map(str, words)]
        process = self.enter_context(subprocess.Popen(command, env=self.env, stdout=log, stderr=log))
        self.callback(process.kill)
        while True:
            has_ended, text = process.poll() is not None, Path(log.name).read_text()
            if found := re.search(pattern, text):
                return process, found
            assert not has_ended, text
            time.sleep(0.1)

    def start_gateway(self, *words):
        process, found = self.start(r"token:(\w+)@.*:(\d+)", "gateway", "--listen", "127.0.0.1:0", *words)
        self.token, self.port = found.groups()
        assert self.run_code("print(42000)")
        wait_for_compilation(process.pid)
        return process

    def post(self, path, body, sandbox="", method="POST"):
        headers = {"x-api-key": self.token, **({"e2b-sandbox-id": sandbox} if sandbox else {})}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(self.port), timeout=300)) as link:
            link.request(method, path, json.dumps(body), headers)
            try:
                return (reply := link.getresponse()).status, reply.read().decode()
            except http.client.HTTPException as error:
                return 0, repr(error)

    def run_code(self, code, retries=2):
        status, text = self.post("/run_code", {"code": code, "language": "python", "run_timeout": 3})
        return self.run_code(code, retries - 1) if status == 504 and retries else is_right(status, text)

    def create(self, _=None):
        status, text = self.post("/sandboxes", {"templateID": "base", "timeout": 3600})
        assert status == 201, text
        return json.loads(text)["sandboxID"]

    def execute(self, code, sandbox):
        return is_right(*self.post("/execute", {"code": code}, sandbox))


def is_right(status, text):
    if not (right := status == 200 and '"42000' in text and "ww: " not in text):
        print(f"wrong: {status} {text:.400}", file=sys.stderr)
    return right


def repeat(calls, during):
    """Repeat each call in its own thread while `during` runs. Return all results, and the seconds taken."""
    results, stop, began = [], threading.Event(), time.perf_counter()

    def client(call):
        while not stop.is_set():
            results.append(call())

    with ThreadPoolExecutor(len(calls)) as pool:
        clients = pool.map(client, calls)
        try:
            during()
        finally:
            stop.set()
        list(clients)
    return results, time.perf_counter() - began


def overload(machine, report):
    machine.start_gateway()
    cores = usable_cpus()
    clients = {
        "verl": [partial(machine.run_code, COMPUTE)] * 10 * cores,
        "E2B": [partial(machine.execute, COMPUTE, machine.create()) for _ in range(10 * cores)],
    }
    for name, calls in clients.items():
        rates = []
        for factor in 1, 2, 10:
            results, seconds = repeat(calls[: factor * cores], partial(time.sleep, sized(10, 0.1)))
            rates.append(sum(results) / seconds)
        report.add(f"{name}: peak", max(rates), "runs/s")
        report.add(f"{name}: wrong at ten times", results.count(False), "runs", f"of {len(results)}")
        report.add(f"{name}: correct at ten times / peak", rates[-1] / max(rates), "×")


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"127.0.0.1:{free.getsockname()[1]}"


def cluster(machine, report):
    addresses = [(free_address(), free_address()) for _ in range(3)]

    def start(number):
        words = "--listen", addresses[number][0], "--metrics", addresses[number][1]
        return machine.start(
            "listens on", "start", "--no-multicast", "--data", machine.folder / str(number), *words
        )[0]

    def metric(name, number):
        with urllib.request.urlopen(f"http://{addresses[number][1]}/metrics") as reply:
            found = re.search(rf"(?m)^wetware_{name}\S* (\S+)", reply.read().decode())
        return float(found[1]) if found else 0

    def restart_all():
        for number, node in enumerate(nodes):
            while min(metric("store_voters_reachable", each) for each in range(3)) < 3:
                time.sleep(0.2)
            node.terminate()
            assert node.wait() == 0
            start(number)
            time.sleep(3)

    nodes = [start(number) for number in range(3)]
    machine.token = machine.start(r"e2b_\w+", "token", "create", "test")[1][0]
    machine.port = machine.start(
        r"at \S+:(\d+)", "gateway", "--listen", "127.0.0.1:0", "--peer", addresses[0][0]
    )[1][1]
    boxes = [machine.create() for _ in range(9)]
    assert all(machine.execute("x = 42000; print(x)", each) for each in boxes)
    awake = [metric("awake_sandboxes", number) for number in range(3)]
    report.add("sandboxes on the busiest of three nodes", 100 * max(awake) / sum(awake), "%")
    pause = "import time; time.sleep(0.1); "
    calls = [partial(machine.execute, pause + "print(x)", each) for each in boxes[:3]]
    results, _ = repeat([*calls, *[partial(machine.run_code, pause + "print(42000)", 0)] * 2], restart_all)
    report.add("failed in a rolling restart", results.count(False), "requests", f"of {len(results)}")


def memory(machine, report):
    """Together, the sandboxes need three times the node's memory."""
    machine.start_gateway("--max-memory", "512MiB")
    boxes = [machine.create() for _ in range(sized(16, 2))]
    fill = partial(machine.execute, "x = bytearray(b'ab') * (48 << 20); print(42000)")
    change = partial(machine.execute, "x.reverse(); print(42000 + x.count(b'a') - (48 << 20))")
    results = [*map(fill, boxes), *map(change, boxes)]
    report.add("sandboxes killed, used in turn", results.count(False), "sandboxes")
    with ThreadPoolExecutor(len(boxes)) as pool:
        report.add("sandboxes killed, used at once", [*pool.map(change, boxes)].count(False), "sandboxes")


def growth(machine, report):
    """Count the live allocations while sandboxes are created, paused, woken and killed."""

    def cycle(_):
        assert machine.execute("x = 42000; print(x)", box := machine.create())
        assert machine.post(f"/sandboxes/{box}/pause", {})[0] == 204
        assert machine.execute("print(x)", box)
        assert machine.post(f"/sandboxes/{box}", {}, method="DELETE")[0] == 204

    os.mkfifo(pipe := machine.folder / "allocations")
    machine.prelude, machine.env["PYTHONMALLOC"] = f"PIPE = {str(pipe)!r}{COUNT_ALLOCATIONS}", "malloc"
    process, step = machine.start_gateway(), sized(500)
    for number in range(1, sized(10, 2) + 1):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(cycle, range(step)))
        process.send_signal(signal.SIGUSR1)
        report.add(f"allocated after {number * step} cycles", int(pipe.read_text()) / (1 << 20), "MiB")


def main():
    parts = {each.__name__: each for each in (overload, cluster, memory, growth)}
    chosen, report = options(__doc__, list(parts)), Report("a busy gateway")
    for part in chosen.parts:
        with Machine() as machine:
            parts[part](machine, report)
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
