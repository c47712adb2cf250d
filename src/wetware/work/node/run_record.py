"""Keeps the `Run` record of a replica in the store for as long as its process may exist.

It also keeps the replica's `Endpoint`, from when the replica is ready until it starts to stop.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from wetware.cluster.net.addresses import parse_address
from wetware.errors import WetwareError
from wetware.work.core.replicas import Run, run_key
from wetware.work.endpoints import Endpoint, endpoint_key

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.serving.routed_addresses import RoutedAddresses
    from wetware.work.core.records import RecordKey
    from wetware.work.node.claimer import Claimer

__all__ = ["RunRecord"]


class RunRecord:
    """The record of one run of a replica on this node.

    Args:
        claimer: writes the record under this node's lease.
        place: the key of the replica's record.
        fence: the fencing token of the run.

    Attributes:
        routed: keeps the published address from other accounts; None until the replica has a site.
    """

    def __init__(self, claimer: Claimer, place: RecordKey, fence: int) -> None:
        self._claimer = claimer
        self._claim = {str(place): fence}
        self._key = f"{place.queue}{run_key(place.key_as_int, fence)}"
        self._endpoint_key = endpoint_key(place, fence)
        self.routed: RoutedAddresses | None = None
        self._route = contextlib.ExitStack()
        self._is_published = False
        self._publishing = asyncio.Lock()
        self._withdrawn = asyncio.Event()
        self._stop_reason: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    async def hold_during(self, run: Callable[[], Awaitable[None]]) -> None:
        """Write the record, call `run`, and delete the record. Skip `run` if the claim is no longer valid.

        A cancellation leaves the record to the lease, which ends whenever the node cancels its tasks.
        """
        # The condition orders this write before any later claim, so the successor's node has seen it.
        written = await self._claimer.write_when_possible(
            self._claim, {self._key: Run().content()}, leased=True
        )
        reporting = asyncio.create_task(self._write_stop_reason(written.revision), name=self._key)
        withdrawing = asyncio.create_task(self._delete_endpoint(), name=self._endpoint_key)
        try:
            if written:
                await run()
        finally:
            reporting.cancel()
            withdrawing.cancel()
            with self._route:  # a load balancer keeps the route for as long as the deletion takes
                if (task := asyncio.current_task()) is not None and not task.cancelling():
                    # Also after a failed write: an earlier attempt may have succeeded, and lost its response.
                    await self._claimer.write_records({}, {}, [self._key, self._endpoint_key])

    async def publish(self, endpoint: Endpoint) -> None:
        """Publish the replica's address to load balancers, unless it was withdrawn."""
        async with self._publishing:
            if not self._is_published and not self._withdrawn.is_set():
                self._is_published = True
                if self.routed is not None:
                    address = parse_address(endpoint.url.partition("://")[2], default_port=80)
                    self._route.enter_context(self.routed.published(address, endpoint.account))
                await self._claimer.write_records({}, {self._endpoint_key: endpoint.content()}, leased=True)

    def withdraw(self) -> None:
        """Delete the published address in the background. No record of the account can prevent that."""
        self._withdrawn.set()

    async def _delete_endpoint(self) -> None:
        await self._withdrawn.wait()
        async with self._publishing:
            if self._is_published:
                with contextlib.suppress(WetwareError):  # `hold_during` deletes it again
                    await self._claimer.write_records({}, {}, [self._endpoint_key])

    def report_stopping(self, reason: str) -> None:
        """Record in the background why the replica is stopping. An unreachable store must not delay it."""
        self.withdraw()
        if not self._stop_reason.done():
            self._stop_reason.set_result(reason)

    async def _write_stop_reason(self, version: int) -> None:
        content = Run(stopping=await self._stop_reason).content()
        with contextlib.suppress(WetwareError):  # the store is full, or the lease has ended
            await self._claimer.write_records({self._key: version}, {self._key: content}, leased=True)
