"""Builds the program that runs snippets with a given list of packages. It is built once, and cached per user.

Invariants:

1. Requirements come from the caller, never from the snippet. They are resolved like those of `ww build`, from
   wheels, and none of their code runs on the host.
2. The same list gives the same program for as long as it is cached, even if the index has a newer version.
   Changing a wheel in one of the caller's directories, or installing an extra, triggers a rebuild.
3. Modules to preload are listed in the program (`wasm/python/preloading.py`).
4. Compiling the modules of a large package can exceed a run's time limit. So a separate run without
   capabilities imports, and thereby compiles, them before the first real run. The extras' modules are
   already compiled.
5. A node's session for an account's work has the method `package_program`, which replaces the user's cache.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import json
import logging
import re
import sys
import zipfile
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from blake3 import blake3

from wetware.base.distribution.package_extras import COMPRESSION, extra_advice
from wetware.base.system.atomic_files import write_atomically
from wetware.base.system.locks import directory_lock
from wetware.base.system.private_directory import cache_root, private_directory
from wetware.base.system.private_paths import scratch_folder
from wetware.base.zip_archive import zip_archive
from wetware.errors import LimitError, LocalError, NotRunnableError
from wetware.packages.declared import header_requirements, is_index_requirement
from wetware.sandbox.connection import os_error
from wetware.spawn.options import check_values
from wetware.wasm.limits import Limits
from wetware.wasm.linking.shared_library import EMSCRIPTEN_MARK
from wetware.wasm.python import data_package
from wetware.wasm.python.bundle import MAIN_FILE_NAME, SNIPPET_RUNNER_SOURCE, create_archive, unbundle
from wetware.wasm.python.compression import mentions_compression, with_compression
from wetware.wasm.python.preloading import IMPORTS_FILE, encode_imports_file
from wetware.wasm.python.program import ANY_NAME_FILE
from wetware.wasm.python.wheels import PYTHON_VERSION

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.sandbox.run import RunSpec
    from wetware.sandbox.spawner import Spawner
    from wetware.spawn.options import IsolationMode
    from wetware.wasm.python.wheels import Wheel

__all__ = [
    "build_program",
    "bundle_with_packages",
    "cached_program_path",
    "check_modules_in",
    "compile_modules",
    "get_or_build_program",
    "program_with_packages",
    "script_with_packages",
]

_log: Final = logging.getLogger(__name__)

PRECOMPILE_THRESHOLD_BYTES: Final = 64 << 10
"""The program size from which modules are compiled before the first run."""
_PRECOMPILE_LIMITS: Final = Limits(memory="1GiB", deadline="5m")
_IMPORT_ALL_SOURCE: Final = """
import importlib, os, sys
for name in sorted({file.removesuffix(".py") for file in os.listdir(sys.path[-1])}):
    if name.isidentifier() and not name.startswith(("__", "test")):
        try:
            importlib.import_module(name)
        except BaseException:
            pass
"""

_program_paths: Final[dict[tuple[object, ...], Path]] = {}
"""Cached program paths, by requirements and imports. Programs with local wheels are not cached."""
_NUMPY_CORE: Final = re.compile(r"numpy/_core/_multiarray_umath\.[^/]*so")
_MAX_CACHED_PATHS: Final = 100
_MAX_CACHED_BUNDLES: Final = 4
"""Few, because a program with packages can take tens of megabytes."""
MAX_CACHED_PROGRAMS: Final = 200


async def program_with_packages(
    packages: Iterable[str | Path],
    imports: Iterable[str] = (),
    *,
    node: Spawner | None = None,
    isolation: IsolationMode | None = None,
    is_new_work: bool = False,
) -> Path:
    """Return the path of a program that runs snippets with these packages, building it if needed.

    Args:
        packages: pip requirements, such as "jinja2>=3", and directories of wheels. If a directory is given,
            the package index is not used.
        imports: The modules to import before a snippet starts.
        node: The `Node` or `RemoteNode` that compiles the modules of a newly built program.
        isolation: The isolation of the process that imports them for that purpose.
        is_new_work: Whether an account's work was defined since 0.6. Other work keeps the index's numpy.

    Raises:
        LocalError: A package does not exist, or has native code that cannot be linked.
        BrokenError: The package index is unreachable.
    """
    given = list(packages) if isinstance(packages, Iterator) else packages or ()
    check_values({"packages": given})
    requirements = sorted({each for each in given if isinstance(each, str)})
    links = sorted({each for each in given if isinstance(each, Path)})
    for requirement in requirements:
        if not is_index_requirement(requirement):  # pip would treat other strings as options, files or URLs
            raise LocalError(f'invalid requirement {requirement[:80]!r}: name a package, such as "jinja2>=3"')
    modules = encode_imports_file(imports or ())
    key = *requirements, modules
    of_account = None if node is None else await node.package_program(requirements, modules)
    known = None if links or of_account else _program_paths.get(key)
    if known is not None and known.is_file():
        if modules and isolation != "shared":
            _check_modules_exist(known, modules)
        return known
    if of_account:
        path, made = of_account
    else:
        path, made = await asyncio.to_thread(get_or_build_program, requirements, links, modules)
    if not links and (is_new_work or not of_account):  # the user's cache can have a program of 0.5.0
        _refuse_index_numpy(path)
    if modules and isolation != "shared" and not of_account:  # stored work must keep running
        _check_modules_exist(path, modules)
    uncompiled = made and (bool(links) or data_package.resolve_to_installed_wheels(requirements) is None)
    if uncompiled and node is not None and not modules and path.stat().st_size >= PRECOMPILE_THRESHOLD_BYTES:
        await compile_modules(node, given, (), isolation)
    if not links and not of_account:
        if len(_program_paths) >= _MAX_CACHED_PATHS:
            _program_paths.clear()
        _program_paths[key] = path
    return path


async def bundle_with_packages(
    files: Mapping[str, bytes], packages: Iterable[str | Path], imports: Iterable[str]
) -> bytes:
    """Return a program of these files and packages, whose processes start with `imports` under any name.

    Raises the errors of `program_with_packages`.
    """
    modules = encode_imports_file(imports or ())
    path = await program_with_packages(packages) if packages else None
    return await asyncio.to_thread(_bundle, tuple(files.items()), path, modules)


@lru_cache(_MAX_CACHED_BUNDLES)
def _bundle(own: tuple[tuple[str, bytes], ...], packages: Path | None, modules: bytes) -> bytes:
    files = {} if packages is None else dict(unbundle(packages.read_bytes()))
    files.update(own)
    if modules:
        check_modules_in(files, modules)
        files |= {IMPORTS_FILE: modules, ANY_NAME_FILE: b"1"}
    return zip_archive(files)


@lru_cache(_MAX_CACHED_PATHS)
def _check_modules_exist(program: Path, modules: bytes) -> None:
    with zipfile.ZipFile(program) as archive:
        check_modules_in(archive.namelist(), modules)


@lru_cache(_MAX_CACHED_PATHS)
def _refuse_index_numpy(program: Path) -> None:
    with zipfile.ZipFile(program) as archive:
        core = next((name for name in archive.namelist() if _NUMPY_CORE.fullmatch(name)), None)
        if core is not None and archive.read(core).endswith(EMSCRIPTEN_MARK):
            raise LocalError(
                "the index's numpy overflows silently at 32 bits: install the extra `data` where the code "
                f"runs ({extra_advice('data')}), and allow its version of numpy"
            )


def check_modules_in(paths: Iterable[str], modules: bytes) -> None:
    """Refuse `imports` that a program lacks, as shared mode does. For an isolated run, a node only logs."""
    known = {path.partition("/")[0].partition(".")[0] for path in paths}
    known |= sys.stdlib_module_names | {"wetware"}
    for name in modules.decode().split():
        # The private modules of the standard library differ between versions.
        if (package := name.partition(".")[0]) not in known and not package.startswith("_"):
            problem = f"{name} cannot be imported ahead: ModuleNotFoundError: No module named {package!r}"
            raise NotRunnableError([LocalError(f"{problem}; correct the name, or add it to `packages`")])


def script_with_packages(
    source: bytes, say: Callable[[str], object], packages: Sequence[str] = (), *, declared: bool = True
) -> bytes | None:
    """Bundle a script with the packages in its PEP 723 metadata. Return None if it needs none.

    Args:
        source: The content of the script.
        say: Called with each progress message for the user.
        packages: Further requirements, which the caller has checked with `is_index_requirement`.
        declared: If false, it gets only `packages`.

    Raises:
        BundleError: The metadata is invalid, or names something other than packages from an index.
        BrokenError: The package index is unreachable.
    """
    requirements = (*packages, *(header_requirements(source) if declared else ()))
    if mentions_compression(source.decode("latin-1")):
        requirements = tuple(with_compression(requirements))
    if not requirements:
        return None
    path, _ = get_or_build_program(sorted(set(requirements)), [], b"", say)
    return create_archive({**unbundle(path.read_bytes()), MAIN_FILE_NAME: source})


async def compile_modules(
    node: Spawner,
    packages: Iterable[str | Path],
    imports: Iterable[str],
    isolation: IsolationMode | None,
) -> None:
    """Compile the packages' modules on a `Node` or `RemoteNode`, which caches the code for later runs."""
    if isolation == "account":  # this run has no label, and no later run should get its worker
        isolation = "process"
    spec: RunSpec = {"packages": list(packages), "imports": list(imports), "isolation": isolation}
    try:
        await node.run(_IMPORT_ALL_SOURCE, **(spec | {"limits": _PRECOMPILE_LIMITS}))
    except LimitError:
        # A remote node's policy may allow less. The caller never asked for these limits, so they must not
        # be the reason that its run is refused.
        await node.run(_IMPORT_ALL_SOURCE, **spec)


def get_or_build_program(
    requirements: list[str],
    links: list[Path],
    imports: bytes,
    say: Callable[[str], object] | None = None,
) -> tuple[Path, bool]:
    """Return the program's path in the cache, and whether this call built it."""
    path = cached_program_path(requirements, links, imports)
    used = path.with_suffix(".used")  # touching the program itself would make nodes load it again
    with directory_lock(path.parent):  # concurrent callers wait, and then find the program built
        made = not path.is_file()
        if made:
            _store(path, build_program(requirements, links, imports, say))
        with contextlib.suppress(OSError):  # a read-only cache still works
            used.touch(0o600)
        if made:
            from wetware.wasm.python.linked_interpreter import prune

            prune(path.parent, used, used.suffix, MAX_CACHED_PROGRAMS)
    return path, made


def _store(path: Path, program: bytes) -> None:
    try:
        write_atomically(path, program)
    except OSError as error:
        problem = f"{error.strerror}; free space in the cache, or set WW_CACHE to another folder"
        raise os_error(error.errno or errno.EIO, str(path.parent), problem) from None


def cached_program_path(requirements: list[str], links: list[Path], imports: bytes) -> Path:
    """Return the place of a program in the user's cache. Its name identifies what the program is made of."""
    # Without the extras in the key, a list that was cached before their installation would not use them.
    extras = data_package.installed_folders(data_package.WHEELS_FOLDER) if requirements else []
    found = _find_wheels([*links, *extras])
    wheels = [(str(wheel), wheel.stat().st_size, wheel.stat().st_mtime_ns) for wheel in found]
    made_of = [
        PYTHON_VERSION,
        "marked Emscripten modules",  # programs that were cached without the mark are built again
        SNIPPET_RUNNER_SOURCE.decode(),
        requirements,
        wheels,
        *([imports.decode()] if imports else []),
    ]
    key = blake3(json.dumps(made_of).encode()).hexdigest()
    return private_directory(cache_root() / "packages") / f"{key}.pyz"


def _find_wheels(links: list[Path]) -> list[Path]:
    return sorted(wheel.resolve() for link in links for wheel in link.glob("*.whl"))


def build_program(
    requirements: list[str],
    links: list[Path],
    imports: bytes,
    say: Callable[[str], object] | None,
    fetch_wheels: Callable[[Sequence[str]], list[Wheel]] | None = None,
) -> bytes:
    """Build a program without caching it. `fetch_wheels` is as for `build`."""
    from wetware.packages.build import build

    more = {IMPORTS_FILE: imports} if imports else {}
    if not requirements and not links:
        return create_archive({MAIN_FILE_NAME: SNIPPET_RUNNER_SOURCE, **more})
    # If only directories are given, install all wheels in them.
    named = requirements
    if set(named) <= {COMPRESSION}:
        named = [*sorted({wheel.name.partition("-")[0] for wheel in _find_wheels(links)}), *named]
    if not named:
        raise LocalError(f"there are no wheels in {', '.join(map(str, links))}")
    with scratch_folder() as scratch:
        program = Path(scratch, MAIN_FILE_NAME)
        declared = f"# /// script\n# dependencies = {json.dumps(named)}\n# ///\n"
        program.write_bytes(declared.encode() + SNIPPET_RUNNER_SOURCE)
        # Without `say`, progress is dropped. Warnings are not: the chosen version may be years old.
        progress, warn = say or (lambda _line: None), say or _log.warning
        return build(
            program,
            links=links,
            say=progress,
            warn=warn,
            more=more,
            index_only=True,
            fetch_wheels=fetch_wheels,
        ).content
