"""The host's side of `guest/background_work.py`."""

from typing import Final

__all__ = ["END_SECONDS", "notice_of"]

END_SECONDS: Final = 5.0


def notice_of(ended: str) -> str:
    """Return the sentence that tells a client which work a save has ended."""
    return ended and f"Saving the session ended {ended}."
