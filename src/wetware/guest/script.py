"""Makes a single run behave as `python FILE < PIPE > PIPE` on 64-bit Linux, instead of as a notebook cell.

The script runs in the snippet runner's own process, because a subprocess would double the cost of a run.
"""

from __future__ import annotations

import _imp
import ast
import builtins
import contextlib
import io
import linecache
import os
import stat
import sys
from importlib.machinery import PathFinder
from typing import TYPE_CHECKING, Final

from wetware.guest import host, unstarted

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, FrameType

    from wetware.base.guest_protocol.snippet_request import Request

__all__ = ["Script"]

_CHUNK_BYTES: Final = 128 << 10
_MAX_RECURSION_LIMIT: Final = (1 << 31) - 1
_get_recursion_limit, _set_recursion_limit = sys.getrecursionlimit, sys.setrecursionlimit
_stat, _FileIO = os.stat, io.FileIO  # test harnesses remove such functions from their modules
_runner_frames = 0


def input(prompt: object = "", /) -> str:  # noqa: A001 - it replaces the built-in
    """Read a line of standard input. The built-in asks the host for a terminal each time, which is slow."""
    if prompt != "":
        sys.stdout.write(str(prompt))
    try:  # noqa: SIM105 - `suppress` would double the time
        sys.stdout.flush()
    except Exception:  # noqa: BLE001, S110 - as the built-in does
        pass
    if not (line := sys.stdin.readline()):
        raise EOFError("EOF when reading a line")
    return line[:-1] if line[-1] in ("\n", 10) else line  # `sys.stdin` may have been replaced by its buffer


def getrecursionlimit() -> int:
    """Return the recursion limit, which does not count the runner's frames."""
    return _get_recursion_limit() - _runner_frames


def setrecursionlimit(limit: int, /) -> None:
    """Set the recursion limit, which does not count the runner's frames."""
    is_valid = type(limit) is int and 0 < limit <= _MAX_RECURSION_LIMIT
    _set_recursion_limit(min(limit + _runner_frames, _MAX_RECURSION_LIMIT) if is_valid else limit)


def _uses_maxsize(content: bytes) -> bool:
    """Return whether source has the name other than as in `lru_cache(maxsize=None)`."""
    count = content.count
    return count(b"maxsize") > count(b"(maxsize=") - count(b"(maxsize==") + count(b"(maxsize = ")


# Like built-in functions, these do not become methods as attributes of a class.
_INPUT: Final = staticmethod(input)
_SYS_FUNCTIONS: Final = {each.__name__: staticmethod(each) for each in (getrecursionlimit, setrecursionlimit)}


class _OwnModules:
    """Finds the request's modules that have the names of standard ones, which otherwise take precedence."""

    def __init__(self, names: set[str]) -> None:
        self._names = names

    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None) -> ModuleSpec | None:
        return PathFinder.find_spec(name, path) if name.partition(".")[0] in self._names else None


class Script:
    """A request's script. Its result has the files in `fetch`, named by their indices.

    Attributes:
        path: Its `__file__`.
    """

    def __init__(self, request: Request) -> None:
        self._source, files = request["source"], request["files"]
        self._may_await, self._fetch = request.get("may_await"), request.get("fetch", ())
        self._modules = {f"/{name.lstrip('/')}": files[name] for name in files if name.endswith(".py")}
        for name in request.get("uploaded", ()):
            if name.endswith(".py"):
                with open(path := f"/{name.lstrip('/')}", "rb") as file:  # noqa: PTH123 - `Path` is slower
                    self._modules[path] = file.read()
        self._found: list[tuple[str, int]] = []
        self.path = "/script.py"
        while self.path in self._modules:
            self.path = f"/_{self.path[1:]}"

    def prepare(self, names: dict[str, object]) -> CodeType:
        """Set up the process and `__main__`, and return the code, which a sibling call must run."""
        global _runner_frames  # noqa: PLW0603 - it is state of the process
        path, content = self.path, self._source.encode(errors="surrogatepass")
        names.update(__file__=path, __cached__=None)
        sys.argv, sys.path[0] = [path], "/"
        # Not `splitlines`, which also splits at form feeds, and would shift the lines of tracebacks.
        lines = io.StringIO(self._source.removeprefix("\ufeff"), None).readlines()
        linecache.cache[path] = len(content), None, lines, path
        # Only a script that knows its path can miss the file, and the first file makes a run much dearer.
        if "__file__" in self._source or "argv" in self._source:
            with contextlib.suppress(OSError), open(path, "wb") as file:  # noqa: PTH123 - `Path` is slower
                file.write(content)
        sys.stdout.reconfigure(line_buffering=False)  # type: ignore[union-attr]  # it is the original
        vars(builtins)["input"] = _INPUT
        if "display" in self._source:  # removing a built-in discards all specialised bytecode
            del vars(builtins)["display"]
        vars(sys).update(_SYS_FUNCTIONS)
        frame: FrameType | None = sys._getframe()  # noqa: SLF001 - there is no public way
        _runner_frames = 0
        while frame is not None:
            _runner_frames, frame = _runner_frames + 1, frame.f_back
        setrecursionlimit(_get_recursion_limit())
        if not self._may_await:  # without grants, its outcome must be that of Python itself
            unstarted.ignore()
        flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT if self._may_await else 0
        if _uses_maxsize(content) or any(map(_uses_maxsize, self._modules.values())):
            from wetware.guest import wide_maxsize

            wide_maxsize.install(set(self._modules), names)
            code = wide_maxsize.compile_with_sizes(content, path, flags)
        else:
            code = compile(content, path, "exec", flags, dont_inherit=True)
        if self._modules:
            self._prefer_own_modules()
        return code

    def _prefer_own_modules(self) -> None:
        own = {path[1:].removesuffix(".py").removesuffix("/__init__") for path in self._modules}
        own = {
            each
            for each in own & sys.stdlib_module_names
            if not (_imp.is_builtin(each) or _imp.is_frozen(each))
        }
        if own := own - {"encodings"}:  # CPython has imported it before it knows the script's folder
            for name in [each for each in sys.modules if each.partition(".")[0] in own]:
                del sys.modules[name]
            sys.meta_path.insert(0, _OwnModules(own))

    def list_files(self) -> list[tuple[str, int]]:
        """Return the index and size of each requested file that exists. A reply has no absolute names."""
        listed = []
        for number, name in enumerate(self._fetch):
            with contextlib.suppress(OSError, ValueError):
                if stat.S_ISREG((state := _stat(path := f"/{name}")).st_mode):
                    _FileIO(path).close()  # a file of a granted directory may be unreadable
                    self._found.append((path, state.st_size))
                    listed.append((str(number), state.st_size))
        return listed

    def print_files(self) -> None:
        """Write the contents of the listed files to standard output."""
        for path, size in self._found:
            with _FileIO(path) as file:
                while chunk := memoryview(file.read(min(size - file.tell(), _CHUNK_BYTES))):
                    while chunk:
                        chunk = chunk[host.print_bytes(1, chunk) :]
