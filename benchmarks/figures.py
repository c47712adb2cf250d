"""Measure every figure in docs/performance.md, and update that page.

    python benchmarks/figures.py [TABLE …] [--quick] [--kept] [--interpreted]

The benchmarks run sequentially and save their results in build/bench/. `--kept` writes the tables from the
saved results without measuring. A figure whose baseline is not installed is omitted.

As in a release wheel, the modules in `compiled_modules.py` are measured as native code.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "src"))

from wetware.bench.measuring import machine_info
from wetware.bench.results import format_cell

PAGE = ROOT / "docs" / "performance.md"
RESULTS_DIRECTORY = ROOT / "build" / "bench"
BLOCK = re.compile(r"(<!-- figures: (\w+) -->\n).*?(<!-- end -->)", re.DOTALL)


class Row(NamedTuple):
    """A table row: its label, our row in the report, the baselines' rows by name, and an explanation."""

    what: str
    ours: str
    peers: dict[str, str]
    between: str


STEPS = "Python overhead"
ROWS = {
    "processes": [
        Row(
            "spawn, run, exit, wait",
            "spawn, run, exit, wait, p50: ours",
            {
                "Erlang": "spawn, run, exit, wait, p50: Erlang",
                "`posix_spawn`": "spawn, run, exit, wait, p50: posix_spawn of /bin/true",
            },
            f"mapping a memory and a stack; {STEPS}",
        ),
        Row(
            "an idle process",
            "an idle process: ours",
            {"Erlang": "an idle process: Erlang", "`sleep`": "an idle process: sleep"},
            "page granularity of memory, stack and tables",
        ),
        Row(
            "spawn on another node, monitor, exit",
            "remote spawn, monitor, exit, p50: ours, the node connected to",
            {"Erlang": "remote spawn, monitor, exit, p50: Erlang, plain"},
            f"{STEPS}, at both ends",
        ),
        Row(
            "`kill -9` of a node, until a remote monitor is notified",
            "kill -9 of a node, until its watcher knows: ours",
            {"Erlang": "kill -9 of a node, until its watcher knows: Erlang"},
            "the operating system closing the connection",
        ),
    ],
    "calls": [
        Row(
            way,
            f"calls, {way}: ours",
            {
                "Erlang": f"calls, {way}: Erlang, between nodes",
                "go-capnp": f"calls, {way}: go-capnp",
                "NATS": f"calls, {way}: NATS, request and reply",
            },
            STEPS,
        )
        for way in ("one after the other", "1,000 in flight")
    ],
    "topics": [
        Row(
            f"{what}, {count}",
            f"pub/sub, {count}, ours{end}",
            {
                "Zenoh": f"pub/sub, {count}, zenoh, plain{end}",
                "NATS": f"pub/sub, {count}, NATS, plain{end}",
                "wetware, batches of 64": f"pub/sub, {count}, ours, 64 messages a call{end}",
            },
            f"{STEPS} for each call",
        )
        for count in ("1 subscriber", "5 subscribers")
        for what, end in (("messages", ""), ("delay, median", ", p50"))
    ],
    "services": [
        Row(
            f"{what}, {way}",
            f"one node, {title}, {at_once} at a time: ours",
            {
                **{
                    name: f"one node, {title}, {at_once} at a time: {name}"
                    for name in (peer, "redis-py, Unix socket", "a message over TLS and back")
                },
                "wetware, across two nodes": f"across two, {title}, {at_once} at a time: ours",
            },
            f"{STEPS}, at both ends",
        )
        for what, title, peer in (
            ("capability store, set", "store: set", "redis-py"),
            ("capability store, get", "store: get", "redis-py"),
            ("a call of another program's object", "call of another's object", "nats-py"),
            ("channel, send and receive", "channel: send and receive", "redis-py"),
            ("HTTP, get", "HTTP: get", "a plain client"),
        )
        for way, at_once in (("one after the other", 1), ("32 at a time", 32))
    ],
    "raft": [
        Row(
            "1 client",
            "wetware: 1 client",
            {"etcd": "etcd: 1 client", "a write and fdatasync alone": "disk: write and fdatasync, p50"},
            "disk writes on the leader and a follower",
        ),
        *(
            Row(f"{count} clients", f"wetware: {count} clients", {"etcd": f"etcd: {count} clients"}, STEPS)
            for count in (32, 256)
        ),
    ],
    "serving": [
        Row(
            f"{what}, {connections} connection{'s' * (connections > 1)}{end and ', p99 latency'}",
            f"{title}, {connections} connections, 1 process{end}",
            {
                "2 processes": f"{title}, {connections} connections, 2 processes{end}",
                "uvicorn": f"{title}, {connections} connections, uvicorn{end}",
            },
            between,
        )
        for what, title, between in (
            ("a minimal application", "bare", f"crossing the sandbox boundary; {STEPS}"),
            ("Starlette, a plain function", "Starlette", "uvicorn runs the function in a thread"),
        )
        for connections in (1, 64)
        for end in ("", ", p99")
    ]
    + [
        Row(
            "summing 50,000 numbers, 64 connections",
            "busy, 64 connections, 1 process",
            {
                "2 processes": "busy, 64 connections, 2 processes",
                "uvicorn": "busy, 64 connections, uvicorn",
            },
            "Python in WebAssembly",
        ),
        Row(
            "a process for each request (`--fresh`)",
            "--fresh, 8 connections, 8 at a time",
            {},
            "starting an interpreter",
        ),
    ],
    "blobs": [
        Row(what, ours, {"a plain copy over TLS": "plain copy over TLS"}, between)
        for what, ours, between in (
            ("from node to node", "fetch", "hashing; two threads share the GIL"),
            ("from a program to a node", "put", "the same"),
        )
    ]
    + [Row("small files from node to node", "fetch small files", {}, "creating each file")],
}
ENGINE = {  # the label, its row in the report, and the reason if its goal is missed
    "`ww run hello.wasm`": ("  its processor time", "importing asyncio and a node"),
    "lines written one by one": ("  lines written one by one here, beside it", ""),
    "`stat`": ("  stat here, beside it", ""),
    "`stat` from a WASI 0.2 component": ("  stat from a component here, beside it", ""),
    "Python writes a file": ("Python: writes a file, per second of processor time", "the engine's writes"),
    "Python reads a file": ("Python: reads a file, per second of processor time", "the engine's reads"),
    "`os.stat` in Python": ("Python: os.stat", "Python in WebAssembly"),
    "Python prints lines, relative to C": ("Python: prints lines, beside C", "Python in WebAssembly"),
    "two isolated programs in parallel, relative to sequential": (
        "  side by side: processor time beside that",
        "what processors share",
    ),
    "compiling for `ww run`": (
        "  compiling for ww run, processor time beside it",
        "starting a process for it",
    ),
    "compiling for a node": (
        "  compiling for nodes, processor time beside it",
        "bounds checks double the code size",
    ),
}
RUNS = {  # table: the benchmark and its parts
    "processes": ("peers", "spawn", "memory", "remote", "death"),
    "calls": ("peers", "calls"),
    "topics": ("cluster", "pubsub"),
    "services": ("services",),
    "raft": ("raft", "puts"),
    "serving": ("serving",),
    "jobs": ("work", "rate", "store"),
    "blobs": ("blobs",),
    "crawler": ("crawl",),
    "snippets": ("sandbox", "one", "many", "memory", "neighbours"),
    "agents": ("agent_loop",),
    "packages": ("sandbox", "packages"),
    "messages": ("wire",),
    "engine": ("engine", "command", "calls", "components", "isolated", "compiling"),
    "native": ("native",),
    "computing": ("computing",),
    "busy": ("busy",),
    "compiled": ("compiled",),
}


def compile_package():
    """Make the benchmarks use the package with compiled modules."""
    target = ROOT / "build" / "compiled"
    print("==> compiling the package, as a wheel has it", file=sys.stderr, flush=True)
    subprocess.run([sys.executable, str(ROOT / "compiled_modules.py"), str(target)], check=True)
    os.environ["WETWARE_PACKAGE"] = str(target)
    os.environ["PYTHONPATH"] = str(target)  # for `ww bench`


def measure(table, quick):
    """Run a table's benchmark, saving to build/bench/TABLE.json. Return whether it succeeded."""
    name, *parts = RUNS[table]
    found = RESULTS_DIRECTORY / f"{table}.json"
    if table in {"native", "busy"}:
        command = ["-m", "wetware", "bench", name, "--out", str(found.with_suffix(".html"))]
    else:
        command = [str(ROOT / "benchmarks" / f"{name}.py"), *parts, "--json", str(found)]
    print(f"==> {table}", file=sys.stderr, flush=True)
    command = [sys.executable, *command, *["--quick"] * quick]
    return not subprocess.run(command, check=False, stdout=subprocess.DEVNULL).returncode


def amount(row):
    """Format a figure with its unit."""
    if row is None or row["value"] != row["value"]:
        return "-"
    value, unit = row["value"], re.sub(r"^\w+/s$", "/s", row["unit"])
    for larger, smaller, factor in (("ms", "µs", 1000), ("KB", "bytes", 1000), ("MB", "KB", 1000)):
        if unit == smaller and value >= factor:
            value, unit = value / factor, larger
    return f"{format_cell(value)} {unit}" if unit != "/s" else f"{format_cell(float(f'{value:.3g}'))}/s"


def compared(table, found):
    """Build a table of our figures, the baselines' figures and the bottlenecks."""
    rows = {row["what"]: row for row in reversed(found["rows"])}  # the first row with a name wins
    yield "| | wetware | others | bottleneck |"
    yield "| --- | --- | --- | --- |"
    for row in ROWS[table]:
        peers = "; ".join(f"{name} {amount(rows.get(key))}" for name, key in row.peers.items() if key in rows)
        yield f"| {row.what} | {amount(rows.get(row.ours))} | {peers or '-'} | {row.between} |"


def engine(found):
    """Build a table of our figures and goals, with the bottleneck for each missed goal."""
    rows = {row["what"]: row for row in found["rows"]}
    yield "| | wetware | goal | bottleneck |"
    yield "| --- | --- | --- | --- |"
    for what, (name, between) in ENGINE.items():
        if row := rows.get(name):
            goal = row["target"].replace("<= ", "at most ").replace(">= ", "at least ")
            yield f"| {what} | {amount(row)} | {goal} | {'-' if row['met'] else between} |"


def snippets(found):
    rows = {row["what"]: row for row in found["rows"]}
    yield "| | one run | 20 concurrent runs | CPU time per run | memory |"
    yield "| --- | --- | --- | --- | --- |"
    for name in ("Node.run", "Node(standby=4).run", "interpreter that stays", "pyeryx", "python -I"):
        keys = (name, f"{name}, 20 at once", f"{name}, processor time", f"{name}, memory")
        if name in rows:
            shown_name = "persistent interpreter" if " that " in name else f"`{name}`"
            yield f"| {shown_name} | {' | '.join(amount(rows.get(key)) for key in keys)} |"


def agents(found):
    rows = {tuple(row["what"].split(": ")): row for row in found["rows"]}
    yield "| | wetware | Monty |"
    yield "| --- | --- | --- |"
    for case in dict.fromkeys(case for case, _ in rows):
        yield f"| {case} | {amount(rows[case, 'wetware'])} | {amount(rows.get((case, 'Monty')))} |"


def packages(found):
    rows = {tuple(row["what"].split(", ", 1)): row for row in found["rows"]}
    yield "| | wetware | relative to native |"
    yield "| --- | --- | --- |"
    for (package, what), row in rows.items():
        if row["unit"] == "ms":
            ratio = rows.get((package, f"{what}, beside python -I"))
            beside = f"{format_cell(ratio['value'])} times as long as `python -I`" if ratio else "-"
            kind = {"clock": "wall-clock time", "processor time": "CPU time"}.get(what, what)
            yield f"| a run with {package}, {kind} | {amount(row)} | {beside} |"
        elif row["unit"] == "times native":
            yield f"| {package}, {what} | - | {format_cell(row['value'])} times as long |"


def crawler(found):
    rows = {(row["what"], row["unit"]): row["value"] for row in found["rows"]}
    yield "| | pages/s | CPU time per page |"
    yield "| --- | --- | --- |"
    programs = ("an asyncio program", "an asyncio program with aiohttp")
    for name in (*programs, "1 workers", "2 workers", "4 workers"):
        if (name, "pages/s") not in rows:
            continue
        rate, cost = (rows[name, unit] for unit in ("pages/s", "ms a page"))
        yield f"| {name.replace('1 workers', '1 worker')} | {rate:.0f} | {cost:.1f} ms |"


def messages(found):
    rows = {row["what"]: row["ratio"] for row in found["rows"] if row.get("ratio")}
    yield "| | encode | decode |"
    yield "| --- | --- | --- |"
    for case in dict.fromkeys(name.partition(" ")[2] for name in rows):
        yield f"| {case} | {format_cell(rows[f'encode {case}'])} | {format_cell(rows[f'decode {case}'])} |"


def compiled(found):
    rows = {tuple(row["what"].split(": ")): row for row in found["rows"]}
    yield "| CPU time | compiled | as Python | others |"
    yield "| --- | --- | --- | --- |"
    for what in dict.fromkeys(what for what, _ in rows):
        others = [f"{name} {amount(row)}" for (other, name), row in rows.items() if other == what]
        others = [one for one in others if not one.startswith(("Python ", "compiled "))]
        ours = " | ".join(amount(rows[what, side]) for side in ("compiled", "Python"))
        yield f"| {what} | {ours} | {'; '.join(others) or '-'} |"


def native(found):
    [section] = found["sections"]
    ways = ("here / native", "here, ww start / native", "here, isolated / native", "wasmtime / native")
    yield f"| | {' | '.join(ways)} |"
    yield f"| --- |{' --- |' * len(ways)}"
    for table in section["tables"]:
        medians = dict(zip(table["columns"], table["rows"][-1], strict=True))
        cells = " | ".join(format_cell(medians.get(way)) for way in ways)
        yield f"| {table['title'].partition(':')[0]} | {cells} |"


def computing(found):
    """Build a table of times relative to native CPython, with one row per program."""
    cells = {tuple(row["what"].split(": ")): row["value"] for row in found["rows"] if ": " in row["what"]}
    ways = dict.fromkeys(way for _, way in cells)
    yield f"| | {' | '.join(ways)} |"
    yield f"| --- |{' --- |' * len(ways)}"
    for name in dict.fromkeys(name for name, _ in cells):
        yield f"| {name} | {' | '.join(f'{cells[name, way]:.2f}' for way in ways)} |"


def jobs(found):
    """Build the table of jobs beside pools and Celery, and the table of what a job costs each voter."""
    rows = {row["what"]: row["value"] for row in found["rows"]}
    names = [what.removesuffix(": processor time") for what in rows if what.endswith(": processor time")]
    yield "| | per second | jobs' rate divided by this rate | CPU time, ms | of the node's event loop, ms |"
    yield "| --- | --- | --- | --- | --- |"
    for name in names:
        keys = name, f"{names[0]}, beside {name}", f"{name}: processor time", f"{name}: the node's event loop"
        yield f"| {name} | {' | '.join(format_cell(rows.get(key)) for key in keys)} |"
    yield "\n| in a cluster of three voters | CPU time of the event loop per job, ms |"
    yield "| --- | --- |"
    for what, value in rows.items():
        if what.startswith("three voters: "):
            yield f"| {what.partition(': ')[2]} | {format_cell(value)} |"


def was_busy(facts):
    """Return whether the load was much higher than this benchmark and the previous one explain."""
    return facts["load"] > 2 * facts["processors"]


def busy(found):
    if was_busy(found["machine"]):
        yield "The machine had other work when this was measured last, so that its speed-ups say nothing."
        return
    [section] = found["sections"]
    cores = section["settings"]["processors"]
    yield f"| {max(row[1] for row in section['tables'][0]['rows'])} processes | one node | three nodes |"
    yield "| --- | --- | --- |"
    last = [{row[0]: row[len(cores) + 1 + len(cores) - 1] for row in t["rows"]} for t in section["tables"]]
    for language in last[0]:
        speeds = " | ".join(
            f"{format_cell(each[language])} times as fast" for each in last if language in each
        )
        yield f"| {language}, on {cores[-1]} processors | {speeds} |"


def table_of(name):
    """Return the lines of a table, from the latest saved results."""
    if name == "machine":
        facts = machine_info()
        versions = f"Python {facts['python']}, wasmtime {facts['wasmtime']}"
        yield f"Measured on {facts['processors']} processors ({facts['processor']}), {versions}."
        kept = {
            name: RESULTS_DIRECTORY / f"{name}.json"
            for name in RUNS
            if (RESULTS_DIRECTORY / f"{name}.json").exists()
        }
        kept.pop("compiled", None)  # this benchmark measures both variants
        plain = [
            name for name, file in kept.items() if not json.loads(file.read_text())["machine"].get("compiled")
        ]
        but = f", but for: {', '.join(plain)}" if plain else ""
        yield f"Modules are compiled, as in a wheel{but}."
        return
    found = json.loads((RESULTS_DIRECTORY / f"{name}.json").read_text())
    yield from compared(name, found) if name in ROWS else globals()[name](found)
    if was_busy(found["machine"]) and name not in {"busy", "compiled"}:
        load = found["machine"]["load"]
        yield f"\nThe machine was busy (load {load:.0f}): compare figures only within a row."


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument(
        "tables", nargs="*", metavar="TABLE", help=f"which: {', '.join(RUNS)}; all by default"
    )
    parser.add_argument("--quick", action="store_true", help="fewer repetitions")
    parser.add_argument("--kept", action="store_true", help="measure nothing; write what was found last")
    parser.add_argument(
        "--interpreted", action="store_true", help="measure the modules as a checkout runs them"
    )
    chosen = parser.parse_args()
    if unknown := set(chosen.tables) - set(RUNS):
        parser.error(f"no table {', '.join(sorted(unknown))}; there are {', '.join(RUNS)}")
    RESULTS_DIRECTORY.mkdir(parents=True, exist_ok=True)
    if not (chosen.kept or chosen.interpreted):
        compile_package()
    failed = []
    for name in chosen.tables or RUNS:
        if chosen.kept or measure(name, chosen.quick):
            write({name, "machine"})
        else:  # its table is left unchanged
            failed.append(name)
    if failed:
        sys.exit(f"figures: failed, and left as they were: {', '.join(failed)}")


def write(names):
    """Write these tables into the page."""

    def regenerate(block):
        begin, name, end = block.groups()
        if name not in names or (name != "machine" and not (RESULTS_DIRECTORY / f"{name}.json").exists()):
            return block[0]
        return f"{begin}{chr(10).join(table_of(name))}\n{end}"

    PAGE.write_text(BLOCK.sub(regenerate, PAGE.read_text()))


if __name__ == "__main__":
    main()
