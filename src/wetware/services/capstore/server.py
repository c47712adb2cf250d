"""The capability store of a node, and its handles: `capstore.capnp`.

Rules that hold here:

1. A handle reads, writes, or both, within its namespace; a handle made from it can do no more
   (test_a_handle_can_only_be_narrowed). To write the names of the whole cluster is a right of its own
   (test_who_may_set_the_names_of_the_cluster).
2. An entry counts for the account through whose handle it was set. A revoked account's entries are deleted,
   and its handles refuse every call (test_a_revoked_account).
3. An entry whose provider is gone is shown as lost: at once where the provider was connected with this node,
   and after `PROBE` seconds where it is reached through another one (test_a_provider_behind_another_node).
4. A caller that waits for changes costs nothing until there are some.
5. Names that begin with `cluster/` are those of the whole cluster: what is set, or deleted, under them goes
   through `SharedNames`, which keep the table in line. Their entries of other nodes are an `Elsewhere`, whose
   loss the other node tells.

The named tests are in `tests/services/test_capstore.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

from wetware.base.quota import AccountQuotas, Quota
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import BrokenError, LocalError
from wetware.schema.capstore_capnp import (
    VersionedStore,
    VersionedStore_Entry,
    VersionedStore_Server,
    VersionedStore_State,
)
from wetware.services.capstore.core.table import ENTRIES, NAMES, PAGE, Change, Table
from wetware.services.capstore.liveness import is_lost, is_remote, probe
from wetware.services.capstore.shared_names import Elsewhere, is_shared

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.hooks import Answer
    from wetware.schema.capstore_capnp import VersionedStore_Entry_Fields
    from wetware.services.capstore.shared_names import SharedNames

__all__ = ["CAP_STORE", "CapStoreServer", "NodeStore"]

K = TypeVar("K")

CAP_STORE: Final = "capStore"
"""The name of the store in policies; with one of `_RIGHTS` behind a colon, that alone."""
_RIGHTS: Final = {
    "read": {"read"},
    "write": {"write", "cluster"},
    "node": {"read", "write"},
    "cluster": {"read", "cluster"},
}
"""The rights of handles, by their names in policies.

`cluster` is to write the names of the whole cluster, `write` all others.
"""

_WATCHES: Final = "watchers of the capability store"
_OF_NODE: Final = {ENTRIES: 16_384, NAMES: 1 << 20, _WATCHES: 4096}
_OF_ACCOUNT: Final = {ENTRIES: 1024, NAMES: 64 << 10, _WATCHES: 256}

SWEEP: Final = 0.5
"""Seconds between two looks for lost providers."""
PROBE: Final = 5.0
"""Seconds between two probes of providers that are reached through other nodes."""
AT_ONCE: Final = 1000
"""Entries that one sweep checks."""

_STATES: Final = {
    "live": VersionedStore_State.LIVE,
    "lost": VersionedStore_State.LOST,
    "deleted": VersionedStore_State.DELETED,
}


class _Holder:
    """An account that holds handles: its quota, and the reason why it was revoked, if it was."""

    __slots__ = ("__weakref__", "account", "quota", "revoked")

    def __init__(self, account: object, quota: Quota) -> None:
        self.account = account
        self.quota = quota
        self.revoked = ""


class NodeStore(Generic[K]):
    """The store of one node; accounts are of the type K.

    Args:
        shared: makes the part of this node in the names of its cluster, at their first use.

    Attributes:
        table: the entries of the store.
        quotas: the usage of each account.
    """

    def __init__(self, shared: Callable[[], SharedNames] | None = None) -> None:
        self.table: Table[Client | Elsewhere] = Table()
        self._make_shared = shared
        self._shared: SharedNames | None = None
        self.quotas: AccountQuotas[K] = AccountQuotas(_OF_NODE, _OF_ACCOUNT)
        self._holders: weakref.WeakSet[_Holder] = weakref.WeakSet()
        self._watching: dict[asyncio.Future[None], str] = {}
        self._probes: dict[str, Answer] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._sweeps = 0
        self._at = ""

    def handle(self, account: K | None = None) -> CapStoreServer:
        """A handle with all rights, for an account; None stands for the node itself."""
        quota = self.quotas.node if account is None else self.quotas.of(account)
        holder = _Holder(account, quota)
        self._holders.add(holder)
        return CapStoreServer(self, holder)

    def client(self) -> VersionedStore:
        """A client of the store for the node itself."""
        return VersionedStore(hook_of(self.handle()))

    def granted(self, account: K, grant: Any) -> CapStoreServer | None:
        """The handle that a grant (of names) gives to an account; None for none."""
        if CAP_STORE in grant:
            return self.handle(account)
        named = [rights for name, rights in _RIGHTS.items() if f"{CAP_STORE}:{name}" in grant]
        if not named:
            return self.handle(account).narrowed(f"tenants/{account}/") if grant.tenant else None
        rights = set.union(*named)
        return self.handle(account).narrowed(
            read="read" in rights, write="write" in rights, cluster="cluster" in rights
        )

    def revoke(self, account: K, why: str) -> None:
        """Delete the entries of an account, and have its handles refuse every call."""
        for holder in list(self._holders):
            if holder.account == account:
                holder.revoked = why
        self.forget(account)

    def forget(self, account: K) -> None:
        """Delete the entries of an account."""
        for name in self.table.forget(self.quotas.of(account)):
            self.changed(name)

    def shared(self, name: str) -> SharedNames | None:
        """The names of the cluster, if this name, or beginning of names, is one of them."""
        if self._shared is None and is_shared(name) and self._make_shared is not None:
            self._shared = self._make_shared()
        return self._shared if is_shared(name) else None

    def share_through(self, shared: Callable[[], SharedNames]) -> None:
        """Set the function that provides the cluster-wide names; it is called at their first use."""
        self._make_shared = shared

    async def leave(self) -> None:
        """End the part of this node in the names of its cluster."""
        shared, self._shared, self._make_shared = self._shared, None, None
        if shared is not None:
            await shared.close()

    # --- changes ---
    def changed(self, name: str) -> None:
        """An entry was changed here: tell the cluster, where it knows the name, and as `told`."""
        if self._shared is not None and is_shared(name):
            self._shared.changed(name)
        self.told(name)

    def told(self, name: str) -> None:
        """An entry has changed: tell those who wait for it, and look after its provider."""
        if (question := self._probes.pop(name, None)) is not None:
            question.cancel()
        for waiting, prefix in self._watching.items():
            if name.startswith(prefix) and not waiting.done():
                waiting.set_result(None)
        self._look_again()

    def _look_again(self) -> None:
        if self._timer is None and len(self.table):
            self._timer = asyncio.get_running_loop().call_later(SWEEP, self._tick)

    async def change(self, prefix: str) -> None:
        """Wait until an entry whose name begins with `prefix` has changed."""
        waiting: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._watching[waiting] = prefix
        try:
            await waiting
        finally:
            del self._watching[waiting]

    # --- lost providers ---
    def _tick(self) -> None:
        self._timer = None
        self._sweeps += 1
        self.sweep(ask=self._sweeps % round(PROBE / SWEEP) == 0)
        self._look_again()

    def sweep(self, *, ask: bool) -> None:
        """Check the next entries for lost providers; with `ask`, probe those behind a connection."""
        for name in [name for name, question in self._probes.items() if question.done]:
            del self._probes[name]
        entries, self._at = self.table.held(self._at, AT_ONCE)
        for name, held in entries:
            if isinstance(held, Elsewhere):
                continue
            if is_lost(held):
                self.lose(name, held)
            elif ask and name not in self._probes and is_remote(held):
                # one probe at a time: for a paused guest, they would pile up in its channel
                self._probes[name] = probe(held, partial(self.lose, name, held))

    def look(self, name: str) -> None:
        """See whether the provider of an entry is known to be gone."""
        if self.table.version(name):
            held = self.table.get(name)[0]
            if not isinstance(held, Elsewhere) and is_lost(held):
                self.lose(name, held)

    def lose(self, name: str, held: Client | Elsewhere) -> None:
        """The provider of a capability is gone."""
        if self.table.lose(name, held):
            self.changed(name)

    def close(self) -> None:
        """The node ends."""
        if self._timer is not None:
            self._timer.cancel()
        for question in self._probes.values():
            question.cancel()
        self._probes.clear()


class CapStoreServer(VersionedStore_Server):
    """A handle of the store: what its holder may do, in which namespace."""

    __slots__ = ("_cluster", "_holder", "_prefix", "_read", "_store", "_write")

    def __init__(
        self,
        store: NodeStore[Any],
        holder: _Holder,
        prefix: str = "",
        *,
        read: bool = True,
        write: bool = True,
        cluster: bool = True,
    ) -> None:
        self._store = store
        self._holder = holder
        self._prefix = prefix
        self._read = read
        self._write = write
        self._cluster = cluster

    def narrowed(
        self, prefix: str = "", *, read: bool = True, write: bool = True, cluster: bool = True
    ) -> CapStoreServer:
        """A handle that can do no more than this one."""
        return CapStoreServer(
            self._store,
            self._holder,
            self._prefix + prefix,
            read=read and self._read,
            write=write and self._write,
            cluster=cluster and self._cluster,
        )

    def _check(self) -> None:
        """Check the right to read."""
        if self._holder.revoked:
            raise FailedError(self._holder.revoked)
        if not self._read:
            raise FailedError("this handle does not permit to read the capability store")

    def _check_write(self, name: str) -> None:
        """Check the right to write a name."""
        if self._holder.revoked:
            raise FailedError(self._holder.revoked)
        shared = is_shared(name)
        if not (self._cluster if shared else self._write):
            what = f"names of the whole cluster, as {name!r} is" if shared else "to the capability store"
            right = "cluster" if shared else "node"
            raise FailedError(
                f"this handle does not permit to write {what}: a node's policy grants that with "
                f"{CAP_STORE}:{right}"
            )

    # --- reading ---
    async def get(self, *, id: str, context: Any) -> Any:  # noqa: A002 - the schema's
        self._check()
        store, name = self._store, self._prefix + id
        shared = store.shared(name)
        if shared is not None:
            with contextlib.suppress(BrokenError):  # without a majority, what is known here has to do
                await shared.refresh(name)
        store.look(name)
        held, version = store.table.get(name)
        if isinstance(held, Elsewhere):
            assert shared is not None, "only names of the cluster lead to other nodes"
            held = await shared.fetch(held)
        return {"cap": held, "version": version}

    async def watch(self, *, prefix: str, since: int, context: Any) -> Any:
        prefix = self._prefix + prefix
        self._store.shared(prefix)  # which begins to follow them
        while True:
            self._check()
            told = self._store.table.changes(prefix, since)
            if told is None:
                return {"relist": True}
            changes, revision = told
            if changes:
                return {"changes": self._told(changes), "revision": revision}
            since = revision
            self._holder.quota.take(_WATCHES)
            try:
                await self._store.change(prefix)
            finally:
                self._holder.quota.add(_WATCHES, -1)

    def _told(self, changes: Sequence[Change]) -> list[VersionedStore_Entry | VersionedStore_Entry_Fields]:
        start = len(self._prefix)
        return [
            {"id": name[start:], "version": version, "state": _STATES[state]}
            for name, version, state in changes
        ]

    async def list(self, *, prefix: str, after: str, limit: int, context: Any) -> Any:
        self._check()
        behind = self._prefix + after if after else ""
        if (shared := self._store.shared(self._prefix + prefix)) is not None:
            await shared.refresh(self._prefix + prefix)
        table, asked = self._store.table, (self._prefix + prefix, behind, min(limit or PAGE, PAGE))
        for change in table.page(*asked)[0]:
            if change.state == "live":
                self._store.look(change.name)
        changes, more = table.page(*asked)
        return {"entries": self._told(changes), "more": more, "revision": table.revision}

    # --- writing ---
    async def set(self, *, id: str, cap: Client, context: Any) -> Any:  # noqa: A002 - the schema's
        self._check_write(self._prefix + id)
        return {"version": await self._set(id, cap)}

    async def _set(self, name: str, capability: Client, expected: int | None = None) -> int:
        if not capability:
            raise LocalError("what is stored is a capability, and not nothing; `delete` deletes an entry")
        if not name:
            raise LocalError("a capability is stored under a name, and not under nothing")
        name = self._prefix + name
        if (shared := self._store.shared(name)) is not None:
            return await shared.set(name, capability, self._holder.quota, expected)
        version = self._store.table.set(name, capability, self._holder.quota)
        self._store.changed(name)
        return version

    async def compare_and_set(self, *, id: str, cap: Client, version: int, context: Any) -> Any:  # noqa: A002
        store, name = self._store, self._prefix + id
        self._check_write(name)
        if (shared := store.shared(name)) is not None:
            await shared.refresh(name)
        store.look(name)
        found = store.table.version(name)
        if found == version and (made := await self._set(id, cap, version)):
            return {"done": True, "version": made}
        return {"done": False, "version": store.table.version(name)}

    async def delete(self, *, id: str, version: int, context: Any) -> Any:  # noqa: A002 - the schema's
        name = self._prefix + id
        self._check_write(name)
        if (shared := self._store.shared(name)) is not None:
            return {"deleted": await shared.delete(name, version)}
        deleted = self._store.table.delete(name, version)
        if deleted:
            self._store.changed(name)
        return {"deleted": deleted}

    # --- narrower handles ---
    async def namespace(self, *, name: str, context: Any) -> Any:
        if not name:
            raise LocalError("a namespace has a name")
        return {"store": self.narrowed(f"{name}/")}

    async def read_only(self, *, context: Any) -> Any:
        return {"store": self.narrowed(write=False, cluster=False)}

    async def write_only(self, *, context: Any) -> Any:
        return {"store": self.narrowed(read=False)}
