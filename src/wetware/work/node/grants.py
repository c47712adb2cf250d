"""Turns stored descriptions of capabilities (`work/grant_spec.py`) into live capabilities.

This happens on the node that runs the job, service or durable function. Each capability is made from the
account's session on that node, so it never exceeds what the node's policy grants.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeVar

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import Membrane, methods, only
from wetware.errors import LocalError
from wetware.sandbox.replies import served_account
from wetware.schema.store_capnp import Lease
from wetware.schema.store_capnp import Store as StoreClient
from wetware.services.blobs.client import blobs_of
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.object_server import ExportedObject
from wetware.work.access import VersionedStore, require_version
from wetware.work.core.functions import FUNCTIONS_QUEUE
from wetware.work.functions import Functions
from wetware.work.guest_objects import FunctionsObject, QueueObject, StoreObject
from wetware.work.jobs import Jobs
from wetware.work.node.call_numbers import CallNumbers
from wetware.work.services import Service

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.base.versions import Version
    from wetware.capnp.hooks import Context
    from wetware.capnp.runtime import Server
    from wetware.capnp.wire.message import MessageReader
    from wetware.kv.client import Store
    from wetware.services.blobs.client import Blobs
    from wetware.work.node.job_waits import JobWaits
    from wetware.work.node.names import AccountSession
    from wetware.work.node.turn_children import TurnChildren

__all__ = ["capability_for_grant"]

T = TypeVar("T")

_DATA_METHODS: Final = methods(StoreClient, "get", "list", "commit", "watch", "lease", "narrow")
"""The methods of the store's schema that work may call. The others administer its members."""


class _SessionAccess:
    """An `Access` that reaches an account's records and blobs through that account's session."""

    def __init__(self, node: AccountSession) -> None:
        self._node = node
        self._work = VersionedStore(node.work, self.require_version)
        self.account = self.served_account = served_account(node)

    async def call_with_record_store(self, question: Callable[[Store], Awaitable[T]], /) -> T:
        return await question(self._work)

    async def blobs(self, question: Callable[[Blobs], Awaitable[T]], /) -> T:
        return await question(blobs_of(self._node.session))

    async def require_version(self, needs: Version, feature: str, /) -> None:
        await require_version(self._node, needs, feature)

    async def refusal_reason(self, spec: Mapping[str, Any], /) -> str:
        return ""  # a guest has no log to which a warning could go


def _all_finished(states: list[dict[str, object]]) -> bool:
    return all(each["state"] in ("done", "failed") for each in states)


class _AwaitedQueue(QueueObject):
    """A queue that notices when the job that holds it waits for it."""

    def __init__(self, jobs: Jobs, waits: JobWaits) -> None:
        super().__init__(jobs)
        self._waits = waits

    async def states(self, after: str = "") -> list[dict[str, object]]:
        found = await super().states(after)
        self._waits.on_poll(self._jobs.name, [after], finished=_all_finished(found))
        return found

    async def result(self, key: str) -> dict[str, object] | None:
        found = await super().result(key)
        self._waits.on_poll(self._jobs.name, key, finished=found is not None)
        return found

    async def next_result(self, after: int = 0) -> dict[str, object] | None:
        with self._waits.blocked_on(self._jobs.name):
            return await super().next_result(after)


class _AwaitedFunctions(FunctionsObject):
    """The same for durable functions, which may in turn wait for jobs."""

    def __init__(self, functions: Functions, waits: JobWaits) -> None:
        super().__init__(functions)
        self._waits = waits

    async def states(self, after: str = "") -> list[dict[str, object]]:
        found = await super().states(after)
        self._waits.on_poll(FUNCTIONS_QUEUE, [after], finished=_all_finished(found))
        return found

    async def result(self, name: str) -> dict[str, object] | None:
        found = await super().result(name)
        self._waits.on_poll(FUNCTIONS_QUEUE, name, finished=found is not None)
        return found

    async def wait(self, name: str) -> dict[str, object] | None:
        with self._waits.blocked_on(FUNCTIONS_QUEUE):
            return await super().wait(name)


class _FunctionsOfParent(FunctionsObject):
    """The functions as a durable function holds them: those that it starts are its children."""

    def __init__(self, access: _SessionAccess, children: TurnChildren) -> None:
        super().__init__(Functions(access, data_only=True))
        self._linking = FunctionsObject(Functions(access, data_only=True, parent=children.parent))
        self._children = children

    async def start(self, function: str, *arguments: object, name: str = "", detached: bool = False) -> str:
        if detached:
            return await super().start(function, *arguments, name=name)
        return await self._children.start(partial(self._linking.start, function, *arguments, name=name))

    async def states(self, after: str = "") -> list[dict[str, object]]:
        return await self._in_order(await super().states(after))

    async def result(self, name: str) -> dict[str, object] | None:
        return await self._in_order(await super().result(name))

    async def wait(self, name: str) -> dict[str, object] | None:
        return await self._in_order(await super().wait(name))

    async def _in_order(self, found: T) -> T:
        await self._children.may_show_ends.wait()
        return found


async def _forward_to_store(server: _GrantedStore, params: MessageReader, context: Context) -> None:
    context.tail_call(server.store, context.interface_id, context.method_id, params)


class _GrantedStore(ExportedObject):
    """A store with two interfaces: the methods of `StoreObject`, and the schema's for `host.store`."""

    __slots__ = ("store",)

    METHODS: ClassVar = {
        **ExportedObject.METHODS,
        **dict.fromkeys(_DATA_METHODS, ("store", _forward_to_store)),
    }

    def __init__(self, store: Store) -> None:
        super().__init__(dict(exported(StoreObject(store)).functions), ())
        hook = hook_of(store.capability)
        assert hook is not None, "`narrowed` has returned it"
        # A membrane, because `narrow` returns a handle that has the other methods too.
        self.store = Membrane(only(_DATA_METHODS | methods(Lease, "end", "check"))).wrap_hook(hook)

    def _granted_capability(self) -> object:
        """See `ForwardingGrant` in `host/process_grants.py`."""
        return self.store


def capability_for_grant(
    node: AccountSession, grant: Any, waits: JobWaits | None = None, children: TurnChildren | None = None
) -> Server:
    """Return the capability for a stored grant. Raises `LocalError` if the node does not grant it."""
    match grant:
        case {"kind": "queue", "name": str(name)} if waits is not None:
            return exported(_AwaitedQueue(Jobs(_SessionAccess(node), name, data_only=True), waits))
        case {"kind": "functions"} if waits is not None:
            return exported(_AwaitedFunctions(Functions(_SessionAccess(node), data_only=True), waits))
        case {"kind": "functions"} if children is not None:
            return exported(_FunctionsOfParent(_SessionAccess(node), children))
        case {"kind": "queue", "name": str(name)}:
            return Jobs(_SessionAccess(node), name).capability
        case {"kind": "service", "name": str(name)}:
            return Service(_SessionAccess(node), name).capability
        case {"kind": "functions"}:
            return Functions(_SessionAccess(node)).capability
        case {"kind": "actor"}:  # for the check before a claim; `resolve_spec` adds the keys of the calls
            return node.actor_grant(grant, CallNumbers("", lambda *_: ""), None, None)
        case {"kind": "store", "prefix": str(prefix), "read_only": bool(read_only)}:
            return _GrantedStore(node.store.narrowed(prefix, read_only=read_only))
    raise LocalError(f"this version of wetware does not know the capability {str(grant)[:100]}")
