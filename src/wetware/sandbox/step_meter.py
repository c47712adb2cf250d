"""Measures the time and the CPU time of a session's steps, be they snippets or commands."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Protocol, cast

from wetware.capnp.client import Client
from wetware.errors import WetwareError
from wetware.process.handle import ProcessHandle
from wetware.sandbox.run import DEFAULT_OUTPUT_BYTES, with_default_limits
from wetware.sandbox.timeout_note import is_timeout, timeout_note
from wetware.spawn.options import capability_of
from wetware.spawn.waiting import timeout_excluding_approval_waits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable
    from contextlib import AbstractAsyncContextManager

    from wetware.host.process import Process
    from wetware.process.reasons import ExitReason, Limit
    from wetware.spawn.process_info import ProcessInfo
    from wetware.wasm.limits import Limits

__all__ = ["SessionProcess", "StepMeter"]


class SessionProcess(ProcessHandle, Protocol):
    """The handle of an interpreter's process. `info` and `sandbox` are those of a remote one."""

    async def info(self) -> ProcessInfo: ...

    def sandbox(self) -> Client: ...

    async def __aexit__(self, *_error: object) -> None: ...


class StepMeter:
    """The limits of each step of one process, and its clocks.

    Args:
        process: The process; None for a client whose node measures the steps.
        limits: The step limits.
        max_output: The session's own limit `output`.
        local: The same process without RPC or a leash, if it runs on this node.
        granted: The objects that the process is given. A wait for their approval is not part of a step.
        in_own_time: Whether a wait for a CPU is not part of a step either.

    Attributes:
        seconds: The default timeout of a step.
        max_output: The bytes of output that a step may have.
    """

    def __init__(
        self,
        process: ProcessHandle | None,
        limits: Limits,
        *,
        max_output: int | None = None,
        local: Process | None = None,
        granted: Iterable[object] = (),
        in_own_time: bool = False,
    ) -> None:
        self.process = cast("SessionProcess | None", process)
        self.local = local
        self.limits = limits
        self.seconds = with_default_limits(limits).deadline or 0.0
        self.max_output = min(
            (each for each in (max_output, limits.output) if each is not None), default=DEFAULT_OUTPUT_BYTES
        )
        # Only a client can be on a leash that waits for approval.
        self._granted = [each for each in map(capability_of, granted) if isinstance(each, Client)]
        self._in_own_time = in_own_time
        self._sampled = 0.0  # the own time of the latest step that had to be timed
        self._earlier_approvals = 0.0  # `_approval_seconds` at its start

    async def cpu_and_memory(self) -> tuple[float, int]:
        """Return the CPU time and the memory of the process, with its subprocesses."""
        if self.local is not None:
            return self.local.cpu_and_memory()
        info = None if self.process is None else await self.process.info()
        return (0.0, 0) if info is None else (info.cpu, info.memory)

    def time_limit(
        self, seconds: float, on_expiry: Callable[[Limit], object]
    ) -> AbstractAsyncContextManager[asyncio.Timeout]:
        """Limit a step. `on_expiry` gets the reason if that is not the deadline, but an overloaded node."""
        if self._in_own_time:
            return self._own_time_limit(seconds, self._granted, on_expiry)
        if self._granted:
            self._earlier_approvals = self._approval_seconds()
        return timeout_excluding_approval_waits(seconds, self._granted)

    def counted_seconds(self, elapsed: float, cpu: float) -> float:
        """Return how much of its `time_limit` the latest step has used, given its elapsed and CPU time."""
        if self._in_own_time:  # a remote node does not report the time asleep
            return min(elapsed, max(cpu, self._sampled))
        return max(elapsed - (self._approval_seconds() - self._earlier_approvals), 0.0)

    def _approval_seconds(self) -> float:
        from wetware.capnp.rpc.membrane import deciding  # loads the RPC layer

        return sum(each.seconds for each in deciding(self._granted))

    def grace(self, seconds: float) -> AbstractAsyncContextManager[asyncio.Timeout]:
        """Limit the wait for an interrupted snippet. A busy machine must not cost it its variables."""
        if self._in_own_time or self.local is not None:
            return self._own_time_limit(seconds, (), lambda _: None)
        return asyncio.timeout(seconds)

    def _own_time_limit(
        self, seconds: float, granted: Iterable[Client], on_expiry: Callable[[Limit], object]
    ) -> AbstractAsyncContextManager[asyncio.Timeout]:
        from wetware.sandbox import step_clock  # loads the RPC layer

        self._sampled = 0.0

        def note_sample(left: float) -> None:
            self._sampled = seconds - left

        def sleep(left: float) -> Awaitable[Limit]:
            from wetware.host.run_clock import own_time  # likewise

            if self.local is not None:
                return own_time(self.local, left, granted, note_sample)
            return step_clock.remote_time(cast("SessionProcess", self.process).sandbox, left, granted)

        return step_clock.own_time_limit(sleep, seconds, on_expiry)

    async def timeout_note(self, reason: ExitReason, cpu_before: float) -> bytes:
        """Return a line for standard error if isolation has contributed to a step's timeout."""
        if self.process is None or not is_timeout(reason):
            return b""
        try:
            return timeout_note(
                await self.process.info() if self.local is None else self.local.info(), cpu_before
            )
        except WetwareError:  # the node is lost
            return b""
