"""Turns the output of `pip download -vv` into progress messages and warnings. It does no I/O.

Invariants:

1. Each package gets one line, however many of its versions pip tries.
2. If pip starts backtracking while a package with optional native code is missing, the search cannot succeed.
   `fetch.py` then stops pip, and repacks that package.
3. The user is warned if an older version is chosen because the latest has or needs native code, since the
   program may behave differently.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote

from wetware.wasm.python.wheels import normalize_package_name

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

__all__ = ["PipOutput"]

_WHEEL_NAME_PATTERN: Final = r"([^/\s]+?)-([^/\s-]+)-[^/\s]+\.whl"
_DOWNLOADED_WHEEL_PATTERN: Final = re.compile(rf"(?:Downloading|Processing) \S*?{_WHEEL_NAME_PATTERN}")
_SKIPPED_WHEEL_PATTERN: Final = re.compile(
    rf"Skipping link: none of the wheel's tags .*?/?{_WHEEL_NAME_PATTERN}"
)
_RELEASE_NUMBER_PATTERN: Final = re.compile(r"[0-9]+(\.[0-9]+)*")


class PipOutput:
    """A parser of pip's output.

    Args:
        say: Called with each message for the user.
        replaceable: The packages that can be used without their native code.

    Attributes:
        is_futile: Whether it is pointless to let pip continue (invariant 2 in the module docstring).
    """

    def __init__(self, say: Callable[[str], object], replaceable: Collection[str] = ()) -> None:
        self._say = say
        self._replaceable = frozenset(replaceable)
        self.is_futile = False
        self._tried: dict[str, list[str]] = {}  # the versions of each package that pip tried
        self._native: dict[str, list[str]] = {}  # the versions that pip skipped as native
        self._pinned: set[str] = set()  # packages that are pinned to one version

    def read(self, line: str) -> None:
        """Read one line of pip's output."""
        line = line.strip()
        if (tried := _DOWNLOADED_WHEEL_PATTERN.match(line)) is not None:
            name, version = normalize_package_name(tried[1]), unquote(tried[2])
            versions = self._tried.setdefault(name, [])
            if not versions:
                self._say(line.partition(" (from ")[0])
            elif (self._replaceable & self._native.keys()) - self._tried.keys():
                self.is_futile = True
            elif len(versions) == 1:
                self._say(f"looking for an older {name} that can be used")
            versions.append(version)
        elif (skipped := _SKIPPED_WHEEL_PATTERN.search(line)) is not None:
            self._native.setdefault(normalize_package_name(skipped[1]), []).append(unquote(skipped[2]))
        elif line.startswith("Collecting "):
            name, wanted = normalize_package_name(_package_name_in_line(line)), line.partition(" (from ")[0]
            if "==" in wanted:
                self._pinned.add(name)
            if name not in self._tried:
                self._say(wanted)

    def packages_with_skipped_native_wheels(self, taken: Iterable[tuple[str, str]]) -> list[str]:
        """Return the packages for which pip skipped a newer version that has native code.

        The skipped version is newer than every version that pip tried or chose.
        """
        versions = {name: list(tried) for name, tried in self._tried.items()}
        for name, version in taken:
            versions.setdefault(normalize_package_name(name), []).append(version)
        return sorted(
            name
            for name, native in self._native.items()
            if _version_sort_key(_newest_version(native))
            > _version_sort_key(_newest_version(versions.get(name, [])))
        )

    def downgrades(self, taken: Iterable[tuple[str, str]]) -> list[str]:
        """Return warnings about the packages for which pip had to choose an older version.

        `taken` holds the (name, version) pairs that pip chose.
        """
        versions = {normalize_package_name(name): version for name, version in taken}
        missing = sorted(set(self._native) - set(versions))
        said = []
        for name, version in versions.items():
            if name in self._pinned:
                continue
            native, tried = (
                _newest_version(self._native.get(name, [])),
                _newest_version(self._tried.get(name, [])),
            )
            number = _RELEASE_NUMBER_PATTERN.match(version)  # a pre-release counts as its release
            order = _version_sort_key(number[0]) if number else ()
            if _version_sort_key(native) > max(order, _version_sort_key(tried)):
                said.append(f"{name} {version} is used instead of {native}, which has native code")
            elif _version_sort_key(tried) > order:
                why = f", which needs {' or '.join(missing)}, and that has native code" if missing else ""
                said.append(f"{name} {version} is used instead of {tried}{why}")
        return said


def _package_name_in_line(line: str) -> str:
    return re.split(r"[^A-Za-z0-9._-]", line.split()[1], maxsplit=1)[0]


def _newest_version(versions: Iterable[str]) -> str:
    return max(versions, key=_version_sort_key, default="")


def _version_sort_key(version: str) -> tuple[int, ...]:
    """Return a sort key for a release number. Other versions get an empty key, so they sort first."""
    return tuple(map(int, version.split("."))) if _RELEASE_NUMBER_PATTERN.fullmatch(version) else ()
