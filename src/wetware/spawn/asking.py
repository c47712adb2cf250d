"""The spawner's notice to a node that people are asked about calls of a process.

The leash is where the spawner is, and the limit of time is counted where the process runs.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.membrane import deciding
from wetware.errors import WetwareError
from wetware.schema.questions_capnp import Asking, Asking_Server

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.base.stopwatch import Stopwatch

__all__ = ["ASKING", "asking_of", "follow"]

ASKING: Final = "ww.asking"
"""The name under which a spawner sends it among a process's capabilities; the process never gets it."""


def asking_of(capabilities: Iterable[object]) -> dict[str, Asking_Server]:
    """The extra capability of a process elsewhere; none where nobody is ever asked."""
    watches = deciding(capabilities)
    return {ASKING: _Asking(watches)} if watches else {}


class _Asking(Asking_Server):
    """Tells whether one of several stopwatches runs."""

    def __init__(self, watches: list[Stopwatch]) -> None:
        self._watches = watches

    async def changed(self, *, asked: bool, context: Any) -> Any:
        """As the schema says."""
        news = asyncio.Event()
        for watch in self._watches:
            watch.watchers.append(news.set)
        try:
            while any(watch.runs for watch in self._watches) == asked:
                news.clear()
                await news.wait()
        finally:
            for watch in self._watches:
                watch.watchers.remove(news.set)
        return {"asked": not asked}


async def follow(asking: Asking, watch: Stopwatch) -> None:
    """Have a stopwatch run here while somebody is asked there, until that cannot be known any more."""
    try:
        while True:
            if (await asking.changed(asked=watch.runs)).asked:
                watch.start()
            else:
                watch.stop()
    except WetwareError:
        return
    finally:
        if watch.runs:
            watch.stop()
