"""IPython's common magics. `translation.py` generates the calls of this module."""

# ruff: noqa: T201 - magics print their results

from __future__ import annotations

import contextlib
import io
import os
import re
import runpy
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.guest import display
from wetware.guest.notebook import changed_modules, commands, hooks
from wetware.guest.runner.data_files import is_data_only

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["CELL_WRAPPERS", "Timer", "run_cell", "run_line", "run_shell", "wrap_cell"]

CELL_WRAPPERS: Final = contextlib.ExitStack()
"""The active `%%time` and `%%capture`. The snippet runner closes it at the end of the cell."""

_IGNORED_MAGICS: Final = frozenset(
    {"aimport", "autoawait", "autoreload", "autosave", "colors", "config", "matplotlib", "pdb", "xmode"}
)
_SHELL_MAGICS: Final = frozenset({"cat", "conda", "cp", "ls", "mkdir", "mv", "pip", "rm", "rmdir", "uv"})
_MEDIA_TYPES: Final = {
    "html": "text/html",
    "javascript": "application/javascript",
    "latex": "text/latex",
    "markdown": "text/markdown",
    "svg": "image/svg+xml",
}
_TIMEIT_REPEATS: Final = 3
"""Fewer than IPython's seven, because a snippet has a deadline."""


class UsageError(LocalError):
    """A magic is unknown, or has invalid arguments."""


def run_shell(command: str, *, capture: bool) -> list[str] | None:
    """Run a `!` line. With `capture`, return the lines of its output."""
    command = _expand(command, _variables_of_caller())
    if not capture:
        commands.run(command)
        return None
    with contextlib.redirect_stdout(text := io.StringIO()), contextlib.redirect_stderr(text):
        commands.run(command)
    return text.getvalue().splitlines()


def run_line(name: str, rest: str) -> object:
    """Run a line magic, and return its value."""
    variables = _variables_of_caller()
    if name == "timeit":
        return _timeit(rest, None, variables)
    if name in _LINE_MAGICS:
        return _LINE_MAGICS[name](_expand(rest, variables))
    if name == "time":
        with Timer():
            exec(rest, variables)  # noqa: S102 - it is the snippet's code
    elif name in _SHELL_MAGICS:
        commands.run(f"{name} {_expand(rest, variables)}")
    elif name not in _IGNORED_MAGICS:
        known = ", %".join(sorted([*_LINE_MAGICS, "matplotlib", "pip", "time", "timeit"]))
        raise UsageError(f"%{name} is not available: use plain Python, or one of %{known}")
    return None


def run_cell(name: str, rest: str, body: str) -> object:
    """Run a cell magic that consumes the cell's body, and return its value."""
    variables = _variables_of_caller()
    if name == "timeit":
        return _timeit(rest, body, variables)
    if name in {"writefile", "file"}:
        _write_file(shlex.split(_expand(rest, variables)), body)
    elif name in {"bash", "sh", "shell"}:
        if code := commands.run(body):  # as in IPython
            raise subprocess.CalledProcessError(code, f"%%{name}")
    elif name.lower() in _MEDIA_TYPES:
        display.display({_MEDIA_TYPES[name.lower()]: body}, raw=True)
    else:
        known = ", %%".join(sorted([*_MEDIA_TYPES, "bash", "capture", "time", "timeit", "writefile"]))
        raise UsageError(f"%%{name} is not available: use plain Python, or one of %%{known}")
    return None


def wrap_cell(name: str, rest: str) -> None:
    """Apply `%%time` or `%%capture` to the rest of the cell."""
    CELL_WRAPPERS.enter_context(Timer() if name == "time" else _capture(rest.split()))


def _variables_of_caller() -> dict[str, object]:
    frame = sys._getframe(2)  # noqa: SLF001 - there is no public way
    return frame.f_globals if frame.f_locals is frame.f_globals else {**frame.f_globals, **frame.f_locals}


def _expand(text: str, variables: dict[str, object]) -> str:
    """Substitute `{expression}` and `$name`. As in IPython, one that cannot be evaluated stays as it is."""

    def substitute(found: re.Match[str]) -> str:
        try:
            return str(eval(found[1], variables) if found[1] else variables[found[2]])  # noqa: S307 - the snippet's code
        except Exception:  # noqa: BLE001 - user code may raise anything
            return found[0]

    return re.sub(r"\{([^{}]+)\}|\$(\w+)", substitute, text)


# --- timing
def _format_seconds(seconds: float) -> str:
    for unit, size in (("s", 1.0), ("ms", 1e-3), ("μs", 1e-6)):
        if seconds >= size * 0.9995:  # or rounding would give "1e+03" of the next unit
            return f"{seconds / size:.3g} {unit}"
    return f"{seconds * 1e9:.3g} ns"


class Timer:
    """Prints the time since its creation, on `stop` or at the end of a `with` block."""

    def __init__(self) -> None:
        self._cpu, self._wall = time.process_time(), time.perf_counter()

    def stop(self, value: object = None) -> object:
        """Print the times, and return `value`."""
        cpu, wall = time.process_time() - self._cpu, time.perf_counter() - self._wall
        print(f"CPU times: total: {_format_seconds(cpu)}\nWall time: {_format_seconds(wall)}")
        return value

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_error: object) -> None:
        self.stop()


class TimeitResult(NamedTuple):
    """The value of `%timeit -o`. Times are in seconds per loop."""

    loops: int
    repeat: int
    best: float
    worst: float
    average: float
    stdev: float
    timings: list[float]


def _timeit(line: str, body: str | None, variables: dict[str, object]) -> TimeitResult | None:
    import statistics
    import timeit

    numbers, flags = {"r": _TIMEIT_REPEATS}, ""
    while found := re.match(r"-(?:([nrp]) *(\d+)|([oqtc]+))(?: +|$)", line):
        numbers |= {found[1]: int(found[2])} if found[1] else {}
        flags, line = flags + (found[3] or ""), line[found.end() :]
    statement, setup = (line, "") if body is None else (body, line)
    timer = timeit.Timer(statement or "pass", setup or "pass", globals=variables)
    loops = numbers.get("n") or timer.autorange()[0]
    times = [each / loops for each in timer.repeat(max(1, numbers["r"]), loops)]
    mean, deviation = statistics.fmean(times), statistics.pstdev(times)
    if "q" not in flags:
        print(
            f"{_format_seconds(mean)} ± {_format_seconds(deviation)} per loop "
            f"(mean ± std. dev. of {len(times)} runs, {loops:,} loops each)"
        )
    result = TimeitResult(loops, len(times), min(times), max(times), mean, deviation, times)
    return result if "o" in flags else None


# --- output
class CapturedIO(NamedTuple):
    """The output that `%%capture NAME` stores."""

    stdout: str
    stderr: str
    outputs: list[dict[str, str | bytes]]

    def show(self) -> None:
        """Print and display the output."""
        sys.stdout.write(self.stdout)
        sys.stderr.write(self.stderr)
        display.display(*self.outputs, raw=True)

    def __call__(self) -> None:
        self.show()

    def __str__(self) -> str:
        return self.stdout


@contextlib.contextmanager
def _capture(words: list[str]) -> Iterator[None]:
    output, errors = io.StringIO(), io.StringIO()
    try:
        with (
            contextlib.redirect_stdout(sys.stdout if "--no-stdout" in words else output),
            contextlib.redirect_stderr(sys.stderr if "--no-stderr" in words else errors),
        ):
            yield
    finally:
        shown = [] if "--no-display" in words else display.take_queued_values(sys.maxsize)[0]
        for name in filter(str.isidentifier, words):
            setattr(sys.modules["__main__"], name, CapturedIO(output.getvalue(), errors.getvalue(), shown))


# --- files and the environment
def _write_file(words: list[str], body: str) -> None:
    names = [word for word in words if word not in {"-a", "--append"}]
    if len(names) != 1:
        raise UsageError(f"%%writefile needs one file name, not {len(names)}: write `%%writefile [-a] NAME`")
    path, appends = Path(names[0]).expanduser(), names != words
    action = "Writing" if not path.exists() else "Appending to" if appends else "Overwriting"
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a" if appends else "w", encoding="utf-8") as file:
        file.write(body if not body or body.endswith("\n") else f"{body}\n")
    print(action, names[0])


def _change_directory(rest: str) -> None:
    words, before = shlex.split(rest, comments=True), str(Path.cwd())
    path = " ".join(word for word in words if word != "-q") or "~"
    os.chdir(os.environ.get("OLDPWD", before) if path == "-" else Path(path).expanduser())
    os.environ["OLDPWD"] = before
    if "-q" not in words:
        print(Path.cwd())


def _environment(rest: str) -> object:
    name, *value = re.split(r" *= *| +", rest, maxsplit=1)
    if not value:
        return os.environ[name] if name else dict(os.environ)
    os.environ[name] = value[0]
    print(f"env: {name}={value[0]}")
    return None


def _run_script(rest: str) -> None:
    """Run a file or a module as `__main__`, and copy a file's variables to the snippet."""
    words, flags = shlex.split(rest, comments=True), set()
    while words and words[0] in {"-i", "-m"}:
        flags.add(words.pop(0))
    if not words or words[0].startswith("-"):
        raise UsageError(f"cannot run {rest!r}: write `%run [-i] FILE [ARGUMENTS]` or `%run -m MODULE`")
    changed_modules.reload_changed()
    variables, arguments = vars(sys.modules["__main__"]), sys.argv
    given, folder = variables if "-i" in flags else None, str(Path(words[0]).absolute().parent)
    sys.argv = words
    sys.path.insert(0, folder)
    try:
        if "-m" in flags:
            runpy.run_module(words[0], given, "__main__", alter_sys=True)
        else:
            path = f"{words[0]}.py"
            if not Path(path).is_file() or is_data_only(path):  # or a job's `a.py.py` would replace `a.py`
                path = words[0]
            if not path.endswith(".py") and is_data_only(path):  # the line may mean a missing `NAME.py`
                raise UsageError(
                    f"cannot run {path!r}, which is a job's data: use `runpy.run_path` to run it on purpose"
                )
            defined = runpy.run_path(path, given, "__main__")
            variables.update({name: value for name, value in defined.items() if not name.startswith("__")})
    except SystemExit as end:  # it ends the script, not the session
        if end.code:
            raise LocalError(f"{words[0]} exited with {end.code!r}") from None
    finally:
        sys.argv = arguments
        if folder in sys.path:
            sys.path.remove(folder)


def _load_extension(name: str) -> None:
    if not name.startswith("autoreload"):  # changed modules are always imported again
        print(f"note: the extension {name} was not loaded, because this is not IPython", file=sys.stderr)


def _list_variables(_rest: str) -> None:
    for name, value in sorted(vars(sys.modules["__main__"]).items()):
        if not name.startswith("_"):
            print(name, type(value).__name__, sep="\t")


_LINE_MAGICS: Final[dict[str, Callable[[str], object]]] = {
    "cd": _change_directory,
    "pwd": lambda _rest: str(Path.cwd()),
    "restart": lambda _rest: hooks.RESTART_REQUESTS.append(True),
    "run": _run_script,
    **dict.fromkeys(("env", "set_env"), _environment),
    **dict.fromkeys(("load_ext", "reload_ext"), _load_extension),
    **dict.fromkeys(("who", "whos"), _list_variables),
}
