"""Finds the name records of a saved session by its CID, without reading the records of other sessions.

    ROOT/sessions.names/CID/DIGEST   an empty file for each record `ROOT/sessions/DIGEST` that names CID

Invariants:

1. The index may list too many records, but never too few: an entry is added before its record is written. A
   missing entry would let a session be removed while a name still refers to it.
2. Earlier versions change records without the index. So the index is trusted only while the records' folder
   has the modification time `_UP_TO_DATE_MARKER_MTIME_NS`, which any change by others replaces.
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

_UP_TO_DATE_MARKER_MTIME_NS: Final = 1_000_000_000 * 1_000_000_000
"""A time in 2001. The real time would not do: two changes within one clock tick would look like one."""


class NameIndex:
    """An index that maps a session's CID to the name records in the folder `records`.

    Callers that change the index must hold that folder's lock.
    """

    def __init__(self, records: Path) -> None:
        self._records = records
        self._root = records.with_suffix(".names")

    def records(self) -> list[Path]:
        """Return the paths of all name records. Each record gives a name to one saved session."""
        with os.scandir(self._records) as entries:
            return [self._records / entry.name for entry in entries if "." not in entry.name]

    def candidate_record_paths(self, cid: BlobCid) -> list[Path]:
        """Return the paths of the name records that may refer to the session with this CID."""
        if not self._is_current():
            return self.records()
        try:
            return [self._records / entry.name for entry in (self._root / cid.hex).iterdir()]
        except FileNotFoundError:
            return []

    def add(self, cid: BlobCid, record: Path) -> None:
        """Add an index entry that links a session's CID to a name record. Raises `OSError`."""
        self._root.mkdir(mode=0o700, exist_ok=True)
        (self._root / cid.hex).mkdir(exist_ok=True)
        (self._root / cid.hex / record.name).touch()

    def discard(self, cid: BlobCid, record: Path) -> None:
        """Remove the index entry of a name record that was deleted or now refers to another session."""
        with contextlib.suppress(OSError):  # the session has other names
            (self._root / cid.hex / record.name).unlink(missing_ok=True)
            (self._root / cid.hex).rmdir()

    @contextlib.contextmanager
    def keep_current_during_change(self) -> Iterator[None]:
        """Mark the index as up to date again after the `with` block has changed name records.

        The caller must make the corresponding change in the index.
        """
        is_complete = self._is_current() or self._index_all_records()
        yield
        if is_complete:
            with contextlib.suppress(OSError):  # lookups then read all records
                os.utime(self._records, ns=(_UP_TO_DATE_MARKER_MTIME_NS, _UP_TO_DATE_MARKER_MTIME_NS))

    def _is_current(self) -> bool:
        return self._records.stat().st_mtime_ns == _UP_TO_DATE_MARKER_MTIME_NS and self._root.is_dir()

    def _index_all_records(self) -> bool:
        """Add all name records to the index, and return whether that succeeded.

        A failure raises no error, because a full disk must not prevent removing sessions.
        """
        try:
            self._root.mkdir(mode=0o700, exist_ok=True)
            for record in self.records():
                with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, LocalError):
                    self.add(BlobCid.parse(json.loads(record.read_bytes())["cid"]), record)
        except OSError:
            return False
        return True
