"""Makes the replies to a durable function's calls events. It knows nothing of how calls travel.

The guest counts identical calls itself, and sends that count in a *mark*. The node could not: a call that is
cancelled early may never reach it, and a replay does not send those that the function has given up.
"""

from __future__ import annotations

import asyncio
from _blake2 import blake2b
from collections import Counter
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.function_protocol import marked_number
from wetware.base.typed_values.calls import encode_typed_call
from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.guest import threads
from wetware.guest.host_objects import call_with_number
from wetware.guest.relay import is_relayed
from wetware.guest.tape.core import REPLY
from wetware.guest.tape.events import IN_FUNCTION, WAITING, Event

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.guest.host_objects import GrantedObject
    from wetware.guest.loop import GuestLoop
    from wetware.guest.tape.events import Events
    from wetware.spawn.calls.handles import Conventions

__all__ = ["Call", "Calls", "encode_input", "encode_plain"]

MAX_COUNTED_CALLS: Final = 100_000
"""Beyond this many distinct calls, the node counts. Only a turn whose tape has stopped gets that far."""


def encode_plain(args: Sequence[object], named: Mapping[str, object], *, is_typed: bool) -> bytes | None:
    """Encode arguments as `encode_call` does. Return None if they have a handle, or are invalid."""
    with suppress(LocalError):
        return encode_typed_call(args, named) if is_typed else plain_data.encode_converted([args, named])
    return None


def encode_input(value: object) -> bytes | None:
    """Return bytes that differ for different replies or answers; None if there is a handle among them."""
    if value is None or type(value) in (bool, float):
        return repr(value).encode()
    if type(value) is str:
        return b'"' + value.encode(errors="surrogatepass")
    return encode_plain([value], {}, is_typed=True)


class Call:
    """A call whose outcome the function has not received yet."""

    def __init__(
        self, what: GrantedObject, method: str, arguments: bytes, conventions: Conventions, token: str = ""
    ) -> None:
        self.variable: str = what._name  # noqa: SLF001 - a proxy has no public attributes
        self.method, self.arguments, self.token = method, arguments, token
        self.label = f"{self.variable}.{method}".rstrip(".")
        self.mark = ""
        self.sender: asyncio.Task[object] | None = None
        self.received: asyncio.Future[None]
        self._what, self._conventions = what, conventions

    async def send(self) -> object:
        """Send the call, and return its result."""
        number = marked_number(self.mark, self.token)
        return await call_with_number(self._what, self.method, self.arguments, number, self._conventions)


class Calls:
    """The open calls of a function.

    Attributes:
        open: those calls, by mark.
        unsent: the ones among them that wait for the tape to be stored, or for the end of a replay.
    """

    def __init__(self, loop: GuestLoop, events: Events) -> None:
        self._loop, self._events = loop, events
        self._counts = Counter[str]()
        self.open: dict[str, Call] = {}
        self.unsent: dict[Call, None] = {}
        events.sources[REPLY] = self._reply_event

    def start_turn(self) -> None:
        """Count afresh. The calls that were saved unsent belong to the new turn."""
        self._counts.clear()
        self.open = {self._count(call): call for call in self.unsent}

    def _count(self, call: Call) -> str:
        # Two variables for the same name share their keys, and so their count.
        name = self._events.link.given["names"][call.variable]
        digest = blake2b(ascii((name, call.method)).encode(), digest_size=12)
        digest.update(call.arguments)
        same = digest.hexdigest()
        if same in self._counts or len(self._counts) < MAX_COUNTED_CALLS:
            call.mark = f"{same}.{self._counts[same]}"
            self._counts[same] += 1
        self._events.link.tape.note_call(call.mark)
        return call.mark

    @property
    def is_elsewhere(self) -> bool:
        """Whether the caller runs in another event loop than the function's."""
        return not threads.is_main() or is_relayed() or asyncio.get_running_loop() is not self._loop

    async def make(self, call: Call) -> object:
        """Make a call, and return its result when its turn has come."""
        if self.is_elsewhere:
            self._events.link.stop("another event loop")
            self._count(call)
            return await call.send()
        if not self._count(call):
            self._events.link.stop("too many different calls")
            return await call.send()
        call.received = asyncio.Future(loop=self._loop)
        self.open[call.mark] = call
        self.unsent[call] = None
        try:
            await call.received
        finally:
            self.open.pop(call.mark, None)
            self.unsent.pop(call, None)
            if call.sender is not None:
                call.sender.cancel()
            self._offer_in_failed_order()
        assert call.sender is not None, "it has replied"
        try:
            return call.sender.result()
        finally:
            call.sender = None  # an exception's traceback refers to this frame

    def send_all(self) -> None:
        """Store the tape, and send the calls that have waited for that."""
        self._events.link.before_effect()
        if self._events.link.is_cancellation_due:  # the node has just said so
            self._events.wake()
        elif not self._events.link.awaits_cancellation:
            for call in list(self.unsent):
                self._send(call)

    def _send(self, call: Call) -> None:
        del self.unsent[call]
        if call.received.cancelled():
            return
        context = copy_context()
        context.run(IN_FUNCTION.set, False)
        call.sender = asyncio.Task(call.send(), loop=self._loop, context=context, eager_start=True)
        call.sender.add_done_callback(partial(self._on_reply, call.mark), context=context)

    def _on_reply(self, mark: str, sender: asyncio.Task[object]) -> None:
        if not sender.cancelled():
            sender.exception()  # the function may have given up by now
        if mark not in self._events.link.tape.ranks:
            self._events.offer(REPLY, mark)
        self._offer_in_failed_order()

    def _offer_in_failed_order(self) -> None:
        """Keep the order of replies in a `retry`. Later random values, and so later keys, depend on it."""
        ranks = self._events.link.tape.ranks
        if not ranks:
            return
        for mark in sorted(self.open.keys() & ranks, key=ranks.__getitem__):
            if (sender := self.open[mark].sender) is None or not sender.done():
                return
            self._events.offer(REPLY, mark)

    def _reply_event(self, mark: str) -> Event | None:
        call = self.open.get(mark)
        if call is None or call.received.done():
            return None
        if call.sender is None:  # a replay sends a call only to get its stored reply
            self._send(call)
        if call.sender is None or not call.sender.done():
            return WAITING
        deliver = partial(call.received.set_result, None)
        if not self._events.link.is_recording:
            return Event(deliver)
        if call.sender.cancelled() or (error := call.sender.exception()) is not None:
            # Not implied: the node stores no refusal that comes before the journal.
            return Event(deliver, b"" if call.sender.cancelled() else str(error).encode(errors="replace"))
        if (content := encode_input(call.sender.result())) is None:
            self._events.link.stop("a handle")
        return Event(deliver, content or b"", is_implied=len(self.open) == 1)

    def finish_replay(self) -> bool:
        """At the end of the tape, deliver a stored reply, or else end the replay. Return False to wait."""
        link = self._events.link
        for mark in self.open:
            if mark in link.tape.stored and (event := self._reply_event(mark)) is not None:
                if event is not WAITING:
                    self._events.deliver(REPLY, mark, event)
                return event is not WAITING
        link.end_replay()
        return True

    def last_new_call(self) -> str:
        """Return the label of the latest open call that no earlier attempt has completed, or ""."""
        stored = self._events.link.tape.stored
        return next((call.label for call in reversed(self.open.values()) if call.mark not in stored), "")
