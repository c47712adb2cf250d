"""Host functions for components: like `wasm/hostcall.py`, but with typed values instead of integers.

Invariants:

1. The callback runs on the fiber's own stack. It first writes the continuation, then records the arguments
   and the result's address, and returns. The engine frees the arguments at that point, so the callback
   decodes them. The result's address stays valid while the fiber is suspended in the call.
2. Arguments are bounded: the engine allows 128 MiB per call, and `MAX_ITEMS` limits lists other than bytes.
3. An attempt returns the result, or `BLOCKED` after arranging for the fiber to be woken.
4. A cheap function that rarely blocks is first attempted inside the callback (`inline`), which avoids
   suspending the fiber. No attempt is made for a process that has been asked to end.
5. A `NoArgumentFunction` runs entirely inside the callback. It must only read a number and have no side
   effects, because a process that has been asked to end can still call it.
6. The engine does not know the type of a host function, and accepts whichever type the component declares. So
   a result is written only if that type has one.
"""

from __future__ import annotations

import contextlib
import ctypes
from collections.abc import Callable
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from wetware.process.reasons import Trapped
from wetware.wasm import capi
from wetware.wasm.component.values import WRONG_TYPE_MESSAGE, Parameters, Shape, decode, put_text, text
from wetware.wasm.hostcall import CURRENT_FIBERS, host_call_that_raises
from wetware.wasm.wasi.functions import EndOfProcess

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller

__all__ = ["BLOCKED", "ComponentFunction", "HandleParameters", "NoArgumentFunction", "destructor"]


class _Blocked:
    """The type of the sentinel `BLOCKED`.

    A host function returns `BLOCKED` if the call cannot complete yet and must be retried.
    """


BLOCKED: Final = _Blocked()

_CALL_COMPLETED: Final = 0

HandleParameters = tuple[tuple[int, int], ...]
"""The position and resource type of each parameter that is a handle, or a list of handles."""


class ComponentFunction:
    """A host function that components import.

    Args:
        attempt: Performs the call, given the fiber and the arguments.
        result: The encoder for the result; None if there is no result.
        again: The function that retries a blocked call; by default `attempt`.
        takes: A specialised argument decoder (`parameters`), faster than the general one.
        inline: Whether the first attempt is made inside the callback (invariant 4 in the module docstring).
        cut: A function that computes the result from the arguments. It is used when the call would block
            after the process has been interrupted.
    """

    __slots__ = ("_again", "_attempt", "_callbacks", "_cut", "_inline", "_result", "_takes")

    def __init__(
        self,
        attempt: Callable[..., Any],
        result: Shape | None = None,
        *,
        again: Callable[..., Any] | None = None,
        takes: Parameters | None = None,
        inline: bool = False,
        cut: Callable[..., Any] | None = None,
    ) -> None:
        self._attempt = attempt
        self._cut = cut
        self._again = again or attempt
        self._result = result
        self._takes = takes
        self._inline = inline
        self._callbacks: dict[HandleParameters, Any] = {}

    def define(self, instance: int, name: bytes, numbered: HandleParameters = ()) -> None:
        """Define the function in a linker instance. The linker must not outlive this object.

        `numbered` lists the handles that the component passes as plain numbers.
        """
        made = self._callbacks.get(numbered)
        if made is None:  # `setdefault`, so that a callback that another thread has defined stays alive
            made = self._callbacks.setdefault(
                numbered, capi.COMPONENT_CALLBACK(self._make_callback(numbered))
            )
        callback = ctypes.cast(made, ctypes.c_void_p).value or 0
        capi.raise_if_error(
            capi.component_linker_instance_add_func_async(instance, name, len(name), callback, 0, 0)
        )

    def _make_callback(self, numbered: HandleParameters) -> Callable[..., None]:
        takes = None if self._takes is None else self._takes.decoder(numbered=bool(numbered))
        inline, has_result = self._inline, self._result is not None
        begin, size = self._begin_call, capi.COMPONENT_VAL_SIZE
        current, ident, memmove = CURRENT_FIBERS, get_ident, ctypes.memmove

        def callback(
            _env: int,
            context: int,
            _type: int,
            arguments: int,
            count: int,
            results: int,
            result_count: int,
            _error: int,
            continuation: int,
        ) -> None:
            try:
                caller = current[ident()]
                # This must come first: if decoding failed before it, the engine would call an unset
                # continuation.
                memmove(continuation, caller.continuation, 24)
                caller.mark_pending()
                caller.results = 0
                if caller.gathered is not None:
                    caller.gathered.stop()
                if has_result and not result_count:
                    caller.attempt = host_call_that_raises(EndOfProcess(Trapped(WRONG_TYPE_MESSAGE)))
                    return
                if takes is None:
                    values = [decode(arguments + i * size, caller, context) for i in range(count)]
                else:
                    values = takes(arguments, count, caller, context)
                for at, kind in numbered:
                    given, checked = values[at], caller.handles.get_of_type
                    is_list = isinstance(given, list | bytes)  # an empty list is decoded as bytes
                    values[at] = [checked(each, kind) for each in given] if is_list else checked(given, kind)
                caller.arguments = (context, results, values)
                caller.attempt = begin
                if inline and caller.ending is None and begin(caller, context, results, values) is not None:
                    caller.complete_call(_CALL_COMPLETED)
            except BaseException as error:  # noqa: BLE001 - the attempt raises it, outside the callback
                current[ident()].attempt = host_call_that_raises(error)

        return callback

    def _begin_call(self, caller: Caller, context: int, results: int, values: list[Any]) -> int | None:
        # Without this, the call could deliver a result that was computed from corrupt data.
        if caller.refused_memory and (reason := caller.program.memory_corruption_reason(caller)) is not None:
            raise EndOfProcess(reason)
        caller.handles.close_dropped_resources()
        return self._attempt_and_encode_result(self._attempt, caller, context, results, values)

    def _retry(self, caller: Caller, context: int, results: int, values: list[Any]) -> int | None:
        return self._attempt_and_encode_result(self._again, caller, context, results, values)

    def _attempt_and_encode_result(
        self, attempt: Callable[..., Any], caller: Caller, context: int, results: int, values: list[Any]
    ) -> int | None:
        value = attempt(caller, *values)
        if value is BLOCKED:
            if self._cut is None or not caller.interrupt_if_requested():
                caller.attempt = self._retry
                return None
            value = self._cut(*values)
        result = self._result
        if result is text:
            put_text(results, value)
        elif result is not None:
            ctypes.memmove(results, result(value, caller, context), capi.COMPONENT_VAL_SIZE)
        return _CALL_COMPLETED


class NoArgumentFunction:
    """A faster kind of host function, which takes no arguments and returns a number.

    Args:
        number: Computes the number, given the caller. If it raises, the guest receives 0.
        result: The encoder for the number.
    """

    __slots__ = ("_callback",)

    def __init__(self, number: Callable[[Caller], int], result: Shape) -> None:
        current, ident, memmove, size = CURRENT_FIBERS, get_ident, ctypes.memmove, capi.COMPONENT_VAL_SIZE
        nothing: Any = None  # a stand-in for the caller, which number shapes ignore
        zero = result(0, nothing, 0)

        def callback(
            _env: int, context: int, _type: int, _arguments: int, _count: int, results: int, wanted: int
        ) -> int:
            if not wanted:  # invariant 6
                return 0
            try:
                caller = current[ident()]
                memmove(results, result(number(caller), caller, context), size)
            except BaseException:  # noqa: BLE001 - nothing may leave a callback
                memmove(results, zero, size)
            return 0

        self._callback = capi.COMPONENT_NO_ARGUMENTS_CALLBACK(callback)

    def define(self, instance: int, name: bytes, _numbered: HandleParameters = ()) -> None:
        """Define the function in a linker instance. The linker must not outlive this object."""
        callback = ctypes.cast(self._callback, ctypes.c_void_p).value or 0
        capi.raise_if_error(
            capi.component_linker_instance_add_func(instance, name, len(name), callback, 0, 0)
        )


def _on_resource_dropped(_env: int, _context: int, representation: int) -> int:
    with contextlib.suppress(BaseException):  # nothing may escape a callback; exit closes everything
        CURRENT_FIBERS[get_ident()].handles.drop(representation)
    return 0


# Keep this alive forever: the engine has only its address, and ctypes frees unreferenced callbacks.
_destructor: Final = capi.RESOURCE_DESTRUCTOR(_on_resource_dropped)
destructor: Final = ctypes.cast(_destructor, ctypes.c_void_p).value or 0
"""The address of the destructor that records dropped resources. All resource types share it."""
