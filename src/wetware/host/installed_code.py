"""Prepares a session's process for the native modules that pip has installed, or may install, in its files.

Invariants:

1. A worker may make memory executable only if its sandbox has an installer and may load modules, and never
   under a policy that requires "confined". A guest cannot arrange that for its children.
2. Any other worker loads the modules of its saved files before it is confined.
3. Modules are linked and compiled as an account's programs are, also for the node's own user.

Tests: `tests/sandbox/test_installed_modules.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.errors import WetwareError
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.limits import Limits
from wetware.wasm.python.installed_modules import check_sizes, saved_modules, saved_package_names
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.python.resumed import ResumedProgram

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Mapping

    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.runtime.program import Program

__all__ = ["compile_ahead", "prepare_worker", "with_saved_modules"]

_log = logging.getLogger(__name__)


async def compile_ahead(root: Process, modules: Mapping[str, bytes]) -> None:
    """Fill the cache for modules that a sandbox is about to install, as its first command would."""
    from wetware.host.subprocesses import SandboxLinker  # slow to import

    with contextlib.suppress(WetwareError, OSError):  # their first use tries again, and reports the error
        check_sizes([*map(len, modules.values())], root.fiber.limits.module_size)
        if (loader := root.executor.loader) is not None:
            await SandboxLinker(root, loader).link(modules)


async def with_saved_modules(
    loader: Loader, program: Program, files: SavedFiles, limits: Limits, account: Hashable
) -> Program:
    """Return the program for a new interpreter that gets these files. It has their modules, if possible."""
    with _or_without_modules():
        modules = await asyncio.to_thread(saved_modules, files, limits.module_size, environments=False)
        # The linked program preloads nothing, so it also serves if pip has replaced a preloaded package.
        if isinstance(program, PythonProgram) and (modules or _replaces_granted_package(program, files)):
            return await on_behalf_of(account, loader.link_installed(program, modules, limits.memory))
    return program


def _replaces_granted_package(program: PythonProgram, files: SavedFiles) -> bool:
    granted = (name.partition(b"/")[0].decode() for name, _ in program.files.encoded)
    return bool(program.imports) and not saved_package_names(files).isdisjoint(granted)


async def prepare_worker(
    loader: Loader, plan: SpawnPlan, account: Hashable, *, may_load_code: bool
) -> WorkerCode | None:
    """Return the code for the worker of an isolated Python process, adapted by invariants 1 and 2."""
    code, program, limits = plan.isolated, plan.program, Limits.of(plan.limits)
    if code is None or limits.module_size == 0 or limits.subprocesses == 0:
        return code
    if may_load_code and INSTALLER_NAME in (plan.capabilities or ()):
        return code.loading_late()
    if isinstance(program, ResumedProgram) and program.state.files.nodes:
        with _or_without_modules():
            files = program.state.files
            if modules := await asyncio.to_thread(
                saved_modules, files, limits.module_size, environments=True
            ):
                linked = await on_behalf_of(account, loader.link_installed(program, modules, limits.memory))
                other = await on_behalf_of(account, loader.worker_code_cache.get_or_compile(linked))
                return code.with_interpreter_for_commands(other)
    return code


@contextlib.contextmanager
def _or_without_modules() -> Iterator[None]:
    try:
        yield
    except (WetwareError, OSError) as error:  # the session must still start, if only to uninstall the package
        _log.warning("a session starts without the native modules that it has installed: %r", str(error))
