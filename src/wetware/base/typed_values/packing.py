"""Turns a value into plain data and a shape, or refuses it.

Invariants:

1. Only the listed classes, records and enums keep their type. `nearest.py` says which others are sent.
2. Only the fields of the value's plain form are sent (`base/values/declared_fields.py`).
3. The plain data shares no list or dictionary with the value, unless that contains a `Packed`.
4. A hint selects the fields of a whole column if its values are alike. Otherwise `_selected` first replaces
   each value by one that needs no hint. Both give the same shape.
"""

from __future__ import annotations

from contextlib import suppress
from contextvars import ContextVar
from enum import Enum
from functools import lru_cache, partial
from itertools import chain, islice, repeat
from operator import itemgetter
from typing import TYPE_CHECKING, Final, NoReturn, TypeVar, cast

from wetware.base.typed_values import containers, scalars
from wetware.base.typed_values.envelope import MAX_DEPTH, Packed
from wetware.base.typed_values.stand_ins import EnumMember, Record, Row, class_name, unset_keys
from wetware.base.values.declared_fields import (
    HintMismatchError,
    conversion_of,
    declared_as,
    fields_set,
    sent_fields,
)
from wetware.base.values.plain_data import refusal_of, restore_key
from wetware.base.values.plain_values import (
    MAX_ARRAY_ITEMS,
    are_flat,
    convert_records,
    has_fields,
    is_plain_dataclass,
    no_images,
    sent_rows,
    set_column,
    to_plain,
)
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
_TEXT: Final = frozenset({str})
_RECORD_CONVERSIONS: Final = frozenset({"model", "dataclass", "row mapping"})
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
        (plain,), shape = _pack_selected([value], 0, declared) if declared else _pack_column([value], 0)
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


def _pack_selected(values: Sequence[object], depth: int, declared: Declared | None) -> _Column:
    """Pack fields of records or items of containers, with only what their classes and hint declare."""
    kinds = set(map(type, values))
    if not (others := kinds - SCALAR_TYPES):
        return values, None
    kind = next(iter(others))
    if len(others) == 1 and _is_selected_by_column(kind, declared):
        return _pack_column(values, depth, declared)
    if len(kinds) == 1 and has_fields(kind):
        values = _selected_records(values, declared)
    elif declared or not _RECORD_CONVERSIONS.isdisjoint(map(conversion_of, others)):
        values = [_selected(each, declared) for each in values]
    return _pack_column(values, depth)


def _is_selected_by_column(kind: type, declared: Declared | None) -> bool:
    if kind is list or kind is tuple:
        return not (declared and declared.has_positions)
    if kind is dict:
        return not declared or declared.is_only_mapping or declared.is_only_record
    return is_plain_dataclass(kind) and not issubclass(kind, tuple)


def _pack_column(values: Sequence[object], depth: int, declared: Declared | None = None) -> _Column:
    """Pack values. With a hint, they are scalars and values of one class that `_is_selected_by_column`."""
    kinds: set[type] = set(map(type, values))
    if kinds <= SCALAR_TYPES:
        return values, None
    _check_depth(depth)
    if len(kinds) > 1:
        keys = [None if type(each) in SCALAR_TYPES else type(each) for each in values]
        return _pack_groups(values, keys, depth, declared)
    kind = kinds.pop()
    if kind is list:
        _check_cycles(values, depth, declared)
        return _pack_lists(cast("Sequence[list[object]]", values), depth + 1, declared)
    if kind is dict:
        _check_cycles(values, depth, declared)
        return _pack_dictionaries(cast("Sequence[dict[object, object]]", values), depth + 1, declared)
    if kind is tuple:
        _check_depth(depth + 2)
        plain, shape = _pack_lists(cast("Sequence[tuple[object]]", values), depth + 3, declared)
        return plain, ["as", ["tuple"], shape]
    if _is_selected_by_column(kind, None):
        return _pack_dataclasses(values, depth, declared)
    if conversion_of(kind) == "handle":  # a call takes it out of the plain data; anything else refuses it
        return values, None
    if kind is Packed:
        packed = cast("Sequence[Packed]", values)
        return [each.plain for each in packed], _mixed(range(len(packed)), [each.shape for each in packed])
    headers, parts = zip(*_split_each(values, kind), strict=True)
    return _pack_groups(parts, headers, depth + 1)


def _check_depth(depth: int) -> None:
    if depth >= MAX_DEPTH:
        raise RecursionError


def _check_cycles(values: Sequence[object], depth: int, declared: Declared | None) -> None:
    """Raise early for a value that contains itself twice, which would double the column at each level."""
    if len(values) > 1 and 2 * len({*map(id, values)}) <= len(values):
        _pack_column(list({id(each): each for each in values}.values()), depth, declared)


def _split_each(values: Sequence[object], kind: type) -> Iterable[tuple[Header | None, object]]:
    """Return the header and the part of each value of one class."""
    split = _splitter_of(kind)
    is_record = split is _split_container and has_fields(kind)
    if issubclass(kind, Enum):  # a column has few different members
        members = dict(zip(map(id, values), values, strict=True))
        found = {key: split(each) or _replaced(each) for key, each in members.items()}
        return map(found.__getitem__, map(id, values))
    if is_record and not issubclass(kind, tuple):
        return map(_split_selected, values, _selected_records(values, None))
    return [split(each) or _replaced(each) for each in values]


def _nearest(value: object) -> object:
    from wetware.base.typed_values.nearest import nearest  # most programs never need it

    return nearest(value, packs_images=_PACKS_IMAGES.get())


def _replaced(value: object) -> tuple[None, object]:
    """Return what is sent in place of a value that cannot keep its type. It needs no header."""
    return _refuse(value) if (found := _nearest(value)) is value else (None, found)


def _mixed(indexes: Iterable[int], shapes: list[object]) -> object:
    return ["mixed", list(indexes), shapes] if len(shapes) > 1 and any(shapes) else shapes[0]


def _pack_groups(
    values: Sequence[object], keys: Sequence[object], depth: int, declared: Declared | None = None
) -> _Column:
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
        plain, shape = _pack_column(group, depth + 1, declared)
        columns.append(iter(plain))
        shapes.append(["as", list(key), shape] if isinstance(key, tuple) else shape)
    return list(map(next, map(columns.__getitem__, indexes))), _mixed(indexes, shapes)


def _pack_lists(lists: Sequence[Sequence[object]], depth: int, declared: Declared | None) -> _Column:
    """Pack lists, or tuples as lists."""
    given = list(chain.from_iterable(lists))
    if declared is None:
        items, shape = _pack_column(given, depth)
    else:
        ((_, inner),) = declared.items_of(given if type(lists[0]) is list else tuple(given))
        items, shape = _pack_selected(given, depth, inner)
    if items is given or len(lists) == 1:
        return list(map(list, lists if items is given else [items])), shape and ["list", shape]
    return list(map(list, map(islice, repeat(iter(items)), map(len, lists)))), shape and ["list", shape]


def _pack_dataclasses(records: Sequence[object], depth: int, declared: Declared | None) -> _Column:
    kind: type = type(records[0])
    try:
        chosen, fields = (declared or declared_as(kind)).fields_of_record(kind)
        rows, nested = sent_rows(records, fields)
        is_regular = not nested or set(map(len, rows)) == {len(fields)}  # or a secret was left out
        if not is_regular or len(fields) > _MAX_FIELDS or issubclass(chosen, dict):
            return _pack_column(_selected_records(records, declared), depth)
        _check_depth(depth + 2)
        if nested:
            _check_cycles(records, depth, declared)
        shape = _pack_fields(rows, nested, depth + 3, _pack_selected)
    except TypedValueError:
        raise
    except AttributeError, TypeError, ValueError:  # their messages could show hidden fields
        raise TypedValueError(refusal_of(records[0])) from None
    return rows, ["as", ["record", chosen.__name__], shape]


def _pack_fields(
    rows: list[dict[str, object]],
    hints: Mapping[str, Declared | None],
    depth: int,
    pack_column: Callable[[list[object], int, Declared | None], _Column],
) -> object:
    """Pack the columns that have a hint in place, and return the shape of the rows."""
    shapes = {}
    for key, inner in hints.items():
        given = list(map(itemgetter(key), rows))
        column, shape = pack_column(given, depth, inner)
        if shape:
            shapes[key] = shape
        if column is not given:
            set_column(rows, key, column)
    return ["fields", shapes] if shapes else None


def _pack_dictionaries(
    rows: Sequence[dict[object, object]], depth: int, declared: Declared | None
) -> _Column:
    has_text_keys = _TEXT.issuperset(map(type, chain.from_iterable(rows)))
    inner = None
    if declared and declared.is_only_mapping:
        inner = declared.for_items(..., _values_of(rows), is_mapping=True)
    selects_keys = declared is not None and declared.is_only_record
    keeps_keys = not (declared and selects_keys) or declared.flat_keys.issuperset(chain.from_iterable(rows))
    if has_text_keys and keeps_keys and are_flat(rows):  # the usual rows
        return list(map(dict.copy, rows)), None
    names = rows[0].keys()
    pack_column = _pack_selected if declared else _pack_column
    if len(names) <= _MAX_FIELDS and has_text_keys and all(map(names.__eq__, map(dict.keys, rows))):
        hints = dict.fromkeys(names, inner)
        if declared and selects_keys:
            hints = {key: part[1] for key, part in declared.entries_of(hints).items()}
        kept = (
            map(dict.copy, rows)
            if len(hints) == len(names)
            else ({key: row[key] for key in hints} for row in rows)
        )
        fields = cast("list[dict[str, object]]", list(kept))
        return fields, _pack_fields(fields, cast("dict[str, Declared | None]", hints), depth, pack_column)
    if selects_keys:
        return _pack_column([_selected(row, declared) for row in rows], depth - 1)
    keys = list(chain.from_iterable(rows))
    plain_keys, key_shape = _pack_column(keys, depth)
    items, shape = pack_column(list(_values_of(rows)), depth, inner)
    pairs = zip(map(restore_key, plain_keys) if key_shape else plain_keys, items, strict=True)
    try:
        copies = [dict(islice(pairs, len(row))) for row in rows]
    except TypeError:
        raise TypedValueError("a record cannot be sent as a key: use a list of pairs") from None
    if sum(map(len, copies)) != len(keys):
        raise TypedValueError("two keys are equal as plain data, such as a date and its text: use one type")
    return copies, ["dict", key_shape, shape] if key_shape or shape else None


def _values_of(rows: Iterable[dict[object, object]]) -> Iterable[object]:
    return chain.from_iterable(map(dict.values, rows))


@lru_cache(256)
def _splitter_of(kind: type) -> _Splitter:
    name = scalars.full_name(kind)
    if name.startswith("numpy."):
        from wetware.base.typed_values import arrays

        return arrays.split
    if name.startswith("pandas.") and not issubclass(kind, tuple):  # as from `itertuples`
        from wetware.base.typed_values import frames

        return frames.split
    fields = getattr(kind, "_fields", None)
    if issubclass(kind, tuple) and type(fields) is tuple and not issubclass(kind, Enum):  # a named tuple
        header = ("row", kind.__name__, *map(str.__str__, fields))
        return lambda row: (header, list(cast("Iterable[object]", row)))
    return cast("_Splitter", scalars.SPLITTERS.get(name, _split_container))


def _split_container(value: object) -> tuple[Header | None, object] | None:
    if isinstance(value, Record):
        return _split_selected(value, value)
    if type(value) in (set, frozenset):
        return (type(value).__name__,), _sorted(cast("Collection[object]", value))
    if type(value) in containers.TYPES:
        return containers.split(value)
    if isinstance(value, Enum | EnumMember):
        return ("enum", class_name(value), value.name), value.value
    if (fields := _fields_of_row(value)) is not None:
        return ("row", class_name(value), *fields), list(cast("Iterable[object]", value))
    return _split_selected(value, _selected(value)) if _conversion(value) in _RECORD_CONVERSIONS else None


def _split_selected(value: object, selected: object) -> tuple[Header, object]:
    if isinstance(selected, Record):
        return ("record", class_name(selected), *unset_keys(selected)), selected.__plain__()
    return ("root", class_name(value)), selected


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


def _selected_records(records: Sequence[object], declared: Declared | None) -> Sequence[object]:
    """Like `_selected`, for dataclasses or models of one class."""
    selected = convert_records(records, declared, _selected, _like)
    return _refuse(records[0]) if selected[0] is records[0] else selected


def _selected(value: object, declared: Declared | None = None) -> object:
    """Return a value with only the fields that its own class and a type hint declare."""
    if declared and declared.keeps_whole(value):  # a shortcut
        return value
    kind: type = value.__class__
    conversion = conversion_of(kind)
    if conversion in ("model", "dataclass"):
        return _selected_records([value], declared)[0]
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
        return _like(
            value, [_selected(item, inner) for run, inner in declared.items_of(items) for item in run]
        )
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


def _record(name: str, fields: dict[str, object], record: object) -> Record:
    return Record(name, fields, [key for key in _unset_keys_of(record) if key in fields])


def _like(original: object, parts: object, record: object = None) -> object:
    """Return the selected items or fields of a container or a record, as a value that stands for it."""
    if type(parts) in SCALAR_TYPES:  # from a model's serializer
        return parts
    if isinstance(original, type) and issubclass(original, dict):  # a `TypedDict`
        return parts
    if isinstance(original, type) and isinstance(parts, dict):
        return _record(original.__name__, parts, record)
    if _is_replaced(original):
        original = _nearest(original)
    if type(original) in (list, tuple, set, frozenset, dict):
        return cast("Callable[[object], object]", type(original))(parts)
    if type(original) in containers.TYPES and isinstance(parts, list | dict):
        return containers.like(original, parts)
    if isinstance(parts, dict) and not isinstance(original, dict):
        return _record(class_name(original), parts, record)
    if isinstance(parts, list) and (fields := _fields_of_row(original)) is not None:
        return Row.of(class_name(original), fields, parts)
    return _refuse(original)
