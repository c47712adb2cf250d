"""The capability of the grant `gateway`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.schema.gateway_capnp import Gateway_Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.gateway_capnp import Gateway_OpenResults_Fields, Gateway_VisitResults_Fields
    from wetware.tokens.service import TokenService

__all__ = ["GatewayServer"]

MAX_URL_LENGTH: Final = 300


class GatewayServer(Gateway_Server):
    """Serves one gateway. `service` raises if the gateway's account has lost its grant."""

    def __init__(self, service: Callable[[], TokenService], account: PeerId | None) -> None:
        self._service = service
        self._account = account

    async def open(self, *, credential: str, context: object) -> Gateway_OpenResults_Fields:
        return await self._service().open(self._account, credential)

    async def visit(self, *, credential: str, sandbox: str, context: object) -> Gateway_VisitResults_Fields:
        return await self._service().visit(self._account, credential, sandbox)

    async def report(
        self, *, url: str, requests: int, refused: int, failed: int, active: int, context: object
    ) -> None:
        counts = {"requests": requests, "refused": refused, "failed": failed, "active": active}
        self._service().report(url[:MAX_URL_LENGTH], counts)
