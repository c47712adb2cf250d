"""Compares the CPU time of fresh runs, host calls and large writes with those of another checkout.

    python3 make.py bench other_release -- PATH

Each checkout has a node in a process of its own, and the two measure each case by turns. Without a path, the
checkout is compared with itself, which shows the noise.
"""

import argparse
import asyncio
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from sizes import sized

CALLS = """(module
  (import "wasi_snapshot_preview1" "{name}" (func $call (param {kinds}) (result i32)))
  (memory (export "memory") 20) (data (i32.const 0) "\\00\\01\\00\\00{length}")
  (func (export "_start") (local $n i32)
    (loop $again
      (drop (call $call {arguments}))
      (local.set $n (i32.add (local.get $n) (i32.const 1)))
      (br_if $again (i32.lt_u (local.get $n) (i32.const {count}))))))"""


def module(name, arguments, count, length=0):
    kinds, values = "i32 " * len(arguments), " ".join(f"(i32.const {each})" for each in arguments)
    text = "".join(f"\\{byte:02x}" for byte in length.to_bytes(4, "little"))
    return CALLS.format(name=name, kinds=kinds, arguments=values, count=count, length=text).encode()


def writing(path, content):
    return f"data = {content}\nfor _ in range(10):\n    with open({path!r}, 'wb') as file: file.write(data)"


# name: (how it runs, the program, the number of runs per turn, the number of operations per run)
CASES = {
    "fresh run, Python": ("run", "1 + 1", 40, 1),
    "fresh run, module": ("spawn", b'(module (memory 1) (func (export "_start")))', 300, 1),
    "host call, module": ("spawn", module("fd_fdstat_get", (1, 16), 5000), 1, 5000),
    "host call, module, short write": ("spawn", module("fd_write", (1, 0, 1, 16), 5000, 4000), 1, 5000),
    "host call, Python, clock": ("session", "import time\nfor _ in range(5000): time.monotonic()", 1, 5000),
    "host call, Python, wall clock": ("session", "import time\nfor _ in range(2000): time.time()", 1, 2000),
    "host call, Python, stat": ("session", "import os\nfor _ in range(500): os.stat('/data')", 1, 500),
    "host call, Python, function": ("session", "for _ in range(500): nothing()", 1, 500),
    "1 MiB write, module": ("spawn", module("fd_write", (1, 0, 1, 16), 400, 256 << 10), 1, 100),
    "1 MiB write, Python, granted, binary": ("session", writing("/data/f", "b'\\xff' * 2**20"), 1, 10),
    "1 MiB write, Python, granted, text": ("session", writing("/data/f", "b'a' * 2**20"), 1, 10),
    "1 MiB write, Python, in memory": ("session", writing("/tmp/f", "b'\\xff' * 2**20"), 1, 10),
}


async def serve_turns():
    """Run each case that is named on standard input, and print its CPU time per operation."""
    from wetware import Dir, Node

    with tempfile.TemporaryDirectory() as folder:
        dirs, functions = {"/data": Dir(folder, writable=True)}, {"nothing": lambda: None}
        async with Node() as node, node.interpreter(dirs=dirs, capabilities=functions) as session:
            while name := (await asyncio.to_thread(sys.stdin.readline)).strip():
                how, program, runs, operations = CASES[name]
                begun = time.process_time()
                for _ in range(runs):
                    if how == "spawn":
                        assert await (await node.spawn(program, stdout="null")).wait() == 0
                    else:
                        result = await (node if how == "run" else session).run(program)
                        assert result.ok, result
                print((time.process_time() - begun) / runs / operations, flush=True)


def main():
    here = Path(__file__).parent.parent
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("other", nargs="?", type=Path, default=here, help="the other checkout")
    parser.add_argument("--turns", type=int, default=sized(15))
    given = parser.parse_args()
    sides = [
        subprocess.Popen(
            [sys.executable, __file__, "--serve"],
            env={**os.environ, "PYTHONPATH": str(root / "src")},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        for root in (here, given.other)
    ]

    def measure(side, name):
        print(name, file=side.stdin, flush=True)
        return float(side.stdout.readline())

    print(f"{'median CPU time in µs':40}{'this':>10}{'other':>10}{'ratio':>8}")
    for name in CASES:
        _, *turns = ([measure(side, name) for side in sides] for _ in range(1 + given.turns))
        this, other = (statistics.median(times) * 1e6 for times in zip(*turns, strict=True))
        print(f"{name:40}{this:10.2f}{other:10.2f}{statistics.median(a / b for a, b in turns):8.2f}")
    for side in sides:
        side.communicate("")


if __name__ == "__main__":
    asyncio.run(serve_turns()) if sys.argv[1:] == ["--serve"] else main()
