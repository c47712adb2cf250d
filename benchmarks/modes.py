"""CPU time of a fresh run in each isolation mode, beside Monty, bubblewrap and a fork server inside it.

    python benchmarks/modes.py [run] [call] [pipeline] [sympy] [pandas] [--json FILE] [--quick]

Each variant is a process of its own, and its figure includes all its descendants. The variants take turns.
"""

import asyncio
import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import venv
from typing import NamedTuple

from peer_tools import has_monty
from process_tree import tree_cpu_seconds, wait_for_compilation
from quiet_run import PR_SET_CHILD_SUBREAPER
from report import Report, median, options  # first, because it selects the package

# isort: split
import wetware
from sizes import sized

MODES = ("default", "shared", "account", "process")
PLAIN, JAILED, FORKED, MONTY = PEERS = ("python -I", "bubblewrap", "fork server", "Monty")
CONCURRENCY = 4
ROUND_SECONDS = sized(0.6, 0)
"""The least CPU time of a variant's turn. Linux reports the time of ended processes in steps of 10 ms."""
ANSWER = "print(sum(map(int, '20 22'.split())))"
FORK_SERVER = """
import gc, json, os, sys
gc.freeze()
for line in sys.stdin:
    if not (pid := os.fork()):
        exec(json.loads(line), {})
        sys.stdout.flush()
        os._exit(0)
    os.waitpid(pid, 0)
"""


class Work(NamedTuple):
    source: str
    options: dict
    peers: tuple = ()


def preloaded(module, requirement):
    return Work(f"import {module}\n{ANSWER}", {"packages": [requirement], "imports": [module]})


WORKS = {
    "run": Work(ANSWER, {}, PEERS),
    "call": Work("print(await add(20, 22))", {"capabilities": {"add": lambda a, b: a + b}}, (MONTY,)),
    "pipeline": Work("seq 1000 | grep 42 | sort -n | head -n 1", {"shell": True}, (JAILED,)),
    "sympy": preloaded(*sized(("sympy", "sympy==1.14.0"), ("six", "six==1.17.0"))),
    "pandas": preloaded("pandas", "pandas"),
}


async def serve_with_node(mode):
    os.environ["WW_ISOLATION"], isolation = "", None if mode == "default" else mode

    async def run(work, remaining):
        for _ in remaining:
            result = await node.run(
                work.source, isolation=isolation, limits={"deadline": 600}, **work.options
            )
            assert result.stdout == "42\n", result

    async with wetware.Node() as node:
        while line := await asyncio.to_thread(sys.stdin.readline):
            name, count = json.loads(line)
            remaining = iter(range(count))
            try:
                await asyncio.gather(*(run(WORKS[name], remaining) for _ in range(CONCURRENCY)))
            except wetware.WetwareError as error:
                print(json.dumps(str(error)), flush=True)
            else:
                print("null", flush=True)


def serve_with_peer(peer, folder):
    # bubblewrap exits before its child is reaped, whose CPU time would otherwise go to init.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    venv.create(folder, symlinks=True)  # empty, because `.pth` files would slow the peer down
    python, jail = [f"{folder}/bin/python", "-I", "-c"], []
    if peer != PLAIN:
        jail = ["bwrap", "--unshare-all", "--cap-drop", "ALL", "--as-pid-1", "--die-with-parent"]
        for path in ("/usr", "/lib", "/lib64", sys.base_prefix, folder):
            jail += ["--ro-bind-try", path, path]
    if peer == FORKED:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        server = subprocess.Popen([*jail, *python, FORK_SERVER], text=True, **pipes)
    for line in sys.stdin:
        name, count = json.loads(line)
        work = WORKS[name]
        for _ in range(count):
            if peer == FORKED:
                print(json.dumps(work.source), file=server.stdin, flush=True)
                output = server.stdout.readline()
            else:
                command = ["/usr/bin/bash", "-c"] if work.options.get("shell") else python
                output = subprocess.check_output(
                    [*jail, *command, work.source], env={"PATH": "/usr/bin"}, text=True
                )
            assert output == "42\n", output
        with contextlib.suppress(ChildProcessError):
            while peer == JAILED:
                os.wait()
        print("null", flush=True)


def serve_with_monty():
    import pydantic_monty

    with pydantic_monty.Monty() as pool:
        for name, count in map(json.loads, sys.stdin):
            work = WORKS[name]
            source = work.source.replace("await ", "")  # Monty calls a plain host function directly
            functions = work.options.get("capabilities")
            for _ in range(count):
                printed = pydantic_monty.CollectString()
                with pool.checkout() as session:
                    session.feed_run(source, external_lookup=functions, print_callback=printed)
                assert printed.output == "42\n", printed.output
            print("null", flush=True)


class UnavailableError(Exception):
    """A work needs a package that is missing."""


def milliseconds_per_run(variant, work, count):
    before = tree_cpu_seconds(variant.pid)
    print(json.dumps([work, count]), file=variant.stdin, flush=True)
    if problem := json.loads(variant.stdout.readline()):
        raise UnavailableError(problem)
    time.sleep(sized(0.1, 0))  # a worker's exit is part of its cost
    return (tree_cpu_seconds(variant.pid) - before) * 1000 / count


def runs_per_round(variant, work):
    """Warm a variant up, and return how many runs fill its turn."""
    milliseconds_per_run(variant, work, 1)
    wait_for_compilation(variant.pid)
    milliseconds_per_run(variant, work, sized(2 * CONCURRENCY))
    count = sized(8 * CONCURRENCY)
    return max(count, int(ROUND_SECONDS * 1000 / max(milliseconds_per_run(variant, work, count), 0.5)))


def measure_turn(variant, work, count):
    milliseconds_per_run(variant, work, sized(CONCURRENCY))  # the other works have displaced its idle workers
    return milliseconds_per_run(variant, work, count)


def has_bubblewrap():
    probe = ["bwrap", "--unshare-all", "--ro-bind", "/", "/", "true"]
    return shutil.which("bwrap") and subprocess.run(probe, capture_output=True, check=False).returncode == 0


def available_peers():
    yield PLAIN
    if has_bubblewrap():
        yield from (JAILED, FORKED)
    if has_monty():
        yield MONTY


def measure(works, round_count):
    """Return the rounds, each with the milliseconds of every work and variant."""
    with contextlib.ExitStack() as stack:
        variants, counts = {}, {}
        for name in (*MODES, *available_peers()):
            command = [
                sys.executable,
                __file__,
                "--serve",
                name,
                stack.enter_context(tempfile.TemporaryDirectory()),
            ]
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            variants[name] = stack.enter_context(process)
        for work in works:
            names = [name for name in (*MODES, *WORKS[work].peers) if name in variants]
            try:
                counts |= {(work, name): runs_per_round(variants[name], work) for name in names}
            except UnavailableError as error:
                if work in ("run", "call"):  # they need no package
                    raise
                print(f"  {work} is skipped: {error}", file=sys.stderr)
        return [
            {
                (work, name): measure_turn(variants[name], work, count)
                for (work, name), count in counts.items()
            }
            for _ in range(round_count)
        ]


def main():
    chosen = options(__doc__.splitlines()[0], list(WORKS))
    report = Report("Isolation modes")
    rounds = measure(chosen.parts, sized(3 if chosen.quick else 7))
    for key in rounds[0]:
        report.add(": ".join(key), median([each[key] for each in rounds]), "ms")
    report.finish(chosen.json)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["--serve", name, _] if name == MONTY:
            serve_with_monty()
        case ["--serve", name, folder] if name in PEERS:
            serve_with_peer(name, folder)
        case ["--serve", name, _]:
            asyncio.run(serve_with_node(name))
        case _:
            main()
