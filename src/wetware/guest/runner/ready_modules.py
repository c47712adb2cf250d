"""Keeps common standard modules ready: imported in the interpreter's snapshot, but hidden until first use.

Executing a module takes milliseconds, and modifies memory that the process would otherwise share. Importing a
ready module only adds it to `sys.modules`, together with the modules that it imports.

Invariants:

1. Until a ready module is imported, it is neither in `sys.modules` nor an attribute of its package, and its
   `atexit` functions are not registered. The build fails if a module changes other global settings.
2. A ready module is used only if executing it now would have the same inputs. Otherwise it is executed as
   usual. The inputs are the import hooks, the modules that it imports, the values that it copies from them,
   and the environment variables that it reads. A program's own module takes precedence, as always.
3. A ready module is used once. Importing it again after its removal from `sys.modules` executes it.
"""

from __future__ import annotations

import atexit
import builtins
import importlib
import importlib.util
import logging
import os
import random
import re
import sys
import warnings
from functools import partial
from operator import is_
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

__all__ = ["COMMON_MODULES", "enable_preimported_modules", "preimport_and_hide"]

COMMON_MODULES: Final = (
    *("unittest", "doctest", "unittest.mock", "tempfile", "shutil", "csv", "statistics", "timeit", "sqlite3"),
    *("urllib.request", "urllib.parse", "zipfile", "pprint", "queue", "pickle", "argparse", "decimal"),
    *("fractions", "gzip", "difflib", "unicodedata", "configparser", "platform", "cmath", "secrets", "uuid"),
    *("calendar", "_strptime", "html", "html.parser", "mimetypes"),
)
"""The most used standard modules that the interpreter does not import for itself, roughly by rank.

The rank is the number of importing programs in BigCodeBench and TheAlgorithms/Python. `datetime.strptime`
imports `_strptime`.
"""

_Input = tuple[dict[Any, Any], Any, object]
"""A namespace, a key, and the value that a module found there; None if there was none."""


class _PreimportedModule(NamedTuple):
    """The record of one pre-imported module: what its import adds, and what the import depends on.

    Attributes:
        modules: The hidden modules that the import adds, in the order in which they finish executing.
        packages: The top-level names of all modules that it tries to import.
        namespaces, keys, values: The columns of the modules' inputs.
    """

    modules: dict[str, ModuleType]
    packages: frozenset[str]
    namespaces: tuple[dict[Any, Any], ...]
    keys: tuple[object, ...]
    values: tuple[object, ...]


_ready: Final[dict[str, _PreimportedModule]] = {}
_exit_functions: Final[dict[str, list[Callable[[], object]]]] = {}
_used: Final[set[str]] = set()
_finders: Final[list[object]] = []
"""The start of `sys.meta_path`, up to the finder of standard modules.

It is empty until `enable_preimported_modules` is called.
"""
_overridden: Final[list[Callable[[frozenset[str]], object]]] = []
_bootstrap: Final[Any] = sys.modules["_frozen_importlib"]
_find_and_load: Final[Callable[[str, object], object]] = _bootstrap._find_and_load  # noqa: SLF001 - see `preimport_and_hide`


# --- in a process
def enable_preimported_modules(
    finders: Sequence[object], overridden: Callable[[frozenset[str]], object]
) -> None:
    """Let imports use the modules that `preimport_and_hide` has imported in advance.

    Args:
        finders: The entries of `sys.meta_path` that an import of a standard module passes.
        overridden: Returns those of the given top-level names for which the program has its own module.
    """
    _finders[:], _overridden[:] = finders, [overridden]


def _import_module(name: str, import_: object) -> object:
    if name in _ready and name not in _used and _add_to_sys_modules(_ready[name]):
        return sys.modules[name]
    return _find_and_load(name, import_)


def _add_to_sys_modules(ready: _PreimportedModule) -> bool:
    """Add a pre-imported module to `sys.modules`.

    Return False, and change nothing, if that copy cannot be used and the module must be imported normally.
    """
    loaded = sys.modules
    if (
        not _finders
        or sys.meta_path[: len(_finders)] != _finders
        or _overridden[0](ready.packages)
        or not all(map(is_, map(dict.get, ready.namespaces, ready.keys), ready.values))
    ):
        return False
    for name, module in ready.modules.items():
        if loaded.get(name, _used) is not (module if name in _used else _used):  # `_used` stands for no entry
            return False
    added = {name: module for name, module in ready.modules.items() if name not in _used}
    for name, module in added.items():
        if "__main__" in vars(module):  # each process has its own
            vars(module)["__main__"] = loaded.get("__main__")
        package, _, attribute = name.rpartition(".")
        if package:  # a package may have rebound the name, as `unittest` does with `main`
            vars(ready.modules.get(package) or loaded[package]).setdefault(attribute, module)
    loaded.update(added)  # in one step, so that another thread sees all of them or none
    _used.update(added)
    for name in added:
        for register in _exit_functions.pop(name, ()):
            register()
    return True


# --- during the build
class _WatchedEnvironment(dict[bytes, bytes]):
    """An empty environment that reports the names that are looked up."""

    def __init__(self, report: Callable[[bytes], object]) -> None:
        self._report = report

    def __missing__(self, name: bytes) -> bytes:
        self._report(name)
        raise KeyError(name)


class _ImportRecorder:
    """Imports modules, and records what each of them uses while it executes."""

    def __init__(self) -> None:
        self.imports: dict[str, dict[str, None]] = {}
        self.variables: dict[str, set[bytes]] = {}
        self._executing = [""]
        self._import = builtins.__import__
        self._register = atexit.register

    def import_all(self, names: Iterable[str]) -> None:
        environment: Any = os.environ
        variables = environment._data  # noqa: SLF001 - `os.environb` and `os.getenv` use it too
        environment._data = _WatchedEnvironment(self._record_environment_lookup)  # noqa: SLF001 - as above
        _bootstrap._find_and_load = self._load  # noqa: SLF001 - see `preimport_and_hide`
        vars(builtins)["__import__"], vars(atexit)["register"] = (
            self._import_and_record,
            self._defer_atexit_registration,
        )
        try:
            for name in names:
                importlib.import_module(name)
        finally:
            vars(builtins)["__import__"], vars(atexit)["register"] = self._import, self._register
            environment._data = variables  # noqa: SLF001 - as above

    def _record_dependency(self, name: str) -> None:
        self.imports.setdefault(self._executing[-1], {})[name] = None

    def _record_environment_lookup(self, name: bytes) -> None:
        self.variables.setdefault(self._executing[-1], set()).add(name)

    def _load(self, name: str, import_: object) -> object:
        self._record_dependency(name)
        self._executing.append(name)
        try:
            return _find_and_load(name, import_)
        finally:
            self._executing.pop()

    def _import_and_record(
        self, name: str, scope: Any = None, local_scope: Any = None, members: Any = (), level: int = 0
    ) -> ModuleType:
        module = self._import(name, scope, local_scope, members, level)
        full = importlib.util.resolve_name("." * level + name, scope["__package__"]) if level else name
        for each in (full, *(f"{full}.{member}" for member in members or ())):
            if each in sys.modules:
                self._record_dependency(each)
        return module

    def _defer_atexit_registration(
        self, function: Callable[..., object], /, *args: object, **named: object
    ) -> object:
        registration = partial(self._register, function, *args, **named)
        _exit_functions.setdefault(self._executing[-1], []).append(registration)
        return function


def _global_settings() -> list[object]:
    """Return the global settings that pre-importing a module must not change.

    A program would notice such a change.
    """
    loggers = dict(logging.root.manager.loggerDict)
    hooks = sys.excepthook, sys.displayhook, sys.stdin, sys.stdout, sys.stderr
    return [
        [*warnings.filters],
        [*sys.meta_path],
        [*sys.path],
        loggers,
        hooks,
        random.getstate(),
        dir(builtins),
    ]


def _values_imported_from(
    module: ModuleType, sources: Iterable[str], hidden: Iterable[str]
) -> Iterable[_Input]:
    """Yield the functions, classes and other objects that a module has copied from the named modules."""
    constant = (int, float, str, bytes, tuple, type(None), ModuleType)
    own = {id(value) for value in vars(module).values() if not isinstance(value, constant)}
    for name in (*sources, "builtins"):
        if name in sys.modules and name not in {module.__name__, "__main__"}:
            namespace = vars(sys.modules[name])
            if name not in hidden:
                yield sys.modules, name, sys.modules[name]
            for key, value in namespace.items():
                if id(value) in own and not key.startswith("__"):
                    yield namespace, key, value


def _transitive_imports(name: str, imports: dict[str, dict[str, None]]) -> set[str]:
    """Return the names of all modules that a pre-imported module imports or tries to, even indirectly."""
    found, pending = set(), [name]
    while pending:
        each = pending.pop()
        if each and each not in found:
            found.add(each)
            pending.append(each.rpartition(".")[0])
            pending += imports.get(each, ())
    return found


def preimport_and_hide(names: Iterable[str]) -> None:
    """Import modules in advance, then hide them and their newly imported dependencies from `sys.modules`.

    Raises:
        RuntimeError: One of the modules changes a global setting.
    """
    recorder, visible, settings = _ImportRecorder(), set(sys.modules), _global_settings()
    recorder.import_all(names)
    for before, after in zip(settings, _global_settings(), strict=True):
        if before != after:
            raise RuntimeError(f"a module in COMMON_MODULES changes {before} to {after}: remove that module")
    re.purge()
    hidden = {name: module for name, module in sys.modules.items() if name not in visible}
    environment: dict[Any, Any] = os.environ._data  # type: ignore[attr-defined]  # noqa: SLF001 - as above
    inputs = {
        name: [
            *_values_imported_from(module, recorder.imports.get(name, ()), hidden),
            *((environment, variable, None) for variable in recorder.variables.get(name, ())),
        ]
        for name, module in hidden.items()
    }
    for name in hidden:
        involved = _transitive_imports(name, recorder.imports)
        modules = {each: module for each, module in hidden.items() if each in involved}
        found = [each for module in modules for each in inputs[module]]
        found += [(sys.modules, each, None) for each in involved if each not in sys.modules]
        unique = {(id(each[0]), each[1]): each for each in found}.values()
        packages = frozenset(each.partition(".")[0] for each in involved if each not in visible)
        namespaces, keys, values = zip(*unique, strict=True)
        _ready[name] = _PreimportedModule(modules, packages, namespaces, keys, values)
    for name, module in hidden.items():
        package, _, attribute = name.rpartition(".")
        owner = hidden.get(package) or sys.modules.get(package)
        # A submodule that its package imports is revealed with it, and keeps its place in the namespace.
        is_separate = package not in hidden or name not in _ready[package].modules
        if owner is not None and is_separate and vars(owner).get(attribute) is module:
            delattr(owner, attribute)
        del sys.modules[name]
    # Every import of a module that is not in `sys.modules` calls this function. A finder would be visible in
    # `sys.meta_path`, and take longer than the rest. Tracebacks and warnings skip frames of this file name.
    file = _find_and_load.__code__.co_filename
    _import_module.__code__ = _import_module.__code__.replace(co_filename=file)
    _bootstrap._find_and_load = _import_module  # noqa: SLF001 - there is no other way
