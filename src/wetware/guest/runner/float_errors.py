"""Warns when a program asks numpy to raise floating-point errors, which WebAssembly cannot detect."""

from __future__ import annotations

import contextlib
import sys
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["warn_of_error_modes"]

_WARNING: Final = (
    "warning: numpy cannot detect floating-point errors in this sandbox, so np.errstate and np.seterr do not "
    "catch a division by zero, an overflow or a NaN among floats: check the results with np.isfinite"
)
_CATCHING_MODES: Final = ("raise", "call", "log")
_OWN_PACKAGES: Final = ("numpy", "pandas", "scipy", "sklearn", "matplotlib")
"""These set such modes for themselves, which the program cannot change."""


def warn_of_error_modes(module: ModuleType) -> None:
    """Patch `numpy._core._ufunc_config` to print one warning, in the way of `integer_width.py`."""
    if (make_state := vars(module).get("_make_extobj")) is None:
        return

    def make_state_and_warn(**modes: object) -> object:
        if any(isinstance(each, str) and each in _CATCHING_MODES for each in modes.values()):
            caller = sys._getframemodulename(2) or ""  # noqa: SLF001 - public
            if caller.partition(".")[0] not in _OWN_PACKAGES:
                vars(module)["_make_extobj"] = make_state
                with contextlib.suppress(AttributeError, OSError, ValueError):  # stderr may be closed
                    sys.stderr.write(f"{_WARNING}\n")
        return make_state(**modes)

    vars(module)["_make_extobj"] = make_state_and_warn
