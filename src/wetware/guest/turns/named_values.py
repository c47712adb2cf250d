"""Stores the application's enums, named tuples and records by the names of their members and fields.

Pickle would store values and positions, whose meaning changes with the class. A *record* is a dataclass, or a
model of pydantic or attrs. Stored states name the functions that load them (`_HELPERS` in `state.py`), so
their parameters are part of the format.

Tests: `tests/durable_actors/test_changed_classes.py`.
"""

from __future__ import annotations

import copyreg
import dataclasses
import enum
from collections import UserDict, deque
from contextlib import suppress
from functools import cache, partial
from types import FunctionType, MemberDescriptorType
from typing import TYPE_CHECKING, Final, NoReturn, cast

from wetware.base.values.declared_fields import conversion_of, is_record

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from pydantic import BaseModel
    from pydantic.fields import FieldInfo

__all__ = ["ADAPTED", "CONTAINERS", "PROTOCOL", "flags_of", "is_plain_dataclass", "member_named"]
__all__ += ["own_hook", "reads_names", "reduced_dataclass", "reducers_for", "row_maker", "set_fields"]

PROTOCOL: Final = 5
CONTAINERS: Final = (list, tuple, dict, set, frozenset, deque, bytearray)
ADAPTED: Final[set[type]] = set()
"""The classes of loaded objects that have got a name or a field that was not stored."""
_CREATE: Final = vars(copyreg)["__newobj__"]
_OWN_FORMS: Final = ("__reduce__", "__reduce_ex__", "__getnewargs__", "__getnewargs_ex__")


def own_hook(kind: type, name: str) -> FunctionType | None:
    """Return a class's method for pickling, unless that is Python's own."""
    hook = getattr(kind, name, None)
    is_own = isinstance(hook, FunctionType) and hook.__module__ not in ("collections", "dataclasses")
    return hook if is_own else None


class _NameWasRead(BaseException):
    """Ends a trial of `__setstate__`, whatever that catches."""


class _TrialState(UserDict[object, object], dict[object, object]):  # type: ignore[misc]  # for `isinstance`
    def __getitem__(self, key: object) -> NoReturn:
        raise _NameWasRead if isinstance(key, str) else KeyError(key)


def reads_names(spare: object, names: Iterable[str]) -> bool:
    """Return whether an object's `__setstate__` looks up a dictionary's items, and does not unpack it.

    Unpacking would take the names for the values, and raise nothing. The trial gives it no value to change.
    """
    try:
        with suppress(Exception):
            getattr(spare, "__setstate__")(_TrialState(dict.fromkeys(names)))  # noqa: B009 - `object` lacks it
    except _NameWasRead:
        return True
    return False


def is_plain_dataclass(kind: type) -> bool:
    """Return whether a class is a dataclass that has only fields, and leaves its pickling to Python."""
    has_hook = any(own_hook(kind, name) for name in ("__getstate__", "__setstate__", "__reduce__", "__new__"))
    has_content = issubclass(kind, (*CONTAINERS, int, float, str, bytes, BaseException))
    return dataclasses.is_dataclass(kind) and not has_hook and not has_content


def reducers_for(classes: Iterable[type]) -> dict[type, Callable[[object], object]]:
    """Return the `__reduce__` for each class that format 2 stores by name. Format 1 has plain dataclasses."""
    reducers: dict[type, object] = {_RowMaker: _RowMaker.reduced}
    for kind in classes:
        if issubclass(kind, enum.Enum):
            reducers[kind] = partial(_reduced_member, tuple(each._name_ for each in kind))
        elif any(own_hook(kind, name) for name in _OWN_FORMS):
            continue
        elif issubclass(kind, tuple) and hasattr(kind, "_fields"):
            reducers[kind] = _RowMaker(kind).reduced_row
        elif is_record(kind) and not is_plain_dataclass(kind):
            reducers[kind] = _reduced_record
    return cast("dict[type, Callable[[object], object]]", reducers)  # each gets only objects of its class


# --- enums
def _reduced_member(names: tuple[str, ...], member: enum.Enum) -> object:
    kind, value = type(member), member._value_
    if member._name_ in names:
        return member_named, (kind, member._name_, value, names if isinstance(value, int) else ())
    if isinstance(member, enum.Flag) and isinstance(value, int):
        flags = [each for each in type(member) if each in member]
        return flags_of, (kind, value - sum(each._value_ for each in flags), *flags)
    return NotImplemented


def member_named(kind: type[enum.Enum], name: str, value: object, names: tuple[str, ...]) -> enum.Enum:
    """Load a member by its name, or else by its value.

    `names` has all members at the time of saving, if the value is a number. `auto()` gives a number to
    another member if one is added or removed, so it counts only if members were merely renamed.
    """
    found = kind.__members__.get(name)
    if found is None:
        found = next((each for each in kind if each._value_ == value), None)
        if found is None or (names and (found._name_ in names or len(names) != len(kind))):
            raise LookupError(
                f"it has {kind.__name__}.{name}, which the registered code lacks: keep that member, or make "
                f"it an alias of its successor, as in `{name} = SUCCESSOR`"
            )
    if found._name_ != name:
        ADAPTED.add(kind)
    return found


def flags_of(kind: type[enum.Flag], unnamed_bits: int, *flags: enum.Flag) -> enum.Flag:
    """Load a combination of flags."""
    for each in flags:
        unnamed_bits |= each._value_
    return kind(unnamed_bits)


# --- named tuples
class _RowMaker:
    """Stands for a result of `row_maker`. A state then has the names once, and not for each tuple."""

    def __init__(self, kind: type) -> None:
        self._kind = kind

    def __call__(self) -> NoReturn:
        raise AssertionError("pickle only checks that it can be called")

    def reduced(self) -> object:
        return row_maker, (self._kind, getattr(self._kind, "_fields", ()))

    def reduced_row(self, row: tuple[object, ...]) -> object:
        return self, row[:], row.__getstate__()


def row_maker(kind: type[object], stored: tuple[str, ...]) -> object:
    """Return the function that loads a named tuple from the values of the `stored` fields."""
    fields: tuple[str, ...] = getattr(kind, "_fields", stored)
    if fields == stored and issubclass(kind, tuple):
        return partial(kind.__new__, kind)
    lost, gained = set(stored) - set(fields), set(fields) - set(stored)
    if lost and gained:  # a default would replace a renamed field's value
        raise LookupError(
            f"it has {kind.__name__}.{min(lost)}, in whose place the registered code has {min(gained)}: keep "
            "that field beside the new one"
        )
    ADAPTED.add(kind)
    return lambda *values: kind(
        **{name: each for name, each in zip(stored, values, strict=True) if name in fields}
    )


# --- records
def reduced_dataclass(record: object) -> object:
    """Return the stored form of a dataclass, which is a dictionary of its fields."""
    kind: type = type(record)
    fields = {name: getattr(record, name) for name in _field_names(kind) if hasattr(record, name)}
    return _CREATE, (kind,), fields | getattr(record, "__dict__", {}), None, None, set_fields


@cache
def _field_names(kind: type) -> list[str]:
    return [each.name for each in getattr(kind, "__attrs_attrs__", None) or dataclasses.fields(kind)]


def _reduced_record(record: object) -> object:
    reduced = record.__reduce_ex__(PROTOCOL)
    if reduced[0] is not _CREATE:  # a built-in base class has its own form
        return reduced
    if type(reduced[2]) is dict:
        return *reduced, set_fields
    kind: type = type(record)
    return reduced_dataclass(record) if _takes_dictionary(kind) else reduced


@cache
def _takes_dictionary(kind: type) -> bool:
    """Return whether a record with slots expects its fields by name, and not Python's tuple or list."""
    return not own_hook(kind, "__getstate__") and reads_names(_CREATE(kind), _field_names(kind))


def set_fields(record: object, saved: dict[str, object]) -> None:
    """Restore a record, which may be frozen, have slots, or have gained or lost fields."""
    kind: type = type(record)
    restore, is_model, defaults = _traits_of(kind)
    was_model = "__pydantic_fields_set__" in saved
    fields = cast("dict[str, object]", saved["__dict__"]) if was_model else saved
    missing = [name for name in defaults if name not in fields]
    if restore is None:
        has_dict = hasattr(record, "__dict__")
        for name, value in fields.items():
            if has_dict or hasattr(kind, name):
                object.__setattr__(record, name, value)
    elif is_model and not was_model and restore.__module__.startswith("pydantic."):  # it was a dataclass
        empty = cast("type[BaseModel]", kind).model_construct().__getstate__()
        restore(record, empty | {"__dict__": fields, "__pydantic_fields_set__": set(fields)})
    else:
        restore(record, saved if is_model else fields)
    for name in missing:
        is_slot = isinstance(getattr(kind, name, None), MemberDescriptorType)
        if not (hasattr(record, name) if is_slot or is_model else name in vars(record)):
            object.__setattr__(record, name, defaults[name](record))
            ADAPTED.add(kind)
    if is_model:
        _set_private_defaults(cast("BaseModel", record))


def _set_private_defaults(model: BaseModel) -> None:
    for name, private in model.__private_attributes__.items():
        values = model.__pydantic_private__ or {}
        if name not in values and (private.default_factory or _is_default(private.default)):
            value = private.get_default(call_default_factory=True, validated_data=vars(model) | values)
            object.__setattr__(model, "__pydantic_private__", values | {name: value})
            ADAPTED.add(type(model))


@cache
def _traits_of(kind: type) -> tuple[FunctionType | None, bool, dict[str, Callable[[object], object]]]:
    """Return its `__setstate__`, whether it is a model of pydantic, and what makes each field's default."""
    defaults: dict[str, Callable[[object], object]] = {}
    for field in dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ():
        if _is_default(field.default) or _is_default(field.default_factory):
            defaults[field.name] = partial(_dataclass_default, field)
    for attribute in getattr(kind, "__attrs_attrs__", ()):
        if _is_default(attribute.default):
            defaults[attribute.name] = partial(_attrs_default, attribute.default)
    for name, info in getattr(kind, "__pydantic_fields__", {}).items():
        defaults.pop(name, None)  # a dataclass has the whole `Field` as its default
        if not info.is_required():
            defaults[name] = partial(_pydantic_default, info)
    return own_hook(kind, "__setstate__"), conversion_of(kind) == "model", defaults


def _is_default(value: object) -> bool:
    """Return False for the values with which dataclasses, attrs and pydantic mark a required field."""
    is_marker = type(value).__name__ in ("_Nothing", "PydanticUndefinedType")
    return value is not dataclasses.MISSING and not is_marker


def _dataclass_default(field: dataclasses.Field[object], _record: object) -> object:
    return field.default if field.default_factory is dataclasses.MISSING else field.default_factory()


def _attrs_default(default: object, record: object) -> object:
    if type(default).__name__ != "Factory":
        return default
    factory = getattr(default, "factory")  # noqa: B009 - attrs may be missing
    return factory(record) if getattr(default, "takes_self", False) else factory()


def _pydantic_default(info: FieldInfo, record: object) -> object:
    return info.get_default(call_default_factory=True, validated_data=getattr(record, "__dict__", {}))
