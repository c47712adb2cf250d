"""Makes room for the descriptors of isolated processes under the node's limit on open files."""

from __future__ import annotations

import contextlib
import os
import resource
from typing import Final

from wetware.errors import LimitError

__all__ = ["make_room_for_descriptors"]

_SPARE_DESCRIPTORS: Final = 48
"""For the new process, the spare workers and the embedding program."""


def make_room_for_descriptors(promised: int) -> None:
    """Raise the soft limit if half of it is used or `promised`. Raises `LimitError` at the hard limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        # From Linux 6.2 on, the size is the count, without the cost of a listing.
        used = os.stat("/proc/self/fd").st_size or len(os.listdir("/proc/self/fd"))  # noqa: PTH116, PTH208 - faster
    except OSError:  # not even one is free
        used = soft
    needed = used + promised + _SPARE_DESCRIPTORS
    if soft < min(2 * needed, hard):
        with contextlib.suppress(OSError, ValueError):  # some systems allow less than their hard limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (min(4 * needed, hard), hard))
            soft = min(4 * needed, hard)
    if needed > soft:
        raise LimitError(
            f"cannot start another isolated process: the node has reached its hard limit of {soft} open file "
            'descriptors; end some processes, raise `ulimit -Hn`, or use isolation="shared"',
            limit="processes",
        )
