"""The rows of the comparison tables in performance.md, and the benchmark results that fill them."""

from typing import NamedTuple


class Row(NamedTuple):
    """A label, wetware's row in the report, and the baselines' rows by name."""

    what: str
    wetware: str
    peers: dict[str, str]


ROWS = {
    "processes": [
        Row(
            "spawn, run, exit, wait",
            "spawn, run, exit, wait, p50: wetware",
            {
                "Erlang": "spawn, run, exit, wait, p50: Erlang",
                "`posix_spawn`": "spawn, run, exit, wait, p50: posix_spawn of /bin/true",
            },
        ),
        Row(
            "an idle process",
            "an idle process: wetware",
            {"Erlang": "an idle process: Erlang", "`sleep`": "an idle process: sleep"},
        ),
        Row(
            "spawn on another node, monitor, exit",
            "remote spawn, monitor, exit, p50: wetware",
            {"Erlang": "remote spawn, monitor, exit, p50: Erlang"},
        ),
        Row(
            "`kill -9` of a node, until a remote monitor is notified",
            "kill -9 of a node, until a monitor fires: wetware",
            {"Erlang": "kill -9 of a node, until a monitor fires: Erlang"},
        ),
    ],
    "calls": [
        Row(
            way,
            f"calls, {way}: wetware",
            {
                "Erlang": f"calls, {way}: Erlang, between nodes",
                "go-capnp": f"calls, {way}: go-capnp",
                "NATS": f"calls, {way}: NATS, request and reply",
            },
        )
        for way in ("sequential", "1,000 in flight")
    ],
    "topics": [
        Row(
            f"{what}, {count}",
            f"pub/sub, {count}, wetware{end}",
            {
                "Zenoh": f"pub/sub, {count}, Zenoh{end}",
                "NATS": f"pub/sub, {count}, NATS{end}",
            },
        )
        for count in ("1 subscriber", "5 subscribers")
        for what, end in (("messages", ""), ("median latency", ", p50"))
    ],
    "services": [
        Row(
            what,
            f"one node, {title}, 1 at a time: wetware",
            {peer: f"one node, {title}, 1 at a time: {peer}"},
        )
        for what, title, peer in (
            ("capability store, get", "store: get", "redis-py, Unix socket"),
            ("channel, send and receive", "channel: send and receive", "redis-py, Unix socket"),
            ("HTTP, get", "HTTP: get", "a plain client"),
        )
    ],
    "serving": [
        Row(
            f"{what}, 64 connections",
            f"{title}, 64 connections, 1 process",
            {"uvicorn": f"{title}, 64 connections, uvicorn"},
        )
        for what, title in (
            ("a minimal application", "minimal"),
            ("Starlette, a plain function", "Starlette"),
            ("summing 50,000 numbers", "CPU-bound"),
        )
    ]
    + [Row("one process per request (`--fresh`)", "--fresh, 8 connections, 8 at a time", {})],
    "blobs": [
        Row("from node to node", "fetch", {"a plain copy over TLS": "plain copy over TLS"}),
        Row("small files from node to node", "fetch small files", {}),
    ],
}
SHELL = {  # the label, and its row in the report
    "`echo hi` in a fresh sandbox": "echo hi in a fresh sandbox, elapsed",
    "a pipeline of four tools in a session": "four tools in a session, elapsed",
    "`python -c pass` as a child": "python -c pass, elapsed",
}
ENGINE = {  # the label, and its row in the report
    "`ww run hello.wasm`, CPU time": "ww run hello.wasm, CPU time",
    "`stat`": "stat: wetware / plain wasmtime",
    "`stat` from a WASI 0.2 component": "stat from a component: wetware / plain wasmtime",
    "compiling for `ww run`": "compiling for ww run, CPU time: wetware / plain wasmtime",
    "compiling for a node": "compiling for nodes, CPU time: wetware / plain wasmtime",
}
PACKAGES = (
    *("numpy, sum", "numpy, exp", "numpy, sort", "numpy, dot of 1000x1000"),
    *("pandas, read_csv", "pandas, groupby, sum", "pandas, merge", "pandas, sort_values"),
)
ISOLATION = {  # the label, and its row in the report without the isolation mode
    "p99 round trip through the node's event loop with two busy processes per CPU, relative to idle": (
        "event loop round trip, busy / idle"
    ),
    "median time from spawn to exit": "spawn to exit, median",
}
KEPT = {  # the label, and its row in the report without the isolation mode
    "create and run one line, median": "create and run one line",
    "wake-up and one line, median": "wake-up, median",
    "wake-up and one line, p99": "wake-up, p99",
    "save and sleep, median": "save and sleep",
    "memory": "memory",
    "idle CPU time": "CPU when idle",
    "disk": "disk",
}
MODES = {  # the work in the report, and its label
    "run": "a fresh run",
    "call": "a run that calls a host function",
    "pipeline": "a pipeline of four tools",
    "sympy": "a run with sympy preloaded",
    "pandas": "a run with pandas preloaded",
}
GATEWAY_MODES = {"account": '`"account"`', "isolated": '`"process"`', "shared": '`"shared"`'}
SESSIONS = {  # the label, and its row in the report
    "saving, until the session has run its next snippet": "save",
    "forking, per fork": "fork",
    "resuming from the object that `save` returned, on the same node": "resume",
    "resuming by name": "resume by name",
}
STORE = {  # the label, and its row in the report
    "put, 1 client": "put, 1 client",
    "put, 32 clients": "put, 32 clients",
    "get, 1 client": "get, 1 client",
    "get, 32 clients": "get, 32 clients",
    "compare-and-swap, 32 clients": "swap, 32 clients",
    "put, until a watch reports it": "watch, 1 client",
}
