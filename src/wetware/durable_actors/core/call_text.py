"""Shows the arguments of a call to a person. No I/O."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from wetware.base.typed_values.calls import take_shape
from wetware.base.values import plain_data
from wetware.errors import WetwareError

__all__ = ["describe_arguments"]

MAX_DESCRIBED_BYTES: Final = 1000
"""A guest has made them, so only small ones are decoded."""


def describe_arguments(encoded: bytes, *, has_key: bool = False) -> str:
    """Return arguments as in a call's source; if they are large, or were cut, the start of their JSON."""
    if len(encoded) <= MAX_DESCRIBED_BYTES:
        with suppress(WetwareError, ValueError, RecursionError):
            decoded = plain_data.decode(encoded)
            take_shape(decoded)
            match decoded:
                case [list(args), dict(named)]:
                    pairs = (f"{name}={each!r}" for name, each in named.items())
                    text = ", ".join([*map(repr, args[has_key:]), *pairs])
                    return text.encode(errors="backslashreplace").decode()
    return encoded[:MAX_DESCRIBED_BYTES].decode(errors="replace") + "..."
