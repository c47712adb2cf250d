"""Packages whose native code is only an optional accelerator, and which are used without it.

Invariants:

1. This applies only to the packages in `PACKAGES_WITH_PURE_FALLBACK`, which are known to work. Others would
   fail at run time, so they are refused (`fetch.py`).
2. No package code is run: the platform wheel is repacked without its native files.
3. The wheel for one fixed platform is used on every host, and repacking is deterministic.
"""

from __future__ import annotations

import re
import zipfile
from typing import TYPE_CHECKING, Final

from wetware.wasm.python.wheels import PYTHON_VERSION, is_machine_code_file, normalize_package_name

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

__all__ = [
    "PACKAGES_WITH_PURE_FALLBACK",
    "PIP_PLATFORM_ARGUMENTS",
    "PYTHON_VERSIONS",
    "find_newest_wheel",
    "without_native_code",
]

PACKAGES_WITH_PURE_FALLBACK: Final = frozenset(
    {"frozenlist", "markupsafe", "msgpack", "multidict", "propcache", "pyyaml", "tornado", "wrapt", "yarl"}
)
"""Packages that import their native module inside a `try`, and have a pure-Python fallback."""

PIP_PLATFORM_ARGUMENTS: Final = [
    *("--implementation", "cp"),
    *(
        part
        for glibc in ("2014", "_2_5", "_2_17", "_2_28")
        for part in ("--platform", f"manylinux{glibc}_x86_64")
    ),
]
"""The pip arguments that select the wheel for one fixed platform."""
PYTHON_VERSIONS: Final = (PYTHON_VERSION, "3.13", "3.12", "3.11")
"""The Python versions whose wheels are tried, in order. Without native code, they are equivalent."""

_ZIP_EPOCH: Final = (1980, 1, 1, 0, 0, 0)


def without_native_code(wheel: Path, into: Path) -> Path:
    """Repack a wheel as a pure-Python wheel without its native code, and return the new file.

    Raises:
        OSError, zipfile.BadZipFile: The wheel cannot be read, or the new one cannot be written.
    """
    name, version, *_ = wheel.name.split("-")
    path = into / f"{name}-{version}-py3-none-any.whl"
    with zipfile.ZipFile(wheel) as old, zipfile.ZipFile(path, "w") as new:
        for inner in sorted(old.namelist()):
            if not inner.endswith("/") and not is_machine_code_file(inner):
                content = old.read(inner)
                if inner.endswith(".dist-info/WHEEL"):  # or `pip check` finds it unsupported
                    content = re.sub(rb"(?m)^Tag:.*", b"Tag: py3-none-any", content)
                new.writestr(zipfile.ZipInfo(inner, _ZIP_EPOCH), content)
    return path


def find_newest_wheel(name: str, places: Iterable[Path]) -> Path | None:
    """Search the given wheels and directories for a package, and return the wheel whose name sorts last."""
    found = [wheel for place in places for wheel in ([place] if place.is_file() else place.glob("*.whl"))]
    mine = [wheel for wheel in found if normalize_package_name(wheel.name.split("-")[0]) == name]
    return max(mine, key=lambda wheel: wheel.name, default=None)
