"""Nodes as OS processes, observed through their logs and stopped with the test.

Each fleet has its own runtime and data directories, so fleets never meet. Nodes are killed by pid and reaped,
however the test ends.
"""

import json
import os
import queue
import re
import signal
import subprocess
import sys
import textwrap
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ww_start import START

import wetware

SRC = Path(wetware.__file__).parents[1]  # the package that is tested, compiled or not
EXAMPLES = Path(__file__).parents[2] / "examples"
HELLO, SPIN = EXAMPLES / "hello.wat", EXAMPLES / "spin.wat"
SLEEP = Path(__file__).parents[1] / "guests" / "wat" / "sleep_forever.wat"
"""Runs until it is killed. Unlike `SPIN`, it takes no CPU time from parallel tests."""
WAIT_SECONDS = 60.0
"""Seconds after which a waiting test fails."""
NOTE = re.compile(
    rb"(?m)^ww: (loading .*; it is compiled unless it is already cached|done in \d+ s"
    rb"|compiling .*; the result is cached"  # from earlier releases
    rb"|building the interpreter for Python programs.*"
    rb"|waiting for .* to be sent and compiled; each node caches the result)\r?\n"
)
"""The note that `ww` prints on stderr if loading a program is slow, as on a busy machine."""


def environment(folder, **changes):
    """Return a clean environment with this source tree, the fleet's directories and the tests' cache."""
    foreign = {name for name in os.environ if name.startswith(("WW_", "_WW"))} - {"WW_CACHE", "WW_ISOLATION"}
    kept = {name: value for name, value in os.environ.items() if name not in foreign}
    return {
        **kept,
        "PYTHONPATH": str(SRC),
        "NO_COLOR": "1",
        "WW_RUNTIME": str(folder / "run"),
        "WW_DATA": str(folder / "data"),
        "WW_TIMEOUT": "60s",  # a busy machine must not fail a test
        **changes,
    }


def finish(process):
    """Wait for a command, and return its exit code, stdout and stderr."""
    out, errors = process.communicate(timeout=WAIT_SECONDS)
    return process.returncode, out.decode(), errors.decode()


class JsonLinesProcess:
    """A program that writes JSON lines.

    Attributes:
        events: the events that it has written so far.
    """

    def __init__(self, command, env):
        self.process = subprocess.Popen(
            command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        self.events = []
        self.errors = b""
        self._news = queue.Queue()
        self._seen = 0
        self._threads = [threading.Thread(target=self._read), threading.Thread(target=self._read_errors)]
        for thread in self._threads:
            thread.start()

    def _read(self):
        for line in self.process.stdout:
            self._news.put(json.loads(line))
        self._news.put(None)

    def _read_errors(self):
        self.errors = self.process.stderr.read()

    def event(self, name, cap=WAIT_SECONDS, **facts):
        """Return the next unconsumed event with this name and these fields."""
        end = time.monotonic() + cap
        while True:
            while self._seen < len(self.events):
                found = self.events[self._seen]
                self._seen += 1
                if found["event"] == name and all(found.get(key) == facts[key] for key in facts):
                    return found
            self._take(max(end - time.monotonic(), 0.001), f"{name} {facts}")

    def ever(self, name, cap=WAIT_SECONDS, **facts):
        """Return an event with this name, even if it was consumed before."""
        self._seen = 0
        return self.event(name, cap, **facts)

    def told(self, name):
        """Return all events with this name received so far."""
        while not self._news.empty() and self._news.queue[0] is not None:  # None: it has ended
            self._take(0.001, name)
        return [event for event in self.events if event["event"] == name]

    def _take(self, cap, wanted):
        try:
            found = self._news.get(timeout=cap)
        except queue.Empty:
            raise AssertionError(f"no {wanted}; it told {self.events}") from None
        if found is None:
            self._news.put(None)
            self.process.wait(timeout=WAIT_SECONDS)
            self._threads[1].join(timeout=WAIT_SECONDS)
            raise AssertionError(f"it ended without {wanted}: {self.events} {self.errors.decode()}")
        self.events.append(found)

    def send(self, number):
        self.process.send_signal(number)

    def stop(self, number=signal.SIGTERM):
        """Stop the program gracefully, and return its exit code."""
        self.process.send_signal(number)
        return self.process.wait(timeout=WAIT_SECONDS)

    def kill(self):
        """Kill the program with SIGKILL."""
        self.process.kill()
        self.process.wait(timeout=WAIT_SECONDS)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()  # SIGKILL also ends a process frozen by SIGSTOP
        self.process.wait(timeout=WAIT_SECONDS)
        for thread in self._threads:
            thread.join(timeout=WAIT_SECONDS)
        self.process.stdout.close()
        self.process.stderr.close()


class NodeProcess(JsonLinesProcess):
    """A node that has started."""

    def __init__(self, command, env, timeout=WAIT_SECONDS):
        super().__init__(command, env)
        try:
            facts = self.event("started", timeout)
        except BaseException:
            self.close()
            raise
        self.peer, self.address, self.server = facts["peer"], facts["address"], facts["server"]
        self.short = self.peer.removeprefix("12D3KooW")[:8]


class Fleet:
    """The nodes of one test, and the `ww` command of their user."""

    def __init__(self, folder, **changes):
        self.folder = folder
        self.env = environment(folder, **changes)
        self.nodes = []
        self._program = START

    def patch(self, source):
        """Run Python source at the start of every node and command that is started from now on."""
        self._program = f"{textwrap.dedent(source)}\n{self._program}"

    def start(self, *words, env=None, prefix=()):
        """Start a node. `prefix` is a wrapper command, such as `ip netns exec NAME`."""
        command = [*prefix, sys.executable, "-c", self._program, "start", "--json", *words]
        timeout = WAIT_SECONDS + 4 * len(self.nodes)  # the running nodes compete with it for the CPU
        node = NodeProcess(command, {**self.env, **(env or {})}, timeout)
        self.nodes.append(node)
        return node

    def start_many(self, count, *words):
        """Start several nodes together, and wait until they see each other."""
        with ThreadPoolExecutor(4) as pool:
            nodes = list(pool.map(lambda _: self.start(*words), range(count)))
        self.meet(nodes, cap=WAIT_SECONDS + 4 * count)
        return nodes

    def meet(self, nodes, cap=WAIT_SECONDS):
        """Wait until each node has logged that all others joined."""
        for node in nodes:
            for other in nodes:
                if other is not node:
                    node.ever("joined", cap, peer=other.peer)

    def ww(self, *words, stdin=b"", code=None, prefix=(), **changes):
        """Run `ww` to completion."""
        done = subprocess.run(
            [*prefix, sys.executable, "-c", self._program, *map(str, words)],
            env={**self.env, **changes},
            input=stdin,
            capture_output=True,
            timeout=WAIT_SECONDS,
            check=False,
        )
        done.stderr = NOTE.sub(b"", done.stderr)
        if code is not None:
            assert done.returncode == code, (done.returncode, done.stdout.decode(), done.stderr.decode())
        return done

    def ask(self, *words, code=0, **options):
        """Return the parsed output of `ww … --json`."""
        return json.loads(self.ww(words[0], "--json", *words[1:], code=code, **options).stdout)

    def command(self, *words, prefix=(), **changes):
        """Start a long-running `ww` command, such as `ww cluster run`."""
        return subprocess.Popen(
            [*prefix, sys.executable, "-c", self._program, *map(str, words)],
            env={**self.env, **changes},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def close(self):
        for node in self.nodes:
            node.close()
