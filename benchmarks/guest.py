"""Benchmark guests: memory of Python programs, host calls, and spawning.

    python benchmarks/guest.py [PART …] [--json FILE] [--quick]

Guests time their own calls, on an otherwise idle event loop. Go is skipped if it is not installed. For
CPU-bound code, see `ww bench native`.
"""

import asyncio
import gc
import sys
import tempfile
import time
from pathlib import Path

from package import PACKAGE

ROOT = Path(__file__).parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "tests")]

from guests import build
from report import Report, median, options
from sizes import TINY, sized
from wetware import Limits, Node
from wetware.schema.process_capnp import BytecodeCache_Server

PYTHON = ROOT / "benchmarks" / "programs" / "calls.py"
IDLE = "print('up')\nimport asyncio\nasyncio.run(asyncio.sleep(1e6))\n"
SMALL = b'(module (memory (export "memory") 1) (func (export "_start")))'
GUESTS = sized(100, 2)
MEGABYTE = bytes(1_000_000)
LARGE_MEMORY_LIMITS = Limits(memory=1 << 30)


class Echo(BytecodeCache_Server):
    """A server that responds immediately."""

    async def has(self, *, cid, context):
        return {"has": True}

    async def put(self, *, bytecode, context):
        raise NotImplementedError

    async def part(self, *, cid, offset, limit, context):
        raise NotImplementedError

    async def get(self, *, cid, context):
        return {"bytecode": MEGABYTE}


async def printed(process):
    text = (await process.stdout.read()).decode()
    if code := await process.wait():
        raise RuntimeError(f"the guest ended with {code}: {text}")
    return text.splitlines()


async def calls_c(report, node, count):
    program = await node.load(build.compile_c(ROOT / "examples" / "c" / "session.c"))

    async def start(calls):
        return await node.spawn(program, args=[str(calls)], stdout="capture", executor=True)

    one = [float((await printed(await start(count)))[1].split()[3]) for _ in range(sized(5))]
    report.add("C: a call to the host and back, p50", median(one), "µs", "RPC by hand on the stream")
    began = time.perf_counter()
    await printed(await start(count))
    report.add("C: calls per second, 1 guest", count / (time.perf_counter() - began), "/s")
    began = time.perf_counter()
    guests = [await start(count // 20) for _ in range(GUESTS)]
    await asyncio.gather(*map(printed, guests))
    report.add(
        "C: calls per second, 100 guests", len(guests) * (count // 20) / (time.perf_counter() - began), "/s"
    )


async def calls_go(report, node, count):
    program = await node.load(build.go_module("tests/guests/go/sessions"))
    echo = Echo()

    async def start(calls):
        return await node.spawn(
            program,
            args=["calls", str(calls)],
            stdout="capture",
            capabilities={"echo": echo},
            limits=LARGE_MEMORY_LIMITS,
        )

    async def run(calls):
        p50, p99, rate = (await printed(await start(calls)))[0].split()
        return float(p50), float(p99), float(rate)

    await run(10)
    rounds = [await run(count) for _ in range(sized(5))]
    report.add("Go: a call to the host and back, p50", median([r[0] for r in rounds]), "µs")
    report.add("Go: the same, p99", median([r[1] for r in rounds]), "µs")
    report.add("Go: calls per second, 1 guest", median([r[2] for r in rounds]), "/s")
    process = await node.spawn(
        program,
        args=["fetch", str(count // 20)],
        stdout="capture",
        capabilities={"echo": echo},
        limits=LARGE_MEMORY_LIMITS,
    )
    report.add("Go: results of 1 MB through RPC", float((await printed(process))[0].split()[1]), "MB/s")
    began = time.perf_counter()
    guests = [await start(count // 20) for _ in range(GUESTS)]
    await asyncio.gather(*map(printed, guests))
    report.add(
        "Go: calls per second, 100 guests",
        len(guests) * (count // 20) / (time.perf_counter() - began),
        "/s",
        note="starts included",
    )


async def calls_python(report, node, count):
    program = await node.load(PYTHON)
    echo = Echo()

    async def start(calls):
        return await node.spawn(
            program, args=["calls", str(calls)], stdout="capture", capabilities={"echo": echo}
        )

    async def told(process):
        p50, p99, rate = (await printed(process))[0].split()
        return float(p50), float(p99), float(rate)

    async def raw(what):
        process = await node.spawn(program, args=[what, str(count)], stdout="capture", raw=True)
        process.channel.receive(process.channel.feed, lambda: None)
        return (await told(process))[0]

    await told(await start(10))
    calls, protocols, streams = [], [], []
    for _ in range(sized(5)):  # alternate, so that background load affects all equally
        calls.append(await told(await start(count)))
        protocols.append(await raw("raw"))
        streams.append(await raw("streams"))
    p50 = median([row[0] for row in calls])
    report.add("Python: a call to the host and back, p50", p50, "µs")
    report.add("Python: the same, p99", median([row[1] for row in calls]), "µs")
    report.add("Python: raw echo of as many bytes, by a protocol, p50", median(protocols), "µs")
    report.add("Python: raw echo of as many bytes, by asyncio's streams, p50", median(streams), "µs")
    # A program awaits its calls, so the fair baseline is one that awaits bytes on a raw stream.
    report.add("Python: call / raw echo by asyncio's streams", p50 / median(streams), "×")
    report.add("Python: call / raw echo by a protocol", p50 / median(protocols), "×", note="callbacks alone")
    report.add("Python: calls per second, 1 guest", median([row[2] for row in calls]), "/s")
    process = await node.spawn(
        program, args=["fetch", str(max(5, count // 20))], stdout="capture", capabilities={"echo": echo}
    )
    report.add("Python: results of 1 MB through RPC", float((await printed(process))[0]), "MB/s")
    each = max(20, count // 20)
    report.add(
        "Python: calls per second, 100 guests",
        await rate_of_many(node, program, echo, each),
        "/s",
        note="starts not included",
    )


async def rate_of_many(node, program, echo, each, guests=GUESTS):
    """Measure many guests, which start calling together when the host signals that all are up."""
    processes = [
        await node.spawn(
            program,
            args=["together", str(each)],
            stdin="pipe",
            stdout="capture",
            capabilities={"echo": echo},
        )
        for _ in range(guests)
    ]
    for process in processes:
        await process.stdout.read(3)
    began = time.perf_counter()
    for process in processes:
        process.stdin.write_eof()
    await asyncio.gather(*(process.wait() for process in processes))
    return guests * each / (time.perf_counter() - began)


async def spawns(report, node, count):
    """Measure a guest that repeatedly spawns a small cached module."""
    cid = (await node.load(SMALL)).cid
    ways = {"Python": (await node.load(PYTHON), {"args": ["spawns", str(count // 4), cid.binary.hex()]})}
    try:
        if not TINY:  # compiling the Go program would take most of the time
            program = await node.load(build.go_module("tests/guests/go/sessions"))
            ways["Go"] = (program, {"args": ["spawns", str(count // 4)], "limits": LARGE_MEMORY_LIMITS})
    except build.ToolchainMissing as missing:
        print(f"  Go: skipped, {missing}", file=sys.stderr)
    for language, (program, given) in ways.items():
        rows = []
        for _ in range(sized(5)):
            process = await node.spawn(program, stdout="capture", executor=True, **given)
            rows.append([float(value) / 1000 for value in (await printed(process))[0].split()[:2]])
        report.add(
            f"{language}: spawn of a cached small module, p50",
            median([row[0] for row in rows]),
            "ms",
            "until it is answered",
        )
        report.add(f"{language}: the same, p99", median([row[1] for row in rows]), "ms")


def written(folder, source):
    path = Path(folder) / "app.py"
    path.write_text(source)
    return path


def memory():
    """Return this process's proportional and private memory, in MB.

    The resident set size would count each page of the interpreter's image once per guest that maps it.
    """
    found = {}
    for line in Path("/proc/self/smaps_rollup").read_text().splitlines():
        name, _, rest = line.partition(":")
        if rest.endswith("kB"):
            found[name] = int(rest.split()[0]) / 1024
    return found["Pss"], found["Private_Dirty"]


async def density(report, node, count):
    """Measure a thousand live Python guests with idle event loops, without extrapolating."""
    guests = sized(200 if count < 1000 else 1000, 2)
    with tempfile.TemporaryDirectory() as folder:
        program = await node.load(written(folder, IDLE))
        warm = await node.spawn(program, stdout="capture")
        await warm.stdout.read(1)
        gc.collect()
        before = memory()
        began = time.perf_counter()
        processes = [await node.spawn(program, stdout="capture") for _ in range(guests)]
        for process in processes:
            await process.stdout.read(1)
        took = time.perf_counter() - began
        while any(info.state != "waiting" for info in node.ps()):
            await asyncio.sleep(0.1)
        live = len(node.ps())
        after = memory()
        report.add("Python: live guests", live - 1, "")
        report.add("Python: memory of all of them", (after[0] - before[0]) / 1024, "GB")
        report.add("Python: memory of each (PSS)", (after[0] - before[0]) / guests, "MB")
        report.add("Python: private dirty memory of each", (after[1] - before[1]) / guests, "MB")
        report.add("Python: start rate, up to the first line", guests / took, "/s")
        maps = len(Path("/proc/self/maps").read_text().splitlines())
        report.add("Python: memory maps of each", maps / guests, "")
        for process in [*processes, warm]:
            process.kill()
        for process in [*processes, warm]:
            await process.monitor()


PARTS = {
    "density": density,
    "c": calls_c,
    "python": calls_python,
    "go": calls_go,
    "spawn": spawns,
}


async def measure(chosen):
    report = Report("guests")
    count = sized(400 if chosen.quick else 4000, 20)
    for part in chosen.parts:
        print(part, file=sys.stderr)
        async with Node() as node:
            try:
                await PARTS[part](report, node, count)
            except build.ToolchainMissing as missing:
                print(f"  {part}: skipped, {missing}", file=sys.stderr)
    report.finish(chosen.json)


def main():
    asyncio.run(measure(options(__doc__.splitlines()[0], list(PARTS))))


if __name__ == "__main__":
    main()
