"""Takes large bytes and text out of plain data, so that a message can carry them without encoding.

A call with JSON has parts only if it would otherwise exceed its limit. Only 0.5.0 sends a reply with parts.

The plain data has None in the place of each *part*. A *place* is `[PATH, SIZE, IS_TEXT]`, where the path has
the indexes and keys that lead there. The parts follow each other in the message's field `parts`.

Invariants:

1. The JSON is ordinary plain data, which every version decodes alike.
2. A part replaces only a None, once. The parts fill their field exactly, so none is hidden or repeated.
3. A part has at least `MIN_PART_BYTES`. That bounds their number, and no part can be a handle's placeholder.
4. A call with parts has the shape `["parts", PLACES]`, followed by its own shape if it is typed
   (`base/typed_values/calls.py`). A leash or a receiver of 0.4 refuses that shape before any effect.
5. A reply with parts has the result `[VALUE, PLACES]`.

Tests: `tests/spawn/test_raw_parts.py`, and the target `raw_parts` of `tests/fuzz/fuzz_parsers.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, cast

if TYPE_CHECKING:
    from wetware.base.steps import Steps

    _Path = tuple[int | str, ...]
    _Container = dict[object, object]
    """A list or a dictionary: both are indexed by a step of a path."""

__all__ = [
    "MIN_PART_BYTES",
    "PROBE_INTERFACE_ID",
    "Split",
    "restoring_call",
    "restoring_result",
    "split_call",
]

MIN_PART_BYTES: Final = 64 << 10
PROBE_INTERFACE_ID: Final = 0xC6B2_41D7_5E09_A3F8
"""With a call of this interface, 0.5.0 asks whether to send parts. It carries nothing, and is no method."""
_SHAPE_NAME: Final = "parts"
_MAX_DEPTH: Final = 16
_MAX_SEARCHED_LENGTH: Final = 64
_MAX_SEARCHED_VALUES: Final = 256
"""Searching longer containers, or more values, would slow down the many calls that have no parts."""
_BYTES_PER_STEP: Final = 4 << 10
_PART_TYPES: Final = frozenset({bytes, bytearray, str})
_CONTAINER_TYPES: Final = frozenset({list, tuple, dict})


class Split(NamedTuple):
    """Plain data that names the places of its parts, and the content of the field `parts`."""

    plain: object
    parts: bytes


# --- sending ---
def _find_parts(value: object) -> list[_Path]:
    """Return the paths of the large bytes and texts near the top of a value. Others stay in the JSON."""
    found: list[_Path] = []
    pending: list[tuple[_Path, object]] = [((), [value])]
    left = _MAX_SEARCHED_VALUES
    for path, container in pending:  # which grows, so the search is breadth-first
        items = container.items() if type(container) is dict else enumerate(cast("list[object]", container))
        for key, item in items:
            kind = type(item)
            if kind in _PART_TYPES:
                if len(cast("bytes", item)) >= MIN_PART_BYTES and _is_step(container, key):
                    found.append((*path, key)[1:])
            elif kind in _CONTAINER_TYPES and len(path) < _MAX_DEPTH:
                length = len(cast("list[object]", item))
                if 0 < length <= min(left, _MAX_SEARCHED_LENGTH) and _is_step(container, key):
                    left -= length
                    pending.append(((*path, key), item))
    return found


def split_call(sent: object) -> Split:
    """Take the parts out of a call's `[positional, named]`, which is left unchanged."""
    plain, places, parts = _split(sent)
    if not places:
        return Split(sent, b"")
    positional, named = cast("list[_Container]", plain)
    own_shape = [named[None]] if None in named else []
    return Split([positional, {**named, None: [_SHAPE_NAME, places, *own_shape]}], parts)


def _split(value: object) -> tuple[object, list[object], bytes]:
    places: list[object] = []
    parts: list[bytes] = []
    for path in _find_parts(value):
        value, part = _without(value, path)
        content = part.encode("utf-8", "surrogatepass") if isinstance(part, str) else cast("bytes", part)
        places.append([path, len(content), isinstance(part, str)])
        parts.append(content)
    return value, places, b"".join(parts)  # which does not copy a single `bytes`


def _without(value: object, path: _Path) -> tuple[object, object]:
    """Return a copy of a value with None at a path, and what was there."""
    if not path:
        return None, value
    copied = cast("_Container", dict(value) if type(value) is dict else list(cast("list[object]", value)))
    copied[path[0]], part = _without(copied[path[0]], path[1:])
    return copied, part


def _is_step(container: object, key: object) -> bool:
    """Return whether a path may use a key. A call has its shape and its handles under the other keys."""
    return type(key) is (str if type(container) is dict else int)


# --- receiving ---
def restoring_call(sent: object, parts: bytes | memoryview) -> Steps[None]:
    """Put the parts into a call's decoded arguments, and leave their own shape. Raises `ValueError`."""
    match sent:
        case [list(), {None: [name, places, *own_shape]} as named] if name == _SHAPE_NAME and (
            len(own_shape) <= 1
        ):
            keywords = cast("_Container", named)
            del keywords[None]
            yield from _placing(sent, places, parts, ())
            if own_shape:
                keywords[None] = own_shape[0]
        case _:
            # A leash of 0.4 would have let this call pass without seeing its parts.
            raise ValueError("a call has raw parts, but not the shape that announces them")


def restoring_result(sent: object, parts: bytes | memoryview) -> Steps[object]:
    """Return the result of a decoded reply that has parts. Raises `ValueError`."""
    if type(sent) is not list or len(sent) != len(Split._fields):
        raise ValueError("a reply has raw parts, but not their places")
    yield from _placing(sent, sent.pop(), parts, (0,))
    return sent[0]


def _placing(root: object, places: object, parts: bytes | memoryview, prefix: _Path) -> Steps[None]:
    if type(places) is not list:
        raise ValueError("the places of raw parts must be a list")
    rest = memoryview(parts)
    for place in places:
        match place:
            case [list(path), int(size), bool(is_text)] if len(path) <= _MAX_DEPTH:
                if not MIN_PART_BYTES <= size <= len(rest):
                    raise ValueError("a raw part has a wrong size")
                yield size // _BYTES_PER_STEP
                container, key = _vacancy(root, [*prefix, *path])
                container[key] = str(rest[:size], "utf-8", "surrogatepass") if is_text else bytes(rest[:size])
                rest = rest[size:]
            case _:
                raise ValueError("a raw part's place is malformed")
    if rest:
        raise ValueError("a raw part has no place")


def _vacancy(root: object, path: list[object]) -> tuple[_Container, object]:
    """Return the container and the key of the None at a path."""
    container = item = root
    for key in path:
        container = item
        if type(container) is dict:
            exists = _is_step(container, key) and key in container
        else:
            exists = type(container) is list and type(key) is int and 0 <= key < len(container)
        if not exists:
            raise ValueError("a raw part's place does not exist")
        item = cast("_Container", container)[key]
    if item is not None:
        raise ValueError("a raw part's place has other data")
    return cast("_Container", container), path[-1]
