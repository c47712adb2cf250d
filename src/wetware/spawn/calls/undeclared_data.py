"""Warns the host if the plain data that it sends has keys or items which its type hint does not describe.

Invariants:

1. The check changes and refuses nothing, and knows no framework: it reads only the final plain data.
2. A warning shows no value. A key may be data too, so it is shown only if it is evidently a field's name.
3. Values are checked by columns, which is much faster than encoding them, and in steps (`base/steps.py`).

Tests: `tests/spawn/test_undeclared_data.py`.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from itertools import chain, islice, repeat
from operator import methodcaller
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.base.typed_values.packing import SCALAR_TYPES
from wetware.base.values.declared_fields import (
    alternatives_of,
    class_of,
    conversion_of,
    hints_of,
    is_record,
    parts_of,
    sent_fields,
    written_hints,
)
from wetware.base.values.plain_values import IMAGE_KEY

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from wetware.base.steps import Steps

__all__ = ["Outline", "outline_of", "warn_once"]

_Hint: TypeAlias = tuple[object, str]
_Found: TypeAlias = set[tuple[str, object, bool]]
"""The path of each container with undeclared parts, a key or index, and whether that is safe to show."""

_BATCH_VALUES: Final = 256
_MAX_SHOWN_NAMES: Final = 12
_ANY_ITEM: Final = object()
_warned: Final[set[str]] = set()


def _fields_of(hint: object, module: str) -> dict[object, _Hint]:
    """Return the hints of a class's parts: by key, by index, for any key (`...`), or for `_ANY_ITEM`."""
    kind = class_of(hint)
    parts = parts_of(hint, module)
    if is_record(kind):
        return parts | {key: parts[name] for name, (key, _) in sent_fields(kind).items()}
    if ... in parts and not issubclass(kind, Mapping):
        return {_ANY_ITEM: parts[...]}
    if parts:
        return parts | dict(zip(getattr(kind, "_fields", ()), parts.values(), strict=False))
    hints = written_hints(kind) | hints_of(kind)  # as of a `Protocol`
    for name in dir(kind):
        if isinstance(member := getattr(kind, name, None), property):
            hints[name] = hints_of(member.fget).get("return", object)
    return {name: (each, kind.__module__) for name, each in hints.items()}


def _describes_anything(kind: type) -> bool:
    """Return whether a class leaves its plain data open, as `object`, an array or an unresolved name does."""
    is_open = kind is object or type(kind).__name__ == "_Unresolved" or hasattr(kind, "__array__")
    return is_open or conversion_of(kind) in ("enum", "stand-in")


class Outline:
    """The keys and items that any alternative of a type hint describes."""

    def __init__(self, *hints: _Hint) -> None:
        found = [each for hint in hints for each in alternatives_of(*hint)]
        self._is_open = any(_describes_anything(class_of(hint)) for hint, _ in found)
        self._is_none = all(hint is type(None) for hint, _ in found)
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

    def searching(self, values: Iterable[object], path: str, found: _Found) -> Steps[None]:
        """Add the undeclared parts of several values to `found`."""
        rest = iter(values)
        while not self._is_open and (batch := list(islice(rest, _BATCH_VALUES))):
            yield len(batch)
            if SCALAR_TYPES.issuperset(map(type, batch)):
                if self._is_none and batch.count(None) < len(batch):
                    found.add((path, None, False))
                continue
            if mappings := [each for each in batch if isinstance(each, dict)]:
                yield from self._searching_mappings(mappings, path, found)
            if len(mappings) < len(batch):
                lists = [each for each in batch if isinstance(each, list | tuple)]
                yield from self._searching_lists(lists, path, found)

    def _is_flat_record(self, row: dict[object, object]) -> bool:
        return self._keys.issuperset(row) and SCALAR_TYPES.issuperset(map(type, row.values()))

    def _part(self, key: object) -> Outline:
        if key not in self._inner:
            self._inner[key] = outline_of(*self._hints[key])
        return self._inner[key]

    def _searching_mappings(self, rows: list[dict[object, object]], path: str, found: _Found) -> Steps[None]:
        values = chain.from_iterable(map(methodcaller("values"), rows))
        if ... in self._hints:
            yield from self._part(...).searching(values, f"{path}[*]", found)
            return
        if not all(map(self._keys.issuperset, rows)):
            for row in rows:
                is_record_like = not self._keys.isdisjoint(row)
                extra = (key for key in row if key not in self._keys)
                found.update((path, key, is_record_like) for key in islice(extra, _MAX_SHOWN_NAMES))
        elif SCALAR_TYPES.issuperset(map(type, values)):  # a shortcut
            return
        for key in self._keys:
            if not SCALAR_TYPES.issuperset(map(type, column := list(map(dict.get, rows, repeat(key))))):
                yield from self._part(key).searching(column, f"{path}.{key}", found)

    def _searching_lists(
        self, rows: list[list[object] | tuple[object, ...]], path: str, found: _Found
    ) -> Steps[None]:
        if _ANY_ITEM in self._hints:
            yield from self._part(_ANY_ITEM).searching(chain.from_iterable(rows), f"{path}[*]", found)
            return
        if max(map(len, rows), default=0) > self._length:
            found.add((f"{path}[{self._length}:]", None, False))
        elif SCALAR_TYPES.issuperset(map(type, chain.from_iterable(rows))):  # a shortcut
            return
        for index in range(self._length):
            column = [row[index] for row in rows if index < len(row)]
            yield from self._part(index).searching(column, f"{path}[{index}]", found)

    def checking(self, plain: object, sender: str, source: type) -> Steps[None]:
        """Warn of the undeclared parts of plain data, which was made of instances of the class `source`."""
        if sender in _warned or (type(plain) is dict and self._is_flat_record(plain)):  # shortcuts
            return
        found: _Found = set()
        with suppress(RecursionError):  # such data cannot be sent
            yield from self.searching((plain,), "value", found)
        if found:
            fields = {key for key, _ in sent_fields(source).values()} if is_record(source) else ()
            names = sorted({_name_of(*each, fields) for each in found})[:_MAX_SHOWN_NAMES]
            warn_once(sender, f"data that its annotation does not declare ({', '.join(names)})")


def _name_of(path: str, key: object, is_record_like: bool, fields: Collection[str]) -> str:
    if isinstance(key, str) and key.isidentifier() and (is_record_like or key in fields):
        return f"{path}.{key:.60}"
    return path if key is None else f"keys of {path}"


_cached_outline: Final = lru_cache(1024)(Outline)


def outline_of(*hints: _Hint) -> Outline:
    """Return the outline of hints, each with the module in which its quoted names are looked up."""
    with suppress(TypeError):  # the metadata of `Annotated` may be unhashable
        return _cached_outline(*hints)
    return Outline(*hints)


def warn_once(sender: str, what: str) -> None:
    """Log what a function has sent, unless it has had its warning."""
    if sender not in _warned:
        _warned.add(sender)
        logging.getLogger("wetware").warning(
            "%s has sent %s: build a value with only the declared fields, or correct the annotation",
            sender,
            what,
        )
