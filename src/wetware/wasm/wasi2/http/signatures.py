"""The part of the table of host functions (`wasi2/signatures.py`) that declares `wasi:http`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common import value_types as types
from wetware.wasm.common.value_types import (
    Signature,
    borrow,
    list_of,
    option,
    own,
    record,
    result,
    string,
    variant,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.common.value_types import ValueType

HANDLER_INTERFACE: Final = "wasi:http/incoming-handler"
CLIENT_INTERFACE: Final = "wasi:http/outgoing-handler"
TYPES_INTERFACE: Final = "wasi:http/types"

MAX_FIELDS: Final = 256
MAX_FIELD_BYTES: Final = (64 << 10) - 1
"""The maximum size of a message's header lines. A response's record has 16 bits for it."""
MAX_TARGET_BYTES: Final = 16 << 10
METHODS: Final = ("get", "head", "post", "put", "delete", "connect", "options", "trace", "patch")


def _plain(cases: str) -> dict[str, None]:
    return dict.fromkeys(cases.split())


_TEXT, _WORD = string(MAX_FIELD_BYTES), string(300)
_MESSAGE, _U32 = option(string(1000, shortens=True)), option(types.U32)
_FIELD_SIZE: Final = record(field_name=_MESSAGE, field_size=_U32)
ERROR_CODE: Final = variant(
    DNS_timeout=None,
    DNS_error=record(rcode=_MESSAGE, info_code=option(types.U16)),
    **_plain(
        "destination-not-found destination-unavailable destination-IP-prohibited destination-IP-unroutable "
        "connection-refused connection-terminated connection-timeout connection-read-timeout "
        "connection-write-timeout connection-limit-reached TLS-protocol-error TLS-certificate-error"
    ),
    TLS_alert_received=record(alert_id=option(types.U8), alert_message=_MESSAGE),
    **_plain("HTTP-request-denied HTTP-request-length-required"),
    HTTP_request_body_size=option(types.U64),
    **_plain("HTTP-request-method-invalid HTTP-request-URI-invalid HTTP-request-URI-too-long"),
    HTTP_request_header_section_size=_U32,
    HTTP_request_header_size=option(_FIELD_SIZE),
    HTTP_request_trailer_section_size=_U32,
    HTTP_request_trailer_size=_FIELD_SIZE,
    HTTP_response_incomplete=None,
    HTTP_response_header_section_size=_U32,
    HTTP_response_header_size=_FIELD_SIZE,
    HTTP_response_body_size=option(types.U64),
    HTTP_response_trailer_section_size=_U32,
    HTTP_response_trailer_size=_FIELD_SIZE,
    HTTP_response_transfer_coding=_MESSAGE,
    HTTP_response_content_coding=_MESSAGE,
    **_plain(
        "HTTP-response-timeout HTTP-upgrade-failed HTTP-protocol-error loop-detected configuration-error"
    ),
    internal_error=_MESSAGE,
)

_FIELDS, _VALUE = own("fields"), list_of(types.U8, MAX_FIELD_BYTES)
_ENTRIES: Final = list_of(types.tuple_of(_TEXT, _VALUE), MAX_FIELDS)
_FIELD_ERROR: Final = variant(invalid_syntax=None, forbidden=None, immutable=None)
_REQUEST_LINE: Final = {
    "method": variant(**dict.fromkeys(METHODS), other=_WORD),
    "path-with-query": option(string(MAX_TARGET_BYTES)),
    "scheme": option(variant(HTTP=None, HTTPS=None, other=_WORD)),
    "authority": option(_WORD),
}
TIMEOUTS: Final = ("connect-timeout", "first-byte-timeout", "between-bytes-timeout")


def _getters(results: Mapping[str, ValueType]) -> dict[str, Signature]:
    return {name: Signature(result=kind) for name, kind in results.items()}


def _properties(kinds: Mapping[str, ValueType]) -> dict[str, Signature]:
    setters = {
        f"set-{name}": Signature((each,), result(None, None), (False, None)) for name, each in kinds.items()
    }
    return _getters(kinds) | setters


def _future(value: ValueType) -> dict[str, Signature]:
    return _getters({"subscribe": own("pollable"), "get": option(result(result(value, ERROR_CODE), None))})


_INCOMING: Final = _getters({"headers": _FIELDS, "consume": result(own("incoming-body"), None)})
_OUTGOING: Final = _getters({"headers": _FIELDS, "body": result(own("outgoing-body"), None)})

HTTP_METHODS: Final[Mapping[str, Mapping[str, Signature]]] = {
    "fields": {
        "get": Signature((_TEXT,), list_of(_VALUE)),
        "has": Signature((_TEXT,), types.BOOL),
        "set": Signature((_TEXT, list_of(_VALUE, MAX_FIELDS)), result(None, _FIELD_ERROR)),
        "delete": Signature((_TEXT,), result(None, _FIELD_ERROR)),
        "append": Signature((_TEXT, _VALUE), result(None, _FIELD_ERROR)),
        **_getters({"entries": _ENTRIES, "clone": _FIELDS}),
    },
    "incoming-request": _getters(_REQUEST_LINE) | _INCOMING,
    "outgoing-request": _properties(_REQUEST_LINE) | _OUTGOING,
    "request-options": _properties(dict.fromkeys(TIMEOUTS, option(types.U64))),
    "response-outparam": {},
    "incoming-response": _getters({"status": types.U16}) | _INCOMING,
    "outgoing-response": _properties({"status-code": types.U16}) | _OUTGOING,
    "incoming-body": _getters({"stream": result(own("input-stream"), None)}),
    "outgoing-body": _getters({"write": result(own("output-stream"), None)}),
    "future-trailers": _future(option(_FIELDS)),
    "future-incoming-response": _future(own("incoming-response")),
}
"""The methods of each resource, without their first parameter."""

HTTP_FUNCTIONS: Final = {
    "http-error-code": Signature((borrow("error"),), option(ERROR_CODE)),
    "[constructor]fields": Signature((), _FIELDS),
    "[constructor]outgoing-request": Signature((_FIELDS,), own("outgoing-request")),
    "[constructor]outgoing-response": Signature((_FIELDS,), own("outgoing-response")),
    "[constructor]request-options": Signature((), own("request-options")),
    "[static]fields.from-list": Signature((_ENTRIES,), result(_FIELDS, _FIELD_ERROR)),
    "[static]response-outparam.set": Signature(
        (own("response-outparam"), result(own("outgoing-response"), ERROR_CODE))
    ),
    "[static]incoming-body.finish": Signature((own("incoming-body"),), own("future-trailers")),
    "[static]outgoing-body.finish": Signature(
        (own("outgoing-body"), option(_FIELDS)), result(None, ERROR_CODE)
    ),
}
SEND_REQUEST: Final = Signature(
    (own("outgoing-request"), option(own("request-options"))),
    result(own("future-incoming-response"), ERROR_CODE),
)
HANDLE_REQUEST: Final = Signature((own("incoming-request"), own("response-outparam")))
"""The function `handle` that a component exports in `HANDLER_INTERFACE`."""
