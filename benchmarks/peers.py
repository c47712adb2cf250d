"""Compare processes and calls with Erlang, go-capnp, NATS and the operating system, alternating in one run.

    python benchmarks/peers.py [PART …] [--json FILE] [--quick]

Each system is compiled as its users would compile it, all figures are medians, and all servers listen only on
loopback. The full table needs erl and erlc, go, and nats-server with nats-py.
"""

import contextlib
import importlib.util
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from package import PACKAGE

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "tests" / "capnp")]

from peer_tools import PROGRAMS, erlang, go_client, report_skipped
from report import Report, options
from sizes import sized
from wetware.bench.measuring import median, ratio, run_interleaved

ROUNDS = {True: 3, False: 9}


class Side:
    """A subprocess that executes one command per input line."""

    def __init__(self, *command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def line(self):
        if not (line := self.process.stdout.readline()):
            raise RuntimeError(f"{self.process.args} exited unexpectedly")
        return line

    def ask(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        answer = self.line()
        return json.loads(answer) if answer.startswith("[") else [float(word) for word in answer.split()]

    def end(self):
        self.process.stdin.close()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


class Sides(contextlib.ExitStack):
    """The subprocesses of one row, which are stopped when it is done."""

    def python(self, *words):
        side = Side(sys.executable, str(PROGRAMS / "side.py"), *words)
        self.callback(side.end)
        side.line()
        return side

    def beam(self, name=None):
        """Start Erlang, as a distributed node if it has a name. Return None if it is not installed."""
        if (command := erlang()) is None:
            return None
        named = ["-name", f"{name}@127.0.0.1", "-setcookie", "benchmark"] if name else []
        side = Side(command[0], *named, *command[1:])
        self.callback(side.end)
        side.ask("up")
        return side

    def epmd(self):
        """Start Erlang's port mapper on loopback."""
        if shutil.which("epmd") is not None:
            process = subprocess.Popen(["epmd", "-address", "127.0.0.1"], stderr=subprocess.DEVNULL)
            self.callback(process.wait)
            self.callback(process.kill)
            time.sleep(0.5)


def compare(report, quick, sides, unit, *columns):
    """Measure the sides alternately. The first side is wetware. Return each side's results by round."""
    for side in sized(sides.values(), ()):
        side()  # once, to warm up
    found = run_interleaved(sides, sized(ROUNDS[quick]))
    first = next(iter(found))
    for index, column in enumerate(columns):
        for name in found:
            mine, theirs = ([value[index] for value in found[one]] for one in (first, name))
            note = "" if name == first else f"wetware / {name}: {ratio(mine, theirs):.3g}"
            report.add(f"{column}: {name}", median(theirs), unit, note=note)
    return found


def spawn(report, quick):
    with Sides() as sides:
        ours, system, beam = sides.python("wetware"), sides.python("system"), sides.beam()
        ways = {
            "wetware": lambda: ours.ask("spawn 1000"),
            "posix_spawn of /bin/true": lambda: system.ask("posix 100"),
            "asyncio's /bin/true": lambda: system.ask("asyncio 50"),
        }
        if beam is not None:
            ways["Erlang"] = lambda: beam.ask("spawn 20000")
        compare(report, quick, ways, "µs", "spawn, run, exit, wait, p50")


def memory(report, quick):
    with Sides() as sides:
        ours, system, beam = sides.python("wetware"), sides.python("system"), sides.beam()
        ways = {"wetware": lambda: ours.ask("memory 2000"), "sleep": lambda: system.ask("memory 50")}
        if beam is not None:
            ways["Erlang"] = lambda: beam.ask("memory 100000")
        compare(report, quick, ways, "bytes", "an idle process")


def calls(report, quick):
    """Measure calls between two processes, both sequential and with 1,000 in flight."""
    import rpc

    with Sides() as sides:
        folder = sides.enter_context(tempfile.TemporaryDirectory())
        server = rpc.Server("wetware", folder)
        sides.callback(server.end)
        measures = (rpc.sequential, rpc.in_flight)
        ways = {"wetware": lambda: [rpc.run(rpc.ours, server, "unix", one) for one in measures]}
        if (client := go_client()) is not None:
            path = f"{folder}/go.sock"
            served = Side(client, "serve", path)
            sides.callback(served.end)
            served.line()
            ways["go-capnp"] = lambda: [
                float(word) for word in subprocess.check_output([client, "calls", path]).split()
            ]
        sides.epmd()
        if (beam := sides.beam("one")) is not None:
            sides.beam("other")
            ways["Erlang, between nodes"] = lambda: beam.ask("calls other@127.0.0.1 3000")
        if (asking := nats(sides)) is not None:
            ways["NATS, request and reply"] = lambda: asking.ask("calls 500")
        compare(report, quick, ways, "calls/s", "calls, sequential", "calls, 1,000 in flight")


def nats(sides):
    if shutil.which("nats-server") is None or importlib.util.find_spec("nats") is None:
        return report_skipped("NATS", "it needs nats-server (Debian) and nats-py")
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])
    server = subprocess.Popen(["nats-server", "-a", "127.0.0.1", "-p", port], stderr=subprocess.DEVNULL)
    sides.callback(server.wait)
    sides.callback(server.kill)
    time.sleep(1)
    sides.python("nats-server", port)
    return sides.python("nats-client", port)


def remote(report, quick):
    with Sides() as sides:
        sides.epmd()
        ours, local, beam = sides.python("cluster"), sides.python("wetware"), sides.beam("one")
        ways = {
            "wetware": lambda: ours.ask("here 300"),
            "wetware, local spawn": lambda: local.ask("spawn 300"),
            "wetware, through a second node": lambda: ours.ask("there 100"),
        }
        if beam is not None:
            sides.beam("other")
            ways["Erlang"] = lambda: beam.ask("remote other@127.0.0.1 2000")
        found = compare(report, quick, ways, "µs", "remote spawn, monitor, exit, p50")
        medians = ([p50 for p50, _ in found[name]] for name in ("wetware", "wetware, local spawn"))
        report.add("remote spawn / local spawn", ratio(*medians), "×")


def measure_failure_detection(report, quick):
    """Measure the time from kill -9 of a node until a monitor on another node fires."""
    with Sides() as sides:
        sides.epmd()
        ours, beam = sides.python("cluster"), sides.beam("one")

        def down():
            with Sides() as others:
                other = others.beam("other")
                beam.process.stdin.write("watch other@127.0.0.1\n")
                beam.process.stdin.flush()
                assert beam.line() == "watching\n"
                time.sleep(0.5)
                began = time.time()
                other.process.kill()
                told = float(beam.line())
                time.sleep(0.3)  # wait until epmd has released the name
                return [(told - began) * 1e6]

        ways = {"wetware": lambda: ours.ask("watch 1")}
        if beam is not None:
            ways["Erlang"] = down
        compare(report, quick, ways, "µs", "kill -9 of a node, until a monitor fires")


PARTS = {
    "spawn": spawn,
    "memory": memory,
    "calls": calls,
    "remote": remote,
    "death": measure_failure_detection,
}


def main():
    chosen = options(__doc__.splitlines()[0], list(PARTS))
    report = Report("peers")
    for part in chosen.parts:
        PARTS[part](report, chosen.quick)
    report.finish(chosen.json)


if __name__ == "__main__":
    os.environ.pop("ERL_FLAGS", None)  # these flags could open other ports
    main()
