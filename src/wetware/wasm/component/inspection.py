"""Checks and rewrites an untrusted component, in the compiler process."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.wasm.binary.component import ComponentInfo

__all__ = ["inspect_component"]


def inspect_component(source: bytes) -> tuple[ComponentInfo, bytes] | list[LocalError]:
    """Return the declarations and the bytes of the rewritten component, or the reasons why it cannot run."""
    from wetware.wasm.binary.component import read_component
    from wetware.wasm.compiling.rewrites.refused_tables import report_refused_table_growth
    from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
    from wetware.wasm.component.linkage import check_component, is_callable
    from wetware.wasm.component.post_return import defer_post_returns

    info = read_component(source)
    if problems := check_component(info):
        return problems
    ready = defer_post_returns(source) if is_callable(info) else source
    ready = report_refused_table_growth(rewrite_with_fast_calls(ready))
    return info if ready is source else read_component(ready), ready
