"""Reports a full disk as a limit of the blob store, for which work can wait or move to another node."""

from __future__ import annotations

import contextlib
import errno
from typing import TYPE_CHECKING

from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["full_disk_as_limit", "full_disk_error", "is_disk_full", "may_fit_later"]


def is_disk_full(error: BaseException | None) -> bool:
    """Return whether a write has failed for lack of space."""
    return isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)


def full_disk_error() -> LimitError:
    """Return the error for a write that the disk has refused."""
    return LimitError(
        "the blob store's disk is full: free some space, or lower the store's size limit "
        "so that it evicts unused blobs before the disk fills up",
        limit="disk",
    )


@contextlib.contextmanager
def full_disk_as_limit() -> Iterator[None]:
    """Raise `full_disk_error` if a write in the block finds no space."""
    try:
        yield
    except (OSError, LocalError) as error:
        if is_disk_full(error) or is_disk_full(error.__cause__):
            raise full_disk_error() from None
        raise


def may_fit_later(error: Exception) -> bool:
    """Return whether a blob was refused only for the space that this node has now."""
    if not isinstance(error, LimitError):
        return False
    if error.limit == "blob-space":
        return (error.used or 0) <= (error.allowed or 0)
    return error.limit == "disk"
