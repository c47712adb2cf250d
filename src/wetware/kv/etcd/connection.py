"""Calls to an etcd cluster, with failover between its members.

Invariants:

1. One member serves all calls. It is probed with a linearizable read; if that fails or is late, all members
   are probed, and the first to respond takes over. gRPC's keep-alive cannot do this: etcd allows one ping in
   five seconds, and a member that is cut off from the quorum still responds to pings.
2. A failover or a new Raft term interrupts pending calls, which would otherwise hang until their timeout.
3. Idempotent calls are retried. Other calls raise `OutcomeUnknownError` unless they were certainly not sent.

Tests: `tests/kv/test_etcd_cluster.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.errors import BrokenError, ClosedError, LocalError, OutcomeUnknownError, WetwareError
from wetware.kv.etcd.member import Member, NotSentError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from wetware.kv.etcd.address import EtcdAddress

__all__ = ["Connection"]

T = TypeVar("T")

CALL_TIMEOUT_SECONDS: Final = 10.0
PROBE_INTERVAL_SECONDS: Final = 0.5
SLOW_PROBE_SECONDS: Final = 1.0
PROBE_TIMEOUT_SECONDS: Final = 5.0
STANDBY_PROBE_INTERVAL_SECONDS: Final = 5.0
"""The probe interval for standby members. Probes keep their connections and tokens ready for a failover."""
RETRY_INTERVAL_SECONDS: Final = 0.1
IDLE_SECONDS: Final = 60.0
"""The idle time after which health probes stop. The next call restarts them."""
WRITE_GRACE_SECONDS: Final = 0.75
"""The grace period for a pending write after a failover, since the old member may only be slow."""

log: Final = logging.getLogger("wetware.store")


class Connection:
    """The connection to an etcd cluster.

    Args:
        address: the cluster's address.
        probe: makes a linearizable read at a member, and returns the Raft term.
    """

    def __init__(self, address: EtcdAddress, probe: Callable[[Member], Awaitable[int]]) -> None:
        self._members = [Member(endpoint, address) for endpoint in address.endpoints]
        self._probe = probe
        self._current: Member | None = None
        self._healthy = False
        self._term = 0
        self._errors: dict[Member, str] = {}
        self._changed = asyncio.Event()
        self._failure_suspected = asyncio.Event()
        self._pending: dict[asyncio.Timeout, float] = {}  # with the grace that each gets
        self._tasks: set[asyncio.Task[None]] = set()
        self._monitors: dict[Member, asyncio.Task[None]] = {}
        self._last_call = 0.0
        self._closed = False

    @property
    def current(self) -> Member | None:
        """The etcd member that receives requests; None until a member has responded."""
        return self._current

    async def close(self) -> None:
        """Close all channels; pending calls fail."""
        self._closed = True
        self._notify_state_changed()
        self.interrupt()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for member in self._members:
            await member.channel.close()

    # --- calls
    async def call(self, request: Callable[[Member], Awaitable[T]], *, idempotent: bool = True) -> T:
        """Send a request to a healthy member. Raises `BrokenError` if no member is available in time."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + CALL_TIMEOUT_SECONDS
        while True:
            member = await self._wait_for_member(deadline)
            try:
                async with self.call_deadline(deadline, 0.0 if idempotent else WRITE_GRACE_SECONDS):
                    return await member.call(request)
            except BrokenError as error:
                if not idempotent and not isinstance(error, NotSentError):
                    raise OutcomeUnknownError(
                        f"etcd at {member.endpoint} may or may not have applied the write: {error}"
                    ) from None
                if loop.time() + RETRY_INTERVAL_SECONDS >= deadline:
                    raise BrokenError(f"etcd at {member.endpoint} is unavailable: {error}") from None
            await asyncio.sleep(RETRY_INTERVAL_SECONDS)

    @contextlib.asynccontextmanager
    async def call_deadline(self, deadline: float | None = None, grace: float = 0.0) -> AsyncIterator[None]:
        """Limit the duration of a call: raise `BrokenError` at the deadline, or after an interruption.

        After `interrupt`, the call has `grace` more seconds to finish.
        """
        timeout = asyncio.timeout_at(deadline)
        try:
            async with timeout:
                self._pending[timeout] = grace
                yield
        except TimeoutError:
            raise BrokenError("no response") from None
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                raise
            raise BrokenError("the connection was closed") from None  # gRPC cancels a closed channel's calls
        finally:
            self._pending.pop(timeout, None)

    def interrupt(self) -> None:
        """Interrupt all pending calls, because they would hang after a failover or a change of Raft term."""
        now = asyncio.get_running_loop().time()
        for timeout, grace in self._pending.items():
            if not timeout.expired():
                timeout.reschedule(now + grace)
        self._pending.clear()

    async def _wait_for_member(self, deadline: float) -> Member:
        self._last_call = asyncio.get_running_loop().time()
        if not self._monitors and not self._closed:
            self._monitors = {
                member: self._start(self._probe_member_periodically(member)) for member in self._members
            }
        with contextlib.suppress(TimeoutError):
            while not self._closed:
                if self._healthy and self._current is not None:
                    if self._current.connected:
                        return self._current
                    self._mark_unhealthy(self._current)
                if self._current is None and len(self._errors) == len(self._members):
                    break  # never reached: more likely a wrong address than a failover
                async with asyncio.timeout_at(deadline):
                    await self._changed.wait()
        if self._closed:
            raise ClosedError("the connection to etcd is closed")
        causes = (f"{each.endpoint}: {self._errors.get(each, 'no response')}" for each in self._members)
        raise BrokenError(f"no etcd member is available ({'; '.join(causes)})")

    # --- health
    async def health(self) -> dict[Member, str]:
        """Probe all members now. Return each member's error message, which is empty if it is healthy."""

        async def probe(member: Member) -> str:
            try:
                async with asyncio.timeout(2 * SLOW_PROBE_SECONDS):
                    await member.call(self._probe)
            except (WetwareError, TimeoutError) as error:
                return str(error) or "no response"
            return ""

        return dict(zip(self._members, await asyncio.gather(*map(probe, self._members)), strict=True))

    def _start(self, work: Awaitable[None]) -> asyncio.Task[None]:
        task = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _probe_member_periodically(self, member: Member) -> None:
        loop = asyncio.get_running_loop()
        responded = loop.time()
        while self._pending or loop.time() - self._last_call < IDLE_SECONDS:
            late = loop.call_later(SLOW_PROBE_SECONDS, self._mark_unhealthy, member)
            try:
                async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                    term = await member.call(self._probe)
            except (BrokenError, TimeoutError) as error:
                self._errors[member] = str(error) or "no response"
                self._mark_unhealthy(member)
                self._notify_state_changed()
                if loop.time() - responded >= PROBE_TIMEOUT_SECONDS:
                    responded = loop.time()
                    self._reconnect(member)
            except WetwareError:  # the member works; each call reports the rejected login or permission
                responded = loop.time()
                self._switch_member(member, self._term)
            else:
                responded = loop.time()
                self._switch_member(member, term)
            finally:
                late.cancel()
            if not self._healthy:
                await asyncio.sleep(RETRY_INTERVAL_SECONDS)
                continue
            with contextlib.suppress(TimeoutError):
                in_use = member is self._current
                async with asyncio.timeout(
                    PROBE_INTERVAL_SECONDS if in_use else STANDBY_PROBE_INTERVAL_SECONDS
                ):
                    await self._failure_suspected.wait()
        for monitor in self._monitors.values():
            monitor.cancel()
        self._monitors, self._errors, self._current, self._healthy = {}, {}, None, False

    def _reconnect(self, member: Member) -> None:
        """Open a new gRPC channel to a member. After a long outage, the old one may not retry for minutes."""
        old = member.channel
        try:
            member.open()
        except LocalError as error:  # a certificate is being replaced
            self._errors[member] = str(error)
        else:
            self._start(old.close())

    def _mark_unhealthy(self, member: Member) -> None:
        if member is self._current:
            self._healthy = False
            self._failure_suspected.set()

    def _switch_member(self, member: Member, term: int) -> None:
        self._errors.pop(member, None)
        if self._healthy and member is not self._current:
            return
        if self._current is not None and member is not self._current:
            log.warning("etcd at %s does not respond: using %s", self._current.endpoint, member.endpoint)
        if member is not self._current or (self._term and term != self._term):
            self.interrupt()
        self._current, self._term, self._healthy = member, term, True
        self._failure_suspected.clear()
        self._notify_state_changed()

    def _notify_state_changed(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
