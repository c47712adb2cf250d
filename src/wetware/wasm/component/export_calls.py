"""The guest's end of the calls of a component's exports. `host/exports.py` is the node's end.

Calls and replies travel on the process's request stream, as a header and plain data.

Invariants:

1. Calls run one at a time, in order, and each gets one reply.
2. Values are converted on the guest's thread, in its CPU time, and are charged to its memory.
3. Arguments that are invalid or too large, and a result that is too large, fail only their call.
4. The engine's copies of the arguments and the result are freed before the reply is sent.
5. The process exits with code 0 when the stream ends.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import TYPE_CHECKING, Final, cast

from wetware.base.typed_values.calls import COMPONENT_REFUSAL
from wetware.base.units import format_size
from wetware.base.values import plain_data
from wetware.process.reasons import Exited
from wetware.wasm.common.abi import REQUEST_STREAM_KEY
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.component.plain_values import (
    ValueCharge,
    decode_charged,
    from_plain,
    python_name,
    raises_errors,
    to_plain,
)
from wetware.wasm.runtime.typed_hostcall import IMPORT_RESULT
from wetware.wasm.unsafe.component import Export
from wetware.wasm.unsafe.values import TooLongError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.wasm.common.value_types import FunctionType
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.streams.channel import Writer
    from wetware.wasm.unsafe.store import Store

__all__ = ["HEADER", "MAX_CONTENT_BYTES", "ExportCalls", "ExportedFunction", "Outcome", "exported_functions"]

HEADER: Final = struct.Struct("<II")
"""A call's function by its position, or a reply's `Outcome`; and the size of the content that follows."""
MAX_CONTENT_BYTES: Final = 4 << 20
"""The maximum size of a call's encoded arguments, and of its encoded result."""

_READ_AHEAD_BYTES: Final = 4096

ExportedFunction = tuple["FunctionType", Export]


class Outcome(IntEnum):
    """How a call has ended. The content of a reply is plain data for the first, and otherwise a message."""

    RETURNED = 0
    RETURNED_ERROR = 1
    INVALID_ARGUMENTS = 2
    RESULT_TOO_LARGE = 3


def exported_functions(functions: Iterable[FunctionType]) -> list[ExportedFunction]:
    """Prepare a program's functions for `ExportCalls`."""
    return [(each, Export(each.path, each.signature)) for each in functions]


class ExportCalls:
    """Serves the calls of one process. Only the thread that runs the process may use it."""

    __slots__ = ("_arguments", "_current", "_functions", "_received", "_reply")

    def __init__(self, fiber: Guest, functions: list[ExportedFunction]) -> None:
        self._functions = functions
        self._arguments = ValueCharge(fiber.handles.memory)
        self._current: ExportedFunction | None = None
        self._received = bytearray()
        self._reply = b""

    def begin_next(self, fiber: Guest, store: Store) -> int | None:
        """Reply to the finished call, and begin the next. This is an `Attempt` (`runtime/hostcall.py`)."""
        if self._current is not None:
            self._finish(fiber, store, *self._current)
        if self._reply:
            writer = cast("Writer", fiber.outputs[REQUEST_STREAM_KEY])
            try:
                if writer.write_beyond_capacity(fiber, self._reply) is None:
                    return None
            except BrokenPipeError:  # the node is ending the process
                pass
            self._reply = b""
        if (call := self._receive(fiber)) is None:
            return None
        function, export = found = self._functions[call[0]]
        was_refused = fiber.refused_memory
        try:
            values = self._convert_arguments(function, call[1])
        except (TypeError, ValueError, TooLongError) as error:
            fiber.refused_memory = was_refused  # or a later trap would be blamed on the memory limit
            self._arguments.release()
            self._set_reply(Outcome.INVALID_ARGUMENTS, str(error).encode(errors="replace"))
            return 0  # no call has begun, so the fiber returns here, unless its time slice is over
        self._current = found
        export.begin(store, *values)
        return 0

    def _receive(self, fiber: Guest) -> tuple[int, bytes] | None:
        received, source = self._received, fiber.inputs[REQUEST_STREAM_KEY]
        while True:
            end = HEADER.size
            if len(received) >= end:
                index, size = HEADER.unpack_from(received)
                if len(received) >= (end := end + size):
                    content = bytes(received[HEADER.size : end])
                    del received[:end]
                    return index, content
            chunk = source.read(fiber, max(end - len(received), _READ_AHEAD_BYTES))
            if chunk is None:
                return None
            if not chunk:
                raise EndOfProcess(Exited(0))
            received += chunk

    def _convert_arguments(self, function: FunctionType, content: bytes) -> list[object]:
        match decode_charged(content, self._arguments):
            case [list(positional), dict(named)] if len(positional) <= len(function.names):
                # A leash has judged what the shape of a typed call builds, which can differ from the data.
                if named.pop(None, None) is not None:
                    raise TypeError(COMPONENT_REFUSAL)
            case _:
                raise TypeError(f"too many or malformed arguments for {function.in_full():.300}")
        kinds, charge = function.signature.parameters, self._arguments
        for at in range(len(positional), len(kinds)):
            if (name := python_name(function.names[at])) not in named and kinds[at].kind != "option":
                raise TypeError(f"the argument {name} is missing")
            positional.append(named.pop(name, None))
        if named:
            raise TypeError(f"the argument {next(iter(named))!r:.80} is unknown, or is given twice")
        for at, kind in enumerate(kinds):
            charge.add(kind.cost)
            try:
                positional[at] = from_plain(kind, positional[at], charge)
            except TypeError as error:
                raise TypeError(f"{python_name(function.names[at])}: {error}") from None
        return positional

    def _finish(self, fiber: Guest, store: Store, function: FunctionType, export: Export) -> None:
        self._current, kind, was_refused = None, function.signature.result, fiber.refused_memory
        assert store.charge is not None
        if fiber.calls is not None:
            fiber.handles.memory.hold(IMPORT_RESULT, 0)
            store.charge.release()
        export.free_arguments(store)
        self._arguments.release()
        try:
            outcome, value = Outcome.RETURNED, None if kind is None else export.result(store)
            if kind is not None and raises_errors(kind):
                is_ok, value = cast("tuple[bool, object]", value)
                outcome, kind = Outcome.RETURNED if is_ok else Outcome.RETURNED_ERROR, kind.parts[0]
            if outcome is Outcome.RETURNED:
                content = plain_data.encode(to_plain(kind, value))
            else:
                content = (f"{function} has failed" if value is None else str(value)).encode()
            if len(content) > MAX_CONTENT_BYTES:
                problem = f"the result exceeds {format_size(MAX_CONTENT_BYTES)}; return it in parts"
                outcome, content = Outcome.RESULT_TOO_LARGE, problem.encode()
        except TooLongError as error:
            fiber.refused_memory = was_refused
            outcome, content = Outcome.RESULT_TOO_LARGE, f"the result is too large: {error}".encode()
        export.free_result(store)
        store.charge.release()
        self._set_reply(outcome, content)

    def _set_reply(self, outcome: Outcome, content: bytes) -> None:
        self._reply = HEADER.pack(outcome, len(content)) + content
