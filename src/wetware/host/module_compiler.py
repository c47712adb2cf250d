"""Compiles and imports the modules of Python programs in dedicated guests (`wasm/python/module_code.py`).

Invariants:

1. These processes have their own table. Other guests cannot see or kill them, and they use none of the node's
   pids.
2. Each process serves one program. It runs under limits, and has access only to the sources that it is sent.
3. Those limits are at most the spawner's. Importing counts against the spawner's `total_cpu`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError
from wetware.host.executor import Executor
from wetware.host.spawn_plan import SpawnPlan
from wetware.spawn.options import changed
from wetware.wasm.compiling.spawner import Spawner, helper_limits

if TYPE_CHECKING:
    from wetware.host.process import Process
    from wetware.process.reasons import ExitReason
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.runtime.engine import Engine
    from wetware.wasm.runtime.program import Program

__all__ = ["ModuleCompilers"]

MAX_COMPILERS: Final = 4
"""The maximum number of concurrent compiler processes. Beyond that, programs compile their own modules."""
COMPILE_MEMORY_BYTES: Final = 512 * 1024 * 1024
IMPORT_MEMORY_BYTES: Final = 512 * 1024 * 1024
IMPORT_CPU_SECONDS: Final = 120.0
"""CPU time limit for importing a program's modules in advance (`wasm/python/preloading.py`)."""
DEADLINE_SECONDS: Final = 600.0
"""The lifetime of each process. One that sleeps would otherwise keep its place forever."""
MAX_STDERR_BYTES: Final = 64 * 1024
MAX_CODE_BYTES: Final = 32 * 1024 * 1024
"""The maximum size of one module's compiled code."""

_LENGTH_PREFIX_BYTES: Final = 4  # the length prefix before each source and each result


class ModuleCompilers:
    """The compiler processes of one node.

    Args:
        engine: the engine. It must outlive this object.
        max_memory: the node's memory limit. Processes are refused or killed if this OS process exceeds it.
        accounting: charges the budgets of the node's ordinary processes.
    """

    def __init__(self, engine: Engine, max_memory: int | None, accounting: NodeMemory) -> None:
        self._accounting = accounting
        self._engine = engine
        self._max_memory = max_memory
        self._executor: Executor | None = None

    def _processes(self) -> Executor:
        if self._executor is None:
            self._executor = Executor(
                self._engine, runners=1, max_processes=MAX_COMPILERS, max_memory=self._max_memory
            )
        return self._executor

    async def run(
        self, program: Program, name: str, spawner: Spawner | None, isolated: WorkerCode | None = None
    ) -> tuple[ExitReason, str]:
        """Run a program without grants, in a worker if `isolated` is given. Return its reason and stderr.

        Raises `LimitError` if there is no capacity for the process.
        """
        limits = helper_limits(
            spawner,
            memory=IMPORT_MEMORY_BYTES,
            cpu=IMPORT_CPU_SECONDS,
            deadline=DEADLINE_SECONDS,
            output=MAX_STDERR_BYTES,
        )
        plan = SpawnPlan(program=program, name=name, limits=limits, channel="none", isolated=isolated)
        process = self._processes().start(changed(plan, stdout="null", stderr="capture"))
        try:
            reason = await process.monitor()
            said = b"" if process.stderr is None else await process.stderr.read()
            return reason, said.decode(errors="changed")
        finally:
            process.kill()
            if spawner is not None:  # or a guest could compute without end, one archive after another
                self._accounting.charge(spawner.budgets, process.fiber.cpu_ns)

    def start(
        self, program: Program, cpu: float, isolated: WorkerCode | None, spawner: Spawner | None
    ) -> _Compiler:
        """Start `program` as a compiler process, in a worker if `isolated` is given. Raises `LimitError`."""
        plan = SpawnPlan(
            program=program,
            name="compile",
            limits=helper_limits(spawner, memory=COMPILE_MEMORY_BYTES, cpu=cpu, deadline=DEADLINE_SECONDS),
            channel="stream",
            stdout="null",
            stderr="null",
            isolated=isolated,
        )
        return _Compiler(self._processes().start(plan))

    async def close(self) -> None:
        """Kill all compiler processes."""
        if self._executor is not None:
            await self._executor.close()
            self._executor = None


class _Compiler:
    """A process that compiles modules.

    Sources and code are sent over its channel, which is faster than its standard streams.
    """

    def __init__(self, process: Process) -> None:
        assert process.channel is not None
        self._process = process
        self._channel = process.channel
        self._received = bytearray()
        self._answer: asyncio.Future[bytes] | None = None
        self._ended = False
        self._channel.receive(self._receive, self._end)

    @property
    def cpu_seconds(self) -> float:
        return self._process.info().cpu

    async def compile(self, source: bytes) -> bytes:
        self._answer = asyncio.get_running_loop().create_future()
        if self._ended:
            self._end()
        else:
            self._channel.feed(len(source).to_bytes(_LENGTH_PREFIX_BYTES, "big") + source)
        return await self._answer

    def _receive(self, content: bytes) -> None:
        self._received += content
        size = int.from_bytes(self._received[:_LENGTH_PREFIX_BYTES], "big")
        # The interpreter may come from a saved session, and send what was never requested.
        if size > MAX_CODE_BYTES or len(self._received) > _LENGTH_PREFIX_BYTES + size:
            self._process.kill()
        elif (
            len(self._received) >= _LENGTH_PREFIX_BYTES + size
            and self._answer is not None
            and not self._answer.done()
        ):
            self._answer.set_result(bytes(self._received[_LENGTH_PREFIX_BYTES : _LENGTH_PREFIX_BYTES + size]))
            self._received.clear()

    def _end(self) -> None:
        self._ended = True
        if self._answer is not None and not self._answer.done():
            self._answer.set_exception(BrokenError("the compiler process ended before it returned a result"))

    async def close(self) -> None:
        self._process.kill()
        await self._process.monitor()
