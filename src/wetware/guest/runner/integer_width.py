"""Warns when a program was given PyPI's numpy by path: its 32-bit integers overflow silently."""

from __future__ import annotations

import contextlib
import sys
from typing import Any, Final

from wetware.base.distribution.package_extras import extra_advice

__all__ = ["INT32_WARNING", "warn_of_32_bit_numpy"]

INT32_WARNING: Final = (
    "warning: this numpy's default integer is int32, so values above 2,147,483,647 overflow silently: "
    'pass dtype="int64", or use the numpy with 64-bit integers '
    f"of the extra `data` ({extra_advice('data')})"
)


def warn_of_32_bit_numpy(_module: object = None) -> None:
    """Print a warning if the program has imported a numpy whose default integer type has 32 bits.

    The `warnings` module is not used, because its filters would either hide the warning or make the import
    fail.
    """
    numpy: Any = sys.modules.get("numpy")
    # The program's own module named numpy may have none of these attributes.
    with contextlib.suppress(AttributeError, TypeError, OSError, ValueError):
        if numpy.int_ is numpy.int32:
            sys.stderr.write(f"{INT32_WARNING}\n")
