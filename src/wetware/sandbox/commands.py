"""A session's commands, which run beside its interpreter and on the same files.

Invariants:

1. A session is not idle while one of its commands runs.
2. `run` kills its command at a limit and on cancellation. The session survives that, unless its worker
   cannot be interrupted; the result then has the session's exit reason.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import math
import re
import time
from collections.abc import Sequence
from functools import partial
from signal import SIGKILL
from typing import TYPE_CHECKING, Final, NamedTuple, Self, TypedDict, Unpack

from wetware.base.keyword_arguments import check_names, to_seconds
from wetware.base.uninterrupted import shield, uninterrupted
from wetware.capnp.client import release
from wetware.errors import BrokenError, LocalError, NodeStoppingError, WetwareError
from wetware.host.run_clock import elapsed_cap
from wetware.process.reasons import NODE_CPU, Exited, Limit, deadline_reached
from wetware.sandbox.connection import SandboxEndedError, encoded, os_error
from wetware.sandbox.result import Result
from wetware.sandbox.run import apply_output_limit, as_bytes
from wetware.sandbox.running import STOP_GRACE_SECONDS, OutputForwarder, start_task, streaming
from wetware.sandbox.step_limits import CpuWatch, expire
from wetware.spawn.process_info import reason_of
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    import os
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.connection import Connect, Connection
    from wetware.sandbox.step_meter import StepMeter
    from wetware.schema.sandbox_capnp import Command as CommandClient
    from wetware.schema.sandbox_capnp import (
        Command_WaitResults,
    )

__all__ = ["Command", "CommandInput", "CommandOptions", "Commands", "Output", "starts_job"]

_KILL_CHECK_SECONDS: Final = 1.0
_MAX_KILL_CHECKS: Final = 60
_TIMEOUT_OF_A_SNIPPET: Final = -1.0
"""See `sandbox.capnp:Sandbox.start`."""


class CommandOptions(TypedDict, total=False):
    """How a command starts.

    Attributes:
        cwd: Its working directory; by default "/".
        env: Environment variables, in addition to the session's.
        merge_stderr: Whether its standard error goes to its standard output, in the order of the writes.
    """

    cwd: str | os.PathLike[str] | None
    env: Mapping[str, str] | None
    merge_stderr: bool


class CommandInput(CommandOptions, total=False):
    """The arguments of `Commands.run`: those of `CommandOptions`, and the following.

    Attributes:
        stdin: The standard input.
        timeout: When the command is killed: seconds, or text such as "5s". By default, as for a snippet.
        on_output: Called with text from stdout and stderr as it is printed.
    """

    stdin: str | bytes
    timeout: float | str | None
    on_output: Callable[[str], object] | None


class Output(NamedTuple):
    """The next bytes of a command's streams. One of them may be empty."""

    stdout: bytes
    stderr: bytes


class Command:
    """A command in the background. `async for` yields its `Output`, and leaving `async with` kills it.

    Like a process with pipes, it blocks while 256 KiB of a stream are unread.

    Attributes:
        pid: The number by which the sandbox's programs know it.
    """

    _step_output = 0  # the limit of its output, if its node enforces step limits

    def __init__(
        self,
        connection: Connection,
        client: CommandClient,
        pid: int,
        ended: asyncio.Task[Command_WaitResults],
    ) -> None:
        self.pid = pid
        self._connection, self._client, self._exit = connection, client, ended
        self._write_lock = asyncio.Lock()
        self._reading: asyncio.Task[Output] | None = None
        self._has_more = True

    async def write(self, content: bytes | str) -> None:
        """Write to its standard input, waiting for space. Raises `BrokenError` if that is closed."""
        whole = as_bytes(content)
        async with self._write_lock:
            for start in range(0, len(whole), CHUNK_BYTES):
                call = self._client.write(content=whole[start : start + CHUNK_BYTES])
                if (await self._connection.wait(call)).refused:
                    raise BrokenError(f"cannot write: command {self.pid} has ended, or its stdin is closed")

    async def close_stdin(self) -> None:
        """End its standard input, after all earlier writes."""
        async with self._write_lock:
            await self._connection.call(self._client.write(last=True))

    async def __aiter__(self) -> AsyncIterator[Output]:
        while self._has_more or self._reading is not None:
            # The call outlives a cancelled reader, or the output that it has taken would be lost.
            reading = self._reading = self._reading or start_task(self._read())
            output = await shield(reading)
            if self._reading is reading:  # else another reader has taken it
                self._reading = None
                if any(output):
                    yield output

    async def _read(self) -> Output:
        reply = await self._connection.wait(self._client.read())
        self._has_more = not reply.ended
        return Output(bytes(reply.stdout), bytes(reply.stderr))

    async def signal(self, number: int) -> None:
        """Send a signal to it and to the processes that it has started, if any of them still runs."""
        await self._connection.call(self._client.signal(number=int(number)))

    async def kill(self) -> None:
        """Send SIGKILL, and wait for the exit."""
        with contextlib.suppress(SandboxEndedError):
            await self.signal(SIGKILL)
            await self._connection.call(asyncio.wait([self._exit]))

    async def wait(self) -> int:
        """Return its exit code, or 128 plus a signal's number. Raises `ClosedError` if the session ends."""
        return (await shield(self._exit)).exit_code

    async def _exit_reason(self) -> ExitReason:
        """Like `wait`, but return the limit for which its node has killed it, if there is one."""
        reply = await shield(self._exit)
        return reason_of(reply.limit, "") if reply.limit.which == "limit" else Exited(reply.exit_code)

    def _discard_output(self) -> None:
        """Free the buffers of a command that has ended, although a traceback may still refer to it."""
        if self._exit.done():
            release(self._client)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await uninterrupted(self._close())

    async def _close(self) -> None:
        await self.kill()
        try:
            async for _ in self:  # the node keeps a command's buffers until they are read
                pass
        except WetwareError as error:  # a kept sandbox drops the unread output of a killed command
            if not isinstance(error, SandboxEndedError) and error.error_code != "output-dropped":
                raise


class Commands:
    """Runs commands in a session, also several at once and during a snippet.

    A command is text for `bash -c`, or a list of a program and its arguments.
    """

    def __init__(
        self,
        connect: Connect,
        *,
        starts_may_queue: bool = False,
        prepare: Callable[[Sequence[bytes], float], Awaitable[None]] | None = None,
    ) -> None:
        self._connect = connect
        self._prepare = prepare  # gets each command that may outlive its request, and its timeout
        self._starts_may_queue = starts_may_queue
        self._running: dict[asyncio.Task[Command_WaitResults], Command] = {}

    @property
    def running(self) -> list[Command]:
        """The commands that have not ended, oldest first."""
        return [command for ended, command in self._running.items() if not ended.done()]

    async def start(self, command: str | Sequence[str], **options: Unpack[CommandOptions]) -> Command:
        """Start a command in the background. The session's `limits` apply to it, but not its `step_limits`.

        Raises:
            OSError: The program or the directory cannot be used. It is also a `WetwareError`.
            ClosedError: The session has ended.
            LimitError: The session has too many commands.
            LocalError: An argument is invalid.
        """
        check_names(options, CommandOptions.__annotations__, "commands.start")
        if self._prepare is not None:
            await self._prepare(_arguments(command), 0.0)
        return await self._start(command, 0.0, **options)

    async def _start(
        self, command: str | Sequence[str], seconds: float, **options: Unpack[CommandOptions]
    ) -> Command:
        """Start a command. For `seconds`, see the `timeout` of `sandbox.capnp:Sandbox.start`."""
        argv, env = _arguments(command), _variables(options.get("env") or {})
        cwd, merged = encoded("cwd", options.get("cwd") or ""), bool(options.get("merge_stderr"))
        async with contextlib.AsyncExitStack() as stack:
            connection = await stack.enter_async_context(self._connect())
            reply = await connection.start(
                {"argv": argv, "env": env, "cwd": cwd, "merge_stderr": merged, "timeout": seconds}
            )
            if reply.errno:
                raise os_error(reply.errno, problem=reply.problem)
            ended = start_task(_wait_for_exit(connection, reply.command, stack.pop_all()))
        started = self._running[ended] = Command(connection, reply.command, reply.pid, ended)
        started._step_output = reply.step_output  # noqa: SLF001 - of this module
        ended.add_done_callback(self._running.pop)
        return started

    async def run(self, command: str | Sequence[str], **given: Unpack[CommandInput]) -> Result:
        """Run a command to completion, within the same limits as a snippet. Raises the errors of `start`.

        The result has no value and no files. Its `cpu` is what the whole session has used meanwhile.
        """
        if "background" in given:
            raise TypeError("commands.run() has no option 'background': use commands.start()")
        check_names(given, CommandInput.__annotations__, "commands.run")
        if inspect.iscoroutinefunction(callback := given.get("on_output")):
            run = partial(self.run, command, **given)
            return await streaming(lambda put: run(on_output=put), callback)
        stdin, timeout = as_bytes(given.get("stdin", b"")), given.get("timeout")
        seconds = None if timeout is None else to_seconds("timeout", timeout, maximum=math.inf)
        if self._prepare is not None and starts_job(argv := _arguments(command)):
            await self._prepare(argv, seconds or _TIMEOUT_OF_A_SNIPPET)
        began, has_ended = time.monotonic(), False
        async with self._connect() as connection:
            meter = connection.meter
            collected = _CollectedOutput(meter.max_output, given.get("on_output"))
            cpu, memory = before = await meter.cpu_and_memory()
            starting = self._start(
                command,
                _TIMEOUT_OF_A_SNIPPET if seconds is None else seconds,
                cwd=given.get("cwd"),
                env=given.get("env"),
                merge_stderr=given.get("merge_stderr", False),
            )
            try:
                reason = await self._supervise(starting, stdin, collected, seconds, meter, cpu)
                if isinstance(reason, Limit) or collected.is_over_limit:
                    await self._confirm_kill(connection)
            except SandboxEndedError as error:
                reason, has_ended = error.reason, True
            with contextlib.suppress(WetwareError):  # the node is lost
                cpu, memory = await meter.cpu_and_memory()
        with_output_limit = collected.finish(reason)
        note = await meter.timeout_note(reason, before[0])
        return Result(
            stdout_bytes=bytes(collected.output),
            stderr_bytes=bytes(collected.errors) + note,
            reason=reason if has_ended else with_output_limit,
            cpu=max(0.0, cpu - before[0]),
            memory=memory,
            seconds=time.monotonic() - began,
        )

    async def _supervise(
        self,
        starting: Awaitable[Command],
        stdin: bytes,
        collected: _CollectedOutput,
        asked: float | None,
        meter: StepMeter,
        used: float,
    ) -> ExitReason:
        seconds, max_cpu = meter.seconds if asked is None else asked, meter.limits.cpu
        expiries = [deadline_reached(seconds)]
        command, watch, limit = None, None, None
        try:
            if self._starts_may_queue:  # that wait is not the command's time
                async with asyncio.timeout(elapsed_cap(seconds)) as limit:
                    command = await starting
            with contextlib.ExitStack() as tasks:
                async with meter.time_limit(seconds, expiries.append) as limit:
                    command = command or await starting
                    if step_output := command._step_output:  # noqa: SLF001 - of this module
                        collected.limit = step_output
                        limit.reschedule(None)  # only the node knows the template's deadline, and its load
                    tasks.callback(start_task(_feed(command, stdin)).cancel)
                    if max_cpu is not None:
                        watch = CpuWatch(meter.cpu_and_memory, used, max_cpu, partial(expire, limit))
                        tasks.callback(watch.cancel)
                    if not await collected.read_from(command):
                        await command.kill()
                    return await command._exit_reason()  # noqa: SLF001 - as above
        except BaseException as error:
            is_due = isinstance(error, TimeoutError) and limit is not None and limit.expired()
            if command is not None:
                with contextlib.suppress(WetwareError):  # it would hide the first error
                    await uninterrupted(command.kill())
            if not is_due:
                if command is not None:
                    command._discard_output()  # noqa: SLF001 - as above
                raise
        if command is None and self._starts_may_queue:  # it never had its turn
            return Limit(NODE_CPU)
        if command is not None:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(collected.read_from(command), STOP_GRACE_SECONDS)
        return (watch and watch.exceeded) or expiries[-1]

    async def _confirm_kill(self, connection: Connection) -> None:
        """Wait while a worker computes instead of handling a kill. Raises `SandboxEndedError`."""
        answered = start_task(connection.wait(connection.sandbox.file(operation="stat", path=b"/")))
        try:
            cpu = -1.0
            for _ in range(_MAX_KILL_CHECKS):
                if (await asyncio.wait([answered], timeout=_KILL_CHECK_SECONDS))[0]:
                    # That refusal would pass for one of the command, which its sender would then repeat.
                    if getattr(answered.exception(), "error_code", "") != NodeStoppingError.error_code:
                        answered.result()
                    return
                before, (cpu, _memory) = cpu, await connection.meter.cpu_and_memory()
                if cpu == before:  # it is paused
                    return
        finally:
            answered.cancel()


class _CollectedOutput:
    def __init__(self, limit: int, on_output: Callable[[str], object] | None) -> None:
        self.output, self.errors = bytearray(), bytearray()
        self.limit = limit
        self._forwarder = None if on_output is None else OutputForwarder(on_output)

    @property
    def is_over_limit(self) -> bool:
        return len(self.output) + len(self.errors) > self.limit

    async def read_from(self, command: Command) -> bool:
        """Read to the end of the output. Return False if it exceeds the limit first."""
        async for stdout, stderr in command:
            self.output += stdout
            self.errors += stderr
            if self.is_over_limit:
                return False
            if self._forwarder is not None:
                self._forwarder.forward(self.output, self.errors)
        return True

    def finish(self, reason: ExitReason) -> ExitReason:
        reason = apply_output_limit(reason, self.output, self.errors, self.limit)
        if self._forwarder is not None:
            self._forwarder.forward(self.output, self.errors, final=True)
        return reason


async def _wait_for_exit(
    connection: Connection, client: CommandClient, use: contextlib.AsyncExitStack
) -> Command_WaitResults:
    async with use:
        return await connection.wait(client.wait())


async def _feed(command: Command, stdin: bytes) -> None:
    await command.write(stdin)  # fails if the command does not want all of it
    await command.close_stdin()


def starts_job(argv: Sequence[bytes]) -> bool:
    """Return whether a command may leave a background job behind, as with `nohup server &`."""
    return any(b"&" in word and re.search(rb"(?<![&<>|])&(?![&>])", word) for word in argv)


def _arguments(command: object) -> list[bytes]:
    argv = ["/bin/bash", "-c", command] if isinstance(command, str) else command
    if not isinstance(argv, Sequence) or isinstance(argv, bytes) or not argv:
        raise LocalError(
            f"invalid command {command!r:.80}: pass text, or a list of a program and its arguments"
        )
    return [encoded("a command's argument", each) for each in argv]


def _variables(env: Mapping[str, str]) -> list[bytes]:
    for name in env:
        if not name or b"=" in encoded("a variable's name", name):
            raise LocalError(f"invalid environment variable {name!r}: use a name without '='")
    return [encoded("env", name) + b"=" + encoded(f"env[{name!r}]", value) for name, value in env.items()]
