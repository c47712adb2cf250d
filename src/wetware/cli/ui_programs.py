"""The part of `ww ui` about the user's own programs: questions, leashes, and what is done on them."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError, WetwareError
from wetware.leashes.approvals.doors import Doors
from wetware.leashes.approvals.sources import Several

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.leashes.approvals.doors import Door
    from wetware.leashes.approvals.question import Source

__all__ = ["Programs"]

PATIENCE: Final = 2.0
"""Seconds that a program has to tell of its leashes."""


class Programs:
    """The questions that ask this user, and what their programs have handed over on leashes.

    Args:
        doors: the doors of the programs.
        cluster: the questions of the cluster, where there is one.
    """

    def __init__(self, doors: Doors, cluster: Source | None = None) -> None:
        self._doors = doors
        self._found: Mapping[str, Door] = {}
        self._cluster = {} if cluster is None else {"the cluster": cluster}
        self._questions = Several(
            lambda: {**{name: door.questions for name, door in self._found.items()}, **self._cluster}
        )

    async def state(self) -> dict[str, Any]:
        """The open questions and the leashes, as JSON."""
        self._found = await self._doors.look()
        questions, *leashes = await asyncio.gather(
            self._questions.list(), *(_leashes(name, door) for name, door in self._found.items())
        )
        now = time.time()
        return {
            "questions": [
                {
                    "key": each.id,
                    "by": each.by,
                    "asks": str(each),
                    "seconds": max(0, round(now - each.since)),
                }
                for each in questions
            ],
            "leashes": [leash for found in leashes for leash in found],
        }

    async def answer(self, question: str, answer: object) -> None:
        """Answer a question. Raises `LocalError` where it is not open any more."""
        if not await self._questions.answer(question, answer):
            raise LocalError("that approval request is no longer open")

    async def revoke(self, key: str) -> None:
        """Take back what is on a leash, by its key in `state`; with an empty one, on all of them."""
        where, _, leash = key.partition("/")
        doors = [door for name, door in self._found.items() if where in ("", name)]
        await asyncio.gather(*(door.leashes.revoke(id=leash) for door in doors))


async def _leashes(where: str, door: Door) -> list[dict[str, Any]]:
    try:
        async with asyncio.timeout(PATIENCE):
            found = (await door.leashes.list()).leashes
    except (WetwareError, TimeoutError):  # it ends just now, or hangs
        return []
    return [
        {
            "key": f"{where}/{each.id}",
            "by": each.by,
            "name": each.name,
            "calls": list(each.calls),
            "count": each.count,
            "revoked": each.revoked,
        }
        for each in found
    ]
