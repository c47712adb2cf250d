"""Turn the saved results of benchmarks into the Markdown blocks of performance.md and capacity.md.

Each function yields the lines of one block. If one of wetware's results is missing, it raises `KeyError`, so
that a renamed row cannot silently empty a cell. A missing baseline is omitted.
"""

import math
import re
from functools import partial

from figure_rows import ENGINE, GATEWAY_MODES, ISOLATION, KEPT, MODES, ROWS, SESSIONS, SHELL, STORE
from wetware.bench.results import format_cell

EVENT_LOOP_SHARE = 0.7
"""The share of a core that docs/guides/capacity.md plans for a node's event loop."""
JOBS = "wetware jobs"


def line(*cells):
    return "|" + "|".join(f" {cell} " if cell else " " for cell in cells) + "|"


def header(*cells):
    return f"{line(*cells)}\n{line(*['---'] * len(cells))}"


def by_name(found):
    """Return a report's rows by name, in order. If names repeat, the first row wins."""
    rows = {}
    for row in found["rows"]:
        rows.setdefault(row["what"], row)
    return rows


def rounded(value, digits=3):
    return format_cell(float(f"{value:.{digits}g}"))


def number(row):
    """Format a figure without its unit."""
    return "-" if row is None else rounded(row["value"])


def amount(row):
    """Format a figure with its unit."""
    if row is None or math.isnan(row["value"]):
        return "-"
    value, unit = row["value"], re.sub(r"^[a-z]+/s$", "/s", row["unit"])
    for larger, smaller in (("ms", "µs"), ("KB", "bytes"), ("MB", "KB")):
        if unit == smaller and value >= 1000:
            value, unit = value / 1000, larger
    return f"{rounded(value)}{'' if unit == '/s' else ' '}{unit}"


def goal(row):
    if not row["target"]:
        return "-"
    return f"{row['target'].replace('<=', 'at most').replace('>=', 'at least')} {row['unit']}"


def compared(table, found):
    """Build a table of wetware's figures, the baselines' figures and the bottlenecks."""
    rows = by_name(found)
    yield header("", "wetware", "others", "bottleneck")
    for row in ROWS[table]:
        peers = "; ".join(f"{name} {amount(rows[key])}" for name, key in row.peers.items() if key in rows)
        yield line(row.what, amount(rows[row.wetware]), peers or "-", row.bottleneck)


def engine(found):
    """Build a table of figures and goals, with the bottleneck for each missed goal."""
    rows = by_name(found)
    yield header("", "wetware", "goal", "bottleneck")
    for what, (name, bottleneck) in ENGINE.items():
        row = rows[name]
        yield line(what, amount(row), goal(row), "-" if row["met"] else bottleneck)


def isolation(found):
    rows = by_name(found)
    yield header("", '`"process"`', '`"shared"`')
    for what, name in ISOLATION.items():
        cells = rows[f"{name}: process"], rows.get(f"{name}: shared")
        yield line(
            what, *(amount(row) + (f" ({row['note']})" if row and row["note"] else "") for row in cells)
        )


def modes(found):
    rows = by_name(found)
    variants = {name: f'`"{name}"`' for name in ("account", "process", "shared")}
    variants |= {"python -I": "`python -I`", "bubblewrap": "bubblewrap", "fork server": "fork server"}
    yield header("CPU time", *variants.values())
    for work, label in MODES.items():
        if work == "run" or f"{work}: shared" in rows:
            yield line(label, *(amount(rows.get(f"{work}: {name}")) for name in variants))
    yield ""
    yield header("", "relative to", "ratio", "goal")
    for name, row in rows.items():
        if " / " in name:
            pairs = (each.split(": ") for each in name.split(" / "))
            labels = (f"{MODES[work]}, {variants[variant]}" for work, variant in pairs)
            yield line(*labels, amount(row), goal(row))


def snippets(found):
    rows = by_name(found)
    yield header("", "one run", "20 concurrent runs", "CPU time per run", "memory")
    for name in ("Node.run", "Node(standby=4).run", "persistent interpreter", "pyeryx", "python -I"):
        if name == "pyeryx" and name not in rows:
            continue
        cells = rows[name], rows[f"{name}, 20 concurrent"]
        cells += rows.get(f"{name}, CPU time"), rows.get(f"{name}, memory")
        yield line(name if name == "persistent interpreter" else f"`{name}`", *map(amount, cells))


def agents(found):
    rows = {tuple(name.split(": ")): row for name, row in by_name(found).items()}
    yield header("", "wetware", "Monty")
    for case in dict.fromkeys(case for case, _ in rows):
        yield line(case, amount(rows[case, "wetware"]), amount(rows.get((case, "Monty"))))


def imports(found):
    rows = {tuple(name.split(": ", 1)): row for name, row in by_name(found).items()}
    yield header("code of the snippet", "CPU time of a run")
    yield from (line(name, amount(row)) for (kind, name), row in rows.items() if kind == "snippet")
    yield ""
    yield header("program that imports", "CPU time of the first `ww run`", "of later runs")
    for (kind, name), row in rows.items():
        if kind == "first run":
            yield line(name, amount(row), amount(rows["later runs", name]))


def sessions(found):
    rows = by_name(found)
    yield header("", "wetware, elapsed", "wetware, CPU time", "pyeryx, elapsed", "`dill`, elapsed")
    for what, name in SESSIONS.items():
        cells = rows[name], rows[f"{name}, CPU time"], rows.get(f"pyeryx, {name}"), rows.get(f"dill, {name}")
        yield line(what, *map(amount, cells))
    idle, used = amount(rows["fork, memory"]), amount(rows["fork, memory after a snippet"])
    yield f"\nA new fork uses {idle} of additional memory, and {used} once it has run a short snippet."


def packages(found):
    rows = {tuple(name.split(", ", 1)): row for name, row in by_name(found).items()}
    yield header(
        "a run with", "wall-clock time", "relative to `python -I`", "CPU time", "relative to `python -I`"
    )
    for package in ("numpy", "pandas"):
        keys = [f"{kind}{end}" for kind in ("wall-clock time", "CPU time") for end in ("", " / python -I")]
        yield line(package, *(amount(rows[package, key]) for key in keys))
    yield ""
    yield header("operation", "CPU time relative to native")
    for (package, what), row in rows.items():
        if row["unit"] == "times native":
            yield line(f"{package}, {what}", f"{number(row)} ×")


def shell(found):
    rows = by_name(found)
    yield header("", "shared", "relative to native", "isolated", "relative to native", "goal, shared")
    for what, name in SHELL.items():
        cells = [rows[f"{mode}: {name}{end}"] for mode in ("shared", "isolated") for end in ("", " / native")]
        yield line(what, *map(amount, cells), *(goal(row) for row in cells if row["target"]))


def repository(found):
    rows = by_name(found)
    yield header("", "native", "shared", "relative to native", "isolated", "relative to native", "goal")
    for name in (each.removeprefix("native: ") for each in rows if each.startswith("native: ")):
        cells = [rows[f"{mode}: {name}{end}"] for mode in ("shared", "isolated") for end in ("", " / native")]
        yield line(name, amount(rows[f"native: {name}"]), *map(amount, cells), goal(cells[1]))


def run_code(found):
    rows = by_name(found)
    yield header("", "requests", "CPU time per request", "rate relative to `python -I`")
    for name, label in GATEWAY_MODES.items():
        cells = rows[name], rows[f"{name}: CPU time"], rows[f"{name} / python -I"]
        yield line(label, *map(amount, cells))
    yield line("`python -I`", amount(rows["python -I"]), amount(rows["python -I: CPU time"]), "-")
    ratio = rows["account / shared: CPU time"]
    yield f'\nThe CPU time of `"account"` relative to `"shared"` is {amount(ratio)} (goal: {goal(ratio)}).'


def gateway_processes(found):
    rows = by_name(found)
    yield header("", "share of the other processes", "goal")
    for name, label in GATEWAY_MODES.items():
        share = rows[f"{name}: in other processes"]
        yield line(label, amount(share), goal(share))


def store(found):
    rows = by_name(found)
    yield header("requests per second", "wetware", "etcd", "wetware / etcd")
    for what, name in STORE.items():
        cells = rows[f"wetware: {name}"], rows.get(f"etcd: {name}"), rows.get(f"wetware / etcd, {name}")
        yield line(what, *map(number, cells))
    median, slowest = rows["leader killed: median"], rows["leader killed: slowest"]
    yield (
        f"\nAfter `kill -9` of the leader, the next write is acknowledged in {amount(median)} (median). "
        f"The slowest of {len(median['note'].split())} failovers took {amount(slowest)}."
    )


def jobs(found):
    """Build the table that compares jobs with pools and Celery, and the table of each voter's cost."""
    rows = by_name(found)
    yield header("", "per second", "rate of jobs / this rate", "CPU time, ms", "event loop time, ms")
    for name in (what.removesuffix(": CPU time") for what in rows if what.endswith(": CPU time")):
        ratio = None if name == JOBS else rows[f"{JOBS} / {name}"]
        cells = rows[name], ratio, rows[f"{name}: CPU time"], rows.get(f"{name}: event loop time")
        yield line(name, *map(number, cells))
    yield ""
    yield header("in a cluster of three voters", "event loop time per job, ms")
    for what, row in rows.items():
        if what.startswith("three voters: "):
            yield line(what.partition(": ")[2], number(row))


def relay(found):
    rows = by_name(found)
    yield header("per call", "direct", "relayed", "ratio")
    for what in dict.fromkeys(name.partition(": ")[0] for name in rows):
        yield line(what, *(amount(rows[f"{what}: {column}"]) for column in ("direct", "relayed", "ratio")))


def bucket(found):
    rows, columns = by_name(found), ("requests", "transferred", "time")
    slower = amount(rows.pop("cold relative to cached"))
    yield header("", *columns)
    for what in dict.fromkeys(name.partition(": ")[0] for name in rows):
        yield line(what, *(amount(rows[f"{what}: {column}"]).strip() for column in columns))
    yield ""
    yield f"A cold wake-up takes {slower} as long as a cached one."


def recovery(found):
    yield header("", "time until the lost work restarts")
    for what, row in by_name(found).items():
        took = f"more than {row['value']:.0f} s" if row["note"] == "timed out" else amount(row)
        yield line(what.partition(": ")[2], took)


def planning_milliseconds(found):
    """Return the event loop's time for a run, a job, and a job on the leader, rounded up to 0.1 ms."""
    rows = by_name(found)
    names = (
        "client.pool(), separate node: event loop time",
        f"{JOBS}: event loop time",
        "three voters: the leader, which also serves the client",
    )
    return [math.ceil(round(rows[name]["value"] * 10, 6)) / 10 for name in names]


def capacity_costs(found):
    kinds = (
        ("a run: `node.run`, or a task of a [pool](pool.md)", "per node"),
        ("a [job](jobs.md), on the node that runs it", "per node"),
        ("a job, on the store's leader, wherever the job runs", "per cluster"),
    )
    yield header("work", "event loop time", f"limit, at {EVENT_LOOP_SHARE:.0%} of one core*")
    for (what, scope), cost in zip(kinds, planning_milliseconds(found), strict=True):
        yield line(what, f"{cost:g} ms", f"{rounded(1000 * EVENT_LOOP_SHARE / cost, 2)}/s {scope}")


def capacity_cores(found):
    def cores(guest_ms):
        costs = planning_milliseconds(found)[:2]
        return [rounded(max(1, round(EVENT_LOOP_SHARE * (guest_ms + cost) / cost)), 2) for cost in costs]

    yield header("pure computation in a run or job", "cores per node, for runs*", "cores per node, for jobs*")
    for what, guest_ms in (("2 ms", 2), ("10 ms", 10), ("100 ms", 100), ("1 s", 1000)):
        yield line(what, *cores(guest_ms))


def pools(found):
    rows = by_name(found)
    yield header("", "throughput relative to one subprocess per job (`python -c`)")
    for what, name in (
        ("`node.pool()`", "node.pool(), embedded node"),
        ("`client.pool()`, one node", "client.pool(), one node"),
        ("`client.pool()`, three nodes", "client.pool(), three nodes"),
        ("`concurrent.futures.ProcessPoolExecutor`, without isolation", "ProcessPoolExecutor"),
    ):
        yield line(what, f"{number(rows[f'{name} / one subprocess per job'])} ×")


def crawler(found):
    rows = {(row["what"], row["unit"]): row["value"] for row in found["rows"]}
    yield header("", "pages/s", "CPU time per page")
    for name in dict.fromkeys(name for name, _ in rows):
        yield line(name, rounded(rows[name, "pages/s"]), f"{rows[name, 'ms per page']:.1f} ms")


def messages(found):
    ratios = {row["what"]: row["ratio"] for row in found["rows"] if row["ratio"]}
    yield header("", "encode", "decode")
    for case in dict.fromkeys(name.partition(" ")[2] for name in ratios):
        yield line(case, format_cell(ratios[f"encode {case}"]), format_cell(ratios[f"decode {case}"]))


def compiled(found):
    rows = {tuple(name.split(": ")): row for name, row in by_name(found).items()}
    sides = ("compiled", "Python")
    yield header("CPU time", "compiled", "plain Python", "others")
    for what in dict.fromkeys(what for what, _ in rows):
        others = [
            f"{by} {amount(row)}" for (case, by), row in rows.items() if case == what and by not in sides
        ]
        yield line(what, *(amount(rows[what, side]) for side in sides), "; ".join(others) or "-")


def complete_section(found):
    """Return the only section of a report from `ww bench`, which exits with 0 even if its part failed."""
    [section] = found["sections"]
    if not section["tables"]:
        raise KeyError("; ".join(section["left_out"]))
    return section


def native(found):
    section = complete_section(found)
    ways = {
        "wetware": "wetware, embedded",
        "wetware, ww start": "wetware, `ww start`",
        "wetware, isolated": "wetware, isolated",
        "wasmtime": "plain wasmtime",
    }
    yield header("", *ways.values())
    for table in section["tables"]:
        medians = dict(zip(table["columns"], table["rows"][-1], strict=True))
        cells = (format_cell(medians.get(f"{way} / native")) for way in ways)
        yield line(table["title"].partition(":")[0], *cells)
    yield f"\nThe native baseline for Python is {section['settings']['Python']}."


def computing(found):
    """Build a table of times relative to native CPython, with one row per program."""
    cells = {tuple(row["what"].split(": ")): row["value"] for row in found["rows"] if ": " in row["what"]}
    ways = dict.fromkeys(way for _, way in cells)
    yield header("", *ways)
    for name in dict.fromkeys(name for name, _ in cells):
        yield line(name, *(f"{cells[name, way]:.2f}" for way in ways))


def libraries(found):
    """Build a table of times relative to native CPython, with three workloads in each row."""
    cells = [cell for row in found["rows"] for cell in (row["what"], rounded(row["value"]))]
    yield header(*["workload", "× native"] * 3)
    for start in range(0, len(cells), 6):
        yield line(*(cells + [""] * 4)[start : start + 6])


def busy(found):
    section = complete_section(found)
    cpus = section["settings"]["processors"][-1]
    speed_ups = []
    for table in section["tables"]:
        rows = [dict(zip(table["columns"], row, strict=True)) for row in table["rows"]]
        speed_ups.append({row[""]: row[f"speed-up on {cpus}"] for row in rows})  # the last has most processes
    yield header(f"{rows[-1]['processes']} processes on {cpus} CPUs", "one node", "three nodes")
    for language in speed_ups[0]:
        yield line(language, *(f"{format_cell(each[language])} ×" for each in speed_ups))


def kept(found):
    rows = by_name(found)
    yield header("", '`"process"`', '`"shared"`', "goal, shared")
    for what, name in KEPT.items():
        if "E2B" not in name or f"shared: {name}" in rows:
            shared = rows[f"shared: {name}"]
            yield line(what, amount(rows[f"isolated: {name}"]), amount(shared), goal(shared))
    edits = [rows[f"files, {mode}: one edit and a save"] for mode in ("process", "shared")]
    what = "CPU time of one edit and a save among 6,900 files, relative to a save without files"
    yield line(what, *map(amount, edits), goal(edits[0]))
    yield line("size of the test", *(rows[f"{mode}: memory"]["note"] for mode in ("isolated", "shared")), "-")


def listed(found):
    """Build a table of all rows of a report."""
    yield header("", "wetware", "goal")
    yield from (line(what, amount(row), goal(row)) for what, row in by_name(found).items())


def machine(conditions):
    """Describe how the tables were measured, given the conditions of each."""
    groups, versions = {}, set()
    for table, each in conditions.items():
        build = "compiled modules" if each["compiled"] else "plain Python modules"
        build += ", optimised interpreter" * each["optimised interpreter"] + "; `--quick`" * each["quick"]
        groups.setdefault((each["hardware"], each["software"], build), []).append(f"`{table}`")
        versions.update(each["baselines"])
    yield header("tables", "hardware", "software", "build")
    yield from (line(", ".join(tables), *key) for key, tables in groups.items())
    if versions:
        yield f"\nBaselines: {', '.join(sorted(versions, key=str.lower))}."


BLOCKS = {  # block: the table whose results it shows, and the function that renders them
    **{name: (name, partial(compared, name)) for name in ROWS},
    **{
        render.__name__: (render.__name__, render)
        for render in (
            *(agents, bucket, busy, compiled, computing, crawler, engine, imports, isolation, jobs, messages),
            *(native, packages, pools, recovery, relay, repository, run_code, sessions, shell, snippets),
            *(gateway_processes, kept, libraries, modes, store),
        )
    },
    **{
        name: (name, listed)
        for name in ("backlog", "capacity", "idle_functions", "large_calls", "large_store")
    },
    "capacity_costs": ("jobs", capacity_costs),
    "capacity_cores": ("jobs", capacity_cores),
}
