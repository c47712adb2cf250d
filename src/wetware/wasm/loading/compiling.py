"""Runs compilations in child processes, with resource limits and a deadline.

Invariants:

1. For any module, the caller gets the compiled file or a typed error within the deadline, and no process
   leaks. A child is killed on every path except success, and exits by itself if this process dies.
2. A child is a new Python process (spawned, never forked) with this one's import path, minus the current
   directory.
3. The bytecode is sent through a pipe, not by file name, so what is compiled is exactly what was hashed.
4. After a module of ordinary size, a child waits `CHILD_IDLE_TIMEOUT_SECONDS` for another, because starting
   one takes longer than most compilations.
5. Programs of the node's user compile at normal priority, and those from guests and peers at idle priority
   (`CompileLimits.low_priority`).
6. At most `CompileLimits.concurrency` compilations with the same limits run at a time. Others queue, and
   their deadline starts with their turn. So guests' programs delay only other guests.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import signal
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Final

from wetware.base.scratch import scratch_file
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LimitError, WetwareError
from wetware.wasm.child_environment import without_credentials
from wetware.wasm.engine import InvalidModuleError, compiler_message
from wetware.wasm.installation import check_installation_unchanged
from wetware.wasm.loading.compile_child import (
    LOW_PRIORITY_ARGUMENT,
    MAX_MESSAGE_BYTES,
    REPLY_HEADER,
    REQUEST_HEADER,
    STATUS_COMPILE_ERROR,
    STATUS_COMPILED,
    STATUS_OUT_OF_MEMORY,
    STATUS_TOO_LARGE,
)

__all__ = [
    "BACKGROUND_LIMITS",
    "DEFAULT_COMPILE_FUNCTION",
    "TRUSTED_PROGRAM_LIMITS",
    "UNTRUSTED_PROGRAM_LIMITS",
    "CompileLimitError",
    "CompileLimits",
    "CompilerProcessPool",
    "trusted_limits",
    "untrusted_limits",
]

DEFAULT_COMPILE_FUNCTION = "wetware.wasm.engine:compile_for_cache"
CLI_COMPILE_FUNCTION = "wetware.wasm.engine:compile_for_cli_engine"
PULLEY_COMPILE_FUNCTION = "wetware.wasm.engine:compile_for_pulley"
WORKER_COMPILE_FUNCTION = "wetware.wasm.engine:compile_for_worker"
PULLEY_WORKER_COMPILE_FUNCTION = "wetware.wasm.engine:compile_for_pulley_worker"

CHILD_IDLE_TIMEOUT_SECONDS: Final = 10.0
"""How long a child waits for another module."""
MAX_MODULE_BYTES_FOR_CHILD_REUSE: Final = 4 * 1024 * 1024
"""The module size above which a child is not reused, because it may have grown too much."""

_COMPILE_SECONDS_PER_BYTE: Final = 2e-6
"""The approximate CPU time to compile one byte of code."""
_MAX_REPORTED_PROGRESS: Final = 0.95
"""The highest progress that is reported."""

_MAX_LOW_PRIORITY_THREADS: Final = 8
"""With this many threads, compiling the Python interpreter takes 1.4 GiB of address space."""

_PIPE_CHUNK_BYTES: Final = 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class CompileLimits:
    """The limits of one compilation.

    Attributes:
        seconds: The wall-clock timeout.
        memory_bytes: The child's address space limit; 0 for none. Not enforced on Windows.
        cpu_seconds: The CPU time limit over all the child's threads; 0 for none. Not enforced on Windows.
        concurrency: The maximum number of concurrent compilations.
        low_priority: Whether to run at idle priority.
    """

    seconds: float = 3600.0
    memory_bytes: int = 6 * 1024 * 1024 * 1024
    cpu_seconds: int = 0
    concurrency: int = 2
    low_priority: bool = False


TRUSTED_PROGRAM_LIMITS: Final = CompileLimits(cpu_seconds=600)
"""The default limits for programs that the node's own user runs.

They allow more than six times the CPU time and twice the memory that the largest known program needs (99 MB:
92 s, 2.2 GB). The wall-clock timeout is very long, because compilation is slow on a busy machine.
"""
BACKGROUND_LIMITS: Final = replace(TRUSTED_PROGRAM_LIMITS, concurrency=1, low_priority=True)
"""The limits for background recompilation of programs that already run."""
UNTRUSTED_PROGRAM_LIMITS: Final = CompileLimits(
    seconds=60.0, memory_bytes=2 * 1024 * 1024 * 1024, cpu_seconds=120, concurrency=1, low_priority=True
)
"""The default limits for programs that guests and peers send."""


def trusted_limits(seconds: float | None = None) -> CompileLimits:
    """Return the limits for compiling the node's own programs (`TRUSTED_PROGRAM_LIMITS`).

    If `seconds` is given, that wall-clock timeout replaces the CPU time limit.
    """
    return (
        TRUSTED_PROGRAM_LIMITS
        if seconds is None
        else replace(TRUSTED_PROGRAM_LIMITS, seconds=seconds, cpu_seconds=0)
    )


def untrusted_limits(seconds: float | None = None, memory_bytes: int | None = None) -> CompileLimits:
    """Return the limits for compiling programs from guests and peers (`UNTRUSTED_PROGRAM_LIMITS`).

    The arguments override the timeout and the memory limit. The CPU limit is derived from the timeout.
    """
    allowance = UNTRUSTED_PROGRAM_LIMITS
    if seconds is not None:
        allowance = replace(allowance, seconds=seconds, cpu_seconds=math.ceil(2 * seconds))
    return allowance if memory_bytes is None else replace(allowance, memory_bytes=memory_bytes)


class CompileLimitError(LimitError):
    """A compilation was stopped because it took too long or used too much memory."""


class CompilerProcessPool:
    """The compiler subprocesses of one node. Call `close` to end them.

    Test: `test_compiling.py`.
    """

    def __init__(self) -> None:
        self._semaphores: dict[CompileLimits, asyncio.Semaphore] = {}
        self._idle: _Child | None = None
        self._idle_timer: asyncio.TimerHandle | None = None
        self._killed_children: list[_Child] = []
        self._closed = False
        self._estimated_seconds: dict[_Child, float] = {}  # the estimated CPU seconds of each

    @property
    def progress(self) -> float | None:
        """Return the approximate completed fraction of the longest compilation, or None. Thread-safe."""
        measured = dict(self._estimated_seconds)
        if not measured:
            return None
        child = max(measured, key=measured.__getitem__)
        return min(child.cpu_seconds / measured[child], _MAX_REPORTED_PROGRESS)

    async def compile(
        self,
        bytecode: bytes,
        output: Path,
        allowance: CompileLimits = TRUSTED_PROGRAM_LIMITS,
        *,
        compiler: str = DEFAULT_COMPILE_FUNCTION,
        code_bytes: int = 0,
        max_bytes: int = 0,
    ) -> float:
        """Compile a module into an existing file, such as one from `CompiledCache.create_scratch_file`.

        Args:
            bytecode: The module.
            output: The file that receives the native code. After an error, its content is undefined.
            allowance: The limits of the compilation.
            compiler: The name (`package.module:function`) of a function from bytecode to native code.
            code_bytes: The module's code size, for `progress`; 0 if unknown.
            max_bytes: The maximum size of the native code; 0 for none.

        Returns:
            The seconds that it took, without the wait for other compilations.

        Raises:
            InvalidModuleError: The compiler rejected the module; the error has the compiler's message.
            CompileLimitError: A limit was reached: "compile-seconds", "compile-memory", "compile-cpu" or
                "compile-output".
            BrokenError: The child could not start, or exited without a reply.
        """
        async with self._semaphores.setdefault(allowance, asyncio.Semaphore(allowance.concurrency)):
            child = await self._acquire_child(low_priority=allowance.low_priority)
            if code_bytes:
                self._estimated_seconds[child] = code_bytes * _COMPILE_SECONDS_PER_BYTE
            try:
                started = time.monotonic()
                await child.compile(bytecode, output, allowance, compiler, max_bytes)
                return time.monotonic() - started
            finally:
                self._estimated_seconds.pop(child, None)
                if (
                    child.usable
                    and self._idle is None
                    and not self._closed
                    and len(bytecode) <= MAX_MODULE_BYTES_FOR_CHILD_REUSE
                ):
                    self._keep_idle_child(child)
                else:
                    await uninterrupted(child.kill_and_clean_up())

    async def _acquire_child(self, *, low_priority: bool) -> _Child:
        if self._closed:
            raise ClosedError("cannot compile: this node is closed")
        await self._reap()
        child, self._idle = self._idle, None
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        if child is not None:
            if child.is_alive and child.low_priority == low_priority:
                return child
            await uninterrupted(child.kill_and_clean_up())
        # Cancelling halfway through the start would leak a process.
        return await uninterrupted(_Child.start(low_priority=low_priority), self._kill_child)

    def _keep_idle_child(self, child: _Child) -> None:
        self._idle = child
        self._idle_timer = asyncio.get_running_loop().call_later(
            CHILD_IDLE_TIMEOUT_SECONDS, self._on_idle_timeout, child
        )

    def _on_idle_timeout(self, child: _Child) -> None:
        if self._idle is child:
            self._idle = None
            self._kill_child(child)

    def _kill_child(self, child: _Child) -> None:
        """Kill a child. `_reap` waits for it later."""
        child.kill()
        self._killed_children.append(child)

    async def _reap(self) -> None:
        while self._killed_children:
            await uninterrupted(self._killed_children.pop().kill_and_clean_up())

    async def close(self) -> None:
        """Stop the idle child. Every compilation must have finished or been cancelled. Idempotent."""
        self._closed = True
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        if self._idle is not None:
            self._killed_children.append(self._idle)
            self._idle = None
        await self._reap()


class _Child:
    """A child process that runs the compiler.

    Attributes:
        usable: Whether the child is waiting for another request.
        low_priority: See `CompileLimits.low_priority`. A process's priority cannot be raised again once it is
            lowered.
    """

    def __init__(self, process: asyncio.subprocess.Process, errors: IO[bytes], *, low_priority: bool) -> None:
        self._process = process
        self._errors = errors
        self.usable = False
        self.low_priority = low_priority
        self._used_before = 0.0

    @classmethod
    async def start(cls, *, low_priority: bool) -> _Child:
        check_installation_unchanged()
        environment = {**without_credentials(), "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
        if low_priority:
            # glibc reserves 64 MiB for each thread, so 32 CPUs would use up the lower limit on address space.
            environment.setdefault("MALLOC_ARENA_MAX", str(_MAX_LOW_PRIORITY_THREADS))
            if (os.cpu_count() or 1) > _MAX_LOW_PRIORITY_THREADS:
                environment.setdefault("RAYON_NUM_THREADS", str(_MAX_LOW_PRIORITY_THREADS))
        with contextlib.ExitStack() as cleanup:
            try:
                # Send stderr to a file: an unread pipe would fill up and block the child.
                errors = cleanup.enter_context(scratch_file())
                process = await asyncio.create_subprocess_exec(
                    *(
                        sys.executable,
                        "-P",
                        "-m",
                        "wetware.wasm.loading.compile_child",
                        *([LOW_PRIORITY_ARGUMENT] * low_priority),
                    ),
                    stdin=asyncio.subprocess.PIPE,
                    stdout=asyncio.subprocess.PIPE,
                    stderr=errors,
                    env=environment,
                    start_new_session=True,  # Ctrl-C reaches only this process, which kills the child
                )
            except OSError as error:
                raise BrokenError(f"cannot start the compiler process: {error.strerror or error}") from None
            cleanup.pop_all()
        return cls(process, errors, low_priority=low_priority)

    @property
    def is_alive(self) -> bool:
        return self._process.returncode is None

    @property
    def cpu_seconds(self) -> float:
        """Return the CPU time spent on the current module so far, or 0 if it is unavailable."""
        return self._cpu_seconds() - self._used_before

    def _cpu_seconds(self) -> float:
        try:
            fields = Path(f"/proc/{self._process.pid}/stat").read_text().rpartition(")")[2].split()
        except OSError:  # the child has ended, or this system has no such file
            return self._used_before
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    async def compile(
        self, bytecode: bytes, output: Path, allowance: CompileLimits, compiler: str, max_bytes: int
    ) -> None:
        self.usable = False
        self._used_before = self._cpu_seconds()
        try:
            async with asyncio.timeout(allowance.seconds):
                replied, code, message = await self._send_compile_request(
                    bytecode, output, allowance, compiler, max_bytes
                )
        except TimeoutError:
            raise CompileLimitError(
                f"compiling the program took longer than {allowance.seconds:g} seconds; raise the limit "
                "(--compile-time), or strip the program",
                limit="compile-seconds",
                used=allowance.seconds,
                allowed=allowance.seconds,
            ) from None
        if replied and code == STATUS_TOO_LARGE:
            raise CompileLimitError(
                f"a module of {len(bytecode)} bytes compiles to {message} bytes, but the limit for its size "
                f"is {max_bytes}; declare fewer or smaller memories and tables",
                limit="compile-output",
                used=int(message),
                allowed=max_bytes,
            )
        self.usable = replied and code in (STATUS_COMPILED, STATUS_COMPILE_ERROR)
        if not self.usable:
            raise _error_for_failed_child(code, message, allowance)
        if code == STATUS_COMPILE_ERROR:
            raise InvalidModuleError(message)

    async def _send_compile_request(
        self, bytecode: bytes, output: Path, allowance: CompileLimits, compiler: str, max_bytes: int
    ) -> tuple[bool, int, str]:
        """Send a compile request to the child.

        Return whether the child replied, the reply's code (or else the child's exit code), and the message.
        """
        stdin, stdout = self._process.stdin, self._process.stdout
        if stdin is None or stdout is None:  # pragma: no cover - both were asked for
            raise BrokenError("the compiler process has no pipes")
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # the child's exit code says why
            names = compiler.encode(), os.fsencode(output)
            limits = allowance.memory_bytes, allowance.cpu_seconds, max_bytes
            stdin.write(REQUEST_HEADER.pack(len(bytecode), *limits, *map(len, names)) + b"".join(names))
            for start in range(0, len(bytecode), _PIPE_CHUNK_BYTES):
                stdin.write(bytecode[start : start + _PIPE_CHUNK_BYTES])
                await stdin.drain()
        try:
            code, length = REPLY_HEADER.unpack(await stdout.readexactly(REPLY_HEADER.size))
            return True, code, (await stdout.readexactly(length)).decode(errors="replace")
        except asyncio.IncompleteReadError:
            ended = await self._process.wait()
            self._errors.seek(0)
            return False, ended, self._errors.read(MAX_MESSAGE_BYTES).decode(errors="replace")

    def kill(self) -> None:
        self.usable = False
        with contextlib.suppress(ProcessLookupError):
            self._process.kill()

    async def kill_and_clean_up(self) -> None:
        """Kill the child, wait for it, and always close its pipe and file."""
        self.kill()
        if self._process.stdin is not None:
            self._process.stdin.close()
        try:
            await self._process.wait()
        finally:
            self._errors.close()


def _error_for_failed_child(code: int, message: str, allowance: CompileLimits) -> WetwareError:
    """Return the error for a child that failed its request, or died before replying."""
    if code == -getattr(signal, "SIGXCPU", 0) and allowance.cpu_seconds:
        return CompileLimitError(
            f"compiling the program took more than {allowance.cpu_seconds} seconds of CPU; "
            "raise the limit (--compile-time), or strip the program",
            limit="compile-cpu",
            used=allowance.cpu_seconds,
            allowed=allowance.cpu_seconds,
        )
    # The compiler aborts if an allocation fails, and the kernel kills a process that uses too much memory.
    if code in {STATUS_OUT_OF_MEMORY, -getattr(signal, "SIGKILL", 0)} or "memory allocation" in message:
        return CompileLimitError(
            f"compiling the program took more than {allowance.memory_bytes} bytes of memory; "
            "raise the limit, or strip the program",
            limit="compile-memory",
            used=allowance.memory_bytes,
            allowed=allowance.memory_bytes,
        )
    return BrokenError(f"the compiler process exited with code {code}: {compiler_message(message)}")
