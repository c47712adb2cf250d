"""The table of the `ww_posix` functions, and the check of a module against it.

The table has the form of the one in `common/abi.py`. Its handlers document the functions.
"""

from __future__ import annotations

from typing import Final

from wetware.base.records import record
from wetware.wasm.binary.module import read_module
from wetware.wasm.binary.types import FuncType
from wetware.wasm.compiling.inspection import CoreModuleSummary, summarize
from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable

__all__ = [
    "CHILD_EXPORT",
    "MAX_STRINGS",
    "MAX_STRINGS_BYTES",
    "MODULE_NAME",
    "PARAMETERS",
    "WORKING_DIRECTORY",
    "CommandSummary",
    "inspect_command",
]

MODULE_NAME: Final = "ww_posix"
CHILD_EXPORT: Final = "ww_child"
"""The function that a forked process runs instead of `_start`."""
WORKING_DIRECTORY: Final = 0xFFFF_FFFE
"""The directory descriptor that stands for the working directory, like `AT_FDCWD`."""
MAX_STRINGS_BYTES: Final = 2 << 20
MAX_STRINGS: Final = 1 << 17
"""The maximum size and number of the arguments in `proc_exec`, and likewise of the environment variables."""

_TABLE: Final = {
    "cwd_get": "pointer length pointer",
    "cwd_set": "fd path length",
    "fd_cloexec": "fd number pointer",
    "fd_dup": "fd fd number pointer",
    "fd_lock": "fd number wide wide",
    "fd_pipe": "number pointer",
    "fd_read_line": "fd pointer length number pointer",
    "fd_test_lock": "fd number wide wide pointer",
    "file_check_mount": "fd path length",
    "file_chmod": "fd path length mode",
    "file_mkfifo": "fd path length mode",
    "file_open": "fd path length open_flags mode pointer",
    "proc_describe": "pid pointer length",
    "proc_exec": "path length strings length strings length",
    "proc_fork": "pointer pointer pointer",
    "proc_group": "pid pid pointer",
    "proc_kill": "pid signal",
    "proc_start": "pointer pointer",
    "proc_umask": "mode",
    "proc_vfork": "pointer",
    "proc_vfork_exit": "number",
    "proc_wait": "pid number pointer",
    "sig_actions": "wide wide",
    "sig_alarm": "wide pointer",
    "sig_take": "pointer",
}
PARAMETERS: Final = {name: tuple(kinds.split()) for name, kinds in _TABLE.items()}

_IMPORTS: Final = PROVIDED_IMPORTS | {
    (MODULE_NAME, name): FuncType(tuple("i64" if kind == "wide" else "i32" for kind in kinds), ("i32",))
    for name, kinds in PARAMETERS.items()
}


@record(frozen=True, slots=True)
class CommandSummary:
    """What the host needs to know about a module that runs in a sandbox.

    Attributes:
        core: Its declarations.
        uses_posix: Whether it imports `ww_posix`. Other modules need preopened directories.
        can_fork: Whether it exports `CHILD_EXPORT`.
    """

    core: CoreModuleSummary
    uses_posix: bool
    can_fork: bool


def inspect_command(source: bytes) -> CommandSummary:
    """Return a module's summary. Raises a `LocalError` with the first reason why it cannot run."""
    info = read_module(source)
    if problems := check_runnable(info, _IMPORTS):
        raise problems.pop(0)
    child = info.export(CHILD_EXPORT, "function")
    return CommandSummary(
        summarize(source, info),
        any(each.module == MODULE_NAME for each in info.imports),
        child is not None and child.type == FuncType(),
    )
