"""A pool: work for whichever node of a cluster has room for it, and again elsewhere when that one is lost.

    pool = client.pool()                                       # node.pool() for one node
    result = await pool.run(source, tries=4)
    async for result in pool.map(source, orders): ...

Rules that hold here:

1. Work is begun a second time only where `tries` says so: it may have sent an e-mail (test_one_try).
2. A run takes place in the task that asks for it: who cancels that ends the run, wherever it is
   (test_cancelled_runs_leave_nothing).
3. All decisions are made in `core/dispatch.py`.

The named tests are in `tests/pool/test_pool.py`.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, Unpack

from wetware.base.renamed import renamed_keywords
from wetware.capnp.rpc.exceptions import OverloadedError
from wetware.client.core.placement import PROCESSORS_KEY, Candidate, matching
from wetware.cluster.net.addresses import parse_address
from wetware.errors import BrokenError, LimitError, LocalError, NodeLostError, RemoteError, WetwareError
from wetware.pool.core.dispatch import Begin, Dispatch, Run
from wetware.pool.mapping import each_of
from wetware.sandbox.function_source import ITEM, call_of
from wetware.sandbox.run import RunSpec
from wetware.sandbox.source_text import reject_file_name

if TYPE_CHECKING:
    from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Iterable, Sequence
    from contextlib import AbstractContextManager
    from os import PathLike
    from pathlib import Path

    from wetware.client.core.placement import Condition
    from wetware.pool.core.dispatch import GiveUp, Order
    from wetware.pool.site import PoolSite
    from wetware.sandbox.result import Result
    from wetware.serving.settings import Serve
    from wetware.spawn.spec import SpawnSpec
    from wetware.wasm.program import Program

__all__ = ["Nodes", "OneNode", "Pool"]

LOOK: Final = 1.0
"""Seconds between two looks at the nodes, while there is work."""
LINGER: Final = 5
"""Looks without work after which nobody looks any more."""
DEFAULT_CONCURRENCY: Final = 256
"""Items of `map` that are taken before the result of the first one is."""
ROOM: Final = frozenset({"maps", "processes", "node-memory"})
"""The limits that say of a node that it has no room for now."""


class PoolRunSpec(RunSpec, total=False):
    """Arguments that `Pool.run` takes besides `RunSpec`; its documentation says more."""

    max_attempts: int
    on_wait: Callable[[int], object] | None


class Nodes(Protocol):
    """The nodes of a pool: `Seen`, or `OneNode`."""

    async def nodes(self) -> list[Candidate]:
        """All nodes."""

    async def at(self, peer: str) -> Any:
        """A node by its peer id: a `Node` or a `RemoteNode`."""

    def starting(self, peer: str) -> AbstractContextManager[None]:
        """Count a process on a node for as long as the block runs."""

    async def starter(
        self, program: Any, where: Sequence[Condition | str], spec: dict[str, Any]
    ) -> Callable[[], Awaitable[Any]]:
        """A function that starts a program on the node that fits best, each time anew."""


class OneNode:
    """The only node of a pool."""

    def __init__(self, node: Any) -> None:
        self._node = node
        self._candidate = Candidate("", meta=(f"{PROCESSORS_KEY}={os.cpu_count() or 1}",))

    async def nodes(self) -> list[Candidate]:
        return [self._candidate]

    async def at(self, _peer: str) -> Any:
        return self._node

    def starting(self, _peer: str) -> AbstractContextManager[None]:
        return nullcontext()

    async def starter(
        self, program: Any, _where: Sequence[Condition | str], spec: dict[str, Any]
    ) -> Callable[[], Awaitable[Any]]:
        return partial(self._node.spawn, await self._node.load(program), **spec)


class Pool:
    """Runs work on the nodes that have room for it.

    Args:
        nodes: the nodes.
        where: the conditions for a node (see `placement.Condition`).
        per_node_concurrency: the maximum number of concurrent runs on one node; by default two per CPU.
    """

    @renamed_keywords(each="per_node_concurrency")
    def __init__(
        self, nodes: Nodes, *, where: Sequence[Condition | str] = (), per_node_concurrency: int | None = None
    ) -> None:
        if per_node_concurrency is not None and per_node_concurrency < 1:
            raise LocalError(f"per_node_concurrency must be at least 1, not {per_node_concurrency}")
        self._nodes = nodes
        self._where = where
        self._queue = Dispatch(per_node_concurrency)
        self._asked: dict[Run, _Asked] = {}
        self._looking: asyncio.Task[None] | None = None
        self._nowhere: WetwareError | None = None

    @renamed_keywords(tries="max_attempts")
    async def run(
        self,
        source: str | Path | Program | bytes,
        *,
        max_attempts: int = 1,
        on_wait: Callable[[int], object] | None = None,
        **spec: Unpack[RunSpec],
    ) -> Result:
        """Run Python source, or a program, to its end, on the node that has most room: as `Node.run`.

        Args:
            source: as for `Node.run`.
            max_attempts: the maximum number of attempts. The run is retried on another node if its node
                stops, dies or freezes. Effects of a lost attempt remain, so the run must be idempotent.
            on_wait: called with the place of the run in the queue, while all nodes are busy: 1 for the next.
            **spec: as for `Node.run`. `on_output` receives the output of every attempt.

        Raises:
            NodeLostError: the node of the last attempt was lost.
            NoNodeError: no node meets the conditions of the pool.
            LimitError: no node has room for the run, although the pool has nothing else there.
            BrokenError: no node can be reached.
            WetwareError: as `Node.run`.
        """
        if max_attempts < 1:
            raise LocalError(f"max_attempts must be at least 1, not {max_attempts}")
        run, loop = Run(max_attempts), asyncio.get_running_loop()
        asked = self._asked[run] = _Asked(on_wait)
        problem: WetwareError | None = None
        try:
            orders = self._queue.ask(run, loop.time())
            if self._queue.running:  # else the nodes are not known yet
                asked.tell(self._queue.waiting)
            while True:
                self._obey(orders)
                self._look_on()
                if not isinstance(order := await asked.next(), Begin):
                    raise problem or self._nowhere or BrokenError("no node can be reached")
                try:
                    return await self._run(order.peer, source, spec)
                except NodeLostError as error:
                    problem = error
                    orders = self._queue.lost(run, loop.time(), begun=error.begun)
                except LimitError as error:
                    if error.limit not in ROOM and not (
                        isinstance(error, OverloadedError) and not error.limit
                    ):
                        raise
                    problem = error
                    orders = self._queue.refused(run, loop.time())
        finally:
            del self._asked[run]
            self._obey(self._queue.ended(run, loop.time()))

    async def _run(self, peer: str, source: str | Path | Program | bytes, spec: RunSpec) -> Result:
        with self._nodes.starting(peer):
            try:
                node = await self._nodes.at(peer)
            except (BrokenError, RemoteError, LocalError) as error:
                raise NodeLostError(f"{peer} cannot be used: {error}", node=peer, begun=False) from error
            result: Result = await node.run(source, **spec)
            return result

    @renamed_keywords(at_once="concurrency", tries="max_attempts")
    def map(
        self,
        source: str | Callable[[Any], Any],
        items: Iterable[Any] | AsyncIterable[Any],
        *,
        concurrency: int = DEFAULT_CONCURRENCY,
        ordered: bool = True,
        **spec: Unpack[PoolRunSpec],
    ) -> AsyncIterator[Result]:
        """Run the same for each item, in a sandbox of its own; gives the results.

        Args:
            source: Python source, which finds the item as the variable `item`; or a plain function, which is
                called with the item. Of a function, its source alone is sent, and nothing else of its module.
            items: the items, which are plain data, within the limits of `values`.
            concurrency: the maximum number of items that are running, or finished and not yet consumed.
            ordered: whether the results come in the order of the items; if not, each comes as soon as it is
                there. `Result.item` says which item it belongs to.
            **spec: as for `run`.

        Raises:
            LocalError: a function that needs more than itself.
            WetwareError: as `run`, in the place of a result; the other runs are ended then.
        """
        if concurrency < 1:
            raise LocalError(f"concurrency must be at least 1, not {concurrency}")
        if isinstance(source, str):
            reject_file_name(source)
        options: dict[str, Any] = {**spec}
        given = options.pop("values", None) or {}
        text = (
            source
            if isinstance(source, str)
            else call_of(source, ITEM, [*given, *(spec.get("capabilities") or ())])
        )

        async def work(item: Any) -> Result:
            return replace(await self.run(text, values={**given, ITEM: item}, **options), item=item)

        return each_of(items, work, at_once=concurrency, ordered=ordered)

    @renamed_keywords(copies="replicas")
    async def serve(
        self,
        program: str | PathLike[str] | bytes,
        *,
        address: str = "127.0.0.1:0",
        at: str | Serve = "127.0.0.1:0",
        replicas: int = 1,
        on_output: Callable[[str], object] | None = None,
        **spec: Unpack[SpawnSpec],
    ) -> PoolSite:
        """Serve a program on a node that fits, and on another one when that is lost.

        Args:
            program: a program that answers HTTP requests: a file, a directory or bytes.
            address: the address of this machine at which it is reached, `HOST:PORT`; port 0 is any free one.
            at: the address that it takes on its node, which grants it (`ww start --serve`); or a `Serve`.
            replicas: the number of processes that serve at the same time, on distinct nodes if possible.
            on_output: called with what they print, as text.
            **spec: what the program is given, as for `spawn`.

        Returns the site, when the program is ready. Its `address` stays until it is closed.

        Raises:
            RemoteError: the program cannot start; or no address is granted.
            LocalError: the address is not this machine's, or is in use; an invalid argument.
            BrokenError: no node can be reached.
        """
        from wetware.pool.site import PoolSite
        from wetware.serving.settings import Serve

        serve = at if isinstance(at, Serve) else Serve(at)
        if replicas < 1:
            raise LocalError(f"replicas must be at least 1, not {replicas}")
        piped: dict[str, Any] = {**spec, "serve": serve, "stdout": "pipe", "stderr": "pipe"}
        start = await self._nodes.starter(program, self._where, piped)
        return await PoolSite(start, replicas, serve.scheme, on_output).open(parse_address(address))

    def _obey(self, orders: list[Order]) -> None:
        for order in orders:
            self._asked[order.run].obey(order)

    def _look_on(self) -> None:
        """Have the nodes looked at, now and again and again."""
        if self._looking is None or self._looking.done():
            self._looking = asyncio.create_task(self._look(), name="look at the nodes of a pool")

    async def _look(self) -> None:
        loop, idle = asyncio.get_running_loop(), 0
        while idle < LINGER:
            found: list[Candidate] = []
            try:
                found = matching(await self._nodes.nodes(), self._where)
            except WetwareError as error:
                self._nowhere = error
            self._obey(self._queue.seen(found, loop.time()))
            for run, place in self._queue.places().items() if self._queue.waiting else ():
                self._asked[run].tell(place)
            idle = idle + 1 if self._queue.idle else 0
            await asyncio.sleep(LOOK)
        self._queue.seen((), loop.time())  # what was seen will be old when there is work again


class _Asked:
    """Whoever waits for a run."""

    def __init__(self, on_wait: Callable[[int], object] | None) -> None:
        self._on_wait = on_wait
        self._place = 0
        self._order: asyncio.Future[Begin | GiveUp] = asyncio.get_running_loop().create_future()

    def obey(self, order: Order) -> None:
        """Pass an order on."""
        if not self._order.done():  # else whoever asked is leaving, and gives the node back
            self._order.set_result(order)

    async def next(self) -> Order:
        """The next order."""
        order = await self._order
        self._order = asyncio.get_running_loop().create_future()
        return order

    def tell(self, place: int) -> None:
        """Tell the place in the queue, if it is news; an error of the listener ends his run, and no other."""
        if self._on_wait is None or place == self._place or self._order.done():
            return
        self._place = place
        try:
            self._on_wait(place)
        except Exception as error:  # noqa: BLE001 - it is raised where the run is waited for
            self._order.set_exception(error)
