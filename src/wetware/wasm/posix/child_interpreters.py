"""Chooses the interpreter of each `python` command: the root's, or one with installed native modules.

Invariants:

1. A command gets the native modules of `PYTHONPATH`, and of its virtual environment or `/usr/local`, as they
   are when it starts. The first of each name counts.
2. If they cannot be linked, the command runs on the root's interpreter, and importing them says why. So pip
   can still uninstall them.
3. A sandbox links one interpreter at a time, and pays for the modules' bytes meanwhile.
"""

from __future__ import annotations

import contextlib
import math
import posixpath
import time
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LimitError, WetwareError
from wetware.wasm.common import abi
from wetware.wasm.files.file_types import MAX_TRANSFER_BYTES, FileError
from wetware.wasm.posix.python_child import python_program, variables_of
from wetware.wasm.python.installed_modules import SITE_PACKAGES, check_sizes, list_modules

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.posix.sandbox import Sandbox
    from wetware.wasm.python.loaded_interpreter import Runner
    from wetware.wasm.runtime.program import Program

    _Done = Callable[[Program | WetwareError], None]

__all__ = ["ChildInterpreters"]

_MAX_PATH_FOLDERS: Final = 8
_MAX_SETTINGS_BYTES: Final = 4096
_RETRY_SECONDS: Final = 30.0
"""How long a failure to link stands. It may have been a passing lack of memory."""
_MAX_KNOWN_FOLDERS: Final = 32
_MAX_KNOWN_INTERPRETERS: Final = 2
"""Enough for a virtual environment and `/usr/local`. In a worker, each has its own copy of its code."""


class _ModuleFile(NamedTuple):
    name: str
    folder: str
    size: int
    modified: int


_Modules = tuple[_ModuleFile, ...]


class _Folder:
    """A `PackageFolder` as a process sees it."""

    def __init__(self, files: ProcessFiles, path: str) -> None:
        self._files, self._path = files, path

    def names(self) -> Iterator[str]:
        with contextlib.suppress(FileError):
            yield from (name for name, _ in self._files.list_folder(self._path))

    def read(self, path: str, max_bytes: int) -> bytes:
        path = f"{self._path}/{path}"
        with contextlib.suppress(FileError):
            # First, because opening a named pipe would release its waiting writer.
            if (found := self._files.stat(path)).filetype != abi.FILETYPE_REGULAR:
                return b""
            with self._files.open(path) as file:
                if file.node is None or not file.node.data_only:  # a job's attachment is never code
                    size = min(found.size, max_bytes)
                    offsets = range(0, size, MAX_TRANSFER_BYTES)
                    return b"".join([file.read_at(min(MAX_TRANSFER_BYTES, size - at), at) for at in offsets])
        return b""


class ChildInterpreters:
    """The programs of one sandbox's `python` commands. Use it under the sandbox's lock."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self._listings: dict[str, tuple[int, list[str]]] = {}  # with the folder's modification time
        self._own: Program | None = None
        self._programs: dict[_Modules, tuple[Program, float]] = {}  # with the time until which it is used
        self._is_linking = False
        self._waiting: dict[int, tuple[_Modules, _Done]] = {}  # by pid

    def load(self, pid: int, files: ProcessFiles, command: str, env: Sequence[bytes], done: _Done) -> None:
        """Pass `done` the program for the interpreter at the path `command`, now or later."""
        # Otherwise commands that are killed while they wait would pile up.
        self._waiting = {other: each for other, each in self._waiting.items() if self._sandbox.find(other)}
        self._waiting[pid] = self._visible_modules(files, command, env), done
        self._programs = {key: each for key, each in self._programs.items() if time.monotonic() < each[1]}
        self._serve_waiting()

    def _serve_waiting(self) -> None:
        for pid, (modules, done) in list(self._waiting.items()):
            if modules and modules not in self._programs:
                if not self._is_linking:
                    self._link(modules)
            elif self._waiting.pop(pid, None):  # `_link` may have served it
                try:
                    program = self._programs[modules][0] if modules else self._own_program()
                except WetwareError as error:
                    done(error)
                else:
                    done(program)

    def _own_program(self) -> Program:
        self._own = self._own or python_program(self._sandbox.root_fiber)
        return self._own

    def _link(self, modules: _Modules) -> None:
        sandbox, sizes = self._sandbox, [each.size for each in modules]

        def finish(runner: Runner | None, problem: str) -> None:
            sandbox.hold(sandbox.root, "modules", 0)
            self._is_linking = False
            if len(self._programs) >= _MAX_KNOWN_INTERPRETERS:
                del self._programs[next(iter(self._programs))]
            try:
                until = time.monotonic() + _RETRY_SECONDS if runner is None else math.inf
                self._programs[modules] = python_program(sandbox.root_fiber, runner, problem), until
            except WetwareError:  # each command reports it
                self._waiting = {pid: ((), done) for pid, (_, done) in self._waiting.items()}
            self._serve_waiting()

        self._is_linking = True
        try:
            check_sizes(sizes, sandbox.root_fiber.limits.module_size)
            if not sandbox.hold(sandbox.root, "modules", sum(sizes)):
                raise sandbox.usage.refusal(sum(sizes))
        except LimitError as error:
            finish(None, str(error))
        else:
            files = sandbox.root.files
            contents = {each.name: _Folder(files, each.folder).read(each.name, each.size) for each in modules}
            sandbox.launcher.link(contents, finish)

    def _visible_modules(self, files: ProcessFiles, command: str, env: Sequence[bytes]) -> _Modules:
        given = variables_of(env).get("PYTHONPATH", "").split(":", _MAX_PATH_FOLDERS)[:_MAX_PATH_FOLDERS]
        # An interpreter in a virtual environment is `bin/python`.
        prefix = posixpath.dirname(posixpath.dirname(posixpath.join(files.cwd, command)))
        settings = b"".join(_Folder(files, prefix).read("pyvenv.cfg", _MAX_SETTINGS_BYTES).lower().split())
        prefixes = [prefix] * bool(settings) + ["/usr/local"] * (b"site-packages=false" not in settings)
        folders = [*filter(None, given), *(f"{each}/{SITE_PACKAGES}" for each in prefixes)]
        found: dict[str, _ModuleFile] = {}
        for folder in dict.fromkeys(posixpath.normpath(posixpath.join(files.cwd, each)) for each in folders):
            for name in self._names_in(files, folder):
                with contextlib.suppress(FileError):
                    file = files.stat(f"{folder}/{name}")
                    found.setdefault(name, _ModuleFile(name, folder, file.size, file.modified))
        return tuple(sorted(found.values()))

    def _names_in(self, files: ProcessFiles, folder: str) -> list[str]:
        try:
            modified = files.stat(folder).modified
        except FileError:
            return []
        if (known := self._listings.get(folder)) is not None and known[0] == modified:
            return known[1]
        names, is_complete = list_modules(_Folder(files, folder))
        if len(self._listings) >= _MAX_KNOWN_FOLDERS:
            self._listings.clear()
        if is_complete:
            self._listings[folder] = modified, names
        return names
