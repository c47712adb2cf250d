"""Encodes the function calls that `Compiler.call` makes in the compiler process.

A call is a pickle, in which a user's bytes appear only as values. Each `OwnedFile` among its arguments is
sent as a descriptor. A result is never a pickle (`child_results.py`).
"""

from __future__ import annotations

import io
import os
import pickle
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

import wetware
from wetware.errors import WetwareError
from wetware.wasm.compiling.child_results import decode_result, encode_result
from wetware.wasm.memory.dirty_pages import OwnedFile

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["CALL_FUNCTION", "code_version", "encode_call", "read_result", "run_call"]

CALL_FUNCTION: Final = f"{__name__}:run_call"


def encode_call(call: Callable[[], object]) -> tuple[bytes, list[int]]:
    """Encode a `partial` of a module-level function. The descriptors stay open for as long as it exists."""
    descriptors: list[int] = []

    class Pickler(pickle.Pickler):
        def persistent_id(self, value: object) -> int | None:
            if not isinstance(value, OwnedFile):
                return None
            descriptors.append(value.descriptor)
            return len(descriptors) - 1

    Pickler(request := io.BytesIO()).dump(call)
    return request.getvalue(), descriptors


def run_call(request: bytes, *descriptors: int) -> bytes:
    """Make an encoded call, and encode its result or error. Runs in the compiler process."""

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, index: int) -> OwnedFile:
            return OwnedFile(descriptors[index])

    try:
        return encode_result(Unpickler(io.BytesIO(request)).load()())
    except (WetwareError, OSError) as error:
        return encode_result(error)


def read_result(path: Path) -> object:
    """Return the result in a file from `run_call`, or raise its error."""
    with path.open("rb") as file:
        result = decode_result(file)
    if isinstance(result, Exception):
        try:
            raise result
        finally:
            del result  # a cycle with this frame would keep the refused input in memory
    return result


@cache
def code_version() -> str:
    """Return a text that changes with the parsers' code, so that no cached result bypasses a newer check."""
    return f"{wetware.__version__} {sorted(_file_stamps(Path(__file__).parents[1]))}"


def _file_stamps(package: Path) -> Iterator[tuple[int, int]]:
    """Yield the size and the modification time of each file in a package and its subpackages."""
    with os.scandir(package) as entries:
        for entry in entries:
            if entry.is_file():
                status = entry.stat()
                yield status.st_size, status.st_mtime_ns
            elif Path(entry, "__init__.py").exists():  # bytecode and machine code come and go
                yield from _file_stamps(Path(entry))
