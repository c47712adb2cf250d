"""Makes the packages that pip has installed importable, also if it did so after this interpreter started."""

from __future__ import annotations

import os
import site
import sys
from importlib.machinery import ModuleSpec, PathFinder
from typing import TYPE_CHECKING, Final

from wetware.guest.runner.library_path import PREFIX, VERSION_FOLDER
from wetware.guest.runner.package_patches import has_patch, patch_when_executed

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import ModuleType

    from _typeshed.importlib import MetaPathFinderProtocol

__all__ = ["FINDER", "FORMER_SITE_PACKAGES", "SITE_PACKAGES", "is_in_replaced_package", "use_site_packages"]

SITE_PACKAGES: Final = f"{PREFIX}/{VERSION_FOLDER}/site-packages"
"""Where pip installs, outside a virtual environment."""
FORMER_SITE_PACKAGES: Final = "/tmp/.local/site-packages"  # noqa: S108 - the sandbox's own
"""Where formats up to 8 have installed. A session's files outlive its interpreter."""

_seen: Final[dict[str, int]] = {}
"""The modification times of the folders and `.pth` files that are in effect."""
_installed: Final[set[str]] = set()
"""pip's folders, and those of its editable projects."""
_editable_finders: Final[list[MetaPathFinderProtocol]] = []
_replaced: Final[set[str]] = set()
"""The granted packages for which another copy was imported."""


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
        before, finders = sys.path[:], sys.meta_path[:]
        sys.path_importer_cache.pop(folder, None)
        if folder not in sys.path:
            sys.path.append(folder)
        for name in sorted(os.listdir(folder)):  # noqa: PTH208 - as above
            if name.endswith(".pth") and not name.startswith(".") and _has_changed(f"{folder}/{name}"):
                site.addpackage(folder, name, None)
        added = [each for each in sys.path if each not in before]
        _installed.update([folder, *added])
        later = sys.meta_path[sys.meta_path.index(PathFinder) :]
        _editable_finders.extend(each for each in later if each not in finders)
        if FINDER.granted in before:  # `importlib.metadata` must find the version that is imported
            sys.path[:] = [each for each in sys.path if each in before]
            sys.path[(at := sys.path.index(FINDER.granted)) : at] = added
    return bool(changed)


def is_in_replaced_package(name: str) -> bool:
    """Return whether a granted module must stay hidden, because it would be mixed with another version."""
    return bool(_replaced) and any(name.startswith(f"{each}.") for each in tuple(_replaced))


def _patch_if_installed(spec: ModuleSpec | None) -> None:
    if spec is not None and "/site-packages/" in (spec.origin or ""):  # a checkout stays as it is
        patch_when_executed(spec)


class _SitePackagesFinder:
    """Precedes `PathFinder`. It patches pip's packages, as the program's importer patches bundled ones.

    Attributes:
        watches: Whether imports look for new installations. The `python` command looks only when it starts.
        granted: The folder of the granted packages, once snippets can run.
        prefers_own: Whether the sandbox's other files replace granted packages too, as for commands. The
            user of a template has not chosen its packages, and may have a module of the same name.
    """

    watches = True
    granted: str | None = None
    prefers_own = False

    def find_replacement(self, name: str) -> ModuleSpec | None:
        """Return the copy of a granted package or module that a snippet gets instead, if there is one."""
        if self.granted not in sys.path or name in sys.stdlib_module_names:
            return None
        use_site_packages()
        front = map(str, sys.path[: sys.path.index(self.granted)])
        places = [each for each in front if self.prefers_own or each in _installed]
        namespace = name.split(".")[:-1]
        found = [PathFinder.find_spec(name, [os.path.join(each, *namespace) for each in places])]  # noqa: PTH118 - as above
        found += [each.find_spec(name, None) for each in _editable_finders]
        spec = next((each for each in found if each is not None and each.loader is not None), None)
        if spec is None:
            _replaced.discard(name)
            return None
        _replaced.add(name)
        _patch_if_installed(spec)
        return spec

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
            _patch_if_installed(spec)
        return spec

    def find_distributions(self, *_context: object, **_named: object) -> tuple[()]:
        """Update `sys.path` before `importlib.metadata` searches it."""
        if self.watches:
            use_site_packages()
        return ()


FINDER: Final = _SitePackagesFinder()
