"""Sends requests to a persistent interpreter's process, and collects its output and its replies.

Invariants:

1. A request is sent completely even if its caller is cancelled. Otherwise the guest would read the next
   request as the rest of the partial one.
2. A local process's streams are used directly, without tasks. If its snippets are short, it handles a request
   within `send_and_run`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, TypeAlias

from wetware.base.guest_protocol.snippet_request import MAX_FILE_BYTES
from wetware.base.steps import Steps, UnfinishedError, briefly, in_steps
from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, ClosedError, RemoteError
from wetware.host.process import Process
from wetware.sandbox.replies import extracting_reply
from wetware.sandbox.running import read_until_eof

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    Message: TypeAlias = bytes | Iterable[bytes]
    """An encoded request, whole or in pieces."""

__all__ = ["SessionStreams"]


class SessionStreams:
    """The standard streams of an interpreter's process.

    Args:
        process: The process, whose three streams are pipes.
        token: The marker of its replies.
        max_output: The number of bytes that a snippet may print.
        max_files: The process's limit `files`.

    Attributes:
        output, errors: What the current snippet has written to stdout and stderr.
        max_buffered: The maximum size of a snippet's output, reply and files.
        exit: The task that returns the process's exit reason.
        on_wait: Called before each wait for more output of a snippet.
    """

    def __init__(self, process: Any, token: str, max_output: int, max_files: int | None = None) -> None:
        self._max_output = max_output
        self.max_buffered = max_output + MAX_FILE_BYTES + (max_files or MAX_FILE_BYTES)
        self.output, self.errors = bytearray(), bytearray()
        self.exit = asyncio.create_task(process.monitor())
        self.exit.add_done_callback(self._wake)
        self.on_wait: Callable[[], None] | None = None
        self._process = process
        self.account: object = None  # whose turns the decoding takes
        self._token = token
        self._sources = (process.stdout, self.output), (process.stderr, self.errors)
        self._is_local = isinstance(process, Process)
        self._readers = [] if self._is_local else self._start_readers()
        self._waiter: asyncio.Future[None] | None = None
        self._sending: asyncio.Future[None] | None = None
        self._reply: dict[str, Any] | None = None
        self._needed_bytes = 0
        self._decoding: asyncio.Task[None] | None = None

    # --- requests
    def send_and_run(self, request: Message) -> bool:
        """Send a request if that is possible without blocking, and run the process immediately.

        Return whether the request was sent.
        """
        if not (self._is_local and isinstance(request, bytes)):
            return False
        sent: list[bool] = []
        self._process.executor.run_now(lambda: sent.append(self._send_nowait(request)))
        self._read_available()
        return sent[0]

    async def send(self, request: Message) -> None:
        """Send a request. If the process is ending, wait for its exit instead."""
        if isinstance(request, bytes):
            if self._send_nowait(request):
                return
            request = [request]
        self._sending = asyncio.ensure_future(self._write(request, self._sending))
        await shield(self._sending)

    def _send_nowait(self, request: bytes) -> bool:
        is_next = self._sending is None or self._sending.done()
        return self._is_local and is_next and self._process.stdin.write_nowait(request)

    async def _write(self, request: Iterable[bytes], before: asyncio.Future[None] | None) -> None:
        """Write a request once the previous write, `before`, has finished."""
        if before is not None:
            await before
        try:
            for piece in request:
                await self._process.stdin.write(piece)
        except BrokenPipeError, RemoteError, BrokenError, ClosedError:
            await asyncio.wait([self.exit])

    # --- replies
    def clear(self) -> None:
        """Discard the output and the reply of the previous snippet."""
        self._read_available()
        self.output.clear()
        self.errors.clear()
        if self._decoding is not None:
            self._decoding.cancel()
        self._reply = self._decoding = None
        self._needed_bytes = 0

    def reply_if_complete(self) -> dict[str, Any] | None:
        """Return the snippet's reply if all of its output has arrived, otherwise None."""
        if self._reply is None and self._decoding is None and len(self.output) >= self._needed_bytes:
            steps = extracting_reply(self.output, self._token)
            try:
                self._store_reply(briefly(steps))
            except UnfinishedError:  # a task, so that the snippet's timeout does not discard the work
                self._decoding = asyncio.create_task(self._decode(steps))
        return self._reply if self._token.encode() in self.errors else None

    @property
    def reply(self) -> dict[str, object]:
        """The reply to the latest request; empty if there is none."""
        return self._reply or {}

    def _store_reply(self, found: dict[str, Any] | int) -> None:
        if isinstance(found, int):
            self._needed_bytes = found
        else:
            self._reply = found

    async def _decode(self, steps: Steps[dict[str, Any] | int]) -> None:
        self._store_reply(await in_steps(steps, len(self.output), None, self.account))
        self._decoding = None

    async def decoded_reply(self) -> dict[str, Any] | None:
        """Like `reply_if_complete`, but wait until a large reply that has arrived is decoded."""
        while (reply := self.reply_if_complete()) is None and self._decoding is not None:
            await shield(self._decoding)
            self._read_available()
        return reply

    async def wait_for_reply(self, *, checked: bool) -> dict[str, Any] | None:
        """Wait for the snippet's reply.

        Return None if the process ended without a reply, or wrote too much output. If `checked` is true, the
        limit is `max_output` bytes. Otherwise a higher limit applies, whose only purpose is to protect the
        host's memory.
        """
        while (reply := await self.decoded_reply()) is None:
            if self.exit.done():
                await self.read_to_end()
                return await self.decoded_reply() or self._reply
            size = len(self.output) + len(self.errors)
            if size > self.max_buffered:
                return None
            is_replying = self._reply is not None or self._token.encode() in self.output
            if checked and size > self._max_output and not is_replying:
                return None
            if self.on_wait is not None:
                self.on_wait()
            await self._next_output_or_exit()
            self._read_available()
        return reply

    async def read_to_end(self) -> None:
        """Wait for the process's exit, and read its remaining output."""
        self._readers = self._readers or self._start_readers()
        await asyncio.wait([self.exit, *self._readers])

    async def close(self) -> None:
        """Stop reading, and stop waiting for the exit."""
        for task in (self.exit, *self._readers):
            task.cancel()
        await asyncio.gather(self.exit, *self._readers, return_exceptions=True)

    def _start_readers(self) -> list[asyncio.Task[bool]]:
        return [
            asyncio.create_task(read_until_eof(stream, into, self._on_output))
            for stream, into in self._sources
        ]

    def _on_output(self) -> None:
        # Between snippets, nothing else stops a remote process from filling this program's memory.
        for _, buffer in self._sources:
            del buffer[self.max_buffered + 1 :]
        self._wake()

    def _read_available(self) -> None:
        if self._is_local:
            for stream, into in self._sources:
                into.extend(stream.read_nowait())

    def _next_output_or_exit(self) -> asyncio.Future[None]:
        """Return a future that is done once there is more output, or the process ends."""
        self._waiter = waiter = self.exit.get_loop().create_future()
        if self._is_local:
            for stream, _ in self._sources:
                stream.notify_on_data(waiter)
        return waiter

    def _wake(self, _exit: object = None) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)
