"""Shows a running method its key's rows as they were at its start. No I/O.

Every commit that changes a row also rewrites the key's head, so the head's version stands for all rows. What
the store returns is thus valid if this view knows each commit up to the version that the head has afterwards.
For those commits, it keeps what they have replaced.

Tests: `tests/durable_actors/test_durable_simulation.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["MAX_REPLACED_BYTES", "RowView"]

MAX_REPLACED_BYTES: Final = 4 << 20
_BYTES_PER_ROW: Final = 128
"""Beside its key and its value."""


class RowView:
    """The view of one run of a method.

    Attributes:
        replaced: the earlier values of the rows that have changed, by their records; empty if they were new.
        is_overfull: whether more was replaced than it can keep.
    """

    def __init__(self) -> None:
        self.replaced: dict[str, bytes] = {}
        self.is_overfull = False
        self._bytes = 0
        self._version: int | None = None  # of the head after the last known commit
        self._early: list[tuple[int, int, Mapping[str, bytes]]] = []  # commits while the head is being read

    def start(self, version: int) -> None:
        """Show the rows that belong to this version of the head."""
        self._version = version
        early, self._early = self._early, []
        for commit in early:
            self.on_commit(*commit)

    def on_commit(self, expected: int, version: int, replaced: Mapping[str, bytes]) -> None:
        """Note a commit of this node, with the head's versions before and after it."""
        if self._version is None:
            self._early.append((expected, version, replaced))
        elif expected == self._version and not self.is_overfull:
            new = {record: value for record, value in replaced.items() if record not in self.replaced}
            self._bytes += sum(len(record) + len(value) + _BYTES_PER_ROW for record, value in new.items())
            self.is_overfull = self._bytes > MAX_REPLACED_BYTES
            if not self.is_overfull:
                self.replaced |= new
                self._version = version

    def covers(self, version: int) -> bool:
        """Return whether it can correct a read, after which the head had this version; 0 if it was gone."""
        return 0 < version <= (self._version or 0)
