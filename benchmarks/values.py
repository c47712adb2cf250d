"""The CPU time of typed values, relative to the same work with their plain form, measured by turns."""

import asyncio
import datetime as dt
import sys
import time
from decimal import Decimal

from report import Report, median, options  # first, because it selects the package

# isort: split
import wetware
from sizes import sized
from wetware.wasm.python import data_package

ROWS = sized(5000, 2)
FRAME_ROWS = sized(20_000, 2)
PACKAGES = ["pandas"]


async def value_of(python, source, **values):
    result = await python.run(source, values=values)
    if not result.ok or result.value is None:
        raise RuntimeError(f"{result.reason}: {result.stderr}")
    return result.value


async def compare(node, report, rounds, what, work, **spec):
    """Report `work(interpreter, typed)`. The guests run in this process, so its CPU time has both ends."""
    async with node.interpreter(**spec) as typed, node.interpreter(**spec) as plain:
        times = {typed: [], plain: []}
        for _ in range(rounds + 1):
            for python, taken in times.items():
                began = time.process_time()
                await work(python, python is typed)
                taken.append(time.process_time() - began)
    ratio = median([first / second for first, second in zip(*times.values(), strict=True)][1:])
    report.add(what, median(times[typed][1:]) * 1000, "ms", f"{ratio:.2f} times that of plain data", ratio)


async def compare_frames(node, report, rounds):
    import pandas as pd

    frame = pd.DataFrame(
        {"id": range(FRAME_ROWS), "at": pd.date_range("2027", periods=FRAME_ROWS, freq="min")}
    )
    frame["price"] = frame["id"] / 7
    frame["name"] = "item " + frame["id"].astype(str)

    async def work(python, typed):
        if typed:
            return await value_of(python, "frame", frame=frame)
        source = "import pandas\npandas.DataFrame(rows).to_dict('records')"
        return pd.DataFrame(await value_of(python, source, rows=wetware.plain(frame.to_dict("records"))))

    spec = {"packages": PACKAGES, "imports": ["pandas"], "limits": {"memory": "1GiB"}}
    await compare(node, report, rounds, f"a DataFrame of {FRAME_ROWS:,} rows, in and out", work, **spec)


async def main():
    chosen = options(__doc__, ["rows", "frames"])
    report = Report("typed values")
    rounds = 3 if chosen.quick else 15
    rows = [
        {"id": at, "name": f"item {at}", "day": dt.date.fromordinal(730_000 + at), "price": Decimal(at) / 100}
        for at in range(ROWS)
    ]

    def echo(python, typed):
        return value_of(python, "rows", rows=rows if typed else wetware.plain(rows))

    async with wetware.Node() as node:
        if "rows" in chosen.parts:
            await compare(node, report, rounds, f"{ROWS:,} rows with dates and decimals, in and out", echo)
        if "frames" in chosen.parts and data_package.package_directory() is None:
            print("skipped the DataFrame: run `python3 make.py data`", file=sys.stderr)
        elif "frames" in chosen.parts:
            await compare_frames(node, report, rounds)
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
