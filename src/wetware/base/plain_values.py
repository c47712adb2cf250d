"""Converts dates, arrays, images, records and the like to plain data, in the host and in guests.

Invariants:

1. Plain data is unchanged, and no package is imported to recognise a value.
2. A received image is built from its pixels, so no image decoder reads what a guest has sent.
3. This file imports only the standard library: `agents/tools.py` sends it to interpreters of any version.
4. Only a record's declared fields are sent, and never those that pydantic excludes or keeps secret.
"""

from __future__ import annotations

import importlib
import sys
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, get_args, get_origin, get_type_hints

if TYPE_CHECKING:
    from collections.abc import Callable

    _ImageConverter = Callable[[str, int, int, bytes], object]

__all__ = ["MAX_ARRAY_ITEMS", "pack_image", "to_plain", "to_sendable", "unpack_images"]
__all__ += ["conversion_of", "mentions", "sent_fields"]

MAX_ARRAY_ITEMS: Final = 1 << 19
MAX_IMAGE_SIDE: Final = 1 << 15
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
_IMAGE_KEY: Final = "$wetware.image"
_PNG_COLOUR_TYPES: Final = {"L": 0, "RGB": 2, "RGBA": 6}
"""The modes in which images are sent. A pixel has one byte for each letter."""
_CONVERSIONS: Final = {
    "enum": {"enum.Enum"},
    "set": {"builtins.set", "builtins.frozenset"},
    "text": {"uuid.UUID", "pathlib.PurePath"},
    "url": {"pydantic.AnyUrl", "pydantic_core.Url"},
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


@lru_cache(256)
def sent_fields(kind: Any) -> dict[str, tuple[str, object]]:
    """Return the key and the type hint of each field of a dataclass or model that may be sent, by name."""
    hints = {}
    with suppress(NameError, TypeError, AttributeError):  # a type imported only under TYPE_CHECKING
        hints = get_type_hints(kind, include_extras=True)
    model = getattr(kind, "__pydantic_model__", kind)  # of a dataclass of pydantic.v1
    if conversion_of(model) == "model":
        fields = model.model_fields if hasattr(model, "model_fields") else model.__fields__
    else:
        fields = {each.name: each.default for each in sys.modules["dataclasses"].fields(kind)}
        fields |= {name: None for name, each in fields.items() if type(each).__name__ != "FieldInfo"}
        if hasattr(kind, "__pydantic_fields__"):
            fields = {name: kind.__pydantic_fields__.get(name) for name in fields if name[0] != "_"}
    found, has_aliases = {}, conversion_of(kind) == "model" or hasattr(kind, "__pydantic_fields__")
    for name, field in fields.items():
        hint = hints.get(name, getattr(field, "outer_type_", Any))
        if not hasattr(field, "field_info"):  # pydantic.v1 leaves forward references in its annotation
            hint = getattr(field, "annotation", None) or hint
        notes = (getattr(field, "field_info", field), *getattr(hint, "__metadata__", ()))
        is_excluded = any(getattr(each, "exclude", None) is True for each in notes)
        if not is_excluded and not mentions(hint, lambda each: conversion_of(each) == "secret"):
            alias = getattr(field, "validation_alias", None) or getattr(field, "alias", None)
            keys = (*getattr(alias, "choices", [alias]), name) if has_aliases else (name,)
            found[name] = next(key for key in keys if isinstance(key, str)), hint
    return found


def _dump(record: Any) -> object:
    """Return a record's fields. Only pydantic knows all that a model excludes or masks."""
    kind: type = type(record)
    if "__pydantic_serializer__" in vars(kind):
        return record.__pydantic_serializer__.to_python(record, by_alias=False, warnings=False)
    if conversion_of(kind) == "model":
        return record.dict()["__root__"] if "__root__" in record.__fields__ else record.dict()
    return {name: getattr(record, name) for name in sent_fields(kind)}


def _keep_sent_fields(value: Any, dumped: object) -> object:
    """Reduce the dump of a value to `sent_fields`, at every depth."""
    kind: type = type(value)
    if dumped is value:  # `to_plain` will get to it
        return value
    if conversion_of(kind) in {"model", "dataclass"}:
        fields = sent_fields(kind)
        if getattr(kind, "__pydantic_root_model__", False) or hasattr(value, "__root__"):
            return _keep_sent_fields(getattr(value, min(fields)), dumped) if fields else value
        if isinstance(dumped, dict):
            if not all(name in fields or hasattr(value, name) for name in dumped):
                raise ValueError("a serializer has renamed the fields")
            return {
                key: _keep_sent_fields(item, dumped[name])
                for name, (key, _) in fields.items()
                if name in dumped and conversion_of((item := getattr(value, name)).__class__) != "secret"
            }
    if isinstance(value, dict) and isinstance(dumped, dict) and dumped.keys() <= value.keys():
        return {key: _keep_sent_fields(value[key], item) for key, item in dumped.items()}
    if isinstance(value, list | tuple) and isinstance(dumped, list | tuple) and len(value) == len(dumped):
        return list(map(_keep_sent_fields, value, dumped))
    items = (
        dumped.values() if isinstance(dumped, dict) else dumped if isinstance(dumped, list | tuple) else ()
    )
    if any(isinstance(item, dict | list | tuple) for item in items):
        raise ValueError("a serializer has rearranged what may be records, so their extras cannot be found")
    return dumped


def _convert_object(value: Any, max_items: int, image: _ImageConverter) -> object:
    match conversion_of(value.__class__):
        case "enum":
            return to_plain(value.value, max_items, image)
        case "text" | "url":
            return str(value)
        case "set":  # sorted, because a repeated call must have the same arguments
            items = to_plain(list(value), max_items, image)
            with suppress(TypeError):
                return sorted(items)
            return sorted(items, key=repr)
        case "model" | "dataclass":
            with suppress(AttributeError, TypeError, ValueError):  # their messages could show hidden fields
                if (fields := _keep_sent_fields(value, _dump(value))) is not value:
                    return to_plain(fields, max_items, image)
    return value


def _is_instance_of(value: object, module: str, *names: str) -> bool:
    """Return whether a value is an instance of the named classes, without importing their module."""
    found = sys.modules.get(module)
    return isinstance(value, tuple(kind for name in names if (kind := getattr(found, name, None))))


def to_plain(value: Any, max_items: int, image: _ImageConverter | None = None) -> Any:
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
        return [to_plain(item, max_items, image) for item in value]
    if isinstance(value, dict):
        converted = {
            key if type(key) is str else _to_plain_dict_key(key, max_items, image): to_plain(
                item, max_items, image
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
    if image is not None and (pixels := _pixels_of(value)) is not None:
        return image(*pixels)
    if _is_instance_of(value, "decimal", "Decimal"):
        return str(value)
    is_kept = isinstance(value, str | int | float | bytes)  # as `plain_data.encode` has them
    return value if is_kept or image is None else _convert_object(value, max_items, image)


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


def to_sendable(value: object, image: _ImageConverter = _to_png) -> object:
    """Convert variables, arguments or a result. By default, an image becomes the bytes of a PNG file."""
    try:
        return to_plain(value, MAX_ARRAY_ITEMS, image)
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
