"""The import table: the peer's capabilities that this side holds.

Invariants:

1. An entry counts how often the peer sent the capability, and a `Release` returns the whole count. If the
   peer sends it again while the `Release` is in flight, that creates a new entry with a count of one.
2. An import is represented by one `Cap` object for as long as that is referenced.
3. That object's destructor only queues the release, and the entry is checked again when the queue runs
   (`tests/capnp/test_core_tables.py`).
4. A promise is released as soon as it resolves, since no more calls are sent to it.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import BrokenCap
from wetware.capnp.rpc.core.frames import FIRST_NAMED_ID
from wetware.capnp.rpc.core.remote import ImportCap, ImportPromise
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
from wetware.capnp.rpc.exceptions import FailedError, ProtocolError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.hooks import Hook
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Import", "Imports"]


class Import:
    """An imported capability.

    Attributes:
        id: its id in the peer's export table.
        count: how often the peer has sent it since it was last released.
        cap: a weak reference to the object that represents it.
    """

    __slots__ = ("cap", "count", "id", "queued")

    def __init__(self, number: int) -> None:
        self.id = number
        self.count = 0
        self.cap: weakref.ref[ImportCap | ImportPromise] | None = None
        self.queued = False


class Imports:
    """The import table of one connection."""

    __slots__ = ("_connection", "_named", "entries", "released_by_collector")

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self.entries: dict[int, Import] = {}
        self.released_by_collector = 0
        self._named: dict[str, ImportCap] = {}

    def named(self, name: str) -> ImportCap:
        """Return the capability that the peer has granted by a name. It has no entry, and needs no reply."""
        cap = self._named.get(name)
        if cap is None:
            entry = Import(FIRST_NAMED_ID + len(self._named))
            cap = self._named[name] = ImportCap(self._connection, entry)
            if self._connection.error is None:
                self._connection.wire.name(entry.id, name)
        return cap

    def receive(self, descriptor: Descriptor) -> Cap | None:
        """Return the capability that a `CapDescriptor` refers to."""
        kind, number, path = descriptor
        if kind == NONE:
            return None
        if kind == RECEIVER_HOSTED:
            return self._connection.exports.get(number)
        if kind == RECEIVER_ANSWER:
            return self._connection.answers.pipelined_capability(number, path or ())
        cap = self._import(number, promise=kind == SENDER_PROMISE)
        if kind >= THIRD_PARTY_HOSTED and isinstance(cap, ImportCap):
            handoff = self._connection.handoff
            if kind == TRANSFERABLE:
                cap.transferable = True
            elif handoff is not None:  # at level 1 the vine is an ordinary import
                return handoff.receive(cap, bytes(path or ()))
        return cap

    def receive_all(self, descriptors: Sequence[Descriptor]) -> list[Hook | None]:
        """Return the capabilities of a payload."""
        if not descriptors:
            return []
        return [self.receive(descriptor) for descriptor in descriptors]

    def _import(self, number: int, *, promise: bool) -> Cap:
        entry = self.entries.get(number)
        if entry is None:
            entry = self.entries[number] = Import(number)
        entry.count += 1
        cap = entry.cap() if entry.cap is not None else None
        if cap is None:
            connection = self._connection
            cap = ImportPromise(connection, entry) if promise else ImportCap(connection, entry)
            entry.cap = weakref.ref(cap)
        return cap

    def queue_release(self, entry: Import) -> None:
        """Queue the release of an import. Called by destructors, in any thread."""
        if not entry.queued:
            entry.queued = True
            self._connection.agenda.post(self._release_unreferenced, entry)

    def send_queued_releases(self) -> None:
        """Send the queued releases now, so that the next call does not overtake them."""
        for entry in [each for each in self.entries.values() if each.queued]:
            self._release_unreferenced(entry)

    def _release_unreferenced(self, entry: Import) -> None:
        entry.queued = False
        if self.entries.get(entry.id) is entry and (entry.cap is None or entry.cap() is None):
            self.released_by_collector += 1
            self.release(entry)

    def release(self, entry: Import) -> None:
        """Remove the entry and release all its references."""
        if self.entries.get(entry.id) is entry:
            del self.entries[entry.id]
            self._connection.send_release(entry.id, entry.count)

    def refuse(self, descriptors: Sequence[Descriptor]) -> None:
        """Release the capabilities in a payload that this side has refused."""
        for kind, number, _path in descriptors:
            if kind in (SENDER_HOSTED, SENDER_PROMISE, THIRD_PARTY_HOSTED, TRANSFERABLE):
                self._connection.send_release(number, 1)

    def on_resolve(self, promise: int, descriptor: Descriptor) -> None:
        """Resolve an imported promise."""
        entry = self.entries.get(promise)
        cap = entry.cap() if entry is not None and entry.cap is not None else None
        target = self.receive(descriptor)
        if entry is None or cap is None:
            return  # already released; dropping `target` releases the resolution too
        if not isinstance(cap, ImportPromise) or cap.target is not None:
            raise ProtocolError(f"import {promise} is not a promise, or has already resolved")
        if target is None:
            target = BrokenCap(FailedError("the promise resolved to nothing"))
        cap.resolve(target, target_is_local=descriptor[0] in (RECEIVER_HOSTED, RECEIVER_ANSWER))
        self.release(entry)

    def on_resolve_broken(self, promise: int, error: BaseException) -> None:
        """Reject an imported promise with an error."""
        entry = self.entries.get(promise)
        cap = entry.cap() if entry is not None and entry.cap is not None else None
        if entry is None or cap is None:
            return
        if not isinstance(cap, ImportPromise) or cap.target is not None:
            raise ProtocolError(f"import {promise} is not a promise, or has already resolved")
        cap.resolve(BrokenCap(error), target_is_local=False)
        self.release(entry)

    def disconnect(self, error: BaseException) -> None:
        """Fail all imported promises, because the connection has ended."""
        entries, self.entries = self.entries, {}
        for entry in entries.values():
            cap = entry.cap() if entry.cap is not None else None
            if isinstance(cap, ImportPromise):
                cap.resolve(BrokenCap(error), target_is_local=False)
