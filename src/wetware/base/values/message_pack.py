"""Serializes plain data as MessagePack, for the frames of calls (`capnp/rpc/core/frames.py`).

Invariants:

1. Only the format's own types are used. A value that needs more, such as `2**70`, a lone surrogate or a tuple
   as a key, is not packed, and travels as JSON (`plain_data.py`). Extension types are refused.
2. So all keys are scalars of at most 64 bits, or text. Few of those can have the same hash, except with a
   guest's hashes of 32 bits. There, the keys of a long map are counted by their hash, as for JSON.
3. The library allocates a list when it reads its header. So long lists are decoded only after a pass without
   allocations has found all their items.
4. `unpacking` charges each container once it is complete. Together they take at most what JSON within the
   same limit could build. Scalars take at most 40 times their size, and are charged only by the caller.

Tests: `tests/base/test_message_pack.py`.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.base.steps import BRIEF_VALUES, finish
from wetware.base.values.message_pack_library import OutOfData, Packer, Unpacker, unpackb
from wetware.base.values.plain_data import LARGE_VALUE_ADVICE, collision_counter

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.steps import Steps

__all__ = ["pack_if_plain", "unpack", "unpacking"]

_KEPT_BUFFER_BYTES: Final = 64 << 10
_SHORT_LENGTH: Final = 64
"""The length up to which a list is allocated before its items were found. The library nests 1,024 of them."""
_HAS_SHORT_HASHES = sys.hash_info.width < 64
_MAX_UNCOUNTED_KEYS = 128 if _HAS_SHORT_HASHES else -1
"""The length up to which the library builds a map by itself; -1 for any."""
_FEW_CONTAINERS: Final = 256
_STEP_BYTES: Final = 16 << 10
_MAX_WHOLE_BYTES: Final = 4 * _STEP_BYTES
"""Up to this size, a value is built in one step, which takes milliseconds and leaves nothing to charge."""
_SKIPPED_STEP_BYTES: Final = 16 * _STEP_BYTES
_BUILT_BYTES_PER_JSON_BYTE: Final = 40
"""More than the containers of any JSON take. MessagePack's can take 75 times its size."""


def _new_packer() -> Callable[[object], bytes]:
    return Packer(strict_types=True, buf_size=1 << 10).pack


_packer: Final = [_new_packer()]
"""Threads share it: without a `default` function, it runs no Python code, and so keeps the GIL."""


def pack_if_plain(value: object) -> bytes | None:
    """Serialize a value, or return None. Success shows that it needs no shape to keep its types."""
    try:
        content = _packer[0](value)
        if len(content) <= _KEPT_BUFFER_BYTES:
            return content
    except TypeError, ValueError, OverflowError, BufferError:
        content = None
    except MemoryError:
        _packer[0] = _new_packer()
        return _pack_in_exact_buffer(value)
    _packer[0] = _new_packer()  # a buffer never shrinks
    return content


def _pack_in_exact_buffer(value: object) -> bytes:
    """A buffer grows to twice its content, which may leave a guest no memory for the copy of that."""
    sizing = Packer(strict_types=True, autoreset=False)
    sizing.pack(value)
    size = len(sizing.getbuffer())
    del sizing
    return Packer(strict_types=True, buf_size=size).pack(value)


def _refuse_extension(_code: int, _content: bytes) -> NoReturn:
    raise ValueError("it has an extension type")


def unpack(content: bytes | bytearray | memoryview) -> object:
    """Deserialize content at once. Raises `ValueError`."""
    try:
        return _unpack(content, _SHORT_LENGTH)
    except ValueError:
        finish(_checking_lengths(content))
    return _unpack_checked(content)


def _unpack_checked(content: bytes | bytearray | memoryview) -> object:
    try:
        return _unpack(content, len(content))
    except ValueError:
        if not _HAS_SHORT_HASHES:
            raise
    return finish(_building(content, sys.maxsize, None))  # it may have a long map


def _unpack(content: bytes | bytearray | memoryview, longest: int) -> object:
    try:
        return unpackb(
            content,
            strict_map_key=False,
            max_array_len=longest,
            max_map_len=_MAX_UNCOUNTED_KEYS,
            max_ext_len=0,  # which refuses timestamps: they do not reach the hook
            ext_hook=_refuse_extension,
        )
    except (TypeError, ValueError) as error:
        raise _invalid(error) from None


def unpacking(
    content: bytes | bytearray | memoryview, max_json_bytes: int, charge: Callable[[int], None] | None
) -> Steps[object]:
    """Like `unpack`, in steps. `charge` gets each change of the memory that the unfinished value takes."""
    tally = _Tally(_FEW_CONTAINERS, sys.maxsize)
    try:  # bytes and text of any size take one step
        return unpackb(
            content,
            strict_map_key=False,
            max_array_len=_SHORT_LENGTH,
            max_map_len=_SHORT_LENGTH,
            max_ext_len=0,
            ext_hook=_refuse_extension,
            list_hook=tally.add,
            object_hook=tally.add,
        )
    except TypeError, ValueError:
        pass
    if len(content) > BRIEF_VALUES:
        yield from (BRIEF_VALUES, BRIEF_VALUES)  # so that nothing is allocated before `in_steps` has its turn
    yield from _checking_lengths(content)
    if len(content) <= _MAX_WHOLE_BYTES:
        return _unpack_checked(content)
    return (yield from _building(content, _BUILT_BYTES_PER_JSON_BYTE * max_json_bytes, charge))


def _building(
    content: bytes | bytearray | memoryview, max_size: int, charge: Callable[[int], None] | None
) -> Steps[object]:
    """Decode content that has passed `_checking_lengths`."""
    tally = _Tally(len(content), max_size)
    decoder = Unpacker(
        read_size=min(len(content), _STEP_BYTES),
        max_buffer_size=len(content),
        strict_map_key=False,
        max_ext_len=0,
        ext_hook=_refuse_extension,
        list_hook=tally.add,
        object_hook=None if _HAS_SHORT_HASHES else tally.add,
        object_pairs_hook=tally.add_pairs if _HAS_SHORT_HASHES else None,
    )
    rest, charged = memoryview(content), 0
    try:
        while rest:
            decoder.feed(rest[:_STEP_BYTES])
            rest = rest[_STEP_BYTES:]
            try:
                return decoder.unpack()
            except OutOfData:
                pass
            except (TypeError, ValueError) as error:
                raise _invalid(error) from None
            if charge is not None:
                charge(tally.size - charged)
                charged = tally.size
            yield BRIEF_VALUES
    finally:
        if charge is not None:
            charge(-charged)
    raise AssertionError("the first pass has found the end of the value")


class _Tally:
    """Counts the decoded containers and their bytes, and raises `ValueError` beyond either limit."""

    __slots__ = ("_left", "_max_size", "size")

    def __init__(self, max_count: int, max_size: int) -> None:
        self._left = max_count
        self._max_size = max_size
        self.size = 0

    def add(self, container: object) -> object:
        self._left -= 1
        self.size += sys.getsizeof(container)
        if self._left < 0 or self.size > self._max_size:
            raise ValueError(f"it takes more than {self._max_size} bytes of memory: {LARGE_VALUE_ADVICE}")
        return container

    def add_pairs(self, pairs: list[tuple[object, object]]) -> object:
        """Like `add`, for the items of a map. Raises `ValueError` if too many keys have the same hash."""
        if len(pairs) > _MAX_UNCOUNTED_KEYS:
            count_collisions = collision_counter(len(pairs))
            for key, _ in pairs:
                if type(key) is not str:
                    count_collisions(key)
        return self.add(dict(pairs))


def _checking_lengths(content: bytes | bytearray | memoryview) -> Steps[None]:
    """Raise `ValueError` unless the content is exactly one complete value. It builds nothing."""
    scanner = Unpacker(read_size=min(len(content), _SKIPPED_STEP_BYTES), max_buffer_size=len(content))
    view = memoryview(content)
    for start in range(0, len(view), _SKIPPED_STEP_BYTES):
        scanner.feed(view[start : start + _SKIPPED_STEP_BYTES])
        try:
            scanner.skip()
        except OutOfData:
            yield BRIEF_VALUES
        except ValueError as error:
            raise _invalid(error) from None
        else:
            if scanner.tell() == len(view):
                return
            break
    raise ValueError("not plain data: it is truncated, or further bytes follow it")


def _invalid(error: Exception) -> ValueError:
    return ValueError(f"not plain data: {str(error) or 'it is malformed, or nested too deeply':.200}")
