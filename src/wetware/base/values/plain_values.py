"""Converts dates, arrays, images, records and the like to plain data, in the host and in guests.

Invariants:

1. Plain data is unchanged, and no package is imported to recognise a value.
2. A received image is built from its pixels, so no image decoder reads what a guest has sent.
3. This file imports only the standard library and `declared_fields.py`: `agents/tools.py` sends both to
   interpreters of any version.
4. Only the fields that `declared_fields.py` selects are sent. A value that it refuses is replaced by the
   error, which `plain_data.encode` reports.
"""

from __future__ import annotations

import importlib
import sys
from collections import ChainMap, UserDict, UserList, deque
from collections.abc import ItemsView, KeysView, ValuesView
from contextlib import suppress
from functools import lru_cache, partial
from itertools import chain, repeat
from keyword import iskeyword
from operator import itemgetter, setitem
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

if __package__:  # otherwise that file's source has already run in this module
    from wetware.base.values.declared_fields import (
        Declared,
        HintMismatchError,
        conversion_of,
        declared_as,
        is_root_model,
    )

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    _ImageConverter = Callable[[str, int, int, bytes], object]
    _Converter = Callable[..., object]
    _Rebuilder = Callable[..., object]
    _Fields = Mapping[str, tuple[str, Declared | None]]

__all__ = ["MAX_ARRAY_ITEMS", "no_images", "pack_image", "to_plain", "to_sendable", "unpack_images"]
__all__ += ["IMAGE_KEY", "are_flat", "has_fields", "is_plain_dataclass", "sent_rows", "set_column"]
__all__ += ["DecimalText", "as_built_in", "convert_records", "is_image", "is_instance_of", "marking_decimals"]

MAX_ARRAY_ITEMS: Final = 1 << 19
MAX_IMAGE_SIDE: Final = 1 << 15
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
IMAGE_KEY: Final = "$wetware.image"
_PNG_COLOUR_TYPES: Final = {"L": 0, "RGB": 2, "RGBA": 6}
"""The modes in which images are sent. A pixel has one byte for each letter."""


class DecimalText(str):
    """The text of a decimal, in data that was converted with `marking_decimals`."""

    __slots__ = ()


def as_built_in(value: Any, max_items: int = MAX_ARRAY_ITEMS) -> Any:
    """Return one of the standard library's other collections as a list or a dict, and anything else as is."""
    if type(value) in (MappingProxyType, ChainMap, UserDict) or is_instance_of(
        value, "builtins", "frozendict"
    ):
        return dict(value)
    is_view = isinstance(value, KeysView | ValuesView | ItemsView)
    if is_view or type(value) in (deque, range, UserList) or is_instance_of(value, "array", "array"):
        with suppress(OverflowError):  # from the length of a range
            return list(value) if len(value) <= max_items else value
    return value


@lru_cache(256)
def has_fields(kind: type) -> bool:
    """Return whether a class is a dataclass or a model that is sent as its fields."""
    return conversion_of(kind) in {"model", "dataclass"} and not is_root_model(kind)


@lru_cache(256)
def is_plain_dataclass(kind: type) -> bool:
    """Return whether a class is a dataclass of which no serializer can change a field."""
    return conversion_of(kind) == "dataclass" and "__pydantic_serializer__" not in vars(kind)


def set_column(rows: Sequence[dict[str, object]], key: str, column: Sequence[object]) -> None:
    """Give each row its item of a column."""
    any(map(setitem, rows, repeat(key), column))


def are_flat(rows: Iterable[dict[Any, object]]) -> bool:
    """Return whether dictionaries have only scalars as values."""
    return _SCALAR_TYPES.issuperset(map(type, chain.from_iterable(map(dict.values, rows))))


@lru_cache(1024)
def _row_reader(*fields: tuple[str, str]) -> Callable[[Iterable[object]], list[dict[str, object]]]:
    """Compile a function that reads attributes as keys. It takes half the time of a loop with `getattr`."""
    items = []
    for index, (name, _) in enumerate(fields):
        is_plain = name.isascii() and name.isidentifier() and not iskeyword(name)
        value = f"each.{name}" if is_plain else f"getattr(each, fields[{index}][0])"
        items.append(f"key_{index}: {value}")
    names = {f"key_{index}": key for index, (_, key) in enumerate(fields)} | {"fields": fields}
    source = f"lambda records: [{{{', '.join(items)}}} for each in records]"
    return eval(source, names)  # type: ignore[no-any-return]  # noqa: S307 - as `dataclass` does


def sent_rows(
    records: Sequence[object], fields: _Fields
) -> tuple[list[dict[str, object]], dict[str, Declared | None]]:
    """Return each record's fields, without secrets, and the hints of the keys that have more than scalars."""
    rows = _row_reader(*[(name, key) for name, (key, _) in fields.items()])(records)
    nested: dict[str, Declared | None] = {}
    for key, inner in () if are_flat(rows) else dict(fields.values()).items():
        if not _SCALAR_TYPES.issuperset(map(type, map(itemgetter(key), rows))):
            nested[key] = inner
            kinds: set[type] = {row[key].__class__ for row in rows}
            secrets = {kind for kind in kinds if conversion_of(kind) == "secret"}
            for row in rows if secrets else ():
                if row[key].__class__ in secrets:
                    del row[key]
    return rows, nested


@lru_cache(256)
def _dump_options(kind: Any) -> dict[str, bool]:
    option = "exclude_computed_fields"  # since 2.12
    is_known = option in (kind.__pydantic_serializer__.to_python.__text_signature__ or "")
    return {"by_alias": False, "warnings": False} | ({option: True} if is_known else {})


def _dumps(records: Sequence[Any], names: Iterable[str]) -> list[object]:
    """Return the fields of records of one class. Only pydantic knows all that a model excludes or masks."""
    kind: type = type(records[0])
    if "_sa_class_manager" in vars(kind):  # after a commit, SQLModel dumps only the fields that were read
        for record in records:
            for name in names:
                getattr(record, name)
    if "__pydantic_serializer__" in vars(kind):
        dump, options = records[0].__pydantic_serializer__.to_python, _dump_options(kind)
        return [dump(record, **options) for record in records]
    if conversion_of(kind) == "model":
        return [each.dict()["__root__"] if "__root__" in each.__fields__ else each.dict() for each in records]
    return [{name: getattr(record, name) for name in names} for record in records]


def _keep_sent_column(
    values: Sequence[object],
    dumps: Sequence[Any],
    declared: Declared | None,
    convert: _Converter,
    rebuild: _Rebuilder,
) -> Sequence[object]:
    """Like `_keep_sent_fields`, for several values and their dumps."""
    kinds: set[type] = set(map(type, values))
    if kinds <= _SCALAR_TYPES and _SCALAR_TYPES.issuperset(map(type, dumps)):
        return dumps
    is_one_record = len(kinds) == 1 and has_fields(kinds.pop()) and set(map(type, dumps)) == {dict}
    if is_one_record and (len(dumps) == 1 or len(set(map(tuple, dumps))) == 1):
        return _keep_sent_records(values, dumps, declared, convert, rebuild)
    pairs = zip(values, dumps, strict=True)
    return [_keep_sent_fields(value, dumped, declared, convert, rebuild) for value, dumped in pairs]


def _keep_sent_records(
    records: Sequence[object],
    dumps: Sequence[dict[str, object]],
    declared: Declared | None,
    convert: _Converter,
    rebuild: _Rebuilder,
) -> list[object]:
    """Like `_keep_sent_fields`, for records of one class whose dumps have the same keys."""
    kind: type = type(records[0])
    chosen, fields = (declared or declared_as(kind)).fields_of_record(kind)
    if dumps[0].keys() != fields.keys():
        if not all(hasattr(each, name) for name in dumps[0] if name not in fields for each in records):
            raise ValueError("a serializer has renamed the fields")
        fields = {name: field for name, field in fields.items() if name in dumps[0]}
    given, nested = sent_rows(records, fields)
    rows = [{key: dump[name] for name, (key, _) in fields.items()} for dump in dumps]
    for key, inner in dict(fields.values()).items() if nested or not are_flat(rows) else ():
        if key in nested or not _SCALAR_TYPES.issuperset(map(type, map(itemgetter(key), rows))):
            sent, values = [], []
            for row, own in zip(rows, given, strict=True):
                if key in own:
                    sent.append(row)
                    values.append(own[key])
                else:
                    del row[key]
            column = _keep_sent_column(values, [row[key] for row in sent], inner, convert, rebuild)
            set_column(sent, key, column)
    return list(map(rebuild, repeat(chosen), rows, records))


def _keep_sent_fields(
    value: Any, dumped: object, declared: Declared | None, convert: _Converter, rebuild: _Rebuilder
) -> object:
    """Reduce the dump of a value to `sent_fields`, at every depth. See `convert_records`."""
    kind: type = type(value)
    if type(dumped) in _SCALAR_TYPES and not is_root_model(kind):
        return dumped if kind in _SCALAR_TYPES else rebuild(value, dumped)
    if dumped is value:
        return convert(value, declared=declared)
    if conversion_of(kind) in {"model", "dataclass"}:
        if isinstance(dumped, dict) and not is_root_model(kind):
            return _keep_sent_records([value], [dumped], declared, convert, rebuild)[0]
        _, fields = (declared or declared_as(kind)).fields_of_record(kind)
        if is_root_model(kind):
            for name, (_, inner) in fields.items():
                return _keep_sent_fields(getattr(value, name), dumped, inner, convert, rebuild)
            return value  # its only field is hidden
    original = value
    if not isinstance(value, dict | list | tuple):  # or a deque would hide its records from the rules below
        value = as_built_in(value)
    if not isinstance(dumped, dict | list | tuple):
        dumped = as_built_in(dumped)
    if isinstance(value, dict) and isinstance(dumped, dict) and dumped.keys() <= value.keys():
        parts = declared.entries_of(value) if declared else {key: (value[key], None) for key in dumped}
        kept = {
            key: _keep_sent_fields(item, dumped[key], inner, convert, rebuild)
            for key, (item, inner) in parts.items()
            if key in dumped
        }
        return rebuild(original, kept if _SCALAR_TYPES.issuperset(map(type, kept)) else convert(kept))
    if isinstance(value, list | tuple) and isinstance(dumped, list | tuple) and len(value) == len(dumped):
        if declared and declared.takes_as_record(value):
            return convert(value, declared=declared)
        reduced: list[object] = []
        for run, inner in declared.items_of(value) if declared else [(value, None)]:
            dumps = dumped[len(reduced) : len(reduced) + len(run)]
            reduced += _keep_sent_column(run, dumps, inner, convert, rebuild)
        return rebuild(original, reduced)
    items = (
        dumped.values() if isinstance(dumped, dict) else dumped if isinstance(dumped, list | tuple) else ()
    )
    if any(isinstance(as_built_in(item), dict | list | tuple) for item in items):
        raise ValueError("a serializer has rearranged what may be records, so their extras cannot be found")
    return convert(dumped, declared=declared if isinstance(value, dict | set | frozenset) else None)


def convert_records(
    records: Sequence[object], declared: Declared | None, convert: _Converter, rebuild: _Rebuilder
) -> Sequence[object]:
    """Return the sent fields of dataclasses or models of one class, or else `records`.

    `convert` gets each remaining value and its `declared`. `rebuild` gets each container or the class by
    which a record is sent, the dict or list of its converted parts, and for a record its instance.
    Raises `HintMismatchError`.
    """
    kind: type = type(records[0])
    claimed: type = records[0].__class__  # a lazy proxy has that of its record
    declared = declared or declared_as(claimed)
    try:
        chosen, fields = declared.fields_of_record(kind)
        if not is_plain_dataclass(kind):
            return _keep_sent_column(records, _dumps(records, fields), declared, convert, rebuild)
        rows, nested = sent_rows(records, fields)
        for key, inner in nested.items():
            for row in rows:
                if key in row:
                    row[key] = convert(row[key], declared=inner)
        return list(map(rebuild, repeat(chosen), rows, records))
    except AttributeError, TypeError, ValueError:  # their messages could show hidden fields
        return records


def _plain_records(
    records: Sequence[object], max_items: int, image: _ImageConverter, declared: Declared | None
) -> Sequence[object]:
    """Like `convert_records`, but return a `HintMismatchError` in place of a single record."""
    convert = partial(to_plain, max_items=max_items, image=image)
    try:
        return convert_records(records, declared, convert, lambda _original, parts, _record=None: parts)
    except HintMismatchError as error:
        return [error.with_traceback(None)] if len(records) == 1 else records


def _plain_items(
    items: Sequence[object], max_items: int, image: _ImageConverter, declared: Declared | None
) -> list[object] | None:
    """Convert the items of a list together. Return None if they are not alike, or if any is refused."""
    kinds: set[type] = set(map(type, items))
    if kinds <= _SCALAR_TYPES:
        return list(items)
    kind = kinds.pop()
    if kinds or not has_fields(kind) or issubclass(kind, (list, tuple, dict, str, int, float, bytes)):
        return None
    plain = _plain_records(items, max_items, image, declared)
    return None if plain is items and len(items) > 1 else list(plain)


def _convert_declared(value: object, max_items: int, image: _ImageConverter, declared: Declared) -> object:
    """Convert a container or a row, of which a type hint selects the parts."""
    if isinstance(value, dict) and declared.keeps_whole(value):
        return value.copy()  # a shortcut
    try:
        if isinstance(value, list | tuple) and not declared.takes_as_record(value):
            items: list[object] = []
            for run, inner in declared.items_of(value):
                plain = _plain_items(run, max_items, image, inner)
                items += plain or [to_plain(item, max_items, image, inner) for item in run]
            return items
        parts = declared.entries_of(value)
    except HintMismatchError as error:
        return error.with_traceback(None)
    kept = {key: to_plain(item, max_items, image, inner) for key, (item, inner) in parts.items()}
    return kept if _SCALAR_TYPES.issuperset(map(type, kept)) else to_plain(kept, max_items, image)


def _convert_object(value: Any, max_items: int, image: _ImageConverter, declared: Declared | None) -> object:
    match conversion_of(value.__class__):
        case "enum":
            inner = declared if declared and declared.takes_as_record(value) else None
            return to_plain(value.value, max_items, image, inner)
        case "stand-in":
            return to_plain(value.__plain__(), max_items, image, declared)
        case None if (built_in := as_built_in(value, max_items)) is not value:
            return to_plain(built_in, max_items, image, declared)
        case "row" | None if declared and declared.takes_as_record(value):
            return _convert_declared(value, max_items, image, declared)
        case "row":
            return to_plain(tuple(value), max_items, image, declared)
        case "row mapping":
            return to_plain(dict(value), max_items, image, declared)
        case "handle" if declared:
            try:
                return declared.select_in_handle(value)
            except HintMismatchError as error:
                return error.with_traceback(None)
        case "text" | "url":
            return str(value)
        case "seconds":
            return value.total_seconds()
        case "set":  # sorted, because a repeated call must have the same arguments
            items = to_plain(list(value), max_items, image, declared)
            if isinstance(items, HintMismatchError):
                return items
            with suppress(TypeError):
                return sorted(items)
            return sorted(items, key=repr)
        case "model" | "dataclass":
            return _plain_records([value], max_items, image, declared)[0]
    return value


def is_instance_of(value: object, module: str, *names: str) -> bool:
    """Return whether a value is an instance of the named classes, without importing their module."""
    found = sys.modules.get(module)
    return isinstance(value, tuple(kind for name in names if (kind := getattr(found, name, None))))


def no_images(*_image: object) -> None:
    """As the `image` of `to_plain`, convert everything but images and figures, which are slow to render."""


def to_plain(
    value: Any, max_items: int, image: _ImageConverter = no_images, declared: Declared | None = None
) -> Any:
    """Recursively convert values to plain data where possible, and leave other values unchanged.

    Arrays become lists, dates and times become ISO 8601 strings, and decimals become strings, which keeps all
    their digits. An array with more than `max_items` elements is not converted, because the list could
    exhaust the memory. `image` converts the mode, width, height and pixels of an image or a figure.
    """
    if type(value) in _SCALAR_TYPES:
        return value
    if type(value).__module__ == "datetime" and hasattr(value, "isoformat"):  # a shortcut
        return value.isoformat()
    if declared is not None and isinstance(value, list | tuple | dict):
        return _convert_declared(value, max_items, image, declared)
    if isinstance(value, list | tuple):
        if _SCALAR_TYPES.issuperset(map(type, value)):
            return list(value)
        first: type = type(value[0])
        plain = _plain_items(value, max_items, image, None) if has_fields(first) else None
        return plain or [to_plain(item, max_items, image) for item in value]
    if isinstance(value, dict):
        converted = {
            key if type(key) is str else _to_plain_dict_key(key, max_items, image): (
                item if type(item) in _SCALAR_TYPES else to_plain(item, max_items, image)
            )
            for key, item in value.items()
        }
        return converted if len(converted) == len(value) else value  # two keys must not become one
    if is_instance_of(value, "numpy", "generic", "ndarray") and value.size <= max_items:
        # `tolist` would turn times with nanoseconds into integers
        plain = value.astype(str).tolist() if value.dtype.kind in "Mm" else value.tolist()
        return value if type(plain) is type(value) else to_plain(plain, max_items, image, declared)
    if is_instance_of(value, "datetime", "date", "time"):
        return value.isoformat()
    if image is not no_images and (pixels := _pixels_of(value)) is not None:
        return image(*pixels)
    if is_instance_of(value, "decimal", "Decimal"):
        return DecimalText(value) if image is marking_decimals else str(value)
    is_kept = isinstance(value, str | int | float | bytes)  # as `plain_data.encode` has them
    return value if is_kept else _convert_object(value, max_items, image, declared)


def _to_plain_dict_key(key: Any, max_items: int, image: _ImageConverter) -> Any:
    plain = key if isinstance(key, tuple) else to_plain(key, max_items, image)
    if isinstance(plain, list | tuple):
        parts = tuple(_to_plain_dict_key(part, max_items, image) for part in plain)
        return key if any(isinstance(part, dict | list) for part in parts) else parts
    return key if isinstance(plain, dict) else plain  # a record cannot be a key


def is_image(value: object) -> bool:
    """Return whether a value is a pillow image or a matplotlib figure."""
    return is_instance_of(value, "PIL.Image", "Image") or is_instance_of(value, "matplotlib.figure", "Figure")


def _pixels_of(value: Any) -> tuple[str, int, int, bytes] | None:
    """Return the mode, width, height and pixels of a pillow image or a matplotlib figure, or else None."""
    if is_instance_of(value, "matplotlib.figure", "Figure"):
        import io

        value.savefig(file := io.BytesIO(), format="png", dpi="figure", bbox_inches="tight")
        value = importlib.import_module("PIL.Image").open(file)
    if not is_instance_of(value, "PIL.Image", "Image"):
        return None
    if hasattr(value, "to_raw"):  # the images of smolagents have no pixels of their own
        value = value.to_raw()
    if value.mode not in _PNG_COLOUR_TYPES:
        is_transparent = value.mode in {"LA", "PA"} or "transparency" in value.info
        value = value.convert("RGBA" if is_transparent else "RGB")
    return value.mode, value.width, value.height, value.tobytes()


def _to_png(mode: str, width: int, height: int, pixels: bytes) -> bytes:
    import zlib

    step = width * len(mode)
    header = width.to_bytes(4) + height.to_bytes(4) + bytes([8, _PNG_COLOUR_TYPES[mode], 0, 0, 0])
    rows = b"".join(b"\0" + pixels[row * step : (row + 1) * step] for row in range(height))
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        (len(chunk) - 4).to_bytes(4) + chunk + zlib.crc32(chunk).to_bytes(4)
        for chunk in (b"IHDR" + header, b"IDAT" + zlib.compress(rows, 1), b"IEND")
    )


def marking_decimals(mode: str, width: int, height: int, pixels: bytes) -> bytes:
    """As the `image` of `to_sendable`, convert as by default, but turn decimals into `DecimalText`."""
    return _to_png(mode, width, height, pixels)


def to_sendable(value: object, image: _ImageConverter = _to_png, declared: Declared | None = None) -> object:
    """Convert variables, arguments or a result. By default, an image becomes the bytes of a PNG file."""
    try:
        return to_plain(value, MAX_ARRAY_ITEMS, image, declared)
    except RecursionError:  # encoding the value explains the problem, unless it succeeds with all fields
        return HintMismatchError("the data is nested too deeply, or contains itself") if declared else value


def pack_image(mode: str, width: int, height: int, pixels: bytes) -> object:
    """Return plain data that `unpack_images` turns back into an image."""
    import zlib

    return {IMAGE_KEY: [mode, width, height, zlib.compress(pixels, 1)]}


def unpack_images(value: Any, reserve_pixels: Callable[[int], None] | None = None) -> Any:
    """Replace the packed images in decoded plain data, in place, with pillow images, or else PNG files.

    `reserve_pixels` can refuse an image before it is allocated. Raises `ValueError` for an invalid image.
    """
    if isinstance(value, dict) and len(value) == 1 and IMAGE_KEY in value:
        return _unpack_image(value[IMAGE_KEY], reserve_pixels)
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if isinstance(item, dict | list):
                value[key] = unpack_images(item, reserve_pixels)
    return value


def _unpack_image(packed: object, reserve_pixels: Callable[[int], None] | None) -> object:
    import zlib

    match packed:
        case [str(mode), int(width), int(height), bytes(content)] if mode in _PNG_COLOUR_TYPES:
            if not (0 < width <= MAX_IMAGE_SIDE and 0 < height <= MAX_IMAGE_SIDE):
                raise ValueError(f"each side of an image must have 1 to {MAX_IMAGE_SIDE} pixels: resize it")
        case _:
            raise ValueError("an image has an invalid header")
    if reserve_pixels is not None:
        reserve_pixels(width * height)
    size = width * height * len(mode)
    try:
        pixels = zlib.decompressobj().decompress(content, size + 1)
    except zlib.error:
        pixels = b""
    if len(pixels) != size:
        raise ValueError(f"an image does not have the {width} x {height} pixels that it declares")
    try:
        pillow = importlib.import_module("PIL.Image")
    except ImportError:
        return _to_png(mode, width, height, pixels)
    return pillow.frombytes(mode, (width, height), pixels)
