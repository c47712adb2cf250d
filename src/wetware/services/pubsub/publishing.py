"""Sends a program's published messages to its node.

Invariants:

1. Messages published in one event loop iteration (a *turn*) are sent to the node together, in publishing
   order, whatever their topics.
2. They are sent by the end of that turn, without a timer.
3. If the node is in this process, there is no RPC, and errors are raised directly. A program that publishes
   in a tight loop still yields after every `YIELD_AFTER_BYTES`.

Tested in `tests/services/test_publishing.py`.
"""

from __future__ import annotations

import asyncio
import weakref
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.rpc.stream import drained, room_for
from wetware.schema.pubsub_capnp import Topic as TopicClient
from wetware.services.pubsub.capabilities import TopicServer
from wetware.services.pubsub.core.topics import BATCH_BYTES, BATCH_MESSAGES, check_sizes
from wetware.services.pubsub.packed_messages import joined

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.hooks import Hook

__all__ = ["Publisher", "server_here"]

YIELD_AFTER_BYTES: Final = 64 << 10
"""The bytes that a program can publish to an in-process node before it yields to the event loop."""
_OVERHEAD_BYTES: Final = 128
"""The bytes charged per message in addition to its content."""


def server_here(capability: TopicClient) -> TopicServer | None:
    """Return a topic's server if it is in this process and on this event loop, else None."""
    hook = hook_of(capability)
    end = hook.resolved() if hook is not None else None
    if isinstance(end, LocalCap) and end.host is Runner.current() and isinstance(end.server, TopicServer):
        return end.server
    return None


class _Turn:
    """The messages published on one event loop in this turn, as rows of one topic each."""

    __slots__ = ("__weakref__", "_agenda", "_rows", "_size")

    def __init__(self, runner: Runner) -> None:
        self._agenda = runner.agenda
        self._rows: list[tuple[Hook, list[bytes]]] = []
        self._size = 0

    def put(self, hook: Hook, messages: Sequence[bytes]) -> None:
        rows = self._rows
        if not rows:
            self._agenda.post(_Turn.send, self)
        if rows and rows[-1][0] is hook:
            rows[-1][1].extend(messages)
        else:
            rows.append((hook, list(messages)))
        self._size += sum(map(len, messages))
        if self._size >= BATCH_BYTES or len(rows[-1][1]) >= BATCH_MESSAGES:
            self.send()

    def send(self) -> None:
        rows, self._rows = self._rows, []
        self._size = 0
        for hook, messages in rows:
            topic, at = TopicClient(hook), 0
            while at < len(messages):
                end = _end_of_batch(messages, at)
                sizes, contents = joined(messages[at:end])
                topic.publish_row(sizes=sizes, contents=contents)
                at = end


_turns: weakref.WeakKeyDictionary[Runner, _Turn] = weakref.WeakKeyDictionary()


class Publisher:
    """Publishes to one topic.

    Args:
        capability: the topic.
    """

    __slots__ = ("_agenda", "_bytes_since_yield", "_capability", "_here", "_room", "_turn")

    def __init__(self, capability: TopicClient) -> None:
        runner = Runner.current()
        self._agenda = runner.agenda
        self._capability = capability
        self._here = server_here(capability)
        self._room = room_for(capability)
        self._bytes_since_yield = 0
        turn = _turns.get(runner)
        if turn is None:
            turn = _turns[runner] = _Turn(runner)
        self._turn = turn

    async def publish(self, messages: Sequence[bytes]) -> None:
        """Implement `Topic.publish`."""
        check_sizes(messages)
        hook = self._capability._hook  # noqa: SLF001 - None once the capability was released
        if self._here is not None and hook is not None and not self._agenda.due:
            # If calls were queued in the agenda, this message would overtake earlier ones.
            self._here.publish_here(messages)
            self._bytes_since_yield += sum(map(len, messages)) + _OVERHEAD_BYTES * len(messages)
            if self._bytes_since_yield >= YIELD_AFTER_BYTES:
                self._bytes_since_yield = 0
                await asyncio.sleep(0)
            return
        if hook is None:
            room_for(self._capability)  # raises the usual error for a released capability
            return
        self._turn.put(hook, messages)
        await self._room

    async def drain(self) -> None:
        """Implement `Topic.drain`."""
        self._turn.send()
        await drained(self._capability)


def _end_of_batch(messages: Sequence[bytes], at: int) -> int:
    """Return the end index of the messages from `at` that fit in one call."""
    end, size = at, 0
    while end < len(messages) and end - at < BATCH_MESSAGES:
        size += len(messages[end])
        if size > BATCH_BYTES and end > at:
            break
        end += 1
    return end
