"""Checks a typed call's values of numpy and pandas against the type hints, before any of them is built.

A few bytes can describe a huge array, and importing pandas takes a second. This check only asks whether such
a value could be anywhere in its parameter. `typed.py` makes the exact check, on the built value.

Tested in `tests/spawn/test_received_costs.py`.
"""

from __future__ import annotations

import sys
from collections import deque
from enum import Enum
from typing import TYPE_CHECKING, Annotated, Final, Literal, NamedTuple, TypeAlias, get_args, get_origin

from wetware.base.typed_values.envelope import MAX_DEPTH
from wetware.base.typed_values.scalars import full_name
from wetware.base.typed_values.unpacking import plain_type_of
from wetware.base.typed_values.without_libraries import has_replacement
from wetware.base.values.declared_fields import conversion_of, hints_of, sent_fields, unaliased, written_hints
from wetware.errors import TypedValueError
from wetware.spawn.calls.signatures import signature_and_hints

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Packed

__all__ = ["UnwantedTypeError", "checking_libraries", "checking_libraries_of"]

_ALL: Final = frozenset({"numpy", "pandas", "times"})
"""The groups of types that a hint can admit. pandas' times are subclasses of those in `datetime`."""
_CLASS_NAMES: Final[dict[object, str]] = {
    "array": "ndarray",
    "frame": "DataFrame",
    "series": "Series",
    "index": "Index",
    "timestamp": "Timestamp",
    "timedelta": "Timedelta",
}
_CONTAINER_TYPES: Final = (list, tuple, dict, set, frozenset, deque)
_LIST_CLASSES: Final = ("builtins.list", "builtins.tuple", "collections.Sequence", "collections.Iterable")
"""Their hints admit the group "lists": an array becomes its lists, without numpy."""
_MAX_HINTS: Final = 1024
"""A recursive generic alias can expand without end."""


class UnwantedTypeError(TypedValueError):
    """An argument has a value that the hint of its parameter does not admit."""


class _Parameter(NamedTuple):
    name: str
    hint: object
    admitted: frozenset[str]


_NO_PARAMETER: Final = _Parameter("", None, frozenset())


class _Parameters(NamedTuple):
    """The parameters of the parts of a call, by position or by name, and that of any further part."""

    listed: dict[object, _Owner]
    rest: _Parameter = _NO_PARAMETER


_Owner: TypeAlias = _Parameter | _Parameters
_Entry: TypeAlias = tuple[object, _Owner]
"""A value of a column as plain data, and the parameter to which it belongs."""


class _Column(NamedTuple):
    """Entries as two lists, which take much less memory than a tuple for each."""

    values: list[object]
    owners: list[_Owner]

    def entries(self) -> Iterator[_Entry]:
        return zip(self.values, self.owners, strict=True)

    def entry(self, position: int) -> _Entry:
        return self.values[position], self.owners[position]


def checking_libraries(function: Callable[..., object], packed: Packed) -> Steps[bool]:
    """Return whether a numpy value goes to a parameter that admits it. Raises `UnwantedTypeError`."""
    signature, hints, *_ = signature_and_hints(function)
    positional = _Parameters({})
    named = _Parameters({})
    admitted = {name: _admitted_by(hints.get(name, object)) for name in signature.parameters}
    if any(each & _ALL for each in admitted.values()):  # then all of the call's arrays may be built
        admitted = {name: each & _ALL for name, each in admitted.items()}
    for index, (name, declared) in enumerate(signature.parameters.items()):
        parameter = _Parameter(name, hints.get(name, object), admitted[name])
        if declared.kind is declared.VAR_POSITIONAL:
            positional = positional._replace(rest=parameter)
        elif declared.kind is declared.VAR_KEYWORD:
            named = named._replace(rest=parameter)
        if declared.kind in (declared.POSITIONAL_ONLY, declared.POSITIONAL_OR_KEYWORD):
            positional.listed[index] = parameter
        if declared.kind in (declared.POSITIONAL_OR_KEYWORD, declared.KEYWORD_ONLY):
            named.listed[name] = parameter
    return _checking([(packed.plain, _Parameters({0: positional, 1: named}))], packed.shape, 0)


def checking_libraries_of(name: str, hint: object, packed: Packed) -> Steps[bool]:
    """Like `checking_libraries`, for one value and its hint."""
    return _checking([(packed.plain, _Parameter(name, hint, _admitted_by(hint)))], packed.shape, 0)


def _checking(entries: Iterable[_Entry], shape: object, depth: int) -> Steps[bool]:
    """Follow a shape through its column as `Unpacker` does, but with the parameter of each value."""
    if shape is None or depth > MAX_DEPTH:
        return False
    column = _Column([], [])
    for value, owner in entries:
        column.values.append(value)
        column.owners.append(owner)
        yield 1
    parts: Iterable[tuple[Iterable[_Entry], object]] = ()
    match shape:
        case ["list", inner]:
            parts = [(_items(column), inner)]
        case ["dict", key_shape, inner]:
            parts = [(_items(column, are_keys=True), key_shape), (_items(column), inner)]
        case ["fields", dict(shapes)]:
            parts = ((_field(column, name), inner) for name, inner in shapes.items())
        case ["as", list(header), inner]:
            if header[:1] in (["numpy"], ["pandas"]) and _is_admitted(header, column.owners):
                return True  # an array of objects or a frame can hold anything
            parts = [(column.entries(), inner)]
        case ["mixed", list(indexes), list(shapes)] if len(shapes) <= len(column.values):
            positions: dict[int, list[int]] = {}
            for position, index in enumerate(indexes):
                positions.setdefault(index, []).append(position)
                yield 1
            parts = ((map(column.entry, group), shapes[index]) for index, group in positions.items())
    wants_numpy = False
    for part, inner in parts:
        yield 1
        wants_numpy |= yield from _checking(part, inner, depth + 1)
    return wants_numpy


def _items(column: _Column, *, are_keys: bool = False) -> Iterator[_Entry]:
    """Return the entries of the items in a column of lists or dictionaries. `Unpacker` refuses any other."""
    for value, owner in column.entries():
        if isinstance(value, dict):
            for key, item in value.items():
                yield (key, _part_of(owner, None)) if are_keys else (item, _part_of(owner, key))
        elif isinstance(value, list | tuple):
            for index, item in enumerate(value):
                yield item, _part_of(owner, index)


def _field(column: _Column, key: object) -> Iterator[_Entry]:
    for row, owner in column.entries():
        if not isinstance(row, dict):
            raise TypeError("its data does not match its shape")
        yield row[key], _part_of(owner, key)


def _part_of(owner: _Owner, key: object) -> _Owner:
    return owner if isinstance(owner, _Parameter) else owner.listed.get(key, owner.rest)


def _is_admitted(header: list[object], owners: Iterable[_Owner]) -> bool:
    """Return whether a header's values must be built, or can stay plain data. Raises `UnwantedTypeError`."""
    library, form, *_ = header
    group = "times" if library == "pandas" and form in ("timestamp", "timedelta") else library
    # A scalar such as a `timedelta64` has no plain type, but is small, and converts to a number or text.
    is_harmless = plain_type_of(header) or (header[:2] == ["numpy", "scalar"] and "numpy" in sys.modules)
    is_admitted = False
    for owner in owners:
        name, hint, admitted = owner if isinstance(owner, _Parameter) else _NO_PARAMETER
        if group in admitted:
            is_admitted = True
        elif not (is_harmless or (form == "array" and "lists" in admitted and has_replacement(header))):
            found = _CLASS_NAMES.get(form, f"{library}'s {form!s:.20}")
            wanted = hint.__name__ if isinstance(hint, type) else hint
            raise UnwantedTypeError(
                f"{name} must be {wanted}, not {found} or a value that contains one"
                if name
                else f"the function has no parameter for this {found}"
            )
    return is_admitted


def _admitted_by(hint: object) -> frozenset[str]:
    """Return the groups of types that a value of a hint can be or contain. If in doubt, that is all."""
    admitted: set[str] = set()
    hints = [hint]
    for each in hints:
        kind = get_origin(each) or each
        name = full_name(kind) if isinstance(kind, type) else ""
        if name in _LIST_CLASSES:
            admitted.add("lists")
        if name.startswith("numpy."):
            admitted.add("numpy")
        elif name in ("datetime.datetime", "datetime.timedelta"):
            admitted.add("times")
        elif (inner := _inner_hints(each)) is None or len(hints) > _MAX_HINTS:
            return _ALL
        else:
            hints += [part for part in inner if part not in hints]
    return frozenset(admitted)


def _inner_hints(hint: object) -> Sequence[object] | None:
    """Return the hints of a value's parts or alternatives, or None if it may be or contain anything."""
    origin = get_origin(hint)
    if hint is None or hint is ... or origin is Literal:
        return ()
    if (meant := unaliased(hint)) is not hint:
        return [meant]
    if origin is Annotated:
        return get_args(hint)[:1]
    if origin is not None:  # a generic class of the application's also has fields of its own
        is_standard = origin.__module__ in ("builtins", "collections", "collections.abc", "types", "typing")
        return (get_args(hint) or None) if is_standard else [origin, *get_args(hint)]
    if not isinstance(hint, type) or hint is object or full_name(hint).startswith("pandas."):
        return None
    if conversion_of(hint) in ("dataclass", "model"):
        return [field for _, field in sent_fields(hint).values()]
    if hasattr(hint, "_fields") or hasattr(hint, "__required_keys__"):  # a named tuple or a `TypedDict`
        hints = hints_of(hint)
        return [hints.get(name, object) for name in getattr(hint, "_fields", None) or written_hints(hint)]
    if issubclass(hint, Enum):
        return ()
    # Under a metaclass, as of `Iterable` or a protocol, `isinstance` can accept any class.
    return None if type(hint) is not type or issubclass(hint, _CONTAINER_TYPES) else ()
