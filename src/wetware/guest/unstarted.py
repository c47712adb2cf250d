"""Finds code that a job or a durable function called, but that never ran: a missing `await`, or a generator.

Python only warns about the former, and nobody reads the warnings of work that counts as done. This is a help
for the program's author, and no security check.
"""

from __future__ import annotations

import gc
import inspect
import linecache
import sys
import warnings
from types import AsyncGeneratorType, CodeType, CoroutineType, GeneratorType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["first_problem", "note_result", "watch"]

_RUNTIME_FOLDERS: Final = ("/wetware/", "/asyncio/")
_ORIGIN_FRAMES: Final = 2
"""The second frame is the program's if a function such as `approve` creates the coroutine for it."""


class _Watch:
    is_active = False
    problem = ""


_watch: Final = _Watch()


def watch() -> None:
    """Start recording calls that are dropped before they have started."""
    if _watch.is_active:
        return
    _watch.is_active = True
    sys.set_coroutine_origin_tracking_depth(_ORIGIN_FRAMES)
    # CPython calls this by name. `showwarning` would miss the calls of a program that filters warnings.
    warn = vars(warnings)["_warn_unawaited_coroutine"]

    def note_and_warn(call: CoroutineType[object, object, object]) -> None:
        frame = sys._getframe().f_back  # noqa: SLF001 - as `inspect` does
        # Only this thread tracks origins. In others, the line that drops the call usually made it too.
        dropped_at = [(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name)] if frame else []
        _note_call(call.cr_origin or dropped_at)
        warn(call)

    vars(warnings)["_warn_unawaited_coroutine"] = note_and_warn


def note_result(value: object) -> None:
    """Record a problem if the program's result is a generator whose body has not run."""
    if not _watch.is_active:
        return
    if isinstance(value, GeneratorType) and inspect.getgeneratorstate(value) == inspect.GEN_CREATED:
        _note_generator(value.gi_code)
    elif isinstance(value, AsyncGeneratorType):
        _note_generator(value.ag_code)


def first_problem() -> str:
    """Describe the first code that never ran, at the program's end. Return "" if there is none."""
    if _watch.is_active and not _watch.problem:
        for each in gc.get_objects():  # a global variable or a cycle keeps a call from being dropped
            if type(each) is CoroutineType and inspect.getcoroutinestate(each) == inspect.CORO_CREATED:
                _note_call(each.cr_origin or ())
    return _watch.problem


def _note_call(origin: Iterable[tuple[str, int, str]]) -> None:
    for file, line, function in origin:
        if not _watch.problem and not any(folder in f"/{file}" for folder in _RUNTIME_FOLDERS):
            _watch.problem = f"a call never started: add `await` in {_describe_line(file, line, function)}"


def _note_generator(code: CodeType) -> None:
    line = _describe_line(code.co_filename, code.co_firstlineno, code.co_name)
    _watch.problem = f"the result is a generator, which nothing runs: return a list instead; see {line}"


def _describe_line(file: str, line: int, function: str) -> str:
    place = f"line {line} of {file if function == '<module>' else function}"
    text = linecache.getline(file, line).strip()[:80]
    return f"{place}: {text}" if text else place
