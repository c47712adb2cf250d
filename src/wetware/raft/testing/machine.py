"""The simulation's state machine: a key-value store whose methods are sometimes asynchronous."""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Iterator

    from wetware.raft.node.machine import Item

__all__ = ["DeferredResult", "KeyValueMachine", "decode_value", "encode_command"]

T = TypeVar("T")
_NO_VALUE = "-"
_CHUNK_BYTES = 16


def encode_command(given: tuple[str | None, ...]) -> bytes:
    """Encode an operation of the `Register` model as bytes, for use as the value of a `put`."""
    return "\0".join(_NO_VALUE if value is None else value for value in given).encode()


def decode_value(data: bytes) -> str | bool | None:
    """Decode a command's result to a `Register` output."""
    return {b"yes": True, b"no": False, b"": None}.get(data, data.decode())


class DeferredResult(Generic[T]):
    """The result of an asynchronous method. The method's work is done only when this object is awaited."""

    def __init__(self, work: Callable[[], T]) -> None:
        self.work = work

    def __await__(self) -> Generator[None, None, T]:
        """Call the deferred function, and return its result."""
        yield from ()
        return self.work()


class KeyValueMachine:
    """A key-value `StateMachine` whose commands never fail.

    Args:
        waits: decides on each call whether a method returns an awaitable, like a coroutine.
    """

    def __init__(self, waits: Callable[[], bool] = lambda: False) -> None:
        self._should_defer = waits
        self.values: dict[str, str] = {}

    def apply(self, item: Item) -> bytes | DeferredResult[bytes]:
        """Apply a command made by `encode_command`."""
        return DeferredResult(lambda: self._execute(item)) if self._should_defer() else self._execute(item)

    def _execute(self, item: Item) -> bytes:
        key = item.key.decode()
        kind, *values = item.value.decode().split("\0")
        if kind == "put":
            self.values[key] = values[0]
            return b""
        old, new = values
        if self.values.get(key, _NO_VALUE) != old:
            return b"no"
        self.values[key] = new
        return b"yes"

    def get(self, key: bytes) -> bytes | None:
        """Return the value of a key."""
        value = self.values.get(key.decode())
        return None if value is None else value.encode()

    def items(self) -> Iterable[tuple[bytes, bytes]]:
        """Return all keys and values."""
        return [(key.encode(), value.encode()) for key, value in self.values.items()]

    def snapshot(self) -> bytes | Iterator[bytes] | DeferredResult[bytes]:
        """Return the state in a deterministic order, whole or in chunks."""
        if self._should_defer():
            return DeferredResult(self.state)
        state = self.state()
        return (state[at : at + _CHUNK_BYTES] for at in range(0, len(state), _CHUNK_BYTES))

    def state(self) -> bytes:
        """Like `snapshot`, but always synchronous and whole."""
        return "\0".join(part for item in sorted(self.values.items()) for part in item).encode()

    def restore(self, data: bytes) -> DeferredResult[None] | None:
        """Restore the state that `snapshot` returned."""
        if self._should_defer():
            return DeferredResult(lambda: self._restore(data))
        self._restore(data)
        return None

    def _restore(self, data: bytes) -> None:
        parts = data.decode().split("\0") if data else []
        self.values = dict(zip(parts[::2], parts[1::2], strict=True))
