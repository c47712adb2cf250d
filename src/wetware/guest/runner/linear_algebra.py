"""Restores the errors of `numpy.linalg`, which rely on floating-point flags that WebAssembly lacks.

A routine that fails, such as `inv` of a singular matrix, fills its result with NaN and sets a flag, which
Python code turns into `LinAlgError`. Without this module, a program would silently continue with the NaNs.
"""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["patch_linalg_to_raise_errors"]

_ROUTINES_PROPAGATING_NAN: Final = (
    *("solve", "solve1", "inv", "cholesky_lo", "cholesky_up"),
    *("eig", "eigvals", "eigh_lo", "eigh_up", "eigvalsh_lo", "eigvalsh_up"),
)
"""Routines for which a NaN in the result means failure only if the input was finite."""
_ROUTINES_REJECTING_NAN: Final = ("svd", "svd_s", "svd_f", "lstsq")
"""Routines for which a NaN in the result always means failure."""
_INVALID_VALUE_FLAG: Final = 8


def _call_and_check(routine: Any, *arrays: Any, always: bool, **options: Any) -> Any:
    numpy: Any = sys.modules["numpy"]
    result = routine(*arrays, **options)
    last = result[-1] if isinstance(result, tuple) else result
    missing = numpy.isnan(last)  # not the first: `lstsq` leaves it unwritten if there are no rows
    if missing.any() and numpy.geterr()["invalid"] == "call":
        whole_row = missing.all(axis=-1).any()  # isolated NaNs come from overflow
        if whole_row and (always or all(numpy.isfinite(each).all() for each in arrays)):
            numpy.geterrcall()("invalid value", _INVALID_VALUE_FLAG)
    return result


def patch_linalg_to_raise_errors(module: ModuleType) -> None:
    """Patch `numpy.linalg._linalg` to check the results of its native routines."""
    native = vars(module)["_umath_linalg"]
    checked = type(native)(native.__name__)
    vars(checked).update(vars(native))
    for name in (*_ROUTINES_PROPAGATING_NAN, *_ROUTINES_REJECTING_NAN):
        if hasattr(native, name):
            setattr(
                checked,
                name,
                partial(_call_and_check, getattr(native, name), always=name in _ROUTINES_REJECTING_NAN),
            )
    vars(module)["_umath_linalg"] = checked
