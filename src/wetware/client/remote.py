"""Another node, and processes on it, with the verbs of `Node` and `Process`.

    node = RemoteNode(session)                    # the session that a login, or `dialPeer`, gave
    process = await node.spawn("prog.wasm", args=["x"], stdout="pipe")
    async for line in process.stdout: ...
    print(await process.monitor())

Rules that hold here:

1. A question that the other node can answer at once has `timeout` seconds; one that waits for a process's end
   has no limit but the connection's life. A program may have to be fetched and compiled first: that is waited
   for as long as the node answers other questions (test_a_program_that_is_being_compiled_is_waited_for).
2. A program is named, not sent: its bytes travel only where the node does not have them
   (test_a_program_travels_once).
3. What is spawned ends when nobody holds it any more, unless it is detached (`client_session.py`).

The named tests are in `tests/client/test_remote.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import re
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Literal, TypeVar, Unpack, cast, overload

from wetware.capnp.client import Client
from wetware.capnp.pending import undone_if_cancelled
from wetware.capnp.rpc.exceptions import MAX_REASON, DisconnectedError, UnimplementedError
from wetware.client.old_nodes import check_limits, check_revision
from wetware.client.remote_process import RemoteProcess
from wetware.client.remote_site import RemoteSite
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, NodeLostError, OutcomeUnknownError, RemoteError
from wetware.process.reasons import NodeLost, Shutdown
from wetware.schema.core_capnp import Executor, Session, Volume
from wetware.schema.process_capnp import Process as ProcessClient
from wetware.schema.process_capnp import Process_Server
from wetware.schema.serve_capnp import Addresses, Serving
from wetware.services.capstore.store import Store, store_of
from wetware.services.outbound.grants import NETWORK, with_network
from wetware.spawn.arguments import check_arguments
from wetware.spawn.asking import asking_of
from wetware.spawn.process import client_of
from wetware.spawn.process_info import info_of
from wetware.spawn.spec import SERVE, VOLUME, SpawnSpec
from wetware.spawn.wire import new_request
from wetware.wasm.limits import Limits
from wetware.wasm.loading.cid import Cid
from wetware.work_methods import RemoteWorkMethods

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.client.remote_sessions import RemoteSession, RemoteSessions
    from wetware.kv.client import Store as KeyValueStore
    from wetware.pool.pool import Pool
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec
    from wetware.sandbox.running import EndedRun
    from wetware.sandbox.snapshots.saved import Start
    from wetware.schema.serve_capnp import Site
    from wetware.services.blobs.client import Blobs
    from wetware.services.blobs.program_source import ProgramSource
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.serving.settings import Serve
    from wetware.spawn.process_info import ProcessInfo
    from wetware.spawn.usage import Usage
    from wetware.wasm.program import Program

    ProgramGiven = bytes | str | os.PathLike[str] | Cid | Program | ProgramSource | RemoteSession

__all__ = ["RemoteNode", "RemoteProcess", "RemoteSpawnSpec"]

log = logging.getLogger("wetware.client")

T = TypeVar("T")
C = TypeVar("C", bound=Client)

TIMEOUT = 15.0
"""Seconds that a node has for an answer."""


class RemoteSpawnSpec(SpawnSpec, total=False):
    """The arguments of `RemoteNode.spawn` besides `SpawnSpec`; outputs are "null" by default.

    Attributes:
        parent: a process of the same node whose end ends it too.
        link: a process, of any node of the cluster, whose end ends it, and the other way round.
        detached: let it live on when nobody holds it any more.
        view: whether its session holds the node's view of the cluster.
        http: the hosts to which the process may send HTTP requests, as of `Node.spawn`. They leave from this
            machine; `capabilities=node.network` has them leave from the node, as far as it grants that.
        tcp: the hosts and ports to which the process may connect, likewise.
        usage: adds up what the process and all below it there use (`Usage`).
        serve: the address there, `HOST:PORT`, at which the program answers HTTP requests; or a `Serve`, which
            says more. The process then stands for all that run the program.
        numbered: whether its arguments begin with its pid, its parent's and its CID, as programs of the
            original expect; its name is only shown.
        isolation: "process" for an operating-system process of its own, as of `Node.spawn`; a node that is
            too old for it is refused.
    """

    parent: RemoteProcess | None
    link: RemoteProcess | None
    detached: bool
    view: bool
    serve: str | Serve | None
    numbered: bool
    http: HttpGrant
    tcp: TcpGrant
    usage: Usage | None
    isolation: Literal["shared", "process"]


class RemoteNode(RemoteWorkMethods):
    """A node, as the holder of a session on it sees it.

    Attributes:
        session: what was granted there.
        peer: the node's peer id as text; empty where it is in no cluster.
        host: the name of its host.
        timeout: seconds that it has for an answer.
        through: the peer id of the node between, with whose loss this one is out of reach; empty for none.
    """

    def __init__(self, session: Session, *, timeout: float = TIMEOUT, through: str = "") -> None:
        self.session = session
        self.peer = session.local.peer
        self.host = session.local.host
        self.timeout = timeout
        self.through = through

    @property
    def name(self) -> str:
        """Its name in messages."""
        return self.peer or self.host or "the other node"

    @property
    def executor(self) -> Executor:
        """Its executor. Raises `LocalError` where none was granted."""
        executor = self.session.exec
        if not executor:
            raise LocalError(
                f"{self.name} has granted no executor to this account; its policy says who gets one"
            )
        return executor

    @property
    def store(self) -> KeyValueStore:
        """The keys and values of the cluster. Raises `LocalError` where none were granted."""
        from wetware.kv.client import store_of as keys_and_values_of

        return keys_and_values_of(self.session)

    @property
    def blobs(self) -> Blobs:
        """The blobs of the node. Raises `LocalError` if they were not granted."""
        from wetware.services.blobs.client import blobs_of

        return blobs_of(self.session)

    @property
    def work(self) -> KeyValueStore:
        """The records of this account's jobs (`jobs.py`). Raises `LocalError` where none were granted."""
        from wetware.kv.client import Store as KeyValueStore

        return KeyValueStore(self.capability("jobs"))

    @property
    def cap_store(self) -> Store:
        """Its capability store. Raises `LocalError` where none was granted."""
        return store_of(self.session)

    @property
    def network(self) -> dict[str, Client]:
        """Its HTTP and its connections, for programs there. Raises `LocalError` where neither was granted."""
        held = {extra.name: extra.client for extra in self.session.extra if extra.name in NETWORK}
        if not held:
            raise LocalError(f"{self.name} has granted no network to this account")
        return held

    @overload
    def capability(self, name: str) -> Client: ...
    @overload
    def capability(self, name: str, kind: type[C]) -> C: ...
    def capability(self, name: str, kind: type[C] | None = None) -> Client | C:
        """A capability that the node has granted, such as `http`: to be used, or handed to programs there.

        Args:
            name: as the node's policy has it.
            kind: the generated class of its interface; without it, the client knows no methods.

        Raises `LocalError` where it was not granted.
        """
        for extra in self.session.extra:
            if extra.name == name:
                return extra.client if kind is None else extra.client._as(kind)  # noqa: SLF001 - its way to cast
        granted = ", ".join(sorted(extra.name for extra in self.session.extra)) or "nothing"
        raise LocalError(f"{self.name} has granted no {name!r} to this account; it has granted {granted}")

    def volume(self, name: str) -> Volume:
        """A directory of that node, to be given to programs there; its runner has named it.

        Raises `LocalError` where it was not granted.
        """
        volumes = {
            extra.name.removeprefix(VOLUME): extra.client
            for extra in self.session.extra
            if extra.name.startswith(VOLUME)
        }
        if name not in volumes:
            raise LocalError(
                f"{self.name} has granted no volume {name!r} to this account; "
                f"it has granted {', '.join(sorted(volumes)) or 'none'}"
            )
        return volumes[name]._as(Volume)  # noqa: SLF001 - its way to cast

    async def spawn(
        self,
        program: ProgramGiven,
        **spec: Unpack[RemoteSpawnSpec],
    ) -> RemoteProcess:
        """Start a process there. It has nothing but what is given here.

        Args:
            program: a path, the bytes of a program, or the CID of one that the node has or can find in its
                cluster. For several nodes, a `ProgramSource` reads and hashes it once.
            **spec: what the process is given, and its relations: see `RemoteSpawnSpec`.

        Raises:
            RemoteError: the node refused; the text says why.
            LimitError: a limit of the node, or of the connection.
            NodeLostError: the node has stopped, has died or is frozen.
            BrokenError: `parent` or `link` has ended or is lost.
            LocalError: an argument that cannot be; no executor was granted.
            CancelledError: this task was cancelled. After this and every other error, the process ends if it
                was started.
        """
        process = await self._begin(program, spec, soon=False)
        assert isinstance(process, RemoteProcess), "its end was not asked for"
        return process

    async def spawn_run(
        self, program: ProgramGiven, **spec: Unpack[RemoteSpawnSpec]
    ) -> RemoteProcess | EndedRun:
        """Start the process of a run: as `spawn`; of one that ends at once, its end comes with the answer."""
        return await self._begin(program, spec, soon=True)

    async def _begin(
        self, program: ProgramGiven, spec: RemoteSpawnSpec, *, soon: bool
    ) -> RemoteProcess | EndedRun:
        check_arguments(spec, RemoteSpawnSpec)
        related = spec.get("parent") is not None or spec.get("link") is not None
        try:
            return await self._spawn(program, spec, soon=soon)
        except DisconnectedError as error:
            begun = isinstance(error, OutcomeUnknownError)
            if related and not begun:
                raise  # it may be the other process that is gone
            then = "its node's `ps` shows it" if spec.get("detached") else "it ends, since nobody holds it"
            what = f"if the process was started, {then}" if begun else "the process was not started"
            raise NodeLostError(f"{self.name}: {error}; {what}", node=self.name, begun=begun) from None

    async def _spawn(
        self, program: ProgramGiven, spec: RemoteSpawnSpec, *, soon: bool
    ) -> RemoteProcess | EndedRun:
        if isinstance(limits := spec.get("limits"), Mapping):  # they may be written as text
            spec["limits"] = Limits.of(limits)
        if spec.get("dirs"):
            from wetware.client.sent_directories import with_sent_directories

            spec["dirs"] = await with_sent_directories(spec["dirs"], self)
        check_revision(self, spec)
        capabilities = with_network(spec.get("capabilities"), spec.pop("http", None), spec.pop("tcp", None))
        site = None if spec.get("serve") is None else await self._reserve(spec["serve"])
        capabilities |= asking_of(capabilities.values())
        spec["capabilities"] = capabilities if site is None else {**capabilities, SERVE: site}
        link = spec.pop("link", None)  # with a process of any node, which this one asks for itself
        if spec.get("name") is None and isinstance(program, str | os.PathLike):
            spec["name"] = Path(program).name or None  # tracebacks and listings show it
        request = new_request(spec, self, output="null", inherits=False)
        state = getattr(program, "state", None)
        if state is not None:  # of a saved session
            request.state = state
        else:
            cid, source = await _named(program)
            request.program.cid = cid.binary
            if source is not None:
                request.source = source
        await check_limits(self, spec.get("limits"))
        soon = soon and spec.get("usage") is None  # which follows the process itself
        request.soon = soon
        answer = self.executor.spawn(request=request)
        promised = answer.process
        try:
            if request.isolated or soon:
                begun = await self.ask_patiently(undone_if_cancelled(answer, promised.kill))
                if request.isolated and not begun.isolated:
                    raise LocalError(
                        f"{self.name} is too old to isolate programs in operating-system processes"
                    )
                if begun.end.info.cid:
                    from wetware.sandbox.running import EndedRun  # it brings the engine

                    ended = info_of(begun.end.info)
                    return EndedRun(ended, bytes(begun.end.stdout), bytes(begun.end.stderr))
            info = await self.ask_patiently(promised.info())
            spawned = RemoteProcess(self, promised, info_of(info.info))
            if (usage := spec.get("usage")) is not None:
                spawned.count_in(usage)
            if link is not None:
                await spawned.link(link)
        except BaseException:  # nobody would hold it
            promised.kill()
            raise
        if site is not None:
            spawned.site = RemoteSite(site, self.ask)
        return spawned

    async def _reserve(self, serve: str | Serve | None) -> Site:
        """Take an address there."""
        from wetware.serving.settings import Serve

        settings = serve if isinstance(serve, Serve) else Serve(str(serve))
        granted = [extra.client for extra in self.session.extra if extra.name == SERVE]
        if not granted:
            raise LocalError(
                f"{self.name} has granted no address to serve at; who runs it grants some with "
                f"`ww start --serve {re.sub(':0$', ':*', settings.address)}`"
            )
        addresses = granted[0]._as(Addresses)  # noqa: SLF001 - its way to cast
        return (await self.ask(addresses.reserve(how=Serving.new(**asdict(settings))))).site

    async def run(self, source: str | Path | Program | bytes, **spec: Unpack[RunSpec]) -> Result:
        """Run Python source, or a program, there, to its end: as `Node.run`.

        Errors as `spawn`. A `NodeLostError` has the output that came until the loss in its `result`.
        """
        from wetware.sandbox.run import run

        result = await run(self, source, **spec)
        if isinstance(result.reason, NodeLost | Shutdown):
            how = "was lost" if isinstance(result.reason, NodeLost) else "was stopped"
            raise NodeLostError(
                f"{self.name} {how} before the run had ended; what the run has done until then stays done",
                node=self.name,
                result=result,
            )
        return result

    def interpreter(
        self, *, idle: float | str = 600.0, start: Start | None = None, **spec: Unpack[RunSpec]
    ) -> Interpreter:
        """A Python interpreter there that keeps its state between snippets: as `Node.interpreter`."""
        from wetware.sandbox.interpreter import Interpreter

        return Interpreter(self, idle, spec, start)

    @property
    def sessions(self) -> RemoteSessions:
        """The saved sessions of this account there."""
        from wetware.client.remote_sessions import RemoteSessions

        return RemoteSessions(self)

    async def prepare(
        self,
        program: ProgramGiven | None = None,
        *,
        packages: Sequence[str | Path] = (),
        imports: Sequence[str] = (),
    ) -> None:
        """Have a program fetched and compiled there, so that its next spawn is quick.

        Without a program, runs with these `packages` and `imports` are prepared, as `Node.prepare` does it.

        Raises:
            NotRunnableError: it is no program that can run there; the text is that node's.
            RemoteError, LimitError, BrokenError, LocalError: as `spawn`.
        """
        from wetware.sandbox.packages import compile_modules, program_with
        from wetware.wasm.loading.loader import NotRunnableError

        compiles = program is None and packages and not imports
        if program is None:
            program = await program_with(packages, imports)
        cid, source = await _named(program)
        prepared = await self.ask_patiently(self.executor.prepare(cid=cid.binary, source=source))
        if prepared.problem:
            raise NotRunnableError([RemoteError(prepared.problem[:MAX_REASON])])
        if compiles:
            await compile_modules(self, packages)

    async def find(self, pid: int) -> RemoteProcess:
        """The live process of this number. Raises `RemoteError` where there is none that may be seen."""
        return await self._process(self.executor.find(pid=pid).process)

    async def ps(self) -> list[ProcessInfo]:
        """All live processes that may be seen, by pid."""
        return [info_of(info) for info in (await self.ask(self.executor.ps())).procs]

    async def ended(self) -> list[ProcessInfo]:
        """The detached processes that have ended and are remembered, by pid; older nodes tell none."""
        try:
            return [info_of(info) for info in (await self.ask(self.executor.ended())).procs]
        except UnimplementedError:
            return []

    async def dial(self, peer: PeerId | bytes | str) -> RemoteNode | None:
        """Another node, as this account sees it from there on; None for this very node.

        Args:
            peer: its peer id, in any form.

        Raises:
            RemoteError: it does not let this account in, or this executor may dial nobody.
            BrokenError: it cannot be reached; the message says what was tried.
        """
        if isinstance(peer, str):
            peer = PeerId.parse(peer)
        if isinstance(peer, PeerId):
            peer = peer.binary
        answer = await self.ask(self.executor.dial_peer(peer_id=peer))
        if answer.self_:
            return None
        return RemoteNode(answer.session, timeout=self.timeout, through=self.peer)

    @overload
    async def introduce(self, process: RemoteProcess | ProcessClient | Process_Server) -> Client: ...
    @overload
    async def introduce(
        self, process: RemoteProcess | ProcessClient | Process_Server, kind: type[C]
    ) -> C: ...
    async def introduce(
        self, process: RemoteProcess | ProcessClient | Process_Server, kind: type[C] | None = None
    ) -> Client | C:
        """The capability that the program of a process offers, for programs of this node.

        It is reached from this node over the nodes' own connection: nothing goes by way of this program, and
        it is still good when this program has gone. It does not hold the process.

        Args:
            process: a process of any node of the cluster.
            kind: the generated class of its interface; without it, the client knows no methods.

        Raises:
            RemoteError: it has ended, or is none of the cluster's processes.
            BrokenError: the other node cannot be reached from this one; the program offers nothing in time.
        """
        answer = await self.ask(self.executor.introduce(process=client_of(process)))
        return answer.capability if kind is None else answer.capability._as(kind)  # noqa: SLF001 - its way to cast

    def pool(self, *, per_node_concurrency: int | None = None) -> Pool:
        """Return this node as a pool, like `Node.pool`: runs wait until the node has capacity."""
        from wetware.pool.pool import OneNode, Pool

        return Pool(OneNode(self), per_node_concurrency=per_node_concurrency)

    async def repeat(self, question: Callable[[RemoteNode], Awaitable[T]]) -> T:
        """Send a request to this node. Unlike `ClusterClient.repeat`, this cannot fail over."""
        return await question(self)

    async def ask(self, question: Awaitable[T]) -> T:
        """Wait for an answer that the node can give at once. Raises `NodeLostError` where it does not."""
        try:
            async with asyncio.timeout(self.timeout) as limit:
                return await question
        except TimeoutError:
            if not limit.expired():
                raise
            raise NodeLostError(
                f"{self.name} did not answer within {self.timeout:g} s: it hangs, or is cut off",
                node=self.name,
            ) from None

    async def ask_patiently(self, question: Awaitable[T]) -> T:
        """Wait for an answer that a first compilation may delay, while the node lives; as `ask` otherwise."""
        waited, asked = 0.0, asyncio.ensure_future(question)
        try:
            while not (await asyncio.wait([asked], timeout=self.timeout))[0]:
                waited += self.timeout
                with contextlib.suppress(RemoteError):  # there is no such process: an answer like any other
                    await self.ask(self.executor.find(pid=0))
                log.info("%s makes the program ready, for %.0f s so far", self.name, waited)
            return await asked
        finally:
            asked.cancel()

    async def _process(self, capability: ProcessClient) -> RemoteProcess:
        """The process behind a capability that may still be promised: one way there and back."""
        return RemoteProcess(self, capability, info_of((await self.ask(capability.info())).info))

    def __repr__(self) -> str:
        return f"<RemoteNode {self.name}>"


async def _named(program: ProgramGiven) -> tuple[Cid, ProgramSource | None]:
    """The name of a program, and the source of its bytes where they are on this side."""
    if isinstance(program, Cid):
        return program, None
    from wetware.services.blobs.program_source import ProgramSource

    if isinstance(program, ProgramSource):
        return program.cid, program
    if isinstance(cid := getattr(program, "cid", None), Cid):  # a `Program`, which its node has
        return cid, None
    from wetware.wasm.loading.loader import (
        program_bytes,  # it brings the engine along, to read modules as text
    )

    source = ProgramSource(await program_bytes(cast("bytes | str | os.PathLike[str]", program)))
    return source.cid, source
