"""Turns errors into HTTP responses."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final

from starlette.responses import Response

from wetware.errors import BrokenError, ClosedError, InternalError, LimitError, LocalError, WetwareError
from wetware.kept.placement import CANNOT_WAKE, NO_MATCHING_NODE
from wetware.kept.records import StateLostError
from wetware.tokens.errors import InvalidTokenError

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["HttpError", "error_response", "status_of"]

_STATUSES: Final = (
    (InvalidTokenError, 401),
    (PermissionError, 403),
    (LookupError, 404),
    (FileNotFoundError, 404),
    (LimitError, 429),
    (StateLostError, 410),  # clients and proxies would repeat a 503 in silence
    (BrokenError, 503),
    (ClosedError, 503),
)
_STATUS_BY_CODE: Final = {
    "token-revoked": 401,
    "no-template": 404,
    CANNOT_WAKE: 409,
    NO_MATCHING_NODE: 503,
    "output-dropped": 410,
    InternalError.error_code: 500,
}
_HEADERS: Final = {401: {"www-authenticate": "Bearer"}, 429: {"retry-after": "1"}, 503: {"retry-after": "1"}}


class HttpError(LocalError):
    """A request is refused with this status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


def status_of(error: WetwareError) -> int:
    """Return the HTTP status for an error."""
    if isinstance(error, HttpError):
        return error.status
    if error.error_code in _STATUS_BY_CODE:
        return _STATUS_BY_CODE[error.error_code]
    return next((status for kind, status in _STATUSES if isinstance(error, kind)), 400)


def error_response(error: WetwareError, effects: Sequence[str] = ()) -> Response:
    """Return the response for an error, in the form that E2B's clients show to their users.

    `effects` says what the request may have changed before it failed.
    """
    status = status_of(error)
    # `JSONResponse` would fail if the message quotes a lone surrogate of the request.
    body = json.dumps({"code": status, "message": "; ".join([str(error), *effects])})
    return Response(body, status, _HEADERS.get(status), "application/json")
