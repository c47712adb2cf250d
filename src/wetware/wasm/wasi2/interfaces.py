"""The handlers of the interfaces that a component may import. `signatures.py` has their types.

Invariants:

1. Only the interfaces in this table are provided, identified by package and name. Any 0.2.x version of a
   `wasi` interface is accepted, because those versions are compatible.
2. A function of a known interface may have no entry if it needs a resource that no guest can obtain, such as
   a UDP socket. Calling it ends the process.
3. Wasmtime provides randomness (`PROVIDED_BY_WASMTIME`), and writes it directly into the guest's memory. The
   host implements everything else: wasmtime's file functions need wasmtime's streams, and a guest that waits
   on one of those can be neither killed nor paused. wasmtime's HTTP would bypass the grants.
4. Only Python interpreters may also import `THREADS_INTERFACE`. Those that do pass their resources as plain
   numbers (`python/patches/numbered_handles.py`).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.wasi2 import (
    cli,
    clocks,
    filesystem,
    guest,
    io,
    object_calls,
    processes,
    requests,
    sockets,
    threads,
)
from wetware.wasm.wasi2.http import functions as http

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.runtime.typed_hostcall import HostFunction

__all__ = [
    "INTERFACES",
    "PROVIDED_BY_WASMTIME",
    "THREADS_INTERFACE",
    "base_name",
    "import_name_for_plain_handles",
]

THREADS_INTERFACE: Final = "ww:guest/threads"

_NO_FUNCTIONS: Final[Mapping[str, HostFunction]] = {}

PROVIDED_BY_WASMTIME: Final = frozenset(
    {"wasi:random/random", "wasi:random/insecure", "wasi:random/insecure-seed"}
)

INTERFACES: Final[Mapping[str, Mapping[str, HostFunction]]] = {
    "wasi:io/poll": io.POLL_FUNCTIONS,
    "wasi:io/error": io.ERROR_FUNCTIONS,
    "wasi:io/streams": io.STREAM_FUNCTIONS,
    "wasi:clocks/monotonic-clock": clocks.MONOTONIC_CLOCK_FUNCTIONS,
    "wasi:clocks/wall-clock": clocks.WALL_CLOCK_FUNCTIONS,
    "wasi:cli/environment": cli.ENVIRONMENT,
    "wasi:cli/exit": cli.EXIT_FUNCTIONS,
    "wasi:cli/stdin": cli.STDIN,
    "wasi:cli/stdout": cli.STDOUT,
    "wasi:cli/stderr": cli.STDERR,
    "wasi:cli/terminal-input": _NO_FUNCTIONS,
    "wasi:cli/terminal-output": _NO_FUNCTIONS,
    **{
        f"wasi:cli/{name.removeprefix('get-')}": {name: each} for name, each in cli.TERMINAL_FUNCTIONS.items()
    },
    "wasi:filesystem/types": filesystem.FILESYSTEM_TYPES_FUNCTIONS,
    "wasi:filesystem/preopens": filesystem.PREOPENS,
    "wasi:sockets/network": _NO_FUNCTIONS,
    "wasi:sockets/instance-network": sockets.INSTANCE_NETWORK,
    "wasi:sockets/tcp": sockets.TCP_FUNCTIONS,
    "wasi:sockets/tcp-create-socket": sockets.TCP_CREATE_SOCKET_FUNCTIONS,
    "wasi:sockets/udp": _NO_FUNCTIONS,
    "wasi:sockets/udp-create-socket": sockets.UDP_CREATE_SOCKET_FUNCTIONS,
    "wasi:sockets/ip-name-lookup": sockets.NAME_LOOKUP_FUNCTIONS,
    "wasi:http/types": http.TYPES_FUNCTIONS,
    "wasi:http/outgoing-handler": http.CLIENT_FUNCTIONS,
    "ww:guest/host": {
        **guest.HOST_FUNCTIONS,
        **object_calls.OBJECT_CALLS,
        **processes.PROCESS_FUNCTIONS,
        "serve": requests.SERVE_FUNCTION,
    },
    THREADS_INTERFACE: threads.THREAD_FUNCTIONS,
}

_VERSIONED_NAME_PATTERN: Final = re.compile(r"(wasi:[a-z0-9-]+/[a-z0-9-]+)@0\.2(?:\.[0-9]+)?")


def base_name(name: str) -> str:
    """Strip a supported version from an import or export name, to get its key in `INTERFACES`."""
    match = _VERSIONED_NAME_PATTERN.fullmatch(name)
    return match[1] if match else name


def import_name_for_plain_handles(function: str) -> str:
    """Return a function's import name in a component whose resource handles are plain numbers."""
    return function.removeprefix("[").replace("]", "-").replace(".", "-")
