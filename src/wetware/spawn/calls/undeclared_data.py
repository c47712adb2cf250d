"""Refuses plain data that has keys or items which its type hint does not describe.

A hint has selected its fields by then (`base/values/declared_fields.py`), so such a value has another shape.

Invariants:

1. The check knows no framework: it reads only the final plain data.
2. An error shows no value, and no key but the declared ones.
3. Values are checked by columns, which is much faster than encoding them, and in steps (`base/steps.py`).

Tests: `tests/spawn/test_undeclared_data.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from itertools import chain, islice, repeat
from typing import TYPE_CHECKING, Final, TypeAlias, cast

from wetware.base.typed_values.packing import SCALAR_TYPES
from wetware.base.values.declared_fields import (
    alternatives_of,
    attribute_hints,
    class_of,
    conversion_of,
    is_record,
    masks_of,
    parts_of,
    selects_fields,
    sent_fields,
)
from wetware.base.values.plain_values import IMAGE_KEY
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.base.steps import Steps

__all__ = ["Outline", "outline_of", "undeclared"]

_Hint: TypeAlias = tuple[object, str]

_BATCH_VALUES: Final = 256
_ANY_ITEM: Final = object()


def undeclared(what: str) -> LocalError:
    """Return the error for data that a hint does not describe."""
    return LocalError(
        f"the annotation does not describe {what}: use a value of the declared shape, or correct it"
    )


def _fields_of(hint: object, module: str) -> dict[object, _Hint]:
    """Return the hints of a class's parts: by key, by index, for any key (`...`), or for `_ANY_ITEM`."""
    kind = class_of(hint)
    parts = parts_of(hint, module)
    if is_record(kind):
        return parts | {key: parts[name] for name, (key, _) in sent_fields(kind).items()}
    if ... in parts and not issubclass(kind, Mapping):
        return {_ANY_ITEM: parts[...]}
    if kind is tuple and len(parts) == 1 and selects_fields(class_of(next(alternatives_of(*parts[0]))[0])):
        return {_ANY_ITEM: parts[0]}  # `tuple[User]` is often meant as `tuple[User, ...]`
    if parts or selects_fields(kind):
        return parts | dict(zip(getattr(kind, "_fields", ()), parts.values(), strict=False))
    return {name: (each, kind.__module__) for name, each in attribute_hints(kind).items()}


def _describes_anything(kind: type) -> bool:
    """Return whether a class leaves its plain data open, as `object`, an array or a serializer does."""
    if kind is object or type(kind).__name__ == "_Unresolved":
        return True
    is_open = hasattr(kind, "__array__") or hasattr(kind, "_carried_data")
    return is_open or conversion_of(kind) in ("enum", "stand-in") or bool(masks_of(kind))


class Outline:
    """The keys and items that any alternative of a type hint describes."""

    def __init__(self, *hints: _Hint) -> None:
        found = [each for hint in hints for each in alternatives_of(*hint)]
        self._is_open = any(_describes_anything(class_of(hint)) for hint, _ in found)
        self._hints: dict[object, list[_Hint]] = {IMAGE_KEY: [(object, "")]}
        for alternative in () if self._is_open else found:
            for key, hint in _fields_of(*alternative).items():
                self._hints.setdefault(key, []).append(hint)
        for key, own in self._hints.items():  # in a union, a mapping or a list also stands for the others
            if key != IMAGE_KEY and isinstance(key, str | int):
                self._hints.get(... if isinstance(key, str) else _ANY_ITEM, []).extend(own)
        self._keys = {key for key in self._hints if isinstance(key, str)}
        self._length = sum(isinstance(key, int) for key in self._hints)
        self._inner: dict[object, Outline] = {}

    def checking(self, plain: object) -> Steps[None]:
        """Raise `LocalError` if plain data has an undeclared part."""
        if not (type(plain) is dict and self._is_flat_record(plain)):  # a shortcut
            yield from self.checking_all((plain,), "value")

    def _is_flat_record(self, row: dict[object, object]) -> bool:
        return self._keys.issuperset(row) and SCALAR_TYPES.issuperset(map(type, row.values()))

    def _part(self, key: object) -> Outline:
        if key not in self._inner:
            self._inner[key] = outline_of(*self._hints[key])
        return self._inner[key]

    def checking_all(self, values: Iterable[object], path: str) -> Steps[None]:
        """Like `checking`, for the values at a path."""
        rest = iter(values)
        while not self._is_open and (batch := list(islice(rest, _BATCH_VALUES))):
            yield len(batch)
            if SCALAR_TYPES.issuperset(kinds := set(map(type, batch))):
                continue
            if kinds == {dict}:
                yield from self._checking_mappings(cast("list[dict[object, object]]", batch), path)
                continue
            if mappings := [each for each in batch if isinstance(each, dict)]:
                yield from self._checking_mappings(mappings, path)
            if len(mappings) < len(batch):
                lists = [each for each in batch if isinstance(each, list | tuple)]
                yield from self._checking_lists(lists, path)
            for kind in kinds:
                if carried := getattr(kind, "_carried_data", None):  # of a `Large`
                    yield from self.checking_all(
                        (carried(each) for each in batch if type(each) is kind), path
                    )

    def _checking_mappings(self, rows: list[dict[object, object]], path: str) -> Steps[None]:
        values = chain.from_iterable(map(dict.values, rows))
        if ... in self._hints:
            yield from self._part(...).checking_all(values, f"{path}[*]")
            return
        if not self._keys.issuperset(chain.from_iterable(rows)):
            raise undeclared(f"the keys or fields of {path}")
        if SCALAR_TYPES.issuperset(map(type, values)):  # a shortcut
            return
        for key in self._keys:
            if not SCALAR_TYPES.issuperset(map(type, column := list(map(dict.get, rows, repeat(key))))):
                yield from self._part(key).checking_all(column, f"{path}.{key}")

    def _checking_lists(self, rows: list[list[object] | tuple[object, ...]], path: str) -> Steps[None]:
        items = chain.from_iterable(rows)
        if _ANY_ITEM in self._hints:
            yield from self._part(_ANY_ITEM).checking_all(items, f"{path}[*]")
            return
        if max(map(len, rows), default=0) > self._length:
            raise undeclared(f"the items {path}[{self._length}:]")
        if SCALAR_TYPES.issuperset(map(type, items)):  # a shortcut
            return
        for index in range(self._length):
            column = [row[index] for row in rows if index < len(row)]
            yield from self._part(index).checking_all(column, f"{path}[{index}]")


_cached_outline: Final = lru_cache(1024)(Outline)


def outline_of(*hints: _Hint) -> Outline:
    """Return the outline of hints, each with the module in which its quoted names are looked up."""
    with suppress(TypeError):  # the metadata of `Annotated` may be unhashable
        return _cached_outline(*hints)
    return Outline(*hints)
