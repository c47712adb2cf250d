"""Reads the dependencies that a Python program declares.

A folder declares them in `requirements.txt` or, without that file, in `pyproject.toml` (`[project]
dependencies`, or Poetry's table). A single file uses PEP 723 metadata (`# /// script`). A folder `wheels`
next to `__main__.py` holds packages that need not be fetched.

Invariants:

1. Only index packages and wheels are accepted. For anything else, pip would run its code to build a wheel.
2. Unsupported declarations (groups, extras, other tools' files) are reported in
   `DeclaredDependencies.ignored`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from wetware.base.text import decode_text, parse_toml
from wetware.errors import LocalError
from wetware.packages.poetry import requirements_of
from wetware.wasm.python.bundle import MAIN_FILE_NAME, BundleError

__all__ = [
    "WHEELS_FOLDER",
    "DeclaredDependencies",
    "header_requirements",
    "is_index_requirement",
    "read_dependencies",
    "script_requirements",
]

WHEELS_FOLDER: Final = "wheels"

_REQUIREMENTS_FILE: Final = "requirements.txt"
_PROJECT_FILE: Final = "pyproject.toml"
_UNSUPPORTED_FILES: Final = ("Pipfile", "setup.cfg", "setup.py", "environment.yml", "requirements.in")
_INCLUDE_OPTION_PATTERN: Final = re.compile(r"(?:-r|--requirement)[\s=]*(.+)")
_EDITABLE_OPTION_PATTERN: Final = re.compile(r"(-e|--editable)\b")
# The regular expression from PEP 723, extended to allow trailing whitespace.
_SCRIPT_BLOCK_PATTERN: Final = re.compile(
    r"^#[ \t]*///[ \t]*script[ \t]*\n(?P<content>(?:^#.*\n)*?)^#[ \t]*///[ \t]*$", re.MULTILINE
)
_INDEX_REQUIREMENT_PATTERN: Final = re.compile(
    # Possessive: trying each way to divide the spaces would take exponential time.
    r"[A-Za-z0-9](?:[\w.-]*[A-Za-z0-9])?\s*+(?:\[[\w\s.,-]*\])?\s*+\(?\s*+"
    r"(?:(?:~=|===?|!=|<=?|>=?)\s*+[\w.*+!-]++\s*+,?\s*+)*+\)?",
    re.ASCII,
)
_ARCHIVE_SUFFIX_PATTERN: Final = re.compile(
    r"\.(?:zip|whl|tar|t[gbx]z|tlz|tar\.\w+)\s*+(?:\[[^\]]*\])?\s*$", re.IGNORECASE
)
"""The suffixes that make pip treat a name as a file rather than a package."""
_SCRIPT_BLOCK_START: Final = re.compile(r"^#[ \t]*///[ \t]*script[ \t]*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class DeclaredDependencies:
    """The declared dependencies of a program.

    Attributes:
        source: The file that declares them; None if the program declares none.
        folder: The folder against which relative paths in that file are resolved.
        requirements: The requirements in pip's syntax; empty if `source` is passed to pip directly.
        wheels: The wheels next to the program.
        ignored: One message for each unsupported declaration.
        pip_options: Options for every run of pip that these dependencies cause.
        variables: The environment variables that a requirements file names as `${NAME}`, which pip expands.
    """

    source: Path | None
    folder: Path
    requirements: tuple[str, ...]
    wheels: tuple[Path, ...]
    ignored: tuple[str, ...] = field(default=())
    pip_options: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()


def is_index_requirement(requirement: str) -> bool:
    """Return whether a requirement is a package from an index such as PyPI, not a URL, file or option."""
    named, _, marker = requirement.partition(";")
    return (
        _INDEX_REQUIREMENT_PATTERN.fullmatch(named.strip()) is not None
        and not _ARCHIVE_SUFFIX_PATTERN.search(named)  # second: on arbitrary text, it takes quadratic time
        and "\n" not in marker
    )


def read_dependencies(path: Path) -> DeclaredDependencies:
    """Read the declared packages of the program at `path`, a file or a folder.

    Raises:
        BundleError: the declaring file cannot be read, or names a package that cannot be part of a program.
    """
    folder = path if path.is_dir() else path.parent
    wheels = tuple(sorted((path / WHEELS_FOLDER).glob("*.whl"))) if path.is_dir() else ()
    source = path
    ignored: tuple[str, ...] = ()
    try:
        if not path.is_dir():
            requirements = script_requirements(_read_text(path, python=True))
        elif (source := path / _REQUIREMENTS_FILE).is_file():
            # pip reads the file itself: the lines are only checked here
            said = _read_requirement_lines(source, set())
            for line in said:
                _check_is_package(line, source, folder)
            named = _named_variables(source, set())
            return DeclaredDependencies(source if said else None, folder, (), wheels, variables=named)
        elif (source := path / _PROJECT_FILE).is_file():
            requirements, ignored = _project_dependencies(parse_toml(_read_text(source)))
        else:
            requirements = ()
        if path.is_dir() and not requirements:
            ignored += tuple(
                f"{name} is not read: name packages in {_REQUIREMENTS_FILE} or {_PROJECT_FILE}"
                for name in _UNSUPPORTED_FILES
                if (path / name).is_file()
            )
            if (main := path / MAIN_FILE_NAME).is_file() and b"/// script" in main.read_bytes():
                ignored += (f"the header of {main.name} is not read: name packages in {_REQUIREMENTS_FILE}",)
    except OSError as error:
        raise BundleError(f"{error.filename or source} cannot be read: {error.strerror}") from None
    except (ValueError, TypeError, LocalError) as error:  # not text, not TOML, or malformed
        raise BundleError(f"{source} cannot be read: {error}; correct it") from None
    for requirement in requirements:
        _check_is_package(requirement, source, folder)
    return DeclaredDependencies(source if requirements else None, folder, requirements, wheels, ignored)


def _read_text(path: Path, *, python: bool = False) -> str:
    return decode_text(path.read_bytes(), "it", python=python)


def _read_requirement_lines(path: Path, seen: set[Path]) -> list[str]:
    """Return the lines of a requirements file and the files that it includes, without comments."""
    if path in seen:
        return []
    seen.add(path)
    found = []
    for line in _read_text(path).replace("\\\n", " ").splitlines():
        text = re.sub(r"(^|\s)#.*$", "", line).strip()
        included = _INCLUDE_OPTION_PATTERN.match(text)
        if included is not None:
            found += _read_requirement_lines(path.parent / included[1].strip(), seen)
        elif text:
            found.append(text)
    return found


def _named_variables(path: Path, seen: set[Path]) -> tuple[str, ...]:
    """Return each `${NAME}` of a requirements file, and of the local files that it names."""
    text = "\n".join(_read_requirement_lines(path, seen))
    found = re.findall(r"\$\{(\w+)\}", text)
    for name in re.findall(r"(?m)^(?:-c|--constraint)[\s=]*(.+)", text):
        for other in filter(Path.is_file, {(each.parent / name).resolve() for each in seen}):
            found += _named_variables(other, seen)
    return tuple(found)


def _check_is_package(requirement: str, source: Path, folder: Path) -> None:
    """Raise `BundleError` if a requirement names source code that pip would have to build into a wheel.

    A line that holds a pip option, other than the one for editable installs, is left for pip to check.
    """
    named = re.split(r"\s--|;", requirement, maxsplit=1)[0].strip()
    if named.startswith("-"):
        wrong = _EDITABLE_OPTION_PATTERN.match(named) is not None
    else:
        place = named.partition("@")[2].strip() or named
        if ":" in place or "/" in place or place.startswith(".") or _ARCHIVE_SUFFIX_PATTERN.search(place):
            wrong = not re.search(r"\.whl(#|$)", place)
        else:
            wrong = (folder / place).is_dir() and (folder / place / _PROJECT_FILE).exists()
    if wrong:
        raise BundleError(
            f"{source.name} names {named}, which is not a wheel, and building a wheel would run the "
            "package's code: build the wheel yourself (pip wheel --no-deps -w wheels …), and list the "
            "package by name"
        )


def _project_dependencies(tree: dict[str, Any]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return a project's dependencies, and messages about its ignored groups and extras."""
    project, poetry = _toml_table(tree, "project"), _toml_table(_toml_table(tree, "tool"), "poetry")
    found = _dependency_list(project)
    if "dependencies" not in project and "dependencies" in poetry:
        found = requirements_of(poetry["dependencies"])
    ignored = []
    if "dependencies" in project.get("dynamic", ()):
        ignored.append(
            f"the dependencies of {_PROJECT_FILE} are dynamic, so they are ignored: list them explicitly"
        )
    groups = [*_toml_table(tree, "dependency-groups"), *_toml_table(poetry, "group")]
    groups += ["dev"] if "dev-dependencies" in poetry else []
    for what, names in (("groups", groups), ("extras", [*_toml_table(project, "optional-dependencies")])):
        if names:
            ignored.append(f"the {what} of {_PROJECT_FILE} are ignored: {', '.join(names)}")
    return found, tuple(ignored)


def _toml_table(tree: dict[str, Any], name: str) -> dict[str, Any]:
    found = tree.get(name, {})
    if not isinstance(found, dict):
        raise TypeError(f"{name} is not a table")
    return found


def _dependency_list(table: object) -> tuple[str, ...]:
    found = table.get("dependencies", []) if isinstance(table, dict) else None
    if not isinstance(found, list) or not all(isinstance(each, str) for each in found):
        raise ValueError("its dependencies are not a list of strings")
    return tuple(found)


def script_requirements(text: str) -> tuple[str, ...]:
    """Return the requirements in a script's PEP 723 metadata. Raises `ValueError` if it is invalid."""
    found = _SCRIPT_BLOCK_PATTERN.search(text + "\n")
    if found is None:
        if _SCRIPT_BLOCK_START.search(text):
            raise ValueError("its '# /// script' block is not closed by a '# ///' line")
        return ()
    if len(_SCRIPT_BLOCK_START.findall(text)) > 1:
        raise ValueError("it has more than one '# /// script' block")
    lines = (line.removeprefix("# ").removeprefix("#") for line in found["content"].splitlines())
    return _dependency_list(parse_toml("\n".join(lines)))


def header_requirements(source: str | bytes) -> tuple[str, ...]:
    """Return the requirements of a script, which must be packages from an index. Raises `BundleError`."""
    try:
        text = source if isinstance(source, str) else decode_text(source, "it", python=True)
        requirements = script_requirements(text.replace("\r\n", "\n"))
    except (ValueError, LocalError) as error:
        raise BundleError(f"the program's script metadata is invalid: {error}; correct it") from None
    for requirement in requirements:
        if not is_index_requirement(requirement):
            raise BundleError(
                f"the program's script metadata names {requirement[:80]!r}, which is not a package from an "
                "index: use `ww build` for wheels from other sources"
            )
    return requirements
