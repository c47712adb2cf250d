"""The sandbox packages that wetware's pip extras install, because PyPI has no usable WASI wheels."""

from __future__ import annotations

from typing import Final

from wetware.base.distribution import prebuilt

__all__ = ["COMPRESSION", "EXTRAS", "extra_advice"]

COMPRESSION: Final = "wetware-compression"
"""The package with the native modules behind `bz2` and `lzma`."""

EXTRAS: Final = {
    **dict.fromkeys(("asyncpg", "lxml", "numpy", "pandas", "regex", COMPRESSION), "data"),
    **dict.fromkeys(("kiwisolver", "matplotlib", "pillow"), "plots"),
    **dict.fromkeys(("scikit-learn", "scipy"), "science"),
    **dict.fromkeys(("bcrypt", "cffi", "cryptography", "meteorjson", "ormsgpack"), "crypto"),
}
"""The extra that provides each package. A test compares this with the recipes in `native/recipes/`."""


def extra_advice(extra: str) -> str:
    """Return how the host gets a sandbox extra. The text names none of its paths, since guests see it."""
    if extra in prebuilt.WHEELS:
        return f"run `ww install {extra}` on the host"
    group = "" if extra == "data" else f" {extra}"  # the command's default
    return f"build it with `python3 make.py data{group}` in wetware's checkout"
