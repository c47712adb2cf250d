"""Evaluates version specifiers and environment markers for the built-in pip, which has no `packaging`.

Source: https://packaging.python.org/en/latest/specifications/dependency-specifiers/.
"""

from __future__ import annotations

import ast
import math
import operator
import os
import platform
import re
import sys
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["marker_holds", "version_matches"]

_Key = tuple[tuple[int, ...], tuple[float, ...]]
_VERSION: Final = re.compile(
    r"v?(\d+(?:\.\d+)*)(?:[._-]?(a|b|rc)(\d*))?(?:[._-]?post(\d+))?(?:[._-]?dev(\d+))?(?:\+.*)?"
)
_SPECIFIER: Final = re.compile(r"([=!~<>]=|[<>])(.+)")
_COMPARISONS: Final[dict[str, Callable[[_Key, _Key], bool]]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "~=": operator.ge,
}
_SIGNS: Final = {ast.Eq: "==", ast.NotEq: "!=", ast.Lt: "<", ast.LtE: "<=", ast.Gt: ">", ast.GtE: ">="}
_RELEASE_PARTS: Final = 8


def _key(version: str) -> _Key:
    if (found := _VERSION.fullmatch(version)) is None:
        raise ValueError(f"cannot compare the version {version!r}: use numbers, such as 1.2.3")
    release, stage, number, post, dev = found.groups()
    rank = ("a", "b", "rc").index(stage) if stage else -1 if dev and not post else 3
    parts = (*map(int, release.split(".")), *[0] * _RELEASE_PARTS)[:_RELEASE_PARTS]
    return parts, (rank, int(number or 0), int(post or -1), int(dev) if dev else math.inf)


def version_matches(version: str, specifiers: str) -> bool:
    """Return whether a version meets specifiers such as ">=1.2,!=1.3.*". Raises `ValueError`."""
    for text in filter(None, specifiers.split(",")):
        if (found := _SPECIFIER.fullmatch(text)) is None:
            raise ValueError(f'invalid version specifier {text!r}: write one like ">=1.2"')
        sign, wanted = found.groups()
        have, other, parts = _key(version), _key(wanted.removesuffix(".*")), wanted.count(".")
        is_in_series = have[0][:parts] == other[0][:parts]
        if wanted.endswith(".*"):
            matches = is_in_series == (sign == "==")
        else:
            matches = _COMPARISONS[sign](have, other) and (sign != "~=" or is_in_series)
        if not matches:
            return False
    return True


def marker_holds(marker: str, extra: str = "") -> bool:
    """Evaluate a condition such as `python_version < "3.11"`; an empty one holds. Raises `ValueError`."""
    version = platform.python_version()
    variables = {
        **dict.fromkeys(("python_full_version", "implementation_version"), version),
        "python_version": version.rpartition(".")[0],
        "os_name": os.name,
        "sys_platform": sys.platform,
        "platform_system": platform.system(),
        "platform_machine": platform.machine(),
        "platform_release": platform.release(),
        "implementation_name": "cpython",
        "platform_python_implementation": "CPython",
        "extra": extra,
    }
    invalid = ValueError(f"cannot evaluate the condition {marker.strip()!r}: name the package without it")

    def text(node: ast.expr) -> str:
        match node:
            case ast.Constant(str(value)):
                return value
            case ast.Name(name) if name in variables:
                return variables[name]
        raise invalid

    def holds(node: ast.expr) -> bool:
        match node:
            case ast.BoolOp(kind, parts):
                return (all if isinstance(kind, ast.And) else any)(map(holds, parts))
            case ast.Compare(left, [ast.In() | ast.NotIn() as kind], [right]):
                return (text(left) in text(right)) == isinstance(kind, ast.In)
            case ast.Compare(left, [kind], [right]) if sign := _SIGNS.get(type(kind)):
                if _VERSION.fullmatch(text(left)):
                    return version_matches(text(left), sign + text(right))
                if sign in {"==", "!="}:
                    return (text(left) == text(right)) == (sign == "==")
        raise invalid

    try:
        return not marker.strip() or holds(ast.parse(marker.strip(), mode="eval").body)
    except SyntaxError:
        raise invalid from None
