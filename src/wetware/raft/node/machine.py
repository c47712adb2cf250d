"""The interface of replicated state machines, and the default implementation.

Every state machine must follow these rules:

1. `apply` is deterministic. Its effect, result and exceptions depend only on the items applied before, and
   not on time, randomness, files, or the member that it runs on.
2. It refuses an item by raising, and its state must then be as well defined as after a success. The proposer
   gets the message of a `WetwareError`, but only the type of any other exception.
3. `get` and `items` change nothing. While an asynchronous `apply` is suspended, they must show the state
   either before or after it.
4. If only this member cannot apply an item, for example because a newer version wrote it, `apply` raises
   `CannotApplyError`, which stops the member.
5. `restore(snapshot())` gives the same state on any member. `restore(b"")` gives the initial state.
6. A large state machine returns an iterator of chunks from `snapshot`. All chunks must reflect the state at
   the time of the call, although items are applied in between. If it has a method `restore_from(data,
   start)`, that is called instead of `restore`, which avoids copying the data.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Protocol

from wetware.errors import RemoteError
from wetware.raft.node.core.codec import Item

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable, Iterator

__all__ = ["Item", "ItemMap", "StateMachine"]

_KEY_VALUE_LENGTHS = struct.Struct("<II")


class StateMachine(Protocol):
    """A deterministic state machine. Every method except `items` may be a coroutine function."""

    def apply(self, item: Item) -> bytes | Awaitable[bytes | None] | None:
        """Apply a committed item, and return the result for its proposer."""
        ...

    def get(self, key: bytes) -> bytes | Awaitable[bytes | None] | None:
        """Return the value for a key, or None if there is none."""
        ...

    def items(self) -> Iterable[tuple[bytes, bytes]]:
        """List all items."""
        ...

    def snapshot(self) -> bytes | Iterator[bytes] | Awaitable[bytes]:
        """Serialize the state machine's entire state (see rule 6 in the module docstring)."""
        ...

    def restore(self, data: bytes) -> Awaitable[None] | None:
        """Restore the state from the bytes of `snapshot`."""
        ...


class ItemMap:
    """A state machine that is a key-value map. Applying an item sets the item's key to the item's value.

    Attributes:
        values: the state. Only `apply` may change it.
    """

    def __init__(self) -> None:
        self.values: dict[bytes, bytes] = {}

    def apply(self, item: Item) -> None:
        """See `StateMachine.apply`."""
        self.values[item.key] = item.value

    def get(self, key: bytes) -> bytes | None:
        """See `StateMachine.get`."""
        return self.values.get(key)

    def items(self) -> Iterable[tuple[bytes, bytes]]:
        """See `StateMachine.items`."""
        return list(self.values.items())

    def snapshot(self) -> bytes:
        """Serialize the map.

        Each item is the key's length and value's length (4 bytes each), key and value.
        """
        parts = []
        for key, value in self.values.items():
            parts += [_KEY_VALUE_LENGTHS.pack(len(key), len(value)), key, value]
        return b"".join(parts)

    def restore(self, data: bytes) -> None:
        """See `StateMachine.restore`.

        Raises:
            RemoteError: the bytes are not a snapshot of this state machine.
        """
        values = {}
        at = 0
        while at < len(data):
            if at + _KEY_VALUE_LENGTHS.size > len(data):
                raise RemoteError("the state machine's snapshot is truncated")
            key_size, value_size = _KEY_VALUE_LENGTHS.unpack_from(data, at)
            at += _KEY_VALUE_LENGTHS.size
            middle, end = at + key_size, at + key_size + value_size
            if end > len(data):
                raise RemoteError("the state machine's snapshot is truncated")
            values[data[at:middle]] = data[middle:end]
            at = end
        self.values = values
