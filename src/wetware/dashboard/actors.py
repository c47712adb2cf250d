"""The data and the actions of `ww ui` for the keys and messages of durable actors."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.admin.accounts import AccountWork
from wetware.admin.durable_actors import query_classes
from wetware.base.guest_protocol.turns import checked_key
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.dashboard.seen import changed_error
from wetware.durable_actors import ACTORS_CAPABILITY
from wetware.durable_actors.client import Actors
from wetware.durable_actors.deployment import ServiceDeployer
from wetware.errors import LocalError, WetwareError
from wetware.schema import actors_capnp as wire
from wetware.work.monitor.reports import PAGE_SIZE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.admin.health import ClusterHealth
    from wetware.client.remote import RemoteNode

__all__ = ["ActorClassViews"]

T = TypeVar("T")

SHOW_TIMEOUT_SECONDS: Final = 3.0
"""A call waits long for a class without a ready replica, and the rest of the page is needed most then."""


class ActorClassViews:
    """The keys and messages of one class. Only an operator can name another account."""

    def __init__(self, health: ClusterHealth, account: str, name: str) -> None:
        self._health = health
        self._account = account or health.account
        self._name = name

    async def _request(self, ask: Callable[[wire.Actors], Awaitable[T]]) -> T:
        async def through(node: RemoteNode) -> T:
            # Also for one's own account: a node that lacks this method would ignore the newer parameters.
            try:
                found = await node.capability(ACTORS_CAPABILITY, wire.Actors).of(account=self._account)
            except UnimplementedError:
                name = self._health.node_name(node.peer)
                raise LocalError(
                    f"the node {name} needs 0.6.0 for this: upgrade it, or use `ww actor`"
                ) from None
            return await ask(found.actors)

        return await self._health.call_node(through)

    async def keys(self, prefix: str, after: str) -> dict[str, object]:
        """Return a page of the keys that start with a prefix, and the `after` of the `next` page."""
        page = await self._request(
            lambda actors: actors.keys(name=self._name, after=after, prefix=prefix, limit=PAGE_SIZE)
        )
        rows = [
            {"key": each.key, "state_bytes": each.state_bytes, "events": each.events} for each in page.keys
        ]
        return {"rows": rows, "next": page.next}

    async def key(self, key: str) -> dict[str, object]:
        """Return a key's size, attributes, first rows and messages."""
        checked_key(key)
        (reports, silent), page = await asyncio.gather(
            query_classes(self._health, self._account, self._name, key),
            # A key precedes all that start with it.
            self._request(lambda actors: actors.keys(name=self._name, prefix=key, limit=1)),
        )
        head = next((each for each in page.keys if each.key == key), None)
        messages = [each for report in reports for each in report.get("key_messages", ())]
        return {
            "state_bytes": None if head is None else head.state_bytes,
            "events": None if head is None else head.events,
            "messages": sorted(messages, key=lambda each: (each["due"], each["id"])),
            "is_complete": any(report.get("has_all_key_messages") for report in reports),
            "uncounted": [f"{self._health.node_name(each.row.peer)}: {each.why}" for each in silent],
            **({} if head is None else await self._content(key)),
        }

    async def _content(self, key: str) -> dict[str, object]:
        actors = Actors(self._request, partial(ServiceDeployer, AccountWork(self._health, self._account)))
        try:
            async with asyncio.timeout(SHOW_TIMEOUT_SECONDS):
                return {"content": list((await actors[self._name].show(key)).items())}
        except TimeoutError:
            return {"unread": f"no process of the class has answered within {SHOW_TIMEOUT_SECONDS:g} s"}
        except (WetwareError, LookupError) as error:
            return {"unread": str(error)}

    async def settle(self, message: str, run: str, *, retry: bool) -> None:
        """Retry or discard a failing message, unless another one has taken its id."""
        reply = await self._request(
            lambda actors: actors.settle(name=self._name, id=message, retry=retry, run=run)
        )
        if not reply.found:
            raise changed_error("the message")
