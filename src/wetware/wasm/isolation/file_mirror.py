"""Keeps a copy of an isolated guest's in-memory files in the node, for snapshots and for its successor.

The node sends the files with which the guest starts, and the worker sends changes (`files/tree_changes.py`).

Invariants:

1. The files have their own socket, which the node always reads. So the worker can block on it, and changes
   that it has sent before a reply arrive even if it is killed next.
2. The guest's memory limit bounds the copy, and twice that limit the changes that are under way.
3. The node works in short turns, which count as the guest's CPU time. Those after its end are limited.
4. Besides the copy, it keeps one earlier state of the files, from a reply until `take_result`.
"""

from __future__ import annotations

import contextlib
import fcntl
import pickle
import socket
import struct
import termios
import time
from typing import TYPE_CHECKING, Final, Protocol

from wetware.process.reasons import ExitReason, Trapped
from wetware.wasm.common.event_loop import new_event, running_loop
from wetware.wasm.files.saved_files import NO_FILES, SavedEntry, SavedFiles
from wetware.wasm.files.tree_changes import RESULT, SNAPSHOT, FilesBuilder
from wetware.wasm.isolation.messages import U32, U64, MessageError, MessageParser, encode_message
from wetware.wasm.python.resumed import ResumedProgram, replace_files

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.limits import Limits
    from wetware.wasm.runtime.fiber import Fiber

__all__ = ["FileMirror", "FileSender"]

SEND_INTERVAL_SECONDS: Final = 2.0
_BATCH_BYTES: Final = 128 << 10
_SLACK_BYTES: Final = 1 << 20
_TURN_NS: Final = 2_000_000
_MAX_UNCHARGED_NS: Final = 3_000_000_000
"""A forged change can copy a large folder, and the socket of an ended worker can hold thousands."""


class FileSender:
    """The worker's end. With `has_files`, the node sends the files with which the guest starts."""

    def __init__(self, fiber: Fiber, connection: socket.socket, *, has_files: bool) -> None:
        self._fiber, self._socket = fiber, connection
        self._due = 0.0
        if has_files and isinstance(fiber.program, ResumedProgram):
            fiber.program.entries = self._entries()
        elif has_files:
            replace_files(fiber, NO_FILES, self._entries())

    def _entries(self) -> Iterator[SavedEntry]:
        with self._socket.makefile("rb", _BATCH_BYTES) as stream:
            while fields := pickle.load(stream):  # noqa: S301 - of the node that has started this process
                chunks = map(stream.read, fields[-1])
                yield SavedEntry._make((*fields[:-1], chunks))
                for _ in chunks:  # or an unread chunk would be unpickled
                    pass

    def send(self, tree: FileTree | None, *, snapshot: bool = False) -> None:
        """Send the changes of the guest's tree. The caller holds its lock."""
        batch = bytearray()
        for kind, number, data in () if tree is None else tree.take_changes(snapshot=snapshot):
            batch += encode_message(kind, U64.pack(number) + data)
            if len(batch) >= _BATCH_BYTES:
                self._socket.sendall(batch)
                batch.clear()
        if snapshot and tree is None:
            batch += encode_message(SNAPSHOT, U64.pack(0))
        if batch:
            self._socket.sendall(batch)
        self._due = time.monotonic() + SEND_INTERVAL_SECONDS

    def mark_result(self, _tree: FileTree, has_files: bool) -> None:
        """See `Handles.on_result`."""
        if has_files:
            self._socket.sendall(encode_message(RESULT, U64.pack(0)))

    def send_if_due(self, *, last: bool) -> None:
        """Send the changes of code that is still running. See `WatchdogThread.on_tick`."""
        if last or time.monotonic() >= self._due:
            self._fiber.handles.report_files()


class _Guest(Protocol):
    limits: Limits

    def charge_cpu(self, nanoseconds: int) -> None: ...
    def charge_files(self, size: int) -> None: ...
    def end(self, reason: ExitReason) -> None: ...
    def request_result_marks(self) -> None: ...


class FileMirror:
    """The node's end, which outlives its guest. It sends `start`, if given. Use it only on the event loop.

    Attributes:
        is_kept: Whether the worker may send changes at any time.
        awaits_snapshot: Whether it may send those of one snapshot.
    """

    def __init__(self, guest: _Guest, connection: socket.socket, start: SavedFiles | None) -> None:
        connection.setblocking(False)
        self.is_kept = self.awaits_snapshot = False
        self._guest: _Guest | None = guest
        self._result: SavedFiles | None = None  # None unless it serves results
        self._socket, self._loop = connection, running_loop()
        self._builder, self._parser = FilesBuilder(start or NO_FILES), MessageParser()
        self._limit = self._room = guest.limits.memory + _SLACK_BYTES
        self._received = self._handled = self._charged = self._uncharged_ns = 0
        self._loop.add_reader(connection, self._on_readable)
        if start is not None:
            self._loop.add_writer(connection, self._on_writable, self._encode(start), bytearray())

    def _encode(self, files: SavedFiles) -> Iterator[bytes]:
        for node in self._builder.files.nodes.values():  # also those that `walk` does not reach
            self._room -= node.weight
            yield b""
        for entry in files.walk():
            yield pickle.dumps((*entry[:-1], list(map(len, entry.chunks))))
            yield from entry.chunks
        yield pickle.dumps(None)

    def _on_writable(self, parts: Iterator[bytes], unsent: bytearray) -> None:
        until = time.monotonic_ns() + _TURN_NS
        for part in parts if len(unsent) < _BATCH_BYTES else ():
            unsent += part
            if len(unsent) >= _BATCH_BYTES or time.monotonic_ns() > until:
                break
        else:
            if not unsent:
                self._loop.remove_writer(self._socket)
        try:
            del unsent[: self._socket.send(unsent)]
        except BlockingIOError:
            pass
        except OSError:  # the worker is gone, which its first socket reports
            self._loop.remove_writer(self._socket)

    def _receive(self) -> bool:
        with contextlib.suppress(OSError):
            self._parser.feed(content := self._socket.recv(_BATCH_BYTES))
            self._received += len(content)
            return bool(content)
        return False

    def _on_readable(self) -> None:
        if self._handled == self._received:  # otherwise the next turn is already scheduled
            self._take_turn() if self._receive() else self.close()

    def _take_turn(self) -> None:
        guest, builder = self._guest, self._builder
        started, until = time.thread_time_ns(), time.monotonic_ns() + _TURN_NS
        try:
            for kind, content in self._parser:
                self._apply(kind, content)
                if time.monotonic_ns() > until:
                    self._loop.call_soon(self._take_turn)
                    break
            else:
                self._handled = self._received
        except (MessageError, ValueError, struct.error) as error:
            self.close()
            self._builder, self._parser = FilesBuilder(builder.files), MessageParser()
            self._handled = self._received
            if guest is not None:
                guest.end(Trapped(f"its worker violated the protocol: {error}"))
        if guest is None:
            self._uncharged_ns += time.thread_time_ns() - started
            if self._uncharged_ns > _MAX_UNCHARGED_NS:
                self._parser = MessageParser()
        else:
            guest.charge_cpu(time.thread_time_ns() - started)
            if self.is_kept and (held := builder.growth + builder.pending) > self._charged + _SLACK_BYTES:
                self._charged = held
                guest.charge_files(held)

    def _apply(self, kind: int, content: bytes) -> None:
        builder, before = self._builder, self._builder.files
        if not (self.awaits_snapshot or (self.is_kept and kind != SNAPSHOT)):
            raise MessageError("it sent files that were not requested")
        if kind == RESULT and self._result is not None:
            self._result = before
            return
        self.awaits_snapshot &= kind != SNAPSHOT
        builder.apply(kind, U64.unpack_from(content)[0], content[U64.size :])
        if builder.growth > self._room or builder.pending > 2 * self._limit:
            builder.files = before
            raise MessageError("its files exceed its memory limit")

    def _after_sent_changes(self, callback: Callable[[], object], target: int | None = None) -> None:
        if target is None:
            unread = (
                bytes(4) if self._guest is None else fcntl.ioctl(self._socket, termios.FIONREAD, bytes(4))
            )
            target = self._received + U32.unpack(unread)[0]
        if self._handled < (self._received if self._guest is None else target):
            self._loop.call_soon(self._after_sent_changes, callback, target)  # each iteration has a turn
        else:
            callback()

    async def read(self) -> SavedFiles:
        """Return the files, with all changes that the worker has sent. This never waits for the worker."""
        is_current = new_event()
        self._after_sent_changes(is_current.set)
        await is_current.wait()
        return self._builder.files

    def serve_results(self) -> None:
        """Make the guest's replies only name their files, for `take_result`."""
        self._result = NO_FILES
        if self._guest is not None:
            self._guest.request_result_marks()

    async def take_result(self) -> SavedFiles:
        """Return the files as they were when the last reply listed them."""
        await self.read()
        files, self._result = self._result or NO_FILES, NO_FILES
        return files

    def take_snapshot(self, callback: Callable[[SavedFiles | None], object]) -> None:
        """Pass on the files of the snapshot that the worker has reported, or None if it has sent none."""

        def deliver() -> None:
            files, self._builder.snapshot, self.awaits_snapshot = self._builder.snapshot, None, False
            callback(files)

        self._after_sent_changes(deliver)

    def close(self) -> None:
        """Close the socket. The changes that are in it are still applied."""
        if self._guest is not None:
            self._guest, is_idle = None, self._handled == self._received
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
            with self._socket:
                self._socket.shutdown(socket.SHUT_RDWR)  # or the worker could keep this loop going
                while self._receive():
                    pass
            if is_idle:
                self._take_turn()
