"""The clients through which Python code calls a component's exported functions, or a Python object."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base import plain_data
from wetware.base.plain_steps import decoding
from wetware.base.steps import in_steps
from wetware.base.typed_values.calls import IN_TYPED_SNIPPET, encode_typed_call, explained
from wetware.base.typed_values.envelope import opened
from wetware.capnp.client import Client, hook_of, resolved
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import RemoteError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.proxy_method import method_of
from wetware.spawn.received_values import receiving

if TYPE_CHECKING:
    from collections.abc import Awaitable, Collection
    from typing import Protocol

    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields

    class Function(Protocol):
        def __call__(self, *args: object, **named: object) -> Awaitable[object]: ...


__all__ = ["PLAIN_CALLS", "Exports", "LocalExports", "PlainClient", "TypedClient"]

_ERRORS: Final = {
    kind.__name__: kind
    for kind in (AttributeError, IndexError, KeyError, LookupError, PermissionError, TypeError, ValueError)
}


class PlainClient(Client):
    """A capability of unknown interface. Calls treat it as a Python function or object."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Function:
        if name.startswith("_"):
            raise AttributeError(f"a capability has no attribute {name!r}")
        return method_of(_call, self, name)

    async def __call__(self, /, *args: object, **named: object) -> object:
        return await _call(self, "", *args, **named)


class TypedClient(PlainClient):
    """A `PlainClient` whose values keep their types: `await process.capability(TypedClient)`."""

    __slots__ = ()


class Exports(HostObject, PlainClient):
    """A capability whose methods are the functions that a component exports: `await cart.add(40, 2)`.

    `process.capability()` returns it. It can be granted, leashed and stored like any other capability.
    Arguments and results are plain data (`docs/reference/components.md`).

    A call raises:
        AttributeError: There is no such function.
        TypeError: The arguments do not match the function's type, or are too large.
        ValueError: The function has returned an error.
        PermissionError: A leash has refused the call.
        RemoteError: The process has ended, or its result is too large.
    """

    __slots__ = ()

    @property
    def call(self) -> Function:  # type: ignore[override]  # the schema's method would hide this export
        """The exported function `call`."""
        return partial(_call, self, "call")


class LocalExports(HostObject_Server):
    """The server behind `Exports`. A client on its node needs no messages, which take much of the time."""

    __slots__ = ()

    def method_names(self) -> Collection[str]:
        """Return the names of the functions."""
        raise NotImplementedError

    async def call_here(self, method: str, arguments: bytes) -> HostObject_CallResults_Fields:
        """Like `call`, for a caller that holds this server itself, and not a leash or another proxy."""
        raise NotImplementedError


async def _call(target: Client, method: str, /, *args: object, **named: object) -> object:
    is_typed = IN_TYPED_SNIPPET[0] or type(target) is TypedClient
    arguments = encode_typed_call(args, named) if is_typed else plain_data.encode_converted([args, named])
    end = resolved(hook_of(target))  # `local` would also see through the membranes that only revoke
    if type(end) is LocalCap and isinstance(end.server, LocalExports):
        fields = await end.server.call_here(method, arguments)
    else:
        try:
            reply = await HostObject(hook_of(target)).call(method=method, arguments=arguments)
        except UnimplementedError as error:
            raise UnimplementedError(
                f"{error}; if the capability has a schema, pass its class to `get` or `capability`"
            ) from None
        fields = {"result": reply.result, "raised": reply.raised, "message": reply.message}
    if raised := fields.get("raised"):
        raise _ERRORS.get(raised, RemoteError)(explained(fields.get("message", "")))
    try:
        result = await in_steps(decoding(bytes(fields["result"])), len(fields["result"]))
        return await in_steps(receiving(opened(result)), len(fields["result"])) if is_typed else result
    except ValueError as error:  # it must not pass for the function's own error
        raise RemoteError(f"the result of {method} is invalid: {error!s:.200}") from None


PLAIN_CALLS: Final = (PlainClient.__call__, _call)
"""The functions whose coroutines a `PlainClient` returns."""
