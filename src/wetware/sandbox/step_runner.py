"""Runs the snippets (steps) of a persistent interpreter's process within their limits.

Invariants:

1. A snippet is interrupted if it exceeds its time or output limit, or if its caller is cancelled; the state
   is preserved. If it does not stop within `INTERRUPT_GRACE_SECONDS`, the interpreter is killed, because a
   call into C or code that catches every exception cannot be interrupted. Repeated cancellation, which anyio
   delivers on every loop iteration, does not shorten the grace period.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.steps import in_steps
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import WetwareError
from wetware.process.reasons import RESTART, Exited, Killed, Limit, deadline_reached
from wetware.process.stimuli import Kill
from wetware.sandbox.replies import (
    encode_request,
    exceeded_limit,
    result_fields,
)
from wetware.sandbox.result import Result
from wetware.sandbox.result_files import finding_files
from wetware.sandbox.run import (
    apply_output_limit,
)
from wetware.sandbox.running import OutputForwarder
from wetware.sandbox.session_streams import SessionStreams
from wetware.sandbox.step_limits import (
    CpuWatch,
    expire,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.session_streams import Message
    from wetware.sandbox.step_meter import SessionProcess, StepMeter
    from wetware.sandbox.uploads import Upload
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.limits import Limits

__all__ = ["StepRunner"]

INTERRUPT_GRACE_SECONDS: Final = 1.0
"""How long an interrupted snippet may take to stop before the interpreter is killed."""


class StepRunner:
    """Runs one request at a time in an interpreter's process.

    Args:
        meter: The process, and the limits of its steps.
        token: The marker of its replies.
        limits: The limits of its whole life.
        has_step_limits: Whether step limits were given, and so also apply between steps.

    Attributes:
        process, streams: The process, and its standard streams.
        cpu_used: Its CPU time after the last snippet; None if that may be outdated.
        before_interrupt: Awaited with the reason before a snippet is interrupted.
        take_files: See `CurrentFiles.serve_results`.
    """

    def __init__(self, meter: StepMeter, token: str, limits: Limits, *, has_step_limits: bool) -> None:
        self.meter = meter
        self.token = token
        self.has_step_limits = has_step_limits
        self.process = cast("SessionProcess", meter.process)
        self.streams = SessionStreams(self.process, token, meter.max_output, limits.files)
        self.streams.exit.add_done_callback(self.stop_idle_watch)
        self.cpu_used: float | None = None
        self.before_interrupt: Callable[[ExitReason], Awaitable[None]] | None = None
        self.take_files: Callable[[], Awaitable[SavedFiles]] | None = None
        self._limits = limits
        self._idle_watch: CpuWatch | None = None
        self._kill_reason: ExitReason | None = None

    @property
    def ended(self) -> ExitReason | None:
        """The exit reason, or None while the interpreter runs.

        If this object killed the process, the exit reason says why.
        """
        if not self.streams.exit.done():
            return None
        reason: ExitReason = Killed() if self.streams.exit.cancelled() else self.streams.exit.result()
        return self._kill_reason if self._kill_reason is not None and isinstance(reason, Killed) else reason

    async def wait_for_exit(self) -> ExitReason:
        """Wait until the process has ended, and return why."""
        await asyncio.wait([self.streams.exit])
        return self.ended or Killed()

    async def run_snippet(
        self, message: bytes, seconds: float, on_output: Callable[[str], object] | None
    ) -> Result:
        """Like `run`, within the CPU time of a step. `on_output` gets the text as it is printed."""
        if on_output is None:
            return await self.run(message, seconds, self.meter.limits.cpu)
        streams, failures = self.streams, list[Exception]()
        forwarder = OutputForwarder(on_output, self.token, self.token)

        def forward() -> None:
            try:
                forwarder.forward(streams.output, streams.errors)
            except Exception as error:  # noqa: BLE001 - raising now would leave the reply to the next snippet
                failures.append(error)
                streams.on_wait = None

        streams.on_wait = forward
        try:
            result = await self.run(message, seconds, self.meter.limits.cpu)
        finally:
            streams.on_wait = None
        if failures:
            raise failures[0]
        forwarder.forward(result.stdout_bytes, result.stderr_bytes, final=True)
        return result

    async def upload(self, upload: Upload, seconds: float) -> Result:
        """Send a snippet's upload, which its `seconds` need not cover. Raises like `Upload.raise_refusal`."""
        streams, cpu = self.streams, self.meter.limits.cpu
        on_wait, streams.on_wait = streams.on_wait, None  # it follows the snippet's output by position
        sending = self.run(
            upload.pieces({"action": "upload"}), seconds + upload.seconds, cpu and cpu + upload.seconds
        )
        try:
            result = await uninterrupted(sending)  # an interrupt would wait behind it, and then kill
        finally:
            streams.on_wait = on_wait
        upload.raise_refusal(streams.reply, self._limits)
        return result

    async def run(self, message: Message, seconds: float, max_cpu: float | None) -> Result:
        """Send an encoded request, and return its result."""
        self.stop_idle_watch()
        started, used, self.cpu_used = time.monotonic(), self.cpu_used, None
        if used is None:
            used, _ = await self.meter.cpu_and_memory()
        streams = self.streams
        streams.clear()
        stopped: ExitReason | None = None
        try:
            is_sent = streams.send_and_run(message)
            if (reply := streams.reply_if_complete()) is not None:
                await asyncio.sleep(0)  # or a loop of short snippets would starve other tasks
            else:
                reply, stopped = await self._wait_for_reply(
                    b"" if is_sent else message, seconds, max_cpu, used
                )
                if stopped is not None:
                    reply = await self._interrupt(stopped)
        except asyncio.CancelledError:
            # Without `uninterrupted`, a second cancellation would leave the snippet running.
            await uninterrupted(self._interrupt(Killed()))
            if self.take_files is not None:  # or the node would keep them
                await self.take_files()
            raise
        cpu, memory = await self.meter.cpu_and_memory()
        self.cpu_used = cpu
        output, errors = streams.output[:], streams.errors.replace(self.token.encode(), b"")
        reason = self._snippet_exit_reason(reply, stopped)
        if isinstance(reason, Exited):
            reason = exceeded_limit(reply, output, self.token) or reason
            reason = apply_output_limit(reason, output, errors, self.meter.max_output)
        else:
            apply_output_limit(reason, output, errors, self.meter.max_output)
            errors += await self.meter.timeout_note(reason, used)
        fields = result_fields(reply)
        if fields["files"] and self.take_files is not None:
            steps = finding_files(fields["files"], await self.take_files())
            files = fields["files"] = await in_steps(steps, len(fields["files"]), None, streams.account)
            if files.size > streams.max_buffered:  # hard links, each of which its reader may copy
                fields["files"], reason = {}, Limit("output", files.size, streams.max_buffered)
        return Result(
            stdout_bytes=bytes(output),
            stderr_bytes=bytes(errors),
            reason=reason,
            **fields,
            cpu=max(0.0, cpu - used),
            memory=memory,
            seconds=time.monotonic() - started,
        )

    async def _wait_for_reply(
        self, unsent: Message, seconds: float, max_cpu: float | None, used: float
    ) -> tuple[dict[str, object] | None, Limit | None]:
        """Return the reply, or the limit for which to interrupt the snippet; neither after an exit."""
        streams = self.streams
        expiries = [deadline_reached(seconds)]
        watch: CpuWatch | None = None
        try:
            async with self.meter.time_limit(seconds, expiries.append) as limit:
                if max_cpu is not None:
                    watch = CpuWatch(self.meter.cpu_and_memory, used, max_cpu, partial(expire, limit))
                if unsent:
                    await streams.send(unsent)
                reply = await streams.wait_for_reply(checked=True)
        except TimeoutError:
            if not limit.expired():
                raise
            return None, (watch and watch.exceeded) or expiries[-1]
        finally:
            if watch is not None:
                watch.cancel()
        if reply is None and self.ended is None:
            return None, Limit("output", len(streams.output) + len(streams.errors), self.meter.max_output)
        return reply, None

    async def end_for_restart(self) -> None:
        """Make the idle process exit with the reason `RESTART`, or else kill it."""
        old_request = {"source": f"__import__('os')._exit({RESTART.code})", "name": "<restart>"}
        request = {"restart": RESTART.code, **old_request, "values": {}, "files": {}}
        await self.run(encode_request(request), INTERRUPT_GRACE_SECONDS + self.meter.seconds, None)
        if self.meter.local is not None:
            self.meter.local.executor.apply(Kill(self.meter.local.entry, RESTART))
        if self.ended is None:
            await self.end(Killed())

    def _snippet_exit_reason(self, reply: dict[str, Any] | None, stopped: ExitReason | None) -> ExitReason:
        if reply is None or "done" not in reply:  # no "done": the snippet raised SystemExit
            return self.ended or Exited(1)  # its code can write such a reply, and keep running
        if reply.get("interrupted"):
            return stopped or Killed()
        if reply.get("starved"):
            return Limit("memory", None, self._limits.memory, "raised MemoryError")
        code = reply.get("exit_code")
        if type(code) is int and 0 < code < 1 << 32:
            return Exited(code)
        return Exited(1 if reply.get("failed") else 0)

    async def _interrupt(self, why: ExitReason) -> dict[str, Any] | None:
        """Interrupt the snippet and return its reply, or None if the process had to be killed."""
        if self.before_interrupt is not None:
            await self.before_interrupt(why)
        try:
            async with self.meter.grace(INTERRUPT_GRACE_SECONDS):
                await self.streams.send(encode_request({"interrupt": True}))
                reply = await self.streams.wait_for_reply(checked=False)
        except TimeoutError:  # the snippet may have replied in time, with much to decode
            reply = await self.streams.decoded_reply()
        if reply is None:
            await self.end(why)
        return reply

    async def end(self, why: ExitReason) -> None:
        """Kill the process, and wait for its exit, whose reason is then `why`."""
        self._kill_reason = self._kill_reason or why
        await (self.meter.local or self.process).kill()  # a leash must not be able to refuse this
        await self.streams.read_to_end()

    async def close(self) -> None:
        """End the process, and stop reading from it."""
        try:
            with contextlib.suppress(WetwareError):  # its node is lost
                await (self.meter.local or self.process).__aexit__(None, None, None)
        finally:
            self.stop_idle_watch()
            await self.streams.close()

    def watch_cpu_between_steps(
        self, at_least: float, stop: Callable[[Limit], Awaitable[None]], spent: float = 0.0
    ) -> None:
        """Call `stop` if the process uses one step's CPU time, and `at_least` seconds, before the next."""
        self.stop_idle_watch()
        if not self.streams.exit.done():
            cpu = self.meter.limits.cpu
            allowed = max(self.meter.seconds if cpu is None else cpu, at_least)
            self._idle_watch = CpuWatch(self.meter.cpu_and_memory, self.cpu_used, allowed, stop, spent)

    @property
    def cpu_between_steps(self) -> float:
        """The CPU time that a local process has used under `watch_cpu_between_steps`."""
        if self._idle_watch is None or self._idle_watch.start is None or self.meter.local is None:
            return 0.0
        return self.meter.local.cpu_and_memory()[0] - self._idle_watch.start

    def stop_idle_watch(self, _exit: object = None) -> None:
        """End `watch_cpu_between_steps`."""
        if self._idle_watch is not None:
            self._idle_watch.cancel()
            self._idle_watch = None
