"""Finds this program's own code inside writable grants. A sandbox that changed it would run unconfined.

`files/nested_grants.py` protects the paths that are found here.
"""

from __future__ import annotations

import contextlib
import os
import sys
from typing import TYPE_CHECKING

import wetware
from wetware.base.system.host_paths import trace_links
from wetware.errors import LocalError
from wetware.wasm.system.engine_library import current_library

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.runtime.wasi_setup import Directory

__all__ = ["check_holder_may_write", "find_host_code"]


def _code_paths() -> set[str]:
    """Return the real paths from which this process loads code, and the links that lead to them."""
    places = [*sys.path, sys.prefix, sys.pycache_prefix, *wetware.__path__, current_library().path]
    found: set[str] = set()
    for place in places:
        if isinstance(place, str | os.PathLike):
            with contextlib.suppress(FileNotFoundError):  # it is relative, and the current directory is gone
                real, links = trace_links(place)
                found.update([real, *links])
    return found


def _contains(grant: Directory, path: str) -> bool:
    return f"{path}/".startswith(f"{grant.host}/")


def find_host_code(grants: Sequence[Directory]) -> list[tuple[str, ...]]:
    """Return the paths to protect in each grant. Raises `LocalError` if that would be all of a grant."""
    accepted = [each for each in grants if each.writable == "all"]
    paths = sorted(path for path in _code_paths() if not any(_contains(each, path) for each in accepted))
    for grant in grants:
        if grant.writable and str(grant.host) in paths:
            # A volume's holder gets this error too, and must not learn the host's path.
            raise LocalError(
                f"the directory granted as {grant.guest} cannot be writable, because the host imports "
                "modules from it (`sys.path` or `sys.prefix`), which a sandbox could then replace; grant a "
                f'subfolder, as in Dir("out", "{grant.guest}", writable=True), or accept that with '
                'writable="all" (on the command line, :rw-all)'
            )
    return [tuple(path for path in paths if each.writable and _contains(each, path)) for each in grants]


def check_holder_may_write(volume: Directory, inside: Sequence[str]) -> None:
    """Raise `LocalError` if a folder of a writable volume belongs to this program's code.

    The host may grant such a folder itself, but here the volume's holder has chosen it.
    """
    chosen = f"{volume.host.joinpath(*inside)}/".lower()  # a file system may ignore the case
    if any(chosen.startswith(f"{path.lower()}/") for path in find_host_code([volume])[0]):
        raise LocalError(
            f"the volume's folder {'/'.join(inside)!r:.200} cannot be writable, because the host imports "
            "modules from there; use another folder, or mount it read-only"
        )
