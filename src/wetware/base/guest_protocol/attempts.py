"""What a node and the program of a job or a turn agree on, so that a retry makes no change twice.

The node decides (`durable_actors/core/retry.py`). The program only reports what the node cannot see.
"""

from __future__ import annotations

from binascii import crc32
from typing import Final

__all__ = ["ATTEMPT_GRANT", "MAX_HANDLED_ERRORS", "MAX_HANDLER_CALLS", "WITHHELD", "call_checksum"]

ATTEMPT_GRANT: Final = "_own_attempt"
"""The function that a failing program calls once, with `handlers`, `failed_calls` and `has_given_up`.

`handlers` has a list for each exception that has led to the failure: the `call_checksum` of each call that
was made while it was being handled. `failed_calls` has that of each call which has raised one of those
exceptions. `has_given_up` says whether a withheld call has raised.
"""
MAX_HANDLED_ERRORS: Final = 16
MAX_HANDLER_CALLS: Final = 1000
WITHHELD: Final = "WithheldCall"
"""The `raised` of a call that has not run, and that can once the program has repeated other calls."""


def call_checksum(method: str, arguments: bytes) -> int:
    """Return a number by which both sides recognise a call."""
    return crc32(arguments, crc32(method.encode()))
