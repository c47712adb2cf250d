"""Decodes and encodes large plain data in steps (`base/steps.py`), with the results of `plain_data.py`.

Python's JSON codec cannot be interrupted, so it gets only small parts. This module joins them.

Tested in `tests/host/test_large_calls.py`.
"""

from __future__ import annotations

import contextlib
import io
import re
from itertools import islice
from typing import TYPE_CHECKING, Final, cast

from wetware.base.steps import BRIEF_VALUES, finish
from wetware.base.values import plain_data
from wetware.base.values.plain_values import to_sendable
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable
    from types import NotImplementedType

    from wetware.base.steps import Steps
    from wetware.base.values.declared_fields import Declared

    _Check = Callable[[object], Steps[None]]

__all__ = ["SMALL_BYTES", "count_values", "decoding", "encode_or_copy", "encoding"]

SMALL_BYTES = 4 << 10
"""Content up to this size is decoded in one piece."""
WINDOW_CHARACTERS = 16 << 10
_MAX_FAILURES_PER_WINDOW: Final = 6
"""Otherwise each level of deeply nested lists would parse the same window again."""
_BATCH_ITEMS: Final = 128
_MAX_BATCH_DEPTH: Final = 6
_MAX_UNCOPIED_VALUES: Final = 1 << 14
_BYTES_PER_VALUE: Final = 256
_CONTAINER_TYPES: Final = (list, tuple, dict)
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
_NEXT_CHARACTER: Final = re.compile(r"[^ \t\n\r]|\Z")


def count_values(content: bytes) -> int:
    """Estimate the work of decoding. Long text counts as several values."""
    return len(content) - len(content.translate(None, b",[{")) + len(content) // _BYTES_PER_VALUE


def decoding(content: bytes | memoryview) -> Steps[object]:
    """Like `plain_data.decode`."""
    size = len(content)
    if size <= SMALL_BYTES or (
        size < BRIEF_VALUES * _BYTES_PER_VALUE and count_values(bytes(content)) < BRIEF_VALUES
    ):
        return plain_data.decode(bytes(content))
    yield from (BRIEF_VALUES, BRIEF_VALUES)  # so that nothing is allocated before `in_steps` has its turn
    parser = _Parser(str(content, "utf-8", "surrogatepass"))
    try:
        value = yield from parser.value()
    except (RecursionError, TypeError) as error:
        raise ValueError(f"not plain data: {error}") from None
    if parser.peek():
        raise parser.error("the end")
    return value


class _Parser:
    def __init__(self, text: str) -> None:
        self._text, self._window = text, ""
        self._at = self._start = self._failures = 0
        self._is_new_window = False

    def error(self, expected: str) -> ValueError:
        return ValueError(f"not plain data: expected {expected} at character {self._at}")

    def peek(self) -> str:
        found = _NEXT_CHARACTER.search(self._text, self._at)
        assert found is not None
        self._at = found.start()
        return found[0]

    def _take(self, *expected: str) -> str:
        if (found := self.peek()) not in expected:
            raise self.error(" or ".join(map(repr, expected)))
        self._at += 1
        return found

    def _scalar(self) -> object:
        try:
            value, self._at = plain_data.scan(self._text, self._at)
        except StopIteration:
            raise self.error("a value") from None
        return value

    def value(self) -> Steps[object]:
        if self._at >= self._start + len(self._window):
            yield BRIEF_VALUES
            self._start, self._failures, self._is_new_window = self._at, 0, True
            self._window = self._text[self._at : self._at + WINDOW_CHARACTERS]
        if (opening := self.peek()) not in ("[", "{"):
            return self._scalar()
        if self._failures < _MAX_FAILURES_PER_WINDOW:
            try:
                value, end = plain_data.scan(self._window, self._at - self._start)
            except StopIteration, ValueError:  # it is longer, or invalid, which its parts will show
                self._failures += 1
            else:
                self._at = self._start + end
                return value
        self._at += 1
        closing = "]" if opening == "[" else "}"
        items: list[object] = []
        fields: dict[str, object] = {}
        last = self._take(closing) if self.peek() == closing else ","
        while last == ",":
            if opening == "[":
                items += cast("list[object]", self._rest_of_window("[", "]")) or [(yield from self.value())]
            elif self.peek() == '"':
                begin, key = self._at, str(self._scalar())
                self._take(":")
                # Alone, a key with "$" would be taken for the form of another type.
                if key[:1] != "$" and (many := self._rest_of_window("{" + self._text[begin : self._at], "}")):
                    fields |= cast("dict[str, object]", many)
                else:
                    fields[key] = yield from self.value()
            else:
                raise self.error("a key")
            last = self._take(",", closing)
        if len(fields) == 1 and "$map" in fields:
            return (yield from _restoring_map(cast("Collection[tuple[object, object]]", fields["$map"])))
        return items if opening == "[" else plain_data.from_json_object(fields)

    def _rest_of_window(self, before: str, after: str) -> object:
        """Decode many items at once. If their end is guessed wrongly, they are invalid: return None."""
        if self._is_new_window:
            self._is_new_window = False
            closing = {"[": "]", "{": "}", '"': '"'}.get(self.peek(), "")
            begin = self._at - self._start
            if (end := self._window.rfind(closing + ",", begin)) > begin:
                part = self._window[begin : end + len(closing)]
                with contextlib.suppress(StopIteration, TypeError, ValueError):
                    items, size = plain_data.scan(whole := before + part + after, 0)
                    if size == len(whole):
                        self._at += len(part)
                        return items
        return None


def _restoring_map(pairs: Collection[tuple[object, object]]) -> Steps[object]:
    found, count_collisions = {}, plain_data.collision_counter(len(pairs))
    for sent, value in pairs:
        key = (yield from _restoring_key(sent)) if isinstance(sent, list) else sent
        yield count_collisions(key)
        found[key] = value
    return found


def _restoring_key(key: list[object]) -> Steps[object]:
    for index, part in enumerate(key):
        if isinstance(part, list):
            key[index] = yield from _restoring_key(part)
        if not index % _BATCH_ITEMS:
            yield min(len(key), _BATCH_ITEMS)
    return tuple(key)


def encode_or_copy(
    value: object,
    declared: Declared | None = None,
    *,
    is_converted: bool = False,
    check: _Check | None = None,
) -> bytes | tuple[Steps[bytes], int]:
    """Like `plain_data.encode_converted`. For a large value, return the `encoding` of a copy and its size.

    `check` reads the final plain data, once that has been encoded.
    """
    container = value if isinstance(value, _CONTAINER_TYPES) else ()
    items = value.values() if isinstance(value, dict) else container  # a subclass may return a generator
    is_flat = len(container) <= _MAX_UNCOPIED_VALUES and _SCALAR_TYPES.issuperset(map(type, items))
    if declared is not None and not (is_flat and type(value) is dict and value.keys() <= declared.flat_keys):
        return encode_or_copy(to_sendable(value, declared=declared), is_converted=True, check=check)
    if is_flat or _count_if_small([value], _MAX_UNCOPIED_VALUES):  # the first is a shortcut
        try:
            return _encoded(value, check)
        except LocalError:
            pass
    elif (copied := _encoding_of_copy(value, check)) is not None:
        return copied
    if is_converted:
        return _encoded(value, check)
    return encode_or_copy(to_sendable(value), is_converted=True, check=check)


def _encoded(value: object, check: _Check | None) -> bytes:
    content = plain_data.encode(value)
    if check is not None:
        finish(check(value))
    return content


def _encoding_of_copy(value: object, check: _Check | None) -> tuple[Steps[bytes], int] | None:
    """Copy a value of built-in types. Pickling is the only deep copy that is much faster than encoding."""
    import pickle  # most programs never get here

    class BuiltinsPickler(pickle.Pickler):
        def reducer_override(self, value: object) -> NotImplementedType:
            if value is bytearray or type(value) is bytearray:
                return NotImplemented  # type: ignore[no-any-return]  # the stubs derive it from Any
            raise pickle.PicklingError

    def steps() -> Steps[bytes]:
        yield BRIEF_VALUES if file.tell() > SMALL_BYTES else 0
        copied = pickle.loads(file.getbuffer())  # noqa: S301 - made here, of built-in types only
        content = yield from encoding(copied, large_numbers=False)
        if check is not None:
            yield from check(copied)
        return content

    try:
        BuiltinsPickler(file := io.BytesIO(), 3).dump(value)  # later protocols would let sets pass
    except pickle.PicklingError, RecursionError:
        return None
    return steps(), file.tell()


def encoding(value: object, *, large_numbers: bool = True) -> Steps[bytes]:
    """Like `plain_data.encode`. Nothing else may change `value` meanwhile."""
    output = bytearray()
    try:
        yield from _appending([value], output, large_numbers)
    except RecursionError:
        raise LocalError("the data is nested too deeply, or contains itself") from None
    return bytes(output)


def _appending(values: Iterable[object], output: bytearray, large_numbers: bool) -> Steps[None]:
    """Append values, with commas between them."""
    rest, begin = iter(values), len(output)
    while batch := list(islice(rest, _BATCH_ITEMS)):
        whole = _count_if_small(batch, 4 * BRIEF_VALUES)
        for part in [batch] if whole else [[each] for each in batch]:
            output += b"," if len(output) > begin else b""
            yield (count := whole or _count_if_small(part, 4 * BRIEF_VALUES)) or _BATCH_ITEMS
            if count:
                output += plain_data.encode(part, large_numbers=large_numbers)[1:-1]
            elif not isinstance(value := part[0], dict):
                output += b"["
                yield from _appending(cast("Iterable[object]", value), output, large_numbers)
                output += b"]"
            elif {*map(type, value)} == {str} and (len(value) > 1 or not min(value).startswith("$")):
                for index, (key, item) in enumerate(value.items()):
                    output += (b"," if index else b"{") + plain_data.encode(key) + b":"
                    yield from _appending([item], output, large_numbers)
                output += b"}"
            else:
                output += b'{"$map":['
                yield from _appending(value.items(), output, large_numbers)
                output += b"]}"


def _count_if_small(level: list[object], allowed: int) -> int:
    """Return the number of nested values, or 0 if they exceed `allowed` or are nested deeply."""
    count = len(level)
    for _ in range(_MAX_BATCH_DEPTH):
        inner: list[object] = []
        for each in level:
            if isinstance(each, _CONTAINER_TYPES):
                if (count := count + len(each)) > allowed:
                    return 0
                inner += each
                inner += each.values() if isinstance(each, dict) else ()
        if _SCALAR_TYPES.issuperset(map(type, inner)):
            return count
        level = inner
    return 0
