"""Imports modules before a program starts, so that later processes can start from a snapshot that has them.

Invariants:

1. Preloading runs in a process without grants that runs no program (`wasm/python/preloading.py`). Anything
   that the modules print there is discarded.
2. Known per-process state is reset when each process starts, as after a fork: by the hooks that modules
   register with `os.register_at_fork`, and by `reset_per_process_state`.
3. The host learns which environment variables the modules have used, and whether they have read `sys.argv`
   (`wasm/python/import_inputs.py`).
4. It also learns which files and modules they have missed. If such a file arrives all the same, with a later
   snippet, the process prints a warning.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from types import FunctionType, ModuleType
from typing import Any, Final

from wetware.base.guest_protocol.snippet_request import top_entry
from wetware.guest import host
from wetware.guest.runner.integer_width import warn_of_32_bit_numpy
from wetware.guest.runner.output import discarding_output

__all__ = [
    "PRELOAD_LIST_FILE",
    "USED_PACKAGES",
    "import_all",
    "record_packages",
    "reseed",
    "reset_per_process_state",
    "warn_of_missed_files",
]

PRELOAD_LIST_FILE: Final = ".imports"
"""The file in a program that lists the modules to preload, one per line."""
USED_PACKAGES: Final[dict[str, set[str]]] = {}
"""For each of the program's preloaded packages, the others whose objects its modules hold."""

_fork_hooks: Final[list[Callable[[], object]]] = []
_imported: Final[list[str]] = []
_missed: Final[set[str]] = set()
"""The entries of `/` and `/tmp` that the modules have tried to open or to import."""


def _module_being_imported() -> object:
    frame = sys._getframe()  # noqa: SLF001 - there is no other way
    while frame.f_code.co_name != "<module>" and frame.f_back is not None:
        frame = frame.f_back
    return frame.f_globals.get("__name__")


class _WatchedVariables(dict[bytes, bytes]):
    """The content of `os.environ`. Records the names that are used, or "=" for all."""

    def __init__(self, variables: dict[bytes, bytes]) -> None:
        super().__init__(variables)
        self.used: set[bytes] = set()

    def __getitem__(self, name: bytes) -> bytes:
        # `plot_settings.py` corrects that module. Otherwise no command, with its own `HOME`, had the image.
        if name != b"HOME" or _module_being_imported() != "matplotlib.font_manager":
            self.used.add(name)
        return super().__getitem__(name)

    def __setitem__(self, name: bytes, value: bytes) -> None:
        self.used.add(name)
        super().__setitem__(name, value)

    def __delitem__(self, name: bytes) -> None:
        self.used.add(name)
        super().__delitem__(name)

    def __iter__(self) -> Iterator[bytes]:
        self.used.add(b"=")
        return super().__iter__()


class _MissingModules:
    """The last finder during the imports. Records the modules that a snippet's files could have provided."""

    @staticmethod
    def find_spec(name: str, path: object = None, _target: object = None) -> None:
        if path is None:
            _missed.update((name, f"{name}.py"))


@contextlib.contextmanager
def _reporting_inputs() -> Iterator[None]:
    """Take `HOME` from the host, and report what was read (`wasm/python/preloader.py`)."""

    def read_arguments(name: str) -> list[str]:
        if name != "argv":
            raise AttributeError(f"module 'sys' has no attribute {name!r}", name=name, obj=sys)
        watched.used.add(b"=argv")
        sys.argv = ["python"]
        return sys.argv

    if home := host.precompiled_code("\0HOME"):
        os.environb[b"HOME"] = home
    text, binary, system = vars(os.environ), vars(os.environb), vars(sys)
    watched = text["_data"] = binary["_data"] = _WatchedVariables(text["_data"])
    arguments, system["__getattr__"] = system.pop("argv"), read_arguments
    sys.meta_path.append(_MissingModules)
    yield
    sys.meta_path[:] = [each for each in sys.meta_path if each is not _MissingModules]
    del system["__getattr__"]
    system.setdefault("argv", arguments)
    text["_data"] = binary["_data"] = dict(watched.items())
    report = [*watched.used, *(f"?{name}".encode(errors="replace") for name in _missed)]
    missed = host.precompiled_code("\0\0" + b"\0".join(report).decode(errors="replace"))
    _missed.update(filter(None, missed.decode(errors="replace").split("\0")))


def warn_of_missed_files(paths: Iterable[str]) -> None:
    """Print a warning for each of a request's files that the preloaded modules would have found."""
    for path in paths if _missed else ():
        if (name := top_entry(path)) in _missed:
            _missed.remove(name)
            with contextlib.suppress(Exception):  # a snippet may have closed or replaced the stream
                sys.stderr.write(
                    f"warning: a preloaded module has looked for /{name} before `files` existed: "
                    "remove that module from `imports`\n"
                )


def import_all(names: Sequence[str]) -> None:
    """Import modules. If one fails, print the reason on standard error and exit."""
    system: Any = os
    system.__getattr__ = _os_getattr
    reason = ""
    try:
        with discarding_output(), _reporting_inputs():
            for name in names:
                importlib.import_module(name)
                _imported.append(name)
    except BaseException as error:  # noqa: BLE001 - an import may raise anything
        reason = f"{name} cannot be imported ahead: {type(error).__name__}: {error}"
    finally:
        del system.__getattr__
    if reason:
        print(reason, file=sys.__stderr__, flush=True)
        os._exit(1)


def record_packages(own: Collection[str]) -> None:
    """Fill `USED_PACKAGES`. `own` has the program's top-level names."""
    USED_PACKAGES.update({name: set() for name in sys.modules if name in own and name != "__main__"})
    for name, module in list(sys.modules.items()):
        if (used := USED_PACKAGES.get(name.partition(".")[0])) is not None:
            homes = {_home_of(value) for value in list(_namespace(module).values())}
            used.update(USED_PACKAGES.keys() & homes)


def _namespace(module: object) -> dict[str, object]:
    """Return a module's names. Unlike `vars`, this does not make a lazy module load."""
    return object.__getattribute__(module, "__dict__") if issubclass(type(module), ModuleType) else {}


def _home_of(value: object) -> str:
    """Return the top-level name of the module that has defined a value, or else its class."""
    if issubclass(kind := type(value), ModuleType):
        home = _namespace(value).get("__name__")
    else:
        home = getattr(value if issubclass(kind, (type, FunctionType)) else kind, "__module__", None)
    return home.partition(".")[0] if isinstance(home, str) else ""


def _os_getattr(name: str) -> Any:
    """Provide `os.register_at_fork` to third-party packages.

    The function is hidden from the standard library, because the standard library cannot use it.
    """
    caller = str(sys._getframe(1).f_globals.get("__name__"))  # noqa: SLF001 - there is no other way
    if name != "register_at_fork" or caller.partition(".")[0] in sys.stdlib_module_names:
        raise AttributeError(f"module 'os' has no attribute {name!r}", name=name, obj=os)
    return _register_at_fork


def _register_at_fork(*, after_in_child: Callable[[], object] | None = None, **_others: object) -> None:
    """Emulate `os.register_at_fork`."""
    if after_in_child is not None:
        _fork_hooks.append(after_in_child)


def reset_per_process_state() -> None:
    """Reset the per-process state of preloaded modules, if there are any."""
    if _imported:
        reseed()
        warn_of_32_bit_numpy()  # the warning at its import was discarded


def reseed() -> None:
    """Give this process its own UUID node id and random number generators, as after a fork."""
    for function in _fork_hooks:
        with contextlib.suppress(Exception):  # `os.fork` also ignores errors in hooks
            function()
    for module, name in (("tempfile", "_name_sequence"), ("uuid", "_node")):
        if module in sys.modules:
            setattr(sys.modules[module], name, None)
    if (legacy := sys.modules.get("numpy.random")) is not None:
        legacy.seed()
