"""The checks of `ww doctor` on this machine.

Rules that hold here:

1. A finding describes the state, and names the remedy for a problem: a command to type, if there is one.
2. A problem is `wrong` if it keeps nodes or programs from running, or puts a key at risk. A lack that does
   not matter to all, such as that of a compiler, is `missing`.
3. A check sends nothing to other machines, and makes only files that every command makes at its first use.
"""

from __future__ import annotations

import ctypes
import shutil
import socket
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["CHECKS", "Finding", "State", "examine"]

State = Literal["ok", "missing", "wrong"]

_PROGRAM: Final = b'(module (memory (export "memory") 1) (func (export "_start")))'
_LITTLE_ROOM: Final = 1 << 30
_FEW_FILES: Final = 1024
_FEW_PROCESSES: Final = 1000
_UNSYNCHRONIZED: Final = 5  # TIME_ERROR of adjtimex(2)


@dataclass(frozen=True, slots=True)
class Finding:
    """The finding of a check.

    Attributes:
        what: the name of the check.
        state: "ok", "missing" (a lack that does not matter to all) or "wrong".
        found: the state that was found, in words.
        todo: the remedy; empty where none is needed, or `found` names it.
    """

    what: str
    state: State
    found: str
    todo: str = ""


def examine(what: str) -> Finding:
    """Do one of `CHECKS`; an error of wetware or the system is a finding, too."""
    try:
        state, found, todo = CHECKS[what]()
    except (WetwareError, OSError, ImportError) as problem:
        return Finding(what, "wrong", str(problem))
    return Finding(what, state, found, todo)


_Found = tuple[State, str, str]


def _modules() -> _Found:
    from wetware.base.extension_modules import is_compiled

    if is_compiled():
        return "ok", "the hot modules are compiled", ""
    return (
        "missing",
        "all modules run as Python",
        "released wheels have compiled ones; from source: WETWARE_COMPILED=1 pip install .",
    )


def _engine() -> _Found:
    import asyncio
    from importlib.metadata import version

    from wetware import Node

    async def run() -> int:
        async with Node() as node:
            return await (await node.spawn(_PROGRAM)).wait()

    if code := asyncio.run(run()):
        return "wrong", f"a program that does nothing ended with {code}", "install wetware again"
    return "ok", f"wasmtime {version('wasmtime')} runs programs", ""


def _isolation() -> _Found:
    import asyncio

    from wetware import Node
    from wetware.wasm.isolation.confinement import missing_walls

    async def run() -> int:
        async with Node() as node:
            return await (await node.spawn(_PROGRAM, isolation="process")).wait()

    if sys.platform != "linux":
        return "missing", "operating-system processes for programs need Linux", ""
    if code := asyncio.run(run()):
        return "wrong", f"a program that does nothing ended with {code} in a process of its own", ""
    if missing := missing_walls():
        todo = f"use a kernel with {' and '.join(missing)} for --isolated to be a second wall"
        return "missing", "programs can have a process of their own, which is not confined", todo
    return "ok", "programs can have a process of their own, confined by Landlock and seccomp", ""


def _speed() -> _Found:
    from wetware.wasm.memories import has_addresses

    if not has_addresses():
        todo = "ulimit -v unlimited, if the kernel has more"
        return "missing", "all nodes check each access to memory: there are too few addresses", todo
    return (
        "ok",
        "ww start and isolated programs need none, nor does ww run but for Python; nodes in programs do",
        "",
    )


def _cache() -> _Found:
    from wetware.wasm.loading.compiled_cache import CompiledCache

    directory = CompiledCache().directory
    free = shutil.disk_usage(directory).free
    if free < _LITTLE_ROOM:
        from wetware.base.units import format_size

        todo = "make room, or name another directory in WW_CACHE"
        return "wrong", f"{directory} has {format_size(free)} left", todo
    return "ok", str(directory), ""


def _keys() -> _Found:
    from wetware.base.private_directory import private_directory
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
        return "missing", "no cluster key: nodes serve this user on this machine", todo
    return "ok", f"{ring} has the cluster key {load_ring(ring).keys[0].id.hex()}", ""


def _network() -> _Found:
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


def _store() -> _Found:
    import asyncio

    from wetware.cli.kv_members import read_status
    from wetware.cluster.net.runtime_directory import RuntimeDirectory
    from wetware.cluster_client import connect
    from wetware.kv import store_of

    async def problems_in(ns: str) -> list[str]:
        async with connect(ns=ns, timeout=5.0, reconnect=False) as client:
            status = await read_status(store_of(client.session))
        down = [row for row in status.nodes if row["role"] == "voter" and not row["reachable"]]
        return [*status.problems, *(f"voter {row['name'] or row['member']} is unreachable" for row in down)]

    namespaces = sorted({entry.ns for entry in RuntimeDirectory().entries()})
    try:
        problems = [problem for ns in namespaces for problem in asyncio.run(problems_in(ns))]
    except WetwareError as error:
        return "missing", f"cannot check the store: {error}", ""
    if problems:
        return "wrong", "; ".join(problems), "ww kv status"
    return "ok", "no problems" if namespaces else "no node runs here", ""


def _clock() -> _Found:
    installed = Path(__file__).stat().st_mtime
    if time.time() < installed:
        return "wrong", "the clock is behind the time when wetware was installed", "timedatectl set-ntp true"
    ask = getattr(ctypes.CDLL(None), "adjtimex", None) if sys.platform == "linux" else None
    # a struct timex, and more; its modes of 0 change nothing
    if ask is not None and ask(ctypes.create_string_buffer(512)) == _UNSYNCHRONIZED:
        return "missing", "nothing sets the clock by the network", "timedatectl set-ntp true"
    return "ok", time.strftime("%Y-%m-%d %H:%M:%S %Z"), ""


def _descriptors() -> _Found:
    from wetware.cli.loop_errors import raise_open_files

    allowed = raise_open_files()
    if 0 < allowed < _FEW_FILES:
        return "wrong", f"a node may open {allowed} files", f"ulimit -Hn {_FEW_FILES * 64}, as root"
    return "ok", f"a node may open {allowed or 'any number of'} files", ""


def _maps() -> _Found:
    from wetware.wasm.memory_maps import MAPS, maps_for

    room = MAPS.allowed // maps_for(1)
    if room < _FEW_PROCESSES:
        return "wrong", f"there are memory maps for {room} processes", "sysctl -w vm.max_map_count=65530"
    return "ok", f"there are memory maps for {room} processes at a time", ""


def _python() -> _Found:
    from wetware.wasm.python.runner import how_to_install_builder, is_kept

    if is_kept():
        return "ok", "the interpreter for Python programs is built", ""
    if todo := how_to_install_builder():
        return "missing", "the interpreter for Python programs is not built, nor its builder installed", todo
    return "missing", "the interpreter for Python programs is built at the first run, in about a minute", ""


def _go() -> _Found:
    from wetware.cli.toolchains import find_go, go_missing

    found = find_go()
    return ("ok", found, "") if found else ("missing", "no compiler", go_missing())


def _c() -> _Found:
    from wetware.cli.toolchains import find_zig, zig_missing

    found = find_zig()
    return ("ok", found[-1], "") if found else ("missing", "no compiler", zig_missing())


def _rust() -> _Found:
    from wetware.cli.rust_toolchain import find_rust, rust_missing

    found = find_rust()
    if found is None:
        return "missing", "no compiler with a target for WASI", rust_missing()
    return "ok", f"{found.cargo}, for {found.target}", ""


CHECKS: Final[dict[str, Callable[[], _Found]]] = {
    "engine": _engine,
    "isolation": _isolation,
    "checks of memory": _speed,
    "compiled modules": _modules,
    "cache": _cache,
    "keys": _keys,
    "network": _network,
    "store": _store,
    "clock": _clock,
    "open files": _descriptors,
    "memory maps": _maps,
    "Python programs": _python,
    "Go": _go,
    "C and Zig": _c,
    "Rust": _rust,
}
