"""The main module of the Python interpreter component: its build-time setup and its exports.

The module body runs once, when the component is built, and the interpreter is then snapshotted. Each process
starts from that snapshot and calls the exports of `WitWorld`.

Invariants:

1. The standard library and the SDK are compiled at build time and stored in the snapshot, so a process needs
   no file system to import them.
2. Per-process state is created by `run`, never earlier: for example, `random` is seeded there, and the hash
   of strings gets its secret. A string that was hashed before has the same hash in all processes.
3. A program ends as in standard Python: with an exit code, a traceback on standard error, its `atexit`
   functions run, and its streams flushed.
"""

from __future__ import annotations

import _imp
import gc
import importlib.abc
import importlib.machinery
import importlib.util
import json
import marshal
import os
import sys
import zlib
from collections.abc import Callable
from functools import partial
from types import CodeType, ModuleType

import wit_world  # type: ignore[import-not-found]  # generated when the component is built

RUNNER_DIRECTORY = os.path.dirname(os.path.abspath(__file__))  # noqa: PTH100, PTH120 - avoids importing pathlib
SDK_PACKAGE = "wetware"
STUB_MODULE_PREFIX = f"{SDK_PACKAGE}.guest.runner.stubs."

# These cannot work in a sandbox, or are only needed to build Python itself.
EXCLUDED_PREFIXES = (
    *("test", "idlelib", "tkinter", "lib2to3", "ensurepip", "turtledemo", "__pycache__", "pydoc_data"),
    *("site-packages", "curses", "config-"),
)
# The snapshot's size counts towards each process's memory limit, so code that processes rarely load is
# compressed: these modules are large and seldom used, or are executed once, during the build.
COMPRESSED_PREFIXES = (
    *("_pydatetime", "_pydecimal", "_pyio", "_pyrepl", "argparse", "asyncio", "configparser", "difflib"),
    *(
        "doctest",
        "encodings.",
        "imaplib",
        "inspect",
        "ipaddress",
        "mailbox",
        "optparse",
        "pdb",
        "pickletools",
    ),
    *("pydoc", "turtle", "typing", "unittest", "urllib", "venv", "wetware", "xmlrpc", "zipfile"),
)
_ZLIB_HEADER = b"\x78"
"""The first byte of compressed code. Marshalled code starts with "c", possibly with the high bit set."""


def _copy_library_source(path: str, text: bytes) -> None:
    """Leave a source for the host, which serves it as a file (`wasm/python/shipped_wheels.py`)."""
    target = f"{RUNNER_DIRECTORY}/library-sources/{path}"
    os.makedirs(target.rpartition("/")[0], exist_ok=True)  # noqa: PTH103 - avoids importing pathlib
    with open(target, "wb") as file:  # noqa: PTH123 - as above
        file.write(text)


def _compile_directory(root: str, prefix: str) -> dict[str, tuple[bool, bytes]]:
    """Compile all modules under a directory. Return (is package, marshalled code) by module name."""
    found = {}
    for directory, below, files in os.walk(root):
        below[:] = sorted(name for name in below if not name.startswith(EXCLUDED_PREFIXES))
        for file in sorted(files):
            if not file.endswith(".py") or file.startswith(EXCLUDED_PREFIXES):
                continue
            path = os.path.join(directory, file)  # noqa: PTH118 - as above
            parts = [prefix, *os.path.relpath(path, root)[:-3].split("/")]
            package = parts[-1] == "__init__"
            name = ".".join(part for part in (parts[:-1] if package else parts) if part)
            with open(path, "rb") as source:  # noqa: PTH123 - as above
                text = source.read()
            try:
                code = compile(text, "/".join(filter(None, parts)) + ".py", "exec", dont_inherit=True)
            except SyntaxError, ValueError:  # some library files are deliberately invalid
                continue
            if not prefix:
                _copy_library_source(code.co_filename, text)
            content = marshal.dumps(code)
            found[name] = package, zlib.compress(content) if name.startswith(COMPRESSED_PREFIXES) else content
    return found


class _SnapshotImporter(importlib.abc.MetaPathFinder, importlib.abc.InspectLoader):
    """Imports the modules whose compiled code is part of the interpreter's memory snapshot."""

    def __init__(self) -> None:
        # `os` is frozen, so its `__file__` does not locate the library.
        library = os.path.dirname(os.path.dirname(json.__file__))  # noqa: PTH120 - as above
        self.library = library
        self.adapted: dict[str, Callable[[ModuleType], None]] = {}
        self.modules = _compile_directory(library, "")
        if "decimal" not in self.modules:
            raise RuntimeError(f"there is no standard library in {library}")
        self.modules |= _compile_directory(os.path.join(RUNNER_DIRECTORY, SDK_PACKAGE), SDK_PACKAGE)  # noqa: PTH118 - as above
        stubs = {
            name.removeprefix(STUB_MODULE_PREFIX): found
            for name, found in self.modules.items()
            if name.startswith(STUB_MODULE_PREFIX)
        }
        self.modules = stubs | self.modules

    def find_spec(
        self, fullname: str, _path: object = None, _target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        found = self.modules.get(fullname)
        if found is None:
            return None
        spec = importlib.machinery.ModuleSpec(fullname, self, origin="snapshot")
        if found[0]:
            spec.submodule_search_locations = [library_path.folder_of(fullname)]
        return spec

    def get_code(self, fullname: str) -> CodeType:
        content = self.modules[fullname][1]
        if content.startswith(_ZLIB_HEADER):
            content = zlib.decompress(content)
        code: CodeType = marshal.loads(content)  # noqa: S302 - compiled by this module at build time
        return code

    def get_source(self, _fullname: str) -> None:
        """Return None: the snapshot has only compiled code."""

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        name = module.__spec__.name
        code = self.get_code(name)
        # Match the modules that were imported during the build. `_strptime` fails without `__file__`.
        module.__file__ = f"{self.library}/{code.co_filename}"
        exec(code, module.__dict__)  # noqa: S102 - this is what importing is
        if name in self.adapted:
            self.adapted[name](module)


SNAPSHOT_IMPORTER = _SnapshotImporter()
sys.meta_path.append(SNAPSHOT_IMPORTER)

# Import commonly used modules at build time, so that processes need not. This pulls in `random`, whose state
# would be the same in every process, so `seed_generators` reseeds it.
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

import wetware.base.values.message_pack_library  # noqa: E402 - its C module can only be imported now
import wetware.guest.actor_warm_up  # noqa: E402 - as the next but two
import wetware.guest.functions  # noqa: E402 - as the next but one
import wetware.guest.serving.warm_up  # noqa: E402 - as the next
import wetware.guest.session  # noqa: E402 - 70 ms, which no process has to spend
import wetware.guest.snippet_warm_up  # noqa: E402 - likewise
import wetware.guest.snippets  # noqa: E402 - likewise
import wetware.schema.host_object_capnp  # noqa: E402 - likewise
from wetware.base.guest_protocol.process_calls import RUN_AS_COMMAND  # noqa: E402
from wetware.base.guest_protocol.snippet_request import (  # noqa: E402
    FILES_VARIABLE,
    JOB_VARIABLE,
    PLAIN_VARIABLE,
)
from wetware.base.typed_values.calls import IS_PLAIN_PROGRAM, RUNS_PLAIN  # noqa: E402
from wetware.guest import attempt, host, job, loop, threads, unstarted  # noqa: E402
from wetware.guest.processes import import_order, pool_size, python_command, signals, spawning  # noqa: E402
from wetware.guest.runner import (  # noqa: E402
    cpu_clocks,
    extensions,
    heap,
    hints,
    installed_modules,
    key_derivation,
    library_path,
    os_functions,
    permanent_objects,
    plot_settings,
    preload,
    ready_modules,
    seeding,
    site_packages,
    time_format,
    time_zone,
)
from wetware.guest.runner.ending import end_program, exit_code  # noqa: E402
from wetware.guest.runner.module_compiler import MAGIC  # noqa: E402
from wetware.guest.runner.output import flush_output, open_output  # noqa: E402
from wetware.guest.runner.package_patches import STANDARD_LIBRARY_PATCHES, has_patch, patching  # noqa: E402
from wetware.guest.runner.report import is_out_of_memory, report, watch_warnings  # noqa: E402

_RUNNER_FILENAME = _compile_directory.__code__.co_filename
_INTERRUPTED_EXIT_CODE = 130
"""The conventional exit code after a `KeyboardInterrupt`."""
_PRECOMPILE_THRESHOLD_BYTES = 64 << 10
"""Programs with at least this much source use precompiled code. This size compiles in 0.1 s."""
_SOURCE_PLACEHOLDER = b"\0"
"""Stands for a source that stays in the host until it is needed (`guest.wit`)."""

loop.install()
watch_warnings()
unstarted.install()
cpu_clocks.install()
installed_modules.install()
key_derivation.install()
os_functions.install()
pool_size.install()
spawning.install()
threads.install()
time_format.install()
time_zone.install()
SNAPSHOT_IMPORTER.adapted.update(os_functions.MODULE_PATCHES)
SNAPSHOT_IMPORTER.adapted.update(STANDARD_LIBRARY_PATCHES)


class _ProgramImporter(importlib.abc.MetaPathFinder, importlib.abc.InspectLoader):
    """Imports the program's own modules from its bundled files."""

    def __init__(self, files: dict[str, bytes], main: str, name: str) -> None:
        self.files = files
        self.top_names = {path.partition("/")[0].partition(".")[0] for path in files}
        self.main = main
        self.name = name
        # With relative paths, a snippet's `os.chdir` would make packages lose their data files, or find
        # someone else's. Other programs keep the path that their author typed, for tracebacks.
        self.runs_snippets = runs_snippets = _SNIPPET_RUNNER_NAMES[0].encode() in files.get(main, b"")
        self.root = os.path.abspath(name)  # noqa: PTH100 - as above
        self._folder = self.root if runs_snippets else name
        self.native_finders = extensions.native_module_finders(files)
        self.main_code: CodeType | None = None
        self.is_large = _SOURCE_PLACEHOLDER in files.values() or (
            sum(len(files[path]) for path in files if path.endswith(".py")) >= _PRECOMPILE_THRESHOLD_BYTES
        )

    def _path(self, fullname: str) -> tuple[str, bool] | None:
        if fullname == "__main__":
            return self.main, False
        base = fullname.replace(".", "/")
        for path, package in ((f"{base}/__init__.py", True), (f"{base}.py", False)):
            if path in self.files:
                return path, package
        if base.partition("/")[0] in self.top_names and any(
            path.startswith(f"{base}/") for path in self.files
        ):
            return "", True  # a namespace package
        return None

    def _source(self, path: str) -> bytes:
        content = self.files[path]
        return host.precompiled_code(f"/{path}") if content == _SOURCE_PLACEHOLDER else content

    def _display_path(self, path: str) -> str:
        """Return the name that tracebacks show for a file.

        That is the program's name, followed by the file's path if the program has several files.
        """
        return self.name if len(self.files) == 1 else f"{self._folder}/{path}"

    def find_spec(
        self, fullname: str, _path: object = None, _target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        found = self._path(fullname)
        if found is None:
            return None
        if site_packages.is_in_replaced_package(fullname):
            return None
        parts = fullname.split(".")  # an outermost package can be in a namespace, as `google.protobuf` is
        is_inner = any("/".join([*parts[:end], "__init__.py"]) in self.files for end in range(1, len(parts)))
        if (
            not is_inner
            and fullname != "__main__"
            and (other := site_packages.FINDER.find_replacement(fullname))
        ):
            return other
        path, package = found
        spec = importlib.machinery.ModuleSpec(
            fullname, self, origin=self._display_path(path) if path else None, is_package=package
        )
        spec.has_location = bool(path)
        if package:
            spec.submodule_search_locations = [self._display_path(fullname.replace(".", "/"))]
        return spec

    def get_source(self, fullname: str) -> str:
        found = self._path(fullname)
        if found is None:
            raise ImportError(f"this program has no module {fullname}", name=fullname)
        return importlib.util.decode_source(self._source(found[0])) if found[0] else ""

    def get_code(self, fullname: str) -> CodeType:
        found = self._path(fullname)
        if found is None:
            raise ImportError(f"this program has no module {fullname}", name=fullname)
        path = found[0]
        if not path:
            return compile(b"", self._display_path(path), "exec", dont_inherit=True)
        if self.is_large and (kept := _load_precompiled_code(path, self._display_path(path))) is not None:
            return kept
        return compile(self._source(path), self._display_path(path), "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        name = module.__spec__.name
        with patching(name, module) if has_patch(name) else contextlib.nullcontext():
            exec(self.get_code(name), module.__dict__)  # noqa: S102 - this is what importing is

    def get_data(self, path: str) -> bytes:
        """Read a file of the program, for `pkgutil.get_data`."""
        with open(path, "rb") as file:  # noqa: PTH123 - as above
            return file.read()

    def get_resource_reader(self, fullname: str) -> object:
        """Return a reader for `importlib.resources`."""
        from wetware.guest.runner.resources import FilesReader

        return FilesReader(self._display_path(fullname.replace(".", "/")))


def _load_precompiled_code(path: str, shown: str) -> CodeType | None:
    """Return a file's precompiled code, or None if the host does not have it."""
    content = host.precompiled_code(path)
    if not content.startswith(MAGIC):
        return None
    code: CodeType = marshal.loads(memoryview(content)[len(MAGIC) :])  # noqa: S302 - of this very program
    _imp._fix_co_filename(code, shown)  # type: ignore[attr-defined]  # noqa: SLF001 - as `importlib` does
    return code


class _LazyLoggingStartTime:
    """Stands in for `logging._startTime`, and computes the process's start time on first use."""

    def __rsub__(self, now: int) -> int:
        # The monotonic clock starts at zero with the process.
        logging._startTime = began = time.time_ns() - time.monotonic_ns()  # type: ignore[attr-defined]
        return now - began


def _exit_immediately(status: int) -> None:
    """Exit with any status through a host call. This replaces `os._exit`.

    WASI 0.2's own exit function can only report success or failure.
    """
    from wit_world.imports import host  # type: ignore[import-not-found]  # generated at build time

    wetware.guest.snippets.reply_before_exit()
    host.leave(status & 0xFFFF_FFFF)


os._exit = _exit_immediately  # type: ignore[assignment]


_SNIPPET_RUNNER_NAMES = ("wetware.guest.snippets", "main")
"""The `co_names` that identify the snippet runner's main program."""
_loaded_programs: list[_ProgramImporter] = []
"""The loaded program. It is global because each call of an export creates a new `WitWorld`."""


class WitWorld(wit_world.WitWorld):  # type: ignore[misc]  # an untyped base class
    """The exports of the component."""

    def load(self, files: list[tuple[str, str]], main: str, name: str) -> None:
        """Load a program's files, without running it."""
        with contextlib.suppress(MemoryError):  # `run` reports it
            self._load(files, main, name)

    def _load(self, files: list[tuple[str, str]], main: str, name: str) -> None:
        _finish_building()  # in case the builder did not trigger it
        signals.prepare_preemption()
        contents = {path: content.encode("latin-1") for path, content in files}
        imports = contents.pop(preload.PRELOAD_LIST_FILE, b"").decode().split()
        loader = _ProgramImporter(contents, main, name)
        # Search `sys.path` last: it can lead to granted directories, which must not shadow the program's
        # modules.
        sys.meta_path.remove(SNAPSHOT_IMPORTER)
        before = sys.meta_path.index(importlib.machinery.PathFinder)
        sys.meta_path[before:before] = [*loader.native_finders, loader, SNAPSHOT_IMPORTER]
        own = loader.top_names
        ready_modules.enable_preimported_modules(
            sys.meta_path[: sys.meta_path.index(SNAPSHOT_IMPORTER) + 1], own.intersection
        )
        if len(loader.files) > 1:  # also lets `importlib.metadata` find the packages
            sys.path.append(loader.root)
        if imports:
            seeding.seed_generators()
            preload.import_all(imports)
            preload.record_packages(own - SNAPSHOT_IMPORTER.modules.keys() - sys.stdlib_module_names)
            plot_settings.read_at_first_import()
            if (
                host.file_usage_flags() == host.FILES_ACCESSED_FLAG
            ):  # handles from preloading must not leak into later processes
                host.reset_preopened_directories()
        if imports or not loader.is_large:
            with (
                contextlib.suppress(Exception),
                warnings.catch_warnings(),
            ):  # errors and warnings are reported when the program runs
                warnings.simplefilter("error")
                loader.main_code = loader.get_code("__main__")
        _loaded_programs.append(loader)
        if loader.runs_snippets:
            site_packages.FINDER.install()
            site_packages.FINDER.granted = loader.root
        if loader.main_code is not None and loader.main_code.co_names == _SNIPPET_RUNNER_NAMES:
            wetware.guest.snippets.prepare_snippet_runner()
        if imports:
            _freeze_heap()

    def run(
        self,
        serve: str,
        arguments: list[str],
        environment: list[tuple[str, str]],
        reader: str,
    ) -> tuple[int, bool] | None:
        """Run or serve the program, and return (exit code, whether it ran out of memory).

        Returns None if it is a persistent interpreter that is now idle.
        """
        if not _loaded_programs:
            return 1, True
        seeding.seed_process(environment)
        hints.set_hint_audience(reader)
        if serve == RUN_AS_COMMAND:
            return _run_to_outcome(partial(python_command.main, SNAPSHOT_IMPORTER, _loaded_programs[0]))
        preload.reset_per_process_state()
        sys.argv = arguments
        if environment and (PLAIN_VARIABLE, "1") in environment:
            environment.remove((PLAIN_VARIABLE, "1"))
            RUNS_PLAIN[0] = IS_PLAIN_PROGRAM[0] = True
        if environment and (JOB_VARIABLE, "1") in environment:
            environment.remove((JOB_VARIABLE, "1"))
            unstarted.watch_work()
            attempt.watch()
            job.take_info(environment)
        elif not serve:
            unstarted.watch_program()
        if environment:
            os.environ.update(each for each in environment if each[0] != FILES_VARIABLE)
            time_zone.refresh()
        # A web application must not run its `if __name__ == "__main__"` block. `multiprocessing` uses the
        # same module name for that purpose.
        module = ModuleType("__mp_main__" if serve else "__main__")
        loader = _loaded_programs[0]
        module.__file__ = loader._display_path(loader.main)  # noqa: SLF001 - its own file
        module.__loader__ = loader  # type: ignore[assignment, unused-ignore]  # 3.15's stubs want `load_module`
        sys.modules["__main__"] = sys.modules[module.__name__] = module
        program = [module]  # `_run_main` pops it, so that no reference remains at exit
        del module
        return _run_to_outcome(partial(_run_main, loader, program, serve))

    def go_on(self) -> tuple[int, bool] | None:
        """Handle an idle interpreter's next request from standard input.

        The result is the same as for `run`.
        """
        return _run_to_outcome(wetware.guest.snippets.go_on)

    def run_thread(self, _thread: int) -> None:
        """Raise `RuntimeError`. This is a placeholder that the component builder requires.

        In an interpreter with threads, the export is linked to the pthreads module instead.
        """
        raise RuntimeError("this interpreter was built without threads")


def _run_main(loader: _ProgramImporter, program: list[ModuleType], serve: str) -> bool:
    """Run the main module. Return True if the process stays alive as an idle interpreter."""
    module = program.pop()
    exec(loader.main_code or loader.get_code("__main__"), module.__dict__)  # noqa: S102 - running the program is the purpose
    if serve:
        server = wetware.guest.serving.server
        server.serve(server.find_application(serve, module))
    return wetware.guest.snippets.is_persistent()


def _run_to_outcome(work: Callable[[], bool]) -> tuple[int, bool] | None:
    """Call `work`, and return the process's outcome in the form that `WitWorld.run` returns."""
    try:
        return _run_and_finalize(work)
    except MemoryError:  # too little memory even for an orderly exit
        return 1, True
    except Exception:  # noqa: BLE001 - the bindings would panic
        try:  # noqa: SIM105 - `suppress` needs built-ins too
            host.print_bytes(2, b"wetware: Python cannot continue: do not replace or delete its built-ins\n")
        except Exception:  # noqa: BLE001, S110 - the exit code remains
            pass
        return 1, False


def _run_and_finalize(work: Callable[[], bool]) -> tuple[int, bool] | None:
    code, out_of_memory, is_interrupted = 0, False, False
    try:
        if work():
            return None
    except SystemExit as end:
        code = exit_code(end)
        attempt.note_failure(end)
    except BaseException as error:  # noqa: BLE001 - a program may raise anything
        code, out_of_memory = 1, is_out_of_memory(error)
        if is_interrupted := isinstance(error, KeyboardInterrupt):
            code = _INTERRUPTED_EXIT_CODE
        program = _loaded_programs[0]
        files = () if program.runs_snippets else program.files
        if out_of_memory:  # nothing may allocate before this frees the reserve
            report(error, files, _RUNNER_FILENAME)
        else:
            with import_order.library_first():
                report(error, files, _RUNNER_FILENAME)
        attempt.note_failure(error)
    del work
    end_program()
    if not code and (problem := unstarted.first_problem()):
        code = exit_code(SystemExit(problem))
    attempt.finish(has_failed=bool(code))
    if not flush_output():
        code = code or 1
    if is_interrupted and host.IN_SUBPROCESS:
        python_command.end_by_interrupt()
    return code, out_of_memory


def _warm_up() -> None:
    """Run empty programs, so that CPython specialises the startup bytecode before the snapshot.

    See `snippet_warm_up.py`.
    """
    for _ in range(4):
        loader = _ProgramImporter({"__main__.py": b"nothing = None\n"}, "__main__.py", "rehearsal.py")
        loader.find_spec("nothing")
        exec(loader.get_code("__main__"), ModuleType("__main__").__dict__)  # noqa: S102 - as `run` does


def _prepare_common_modules() -> None:
    """Pre-import common standard modules from the snapshot, as a process would (`ready_modules.py`)."""
    del sys.modules["zlib"]  # only `SNAPSHOT_IMPORTER` uses this instance
    path, sys.path[:] = sys.path[:], []  # so that the modules come from the snapshot
    ready_modules.preimport_and_hide(ready_modules.COMMON_MODULES)
    sys.path[:] = path


_warm_up()
wetware.guest.snippet_warm_up.warm_up()
wetware.guest.serving.warm_up.warm_up()
wetware.guest.actor_warm_up.warm_up()
_prepare_common_modules()
wetware.guest.snippet_warm_up.warm_up()  # again: those imports displaced its entries in CPython's type cache
loop.prepare_loop()

# The builder captures `random.seed`, and calls it at the start of each process. The real function would make
# twenty host calls there, so hide it during the build.
_seed_random = random.seed
random.seed = int  # type: ignore[assignment]  # until `_finish_building`


def _finish_building() -> None:
    """Finalize the interpreter for its snapshot. This must be the last step of the build."""
    if random.seed is _seed_random:
        return
    random.seed = _seed_random
    logging._startTime = _LazyLoggingStartTime()  # type: ignore[attr-defined]  # noqa: SLF001 - there is no other way
    sys.modules["wetware.guest.runner.app"] = sys.modules.pop(__name__)  # users have their own `app.py`
    sys.dont_write_bytecode = True
    sys.path[:] = []  # drop the paths of the build machine
    library_path.install(SNAPSHOT_IMPORTER)
    os.environ.clear()
    os.environ["HOME"] = "/"
    open_output()
    seeding.end_build()
    _freeze_heap()


def _freeze_heap() -> None:
    """Prepare the heap so that processes can share its pages copy-on-write.

    The garbage collector writes to every object that it visits, so the snapshot's objects are frozen.
    """
    gc.collect()
    permanent_objects.record_permanent_objects()
    heap.fill_holes()
    gc.freeze()


class _BuildEndHook(list[str]):
    """A replacement for `sys.argv` that calls `_finish_building` when it is cleared.

    Clearing `sys.argv` is the last thing that the component builder does.
    """

    def __delitem__(self, index: typing.SupportsIndex | slice) -> None:
        super().__delitem__(index)
        _finish_building()


sys.argv = _BuildEndHook([""])
