"""Describes a connection that was not made by dialling its peer."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Detour"]


class Detour(NamedTuple):
    """The path of a connection that was requested on a relay link.

    Attributes:
        is_relayed: whether a third node copies the bytes. Otherwise the callee has called back.
        on_link_lost: the functions that are called when the link ends.
    """

    is_relayed: bool
    on_link_lost: set[Callable[[], None]]
