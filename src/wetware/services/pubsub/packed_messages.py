"""Packs several messages into a *row*: a list of their sizes, and their concatenated contents.

Serializing short messages one by one costs several times as much as producing and consuming them. A row is
joined and split by the interpreter's native loops.

A row with too many messages, or whose sizes do not add up to its contents, is rejected as a whole. Tested in
`tests/services/test_packed_messages.py`.
"""

from __future__ import annotations

from itertools import accumulate, pairwise
from typing import TYPE_CHECKING

from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

__all__ = ["RowError", "cut", "joined"]


class RowError(RemoteError):
    """The sizes in a row do not match its contents."""


def joined(messages: Sequence[bytes]) -> tuple[list[int], bytes]:
    """Return the sizes of the messages, and their concatenated contents."""
    return list(map(len, messages)), b"".join(messages)


def cut(sizes: Iterable[int], contents: bytes, most: int) -> tuple[bytes, ...]:
    """Split a row into its messages.

    Raises:
        RowError: the sizes do not add up to the contents, or there are more than `most` messages.
    """
    ends = list(accumulate(sizes, initial=0))
    if ends[-1] != len(contents) or len(ends) > most + 1:
        raise RowError(
            f"{len(ends) - 1} messages of {ends[-1]} bytes were announced (at most {most}), "
            f"but {len(contents)} bytes were received"
        )
    return tuple([contents[start:end] for start, end in pairwise(ends)])
