"""A client: finds a node, shows that it holds the key, logs in; and goes on through another node.

    async with connect() as client:
        for record in await client.nodes():
            print(record.peer, record.heartbeat.host)

A client is no member of the cluster: it sees it through the node that it has reached.

Rules that hold here:

1. When the connection to that node is lost, another one is looked for at once, for at most `timeout`. Where
   none is found, whoever asks next has it looked for again.
2. `repeat` asks again, since its caller says that the question is safe to ask twice. Nothing else is sent
   twice: a call under way raises `OutcomeUnknownError` (test_a_call_under_way_may_have_happened). A node that
   is stopping is left at once, and answers what it was asked before.
3. The members to go on through are those that the node has told of: at the login, at every `nodes()`, and
   every `LOOK` seconds.
4. Another node that is asked for gets a connection of its own, so that nobody stands between. One that is not
   reached within `DIRECTLY` is dialled through the node that is, then and later (test_a_way_of_its_own).

The named tests are in `tests/client/test_reconnecting.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, TypeVar

from wetware.base.backoff import ExponentialBackoff
from wetware.base.renamed import renamed_keywords
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.client.frozen_nodes import KEEP_ALIVE, cut_frozen
from wetware.client.node_search import MAX_MEMBERS, NodeSearch
from wetware.cluster.environment import DEFAULT_TIMEOUT, usual_namespace, usual_peers, usual_timeout
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.net.addresses import Address, addresses_of
from wetware.errors import BrokenError, ClosedError, NodeLostError, WetwareError
from wetware.schema.cluster_capnp import View_Handler_Server
from wetware.work_methods import RemoteWorkMethods

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence

    from wetware.capnp.rpc.vat import Connection
    from wetware.client.core.placement import Condition
    from wetware.client.node_search import Reached
    from wetware.client.reconnecting import NamedProcess
    from wetware.client.remote import RemoteNode
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import NodeKey
    from wetware.cluster.net.runtime_directory import RuntimeDirectory
    from wetware.kv.client import Store
    from wetware.pool.pool import Pool
    from wetware.schema.cluster_capnp import View_Record
    from wetware.schema.core_capnp import Session
    from wetware.services.blobs.client import Blobs

__all__ = ["DEFAULT_TIMEOUT", "ClusterClient", "connect"]

T = TypeVar("T")

DIRECTLY: Final = 1.0
"""Seconds in which another node is to be reached directly."""
ANOTHER: Final = 3.0
"""Seconds in which another node than a silent one is to be reached."""
LOOK: Final = 1.0
"""Seconds between two looks at the members, for every `LEARNED` of them.

In a rolling restart each node may come back at another address: a client that knew only the old ones would
find none when its own node stops.
"""
LEARNED: Final = 5
"""Members for which a look may come every `LOOK` seconds: a larger cluster is asked less often."""
MOST_LOSSES: Final = 8
"""Nodes that are lost one soon after the other before a question is given up."""
_OPTIONS: Final = Options(keep_alive=KEEP_ALIVE, patience=15.0 - KEEP_ALIVE)


class ClusterClient(RemoteWorkMethods):
    """A login at one node, and at another one when that is lost.

    Attributes:
        session: what the node grants to this account.
        node: the node.
        address: where it was reached.
        key: the account.
        connection: the connection.
    """

    def __init__(
        self, session: Session, node: PeerId, address: Address, key: NodeKey, connection: Connection
    ) -> None:
        self.session = session
        self.node = node
        self.address = address
        self.key = key
        self.connection = connection
        self._search: NodeSearch | None = None
        self._others: dict[PeerId, Reached | None] = {}
        self._reaching: defaultdict[PeerId, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._timeout = DEFAULT_TIMEOUT
        self._watching: asyncio.Task[None] | None = None
        self._finding: asyncio.Task[None] | None = None
        self._left: Connection | None = None  # of a node that is stopping

    async def nodes(self, **query: Any) -> list[View_Record]:
        """The nodes of the cluster, as this one sees them: by peer id, or as a query of `View.iter` says."""
        return await self._repeat(lambda: self._nodes(query))

    async def _nodes(self, query: dict[str, Any]) -> list[View_Record]:
        collected, address = _Collector(), self.address
        await self.session.view.iter(
            handler=collected, selector=query.get("selector"), constraints=query.get("constraints", ())
        )
        if self._search is not None and not query:
            self._search.learn(collected.records, address)
        return collected.records

    async def reached(self) -> RemoteNode:
        """The node that this client speaks with; after a loss another one, as soon as it is found.

        Raises:
            UnreachableError: none was found in time; the message says what was tried.
            RemoteError: those that were reached do not let this account in.
        """
        from wetware.client.remote import RemoteNode

        await self._connected()
        return RemoteNode(self.session)

    async def _connected(self) -> None:
        """Wait until a node is reached. Errors as `reached`."""
        while self._search is not None and (self.connection.is_closed or self.connection is self._left):
            if self._finding is None or self._finding.done():
                self._finding = asyncio.create_task(self._find(self._search), name="find another node")
            finding = self._finding
            await asyncio.wait([finding])
            if finding.cancelled():
                raise ClosedError("the client was closed while it looked for another node")
            finding.result()

    async def at(self, peer: PeerId | str) -> RemoteNode:
        """A node of the cluster, over a connection of its own where that is possible (rule 4).

        Errors as `reached` and `dial`.
        """
        here = await self.reached()
        if str(peer) == here.peer:
            return here
        return await self._directly(PeerId.parse(str(peer))) or await here.dial(peer) or here

    async def _directly(self, peer: PeerId) -> RemoteNode | None:
        from wetware.client.remote import RemoteNode

        search = self._search
        async with self._reaching[peer]:  # whoever asks meanwhile would take the node for one out of reach
            known = self._others.get(peer)
            if search is not None and (peer not in self._others or (known and known.connection.is_closed)):
                self._others[peer] = known = None
                with contextlib.suppress(WetwareError, TimeoutError):
                    async with asyncio.timeout(DIRECTLY):
                        if not search.knows(peer):
                            await self._nodes({})
                        self._others[peer] = known = await search.reach(peer)
        return None if known is None else RemoteNode(known.session)

    @renamed_keywords(each="per_node_concurrency")
    def pool(self, *, where: Sequence[Condition | str] = (), per_node_concurrency: int | None = None) -> Pool:
        """A pool of the cluster's nodes, for work that any of them may do.

        Args:
            where: the conditions for a node, such as "gpu=yes" (see `placement.Condition`).
            per_node_concurrency: the maximum number of concurrent runs on one node; by default two per CPU.
        """
        from wetware.client.failover import SeenByClient
        from wetware.pool.pool import Pool

        return Pool(SeenByClient(self), where=where, per_node_concurrency=per_node_concurrency)

    @property
    def store(self) -> Store:
        """The cluster's key-value store; it follows a failover. Raises `LocalError` if it was not granted."""
        from wetware.client.failover_handles import FailoverStore

        return FailoverStore(self)

    @property
    def blobs(self) -> Blobs:
        """The blobs of the connected node. Raises `LocalError` if they were not granted."""
        from wetware.client.failover_handles import FailoverBlobs

        return FailoverBlobs(self)

    async def process(self, address: str) -> NamedProcess:
        """A process by its name, `pid@peer id`, which is found again when the node between is lost.

        Raises:
            LocalError: the name is none.
            RemoteError: there is no such process.
            BrokenError: its node cannot be reached.
        """
        from wetware.client.reconnecting import find_process

        return await find_process(self, address)

    async def repeat(self, question: Callable[[RemoteNode], Awaitable[T]]) -> T:
        """Ask something that is safe to ask twice; if the node is lost meanwhile, another one is asked.

        Args:
            question: asks it of the node that is reached.

        Raises:
            UnreachableError: no other node was found in time.
            WetwareError: as the question.
        """

        async def ask() -> T:
            return await question(await self.reached())

        return await self._repeat(ask)

    async def _repeat(self, question: Callable[[], Awaitable[T]]) -> T:
        loop = asyncio.get_running_loop()
        backoff = ExponentialBackoff(0.05, 1.0)
        losses = 0
        while True:
            await self._connected()
            connection, node, began = self.connection, self.node, loop.time()
            try:
                return await question()
            except BrokenError as error:
                if self._search is None:
                    raise
                if not connection.is_closed:
                    if not isinstance(error, NodeLostError) or error.node != str(node):
                        raise  # something behind the node is lost
                    self._left = connection
                if loop.time() - began > self._timeout:
                    losses = 0
                    backoff.reset()
                losses += 1
                if losses >= MOST_LOSSES:
                    raise
            if losses > 1:
                await asyncio.sleep(backoff.wait())

    @contextlib.asynccontextmanager
    async def _going_on(self, search: NodeSearch, timeout: float) -> AsyncIterator[None]:  # noqa: ASYNC109 - for later
        """Look for another node whenever this one is lost."""
        self._search, self._timeout = search, timeout
        self._watching = asyncio.create_task(self._watch(), name="watch the node that is reached")
        cutting = asyncio.create_task(cut_frozen(self), name="cut off frozen nodes")
        try:
            yield
        finally:
            self._search = None
            tasks = [task for task in (cutting, self._watching, self._finding) if task is not None]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _watch(self) -> None:
        """Learn of members until the connection is lost; then find another node."""
        connection = self.connection
        while not connection.is_closed:
            members = MAX_MEMBERS
            with contextlib.suppress(WetwareError):  # it may have granted no view
                members = len(await self._nodes({}))
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LOOK * max(members / LEARNED, 1)):
                    await connection.closed()
        with contextlib.suppress(WetwareError):  # whoever asks next has it looked for again, and is told
            await self._connected()

    async def _find(self, search: NodeSearch) -> None:
        found = await search.find(self._timeout, lost=self.node)
        self.session, self.node, self.address, self.connection = found
        if self._watching is not None:
            self._watching.cancel()  # it may watch a node that is stopping
        self._watching = asyncio.create_task(self._watch(), name="watch the node that is reached")

    def logins(self) -> dict[PeerId, tuple[Session, Connection]]:
        """The sessions at nodes that are reached directly, with their connections that stand."""
        reached = [(peer, known.session, known.connection) for peer, known in self._others.items() if known]
        reached.append((self.node, self.session, self.connection))
        return {peer: (session, by) for peer, session, by in reached if not by.is_closed}

    async def another(self, silent: PeerId) -> Reached | None:
        """A login at another node than the silent one; None where none is reached in time."""
        if self._search is not None:
            with contextlib.suppress(WetwareError):
                found = await self._search.find(ANOTHER, lost=silent)
                self._others[found.node] = found
                return found
        return None


class _Collector(View_Handler_Server):
    __slots__ = ("records",)

    def __init__(self) -> None:
        self.records: list[Any] = []

    async def recv(self, *, record: Any, context: Any) -> None:
        self.records.append(record)


@contextlib.asynccontextmanager
async def connect(
    peers: str | Address | Iterable[Address | str] = (),
    *,
    ns: str | None = None,
    key: NodeKey | None = None,
    ring: KeyRing | None = None,
    runtime: RuntimeDirectory | None = None,
    timeout: float | None = None,  # noqa: ASYNC109 - whoever waits is told what was tried
    reconnect: bool = True,
) -> AsyncIterator[ClusterClient]:
    """Connect to a node, and log in.

    Args:
        peers: the address of a node, or several; by default those in `WW_PEERS`, or else the nodes that this
            user runs on this machine.
        ns: the namespace; by default that in `WW_NS`, or `ww`.
        key: the account; by default this user's.
        ring: the cluster key; by default that in `WW_CLUSTER_KEY` or this user's, and that of the run-time
            directory.
        runtime: the run-time directory, if it is not this user's usual one.
        timeout: seconds until a node is to be reached; by default those in `WW_TIMEOUT`, or 15.
        reconnect: whether the client goes on through another node when this one is lost. Without it every
            call fails from then on, `nodes()` too.

    Raises:
        UnreachableError: no node was reached; the message says what was tried.
        RemoteError: a node was reached, and does not let this account in.
    """
    found = addresses_of(peers) or (addresses_of(usual_peers()) if runtime is None else ())
    ns, timeout = usual_namespace() if ns is None else ns, usual_timeout() if timeout is None else timeout
    async with Vat(options=_OPTIONS) as vat:
        search = NodeSearch(vat, found, ns, key, ring, runtime)
        session, node, address, connection = await search.find(timeout)
        client = ClusterClient(session, node, address, search.key, connection)
        if not reconnect:
            yield client
            return
        async with client._going_on(search, timeout):  # noqa: SLF001 - this file's own
            yield client
