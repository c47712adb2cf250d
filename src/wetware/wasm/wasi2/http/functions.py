"""The handlers of the functions in `signatures.py`. A method or a getter has the name of its attribute."""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Final

from wetware.wasm.runtime.typed_hostcall import ComponentFunction
from wetware.wasm.wasi2.http.bodies import HttpError, IncomingBody, OutgoingBody
from wetware.wasm.wasi2.http.fields import Fields, fields_from_list
from wetware.wasm.wasi2.http.incoming import ServedRequest
from wetware.wasm.wasi2.http.messages import IncomingMessage, OutgoingMessage, RequestOptions
from wetware.wasm.wasi2.http.outgoing import Exchange, send_request
from wetware.wasm.wasi2.http.signatures import HTTP_METHODS

if TYPE_CHECKING:
    from wetware.wasm.runtime.typed_hostcall import Handler

_CLASSES: Final[dict[str, type]] = {
    "fields": Fields,
    **dict.fromkeys(("incoming-request", "incoming-response"), IncomingMessage),
    **dict.fromkeys(("outgoing-request", "outgoing-response"), OutgoingMessage),
    **dict.fromkeys(("incoming-body", "future-trailers"), IncomingBody),
    "request-options": RequestOptions,
    "outgoing-body": OutgoingBody,
    "future-incoming-response": Exchange,
}


def _handler(resource: str, name: str) -> Handler:
    attribute = "open_stream" if name == "write" else name.replace("-", "_")
    if callable(method := getattr(_CLASSES[resource], attribute)):
        return lambda caller, target, *arguments: method(target, caller, *arguments)
    get = attrgetter(attribute)
    return lambda _caller, target: get(target)


_METHOD_HANDLERS: Final[dict[str, Handler]] = {
    f"[method]{resource}.{name}": _handler(resource, name)
    for resource, methods in HTTP_METHODS.items()
    for name in methods
}
_OTHER_HANDLERS: Final[dict[str, Handler]] = {
    "http-error-code": lambda _caller, error: error.code if isinstance(error, HttpError) else None,
    "[constructor]fields": Fields,
    "[constructor]outgoing-request": lambda caller, fields: OutgoingMessage(caller, fields, "request"),
    "[constructor]outgoing-response": lambda caller, fields: OutgoingMessage(caller, fields, "response"),
    "[constructor]request-options": RequestOptions,
    "[static]fields.from-list": fields_from_list,
    "[static]response-outparam.set": lambda caller, served, outcome: ServedRequest.respond(
        served, caller, outcome
    ),
    "[static]incoming-body.finish": lambda _caller, body: body,
    "[static]outgoing-body.finish": _handler("outgoing-body", "finish"),
}
_HANDLERS: Final = _METHOD_HANDLERS | _OTHER_HANDLERS

TYPES_FUNCTIONS: Final = {name: ComponentFunction(each, inline=True) for name, each in _HANDLERS.items()}
CLIENT_FUNCTIONS: Final = {"handle": ComponentFunction(send_request)}
