"""The programs that the subprocesses in a worker can run, besides Python.

A confined worker cannot make memory executable. So the shell package's programs are loaded beforehand, and a
WASI program among the sandbox's files is interpreted.
"""

from __future__ import annotations

import importlib
import pickle
import pkgutil
import posixpath
from typing import TYPE_CHECKING

from wetware.errors import LocalError
from wetware.wasm import posix
from wetware.wasm.posix.command_program import CommandEngine, CommandProgram, CommandRecipe
from wetware.wasm.python.command_files import COMMAND_FOLDER, shell_commands
from wetware.wasm.python.shipped_wheels import mapped_pack
from wetware.wasm.runtime.engine import Engine, Module
from wetware.wasm.unsafe.engine import RejectedCodeError

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["WorkerCommands"]


class WorkerCommands:
    """The programs for subprocesses. Create it before confinement, from an engine with epochs."""

    def __init__(self, engine: Engine) -> None:
        for module in pkgutil.walk_packages(posix.__path__, f"{posix.__name__}."):
            if not module.name.endswith(".command_loader"):  # the node's side
                importlib.import_module(module.name)
        shell_commands()
        COMMAND_FOLDER.content.read()
        mapped_pack()
        self._native = CommandEngine(engine)
        self._interpreter = Engine(interpreted=True, threads=False)
        self._interpreted = CommandEngine(self._interpreter)
        self._recipes: Sequence[bytes] = ()
        self._programs: dict[str, CommandProgram] = {}

    def load_package(self, recipes: Sequence[bytes], files: Sequence[str]) -> None:
        """Replace the shell package's programs, unless they are the same. See `InterpreterRecipe.shell`."""
        if recipes != self._recipes:
            pairs = zip(map(pickle.loads, recipes), files, strict=True)
            self._programs = {name: recipe.build(self._native, file) for (name, recipe), file in pairs}
            self._recipes = recipes

    def packaged(self, path: str) -> CommandProgram:
        """Return the program of a command in `/usr/bin`. Raises `LocalError`."""
        program = self._programs.get(shell_commands()[posixpath.basename(path)].name)
        if program is None:
            raise LocalError(f"the node could not load {path}; see its log, and restart it")
        return program

    def interpreted(self, recipe: CommandRecipe, code: bytes) -> CommandProgram:
        """Return a program that the node has compiled to bytecode. Raises `LocalError`."""
        try:
            module = Module.deserialize(self._interpreted.engine, code)
        except RejectedCodeError as error:
            raise LocalError(f"the program cannot be loaded in an isolated process: {error}") from None
        return CommandProgram(self._interpreted, recipe, module)
