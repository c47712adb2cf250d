"""Embargoes keep calls in order when a promise resolves to a capability that this side hosts.

Invariants:

1. Calls are queued during the embargo. The peer's reply to the `Disembargo` lifts it, and arrives after all
   calls that the peer had to reflect.
2. A request is valid only for a promise that was resolved to one of the peer's capabilities; anything else is
   a protocol error.
3. If the target is itself embargoed (a promise from a third vat), the reply waits for that embargo.
4. If calls to the target have gone to a third vat that the peer may now call directly, the reply waits until
   that vat has received them (the Tribble 4-way race).
5. The reply follows the calls to the target that flow control still holds.

Source: rpc.capnp, `Disembargo`. Test: `tests/capnp/test_core_transcripts.py`.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import BrokenCap
from wetware.capnp.rpc.core.promise import PromiseCap
from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise
from wetware.capnp.rpc.core.tables import IdAllocator
from wetware.capnp.rpc.core.wire import RECEIVER_HOSTED, Descriptor, Target
from wetware.capnp.rpc.exceptions import OverloadedError, ProtocolError

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Embargoes"]


class Embargoes:
    """The embargoes of one connection.

    An embargo delays new calls to a resolved promise until earlier calls have been delivered, to preserve
    their order.
    """

    __slots__ = ("_connection", "_delayed_replies", "_ids", "entries")

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._delayed_replies = 0
        self._ids = IdAllocator()
        self.entries: dict[int, tuple[PromiseCap, Cap]] = {}

    def impose(self, address: Target, target: Cap) -> Cap:
        """Return a promise for `target` that queues new calls, to preserve the order of calls.

        The promise resolves once the earlier calls, which were sent to the peer at `address`, have come back.
        """
        connection = self._connection
        if connection.error is not None:
            return BrokenCap(connection.error)
        if len(self.entries) >= connection.limits.imports:
            return BrokenCap(OverloadedError(f"the peer has not lifted {len(self.entries)} embargoes"))
        number = self._ids.allocate()
        promise = PromiseCap(connection.agenda)
        self.entries[number] = (promise, target)
        connection.wire.disembargo(address, number, reply=False)
        return promise

    def on_reply(self, number: int) -> None:
        """Lift an embargo, because the peer has replied to the `Disembargo` request."""
        found = self.entries.pop(number, None)
        if found is None:
            raise ProtocolError(f"unknown embargo {number}")
        self._ids.free(number)
        promise, target = found
        promise.resolve(target)

    def on_request(self, target: Target, number: int) -> None:
        """Handle a `Disembargo` request. Reply after forwarding the peer's earlier calls to `target`."""
        connection = self._connection
        where, path = target
        descriptor: Descriptor | None
        if path is None:
            cap = connection.exports.get(where)
            descriptor = connection.exports.caller_hosted_descriptor(where)
        else:
            entry = connection.answers.entries.get(where)
            if entry is None or entry.answer is None:
                raise ProtocolError(f"the disembargo is addressed to answer {where}, which does not exist")
            descriptor = entry.caller_hosted_descriptor(path)
            cap = entry.answer.pipe(path)
        if descriptor is None:
            raise ProtocolError("the disembargo target does not resolve back to its sender")
        if self._delayed_replies >= connection.limits.exports:
            raise ProtocolError(f"too many disembargoes in progress: {self._delayed_replies}")
        self._delayed_replies += 1
        self._reflect_disembargo((cap, descriptor, number))

    def _reflect_disembargo(
        self, what: tuple[Cap, Descriptor, int], flushed: Cap | None = None, ungated: Cap | None = None
    ) -> None:
        """Reply once the earlier calls have left. Those at `flushed` and at the gates of `ungated` have."""
        connection = self._connection
        if connection.error is not None:
            return
        cap, (kind, where, path), number = what
        end = cap.resolved()
        if isinstance(end, ImportCap) and end.gates is not None and end is not ungated:
            # The reflected calls may be waiting there. Later gates, which may never end, have none.
            end.gates[-1].watch(partial(self._reflect_disembargo, ungated=end), what)
            return
        if isinstance(end, PromiseCap):
            end.watch(self._reflect_disembargo, what)
            return
        address: Target = (where, None) if kind == RECEIVER_HOSTED else (where, path or ())
        third = end.connection
        if (
            third is not None
            and end is not flushed
            and isinstance(end, ImportCap | RemotePromise)
            and third.flow.has_waiting_calls(end)
        ):
            third.flow.postpone(end, lambda: self._reflect_disembargo(what, end, end))
            return
        if (
            connection.handoff is not None
            and third is not None
            and third is not connection
            and isinstance(end, ImportCap)
            and end.transferable
        ):
            # Any round trip will do. Without it, the peer's next call could overtake ours (rule 4).
            third.questions.send_bootstrap().listen(lambda _: self._send_disembargo_reply(address, number))
        else:
            self._send_disembargo_reply(address, number)

    def _send_disembargo_reply(self, address: Target, number: int) -> None:
        self._delayed_replies -= 1
        if self._connection.error is None:
            self._connection.wire.disembargo(address, number, reply=True)

    def disconnect(self, error: BaseException) -> None:
        """Fail all embargoed promises, because the connection has ended."""
        entries, self.entries = self.entries, {}
        for promise, _target in entries.values():
            promise.resolve(BrokenCap(error))
