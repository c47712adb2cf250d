"""The handle for one key, in a client or in a node's own program."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Self

from wetware.base.steps import in_steps
from wetware.base.typed_values.envelope import opened
from wetware.base.values.plain_steps import decoding
from wetware.durable_actors.caller import new_call_id
from wetware.durable_actors.core.turn import Request
from wetware.durable_actors.granted import ActorGrant, GrantedActor, checked_cursor
from wetware.durable_actors.wire import check_method
from wetware.errors import LocalError, RemoteError
from wetware.spawn.calls.exports import encode_call, outcome_of
from wetware.spawn.calls.proxy_method import method_of
from wetware.spawn.calls.received_values import receiving

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Generator, Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Typed
    from wetware.capnp.client import Client
    from wetware.durable_actors.caller import Caller
    from wetware.spawn.calls.handles import Conventions

__all__ = ["RESERVED_METHODS", "DurableActor", "Events", "call_method"]

RESERVED_METHODS: Final = frozenset({"events", "capability"})
"""The attributes of a handle itself, which no class may define."""


class _ReplyReader:
    """A reply as `outcome_of` reads it."""

    handles: Sequence[Client] = ()

    def __init__(self, result: bytes, raised: str, message: str, traceback: str) -> None:
        self.result = result
        self.raised = raised
        self.message = message
        self.traceback = traceback


class Events:
    """A key's events, as pairs of a number and a value: `async for number, value in room.events()`.

    It can also be awaited first, as a granted key's stream must be.
    """

    def __init__(self, source: AsyncGenerator[tuple[int, bytes], None], typed: Typed) -> None:
        self._source = source
        self._typed = typed
        self._is_intact = True

    def __await__(self) -> Generator[object, None, Self]:
        yield from ()
        return self

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> tuple[int, object]:
        if not self._is_intact:  # the generator has ended, which must not pass for the end of the events
            raise LocalError(
                "an earlier read of these events has failed or was cancelled: call `events` again, with the "
                "last number as `after`"
            )
        self._is_intact = False
        try:
            number, content = await anext(self._source)
        except StopAsyncIteration:
            self._is_intact = True
            raise
        try:
            value = await in_steps(_building(content, self._typed), len(content))
        except (TypeError, ValueError, RecursionError) as error:
            raise RemoteError(f"event {number} is invalid ({error!s:.200}): resume after it") from None
        self._is_intact = True
        return number, value

    async def aclose(self) -> None:
        """Stop reading."""
        await self._source.aclose()


def _building(content: bytes, typed: Typed) -> Steps[object]:
    packed = opened((yield from decoding(content)))
    return packed.plain if typed is False else (yield from receiving(packed, typed))


class DurableActor:
    """One key of a class: `await client.actors[Cart]["user-7"].add("tea")`.

    Its methods are those of the class. A call is stored before it returns, and is repeated safely if a node
    is lost. Granting the handle, with or without a leash, gives a program this key and no other.

    A call raises:
        Exception: The method's own. The key is then unchanged.
        LocalError: The class is not registered, or an argument cannot be sent.
        LimitError: The store or the account's quota is full, or no process can start. The key is unchanged.
        OutcomeUnknownError: No node could be reached for a minute, and the call may have taken effect.
        BrokenError: Likewise, but it has not.
    """

    __slots__ = ("__weakref__", "_caller", "_conventions", "_key", "_name")

    _handle_kind = "object"

    def __init__(self, caller: Caller, name: str, key: str, conventions: Conventions) -> None:
        self._caller = caller
        self._name = name
        self._key = key
        self._conventions = conventions

    def __getattr__(self, name: str) -> Any:  # type: ignore[explicit-any]  # only its class knows the types
        if name.startswith("_"):
            raise AttributeError(f"a durable actor has no attribute {name!r}")
        return method_of(call_method, self, name)

    def events(self, after: int | None = None, *, follow: bool = True) -> Events:
        """Return the events that the key's methods have emitted, in order. The stream survives a lost node.

        It raises `LocalError` instead of skipping events that were trimmed, and once the key is deleted.

        Args:
            after: The number of the last event that is already known. By default, start with the oldest.
            follow: Whether to wait for further events after the stored ones.
        """
        source = self._caller.events(self._name, self._key, checked_cursor(after), follow=follow)
        return Events(source, self._conventions.typed)

    @property
    def capability(self) -> GrantedActor:
        """What a program gets when this handle is granted to it."""
        return GrantedActor(self._caller, ActorGrant(self._name, self._key))

    def __repr__(self) -> str:
        return f"<durable actor {self._name}[{self._key!r}]>"


async def call_method(actor: DurableActor, method: str, /, *args: object, **named: object) -> object:
    """Call a method of a key, including those that only its account may call."""
    caller = actor._caller  # noqa: SLF001 - a handle has no other public attribute than those of its class
    conventions = actor._conventions  # noqa: SLF001 - as above
    arguments, handles = encode_call(args, named, conventions)
    if handles:
        raise LocalError(
            f"cannot pass a handle or a function to {method} of {actor!r}: pass data, such as a key"
        )
    check_method(method, arguments)
    name = actor._name  # noqa: SLF001 - as above
    key = actor._key  # noqa: SLF001 - as above
    reply = await caller.call(
        Request(name, key, method, arguments, new_call_id(), caller.stamp(), is_detailed=True)
    )
    return await outcome_of(_ReplyReader(*reply), method, conventions)
