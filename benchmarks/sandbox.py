"""Benchmark snippets in fresh interpreters: `Node.run` against a `python -I` subprocess and pyeryx.

pyeryx is included if it is installed. The variants alternate, so that background load affects all equally;
compare the ratios. `memory` reports the peak and the final memory of a process that ran 20 concurrent
snippets of one variant, counting shared pages once. `neighbours` measures the snippets of 20 well-behaved
users, alone and alongside hostile ones (`tests/sandbox/hostile_snippets.py`).
"""

import asyncio
import resource
import subprocess
import sys
import time
from pathlib import Path

import wetware
from peer_tools import installed
from report import Report, median, percentile
from report import options as parse
from sizes import sized
from wetware.errors import LocalError

SOURCE = "print(sum(range(1000)))"
EXPECTED = "499500"
ROUNDS = 40
CONCURRENCY = sized(20, 2)
STANDBY = 4
HOSTILE = 4
EACH_RUNS = 40

FRESH, READY, PERSISTENT, OTHER, PROCESS = (
    "Node.run",
    f"Node(standby={STANDBY}).run",
    "persistent interpreter",
    "pyeryx",
    "python -I",
)


async def in_a_process():
    child = await asyncio.create_subprocess_exec(
        sys.executable, "-I", "-c", SOURCE, stdout=asyncio.subprocess.PIPE
    )
    return (await child.communicate())[0].decode()


def pyeryx():
    """Return a function that runs the snippet with pyeryx, or None if that is not installed."""
    if not installed("eryx"):
        return None
    import eryx

    sandbox = eryx.Sandbox()

    async def run():
        return (await asyncio.to_thread(sandbox.execute, SOURCE)).stdout_text

    return run


def on(node):
    async def run():
        return (await node.run(SOURCE)).stdout

    return run


async def timed(kind, count):
    """Return the milliseconds until all `count` runs have ended."""
    began = time.perf_counter()
    outputs = await asyncio.gather(*(kind() for _ in range(count)))
    took = (time.perf_counter() - began) * 1000
    assert all(output.strip() == EXPECTED for output in outputs), outputs
    return took


async def settled(node):
    """Wait until the standby interpreters are ready again, so that they do not slow the next variant."""
    while node._parts[2]._ahead.ready_count < STANDBY:
        await asyncio.sleep(0.001)


async def speed(report, parts, quick):
    async with wetware.Node() as node, wetware.Node(standby=STANDBY) as ready, node.interpreter() as python:

        async def persistent():
            return (await python.run(SOURCE)).stdout

        kinds = {
            FRESH: on(node),
            READY: on(ready),
            PERSISTENT: persistent,
            OTHER: pyeryx(),
            PROCESS: in_a_process,
        }
        kinds = {name: kind for name, kind in kinds.items() if kind is not None}
        for count, rounds in parts:
            times = {name: [] for name in kinds}
            used = {name: [] for name in kinds}
            for turn in range(sized(rounds // 4 if quick else rounds) + 1):
                for name, kind in kinds.items():
                    before = time.process_time()
                    took = await timed(kind, count)
                    await settled(ready) if name == READY else None
                    if turn:  # the first round is a warm-up
                        times[name].append(took)
                        used[name].append((time.process_time() - before) * 1000 / count)
            base = OTHER if OTHER in kinds else PROCESS
            for name, values in times.items():
                what = f"{name}, {count} concurrent" if count > 1 else name
                ratio = median(values) / median(times[base])
                note = f"{ratio:.2f} of {base}"
                report.add(what, median(values), "ms", note=note)
                if name != PROCESS and count == 1:  # a subprocess uses its CPU time elsewhere
                    report.add(f"{name}, CPU time", median(used[name]), "ms")


async def hold(name):
    """Run many concurrent snippets of one variant, and print this process's peak memory."""
    if name == OTHER:
        kind = pyeryx()
        await timed(kind, CONCURRENCY)
        await timed(kind, CONCURRENCY)
    else:
        async with wetware.Node(standby=STANDBY if name == READY else 0) as node:
            await timed(on(node), CONCURRENCY)
            await timed(on(node), CONCURRENCY)
    status = Path("/proc/self/status").read_text()  # getrusage would include the parent's peak
    shares = Path("/proc/self/smaps_rollup").read_text()
    print(
        *(
            int(text.partition(name)[2].split()[0]) / 1e3
            for text, name in ((status, "VmHWM:"), (shares, "Pss:"))
        )
    )


def memory(report):
    for name in (FRESH, READY, OTHER):
        if name != OTHER or installed("eryx"):
            done = subprocess.run(
                [sys.executable, __file__, "--hold", name], stdout=subprocess.PIPE, check=True
            )
            most, held = map(float, done.stdout.split())
            report.add(f"{name}, memory", most, "MB")
            report.add(f"{name}, memory, shared pages counted once", held, "MB")


async def neighbours(report, quick):
    """Measure the p99 of normal snippets, alone and alongside ones that loop, fill memory, print or hang."""
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "sandbox"))
    from hostile_snippets import SNIPPETS

    hostile = [source for kind in ("cpu", "memory", "output", "deadline") for source in SNIPPETS[kind]]
    limits = wetware.Limits(memory="64MiB", cpu="300ms", deadline="1s", output="20kB")
    turns = sized((EACH_RUNS // 4 if quick else EACH_RUNS) // 2)

    async with wetware.Node() as node:
        run = on(node)

        async def friend(times):
            for _ in range(turns):
                times.append(await timed(run, 1))

        async def enemy(number):
            while True:
                await node.run(hostile[number % len(hostile)], limits=limits)
                number += HOSTILE

        alone, attacked = [], []
        for _ in range(2):  # alternate
            await asyncio.gather(*(friend(alone) for _ in range(CONCURRENCY)))
            enemies = [asyncio.create_task(enemy(number)) for number in range(HOSTILE)]
            await asyncio.gather(*(friend(attacked) for _ in range(CONCURRENCY)))
            for task in enemies:
                task.cancel()
            await asyncio.gather(*enemies, return_exceptions=True)
    report.add(f"{CONCURRENCY} neighbours, p99 alone", percentile(alone, 0.99), "ms")
    ratio = percentile(attacked, 0.99) / percentile(alone, 0.99)
    report.add(f"{CONCURRENCY} neighbours, p99 with {HOSTILE} hostile ones", percentile(attacked, 0.99), "ms")
    report.add("neighbours, p99 with hostile ones", ratio, "times the p99 alone", "<= 2")


SETUPS = {
    "numpy": """
a, m, i = random.random(1_000_000), random.random((300, 300)), random.integers(0, 1000, 1_000_000)
large = random.random((1000, 1000))
single, large_single, definite = m.astype("float32"), large.astype("float32"), m @ m.T + np.eye(300)
""",
    "pandas": """
import io
import pandas as pd
t = pd.DataFrame({
    "a": random.integers(0, 100, 100_000, dtype="int64"),
    "b": random.random(100_000),
    "c": random.choice(["tea", "milk", "bread"], 100_000),
    "d": pd.date_range("2024-01-01", periods=100_000, freq="min"),
})
u = pd.DataFrame({"a": range(100), "e": range(100)})
text = t[:20_000].to_csv(index=False)
""",
}
OPERATIONS = {
    "numpy": {
        "sum": "a.sum()",
        "exp": "np.exp(a)",
        "multiply and add": "a * 2 + 1",
        "sort": "np.sort(a)",
        "product of 300x300": "m @ m",
        "product of 300x300, float32": "single @ single",
        "dot of 1000x1000": "np.dot(large, large)",
        "dot of 1000x1000, float32": "np.dot(large_single, large_single)",
        "inverse of 300x300": "np.linalg.inv(m)",
        "inverse of 300x300, float32": "np.linalg.inv(single)",
        "solve of 1000x1000": "np.linalg.solve(large, large[0])",
        "Cholesky of 300x300": "np.linalg.cholesky(definite)",
        "QR of 300x300": "np.linalg.qr(m)",
        "eigh of 300x300": "np.linalg.eigh(definite)",
        "SVD of 300x300": "np.linalg.svd(m)",
        "cumulative sum": "np.cumsum(a)",
        "where": "np.where(a > 0.5, a, -a)",
        "unique of integers": "np.unique(i)",
        "fft": "np.fft.fft(a[:65536])",
    },
    "pandas": {
        "read_csv": "pd.read_csv(io.StringIO(text), parse_dates=['d'])",
        "groupby, sum": "t.groupby('a').b.sum()",
        "merge": "t.merge(u, on='a')",
        "sort_values": "t.sort_values('b')",
        "pivot_table": "t.pivot_table(index='a', columns='c', values='b')",
        "rolling mean": "t.b.rolling(20).mean()",
        "resample by day": "t.set_index('d').b.resample('D').sum()",
        "value_counts of text": "t.c.value_counts()",
        "str.upper": "t.c.str.upper()",
        "to_json": "t[:20_000].to_json()",
    },
}
MEASURE = """
import time
import numpy as np
random = np.random.default_rng(1)
SETUP
found = {}
for name, code in operations.items():
    code, best = compile(code, name, "eval"), 1e9
    for _ in range(rounds):
        began = time.process_time()
        eval(code)
        best = min(best, time.process_time() - began)
    found[name] = best * 1000
found
"""


async def packages(report, quick):
    """Compare preloaded numpy and pandas with `python -I`, and their operations with native ones."""
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "support"))
    import native_python

    limits = wetware.Limits(memory="1GiB", deadline="1h")
    async with wetware.Node() as node:
        for name, code in (("numpy", "numpy.arange(10).sum()"), ("pandas", "pandas.Series([1, 2]).sum()")):
            source = f"import {name}; print({code})"
            with_path = f"import sys; sys.path.insert(0, {str(native_python.folder())!r}); {source}"
            own = {"wall-clock time": [], "CPU time": []}
            native = {"wall-clock time": [], "CPU time": []}
            try:
                needs = {"packages": [name], "imports": [name], "limits": limits}
                await node.run(source, **needs)
            except LocalError as error:  # pandas comes with wetware-data
                print(f"{name} is skipped: {error}", file=sys.stderr)
                continue
            for _ in range(sized(5 if quick else 20)):
                began = time.perf_counter()
                own["CPU time"].append((await node.run(source, **needs)).cpu * 1000)
                own["wall-clock time"].append((time.perf_counter() - began) * 1000)
                began, before = time.perf_counter(), resource.getrusage(resource.RUSAGE_CHILDREN)
                subprocess.run([sys.executable, "-I", "-c", with_path], stdout=subprocess.PIPE, check=True)
                after = resource.getrusage(resource.RUSAGE_CHILDREN)
                used = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
                native["wall-clock time"].append((time.perf_counter() - began) * 1000)
                native["CPU time"].append(used * 1000)
            for what, values in own.items():
                report.add(f"{name}, {what}", median(values), "ms")
                ratio = median(values) / median(native[what])
                report.add(f"{name}, {what} / python -I", ratio, "×", "<= 0.1")
            source, values = (
                MEASURE.replace("SETUP", SETUPS[name]),
                {"operations": OPERATIONS[name], "rounds": sized(9)},
            )
            result = await node.run(source, packages=[name], values=values, limits=limits)
            assert result.ok, result.stderr
            for operation, took in native_python.run(source, values).items():
                report.add(f"{name}, {operation}", result.value[operation] / took, "times native")


def main():
    if sys.argv[1:2] == ["--hold"]:
        asyncio.run(hold(sys.argv[2]))
        return
    options = parse(__doc__, ["one", "many", "memory", "neighbours", "packages"])
    report = Report("snippets")
    parts = {"one": (1, ROUNDS), "many": (CONCURRENCY, ROUNDS // 8)}
    asyncio.run(speed(report, [parts[part] for part in options.parts if part in parts], options.quick))
    if "memory" in options.parts:
        memory(report)
    if "neighbours" in options.parts:
        asyncio.run(neighbours(report, options.quick))
    if "packages" in options.parts:
        asyncio.run(packages(report, options.quick))
    report.finish(options.json)


if __name__ == "__main__":
    main()
