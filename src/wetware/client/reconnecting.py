"""A process that is found again when the node between is lost.

    async with connect() as client:
        process = await client.process("7@12D3KooW…")      # as `ww cluster run --detach` has printed it
        print(await process.monitor())                     # also if the node behind `client` dies meanwhile

Rules that hold here:

1. A client reaches all nodes through one. When that one is lost, the process is found again through
   another one, and asked again. Only what is safe to ask twice is asked here.
2. A number is used again once a node has started anew: what is found is the same process only if it
   was spawned at the same time (test_a_number_that_is_used_again_is_another_process).
3. A process is lost only when its own node cannot be reached from another one either.

The named tests are in `tests/client/test_reconnecting.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.process.reasons import NodeLost

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.capnp.rpc.vat import Connection
    from wetware.client.remote import RemoteNode, RemoteProcess
    from wetware.cluster_client import ClusterClient
    from wetware.process.reasons import ExitReason

__all__ = ["GoneError", "NamedProcess", "ProcessNodeLostError", "find_process"]

T = TypeVar("T")


class ProcessNodeLostError(BrokenError):
    """The node of a process is lost, and the process with it, unless it is only out of reach."""


class GoneError(RemoteError):
    """A process has ended while no node was reached, and how it ended is not kept."""


class NamedProcess:
    """A process of the cluster, whichever node leads there.

    Args:
        client: reaches the cluster.
        process: the process, as it was found.
        through: the connection of `client` through which it was found.

    Attributes:
        address: the process's name: `pid@peer id`.
    """

    def __init__(self, client: ClusterClient, process: RemoteProcess, through: Connection) -> None:
        self.address = process.address
        self._client = client
        self._process = process
        self._through = through

    async def wait(self) -> int:
        """Wait until the process has ended; returns its exit code, or the code of its reason."""
        return (await self.monitor()).wait_code

    async def monitor(self) -> ExitReason:
        """Wait until the process has ended; returns the reason.

        `NodeLost` where its own node is lost: whether it still runs is not known then.

        Raises:
            GoneError: the process ended while no node was reached, and its reason is not kept.
            UnreachableError: no other node was found.
        """

        async def watch(process: RemoteProcess) -> ExitReason:
            reason = await process.monitor()
            if isinstance(reason, NodeLost) and self._through.is_closed:
                raise BrokenError(
                    "the connection to the intermediate node was lost"
                )  # `repeat` finds another one
            return reason

        try:
            return await self._ask(watch)
        except ProcessNodeLostError:
            return NodeLost(self._process.node.name)

    async def log(
        self, *, stderr: bool = False, offset: int = 0, wait: bool = False
    ) -> tuple[int, bytes, bool]:
        """The output that the process's node keeps, from a position on: as `RemoteProcess.log`.

        Raises:
            ProcessNodeLostError: the process's node is lost.
            GoneError, UnreachableError: as `monitor`.
        """
        return await self._ask(lambda process: process.log(stderr=stderr, offset=offset, wait=wait))

    async def kill(self) -> None:
        """End the process and all below it. No effect on one that has ended, so that it is safe to ask twice.

        Raises:
            ProcessNodeLostError: the process's node is lost.
            UnreachableError: no other node was found.
        """
        try:
            await self._ask(lambda process: process.kill())
        except GoneError:
            return

    async def _ask(self, question: Callable[[RemoteProcess], Awaitable[T]]) -> T:
        async def ask(_node: RemoteNode) -> T:
            if self._through is not self._client.connection:
                await self._find_again()
            through = self._through
            try:
                return await question(self._process)
            except BrokenError as error:
                if through.is_closed:
                    raise
                raise self._lost(error) from None

        return await self._client.repeat(ask)

    async def _find_again(self) -> None:
        known, through = self._process, self._client.connection
        gone = GoneError(f"{self.address} has ended, and its node no longer has the exit reason")
        try:
            node = await self._client.at(known.node.peer)
            try:
                process = await node.find(known.pid)
            except BrokenError:
                raise
            except RemoteError:
                raise gone from None
        except BrokenError as error:
            if through.is_closed:
                raise
            raise self._lost(error) from None
        if process.created != known.created:
            raise gone
        self._process, self._through = process, through

    def _lost(self, error: BrokenError) -> ProcessNodeLostError:
        return ProcessNodeLostError(
            f"the node of {self.address} is down or unreachable, so the process may be lost: {error}"
        )

    def __repr__(self) -> str:
        return f"<process {self.address}>"


async def find_process(client: ClusterClient, address: str) -> NamedProcess:
    """A process by its name, `pid@peer id`. Errors as `ClusterClient.process`."""
    number, _, peer = address.partition("@")
    if not (number.isascii() and number.isdecimal() and len(number) <= 10):
        raise LocalError(f"invalid process address {address!r}: use PID@PEER, with the full peer id")
    node = PeerId.parse(peer)

    async def find(_node: RemoteNode) -> NamedProcess:
        through = client.connection
        process = await (await client.at(node)).find(int(number))
        return NamedProcess(client, process, through)

    return await client.repeat(find)
