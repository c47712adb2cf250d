"""The errors of `numpy.linalg`, which it reports by a floating-point flag that WebAssembly does not have.

A routine that fails, as `inv` of a singular matrix does, fills its result with NaN and sets the flag; Python
code turns the flag into `LinAlgError`. Without this module a program would compute on with the NaNs.
"""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["raise_failures"]

_FAIL: Final = (
    *("solve", "solve1", "inv", "cholesky_lo", "cholesky_up"),
    *("eig", "eigvals", "eigh_lo", "eigh_up", "eigvalsh_lo", "eigvalsh_up"),
)
"""Routines through which a NaN of the input passes without an error."""
_ALWAYS_FAIL: Final = ("svd", "svd_s", "svd_f", "lstsq")
"""Routines for which an input that is not finite is a failure, too."""
_INVALID: Final = 8


def _checked(routine: Any, *arrays: Any, always: bool, **options: Any) -> Any:
    numpy: Any = sys.modules["numpy"]
    result = routine(*arrays, **options)
    last = result[-1] if isinstance(result, tuple) else result
    missing = numpy.isnan(last)  # not the first: `lstsq` of no rows leaves that unwritten
    if missing.any() and numpy.geterr()["invalid"] == "call":
        whole_row = missing.all(axis=-1).any()  # single ones come of an overflow
        if whole_row and (always or all(numpy.isfinite(each).all() for each in arrays)):
            numpy.geterrcall()("invalid value", _INVALID)
    return result


def raise_failures(module: ModuleType) -> None:
    """Have `numpy.linalg._linalg` call routines that look at their results."""
    native = vars(module)["_umath_linalg"]
    checked = type(native)(native.__name__)
    vars(checked).update(vars(native))
    for name in (*_FAIL, *_ALWAYS_FAIL):
        if hasattr(native, name):
            setattr(checked, name, partial(_checked, getattr(native, name), always=name in _ALWAYS_FAIL))
    vars(module)["_umath_linalg"] = checked
