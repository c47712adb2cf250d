"""Host functions for components: like `wasm/runtime/hostcall.py`, but with typed values instead of integers.

Invariants:

1. A handler receives only arguments that match its signature and limits (`wasi2/signatures.py`).
2. An attempt returns the result, or `BLOCKED` after arranging for the fiber to be woken.
3. A cheap function that rarely blocks is first attempted inside the callback (`inline`), which avoids
   suspending the fiber. No attempt is made for a process that has been asked to end.
4. A `NoArgumentFunction` runs entirely inside the callback. It must only read a number and have no side
   effects, because a process that has been asked to end can still call it.
5. The host and wasmtime keep copies of the arguments while a call is blocked. Large ones are charged.
6. A `MemoryFunction` also runs entirely inside the callback, after the checks of every other call. It cannot
   wait, so its handler declines such a call, and the guest then makes an ordinary one.
"""

from __future__ import annotations

from collections.abc import Callable
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS, raise_off_the_stack
from wetware.wasm.unsafe.component import AddressCallback, ComponentCallback, InstantCallback
from wetware.wasm.unsafe.memory import MemoryFaultError
from wetware.wasm.unsafe.values import TooLongError

if TYPE_CHECKING:
    from wetware.wasm.common.value_types import Signature
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import Store

__all__ = [
    "BLOCKED",
    "IMPORT_RESULT",
    "Blocked",
    "ComponentFunction",
    "HostFunction",
    "MemoryFunction",
    "NoArgumentFunction",
    "guest_memory",
]


class Blocked:
    """The type of the sentinel `BLOCKED`.

    A host function returns `BLOCKED` if the call cannot complete yet and must be retried.
    """


BLOCKED: Final = Blocked()
IMPORT_RESULT: Final = object()
"""The holder of the charge for the result of a component's own import (`component/import_calls.py`)."""

_CALL_COMPLETED: Final = 0
_FREE_ARGUMENT_BYTES: Final = 4 << 20
"""The copies that are not counted for a root's main thread, so that it can print when its memory is full."""
_FREE_THREAD_ARGUMENT_BYTES: Final = 64 << 10
_BYTES_PER_ITEM: Final = {"string": 3, "list": 48}
"""The size of all copies of one item of an argument."""

Handler = Callable[..., object]


def _is_roots_main_thread(caller: Caller) -> bool:
    threads = caller.threads
    return not caller.program.is_subprocess and (threads is None or threads.current is threads.main)


class ComponentFunction:
    """The implementation of a host function that components import.

    Args:
        attempt: Performs the call, given the fiber and the arguments.
        again: The function that retries a blocked call; by default `attempt`.
        inline: Whether the first attempt is made inside the callback (invariant 3 in the module docstring).
        cut: A function that computes the result from the arguments. It is used when the call would block
            after the process has been interrupted.
        impersonal: Whether the function gives all processes of a Python program the same result, and leaves
            no state in the host (invariant 2 of `python/program.py`).
    """

    __slots__ = ("_again", "_attempt", "_callbacks", "_cut", "_impersonal", "_inline")

    def __init__(
        self,
        attempt: Handler,
        *,
        again: Handler | None = None,
        inline: bool = False,
        cut: Handler | None = None,
        impersonal: bool = False,
    ) -> None:
        self._attempt = attempt
        self._cut = cut
        self._impersonal = impersonal
        self._again = again or attempt
        self._inline = inline
        self._callbacks: dict[bool, ComponentCallback] = {}

    def callback(self, signature: Signature, *, numbered: bool) -> ComponentCallback:
        """Return the native function. With `numbered`, the component passes its handles as plain numbers."""
        if numbered not in self._callbacks:
            self._callbacks[numbered] = self._make_callback(signature, numbered=numbered)
        return self._callbacks[numbered]

    def _make_callback(self, signature: Signature, *, numbered: bool) -> ComponentCallback:
        first, again, cut, inline = self._attempt, self._again, self._cut, self._inline
        current, ident, personal = CURRENT_FIBERS, get_ident, not self._impersonal
        sized = [
            (at, _BYTES_PER_ITEM[each.kind])
            for at, each in enumerate(signature.parameters)
            if each.kind in _BYTES_PER_ITEM
        ]

        def on_call(store: Store, values: list[object] | TooLongError) -> None:
            caller = current[ident()]
            if caller.gathered is not None:
                caller.gathered.stop()
            if store.charge is not None:  # the engine has freed that result: an allocator cannot call us
                caller.handles.memory.hold(IMPORT_RESULT, 0)
            if personal:
                caller.has_own_data = True
            caller.arguments, caller.attempt = (store, values), begin
            # A refusal is immediate, or wasmtime would keep the huge argument while the process is queued.
            if (
                (inline or type(values) is not list)
                and caller.ending is None
                and begin(caller, store, values) is not None
            ):
                caller.complete_call(_CALL_COMPLETED)

        def begin(caller: Caller, store: Store, values: list[object] | TooLongError) -> int | None:
            # Without this, the call could deliver a result that was computed from corrupt data.
            if caller.refused_memory:
                caller.end_if_memory_is_corrupt()
            caller.handles.close_dropped_resources()
            if isinstance(values, list):
                return finish(caller, store, values, first(caller, *values))
            if signature.if_too_long is None:
                raise values
            return finish(caller, store, [], signature.if_too_long)

        def retry(caller: Caller, store: Store, values: list[object]) -> int | None:
            return finish(caller, store, values, again(caller, *values))

        def retry_charged(caller: Caller, store: Store, values: list[object]) -> int | None:
            status = retry(caller, store, values)
            # Another thread keeps its charge: wasmtime's copy lasts until it runs, which may be never.
            if status is not None and _is_roots_main_thread(caller):
                caller.handles.memory.hold(store, 0)
            return status

        def finish(caller: Caller, store: Store, values: list[object], value: object) -> int | None:
            if value is BLOCKED:
                if cut is None or not caller.interrupt_if_requested():
                    caller.attempt, size = retry, 0
                    for at, item_bytes in sized:
                        size += item_bytes * len(values[at])  # type: ignore[arg-type]  # a string or a list
                    if size > _FREE_THREAD_ARGUMENT_BYTES:
                        free = _FREE_ARGUMENT_BYTES if _is_roots_main_thread(caller) else 0
                        caller.handles.memory.require(store, size - free, "unwritten output")
                        caller.attempt = retry_charged
                    return None
                value = cut(*values)
            callback.set_result(store, value)
            return _CALL_COMPLETED

        callback = ComponentCallback(signature, on_call, raise_off_the_stack, numbered=numbered)
        return callback


class NoArgumentFunction:
    """A faster kind of host function, which takes no arguments. `number` computes its result."""

    __slots__ = ("_callback", "_number")

    def __init__(self, number: Callable[[Caller], int]) -> None:
        self._number = number
        self._callback: InstantCallback | None = None

    def callback(self, signature: Signature, *, numbered: bool) -> InstantCallback:  # noqa: ARG002 - no handles
        """Return the native function."""
        if self._callback is None:
            assert signature.result is not None
            number, current, ident = self._number, CURRENT_FIBERS, get_ident
            self._callback = InstantCallback(signature.result, lambda: number(current[ident()]))
        return self._callback


class MemoryFunction:
    """A faster kind of host function for interpreters, whose request and result are in the guest's memory.

    Args:
        perform: Receives the fiber, its memory and the request's address. Returns False to decline the call,
            which then must have had no effect. The request's first word becomes `DECLINED`.
    """

    DECLINED: Final = 0xFFFF_FFFF
    __slots__ = ("_callback", "_perform")

    def __init__(self, perform: Callable[[Caller, Region, int], bool]) -> None:
        self._perform = perform
        self._callback: AddressCallback | None = None

    def callback(self, _signature: Signature, *, numbered: bool) -> AddressCallback:
        """Return the native function."""
        assert numbered
        if self._callback is None:
            self._callback = AddressCallback(self._on_call)
        return self._callback

    def _on_call(self, address: int) -> None:
        caller = CURRENT_FIBERS[get_ident()]
        if caller.gathered is not None:
            caller.gathered.stop()
        caller.has_own_data = True
        try:
            memory = guest_memory(caller)
            if caller.refused_memory:
                caller.end_if_memory_is_corrupt()
            # Without the first condition, a call could take effect after a kill.
            if caller.ending is not None or not self._perform(caller, memory, address):
                memory.write_u32(address, self.DECLINED)
        except MemoryFaultError:
            caller.over = trap("the program passed an address outside its memory").reason
            raise
        except EndOfProcess as end:
            caller.over = end.reason  # it takes the place of the trap with which the call fails
            raise


HostFunction = ComponentFunction | NoArgumentFunction | MemoryFunction


def guest_memory(caller: Caller) -> Region:
    """Return an interpreter's memory. Raises `EndOfProcess` for any other program."""
    if caller.image_memory is None:
        raise trap("only an interpreter can pass addresses to its host")
    return caller.image_memory.mapping.loan
