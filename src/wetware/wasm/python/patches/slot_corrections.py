"""Corrects a function of CPython whose signature differs from that of the type slot that points to it.

`methodcaller_clear` returns nothing, but the garbage collector calls it through `tp_clear`, which returns an
`int`. Native code tolerates that. WebAssembly checks the signature of each indirect call, and traps.
"""

from __future__ import annotations

from typing import Final

from wetware.wasm.python.patches.core_module import CoreModule, assemble

__all__ = ["correct_type_slots"]

_RETURNS_NOTHING_TYPE: Final = b"\x60\1\x7f\0"
"""The encoded function type `(param i32)`."""
_TP_CLEAR_TYPE: Final = b"\x60\1\x7f\1\x7f"
"""The encoded function type `(param i32) (result i32)`."""


def correct_type_slots(module: CoreModule) -> None:
    """Correct the `tp_clear` slot of `operator.methodcaller`, if its function wrongly returns nothing.

    The slot is pointed to a wrapper that calls the function and returns 0.
    """
    types = module.interface.types
    clear = module.function_indices().get("methodcaller_clear")
    if clear is None or types[module.type_of(clear)] != _RETURNS_NOTHING_TYPE:
        return
    wrapper = assemble(f"(param i32) (result i32) (call {clear} (local.get 0)) (i32.const 0)")
    # The function itself must keep its type, because `methodcaller_dealloc` calls it directly.
    module.replace_in_table(clear, module.add_function(types.index(_TP_CLEAR_TYPE), wrapper))
