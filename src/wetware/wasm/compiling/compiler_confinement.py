"""Confines the compiler process before it reads its first request.

Invariants:

1. It can read only its own code, the files of wetware's extras, and a description of the CPUs. It can write
   only to the descriptors of a request.
2. It has no network, starts no process, signals no other process, and cannot raise its resource limits.
3. Unlike a worker, it can make memory executable: wasmtime maps each module that it has compiled.
4. A layer that the system lacks or refuses is skipped, because shared runs need the compiler too. Workers
   need the same layers, so `ww doctor` and isolated runs report that.

Tests: `tests/wasm/test_compiler_confinement.py`.
"""

from __future__ import annotations

import contextlib
import os
import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from wetware.wasm.system.file_rules import restrict_files
from wetware.wasm.system.linux_capabilities import forbid_new_privileges, read_capabilities, set_capabilities
from wetware.wasm.system.system_calls import can_apply_seccomp, restrict_compiler_system_calls

__all__ = ["confine_compiler"]

_READING_CAPABILITIES: Final = 0b110
"""DAC_OVERRIDE and DAC_READ_SEARCH, with which root reads an installation that belongs to another user."""
_MODULES_WITH_LIBRARIES: Final = ("_bz2", "hashlib", "_lzma", "zlib", "blake3", "wetware.wasm.unsafe.capi")
_CPU_DESCRIPTIONS: Final = ("/proc/cpuinfo", "/proc/self/cgroup", "/proc/self/mountinfo", "/sys/fs/cgroup")
"""From these, the engine learns the CPU's features, and how many threads a container's quota allows."""


def confine_compiler() -> None:
    """Drop the privileges of this process, which must have only one thread."""
    for name in _MODULES_WITH_LIBRARIES:  # the system's libraries will be unreadable
        with contextlib.suppress(ImportError):  # a request that needs it reports that
            import_module(name)
    readable = [*_code_paths(), *_CPU_DESCRIPTIONS]
    with contextlib.suppress(OSError):
        forbid_new_privileges()
        restrict_files((), readable)
    with contextlib.suppress(OSError):
        if any(held := read_capabilities()):  # a service's own filter may forbid `capset`
            kept = held[0] & _READING_CAPABILITIES
            set_capabilities((kept, kept, 0, 0, 0, 0))
    with contextlib.suppress(OSError):
        if can_apply_seccomp():
            restrict_compiler_system_calls()


def _code_paths() -> list[str]:
    found = [*sys.path, sys.pycache_prefix or ""]  # the standard library, and folders of installed packages
    for spec in filter(None, map(find_spec, ("wetware", "wetware_data"))):
        found += spec.submodule_search_locations or ()
    # Some installers make each file a link into their own store.
    return [*found, str(Path(os.__file__).resolve().parent), str(Path(__file__).resolve().parents[2])]
