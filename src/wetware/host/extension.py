"""The interface through which an optional feature attaches to a node.

The core of the node never imports a feature.

Invariants:

1. A node has one ordered list of extensions. They start in that order and stop in reverse, so an extension
   may use the ones before it for as long as it runs.
2. Deny by default: an extension returns only the capabilities that the account's grant names.
3. The constructor runs as soon as a process holds a capability, so it must import nothing heavy.
4. An extension that fails during a revocation, a reload or the shutdown cannot stop the others or the core.

Tests: `tests/host/test_extension.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
    from pathlib import Path

    from wetware.base.metrics import Metric
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.lost_nodes import LostNodes
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.account_sessions import AccountSessions
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.host.guest_sessions import Guests
    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.services.volume_identity import VolumeIdentities

__all__ = ["ClusterContext", "Extension", "create_extension", "log_extension_errors", "shut_down_extensions"]

log: Final = logging.getLogger("wetware.extensions")

SLOW_SHUTDOWN_SECONDS: Final = 30.0
"""How long `stop` or `close` may take before a warning names the extension."""


@dataclass(frozen=True, slots=True)
class ClusterContext:
    """The cluster state and operations that extensions can use.

    The function attributes may be called only once `Extension.joined` has been entered.

    Attributes:
        policy: the login policy; it is updated in place when it is reloaded.
        sessions: creates the sessions of accounts.
        namespace: the cluster's namespace.
        start: the node's boot id, a random number that changes each time the node starts.
        serve: the addresses on which the operator allows programs to listen.
        hosts: the hosts that the operator allows, by the name of their grant.
        volumes: the directories of the node's volumes.
        peers: returns the other nodes, or None while this node is not connected to them.
        members: returns the records of all nodes, with their last heartbeats.
        heartbeat: returns this node's last heartbeat.
        keys: returns the cluster keys, or None if the cluster has none.
        announce: makes the next heartbeat carry the current `Extension.metadata`.
        lost_nodes: the nodes that have gone without stopping.
        vote: whether this node may vote in the key-value store; None if its reachability decides that.
        awaited_seeds: describes the seeds of which one must respond before this node may assume that it
            knows its cluster. The result is empty once that is the case.
        runtime: the directory that this user's local nodes share; None if this node uses none.
    """

    policy: Policy
    sessions: AccountSessions
    namespace: str
    start: int
    serve: Sequence[str]
    hosts: Mapping[str, Sequence[str]]
    volumes: VolumeIdentities
    peers: Callable[[], ClusterPeers | None]
    members: Callable[[], Iterable[Record]]
    heartbeat: Callable[[], Heartbeat]
    keys: Callable[[], KeyRing | None]
    announce: Callable[[], None]
    lost_nodes: LostNodes
    vote: bool | None = None
    awaited_seeds: Callable[[], Sequence[str]] = tuple
    runtime: Path | None = None


class Extension:
    """A feature of a node. Override only the methods that the feature needs.

    Attributes:
        grants: the names that a policy may use for this feature; a name that ends in a colon is a prefix.
        for_programs: the names of the capabilities that a sandboxed program gets when it dials this node, if
            its account has them; by default none. Prefixes work as in `grants`.
        unsaved_at_stop: describes each thing that `finish_work` could not save. The stop then fails.
    """

    grants: ClassVar[frozenset[str]] = frozenset()
    for_programs: ClassVar[frozenset[str]] = frozenset()
    unsaved_at_stop: Sequence[str] = ()

    def __init__(self, guests: Guests | None = None) -> None:
        """Create the extension. `guests` is `Node.guests`, which gives access to the node's processes."""

    def __init_subclass__(cls) -> None:
        # An `async def revoke` would never be awaited, so the account would silently keep its capabilities.
        for name, method in vars(cls).items():
            if not inspect.isfunction(base := vars(Extension).get(name)) or not inspect.isfunction(method):
                continue
            if inspect.iscoroutinefunction(method) != (is_async := inspect.iscoroutinefunction(base)):
                advice = "async def" if is_async else "@asynccontextmanager" if name == "joined" else "def"
                raise LocalError(f"define {cls.__name__}.{name} with `{advice}`")
        for name in ("grants", "for_programs"):
            if isinstance(names := vars(cls).get(name), str):
                raise LocalError(f"{cls.__name__}.{name} must be a set of names, such as {{{names!r}}}")

    # --- authority ---
    def capabilities(
        self, account: PeerId, grant: Grant, *, introduced: bool
    ) -> Mapping[str, Client | Server]:
        """Return the capabilities to add to a new session, by name.

        Args:
            account: the account that gets the session.
            grant: what the policy grants to the account.
            introduced: True if another node vouches for the account. If a program has requested the
                session, the node keeps only the capabilities that `for_programs` lists.
        """
        return {}

    def restrict_capability(self, account: PeerId, grant: Grant, name: str, capability: Any) -> Any:
        """Restrict a capability that is being added to a new session. By default, return it unchanged."""
        return capability

    def narrow_for_program(self, name: str, capability: Client | Server) -> Client | Server:
        """Return what a program gets of a capability in `for_programs`. By default, return it unchanged."""
        return capability

    def peer_capability(self, method: str, account: PeerId) -> Server | None:
        """Return the result of a `Peering` method, or None if this feature does not handle the method."""
        return None

    def revoke(self, account: PeerId, reason: str) -> None:
        """Make every capability that an account got from this feature fail with `reason`."""

    def start_process(self, plan: SpawnPlan) -> Process | None:
        """Start a process that was requested over RPC, or return None to let the executor start it."""
        return None

    # --- in a cluster ---
    async def open(self, cluster: ClusterContext) -> None:
        """Prepare the extension before the node joins a cluster, sends a heartbeat or accepts a login."""

    def joined(self) -> contextlib.AbstractAsyncContextManager[object]:
        """Return a context manager that is active while the node is a cluster member.

        The node enters it after joining, and exits it as the first step of leaving.
        """
        return contextlib.nullcontext()

    def metadata(self) -> Sequence[str]:
        """Return `key=value` entries for this node's heartbeat."""
        return ()

    async def metrics(self) -> Sequence[Metric]:
        """Return this feature's metrics. This runs at each scrape, and must not wait for other nodes."""
        return ()

    def check_policy(self, policy: Policy) -> None:
        """Raise `LocalError` to reject a policy. This is called before `open`, and before each reload."""

    def policy_changed(self, previous: Policy) -> None:
        """Apply a reloaded policy.

        By the time of this call, the node has revoked the access of every account that lost a capability.
        """

    def keys_changed(self, keys: KeyRing) -> None:
        """Apply rotated cluster keys."""

    # --- shutdown, in the order of the calls ---
    async def finish_work(self, grace: float) -> None:
        """Stop accepting new work, and wait up to `grace` seconds for running work.

        The node is still reachable.
        """

    async def drain(self) -> None:
        """Finish the requests in progress. The node accepts no new connections; processes still run."""

    async def stop(self) -> None:
        """Stop starting new processes. After this call, the executor kills all remaining processes."""

    async def close(self) -> None:
        """Release all resources. When this is called, all processes have already ended."""


def create_extension(factory: Callable[[Guests], Extension], guests: Guests) -> Extension:
    """Call an entry of `Node(extensions=…)`. Raises `LocalError` if it does not return an `Extension`."""
    extension: object = factory(guests)
    if not isinstance(extension, Extension):
        raise LocalError(f"{factory!r} returned {extension!r}: it must return a wetware.Extension")
    return extension


@contextlib.contextmanager
def log_extension_errors(extension: Extension, method: str) -> Iterator[None]:
    """Log an error of an extension's method instead of raising it, so that the remaining steps still run."""
    cancellations = _count_cancellation_requests()
    try:
        yield
    except (Exception, asyncio.CancelledError) as error:
        # `task.cancel(); await task` raises `CancelledError` too, although the caller was not cancelled.
        if isinstance(error, asyncio.CancelledError) and _count_cancellation_requests() > cancellations:
            raise
        log.exception("%s.%s failed", type(extension).__name__, method)


def _count_cancellation_requests() -> int:
    try:
        task = asyncio.current_task()
    except RuntimeError:  # no event loop is running
        return 0
    return 0 if task is None else task.cancelling()


async def shut_down_extensions(extensions: Iterable[Extension], method: Literal["stop", "close"]) -> None:
    """Call a method of all extensions, in reverse order.

    A cancellation interrupts only the current extension, and is raised after the others have been called.
    """

    async def call(extension: Extension) -> None:
        message = f"the shutdown is still waiting for {type(extension).__name__}.{method}"
        warning = asyncio.get_running_loop().call_later(SLOW_SHUTDOWN_SECONDS, log.warning, message)
        try:
            with log_extension_errors(extension, method):
                await getattr(extension, method)()
        finally:
            warning.cancel()

    async with contextlib.AsyncExitStack() as stack:
        for extension in extensions:
            stack.push_async_callback(call, extension)
