"""A cluster's runs, actors, jobs, durable functions and key-value store, for code without asyncio."""

from __future__ import annotations

import weakref
from collections.abc import Mapping
from functools import cached_property, partial
from typing import TYPE_CHECKING, Self, TypedDict, TypeVar, TypeVarTuple, Unpack

from wetware.api.blocking_form import Blocking, blocking, blocking_iterator, ready
from wetware.api.shared_client import SharedClient
from wetware.base.keyword_arguments import check_names
from wetware.blocking import run_in_background
from wetware.client.worker import stop_event
from wetware.cluster_client import ClusterClient, connect
from wetware.kv.client import Store
from wetware.pool.pool import Pool
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs

if TYPE_CHECKING:
    import datetime as dt
    import threading
    from collections.abc import Awaitable, Callable, Iterable, Sequence
    from pathlib import Path

    from wetware.api.blocking_actor import BlockingActor
    from wetware.api.blocking_durable_actors import BlockingActors
    from wetware.client.remote import RemoteActorSpec
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import NodeKey, PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.runtime_directory import RuntimeDirectory
    from wetware.pool.core.placement import Condition
    from wetware.pool.pool import PoolRunSpec
    from wetware.sandbox.result import Result
    from wetware.wasm.runtime.program import Program

__all__ = ["BlockingClient", "BlockingFunctions", "BlockingJobs", "BlockingStore", "ConnectOptions"]

_A = TypeVar("_A")
_Arguments = TypeVarTuple("_Arguments")


class ConnectOptions(TypedDict, total=False):
    """The keyword arguments of `wetware.connect`."""

    ns: str | None
    key: NodeKey | None
    ring: KeyRing | None
    runtime: RuntimeDirectory | None
    timeout: float | None
    reconnect: bool
    trusted_nodes: PeerId | str | Iterable[PeerId | str]


class BlockingStore(Blocking[Store]):
    """The blocking form of the reads and writes of `Store`."""

    _is_blocking_handle = True
    get = blocking(Store.get)
    items = blocking_iterator(Store.items)
    put = blocking(Store.put)
    delete = blocking(Store.delete)
    commit = blocking(Store.commit)
    watch = blocking_iterator(Store.watch)
    changes = blocking(Store.changes)
    revision = blocking(Store.revision)

    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> BlockingStore:
        """See `Store.narrowed`."""

        async def target() -> Store:
            return (await self._target()).narrowed(prefix, read_only=read_only)

        return BlockingStore(target)


class BlockingJobs(Blocking[Jobs]):
    """The blocking form of `Jobs`."""

    _is_blocking_handle = True
    use = blocking(Jobs.use)
    _add = blocking(Jobs.add)
    result = blocking(Jobs.result)
    results = blocking_iterator(Jobs.results)
    state = blocking(Jobs.state)
    states = blocking_iterator(Jobs.states)
    output = blocking(Jobs.output)
    has_program = blocking(Jobs.has_program)
    waiting = blocking(Jobs.waiting)
    retry = blocking(Jobs.retry)
    cancel = blocking(Jobs.cancel)
    remove = blocking(Jobs.remove)
    clear = blocking(Jobs.clear)
    schedule = blocking(Jobs.schedule)
    schedules = blocking(Jobs.schedules)
    unschedule = blocking(Jobs.unschedule)
    pause = blocking(Jobs.pause)
    resume = blocking(Jobs.resume)
    is_paused = blocking(Jobs.is_paused)

    def add(
        self,
        jobs: Mapping[str, object] | Iterable[str],
        *,
        priority: int = 0,
        delay: float | str | dt.timedelta | dt.datetime = 0.0,
        files: Mapping[str, Mapping[str, bytes | str]] | None = None,
        group: str | Mapping[str, str] | None = None,
    ) -> int:
        """See `Jobs.add`."""
        if not isinstance(jobs, Mapping | str | bytes):
            jobs = list(jobs)  # a database query must be read in the thread that has its connection
        return self._add(jobs, priority=priority, delay=delay, files=files, group=group)


class BlockingFunctions(Blocking[Functions]):
    """The blocking form of `Functions`."""

    _is_blocking_handle = True
    start = blocking(Functions.start)
    start_registered = blocking(Functions.start_registered)
    register = blocking(Functions.register)
    registered = blocking(Functions.registered)
    unregister = blocking(Functions.unregister)
    wait = blocking(Functions.wait)
    result = blocking(Functions.result)
    results = blocking_iterator(Functions.results)
    state = blocking(Functions.state)
    states = blocking_iterator(Functions.states)
    details = blocking(Functions.details)
    output = blocking(Functions.output)
    with_old_code = blocking(Functions.with_old_code)
    answer = blocking(Functions.answer)
    retry = blocking(Functions.retry)
    restart = blocking(Functions.restart)
    cancel = blocking(Functions.cancel)
    remove = blocking(Functions.remove)


class _BlockingPool(Blocking[Pool]):
    run = blocking(Pool.run)


class BlockingClient(Blocking[ClusterClient]):
    """The blocking form of `wetware.connect`, with the same arguments.

    It connects on first use, and again after a fork, so a module can create one for all its threads.

    Attributes:
        store: The cluster's key-value store.
        functions: The account's durable functions.
    """

    def __init__(
        self, peers: str | Address | Iterable[Address | str] = (), **options: Unpack[ConnectOptions]
    ) -> None:
        check_names(options, ConnectOptions.__annotations__, "BlockingClient")
        self.connection = SharedClient(partial(connect, peers, **options))
        self.connection.join(user := object())
        self._leave = partial(self.connection.leave, user)
        weakref.finalize(self, self.connection.leave_soon, user).atexit = False
        super().__init__(self.connection.client)
        self.store = BlockingStore(self._part(lambda client: ready(client.store)()))
        self.functions = BlockingFunctions(self._part(lambda client: ready(client.functions)()))
        self._pool = _BlockingPool(self._part(lambda client: ready(client.pool())()))

    def _part(self, create: Callable[[ClusterClient], Awaitable[_A]]) -> Callable[[], Awaitable[_A]]:
        parts: dict[ClusterClient, _A] = {}  # a forked child has another client

        async def get() -> _A:
            if (client := await self._target()) not in parts:
                parts[client] = await create(client)
            return parts[client]

        return get

    def run(self, source: str | Path | Program | bytes, **spec: Unpack[PoolRunSpec]) -> Result:
        """Run Python source or a program on the least loaded node; see `Pool.run`."""
        return self._pool.run(source, **spec)

    def actor(
        self,
        kind: Callable[[*_Arguments], object],
        /,
        *arguments: *_Arguments,
        node: PeerId | str | None = None,
        where: Sequence[Condition | str] | None = None,
        **spec: Unpack[RemoteActorSpec],
    ) -> BlockingActor:
        """Start an actor whose methods and streams block; see `ClusterClient.actor`.

        A callback runs in the calling thread until the call that has passed it returns, and later in a
        background thread.
        """
        from wetware.api.blocking_actor import start_blocking_actor

        return start_blocking_actor(self._target, self, kind, arguments, node, where, spec)

    @cached_property
    def actors(self) -> BlockingActors:
        """The account's durable actors: `client.actors[Cart]["user-7"].add("tea")`."""
        from wetware.api.blocking_durable_actors import BlockingActors

        return BlockingActors(self._target, self)

    def jobs(self, name: str) -> BlockingJobs:
        """Return a job queue by its name, without asking the cluster. The queue need not exist yet."""
        return BlockingJobs(self._part(lambda client: client.jobs(name)))

    queues = blocking(ClusterClient.queues)

    def provide(self, name: str, target: object, *, stop: threading.Event | None = None) -> None:
        """Run a worker until SIGTERM or Ctrl-C, or else until `stop` is set; see `ClusterClient.provide`."""
        with stop_event(stop) as event:  # here, because only the main thread can handle signals
            self._wait(lambda client: client.provide(name, target, stop=event))

    def close(self) -> None:
        """Disconnect, once the sandboxes that use this client are closed."""
        run_in_background(self._leave)

    def __enter__(self) -> Self:
        run_in_background(self._target)
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()
