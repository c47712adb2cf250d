"""The ways of a program to its account's work and to blobs: through a client, or on a node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from wetware.errors import LocalError
from wetware.kv.client import Store
from wetware.kv.core.transaction import MAX_KEYS
from wetware.services.blobs.client import Blobs, blobs_of
from wetware.work.core.records import WORK
from wetware.work.core.replicas import SERVICE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.kv.server import StoreService
    from wetware.work_methods import RemoteWorkMethods

__all__ = ["Access", "ClientAccess", "NodeAccess", "named"]

T = TypeVar("T")


class Access(Protocol):
    """The ways to an account's work. Questions may be asked twice: all of them can be."""

    async def work(self, question: Callable[[Store], Awaitable[T]], /) -> T:
        """The answer to a question to the account's part of the records."""

    async def blobs(self, question: Callable[[Blobs], Awaitable[T]], /) -> T:
        """The answer to a question to the blobs of a node."""


class ClientAccess:
    """The ways of a client, which asks another node when one is lost."""

    def __init__(self, client: RemoteWorkMethods) -> None:
        self._client = client

    async def work(self, question: Callable[[Store], Awaitable[T]], /) -> T:
        return await self._client.repeat(lambda node: question(node.work))

    async def blobs(self, question: Callable[[Blobs], Awaitable[T]], /) -> T:
        return await self._client.repeat(lambda node: question(blobs_of(node.session)))


class NodeAccess:
    """The ways of a node's own account. Raises `LocalError` where the node is in no cluster."""

    def __init__(self, service: StoreService[Any], blobs: Blobs) -> None:
        self.account = service.home.partition("/")[0]
        if not self.account:
            raise LocalError("work is done by a cluster: open one with `Cluster(node)`")
        self._work = Store(service.own(f"{WORK}{self.account}/"))
        self._blobs = blobs

    async def work(self, question: Callable[[Store], Awaitable[T]], /) -> T:
        return await question(self._work)

    async def blobs(self, question: Callable[[Blobs], Awaitable[T]], /) -> T:
        return await question(self._blobs)


async def named(work: Store) -> tuple[list[str], list[str]]:
    """The names of an account's queues, and those of its services."""
    found: list[str] = []
    after = ""
    while page := (await work.capability.list(prefix="", after=after, limit=1)).items:
        found.append(page[0].key.partition("/")[0])
        after = f"{found[-1]}/\U0010ffff"  # behind all of its records
    services = set[str]()
    for first in range(0, len(found), MAX_KEYS):
        keys = [f"{name}/{SERVICE}" for name in found[first : first + MAX_KEYS]]
        services |= {item.key.partition("/")[0] for item in (await work.capability.get(keys=keys)).items}
    return [name for name in found if name not in services], sorted(services)
