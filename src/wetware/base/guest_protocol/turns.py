"""What a node and the processes of a durable actor agree on: names, and the limits of one turn.

A process applies the limits to give its error at the offending line. The node enforces them.
"""

from __future__ import annotations

from typing import Final

from wetware.errors import LocalError

__all__ = [
    "EVENTS_METHOD",
    "MAX_DELAY_SECONDS",
    "MAX_EFFECTS",
    "MAX_ROW_KEY_BYTES",
    "MAX_STATE_BYTES",
    "OWN_CLASS_GRANT",
    "READ_ONLY_MARK",
    "SHOW_METHOD",
    "TYPED_EVERYWHERE",
    "checked_key",
]

OWN_CLASS_GRANT: Final = "_own_class"
"""The name of the capability through which a turn reaches the other keys of its class."""
TYPED_EVERYWHERE: Final = "*"
"""Among the typed grants of a class that was registered since 0.6. A node of 0.5.0 takes it for a name."""
READ_ONLY_MARK: Final = "_is_read_only"
"""The attribute that `keyed.read_only` sets on a method."""
EVENTS_METHOD: Final = "events"
"""The method of a handle that follows the key's events. The node serves it, so no class can define it."""
SHOW_METHOD: Final = "__show__"
"""Returns the `repr` of each attribute. No capability passes on a name that starts with an underscore."""

MAX_KEY_BYTES: Final = 256
MAX_STATE_BYTES: Final = 768 << 10
"""Leaves a quarter of a transaction to the reply, the messages and the events."""
MAX_ROW_KEY_BYTES: Final = 600
"""Encoded. With the longest names of an account and a class, it still fits into a key of the store."""
MAX_EFFECTS: Final = 50
"""The messages, cancellations, events and changed rows of one turn, together."""
MAX_DELAY_SECONDS: Final = 100 * 365 * 86400.0


def checked_key(key: object, what: str = "key") -> str:
    """Return a key, or the name of a message. Raises `LocalError` if it is invalid."""
    if not isinstance(key, str):
        raise LocalError(f"invalid {what} {key!r:.80}: use text, as in `str(...)`")
    text = str.__str__(key)  # the value of a `StrEnum`
    if not text or len(text) > MAX_KEY_BYTES or _has_control(text) or len(text.encode()) > MAX_KEY_BYTES:
        raise LocalError(
            f"invalid {what} {text!r:.80}: use 1 to {MAX_KEY_BYTES} bytes of text without control characters "
            "and surrogates"
        )
    return text


def _has_control(text: str) -> bool:
    """Return whether text has a control character or a surrogate."""
    return not text.isprintable() and any(
        each < " " or "\x7f" <= each <= "\x9f" or "\ud800" <= each <= "\udfff" for each in text
    )
