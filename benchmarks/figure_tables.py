"""Turn the saved results of benchmarks into the Markdown blocks of performance.md and capacity.md.

Each function yields the lines of one block. If one of wetware's results is missing, it raises `KeyError`, so
that a renamed row cannot silently empty a cell. A missing baseline is omitted.
"""

import math
import re
from functools import partial

from figure_rows import ENGINE, GATEWAY_MODES, ISOLATION, KEPT, MODES, PACKAGES, ROWS, SESSIONS, SHELL, STORE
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


def baselines(rows, keys):
    """Format the figures of the baselines that were measured, given each one's row by name."""
    return "; ".join(f"{name} {amount(rows[key])}" for name, key in keys.items() if key in rows) or "-"


def compared(table, found):
    """Build a table of wetware's figures and those of the baselines."""
    rows = by_name(found)
    yield header("", "wetware", "others")
    for row in ROWS[table]:
        yield line(row.what, amount(rows[row.wetware]), baselines(rows, row.peers))


def actors(found):
    rows = by_name(found)
    systems = "shared", "process", "manager", "RPyC", "Erlang"
    yield header("CPU time", '`"shared"`', '`"process"`', "a manager", "RPyC", "Erlang")
    for what in dict.fromkeys(name.rpartition(": ")[0] for name in rows):
        yield line(what, *(amount(rows.get(f"{what}: {system}")) for system in systems))


def durable_actors(found):
    rows = by_name(found)
    sizes = ", among few keys and alarms", ", among many keys and alarms"
    yield header("CPU time", "10 keys, 10 alarms", "100,000 keys, 10,000 alarms")
    for what in ("a read", "a write", "a write, with 50 keys at once"):
        yield line(what, *(f"{rounded(rows[what + size]['ratio'], 2)} ×" for size in sizes))
    yield line("`store.put`", *(f"{number(rows[f'store.put{size}'])} ms" for size in sizes))
    yield line("an idle node", *(f"{number(rows[f'an idle node{size}'])} ms per second" for size in sizes))


def engine(found):
    rows = by_name(found)
    yield header("", "wetware")
    yield from (line(what, amount(rows[name])) for what, name in ENGINE.items())


def isolation(found):
    rows = by_name(found)
    yield header("", '`"process"`', '`"shared"`')
    for what, name in ISOLATION.items():
        cells = rows[f"{name}: process"], rows.get(f"{name}: shared")
        yield line(what, *map(amount, cells))


def modes(found):
    rows = by_name(found)
    variants = {"default": "default"} | {name: f'`"{name}"`' for name in ("account", "process", "shared")}
    peers = {"python -I": "`python -I`"} | {name: name for name in ("bubblewrap", "fork server", "Monty")}
    yield header("CPU time", *variants.values(), "others")
    for work, label in MODES.items():
        if work == "run" or f"{work}: shared" in rows:
            others = baselines(rows, {shown: f"{work}: {name}" for name, shown in peers.items()})
            yield line(label, *(amount(rows[f"{work}: {name}"]) for name in variants), others)


def agents(found):
    rows = {tuple(name.split(": ")): row for name, row in by_name(found).items()}
    yield header("", "`Sandbox`", '`"shared"`', "Pyodide", "Monty")
    for case in dict.fromkeys(case for case, _ in rows):
        others = [rows.get((case, system)) for system in ("shared", "Pyodide", "Monty")]
        yield line(case, amount(rows[case, "Sandbox"]), *map(amount, others))


def imports(found):
    rows = {tuple(name.split(": ", 1)): row for name, row in by_name(found).items()}
    yield header("program that imports", "CPU time of the first `ww run`", "of later runs")
    for (kind, name), row in rows.items():
        if kind == "first run":
            yield line(name, amount(row), amount(rows["later runs", name]))
    yield f"\nA snippet that imports sympy without preloading it uses {amount(rows['snippet', 'sympy'])}."


def sessions(found):
    rows = by_name(found)
    yield header("", "wetware", "pyeryx", "`dill`")
    for what, name in SESSIONS.items():
        cells = rows[name], rows.get(f"pyeryx, {name}"), rows.get(f"dill, {name}")
        yield line(what, *map(amount, cells))
    idle, used = amount(rows["fork, memory"]), amount(rows["fork, memory after a snippet"])
    yield f"\nA new fork uses {idle} of additional memory, and {used} once it has run a short snippet."


def packages(found):
    rows = by_name(found)
    yield header("operation", "CPU time relative to native")
    yield from (line(name, f"{number(rows[name])} ×") for name in PACKAGES)


def shell(found):
    rows = by_name(found)
    yield header("", "shared", "relative to native", "isolated", "relative to native")
    for what, name in SHELL.items():
        cells = [rows[f"{mode}: {name}{end}"] for mode in ("shared", "isolated") for end in ("", " / native")]
        yield line(what, *map(amount, cells))


def repository(found):
    rows = by_name(found)
    yield header("", "isolated", "relative to native")
    for name in (each.removeprefix("native: ") for each in rows if each.startswith("native: ")):
        yield line(name, amount(rows[f"isolated: {name}"]), amount(rows[f"isolated: {name} / native"]))


def run_code(found):
    rows = by_name(found)
    yield header("", "requests")
    for name, label in (GATEWAY_MODES | {"python -I": "`python -I`"}).items():
        yield line(label, amount(rows[name]))


def gateway_processes(found):
    rows = by_name(found)
    yield header("", "share of the other processes")
    for name, label in GATEWAY_MODES.items():
        yield line(label, amount(rows[f"{name}: in other processes"]))


def store(found):
    rows = by_name(found)
    yield header("requests per second", "wetware", "etcd")
    for what, name in STORE.items():
        cells = rows[f"wetware: {name}"], rows.get(f"etcd: {name}")
        yield line(what, *map(number, cells))
    median, slowest = rows["leader killed: median"], rows["leader killed: slowest"]
    yield (
        f"\nAfter `kill -9` of the leader, the next write is acknowledged in {amount(median)} (median). "
        f"The slowest of {len(median['note'].split())} failovers took {amount(slowest)}."
    )


def jobs(found):
    """Build the table that compares jobs with pools and Celery, and the table of each voter's cost."""
    rows = by_name(found)
    yield header("", "per second", "CPU time, ms", "event loop time, ms")
    for name in (what.removesuffix(": CPU time") for what in rows if what.endswith(": CPU time")):
        cells = rows[name], rows[f"{name}: CPU time"], rows.get(f"{name}: event loop time")
        yield line(name, *map(number, cells))
    yield ""
    yield header("in a cluster of three voters", "event loop time per job, ms")
    for what, row in rows.items():
        if what.startswith("three voters: "):
            yield line(what.partition(": ")[2], number(row))


def relay(found):
    rows = by_name(found)
    yield header("per call", "direct", "relayed")
    for what in dict.fromkeys(name.partition(": ")[0] for name in rows):
        yield line(what, *(amount(rows[f"{what}: {column}"]) for column in ("direct", "relayed")))


def bucket(found):
    rows, columns = by_name(found), ("requests", "transferred", "time")
    del rows["cold relative to cached"]
    yield header("", *columns)
    for what in dict.fromkeys(name.partition(": ")[0] for name in rows):
        yield line(what, *(amount(rows[f"{what}: {column}"]).strip() for column in columns))


def backlog(found):
    rows = by_name(found)
    yield header("", "wetware")
    yield from (line(name, amount(rows[name])) for name in ("backlog", "rate with groups / rate without"))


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
        ("a [single run](../reference/ways-to-run.md), without a `Sandbox`", "per node"),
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


def crawler(found):
    rows = {(row["what"], row["unit"]): row["value"] for row in found["rows"]}
    yield header("", "pages/s")
    for name in dict.fromkeys(name for name, _ in rows):
        yield line(name, rounded(rows[name, "pages/s"]))


def messages(found):
    ratios = {row["what"]: row["ratio"] for row in found["rows"] if row["ratio"]}
    yield header("", "encode", "decode")
    for case in dict.fromkeys(name.partition(" ")[2] for name in ratios):
        yield line(case, format_cell(ratios[f"encode {case}"]), format_cell(ratios[f"decode {case}"]))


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


def libraries(found):
    """Build a table of times relative to native CPython, with three workloads in each row."""
    rows = [row for row in found["rows"] if row["unit"] == "× native"]
    cells = [cell for row in rows for cell in (row["what"], rounded(row["value"]))]
    yield header(*["workload", "× native"] * 3)
    for start in range(0, len(cells), 6):
        yield line(*(cells + [""] * 4)[start : start + 6])
    for row in found["rows"][len(rows) :]:
        yield f"\nWithout files and packages, the geometric mean is {rounded(row['value'])} times Pyodide's."


def busy(found):
    section = complete_section(found)
    cpus = section["settings"]["processors"][-1]
    speed_ups = []
    places = [table["title"].removeprefix("Busy workload on ") for table in section["tables"]]
    for table in section["tables"]:
        rows = [dict(zip(table["columns"], row, strict=True)) for row in table["rows"]]
        speed_ups.append({row[""]: row[f"speed-up on {cpus}"] for row in rows})  # the last has most processes
    yield header(f"{rows[-1]['processes']} processes on {cpus} CPUs", *places)
    for language in speed_ups[0]:
        yield line(language, *(f"{format_cell(each[language])} ×" for each in speed_ups))


def kept(found):
    rows = by_name(found)
    yield header("", '`"process"`', '`"shared"`')
    for what, name in KEPT.items():
        yield line(what, amount(rows[f"isolated: {name}"]), amount(rows[f"shared: {name}"]))
    edits = [rows[f"files, {mode}: one edit and a save"] for mode in ("process", "shared")]
    what = "CPU time of one edit and a save among 6,900 files, relative to a save without files"
    yield line(what, *map(amount, edits))
    yield line("size of the test", *(rows[f"{mode}: memory"]["note"] for mode in ("isolated", "shared")))


def listed(found):
    """Build a table of all rows of a report."""
    yield header("", "wetware")
    yield from (line(what, amount(row)) for what, row in by_name(found).items())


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
            *(agents, backlog, bucket, busy, crawler, engine, imports, isolation, jobs, messages),
            *(native, packages, recovery, relay, repository, run_code, sessions, shell),
            *(actors, durable_actors, gateway_processes, kept, libraries, modes, store),
        )
    },
    **{name: (name, listed) for name in ("capacity", "idle_functions", "large_calls", "large_store")},
    "capacity_costs": ("jobs", capacity_costs),
    "capacity_cores": ("jobs", capacity_cores),
}
