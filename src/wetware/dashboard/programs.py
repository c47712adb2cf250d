"""The data that `ww ui` shows about approval requests and local programs' revocable proxies (leashes)."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError, WetwareError
from wetware.leashes.approvals.control_sockets import ControlConnections
from wetware.leashes.approvals.sources import MergedSource

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.leashes.approvals.control_sockets import ControlConnection
    from wetware.leashes.approvals.question import ApprovalSource

__all__ = ["ProgramViews"]

LIST_TIMEOUT_SECONDS: Final = 2.0
_APPROVAL_CLOSED_MESSAGE: Final = "that approval request is no longer open"


class ProgramViews:
    """Provides the web UI with this user's approval requests and local capability proxies (leashes).

    Args:
        sockets: the control sockets of the programs.
        cluster: the approval requests of the cluster, if there is one.
    """

    def __init__(self, sockets: ControlConnections, cluster: ApprovalSource | None = None) -> None:
        self._sockets = sockets
        self._found: Mapping[str, ControlConnection] = {}
        self._cluster = {} if cluster is None else {"the cluster": cluster}
        self._requests = MergedSource(
            lambda: {**{name: each.questions for name, each in self._found.items()}, **self._cluster}
        )

    async def state(self) -> dict[str, object]:
        """Return the open approval requests, the unreachable request sources, and the capability proxies."""
        self._found = await self._sockets.rescan()
        requests, leashes = await asyncio.gather(
            self._requests.list(),
            asyncio.gather(*(_list_program_leashes(name, each) for name, each in self._found.items())),
        )
        now = time.time()
        return {
            "questions": [
                {
                    "key": each.id,
                    "by": each.by,
                    "asks": each.text,
                    "seconds": round(now - each.since) if 0 < each.since < now else 0,
                    "approval": each.approval,
                }
                for each in requests
            ],
            "silent": list(self._requests.unreachable_sources),
            "leashes": [leash for found in leashes for leash in found],
        }

    async def answer(self, question: str, answer: object, reason: str = "") -> None:
        """Answer an approval request.

        Raises `LocalError` if the request is closed, or if a reason is given but the request accepts none.
        """
        if reason:
            request = next((each for each in await self._requests.list() if each.id == question), None)
            if request is None:
                raise LocalError(_APPROVAL_CLOSED_MESSAGE)
            # To a function that called `ask`, a mapping would be true even if it said no.
            if not request.approval or not isinstance(answer, bool):
                raise LocalError(
                    "this request takes either yes/no or a text reply: click Reply, or clear the text field"
                )
            answer = {"approved": answer, "reason": reason}
        if not await self._requests.answer(question, answer):
            raise LocalError(_APPROVAL_CLOSED_MESSAGE)

    async def revoke(self, key: str) -> None:
        """Revoke the capability proxy (leash) whose key is `PROGRAM/ID`. An empty key revokes all proxies."""
        program, _, leash = key.partition("/")
        connections = [each for name, each in self._found.items() if program in ("", name)]
        await asyncio.gather(*(each.leashes.revoke(id=leash) for each in connections))


async def _list_program_leashes(program: str, socket: ControlConnection) -> list[dict[str, object]]:
    try:
        async with asyncio.timeout(LIST_TIMEOUT_SECONDS):
            found = (await socket.leashes.list()).leashes
    except WetwareError, TimeoutError:  # the program is exiting, or hangs
        return []
    return [
        {
            "key": f"{program}/{each.id}",
            "by": each.by,
            "name": each.name,
            "calls": list(each.calls),
            "count": each.count,
            "revoked": each.revoked,
        }
        for each in found
    ]
