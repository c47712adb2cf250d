"""What a node and a durable function tell each other, besides answers and the report of waits.

A suspended function keeps its interpreter, and a node of any release may resume it. So each side ignores
what it does not know, and the meanings here must not change.
"""

from __future__ import annotations

from typing import Final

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
