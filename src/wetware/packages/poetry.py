"""Dependencies in Poetry's own table of `pyproject.toml`, converted to the form that pip reads.

Source: https://python-poetry.org/docs/dependency-specification/ and PEP 508.
"""

from __future__ import annotations

import re
from itertools import takewhile
from typing import Any

__all__ = ["requirements_of"]


def requirements_of(dependencies: Any) -> tuple[str, ...]:
    """Convert `[tool.poetry.dependencies]` to pip requirements, omitting optional ones.

    Raises:
        TypeError, ValueError: A dependency has no pip equivalent; the message names it.
    """
    if not isinstance(dependencies, dict):
        raise TypeError("[tool.poetry.dependencies] is not a table")
    found = []
    for name, spec in dependencies.items():
        if name.lower() != "python":
            for each in spec if isinstance(spec, list) else [spec]:
                found += _convert_dependency(name, {"version": each} if isinstance(each, str) else each)
    return tuple(found)


def _convert_dependency(name: str, spec: Any) -> list[str]:
    if not isinstance(spec, dict):
        raise TypeError(f"[tool.poetry.dependencies] has an invalid entry for {name}")
    if spec.get("optional"):
        return []
    place = spec.get("url") or spec.get("path")
    if place is None and "git" in spec:
        place = f"git+{spec['git']}"
    extras = f"[{','.join(spec['extras'])}]" if spec.get("extras") else ""
    version = (
        f" @ {place}" if place is not None else _convert_version_range(name, str(spec.get("version", "*")))
    )
    markers = [f"({spec['markers']})"] if spec.get("markers") else []
    if spec.get("python"):
        limits = _convert_version_range("python", str(spec["python"])).split(",")
        markers += [
            re.sub(r"([<>=!~]+)(.*)", r"python_full_version \1 '\2'", each) for each in limits if each
        ]
    return [f"{name}{extras}{version}" + (f" ; {' and '.join(markers)}" if markers else "")]


def _convert_version_range(name: str, text: str) -> str:
    if "|" in text:
        raise ValueError(
            f"{name} = {text!r} has alternatives, but pip supports only one version range: choose one"
        )
    text = re.sub(r"([<>=!~^]+)\s+", r"\1", text.strip())
    return ",".join(part for each in re.split(r"[\s,]+", text) if (part := _convert_constraint(name, each)))


def _convert_constraint(name: str, text: str) -> str:
    """Convert a constraint such as `^1.2`, `~1.2`, `1.2.*` or `1.2` to pip's syntax."""
    if text in {"", "*"}:
        return ""
    found = re.fullmatch(r"([<>=!~^]*)v?([0-9].*)", text)
    if found is None:
        raise ValueError(f"{name} = {text!r} is not a supported version constraint")
    sign, version = found.groups()
    if sign not in {"^", "~"}:
        return (
            f"{sign.replace('=', '==') if sign in {'', '='} else sign}{version}" if sign else f"=={version}"
        )
    numbers = [int(number) for number in re.split(r"[^0-9.]", version)[0].split(".") if number]
    if sign == "~":
        at = min(1, len(numbers) - 1)
    else:  # `^`: the first number that is not zero may not change
        at = min(len(list(takewhile(lambda number: number == 0, numbers))), len(numbers) - 1)
    above = [*numbers[:at], numbers[at] + 1]
    return f">={version},<{'.'.join(map(str, above))}"
