"""Benchmark snippets beside hostile neighbours, and the operations of numpy and pandas.

`neighbours` measures the snippets of 20 well-behaved users, alone and alongside hostile ones
(`tests/sandbox/hostile_snippets.py`). For the cost of a fresh run, see `modes.py`.
"""

import asyncio
import sys
import time
from pathlib import Path

import wetware
from report import Report, percentile
from report import options as parse
from sizes import sized
from wetware.errors import LocalError

SOURCE = "print(sum(range(1000)))"
EXPECTED = "499500"
CONCURRENCY = sized(20, 2)
HOSTILE = 4
EACH_RUNS = 40


async def milliseconds_of_run(node):
    began = time.perf_counter()
    result = await node.run(SOURCE)
    took = (time.perf_counter() - began) * 1000
    assert result.stdout.strip() == EXPECTED, result
    return took


async def neighbours(report, quick):
    """Measure the p99 of normal snippets, alone and alongside ones that loop, fill memory, print or hang."""
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "sandbox"))
    from hostile_snippets import SNIPPETS

    hostile = [source for kind in ("cpu", "memory", "output", "deadline") for source in SNIPPETS[kind]]
    limits = wetware.Limits(memory="64MiB", cpu="300ms", deadline="1s", output="20kB")
    turns = sized((EACH_RUNS // 4 if quick else EACH_RUNS) // 2)

    async with wetware.Node() as node:

        async def friend(times):
            for _ in range(turns):
                times.append(await milliseconds_of_run(node))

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
    report.add("neighbours, p99 with hostile ones", ratio, "times the p99 alone")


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


async def packages(report):
    """Compare the operations of numpy and pandas with native ones."""
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "support"))
    import native_python

    limits = wetware.Limits(memory="1GiB", deadline="1h")
    async with wetware.Node() as node:
        for name, operations in OPERATIONS.items():
            source = MEASURE.replace("SETUP", SETUPS[name])
            values = {"operations": operations, "rounds": sized(9)}
            try:
                result = await node.run(source, packages=[name], values=values, limits=limits)
            except LocalError as error:  # pandas comes with wetware-data
                print(f"{name} is skipped: {error}", file=sys.stderr)
                continue
            assert result.ok, result.stderr
            for operation, took in native_python.run(source, values).items():
                report.add(f"{name}, {operation}", result.value[operation] / took, "times native")


def main():
    options = parse(__doc__, ["neighbours", "packages"])
    report = Report("snippets")
    if "neighbours" in options.parts:
        asyncio.run(neighbours(report, options.quick))
    if "packages" in options.parts:
        asyncio.run(packages(report))
    report.finish(options.json)


if __name__ == "__main__":
    main()
