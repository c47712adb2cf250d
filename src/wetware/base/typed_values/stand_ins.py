"""What a receiver gets for a record, an enum or a named tuple whose class it has not named.

The sender chooses the names of the fields. None that starts with an underscore is an attribute, or a library
could take it for one of its hooks, such as `__array_interface__`.
"""

from __future__ import annotations

from enum import Enum
from itertools import repeat
from typing import TYPE_CHECKING, Final, Self, cast

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

__all__ = ["EnumMember", "Record", "Row", "StandIn", "class_name", "fields_of", "records_of", "unset_keys"]


class StandIn:
    """The base class by which `base/values/plain_values.py` recognizes these values."""

    __slots__ = ()

    def __plain__(self) -> object:
        """Return its plain form."""
        raise NotImplementedError


class Record(StandIn):
    """The fields of a dataclass or a model: `order.total` or `order["total"]`.

    It is no `dict`, whose method would hide a field such as `items`.
    """

    __slots__ = ("_class_name", "_unset", "_values")
    _class_name: str
    _unset: Sequence[str]
    _values: dict[str, object]

    def __init__(self, name: str, values: dict[str, object], unset: Sequence[str] = ()) -> None:
        _set_unset(self, unset)
        _set_name(self, name)
        _set_values(self, values)

    def __plain__(self) -> dict[str, object]:
        return self._values

    def __getattr__(self, name: str) -> object:
        if name.startswith("_"):
            raise AttributeError(name)
        if name in self._values:
            return self._values[name]
        if name in ("get", "items", "keys", "values"):
            return getattr(self._values, name)
        raise AttributeError(f"this {self._class_name} has no {name!r}; `list(record)` has all that was sent")

    def __setattr__(self, name: str, value: object) -> None:
        if name.startswith("_"):
            object.__setattr__(self, name, value)
        else:
            self[name] = value

    def __getitem__(self, name: str) -> object:
        return self._values[name]

    def __setitem__(self, name: str, value: object) -> None:
        self._values = self._values | {name: value}  # the received data may have other readers
        self._unset = [each for each in self._unset if each != name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Record):
            return self._class_name == other._class_name and self._values == other._values
        return self._values == other

    def __hash__(self) -> int:
        return hash(frozenset((name, hash(value)) for name, value in self._values.items()))

    def __reduce__(self) -> tuple[object, ...]:
        return Record, (self._class_name, self._values.copy(), self._unset)

    def __repr__(self) -> str:
        return _describe(self._class_name, self._values.items())


# Setting a slot directly is several times faster than through `Record.__setattr__`.
_set_name: Final = vars(Record)["_class_name"].__set__
_set_unset: Final = vars(Record)["_unset"].__set__
_set_values: Final = vars(Record)["_values"].__set__


def records_of(name: str, unset: Sequence[str], rows: Sequence[dict[str, object]]) -> list[Record]:
    """Return a record for each row."""
    records = list(map(object.__new__, repeat(Record, len(rows))))
    any(map(_set_name, records, repeat(name)))
    any(map(_set_unset, records, repeat(unset)))
    any(map(_set_values, records, rows))
    return records


def fields_of(records: Iterable[Record]) -> list[dict[str, object]]:
    """Return the plain form of each record."""
    return [record._values for record in records]  # noqa: SLF001 - of this file


class EnumMember(StandIn):
    """The `name` and the `value` of an enum's member. It equals that value, and prints like it."""

    def __new__(cls, _enum: str, _name: str | None, value: object) -> Self:
        if type(value) is str:
            return cast("Self", str.__new__(_TextMember, value))
        return cast("Self", int.__new__(_IntegerMember, value)) if type(value) is int else object.__new__(cls)

    def __init__(self, enum: str, name: str | None, value: object) -> None:
        self._class_name = enum
        self.name = name
        self.value = value

    def __plain__(self) -> object:
        return self.value

    def __eq__(self, other: object) -> bool:
        # A `StrEnum` equals its value, which is all that a function with a `str` parameter gets.
        if isinstance(other, EnumMember) or (isinstance(other, Enum) and not isinstance(other, str | int)):
            return self._class_name == class_name(other) and self.value == other.value
        return self.value == other

    def __ne__(self, other: object) -> bool:  # or that of `str` or `int` would apply
        return not self == other

    def __reduce__(self) -> tuple[object, ...]:
        return EnumMember, (self._class_name, self.name, self.value)

    def __hash__(self) -> int:
        return hash(self.value)

    def __bool__(self) -> bool:
        return bool(self.value)

    def __str__(self) -> str:
        return str(self.value)

    def __repr__(self) -> str:
        return f"<{self._class_name}.{self.name}: {self.value!r}>"


class _TextMember(EnumMember, str):
    """A member that works like that of a `StrEnum`."""

    __slots__ = ()


class _IntegerMember(EnumMember, int):
    """A member that works like that of an `IntEnum`."""


class Row(tuple[object, ...]):  # noqa: SLOT001 - its fields are in its `__dict__`
    """A named tuple or a query's row: `row[0]`, `row.total` or `row["total"]`."""

    _class_name: str
    _fields: tuple[str, ...]

    @classmethod
    def of(cls, name: str, fields: tuple[str, ...], items: Iterable[object]) -> Self:
        """Create a row. `namedtuple` would compile the received names."""
        row = cls(items)
        row._class_name = name
        row._fields = fields
        attributes = vars(row)
        for field, item in zip(fields, row, strict=True):
            if field[:1] != "_":
                attributes.setdefault(field, item)
        return row

    def __getitem__(self, key: int | slice | str) -> object:  # type: ignore[override]  # it also takes names
        if isinstance(key, str) and key not in self._fields:
            raise KeyError(key)
        return super().__getitem__(self._fields.index(key) if isinstance(key, str) else key)

    def keys(self) -> list[str]:
        """Return the fields, as a row of `sqlite3` does. Without it, `dict(row)` takes items for pairs."""
        return list(self._fields)

    def _asdict(self) -> dict[str, object]:
        found: dict[str, object] = {}
        for field, item in zip(self._fields, self, strict=True):
            found.setdefault(field, item)  # of a join's equal names, the first, as by key
        return found

    def __repr__(self) -> str:
        return _describe(self._class_name, zip(self._fields, self, strict=True))


def class_name(value: object) -> str:
    """Return the name of a value's class, or of the class for which it stands."""
    if isinstance(value, Record | EnumMember | Row):
        return value._class_name  # noqa: SLF001 - of this file
    return type(value).__name__


def unset_keys(record: Record) -> Sequence[str]:
    """Return the fields that a model has only by default. A partial update must not overwrite them."""
    return record._unset  # noqa: SLF001 - of this file


def _describe(name: str, fields: Iterable[tuple[str, object]]) -> str:
    return f"{name}({', '.join(f'{key}={value!r}' for key, value in fields)})"
