"""Finds the syntax and the builtins that the host's Python has, and a guest's lacks.

`ast.parse` has `feature_version` for that, but accepts all of this syntax with it.
"""

from __future__ import annotations

import ast
import builtins
import sys
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.python_version import NEWER_BUILTINS, PYTHON_VERSION

if TYPE_CHECKING:
    from collections.abc import Collection

__all__ = ["newer_feature"]

_HOST_VERSION: Final = f"{sys.version_info.major}.{sys.version_info.minor}"


def newer_feature(tree: ast.AST, builtin_names: Collection[str]) -> str | None:
    """Describe the first thing that a guest cannot run, in source that reads these names as builtins."""
    if _HOST_VERSION == PYTHON_VERSION:
        return None
    found = [
        f"the builtin {name!r}"
        for name in NEWER_BUILTINS
        if name in builtin_names and hasattr(builtins, name)
    ]
    for node in ast.walk(tree):
        is_unpacked_mapping = isinstance(node, ast.DictComp) and vars(node).get("value") is None
        if is_unpacked_mapping or isinstance(getattr(node, "elt", None), ast.Starred):
            found.append(f"unpacking in the comprehension `{ast.unparse(node):.60}`")
        elif isinstance(node, ast.MatchValue) and ast.unparse(node).startswith("+"):
            found.append(f"the sign of the pattern `{ast.unparse(node):.60}`")
    if not found:
        return None
    return f"{found[0]} needs Python {_HOST_VERSION}, and guests have {PYTHON_VERSION}: write it without that"
