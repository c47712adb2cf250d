"""Starts the process of a `multiprocessing.Process`, like the method "spawn" without its resource tracker."""

from __future__ import annotations

import ast
import contextlib
import os
import sys
import threading
from functools import cache
from multiprocessing import context, parent_process, popen_spawn_posix, reduction, spawn, util
from traceback import walk_stack
from typing import TYPE_CHECKING, Final

from wetware.guest.multiprocess import main_module
from wetware.guest.processes import import_order, spawning
from wetware.guest.runner.data_files import is_data_only

if TYPE_CHECKING:
    from multiprocessing.process import BaseProcess

__all__ = ["Launch"]

_GUARDS: Final = ("__name__ == '__main__'", "'__main__' == __name__")


@cache
def _is_main_guarded(path: str) -> bool:
    """Return whether the main module is inside its `__main__` guard, or has finished.

    The answer for the first worker holds for all later ones: a module that has started a pool outside its
    guard would do so again in each of them.
    """
    names = vars(sys.modules["__main__"])
    if names.get("__loader__") is None:  # snippets, whatever their `__file__`
        return False
    stack = walk_stack(sys._current_frames()[threading.main_thread().ident or 0])  # noqa: SLF001 - no other way
    lines = [line for frame, line in stack if frame.f_globals is names and frame.f_code.co_name == "<module>"]
    try:
        with open(path, "rb") as file:  # noqa: PTH123 - it is text
            statements = ast.parse(file.read()).body
    except OSError, SyntaxError:
        return False
    guards = [each.body for each in statements if type(each) is ast.If and ast.unparse(each.test) in _GUARDS]
    return not lines or any(each[0].lineno <= lines[-1] <= (each[-1].end_lineno or 0) for each in guards)


class Launch(popen_spawn_posix.Popen):
    """A running process. `method` is its start method."""

    _fds: list[int]

    def __init__(self, process: BaseProcess, method: str) -> None:
        self._forks = method == "fork"
        queue = next(iter(vars(process).get("_args", ())), None)  # the first argument of a pool's worker
        self._copy: main_module.PoolCopy | None = getattr(queue, "__dict__", {}).get("wetware_copy")
        try:
            super().__init__(process)
        except OSError as error:
            if self._copy and (hint := vars(error).get("spawn_hint")):
                remedy = "a process pool needs subprocesses, unlike a ThreadPoolExecutor"
                vars(error)["spawn_hint"], error.filename = f"{hint}; {remedy}", sys.executable
            raise
        if self._copy:  # the worker belongs to its pool, and outlives an interrupted snippet
            with contextlib.suppress(ValueError):
                spawning.STARTED.remove(self.pid)

    def _pickle(self, process: BaseProcess) -> bytes:
        settings = spawn.get_preparation_data(process.name)
        path, dumps = settings.get("init_main_from_path", ""), reduction.ForkingPickler.dumps
        # A snippet cannot be imported again, and a program that expects `fork` may have no `__main__` guard.
        is_script = os.path.isfile(path) and not is_data_only(path)  # noqa: PTH113 - it is text
        copies_main = self._forks or not ("init_main_from_name" in settings or is_script)
        # The functions of a child that has imported the script do not use the variables of its `__main__`.
        is_imported = parent_process() and sys.modules["__main__"].__name__ == "__mp_main__"
        if self._copy and not (is_imported or copies_main):
            # `multiprocessing` never imports the `__main__` of a package again.
            is_package = settings.get("init_main_from_name", "").rpartition(".")[2] == "__main__"
            copies_main = is_package or not _is_main_guarded(path or sys.modules["__main__"].__file__ or "")
        copy = self._copy if copies_main and not is_imported else None
        if copies_main:
            settings = {key: value for key, value in settings.items() if not key.startswith("init_main")}
        context.set_spawning_popen(self)
        try:
            if copy:
                return b"".join((dumps(settings), copy.dumps(process, self._fds)))
            content = (main_module.dumps if copies_main else dumps)(process)
            if self._copy:
                content = dumps(main_module.Call(main_module.load_for_worker, bytes(content)))
            return b"".join((dumps(settings), content))
        finally:
            context.set_spawning_popen(None)

    def _launch(self, process: BaseProcess) -> None:
        content = self._pickle(process)
        (self.sentinel, alive), (source, sink) = os.pipe(), os.pipe()
        self.finalizer = util.Finalize(self, vars(util)["close_fds"], (self.sentinel, sink))
        code = (
            "import os, sys, multiprocessing.spawn as _s, wetware.guest.processes.import_order as _i; "
            f"_i.forget({import_order.FORGOTTEN!r}); sys.exit(_s._main({source}, os.dup({source})))"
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
