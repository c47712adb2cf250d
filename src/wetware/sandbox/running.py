"""The process of a run: its output as it comes, its end, and what is left of it when it is stopped.

Rules that hold here:

1. No process is left when `finish` returns, raises or is cancelled (test_cancelled).
2. What was printed is told, also by a run that was stopped (test_output_of_a_run_that_is_stopped). The reply
   of a snippet, which stands in its output, is told to nobody (test_output_as_it_comes).
3. A run whose output did not come to its end counts as lost with its node, however its process has ended: its
   result would lack the rest (test_a_result_without_its_end_is_lost).

The named tests are in `tests/sandbox/`.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import inspect
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.errors import BrokenError
from wetware.process.reasons import NodeLost
from wetware.sandbox.replies import cut_reply
from wetware.wasm.streams.outputs import Capture

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["EndedRun", "Running", "collect"]

CHUNK: Final = 1 << 18
GRACE: Final = 2.0
"""Seconds that a stopped run's process has to end, and its last output to come."""
SHORT: Final = 0.02
"""The seconds within which most runs end: their output is read in one go, without tasks."""


@dataclass(frozen=True, slots=True)
class EndedRun:
    """The process of a run that had ended when its node answered.

    Attributes:
        info: the last that is known of it, with its exit reason.
        output: the content of standard output.
        errors: the content of standard error.
    """

    info: ProcessInfo
    output: bytes
    errors: bytes


class Running:
    """A running process, with its output so far.

    Args:
        process: the process, as `spawn` returned it.
        token: the mark of the snippet's reply in the output; empty for a program, which sends no reply.
        max_output: the most bytes that a snippet may write, without the reply.
        on_output: called with each piece of text that the process prints.

    Attributes:
        output: the content of standard output.
        errors: the content of standard error.
    """

    def __init__(
        self,
        process: Any,
        token: str = "",
        max_output: int = 0,
        on_output: Callable[[str], object] | None = None,
    ) -> None:
        self.process = process
        self.token = token
        self.max_output = max_output
        self.output, self.errors = bytearray(), bytearray()
        self._told = None if on_output is None else (_Told(on_output, token), _Told(on_output))
        self._killing: asyncio.Future[Any] | None = None

    async def finish(self) -> tuple[ExitReason, ProcessInfo | None]:
        """Read the output until the process ends; its exit reason and usage (None if the node is lost).

        The process is killed if this call is cancelled, or `on_output` fails.
        """
        if isinstance(self.process, EndedRun):
            ended = self.process
            self.output += ended.output
            self.errors += ended.errors
            assert ended.info.reason is not None, "it has ended"
            return ended.info.reason, ended.info
        if isinstance(self.process.stdout, Capture):
            reason = await self._end_soon()
            if reason is not None:
                self._read_nowait()
                return reason, self.process.info()
        end = asyncio.ensure_future(self.process.monitor())
        streams = [
            asyncio.ensure_future(collect(self.process.stdout, self.output, self._check_output)),
            asyncio.ensure_future(collect(self.process.stderr, self.errors, self._check_output)),
        ]
        try:
            await _all_done([end, *streams])
        except BaseException:
            await self._stop([end, *streams])
            raise
        reason = end.result()
        if not all(stream.result() for stream in streams) and not isinstance(reason, NodeLost):
            reason = NodeLost(self.process.node.name)
        if isinstance(reason, NodeLost):
            return reason, None
        info = self.process.info()
        try:
            return reason, (await info if inspect.isawaitable(info) else info)
        except BrokenError:  # the node was lost after the run had ended
            return reason, None

    def tell_rest(self) -> None:
        """Tell what was not told yet; to be called once the reply was cut out of the output."""
        if self._told is not None:
            self._told[0].rest(self.output)
            self._told[1].rest(self.errors)

    def _read_nowait(self) -> None:
        self.output += self.process.stdout.read_nowait()
        self.errors += self.process.stderr.read_nowait()

    async def _end_soon(self) -> ExitReason | None:
        """The exit reason if the process ends within `SHORT` seconds, else None."""
        if (ended := self.process.reason) is not None:
            return cast("ExitReason", ended)
        try:
            async with asyncio.timeout(SHORT):
                reason: ExitReason = await self.process.monitor()
                return reason
        except TimeoutError:
            return None
        except BaseException:
            async with self.process:  # leaving the block kills the process, which would run on otherwise
                pass
            self._read_nowait()
            self._tell_last()
            raise

    async def _stop(self, tasks: list[asyncio.Future[Any]]) -> None:
        """End the process, and tell the last of its output."""
        try:
            with contextlib.suppress(BrokenError):
                await self._kill()
            await asyncio.wait(tasks, timeout=GRACE)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._tell_last()

    def _tell_last(self) -> None:
        if self.token:
            cut_reply(self.output, self.token)
        with contextlib.suppress(Exception):  # the caller is told already why the run was stopped
            self.tell_rest()

    async def _kill(self) -> None:
        ended = self.process.kill()
        if inspect.isawaitable(ended):
            await ended

    def _check_output(self) -> None:
        """Tell the news; kill a snippet that exceeds its limit, which is lower than its process's."""
        if self._told is not None:
            self._told[0].more(self.output)
            self._told[1].more(self.errors)
        if (
            self.token
            and self._killing is None
            and len(self.output) + len(self.errors) > self.max_output
            and self.token.encode() not in self.output
        ):
            self._killing = asyncio.ensure_future(self._kill())
            self._killing.add_done_callback(_look)


class _Told:
    """The part of one stream that was told.

    Args:
        tell: called with the text.
        token: the mark at which the telling stops, until the rest is known.
    """

    def __init__(self, tell: Callable[[str], object], token: str = "") -> None:
        self._tell = tell
        self._token = token.encode()
        self._at = 0
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def more(self, stream: bytearray) -> None:
        """Tell what has come, up to a reply or its beginning."""
        end = len(stream)
        if self._token:
            found = stream.find(self._token, self._at)
            if found >= 0:
                end = found
            else:
                begun = range(min(len(self._token) - 1, end - self._at), 0, -1)
                end -= next((size for size in begun if stream.endswith(self._token[:size])), 0)
        self._give(stream, end, final=False)

    def rest(self, stream: bytearray) -> None:
        """Tell all that is left."""
        self._give(stream, len(stream), final=True)

    def _give(self, stream: bytearray, end: int, *, final: bool) -> None:
        text = self._decoder.decode(bytes(stream[self._at : end]), final)
        self._at = max(end, self._at)
        if text:
            self._tell(text)


async def collect(stream: Any, into: bytearray, check: Callable[[], None]) -> bool:
    """Read a stream into a buffer until its end; False where its node is lost before that.

    `check` is called after each piece.
    """
    try:
        while piece := await stream.read(CHUNK):
            into += piece
            check()
    except BrokenError:
        return False
    return True


async def _all_done(tasks: list[asyncio.Future[Any]]) -> None:
    """Wait for all tasks, or until one fails, whose error is raised."""
    done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
    for task in done:
        task.result()


def _look(killing: asyncio.Future[Any]) -> None:
    """Take note of how a kill went: a node that was lost meanwhile needs none."""
    if not killing.cancelled():
        killing.exception()
