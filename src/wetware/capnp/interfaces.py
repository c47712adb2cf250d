"""The methods of generated interfaces: client calls, and the dispatch of calls to server methods.

A client's class body declares each method with its number. The parameter and result types are read from the
annotations on first use (see `members`).
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any, Self

from wetware.capnp import templates
from wetware.capnp.hooks import NO_PIPELINING
from wetware.capnp.members import Member, resolve_name
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.runtime import MethodInfo, outcome
from wetware.capnp.templates import instantiate
from wetware.capnp.values import StructReader
from wetware.capnp.wire.notation import to_camel_case

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.capnp.hooks import Handler

__all__ = ["Method", "client_methods", "optional", "own_methods", "server_methods"]


class Method(Member):
    """A decorator that turns a function declaration in a client class into an RPC method.

    Args:
        number: its number in the interface.
        spelled: the method's name in the schema, if that name cannot be derived from the Python name.
    """

    declared: Any

    def __init__(self, number: int, spelled: str = "") -> None:
        self.number = number
        self.spelled = spelled

    def __call__(self, declared: Any) -> Self:
        """Record the declaring function, for its name, docstring and annotations."""
        self.declared = declared
        return self

    def params(self) -> Any:
        """Return the struct class of the parameters."""
        text: str = self.declared.__annotations__.get("params", "_rt.Empty_Fields]")
        return resolve_name(self.owner, text.removeprefix("_rt.Unpack[").removesuffix("_Fields]"))

    def promise(self) -> Any:
        """Return the class of the pending results, or None for a streaming method."""
        text: str = self.declared.__annotations__["return"]
        return None if text.startswith("_rt.Awaitable") else resolve_name(self.owner, text)

    def make(self) -> Any:
        """Create the client function that sends a call of this method."""
        builder, promise = self.params().Builder, self.promise()
        values = {"id": self.owner._id, "number": self.number, "params": builder, "promise": promise}
        if promise is None:
            made = instantiate(templates.stream, **values)
        else:
            made = instantiate(
                templates.call, hints=0 if len(promise.__bases__) > 1 else NO_PIPELINING, **values
            )
        made.__doc__, made.__name__ = self.declared.__doc__, self.name
        made.__qualname__, made.__module__ = self.declared.__qualname__, self.declared.__module__
        made.__wrapped__ = builder._fill  # so that `help` shows the parameters
        return made

    def info(self) -> MethodInfo:
        """Return the method's description, for use in traces, errors and membranes (proxies)."""
        promise = self.promise()
        results = StructReader if promise is None else promise._results
        name = self.owner._interface_name
        spelled = self.spelled or to_camel_case(self.name)
        return MethodInfo(self.owner._id, self.number, name, spelled, promise is None, self.params(), results)


def own_methods(client: Any) -> list[Method]:
    """Return the methods that a client class declares itself."""
    return [one for name, one in client._declared.items() if isinstance(one, Method) and one.name == name]


def client_methods(client: Any) -> Mapping[tuple[int, int], MethodInfo]:
    """Return the methods of a generated client class, including inherited ones."""
    table = {key: info for base in client.__bases__ for key, info in base.METHODS.items()}
    table.update({(client._id, one.number): one.info() for one in own_methods(client)})
    return table


def server_methods(server: Any) -> Mapping[tuple[int, int], tuple[str, Handler]]:
    """Return the names and handlers of a generated server class's methods, including inherited ones."""
    table = {
        key: handler for base in server.__bases__ for key, handler in getattr(base, "METHODS", {}).items()
    }
    for one in own_methods(server._client):
        info = one.info()
        handle = handler(one.name, info, getattr(server, one.name))
        table[info.interface_id, info.method_id] = (f"{info.interface_name}.{info.name}", handle)
    return table


def handler(name: str, info: MethodInfo, declared: Any) -> Handler:
    """Create the handler that passes a call's message to the server method `name`."""
    params = info.params
    code = getattr(declared, "__wrapped__", declared).__code__
    names = [one for one in code.co_varnames[1 : 1 + code.co_kwonlyargcount] if one != "context"]
    results: Any = None if info.streaming else info.results.Builder  # type: ignore[attr-defined]
    is_union = hasattr(params, "which")  # a union is passed as one argument

    async def handle(server: Any, message: Any, context: Any) -> Any:
        given = message.root(params)
        fields = {"params": given} if is_union else {one: getattr(given, one) for one in names}
        method = getattr(server, name)
        try:
            answering = method(**fields, context=context)
        except TypeError:
            known = _without_added_fields(method, fields)
            if len(known) == len(fields):
                raise
            answering = method(**known, context=context)
        del message, given, fields  # so that a method which waits can free a large message
        answer = await answering
        return None if results is None else outcome(results, answer)

    return handle


def optional(declared: Callable[..., object]) -> Callable[..., object]:
    """Replace an abstract server method with one whose callers get `UnimplementedError`."""

    @wraps(declared, updated=())
    async def unimplemented(_server: object, /, **_fields: object) -> None:
        raise UnimplementedError(f"this object does not implement {declared.__qualname__}")

    return unimplemented


def _without_added_fields(method: Callable[..., object], fields: dict[str, object]) -> dict[str, object]:
    """Omit the last fields if a method does not take them, so that a schema can gain parameters."""
    import inspect

    accepted, known = inspect.signature(method).parameters, dict(fields)
    if all(each.kind is not each.VAR_KEYWORD for each in accepted.values()):
        while known and next(reversed(known)) not in accepted:
            known.popitem()
    return known
