"""Stores the records of which accounts use each blob (`Hold` in `core/access.py`).

ROOT/pins/DIGEST      the holds that protect the blob from eviction
ROOT/cached/DIGEST    the other holds
"""

from __future__ import annotations

import contextlib
import json
import os
from typing import TYPE_CHECKING, Final

from wetware.base.system.secret_files import write_private
from wetware.services.blobs.core.access import LEGACY_HOLD, Hold

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

__all__ = ["STORE_REFERENCE_LABEL", "HoldRecordStore"]

STORE_REFERENCE_LABEL: Final = "named by the store"
"""The name that listings show for a blob that the key-value store refers to (`kv/named_blobs.py`)."""
_SESSION_HOLD_LABEL: Final = "sessions"
_HOLD_RECORD_FOLDERS: Final = ("pins", "cached")
_HOLD_PRECEDENCE: Final = ("session", "pin", "named", "cached")


class HoldRecordStore:
    """Stores which accounts use each blob (the `Hold` records) on disk.

    Callers of `write` and `all` must have acquired the blob store's lock. `write` calls `on_change` with the
    blob's digest.
    """

    def __init__(self, root: Path, on_change: Callable[[str], object]) -> None:
        self._on_change = on_change
        self._folders = [root / name for name in _HOLD_RECORD_FOLDERS]
        self._index: dict[str, list[Hold]] = {}
        self._indexed_at: list[int] = []

    def read(self, digest: str) -> list[Hold]:
        """Read a blob's `Hold` records from disk."""
        return [hold for folder in self._folders for hold in _read(folder / digest)]

    def written_at(self, digest: str) -> float:
        """Return the Unix time at which a blob's `Hold` records last changed; 0 if it has none."""
        times = [0.0]
        for folder in self._folders:
            with contextlib.suppress(FileNotFoundError):
                times.append((folder / digest).stat().st_mtime)
        return max(times)

    def renew(self, digest: str) -> None:
        """Set `written_at` to the present for a pinned blob."""
        with contextlib.suppress(OSError):  # pinning it again must work on a read-only disk too
            os.utime(self._folders[0] / digest)

    def all(self) -> Mapping[str, Sequence[Hold]]:
        """Return the `Hold` records of every blob, keyed by the blob's digest.

        The cache is reloaded if another process has changed a hold.
        """
        if (changed := self._folder_mtimes()) != self._indexed_at:
            names = {name for folder in self._folders for name in os.listdir(folder)}  # noqa: PTH208 - many
            self._index = {name: self.read(name) for name in names if not name.startswith(".")}
            self._indexed_at = changed
        return self._index

    def write(self, digest: str, holds: Sequence[Hold]) -> None:
        """Replace the `Hold` records of a blob."""
        self._on_change(digest)
        current = self._folder_mtimes() == self._indexed_at
        holds = sorted(holds, key=lambda hold: _HOLD_PRECEDENCE.index(hold.kind))
        kept = [hold for hold in holds if hold.kind != "cached"]
        parts = list(zip(self._folders, (kept, holds[len(kept) :]), strict=True))
        # Write before removing: a blob without any hold is not private.
        for folder, part in sorted(parts, key=lambda each: not each[1]):
            if not part:
                (folder / digest).unlink(missing_ok=True)
            elif part != _read(folder / digest):
                write_private(folder / digest, json.dumps({"holds": part}).encode(), replace=True)
        if holds:
            self._index[digest] = holds
        else:
            self._index.pop(digest, None)
        self._indexed_at = self._folder_mtimes() if current else []

    def _folder_mtimes(self) -> list[int]:
        return [folder.stat().st_mtime_ns for folder in self._folders]


def _hold_of_single_pin(fields: Mapping[str, object]) -> Hold:
    """Convert a pin file without `holds`, as the earliest formats have written it."""
    name, owner = str(fields.get("name", "")), str(fields.get("owner") or "")
    if name == STORE_REFERENCE_LABEL:
        return LEGACY_HOLD._replace(owner=owner)
    if fields.get("private") or name == _SESSION_HOLD_LABEL:
        return Hold(owner, "session", private=True)
    return Hold(owner, "pin", name=name)


def _read(path: Path) -> list[Hold]:
    try:
        content = path.read_bytes()
    except FileNotFoundError:
        return []
    with contextlib.suppress(ValueError, AttributeError, TypeError):
        fields = json.loads(content)
        holds = (
            [Hold(*hold) for hold in fields["holds"]] if "holds" in fields else [_hold_of_single_pin(fields)]
        )
        if all(hold.kind in _HOLD_PRECEDENCE for hold in holds):
            return holds
    # A damaged file must neither lose the blob nor publish it.
    return [Hold("", "cached" if path.parent.name == "cached" else "pin", private=True)]
