"""Prints the node's warnings on stderr, in the same form as other `ww` messages."""

from __future__ import annotations

import logging

from wetware.cli.render import note

__all__ = ["show_warnings"]


class _NoteHandler(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        """Print only the record's message, because the logger name means nothing to a user."""
        note(record.getMessage())


def show_warnings() -> None:
    """Print the node's log records of level WARNING and above."""
    logger = logging.getLogger("wetware")
    if not any(isinstance(handler, _NoteHandler) for handler in logger.handlers):
        logger.addHandler(_NoteHandler(logging.WARNING))
        logger.propagate = False
