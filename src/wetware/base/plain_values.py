"""Converts dates, arrays, images, records and the like to plain data, in the host and in guests.

Invariants:

1. Plain data is unchanged, and no package is imported to recognise a value.
2. A received image is built from its pixels, so no image decoder reads what a guest has sent.
3. This file imports only the standard library: `agents/tools.py` sends it to interpreters of any version.
4. Only a record's declared fields are sent, and never those that pydantic excludes or keeps secret. If a
   type hint names a record class, its fields are the declared ones, whatever the value's own class is.
"""

from __future__ import annotations

import importlib
import sys
from contextlib import suppress
from functools import lru_cache
from types import GenericAlias, SimpleNamespace, UnionType
from typing import TYPE_CHECKING, Annotated, Any, Final, Union, get_args, get_origin, get_type_hints

if TYPE_CHECKING:
    from collections.abc import Callable

    _ImageConverter = Callable[[str, int, int, bytes], object]
    _Place = tuple[object, ...]
    """A type hint, and the keys that lead from there to a value. It is only followed for a record."""

__all__ = ["MAX_ARRAY_ITEMS", "no_images", "pack_image", "to_plain", "to_sendable", "unpack_images"]
__all__ += ["conversion_of", "hints_of", "mentions", "result_hint", "sent_fields", "unaliased"]

MAX_ARRAY_ITEMS: Final = 1 << 19
MAX_IMAGE_SIDE: Final = 1 << 15
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
_IMAGE_KEY: Final = "$wetware.image"
_PNG_COLOUR_TYPES: Final = {"L": 0, "RGB": 2, "RGBA": 6}
"""The modes in which images are sent. A pixel has one byte for each letter."""
_CONVERSIONS: Final = {
    "enum": {"enum.Enum"},
    "set": {"builtins.set", "builtins.frozenset"},
    "row": {"sqlalchemy.Row", "sqlite3.Row"},
    "row mapping": {"sqlalchemy.RowMapping"},
    "text": {"uuid.UUID", "pathlib.PurePath", "ipaddress._IPAddressBase"},
    "seconds": {"datetime.timedelta"},
    "url": {"pydantic.AnyUrl", "pydantic_core.Url", "pydantic._BaseMultiHostUrl", "pydantic.NameEmail"},
    "secret": {"pydantic.Secret", "pydantic.SecretStr", "pydantic.SecretBytes"},
    "model": {"pydantic.BaseModel"},
}
"""The base classes of each conversion, by package and name. `spawn/typed.py` has the way back."""


@lru_cache(256)
def conversion_of(kind: type) -> str | None:
    """Return a class's key in `_CONVERSIONS`, or "dataclass", or None."""
    bases = {f"{str(base.__module__).partition('.')[0]}.{base.__name__}" for base in kind.__mro__}
    other = "dataclass" if hasattr(kind, "__dataclass_fields__") else None
    return next((name for name, classes in _CONVERSIONS.items() if classes & bases), other)


def mentions(hint: object, is_wanted: Callable[[type], bool]) -> bool:
    """Return whether a type hint or one of its arguments is a wanted class."""
    kind = get_origin(hint) or hint
    return (isinstance(kind, type) and is_wanted(kind)) or any(
        mentions(each, is_wanted) for each in get_args(hint)
    )


def hints_of(owner: object) -> dict[str, object]:
    """Return the type hints of a class or function, except those that need a `TYPE_CHECKING` import."""
    with suppress(Exception):
        return get_type_hints(owner, include_extras=True)
    found: dict[str, object] = {}
    for base in reversed(getattr(owner, "__mro__", [owner])):
        with suppress(AttributeError, NameError):
            for name, hint in base.__annotations__.items():
                with suppress(Exception):
                    single = SimpleNamespace(__annotations__={name: hint})
                    found |= get_type_hints(single, vars(sys.modules[base.__module__]), {}, True)
    return found


_class_hints: Final = lru_cache(256)(hints_of)


def result_hint(function: object) -> object:
    """Return the type hint of the result of a function, a `partial` or a LangChain tool, or None."""
    if (hint := hints_of(function).get("return")) is None:
        inner = next(
            filter(None, (getattr(function, each, None) for each in ("func", "coroutine", "_run"))), None
        )
        return inner and hints_of(inner).get("return")
    return hint


def _specialised(inner: object, outer: object) -> object:
    """Replace the type variables in a part of a generic class or alias by the arguments of `outer`."""
    given = dict(zip(getattr(get_origin(outer), "__parameters__", ()), get_args(outer), strict=False))
    if given and (box := GenericAlias(list, inner)).__parameters__:
        return box[tuple(given.get(each, each) for each in box.__parameters__)].__args__[0]
    return inner


def unaliased(hint: object) -> object:
    """Return the hint behind a `NewType`, a `type` statement or a qualifier, or else the hint itself."""
    if getattr(get_origin(hint), "_name", None) in ("Required", "NotRequired", "ReadOnly", "Final"):
        return get_args(hint)[0]
    if hasattr(hint, "__value__") and get_origin(hint) is not Annotated:
        return _specialised(hint.__value__, hint)
    return getattr(hint, "__supertype__", hint)


def _is_record(kind: object) -> bool:
    return isinstance(kind, type) and conversion_of(kind) in {"model", "dataclass"}


def _hints_at(hint: Any, *keys: Any) -> list[Any]:
    """Return the alternatives that a type hint names for the value at a `_Place`."""
    kind, inner = get_origin(hint) or hint, get_args(hint)
    if kind in (Union, UnionType, Annotated):
        inner = inner[:1] if kind is Annotated else inner
    elif not isinstance(kind, type) and (meant := getattr(hint, "__bound__", unaliased(hint))) is not hint:
        inner = (meant,)
    elif inner and not hasattr(kind, "__iter__") and not _is_record(kind):  # such as `Awaitable`
        inner = inner[-1:]
    elif not keys or kind is Any:
        return [hint]
    else:
        key, keys = keys[0], keys[1:]
        if _is_record(kind) or hasattr(kind, "__required_keys__") or hasattr(kind, "_fields"):
            fields = dict(sent_fields(kind).values()) if _is_record(kind) else _class_hints(kind)
            inner = (_specialised(fields.get(dict(enumerate(fields)).get(key, key)), hint),)
        elif kind is tuple and ... not in inner:
            inner = (dict(enumerate(inner)).get(key),)
        else:
            inner = inner[-1:] if hasattr(kind, "keys") else inner[:1]
    return [found for each in inner for found in _hints_at(each, *keys)]


def _declared_hint(kind: type, place: _Place) -> Any:
    """Return the hint by which a record is sent: its nearest base among those named, or a class that fits."""
    if place in ((), (kind,)) or (len(place) == 2 and place[0] == GenericAlias(list, kind)):
        return kind  # the usual cases
    named = {get_origin(each) or each: each for each in _hints_at(*place)}
    records = [each for each in named if _is_record(each) and each.__name__ != "BaseModel"]
    for each in (*kind.__mro__, Any):
        if each in named:
            return named[each] if each in records else kind
    for each in records or [kind]:
        if sent_fields(each).keys() <= sent_fields(kind).keys():
            return named.get(each, kind)
    raise TypeError("the record lacks fields of the declared class")


@lru_cache(256)
def sent_fields(kind: Any) -> dict[str, tuple[str, object]]:
    """Return the key and the type hint of each field of a dataclass or model that may be sent, by name."""
    hints = _class_hints(kind)
    model = getattr(kind, "__pydantic_model__", kind)  # of a dataclass of pydantic.v1
    if conversion_of(model) == "model":
        fields = model.model_fields if hasattr(model, "model_fields") else model.__fields__
    else:
        fields = {
            each.name: each.default for each in sys.modules["dataclasses"].fields(kind) if each.name[0] != "_"
        }
        fields |= {name: None for name, each in fields.items() if type(each).__name__ != "FieldInfo"}
        if hasattr(kind, "__pydantic_fields__"):
            fields = {name: kind.__pydantic_fields__.get(name) for name in fields}
    found, has_aliases = {}, conversion_of(kind) == "model" or hasattr(kind, "__pydantic_fields__")
    for name, field in fields.items():
        hint = hints.get(name, getattr(field, "outer_type_", Any))
        # pydantic.v1, and a class that is not complete yet, leave forward references in the annotation.
        if not hasattr(field, "field_info") and (
            name not in hints or getattr(kind, "__pydantic_complete__", True)
        ):
            hint = getattr(field, "annotation", None) or hint
            hint = Annotated[hint, *field.metadata] if getattr(field, "metadata", None) else hint
        notes = (getattr(field, "field_info", field), *getattr(hint, "__metadata__", ()))
        is_excluded = any(getattr(each, "exclude", None) is True for each in notes)
        if not is_excluded and not mentions(hint, lambda each: conversion_of(each) == "secret"):
            alias = getattr(field, "validation_alias", None) or getattr(field, "alias", None)
            keys = (*getattr(alias, "choices", [alias]), name) if has_aliases else (name,)
            found[name] = next(key for key in keys if isinstance(key, str)), hint
    return found


def _dump(record: Any, declared: type) -> object:
    """Return a record's fields. Only pydantic knows all that a model excludes or masks."""
    kind: type = type(record)
    if "__pydantic_serializer__" in vars(kind):
        dump, option = record.__pydantic_serializer__.to_python, "exclude_computed_fields"  # since 2.12
        options = {option: True} if option in (dump.__text_signature__ or "") else {}
        return dump(record, by_alias=False, warnings=False, **options)
    if conversion_of(kind) == "model":
        return record.dict()["__root__"] if "__root__" in record.__fields__ else record.dict()
    return {name: getattr(record, name) for name in sent_fields(declared)}


def _keep_sent_fields(value: Any, dumped: object, place: _Place) -> object:
    """Reduce the dump of a value to `sent_fields`, at every depth."""
    kind: type = type(value)
    if dumped is value:  # `to_plain` will get to it
        return value
    if _is_record(kind):
        hint, own = _declared_hint(kind, place), sent_fields(kind)
        fields = {
            name: key for name, (key, _) in sent_fields(get_origin(hint) or hint).items() if name in own
        }
        if getattr(kind, "__pydantic_root_model__", False) or hasattr(value, "__root__"):
            return _keep_sent_fields(getattr(value, min(fields)), dumped, (hint, 0)) if fields else value
        if isinstance(dumped, dict):
            if not all(name in fields or hasattr(value, name) for name in dumped):
                raise ValueError("a serializer has renamed the fields")
            return {
                key: _keep_sent_fields(item, dumped[name], (hint, key))
                for name, key in fields.items()
                if name in dumped and conversion_of((item := getattr(value, name)).__class__) != "secret"
            }
    if isinstance(value, dict) and isinstance(dumped, dict) and dumped.keys() <= value.keys():
        return {key: _keep_sent_fields(value[key], item, (*place, key)) for key, item in dumped.items()}
    if isinstance(value, list | tuple) and isinstance(dumped, list | tuple) and len(value) == len(dumped):
        return [_keep_sent_fields(item, dumped[index], (*place, index)) for index, item in enumerate(value)]
    items = (
        dumped.values() if isinstance(dumped, dict) else dumped if isinstance(dumped, list | tuple) else ()
    )
    if any(isinstance(item, dict | list | tuple) for item in items):
        raise ValueError("a serializer has rearranged what may be records, so their extras cannot be found")
    return dumped


def _convert_object(value: Any, max_items: int, image: _ImageConverter, place: _Place) -> object:
    match conversion_of(value.__class__):
        case "enum":
            return to_plain(value.value, max_items, image)
        case "row":
            return to_plain(list(value), max_items, image, place)
        case "row mapping":
            return to_plain(dict(value), max_items, image, place)
        case "text" | "url":
            return str(value)
        case "seconds":
            return value.total_seconds()
        case "set":  # sorted, because a repeated call must have the same arguments
            items = to_plain(list(value), max_items, image, place)
            with suppress(TypeError):
                return sorted(items)
            return sorted(items, key=repr)
        case "model" | "dataclass":
            with suppress(AttributeError, TypeError, ValueError):  # their messages could show hidden fields
                hint = _declared_hint(type(value), place)
                fields = _keep_sent_fields(value, _dump(value, get_origin(hint) or hint), (hint,))
                if fields is not value:
                    return to_plain(fields, max_items, image, (hint,))
    return value


def _is_instance_of(value: object, module: str, *names: str) -> bool:
    """Return whether a value is an instance of the named classes, without importing their module."""
    found = sys.modules.get(module)
    return isinstance(value, tuple(kind for name in names if (kind := getattr(found, name, None))))


def no_images(*_image: object) -> None:
    """As the `image` of `to_plain`, convert everything but images and figures, which are slow to render."""


def to_plain(value: Any, max_items: int, image: _ImageConverter | None = None, place: _Place = ()) -> Any:
    """Recursively convert values to plain data where possible, and leave other values unchanged.

    Arrays become lists, dates and times become ISO 8601 strings, and decimals become strings, which keeps all
    their digits. An array with more than `max_items` elements is not converted, because the list could
    exhaust the memory. `image` converts the mode, width, height and pixels of an image or a figure.
    Without it, as for a snippet's value, the classes that have a `conversion_of` are also left unchanged.
    """
    if type(value) in _SCALAR_TYPES:
        return value
    if type(value).__module__ == "datetime" and hasattr(value, "isoformat"):  # a shortcut
        return value.isoformat()
    if isinstance(value, list | tuple):
        if _SCALAR_TYPES.issuperset(map(type, value)):
            return list(value)
        return [to_plain(item, max_items, image, place and (*place, at)) for at, item in enumerate(value)]
    if isinstance(value, dict):
        converted = {
            key if type(key) is str else _to_plain_dict_key(key, max_items, image): (
                item
                if type(item) in _SCALAR_TYPES
                else to_plain(item, max_items, image, place and (*place, key))
            )
            for key, item in value.items()
        }
        return converted if len(converted) == len(value) else value  # two keys must not become one
    if _is_instance_of(value, "numpy", "generic", "ndarray") and value.size <= max_items:
        # `tolist` would turn times with nanoseconds into integers
        plain = value.astype(str).tolist() if value.dtype.kind in "Mm" else value.tolist()
        return value if type(plain) is type(value) else to_plain(plain, max_items, image)
    if _is_instance_of(value, "datetime", "date", "time"):
        return value.isoformat()
    if image is not None and image is not no_images and (pixels := _pixels_of(value)) is not None:
        return image(*pixels)
    if _is_instance_of(value, "decimal", "Decimal"):
        return str(value)
    is_kept = isinstance(value, str | int | float | bytes)  # as `plain_data.encode` has them
    return value if is_kept or image is None else _convert_object(value, max_items, image, place)


def _to_plain_dict_key(key: Any, max_items: int, image: _ImageConverter | None) -> Any:
    plain = key if isinstance(key, tuple) else to_plain(key, max_items, image)
    if isinstance(plain, list | tuple):
        parts = tuple(_to_plain_dict_key(part, max_items, image) for part in plain)
        return key if any(isinstance(part, dict | list) for part in parts) else parts
    return key if isinstance(plain, dict) else plain  # a record cannot be a key


def _pixels_of(value: Any) -> tuple[str, int, int, bytes] | None:
    """Return the mode, width, height and pixels of a pillow image or a matplotlib figure, or else None."""
    if _is_instance_of(value, "matplotlib.figure", "Figure"):
        import io

        value.savefig(file := io.BytesIO(), format="png", dpi="figure", bbox_inches="tight")
        value = importlib.import_module("PIL.Image").open(file)
    if not _is_instance_of(value, "PIL.Image", "Image"):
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


def to_sendable(value: object, image: _ImageConverter = _to_png, hint: object = None) -> object:
    """Convert variables, arguments or a result. By default, an image becomes the bytes of a PNG file."""
    try:
        return to_plain(value, MAX_ARRAY_ITEMS, image, () if hint is None else (hint,))
    except RecursionError:  # encoding the value explains the problem
        return value


def pack_image(mode: str, width: int, height: int, pixels: bytes) -> object:
    """Return plain data that `unpack_images` turns back into an image."""
    import zlib

    return {_IMAGE_KEY: [mode, width, height, zlib.compress(pixels, 1)]}


def unpack_images(value: Any, reserve_pixels: Callable[[int], None] | None = None) -> Any:
    """Replace the packed images in decoded plain data, in place, with pillow images, or else PNG files.

    `reserve_pixels` can refuse an image before it is allocated. Raises `ValueError` for an invalid image.
    """
    if isinstance(value, dict) and len(value) == 1 and _IMAGE_KEY in value:
        return _unpack_image(value[_IMAGE_KEY], reserve_pixels)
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
