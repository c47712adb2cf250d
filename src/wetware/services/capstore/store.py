"""The client for a capability store, used by host programs and by guests.

    store = store_of(session)
    await store.set("greeter", Greeter())
    greeter = await store.get("greeter", GreeterClient)
    async for entry in store.watch("workers/"): ...

Names are text of 1 to 255 bytes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeVar, overload

from wetware.base.typed_values.calls import IS_PLAIN_PROGRAM
from wetware.capnp.client import Client, hook_of
from wetware.errors import LocalError
from wetware.schema.capstore_capnp import VersionedStore, VersionedStore_State
from wetware.spawn.calls.exports import Proxy
from wetware.spawn.wire import offered_capability

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Collection

    from wetware.base.typed_values.envelope import Typed
    from wetware.schema.capstore_capnp import CapStore, VersionedStore_Entry
    from wetware.schema.core_capnp import Session

__all__ = ["Entry", "Store", "store_of"]

C = TypeVar("C", bound=Client)


class Entry(NamedTuple):
    """An entry of a capability store.

    Attributes:
        name: the name.
        version: the version, which changes each time the entry is set.
        state: `live`, `lost` (the provider is gone) or, from `watch`, `deleted`.
    """

    name: str
    version: int
    state: str


def store_of(session: Session) -> Store:
    """Return the capability store of a session. Raises `LocalError` if none was granted."""
    if not session.cap_store:
        raise LocalError(
            "this session has no capability store: the node's policy must grant 'capStore', and a program's "
            "spawner must pass it on"
        )
    return Store(session.cap_store)


class Store:
    """A client for a capability store.

    Attributes:
        capability: the underlying capability, which can be passed to others.
    """

    __slots__ = ("capability",)

    def __init__(self, capability: CapStore) -> None:
        self.capability = VersionedStore(hook_of(capability))

    # --- entries ---
    async def set(self, name: str, capability: object) -> int:
        """Store a capability under a name, replacing any earlier one. Return the entry's version.

        A Python function or object is exported, as in the `capabilities` of a spawn.

        Raises:
            LimitError: the account's quota is full.
        """
        return (await self.capability.set(id=name, cap=offered_capability(capability))).version

    @overload
    async def get(
        self, name: str, *, typed: Typed = None, errors: Collection[type[Exception]] | None = None
    ) -> Proxy: ...
    @overload
    async def get(self, name: str, kind: type[C]) -> C: ...
    async def get(
        self,
        name: str,
        kind: type[C] | None = None,
        *,
        typed: Typed = None,
        errors: Collection[type[Exception]] | None = None,
    ) -> Client | C:
        """Return the capability that is stored under a name.

        Args:
            name: the name of the entry.
            kind: the generated class of the interface. Without it, the client calls a Python object.
            typed: the classes of the records and enums in its results, as for `Proxy`.
            errors: the exception classes that keep their class and fields, if the callee lists them too.

        Raises:
            RemoteError: there is no such entry.
            BrokenError: the provider of the capability is gone.
        """
        if kind is not None and (typed, errors) != (None, None):
            raise LocalError("`typed` and `errors` apply only to a Python object: leave out the class")
        found = (await self.capability.get(id=name)).cap
        if kind is None or kind is Proxy:
            if typed is None and IS_PLAIN_PROGRAM[0]:  # 0.5.0 kept its decimals, which must not become text
                typed = True
            return Proxy(hook_of(found), typed=typed, errors=errors)
        return found._as(kind)  # noqa: SLF001 - clients are cast with `_as`

    async def delete(self, name: str, version: int = 0) -> bool:
        """Delete an entry if it has this version, and return whether it was deleted.

        A `version` of 0 matches any version.
        """
        return (await self.capability.delete(id=name, version=version)).deleted

    async def compare_and_set(self, name: str, capability: object, version: int = 0) -> int | None:
        """Set an entry only if its current version is `version`. Version 0 matches a missing or lost entry.

        Returns the new version, or None if the version did not match and nothing changed.
        """
        answer = await self.capability.compare_and_set(
            id=name, cap=offered_capability(capability), version=version
        )
        return answer.version if answer.done else None

    # --- listing and watching ---
    async def _list_entries_and_revision(self, prefix: str) -> tuple[list[Entry], int]:
        """Return the entries, and the revision from which to watch for changes."""
        found: list[Entry] = []
        revision: int | None = None
        while True:
            page = await self.capability.list(prefix=prefix, after=found[-1].name if found else "")
            revision = page.revision if revision is None else revision
            found += map(_entry_from_wire, page.entries)
            if not page.more:
                return found, revision

    async def watch(self, prefix: str = "") -> AsyncIterator[Entry]:
        """Yield the entries whose names start with `prefix`, and then each change.

        If an entry changes several times in quick succession, only its latest state may be yielded.
        """
        known: dict[str, Entry] = {}
        revision = -1
        while True:
            if revision < 0:
                found, revision = await self._list_entries_and_revision(prefix)
                now = {entry.name: entry for entry in found}
                gone = [entry for entry in known.values() if entry.name not in now]
                changes = [entry._replace(state="deleted") for entry in gone]
                changes += [entry for entry in found if known.get(entry.name) != entry]
            else:
                answer = await self.capability.watch(prefix=prefix, since=revision)
                revision = -1 if answer.relist else answer.revision
                changes = [
                    entry
                    for entry in map(_entry_from_wire, answer.changes)
                    if known.get(entry.name) != entry and (entry.state != "deleted" or entry.name in known)
                ]
            for entry in changes:
                if entry.state == "deleted":
                    known.pop(entry.name, None)
                else:
                    known[entry.name] = entry
                yield entry

    async def list(self, prefix: str = "") -> list[Entry]:
        """Return the entries whose names start with `prefix`, sorted by name."""
        return (await self._list_entries_and_revision(prefix))[0]

    # --- restricted handles ---
    def namespace(self, name: str) -> Store:
        """Return a handle for the entries under `name/`, with that prefix removed from their names."""
        return Store(self.capability.namespace(name=name).store)

    def read_only(self) -> Store:
        """Return a handle that can only get, list and watch."""
        return Store(self.capability.read_only().store)

    def write_only(self) -> Store:
        """Return a handle that can only set and delete."""
        return Store(self.capability.write_only().store)


def _entry_from_wire(entry: VersionedStore_Entry) -> Entry:
    return Entry(entry.id, entry.version, VersionedStore_State(entry.state).name.lower())
