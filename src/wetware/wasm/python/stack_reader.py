"""Reads the threads and asyncio tasks of a Python guest from its memory. The guest runs no code for that.

Invariants:

1. The memory is hostile, and may change during a walk. It is only read, and only through the process's own
   region. A bad pointer, a cycle or a wrong type truncates the result, and never raises.
2. A walk visits at most `MAX_VISITS` frames, threads and tasks, and decodes at most `MAX_LINE_TABLE_BYTES`.
3. Only the names of functions, files and tasks are read, never the value of a variable.
4. `close` waits for a walk in another thread, and no walk starts afterwards. So the memory can then be freed.

Source: CPython 3.14, `pycore_debug_offsets.h`, `Modules/_asynciomodule.c` and `InternalDocs/code_objects.md`.
"""

from __future__ import annotations

import codecs
import threading
from typing import TYPE_CHECKING, Final

from wetware.process.budget import TOTAL_CPU_LIMIT_NAME
from wetware.process.call_stacks import (
    MAX_CALL_STACKS,
    MAX_DEPTH,
    MAX_NAME_LENGTH,
    MAX_TOTAL_FRAMES,
    CallStack,
    ProcessStack,
    StackFrame,
)
from wetware.process.reasons import DEADLINE, NODE_CPU, ExitReason, Limit
from wetware.wasm.python.stack_layout import StackLayout, layout_of
from wetware.wasm.unsafe.memory import MemoryFaultError, Region

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.python.loaded_interpreter import InterpreterParts

__all__ = ["StackReader", "walk", "with_location"]

MAX_VISITS: Final = MAX_TOTAL_FRAMES
MAX_LINE_TABLE_BYTES: Final = 50_000
_SHARE_AT_KILL: Final = 0.25
"""The part of both limits for a backtrace. It is short, and the process's end waits for it."""
_MAX_ATTEMPTS: Final = 20
"""How often a thread's frames are read, if they change during the walk."""
_TIME_LIMITS: Final = frozenset({DEADLINE, NODE_CPU, "cpu", TOTAL_CPU_LIMIT_NAME})
_SNIPPET_RUNNER: Final = ("main", "/0/wetware/guest/snippets.py")

_OWNED_BY_INTERPRETER: Final = 3
"""From this owner on, a frame only marks a call from C."""
_YIELDING, _AWAITING, _EXECUTING = b"\xfe", b"\xff", b"\x00"
"""Three states of a generator's frame."""
_GENERATORS: Final = frozenset({b"coroutine", b"generator", b"async_generator"})
_GENERATOR_WRAPPERS: Final = frozenset(
    {b"coroutine_wrapper", b"async_generator_asend", b"async_generator_athrow", b"granted coroutine"}
)
"""The awaitables whose first field is a generator. The last is `Call` of `guest/unstarted.py`."""
_MAX_TYPE_NAME_BYTES: Final = 24
_DECODERS: Final = {1: codecs.latin_1_decode, 2: codecs.utf_16_le_decode, 4: codecs.utf_32_le_decode}
"""By a string's bytes per character. `bytes.decode` would import a module, which a confined worker cannot."""
_COMPACT_STRING, _ASCII_STRING = 1 << 5, 1 << 6
_UTF_8_CACHE_BYTES: Final = 8
_CHUNK_BYTES: Final = 256
_MAX_VARINT_BYTES: Final = 6
_ENTRY_START, _MORE_DIGITS = 0x80, 0x40
_ONE_LINE_FORMS: Final = range(10, 13)
_FORMS_WITH_DELTA: Final = (13, 14)
_LINE_NUMBERS: Final = range(1 << 31)


class _UnreadableError(Exception):
    """The memory does not have the expected structure, or the walk has used up its visits."""


class StackReader:
    """Reads the stack of one process, from any thread.

    Args:
        memory: The process's loan of its memory.
        interpreter: The interpreter that the process runs.
    """

    __slots__ = ("_interpreter", "_lock", "_memory")

    def __init__(self, memory: Region, interpreter: InterpreterParts) -> None:
        self._memory: Region | None = memory
        self._interpreter = interpreter
        self._lock = threading.Lock()

    def read(self, share: float = 1.0) -> ProcessStack:
        """Return the process's stack, which is empty after `close`."""
        with self._lock:
            if self._memory is None:
                return ProcessStack()
            layout = layout_of(self._interpreter)
            return ProcessStack(truncated=True) if layout is None else walk(self._memory, layout, share)

    def close(self, reason: ExitReason) -> ExitReason:
        """Give up the memory of a process that has stopped. Return its reason, as `with_location` does."""
        reason = with_location(reason, lambda: self.read(_SHARE_AT_KILL))
        with self._lock:
            self._memory = None
        return reason


def with_location(reason: ExitReason, stack: Callable[[], ProcessStack]) -> ExitReason:
    """Add a backtrace to an exit reason if that is a limit on time."""
    if not isinstance(reason, Limit) or reason.which not in _TIME_LIMITS or reason.backtrace:
        return reason
    return Limit(reason.which, reason.used, reason.allowed, reason.then, stack().backtrace())


def walk(memory: Region, layout: StackLayout, share: float = 1.0) -> ProcessStack:
    """Return the threads and tasks in a memory, within this share of the limits on work."""
    return _Walk(memory, layout, share).process_stack()


class _Walk:
    """One walk, with the work that it has left. Its methods take addresses in the guest's memory."""

    def __init__(self, memory: Region, layout: StackLayout, share: float) -> None:
        self._memory = memory
        self._word = memory.read_u32
        self._at = layout
        self._visits_left = int(share * MAX_VISITS)
        self._table_bytes_left = int(share * MAX_LINE_TABLE_BYTES)
        self._type_names: dict[int, bytes] = {}
        self._frames: dict[tuple[int, int], StackFrame] = {}

    def process_stack(self) -> ProcessStack:
        at, word = self._at, self._word
        threads: list[CallStack] = []
        tasks: list[CallStack] = []
        truncated = False
        try:
            interpreter = word(at.interpreters)
            states = []
            # The list starts with the newest thread, so a walk from the main thread goes backwards.
            for state in self._chain(at.main_thread, at.previous_thread, MAX_CALL_STACKS):
                name = "main" if state == at.main_thread else str(word(state + at.thread_id))
                threads.append(self._thread(name, state))
                states.append(state)
            heads = [state + at.thread_tasks for state in states] + [interpreter + at.interpreter_tasks]
            for head in heads if at.thread_tasks else ():
                for link in self._chain(word(head), 0, MAX_CALL_STACKS - len(tasks), end=head):
                    task = self._task(link - at.task_link, head - at.thread_tasks)
                    tasks.append(task)
        except MemoryFaultError, _UnreadableError:
            truncated = True
        return ProcessStack(tuple(threads), tuple(tasks), truncated or not at.thread_tasks)

    def _visit(self) -> None:
        if self._visits_left <= 0:
            raise _UnreadableError
        self._visits_left -= 1

    def _chain(self, item: int, link_offset: int, max_items: int, end: int = 0) -> Iterator[int]:
        """Yield the items of a linked list, and raise `_UnreadableError` after `max_items`."""
        for _ in range(max_items):
            if item == end:
                return
            self._visit()
            yield item
            item = self._word(item + link_offset)
        if item != end:
            raise _UnreadableError

    def _thread(self, name: str, state: int, outermost: int = 0) -> CallStack:
        """Return a thread's calls, up to the frame `outermost` if that is given."""
        at = self._at
        stack = CallStack(name, truncated=True)
        for _ in range(_MAX_ATTEMPTS):
            # A running thread reuses its frames, so they are copied before any name is looked up.
            places, is_whole = [], False
            try:
                for frame in self._chain(self._word(state + at.current_frame), at.caller, 3 * MAX_DEPTH):
                    if self._memory.read(frame + at.frame_owner, 1)[0] < _OWNED_BY_INTERPRETER:
                        places.append(self._place(frame))
                    if frame == outermost or len(places) > MAX_DEPTH:
                        break
                is_whole = True
            except MemoryFaultError, _UnreadableError:
                pass
            found = self._call_stack(name, places, is_whole=is_whole)
            if not found.truncated:
                return CallStack(name, _without_start_up(found.frames))
            if len(found.frames) == MAX_DEPTH:
                return found
            stack = max(stack, found, key=lambda each: len(each.frames))
            self._visits_left -= 1  # an attempt can fail before its first frame
            if self._visits_left <= 0:
                break
        return stack

    def _task(self, task: int, thread: int) -> CallStack:
        """Return the coroutines in which a task is suspended, or its part of its thread's calls."""
        at, word = self._at, self._word
        places = []
        awaited = word(task + at.task_coroutine)
        if self._type_name(awaited) in _GENERATORS and self._state(awaited) == _EXECUTING:
            return self._thread(self._task_name(task), thread, outermost=awaited + at.generator_frame)
        while True:
            self._visit()
            if self._type_name(awaited) in _GENERATOR_WRAPPERS:
                awaited = word(awaited + at.object_size)
            if self._type_name(awaited) not in _GENERATORS:  # usually a future
                break
            places.append(self._place(frame := awaited + at.generator_frame))
            if (state := self._state(awaited)) == _AWAITING:
                awaited = word(word(frame + at.stack_pointer) - 4) & ~1
            elif state == _YIELDING and self._type_name(awaited) == b"generator":
                # The handlers of calls are stepped by generators, which hold them in their first parameter.
                # Without this, a stack would show no method of an actor.
                if not (awaited := word(frame + at.first_local) & ~1):
                    break
            else:
                break
        return self._call_stack(self._task_name(task), places[::-1], is_whole=True)

    def _state(self, generator: int) -> bytes:
        return self._memory.read(generator + self._at.generator_state, 1)

    def _task_name(self, task: int) -> str:
        at, word = self._at, self._word
        name = word(task + at.task_name)
        if self._type_name(name) == b"int":  # asyncio formats a default name only when it is asked for
            return f"Task-{word(name + at.digits)}"
        text = self._text(name)
        # The guest may have freed the task or its name meanwhile, and reused the memory for a variable.
        link = task + at.task_link
        return text if word(task + at.task_name) == name and word(word(link) + 4) == link else "?"

    def _place(self, frame: int) -> tuple[int, int]:
        """Return a frame's code object and instruction."""
        return self._word(frame + self._at.code) & ~1, self._word(frame + self._at.instruction)

    def _call_stack(self, name: str, places: list[tuple[int, int]], *, is_whole: bool) -> CallStack:
        frames = []
        try:
            for place in places[:MAX_DEPTH]:
                if place not in self._frames:
                    self._frames[place] = self._frame(*place)
                frames.append(self._frames[place])
        except MemoryFaultError, _UnreadableError:
            is_whole = False
        return CallStack(name, tuple(frames), truncated=not is_whole or len(places) > MAX_DEPTH)

    def _frame(self, code: int, instruction: int) -> StackFrame:
        at, word = self._at, self._word
        if self._type_name(code) != b"code":
            raise _UnreadableError
        line = self._line(
            word(code + at.line_table), word(code + at.first_line), (instruction - code - at.bytecode) // 2
        )
        return StackFrame(
            self._text(word(code + at.function_name)), self._text(word(code + at.file_name)), line
        )

    def _line(self, table: int, line: int, unit: int) -> int:
        """Return the line of a code unit, given the code's first line. Return 0 if it is unknown."""
        size = min(self._word(table + self._at.bytes_size), self._table_bytes_left)
        for start in range(0, size, _CHUNK_BYTES):
            length = min(size - start, _CHUNK_BYTES + _MAX_VARINT_BYTES)
            chunk = self._memory.read(table + self._at.bytes_content + start, length)
            for index, head in enumerate(chunk[:_CHUNK_BYTES], 1):
                if head & _ENTRY_START:
                    form = head >> 3 & 15
                    if form in _FORMS_WITH_DELTA:
                        line += _signed_varint(chunk[index : index + _MAX_VARINT_BYTES])
                    elif form in _ONE_LINE_FORMS:
                        line += form - _ONE_LINE_FORMS.start
                    unit -= (head & 7) + 1
                    if unit < 0:
                        self._table_bytes_left -= index
                        return line if line in _LINE_NUMBERS else 0
            self._table_bytes_left -= min(length, _CHUNK_BYTES)
        return 0

    def _type_name(self, item: int) -> bytes:
        kind = self._word(item + self._at.object_type)
        if kind not in self._type_names:
            name = self._memory.read(self._word(kind + self._at.type_name), _MAX_TYPE_NAME_BYTES)
            self._type_names[kind] = name.partition(b"\0")[0]
        return self._type_names[kind]

    def _text(self, string: int) -> str:
        """Return the end of a string, one character longer than a name may be; "?" for other objects."""
        at = self._at
        state = self._word(string + at.string_state)
        width = state >> 2 & 7
        if self._type_name(string) != b"str" or not state & _COMPACT_STRING or width not in _DECODERS:
            return "?"
        start = string + at.ascii_content + (0 if state & _ASCII_STRING else _UTF_8_CACHE_BYTES)
        length = self._word(string + at.string_length)
        wanted = min(length, MAX_NAME_LENGTH + 1)
        content = self._memory.read(start + (length - wanted) * width, wanted * width)
        return _DECODERS[width](content, "replace")[0]


def _without_start_up(frames: tuple[StackFrame, ...]) -> tuple[StackFrame, ...]:
    """Leave out the outer calls with which wetware has started the program, unless there are no others."""
    for end in range(len(frames), 0, -1):
        starts_snippets = end > 1 and (frames[end - 2].function, frames[end - 2].file) == _SNIPPET_RUNNER
        if not (frames[end - 1].is_wetware or starts_snippets):
            return frames[:end]
    return frames


def _signed_varint(content: bytes) -> int:
    number = 0
    for index, digit in enumerate(content):
        number |= (digit & (_MORE_DIGITS - 1)) << 6 * index
        if not digit & _MORE_DIGITS:
            break
    return -(number >> 1) if number & 1 else number >> 1
