"""The child process that compiles modules, one at a time. `compiling.py` starts and controls it.

Compilation can take minutes and gigabytes and cannot be interrupted, so it runs where it can be killed.

Each request on standard input is a header (`REQUEST_HEADER`: the bytecode's size, limits on address space,
CPU seconds and output with 0 for none, and two lengths), the compiler (`package.module:function`, from bytes
to bytes), the path of an existing output file, and the bytecode. EOF means that the parent is gone, and this
process then exits immediately.

Each reply on standard output is a header (`REPLY_HEADER`: a code and a length) and a message. The code is
`STATUS_COMPILED`, or `STATUS_COMPILE_ERROR` with a message for the user. After any other code, no further
request is handled.
"""

from __future__ import annotations

import contextlib
import importlib
import math
import os
import struct
import sys
import threading
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = [
    "LOW_PRIORITY_ARGUMENT",
    "MAX_MESSAGE_BYTES",
    "REPLY_HEADER",
    "REQUEST_HEADER",
    "STATUS_COMPILED",
    "STATUS_COMPILE_ERROR",
    "STATUS_NO_COMPILER",
    "STATUS_OUT_OF_MEMORY",
    "STATUS_TOO_LARGE",
    "main",
]

REQUEST_HEADER = struct.Struct("<QQQQII")
REPLY_HEADER = struct.Struct("<BI")
MAX_MESSAGE_BYTES = 64 * 1024
"""The maximum size of a reply's message."""

LOW_PRIORITY_ARGUMENT = "yield"
"""The argument that selects the lowest scheduling priority."""

STATUS_COMPILED = 0
STATUS_COMPILE_ERROR = 1
STATUS_OUT_OF_MEMORY = 3
STATUS_PARENT_GONE = 4
STATUS_NO_COMPILER = 5
STATUS_TOO_LARGE = 6  # the message is the size

_Request = tuple[int, int, int, str, str, bytes]


def main() -> None:
    """Handle requests until the parent is gone."""
    replies = os.dup(1)
    os.dup2(2, 1)  # a compiler's own output must not be read as a reply
    if LOW_PRIORITY_ARGUMENT in sys.argv:
        with contextlib.suppress(OSError, AttributeError):
            os.nice(10)
    requests: SimpleQueue[_Request] = SimpleQueue()
    threading.Thread(target=_receive, args=(requests,), daemon=True).start()
    while True:
        code, message = _handle_request(*requests.get())
        text = message.encode(errors="replace")[:MAX_MESSAGE_BYTES]
        os.write(replies, REPLY_HEADER.pack(code, len(text)) + text)


def _handle_request(
    address_bytes: int, cpu_seconds: int, max_bytes: int, compiler: str, output: str, bytecode: bytes
) -> tuple[int, str]:
    _set_rlimits(address_bytes, cpu_seconds)
    try:
        compile_ = _import_function(compiler)
    except (ImportError, AttributeError) as error:
        return STATUS_NO_COMPILER, str(error)
    try:
        result = compile_(bytecode)
        if 0 < max_bytes < len(result):
            return STATUS_TOO_LARGE, str(len(result))
        Path(output).write_bytes(result)
    except MemoryError:
        return STATUS_OUT_OF_MEMORY, ""
    except Exception as error:  # noqa: BLE001 - whatever the compiler has against the module
        from wetware.wasm.engine import describe_compile_error  # unpacking does not need the engine

        return STATUS_COMPILE_ERROR, describe_compile_error(error)
    return STATUS_COMPILED, ""


def _set_rlimits(address_bytes: int, cpu_seconds: int) -> None:
    try:
        import resource
    except ImportError:  # not a Unix: the parent's deadline is the only limit
        return
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    used = resource.getrusage(resource.RUSAGE_SELF)
    until = math.ceil(used.ru_utime + used.ru_stime) + cpu_seconds if cpu_seconds else 0
    for what, wanted in ((resource.RLIMIT_AS, address_bytes), (resource.RLIMIT_CPU, until)):
        _, hard = resource.getrlimit(what)
        if not wanted or (hard != resource.RLIM_INFINITY and wanted > hard):
            wanted = hard  # noqa: PLW2901 - the system's own limit stands
        resource.setrlimit(what, (wanted, hard))  # the soft limit, whose signal identifies the cause


def _receive(requests: SimpleQueue[_Request]) -> None:
    try:
        while True:
            size, address_bytes, cpu_seconds, max_bytes, *lengths = REQUEST_HEADER.unpack(
                _read_exactly(REQUEST_HEADER.size)
            )
            compiler, output = (os.fsdecode(_read_exactly(length)) for length in lengths)
            requests.put((address_bytes, cpu_seconds, max_bytes, compiler, output, _read_exactly(size)))
    except MemoryError:
        os._exit(STATUS_OUT_OF_MEMORY)
    except EOFError:
        os._exit(STATUS_PARENT_GONE)


def _read_exactly(size: int) -> bytes:
    data = sys.stdin.buffer.read(size)
    if len(data) < size:
        raise EOFError
    return data


def _import_function(name: str) -> Callable[[bytes], bytes]:
    module, _, function = name.partition(":")
    return cast("Callable[[bytes], bytes]", getattr(importlib.import_module(module), function))


if __name__ == "__main__":
    main()
