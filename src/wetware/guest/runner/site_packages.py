"""Makes the packages that pip has installed importable, also if it did so after this interpreter started."""

from __future__ import annotations

import os
import site
import sys
from importlib.machinery import ModuleSpec, PathFinder
from typing import TYPE_CHECKING, Final

from wetware.guest.runner.library_path import LIBRARY
from wetware.guest.runner.package_patches import has_patch, patch_when_executed

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import ModuleType

__all__ = ["FINDER", "FORMER_SITE_PACKAGES", "SITE_PACKAGES", "use_site_packages"]

SITE_PACKAGES: Final = f"{LIBRARY}/site-packages"
"""Where pip installs, outside a virtual environment."""
FORMER_SITE_PACKAGES: Final = "/tmp/.local/site-packages"  # noqa: S108 - the sandbox's own
"""Where earlier versions installed. A session's files outlive its interpreter."""

_seen: Final[dict[str, int]] = {}
"""The modification times of the folders and `.pth` files that are in effect."""


def _has_changed(path: str) -> bool:
    try:
        modified = os.stat(path).st_mtime_ns  # noqa: PTH116 - `Path` is slower
    except OSError:
        return False
    before, _seen[path] = _seen.get(path), modified
    return before != modified


def use_site_packages() -> bool:
    """Extend `sys.path` by pip's folder and its new `.pth` files. Return whether the folder has changed."""
    changed = [each for each in (SITE_PACKAGES, FORMER_SITE_PACKAGES) if _has_changed(each)]
    for folder in filter(os.path.isdir, changed):
        sys.path_importer_cache.pop(folder, None)
        if folder not in sys.path:
            sys.path.append(folder)
        for name in sorted(os.listdir(folder)):  # noqa: PTH208 - as above
            if name.endswith(".pth") and not name.startswith(".") and _has_changed(f"{folder}/{name}"):
                site.addpackage(folder, name, None)
    return bool(changed)


class _SitePackagesFinder:
    """Precedes `PathFinder`. It patches pip's packages, as the program's importer patches bundled ones.

    Attributes:
        watches: Whether imports look for new installations. The `python` command looks only when it starts.
    """

    watches = True

    def install(self) -> None:
        if self not in sys.meta_path:
            sys.meta_path.insert(sys.meta_path.index(PathFinder), self)

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        spec = None
        if self.watches and path is None and use_site_packages():
            # This import does not see the finders that a `.pth` file has just added.
            later = sys.meta_path[sys.meta_path.index(self) + 1 :]
            spec = next(filter(None, (each.find_spec(name, path, target) for each in later)), None)
        if has_patch(name):
            spec = spec or PathFinder.find_spec(name, path, target)
            if spec is not None and "/site-packages/" in (spec.origin or ""):  # a checkout stays as it is
                patch_when_executed(spec)
        return spec

    def find_distributions(self, *_context: object, **_named: object) -> tuple[()]:
        """Update `sys.path` before `importlib.metadata` searches it."""
        if self.watches:
            use_site_packages()
        return ()


FINDER: Final = _SitePackagesFinder()
