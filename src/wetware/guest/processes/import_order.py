"""Makes the `python` command import what Linux would import.

A program finds its own modules and the standard library before `sys.path` (`runner/app.py`). Here, both
become entries of `sys.path`: the script's folder, `PYTHONPATH`, the standard library, `site-packages` with
its `.pth` files, and last the program's files, which include the granted packages.

Invariants:

1. A standard module that the memory image has already imported yields to one that precedes it when the
   command starts. For other modules of the image, see `preloaded_packages.py`.
2. The runtime's own code always gets the standard library's modules.
"""

from __future__ import annotations

import _imp
import contextlib
import os
import site
import sys
from importlib.machinery import FileFinder, ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_file_location
from typing import TYPE_CHECKING, Final, Protocol

from wetware.guest.processes import preloaded_packages
from wetware.guest.runner import ready_modules
from wetware.guest.runner.library_path import LIBRARY, PREFIX
from wetware.guest.runner.package_patches import patch_when_executed
from wetware.guest.runner.site_packages import FINDER, FORMER_SITE_PACKAGES, use_site_packages

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence
    from types import CodeType, ModuleType

    from wetware.guest.runner.extensions import Extensions
    from wetware.guest.runner.library_path import Snapshot

__all__ = [
    "FORGOTTEN",
    "Program",
    "forget",
    "forget_overridden_modules",
    "install",
    "library_first",
    "options_for_child",
]

FORGOTTEN: Final[list[str]] = []
"""The top-level names whose modules were removed from `sys.modules` (invariant 1)."""

_SDK: Final = "wetware"
_PROGRAM_ORDER: Final = "program_imports"
"""The `-X` option that keeps a program's order, for its children in `multiprocessing`."""
_FILE_LOADERS: Final = vars(sys.modules["_frozen_importlib_external"])["_get_supported_file_loaders"]()

_installed: Final[list[tuple[Snapshot, Program]]] = []
_image_modules: Final[dict[str, ModuleType]] = {}
_editable_finders: Final[list[object]] = []
"""The finders that `.pth` files have added behind `PathFinder`."""


class Program(Protocol):
    """The importer of the program's files, which are in the folder `root`."""

    files: dict[str, bytes]
    name: str
    root: str
    native_finders: list[Extensions]

    def get_code(self, fullname: str) -> CodeType:
        """Return a module's code, which the node may have compiled."""


def install(snapshot: Snapshot, program: Program) -> None:
    """Set up `sys.path` without the script's folder, as the start of CPython and `site` do."""
    if _PROGRAM_ORDER in vars(sys)["_xoptions"]:
        FINDER.install()
        FINDER.prefers_own = vars(sys)["_xoptions"][_PROGRAM_ORDER] == "own"
        if not sys.flags.no_site:
            use_site_packages()
            _run_sitecustomize()
        return
    _installed.append((snapshot, program))
    preloaded_packages.hide(program)
    _image_modules.update(sys.modules)
    FINDER.install()
    FINDER.watches = False
    replaced: list[object] = [*program.native_finders, program, snapshot]
    sys.meta_path[:] = [each for each in sys.meta_path if each not in replaced]
    sys.meta_path.insert(at := sys.meta_path.index(FINDER), _RuntimeFinder(snapshot))
    ready_modules.enable_preimported_modules(sys.meta_path[: at + 1], _overridden)
    if len(program.files) > 1:
        sys.path_hooks.insert(0, lambda path: _ProgramFinder(program, path))
    sys.path_importer_cache.clear()
    given = "" if sys.flags.ignore_environment else os.environ.get("PYTHONPATH", "")
    bundled = sys.path[:]
    sys.path[:] = dict.fromkeys([*map(os.path.abspath, given.split(":") if given else ()), LIBRARY])
    _enter_virtual_environment()
    if not sys.flags.no_site:
        _add_site_packages(program, bundled)


def options_for_child() -> list[str]:
    """Return the options with which a `python` command imports as this interpreter does."""
    return [] if _installed else ["-X", _PROGRAM_ORDER + "=own" * FINDER.prefers_own]


def _enter_virtual_environment() -> None:
    """Apply the `pyvenv.cfg` that belongs to the command's file, if there is one."""
    command = sys.orig_argv[0]
    folders = [""] if "/" in command else os.environ.get("PATH", "").split(":")
    paths = (os.path.abspath(os.path.join(each, command)) for each in folders)  # noqa: PTH100, PTH118 - `Path` is slower
    path = next((each for each in paths if each.startswith("/usr/bin/") or os.path.isfile(each)), "/usr/bin/")  # noqa: PTH113 - as above
    folder, name = os.path.split(path)
    if folder == "/usr/bin":
        return
    prefix = os.path.dirname(folder)  # noqa: PTH120 - as above
    try:
        with open(f"{prefix}/pyvenv.cfg", encoding="utf-8", errors="replace") as file:  # noqa: PTH123 - as above
            settings = {"".join(line.lower().split()) for line in file}
    except OSError:
        return
    sys.prefix = sys.exec_prefix = prefix
    sys.executable = path if name.startswith("python") else f"{folder}/python"
    site.PREFIXES = [prefix] if "include-system-site-packages=false" in settings else [prefix, PREFIX]


def _add_site_packages(program: Program, bundled: list[str]) -> None:
    folders, standard = site.getsitepackages(), site.getsitepackages
    if PREFIX in site.PREFIXES and os.path.isdir(FORMER_SITE_PACKAGES):  # noqa: PTH112 - as above
        folders.append(FORMER_SITE_PACKAGES)
    # For an isolated build, pip removes these folders from `sys.path`.
    vars(site)["getsitepackages"] = lambda prefixes=None: (
        [*folders, *bundled] if prefixes is None else standard(prefixes)
    )
    # The code of a `.pth` file may need a granted package.
    last, finders = [each for each in bundled if each not in sys.path], sys.meta_path[:]
    sys.path += last
    for folder in folders:
        # pip may create the folder while this process runs.
        sys.path_importer_cache[folder] = FileFinder(folder, *_FILE_LOADERS)
        if folder not in sys.path:
            sys.path.insert(len(sys.path) - len(last), folder)
        site.addsitedir(folder, set(sys.path))
        sys.path.sort(key=last.__contains__)
    _editable_finders.extend(
        each for each in sys.meta_path[sys.meta_path.index(PathFinder) :] if each not in finders
    )
    for name in sorted(each for each in program.files if each.endswith(".pth") and "/" not in each):
        site.addpackage(program.root, name, None)
    _run_sitecustomize()


def _run_sitecustomize() -> None:
    if PathFinder.find_spec("sitecustomize"):
        vars(site)["execsitecustomize"]()


class _ProgramLoader(SourceFileLoader):
    """Loads a file of the program. pytest rewrites only the modules of a `SourceFileLoader`."""

    def __init__(self, fullname: str, path: str, program: Program) -> None:
        super().__init__(fullname, path)
        self._program = program

    def get_code(self, fullname: str) -> CodeType | None:
        if sys.flags.optimize or fullname != self.name:
            return super().get_code(fullname)
        code = self._program.get_code(fullname)
        _imp._fix_co_filename(code, self.path)  # type: ignore[attr-defined]  # noqa: SLF001 - as `importlib` does
        return code


class _ProgramFinder(FileFinder):
    """Finds precompiled and native modules in a folder of the program. Raises `ImportError` for others."""

    def __init__(self, program: Program, path: str) -> None:
        # A package that was preloaded may have a relative path.
        root = next(
            (each for each in (program.root, program.name) if f"{path}/".startswith(f"{each}/")), None
        )
        if root is None or not os.path.isdir(folder := program.root + path[len(root) :]):  # noqa: PTH112 - as above
            raise ImportError("not a folder of the program", path=path)
        super().__init__(folder, *_FILE_LOADERS)
        self._program, self._package = program, path[len(root) :].strip("/").replace("/", ".")

    def find_spec(self, fullname: str, target: ModuleType | None = None) -> ModuleSpec | None:
        package = fullname.rpartition(".")[0]
        spec = self._find_bundled(fullname) if package == self._package else None
        if spec is None:
            return super().find_spec(fullname, target)
        if not package and any(each.find_spec(fullname, None) for each in _editable_finders):  # type: ignore[attr-defined]  # they are finders
            return None
        patch_when_executed(spec)
        return spec

    def _find_bundled(self, fullname: str) -> ModuleSpec | None:
        program, base = self._program, fullname.replace(".", "/")
        for finder in program.native_finders:
            if (spec := finder.find_spec(fullname, [self.path])) is not None:
                return spec
        for file in (f"{base}/__init__.py", f"{base}.py"):
            if file in program.files:
                path = f"{program.root}/{file}"
                loader = _ProgramLoader(fullname, path, program)
                return spec_from_file_location(fullname, path, loader=loader)  # type: ignore[arg-type, unused-ignore]  # 3.15's stubs want `load_module`
        return None


class _RuntimeFinder:
    """Finds the SDK, and the standard library if the program has removed that from `sys.path`."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, _target: ModuleType | None = None
    ) -> ModuleSpec | None:
        is_sdk = name.partition(".")[0] == _SDK
        spec = (
            self._snapshot.find_spec(name) if is_sdk or (path is None and LIBRARY not in sys.path) else None
        )
        if spec is not None and is_sdk:
            spec.loader = _RuntimeLoader(spec.loader)  # type: ignore[assignment]  # it forwards the rest
        return spec


class _RuntimeLoader:
    def __init__(self, loader: object) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> object:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        with library_first():
            self._loader.exec_module(module)  # type: ignore[attr-defined]  # the snapshot's


def _overridden(names: Collection[str]) -> set[str]:
    """Return the top-level names of the standard library for which `sys.path` has an earlier module."""
    front = sys.path[: sys.path.index(LIBRARY)] if LIBRARY in sys.path else []
    listed: set[str] = set()
    for folder in map(str, front):
        finder = PathFinder._path_importer_cache(folder)  # type: ignore[attr-defined]  # noqa: SLF001 - it keeps the listing
        if type(finder) is FileFinder:
            finder.find_spec("?")  # this updates the listing
            listed.update([each.partition(".")[0] for each in vars(finder)["_path_cache"]])
        elif finder is not None:  # a zip archive
            listed.update(names)
    return {
        name
        for name in listed
        if name in names and name and "." not in name and name not in (_SDK, "encodings")
        if not (_imp.is_builtin(name) or _imp.is_frozen(name))
        if (spec := PathFinder.find_spec(name, front)) is not None and spec.loader is not None
    }


def _take_modules(names: Collection[str]) -> dict[str, ModuleType]:
    """Remove top-level modules and their submodules from `sys.modules`, and return them."""
    taken = [each for each in sys.modules if each.partition(".")[0] in names] if names else []
    return {name: sys.modules.pop(name) for name in taken}


def forget(names: Iterable[str]) -> None:
    """Make the next import of these modules search for them, if they come from the memory image."""
    stale = [
        name for name in names if name in _image_modules and sys.modules.get(name) is _image_modules[name]
    ]
    FORGOTTEN.extend(stale)
    _take_modules(stale)


def forget_overridden_modules() -> None:
    """Establish invariant 1, once `sys.path` is complete."""
    for snapshot, _ in _installed:
        forget(_overridden(snapshot.modules))


@contextlib.contextmanager
def library_first() -> Iterator[None]:
    """Let the block import standard modules even if the command's program has its own of the same names."""
    names = {name for snapshot, _ in _installed for name in _overridden(snapshot.modules)}
    if not names:
        yield
        return
    own = _take_modules(names)
    sys.modules.update(
        {name: each for name, each in _image_modules.items() if name.partition(".")[0] in names}
    )
    sys.path.insert(0, LIBRARY)
    try:
        yield
    finally:
        sys.path.remove(LIBRARY)
        _take_modules(names)
        sys.modules.update(own)
