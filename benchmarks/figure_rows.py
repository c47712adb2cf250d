"""The rows of the comparison tables in performance.md, and the benchmark results that fill them."""

from typing import NamedTuple


class Row(NamedTuple):
    """A label, wetware's row in the report, the baselines' rows by name, and the bottleneck."""

    what: str
    wetware: str
    peers: dict[str, str]
    bottleneck: str


OVERHEAD = "Python overhead"
FRESH_RUST = "a small request to a fresh Rust instance"
ROWS = {
    "processes": [
        Row(
            "spawn, run, exit, wait",
            "spawn, run, exit, wait, p50: wetware",
            {
                "Erlang": "spawn, run, exit, wait, p50: Erlang",
                "`posix_spawn`": "spawn, run, exit, wait, p50: posix_spawn of /bin/true",
            },
            f"mapping a memory and a stack; {OVERHEAD}",
        ),
        Row(
            "an idle process",
            "an idle process: wetware",
            {"Erlang": "an idle process: Erlang", "`sleep`": "an idle process: sleep"},
            "page granularity of memory, stack and tables",
        ),
        Row(
            "spawn on another node, monitor, exit",
            "remote spawn, monitor, exit, p50: wetware",
            {"Erlang": "remote spawn, monitor, exit, p50: Erlang"},
            f"{OVERHEAD}, at both ends",
        ),
        Row("remote spawn relative to local spawn", "remote spawn / local spawn", {}, "as above"),
        Row(
            "`kill -9` of a node, until a remote monitor is notified",
            "kill -9 of a node, until a monitor fires: wetware",
            {"Erlang": "kill -9 of a node, until a monitor fires: Erlang"},
            "the operating system closing the connection",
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
            OVERHEAD,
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
                "wetware, batches of 64": f"pub/sub, {count}, wetware, batches of 64{end}",
            },
            f"{OVERHEAD} for each call",
        )
        for count in ("1 subscriber", "5 subscribers")
        for what, end in (("messages", ""), ("median latency", ", p50"))
    ],
    "services": [
        Row(
            f"{what}, {way}",
            f"one node, {title}, {at_once} at a time: wetware",
            {
                **{
                    name: f"one node, {title}, {at_once} at a time: {name}"
                    for name in (peer, "redis-py, Unix socket", "a bare TLS round trip")
                },
                "wetware, across two nodes": f"two nodes, {title}, {at_once} at a time: wetware",
            },
            f"{OVERHEAD}, at both ends",
        )
        for what, title, peer in (
            ("capability store, set", "store: set", "redis-py"),
            ("capability store, get", "store: get", "redis-py"),
            ("a call to another program's object", "call to another client's object", "nats-py"),
            ("channel, send and receive", "channel: send and receive", "redis-py"),
            ("HTTP, get", "HTTP: get", "a plain client"),
        )
        for way, at_once in (("sequential", 1), ("32 concurrent", 32))
    ],
    "raft": [
        Row(
            "1 client",
            "wetware: 1 client",
            {"etcd": "etcd: 1 client", "a write and fdatasync alone": "disk: write and fdatasync, p50"},
            "disk writes on the leader and a follower",
        ),
        *(
            Row(f"{count} clients", f"wetware: {count} clients", {"etcd": f"etcd: {count} clients"}, OVERHEAD)
            for count in (32, 256)
        ),
    ],
    "serving": [
        Row(
            f"{what}, {connections} connection{'s' * (connections > 1)}{end and ', p99 latency'}",
            f"{title}, {connections} connections, 1 process{end}",
            {
                "wetware with 2 processes": f"{title}, {connections} connections, 2 processes{end}",
                "uvicorn": f"{title}, {connections} connections, uvicorn{end}",
            },
            bottleneck,
        )
        for what, title, bottleneck in (
            ("a minimal application", "minimal", f"crossing the sandbox boundary; {OVERHEAD}"),
            (
                "Starlette, a plain function",
                "Starlette",
                "for uvicorn, running the function in a thread",
            ),
        )
        for connections in (1, 64)
        for end in ("", ", p99")
    ]
    + [
        Row(
            "summing 50,000 numbers, 64 connections",
            "CPU-bound, 64 connections, 1 process",
            {
                "wetware with 2 processes": "CPU-bound, 64 connections, 2 processes",
                "uvicorn": "CPU-bound, 64 connections, uvicorn",
            },
            "Python in WebAssembly",
        ),
        Row(
            "one process per request (`--fresh`)",
            "--fresh, 8 connections, 8 at a time",
            {},
            "starting an interpreter",
        ),
        Row(
            "a request to a fresh Rust instance, CPU time",
            f"{FRESH_RUST}, CPU time",
            {
                "`wasmtime serve`": "wasmtime serve, CPU time",
                'wetware with `"account"`': f"{FRESH_RUST}, isolation by account, CPU time",
                'with `"process"`': f"{FRESH_RUST}, isolation by process, CPU time",
            },
            f"{OVERHEAD}, in 16 host calls and in starting a process",
        ),
    ],
    "blobs": [
        Row(what, key, {"a plain copy over TLS": "plain copy over TLS"}, bottleneck)
        for what, key, bottleneck in (
            ("from node to node", "fetch", "hashing; two threads share the GIL"),
            ("from a program to a node", "put", "as above"),
        )
    ]
    + [Row("small files from node to node", "fetch small files", {}, "creating each file")],
}
SHELL = {  # the label, and its row in the report
    "`echo hi` in a fresh sandbox": "echo hi in a fresh sandbox, elapsed",
    "a pipeline of four tools in a fresh sandbox": "four tools in a fresh sandbox, elapsed",
    "the same pipeline in a session": "four tools in a session, elapsed",
    "`python -c pass` as a child": "python -c pass, elapsed",
    "`grep -r` over 50 MB in memory, CPU time": "grep -r over 50 MB in memory, CPU time",
    "the same in a granted directory, CPU time": "grep -r over 50 MB in a granted directory, CPU time",
}
ENGINE = {  # the label, its row in the report, and the bottleneck if its goal is missed
    "`ww run hello.wasm`, CPU time": ("ww run hello.wasm, CPU time", "importing asyncio and a node"),
    "writing single lines": ("lines written one by one: wetware / plain wasmtime", OVERHEAD),
    "`stat`": ("stat: wetware / plain wasmtime", OVERHEAD),
    "`stat` from a WASI 0.2 component": ("stat from a component: wetware / plain wasmtime", OVERHEAD),
    "a call of a component's export, relative to a Python guest's call of a host object": (
        "a call of an export / of a Python guest's host object",
        "the RPC layer",
    ),
    "Python writes a file": ("Python: writes a file, per CPU second", "the engine's writes"),
    "Python reads a file": ("Python: reads a file, per CPU second", "the engine's reads"),
    "`os.stat` in Python": ("Python: os.stat", "Python in WebAssembly"),
    "Python prints lines, relative to C": ("Python: prints lines, relative to C", "Python in WebAssembly"),
    "compiling for `ww run`": (
        "compiling for ww run, CPU time: wetware / plain wasmtime",
        "starting the compiler process",
    ),
    "compiling for a node": (
        "compiling for nodes, CPU time: wetware / plain wasmtime",
        "bounds checks double the code size",
    ),
}
ISOLATION = {  # the label, and its row in the report without the isolation mode
    "CPU time of four compute-bound C programs, relative to plain wasmtime (geometric mean)": (
        "C programs / plain wasmtime"
    ),
    "CPU time of two programs in parallel, relative to sequential": "CPU time, parallel / sequential",
    "p99 round trip through the node's event loop with two busy processes per CPU, relative to idle": (
        "event loop round trip, busy / idle"
    ),
    "median time from spawn to exit": "spawn to exit, median",
}
KEPT = {  # the label, and its row in the report without the isolation mode
    "create and run one line with E2B's Python client, median": "create and run one line, E2B's client",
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
    "put, 256 clients": "put, 256 clients",
    "get, 1 client": "get, 1 client",
    "get, 32 clients": "get, 32 clients",
    "compare-and-swap, 1 client": "swap, 1 client",
    "compare-and-swap, 32 clients": "swap, 32 clients",
    "put, until a watch reports it": "watch, 1 client",
}
