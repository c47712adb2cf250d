"""The checks that `ww doctor` runs on this machine. The checks of a cluster are in `cluster/checks.py`.

Conventions:

1. A finding describes the state and, for a problem, the remedy: a command, if there is one.
2. A problem is `wrong` if it stops nodes, programs or work, or puts a key at risk. Something that only some
   users need, such as a compiler, is `missing`.
3. These checks contact no other machine, and create only files that any command creates at its first use.
"""

from __future__ import annotations

import ctypes
import shutil
import socket
import sys
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

from wetware import __version__
from wetware.base.distribution.build_info import current_commit, describe_build
from wetware.base.distribution.extras import ALL_EXTRAS, extra_command, is_prebuilt, is_satisfied
from wetware.cli.cluster.checks import CLUSTER_CHECKS, ClusterCheckRunner
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.system.engine_library import EngineLibrary

__all__ = ["CHECKS", "Finding", "Outcome", "State", "run_check"]

State = Literal["ok", "missing", "wrong"]
Outcome = tuple[State, str, str]
"""The state, description and remedy of a finding."""

_EMPTY_PROGRAM: Final = b'(module (memory (export "memory") 1) (func (export "_start")))'
MIN_FREE_BYTES: Final = 1 << 30
MIN_OPEN_FILES: Final = 1024
MIN_PROCESSES: Final = 1000
_CLOCK_UNSYNCHRONIZED: Final = 5  # TIME_ERROR of adjtimex(2)


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of one diagnostic check of `ww doctor`.

    Attributes:
        what: the name of the check.
        state: "ok", "missing" (something that only some users need) or "wrong".
        found: a description of the state.
        todo: the remedy; empty if none is needed, or if `found` includes it.
    """

    what: str
    state: State
    found: str
    todo: str = ""


def run_check(what: str, survey: ClusterCheckRunner | None = None) -> Finding:
    """Run the diagnostic check with this name, and report any error as a `Finding`.

    If the check needs the cluster, its result comes from `survey`, which runs all such checks together.
    """
    try:
        check = CHECKS[what]
        state, found, todo = check() if check else (survey or ClusterCheckRunner()).outcomes[what]
    except (WetwareError, OSError, ImportError) as problem:
        return Finding(what, "wrong", str(problem))
    return Finding(what, state, found, todo)


def _check_version() -> Outcome:
    return (
        "ok",
        f"wetware {describe_build(__version__, current_commit())} on Python {sys.version.split()[0]}",
        "",
    )


def _check_extra(name: str) -> Outcome:
    from wetware.wasm.python.command_files import shell_commands
    from wetware.wasm.python.data_package import INDEX_FOLDER, installed_folders

    purpose, requirements = ALL_EXTRAS[name]
    if requirements:
        installed = all(map(is_satisfied, requirements))
    elif name == "shell":
        installed = bool(shell_commands())
    else:
        installed = any((folder / f"{name}.json").is_file() for folder in installed_folders(INDEX_FOLDER))
    if installed:
        return "ok", purpose, ""
    return (
        "missing",
        purpose if requirements or is_prebuilt(name) else f"{purpose}; in a checkout of wetware",
        extra_command(name),
    )


def _check_compiled_modules() -> Outcome:
    from wetware.base.distribution.extension_modules import is_compiled

    if is_compiled():
        return "ok", "the performance-critical modules are compiled", ""
    return (
        "missing",
        "all modules run as Python",
        "released wheels are compiled; from source: WETWARE_COMPILED=1 pip install .",
    )


def _check_engine() -> Outcome:
    import asyncio
    import datetime as dt

    from wetware import Node
    from wetware.wasm.system.engine_library import current_library, inspect_library
    from wetware.wasm.system.gil import GIL_PROBLEM, GIL_REMEDY, is_free_threaded

    async def run() -> int:
        async with Node() as node:
            return await (await node.spawn(_EMPTY_PROGRAM, isolation="shared")).wait()

    if is_free_threaded():
        return "wrong", GIL_PROBLEM, GIL_REMEDY
    if code := asyncio.run(run()):
        return "wrong", f"an empty program exited with {code}", "reinstall wetware"
    # The Python package's version can differ from that of its library.
    library = inspect_library(Path(current_library().path))
    if current_library().sha256 not in {"", library.sha256}:
        return "wrong", f"{library.path} does not have the hash in its name", "reinstall wetware"
    return _judge_engine(library, dt.datetime.now(dt.UTC).date().isoformat())


def _judge_engine(library: EngineLibrary, today: str) -> Outcome:
    """Give advice on an engine that works. It is never "wrong", on which `ww doctor` would exit with 1."""
    from wetware.wasm.system.engine_library import (
        BUILD_COMMAND,
        LIBRARY_VARIABLE,
        SUPPORTED_SERIES,
        newer_installed_library,
    )

    found = f"wasmtime {library.version} runs programs ({library.path}, SHA-256 {library.sha256})"
    problems = []
    remedies = []
    build = f"run `{BUILD_COMMAND}` in wetware's checkout and install it again, or use a release's wheel"
    newer, series = newer_installed_library(library), library.series
    if newer is not None and newer.is_patched:
        problems.append(f"{newer.version} is installed")
        remedies.append(f"set {LIBRARY_VARIABLE}={newer.path}")
    elif not library.is_patched:
        problems.append(f"it lacks the security fixes of {series.min_patched}")
        remedies.append(build)
    if today > series.end_of_support:
        problems.append(f"its series has had no security fixes since {series.end_of_support}")
        if series is SUPPORTED_SERIES[max(SUPPORTED_SERIES)]:
            remedies.append("upgrade wetware")
        remedies = [*(remedies or [build]), 'until then, run no untrusted code with isolation="shared"']
    if problems:
        return "missing", f"{found}, but {', and '.join(problems)}", "; ".join(remedies)
    return "ok", f"{found}; its series gets security fixes until {series.end_of_support}", ""


def _check_isolation() -> Outcome:
    import asyncio

    from wetware import Node
    from wetware.errors import LocalError
    from wetware.spawn.options import is_shared_by_default
    from wetware.wasm.system.file_rules import has_good_landlock

    async def run() -> int:
        async with Node() as node:
            return await (await node.spawn(_EMPTY_PROGRAM, isolation="process")).wait()

    try:
        code = asyncio.run(run())
    except LocalError as error:  # the system refuses workers, and the error has the cause and the remedy
        if not is_shared_by_default():
            raise
        cause = str(error).partition("; ")[0]  # the remedy would be to set the variable
        found = f"programs without a mode are not confined, and others do not start: {cause}"
        return "missing", found, "allow what the system refuses, and then unset WW_ISOLATION"
    if code:
        return "wrong", f"an empty program exited with {code} in an isolated process", ""
    if is_shared_by_default():
        return "missing", "programs without a mode are not confined", "unset WW_ISOLATION to confine them"
    if not has_good_landlock():
        found = "confined by seccomp; without Landlock 2, helper processes open their files, which is slower"
        return "ok", f"isolated processes work, {found}", ""
    return "ok", "isolated processes work, confined by Landlock and seccomp", ""


def _check_guard_pages() -> Outcome:
    from wetware.wasm.runtime.memories import has_address_space

    if not has_address_space():
        todo = "ulimit -v unlimited"
        return (
            "missing",
            "too little address space for guard pages, so every memory access is bounds-checked",
            todo,
        )
    return (
        "ok",
        "ww start, isolated programs and ww run (except for Python) need no bounds checks; embedded nodes do",
        "",
    )


def _check_cache_disk_space() -> Outcome:
    from wetware.wasm.compiling.compiled_cache import CompiledCache

    directory = CompiledCache().directory
    free = shutil.disk_usage(directory).free
    if free < MIN_FREE_BYTES:
        from wetware.base.units import format_size

        todo = "free some space, or set WW_CACHE to another directory"
        return "wrong", f"{directory} has {format_size(free)} left", todo
    return "ok", str(directory), ""


def _check_keys() -> Outcome:
    from wetware.base.system.private_directory import private_directory
    from wetware.cluster.keys.key_file import load_key
    from wetware.cluster.keys.key_paths import cluster_key_path, data_path, load_ring

    directory, ring = data_path(), cluster_key_path()
    if directory.exists():
        private_directory(directory, variable="WW_DATA", readable=False)
        for path in (directory / "account.key", directory / "node.key"):
            if path.exists():
                load_key(path)
    if not ring.exists():
        todo = "for several machines: ww cluster key create"
        return "missing", "no cluster key: nodes accept only this user on this machine", todo
    return "ok", f"{ring} has the cluster key {load_ring(ring).keys[0].id.hex()}", ""


def _check_network() -> Outcome:
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    directory = RuntimeDirectory()
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as one, socket.socket(socket.AF_INET, kind) as other:
            one.bind(("127.0.0.1", 0))
            if kind == socket.SOCK_STREAM:
                one.listen(1)
            other.settimeout(1.0)
            other.connect(one.getsockname())
    nodes = len(directory.entries())
    return (
        "ok",
        f"nodes can listen; {nodes or 'none'} run{'s' if nodes == 1 else ''} here ({directory.path})",
        "",
    )


def _check_clock() -> Outcome:
    installed = Path(__file__).stat().st_mtime
    if time.time() < installed:
        return "wrong", "the clock shows a time before wetware was installed", "timedatectl set-ntp true"
    adjtimex = getattr(ctypes.CDLL(None), "adjtimex", None) if sys.platform == "linux" else None
    # The buffer is larger than a `struct timex`. With `modes` set to 0, the call only reads.
    if adjtimex is not None and adjtimex(ctypes.create_string_buffer(512)) == _CLOCK_UNSYNCHRONIZED:
        return "missing", "the clock is not synchronized with NTP", "timedatectl set-ntp true"
    return "ok", time.strftime("%Y-%m-%d %H:%M:%S %Z"), ""


def _check_open_files() -> Outcome:
    from wetware.cli.loop_errors import raise_open_file_limit

    allowed = raise_open_file_limit()
    if 0 < allowed < MIN_OPEN_FILES:
        return "wrong", f"a node may open {allowed} files", f"ulimit -Hn {MIN_OPEN_FILES * 64}, as root"
    return "ok", f"a node may open {allowed or 'any number of'} files", ""


def _check_memory_maps() -> Outcome:
    from wetware.wasm.memory.memory_maps import MEMORY_MAP_BUDGET, memory_map_count

    capacity = MEMORY_MAP_BUDGET.allowed // memory_map_count(1)
    if capacity < MIN_PROCESSES:
        return (
            "wrong",
            f"vm.max_map_count allows only {capacity} processes",
            "sysctl -w vm.max_map_count=65530",
        )
    return "ok", f"vm.max_map_count allows {capacity} processes", ""


def _check_python() -> Outcome:
    from wetware.wasm.python.runner import how_to_install_builder, is_interpreter_cached

    if is_interpreter_cached():
        return "ok", "the interpreter for Python programs is built", ""
    if todo := how_to_install_builder():
        return "missing", "the interpreter for Python programs is not built, and its builder is missing", todo
    return "missing", "the interpreter for Python programs is built at the first run, in about a minute", ""


def _check_go() -> Outcome:
    from wetware.toolchains.compilers import find_go, go_install_hint

    found = find_go()
    return ("ok", found, "") if found else ("missing", "no compiler", go_install_hint())


def _check_c() -> Outcome:
    from wetware.toolchains.compilers import find_zig, zig_install_hint

    found = find_zig()
    return ("ok", found[-1], "") if found else ("missing", "no compiler", zig_install_hint())


def _check_rust() -> Outcome:
    from wetware.toolchains.rust import find_rust, rust_install_hint

    found = find_rust()
    if found is None:
        return "missing", "no compiler with a WASI target", rust_install_hint()
    return "ok", f"{found.cargo}, for {found.target}", ""


CHECKS: Final[dict[str, Callable[[], Outcome] | None]] = {
    "version": _check_version,
    "engine": _check_engine,
    "isolation": _check_isolation,
    "checks of memory": _check_guard_pages,
    "compiled modules": _check_compiled_modules,
    "cache": _check_cache_disk_space,
    "keys": _check_keys,
    "network": _check_network,
    "clock": _check_clock,
    "open files": _check_open_files,
    "memory maps": _check_memory_maps,
    "Python programs": _check_python,
    "Go": _check_go,
    "C and Zig": _check_c,
    "Rust": _check_rust,
    **{f"extra {name}": partial(_check_extra, name) for name in ALL_EXTRAS},
    **dict.fromkeys(CLUSTER_CHECKS),
}
