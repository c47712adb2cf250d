"""The resources for requests, responses and the options of a request."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.wasi2.http.bodies import IncomingBody, OutgoingBody
from wetware.wasm.wasi2.http.fields import FAILED, OK, TOKEN_PATTERN, Fields, Result, checked_size
from wetware.wasm.wasi2.http.signatures import METHODS

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.network import ConnectionAttempt

Case = tuple[str, str | None]
"""A method or a scheme: a standard one, or "other" with its text."""

_AUTHORITY_PATTERN: Final = re.compile(r"[\w.~%:\[\]-]+", re.ASCII)
_TARGET_PATTERN: Final = re.compile(r"(?:[/?][^\x00-\x20\x7f]*)?")
_SCHEME_PATTERN: Final = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*")
_METHOD_CASES: Final = {name.upper(): (name, None) for name in METHODS}


class _Head:
    """The headers of a message, which no longer change."""

    __slots__ = ("fields",)

    fields: Fields

    def headers(self, caller: Caller) -> Fields:
        return Fields(caller, self.fields.items, is_mutable=False)


class IncomingMessage(_Head):
    """An `incoming-response`, which has a `status`, or an `incoming-request`, which has the rest."""

    __slots__ = ("_body", "authority", "method", "path_with_query", "scheme", "status")

    status: int
    method: Case
    scheme: Case
    path_with_query: str
    authority: str | None

    def __init__(self, fields: Fields, body: IncomingBody) -> None:
        self.fields = fields
        self._body: IncomingBody | None = body

    def consume(self, _caller: Caller) -> Result:
        body, self._body = self._body, None
        return FAILED if body is None else (True, body)

    def drop(self) -> None:
        self.fields.drop()
        if self._body is not None:
            self._body.drop()


class OutgoingMessage(_Head):
    """An `outgoing-request` or an `outgoing-response`. `side` is "request" or "response"."""

    __slots__ = (
        *("_is_body_taken", "_memory", "authority", "content", "method", "path_with_query", "scheme"),
        *("pending", "status_code"),
    )

    def __init__(self, caller: Caller, fields: Fields, side: str) -> None:
        checked_size(fields.items)  # received headers can be slightly larger
        self._memory = caller.handles.memory
        self.fields, self.content = fields, OutgoingBody(caller, side, fields.declared_length())
        self._is_body_taken = False
        self.status_code = 200
        self.method: Case = ("get", None)
        self.scheme: Case | None = None
        self.path_with_query: str | None = None
        self.authority: str | None = None
        self.pending: tuple[ConnectionAttempt, int] | None = (
            None  # the link that it waits for, and its handle
        )

    def take_for_sending(self) -> OutgoingBody:
        """Release the head, which the caller has encoded, and return the body."""
        self.fields.drop()
        self._memory.hold(self, 0)
        if not self._is_body_taken:
            self.content.finish_empty()
        return self.content

    def drop(self) -> None:
        self.take_for_sending().abort()

    def body(self, _caller: Caller) -> Result:
        was_taken, self._is_body_taken = self._is_body_taken, True
        return FAILED if was_taken else (True, self.content)

    def set_status_code(self, _caller: Caller, status: int) -> Result:
        if not 100 <= status <= 999:
            return FAILED
        self.status_code = status
        return OK

    def set_method(self, _caller: Caller, method: Case) -> Result:
        if method[1] is not None and not TOKEN_PATTERN.fullmatch(method[1]):
            return FAILED
        self.method = method
        return OK

    def set_scheme(self, _caller: Caller, scheme: Case | None) -> Result:
        if scheme is not None and scheme[1] is not None and not _SCHEME_PATTERN.fullmatch(scheme[1]):
            return FAILED
        self.scheme = scheme
        return OK

    def set_authority(self, _caller: Caller, authority: str | None) -> Result:
        if authority is not None and not _AUTHORITY_PATTERN.fullmatch(authority):
            return FAILED
        self.authority = authority
        return OK

    def set_path_with_query(self, _caller: Caller, target: str | None) -> Result:
        if target is not None and not _TARGET_PATTERN.fullmatch(target):
            return FAILED
        self._memory.require(self, 4 * len(target or ""), "HTTP headers")  # the widest form of a `str`
        self.path_with_query = target
        return OK


class RequestOptions:
    """The timeouts of a request, in nanoseconds."""

    __slots__ = ("between_bytes_timeout", "connect_timeout", "first_byte_timeout")

    def __init__(self, _caller: Caller) -> None:
        self.connect_timeout: int | None = None
        self.first_byte_timeout: int | None = None
        self.between_bytes_timeout: int | None = None

    def set_connect_timeout(self, _caller: Caller, duration: int | None) -> Result:
        self.connect_timeout = duration
        return OK

    def set_first_byte_timeout(self, _caller: Caller, duration: int | None) -> Result:
        self.first_byte_timeout = duration
        return OK

    def set_between_bytes_timeout(self, _caller: Caller, duration: int | None) -> Result:
        self.between_bytes_timeout = duration
        return OK


def method_case(method: str) -> Case:
    """Convert a method from the form in which it is sent."""
    return _METHOD_CASES.get(method) or ("other", method)
