"""Converts the records of sandboxes that earlier formats have stored to today's form, when they are decoded.

Tests: `tests/kept/test_loss_reports.py`, and `tests/compat/test_stored_*.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.sandbox.core.losses import Kept, Loss, Losses, notice_of

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["converted", "texts_of"]

_TEXTS: Final = {"notice": Kept.LAST_SAVE, "warning": Kept.ALL}
"""The fields in which formats 6 to 11 have a sandbox's losses, and what such a loss has left."""


def converted(stored: Mapping[str, object]) -> dict[str, object]:
    """Return today's form of a record's fields. Raises `LocalError` if they are damaged."""
    fields = dict(stored)
    fields.pop("bars_older_nodes", None)  # a mark of formats 13 and 14
    described: list[Loss] = []
    for name, kept in _TEXTS.items():
        if not isinstance(text := fields.pop(name, ""), str):
            raise LocalError("a field has an invalid value")
        if text:
            described.append(Loss.of_text(text, kept))
    if described and not (losses := Losses.from_json(fields.get("losses"))).pending:
        fields["losses"] = Losses(tuple(described), losses.last).to_json()
    return fields


def texts_of(losses: Losses) -> dict[str, str]:
    """Return the fields without which a node of 0.5.0 would take a record's losses to be acknowledged."""
    return {
        name: notice_of(losses.for_one_notice(warnings=kept is Kept.ALL)) for name, kept in _TEXTS.items()
    }
