"""Carries the stack of a Python guest from its worker to the node.

The worker's main socket would not do: the guest's thread serves it, and it stalls behind unread output. So a
Python worker has a second socket for all its runs, and a thread that serves only that.

Invariants:

1. A request is the pid of a subprocess in its sandbox, or 0 for the root. Replies are in order, and have
   the nanoseconds of the walk, and then JSON.
2. Replies are untrusted. The node reads the socket only while it awaits one, and bounds and validates it.
3. Nothing waits for a worker before killing it. A guest that nears a limit on time is sampled in advance,
   each time that the remaining time has halved, and its exit reason gets the last sample.
"""

from __future__ import annotations

import _thread
import contextlib
import json
import socket
import time
from collections import deque
from typing import TYPE_CHECKING, Final

from wetware.process.call_stacks import MAX_DEPTH, CallStack, ProcessStack, StackFrame
from wetware.wasm.isolation.messages import (
    MAX_MESSAGE_BYTES,
    STACK_REPLY,
    U32,
    MessageError,
    MessageParser,
    encode_message,
)

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

__all__ = ["StackClient", "StackServer", "decode_stack", "encode_stack"]

MAX_UNANSWERED_REQUESTS: Final = 16
_RECEIVE_BYTES: Final = 64 * 1024
_MAX_U32: Final = (1 << 32) - 1


class StackServer:
    """The worker's thread that answers the requests. Create it as `WatchdogThread`, during confinement.

    Attributes:
        read_stack: Returns the stack of one of the current run's processes; None if that is not Python.
    """

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self.forget()
        _thread.start_new_thread(self._serve, ())  # unlike `Thread.start`, this does not wait for the thread

    def forget(self) -> None:
        """Release the run that has ended."""
        self.read_stack: Callable[[int], ProcessStack | None] = lambda _: ProcessStack()

    def _serve(self) -> None:
        # After any error, the node must see the end of the socket, and not wait for replies.
        with self._socket, contextlib.suppress(OSError):  # the node has closed the socket
            while request := self._socket.recv(U32.size, socket.MSG_WAITALL):
                began = time.thread_time_ns()
                content = encode_stack(self.read_stack(U32.unpack(request)[0]))
                spent = U32.pack(min(time.thread_time_ns() - began, _MAX_U32))
                self._socket.sendall(encode_message(STACK_REPLY, spent + content))


class StackClient:
    """The node's end of the socket. Use it only from the event loop."""

    def __init__(self, connection: socket.socket, loop: asyncio.AbstractEventLoop) -> None:
        connection.setblocking(False)
        self._socket = connection
        self._loop = loop
        self._received = MessageParser()
        self._callbacks: deque[Callable[[bytes], object]] = deque()

    def request(self, pid: int, callback: Callable[[bytes], object]) -> None:
        """Request a stack. `callback` gets the undecoded reply, or empty bytes if there will be none."""
        if len(self._callbacks) >= MAX_UNANSWERED_REQUESTS or pid > _MAX_U32:  # a worker chooses its pids
            callback(b"")
            return
        try:
            self._socket.send(U32.pack(pid))
        except OSError:  # the worker is gone, or has broken the protocol
            callback(b"")
            return
        if not self._callbacks:
            self._loop.add_reader(self._socket.fileno(), self._receive)
        self._callbacks.append(callback)

    def _receive(self) -> None:
        try:
            content = self._socket.recv(_RECEIVE_BYTES)
            self._received.feed(content)
            for _, reply in self._received:
                if not self._callbacks:
                    raise MessageError("the worker sent a stack that was not requested")
                self._callbacks.popleft()(reply)
        except BlockingIOError:
            return
        except OSError, MessageError:
            content = b""
        if not content or not self._callbacks:
            self._loop.remove_reader(self._socket.fileno())
        if not content:
            self.close()

    def close(self) -> None:
        """Close the socket, and end the unanswered requests. Idempotent."""
        if self._callbacks:
            self._loop.remove_reader(self._socket.fileno())
        self._socket.close()
        self._received = MessageParser()
        while self._callbacks:
            self._callbacks.popleft()(b"")


def encode_stack(stack: ProcessStack | None) -> bytes:
    """Encode a reply. If it would be too long, later tasks and threads are left out."""

    def rows(stacks: tuple[CallStack, ...]) -> list[object]:
        return [
            [each.name, [(frame.function, frame.file, frame.line) for frame in each.frames], each.truncated]
            for each in stacks
        ]

    if stack is None:
        return b"null"
    content = json.dumps(
        [rows(stack.threads), rows(stack.tasks), stack.truncated], ensure_ascii=False
    ).encode()
    if U32.size + len(content) <= MAX_MESSAGE_BYTES:
        return content
    threads = stack.threads if stack.tasks else stack.threads[: len(stack.threads) // 2]
    return encode_stack(ProcessStack(threads, stack.tasks[: len(stack.tasks) // 2], truncated=True))


def decode_stack(content: bytes) -> ProcessStack | None:
    """Validate a reply. Return None if the process is not Python. Raises `MessageError`."""
    try:
        fields = json.loads(content)
    except ValueError, RecursionError:
        raise MessageError("the stack is not JSON") from None
    match fields:
        case None:
            return None
        case [list(threads), list(tasks), bool(truncated)]:
            return ProcessStack.of(map(_call_stack, threads), map(_call_stack, tasks), truncated=truncated)
    raise MessageError("the stack is malformed")


def _call_stack(row: object) -> CallStack:
    match row:
        case [str(name), list(frames), bool(truncated)] if len(frames) <= MAX_DEPTH:
            return CallStack(name, tuple(map(_frame, frames)), truncated)
    raise MessageError("a thread or task of the stack is malformed")


def _frame(row: object) -> StackFrame:
    match row:
        case [str(function), str(file), int(line)] if type(line) is int and 0 <= line < 1 << 32:
            return StackFrame(function, file, line)
    raise MessageError("a frame of the stack is malformed")
