"""Encodes the function calls that `Compiler.call` makes in the compiler process, and their results.

Both are pickles. That adds no trust: the same process and the same cache supply the native code that the node
executes. A user's bytes appear only as values inside a pickle.
"""

from __future__ import annotations

import os
import pickle
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

import wetware
from wetware.errors import LimitError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["CALL_FUNCTION", "code_version", "encode_call", "read_result", "run_call"]

CALL_FUNCTION: Final = f"{__name__}:run_call"
MAX_RESULT_BYTES: Final = 320 << 20
"""The maximum size of a result. It fits the largest program after rewriting."""

_CODE_FOLDERS: Final = ("", "component", "linking", "loading", "posix/calls", "python", "wasi", "wasi2")


def encode_call(call: Callable[[], object]) -> bytes:
    """Encode a `partial` of a module-level function."""
    return pickle.dumps(call)


def run_call(request: bytes) -> bytes:
    """Make an encoded call, and encode its result or error. Runs in the compiler process."""
    try:
        result = pickle.dumps(pickle.loads(request)())  # noqa: S301 - from the node
    except (WetwareError, OSError) as error:
        result = pickle.dumps(error)
    if len(result) <= MAX_RESULT_BYTES:
        return result
    message = (
        f"the program expands to {len(result)} bytes, but the limit is {MAX_RESULT_BYTES}; make it smaller"
    )
    return pickle.dumps(
        LimitError(message, limit="compile-output", used=len(result), allowed=MAX_RESULT_BYTES)
    )


def read_result(path: Path) -> object:
    """Return the result in a file from `run_call`, or raise its error."""
    with path.open("rb") as file:
        result = pickle.load(file)  # noqa: S301 - see the module's docstring
    if isinstance(result, Exception):
        try:
            raise result
        finally:
            del result  # a cycle with this frame would keep the refused input in memory
    return result


@cache
def code_version() -> str:
    """Return a text that changes with the parsers' code, so that no cached result bypasses a newer check."""
    files = []
    for folder in _CODE_FOLDERS:
        with os.scandir(Path(__file__).parent.parent / folder) as entries:
            files += [(each.stat().st_size, each.stat().st_mtime_ns) for each in entries if each.is_file()]
    return f"{wetware.__version__} {sorted(files)}"
