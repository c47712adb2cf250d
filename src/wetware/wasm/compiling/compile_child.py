"""The child process that compiles modules, one at a time. `processes.py` starts and controls it.

Compilation can take minutes and gigabytes and cannot be interrupted, so it runs where it can be killed.

Each request on its socket is a header (`REQUEST_HEADER`: two lengths) with any descriptors, the compiler
(`package.module:function`, from bytes and those descriptors to bytes), and the bytecode.

Each reply is a header (`REPLY_HEADER`: a code and a length), followed by the result for `STATUS_COMPILED`,
and otherwise by a message. After any code but that and `STATUS_COMPILE_ERROR`, the node kills this process.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import socket
import struct
import sys

__all__ = [
    "LOW_PRIORITY_ARGUMENT",
    "MAX_MESSAGE_BYTES",
    "REPLY_HEADER",
    "REQUEST_HEADER",
    "STATUS_COMPILED",
    "STATUS_COMPILE_ERROR",
    "STATUS_NO_COMPILER",
    "STATUS_OUT_OF_MEMORY",
    "main",
]

REQUEST_HEADER = struct.Struct("<QQ")
REPLY_HEADER = struct.Struct("<BQ")
MAX_MESSAGE_BYTES = 64 * 1024
"""The maximum size of a reply's message."""

LOW_PRIORITY_ARGUMENT = "yield"
"""The argument that selects the lowest scheduling priority."""

STATUS_COMPILED = 0
STATUS_COMPILE_ERROR = 1
STATUS_OUT_OF_MEMORY = 3
STATUS_NO_COMPILER = 5

_MAX_DESCRIPTORS = 16


def main() -> None:
    """Handle requests until the node closes the socket."""
    from wetware.wasm.compiling.compiler_confinement import confine_compiler

    node = socket.socket(fileno=int(sys.argv[1]))
    node.setblocking(True)  # it is not, if the embedding program has set a default timeout
    if LOW_PRIORITY_ARGUMENT in sys.argv:
        with contextlib.suppress(OSError):
            os.nice(10)
    confine_compiler()
    try:
        while True:
            _handle_request(node)
    except MemoryError:
        os._exit(STATUS_OUT_OF_MEMORY)


def _handle_request(node: socket.socket) -> None:
    header, descriptors, _, _ = socket.recv_fds(node, REQUEST_HEADER.size, _MAX_DESCRIPTORS)
    if not header:
        os._exit(0)
    with node.makefile("rb") as request:  # it cannot read too far: the next request waits for the reply
        compiler, bytecode = map(request.read, REQUEST_HEADER.unpack(header))
    code, reply = _compile(compiler.decode(), bytecode, descriptors)
    node.sendall(REPLY_HEADER.pack(code, len(reply)))
    node.sendall(reply)


def _compile(compiler: str, bytecode: bytes, descriptors: list[int]) -> tuple[int, bytes]:
    module, _, function = compiler.partition(":")
    try:
        compile_ = getattr(importlib.import_module(module), function)
    except (ImportError, AttributeError, OSError) as error:
        return STATUS_NO_COMPILER, str(error).encode(errors="replace")
    try:
        return STATUS_COMPILED, compile_(bytecode, *descriptors)
    except MemoryError:
        raise
    except Exception as error:  # noqa: BLE001 - whatever the compiler has against the module
        from wetware.wasm.runtime.engine import describe_compile_error  # unpacking does not need the engine

        message = describe_compile_error(error).encode(errors="replace")
        return STATUS_COMPILE_ERROR, message[:MAX_MESSAGE_BYTES]
