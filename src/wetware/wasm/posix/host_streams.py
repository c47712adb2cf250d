"""Descriptions for the streams that enter and leave a sandbox: the stdio of its root and of its commands."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.descriptions import Description
from wetware.wasm.posix.terminal_input import TerminalInput
from wetware.wasm.streams.waker import GroupWaker
from wetware.wasm.wasi.functions import errno_of, write_within_output_limit

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.files.open_files import Descriptor
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker

__all__ = ["HostStream", "Waiters", "is_keyboard"]


class Waiters(GroupWaker):
    """A waker for all processes that wait for a sandbox's streams, most of which remember only one.

    It takes no lock, because streams may wake it while they hold theirs.
    """

    __slots__ = ("_current", "_root", "_waiting")

    def __init__(self, root: Waker) -> None:
        self._root = self._current = root
        self._waiting: set[Waker] = set()

    def add(self, waker: Waker) -> Waiters:
        """Add the process that is about to call a stream. Afterwards, it could miss the wake-up."""
        self._current = waker
        self._waiting.add(waker)
        return self

    def prune(self) -> None:
        """Make the waiters register again, or processes that have ended would accumulate."""
        with contextlib.suppress(KeyError):  # another thread may take the last one
            while self._waiting:
                self._waiting.pop().wake()

    def wake(self) -> None:
        self._root.wake()  # it uses the same streams directly, so this object may have displaced it
        self.prune()

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        self._current.call_on_loop(callback)


class HostStream(Description):
    """An input or output of the engine, which programs see as a pipe.

    Args:
        descriptor: An unused pipe. It provides the metadata, and counts against the limit on open files.
        source: The input, if any.
        output: The output, if any.
        waiters: The sandbox's waiters.
        payer: The process whose output limit applies, if any.
        owned: Whether the streams are closed with the description.
    """

    __slots__ = ("_output", "_owned", "_payer", "_source", "_waiters")

    def __init__(
        self,
        descriptor: Descriptor,
        source: Input | None,
        output: Output | None,
        *,
        waiters: Waiters,
        payer: Caller | None,
        owned: bool,
    ) -> None:
        super().__init__(descriptor)
        self._source, self._output, self._waiters = source, output, waiters
        self._payer, self._owned = payer, owned

    @property
    def is_keyboard(self) -> bool:
        """Whether it is the input of a command that stands in for a terminal."""
        return isinstance(self._source, TerminalInput)

    def _released(self, *, last: bool) -> None:
        self._waiters.prune()
        super()._released(last=last)
        for stream in (self._source, self._output) if last and self._owned else ():
            if stream is not None:
                with contextlib.suppress(OSError):
                    stream.close()

    def read(self, waker: Waker, limit: int, /) -> bytes | None:
        self._check_access(allowed=self.reads)
        assert self._source is not None
        try:
            with self._files.lock:
                content = self._source.read(self._waiters.add(waker), limit) if limit else b""
        except OSError as error:
            raise FileError(errno_of(error)) from None
        if content is None:
            self._check_may_wait()
        return content

    def write(self, waker: Waker, content: bytes, /) -> int | None:
        self._check_access(allowed=self.writes)
        assert self._output is not None
        try:
            with self._files.lock:
                if self._payer is None:
                    taken = self._output.write(self._waiters.add(waker), content) if content else 0
                else:
                    taken = write_within_output_limit(
                        self._payer, self._output, content, self._waiters.add(waker)
                    )
                self._output.suspend()  # no fiber would flush an incomplete line
        except OSError as error:
            raise FileError(errno_of(error)) from None
        if taken is None:
            self._check_may_wait()
        return taken

    def available(self, waker: Waker, /) -> int | None:
        with self._files.lock:
            return None if self._source is None else self._source.available(self._waiters.add(waker))

    def writable(self, waker: Waker, /) -> bool:
        try:
            with self._files.lock:
                return self._output is not None and self._output.writable(self._waiters.add(waker))
        except OSError:
            return True  # the write reports the error


def is_keyboard(description: object) -> bool:
    """Return whether a description is the input of a command that stands in for a terminal."""
    return isinstance(description, HostStream) and description.is_keyboard
