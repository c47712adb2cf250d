"""What a node and a durable function tell each other, besides answers and the report of waits.

A suspended function keeps its interpreter, and a node of any release may resume it. So each side ignores
what it does not know, and the meanings here must not change.
"""

from __future__ import annotations

import re
from enum import Enum
from typing import Final, NotRequired, TypedDict

CHECKPOINT_OUTCOME: Final = "checkpoint"
"""A key among the answers: why the requested checkpoint has failed, or "" if it counts as saved."""
KEEPS_RETRY_KEYS: Final = "keeps-retry-keys"
"""A key among the answers, without which an interpreter of format 14 refuses a call through `retrying`."""
ANSWER_TIMES: Final = "answer-times"
"""A key among the answers: when each of them was accepted, by its number, in seconds since the epoch."""
NEXT_REPLY_TIME: Final = "next-reply-time"
"""A key among the answers: when the next reply that a repeated turn has yet to receive was stored."""
POLL_TIME: Final = "poll-time"
"""A key among the answers: when the node looked for them, in seconds since the epoch."""
IS_BACKING_OFF: Final = "backs-off"
"""A key of the report: whether a `retrying` call is waiting for its next attempt."""
WAIT_DEADLINES: Final = "deadlines"
"""A key of the report: when a timeout ends each wait, by its number, in seconds since the epoch."""
LAST_WAIT: Final = "last-wait"
"""A key of the report: the number of the latest wait, which may have ended before any report listed it."""
MUST_CANCEL_NAME: Final = "cancel.function.invalid"
"""Resolves, once, if the function must raise its cancellation in place of a blocking request."""
TAPE_STATUS: Final = "tape"
"""A key among the answers: the `TapeStatus`."""
UNDONE_BY: Final = "undone-by"
"""A key of the last report: an effect that the function had while it handled its fatal exception."""
TAPE_GRANT: Final = "_own_tape"
"""The function that stores a turn's inputs (`guest/tape/`). It takes a `TapeRequest` and a text."""
_MARKED_NUMBER: Final = re.compile(r"([0-9a-f]{24}\.([0-9]{1,9})) (.*)", re.DOTALL)


class TapeRequest(Enum):
    """What a function asks of `TAPE_GRANT`. All but the first two return a `TapeStatus`."""

    START = "start"
    """Returns a `TapeStart`."""
    READ = "read"
    """Returns the next part's name and its JSON: "failed" or "recorded" entries, or the stored "calls"."""
    APPEND = "append"
    END_REPLAY = "end-replay"
    """With any text, the function has got its cancellation, so its waiting requests belong to its cleanup."""
    STOP = "stop"
    DIFFER = "differ"
    """Does not return if that fails the function."""


RESPONSE_WAIT_SECONDS: Final = 3.0
"""How long after its replay a cancellation waits for the function to ask for a stored response."""


class TapeStatus(TypedDict):
    """The state of a turn's tape.

    Attributes:
        space: the bytes that are left until the journal is half full.
        drops_requests: whether a replay has ended in a cancellation, before which nothing new is sent.
    """

    space: int
    is_stopped: bool
    is_cancelled: bool
    drops_requests: bool
    may_save: bool


class TapeStart(TypedDict):
    """The start of an attempt. `names` has equal numbers for the variables that refer to one object."""

    seed: NotRequired[str]
    parts: int
    names: dict[str, int]
    volumes: list[str]
    status: TapeStatus


def marked_number(mark: str, token: str) -> str:
    """Return a call's field `number`, from its mark (`guest/tape/calls.py`) and a token of `retrying`."""
    return f"{mark} {token}" if mark else token


def split_number(number: str) -> tuple[str, int | None, str]:
    """Return a call's mark, how many identical calls came before it, and its token."""
    found = _MARKED_NUMBER.fullmatch(number)
    return (found[1], int(found[2]), found[3]) if found else ("", None, number)
