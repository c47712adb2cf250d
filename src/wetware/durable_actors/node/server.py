"""Serves `actors.capnp`. Every login creates an `ActorsServer`, so the rest is imported on first use.

Invariants:

1. A capability reaches only its account's classes: every record's key starts with that account.
   Only `report` and `of` give an operator those of others.
2. Each request checks the account's grant, so a changed policy applies at once.
3. A client's call has no origin. Only this node, or another one, states a claim or a depth.

Tests: `tests/durable_actors/test_durable_grants.py`.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final

from wetware.capnp.rpc.patient import PATIENT_METHODS
from wetware.errors import LocalError, WetwareError
from wetware.schema import actors_capnp as wire

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

    from wetware.capnp.runtime import Server
    from wetware.durable_actors.core.turn import Request, Response
    from wetware.durable_actors.node.attempt import Attempt
    from wetware.durable_actors.node.class_data import ClassData
    from wetware.durable_actors.node.hosts import AccountActors
    from wetware.work.core.call_keys import WorkClaim
    from wetware.work.node.call_numbers import CallNumbers

__all__ = ["ActorHostServer", "ActorsServer"]

WORK_OUTAGE_SECONDS: Final = 600.0
"""How long a call of a job or a function waits for its class, as it does for a worker that has gone."""
_MAX_CURSOR_LENGTH: Final = 256


class ActorsServer(wire.Actors_Server):
    """An account's durable actors.

    Args:
        actors: returns them. It raises if the account has lost its grant, or the node is stopping.
        report: implements `report`, given its arguments; None for a node's own program.
        of: implements `of`; None for a node's own program, and for the result of `of`.
    """

    __slots__ = ("_actors", "_of", "_report")

    METHODS: ClassVar = {**wire.Actors_Server.METHODS, **PATIENT_METHODS}

    def __init__(
        self,
        actors: Callable[[], AccountActors],
        report: Callable[[str, str, str], Awaitable[str]] | None = None,
        of: Callable[[str], AccountActors] | None = None,
    ) -> None:
        self._actors = actors
        self._report = report
        self._of = of

    def granted(
        self,
        stored: Mapping[str, object],
        numbers: CallNumbers,
        claim: WorkClaim | None,
        timeout: float | None,
        attempt: Attempt | None,
    ) -> Server:
        """Return the capability for a grant of stored work; see `AccountSession.actor_grant`."""
        from wetware.durable_actors.caller import OUTAGE_SECONDS, Caller
        from wetware.durable_actors.core.turn import Origin
        from wetware.durable_actors.granted import ActorGrant, DurableCalls, GrantedActor

        durable = None
        if claim is not None:
            running = None if attempt is None else lambda: attempt
            durable = DurableCalls(numbers, lambda: (Origin(claim, claim.version), 0), running)
        if timeout is None:
            timeout = OUTAGE_SECONDS if claim is None else WORK_OUTAGE_SECONDS
        caller = Caller(_CheckedTransport(self._actors))
        return GrantedActor(caller, ActorGrant.read(stored), durable, timeout)

    def job_attempt(self, classes: Iterable[object], claim: WorkClaim) -> Attempt:
        """See `AccountSession.actor_attempt`."""
        from wetware.durable_actors.caller import Caller
        from wetware.durable_actors.core.records import checked_class_name, digest_of
        from wetware.durable_actors.node.attempt import Attempt

        caller, names = Caller(_CheckedTransport(self._actors)), sorted({*map(checked_class_name, classes)})
        return Attempt(caller, self._actors().records, names, digest_of(claim.record, claim.run))

    async def call(self, *, request: wire.Request, context: object) -> wire.Actors_CallResults_Fields:
        from wetware.durable_actors.core.turn import Origin
        from wetware.durable_actors.wire import read_request, response_fields

        attempt = read_request(request, Origin())
        return {"response": response_fields(await _CheckedTransport(self._actors).send(lambda: attempt))}

    async def release(self, *, receipts: str, context: object) -> None:
        from wetware.durable_actors.wire import read_receipts

        await self._actors().records.delete_receipts(read_receipts(receipts))

    async def events(
        self, *, name: str, key: str, after: int, wait: bool, context: object
    ) -> wire.Actors_EventsResults_Fields:
        first, values = await _CheckedTransport(self._actors).read_events(name, key, after, wait=wait)
        return {"first": first, "values": values}

    async def create(self, *, name: str, context: object) -> None:
        await self._data(name).create()

    async def purge(self, *, name: str, context: object) -> None:
        await self._data(name).purge()

    async def names(self, *, context: object) -> wire.Actors_NamesResults_Fields:
        from wetware.durable_actors.node.class_data import class_names

        return {"names": await class_names(self._actors().records)}

    async def keys(
        self, *, name: str, after: str, prefix: str, limit: int, context: object
    ) -> wire.Actors_KeysResults_Fields:
        keys, following = await self._data(name).keys(_checked_cursor(after), limit, _checked_cursor(prefix))
        return {"keys": keys, "next": following}

    async def messages(self, *, name: str, after: str, context: object) -> wire.Actors_MessagesResults_Fields:
        messages, following = await self._data(name).messages(_checked_cursor(after))
        return {"messages": messages, "next": following}

    async def settle(
        self,
        *,
        name: str,
        id: str,  # noqa: A002 - the schema's name
        retry: bool,
        run: str,
        context: object,
    ) -> wire.Actors_SettleResults_Fields:
        return {"found": await self._data(name).settle(_checked_cursor(id), retry=retry, run=run)}

    async def restart(
        self,
        *,
        name: str,
        id: str,  # noqa: A002 - the schema's name
        context: object,
    ) -> wire.Actors_RestartResults_Fields:
        return {"found": await self._data(name).settle(_checked_cursor(id), retry=True, is_fresh=True)}

    async def report(
        self, *, account: str, name: str, key: str, context: object
    ) -> wire.Actors_ReportResults_Fields:
        from wetware.durable_actors.core.records import checked_class_name

        if self._report is None:
            raise LocalError("only the capability of a login has reports")
        self._actors()  # checks the grant
        return {"json": await self._report(account, name and checked_class_name(name), _checked_cursor(key))}

    async def of(self, *, account: str, context: object) -> wire.Actors_OfResults_Fields:
        if self._of is None:
            raise LocalError("only the capability of a login can choose an account")
        self._of(account)  # checks the grant
        return {"actors": ActorsServer(partial(self._of, account))}

    def _data(self, name: str) -> ClassData:
        from wetware.durable_actors.core.records import checked_class_name

        return self._actors().data(checked_class_name(name))


class _CheckedTransport:
    """A `Transport` that checks the account's grant for each request."""

    def __init__(self, actors: Callable[[], AccountActors]) -> None:
        self._actors = actors

    async def send(self, next_attempt: Callable[[], Request]) -> Response:
        return await self._actors().send(next_attempt)

    def release(self, receipts: Sequence[str], size: int) -> None:
        with suppress(WetwareError):  # the call itself has succeeded
            self._actors().release(receipts, size)

    async def read_events(self, name: str, key: str, after: int, *, wait: bool) -> tuple[int, list[bytes]]:
        from wetware.base.guest_protocol.turns import checked_key
        from wetware.durable_actors.core.records import checked_class_name

        found = await self._actors().read_events(checked_class_name(name), checked_key(key), after, wait=wait)
        self._actors()  # the account may have been revoked while it waited
        return found


class ActorHostServer(wire.ActorHost_Server):
    """What another node can ask of this one, for an account. For `actors`, see `ActorsServer`."""

    __slots__ = ("_actors",)

    METHODS: ClassVar = {**wire.ActorHost_Server.METHODS, **PATIENT_METHODS}

    def __init__(self, actors: Callable[[], AccountActors]) -> None:
        self._actors = actors

    async def call(
        self, *, request: wire.Request, origin: wire.Origin, context: object
    ) -> wire.ActorHost_CallResults_Fields:
        from wetware.durable_actors.wire import read_origin, read_request, response_fields

        actors = self._actors()
        attempt = read_request(request, read_origin(origin, actors.records.account))
        return {"response": response_fields(await actors.call_here(attempt))}


def _checked_cursor(text: str) -> str:
    if len(text) > _MAX_CURSOR_LENGTH:
        raise LocalError(f"invalid key or id {text!r:.80}: use one that a listing has returned")
    return text
