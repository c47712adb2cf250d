"""The errors of calls and connections.

1. A call fails with a `CallError`, whose `kind` is one of the protocol's four (rpc.capnp, `Exception.Type`).
2. Each kind also belongs to wetware's hierarchy: `overloaded` is a `LimitError`, `disconnected` a
   `BrokenError`, and the others are `RemoteError`s.
3. A peer receives a kind, one line of text, and details (`encode_error_for_peer`). For an exception that is
   not a `WetwareError` it gets only the type, because the message may contain paths or secrets. Its code is
   that of `InternalError`.
4. The details are `wetware|code|limit|used|allowed` in `Exception.trace`, whose format the protocol
   leaves open. They only refine the kind, and invalid or additional fields are ignored.
5. A callee's `LocalError` arrives as a `FailedError` with its code. If it were also a `LocalError`, handlers
   for the caller's own mistakes would swallow it.
"""

from __future__ import annotations

from typing import ClassVar, Final

from wetware.errors import (
    BrokenError,
    ClosedError,
    InternalError,
    LimitError,
    LocalError,
    OutcomeUnknownError,
    RemoteError,
    WetwareError,
)

__all__ = [
    "EXCEPTION_KINDS",
    "MAX_DETAILS_BYTES",
    "MAX_REASON_LENGTH",
    "UNTRUSTED_DETAILS",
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
    "unread_replies_message",
]

EXCEPTION_KINDS: Final = ("failed", "overloaded", "disconnected", "unimplemented")
"""The kinds of exception, in the order of their numbers on the wire."""

MAX_REASON_LENGTH: Final = 1000
"""The maximum length of a reason, in characters."""
MAX_DETAILS_BYTES: Final = 256
NO_DETAILS: Final = "wetware|"
UNTRUSTED_DETAILS: Final = "wetware|untrusted"
"""Replaces a guest's details. It must not choose an error's code."""
_MAX_NAME_LENGTH: Final = 64
_MAX_AMOUNT: Final = 1 << 64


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
    """An answer was lost, on this connection or beyond the callee, so the call may have taken effect."""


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


def call_error(kind: int, reason: str, details: str = NO_DETAILS) -> CallError:
    """Return the error for a received exception. An unknown kind counts as `failed`."""
    cls = _ERROR_CLASS_BY_KIND[kind] if kind < len(_ERROR_CLASS_BY_KIND) else FailedError
    fields = details.split("|")[1:] if details.startswith(NO_DETAILS) else []
    code, limit, used, allowed = (fields + [""] * 4)[:4]
    code = _valid_name(code)
    if cls is DisconnectedError and code == UnansweredError.error_code:
        cls = UnansweredError
    error = cls(reason[:MAX_REASON_LENGTH])
    error.error_code = code
    if isinstance(error, LimitError):
        error.limit, error.used, error.allowed = _valid_name(limit), _amount(used), _amount(allowed)
    return error


def encode_error_for_peer(error: BaseException) -> tuple[int, str, str]:
    """Return the exception kind's number, the message and the details to send to a peer for `error`.

    The message never includes a traceback. For an exception that is not one of wetware's, it names only the
    type (`tests/capnp/test_rpc_calls.py`).
    """
    if isinstance(error, NotImplementedError) and not isinstance(error, CallError):
        return 3, "not implemented", NO_DETAILS
    if not isinstance(error, WetwareError):
        error = InternalError(f"the callee failed with {type(error).__name__}")
    kind, reason, details = 0, str(error), NO_DETAILS + _valid_name(error.error_code)
    if isinstance(error, LimitError):
        kind = 1
        details += f"|{_valid_name(error.limit)}|{_amount(error.used)}|{_amount(error.allowed)}"
    elif isinstance(error, BrokenError | ClosedError) and not isinstance(error, LocalError):
        kind = 2
    if isinstance(error, CallError):
        kind, reason = EXCEPTION_KINDS.index(error.kind), error.reason
    return kind, _sanitize_reason(reason), details


def _valid_name(name: object) -> str:
    if isinstance(name, str) and len(name) <= _MAX_NAME_LENGTH and name.isascii() and name.isprintable():
        return name.replace("|", "?")
    return ""


def _amount(value: object) -> float | None:
    try:
        number = int(text) if (text := str(value)).isdigit() else float(text)
    except ValueError:
        return None
    return number if 0 <= number <= _MAX_AMOUNT else None  # also false for NaN


def _sanitize_reason(text: str) -> str:
    """Return `text` as one line of limited length that every peer can decode.

    The result contains no lone surrogates and no NUL characters.
    """
    text = text[:MAX_REASON_LENGTH].replace("\0", "?")
    return text.encode("utf-8", "backslashreplace").decode()


def unread_replies_message(size: int) -> str:
    """Return the error message that replaces a reply, because `size` bytes already wait for the caller."""
    return (
        f"the caller is not reading fast enough: {size} bytes are queued for it, so this result was dropped. "
        "Request fewer large results at once, or give a sandboxed caller more memory"
    )
