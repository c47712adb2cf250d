"""`Counter`, `OrderedDict`, `defaultdict` and `deque`, as a header and their usual dictionary or list."""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from functools import partial
from typing import TYPE_CHECKING, Final, cast

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.base.typed_values.envelope import Header

__all__ = ["TYPES", "builder_of", "like", "split"]

TYPES: Final = frozenset({Counter, OrderedDict, defaultdict, deque})
_FACTORIES: Final[dict[object, type | None]] = {
    None: None,
    **{kind.__name__: kind for kind in (list, dict, set, int, float, str)},
}
"""The factories of a `defaultdict` that can be sent. A receiver calls one on each missing key."""


def split(value: object) -> tuple[Header | None, list[object] | dict[object, object]]:
    """Return the header and the part of a value of one of the `TYPES`."""
    if isinstance(value, deque):
        return ("deque", value.maxlen), list(value)
    part = dict(cast("Mapping[object, object]", value))
    if not isinstance(value, defaultdict):
        return (type(value).__name__,), part
    for name, factory in _FACTORIES.items():
        if value.default_factory is factory:
            return ("defaultdict", cast("str | None", name)), part
    return None, part  # a receiver cannot run its factory


def builder_of(header: Sequence[object]) -> Callable[..., object]:
    """Return the function that builds a header's values from their parts. Raises `ValueError`."""
    match header:
        case ["Counter"]:
            return Counter
        case ["OrderedDict"]:
            return OrderedDict
        case ["defaultdict", factory] if factory in _FACTORIES:
            return partial(defaultdict, _FACTORIES[factory])
        case ["deque", int() | None as limit]:
            return partial(_deque_of, limit)
    raise ValueError("a collection has an invalid header")


def _deque_of(limit: int | None, items: Sequence[object]) -> deque[object]:
    if limit is not None and len(items) > limit:  # it would drop items that a leash has seen
        raise ValueError("a deque has more items than its maxlen")
    return deque(items, limit)


def like(original: object, part: object) -> object:
    """Return a collection of the same kind as `original`, with the items of a list or a dictionary."""
    header, _ = split(original)
    return part if header is None else builder_of(header)(part)
