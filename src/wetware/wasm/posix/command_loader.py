"""Loads and caches the core modules that run as subprocesses.

Invariants:

1. Bytes come from a sandbox's files. They are parsed and compiled with the limits for programs from
   elsewhere, also if the sandbox belongs to the node's own user. They get further preemption checks.
2. A path names a program of the installed shell package, which is trusted like wetware's own files. It is
   loaded once for all accounts, and stays loaded.
"""

from __future__ import annotations

import asyncio
import contextvars
from collections import OrderedDict
from functools import partial
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final

from wetware.base.uninterrupted import shield
from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.inspection import is_cheap_to_inspect
from wetware.wasm.compiling.shared_loads import SharedLoads
from wetware.wasm.compiling.turns import current_account, on_behalf_of
from wetware.wasm.posix.calls.table import inspect_command
from wetware.wasm.posix.command_program import CommandEngine, CommandProgram, CommandRecipe
from wetware.wasm.python.data_package import NATIVE_CODE_FOLDER, installed_file
from wetware.wasm.runtime.engine import CODE_SUFFIX

if TYPE_CHECKING:
    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.runtime.engine import Engine

__all__ = ["CommandLoader"]

MAX_CACHED_PROGRAMS: Final = 64
MAX_CACHED_CODE_BYTES: Final = 256 << 20
"""The maximum number of programs from sandboxes that stay loaded, and the total size of their code."""


class CommandLoader:
    """The subprocess programs of one node. Use it on the event loop.

    Attributes:
        packaged_code: The installed native code of the loaded programs that use it.
    """

    def __init__(self, engine: Engine, compiler: Compiler) -> None:
        self._engine = CommandEngine(engine)
        self._compiler = compiler.create_interpreter_compiler(self._engine.engine)
        self._installed: dict[Path, CommandProgram] = {}
        self.packaged_code: dict[Cid, Path] = {}
        self._installed_loads: dict[Path, asyncio.Task[CommandProgram]] = {}
        self._cached: OrderedDict[Cid, CommandProgram] = OrderedDict()
        self._loads: SharedLoads[CommandProgram] = SharedLoads()

    def loaded(self, path: Path) -> CommandProgram | None:
        """Return an installed program if it is ready to be started. Thread-safe."""
        return self._installed.get(path)

    async def load(self, source: bytes | Path) -> CommandProgram:
        """Load a file of a sandbox, or an installed program.

        Raises:
            LocalError: It is not a core module that can run here.
            LimitError: Compiling it exceeds the limits.
        """
        if not isinstance(source, Path):
            return await on_behalf_of(current_account() or "", self._load_untrusted(source))
        task = self._installed_loads.get(source)
        if task is None or (task.done() and source not in self._installed):
            # It outlives this call, or commands with short timeouts would restart the compilation forever.
            task = asyncio.create_task(self._load_installed(source), context=contextvars.Context())
            self._installed_loads[source] = task
        return await shield(task)

    async def for_worker(self, source: bytes | Path) -> tuple[CommandRecipe, IO[bytes]]:
        """Like `load`, but return a recipe and a file of native code for the `NODE` configuration."""
        program = await self.load(source)
        if program.cid in self.packaged_code:  # serializing it again would copy tens of megabytes
            return program.recipe, self.packaged_code[program.cid].open("rb")
        return program.recipe, await self._compiler.cached_native_code(
            program.cid, program.module, program.engine
        )

    async def _load_installed(self, path: Path) -> CommandProgram:
        try:
            source = await asyncio.to_thread(path.read_bytes)
        except OSError as error:
            raise LocalError(
                f"{path} cannot be read: {error.strerror}; install the shell package again"
            ) from None
        cid = await asyncio.to_thread(Cid.of, source)
        packaged = installed_file(path.parent.with_name(NATIVE_CODE_FOLDER) / f"{cid}{CODE_SUFFIX}")
        program = self._installed[path] = await self._compile(cid, source, packaged)
        return program

    async def _load_untrusted(self, source: bytes) -> CommandProgram:
        turns, cached = self._compiler.turns, self._cached
        cid = await turns.to_thread(partial(Cid.of, source))
        program = cached.pop(cid, None)
        if program is None:
            compile_ = partial(self._compile_with_checks, cid, source)
            with self._loads.join(cid, lambda: turns.run(compile_, len(source))) as task:
                try:
                    program = await shield(task)
                finally:
                    del task  # its error refers to this frame
        cached[cid] = program
        while (
            len(cached) > MAX_CACHED_PROGRAMS
            or sum(each.module.native_bytes for each in cached.values()) > MAX_CACHED_CODE_BYTES
        ):
            cached.popitem(last=False)
        return program

    async def _compile_with_checks(self, cid: Cid, source: bytes) -> CommandProgram:
        from wetware.wasm.compiling.rewrites.preemption_checks import (
            add_preemption_checks,  # the shell does not need it
        )

        checked = await self._compiler.call(partial(add_preemption_checks, source), cache_as=cid)
        # Under `cid`, the cache may have code without the checks, from a spawn of the same bytes.
        return await self._compile(await asyncio.to_thread(Cid.of, checked), checked)

    async def _compile(self, cid: Cid, source: bytes, packaged: Path | None = None) -> CommandProgram:
        inspect = partial(inspect_command, source)
        if is_cheap_to_inspect(source):
            summary = await asyncio.to_thread(inspect)
        else:
            summary = await self._compiler.call(inspect, cache_as=cid)
        module = None if packaged is None else await self._compiler.load_module(packaged)
        if packaged is not None and module is not None:
            self.packaged_code[cid] = packaged
        module = module or await self._compiler.compile(cid, source, summary.core)
        return CommandProgram(self._engine, CommandRecipe(cid.binary, len(source), summary), module)

    async def close(self) -> None:
        """Cancel the loads in progress, and drop every program."""
        for task in self._installed_loads.values():
            task.cancel()
        await asyncio.gather(*self._installed_loads.values(), return_exceptions=True)
        await self._loads.close()
        await self._compiler.close()
        for programs in (self._installed, self._installed_loads, self._cached):
            programs.clear()
