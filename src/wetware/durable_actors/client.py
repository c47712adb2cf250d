"""`client.actors` and `node.actors`: an account's classes of durable actors.

    await client.actors.register(Cart)
    await client.actors[Cart]["user-7"].add("tea")

Tests: `tests/durable_actors/`.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, Unpack, cast

from wetware.base.guest_protocol.turns import OWN_CLASS_GRANT, SHOW_METHOD, checked_key
from wetware.cluster.net.dialer import UnreachableError
from wetware.durable_actors import ACTORS_CAPABILITY
from wetware.durable_actors.caller import Caller
from wetware.durable_actors.core.records import checked_class_name
from wetware.durable_actors.core.turn import DELETE_METHOD, MAX_TURN_SECONDS, Response, Status
from wetware.durable_actors.deployment import ClassSettings, Deployment, ServiceDeployer
from wetware.durable_actors.granted import ActorGrant, GrantedActor
from wetware.durable_actors.handle import DurableActor, call_method
from wetware.durable_actors.registered_classes import RegisteredClasses
from wetware.durable_actors.spent_receipts import SpentReceipts
from wetware.durable_actors.wire import read_response, request_fields
from wetware.errors import BrokenError, ClosedError, LocalError, RemoteError, WetwareError
from wetware.schema import actors_capnp as wire
from wetware.spawn.calls.call_errors import checked_errors
from wetware.spawn.calls.handles import Conventions
from wetware.spawn.options import Kind, Role, check_values, parse, with_role
from wetware.work.specs import ActorClassSpec

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
    from datetime import timedelta
    from typing import Protocol

    from wetware.base.typed_values.envelope import Typed
    from wetware.durable_actors.core.turn import Request
    from wetware.durable_actors.deployment import Deployer
    from wetware.work.access import Access
    from wetware.work.sessions import NodeSession, RequestSender

    FindLoop = Callable[[], asyncio.AbstractEventLoop | None]
    Settle = Callable[[wire.Actors, str], Awaitable[wire.Actors_SettleResults | wire.Actors_RestartResults]]

    class Requester(Protocol):
        """Sends an idempotent request to a node's `Actors`, and fails over if it can."""

        def __call__(self, ask: Callable[[wire.Actors], Awaitable[T]], /) -> Awaitable[T]: ...


__all__ = ["ActorClass", "ActorClassSpec", "Actors", "ClassInfo", "KeyInfo", "MessageInfo", "actors_through"]
__all__ += ["build_deployment"]

T = TypeVar("T")

_SHOWS_DETAILS: Final = 1
"""Any `Conventions.secret` makes a reply's traceback the cause of its exception. It is not sent."""


@dataclass(frozen=True, slots=True)
class ClassInfo:
    """A class that is registered, or whose data was kept when it was removed.

    Attributes:
        name: its name.
        is_registered: whether it has code.
        ready, replicas: the numbers of its ready and of its wanted replicas.
    """

    name: str
    is_registered: bool
    ready: int = 0
    replicas: int = 0


@dataclass(frozen=True, slots=True)
class KeyInfo:
    """A stored key, with the size of its state, and the number of events in its log."""

    key: str
    state_bytes: int
    events: int


@dataclass(frozen=True, slots=True)
class MessageInfo:
    """A message or an alarm that has not been committed.

    Attributes:
        id: identifies it for `retry` and `discard`.
        key, method: its receiver.
        sender: the class and the key that have sent it, as `CLASS/KEY`.
        name: the name that the sender has given to it, if any.
        due: its earliest start, in seconds since the epoch; 0 for at once.
        attempts, error: how often its method has failed, and the latest error.
        has_failed: whether it is no longer retried. Its successors then proceed.
        is_failing: whether it has failed five times or more, and is still retried. Its successors wait.
        arguments: its arguments as text; of large ones, only the start.
    """

    id: str
    key: str
    method: str
    sender: str
    name: str
    due: float
    attempts: int
    error: str
    has_failed: bool
    is_failing: bool = False
    arguments: str = ""


class _Connection:
    """The `Transport` of a client."""

    def __init__(self, requester: Requester, loop: FindLoop | None) -> None:
        self._requester = requester
        current = asyncio._get_running_loop()  # noqa: SLF001 - documented
        self._find_loop = loop or (lambda: current)
        self._spent = SpentReceipts(
            lambda batch: self.request(lambda actors: actors.release(receipts=" ".join(batch)))
        )

    def _other_loop(self) -> asyncio.AbstractEventLoop | None:
        loop = self._find_loop()
        is_other = loop is not None and loop is not asyncio.get_running_loop() and loop.is_running()
        return loop if is_other else None

    def release(self, receipts: Sequence[str], size: int) -> None:
        if (loop := self._other_loop()) is None:
            self._spent.add(receipts, size)
        else:
            loop.call_soon_threadsafe(self._spent.add, receipts, size)

    async def request(self, ask: Callable[[wire.Actors], Awaitable[T]]) -> T:
        """Send a request, on the client's event loop. A `Sandbox` calls its capabilities from another."""
        if (loop := self._other_loop()) is not None:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self.request(ask), loop))
        try:
            return await self._requester(ask)
        except RemoteError as error:
            if error.error_code == LocalError.error_code:  # such as for a class that is not registered
                raise LocalError(str(error)) from None
            raise

    async def send(self, next_attempt: Callable[[], Request]) -> Response:
        is_unanswered = False

        async def ask(actors: wire.Actors) -> Response:
            nonlocal is_unanswered
            try:
                return read_response((await actors.call(request=request_fields(next_attempt()))).response)
            except BrokenError, ClosedError, asyncio.CancelledError:
                is_unanswered = True
                raise

        try:
            return await self.request(ask)
        except UnreachableError as error:  # all nodes may be restarting, and the next attempt searches again
            return Response(Status.UNKNOWN, reason=str(error))
        except WetwareError as error:
            if is_unanswered and not isinstance(error, BrokenError):  # or it would pass for a refusal
                raise BrokenError(str(error)) from None
            raise

    async def read_events(self, name: str, key: str, after: int, *, wait: bool) -> tuple[int, list[bytes]]:
        async def ask(actors: wire.Actors) -> tuple[int, list[bytes]]:
            page = await actors.events(name=name, key=key, after=after, wait=wait)
            return page.first, [bytes(each) for each in page.values]

        return await self.request(ask)


class Actors:
    """An account's durable actors. `actors[Cart]`, or `actors["Cart"]`, is a class, and makes no request.

    Its requests run on the event loop that `loop` returns, by default the one on which it was created.
    """

    def __init__(
        self, requester: Requester, deployer: Callable[[], Deployer], loop: FindLoop | None = None
    ) -> None:
        self._connection = _Connection(requester, loop)
        self._caller = Caller(self._connection)
        self._deployer = deployer
        self._registered = RegisteredClasses()

    def __getitem__(self, kind: type | str) -> ActorClass:
        return self.get(kind)

    __iter__ = None  # or Python would iterate by calling `__getitem__`

    def get(
        self, kind: type | str, *, typed: Typed = None, errors: Collection[type[Exception]] = ()
    ) -> ActorClass:
        """Return a class, which need not be registered yet.

        Args:
            kind: the class, or the name under which it is registered.
            typed: the classes of the records and enums in results and events.
            errors: the exception classes that keep their class and fields, if `register` has listed them.
        """
        check_values({"typed": typed})
        name = checked_class_name(self._registered.name_of(kind) if isinstance(kind, type) else kind)
        conventions = Conventions(typed=typed, errors=checked_errors(errors), secret=_SHOWS_DETAILS)
        return ActorClass(name, self._connection, self._caller, self._deployer, conventions)

    async def register(
        self,
        kind: type,
        *,
        name: str | None = None,
        replicas: int | None = None,
        where: Sequence[str] = (),
        turn_timeout: float | str | timedelta = MAX_TURN_SECONDS,
        errors: Collection[type[Exception]] = (),
        **spec: Unpack[ActorClassSpec],
    ) -> ActorClass:
        """Deploy or update a class, and wait until its calls run this code. Its keys keep their states.

        Repeating the same call restarts nothing. Outside a cluster, the code runs until the node stops, so
        register it at each start.

        Args:
            kind: the class. Its source is sent as for an actor. Its constructor takes no arguments.
            name: the name under which its keys are stored; by default that of the class. It is needed to
                replace a class of another module that this client has registered.
            replicas: how many replicas share its keys; by default the current number, or 1.
            where: the conditions that a node must meet to run a replica, such as "gpu=yes".
            turn_timeout: the time after which a call fails and its process is killed; at most five minutes.
            errors: the exception classes whose class and fields reach a caller that lists them too.
            **spec: the packages, rights and limits of its processes: see `ActorClassSpec`.

        Raises:
            LocalError: the class cannot be sent or stored, or an argument is invalid; the message says why.
            RemoteError: the class cannot start. An update is then rolled back.
        """
        deployment = await build_deployment(
            kind,
            name=name,
            replicas=replicas,
            where=where,
            turn_timeout=turn_timeout,
            errors=errors,
            **spec,
        )
        with self._registered.adding(kind, name):
            await self._deploy(deployment)
        return self.get(deployment.name, errors=errors)

    async def _deploy(self, deployment: Deployment) -> None:
        await self._deployer().deploy(deployment, partial(self._create, deployment.name))

    async def _create(self, name: str) -> None:
        await self._connection.request(lambda actors: actors.create(name=name))

    async def classes(self) -> list[ClassInfo]:
        """Return the account's classes, in the order of their names."""
        registered = await self._deployer().replicas()
        stored = (await self._connection.request(lambda actors: actors.names())).names
        return [
            ClassInfo(name, name in registered, *registered.get(name, ()))
            for name in sorted({*stored, *registered})
        ]


class ActorClass:
    """A class of durable actors. `carts["user-7"]` is the handle for a key, and makes no request.

    Granting a class lets a program call all its keys, but none of the methods below.

    Attributes:
        name: the name under which its keys are stored.
    """

    _handle_kind = "object"

    def __init__(
        self,
        name: str,
        connection: _Connection,
        caller: Caller,
        deployer: Callable[[], Deployer],
        conventions: Conventions,
    ) -> None:
        self.name = name
        self._connection = connection
        self._caller = caller
        self._deployer = deployer
        self._conventions = conventions

    def __getitem__(self, key: str) -> DurableActor:
        return DurableActor(self._caller, self.name, checked_key(key), self._conventions)

    __iter__ = None  # or Python would iterate by calling `__getitem__`

    @property
    def capability(self) -> GrantedActor:
        """What a program gets when this class is granted to it."""
        return GrantedActor(self._caller, ActorGrant(self.name))

    async def keys(self) -> AsyncIterator[KeyInfo]:
        """Yield the stored keys in order. The first successful call that may write stores a key."""
        after = ""
        while True:
            page = await self._connection.request(lambda actors: actors.keys(name=self.name, after=after))
            for each in page.keys:
                yield KeyInfo(each.key, each.state_bytes, each.events)
            if not (after := page.next):
                return

    async def show(self, key: str) -> dict[str, str]:
        """Return the `repr` of a key's attributes and first rows. A process of the class decodes them.

        Raises `LookupError` if the key is not stored.
        """
        shown = await call_method(self[key], SHOW_METHOD)
        if not isinstance(shown, dict) or not all(
            isinstance(each, str) for each in (*shown, *shown.values())
        ):
            raise RemoteError(f"the process of {self.name} has sent a malformed reply")
        return cast("dict[str, str]", shown)

    async def delete(self, key: str) -> bool:
        """Delete a key, as `keyed.delete` does, after its earlier calls. Return whether it was stored."""
        return bool(await call_method(self[key], DELETE_METHOD))

    async def messages(self, *, failed: bool = False) -> AsyncIterator[MessageInfo]:
        """Yield the messages and alarms to this class; with `failed`, only the failed and failing ones."""
        after = ""
        while True:
            page = await self._connection.request(lambda actors: actors.messages(name=self.name, after=after))
            for each in page.messages:
                if each.has_failed or each.is_failing or not failed:
                    yield MessageInfo(
                        id=each.id,
                        key=each.key,
                        method=each.method,
                        sender=each.sender,
                        name=each.label,
                        due=each.due,
                        attempts=each.attempts,
                        error=each.error,
                        has_failed=each.has_failed,
                        is_failing=each.is_failing,
                        arguments=each.arguments,
                    )
            if not (after := page.next):
                return

    async def retry(self, *ids: str, fresh: bool = False) -> int:
        """Retry failed or failing messages at once, by default all of them. Return how many there were.

        With `fresh`, the calls that a message awaits get new ids, so they take effect again.
        """
        wanted = ids or [each.id async for each in self.messages(failed=True)]
        if fresh:
            return await self._settle(wanted, lambda actors, each: actors.restart(name=self.name, id=each))
        return await self._settle(
            wanted, lambda actors, each: actors.settle(name=self.name, id=each, retry=True)
        )

    async def discard(self, *ids: str) -> int:
        """Delete these messages if their methods have failed, and return how many there were."""
        return await self._settle(ids, lambda actors, each: actors.settle(name=self.name, id=each))

    async def _settle(self, ids: Collection[str], send: Settle) -> int:
        count = 0
        for each in ids:
            settled = await self._connection.request(lambda actors: send(actors, each))  # noqa: B023 - not kept
            count += settled.found
        return count

    async def remove(self, *, purge: bool = False) -> None:
        """Stop the class. Its keys and messages stay for a later `register`, unless `purge` deletes them.

        Raises `LocalError` if there is nothing to remove.
        """
        if not await self._remove(purge=purge):
            raise LocalError(f"the class {self.name!r} is not registered: `ww actor ls` lists the classes")

    async def _remove(self, *, purge: bool) -> bool:
        was_registered = await self._deployer().remove(self.name)
        if not purge or not (was_registered or await self._has_data()):
            return was_registered
        await self._connection.request(lambda actors: actors.purge(name=self.name))
        return True

    async def _has_data(self) -> bool:
        if self.name in (await self._connection.request(lambda actors: actors.names())).names:
            return True
        try:  # a class can get messages without ever having been registered
            return await anext(self.messages(), None) is not None
        except LocalError:
            return False

    def __repr__(self) -> str:
        return f"<class of durable actors {self.name}>"


async def build_deployment(
    kind: type,
    *,
    name: str | None = None,
    replicas: int | None = None,
    where: Sequence[str] = (),
    turn_timeout: float | str | timedelta = MAX_TURN_SECONDS,
    errors: Collection[type[Exception]] = (),
    **spec: Unpack[ActorClassSpec],
) -> Deployment:
    """Check the arguments of `Actors.register`, and build the class's program. This makes no request."""
    from wetware.durable_actors.program import build_program, check_durable, read_only_methods

    options = parse(Kind.DURABLE_ACTOR, spec, "register", build_deployment.__kwdefaults__ or ())
    methods = read_only_methods(check_durable(kind))
    name = checked_class_name(kind.__name__ if name is None else name)
    if replicas is not None and (type(replicas) is not int or replicas < 1):
        raise LocalError(f"invalid number of replicas {replicas!r:.60}: use an integer from 1")
    settings = ClassSettings.read({"read_only": methods, "turn_timeout": turn_timeout})
    capabilities = options.capabilities or {}
    if OWN_CLASS_GRANT in capabilities:
        raise LocalError(f"the capability name {OWN_CLASS_GRANT!r} is reserved: choose another")
    program = await build_program(kind, checked_errors(errors), options, [*capabilities])
    return Deployment(name, program, settings, replicas, where, options.without(with_role(Role.IN_PROGRAM)))


def actors_through(client: RequestSender, access: Access, loop: FindLoop | None = None) -> Actors:
    """Return the actors of the account that a client has logged in as. For `loop`, see `Actors`."""

    def capability_of(node: NodeSession) -> wire.Actors:
        if all(extra.name != ACTORS_CAPABILITY for extra in node.session.extra):
            raise LocalError(
                f"the node {node.session.local.peer} has no durable actors for this account: that needs "
                "the grant 'tenant', or 'jobs' without a leash"
            )
        return node.capability(ACTORS_CAPABILITY, wire.Actors)

    def request(ask: Callable[[wire.Actors], Awaitable[T]]) -> Awaitable[T]:
        return client.repeat(lambda node: ask(capability_of(node)))

    return Actors(request, partial(ServiceDeployer, access), loop)
