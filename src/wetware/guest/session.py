"""The beginning of a Python guest: its session, the processes that it spawns, and what it gives to its host.

    async with connect() as host:
        child = await host.spawn(args=["worker"], capabilities={"ledger": Ledger()})
        worker = await child.capability(Worker)

Rules that hold here:

1. A guest has one connection to its host; everything that it holds comes through it. The first `connect`, or
   the first call of something `granted`, makes it, and it lasts as long as the process.
2. What the session does not name was not granted, and is null: asking for it by name raises
   `NotGrantedError`, calling it raises `LocalError`.
3. A child receives exactly what its parent names: nothing is handed down by itself.
4. What the program gives to its host, it gives until the last block of `connect` is left.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import TYPE_CHECKING, Any, Final, TypeVar, Unpack, cast, overload

from wetware.capnp.pending import undone_if_cancelled
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Connection, Vat
from wetware.errors import LocalError, WetwareError
from wetware.guest.host_objects import GrantedObject, ObjectClient, found
from wetware.guest.link import GuestLink
from wetware.guest.loop import GuestLoop
from wetware.guest.process import Process
from wetware.kv.client import Store as KeyValueStore
from wetware.schema.core_capnp import Executor, ProcessInit, Session, Terminal, Volume
from wetware.schema.process_capnp import Events
from wetware.services.blobs.client import Blobs
from wetware.services.capstore.store import Store
from wetware.spawn.arguments import check_arguments
from wetware.spawn.spec import VOLUME, SpawnSpec
from wetware.spawn.wire import new_request

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

__all__ = ["ChildSpec", "Host", "NotGrantedError", "connect", "granted"]

C = TypeVar("C", bound="Client")
SECONDS: Final = 15.0
"""The time that the host has to answer the login."""
Handler = Callable[[], Awaitable[None] | None]


class ChildSpec(SpawnSpec, total=False):
    """The arguments that `Host.spawn` takes besides `SpawnSpec`; outputs are this process's own by default.

    Attributes:
        cid: the name of a program that the host keeps, in place of its bytes.
        link: whether the end of either ends the other, from before its first instruction.
    """

    cid: bytes | None
    link: bool


class NotGrantedError(LocalError):
    """This program was not given what it asks for; who spawned it decides that."""


class Host:
    """A guest's host.

    Attributes:
        session: what the guest was granted.
        connection: the connection itself.
        process: this process.
    """

    def __init__(self, connection: Connection, session: Session) -> None:
        self.connection = connection
        self.session = session
        self._init = connection.bootstrap(ProcessInit)
        self.process = Process(self._init.process().process)
        self._program = b""
        self._blocks = 0
        self._gives = False

    # --- what was granted ---
    @property
    def executor(self) -> Executor:
        """The executor. Raises `NotGrantedError` where it was not granted."""
        executor = self.session.exec
        if not executor:
            raise NotGrantedError("no executor was granted; whoever spawns this program has to grant one")
        return executor

    @property
    def cap_store(self) -> Store:
        """The capability store. Raises `NotGrantedError` where it was not granted."""
        if not self.session.cap_store:
            raise NotGrantedError(
                "no capability store was granted; whoever spawns this program has to hand it on"
            )
        return Store(self.session.cap_store)

    @property
    def blobs(self) -> Blobs:
        """The blobs of the node. Raises `NotGrantedError` where they were not granted."""
        return Blobs(self.capability("blobs"))

    @property
    def store(self) -> KeyValueStore:
        """The keys and values of the cluster. Raises `NotGrantedError` where they were not granted."""
        return KeyValueStore(self.capability("store"))

    @overload
    def capability(self, name: str) -> ObjectClient: ...
    @overload
    def capability(self, name: str, kind: type[C]) -> C: ...
    def capability(self, name: str, kind: type[C] | None = None) -> Client | C:
        """A capability of the session by its name.

        Args:
            name: as its spawner wrote it.
            kind: the generated class of its interface; without it, a function or an object of Python, to be
                called as such.

        Raises:
            NotGrantedError: nothing of that name was granted.
        """
        for extra in self.session.extra:
            if extra.name == name:
                return extra.client._as(ObjectClient if kind is None else kind)  # noqa: SLF001 - its way to cast
        granted = ", ".join(extra.name for extra in self.session.extra) or "none"
        raise NotGrantedError(f"no capability {name!r} was granted; granted by name: {granted}")

    # --- processes ---
    async def spawn(
        self,
        program: bytes | None = None,
        **spec: Unpack[ChildSpec],
    ) -> Process:
        """Start a child. It has nothing but what is given here.

        Args:
            program: a module, component or archive; without it and a `cid`, this very program.
            **spec: what the child is given: see `ChildSpec`.

        Raises:
            NotGrantedError: no executor was granted to this program.
            CallError: it cannot be run; nothing was started.
            CancelledError: this task was cancelled; the child ends, if it was started.
        """
        check_arguments(spec, ChildSpec)
        if capabilities := spec.get("capabilities"):
            spec["capabilities"] = {name: await found(held) for name, held in capabilities.items()}
        request = new_request(spec, self, output="inherit", inherits=True)
        if program is not None:
            request.program.bytecode = program
        else:
            request.program.cid = spec.get("cid") or await self._own_program()
        spawned = self.executor.spawn(request=request)
        return Process((await undone_if_cancelled(spawned, spawned.process.kill)).process)

    def volume(self, name: str) -> Volume:
        """A granted volume: clients name them with a prefix, whoever spawned this program as he liked."""
        granted = [extra.name for extra in self.session.extra]
        return self.capability(VOLUME + name if VOLUME + name in granted else name, Volume)

    async def _own_program(self) -> bytes:
        self._program = self._program or bytes((await self.process.info()).cid)
        return self._program

    # --- what this program gives ---
    async def provide(self, capability: Client | Server | None) -> None:
        """Offer a capability to whoever holds this process (`Process.capability`); None takes it back."""
        self._gives = True
        await self._init.provide(capability=capability)

    async def handle_events(self, *, pause: Handler, resume: Handler) -> None:
        """Be told of pause and resume, instead of being suspended between two instructions.

        Each may be a plain function or a coroutine function. A program whose `pause` has not returned within
        a second, since it is busy or waits, is suspended all the same.
        """
        self._gives = True
        await self._init.events(handler=_Events(pause, resume))

    @contextlib.asynccontextmanager
    async def _block(self) -> AsyncIterator[Host]:
        """A block of `connect`; the last one takes back what the program gives."""
        self._blocks += 1
        try:
            yield self
        finally:
            self._blocks -= 1
            if self._gives and not self._blocks:
                self._gives = False
                with contextlib.suppress(WetwareError):  # the host has closed the connection
                    await self._init.provide(capability=None)
                    await self._init.events(handler=None)
            await cast("GuestLink", self.connection.link).taken()


class _Events(Events.Server):
    __slots__ = ("_pause", "_resume")

    def __init__(self, pause: Handler, resume: Handler) -> None:
        self._pause = pause
        self._resume = resume

    async def pause(self, *, context: Any) -> None:  # noqa: ARG002 - the schema's
        await _call(self._pause)

    async def resume(self, *, context: Any) -> None:  # noqa: ARG002 - the schema's
        await _call(self._resume)


async def _call(handler: Handler) -> None:
    answer = handler()
    if answer is not None:
        await answer


_connection: Final[list[Connection]] = []
_host: Final[list[Host]] = []
"""The connection of this process, and the host behind it, once there are any."""


@contextlib.asynccontextmanager
async def connect(*, seconds: float = SECONDS) -> AsyncIterator[Host]:
    """Connect with the host and log in; blocks inside and after each other share the connection.

    Raises:
        LocalError: the program uses the stream to its host otherwise (`guest/channel.py`), or is connected in
            an event loop that is still open.
        BrokenError: nobody answers, or the process was spawned without a channel.
        TimeoutError: no answer for that long.
    """
    async with (await _log_in(seconds))._block() as host:  # noqa: SLF001 - of this file
        yield host


def granted(name: str) -> GrantedObject:
    """A function or an object that this program was handed, by its name.

    The first call connects with the host. It raises `NotGrantedError` where nothing of that name was granted,
    and the errors of `connect`. As in `await granted("shop").email("ada@site.test")`.

    Args:
        name: as its spawner wrote it.
    """
    return GrantedObject(name, _find)


def uses_host() -> bool:
    """Tell whether a block of `connect` is open."""
    return any(host._blocks for host in _host)  # noqa: SLF001 - of this file


def forget_host(why: str) -> None:
    """End the connection, in a process that goes on with the memory of another one: its host is new."""
    for connection in _connection:
        cast("GuestLink", connection.link).lose(why)
    _connection.clear()
    _host.clear()


async def _find(name: str) -> ObjectClient:
    return (await _log_in(SECONDS)).capability(name)


async def _log_in(seconds: float) -> Host:
    loop = cast("GuestLoop", asyncio.get_running_loop())
    if not _connection:
        # the host lives in the same memory: there is no need to ask whether it is there
        vat = Vat(options=Options(keep_alive=0))
        _connection.append(vat.over(lambda *how: GuestLink(loop, *how)))
    connection = _connection[0]
    if connection.link.runner.loop is not loop:
        raise LocalError("this program is connected in another event loop, which is open: close that first")
    if not _host:
        async with asyncio.timeout(seconds):
            results = await connection.bootstrap(Terminal).login(account=None)
        if not _host:  # else another task was quicker
            _host.append(Host(connection, results.session))
    return _host[0]
