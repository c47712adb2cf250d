"""The script with which every helper process starts (`helper_process.py`).

It runs before wetware can be imported, so it uses only the standard library until it has set up imports.
"""

from __future__ import annotations

import json
import os
import signal
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder

SETTINGS_VARIABLE = "WW_HELPER"


class _PackageFinder:
    """Finds single packages in folders that must not be on `sys.path`, since they may have other files."""

    def __init__(self, folders: dict[str, list[str]]) -> None:
        self._folders = folders

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        return PathFinder.find_spec(name, self._folders[name]) if name in self._folders else None


def _main() -> None:
    # Signals stay blocked or ignored across `exec`, and the threads of some servers block them all.
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for number in signal.SIGALRM, signal.SIGCHLD, signal.SIGTERM, signal.SIGXCPU:
        signal.signal(number, signal.SIG_DFL)
    # Without `site`, the prefix would not be that of a virtual environment, where pip looks for `pip.conf`.
    node, sys.prefix, site_folders, packages, libraries = json.loads(os.environ.pop(SETTINGS_VARIABLE))
    sys.path += site_folders
    sys.meta_path.insert(0, _PackageFinder(packages))
    module, _, function = sys.argv.pop(1).partition(":")
    try:
        from wetware.base.system.linux import die_with_parent
        from wetware.wasm.system.engine_library import CHOSEN, EngineLibrary

        CHOSEN.extend(EngineLibrary(*each) for each in libraries)
        if sys.platform == "linux":
            die_with_parent(node)
            # systemd signals all processes of a service at once, but the node needs its helpers to drain.
            for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
                signal.signal(number, signal.SIG_IGN)
        getattr(import_module(module), function)()
    except (ModuleNotFoundError, PermissionError) as error:  # unlike a shortage, these will not pass
        sys.stderr.write(f"{error}: install wetware with its dependencies, where this user can read it\n")
        sys.stderr.flush()
        os._exit(os.EX_UNAVAILABLE)


if __name__ == "__main__":
    _main()
