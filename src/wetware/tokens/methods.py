"""Both ends of a call with plain data between a gateway and a node.

Unlike `exported`, which serves guests, this passes on wetware's errors, and queues no calls. A
`LocalError` is part of the result, because gateways choose the HTTP status from that.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.errors import LocalError
from wetware.schema.host_object_capnp import HostObject_Server
from wetware.spawn.calls.typed import converting_arguments
from wetware.tokens.errors import NotFoundError, NotPermittedError

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.schema.host_object_capnp import HostObject, HostObject_CallResults_Fields
    from wetware.spawn.calls.typed import Arguments

__all__ = ["MethodServer", "Methods", "call_method"]

Method: TypeAlias = Callable[..., Awaitable[object]]  # type: ignore[explicit-any]  # checked at each call
Methods: TypeAlias = Mapping[str, Method]

_ERRORS: Final[Mapping[str, type[LocalError]]] = {
    kind.__name__: kind for kind in (NotFoundError, NotPermittedError, LocalError)
}


class MethodServer(HostObject_Server):
    """Serves the methods that `methods` returns, and checks arguments against their type hints."""

    def __init__(self, methods: Callable[[], Methods]) -> None:
        self._methods = methods

    async def call(
        self,
        *,
        method: str,
        arguments: memoryview,
        number: str,
        handles: object,
        secret: int = 0,
        shapes: object = b"",
        parts: object = b"",
        accepts_parts: bool = False,
        context: object,
    ) -> HostObject_CallResults_Fields:
        try:
            if (function := self._methods().get(method)) is None:
                raise NotPermittedError(f"this session has no method {method!r:.60}")
            try:
                positional, named = await in_steps_for(context, _reading(function, arguments), len(arguments))
            except (TypeError, ValueError) as error:
                raise LocalError(f"invalid arguments for {method}: {error}") from None
            return {"result": plain_data.encode(await function(*positional, **named), large_numbers=True)}
        except LocalError as error:
            raised = next(name for name, kind in _ERRORS.items() if isinstance(error, kind))
            return {"raised": raised, "message": str(error).encode(errors="backslashreplace").decode()}


def _reading(function: Method, arguments: memoryview) -> Steps[Arguments]:
    return (yield from converting_arguments(function, (yield from decoding(arguments))))


async def call_method(target: HostObject, method: str, /, **arguments: object) -> object:
    """Call a method of a `MethodServer`."""
    answer = await target.call(method=method, arguments=plain_data.encode([[], arguments]))
    if answer.raised:
        raise _ERRORS.get(answer.raised, LocalError)(answer.message)
    return plain_data.decode(bytes(answer.result))
