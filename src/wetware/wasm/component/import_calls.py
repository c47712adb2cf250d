"""Implements a component's own imports as calls of its capabilities (`host/import_calls.py`).

Invariants:

1. The capability and the method come from the import's name. No argument can change them.
2. The arguments and the result stay charged until the process's next host call or the end of an export,
   because the guest's allocator can delay the engine's release of them.
3. A failed call is the error of a `result` whose error is a string or empty. Otherwise it ends the process.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.units import format_size
from wetware.base.values import plain_data
from wetware.wasm.common.traps import trap
from wetware.wasm.component.linkage import capability_name
from wetware.wasm.component.plain_values import (
    ValueCharge,
    decode_charged,
    from_plain,
    python_name,
    raises_errors,
    to_plain,
)
from wetware.wasm.runtime.typed_hostcall import BLOCKED, IMPORT_RESULT, ComponentFunction
from wetware.wasm.unsafe.values import TooLongError

if TYPE_CHECKING:
    from wetware.wasm.common.value_types import FunctionType
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.unsafe.component import ComponentCallback, ComponentLinker

__all__ = ["define_imports"]

MAX_IMPORT_ARGUMENT_BYTES: Final = 255 << 10
"""The maximum size of a call's encoded arguments. With the names, they fit into a worker's message."""
_CALL_NUMBER: Final = 0
_MAX_MESSAGE_LENGTH: Final = 1000


def define_imports(linker: ComponentLinker, functions: list[FunctionType]) -> None:
    """Define the functions in a linker."""
    interfaces: dict[str, dict[str, ComponentCallback]] = {}
    for function in functions:
        calls = _ImportedFunction(function)
        callback = ComponentFunction(calls.send, again=calls.take_reply).callback(
            function.signature, numbered=False
        )
        if len(function.path) == 1:
            linker.define_function(function.path[0], callback)
        else:
            interfaces.setdefault(function.path[0], {})[function.path[1]] = callback
    for name, callbacks in interfaces.items():
        linker.define_interface(name, {}, callbacks)


class _ImportedFunction:
    __slots__ = ("_capability", "_function", "_method")

    def __init__(self, function: FunctionType) -> None:
        self._function, self._capability = function, capability_name(function.path[0])
        self._method = python_name(function.path[1]) if len(function.path) > 1 else ""

    def send(self, caller: Caller, *values: object) -> object:
        arguments = plain_data.encode([list(map(to_plain, self._function.signature.parameters, values)), {}])
        if len(arguments) > MAX_IMPORT_ARGUMENT_BYTES:
            return self._fail(f"the arguments exceed {format_size(MAX_IMPORT_ARGUMENT_BYTES)}")
        calls = caller.calls
        if calls is None or not calls.send(caller, _CALL_NUMBER, self._capability, self._method, arguments):
            return self._fail("the process cannot call its capabilities now")
        return self.take_reply(caller)

    def take_reply(self, caller: Caller, *_values: object) -> object:
        assert caller.calls is not None
        reply = caller.calls.take_reply(_CALL_NUMBER)
        if reply is None:
            return BLOCKED
        if reply[0] != "r":  # the forms are those of `call-object` in `guest.wit`
            return self._fail(reply.partition("\0")[2] if reply[0] == "x" else reply[2:])
        kind, charge = self._function.signature.result, ValueCharge(caller.handles.memory, IMPORT_RESULT)
        is_wrapped, value, was_refused = raises_errors(kind), None, caller.refused_memory
        if kind is not None and is_wrapped:
            kind = kind.parts[0]
        try:
            if kind is not None:
                value = decode_charged(reply[1:].encode("latin-1"), charge)
                charge.add(kind.cost)
                value = from_plain(kind, value, charge)
        except (TypeError, ValueError, TooLongError) as error:
            caller.refused_memory = was_refused  # or a later trap would be blamed on the memory limit
            charge.release()
            return self._fail(f"its result cannot be used: {error}")
        return (True, value) if is_wrapped else value

    def _fail(self, problem: str) -> tuple[bool, str]:
        problem = problem[:_MAX_MESSAGE_LENGTH]
        if not raises_errors(self._function.signature.result):
            raise trap(f"the import {self._function} has failed: {problem}")
        return False, problem
