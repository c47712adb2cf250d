"""Says how to install the framework that an adapter cannot import."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from wetware.base.distribution.extras import extra_command

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["requires_extra"]


@contextlib.contextmanager
def requires_extra(name: str) -> Iterator[None]:
    """Add the extra's command to an `ImportError`. It keeps its type, which optional imports catch."""
    try:
        yield
    except ImportError as error:
        error.add_note(f"this adapter requires the extra `{name}`: {extra_command(name)}")
        raise
