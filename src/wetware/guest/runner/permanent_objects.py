"""Lists the interpreter's permanent objects, so that the host can make them immortal in the snapshot.

CPython does not count references to immortal objects. Otherwise each process would dirty the page of every
object that it uses. The host finds the list in the built interpreter's memory
(`wasm/python/patches/immortal.py`).

Instructions that load constants were specialised for mortal objects when they first ran, so the list also has
the addresses of those instructions.
"""

from __future__ import annotations

import gc
import opcode
from array import array
from types import AsyncGeneratorType, CodeType, CoroutineType, FrameType, GeneratorType, TracebackType
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["record_permanent_objects"]

_TRANSIENT_TYPES: Final = frozenset(
    (GeneratorType, CoroutineType, AsyncGeneratorType, FrameType, TracebackType)
)
_UNTRACKED_TYPES: Final = (tuple, str, CodeType)
_LIST_MARKER: Final = b"wetware's lasting ", b"objects\n"
"""The marker at the start of the list. It is split in two so that the host finds no other copy."""

_permanent_objects: Final[list[list[object]]] = []
_encoded_lists: Final[list[bytes]] = []


def record_permanent_objects() -> None:
    """Record all current objects and keep them alive, so that the host can make them immortal."""
    tracked = gc.get_objects()
    found: list[object] = []
    seen = bytearray()  # a bit for every 8 bytes of memory. A set would add megabytes to the snapshot.

    def add(each: object) -> None:
        index, bit = id(each) >> 6, 1 << (id(each) >> 3 & 7)
        if index >= len(seen):
            seen.extend(bytes(index + 1 - len(seen)))
        if not seen[index] & bit:
            seen[index] |= bit
            found.append(each)

    for owner in tracked:
        if type(owner) not in _TRANSIENT_TYPES:
            add(owner)
            for each in gc.get_referents(owner):
                if isinstance(each, _UNTRACKED_TYPES):
                    add(each)
    del tracked
    instructions = array("I")
    for code in found:  # the list grows during the loop
        if isinstance(code, CodeType):
            instructions.extend(_load_const_mortal_instruction_addresses(code))
            for each in code.co_consts:
                add(each)
    seen.clear()  # its cell is among the permanent objects
    _permanent_objects.append(found)
    numbers = array(
        "I", (len(found), len(instructions), _LOAD_CONST_MORTAL_OPCODE, _LOAD_CONST_IMMORTAL_OPCODE)
    )
    _encoded_lists.append(b"".join((*_LIST_MARKER, numbers, array("I", map(id, found)), instructions)))


_opcodes: Final[Any] = opcode  # specialised opcodes have only private names
_LOAD_CONST_MORTAL_OPCODE: Final[int] = _opcodes._specialized_opmap["LOAD_CONST_MORTAL"]  # noqa: SLF001 - as above
_LOAD_CONST_IMMORTAL_OPCODE: Final[int] = _opcodes._specialized_opmap["LOAD_CONST_IMMORTAL"]  # noqa: SLF001 - as above


def _instruction_sizes() -> dict[int, int]:
    """Return the size in bytes of each instruction that has an inline cache, by opcode.

    All other instructions take 2 bytes.
    """
    caches = _opcodes._inline_cache_entries  # noqa: SLF001 - as above
    found = {opcode.opmap[name]: 2 + 2 * count for name, count in caches.items()}
    for name, special in _opcodes._specializations.items():  # noqa: SLF001 - as above
        for each in special:
            found[_opcodes._specialized_opmap[each]] = found.get(opcode.opmap[name], 2)  # noqa: SLF001 - as above
    return found


def _load_const_mortal_instruction_addresses(code: CodeType) -> Iterator[int]:
    """Yield the address of each `LOAD_CONST_MORTAL` instruction in `code`."""
    adaptive: bytes = code._co_code_adaptive  # type: ignore[attr-defined]  # noqa: SLF001 - as above
    if _LOAD_CONST_MORTAL_OPCODE in adaptive:
        start, at = id(code) + CodeType.__basicsize__, 0
        while at < len(adaptive):
            if adaptive[at] == _LOAD_CONST_MORTAL_OPCODE:
                yield start + at
            at += _INSTRUCTION_SIZES.get(adaptive[at], 2)


_INSTRUCTION_SIZES: Final = _instruction_sizes()
