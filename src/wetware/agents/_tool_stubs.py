"""The blocking functions through which a snippet calls its tools. This file runs in the guest.

`tools.py` sends it as source, because a saved session keeps the interpreter that it started with. For that
reason it looks up the interpreter's modules only when it needs them.
"""

from __future__ import annotations

import asyncio
import opcode
import sys
import threading
from concurrent.futures import Future
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from collections.abc import Callable, Generator
    from types import FrameType, ModuleType

    from wetware.guest.host_objects import GrantedObject


def create_stub(
    name: str, description: str, inputs: list[str], send: GrantedObject, values: ModuleType
) -> Callable[..., object]:
    """Return the function for a tool. `send` is the granted capability, and `values` is `plain_values`.

    A tool of smolagents also takes its `inputs` as one dictionary.
    """

    async def call_async(arguments: list[object]) -> object:
        try:
            return _received(await send(*arguments), values)
        except Exception as error:  # noqa: BLE001 - as below
            raise error.with_traceback(None) from None

    def call(*args: object, **named: object) -> object:
        try:
            if (
                inputs
                and len(args) == 1
                and not named
                and type(args[0]) is dict
                and args[0].keys() <= {*inputs}
            ):
                named, args = args[0], ()
            arguments = [name, *_sent(args, named, values)]
            # Otherwise `await tool()` would fail after the tool has run, and a model would repeat its effect.
            if _awaits_result(sys._getframe().f_back):  # noqa: SLF001 - it is documented
                return call_async(arguments)
            return _received(_call_blocking(send, arguments), values)
        except Exception as error:  # noqa: BLE001 - the frames in between would only distract a model
            raise error.with_traceback(None) from None

    call.__name__ = call.__qualname__ = name
    for function in (call, call_async):
        function.__code__ = function.__code__.replace(co_name=name)  # for tracebacks
    call.__module__, call.__doc__ = "__main__", description  # process pools pickle a function by its name
    return call


def define_variables(variables: dict[str, object], prefix: str, values: ModuleType) -> None:
    """Replace each variable with this prefix, which has plain data and its shape, by its value."""
    for name in [name for name in variables if name.startswith(prefix)]:
        plain, shape = cast("list[object]", variables.pop(name))
        plain = values.unpack_images(plain)
        variables[name.removeprefix(prefix)] = _built(plain, shape) if _keeps_types() else plain


def _keeps_types() -> bool:
    """Return False in an interpreter before 0.6, whose code expects plain data."""
    return hasattr(sys.modules.get("wetware.base.typed_values.packing"), "with_packed_images")


def _sent(args: tuple[object, ...], named: dict[str, object], values: ModuleType) -> list[object]:
    if not _keeps_types():
        return cast("list[object]", values.to_sendable([args, named], values.pack_image))
    from wetware.base.typed_values.calls import typed_call_data
    from wetware.base.typed_values.packing import with_packed_images

    return cast("list[object]", with_packed_images(lambda: typed_call_data(args, named)))


def _received(result: object, values: ModuleType) -> object:
    if not _keeps_types():
        return values.unpack_images(result)
    from wetware.base.typed_values.envelope import opened

    packed = opened(result)
    return _built(values.unpack_images(packed.plain), packed.shape)


def _built(plain: object, shape: object) -> object:
    from wetware.base.typed_values.envelope import Packed
    from wetware.spawn.calls.received_values import received

    return received(Packed(plain, shape))


def _awaits_result(caller: FrameType | None) -> bool:
    """Return whether the caller's next instruction is `await`. A result such as None cannot be awaitable."""
    if caller is None:
        return False
    following = filter(None, memoryview(caller.f_code.co_code)[caller.f_lasti + 2 :: 2])  # 0 is a cache slot
    return next(following, None) == opcode.opmap["GET_AWAITABLE"]


def _call_blocking(send: GrantedObject, arguments: list[object]) -> object:
    loop: asyncio.AbstractEventLoop | None = asyncio._get_running_loop()  # noqa: SLF001 - as asyncio.run does
    if loop is None or not loop.is_running():
        return asyncio.run(send(*arguments))
    calls = sys.modules.get("wetware.guest.blocking_calls")  # an interpreter before 0.6 lacks it
    if calls is not None and threading.current_thread() is threading.main_thread():
        return _result_of(calls.calling(send._name, arguments))  # noqa: SLF001 - of the guest
    # Another thread can use the RPC connection while this one blocks the loop (`guest/relay.py`).
    outcome: Future[object] = Future()

    def call() -> None:
        try:
            outcome.set_result(asyncio.run(send(*arguments)))
        except BaseException as error:  # noqa: BLE001 - it is for the caller
            outcome.set_exception(error)

    thread = threading.Thread(target=call, name=f"call of {arguments[0]}", daemon=True)
    thread.start()
    thread.join()
    return outcome.result()


def _result_of(steps: Generator[int, None, object]) -> object:
    """Run the steps of a call here, where an interrupt can be raised."""
    try:
        while True:
            next(steps)
    except StopIteration as stop:
        return stop.value
    finally:
        steps.close()  # after an interrupt, this cancels the call in the host
