"""Finds the records that name a saved session, without reading those of all other sessions.

    ROOT/sessions.names/CID/DIGEST   an empty file for each record `ROOT/sessions/DIGEST` that names CID

Invariants:

1. The index may list too many records, but never too few: an entry is added before its record is written. A
   missing entry would let a session be removed while a name still refers to it.
2. Earlier versions change records without the index. So the index is trusted only while the records' folder
   has the modification time `_INDEXED_MTIME_NS`, which any change by others replaces.
"""

from __future__ import annotations

import contextlib
import json
import os
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

__all__ = ["NameIndex"]

_INDEXED_MTIME_NS: Final = 1_000_000_000 * 1_000_000_000
"""A time in 2001. The real time would not do: two changes within one clock tick would look like one."""


class NameIndex:
    """The index of the folder `records`. Callers that change it must hold that folder's lock."""

    def __init__(self, records: Path) -> None:
        self._records = records
        self._root = records.with_suffix(".names")

    def records(self) -> list[Path]:
        """Return the paths of all records."""
        with os.scandir(self._records) as entries:
            return [self._records / entry.name for entry in entries if "." not in entry.name]

    def candidates(self, cid: BlobCid) -> list[Path]:
        """Return the paths of the records that may name a session."""
        if not self._is_current():
            return self.records()
        try:
            return [self._records / entry.name for entry in (self._root / cid.hex).iterdir()]
        except FileNotFoundError:
            return []

    def add(self, cid: BlobCid, record: Path) -> None:
        """List a record for a session. Raises `OSError`."""
        self._root.mkdir(mode=0o700, exist_ok=True)
        (self._root / cid.hex).mkdir(exist_ok=True)
        (self._root / cid.hex / record.name).touch()

    def discard(self, cid: BlobCid, record: Path) -> None:
        """Drop the entry of a record that has been removed, or that names another session now."""
        with contextlib.suppress(OSError):  # the session has other names
            (self._root / cid.hex / record.name).unlink(missing_ok=True)
            (self._root / cid.hex).rmdir()

    @contextlib.contextmanager
    def changing(self) -> Iterator[None]:
        """Surround a change in the records' folder that the caller also makes in the index."""
        is_complete = self._is_current() or self._complete()
        yield
        if is_complete:
            with contextlib.suppress(OSError):  # lookups then read all records
                os.utime(self._records, ns=(_INDEXED_MTIME_NS, _INDEXED_MTIME_NS))

    def _is_current(self) -> bool:
        return self._records.stat().st_mtime_ns == _INDEXED_MTIME_NS and self._root.is_dir()

    def _complete(self) -> bool:
        """Add every record. Return False if that fails: a full disk must not prevent removing sessions."""
        try:
            self._root.mkdir(mode=0o700, exist_ok=True)
            for record in self.records():
                with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, LocalError):
                    self.add(BlobCid.parse(json.loads(record.read_bytes())["cid"]), record)
        except OSError:
            return False
        return True
