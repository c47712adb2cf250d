"""The table of host functions for components: every function's type, and the limits on its arguments.

A component that imports one of these functions with another type is refused (`component/linkage.py`). A
handler receives only values of its type, within the limits (`unsafe/values.py`). `common/abi.py` is the table
for core modules.

Invariants:

1. Every list or string that a guest passes has a limit. A larger one is shortened if the function reports how
   much it has transferred. Otherwise the call returns `if_too_long`, or else ends the process.
2. A signature never changes, because saved sessions keep their interpreters.

Sources: WASI 0.2.12, whose earlier 0.2 versions are subsets of it, and `guest/runner/guest.wit`. The
functions named `ww-…` are the variants that rewritten components call (`component/fast_calls.py`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common.value_types import (
    BOOL,
    MAX_CALL_BYTES,
    S32,
    S64,
    U8,
    U16,
    U32,
    U64,
    Signature,
    ValueType,
    borrow,
    enumeration,
    flags,
    length,
    list_of,
    option,
    own,
    record,
    result,
    string,
    tuple_of,
    variant,
)
from wetware.wasm.files.file_types import MAX_PATH_BYTES, MAX_TRANSFER_BYTES
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.wasi2.http import signatures as http

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "FILE_ERROR",
    "MAX_PATH_ARGUMENT_BYTES",
    "MAX_READ_BYTES",
    "RESOURCES",
    "RESOURCE_ALIASES",
    "RIGHTS",
    "SIGNATURES",
    "WRITE_PERMIT_BYTES",
    "WRITE_REFUSED",
]

MAX_READ_BYTES: Final = 256 * 1024
"""The maximum number of bytes per read. The guest reads again for the rest."""
WRITE_PERMIT_BYTES: Final = 64 * 1024
"""The maximum number of bytes that an output stream permits at once."""
MAX_POSITIONED_WRITE_BYTES: Final = 4 << 20
"""The maximum number of bytes that `descriptor.write` takes as a list. wasmtime passes no more."""
MAX_RESPONSE_WRITE_BYTES: Final = 1 << 20
"""The maximum number of bytes that a web application writes in one call."""
MAX_PATH_ARGUMENT_BYTES: Final = 2 * MAX_PATH_BYTES
"""A path is followed by a command in `file_control.py`, which therefore needs room too."""
MAX_POLLABLES: Final = 1024
MAX_HOST_NAME_BYTES: Final = 1024
MAX_DIRECT_CALL_BYTES: Final = 256 << 10
MAX_THREAD_NAMES_BYTES: Final = 480
WRITE_REFUSED: Final = 8
"""The event by which `exchange` and `serve` report that they have taken no bytes."""

RESOURCES: Final = frozenset(
    {
        *("pollable", "error", "input-stream", "output-stream", "terminal-input", "terminal-output"),
        *("descriptor", "directory-entry-stream", "network", "tcp-socket", "resolve-address-stream"),
        *http.HTTP_METHODS,
    }
)
"""The resource types that a component can obtain."""
RESOURCE_ALIASES: Final = {"headers": "fields", "trailers": "fields", "io-error": "error"}


def _function(
    *parameters: ValueType, returns: ValueType | None = None, if_too_long: object = None
) -> Signature:
    return Signature(parameters, returns, if_too_long)


def _methods(resource: str, methods: Mapping[str, Signature]) -> dict[str, Signature]:
    """Name the methods of a resource, and add their first parameter. A fast variant keeps its name."""
    return {
        name if name.startswith("ww-") else f"[method]{resource}.{name}": method._replace(
            parameters=(borrow(resource), *method.parameters)
        )
        for name, method in methods.items()
    }


_TEXT, _BYTES, _ENCODED = string(), list_of(U8), string(form="encoded")
_POLLABLE, _INPUT, _OUTPUT = own("pollable"), own("input-stream"), own("output-stream")
_DATETIME: Final = record(seconds=U64, nanoseconds=U32)
_READ_LENGTH: Final = length(U64, MAX_READ_BYTES)
_PATH: Final = string(MAX_PATH_ARGUMENT_BYTES)


# --- wasi:io ---
def _stream_call(*parameters: ValueType, ok: ValueType | None = None) -> Signature:
    return Signature(parameters, result(ok, variant(last_operation_failed=own("error"), closed=None)))


_STREAMS: Final = {
    **_methods(
        "input-stream",
        {
            **dict.fromkeys(("read", "blocking-read"), _stream_call(_READ_LENGTH, ok=_BYTES)),
            **dict.fromkeys(("ww-read", "ww-blocking-read"), _stream_call(_READ_LENGTH, ok=_ENCODED)),
            **dict.fromkeys(("skip", "blocking-skip"), _stream_call(_READ_LENGTH, ok=U64)),
            "subscribe": _function(returns=_POLLABLE),
        },
    ),
    **_methods(
        "output-stream",
        {
            "check-write": _stream_call(ok=U64),
            # Here WASI requires a trap for more bytes than permitted.
            **dict.fromkeys(
                ("write", "blocking-write-and-flush"), _stream_call(list_of(U8, WRITE_PERMIT_BYTES))
            ),
            **dict.fromkeys(
                ("ww-write", "ww-blocking-write-and-flush"),
                _stream_call(string(WRITE_PERMIT_BYTES, "encoded")),
            ),
            **dict.fromkeys(
                ("write-zeroes", "blocking-write-zeroes-and-flush"),
                _stream_call(U64._replace(limit=WRITE_PERMIT_BYTES)),
            ),
            **dict.fromkeys(("flush", "blocking-flush"), _stream_call()),
            **dict.fromkeys(
                ("splice", "blocking-splice"), _stream_call(borrow("input-stream"), _READ_LENGTH, ok=U64)
            ),
            "subscribe": _function(returns=_POLLABLE),
        },
    ),
}

# --- wasi:filesystem ---
FILE_ERROR: Final = enumeration(
    "access would-block already bad-descriptor busy deadlock quota exist file-too-large "
    "illegal-byte-sequence in-progress interrupted invalid io is-directory loop too-many-links message-size "
    "name-too-long no-device no-entry no-lock insufficient-memory insufficient-space not-directory not-empty "
    "not-recoverable unsupported no-tty no-such-device overflow not-permitted pipe read-only invalid-seek "
    "text-file-busy cross-device"
)
_FILE_TYPE: Final = enumeration(
    "unknown block-device character-device directory fifo symbolic-link regular-file socket"
)
RIGHTS: Final = flags(
    "read write file-integrity-sync data-integrity-sync requested-write-sync mutate-directory"
)
_FOLLOW: Final = flags("symlink-follow")
_NEW_TIME: Final = variant(no_change=None, now=None, timestamp=_DATETIME)
_STAT: Final = record(
    type=_FILE_TYPE,
    link_count=U64,
    size=U64,
    data_access_timestamp=option(_DATETIME),
    data_modification_timestamp=option(_DATETIME),
    status_change_timestamp=option(_DATETIME),
)
_HASH: Final = record(lower=U64, upper=U64)
_TRANSFER_LENGTH: Final = length(U64, MAX_TRANSFER_BYTES)


def _file_call(*parameters: ValueType, ok: ValueType | None = None) -> Signature:
    return Signature(parameters, result(ok, FILE_ERROR), (False, "name-too-long"))


def _file_call_with_words(count: int, *parameters: ValueType) -> Signature:
    """Return the type of a function whose result is the 64-bit words of a `result` in memory."""
    too_long = (1, FILE_ERROR.names.index("name-too-long"), *[0] * (count - 2))
    return Signature(parameters, tuple_of(*[U64] * count), too_long)


_FILES: Final = {
    "filesystem-error-code": _function(borrow("error"), returns=option(FILE_ERROR)),
    **_methods(
        "directory-entry-stream",
        {"read-directory-entry": _file_call(ok=option(record(type=_FILE_TYPE, name=_TEXT)))},
    ),
    **_methods(
        "descriptor",
        {
            "read-via-stream": _file_call(U64, ok=_INPUT),
            "write-via-stream": _file_call(U64, ok=_OUTPUT),
            "append-via-stream": _file_call(ok=_OUTPUT),
            "advise": _file_call(
                U64, U64, enumeration("normal sequential random will-need dont-need no-reuse")
            ),
            **dict.fromkeys(("sync", "sync-data"), _file_call()),
            "get-flags": _file_call(ok=RIGHTS),
            "get-type": _file_call(ok=_FILE_TYPE),
            "set-size": _file_call(U64),
            "set-times": _file_call(_NEW_TIME, _NEW_TIME),
            "read": _file_call(_TRANSFER_LENGTH, U64, ok=tuple_of(_BYTES, BOOL)),
            "ww-read": _file_call(_TRANSFER_LENGTH, U64, ok=tuple_of(_ENCODED, BOOL)),
            "write": _file_call(list_of(U8, MAX_POSITIONED_WRITE_BYTES, shortens=True), U64, ok=U64),
            "ww-write": _file_call(string(MAX_TRANSFER_BYTES, "encoded", shortens=True), U64, ok=U64),
            "read-directory": _file_call(ok=own("directory-entry-stream")),
            **dict.fromkeys(
                ("create-directory-at", "remove-directory-at", "unlink-file-at"), _file_call(_PATH)
            ),
            "stat": _file_call(ok=_STAT),
            "ww-stat": _file_call_with_words(13),
            "stat-at": _file_call(_FOLLOW, _PATH, ok=_STAT),
            "ww-stat-at": _file_call_with_words(13, U32, _PATH),
            "set-times-at": _file_call(_FOLLOW, _PATH, _NEW_TIME, _NEW_TIME),
            "link-at": _file_call(_FOLLOW, _PATH, borrow("descriptor"), _PATH),
            "open-at": _file_call(
                _FOLLOW, _PATH, flags("create directory exclusive truncate"), RIGHTS, ok=own("descriptor")
            ),
            "readlink-at": _file_call(_PATH, ok=_TEXT),
            "rename-at": _file_call(_PATH, borrow("descriptor"), _PATH),
            "symlink-at": _file_call(_PATH, _PATH),
            "is-same-object": _function(borrow("descriptor"), returns=BOOL),
            "metadata-hash": _file_call(ok=_HASH),
            "ww-metadata-hash": _file_call_with_words(3),
            "metadata-hash-at": _file_call(_FOLLOW, _PATH, ok=_HASH),
            "ww-metadata-hash-at": _file_call_with_words(3, U32, _PATH),
        },
    ),
}

# --- wasi:sockets ---
_SOCKET_ERROR: Final = enumeration(
    "unknown access-denied not-supported invalid-argument out-of-memory timeout concurrency-conflict "
    "not-in-progress would-block invalid-state new-socket-limit address-not-bindable address-in-use "
    "remote-unreachable connection-refused connection-reset connection-aborted datagram-too-large "
    "name-unresolvable temporary-resolver-failure permanent-resolver-failure"
)
_FAMILY: Final = enumeration("ipv4 ipv6")
_IPV4, _IPV6 = tuple_of(*[U8] * 4), tuple_of(*[U16] * 8)
_ADDRESS: Final = variant(
    ipv4=record(port=U16, address=_IPV4), ipv6=record(port=U16, flow_info=U32, address=_IPV6, scope_id=U32)
)
_SOCKET_OPTIONS: Final = {
    "keep-alive-enabled": BOOL,
    "keep-alive-idle-time": U64,
    "keep-alive-interval": U64,
    "keep-alive-count": U32,
    "hop-limit": U8,
    "receive-buffer-size": U64,
    "send-buffer-size": U64,
}


def _socket_call(*parameters: ValueType, ok: ValueType | None = None) -> Signature:
    return Signature(parameters, result(ok, _SOCKET_ERROR), (False, "invalid-argument"))


_TCP: Final = _methods(
    "tcp-socket",
    {
        **dict.fromkeys(("start-bind", "start-connect"), _socket_call(borrow("network"), _ADDRESS)),
        **dict.fromkeys(("finish-bind", "start-listen", "finish-listen"), _socket_call()),
        "finish-connect": _socket_call(ok=tuple_of(_INPUT, _OUTPUT)),
        "accept": _socket_call(ok=tuple_of(own("tcp-socket"), _INPUT, _OUTPUT)),
        **dict.fromkeys(("local-address", "remote-address"), _socket_call(ok=_ADDRESS)),
        "is-listening": _function(returns=BOOL),
        "address-family": _function(returns=_FAMILY),
        "set-listen-backlog-size": _socket_call(U64),
        "subscribe": _function(returns=_POLLABLE),
        "shutdown": _socket_call(enumeration("receive send both")),
        **{name: _socket_call(ok=kind) for name, kind in _SOCKET_OPTIONS.items()},
        **{f"set-{name}": _socket_call(kind) for name, kind in _SOCKET_OPTIONS.items()},
    },
)

# --- ww:guest ---
_LATIN_1: Final = _TEXT  # the handlers return one character per byte
# The output limit and the memory limit bound these two. Programs rely on one call taking everything.
_WHOLE_CONTENT: Final = string(MAX_CALL_BYTES, "latin-1")
_CALL_NAME: Final = string(MAX_DIRECT_CALL_BYTES)
_SNIPPET_REPLY: Final = string(MAX_READ_BYTES, "utf-8")
_WORDS: Final = string(2 << 20, "latin-1")
_E2BIG: Final = 1
_HOST: Final = {
    "leave": _function(U32),
    "reads": _function(length(U32, MAX_READ_BYTES), returns=option(_LATIN_1)),
    "writes": _function(string(CHANNEL_BUFFER_BYTES, "latin-1", shortens=True), returns=S32),
    "wait": _function(U32, option(U64), returns=U32),
    "exchange": _function(
        string(CHANNEL_BUFFER_BYTES, "latin-1"), U32, S64, returns=_LATIN_1, if_too_long=chr(WRITE_REFUSED)
    ),
    "serve": _function(string(MAX_RESPONSE_WRITE_BYTES, "latin-1"), U32, S64, returns=_LATIN_1),
    "call-object": _function(
        *(U64, _CALL_NAME, _CALL_NAME, string(MAX_DIRECT_CALL_BYTES, "utf-8"), U32, S64),
        returns=_TEXT,
        if_too_long="-",
    ),
    "cancel-call": _function(U64),
    "prints": _function(U32, _WHOLE_CONTENT, returns=S32),
    "finish-snippet": _function(_SNIPPET_REPLY, _SNIPPET_REPLY, returns=U32, if_too_long=0),
    "inputs": _function(length(U32, MAX_READ_BYTES), returns=_LATIN_1),
    "interrupts": _function(U32),
    "code": _function(_PATH, returns=_LATIN_1, if_too_long=""),
    "files": _function(returns=U32),
    "put-file": _function(_PATH, _WHOLE_CONTENT),
    "receive-files": _function(U32, BOOL, returns=_TEXT),
    "print-files": _function(U32, returns=S32),
    "spawn-process": _function(*[_WORDS] * 4, S32, S32, U64, returns=S32, if_too_long=-_E2BIG),
    "control-process": _function(U32, S64, S64, returns=S64),
    **dict.fromkeys(("spawn-hint", "process-start"), _function(returns=_TEXT)),
    "disk-space": _function(_PATH, returns=_TEXT, if_too_long="null"),
    **dict.fromkeys(("next-reply", "request", "changed-files", "prepare-rest"), _function(returns=_TEXT)),
    **dict.fromkeys(("ends", "forget-directories", "disown"), _function()),
    **dict.fromkeys(("process-cpu", "thread-cpu", "source-changes"), _function(returns=U64)),
}
_THREADS: Final = {
    "spawn": _function(*[U32] * 5, returns=BOOL),
    "park": _function(U32, S64, BOOL, returns=BOOL),
    "unpark": _function(U32, U32),
    "yield-turn": _function(),
    "memory-call": _function(U32),  # its operations are in `memory_calls.py`
    **dict.fromkeys(("drop-handle", "wake-loop"), _function(U32)),
    "run-alone": _function(BOOL),
    "count": _function(returns=U32),
    "describe": _function(string(MAX_THREAD_NAMES_BYTES, shortens=True)),
}

SIGNATURES: Final[Mapping[str, Mapping[str, Signature]]] = {
    "wasi:io/error": _methods("error", {"to-debug-string": _function(returns=_TEXT)}),
    "wasi:io/poll": {
        **_methods("pollable", {"ready": _function(returns=BOOL), "block": _function()}),
        "poll": _function(list_of(borrow("pollable"), MAX_POLLABLES), returns=list_of(U32)),
    },
    "wasi:io/streams": _STREAMS,
    "wasi:clocks/monotonic-clock": {
        **dict.fromkeys(("now", "resolution"), _function(returns=U64)),
        **dict.fromkeys(("subscribe-instant", "subscribe-duration"), _function(U64, returns=_POLLABLE)),
    },
    "wasi:clocks/wall-clock": dict.fromkeys(("now", "resolution"), _function(returns=_DATETIME)),
    # wasmtime implements these three, and limits a request to 64 MiB.
    "wasi:random/random": {
        "get-random-bytes": _function(U64, returns=_BYTES),
        "get-random-u64": _function(returns=U64),
    },
    "wasi:random/insecure": {
        "get-insecure-random-bytes": _function(U64, returns=_BYTES),
        "get-insecure-random-u64": _function(returns=U64),
    },
    "wasi:random/insecure-seed": {"insecure-seed": _function(returns=tuple_of(U64, U64))},
    "wasi:cli/environment": {
        "get-environment": _function(returns=list_of(tuple_of(_TEXT, _TEXT))),
        "get-arguments": _function(returns=list_of(_TEXT)),
        "initial-cwd": _function(returns=option(_TEXT)),
    },
    "wasi:cli/exit": {"exit": _function(result(None, None)), "exit-with-code": _function(U8)},
    "wasi:cli/stdin": {"get-stdin": _function(returns=_INPUT)},
    "wasi:cli/stdout": {"get-stdout": _function(returns=_OUTPUT)},
    "wasi:cli/stderr": {"get-stderr": _function(returns=_OUTPUT)},
    "wasi:cli/terminal-input": {},
    "wasi:cli/terminal-output": {},
    "wasi:cli/terminal-stdin": {"get-terminal-stdin": _function(returns=option(own("terminal-input")))},
    "wasi:cli/terminal-stdout": {"get-terminal-stdout": _function(returns=option(own("terminal-output")))},
    "wasi:cli/terminal-stderr": {"get-terminal-stderr": _function(returns=option(own("terminal-output")))},
    "wasi:filesystem/types": _FILES,
    "wasi:filesystem/preopens": {
        "get-directories": _function(returns=list_of(tuple_of(own("descriptor"), _TEXT)))
    },
    "wasi:sockets/network": {},
    "wasi:sockets/instance-network": {"instance-network": _function(returns=own("network"))},
    "wasi:sockets/tcp": _TCP,
    "wasi:sockets/tcp-create-socket": {"create-tcp-socket": _socket_call(_FAMILY, ok=own("tcp-socket"))},
    "wasi:sockets/udp": {},
    "wasi:sockets/udp-create-socket": {"create-udp-socket": _socket_call(_FAMILY, ok=own("udp-socket"))},
    "wasi:sockets/ip-name-lookup": {
        "resolve-addresses": _socket_call(
            borrow("network"), string(MAX_HOST_NAME_BYTES), ok=own("resolve-address-stream")
        ),
        **_methods(
            "resolve-address-stream",
            {
                "resolve-next-address": _socket_call(ok=option(variant(ipv4=_IPV4, ipv6=_IPV6))),
                "subscribe": _function(returns=_POLLABLE),
            },
        ),
    },
    http.TYPES_INTERFACE: http.HTTP_FUNCTIONS
    | {name: each for pair in http.HTTP_METHODS.items() for name, each in _methods(*pair).items()},
    http.CLIENT_INTERFACE: {"handle": http.SEND_REQUEST},
    "ww:guest/host": _HOST,
    "ww:guest/threads": _THREADS,
}
"""The functions by interface. The version of a `wasi` interface is omitted."""
