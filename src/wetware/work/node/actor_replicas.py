"""Connects the services that are classes of durable actors to `durable_actors/`, a package above this one.

Every node follows the records of all services, so it can route calls without a watch of its own.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, NamedTuple, Protocol, TypeAlias

from wetware.errors import LocalError, NodeStoppingError, WetwareError
from wetware.work.core.records import WORK_PREFIX
from wetware.work.core.replicas import ReadyReplica

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

    from wetware.services.blobs.program_source import ProgramSource
    from wetware.work.core.records import RecordKey
    from wetware.work.core.replicas import Version
    from wetware.work.node.names import AccountSession
    from wetware.work.node.rollout import KnownService
    from wetware.work.sessions import ReplicaProcess

__all__ = ["ActorHosts", "ActorReplicas", "OpenActorHosts", "RunningTurns", "StartedReplica"]
__all__ += ["wait_until_loaded"]


class StartedReplica(NamedTuple):
    """A replica whose process has started on this node, with its key, fencing token and version."""

    place: RecordKey
    fence: int
    version: Version
    session: AccountSession
    program: ProgramSource
    process: ReplicaProcess


class RunningTurns(Protocol):
    """The calls that one replica runs."""

    def drain(self) -> Awaitable[None]:
        """Take no new calls, and wait for the running ones."""

    def close(self) -> Awaitable[None]:
        """End the running calls, and their processes."""


class ActorHosts(Protocol):
    """This node's durable actors."""

    def set_replicas(self, account: str, name: str, replicas: Sequence[ReadyReplica] | None) -> None:
        """Record the replicas that take a class's calls, on all nodes. None means that it was removed."""

    def known_classes(self) -> Collection[tuple[str, str]]:
        """Return the account and the name of each class that it has been told of."""

    def run_turns(self, replica: StartedReplica) -> RunningTurns:
        """Start running a replica's calls. Raises `LocalError` if its stored settings are invalid."""


OpenActorHosts: TypeAlias = "Callable[[Callable[[int], bool]], ActorHosts]"
"""Takes a function that says whether a node's lease exists. Raises `NodeStoppingError`."""


class ActorReplicas:
    """Reports replicas to the `ActorHosts`, which it opens only once there is a class."""

    def __init__(self, open_hosts: OpenActorHosts | None, holds_lease: Callable[[int], bool]) -> None:
        self._open_hosts = open_hosts
        self._holds_lease = holds_lease
        self._hosts: ActorHosts | None = None

    def _opened(self) -> ActorHosts:
        if self._open_hosts is None:
            raise LocalError("this node runs without durable actors")
        self._hosts = self._hosts or self._open_hosts(self._holds_lease)
        return self._hosts

    def report(self, queue: str, known: KnownService) -> None:
        """Pass on the current replicas of a service, if it is or was a class."""
        _, account, name, _ = queue.split("/")
        if known.service is not None and any(each.actor for each in known.versions.values()):
            with contextlib.suppress(NodeStoppingError):
                self._opened().set_replicas(account, name, _ready_replicas(known))
        elif self._hosts is not None:
            self._hosts.set_replicas(account, name, None)

    def forget_removed(self, services: Mapping[str, KnownService]) -> None:
        """Report the classes that were removed while this node did not follow the store."""
        for account, name in () if self._hosts is None else self._hosts.known_classes():
            if f"{WORK_PREFIX}{account}/{name}/" not in services:
                self._opened().set_replicas(account, name, None)

    async def run_turns(self, replica: StartedReplica) -> RunningTurns | None:
        """Return the calls of a replica; None for any other service. An error ends its process."""
        try:
            return self._opened().run_turns(replica) if replica.version.actor else None
        except Exception:
            with contextlib.suppress(WetwareError):
                await replica.process.kill()
            raise


def _ready_replicas(known: KnownService) -> list[ReadyReplica]:
    return sorted(
        ReadyReplica(slot, copy.process.partition("@")[2], copy.fence, copy.holder)
        for slot, copy in known.replicas.items()
        if copy.ready and (slot, copy.fence) not in known.stopping
    )


async def wait_until_loaded(process: ReplicaProcess, timeout: float) -> str:  # noqa: ASYNC109 - the service's
    """Wait until a replica has imported its class. Raises `TimeoutError`. It has no address."""
    async with asyncio.timeout(timeout):
        try:
            await process.capability.bootstrap()
        except WetwareError:  # it has ended, and its supervisor reports why
            await asyncio.Event().wait()
    return ""
