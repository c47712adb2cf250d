"""Bounds how far a sandbox's pip goes back from a release that cannot run here (`pip_choices.py`).

Most packages have an ancient release that needs no native code. It installs, and then fails or lacks the
functions that the user expects. So a retreat ends at the first release that has less than the newer ones:

1. It lacks a requested extra.
2. It does not declare `Requires-Python`, although a newer one that pip has considered does.
3. Its version starts with 0.0, as that of a placeholder does, although a newer one's does not.

A release that a requirement selects by itself is not part of a retreat, however old it is.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.python.wheels import normalize_package_name

if TYPE_CHECKING:
    from collections.abc import Iterable

    from pip._internal.metadata import BaseDistribution
    from pip._vendor.packaging.version import Version

__all__ = ["RetreatBound"]


class RetreatBound:
    """The bound for one package. pip considers its releases from the newest to the oldest.

    Attributes:
        declares_python: Whether a release that pip has considered has `Requires-Python`.
        excluded: The releases that were beyond the bound.
    """

    def __init__(self) -> None:
        self.declares_python = False
        self.excluded: set[Version] = set()
        self._has_outgrown_placeholders = False
        self._unknown_extras: set[str] = set()
        self._ends: list[tuple[Version, set[str]]] = []  # with the extras that a request must have for it

    def note_version(self, version: Version) -> None:
        """Note a version that pip considers, whether or not it is usable."""
        self._has_outgrown_placeholders |= any(version.release[:2])

    def note_newest(self, release: BaseDistribution, extras: Iterable[str]) -> None:
        """Note a release that pip takes without retreating. An older one need not have more extras."""
        self.declares_python |= bool(release.requires_python)
        self._unknown_extras |= _missing_extras(release, extras)

    def note_older(self, release: BaseDistribution, extras: Iterable[str]) -> None:
        """Note a release to which pip has retreated. The retreat may end at it."""
        if self.declares_python and not release.requires_python:
            self._ends.append((release.version, set()))
        elif lost := _missing_extras(release, extras) - self._unknown_extras:
            self._ends.append((release.version, lost))
        self.declares_python |= bool(release.requires_python)

    def excludes(self, version: Version, extras: Iterable[str]) -> bool:
        """Return whether a retreat with these extras ends before it reaches a version, and record that."""
        wanted = set(map(normalize_package_name, extras))
        is_placeholder = self._has_outgrown_placeholders and not any(version.release[:2])
        is_beyond = is_placeholder or any(version <= end and lost <= wanted for end, lost in self._ends)
        if is_beyond:
            self.excluded.add(version)
        return is_beyond


def _missing_extras(release: BaseDistribution, extras: Iterable[str]) -> set[str]:
    provided = map(normalize_package_name, release.iter_provided_extras())
    return set(map(normalize_package_name, extras)).difference(provided)
