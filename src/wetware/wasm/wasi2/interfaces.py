"""The table of interfaces that a component may import, with their host functions.

Invariants:

1. Only the interfaces in this table are provided, identified by package and name. Any 0.2.x version of a
   `wasi` interface is accepted, because those versions are compatible.
2. A function of a known interface may have no entry if it needs a resource that no guest can obtain, such as
   a UDP socket. Calling it ends the process.
3. Wasmtime provides randomness (`PROVIDED_BY_WASMTIME`), and writes it directly into the guest's memory. The
   host implements everything else: wasmtime's file functions need wasmtime's streams, and a guest that waits
   on one of those can be neither killed nor paused.
4. Only Python interpreters may also import `THREADS_INTERFACE`. Those that do pass their resources as plain
   numbers (`component/numbered_handles.py`), whose types `handle_parameters_of` states.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.wasi2 import cli, clocks, filesystem, guest, io, object_calls, requests, resources, sockets

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.wasm.component.hostcall import ComponentFunction, HandleParameters, NoArgumentFunction

__all__ = [
    "INTERFACES",
    "PROVIDED_BY_WASMTIME",
    "RESOURCES",
    "THREADS_INTERFACE",
    "base_name",
    "handle_parameters_of",
    "import_name_for_plain_handles",
    "imports_wasmtime_interface",
]

THREADS_INTERFACE: Final = "ww:guest/threads"

_NO_FUNCTIONS: Final[Mapping[str, ComponentFunction | NoArgumentFunction]] = {}

PROVIDED_BY_WASMTIME: Final[Mapping[str, ComponentFunction | NoArgumentFunction]] = {}
"""The marker for an interface that wasmtime provides."""

INTERFACES: Final[Mapping[str, Mapping[str, ComponentFunction | NoArgumentFunction]]] = {
    "wasi:io/poll": io.POLL_FUNCTIONS,
    "wasi:io/error": io.ERROR_FUNCTIONS,
    "wasi:io/streams": io.STREAM_FUNCTIONS,
    "wasi:clocks/monotonic-clock": clocks.MONOTONIC_CLOCK_FUNCTIONS,
    "wasi:clocks/wall-clock": clocks.WALL_CLOCK_FUNCTIONS,
    "wasi:random/random": PROVIDED_BY_WASMTIME,
    "wasi:random/insecure": PROVIDED_BY_WASMTIME,
    "wasi:random/insecure-seed": PROVIDED_BY_WASMTIME,
    "wasi:cli/environment": cli.ENVIRONMENT,
    "wasi:cli/exit": cli.EXIT_FUNCTIONS,
    "wasi:cli/stdin": cli.STDIN,
    "wasi:cli/stdout": cli.STDOUT,
    "wasi:cli/stderr": cli.STDERR,
    "wasi:cli/terminal-input": _NO_FUNCTIONS,
    "wasi:cli/terminal-output": _NO_FUNCTIONS,
    "wasi:cli/terminal-stdin": cli.TERMINAL_FUNCTIONS,
    "wasi:cli/terminal-stdout": cli.TERMINAL_FUNCTIONS,
    "wasi:cli/terminal-stderr": cli.TERMINAL_FUNCTIONS,
    "wasi:filesystem/types": filesystem.FILESYSTEM_TYPES_FUNCTIONS,
    "wasi:filesystem/preopens": filesystem.PREOPENS,
    "wasi:sockets/network": _NO_FUNCTIONS,
    "wasi:sockets/instance-network": sockets.INSTANCE_NETWORK,
    "wasi:sockets/tcp": sockets.TCP_FUNCTIONS,
    "wasi:sockets/tcp-create-socket": sockets.TCP_CREATE_SOCKET_FUNCTIONS,
    "wasi:sockets/udp": _NO_FUNCTIONS,
    "wasi:sockets/udp-create-socket": sockets.UDP_CREATE_SOCKET_FUNCTIONS,
    "wasi:sockets/ip-name-lookup": sockets.NAME_LOOKUP_FUNCTIONS,
    "ww:guest/host": {**guest.HOST_FUNCTIONS, **object_calls.OBJECT_CALLS, "serve": requests.SERVE_FUNCTION},
}

RESOURCES: Final[Mapping[str, int]] = {
    "pollable": resources.POLLABLE,
    "error": resources.ERROR,
    "input-stream": resources.INPUT_STREAM,
    "output-stream": resources.OUTPUT_STREAM,
    "terminal-input": resources.TERMINAL_INPUT,
    "terminal-output": resources.TERMINAL_OUTPUT,
    "network": resources.NETWORK,
    "descriptor": resources.DESCRIPTOR,
    "directory-entry-stream": resources.DIRECTORY_ENTRY_STREAM,
    "tcp-socket": resources.TCP_SOCKET,
    "resolve-address-stream": resources.RESOLVE_ADDRESS_STREAM,
}
"""The resource types of these interfaces, by name. Components cannot obtain any other type."""

HANDLE_PARAMETERS_BY_FUNCTION: Final[Mapping[tuple[str, str], HandleParameters]] = {
    ("wasi:io/poll", "poll"): ((0, resources.POLLABLE),),
    **{("wasi:io/streams", name): ((0, resources.INPUT_STREAM),) for name in ("ww-read", "ww-blocking-read")},
    **{
        ("wasi:io/streams", name): ((0, resources.OUTPUT_STREAM),)
        for name in ("ww-write", "ww-blocking-write-and-flush")
    },
    ("wasi:io/streams", "[method]output-stream.splice"): ((1, resources.INPUT_STREAM),),
    ("wasi:io/streams", "[method]output-stream.blocking-splice"): ((1, resources.INPUT_STREAM),),
    **{
        ("wasi:filesystem/types", name): ((0, resources.DESCRIPTOR),)
        for name in filesystem.FILESYSTEM_TYPES_FUNCTIONS
        if name.startswith("ww-")
    },
    ("wasi:filesystem/types", "filesystem-error-code"): ((0, resources.ERROR),),
    ("wasi:filesystem/types", "[method]descriptor.link-at"): ((3, resources.DESCRIPTOR),),
    ("wasi:filesystem/types", "[method]descriptor.rename-at"): ((2, resources.DESCRIPTOR),),
    ("wasi:filesystem/types", "[method]descriptor.is-same-object"): ((1, resources.DESCRIPTOR),),
    ("wasi:sockets/tcp", "[method]tcp-socket.start-bind"): ((1, resources.NETWORK),),
    ("wasi:sockets/tcp", "[method]tcp-socket.start-connect"): ((1, resources.NETWORK),),
    ("wasi:sockets/ip-name-lookup", "resolve-addresses"): ((0, resources.NETWORK),),
}
"""The parameters that are handles, besides the `self` of methods, by interface and function."""

_METHOD_PREFIX: Final = "[method]"
_VERSIONED_NAME_PATTERN: Final = re.compile(r"(wasi:[a-z0-9-]+/[a-z0-9-]+)@0\.2(?:\.[0-9]+)?")


def base_name(name: str) -> str:
    """Strip a supported version from an import or export name, to get its key in `INTERFACES`."""
    match = _VERSIONED_NAME_PATTERN.fullmatch(name)
    return match[1] if match else name


def handle_parameters_of(interface: str, function: str) -> HandleParameters:
    """Return the position and resource type of each handle that a function in `INTERFACES` takes."""
    others = HANDLE_PARAMETERS_BY_FUNCTION.get((interface, function), ())
    if not function.startswith(_METHOD_PREFIX):
        return others
    return (0, RESOURCES[function.removeprefix(_METHOD_PREFIX).partition(".")[0]]), *others


def import_name_for_plain_handles(function: str) -> str:
    """Return a function's import name in a component whose resource handles are plain numbers."""
    return function.replace(_METHOD_PREFIX, "method-").replace(".", "-")


def imports_wasmtime_interface(imports: Iterable[str]) -> bool:
    """Return whether wasmtime itself implements any of these interfaces (`PROVIDED_BY_WASMTIME`)."""
    return any(INTERFACES.get(base_name(name)) is PROVIDED_BY_WASMTIME for name in imports)
