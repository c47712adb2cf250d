"""Durable actors for code without asyncio (`BlockingClient.actors`).

Each handle wraps an async one that connects on first use. So a lookup makes no request, and a handle can be
granted, leashed and stored like its async form, also after a fork.

Tests: `tests/api/test_blocking_durable_actors.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

from wetware.api.blocking_form import Blocking, blocking, blocking_as, blocking_iterator, ready
from wetware.blocking import background_loop
from wetware.durable_actors.client import ActorClass, Actors, actors_through
from wetware.durable_actors.handle import DurableActor, call_method
from wetware.spawn.calls.proxy_method import method_of
from wetware.work.access import ClientAccess

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from wetware.base.typed_values.envelope import Typed
    from wetware.cluster_client import ClusterClient
    from wetware.durable_actors.granted import GrantedActor
    from wetware.work.sessions import NodeSession

__all__ = ["BlockingActorClass", "BlockingActors", "BlockingDurableActor"]

T = TypeVar("T")


class BlockingDurableActor(Blocking[DurableActor]):
    """The blocking form of `DurableActor`: `client.actors[Cart]["user-7"].add("tea")`."""

    _handle_kind = "object"

    def __init__(self, inner: DurableActor) -> None:
        super().__init__(ready(inner))
        self._inner = inner

    def __getattr__(self, name: str) -> Any:  # type: ignore[explicit-any]  # only its class knows the types
        if name.startswith("_"):
            raise AttributeError(f"a durable actor has no attribute {name!r}")
        return method_of(_call, self, name)

    events = blocking_iterator(DurableActor.events)

    @property
    def capability(self) -> GrantedActor:
        """What a program gets when this handle is granted to it."""
        return self._inner.capability

    def __repr__(self) -> str:
        return repr(self._inner)


def _call(actor: BlockingDurableActor, method: str, /, *args: object, **named: object) -> object:
    return actor._wait(lambda inner: call_method(inner, method, *args, **named))  # noqa: SLF001 - of this file


class BlockingActorClass(Blocking[ActorClass]):
    """The blocking form of `ActorClass`."""

    _handle_kind = "object"

    def __init__(self, inner: ActorClass) -> None:
        super().__init__(ready(inner))
        self._inner = inner
        self.name = inner.name

    def __getitem__(self, key: str) -> BlockingDurableActor:
        return BlockingDurableActor(self._inner[key])

    __iter__ = None  # or Python would iterate by calling `__getitem__`

    keys = blocking_iterator(ActorClass.keys)
    show = blocking(ActorClass.show)
    delete = blocking(ActorClass.delete)
    messages = blocking_iterator(ActorClass.messages)
    retry = blocking(ActorClass.retry)
    discard = blocking(ActorClass.discard)
    remove = blocking(ActorClass.remove)

    @property
    def capability(self) -> GrantedActor:
        """What a program gets when this class is granted to it."""
        return self._inner.capability

    def __repr__(self) -> str:
        return repr(self._inner)


class _Sender:
    """A `RequestSender` that connects on first use."""

    def __init__(self, connected: Callable[[], Awaitable[ClusterClient]], owner: object) -> None:
        self._connected = connected
        self._owner = owner  # it disconnects when it is freed

    async def repeat(self, question: Callable[[NodeSession], Awaitable[T]]) -> T:
        return await (await self._connected()).repeat(question)


class BlockingActors(Blocking[Actors]):
    """The blocking form of `Actors`, for `owner`, a `BlockingClient`, whose client `connected` returns."""

    def __init__(self, connected: Callable[[], Awaitable[ClusterClient]], owner: object) -> None:
        sender = _Sender(connected, owner)
        self._inner = actors_through(sender, ClientAccess(sender), background_loop)
        super().__init__(ready(self._inner))

    def __getitem__(self, kind: type | str) -> BlockingActorClass:
        return self.get(kind)

    __iter__ = None  # or Python would iterate by calling `__getitem__`

    def get(
        self, kind: type | str, *, typed: Typed = None, errors: Collection[type[Exception]] = ()
    ) -> BlockingActorClass:
        """See `Actors.get`."""
        return BlockingActorClass(self._inner.get(kind, typed=typed, errors=errors))

    register = blocking_as(BlockingActorClass, Actors.register)
    classes = blocking(Actors.classes)
