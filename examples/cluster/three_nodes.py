"""Start three local nodes, run a program on each through one of them, list the processes, and shut down.

    python examples/cluster/three_nodes.py [PROGRAM]

This does what you would do in four terminals, and prints each command. The nodes use a separate runtime
directory, so they do not join your other nodes.
"""

import contextlib
import json
import os
import shlex
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

HERE = Path(__file__).resolve().parent.parent
WW = [sys.executable, "-c", "from wetware.cli.main import main; main()"]
TIMEOUT_SECONDS = 60.0
"""A generous timeout for steps that normally take a second or two."""


class Node:
    """A `ww start` subprocess."""

    def __init__(self, env: dict[str, str], *words: str) -> None:
        say("ww start", *words)
        self.joined: set[str] = set()
        self.peer = ""
        self.address = ""
        self._some = threading.Condition()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - for as long as the node; shown where it fails
        self.process = subprocess.Popen(  # noqa: S603 - this is what a user would type
            [*WW, "start", "--json", *words],
            env=env,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self._errors,
        )
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            event = json.loads(line)
            with self._some:
                if event["event"] == "started":
                    self.peer, self.address = event["peer"], event["address"]
                elif event["event"] == "joined":
                    self.joined.add(event["peer"])
                self._some.notify_all()
        with self._some:
            self._some.notify_all()

    def wait_for(self, others: int) -> None:
        """Wait until the node has started and has discovered `others` peers."""
        with self._some:
            there = self._some.wait_for(
                lambda: self.process.poll() is not None or (self.peer and len(self.joined) >= others),
                TIMEOUT_SECONDS,
            )
        if not there or self.process.poll() is not None:
            self._errors.seek(0)
            log = self._errors.read().decode(errors="replace")
            raise SystemExit(f"a node did not start, or did not find the others\n{log}")

    def stop(self) -> int:
        """Stop the node gracefully, as Ctrl-C does, and return its exit code."""
        self.process.terminate()
        try:
            code = self.process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
            code = self.process.wait()
        self._reader.join()
        self._errors.close()
        return code


def say(*words: str) -> None:
    """Show a command as it would be typed."""
    print(f"\n$ {shlex.join(words[:1]).strip(chr(39))} {shlex.join(words[1:])}".rstrip(), flush=True)


def ww(env: dict[str, str], *words: str) -> str:
    """Run `ww`, and print and return its output."""
    say("ww", *words)
    done = subprocess.run(  # noqa: S603 - this is what a user would type
        [*WW, *words], env=env, stdout=subprocess.PIPE, text=True, check=False
    )
    print(done.stdout, end="", flush=True)
    if done.returncode:
        raise SystemExit(f"ww {words[0]} gave exit code {done.returncode}")
    return done.stdout


def main(program: str) -> int:
    """Run the demonstration."""
    spin = str(HERE / "spin.wat")
    with tempfile.TemporaryDirectory(prefix="ww-") as folder, contextlib.ExitStack() as nodes:
        env = {
            **{name: value for name, value in os.environ.items() if not name.startswith("WW_")},
            **{name: os.environ[name] for name in ("WW_CACHE",) if name in os.environ},
            "WW_RUNTIME": f"{folder}/run",
            "WW_DATA": f"{folder}/data",
        }
        started = []
        for name in ("anna", "bert", "cleo"):
            node = Node(env, "--meta", f"name={name}")
            nodes.callback(node.stop)
            started.append(node)
        for node in started:
            node.wait_for(len(started) - 1)
        ww(env, "ls")
        first = ("--peer", started[0].address)  # one node is enough to reach all of them
        for name in ("anna", "bert", "cleo"):
            ww(env, "cluster", "run", *first, "--on", name, program)
        begun = ww(env, "cluster", "run", *first, "--detach", "--spread", "3", spin).split()
        ww(env, "ps", *first)
        ww(env, "kill", *first, *begun)
        ww(env, "ps", *first)
        nodes.pop_all()
        print("\nstopping the nodes", flush=True)
        codes = [node.stop() for node in started]
    if any(codes):
        raise SystemExit(f"the nodes ended with {codes} instead of 0")
    print("all three have ended in order")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1] if len(sys.argv) > 1 else str(HERE / "hello.wat")))
