"""Describes the directories and capabilities of a local process.

Invariants:

1. No capability is called. A server of this node describes itself through `DescribedGrant`, and a leash
   through `DescribedLeash`. Everything else is reported as unknown, with its location.
2. Only an operator learns a host path, or the scope of a store that another account has lent.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import islice
from typing import TYPE_CHECKING, Final, Protocol, cast, runtime_checkable

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.capability import BrokenCap, Cap
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.rpc.membrane import membranes_around, unwrap_membranes
from wetware.capnp.rpc.runner import server_of
from wetware.capnp.server_base import ServerBase
from wetware.host.inherited_executor import InheritedExecutor
from wetware.host.process_capability import ProcessFacade
from wetware.process.description import ProcessGrant, abridged
from wetware.services.capstore.server import CapStoreServer
from wetware.services.outbound.grants import NETWORK_GRANT_NAMES
from wetware.spawn.calls.object_server import ExportedObject
from wetware.wasm.runtime.wasi_setup import normalize_granted_directories

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.host.process import Process
    from wetware.host.process_viewer import Viewer
    from wetware.host.spawn_plan import SpawnPlan

__all__ = ["grants_of"]

MAX_DESCRIBED_LEASHES: Final = 4
_SUBPROCESS_CAPABILITIES: Final = (*sorted(NETWORK_GRANT_NAMES), INSTALLER_NAME)
_STORE_ACCESS: Final = {
    (True, True): "read-write",
    (True, False): "read-only",
    (False, True): "write-only",
    (False, False): "nothing",
}
_EXECUTOR_ACCESS: Final = {
    True: "spawn on this node; control itself and its descendants",
    "cluster": "spawn on any node; control itself and its descendants",
    "all": "spawn on any node; control every process that its spawner can",
}


@runtime_checkable
class DescribedGrant(Protocol):
    """A server that can say what it allows."""

    def _describe_grant(self) -> tuple[ProcessGrant, object]:
        """Return its description without a name, and the account whose data it names, or None."""


@runtime_checkable
class ForwardingGrant(Protocol):
    """A server that allows what another capability allows."""

    def _granted_capability(self) -> object:
        """Return that capability."""


@runtime_checkable
class DescribedLeash(Protocol):
    """A membrane that enforces rules."""

    def describe_rules(self) -> list[str]:
        """Return each rule as a phrase."""


def grants_of(process: Process, viewer: Viewer) -> Iterator[ProcessGrant]:
    """Yield what a live process was given: its executor and the like, directories, and named capabilities."""
    granted = (process.root or process).granted
    named = granted.capabilities or {}
    if process.root is None:
        yield from _session_grants(granted, viewer)
    else:  # a subprocess has only these of its sandbox's capabilities
        named = {name: named[name] for name in _SUBPROCESS_CAPABILITIES if name in named}
    for directory in normalize_granted_directories(granted.dirs):
        access = "read-write" if directory.writable else "read-only"
        host_path = (str(directory.host),) if viewer.is_operator else ()
        yield ProcessGrant("directory", directory.guest, access, host_path)
    for name, capability in named.items():
        yield replace(_describe_capability(capability, viewer), name=name)


def _session_grants(granted: SpawnPlan, viewer: Viewer) -> Iterator[ProcessGrant]:
    executor: object = granted.executor
    if executor is True or (executor and isinstance(executor, str)):
        reach = "cluster" if executor is True and granted.spans_nodes else executor
        yield ProcessGrant("executor", access=_EXECUTOR_ACCESS[reach])
    elif executor:
        source = executor.source if isinstance(executor, InheritedExecutor) else executor
        leash = _describe_capability(source, viewer).leash
        note = "it is behind a proxy, which decides what it allows"
        yield ProcessGrant("executor", leash=leash, note=note)
    if (cap_store := granted.cap_store) is True:
        yield ProcessGrant("capability store", access="read-write", scope=("*",))
    elif cap_store:
        yield replace(_describe_capability(cap_store, viewer), kind="capability store")
    if granted.view or executor == "cluster":
        yield ProcessGrant("view", access="list the cluster's nodes")


def _describe_capability(capability: object, viewer: Viewer) -> ProcessGrant:
    # Not through `hook_of`: dropping that temporary reference would release the server.
    if isinstance(capability, ServerBase):
        return _describe_server(capability, viewer)
    if (hook := hook_of(capability)) is None:
        return ProcessGrant("broken", note="it is null")
    outermost = cast("Cap", hook.resolved())
    target = unwrap_membranes(outermost)
    if (server := server_of(target)) is not None:
        grant = _describe_server(server, viewer)
    elif isinstance(target, BrokenCap):  # its error is the text of its provider, so it is not shown
        grant = ProcessGrant("broken", note="it was revoked, or its provider has gone")
    elif isinstance(target, ImportCap) and target.connection is not None:
        provider = viewer.peer_of(target.connection.answers.sender)
        grant = _unknown(provider.note or f"process {provider.process}")
    else:
        grant = ProcessGrant("unknown", note="it is a promise, which has not resolved")
    leashes = [each for each in membranes_around(outermost) if isinstance(each, DescribedLeash)]
    rules = [rule for each in islice(leashes, MAX_DESCRIBED_LEASHES) for rule in each.describe_rules()]
    if len(leashes) > MAX_DESCRIBED_LEASHES:
        rules.append("…")
    return replace(grant, leash=(*abridged(rules), *grant.leash))


def _describe_server(server: object, viewer: Viewer) -> ProcessGrant:
    if isinstance(server, ForwardingGrant):
        return _describe_capability(server._granted_capability(), viewer)  # noqa: SLF001 - as below
    if isinstance(server, DescribedGrant):
        return _as_seen_by(viewer, *server._describe_grant())  # noqa: SLF001 - a public name would be exported
    if isinstance(server, CapStoreServer):
        account, prefix, reads, writes = server.rights
        access = _STORE_ACCESS[reads, writes]
        return _as_seen_by(viewer, ProcessGrant("capability store", "", access, (f"{prefix}*",)), account)
    if isinstance(server, ProcessFacade):
        other = viewer.related(server.process)
        return ProcessGrant("process", scope=(other.process,) if other.process else (), note=other.note)
    if isinstance(server, ExportedObject):
        # A queue or a service is exported like any object. Its class is checked, so no user's code runs.
        owner = getattr(next(iter(server.functions.values()), None), "__self__", None)
        if issubclass(type(owner), DescribedGrant):
            return _describe_server(owner, viewer)
        methods = abridged(name for name in server.functions if name)
        note = "the node cannot know what its code does"
        return ProcessGrant("object" if methods else "function", scope=methods, note=note)
    return _unknown(f"this node, as a {type(server).__name__}")


def _as_seen_by(viewer: Viewer, grant: ProcessGrant, account: object) -> ProcessGrant:
    if account is None or viewer.may_see(str(account)):
        return grant
    return replace(grant, scope=(), note="another account has lent it")


def _unknown(provider: str) -> ProcessGrant:
    return ProcessGrant(
        "unknown", note=f"provided by {provider}; the node cannot know what is behind it, such as a leash"
    )
