"""Finds out who has written a module. A grant offers the methods and messages of one distribution."""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from wetware.base.in_guest import IS_GUEST

__all__ = ["distribution_of", "is_installed", "is_runtime", "is_same_distribution", "package_of"]


def package_of(module: object) -> str:
    """Return the top-level package in a module's name."""
    return str(module).partition(".")[0]


def is_runtime(module: str) -> bool:
    """Return whether a module belongs to wetware or to the standard library."""
    return (package := package_of(module)) == "wetware" or package in sys.stdlib_module_names


def is_same_distribution(module: str, own: str) -> bool:
    """Return whether a module is distributed with another one, and is not in the standard library.

    All code that is not installed counts as one distribution, apart from a checkout of wetware.
    """
    if is_runtime(module) or is_runtime(own):
        return package_of(module) == package_of(own) == "wetware"
    if module == own:
        return True
    if module not in sys.modules:  # such as the code that a library has generated
        return False
    if IS_GUEST:  # which has no lists of files
        return package_of(module) == package_of(own) or not (is_installed(module) or is_installed(own))
    return distribution_of(module) == distribution_of(own)


@lru_cache(256)
def distribution_of(module: str) -> str | None:
    """Identify the distribution that has installed a module. `importlib.metadata` can take seconds."""
    file = Path(getattr(sys.modules.get(module), "__file__", None) or "")
    with suppress(IndexError, OSError):
        folder = file.parents[module.count(".") + file.name.startswith("__init__.")]
        entry = b"\n%s," % bytes(file.relative_to(folder))
        for listing in folder.glob("*.dist-info/RECORD"):
            if entry in b"\n" + listing.read_bytes():
                return listing.parent.name
    # A system's package manager leaves no list of files.
    return package_of(module) if {"site-packages", "dist-packages"} & set(file.parts) else None


@lru_cache(256)
def is_installed(module: str) -> bool:
    """Return whether a module belongs to an installed package, or to one that a guest's archive bundles."""
    if distribution_of(module) is not None:
        return True
    if not IS_GUEST:
        return False
    from importlib import metadata

    package = package_of(module)  # an archive has no lists of files, but only names
    return package in metadata.packages_distributions() or any(metadata.distributions(name=package))
