"""The errors of calls and connections.

1. A call fails with a `CallError`, whose `kind` is one of the protocol's four (rpc.capnp, `Exception.Type`).
2. Each kind also belongs to wetware's hierarchy: `overloaded` is a `LimitError`, `disconnected` a
   `BrokenError`, and the others are `RemoteError`s.
3. A peer receives only a kind and one line of text (`encode_error_for_peer`). For an exception that is not a
   `WetwareError` it gets only the type, because the message may contain paths or secrets.
"""

from __future__ import annotations

from typing import ClassVar, Final

from wetware.errors import (
    BrokenError,
    ClosedError,
    LimitError,
    LocalError,
    OutcomeUnknownError,
    RemoteError,
    WetwareError,
)

__all__ = [
    "EXCEPTION_KINDS",
    "MAX_REASON_LENGTH",
    "CallCancelledError",
    "CallError",
    "DisconnectedError",
    "FailedError",
    "OverloadedError",
    "PeerAbortedError",
    "ProtocolError",
    "UnansweredError",
    "UnimplementedError",
    "call_error",
    "encode_error_for_peer",
]

EXCEPTION_KINDS: Final = ("failed", "overloaded", "disconnected", "unimplemented")
"""The kinds of exception, in the order of their numbers on the wire."""

MAX_REASON_LENGTH: Final = 1000
"""The maximum length of a reason, in characters."""


class CallError(RemoteError):
    """A call was answered with an exception.

    Attributes:
        kind: one of `EXCEPTION_KINDS`.
        reason: the callee's error message.
    """

    kind: ClassVar[str] = "failed"

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class FailedError(CallError):
    """The callee failed, and would fail again if nothing changes."""


class OverloadedError(CallError, LimitError):
    """The callee, or a connection to it, is temporarily out of a resource. Back off, or request less."""

    kind = "overloaded"

    def __init__(
        self, reason: str, *, limit: str = "", used: float | None = None, allowed: float | None = None
    ) -> None:
        LimitError.__init__(self, reason, limit=limit, used=used, allowed=allowed)
        self.reason = reason


class DisconnectedError(CallError, BrokenError):
    """The callee, or the connection to it, is gone. Reconnect and obtain the capability again."""

    kind = "disconnected"


class UnansweredError(DisconnectedError, OutcomeUnknownError):
    """The connection ended before the answer arrived, so the call may have taken effect."""


class UnimplementedError(CallError):
    """The callee has no such method."""

    kind = "unimplemented"


class CallCancelledError(CallError, ClosedError):
    """This side cancelled the call before its results arrived."""


class ProtocolError(RemoteError):
    """The peer violated the protocol; the connection is aborted."""


class PeerAbortedError(DisconnectedError):
    """The peer aborted the connection and gave a reason."""


_ERROR_CLASS_BY_KIND: Final = (FailedError, OverloadedError, DisconnectedError, UnimplementedError)


def call_error(kind: int, reason: str) -> CallError:
    """Return the error for a received exception. An unknown kind counts as `failed`."""
    cls = _ERROR_CLASS_BY_KIND[kind] if kind < len(_ERROR_CLASS_BY_KIND) else FailedError
    return cls(reason[:MAX_REASON_LENGTH])


def encode_error_for_peer(error: BaseException) -> tuple[int, str]:
    """Return the exception kind's number and the message to send to a peer for `error`.

    The message never includes a traceback. For an exception that is not one of wetware's, it names only the
    type (`tests/capnp/test_rpc_calls.py`).
    """
    if isinstance(error, CallError):
        return EXCEPTION_KINDS.index(error.kind), _sanitize_reason(error.reason)
    if isinstance(error, NotImplementedError):
        return 3, "not implemented"
    if not isinstance(error, WetwareError):
        return 0, f"the callee failed with {_sanitize_reason(type(error).__name__)}"
    kind = 0
    if isinstance(error, LimitError):
        kind = 1
    elif isinstance(error, BrokenError | ClosedError) and not isinstance(error, LocalError):
        kind = 2
    return kind, _sanitize_reason(str(error))


def _sanitize_reason(text: str) -> str:
    """Return `text` as one line of limited length that every peer can decode.

    The result contains no lone surrogates and no NUL characters.
    """
    text = text[:MAX_REASON_LENGTH].replace("\0", "?")
    return text.encode("utf-8", "backslashreplace").decode()
