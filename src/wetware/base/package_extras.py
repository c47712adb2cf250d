"""The guest packages that come with wetware's extras, because the index has no usable wheel of them."""

from __future__ import annotations

from typing import Final

__all__ = ["COMPRESSION", "EXTRAS"]

COMPRESSION: Final = "wetware-compression"
"""The package with the native modules behind `bz2` and `lzma`."""

EXTRAS: Final = {
    **dict.fromkeys(("pandas", "regex", COMPRESSION), "data"),
    **dict.fromkeys(("kiwisolver", "matplotlib", "pillow"), "plots"),
}
"""The extra that provides each package. A test compares this with the recipes in `native/recipes/`."""
