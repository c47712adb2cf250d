"""Starts the process of a `multiprocessing.Process`, like the method "spawn" without its resource tracker."""

from __future__ import annotations

import contextlib
import os
import re
import sys
from multiprocessing import context, popen_spawn_posix, reduction, spawn, util
from typing import TYPE_CHECKING, Final

from wetware.guest.multiprocess import main_module
from wetware.guest.processes import import_order, spawning
from wetware.guest.runner.data_files import is_data_only

if TYPE_CHECKING:
    from multiprocessing.process import BaseProcess

__all__ = ["Launch"]

_GUARD: Final = re.compile(rb"""["']__main__["']|__import__\("wetware\.guest\.""")


def _has_guard(script: str) -> bool:
    """Return whether the main script expects to be imported, as those of actors and applications do."""
    with open(script, "rb") as file:  # noqa: PTH123 - it is text
        return sys.modules["__main__"].__name__ != "__main__" or bool(_GUARD.search(file.read()))


class Launch(popen_spawn_posix.Popen):
    """A running process. `method` is its start method."""

    _fds: list[int]

    def __init__(self, process: BaseProcess, method: str) -> None:
        self._forks = method == "fork"
        self._updates = main_module.updates_for(process)
        try:
            super().__init__(process)
        except OSError as error:
            if self._updates is not None and (hint := vars(error).get("spawn_hint")):
                vars(error)["spawn_hint"] = (
                    f"{hint}; a process pool needs subprocesses, unlike a ThreadPoolExecutor"
                )
                error.filename = sys.executable
            raise
        if self._updates is not None:  # the worker belongs to its pool, and outlives an interrupted snippet
            with contextlib.suppress(ValueError):
                spawning.STARTED.remove(self.pid)

    def _pickle(self, process: BaseProcess) -> bytes:
        settings = spawn.get_preparation_data(process.name)
        path, dumps = settings.get("init_main_from_path", ""), reduction.ForkingPickler.dumps
        # A snippet cannot be imported again, and a program that expects `fork` may have no `__main__` guard.
        is_script = os.path.isfile(path) and not is_data_only(path)  # noqa: PTH113 - it is text
        if is_script and self._updates is not None:  # a pool would restart the failing workers for ever
            is_script = _has_guard(path)
        copies_main = self._forks or not ("init_main_from_name" in settings or is_script)
        if copies_main:
            settings = {key: value for key, value in settings.items() if not key.startswith("init_main")}
        context.set_spawning_popen(self)
        try:
            content = main_module.dumps(process, self._updates) if copies_main else dumps(process)
            return b"".join((dumps(settings), content))
        finally:
            context.set_spawning_popen(None)

    def _launch(self, process: BaseProcess) -> None:
        content = self._pickle(process)
        (self.sentinel, alive), (source, sink) = os.pipe(), os.pipe()
        self.finalizer = util.Finalize(self, vars(util)["close_fds"], (self.sentinel, sink))
        code = (
            "import os, sys, multiprocessing.spawn as s, wetware.guest.processes.import_order as i; "
            f"i.forget({import_order.FORGOTTEN!r}); sys.exit(s._main({source}, os.dup({source})))"
        )
        flags = [*vars(util)["_args_from_interpreter_flags"](), *import_order.options_for_child()]
        try:
            words = [sys.executable, *flags, "-c", code, "--multiprocessing-fork"]
            self.pid = util.spawnv_passfds(os.fsencode(sys.executable), words, [*{*self._fds, source, alive}])
        finally:
            os.close(source)
            os.close(alive)
        # A child that has failed early reports that itself.
        with contextlib.suppress(BrokenPipeError), open(sink, "wb", closefd=False) as pipe:
            pipe.write(content)
