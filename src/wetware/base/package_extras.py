"""The sandbox packages that wetware's pip extras install, because PyPI has no WASI wheels for them."""

from __future__ import annotations

from typing import Final

__all__ = ["COMPRESSION", "EXTRAS"]

COMPRESSION: Final = "wetware-compression"
"""The package with the native modules behind `bz2` and `lzma`."""

EXTRAS: Final = {
    **dict.fromkeys(("lxml", "pandas", "regex", COMPRESSION), "data"),
    **dict.fromkeys(("kiwisolver", "matplotlib", "pillow"), "plots"),
    **dict.fromkeys(("scikit-learn", "scipy"), "science"),
}
"""The extra that provides each package. A test compares this with the recipes in `native/recipes/`."""
