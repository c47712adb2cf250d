"""Turns a value into plain data and a shape, or refuses it.

Invariants:

1. Only the listed classes, records and enums keep their type. `nearest.py` says which others are sent.
2. Only the fields of the value's plain form are sent (`base/values/declared_fields.py`).
3. The plain data shares no list or dictionary with the value, unless that contains a `Packed`.
"""

from __future__ import annotations

from contextlib import suppress
from contextvars import ContextVar
from enum import Enum
from functools import lru_cache, partial
from itertools import chain, islice
from typing import TYPE_CHECKING, Final, NoReturn, TypeVar, cast

from wetware.base.typed_values import containers, scalars
from wetware.base.typed_values.envelope import MAX_DEPTH, Packed
from wetware.base.typed_values.stand_ins import EnumMember, Record, Row, class_name, unset_keys
from wetware.base.values.declared_fields import HintMismatchError, conversion_of, fields_set, sent_fields
from wetware.base.values.plain_data import refusal_of, restore_key
from wetware.base.values.plain_values import MAX_ARRAY_ITEMS, convert_record, no_images, to_plain
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

    from wetware.base.typed_values.envelope import Header
    from wetware.base.values.declared_fields import Declared

    _Column = tuple[Sequence[object], object]
    """The plain data of several values, and their shape."""
    _Splitter = Callable[[object], tuple[Header | None, object] | None]

__all__ = ["RAW_ARRAY_BYTES", "SCALAR_TYPES", "pack", "with_packed_images", "with_raw_arrays"]

_T = TypeVar("_T")

SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
_MAX_FIELDS: Final = 64
_TOO_DEEP: Final = "the data is nested too deeply, or contains itself"

RAW_ARRAY_BYTES: Final[ContextVar[int | None]] = ContextVar("raw_array_bytes", default=None)
"""How many more bytes of arrays may be raw although they could be lists; None if all must become lists."""
_MAX_OPTIONAL_RAW_BYTES: Final = 16 << 20
"""Beyond this total, an array is a list if it can be. Zeros take less space so, and their message may fit."""
_PACKS_IMAGES: Final = ContextVar("packs_images", default=False)


def with_packed_images(packing: Callable[[], _T]) -> _T:
    """Call a function in which `pack` replaces an image by the result of `pack_image`, not by a PNG."""
    token = _PACKS_IMAGES.set(True)
    try:
        return packing()
    finally:
        _PACKS_IMAGES.reset(token)


def with_raw_arrays(packing: Callable[[], _T], optional_bytes: int = _MAX_OPTIONAL_RAW_BYTES) -> _T:
    """Call a function in which `pack` sends large arrays of numbers as bytes. Wetware 0.4 refuses those."""
    token = RAW_ARRAY_BYTES.set(optional_bytes)
    try:
        return packing()
    finally:
        RAW_ARRAY_BYTES.reset(token)


def pack(value: object, declared: Declared | None = None) -> Packed:
    """Pack a value, of which a type hint may select the fields. Raises `TypedValueError`."""
    if type(value) in SCALAR_TYPES:
        return Packed(value)
    try:
        (plain,), shape = _pack_column([_selected(value, declared) if declared else value], 0)
    except RecursionError:
        with suppress(RecursionError, ValueError):  # the latter from comparing an array
            # Plain data has no shape, and so may be deeper than one.
            if (plain := to_plain(value, MAX_ARRAY_ITEMS, no_images, declared)) == value:
                return Packed(plain)
        raise TypedValueError(_TOO_DEEP) from None
    except (HintMismatchError, TypedValueError) as error:  # anew, without a frame for each level
        raise TypedValueError(str(error)) from None
    return Packed(plain, shape)


def _refuse(value: object) -> NoReturn:
    raise TypedValueError(refusal_of(value))


def _pack_column(values: Sequence[object], depth: int) -> _Column:
    kinds = set(map(type, values))
    if kinds <= SCALAR_TYPES:
        return values, None
    if depth >= MAX_DEPTH:
        raise RecursionError
    if len(kinds) > 1:
        return _pack_groups(
            values, [None if type(each) in SCALAR_TYPES else type(each) for each in values], depth
        )
    if kinds <= {list, dict} and 2 * len({*map(id, values)}) <= len(values):
        # A value that contains itself twice would double the column at each level. One copy shows that.
        _pack_column(list({id(each): each for each in values}.values()), depth)
    kind = kinds.pop()
    if kind is list:
        lists = cast("Sequence[list[object]]", values)
        items, shape = _pack_column(list(chain.from_iterable(lists)), depth + 1)
        rest = iter(items)
        return [list(islice(rest, len(each))) for each in lists], shape and ["list", shape]
    if kind is dict:
        return _pack_dictionaries(cast("Sequence[dict[object, object]]", values), depth + 1)
    if conversion_of(kind) == "handle":  # a call takes it out of the plain data; anything else refuses it
        return values, None
    if kind is Packed:
        packed = cast("Sequence[Packed]", values)
        return [each.plain for each in packed], _mixed(range(len(packed)), [each.shape for each in packed])
    split = _splitter_of(kind)
    headers, parts = zip(*[split(each) or _replaced(each) for each in values], strict=True)
    return _pack_groups(parts, headers, depth + 1)


def _nearest(value: object) -> object:
    from wetware.base.typed_values.nearest import nearest  # most programs never need it

    return nearest(value, packs_images=_PACKS_IMAGES.get())


def _replaced(value: object) -> tuple[None, object]:
    """Return what is sent in place of a value that cannot keep its type. It needs no header."""
    return _refuse(value) if (found := _nearest(value)) is value else (None, found)


def _mixed(indexes: Iterable[int], shapes: list[object]) -> object:
    return ["mixed", list(indexes), shapes] if len(shapes) > 1 and any(shapes) else shapes[0]


def _pack_groups(values: Sequence[object], keys: Sequence[object], depth: int) -> _Column:
    """Pack the values of each key as one column. A key that is a tuple is their header."""
    numbers = {key: number for number, key in enumerate(dict.fromkeys(keys))}
    if len(numbers) == 1 and isinstance(header := keys[0], tuple):  # a shortcut
        plain, shape = _pack_column(values, depth + 1)
        return plain, ["as", list(header), shape]
    indexes = list(map(numbers.__getitem__, keys))
    groups: list[list[object]] = [[] for _ in numbers]
    for index, value in zip(indexes, values, strict=True):
        groups[index].append(value)
    columns = []
    shapes = []
    for key, group in zip(numbers, groups, strict=True):
        plain, shape = _pack_column(group, depth + 1)
        columns.append(iter(plain))
        shapes.append(["as", list(key), shape] if isinstance(key, tuple) else shape)
    return [next(columns[index]) for index in indexes], _mixed(indexes, shapes)


def _pack_dictionaries(rows: Sequence[dict[object, object]], depth: int) -> _Column:
    names = rows[0].keys()
    keys = list(chain.from_iterable(rows))
    if len(names) <= _MAX_FIELDS and {*map(type, keys)} <= {str} and all(row.keys() == names for row in rows):
        copies = [row.copy() for row in rows]
        shapes = {}
        for name in names:
            given = [row[name] for row in rows]
            column, shape = _pack_column(given, depth)
            if shape:
                shapes[name] = shape
            if column is not given:
                for row, item in zip(copies, column, strict=True):
                    row[name] = item
        return copies, ["fields", shapes] if shapes else None
    plain_keys, key_shape = _pack_column(keys, depth)
    items, shape = _pack_column([item for row in rows for item in row.values()], depth)
    pairs = zip(map(restore_key, plain_keys) if key_shape else plain_keys, items, strict=True)
    try:
        copies = [dict(islice(pairs, len(row))) for row in rows]
    except TypeError:
        raise TypedValueError("a record cannot be sent as a key: use a list of pairs") from None
    if sum(map(len, copies)) != len(keys):
        raise TypedValueError("two keys are equal as plain data, such as a date and its text: use one type")
    return copies, ["dict", key_shape, shape] if key_shape or shape else None


@lru_cache(256)
def _splitter_of(kind: type) -> _Splitter:
    name = scalars.full_name(kind)
    if name.startswith("numpy."):
        from wetware.base.typed_values import arrays

        return arrays.split
    if name.startswith("pandas.") and not issubclass(kind, tuple):  # as from `itertuples`
        from wetware.base.typed_values import frames

        return frames.split
    return cast("_Splitter", scalars.SPLITTERS.get(name, _split_container))


def _split_container(value: object) -> tuple[Header | None, object] | None:
    if type(value) is tuple:
        return ("tuple",), list(value)
    if type(value) in (set, frozenset):
        return (type(value).__name__,), _sorted(cast("Collection[object]", value))
    if type(value) in containers.TYPES:
        return containers.split(value)
    if isinstance(value, Enum | EnumMember):
        return ("enum", class_name(value), value.name), value.value
    if isinstance(value, Record):
        return ("record", class_name(value), *unset_keys(value)), value.__plain__()
    if (fields := _fields_of_row(value)) is not None:
        return ("row", class_name(value), *fields), list(cast("Iterable[object]", value))
    if _conversion(value) in ("model", "dataclass", "row mapping"):
        selected = _selected(value)
        return (
            _split_container(selected)
            if isinstance(selected, Record)
            else (("root", class_name(value)), selected)
        )
    return None


def _conversion(value: object) -> str | None:
    kind: type = value.__class__
    return conversion_of(kind)


def _fields_of_row(value: object) -> tuple[str, ...] | None:
    if _conversion(value) == "row" or (isinstance(value, tuple) and hasattr(value, "_fields")):
        names = value._fields if hasattr(value, "_fields") else cast("Mapping[str, object]", value).keys()
        return tuple(map(str.__str__, names))  # SQLAlchemy has subclasses
    return None


def _sorted(items: Collection[object]) -> list[object]:
    """Order a set like its plain form. A repeated call must have the same arguments."""
    plain = partial(to_plain, max_items=MAX_ARRAY_ITEMS, image=no_images)
    try:
        return sorted(items, key=plain)
    except TypeError:
        return sorted(items, key=lambda item: repr(plain(item)))


def _selected(value: object, declared: Declared | None = None) -> object:
    """Return a value with only the fields that its own class and a type hint declare."""
    if declared and declared.keeps_whole(value):  # a shortcut
        return value
    kind: type = value.__class__
    conversion = conversion_of(kind)
    if conversion in ("model", "dataclass"):
        record = convert_record(value, declared, _selected, _like)
        return _refuse(value) if record is value else record
    if conversion == "row mapping" or (declared and isinstance(value, Record)):
        fields = value.__plain__() if isinstance(value, Record) else dict(cast("Mapping[str, object]", value))
        return _like(_meant(value, declared), _selected(fields, declared), value)
    if declared and conversion == "handle":
        return declared.select_in_handle(value)
    if declared is None or not _may_have_fields(value):
        return value
    if isinstance(value, Enum | EnumMember) and declared.takes_as_record(value):
        return _selected(value.value, declared)  # its own `name` is not the record's
    if _is_replaced(value) and (found := _nearest(value)) is not value:
        return _selected(found, declared)
    if isinstance(value, set | frozenset):
        return _like(value, _selected(list(value), declared))
    if kind in containers.TYPES:
        return _like(value, _selected(containers.split(value)[1], declared))
    if isinstance(value, dict) or declared.takes_as_record(value):
        entries = {key: _selected(*part) for key, part in declared.entries_of(value).items()}
        return entries if type(value) is dict else _like(_meant(value, declared), entries)
    if isinstance(value, list | tuple) or conversion == "row":
        items = value if isinstance(value, list) else tuple(cast("Iterable[object]", value))
        return _like(value, [_selected(*part) for part in declared.items_of(items)])
    if not declared.names_class(kind):  # a frame has all its columns, although the hint is `list[User]`
        raise declared.mismatch(kind)
    return value


def _is_replaced(value: object) -> bool:
    """Return whether a value that is no record may be sent as another type."""
    is_listed = type(value) in (list, dict, tuple, set, frozenset) or type(value) in containers.TYPES
    is_listed |= scalars.full_name(type(value)).startswith(("numpy.", "pandas."))
    return not (is_listed or isinstance(value, Enum | EnumMember) or _fields_of_row(value) is not None)


def _meant(value: object, declared: Declared | None) -> object:
    """Return the one record that a hint names, or else the value, whose class may have further fields."""
    if declared and declared.has_only_records and len(declared.records) == 1:
        return next(iter(declared.records))
    return value


def _may_have_fields(value: object) -> bool:
    if isinstance(value, Enum | EnumMember):
        return _may_have_fields(value.value)
    if _conversion(value) == "handle":
        return False
    name = scalars.full_name(type(value))
    is_number = name.startswith("numpy.") and getattr(value, "shape", None) == () and name != "numpy.ndarray"
    return not (type(value) in SCALAR_TYPES or name in scalars.SPLITTERS or is_number)


def _unset_keys_of(record: object) -> Sequence[str]:
    if isinstance(record, Record):
        return unset_keys(record)
    given = fields_set(record)
    kind: type = type(record)
    return () if given is None else [key for name, (key, _) in sent_fields(kind).items() if name not in given]


def _like(original: object, parts: object, record: object = None) -> object:
    """Return the selected items or fields of a container or a record, as a value that stands for it."""
    if type(parts) in SCALAR_TYPES:  # from a model's serializer
        return parts
    if isinstance(original, type) and issubclass(original, dict):  # a `TypedDict`
        return parts
    if _is_replaced(original):
        original = _nearest(original)
    if type(original) in (list, tuple, set, frozenset, dict):
        return cast("Callable[[object], object]", type(original))(parts)
    if type(original) in containers.TYPES and isinstance(parts, list | dict):
        return containers.like(original, parts)
    if isinstance(parts, dict) and not isinstance(original, dict):
        name = original.__name__ if isinstance(original, type) else class_name(original)
        return Record(name, parts, [key for key in _unset_keys_of(record) if key in parts])
    if isinstance(parts, list) and (fields := _fields_of_row(original)) is not None:
        return Row.of(class_name(original), fields, parts)
    return _refuse(original)
