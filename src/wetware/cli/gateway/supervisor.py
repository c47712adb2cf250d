"""Runs the processes of `ww gateway --processes` as one gateway. It serves no request itself.

Invariants:

1. Process 1, which holds the store, starts first and exits last. The others need it to save their sandboxes.
   It saves its own meanwhile, or one that hangs could use up the time that a service manager allows.
2. If a process fails to start with the gateway, the gateway fails. Later, a process that ends or stays
   frozen is replaced.
3. A signal to any process stops all. If the supervisor dies, the kernel kills them (`process.py`).

Tests: `tests/gateway/test_gateway_processes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import pickle
import signal
import socket
import subprocess
import sys
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.admin.command_error import CommandError
from wetware.base.backoff import ExponentialBackoff
from wetware.base.metrics import Metric
from wetware.base.uninterrupted import shield
from wetware.cli.gateway.control import Control
from wetware.cli.gateway.process import STOP_SIGNALS
from wetware.cli.render import note
from wetware.cli.start import DRAIN_TIMEOUT_SECONDS, handle_signals
from wetware.gateway.endpoint import SHUTDOWN_SECONDS
from wetware.gateway.handover import Channel, Dealer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Iterable

    from wetware.cli.gateway.plan import Plan
    from wetware.gateway.endpoint import Endpoint

__all__ = ["Supervisor"]

FIRST_RESTART_SECONDS: Final = 0.1
MAX_RESTART_SECONDS: Final = 30.0
STABLE_SECONDS: Final = 60.0
"""After a process has run for this long, its replacement starts with the first delay again."""
METRICS_TIMEOUT_SECONDS: Final = 2.0
PING_SECONDS: Final = 5.0
MAX_MISSED_PINGS: Final = 12
"""A count, and not a time, so that a stall of the whole machine kills no process."""
_STOP_HINT: Final = "their sandboxes continue from their last saves"


class _Slot:
    """The place of one process and of its replacements.

    Attributes:
        process: the latest process.
        control: the connection to it, while it runs.
        metrics: its latest metrics.
        reported: set when they arrive.
        missed_pings: the number of pings since its last message.
        messages: the number of messages from it.
        started: set once a process has served.
        idle: set while no process has requests.
        released: set once the process may exit for good.
        code: the exit code of the latest process.
    """

    task: asyncio.Task[None]

    def __init__(self, number: int) -> None:
        self.number = number
        self.process: asyncio.subprocess.Process | None = None
        self.control: Control | None = None
        self.metrics, self.reported = "", asyncio.Event()
        self.started, self.idle, self.released = asyncio.Event(), asyncio.Event(), asyncio.Event()
        self.code = self.missed_pings = self.messages = 0

    def kill(self) -> None:
        """Kill the process, if it still runs."""
        if self.process is not None and self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.process.pid, signal.SIGKILL)


class Supervisor:
    """The processes of a gateway. A signal to any of them sets `stop`."""

    def __init__(self, plan: Plan, endpoint: Endpoint, stop: asyncio.Future[signal.Signals]) -> None:
        self._plan, self._port, self._stop = plan, endpoint.address.port, stop
        self._dealer = Dealer(*endpoint.sockets)
        self._slots: list[_Slot] = []
        self._token = self._ended_metrics = ""
        self._restarts = 0
        self._is_stopping = False

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[str]:
        """Run the processes during the block, and yield the new token if there is one."""
        # Not `stop` itself: after a process has reported Ctrl-C, the same signal would count as a second one.
        signalled: asyncio.Future[signal.Signals] = asyncio.get_running_loop().create_future()
        signalled.add_done_callback(lambda _: self._request_stop())
        with handle_signals(signalled, 2 * SHUTDOWN_SECONDS + DRAIN_TIMEOUT_SECONDS):
            try:
                await self._start([1])
                await self._start(range(2, self._plan.processes + 1))
                self._dealer.start()
                watching = asyncio.create_task(self._kill_frozen(), name="frozen processes")
                try:
                    yield self._token
                finally:
                    watching.cancel()
            finally:
                await self._stop_all()
        if failed := [str(slot.number) for slot in self._slots if slot.code and slot.started.is_set()]:
            raise CommandError(f"these processes did not stop cleanly: {', '.join(failed)}", hint=_STOP_HINT)

    def _request_stop(self) -> None:
        if not self._stop.done():
            self._stop.set_result(signal.SIGTERM)

    async def _start(self, numbers: Iterable[int]) -> None:
        slots = [] if self._stop.done() else list(map(_Slot, numbers))
        for slot in slots:
            slot.task = asyncio.create_task(self._keep_running(slot), name=f"process {slot.number}")
        self._slots += slots
        for slot in slots:
            started = asyncio.create_task(slot.started.wait())
            events: list[asyncio.Future[object]] = [started, slot.task, self._stop]  # type: ignore[list-item]  # only awaited
            await asyncio.wait(events, return_when=asyncio.FIRST_COMPLETED)
            started.cancel()
            if slot.task.done():
                raise CommandError(f"process {slot.number} of the gateway could not start; see above")

    async def _kill_frozen(self) -> None:
        while True:
            await asyncio.sleep(PING_SECONDS)
            for slot in self._slots:
                if slot.control is None or slot.idle.is_set():  # it is being replaced
                    continue
                if slot.missed_pings == MAX_MISSED_PINGS:
                    note(f"process {slot.number} has not responded for {MAX_MISSED_PINGS * PING_SECONDS:g} s")
                    slot.kill()
                slot.missed_pings += 1
                slot.control.send("ping")

    async def _stop_all(self) -> None:
        self._is_stopping = True
        self._dealer.close()
        # No node stops before all requests have ended, because any of them may use its sandboxes.
        for slot in self._slots:
            if not slot.started.is_set():
                slot.kill()
            elif slot.control is not None:
                slot.control.send("stop")
        await _wait_for((slot.idle.wait() for slot in self._slots), 2 * SHUTDOWN_SECONDS)
        for slot in self._slots[:1]:
            if slot.control is not None:
                slot.control.send("save")
        for slots in self._slots[1:], self._slots[:1]:
            for slot in slots:
                slot.released.set()
                if slot.control is not None:
                    slot.control.send("exit")
            await _wait_for((shield(slot.task) for slot in slots), DRAIN_TIMEOUT_SECONDS)
            for slot in slots:  # or a process that hangs would keep the first from saving
                slot.kill()
                await slot.task

    async def _keep_running(self, slot: _Slot) -> None:
        backoff = ExponentialBackoff(FIRST_RESTART_SECONDS, MAX_RESTART_SECONDS)
        while True:
            began = time.monotonic()
            try:
                slot.code = await self._run(slot)
            except OSError as error:
                note(f"cannot start process {slot.number}: {error.strerror or error}")
                slot.code = 1
            slot.idle.set()
            if slot.released.is_set() or not slot.started.is_set():
                return
            if time.monotonic() - began > STABLE_SECONDS:
                backoff.reset()
            how = f"was killed by signal {-slot.code}" if slot.code < 0 else f"exited with code {slot.code}"
            note(f"process {slot.number} {how}; it is replaced in {(delay := backoff.wait()):g} s")
            await _wait_for([slot.released.wait()], delay)
            if slot.released.is_set():
                slot.code = 0
                return
            self._restarts += 1

    async def _run(self, slot: _Slot) -> int:
        """Run one process to its end, and return its exit code."""
        with contextlib.ExitStack() as stack:
            connections = stack.enter_context(contextlib.closing(Channel()))
            own, their_control = map(stack.enter_context, socket.socketpair())
            with their_control:
                process = await self._spawn(slot, connections.receiver.fileno(), their_control.fileno())
            slot.process = process
            slot.control = control = await Control.open(own)
            if self._is_stopping:
                control.send("stop")
            if slot.released.is_set():
                control.send("exit")
            try:
                await self._listen(slot, control, connections)
            finally:
                self._dealer.remove(connections)
                control.close()
                slot.control = None
                self._retain_counters(slot)
            return await process.wait()

    async def _spawn(self, slot: _Slot, *descriptors: int) -> asyncio.subprocess.Process:
        # A replacement must not revoke the token that the user has copied.
        plan = replace(self._plan, with_token=False) if slot.started.is_set() else self._plan
        words = map(str, (os.getpid(), slot.number, self._port, *descriptors))
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", "wetware.cli.gateway.process", *words),
            stdin=subprocess.PIPE,
            pass_fds=descriptors,
            # Until it has its handlers, Ctrl-C would end it with a traceback.
            preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS),
        )
        assert process.stdin is not None
        process.stdin.write(pickle.dumps(plan))
        process.stdin.close()
        return process

    async def _listen(self, slot: _Slot, control: Control, connections: Channel) -> None:
        async for kind, text in control.messages():
            slot.missed_pings = 0
            slot.messages += 1
            if kind == "serving":
                self._token = self._token or text
                self._dealer.channels.append(connections)
                slot.started.set()
                slot.idle.clear()
            elif kind == "metrics":
                slot.metrics = text
                slot.reported.set()
            elif kind == "cancel":
                for other in self._slots:
                    if other is not slot and other.control is not None:
                        other.control.send("cancel", text)
            elif kind == "stop":
                self._request_stop()
            elif kind == "finished":
                slot.idle.set()

    def _retain_counters(self, slot: _Slot) -> None:
        """Keep the counts of an ended process. Prometheus would read a smaller sum as a restart of all."""
        if slot.metrics:
            from wetware.cli.gateway.joint_metrics import add_metrics

            self._ended_metrics, slot.metrics = add_metrics([], [self._ended_metrics, slot.metrics]), ""

    async def metrics(self) -> str:
        """Return the sums over all processes. For one that does not respond, its last figures count."""
        from wetware.cli.gateway.joint_metrics import add_metrics
        from wetware.cli.metrics import metrics_text

        asked: dict[_Slot, int] = {}

        async def ask(slot: _Slot) -> None:
            if slot.control is not None and not slot.idle.is_set():
                asked[slot] = slot.messages
                slot.reported.clear()
                slot.control.send("ping")  # a process that serves may still be slow to gather its metrics
                slot.control.send("metrics")
                await slot.reported.wait()

        await _wait_for(map(ask, self._slots), METRICS_TIMEOUT_SECONDS)
        serving = sum(slot.messages > before for slot, before in asked.items())
        own = [
            Metric("gateway_processes", "Processes that serve requests.", serving),
            Metric("gateway_process_restarts_total", "Processes that were replaced.", self._restarts),
            Metric("gateway_healthy", "1 if the gateway reaches a node.", serving == self._plan.processes),
        ]
        return add_metrics([metrics_text(own), *(s.metrics for s in self._slots)], [self._ended_metrics])


async def _wait_for(events: Iterable[Awaitable[object]], seconds: float) -> None:
    """Wait for all events, but no longer than `seconds`."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await asyncio.gather(*events)
