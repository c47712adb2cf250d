"""The errors that a gateway must tell apart, to choose an HTTP status."""

from __future__ import annotations

from typing import Final

from wetware.errors import LocalError

__all__ = ["NO_TEMPLATE", "REVOKED", "InvalidTokenError", "NotFoundError", "NotPermittedError"]

NO_TEMPLATE: Final = "this account has no template "
"""How a gateway recognizes this error of a sandbox, because RPC carries only its text."""
REVOKED: Final = "the token was revoked: ask the operator for a new one"
"""The reason with which the calls of a revoked token fail."""


class InvalidTokenError(LocalError):
    """The token is missing, malformed, unknown or revoked."""


class NotFoundError(LocalError, LookupError):
    """The object does not exist, or belongs to another account."""


class NotPermittedError(LocalError, PermissionError):
    """The token is valid, but does not permit the request."""
