"""The routes of all protocols."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fastapi import FastAPI
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import HTTPException
from starlette.middleware.errors import ServerErrorMiddleware
from starlette.routing import Match

from wetware import __version__
from wetware.gateway import mcp_route, own_api, sandbox_fusion
from wetware.gateway.e2b import code, commands, files, lifecycle
from wetware.gateway.errors import HttpError, error_response

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response
    from starlette.types import ASGIApp

__all__ = ["create_api", "create_ports"]


def create_api() -> FastAPI:
    """Return the application for requests with a token."""
    app = _Application("/openapi.json", unknown_route=404)
    app.include_router(sandbox_fusion.router)
    app.include_router(mcp_route.router)
    app.include_router(own_api.router)
    app.include_router(lifecycle.router)  # last, because it refuses whole groups of paths
    return app


def create_ports() -> FastAPI:
    """Return the application for requests that are addressed to one sandbox."""
    app = _Application(None, unknown_route=501)  # E2B's clients would report a 404 as a missing file
    for router in code.router, commands.router, files.router:
        app.include_router(router)
    return app


class _Application(FastAPI):
    def __init__(self, openapi_url: str | None, *, unknown_route: int) -> None:
        super().__init__(
            title="wetware gateway",
            version=__version__,
            openapi_url=openapi_url,
            docs=None,  # these pages load scripts from other hosts
            redirect_slashes=False,
        )
        self._unknown_route = unknown_route
        self.exception_handler(HTTPException)(self._refuse_route)
        self.exception_handler(RequestValidationError)(self._refuse_arguments)

    def build_middleware_stack(self) -> ASGIApp:
        stack = super().build_middleware_stack()
        # This layer would answer every error with a 500, before the guard could choose the status.
        return stack.app if isinstance(stack, ServerErrorMiddleware) else stack

    async def _refuse_route(self, request: Request, error: HTTPException) -> Response:
        status, message = error.status_code, error.detail
        if status in (404, 405):
            message = (
                f"{request.method} {request.scope['path']:.200} is not supported: "
                "see docs/reference/gateway.md"
            )
        response = error_response(HttpError(self._unknown_route if status == 404 else status, message))
        response.headers.update(error.headers or {})
        if status == 405:  # the router names only the methods of the first route with this path
            response.headers["allow"] = ", ".join(
                method
                for method in ("GET", "POST", "PUT", "DELETE")
                if any(
                    each.matches({**request.scope, "method": method})[0] is Match.FULL for each in self.routes
                )
            )
        return response

    async def _refuse_arguments(self, _: Request, error: RequestValidationError) -> Response:
        first = error.errors()[0]
        place = (first["type"] != "json_invalid" and ".".join(map(str, first["loc"]))) or "body"
        return error_response(HttpError(400, f"invalid {place:.200}: {first['msg']:.500}"))
