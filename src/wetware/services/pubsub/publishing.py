"""Sends a program's published messages to its node.

Invariants:

1. Messages published in one event loop iteration are sent to the node together, in publishing
   order, whatever their topics.
2. They are sent by the end of that iteration, without a timer.
3. If the node is in this process, there is no RPC, and errors are raised directly. A program that publishes
   in a tight loop still yields after every `YIELD_AFTER_BYTES`.

Tested in `tests/services/test_publishing.py`.
"""

from __future__ import annotations

import asyncio
import weakref
from contextlib import suppress
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.rpc.stream import drained, flow_control_waiter
from wetware.errors import LocalError
from wetware.schema.pubsub_capnp import Topic as TopicClient
from wetware.services.pubsub.capabilities import TopicServer
from wetware.services.pubsub.core.topics import BATCH_BYTES, MAX_BATCH_MESSAGES, check_message_sizes
from wetware.services.pubsub.packed_messages import pack_messages

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.hooks import Hook

__all__ = ["Publisher", "local_topic_server"]

YIELD_AFTER_BYTES: Final = 64 << 10
"""The bytes that a program can publish to an in-process node before it yields to the event loop."""
_MESSAGE_OVERHEAD_BYTES: Final = 128
"""The bytes charged per message in addition to its content."""


def local_topic_server(capability: TopicClient) -> TopicServer | None:
    """Return a topic's server if it is in this process and on this event loop, else None."""
    hook = hook_of(capability)
    end = hook.resolved() if hook is not None else None
    if isinstance(end, LocalCap) and end.host is Runner.current() and isinstance(end.server, TopicServer):
        return end.server
    return None


class _PendingMessages:
    """The messages published during the current event loop iteration, in batches of one topic each."""

    __slots__ = ("__weakref__", "_agenda", "_batches", "_size")

    def __init__(self, runner: Runner) -> None:
        self._agenda = runner.agenda
        self._batches: list[tuple[Hook, list[bytes]]] = []
        self._size = 0

    def put(self, hook: Hook, messages: Sequence[bytes]) -> None:
        rows = self._batches
        if not rows:
            self._agenda.post(_PendingMessages.send, self)
        if rows and rows[-1][0] is hook:
            rows[-1][1].extend(messages)
        else:
            rows.append((hook, list(messages)))
        self._size += sum(map(len, messages))
        if self._size >= BATCH_BYTES or len(rows[-1][1]) >= MAX_BATCH_MESSAGES:
            self.send()

    def send(self) -> None:
        rows, self._batches = self._batches, []
        self._size = 0
        for hook, messages in rows:
            topic, at = TopicClient(hook), 0
            while at < len(messages):
                end = _end_of_batch(messages, at)
                sizes, contents = pack_messages(messages[at:end])
                topic.publish_row(sizes=sizes, contents=contents)
                at = end


_pending_by_runner: weakref.WeakKeyDictionary[Runner, _PendingMessages] = weakref.WeakKeyDictionary()


class Publisher:
    """Publishes to one topic.

    Args:
        capability: the topic.
    """

    __slots__ = (
        "_agenda",
        "_bytes_since_yield",
        "_capability",
        "_local_server",
        "_pending",
        "_send_capacity",
    )

    def __init__(self, capability: TopicClient) -> None:
        runner = Runner.current()
        self._agenda = runner.agenda
        self._capability = capability
        self._local_server = local_topic_server(capability)
        self._send_capacity = flow_control_waiter(capability)
        self._bytes_since_yield = 0
        pending = _pending_by_runner.get(runner)
        if pending is None:
            pending = _pending_by_runner[runner] = _PendingMessages(runner)
        self._pending = pending

    async def publish(self, messages: Sequence[bytes]) -> None:
        """Implement `Topic.publish`."""
        for each in messages:
            if type(each) is not bytes:
                messages = [*map(_as_bytes, messages)]
                break
        check_message_sizes(messages)
        hook = self._capability._hook  # noqa: SLF001 - None once the capability was released
        if self._local_server is not None and hook is not None and not self._agenda.due:
            # If calls were queued in the agenda, this message would overtake earlier ones.
            self._local_server.publish_locally(messages)
            self._bytes_since_yield += sum(map(len, messages)) + _MESSAGE_OVERHEAD_BYTES * len(messages)
            if self._bytes_since_yield >= YIELD_AFTER_BYTES:
                self._bytes_since_yield = 0
                await asyncio.sleep(0)
            return
        if hook is None:
            flow_control_waiter(self._capability)  # raises the usual error for a released capability
            return
        self._pending.put(hook, messages)
        await self._send_capacity

    async def drain(self) -> None:
        """Implement `Topic.drain`."""
        self._pending.send()
        await drained(self._capability)


def _as_bytes(message: object) -> bytes:
    """Copy a buffer, or refuse a message. Later, it would fail the messages that are sent with it."""
    with suppress(TypeError, ValueError):
        view = memoryview(cast("bytes", message))
        if view.ndim == view.itemsize == 1:  # any other array would lose its type
            return bytes(view)
    raise LocalError(
        f"a message must be bytes, not {type(message).__name__}: encode it, as with `text.encode()`"
    )


def _end_of_batch(messages: Sequence[bytes], at: int) -> int:
    """Return the end index of the largest batch that starts at index `at` and fits in one call."""
    end, size = at, 0
    while end < len(messages) and end - at < MAX_BATCH_MESSAGES:
        size += len(messages[end])
        if size > BATCH_BYTES and end > at:
            break
        end += 1
    return end
