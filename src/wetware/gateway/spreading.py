"""Spreads a request's calls over the nodes of a cluster. Each node checks the credential itself."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.client.failover_sandboxes import FailoverSandboxes
from wetware.client.routing import Work
from wetware.tokens.client import TokenClient

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.client.routing import Router

__all__ = ["SpreadSession"]

_MAX_NAME_LENGTH: Final = 100
"""More than any template's name has. The router keeps the names that it has seen."""


class SpreadSession(TokenClient):
    """A credential's sessions on all nodes. `first` is one of them, and `reach` returns that of a peer id."""

    def __init__(
        self, router: Router, first: TokenClient, reach: Callable[[str], Awaitable[TokenClient]]
    ) -> None:
        self.account, self.token, self._router, self._reach = first.account, first.token, router, reach
        self.sandboxes = FailoverSandboxes(router, self.account, reach, lambda: first)

    async def call(self, method: str, /, **arguments: object) -> object:
        work = None
        if method in ("run", "queued_run"):
            work = Work(self.account, template=str(arguments["template"])[:_MAX_NAME_LENGTH])
        elif method == "run_command":
            work = Work(self.account, sandbox=str(arguments["sandbox"]))
        return await self._router.send(self._reach, lambda node, _: node.call(method, **arguments), work)
