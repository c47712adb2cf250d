"""Compare the throughput and latency of `ww run --serve` and uvicorn, with the same application.

The servers alternate, so that background load affects all equally; compare the ratios. The client is a
minimal separate process. `starlette` uses the application in examples/serving. `component` compares
the CPU time for a request to a fresh instance of a Rust component with that of `wasmtime serve`.
"""

import asyncio
import contextlib
import http.client
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from peer_tools import installed, report_skipped, wstd_server
from process_tree import tree_cpu_seconds, wait_for_compilation
from report import Report, median, percentile
from report import options as parse
from sizes import sized

HERE = Path(__file__).parent
APP = HERE / "programs" / "served.py"
STARLETTE = HERE.parent / "examples" / "serving" / "app.py"
SECONDS = 2.0
ROUNDS = 5
WW = [sys.executable, "-m", "wetware", "run", "--serve", "127.0.0.1:0"]
UVICORN = "uvicorn"


class LoadConnection(asyncio.Protocol):
    """A connection that sends the next request as soon as it has a response."""

    def __init__(self, request, times, until):
        self._request = request
        self._times = times
        self._until = until
        self._size = 0
        self._have = 0
        self.over = asyncio.get_running_loop().create_future()

    def connection_made(self, transport):
        self._transport = transport
        self._ask()

    def _ask(self):
        self._began = time.perf_counter()
        self._transport.write(self._request)

    def data_received(self, data):
        if not self._size:
            assert data.startswith(b"HTTP/1.1 200"), data
            head = data.index(b"\r\n\r\n") + 4
            length = re.search(rb"content-length: (\d+)", data, re.IGNORECASE)
            self._size = head + int(length[1])  # every response has the same size
        self._have += len(data)
        if self._have >= self._size:
            self._have = 0
            now = time.perf_counter()
            self._times.append(now - self._began)
            if now < self._until:
                self._ask()
            else:
                self._transport.close()

    def connection_lost(self, error):
        if not self.over.done():
            self.over.set_result(error)


async def load(port, path, connections, seconds):
    """Return the requests per second, and the p99 latency in milliseconds."""
    times, loop = [], asyncio.get_running_loop()
    request = (
        f"GET {path} HTTP/1.1\r\nhost: 127.0.0.1\r\nuser-agent: benchmark\r\naccept: */*\r\n\r\n".encode()
    )
    began = time.perf_counter()
    askers = [
        (
            await loop.create_connection(
                lambda: LoadConnection(request, times, began + seconds), "127.0.0.1", port
            )
        )[1]
        for _ in range(connections)
    ]
    for asker in askers:
        await asker.over
    print(len(times) / (time.perf_counter() - began), percentile(times, 0.99) * 1000)


@contextlib.contextmanager
def server(command):
    """Start a server subprocess and provide its port and its pid."""
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as child:
        try:
            said = ""
            for line in child.stderr:
                said += line
                if found := re.search(r"http://127\.0\.0\.1:(\d+)", line):
                    yield int(found[1]), child.pid
                    break
            else:
                raise SystemExit(f"{command} did not start:\n{said}")
        finally:
            child.terminate()


def ask(port, path, connections, seconds):
    command = [sys.executable, __file__, "--load", str(port), path, str(connections), str(seconds)]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True)
    return tuple(map(float, done.stdout.split()))


def compare(report, title, servers, path, connections, quick):
    if UVICORN in servers and not installed(UVICORN):
        servers = {name: command for name, command in servers.items() if name != UVICORN}
    rates = {name: [] for name in servers}
    slowest = {name: [] for name in servers}
    with contextlib.ExitStack() as running:
        ports = {name: running.enter_context(server(command))[0] for name, command in servers.items()}
        for port in sized(ports.values(), ()):
            ask(port, path, connections, 0.5)
        for _ in range(sized(2 if quick else ROUNDS)):
            for name, port in ports.items():
                rate, slow = ask(port, path, connections, sized(SECONDS / 2 if quick else SECONDS, 0))
                rates[name].append(rate)
                slowest[name].append(slow)
    for name in servers:
        what = f"{title}, {connections} connections, {name}"
        ratio = median(rates[name]) / median(rates[UVICORN]) if UVICORN in rates else 0
        report.add(what, median(rates[name]), "/s", note=f"{ratio:.2f} of uvicorn" if ratio else "")
        report.add(f"{what}, p99", median(slowest[name]), "ms")


def cpu_per_request(port, pid, count):
    """Return the server's CPU milliseconds for each of some requests in sequence."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        before = tree_cpu_seconds(pid)
        for _ in range(count):
            connection.request("GET", "/")
            response = connection.getresponse()
            assert (response.status, bool(response.read())) == (200, True)
        return (tree_cpu_seconds(pid) - before) / count * 1000


def compare_components(report, component, quick):
    fresh, wasmtime = "a small request to a fresh Rust instance", "wasmtime serve"
    servers = {
        fresh: ([*WW, "--isolation", "shared", component], 500),
        f"{fresh}, isolation by account": ([*WW, "--isolation", "account", component], 200),
        f"{fresh}, isolation by process": ([*WW, "--isolation", "process", component], 30),
        "a small request to a reused Python process": ([*WW, "--isolation", "shared", APP], 500),
    }
    if shutil.which("wasmtime"):
        servers[wasmtime] = ["wasmtime", "serve", "-Scli", "--addr", "127.0.0.1:0", component], 500
    else:
        report_skipped(wasmtime, "wasmtime is not on PATH (https://wasmtime.dev)")
    times = {name: [] for name in servers}
    with contextlib.ExitStack() as running:
        started = {name: running.enter_context(server(command)) for name, (command, _) in servers.items()}
        for _, pid in started.values():
            wait_for_compilation(pid)
        for _ in range(1 + sized(2 if quick else ROUNDS)):  # the first round warms up
            for name, (_, count) in servers.items():
                times[name].append(cpu_per_request(*started[name], sized(count)))
    medians = {name: median(each[1:]) for name, each in times.items()}
    for name, milliseconds in medians.items():
        report.add(f"{name}, CPU time", milliseconds, "ms")
    if wasmtime in medians:
        report.add(f"{fresh} / {wasmtime}", medians[fresh] / medians[wasmtime], "x")


def main():
    if sys.argv[1:2] == ["--load"]:
        port, path, connections, seconds = sys.argv[2:]
        asyncio.run(load(int(port), path, int(connections), float(seconds)))
        return
    options = parse(__doc__, ["bare", "busy", "starlette", "fresh", "component"])
    report = Report("serving")
    uvicorn = [sys.executable, "-m", "uvicorn", "--no-access-log", "--port", "0", "--app-dir"]
    with tempfile.TemporaryDirectory() as scratch:
        servers = {
            UVICORN: [*uvicorn, str(APP.parent), "served:app"],
            "1 process": [*WW, str(APP)],
            "2 processes": [*WW, "--processes", "2", str(APP)],
        }
        if "bare" in options.parts:
            for connections in sized((1, 64), (1,)):
                compare(report, "minimal", servers, "/", connections, options.quick)
        if "busy" in options.parts:
            compare(report, "CPU-bound", servers, "/busy", sized(64, 2), options.quick)
        if "starlette" in options.parts:
            built = str(Path(scratch, "app.pyz"))
            subprocess.run(
                [sys.executable, "-m", "wetware", "build", str(STARLETTE), "-o", built],
                check=True,
                stdout=subprocess.DEVNULL,
            )
            servers = {
                UVICORN: [*uvicorn, str(STARLETTE.parent), "app:app"],
                "1 process": [*WW, built],
                "2 processes": [*WW, "--processes", "2", built],
            }
            for connections in sized((1, 64), (1,)):
                compare(report, "Starlette", servers, "/hello", connections, options.quick)
        if "fresh" in options.parts:
            compare(report, "--fresh", {"8 at a time": [*WW, "--fresh", str(APP)]}, "/", 8, options.quick)
        if "component" in options.parts and (component := wstd_server()):
            compare_components(report, component, options.quick)
    report.finish(options.json)


if __name__ == "__main__":
    main()
