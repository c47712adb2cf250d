"""Reads an interpreter's files (`interpreter_files.py`), without the modules that build and link one."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.types import MemoryType, TableType
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.interpreter_addresses import InterpreterAddresses
from wetware.wasm.python.loaded_interpreter import InterpreterParts
from wetware.wasm.runtime.image_memory import MemoryImage

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["read_interpreter_files"]

_MAX_MANIFEST_BYTES: Final = 4 << 20


def _parse_limits(low: object, high: object) -> tuple[int, int | None]:
    return int(str(low)), None if high is None else int(str(high))


def read_interpreter_files(path: Path) -> InterpreterParts | None:
    """Read the parts of an interpreter. Return None if any is missing."""
    try:
        with path.with_suffix(".json").open("rb") as file:  # the compiler process may have written it
            note = json.loads(file.read(_MAX_MANIFEST_BYTES))
        memories = [MemoryType(*_parse_limits(low, high)) for low, high in note["memories"]]
        tables = [TableType("funcref", *_parse_limits(low, high)) for low, high in note["tables"]]
        modules = {str(name): Cid.parse(cid) for name, cid in note["modules"].items()}
        image = MemoryImage(path.with_suffix(".image"))
        if image.size != memories[0].minimum_bytes:  # the image is corrupt
            return None
        landmarks = InterpreterAddresses(*note["landmarks"])
        size = int(note.get("instance_bytes") or read_component(path.read_bytes()).instance_bytes)
        return InterpreterParts(
            Cid.parse(note["code"]), memories, tables, image, landmarks, OwnedFile(path), modules, size
        )
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError, LocalError:
        return None
