"""The export table: this side's capabilities that the peer holds.

Invariants:

1. Entries are reference-counted: sending the capability adds one, and a `Release` subtracts. An entry is
   removed at zero.
2. A capability has one entry. A resolved promise keeps its export id until the peer releases it, and that id
   leads to the target of the `Resolve`; sending the capability again creates a new entry (rpc.capnp,
   `Resolve.cap` and *the Tribble 4-way race condition*).
3. A promise that resolves to another local promise keeps its entry, and no `Resolve` is sent.
4. A broken capability is sent as a promise, followed by a `Resolve` with its exception.
5. Each handoff exports its own vine. If the peer keeps using it, it becomes an ordinary entry.
6. While calls to one of the peer's own capabilities wait for room, it is sent as a promise, which resolves
   behind them. The peer's calls would otherwise overtake them. The message that carries it does not wait,
   or one stalled receiver could hold up the callers of another.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.core.capability import BrokenCap, Cap
from wetware.capnp.rpc.core.frames import FIRST_NAMED_ID, NOT_GRANTED
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise
from wetware.capnp.rpc.core.tables import IdAllocator
from wetware.capnp.rpc.core.wire import (
    NONE,
    RECEIVER_ANSWER,
    RECEIVER_HOSTED,
    SENDER_HOSTED,
    SENDER_PROMISE,
    THIRD_PARTY_HOSTED,
    TRANSFERABLE,
    Descriptor,
)
from wetware.capnp.rpc.exceptions import FailedError, ProtocolError, encode_error_for_peer
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.hooks import Content, Hook
    from wetware.capnp.rpc.core.capability import Answer
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Export", "Exports", "Vine"]

_NULL_DESCRIPTOR: Descriptor = (NONE, 0, None)
_RECEIVER_KINDS: Final = (RECEIVER_HOSTED, RECEIVER_ANSWER)
_SENDER_KINDS: Final = (SENDER_HOSTED, SENDER_PROMISE, THIRD_PARTY_HOSTED, TRANSFERABLE)


class Vine(Cap):
    """A fallback export (a "vine" in Cap'n Proto) for a capability that is being handed off.

    The recipient can use the vine to reach the capability through this vat, instead of directly.

    Attributes:
        cap: the capability that is being handed off.
        close: ends the handoff. Called when the recipient uses or releases the vine.
    """

    __slots__ = ("cap", "close")

    def __init__(self, cap: Cap, close: Callable[[], None]) -> None:
        self.cap = cap
        self.close = close

    def resolved(self) -> Cap:
        self.close()  # every use of an export resolves it first
        return self.cap.resolved()

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        return self.resolved().send(interface_id, method_id, content, hints)


class Export:
    """An exported capability.

    Attributes:
        id: the export id.
        cap: the target of calls.
        count: the reference count.
        resolution: the descriptor sent in the `Resolve`, once a promise has resolved.
        kind: the kind of `CapDescriptor` to send, unless the capability is a promise.
        delay: what postpones the `Resolve` behind waiting calls.
        flushed: the capability whose earlier calls no longer wait.
    """

    __slots__ = ("cap", "count", "delay", "flushed", "id", "kind", "resolution")

    def __init__(self, number: int, cap: Cap) -> None:
        self.id = number
        self.cap = cap
        self.count = 0
        self.kind = SENDER_HOSTED
        self.resolution: Descriptor | None = None
        self.delay: Answer | None = None
        self.flushed: Cap | None = None


class Exports:
    """The export table of one connection.

    Attributes:
        granted: returns the capability with a name, or None. Without it, the peer may send no name frames.
        named: the capabilities that the peer has given ids with name frames.
    """

    __slots__ = ("_by_cap", "_connection", "_ids", "_names", "entries", "granted", "named")

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._ids = IdAllocator()
        self._by_cap: dict[int, Export] = {}
        self.entries: dict[int, Export] = {}
        self.granted: Callable[[str], Cap | None] | None = None
        self.named: dict[int, Cap] = {}
        self._names: set[str] = set()

    def describe(
        self, hook: Hook | None, flushed: Cap | None = None, *, is_past_gates: bool = False
    ) -> Descriptor:
        """Return the `CapDescriptor` for sending a capability, and count the peer's new reference to it.

        If the capability is `flushed`, the calls that now wait for it need not arrive first (invariant 6).
        With `is_past_gates`, those that wait at its gates need not.
        """
        if hook is None:
            return _NULL_DESCRIPTOR
        cap = hook.resolved()
        if cap.__class__ is LocalCap:
            promise = False
        else:
            if not isinstance(cap, Cap):
                raise LocalError(f"cannot send a capability of the type {type(cap).__name__}")
            if cap.connection is self._connection and isinstance(cap, ImportCap | RemotePromise):
                if isinstance(cap, ImportCap) and cap.gates is not None and not is_past_gates:
                    cap = cap.gates[-1]  # the host's own calls would overtake those that wait there
                elif cap is not flushed and self._connection.flow.has_waiting_calls(cap):
                    return self._describe_as_promise(cap)
                else:
                    return cap.describe()
            if (handoff := self._connection.handoff) is not None and (passed := handoff.pass_back(cap)):
                return passed
            promise = cap.is_promise or isinstance(cap, BrokenCap)
        key = id(cap)
        entry = self._by_cap.get(key)
        if entry is None:
            handoff = self._connection.handoff
            if handoff is not None and isinstance(cap, ImportCap) and cap.transferable:
                descriptor = handoff.start_handoff(cap)
                if descriptor is not None:
                    return descriptor
            number = self._ids.allocate()
            entry = self.entries[number] = self._by_cap[key] = Export(number, cap)
            if promise:
                if cap.is_promise:
                    cap.watch(self._on_resolved, entry)
                    if handoff is not None:
                        handoff.track_promise(entry)
                else:
                    self._connection.agenda.post(self._on_resolved, entry)
            elif handoff is not None and handoff.is_transferable(cap):
                entry.kind = TRANSFERABLE
        entry.count += 1
        if isinstance(cap, ImportCap) and cap.transferable and self._connection.handoff is not None:
            contact = self._connection.handoff.contact_without_host(cap)
            if contact is not None:
                return (THIRD_PARTY_HOSTED, entry.id, contact)
        return (SENDER_PROMISE if promise else entry.kind, entry.id, None)

    def _describe_as_promise(self, cap: ImportCap | RemotePromise) -> Descriptor:
        entry = self._by_cap.get(id(cap))
        if entry is None:
            number = self._ids.allocate()
            entry = self.entries[number] = self._by_cap[id(cap)] = Export(number, cap)
        entry.count += 1
        self._delay_resolve(entry, cap)
        return (SENDER_PROMISE, entry.id, None)

    def _delay_resolve(self, entry: Export, cap: ImportCap | RemotePromise) -> None:
        """Send the `Resolve` of an entry once the calls that now wait for `cap` have left."""

        def on_flushed() -> None:
            entry.delay = None
            entry.flushed = cap
            self._connection.agenda.post(self._on_resolved, entry)

        earlier = entry.delay
        entry.flushed = None
        entry.delay = self._connection.flow.postpone(cap, on_flushed)
        if earlier is not None:
            earlier.cancel()  # or sending the capability repeatedly would fill its queue

    def add_vine(self, vine: Cap) -> Export:
        """Export the fallback capability (vine) of a handoff, with a reference count of one."""
        number = self._ids.allocate()
        entry = self.entries[number] = Export(number, vine)
        entry.count = 1
        return entry

    def convert_vine_to_export(self, entry: Export, cap: Cap) -> None:
        """Turn `entry`, the fallback export ("vine") of a handoff, into an ordinary export of `cap`.

        `cap` then keeps its identity if it is sent again.
        """
        entry.cap = cap
        if self.entries.get(entry.id) is entry:
            self._by_cap.setdefault(id(cap), entry)

    def describe_capabilities(
        self, hooks: Sequence[Hook | None], *, is_past_gates: bool = False
    ) -> Sequence[Descriptor]:
        """Return the `CapDescriptor`s for a payload."""
        if len(hooks) == 1:
            return (self.describe(hooks[0], is_past_gates=is_past_gates),)
        return [self.describe(hook, is_past_gates=is_past_gates) for hook in hooks]

    def get(self, number: int) -> Cap:
        """Return the capability with this export id."""
        entry = self.entries.get(number)
        if entry is not None:
            return entry.cap
        if (cap := self.named.get(number)) is not None:
            return cap
        if number < FIRST_NAMED_ID or self.granted is None:
            raise ProtocolError(f"export {number} does not exist")
        return BrokenCap(FailedError("no capability of that name was granted").with_code(NOT_GRANTED))

    def on_name(self, number: int, name: str) -> None:
        """Handle a name frame. Nothing is kept for a name that was not granted."""
        if self.granted is None or number < FIRST_NAMED_ID or name in self._names:
            raise ProtocolError(f"the id {number} cannot be given to the name {name!r:.80}")
        if (cap := self.granted(name)) is not None:
            self.named[number] = cap
            self._names.add(name)

    def release(self, number: int, count: int) -> None:
        """Decrement a reference count by `count`."""
        entry = self.entries.get(number)
        if entry is None or count > entry.count:
            raise ProtocolError(f"export {number} was released more often than it was sent")
        self._decrement_refcount(entry, count)

    def _decrement_refcount(self, entry: Export, count: int) -> None:
        entry.count -= count
        if entry.count == 0:
            del self.entries[entry.id]
            self._ids.free(entry.id)
            self._clean_up_export(entry)

    def release_descriptors(self, descriptors: Sequence[Descriptor]) -> None:
        """Decrement the reference counts of the capabilities in an outgoing payload."""
        entries = self.entries
        for kind, number, _path in descriptors:
            if kind in _SENDER_KINDS:
                entry = entries.get(number)
                if entry is not None:
                    self._decrement_refcount(entry, 1)

    def caller_hosted_descriptor(self, number: int) -> Descriptor | None:
        """Return the `CapDescriptor` that told the peer what the exported promise `number` resolved to.

        Return None unless the promise resolved to a capability that the peer hosts.
        """
        entry = self.entries.get(number)
        if entry is None or entry.resolution is None or entry.resolution[0] not in _RECEIVER_KINDS:
            return None
        return entry.resolution

    def revoke(self, entry: Export, error: BaseException) -> None:
        """Drop the peer's reference. Its calls fail with `error` until it releases the entry."""
        self._clean_up_export(entry)
        entry.cap = BrokenCap(error)

    def disconnect(self) -> None:
        """Drop all entries, because the connection has ended."""
        entries, self.entries = self.entries, {}
        self.granted = None
        self.named.clear()
        for entry in entries.values():
            self._clean_up_export(entry)

    def _clean_up_export(self, entry: Export) -> None:
        cap = entry.cap
        key = id(cap)
        if self._by_cap.get(key) is entry:
            del self._by_cap[key]
        if cap.__class__ is not LocalCap:
            cap.unwatch(entry)
            if entry.delay is not None:
                entry.delay.cancel()
                entry.delay = None
            if isinstance(cap, Vine):
                cap.close()
            elif (handoff := self._connection.handoff) is not None and handoff.promised:
                handoff.forget_promise(entry)

    def _on_resolved(self, entry: Export) -> None:
        """Send the `Resolve` of an exported promise."""
        if self.entries.get(entry.id) is not entry or entry.resolution is not None:
            return
        connection = self._connection
        new = entry.cap.resolved()
        if new.is_promise and new.connection is not connection and id(new) not in self._by_cap:
            self._clean_up_export(entry)
            entry.cap = new
            self._by_cap[id(new)] = entry
            new.watch(self._on_resolved, entry)
            if connection.handoff is not None:
                connection.handoff.track_promise(entry)
            return
        if (
            new is not entry.flushed
            and isinstance(new, ImportCap | RemotePromise)
            and connection.flow.has_waiting_calls(new)
        ):
            self._delay_resolve(entry, new)
            return
        self._clean_up_export(entry)
        if isinstance(new, BrokenCap):
            entry.resolution = _NULL_DESCRIPTOR
            connection.wire.resolve_broken(entry.id, *encode_error_for_peer(new.error))
        else:
            entry.resolution = self.describe(new, new)
            connection.wire.resolve(entry.id, entry.resolution)
        entry.flushed = None
        entry.cap = new
