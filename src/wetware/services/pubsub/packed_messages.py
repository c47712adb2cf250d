"""Packs several messages into one batch: a list of their sizes, and their concatenated contents.

The schemas call such a packed batch a *row*. Serializing short messages one by one costs several times as
much as producing and consuming them, whereas a packed batch is joined and split by the interpreter's native
loops.

A batch is rejected as a whole if it has too many messages, or if its sizes do not add up to the length of its
contents. Tested in `tests/services/test_packed_messages.py`.
"""

from __future__ import annotations

from itertools import accumulate, islice, pairwise
from typing import TYPE_CHECKING

from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

__all__ = ["PackedBatchError", "pack_messages", "unpack_messages"]


class PackedBatchError(RemoteError):
    """The message sizes in a packed batch do not match the length of its contents."""


def pack_messages(messages: Sequence[bytes]) -> tuple[list[int], bytes]:
    """Return the sizes of the messages, and their concatenated contents."""
    return list(map(len, messages)), b"".join(messages)


def unpack_messages(sizes: Iterable[int], contents: bytes, max_messages: int) -> tuple[bytes, ...]:
    """Split a packed batch into its messages.

    Raises:
        PackedBatchError: the sizes do not add up to the contents, or there are more than `max_messages`
            messages.
    """
    ends = list(accumulate(islice(sizes, max_messages + 1), initial=0))  # a message can list millions
    if len(ends) > max_messages + 1:
        raise PackedBatchError(
            f"invalid packed batch: it declares more than {max_messages} messages, "
            f"and contains {len(contents)} bytes"
        )
    if ends[-1] != len(contents):
        raise PackedBatchError(
            f"invalid packed batch: it declares {len(ends) - 1} messages "
            f"with {ends[-1]} bytes in total, and contains {len(contents)} bytes"
        )
    return tuple([contents[start:end] for start, end in pairwise(ends)])
