"""The entry point of the guest SDK: a guest's session, its child processes, and the capability it offers.

    async with connect() as host:
        child = await host.spawn(args=["worker"], capabilities={"ledger": Ledger()})
        worker = await child.capability(Worker)

Invariants:

1. A guest has one connection to its host, and obtains all its capabilities through it. The first `connect`,
   or the first call of a `granted` object, opens it for the lifetime of the process. Such a call needs no
   login.
2. A capability that was not granted is null: looking it up by name raises `NotGrantedError`, and calling it
   raises `LocalError`.
3. A child receives only what its parent explicitly grants: nothing is inherited.
4. The capability and event handlers that the program offers are withdrawn when the last `connect` block
   exits.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar, TypeVarTuple, Unpack, cast, overload

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.base.guest_protocol.snippet_request import PLAIN_VARIABLE
from wetware.base.typed_values.calls import IS_PLAIN_PROGRAM
from wetware.capnp.pending import await_or_undo
from wetware.capnp.rpc.vat import Connection
from wetware.capnp.values import KeptStruct
from wetware.errors import LocalError, WetwareError
from wetware.guest.host import IN_SUBPROCESS, IN_SUBPROCESS_MESSAGE
from wetware.guest.host_objects import GrantedObject, resolve_granted_object
from wetware.guest.link import CONNECTIONS, GuestLink, link_on
from wetware.guest.loop import GuestLoop
from wetware.guest.process import Process
from wetware.guest.relay import is_relayed
from wetware.kv.client import Store as KeyValueStore
from wetware.schema.core_capnp import Executor, ProcessInit, Session, Terminal, Volume
from wetware.schema.process_capnp import Events
from wetware.services.blobs.client import Blobs
from wetware.services.capstore.store import Store
from wetware.services.channels import channel as _channel  # noqa: F401 - so that calls can bring channels
from wetware.spawn.calls.exports import Proxy
from wetware.spawn.node_support import VOLUME_PREFIX
from wetware.spawn.option_checks import refuse_callable
from wetware.spawn.options import Kind, changed, parse
from wetware.spawn.output_copy import copy_inherited_output, finish_copying
from wetware.spawn.spec import ChildActorSpec, ChildSpec
from wetware.spawn.tree_status import REPORT_SENDERS, TreeStatus
from wetware.spawn.wire import new_spawn_request, offered_capability

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.guest.cluster import GuestCluster
    from wetware.spawn.actors import Actor

__all__ = ["ChildSpec", "Host", "NotGrantedError", "connect", "granted"]

C = TypeVar("C", bound="Client")
_Arguments = TypeVarTuple("_Arguments")
LOGIN_TIMEOUT_SECONDS: Final = 15.0
"""How long the host may take to respond to the login."""
Handler = Callable[[], Awaitable[None] | None]
ChildProgram = bytes | str | os.PathLike[str] | None


class NotGrantedError(LocalError):
    """The program requested a capability that its spawner did not grant."""


class Host:
    """A guest's view of its host.

    Attributes:
        session: The capabilities that the guest was granted.
        connection: The RPC connection.
        process: The guest's own process.
    """

    session: KeptStruct[Session] = KeptStruct()

    def __init__(self, connection: Connection, session: Session) -> None:
        self.connection = connection
        self.session = session
        self._init = connection.bootstrap(ProcessInit)
        self.process = Process(self._init.process().process)
        self._program = b""
        self._blocks = 0
        self._offers = False

    # --- granted capabilities ---
    @property
    def executor(self) -> Executor:
        """The executor. Raises `NotGrantedError` if it was not granted."""
        executor = self.session.exec
        if not executor:
            raise NotGrantedError("no executor was granted; the spawner of this program must grant one")
        return executor

    @cached_property
    def cluster(self) -> GuestCluster:
        """The nodes. Raises `NotGrantedError` without `executor="cluster"`, or outside a cluster."""
        from wetware.guest.cluster import GuestCluster

        if not self.session.view:
            raise NotGrantedError(
                'this program cannot use other nodes: start it in a cluster, with executor="cluster" '
                "(--grant cluster)"
            )
        return GuestCluster(self.session.view, self._spawn_on)

    @property
    def cap_store(self) -> Store:
        """The capability store. Raises `NotGrantedError` if it was not granted."""
        if not self.session.cap_store:
            raise NotGrantedError(
                "no capability store was granted; the spawner of this program must grant one"
            )
        return Store(self.session.cap_store)

    @property
    def blobs(self) -> Blobs:
        """The node's blob store. Raises `NotGrantedError` if it was not granted."""
        return Blobs(self.capability("blobs"))

    @property
    def store(self) -> KeyValueStore:
        """The cluster's key-value store. Raises `NotGrantedError` if it was not granted."""
        return KeyValueStore(self.capability("store"))

    @overload
    def capability(self, name: str) -> Proxy: ...
    @overload
    def capability(self, name: str, kind: type[C]) -> C: ...
    def capability(self, name: str, kind: type[C] | None = None) -> Client | C:
        """Return a granted capability by name.

        Args:
            name: The name under which it was granted.
            kind: The generated class of its interface. Without it, the capability is treated as a Python
                function or object.

        Raises:
            NotGrantedError: Nothing was granted under that name.
        """
        for extra in self.session.extra:
            if extra.name == name:
                return extra.client._as(Proxy if kind is None else kind)  # noqa: SLF001 - its way to cast
        granted = ", ".join(extra.name for extra in self.session.extra) or "none"
        raise NotGrantedError(f"no capability {name!r} was granted; granted by name: {granted}")

    # --- processes ---
    async def spawn(
        self,
        program: ChildProgram = None,
        *,
        node: str | None = None,
        where: Sequence[str] | None = None,
        **spec: Unpack[ChildSpec],
    ) -> Process:
        """Start a child process, which gets only what is granted here.

        Args:
            program: A module, component or archive, or the path of one. Without it or a `cid`, the child runs
                this same program.
            node: The node to run on: its `name` metadata, host name or peer id. By default, this node.
            where: Conditions such as `gpu=yes`. The child runs on the least loaded reachable node that meets
                them; `[]` allows every node. A child on another node inherits the output only on request.
            **spec: The child's arguments, grants and limits; see `ChildSpec`.

        Raises:
            NotGrantedError: This program was not granted an executor, or lacks `executor="cluster"`.
            NoNodeError: No node has that name, or meets the conditions.
            CallError: The program cannot be run; nothing was started.
            CancelledError: This task was cancelled. The child is killed if it had started.
        """
        if node is None and where is None:
            return await self._spawn_on("", program, spec)
        from wetware.pool.core.placement import named
        from wetware.pool.failover import FailoverSpawner

        if node is None:
            return await FailoverSpawner(self.cluster, program, where=where or (), **spec)()
        if where is not None:
            raise LocalError("a spawn has both `node` and `where`: pass only one of them")
        return await self._spawn_on(named(await self.cluster.nodes(), node).peer, program, spec)

    async def actor(
        self,
        kind: Callable[[*_Arguments], object],
        /,
        *arguments: *_Arguments,
        node: str | None = None,
        where: Sequence[str] | None = None,
        **spec: Unpack[ChildActorSpec],
    ) -> Actor[Process]:
        """Start a class as a child process, and return a proxy for its object, like `Node.actor`.

        `node` and `where` are as for `spawn`. By default, the actor inherits this program's output.
        """
        from wetware.spawn.actors import start_actor

        spawn = partial(self.spawn, node=node, where=where, stdout="inherit", stderr="inherit")
        return await start_actor(spawn, kind, arguments, spec, Kind.GUEST_SPAWN)

    async def _spawn_on(self, peer: str, program: ChildProgram, spec: ChildSpec) -> Process:
        options = parse(Kind.GUEST_SPAWN, spec, "spawn")
        refuse_callable(program)
        if isinstance(program, str | os.PathLike):
            options = options if "name" in options.given else changed(options, name=Path(program).name)
            program = Path(program).read_bytes()  # noqa: ASYNC240 - a guest's threads do not run in parallel
        if options.capabilities:
            held = {name: await resolve_granted_object(each) for name, each in options.capabilities.items()}
            options = changed(options, capabilities=held)
        if IS_PLAIN_PROGRAM[0] and (
            program[:2] == b"PK" if program else not options.cid
        ):  # its own Python code
            options = changed(options, env={**(options.env or {}), PLAIN_VARIABLE: "1"})
        request = new_spawn_request(options, self, output="null" if peer else "inherit", inherits=not peer)
        if peer:
            request.node = peer
        if program is not None:
            request.program.bytecode = program
        else:
            request.program.cid = options.cid or await self._own_program_cid()
        spawned = self.executor.spawn(request=request)
        results = await await_or_undo(spawned, spawned.process.kill)
        child = Process(results.process)
        child.pid, child.peer = results.started.pid, peer
        if peer:
            child.node_name = self.cluster.names.get(peer, "")
            copy_inherited_output(child, options)
        return child

    def volume(self, name: str) -> Volume:
        """Return a granted volume by name, whether or not it was granted with the `volume:` prefix."""
        granted = [extra.name for extra in self.session.extra]
        return self.capability(VOLUME_PREFIX + name if VOLUME_PREFIX + name in granted else name, Volume)

    async def _own_program_cid(self) -> bytes:
        self._program = self._program or bytes((await self.process.info()).cid)
        return self._program

    # --- what this program offers ---
    async def provide(self, capability: object) -> None:
        """Offer a capability to other processes, which obtain it through `Process.capability`.

        A Python function or object is exported. Pass None to withdraw the capability.
        """
        self._offers = True
        await self._init.provide(capability=offered_capability(await resolve_granted_object(capability)))

    async def handle_events(self, *, pause: Handler, resume: Handler) -> None:
        """Register handlers for pausing and resuming this program.

        Without handlers, the program is suspended at an arbitrary instruction. Each handler may be sync or
        async. If `pause` has not returned within a second, the program is suspended anyway.
        """
        self._offers = True
        await self._init.events(handler=_PauseResumeServer(pause, resume))

    @contextlib.asynccontextmanager
    async def _block(self) -> AsyncIterator[Host]:
        """Keep count of the open `async with connect()` blocks. Each block enters this context manager.

        When the last block exits, the capabilities that the program offers are withdrawn.
        """
        self._blocks += 1
        try:
            yield self
        finally:
            self._blocks -= 1
            if not self._blocks:
                await finish_copying()
            if self._offers and not self._blocks:
                self._offers = False
                with contextlib.suppress(WetwareError):  # the host has closed the connection
                    await self._init.provide(capability=None)
                    await self._init.events(handler=None)
            await cast("GuestLink", self.connection.link).wait_until_sent()


class _PauseResumeServer(Events.Server):
    __slots__ = ("_pause", "_resume")

    def __init__(self, pause: Handler, resume: Handler) -> None:
        self._pause = pause
        self._resume = resume

    async def pause(self, *, context: Any) -> None:  # noqa: ARG002 - the schema's
        await _call_event_handler(self._pause)

    async def resume(self, *, context: Any) -> None:  # noqa: ARG002 - the schema's
        await _call_event_handler(self._resume)


async def _call_event_handler(handler: Handler) -> None:
    answer = handler()
    if answer is not None:
        await answer


_host: Final[list[Host]] = []
"""This process's `Host`, once it has logged in."""
_logins: Final[dict[asyncio.AbstractEventLoop, asyncio.Event]] = {}
"""For each loop in which a call of a granted object is logging in, an event that is set afterwards."""


class _Connecting(contextlib.AsyncContextDecorator):
    """The result of `connect`, which can be awaited or entered."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._blocks: list[contextlib.AbstractAsyncContextManager[Host]] = []

    def __await__(self) -> Generator[object, None, Host]:
        return _log_in(self._seconds).__await__()

    async def __aenter__(self) -> Host:
        block = (await self)._block()  # noqa: SLF001 - of this file
        self._blocks.append(block)
        return await block.__aenter__()

    async def __aexit__(self, *_error: object) -> None:
        await self._blocks.pop().__aexit__(None, None, None)


def connect(*, seconds: float = LOGIN_TIMEOUT_SECONDS) -> _Connecting:
    """Connect to the host and log in. All `async with` blocks share one connection, as does `await`.

    Raises:
        LocalError: The program already uses the raw channel (`guest/channel.py`), or is connected in another
            event loop that is still open.
        BrokenError: The host does not respond, or the process was spawned without a channel.
        TimeoutError: The login took longer than `seconds`.
    """
    return _Connecting(seconds)


def granted(name: str) -> GrantedObject:
    """Return a proxy for a granted function or object.

    For example: `await granted("shop").email("ada@site.test")`.

    A call through the proxy connects to the host if necessary. It raises `NotGrantedError` if nothing was
    granted under that name, and the errors of `connect`.

    Args:
        name: The name under which it was granted.
    """
    return GrantedObject(name, _find_granted_object)


async def _report_tree(status: TreeStatus) -> None:
    if _host and _host[0].connection.link.runner.loop is asyncio.get_running_loop():
        with contextlib.suppress(WetwareError):  # the connection is closed
            await _host[0]._init.report_tree(status=status.fields())  # noqa: SLF001 - of this file


REPORT_SENDERS.extend([_report_tree] if sys.platform == "wasi" else [])


def uses_host() -> bool:
    """Return whether a `connect` block is open."""
    return any(host._blocks for host in _host)  # noqa: SLF001 - of this file


def holds_handles() -> bool:
    """Return whether the program has a handle that `forget_host` would break. This visits every object."""
    if not any(cast("GuestLink", each.link).has_capabilities for each in CONNECTIONS):
        return False
    gc.collect()
    own = {id(each) for host in _host for each in (host.process, host.process.client)}
    return any(
        hasattr(type(each), "_handle_kind") and type(each) is not GrantedObject and id(each) not in own
        for each in gc.get_objects()
    )


def forget_host(why: str) -> None:
    """Drop the connection after resuming from a snapshot, because the process has a new host."""
    for connection in CONNECTIONS:
        cast("GuestLink", connection.link).drop_connection(why)
    CONNECTIONS.clear()
    _host.clear()


async def _find_granted_object(name: str) -> Proxy:
    if IN_SUBPROCESS and name != INSTALLER_NAME:
        raise NotGrantedError(IN_SUBPROCESS_MESSAGE.format(repr(name)))
    if not _host and not is_relayed():
        await _share_login()
    # Like the call itself, this has no timeout: a busy program would miss a reply that has long arrived.
    return (await _log_in(None)).capability(name)


async def _share_login() -> None:
    """Log in once for all concurrent calls. One login for each would exceed the host's limit on calls."""
    loop = asyncio.get_running_loop()
    while (finished := _logins.get(loop)) is not None:
        await finished.wait()
    _logins[loop] = asyncio.Event()
    try:
        await _log_in(None)
    finally:
        _logins.pop(loop).set()


async def _log_in(seconds: float | None) -> Host:
    loop = cast("GuestLoop", asyncio.get_running_loop())
    link_on(loop)
    connection = CONNECTIONS[0]
    if not _host:
        # With a callback pending, this task waits in the loop instead of inline. An inline wait would let it
        # resume before tasks that began to log in earlier, and so reorder their calls.
        loop.call_soon(lambda: None)
        async with asyncio.timeout(seconds):
            results = await connection.bootstrap(Terminal).login(account=None)
        if not _host:  # another task may have logged in first
            _host.append(Host(connection, results.session))
    return _host[0]
