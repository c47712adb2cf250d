"""The errors that a gateway must tell apart, to choose an HTTP status."""

from __future__ import annotations

from wetware.errors import LocalError

__all__ = ["InvalidTokenError", "NotFoundError", "NotPermittedError"]


class InvalidTokenError(LocalError):
    """The token is missing, malformed, unknown or revoked."""


class NotFoundError(LocalError, LookupError):
    """The object does not exist, or belongs to another account."""


class NotPermittedError(LocalError, PermissionError):
    """The token is valid, but does not permit the request."""
