"""The format in which the compiler process returns the results of calls. The node reads it as hostile data.

A result is a length, a JSON text of that length, and then the content of all its byte strings. Each JSON
object has one key, which names a type, and whose value is the list of that type's arguments.

Invariants:

1. Decoding builds only plain values, the records in `_RECORD_MODULES`, and errors, from their messages.
2. No value can refer to another, so the decoded size is proportional to the encoded size.
3. Keys of mappings and items of sets are strings, whose hashes a sender cannot make collide.
"""

from __future__ import annotations

import json
import os
import struct
from dataclasses import fields, is_dataclass
from functools import partial
from importlib import import_module
from typing import IO, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.wasm.limits import Limits

__all__ = ["MAX_RESULT_BYTES", "decode_result", "encode_result"]

MAX_RESULT_BYTES: Final = 320 << 20
"""The maximum size of a result. It fits the largest program after rewriting."""
MAX_TEXT_BYTES: Final = 48 << 20
"""The maximum size of its JSON text. It fits the largest description of a saved session."""

_LENGTH: Final = struct.Struct("<I")
_RECORD_MODULES: Final = {
    "CommandSummary": "posix.calls.table",
    "CompilationUnits": "linking.units",
    "ComponentInfo": "binary.component",
    "CoreModuleProperties": "runtime.program",
    "CoreModuleSummary": "compiling.inspection",
    "InterpreterAddresses": "python.interpreter_addresses",
    "MemoryType": "binary.types",
    "PackList": "python.session_format",
    "SavedFile": "files.file_nodes",
    "SessionDescription": "python.session_format",
    "TableType": "binary.types",
}
"""The dataclasses and named tuples that a result may contain, with their modules in `wetware.wasm`."""


def encode_result(result: object) -> bytes:
    """Encode a value or an error. Raises `LimitError` if it is too large."""
    contents: list[bytes] = []
    tree = _to_json(result, contents)
    text = json.dumps(tree, ensure_ascii=False, separators=(",", ":")).encode(errors="surrogatepass")
    parts = [_LENGTH.pack(len(text)), text, *contents]
    for used, allowed in (len(text), MAX_TEXT_BYTES), (sum(map(len, parts)), MAX_RESULT_BYTES):
        if used > allowed:
            message = f"the program expands to {used} bytes, but the limit is {allowed}; make it smaller"
            raise LimitError(message, limit="compile-output", used=used, allowed=allowed)
    return b"".join(parts)


def _to_json(value: object, contents: list[bytes]) -> object:
    kind = type(value).__name__
    arguments: list[object]
    match value:
        case None | int() | float() | str():
            return value
        case list():
            return [_to_json(each, contents) for each in value]
        case bytes() | bytearray() | memoryview():
            contents.append(bytes(value))
            kind, arguments = "bytes", [len(contents[-1])]
        case tuple() | frozenset():
            arguments = [*value]
        case dict():
            arguments = [[*value], [*value.values()]]
        case slice():
            arguments = [value.start, value.stop]
        case Limits():
            arguments = [value.given]
        case OSError():
            kind, arguments = (
                "OSError",
                [value.errno or 0, value.strerror or str(value), value.filename and str(value.filename)],
            )
        case WetwareError():
            limit = [value.limit, value.used, value.allowed] if isinstance(value, LimitError) else []
            classes = [each.__name__ for each in type(value).__mro__]
            kind, arguments = "error", [classes, str(value), value.error_code, *limit]
        case _:
            assert is_dataclass(value), f"a result cannot contain {kind}"
            arguments = [getattr(value, each.name) for each in fields(value)]
    return {kind: _to_json(arguments, contents)}


def decode_result(file: IO[bytes]) -> object:
    """Return the value or the error in a file. Raises `BrokenError` if the file is invalid."""
    try:
        (length,) = _LENGTH.unpack(file.read(_LENGTH.size))
        if length > MAX_TEXT_BYTES:
            raise ValueError("it is too long")
        build = partial(_build, file, os.fstat(file.fileno()).st_size)
        return json.loads(file.read(length).decode(errors="surrogatepass"), object_pairs_hook=build)
    except (ValueError, TypeError, OverflowError, RecursionError, struct.error, WetwareError) as error:
        raise BrokenError(
            f"the compiler process gave an invalid result ({error!s:.200}); please report the program"
        ) from None


def _build(file: IO[bytes], size: int, pairs: list[tuple[str, list[object]]]) -> object:
    ((kind, arguments),) = pairs
    match [kind, *arguments]:
        case ["bytes", int(length)] if 0 <= length <= size - file.tell():
            return file.read(length)
        case ["tuple", *items]:
            return tuple(items)
        case ["frozenset", *items] if all(isinstance(each, str) for each in items):
            return frozenset(items)
        case ["dict", list(keys), list(values)] if all(isinstance(each, str) for each in keys):
            return dict(zip(keys, values, strict=True))
        case ["slice", int(start), int(stop)]:
            return slice(start, stop)
        case ["Limits", dict(given)]:
            return Limits.of(given)
        case ["OSError", int(number), str(message), name]:
            return OSError(number, message, name) if name else OSError(number, message)
        case ["error", list(classes), str(message), str(code), *limit]:
            return _build_error(classes, message, limit).with_code(code)
        case _ if kind in _RECORD_MODULES:
            return getattr(import_module(f"wetware.wasm.{_RECORD_MODULES[kind]}"), kind)(*arguments)
    raise ValueError(f"it contains an invalid {kind!r:.80}")


def _build_error(classes: list[object], message: str, limit: list[object]) -> WetwareError:
    """Return an error of the most specific of the named classes that this process has loaded."""
    kind = WetwareError
    while narrower := [each for each in kind.__subclasses__() if each.__name__ in classes]:
        if narrower[0].__init__ not in (WetwareError.__init__, LimitError.__init__):
            break  # it needs further arguments
        kind = narrower[0]
    match error := kind(message), *limit:
        case LimitError(), str(name), int() | float() | None as used, int() | float() | None as allowed:
            vars(error).update(limit=name, used=used, allowed=allowed)
    return error
