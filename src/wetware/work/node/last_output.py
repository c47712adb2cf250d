"""Reads the output that a node has captured from a process: both streams, in the order of their lines."""

from __future__ import annotations

import contextlib
import heapq
import re
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from wetware.errors import WetwareError
from wetware.spawn.last_lines import END_OFFSET
from wetware.wasm.streams.write_times import WRITE_TIMES_OFFSET, WriteTimes

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable

__all__ = ["Line", "OutputReader", "last_output", "merge_by_time", "text_of"]

MAX_PARTIAL_LINE_BYTES: Final = 64 << 10
"""A line that is longer than this is returned without waiting for its end."""


class _ProcessWithLog(Protocol):
    def log(self, *, stderr: bool, offset: int) -> Awaitable[tuple[int, bytes, bool]]:
        """Return a process's captured output, starting at an offset."""


class Line(NamedTuple):
    """A line of output with its line break, if it has one. `time_ns` is 0 if its time is unknown."""

    time_ns: int
    text: str
    stderr: bool = False
    content: bytes = b""


def merge_by_time(*sources: Iterable[Line]) -> list[Line]:
    """Merge lines by their times. Each source keeps its order, even if a clock was set back."""
    return list(heapq.merge(*sources, key=lambda line: line.time_ns))


def text_of(lines: list[Line]) -> str:
    """Join lines. An unfinished line gets a line break if another follows it."""
    return "\n".join(
        [*(line.text.removesuffix("\n") for line in lines[:-1]), *(line.text for line in lines[-1:])]
    )


class OutputReader:
    """Returns each line of a process once. One read covers at most the last `max_bytes` of each stream.

    Attributes:
        skipped: the number of bytes that the last read has missed.
        ended: whether all output has been read, and no more will follow.
        is_approximate: whether the last read has merged the streams although times were missing.
    """

    def __init__(self, process: _ProcessWithLog, max_bytes: int, *, whole_lines: bool = False) -> None:
        self._process, self._max_bytes, self._whole_lines = process, max_bytes, whole_lines
        self._offsets = {False: 0, True: 0}  # by `stderr`
        self._exact_from = {False: 0, True: 0}  # no time is missing from these offsets on
        self.skipped, self.ended, self.is_approximate = 0, False, False

    async def read(self, *, final: bool) -> list[Line]:
        """Return the new lines; unfinished ones only if `final`. After an error, the call can be repeated."""
        log = self._process.log
        stdout_end, _, stdout_ended = await log(stderr=False, offset=END_OFFSET)
        stderr_end, _, stderr_ended = await log(stderr=True, offset=END_OFFSET)
        later_end, _, _ = await log(stderr=False, offset=END_OFFSET)
        stdout = await self._lines(later_end, stderr=False, final=final or stdout_ended)
        stderr = await self._lines(stderr_end, stderr=True, final=final or stderr_ended)
        # What stdout has gained meanwhile may be later than lines of stderr that only the next read returns.
        latest = stderr[-1][1].time_ns if stderr else 0
        while not final and stdout and stdout[-1][0].start >= stdout_end and stdout[-1][1].time_ns > latest:
            stdout.pop()
        self.skipped, self.ended = 0, stdout_ended and stderr_ended
        self.is_approximate = bool(stdout and stderr) and any(
            not line.time_ns or offsets.start < self._exact_from[line.stderr]
            for offsets, line in (stdout[0], stderr[0])
        )
        for stream, found in ((False, stdout), (True, stderr)):
            if found:
                self.skipped += found[0][0].start - self._offsets[stream]
                self._offsets[stream] = found[-1][0].stop
        return merge_by_time((line for _, line in stdout), (line for _, line in stderr))

    async def _lines(self, end: int, *, stderr: bool, final: bool) -> list[tuple[range, Line]]:
        """Return the unread lines of one stream up to the offset `end`, each with its offsets."""
        start, content = max(self._offsets[stderr], end - self._max_bytes), b""
        while (wanted := start + len(content)) < end:
            at, chunk, _ = await self._process.log(stderr=stderr, offset=wanted)
            if not chunk or at < wanted:
                break
            start, content = (start, content + chunk) if at == wanted else (at, chunk)
        content = content[: max(end - start, 0)]
        if start > self._offsets[stderr]:  # do not start in the middle of a line, unless it is the only one
            cut = content.find(b"\n", 0, -1) + 1 if self._whole_lines else 0
            start, content = start + cut, content[cut:]
        complete = content.rfind(b"\n") + 1
        if not final and len(content) - complete <= MAX_PARTIAL_LINE_BYTES:
            content = content[:complete]
        times = await self._times(start, start + len(content), stderr=stderr)
        return [
            (
                range(start + found.start(), start + found.end()),
                Line(times.at(start + found.start()), found[0].decode(errors="replace"), stderr, found[0]),
            )
            for found in re.finditer(rb"[^\n]*\n|[^\n]+", content)
        ]

    async def _times(self, start: int, end: int, *, stderr: bool) -> WriteTimes:
        times = WriteTimes()
        while start < end < WRITE_TIMES_OFFSET:
            at, entries, _ = await self._process.log(stderr=stderr, offset=WRITE_TIMES_OFFSET + start)
            if at > WRITE_TIMES_OFFSET + start:
                self._exact_from[stderr] = at - WRITE_TIMES_OFFSET
            if (last := times.extend(entries)) <= start:
                break
            start = last
        return times


async def last_output(process: _ProcessWithLog, max_bytes: int) -> str:
    """Return the lines in the last `max_bytes` of each stream; empty if the node has captured none.

    If that is not all, the first line says so.
    """
    with contextlib.suppress(WetwareError):
        reader = OutputReader(process, max_bytes, whole_lines=True)
        text = text_of(await reader.read(final=True))
        return f"[{reader.skipped} bytes of older output were discarded]\n{text}" if reader.skipped else text
    return ""
