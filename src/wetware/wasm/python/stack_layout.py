"""The offsets with which `stack_reader.py` walks a guest's memory, from CPython's tables for debuggers.

Invariant: the offsets come from the interpreter's original image, so a program cannot change them. A saved
session brings its own image, so they are still untrusted: the search is bounded, and each use is checked.

Source: CPython 3.14, `_Py_DebugOffsets` and `Py_AsyncioModuleDebugOffsets`.
"""

from __future__ import annotations

import struct
import weakref
from typing import TYPE_CHECKING, Final

from wetware.base.records import record
from wetware.wasm.python.interpreter_addresses import DEBUG_OFFSETS_COOKIE, DEBUG_OFFSETS_LAYOUT

if TYPE_CHECKING:
    from wetware.wasm.memory.memory_image import MemoryImage
    from wetware.wasm.python.interpreter_addresses import InterpreterAddresses
    from wetware.wasm.python.loaded_interpreter import InterpreterParts
    from wetware.wasm.unsafe.memory import Region

__all__ = ["StackLayout", "find_layout", "layout_of"]

_BYTES_BEFORE_SIGNAL_TABLE: Final = 4096
_SEARCHED_BYTES: Final = 1 << 20
_MAX_CANDIDATES: Final = 16
_ASYNCIO_OFFSETS: Final = struct.Struct("<13Q")
_INTERPRETER_SIZE_OFFSET: Final = 56
"""Where asyncio's table repeats the size of the interpreter's state. That table has no other marker."""
_LAYOUTS: Final[weakref.WeakKeyDictionary[MemoryImage, StackLayout | None]] = weakref.WeakKeyDictionary()


@record(frozen=True, slots=True, kw_only=True)
class StackLayout:
    """Offsets in CPython's structures, and the addresses `interpreters` and `main_thread`.

    The offsets for tasks are 0 if the image lacks asyncio's table.
    """

    interpreters: int
    main_thread: int
    previous_thread: int
    current_frame: int
    thread_id: int
    caller: int
    code: int
    instruction: int
    first_local: int
    frame_owner: int
    stack_pointer: int
    file_name: int
    function_name: int
    line_table: int
    first_line: int
    bytecode: int
    object_size: int
    object_type: int
    type_name: int
    digits: int
    bytes_size: int
    bytes_content: int
    string_state: int
    string_length: int
    ascii_content: int
    generator_frame: int
    generator_state: int
    task_name: int
    task_coroutine: int
    task_link: int
    interpreter_tasks: int
    thread_tasks: int


def layout_of(interpreter: InterpreterParts) -> StackLayout | None:
    """Return an interpreter's layout, which is searched for only once."""
    image = interpreter.image
    if image not in _LAYOUTS:
        _LAYOUTS[image] = find_layout(image.read(), interpreter.landmarks)
    return _LAYOUTS[image]


def find_layout(image: Region, landmarks: InterpreterAddresses) -> StackLayout | None:
    """Find the layout in an interpreter's image. Return None if it has none."""
    start = min(max(landmarks.handlers - _BYTES_BEFORE_SIGNAL_TABLE, 0), image.size)
    content = image.read(start, min(_SEARCHED_BYTES, image.size - start))
    runtime = content.find(DEBUG_OFFSETS_COOKIE)
    table_start = runtime + len(DEBUG_OFFSETS_COOKIE)
    if runtime < 0 or table_start + DEBUG_OFFSETS_LAYOUT.size > len(content):
        return None
    table = DEBUG_OFFSETS_LAYOUT.unpack_from(content, table_start)
    tasks = _find_asyncio_offsets(content, interpreter_size=table[5], thread_size=table[21])
    return StackLayout(
        interpreters=start + runtime + table[4],
        main_thread=landmarks.breaker - table[88],
        previous_thread=table[22],
        current_frame=table[25],
        thread_id=table[26],
        caller=table[31],
        code=table[32],
        instruction=table[33],
        first_local=table[34],
        frame_owner=table[35],
        stack_pointer=table[36],
        file_name=table[39],
        function_name=table[41],
        line_table=table[42],
        first_line=table[43],
        bytecode=table[47],
        object_size=table[49],
        object_type=table[50],
        type_name=table[52],
        digits=table[72],
        bytes_size=table[74],
        bytes_content=table[75],
        string_state=table[77],
        string_length=table[78],
        ascii_content=table[79],
        generator_frame=table[84],
        generator_state=table[85],
        task_name=tasks[1],
        task_coroutine=tasks[5],
        task_link=tasks[6],
        interpreter_tasks=tasks[8],
        thread_tasks=tasks[12],
    )


def _find_asyncio_offsets(content: bytes, *, interpreter_size: int, thread_size: int) -> tuple[int, ...]:
    marker = struct.pack("<Q", interpreter_size)
    found = _INTERPRETER_SIZE_OFFSET - 1
    for _ in range(_MAX_CANDIDATES):
        found = content.find(marker, found + 1, len(content) - _ASYNCIO_OFFSETS.size)
        if found < 0:
            break
        table = _ASYNCIO_OFFSETS.unpack_from(content, found - _INTERPRETER_SIZE_OFFSET)
        if all(0 < each < table[0] for each in table[1:7]) and thread_size <= table[12] < table[9]:
            return table
    return _ASYNCIO_OFFSETS.unpack(bytes(_ASYNCIO_OFFSETS.size))
