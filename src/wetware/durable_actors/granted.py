"""One key, or one class, as a capability for a program.

Invariants:

1. The holder reaches only the granted key, or the keys of the granted class, and only public methods.
2. It cannot choose a call's id, so it cannot read the reply of another call.
3. It gets no traceback, and only the error messages that any caller of an exported object gets.
4. The events that its streams have fetched, and that it has not read yet, are charged to it.

Tests: `tests/durable_actors/test_durable_grants.py`.
"""

from __future__ import annotations

import json
import math
import re
import time
from contextlib import aclosing, suppress
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple, cast

from wetware.base.guest_protocol.turns import EVENTS_METHOD, checked_key
from wetware.base.steps import in_steps
from wetware.base.typed_values.envelope import opened
from wetware.base.values.plain_steps import decoding
from wetware.capnp.rpc.patient import PATIENT_METHODS
from wetware.durable_actors.caller import OUTAGE_SECONDS, new_call_id
from wetware.durable_actors.core.records import checked_class_name
from wetware.durable_actors.core.turn import Origin, Request
from wetware.durable_actors.wire import check_method
from wetware.errors import LocalError
from wetware.process.description import ProcessGrant
from wetware.schema.host_object_capnp import HostObject_Server
from wetware.spawn.calls.decoded_arguments import DecodedArguments
from wetware.spawn.calls.error_replies import error_reply
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.open_streams import OpenStreams

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

    from wetware.capnp.wire.message_reader import Sender
    from wetware.durable_actors.caller import Caller
    from wetware.durable_actors.node.attempt import Attempt
    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields as ReplyFields
    from wetware.spawn.calls.object_server import ExportedObject
    from wetware.work.node.call_numbers import CallNumbers

__all__ = ["ActorGrant", "DurableCalls", "GrantedActor", "checked_cursor"]

MAX_OPEN_STREAMS: Final = 256
"""Of events, for one capability."""
_FIRST_ARGUMENT: Final = re.compile(rb'\s{0,8}\[\s{0,8}\[\s{0,8}("(?:[^"\\]|\\.){0,2048}")')


class ActorGrant(NamedTuple):
    """What a capability reaches.

    Attributes:
        name: the class.
        key: the key; empty for all keys of the class.
        only: the methods that can be called; None for all.
        until: when it expires, in seconds since the epoch.
    """

    name: str
    key: str = ""
    only: frozenset[str] | None = None
    until: float = math.inf

    @classmethod
    def read(cls, stored: Mapping[str, object]) -> ActorGrant:
        """Return a grant of stored work (`work/grant_spec.py`). Raises `LocalError`."""
        key = stored.get("key")
        only = stored.get("only")
        until = stored.get("until", math.inf)
        has_methods = isinstance(only, list) and all(isinstance(each, str) for each in only)
        is_known = stored.keys() <= {"kind", "name", "key", "only", "until"}
        if not (is_known and (only is None or has_methods) and isinstance(until, float)):
            raise LocalError(f"this version of wetware does not know the capability {str(stored)[:100]}")
        methods = frozenset(cast("list[str]", only)) if has_methods else None
        return cls(
            checked_class_name(stored.get("name")), "" if key is None else checked_key(key), methods, until
        )

    def refusal(self, method: str) -> Exception | None:
        """Return the error for a call of this method now; None if it is allowed."""
        if not time.time() < self.until:
            return PermissionError("the capability has expired")
        if self.only is not None and method not in self.only:
            return PermissionError(f"{method:.80} was not granted; granted: {', '.join(sorted(self.only))}")
        if method.startswith("_"):
            return AttributeError(f"there is no method {method[:80]!r}")
        return None


class DurableCalls(NamedTuple):
    """Makes the calls of a job, a function or a turn take effect once, however often that caller runs.

    Attributes:
        numbers: gives each call the id that it has in every run.
        origin: returns the calls' origin and stamp. It raises `LocalError` if the caller is not running.
        attempt: returns the caller's current run; None for a function, whose journal follows its calls.
    """

    numbers: CallNumbers
    origin: Callable[[], tuple[Origin, int]]
    attempt: Callable[[], Attempt] | None = None


def checked_cursor(after: object) -> int | None:
    """Return the argument `after` of `events`. Raises `ValueError`."""
    if after is not None and (type(after) is not int or not 0 <= after < 1 << 63):
        raise ValueError(f"invalid after {after!r:.60}: use the number of the last event that was read")
    return after


class GrantedActor(HostObject_Server):
    """Serves a grant. For a class, the first argument of each call is the key (`spawn/calls/keyed_view.py`).

    Args:
        caller: makes the calls.
        grant: what they may reach.
        durable: for a holder that may run again; otherwise, each of its calls is a new one.
        outage_seconds: see `Caller.call`.

    Attributes:
        account: the class's account, which sees the key in descriptions. If empty, only operators do.
    """

    __slots__ = ("_caller", "_durable", "_outage_seconds", "_streams", "account", "grant")

    METHODS: ClassVar = {**HostObject_Server.METHODS, **PATIENT_METHODS}

    def __init__(
        self,
        caller: Caller,
        grant: ActorGrant,
        durable: DurableCalls | None = None,
        outage_seconds: float = OUTAGE_SECONDS,
    ) -> None:
        self.grant = grant
        self.account = ""
        self._caller = caller
        self._durable = durable
        self._outage_seconds = outage_seconds
        self._streams: OpenStreams | None = None

    def _stored_grant(self) -> dict[str, object]:
        """Describe it for `work/grant_spec.py`."""
        stored: dict[str, object] = {"kind": "actor", "name": self.grant.name}
        return {**stored, "key": self.grant.key} if self.grant.key else stored

    def _describe_grant(self) -> tuple[ProcessGrant, object]:
        """See `DescribedGrant` in `host/process_grants.py`."""
        name, key, only, until = self.grant
        rules = [] if only is None else [f"only {', '.join(sorted(only)) or 'nothing'}"]
        rules += [] if math.isinf(until) else [f"expires in {max(until - time.time(), 0):.0f} s"]
        access = "one key" if key else "all keys"
        scope = f"{name}/{key}" if key else name
        return ProcessGrant("durable actor", access=access, scope=(scope,), leash=tuple(rules)), self.account

    async def call(
        self,
        *,
        method: str,
        arguments: bytes | memoryview,
        number: str = "",
        handles: Sequence[object] = (),
        context: object,
        **_unused: object,
    ) -> ReplyFields:
        if (refusal := self.grant.refusal(method)) is not None:
            return _error_fields(refusal)
        if handles:
            return _error_fields(TypeError("a durable actor cannot take a handle: pass data, such as a key"))
        if method == EVENTS_METHOD:
            if self._durable is not None and self._durable.attempt is not None:
                with suppress(LocalError, ValueError):  # the stream reports an invalid key
                    self._durable.attempt().retry.on_read(
                        self.grant.name, self.grant.key or _key_in(arguments)
                    )
            self._streams = self._streams or OpenStreams(MAX_OPEN_STREAMS)
            events = _exported_events(self._caller, self.grant, getattr(context, "sender", None))
            events.stream_limits = (self._streams,)
            reply = await events.call(method=method, arguments=arguments, number="", context=context)
            return cast("ReplyFields", reply)
        try:
            check_method(method, arguments)
            key = self.grant.key or _key_in(arguments)
        except (LocalError, ValueError) as error:
            return _error_fields(TypeError(str(error)))
        request = Request(self.grant.name, key, method, bytes(arguments), "", has_key=not self.grant.key)
        if self._durable is None:
            return await self._send(request._replace(id=new_call_id(), stamp=self._caller.stamp()))
        origin, stamp = self._durable.origin()
        request = request._replace(origin=origin, stamp=stamp)
        attempt = self._durable.attempt and self._durable.attempt()

        def send(call_id: str) -> Awaitable[ReplyFields]:
            return self._send(request._replace(id=call_id), attempt)

        if attempt is not None and (call_id := attempt.retry.take_withheld_id(request)) is not None:
            return await send(call_id)
        return await self._durable.numbers.call(method, request.arguments, number, send)

    async def _send(self, request: Request, attempt: Attempt | None = None) -> ReplyFields:
        if attempt is None:
            reply = await self._caller.call(request, self._outage_seconds)
        else:
            reply = await attempt.call(request, self._outage_seconds)
        return {"result": reply.result, "raised": reply.raised, "message": reply.message}


def _error_fields(error: Exception) -> ReplyFields:
    return cast("ReplyFields", error_reply(error))


def _key_in(arguments: bytes | memoryview) -> str:
    """Return the first argument of an encoded call, without decoding the others."""
    if (found := _FIRST_ARGUMENT.match(arguments)) is None:
        raise LocalError(
            "this capability is a class of durable actors: choose a key, as in `carts[KEY].add()`"
        )
    return checked_key(json.loads(found[1]))


def _exported_events(caller: Caller, grant: ActorGrant, sender: Sender | None) -> ExportedObject:
    holding = partial(DecodedArguments().holding, sender=sender)

    async def values(key: str, after: int | None, *, follow: bool) -> AsyncIterator[object]:
        try:
            key = checked_key(key)
            async with aclosing(caller.events(grant.name, key, after, follow=follow, holding=holding)) as log:
                async for number, content in log:
                    if (refusal := grant.refusal(EVENTS_METHOD)) is not None:  # it may have expired since
                        raise refusal
                    # Its value is passed on without being built.
                    yield number, opened(await in_steps(decoding(content), len(content), None, caller))
                    del content  # the charge for its page may end before the next event
        except LocalError as error:  # any other class would hide the message
            raise LookupError(str(error)) from None

    class OfKey:
        def events(self, after: int | None = None, *, follow: bool = True) -> AsyncIterator[object]:
            return values(grant.key, checked_cursor(after), follow=follow)

    class OfClass:
        def events(self, key: str, after: int | None = None, *, follow: bool = True) -> AsyncIterator[object]:
            return values(key, checked_cursor(after), follow=follow)

    return exported(OfKey() if grant.key else OfClass())
