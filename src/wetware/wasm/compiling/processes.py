"""Runs compilations in child processes, with resource limits and a deadline.

Invariants:

1. For any module, the caller gets the compiled file or a typed error within the deadline, and no process
   leaks. A child is killed on every path except success.
2. A child is a confined helper process (`compiler_confinement.py`) that serves only one account. The node
   sets its limits, and bounds what it reads of a reply.
3. The bytecode and the result go through a socket, so what is compiled is exactly what was hashed, and the
   child cannot change a result later.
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
import io
import math
import os
import resource
import signal
import socket
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, NamedTuple

from wetware.base.system.scratch import scratch_file
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LimitError, WetwareError
from wetware.wasm.compiling.compile_child import (
    LOW_PRIORITY_ARGUMENT,
    MAX_MESSAGE_BYTES,
    REPLY_HEADER,
    REQUEST_HEADER,
    STATUS_COMPILE_ERROR,
    STATUS_COMPILED,
    STATUS_OUT_OF_MEMORY,
)
from wetware.wasm.compiling.turns import compiler_payer, current_account
from wetware.wasm.runtime.engine import InvalidModuleError, compiler_message
from wetware.wasm.system.helper_process import ENGINE_VARIABLES, inherited, start_helper

if TYPE_CHECKING:
    from collections.abc import Sequence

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

DEFAULT_COMPILE_FUNCTION = "wetware.wasm.compiling.compile_functions:compile_for_cache"
CLI_COMPILE_FUNCTION = "wetware.wasm.compiling.compile_functions:compile_for_cli_engine"
PULLEY_COMPILE_FUNCTION = "wetware.wasm.compiling.compile_functions:compile_for_pulley"
WORKER_COMPILE_FUNCTION = "wetware.wasm.compiling.compile_functions:compile_for_worker"
PULLEY_WORKER_COMPILE_FUNCTION = "wetware.wasm.compiling.compile_functions:compile_for_pulley_worker"

CHILD_IDLE_TIMEOUT_SECONDS: Final = 10.0
"""How long a child waits for another module."""
MAX_IDLE_CHILDREN: Final = 4
"""The number of children that wait. Accounts take turns, so one would be replaced at each request."""
MAX_MODULE_BYTES_FOR_CHILD_REUSE: Final = 4 * 1024 * 1024
"""The module size above which a child is not reused, because it may have grown too much."""

_COMPILE_SECONDS_PER_BYTE: Final = 2e-6
"""The approximate CPU time to compile one byte of code."""
_MAX_REPORTED_PROGRESS: Final = 0.95
"""The highest progress that is reported."""

_MAX_LOW_PRIORITY_THREADS: Final = 8
"""With this many threads, compiling the Python interpreter takes 1.4 GiB of address space."""

_CHUNK_BYTES: Final = 1024 * 1024
_MAX_OUTPUT_BYTES: Final = 4 << 30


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


class _Purpose(NamedTuple):
    """The requests that a child may serve. A process's priority cannot be raised again once it is lowered."""

    account: str | None
    low_priority: bool


class CompilerProcessPool:
    """The compiler subprocesses of one node. Call `close` to end them.

    Test: `test_compiling.py`.
    """

    def __init__(self) -> None:
        self._semaphores: dict[CompileLimits, asyncio.Semaphore] = {}
        self._idle: dict[_Purpose, tuple[_Child, asyncio.TimerHandle]] = {}  # the oldest is first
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
        descriptors: Sequence[int] = (),
    ) -> float:
        """Compile a module into an existing file, such as one from `CompiledCache.create_scratch_file`.

        Args:
            bytecode: The module.
            output: The file that receives the native code. After an error, its content is undefined.
            allowance: The limits of the compilation.
            compiler: The name (`package.module:function`) of a function from bytecode to native code.
            code_bytes: The module's code size, for `progress`; 0 if unknown.
            max_bytes: The maximum size of the native code; 0 for 4 GiB.
            descriptors: Open files, which the function gets as further arguments.

        Returns:
            The seconds that it took, without the wait for other compilations.

        Raises:
            InvalidModuleError: The compiler rejected the module; the error has the compiler's message.
            CompileLimitError: A limit was reached: "compile-seconds", "compile-memory", "compile-cpu" or
                "compile-output".
            BrokenError: The child could not start, or exited without a reply.
        """
        async with self._semaphores.setdefault(allowance, asyncio.Semaphore(allowance.concurrency)):
            purpose = _Purpose(current_account(), allowance.low_priority)
            child = await self._acquire_child(purpose)
            if code_bytes:
                self._estimated_seconds[child] = code_bytes * _COMPILE_SECONDS_PER_BYTE
            try:
                started = time.monotonic()
                await child.compile(bytecode, output, allowance, compiler, max_bytes, descriptors)
                return time.monotonic() - started
            finally:
                self._estimated_seconds.pop(child, None)
                if (charge := compiler_payer.get()) is not None:
                    charge(child.cpu_seconds)
                if (
                    child.usable
                    and purpose not in self._idle
                    and not descriptors  # or it could keep them
                    and not self._closed
                    and len(bytecode) <= MAX_MODULE_BYTES_FOR_CHILD_REUSE
                ):
                    self._keep_idle_child(purpose, child)
                else:
                    await uninterrupted(child.kill_and_clean_up())

    async def _acquire_child(self, purpose: _Purpose) -> _Child:
        await self._reap()
        if self._closed:
            raise ClosedError("cannot compile: this node is closed")
        if purpose in self._idle:
            if (child := self._take_idle_child(purpose)).is_alive:
                return child
            self._killed_children.append(child)
        try:
            return _Child(low_priority=purpose.low_priority)
        except OSError as error:
            raise BrokenError(f"cannot start the compiler process: {error.strerror or error}") from None

    def _keep_idle_child(self, purpose: _Purpose, child: _Child) -> None:
        if len(self._idle) >= MAX_IDLE_CHILDREN:
            self._kill_idle_child(next(iter(self._idle)))
        timer = asyncio.get_running_loop().call_later(
            CHILD_IDLE_TIMEOUT_SECONDS, self._kill_idle_child, purpose
        )
        self._idle[purpose] = child, timer

    def _take_idle_child(self, purpose: _Purpose) -> _Child:
        child, timer = self._idle.pop(purpose)
        timer.cancel()
        return child

    def _kill_idle_child(self, purpose: _Purpose) -> None:
        """Kill a child. `_reap` waits for it later."""
        self._killed_children.append(child := self._take_idle_child(purpose))
        child.kill()

    async def _reap(self) -> None:
        while self._killed_children:
            await uninterrupted(self._killed_children.pop().kill_and_clean_up())

    async def close(self) -> None:
        """Stop the idle children. Every compilation must have finished or been cancelled. Idempotent."""
        self._closed = True
        for purpose in [*self._idle]:
            self._kill_idle_child(purpose)
        await self._reap()


class _Child:
    """A child process that runs the compiler. Raises `OSError` if it cannot start.

    Attributes:
        usable: Whether the child is waiting for another request.
    """

    def __init__(self, *, low_priority: bool) -> None:
        self.usable = False
        self._used_before = 0.0
        environment = inherited(ENGINE_VARIABLES)
        if low_priority:
            # glibc reserves 64 MiB for each thread, so 32 CPUs would use up the lower limit on address space.
            environment.setdefault("MALLOC_ARENA_MAX", str(_MAX_LOW_PRIORITY_THREADS))
            if (os.cpu_count() or 1) > _MAX_LOW_PRIORITY_THREADS:
                environment.setdefault("RAYON_NUM_THREADS", str(_MAX_LOW_PRIORITY_THREADS))
        with contextlib.ExitStack() as cleanup:
            # Send stderr to a file: an unread pipe would fill up and block the child.
            self._errors = cleanup.enter_context(scratch_file())
            self._socket, theirs = map(cleanup.enter_context, socket.socketpair())
            self._helper = start_helper(
                "wetware.wasm.compiling.compile_child:main",
                str(theirs.fileno()),
                *[LOW_PRIORITY_ARGUMENT] * low_priority,
                variables=environment,
                descriptors=[theirs.fileno()],
                stderr=self._errors,
            )
            cleanup.pop_all()
        theirs.close()
        self._socket.setblocking(False)
        self._process = self._helper.process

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
        self,
        bytecode: bytes,
        output: Path,
        allowance: CompileLimits,
        compiler: str,
        max_bytes: int,
        descriptors: Sequence[int],
    ) -> None:
        self.usable = False
        self._used_before = self._cpu_seconds()
        try:
            async with asyncio.timeout(allowance.seconds):
                try:
                    self._set_limits(allowance)
                    await self._send_request(compiler.encode(), bytecode, descriptors)
                    code, message = await self._receive_reply(output, len(bytecode), max_bytes)
                except ConnectionError, ProcessLookupError:  # the child's exit code says why
                    code = await self._helper.wait()
                    said = os.pread(self._errors.fileno(), MAX_MESSAGE_BYTES, 0).decode(errors="replace")
                    raise _error_for_failed_child(code, said, allowance) from None
        except TimeoutError:
            raise CompileLimitError(
                f"compiling the program took longer than {allowance.seconds:g} seconds; try again when the "
                "node's machine is less busy, raise the limit (--compile-time), or strip the program",
                limit="compile-seconds",
                used=allowance.seconds,
                allowed=allowance.seconds,
            ) from None
        except OSError as error:
            raise BrokenError(
                f"cannot use the compiler process: {error.strerror or error}; check the node's memory and "
                "resource limits"
            ) from None
        self.usable = code in (STATUS_COMPILED, STATUS_COMPILE_ERROR)
        if not self.usable:
            raise _error_for_failed_child(code, message, allowance)
        if code == STATUS_COMPILE_ERROR:
            raise InvalidModuleError(message)

    def _set_limits(self, allowance: CompileLimits) -> None:
        until = math.ceil(self._used_before) + allowance.cpu_seconds if allowance.cpu_seconds else 0
        resource.prlimit(self._process.pid, resource.RLIMIT_CORE, (0, 0))
        for what, wanted in (
            (resource.RLIMIT_AS, allowance.memory_bytes),
            (resource.RLIMIT_FSIZE, allowance.memory_bytes),
            (resource.RLIMIT_CPU, until),
        ):
            _, hard = resource.prlimit(self._process.pid, what)
            fits = wanted and (hard == resource.RLIM_INFINITY or wanted < hard)
            # The soft limit, whose signal identifies the cause, and which the next request can raise.
            resource.prlimit(self._process.pid, what, (wanted if fits else hard, hard))

    async def _send_request(self, compiler: bytes, bytecode: bytes, descriptors: Sequence[int]) -> None:
        header = REQUEST_HEADER.pack(len(compiler), len(bytecode))
        socket.send_fds(self._socket, [header + compiler], descriptors)  # the socket's buffer is empty
        await asyncio.get_running_loop().sock_sendall(self._socket, bytecode)

    async def _receive_reply(self, output: Path, module_bytes: int, max_bytes: int) -> tuple[int, str]:
        """Write a result to `output`. Return the reply's code and message."""
        await self._receive(REPLY_HEADER.size, header := io.BytesIO())
        code, length = REPLY_HEADER.unpack(header.getvalue())
        if code != STATUS_COMPILED:
            if length > MAX_MESSAGE_BYTES:
                raise BrokenError("the compiler process gave an invalid reply; please report the program")
            await self._receive(length, message := io.BytesIO())
            return code, message.getvalue().decode(errors="replace")
        if length > (allowed := max_bytes or _MAX_OUTPUT_BYTES):
            raise CompileLimitError(
                f"a module of {module_bytes} bytes compiles to {length} bytes, but the limit for its size "
                f"is {allowed}; declare fewer or smaller memories and tables",
                limit="compile-output",
                used=length,
                allowed=allowed,
            )
        with output.open("wb") as file:
            await self._receive(length, file)
        return code, ""

    async def _receive(self, size: int, into: IO[bytes]) -> None:
        while size:
            chunk = await asyncio.get_running_loop().sock_recv(self._socket, min(size, _CHUNK_BYTES))
            if not chunk:
                raise ConnectionResetError
            size -= into.write(chunk)
            await asyncio.sleep(0)  # `sock_recv` does not yield for as long as the child keeps up

    def kill(self) -> None:
        self.usable = False
        self._helper.kill()

    async def kill_and_clean_up(self) -> None:
        """Kill the child, wait for it, and always close its socket and file."""
        self.kill()
        with self._socket, self._errors:
            await self._helper.wait()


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
    if code == -signal.SIGSYS:
        return BrokenError(
            "the system call filter of this service has killed the compiler process: allow the calls "
            "`seccomp` and `landlock_*`, or set `SystemCallErrorNumber=EPERM` in its unit"
        )
    return BrokenError(f"the compiler process exited with code {code}: {compiler_message(message)}")
