"""The node's side of a process that serves: its stream of records, and its requests."""

from __future__ import annotations

from time import perf_counter
from typing import TYPE_CHECKING, Any, Final

from wetware.serving.core.dispatcher import Place
from wetware.serving.wire.records import GONE, HEADER, READY, STOP, to_program

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.serving.request import Asked
    from wetware.wasm.streams.channel import Channel

__all__ = ["Worker"]

LONGEST: Final = 512 * 1024
"""The most bytes of one record; the records of wetware's own guest code are much shorter."""


CROWDED: Final = 8 << 20
"""Unread bytes from which on a process counts as crowded."""


class Worker(Place):
    """A process that serves.

    Args:
        channel: the channel that carries the records both ways.
        kill: ends the process.
        site: the site, which is told of starts, answers and the end.

    Attributes:
        asked: the requests that the process has, by number.
        ready: whether the process's application has started.
        since: the time since which the process is busy, in the site's seconds.
    """

    __slots__ = (
        "_buffer",
        "_channel",
        "_count",
        "_given",
        "_given_at",
        "_site",
        "asked",
        "kill",
        "ready",
        "since",
    )

    def __init__(self, channel: Channel, kill: Callable[[], object], site: Any) -> None:
        super().__init__()
        self._channel = channel
        self._buffer = b""
        self._count = 0
        self._given = 0  # requests of the last batch, until the process answers for the first time after it
        self._given_at = 0.0
        self._site = site
        self.kill = kill
        self.asked: dict[int, Asked] = {}
        self.ready = False
        self.since = site.now
        channel.receive(self._arrived, self.ended)

    # --- to the process
    @property
    def crowded(self) -> bool:
        """Whether so many bytes wait for the process that its clients should send no more for now."""
        return self._channel.unread > CROWDED

    def begin(self, asked: list[Asked]) -> None:
        """Send requests to the process."""
        records = []
        for each in asked:
            self._count = number = (self._count + 1) & 0xFFFFFFFF
            each.worker, each.number = self, number
            self.asked[number] = each
            records.append(to_program(each.record()))
        self.since = self._site.now
        self._given, self._given_at = len(records), perf_counter()
        self._channel.feed(records[0] if len(records) == 1 else b"".join(records))

    def say(self, kind: int, *rest: Any) -> None:
        """Send a record of a kind, with its further fields; the request's number comes first."""
        if not self.busy:  # until the process has read the record
            self.busy = True
            self.since = self._site.now
        self._channel.feed(to_program((kind, *rest)))

    def forget(self, asked: Asked, *why: int | str) -> None:
        """Cancel a request whose client has gone; of a WebSocket, `why` is the code and reason of its end."""
        if self.asked.pop(asked.number, None) is not None:
            self.open -= 1
            self.say(GONE, asked.number, *why)
            self._site.answered(self)

    def stop(self) -> None:
        """Tell the process to end once all its requests are answered."""
        self.say(STOP)

    # --- from the process
    def _arrived(self, content: bytes) -> None:
        if self._buffer:
            content = self._buffer + content
        at, end, unpack = 0, len(content), HEADER.unpack_from
        while end - at >= 9:
            size, kind, number = unpack(content, at)
            if size > LONGEST:  # without a bound, one record could fill the node's memory
                self.kill()
                return
            begin, stop = at + 9, at + 9 + size
            if stop > end:
                break
            at = stop
            asked = self.asked.get(number)
            if asked is not None:
                if asked.said(kind, content[begin:stop]):
                    self.asked.pop(number, None)
                    self.open -= 1
                    self._site.answered(self)
            elif kind == READY and not self.ready:
                self.ready = True
                self._site.started(self)
        self._buffer = content[at:]
        if self._given:
            self.took(self._given, perf_counter() - self._given_at)
            self._given = 0
        if self.ready:
            self._site.free(self)

    def ended(self) -> None:
        """Tell the site that the process has ended, or closed its channel."""
        self._site.lost(self)

    def lose(self, status: int, why: str) -> None:
        """Fail all requests of the process with a status and a reason."""
        asked, self.asked = self.asked, {}
        self.open = 0
        for each in asked.values():
            each.lost(status, why)
