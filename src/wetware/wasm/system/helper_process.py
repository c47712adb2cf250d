"""Starts the node's helper processes: the fork server, the compiler, the interpreter's builder and pip.

Invariants:

1. A helper imports only from the installation. The embedding program's folders, `sitecustomize` and `.pth`
   files have no effect on it: a sandbox may have written to the first, and the others can start threads.
2. It gets only listed environment variables, because the others may contain secrets.
3. The kernel kills it when this process ends, even if a forked child still holds its sockets. It and its
   children ignore the signals that ask a service to stop.
4. It uses the same wasmtime library as this process.

Tests: `tests/wasm/test_helper_process.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import json
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import Future
from fnmatch import fnmatchcase
from importlib.util import find_spec
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final

import blake3

import wetware
from wetware.wasm.system import engine_library, helper_main
from wetware.wasm.system.installation import check_installation_unchanged

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

__all__ = ["ENGINE_VARIABLES", "Helper", "inherited", "start_helper"]

ENGINE_VARIABLES: Final = ("MALLOC_ARENA_MAX", "RAYON_NUM_THREADS")
"""The variables with which a user limits the memory and the threads of a compilation."""
_COMMON_VARIABLES: Final = (
    *("LD_LIBRARY_PATH", "LANG", "LC_ALL", "LC_CTYPE"),
    *("PYTHONHOME", "PYTHONPYCACHEPREFIX", "PYTHONUTF8", "WW_HINTS_FOR"),
)
_SITE_FOLDER_SUFFIXES: Final = ("/site-packages", "/dist-packages", ".whl")  # PEX has a folder for each wheel
_DEPENDENCIES: Final = ("blake3", "componentize_py", "pip", "wasmtime")


def inherited(patterns: Iterable[str]) -> dict[str, str]:
    """Return this process's environment variables whose names match a pattern, such as `PIP_*`."""
    variables = os.environ.copy().items()
    found = {name: value for each in patterns for name, value in variables if fnmatchcase(name, each)}
    for name in found.keys() & {"PATH", "LD_LIBRARY_PATH"}:  # the current directory may be a user's project
        found[name] = ":".join(filter(os.path.isabs, found[name].split(":")))
    return found


def start_helper(
    function: str,
    *arguments: str,
    variables: Mapping[str, str] | None = None,
    descriptors: Sequence[int] = (),
    cwd: Path | None = None,
    stdout: int = subprocess.DEVNULL,
    stderr: int | IO[bytes] | None = None,
) -> Helper:
    """Call `package.module:function` in a new Python process, with `arguments` in `sys.argv`.

    Raises `OSError`, or `BrokenError` if the installation or wasmtime's library has been replaced.
    """
    check_installation_unchanged()
    for library in engine_library.CHOSEN:
        library.check_unchanged()
    values = [os.getpid(), sys.prefix, *_installation(), engine_library.CHOSEN]
    settings = {helper_main.SETTINGS_VARIABLE: json.dumps(values)}
    return Helper(
        lambda: subprocess.Popen(  # noqa: S603 - this interpreter
            [_python(), "-P", "-S", helper_main.__file__, function, *arguments],
            env={**inherited(_COMMON_VARIABLES), **(variables or {}), **settings},
            pass_fds=descriptors,
            cwd=cwd,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            # In a new session, Ctrl-C reaches only this process, which then ends its helpers. And if the
            # kernel shares CPU time by session, busy helpers cannot starve the node.
            start_new_session=True,
        )
    )


def _python() -> str:
    """Return the Python program. In a server that embeds Python, `sys.executable` can be that server."""
    usual = Path(sys.base_exec_prefix, "bin", "python{}.{}".format(*sys.version_info))
    return sys.executable if "python" in Path(sys.executable).name or not usual.exists() else str(usual)


def _installation() -> tuple[list[str], dict[str, list[str]]]:
    """Return the folders that contain only installed packages, and the folders for single packages.

    `pip install --target` and editable installations put packages beside other files.
    """
    path = [str(Path(each).absolute()) for each in sys.path]
    own, dependencies = (str(Path(each.__path__[0]).absolute().parent) for each in (wetware, blake3))
    sites = [each for each in path if each.endswith(_SITE_FOLDER_SUFFIXES)]
    installed = [*(each for each in path if each in sites or each == dependencies), dependencies]
    extras = find_spec("wetware_data")  # it has only data files, which must be those that the node sees
    data = [str(Path(each).parent) for each in (extras and extras.submodule_search_locations) or ()]
    return sites, {"wetware": [own], "wetware_data": data, **dict.fromkeys(_DEPENDENCIES, installed)}


class Helper:
    """A running helper process, with a thread that has started it and reaps it.

    The kernel kills a helper when its parent *thread* ends, so the caller's thread must not be that parent.
    """

    def __init__(self, start: Callable[[], subprocess.Popen[bytes]]) -> None:
        started: Future[subprocess.Popen[bytes]] = Future()
        self._ended: Future[int] = Future()
        self._ended.set_running_or_notify_cancel()  # so that a cancelled `wait` does not cancel it
        self._thread = threading.Thread(
            target=self._run, args=(start, started), name="ww-helper", daemon=True
        )
        try:
            self._thread.start()
            self.process = started.result()
        except RuntimeError as error:  # the system has refused the thread
            raise OSError(errno.EAGAIN, str(error)) from None
        except BaseException:  # after Ctrl-C, no other code knows of the process
            started.add_done_callback(lambda done: None if done.exception() else _kill_group(done.result()))
            raise

    def _run(
        self, start: Callable[[], subprocess.Popen[bytes]], started: Future[subprocess.Popen[bytes]]
    ) -> None:
        try:
            started.set_result(process := start())
        except Exception as error:  # noqa: BLE001 - it is for the caller
            started.set_exception(error)
        else:
            self._ended.set_result(process.wait())

    def kill(self) -> None:
        """Kill the process and its children."""
        _kill_group(self.process)

    def join(self) -> int:
        """Block until the process has ended, and return its exit code."""
        self._thread.join()
        return self.process.wait()

    async def wait(self) -> int:
        """Wait until the process has ended, and return its exit code."""
        await asyncio.wrap_future(self._ended)
        return self.join()


def _kill_group(process: subprocess.Popen[bytes]) -> None:
    if process.returncode is None:
        with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS refuses a zombie
            os.killpg(process.pid, signal.SIGKILL)
