"""Rate-limited logging of local failures that a peer can trigger repeatedly.

1. The first failure of a kind is logged with its traceback. Later ones are counted, and the count is logged
   at each power of ten.
2. A kind is an exception's type and the line that raised it, neither of which the peer controls. Beyond
   `MAX_FAILURE_KINDS`, the oldest kind is forgotten.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import logging

__all__ = ["FailureLog"]

MAX_FAILURE_KINDS: Final = 1000


class FailureLog:
    """Counts failures and reports them to one logger.

    Args:
        log: the logger.
    """

    def __init__(self, log: logging.Logger) -> None:
        self._log = log
        self._counts: dict[tuple[str, type, object, int], int] = {}

    def record(self, what: str, error: BaseException) -> None:
        """Count a failure, and log the 1st, 10th, 100th (and so on) occurrence of each kind.

        Args:
            what: the failed operation, in words that the peer does not control.
            error: the exception.
        """
        frame = error.__traceback__
        while frame is not None and frame.tb_next is not None:
            frame = frame.tb_next
        code, line = (None, 0) if frame is None else (frame.tb_frame.f_code, frame.tb_lineno)
        counts, kind = self._counts, (what, type(error), code, line)
        count = counts.get(kind, 0) + 1
        if count == 1 and len(counts) >= MAX_FAILURE_KINDS:
            del counts[next(iter(counts))]
        counts[kind] = count
        if count == 1:
            self._log.error("%s failed", what, exc_info=error)
        elif str(count).rstrip("0") == "1":
            self._log.error("%s failed %d times so far (%s)", what, count, type(error).__name__)
