"""The routes of the Model Context Protocol. Its SDK is slow to import, so the first request loads it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from fastapi import APIRouter
from starlette.responses import Response

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.types import ASGIApp, Receive, Scope, Send

__all__ = ["router"]

router = APIRouter(include_in_schema=False)


def _load() -> ASGIApp:
    from wetware.gateway.mcp_transport import serve

    return serve


class _McpResponse(Response):
    """Leaves the request and its response to the SDK."""

    _serve: ASGIApp | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        serve = _McpResponse._serve or await asyncio.to_thread(_load)
        _McpResponse._serve = serve
        await serve(scope, receive, send)


async def _answer(_: Request) -> Response:
    return _McpResponse()


router.add_route("/mcp", _answer, ["POST"])
router.add_route("/templates/{template}/mcp", _answer, ["POST"])
