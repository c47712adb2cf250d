"""Runs the snippets (steps) of a persistent interpreter's process within their limits.

Invariants:

1. A snippet is interrupted if it exceeds its time or output limit, or if its caller is cancelled; the state
   is preserved. If it does not stop within `INTERRUPT_GRACE_SECONDS`, the interpreter is killed, because a
   call into C or code that catches every exception cannot be interrupted. Repeated cancellation, which anyio
   delivers on every loop iteration, does not shorten the grace period.
2. With `step_limits`, an interpreter that uses more CPU time between two snippets than one may is killed.
   Commands and file operations count as snippets.
"""

from __future__ import annotations

import asyncio
import inspect
import time
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.capnp.client import Client
from wetware.errors import WetwareError
from wetware.host.process import Process
from wetware.process.reasons import RESTART, Exited, Killed, Limit
from wetware.sandbox.replies import (
    encode_request,
    exceeded_limit,
    new_token,
    result_fields,
)
from wetware.sandbox.result import Result
from wetware.sandbox.run import (
    DEFAULT_OUTPUT_BYTES,
    apply_output_limit,
    with_default_limits,
)
from wetware.sandbox.running import OutputForwarder
from wetware.sandbox.step_limits import (
    CpuWatch,
    checked_step_limits,
    expire,
)
from wetware.sandbox.timeout_note import is_timeout, timeout_note
from wetware.spawn.spec import capability_of
from wetware.spawn.waiting import timeout_excluding_approval_waits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from contextlib import AbstractAsyncContextManager

    from wetware.base.limit_table import LimitSpec
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.session_streams import SessionStreams
    from wetware.wasm.limits import Limits

__all__ = ["StepRunner"]

INTERRUPT_GRACE_SECONDS: Final = 1.0
"""How long an interrupted snippet may take to stop before the interpreter is killed."""


class StepRunner:
    """The part of `Interpreter` that runs one snippet at a time, in a process that the subclass starts.

    Args:
        limits, step_limits: See `InterpreterSpec`.
        granted: The objects that the process is given. A wait for their approval is not part of a step.
    """

    def __init__(
        self, limits: Limits, step_limits: Limits | LimitSpec | None, granted: Iterable[object]
    ) -> None:
        self._limits = limits
        self._set_step_limits(step_limits)
        # Only a client can be on a leash that waits for approval.
        self._granted_clients = [each for each in map(capability_of, granted) if isinstance(each, Client)]
        self._token = new_token()
        self._process: Any = None
        self._streams: SessionStreams  # set together with `_process`
        self._cpu_used: float | None = None  # the process's CPU time after the last snippet, if still current
        self._idle_watch: CpuWatch | None = None
        self._kill_reason: ExitReason | None = None

    def _set_step_limits(self, given: Limits | Mapping[str, object] | None) -> None:
        self._step_limits, self._has_step_limits = checked_step_limits(given), given is not None
        self._step_seconds = with_default_limits(self._step_limits).deadline or 0.0

    @property
    def _output_limit(self) -> int:
        own, step = self._limits.output, self._step_limits.output
        if step is None:
            return DEFAULT_OUTPUT_BYTES if own is None else own
        return step if own is None else min(own, step)

    @property
    def alive(self) -> bool:
        """Whether the interpreter is running and can accept another snippet."""
        return self._process is not None and self.ended is None

    @property
    def ended(self) -> ExitReason | None:
        """The exit reason, or None while the interpreter runs.

        If this object killed the process, the exit reason says why.
        """
        if self._process is None or not self._streams.exit.done():
            return None
        reason: ExitReason = Killed() if self._streams.exit.cancelled() else self._streams.exit.result()
        return self._kill_reason if self._kill_reason is not None and isinstance(reason, Killed) else reason

    async def _wait_for_exit(self) -> ExitReason:
        await asyncio.wait([self._streams.exit])
        return self.ended or Killed()

    async def _run_snippet(
        self, message: bytes, seconds: float, on_output: Callable[[str], object] | None
    ) -> Result:
        if on_output is None:
            return await self._run(message, seconds, self._step_limits.cpu)
        streams, failures = self._streams, list[Exception]()
        stdout, stderr = OutputForwarder(on_output, self._token), OutputForwarder(on_output, self._token)

        def forward() -> None:
            try:
                stdout.forward_new_text(streams.output)
                stderr.forward_new_text(streams.errors)
            except Exception as error:  # noqa: BLE001 - raising now would leave the reply to the next snippet
                failures.append(error)
                streams.on_wait = None

        streams.on_wait = forward
        try:
            result = await self._run(message, seconds, self._step_limits.cpu)
        finally:
            streams.on_wait = None
        if failures:
            raise failures[0]
        stdout.forward_remaining_text(bytearray(result.stdout_bytes))
        stderr.forward_remaining_text(bytearray(result.stderr_bytes))
        return result

    async def _run(self, message: bytes, seconds: float, max_cpu: float | None) -> Result:
        self._stop_idle_watch()
        started, used, self._cpu_used = time.monotonic(), self._cpu_used, None
        if used is None:
            used, _ = await self._cpu_and_memory()
        streams = self._streams
        streams.clear()
        stopped: ExitReason | None = None
        watch: CpuWatch | None = None
        try:
            is_sent = streams.send_and_run(message)
            if (reply := streams.reply_if_complete()) is not None:
                await asyncio.sleep(0)  # or a loop of short snippets would starve other tasks
            else:
                async with self._time_limit(seconds) as limit:
                    if max_cpu is not None:
                        watch = CpuWatch(self._cpu_and_memory, used, max_cpu, partial(expire, limit))
                    try:
                        if not is_sent:
                            await streams.send(message)
                        reply = await streams.wait_for_reply(checked=True)
                    finally:
                        if watch is not None:
                            watch.task.cancel()
            if reply is None and self.alive:
                size = len(streams.output) + len(streams.errors)
                stopped = Limit("output", size, self._output_limit)
                reply = await self._interrupt(stopped)
        except TimeoutError:
            if not limit.expired():
                raise
            stopped = (watch and watch.exceeded) or self._timeout_reason(seconds)
            reply = await self._interrupt(stopped)
        except asyncio.CancelledError:
            # Without `uninterrupted`, a second cancellation would make `_interrupt` kill the process.
            await uninterrupted(self._interrupt(Killed()))
            raise
        cpu, memory = await self._cpu_and_memory()
        self._cpu_used = cpu
        output, errors = streams.output[:], streams.errors.replace(self._token.encode(), b"")
        reason = self._snippet_exit_reason(reply, stopped)
        if isinstance(reason, Exited):
            reason = exceeded_limit(reply, output, self._token) or reason
            reason = apply_output_limit(reason, output, errors, self._output_limit)
        else:
            apply_output_limit(reason, output, errors, self._output_limit)
            errors += await self._timeout_note(reason, used)
        if (
            reply is not None
            and "restart" in reply
            and (problem := await self._end_for_restart(reply["restart"]))
        ):
            errors += f"cannot restart the interpreter, because {problem}: use a `python` command\n".encode()
            reason = Exited(1)
        return Result(
            stdout_bytes=bytes(output),
            stderr_bytes=bytes(errors),
            reason=reason,
            **result_fields(reply),
            cpu=max(0.0, cpu - used),
            memory=memory,
            seconds=time.monotonic() - started,
        )

    def _time_limit(self, seconds: float) -> AbstractAsyncContextManager[asyncio.Timeout]:
        return timeout_excluding_approval_waits(seconds, self._granted_clients)

    def _grace(self) -> AbstractAsyncContextManager[asyncio.Timeout]:
        """Limit the wait for an interrupted snippet. A busy machine must not cost it its variables."""
        from wetware.host.run_clock import own_time_limit  # loads the RPC layer

        if (process := self._local_process()) is not None:
            return own_time_limit(process, INTERRUPT_GRACE_SECONDS)
        return asyncio.timeout(INTERRUPT_GRACE_SECONDS)

    def _local_process(self) -> Process | None:
        return self._process if isinstance(self._process, Process) else None

    def _timeout_reason(self, seconds: float, /) -> Limit:
        """Return why the last `_time_limit` has expired."""
        return Limit("deadline", seconds, seconds)

    async def _end_for_restart(self, _packages: object, /) -> str:
        """End the process with the reason `RESTART`, or return why not. The guest has listed its packages."""
        try:
            async with asyncio.timeout(INTERRUPT_GRACE_SECONDS + self._step_seconds):
                await self._streams.send(encode_request({"restart": RESTART.code}))
                await self._streams.read_to_end()
                await self._wait_for_exit()
        except TimeoutError:
            await self._kill(Killed())
            await self._wait_for_exit()
        return ""

    def _snippet_exit_reason(self, reply: dict[str, Any] | None, stopped: ExitReason | None) -> ExitReason:
        if reply is None or "done" not in reply:  # no "done": the snippet raised SystemExit
            assert self.ended is not None
            return self.ended
        if reply.get("interrupted"):
            return stopped or Killed()
        if reply.get("starved"):
            return Limit("memory", None, self._limits.memory, "raised MemoryError")
        return Exited(1 if reply.get("failed") else 0)

    async def _interrupt(self, why: ExitReason) -> dict[str, Any] | None:
        """Interrupt the snippet and return its reply, or None if the process had to be killed."""
        try:
            try:
                async with self._grace():
                    await self._streams.send(encode_request({"interrupt": True}))
                    reply = await self._streams.wait_for_reply(checked=False)
            except TimeoutError:  # the snippet may have replied in time, with much to decode
                reply = await self._streams.decoded_reply()
            if reply is not None:
                return reply
        except asyncio.CancelledError:
            await self._kill(why)
            raise
        await self._kill(why)
        await self._streams.read_to_end()
        return None

    async def _kill(self, why: ExitReason) -> None:
        self._kill_reason = self._kill_reason or why
        ended = self._process.kill()
        if inspect.isawaitable(ended):
            await ended

    async def _cpu_and_memory(self) -> tuple[float, int]:
        if isinstance(self._process, Process):
            return self._process.cpu_and_memory()
        info = self._process.info()
        info = await info if inspect.isawaitable(info) else info
        return info.cpu, info.memory

    async def _timeout_note(self, reason: ExitReason, cpu_before: float) -> bytes:
        if not is_timeout(reason):
            return b""
        try:
            info = self._process.info()
            return timeout_note(await info if inspect.isawaitable(info) else info, cpu_before)
        except WetwareError:  # the node is lost
            return b""

    def _watch_cpu_between_steps(self, at_least: float) -> None:
        """Kill the process if it uses one step's CPU time, and `at_least` seconds, before the next step."""
        if not self._has_step_limits:
            return
        self._stop_idle_watch()
        if not self._streams.exit.done():
            cpu = self._step_limits.cpu
            allowed = max(self._step_seconds if cpu is None else cpu, at_least)
            self._idle_watch = CpuWatch(self._cpu_and_memory, self._cpu_used, allowed, self._kill)

    def _stop_idle_watch(self, _exit: object = None) -> None:
        if self._idle_watch is not None:
            self._idle_watch.task.cancel()
