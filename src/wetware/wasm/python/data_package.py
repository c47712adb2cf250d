"""Locates the guest packages that wetware's extras install, such as `data`.

Their distributions share the namespace package `wetware_data`; `native/data_package.py` builds them.

    wheels/          the guest wheels
    index/*.json     each wheel's dependencies, so that common requirements are resolved without pip
    linking/         the native modules, rewritten for linking (`linking/linked_component.py`)
    code/            native code, named by the CID of its WebAssembly source
    bytecode/        compiled Python modules (`module_code.py`)
    parts/NAME/      the same folders, for each further distribution of a group that is split
    prebuilt/NAME/   the same folders, for each extra that `ww install` has unpacked

The code is trusted, like wetware's own files.

`wheels.py` is imported late: in the fork server, OpenSSL and the compression libraries slow down every fork.
"""

from __future__ import annotations

import json
import re
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.distribution import prebuilt

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "BYTECODE_FOLDER",
    "CORE_PACKAGES",
    "INDEX_FOLDER",
    "INTERPRETER_HOMES",
    "INTERPRETER_PACKAGES",
    "NATIVE_CODE_FOLDER",
    "PACKAGE_NAME",
    "PARTS_FOLDER",
    "PREPARED_LIBRARIES_FOLDER",
    "WHEELS_FOLDER",
    "has_other_code",
    "installed_file",
    "installed_folders",
    "installed_requirements",
    "is_native_wheel",
    "package_directory",
    "package_name_of",
    "prebuilt_folder",
    "resolve_to_installed_wheels",
    "usual_imports",
    "wheels",
]

PACKAGE_NAME: Final = "wetware_data"
WHEELS_FOLDER: Final = "wheels"
INDEX_FOLDER: Final = "index"
PREPARED_LIBRARIES_FOLDER: Final = "linking"
NATIVE_CODE_FOLDER: Final = "code"
BYTECODE_FOLDER: Final = "bytecode"
PARTS_FOLDER: Final = "parts"

CORE_PACKAGES: Final = {
    "numpy": "numpy",
    "pandas": "pandas",
    "matplotlib": "matplotlib.pyplot",
    "pillow": "PIL.Image",
    "seaborn": "",
    "scipy": "",
    "scikit-learn": "",
}
"""The part of `INTERPRETER_PACKAGES` that a sandbox gets if its saves must stay small."""
INTERPRETER_PACKAGES: Final = {
    **CORE_PACKAGES,
    # What pandas needs for Parquet, `read_html`, `style`, `to_markdown` and `to_excel`.
    **dict.fromkeys(("arro3-io", "html5lib", "lxml", "jinja2", "tabulate", "xlsxwriter"), ""),
    # The others of E2B's own template that work in a sandbox, the most used first.
    **dict.fromkeys(("openpyxl", "xlrd", "requests", "urllib3", "beautifulsoup4", "python-docx", "pytz"), ""),
    **dict.fromkeys(("plotly", "sympy", "pytest", "aiohttp", "joblib", "imageio", "tornado", "nltk"), ""),
    **dict.fromkeys(("xarray", "textblob", "bokeh"), ""),
}
"""The packages of the template `code-interpreter-v1`, each with the module to preload, if any."""
INTERPRETER_HOMES: Final = ("", "/home/user")
"""The values of `HOME` for which all accounts share that template's image: none, and that of E2B."""

_RESERVED_BYTES: Final = 2 << 20
"""The space for what a program has besides the listed packages, such as the compression modules."""
_SIMPLE_REQUIREMENT_PATTERN: Final = re.compile(r"\s*([\w.-]+)\s*(?:>=\s*(\d+(?:\.\d+)*)\s*)?", re.ASCII)


def installed_folders(kind: str) -> list[Path]:
    """Return the folders of one kind, such as `WHEELS_FOLDER`, that wetware's installed extras provide.

    There can be several, because extras can have parts, and can be installed in different locations.
    """
    found = find_spec(PACKAGE_NAME)
    roots = () if found is None else found.submodule_search_locations or ()
    places = [place for root in roots for place in (Path(root), *sorted(Path(root, PARTS_FOLDER).glob("*")))]
    places += [root / prebuilt_folder(extra) for root in roots for extra in prebuilt.WHEELS]
    return [path for place in places if (path := place / kind).is_dir()]


def prebuilt_folder(extra: str) -> Path:
    """Return where this release's extra is unpacked. The hashes keep other releases' code unused."""
    hashes = sum(int(digest[:12], 16) for _, digest in prebuilt.WHEELS[extra].values())
    return Path("prebuilt", f"{extra}-{hashes:x}")


def installed_file(expected: Path) -> Path:
    """Return `expected`, a file of an extra, unless only another folder of its kind has it."""
    if expected.exists():
        return expected
    others = (folder / expected.name for folder in installed_folders(expected.parent.name))
    return next((path for path in others if path.exists()), expected)


def has_other_code(suffix: str) -> bool:
    """Return whether an extra has machine code from another wasmtime library than the one with `suffix`."""
    files = (path for folder in installed_folders(NATIVE_CODE_FOLDER) for path in folder.glob("*.cwasm"))
    return any("".join(path.suffixes) != suffix for path in files)


def package_directory() -> Path | None:
    """Return a directory of the `wetware_data` package, or None if no wetware extra has installed one."""
    return next((place.parent for place in installed_folders(WHEELS_FOLDER)), None)


def package_name_of(requirement: str) -> str:
    """Return the normalized name of the package that a requirement asks for."""
    from wetware.wasm.python.wheels import normalize_package_name

    return normalize_package_name(re.split(r"[^A-Za-z0-9._-]", requirement.strip(), maxsplit=1)[0])


def wheels() -> dict[str, Path]:
    """Return the installed guest wheels, by normalized package name."""
    paths = [
        path for place in reversed(installed_folders(WHEELS_FOLDER)) for path in sorted(place.glob("*.whl"))
    ]
    return {package_name_of(path.name.partition("-")[0]): path for path in paths}


def installed_requirements(packages: Iterable[str]) -> dict[str, frozenset[str]]:
    """Return those of the packages that need no download, each with the names of all its wheels.

    A package that would not fit into one program with the earlier ones is left out, with a warning.
    """
    from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES

    installed, dependencies = wheels(), _installed_wheel_dependencies()
    names = {path: name for name, path in installed.items()}
    chosen, size, taken = {}, _RESERVED_BYTES, set[Path]()
    for name in packages:
        found = _resolve([name], installed, dependencies) or []
        if size + (more := sum(map(_unpacked_bytes, set(found) - taken))) > MAX_BUNDLE_BYTES:
            _warn_of_no_space(name)
        elif found:
            chosen[name], size = frozenset(names[each] for each in found), size + more
            taken.update(found)
    return chosen


@cache
def _unpacked_bytes(wheel: Path) -> int:
    import zipfile

    try:
        with zipfile.ZipFile(wheel) as archive:
            return sum(each.file_size for each in archive.infolist())
    except OSError, zipfile.BadZipFile:  # building the program reports it
        return 0


@cache
def _warn_of_no_space(name: str) -> None:
    import logging

    logging.getLogger(__name__).warning(
        "code-interpreter-v1 lacks %s, which does not fit beside the other packages: make it installable",
        name,
    )


def usual_imports(packages: Iterable[str]) -> list[str]:
    """Return the modules to preload for some of `INTERPRETER_PACKAGES`, sorted."""
    return sorted(filter(None, map(INTERPRETER_PACKAGES.get, packages)))


def is_native_wheel(path: Path) -> bool:
    """Return whether a wheel's file name says that it has native modules for guests."""
    from wetware.wasm.python.wheels import WASI_PLATFORM_TAGS

    return path.stem.endswith(WASI_PLATFORM_TAGS)


def resolve_to_installed_wheels(requirements: Iterable[str]) -> list[Path] | None:
    """Return the installed wheels that satisfy the requirements, including their dependencies.

    Return None if pip must resolve the requirements instead. That is the case if a package is not installed,
    or if a requirement is more complex than `name` or `name>=version`.
    """
    return _resolve(requirements, wheels(), _installed_wheel_dependencies())


def _resolve(
    requirements: Iterable[str], installed: dict[str, Path], dependencies: dict[str, list[str]]
) -> list[Path] | None:
    chosen: dict[str, Path] = {}
    pending = list(requirements)
    while pending:
        simple = _SIMPLE_REQUIREMENT_PATTERN.fullmatch(pending.pop())
        path = None if simple is None else installed.get(package_name_of(simple[1]))
        if simple is None or path is None or path.name not in dependencies:
            return None
        if simple[2] and not _is_version_at_least(path.name.split("-")[1], simple[2]):
            return None
        if path.name not in chosen:
            chosen[path.name] = path
            pending += dependencies[path.name]
    return sorted(chosen.values()) or None


def _installed_wheel_dependencies() -> dict[str, list[str]]:
    """Return the dependencies of the installed wheels, by file name."""
    found: dict[str, list[str]] = {}
    for place in installed_folders(INDEX_FOLDER):
        for path in place.glob("*.json"):
            try:
                found |= json.loads(path.read_bytes())
            except OSError, ValueError:  # these files only save time
                continue
    return found


def _is_version_at_least(version: str, minimum: str) -> bool:
    """Return True if `version` is known to be at least the release number `minimum`."""
    release = re.match(r"[\d.]*\d", version)
    if release is None:
        return False
    have, wanted = (list(map(int, each.split("."))) for each in (release[0], minimum))
    have, wanted = have + [0] * (len(wanted) - len(have)), wanted + [0] * (len(have) - len(wanted))
    # A suffix may mark a pre-release, which comes before its release.
    return have > wanted or (have == wanted and release[0] == version)
