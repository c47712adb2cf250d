"""The interpreter in which Python programs run: the component's `run`, and what it keeps from its building.

This file is executed twice over: once when the component is built, in the interpreter that then becomes a
snapshot; and `Python.run` in each process, which begins with that snapshot.

Rules that hold here:

1. The standard library and the SDK are compiled at the building and kept as code in the snapshot: a
   process has no file system, and needs none to import them.
2. What differs between processes is made by `run`, and not before: `random` is seeded there. (The seed of
   `hash` cannot be changed later; it is the same in all processes.)
3. What a program leaves behind at its end is what it would have left in any Python: exit code, traceback
   on standard error, exit functions run, streams flushed.
"""

from __future__ import annotations

import _imp
import _random
import gc
import importlib.abc
import importlib.machinery
import importlib.util
import json
import marshal
import os
import sys
from collections.abc import Callable
from functools import partial
from types import CodeType, ModuleType

import wit_world  # type: ignore[import-not-found]  # made when the component is built

HERE = os.path.dirname(os.path.abspath(__file__))  # noqa: PTH100, PTH120 - pathlib is for those who need it
SDK = "wetware"
STUBS = f"{SDK}.guest.runner.stubs."

# Nothing of these can work in a sandbox, or is for building Python itself.
LEFT_OUT = (
    *("test", "idlelib", "tkinter", "lib2to3", "ensurepip", "turtledemo", "__pycache__", "pydoc_data"),
    *("site-packages", "curses", "config-"),
)


def _collect(root: str, prefix: str, optimize: int) -> dict[str, tuple[bool, bytes]]:
    """All modules under a directory: whether each is a package, and its code."""
    found = {}
    for directory, below, files in os.walk(root):
        below[:] = sorted(name for name in below if not name.startswith(LEFT_OUT))
        for file in sorted(files):
            if not file.endswith(".py") or file.startswith(LEFT_OUT):
                continue
            path = os.path.join(directory, file)  # noqa: PTH118 - as above
            parts = [prefix, *os.path.relpath(path, root)[:-3].split("/")]
            package = parts[-1] == "__init__"
            name = ".".join(part for part in (parts[:-1] if package else parts) if part)
            with open(path, "rb") as source:  # noqa: PTH123 - as above
                try:
                    code = compile(
                        source.read(),
                        "/".join(filter(None, parts)) + ".py",
                        "exec",
                        dont_inherit=True,
                        optimize=optimize,
                    )
                except (SyntaxError, ValueError):  # files of the library that are made wrong on purpose
                    continue
            found[name] = package, marshal.dumps(code)
    return found


class _Kept(importlib.abc.MetaPathFinder, importlib.abc.InspectLoader):
    """Imports what was collected at the building."""

    def __init__(self) -> None:
        # `os` itself is frozen and does not tell where the library is
        library = os.path.dirname(os.path.dirname(json.__file__))  # noqa: PTH120 - as above
        self.library = library
        self.adapted: dict[str, Callable[[ModuleType], None]] = {}
        self.modules = _collect(library, "", 1)
        if "decimal" not in self.modules:
            raise RuntimeError(f"there is no standard library in {library}")
        self.modules |= _collect(os.path.join(HERE, SDK), SDK, 0)  # noqa: PTH118 - as above
        stubs = {
            name.removeprefix(STUBS): found for name, found in self.modules.items() if name.startswith(STUBS)
        }
        self.modules = stubs | self.modules

    def find_spec(
        self, fullname: str, _path: object = None, _target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        found = self.modules.get(fullname)
        if found is None:
            return None
        return importlib.machinery.ModuleSpec(fullname, self, is_package=found[0], origin="snapshot")

    def get_code(self, fullname: str) -> CodeType:
        code: CodeType = marshal.loads(self.modules[fullname][1])  # noqa: S302 - our own, from the building
        return code

    def get_source(self, _fullname: str) -> None:
        """There is none: the snapshot holds code alone."""

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        name = module.__spec__.name
        code = self.get_code(name)
        # as modules that were imported during the build have it; `_strptime` fails without it
        module.__file__ = f"{self.library}/{code.co_filename}"
        exec(code, module.__dict__)  # noqa: S102 - this is what importing is
        if name in self.adapted:
            self.adapted[name](module)


KEPT = _Kept()
sys.meta_path.append(KEPT)

# What most programs import is imported at the building, so that it is there at once. Where that draws
# `random` in, whose state would be the same in every process, it is seeded anew (`_seed`).
import asyncio  # noqa: E402, F401
import collections  # noqa: E402, F401
import contextlib  # noqa: E402
import dataclasses  # noqa: E402, F401
import enum  # noqa: E402, F401
import functools  # noqa: E402, F401
import inspect  # noqa: E402, F401
import linecache  # noqa: E402, F401
import logging  # noqa: E402
import pathlib  # noqa: E402, F401
import random  # noqa: E402
import re  # noqa: E402, F401
import struct  # noqa: E402, F401
import time  # noqa: E402
import typing  # noqa: E402
import warnings  # noqa: E402

import wetware.guest.functions  # noqa: E402 - as the next but one
import wetware.guest.serving.rehearsal  # noqa: E402 - as the next
import wetware.guest.session  # noqa: E402 - 70 ms, which no process has to spend
import wetware.guest.snippets  # noqa: E402 - likewise
import wetware.schema.host_object_capnp  # noqa: E402 - likewise
from wetware.guest import host, loop  # noqa: E402
from wetware.guest.runner import (  # noqa: E402
    extensions,
    heap,
    hints,
    key_derivation,
    lasting,
    os_functions,
    preload,
    time_format,
)
from wetware.guest.runner.adapted import ADAPTED  # noqa: E402
from wetware.guest.runner.ending import end_program  # noqa: E402
from wetware.guest.runner.module_compiler import MAGIC  # noqa: E402
from wetware.guest.runner.output import flush_output, open_output  # noqa: E402
from wetware.guest.runner.report import report, watch_warnings  # noqa: E402

_HERE_IN_TRACEBACKS = _collect.__code__.co_filename
_CTRL_C = 130
"""The exit code that shells give to a program which ends with a `KeyboardInterrupt`."""
_LARGE = 64 << 10
"""Bytes of source from which on a program asks for compiled code; so many take 0.1 s to compile."""

loop.install()
watch_warnings()
key_derivation.install()
os_functions.install()
time_format.install()
KEPT.adapted.update(os_functions.ADAPTED)


class _Program(importlib.abc.MetaPathFinder, importlib.abc.InspectLoader):
    """Imports the program's own modules from the files that it came with."""

    def __init__(self, files: dict[str, bytes], main: str, name: str) -> None:
        self.files = files
        self.main = main
        self.name = name
        self.main_code: CodeType | None = None
        self.is_large = sum(len(files[path]) for path in files if path.endswith(".py")) >= _LARGE

    def _path(self, fullname: str) -> tuple[str, bool] | None:
        if fullname == "__main__":
            return self.main, False
        base = fullname.replace(".", "/")
        for path, package in ((f"{base}/__init__.py", True), (f"{base}.py", False)):
            if path in self.files:
                return path, package
        if any(path.startswith(f"{base}/") for path in self.files):
            return "", True  # a namespace package
        return None

    def _shown(self, path: str) -> str:
        """The name of a file in tracebacks: the program's, with the path behind it where that is a folder."""
        return self.name if len(self.files) == 1 else f"{self.name}/{path}"

    def find_spec(
        self, fullname: str, _path: object = None, _target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        found = self._path(fullname)
        if found is None:
            return None
        path, package = found
        spec = importlib.machinery.ModuleSpec(
            fullname, self, origin=self._shown(path) if path else None, is_package=package
        )
        spec.has_location = bool(path)
        if package:
            spec.submodule_search_locations = [self._shown(fullname.replace(".", "/"))]
        return spec

    def get_source(self, fullname: str) -> str:
        found = self._path(fullname)
        if found is None:
            raise ImportError(f"this program has no module {fullname}", name=fullname)
        return importlib.util.decode_source(self.files[found[0]]) if found[0] else ""

    def get_code(self, fullname: str) -> CodeType:
        found = self._path(fullname)
        if found is None:
            raise ImportError(f"this program has no module {fullname}", name=fullname)
        path = found[0]
        if not path:
            return compile(b"", self._shown(path), "exec", dont_inherit=True)
        if self.is_large and (kept := _compiled_by_host(path, self._shown(path))) is not None:
            return kept
        return compile(self.files[path], self._shown(path), "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        name = module.__spec__.name
        exec(self.get_code(name), module.__dict__)  # noqa: S102 - this is what importing is
        if name in ADAPTED:
            ADAPTED[name](module)

    def get_data(self, path: str) -> bytes:
        """A file of the program, for `pkgutil.get_data`."""
        with open(path, "rb") as file:  # noqa: PTH123 - as above
            return file.read()

    def get_resource_reader(self, fullname: str) -> object:
        """For `importlib.resources`."""
        from wetware.guest.runner.resources import FilesReader

        return FilesReader(self._shown(fullname.replace(".", "/")))


def _compiled_by_host(path: str, shown: str) -> CodeType | None:
    """A file's code, if the host has it."""
    content = host.code(path)
    if not content.startswith(MAGIC):
        return None
    code: CodeType = marshal.loads(memoryview(content)[len(MAGIC) :])  # noqa: S302 - of this very program
    _imp._fix_co_filename(code, shown)  # type: ignore[attr-defined]  # noqa: SLF001 - as `importlib` does
    return code


class _StartTime:
    """The time at which this process began, for `logging`: found out when somebody asks."""

    def __rsub__(self, now: int) -> int:
        # the second clock begins with the process
        logging._startTime = began = time.time_ns() - time.monotonic_ns()  # type: ignore[attr-defined]
        return now - began


def _exit_code(end: SystemExit) -> int:
    if end.code is None:
        return 0
    if isinstance(end.code, int):
        return end.code & 0xFFFF_FFFF
    with contextlib.suppress(Exception):  # its text may fail
        print(end.code, file=sys.stderr or sys.__stderr__)
    return 1


def _leave_at_once(status: int) -> None:
    """`os._exit`: WASI 0.2 itself tells success and failure apart, and no more."""
    from wit_world.imports import host  # type: ignore[import-not-found]  # as above

    host.leave(status & 0xFFFF_FFFF)


os._exit = _leave_at_once  # type: ignore[assignment]


_RUNS_SNIPPETS = ("wetware.guest.snippets", "main")
"""The names in a program that runs the source which it reads."""
_loaded: list[_Program] = []
"""The program, once there is one: each function of the component has a `WitWorld` of its own."""


class WitWorld(wit_world.WitWorld):  # type: ignore[misc]  # of the module above
    """The exports of the component."""

    def load(self, files: list[tuple[str, str]], main: str, name: str) -> None:
        """Take a program."""
        with contextlib.suppress(MemoryError):  # `run` tells it
            self._load(files, main, name)

    def _load(self, files: list[tuple[str, str]], main: str, name: str) -> None:
        _finish_building()  # where the builder did not come to that
        contents = {path: content.encode("latin-1") for path, content in files}
        imports = contents.pop(preload.LIST, b"").decode().split()
        loader = _Program(contents, main, name)
        # `sys.path` comes last: it can lead to granted directories, which replace no module of the program
        sys.meta_path.remove(KEPT)
        before = sys.meta_path.index(importlib.machinery.PathFinder)
        sys.meta_path[before:before] = [*extensions.linked(contents), loader, KEPT]
        if len(loader.files) > 1:  # where `importlib.metadata` finds the packages, too
            sys.path.append(os.path.abspath(name))  # noqa: PTH100 - as above
        if imports:
            preload.import_all(imports)
            if host.files() == host.FILES:  # each process has its own, and what is open cannot be kept
                host.forget_directories()
        if imports or not loader.is_large:
            with (
                contextlib.suppress(Exception),
                warnings.catch_warnings(),
            ):  # it is told when the program is run
                warnings.simplefilter("error")
                loader.main_code = loader.get_code("__main__")
        _loaded.append(loader)
        if loader.main_code is not None and loader.main_code.co_names == _RUNS_SNIPPETS:
            wetware.guest.snippets.begin()
        if imports:
            _settle()

    def run(
        self,
        serve: str,
        arguments: list[str],
        environment: list[tuple[str, str]],
        reader: str,
    ) -> tuple[int, bool] | None:
        """Run or serve it; its exit code, and whether it ended for want of memory. None where it rests."""
        if not _loaded:
            return 1, True
        _seed()
        preload.refresh()
        hints.address(reader)
        sys.argv = arguments
        if environment:
            os.environ.update(environment)
        # of a program that is served, what is below `if __name__ == "__main__"` is not run; `multiprocessing`
        # calls such a module so, too
        module = ModuleType("__mp_main__" if serve else "__main__")
        loader = _loaded[0]
        module.__file__ = loader._shown(loader.main)  # noqa: SLF001 - its own file
        module.__loader__ = loader
        sys.modules["__main__"] = sys.modules[module.__name__] = module
        program = [module]  # which `_run_main` takes out, so that nobody else holds it at its end
        del module
        return _outcome(partial(_run_main, loader, program, serve))

    def go_on(self) -> tuple[int, bool] | None:
        """Do what has come on standard input, after a rest; the result as of `run`."""
        return _outcome(wetware.guest.snippets.go_on)


def _run_main(loader: _Program, program: list[ModuleType], serve: str) -> bool:
    """Run the main module; whether the process rests then."""
    module = program.pop()
    exec(loader.main_code or loader.get_code("__main__"), module.__dict__)  # noqa: S102 - this is what it is for
    if serve:
        server = wetware.guest.serving.server
        server.serve(server.find_application(serve, module))
    return wetware.guest.snippets.rests()


def _outcome(work: Callable[[], bool]) -> tuple[int, bool] | None:
    """The state of the process after this piece of work, as `WitWorld.run` returns it."""
    try:
        return _end_unless_it_rests(work)
    except MemoryError:  # none was left to end in order
        return 1, True


def _end_unless_it_rests(work: Callable[[], bool]) -> tuple[int, bool] | None:
    code, starved = 0, False
    try:
        if work():
            return None
    except SystemExit as end:
        code = _exit_code(end)
    except BaseException as error:  # noqa: BLE001 - whatever a program ends with
        code, starved = 1, isinstance(error, MemoryError)
        if isinstance(error, KeyboardInterrupt):
            code = _CTRL_C
        report(error, _loaded[0].files, _HERE_IN_TRACEBACKS)
    del work
    end_program()
    if not flush_output():
        code = code or 1
    return code, starved


def _rehearse() -> None:
    """Start programs that do nothing: what each start runs is specialised then (`snippets.prepare`)."""
    for _ in range(4):
        loader = _Program({"__main__.py": b"nothing = None\n"}, "__main__.py", "rehearsal.py")
        loader.find_spec("nothing")
        exec(loader.get_code("__main__"), ModuleType("__main__").__dict__)  # noqa: S102 - as `run` does


_rehearse()
wetware.guest.snippets.prepare()
wetware.guest.serving.rehearsal.rehearse()

# The builder takes this function, to be called at the start of each process; with its own seed, `random` asks
# the host twenty times.
_seed_random = random.seed
random.seed = int  # type: ignore[assignment]  # until `_finish_building`


def _seed() -> None:
    """Give `random` a seed of this process's own."""
    _random.Random.seed(random._inst, int.from_bytes(os.urandom(32)))  # noqa: SLF001 - without the detour over SHA-512


def _finish_building() -> None:
    """The last step of the building, after everything else."""
    if random.seed is _seed_random:
        return
    random.seed = _seed_random
    logging._startTime = _StartTime()  # type: ignore[attr-defined]  # noqa: SLF001 - there is no other way
    sys.dont_write_bytecode = True
    sys.path[:] = []  # nothing of the machine that the component was built on
    os.environ.clear()
    os.environ["HOME"] = "/"
    open_output()
    _settle()


def _settle() -> None:
    """Have processes share the memory of all that there is.

    Collecting garbage writes to every object that it looks at. Those of a snapshot are never looked at.
    """
    gc.collect()
    lasting.note()
    heap.fill_holes()
    gc.freeze()


class _LastStep(list[str]):
    """`sys.argv`, which the builder empties when it has done all else."""

    def __delitem__(self, index: typing.SupportsIndex | slice) -> None:
        super().__delitem__(index)
        _finish_building()


sys.argv = _LastStep([""])
