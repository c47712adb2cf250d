"""Converts dates, decimals, arrays and images to plain data, in the host and in guests.

Invariants:

1. Plain data is unchanged, and no package is imported to recognise a value.
2. A received image is built from its pixels, so no image decoder reads what a guest has sent.
3. This file imports only the standard library: `agents/tools.py` sends it to interpreters of any version.
"""

from __future__ import annotations

import importlib
import sys
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["MAX_ARRAY_ITEMS", "pack_image", "to_plain", "to_sendable", "unpack_images"]

MAX_ARRAY_ITEMS: Final = 1 << 19
MAX_IMAGE_SIDE: Final = 1 << 15
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
_IMAGE_KEY: Final = "$wetware.image"
_PNG_COLOUR_TYPES: Final = {"L": 0, "RGB": 2, "RGBA": 6}
"""The modes in which images are sent. A pixel has one byte for each letter."""


def _is_instance_of(value: object, module: str, *names: str) -> bool:
    """Return whether a value is an instance of the named classes, without importing their module."""
    found = sys.modules.get(module)
    return isinstance(value, tuple(kind for name in names if (kind := getattr(found, name, None))))


def to_plain(
    value: Any, max_items: int, image: Callable[[str, int, int, bytes], object] | None = None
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
    if isinstance(value, list | tuple):
        if _SCALAR_TYPES.issuperset(map(type, value)):
            return list(value)
        return [to_plain(item, max_items, image) for item in value]
    if isinstance(value, dict):
        converted = {
            key if type(key) is str else _to_plain_dict_key(key, max_items): to_plain(item, max_items, image)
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
    return str(value) if _is_instance_of(value, "decimal", "Decimal") else value


def _to_plain_dict_key(key: Any, max_items: int) -> Any:
    return (
        tuple(_to_plain_dict_key(part, max_items) for part in key)
        if isinstance(key, tuple)
        else to_plain(key, max_items)
    )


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


def to_sendable(value: object, image: Callable[[str, int, int, bytes], object] = _to_png) -> object:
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
