"""Connects pip commands and `import IPython` to this package, which is loaded on first use."""

from __future__ import annotations

import functools
import importlib.abc
import inspect
import os
import subprocess
import sys
from importlib.machinery import ModuleSpec
from typing import TYPE_CHECKING, Final

from wetware.guest.processes import spawning

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["RESTART_REQUESTS", "install", "uninstall"]

RESTART_REQUESTS: Final[list[bool]] = []
"""Not empty if the running snippet has used `%restart`."""
_IPYTHON_MODULES: Final = frozenset({"IPython", "IPython.core", "IPython.core.display", "IPython.display"})
_popen_init: Final[Callable[..., None]] = subprocess.Popen.__init__


def _system(command: str | bytes) -> int:
    if "pip" not in (line := os.fsdecode(command)):
        return spawning.system(line)
    from wetware.guest.notebook import commands

    return commands.system(line)


@functools.wraps(_popen_init)
def _start_process(process: subprocess.Popen[bytes], *given: object, **named: object) -> None:
    is_started = False
    if "pip" in repr(given[0] if given else named.get("args")):
        from wetware.guest.notebook import commands

        is_awaited = sys._getframe(1).f_globals.get("__package__") == "asyncio"  # noqa: SLF001 - there is no public way
        options = inspect.signature(_popen_init).bind(process, *given, **named).arguments
        is_started = commands.start_pip(process, options, _popen_init, needs_process=is_awaited)
    if not is_started:
        _popen_init(process, *given, **named)
    # `wait` would poll after an interrupt, and the host's next one could leave the object's lock held.
    vars(process)["_sigint_wait_secs"] = 0


class _IPythonImporter(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Provides `IPython.display` if the real package is absent."""

    def find_spec(self, fullname: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        if fullname not in _IPYTHON_MODULES:
            return None
        frame = sys._getframe(1)  # noqa: SLF001 - there is no public way
        while frame.f_back and "importlib" in frame.f_code.co_filename:
            frame = frame.f_back
        # A library that probes for IPython would expect all of it.
        return None if frame.f_globals.get("__package__") else ModuleSpec(fullname, self, is_package=True)

    def exec_module(self, module: ModuleType) -> None:
        from wetware.guest.notebook import ipython_display

        if module.__name__ == "IPython":  # matplotlib and others use these names once IPython is imported
            vars(module).update(get_ipython=lambda: None, version_info=(9, 0, 0, ""), __version__="9.0.0")
            vars(module)["display"] = ipython_display
            sys.modules["IPython.display"] = ipython_display
        elif module.__name__.endswith(".display"):
            sys.modules[module.__name__] = ipython_display


def install() -> None:
    """Install the hooks in an interpreter that runs snippets."""
    vars(os)["system"] = _system
    subprocess.Popen.__init__ = _start_process  # type: ignore[assignment, method-assign]  # it takes the same arguments
    sys.meta_path.append(_IPythonImporter())


def uninstall() -> None:
    """Undo `install`."""
    vars(os)["system"] = spawning.system
    subprocess.Popen.__init__ = _popen_init  # type: ignore[method-assign]  # it is the original
    sys.meta_path[:] = [each for each in sys.meta_path if not isinstance(each, _IPythonImporter)]
