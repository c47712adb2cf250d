"""Finds this program's own code inside writable grants. A sandbox that changed it would run unconfined.

`files/nested_grants.py` protects the paths that are found here.
"""

from __future__ import annotations

import contextlib
import os
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

import wetware
from wetware.base.system.host_paths import trace_links
from wetware.base.system.private_paths import path_identities
from wetware.errors import LocalError
from wetware.wasm.system.engine_library import current_library

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.wasm.runtime.wasi_setup import Directory

__all__ = ["check_holder_may_write", "find_host_code"]


def _real_paths(places: Iterable[object]) -> set[str]:
    """Return the real paths of places, and the links that lead to them."""
    found: set[str] = set()
    for place in places:
        if isinstance(place, str | os.PathLike):
            with contextlib.suppress(FileNotFoundError):  # it is relative, and the current directory is gone
                real, links = trace_links(place)
                found.update([real, *links])
    return found


class _HostCode:
    """The places from which this process loads code now. They are compared by device and inode."""

    def __init__(self) -> None:
        self._known: dict[str, list[object]] = {}
        self.entries = _real_paths(sys.path)
        python = sys.prefix, sys.base_prefix, sys.executable or None, sys.pycache_prefix
        self.installed = _real_paths([*python, *wetware.__path__, current_library().path])
        self.paths = self.entries | self.installed

    def _identities(self, path: str | Path) -> list[object]:
        return path_identities(str(path), self._known)

    def is_among(self, folder: Path, paths: Iterable[str]) -> bool:
        return self._identities(folder)[0] in [self._identities(path)[0] for path in paths]

    def contains(self, folder: str | Path, path: str | Path) -> bool:
        return self._identities(folder)[0] in self._identities(path)

    def imports_from(self, folder: Path) -> bool:
        """Return whether a folder is one of `paths`, or a package that has been imported."""
        named = [module for name, module in sys.modules.copy().items() if name.endswith(folder.name)]
        packages = _real_paths(path for module in named for path in getattr(module, "__path__", None) or ())
        return self.is_among(folder, self.paths | packages)

    def has_name_of_module(self, folder: Path) -> bool:
        """Return whether an `__init__.py` in a folder would replace a module that can be imported."""
        name, parent = folder.name, folder.parent
        if not name.isidentifier():
            return False
        if self.is_among(parent, self.entries):
            if name in sys.stdlib_module_names or name == "__main__":
                return True
            with contextlib.suppress(ImportError, ValueError):  # a hook refuses it, or it has no spec
                if (spec := find_spec(name)) is None:
                    return False
                portions = _real_paths(spec.submodule_search_locations or ())
                return bool(spec.origin) or not all(self.is_among(folder, [each]) for each in portions)
            return True
        files = parent / f"{name}.py", folder / "__init__.py"
        in_package = (parent / "__init__.py").is_file() and any(map(Path.is_file, files))
        return in_package and any(self.contains(entry, parent) for entry in self.entries)


def find_host_code(grants: Sequence[Directory]) -> list[tuple[str, ...]]:
    """Return the paths to protect in each grant. Raises `LocalError` if that would be all of a grant."""
    code, accepted = _HostCode(), [each.host for each in grants if each.writable == "all"]
    paths = set(code.paths)
    for grant in grants:
        if not grant.writable or any(code.contains(each, grant.host) for each in accepted):
            continue
        if code.imports_from(grant.host):
            raise LocalError(
                f"the directory granted as {grant.guest} cannot be writable, because the host imports "
                "modules from it, which a sandbox could then replace; grant a subfolder, as in "
                f'Dir("out", "{grant.guest}", writable=True), or accept that with writable="all" (on the '
                "command line, :rw-all)"
            )
        if code.has_name_of_module(grant.host):
            paths |= {f"{grant.host}/__init__.*", f"{grant.host}/__pycache__"}
    kept = sorted(path for path in paths if not any(code.contains(each, path) for each in accepted))
    return [
        tuple(path for path in kept if each.writable and code.contains(each.host, path)) for each in grants
    ]


def check_holder_may_write(volume: Path, inside: Sequence[str]) -> None:
    """Raise `LocalError` if a writable volume, or a folder of it, belongs to this program's code.

    The host may grant such a folder itself, but here the volume's holder has chosen it. The holder must not
    learn the host's path.
    """
    code, chosen = _HostCode(), volume.joinpath(*inside)
    paths = [path for path in code.paths if code.contains(volume, path)]
    if inside and code.is_among(volume, code.entries) and not code.is_among(volume, code.installed):
        # A new folder could get the name of an optional module. Names with a dot hold packages' metadata.
        top = volume / inside[0]
        is_plain = top.is_dir() and "." not in top.name and top.name.lower() != "__pycache__"
        if is_plain and not (code.has_name_of_module(top) or code.imports_from(top)):
            paths = [path for path in paths if not code.is_among(volume, [path])]
    text = f"{chosen}/".lower()  # a missing path has no inode, and a file system may ignore the case
    if code.imports_from(chosen) or any(
        code.contains(path, chosen) or text.startswith(f"{path.lower()}/") for path in paths
    ):
        raise LocalError(
            f"the volume's folder {'/'.join(inside) or '.'!r:.200} cannot be writable, because the host "
            "imports modules from there; use another folder that exists, mount it read-only, or ask the "
            "node's operator to move the volume away from the node's modules"
        )
