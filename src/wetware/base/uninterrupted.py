"""Awaits work that must not be left half done."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

__all__ = ["uninterrupted"]

_T = TypeVar("_T")


async def uninterrupted(work: Coroutine[Any, Any, _T], discard: Callable[[_T], object] | None = None) -> _T:
    """Await `work` to completion. A cancellation takes effect only afterwards.

    Args:
        work: the coroutine to await. It is cancelled only if the event loop shuts down.
        discard: called with the coroutine's result if the caller was cancelled, and so never receives it.
    """
    task = asyncio.ensure_future(work)
    cancelled = None
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError as error:
            cancelled = error
    try:
        if cancelled is None:
            return task.result()
        if not task.cancelled() and task.exception() is None and discard is not None:
            discard(task.result())
        raise cancelled
    finally:
        del task, cancelled  # an error refers to this frame, and the cycle would keep all callers' variables
