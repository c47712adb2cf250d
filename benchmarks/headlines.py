"""The README's table, which shows a few rows of the other tables."""

from figure_tables import JOBS, amount, baselines, by_name, header, line

HEADLINES = {  # by table: a label, wetware's row in the report, and those of the peers
    "agents": [
        (label, f"{case}: Sandbox", {"Pyodide": f"{case}: Pyodide", "Monty": f"{case}: Monty"})
        for label, case in (
            ("a new program's first result from a `Sandbox`", "a new program, until its first result"),
            ("each further `Sandbox`", "a further session, until its first result"),
            ("a snippet in it", "a snippet in a session"),
            ("a call from it to your function", "one call of a host function"),
        )
    ],
    "modes": [
        (
            "CPU time of a fresh sandbox in a new OS process",
            "run: process",
            {"Python in bubblewrap": "run: bubblewrap"},
        ),
    ],
    "calls": [
        (
            "sequential calls between two programs",
            "calls, sequential: wetware",
            {"Erlang": "calls, sequential: Erlang, between nodes"},
        )
    ],
    "jobs": [
        (
            "durable jobs, each in a fresh sandbox",
            JOBS,
            {
                "Celery without a sandbox": "Celery, plain tasks",
                "with a subprocess each": "Celery, one subprocess per task",
            },
        )
    ],
    "store": [
        (
            "writes to three replicas, from 32 clients",
            "wetware: put, 32 clients",
            {"etcd": "etcd: put, 32 clients"},
        )
    ],
}


def headline_rows(table, found):
    """Return the cells that a table's results contribute."""
    if table not in HEADLINES:  # the reports of `ww bench` have no rows
        return []
    rows = by_name(found)
    return [[what, amount(rows[ours]), baselines(rows, peers)] for what, ours, peers in HEADLINES[table]]


def headlines(conditions):
    """Build the table, given the conditions and the cells of all tables."""
    yield header("", "wetware", "others")
    for table in HEADLINES:
        yield from (line(*cells) for cells in conditions[table]["headlines"])
