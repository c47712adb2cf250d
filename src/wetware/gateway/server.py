"""Runs a gateway in the current event loop."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from typing import TYPE_CHECKING, Final, cast

import uvicorn
from starlette.middleware.cors import CORSMiddleware

from wetware.base.metrics import Metric
from wetware.errors import WetwareError
from wetware.gateway.access_log import AccessLog
from wetware.gateway.app import create_api, create_ports
from wetware.gateway.connection import KEEP_ALIVE_SECONDS, limited_connection
from wetware.gateway.endpoint import SHUTDOWN_SECONDS, Endpoint
from wetware.gateway.guard import Guard
from wetware.gateway.handover import receiving_connections
from wetware.gateway.sessions import Sessions

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from starlette.types import ASGIApp, Receive, Scope, Send
    from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

    from wetware.gateway.handover import Share
    from wetware.gateway.sessions import Backend
    from wetware.gateway.settings import Settings

__all__ = ["HttpGateway"]

log: Final = logging.getLogger("wetware.gateway")

REPORT_INTERVAL_SECONDS: Final = 5.0
_UNDO_SECONDS: Final = 3.0
"""How long cancelled requests get to undo their work at a stop. More would take time from the last saves."""


def _with_origins(guard: Guard, origins: tuple[str, ...]) -> ASGIApp:
    """Let these origins use the routes. An application in a sandbox decides that for itself."""
    routes = CORSMiddleware(guard, origins, allow_methods=["*"], allow_headers=["*"], expose_headers=["*"])

    async def app(scope: Scope, receive: Receive, send: Send) -> None:
        await (guard if guard.is_page(scope) else routes)(scope, receive, send)

    return app


class HttpGateway(Endpoint):
    """A gateway, or with `share` one of its processes.

    Attributes:
        api, ports: the routes; see `Guard`.
    """

    _guard: Guard
    _server: uvicorn.Server

    def __init__(self, settings: Settings, share: Share | None = None) -> None:
        self.api, self.ports = create_api(), create_ports()
        self._share = share
        super().__init__(settings, share and share.port)

    def metrics(self) -> list[Metric]:
        """Return the metrics of a gateway that is serving."""
        connections = len(self._server.server_state.connections)
        return [*self._guard.metrics(), Metric("gateway_connections", "Open connections.", connections)]

    @contextlib.asynccontextmanager
    async def serving(self, backend: Backend) -> AsyncIterator[None]:
        """Answer requests during an `async with` block."""
        sessions = Sessions(backend)
        self._guard = Guard(self.api, self.ports, sessions, self._settings)
        await self._report(backend)  # fails now if the gateway's account lacks its grant
        self._server = self._create_server()
        async with self.api.router.lifespan_context(self.api), self.ports.router.lifespan_context(self.ports):
            # Not `Server.serve`, which takes over the signal handlers, and wakes ten times a second.
            await self._server.startup(self.sockets)
            reporting = asyncio.create_task(self._report_regularly(backend), name="gateway reports")
            try:
                with contextlib.ExitStack() as stack:
                    if self._share is not None:
                        stack.enter_context(receiving_connections(self._share, self._connection, self._tls))
                    yield
            finally:
                reporting.cancel()
                stopping = asyncio.create_task(self._server.shutdown())
                await asyncio.wait([reporting, stopping], timeout=SHUTDOWN_SECONDS)
                await sessions.close()  # the remaining requests get an error
                await stopping
                if unfinished := self._server.server_state.tasks:  # or half an upload would be saved
                    await asyncio.wait(unfinished, timeout=_UNDO_SECONDS)

    def _connection(self) -> asyncio.Protocol:
        server = self._server
        create = cast("type[HttpToolsProtocol]", server.config.http_protocol_class)
        return create(server.config, server.server_state, app_state={})

    def _create_server(self) -> uvicorn.Server:
        app: ASGIApp = self._guard
        if origins := self._settings.allow_origin:
            app = _with_origins(self._guard, origins)
        config = uvicorn.Config(
            AccessLog(app, path) if (path := self._settings.access_log) else app,
            http=limited_connection(self._settings),
            ws="none",
            lifespan="off",
            log_config=None,
            log_level="critical",  # or strangers could fill the log; the guard logs the failures of routes
            access_log=False,
            proxy_headers=False,
            timeout_keep_alive=KEEP_ALIVE_SECONDS,
            timeout_graceful_shutdown=int(SHUTDOWN_SECONDS) + 2,
        )
        config.load()
        config.ssl = self._tls
        server = uvicorn.Server(config)
        server.lifespan = config.lifespan_class(config)
        return server

    async def _report(self, backend: Backend) -> None:
        outcomes = self._guard.outcomes
        await backend.ask(
            lambda gateway: gateway.report(
                url=self._url(socket.gethostname()) + (f"#{self._share.number}" if self._share else ""),
                requests=sum(outcomes.values()),
                refused=outcomes["denied"] + outcomes["limited"],
                failed=outcomes["failed"] + outcomes["unavailable"],
                active=self._guard.admission.active,
            )
        )

    async def _report_regularly(self, backend: Backend) -> None:
        while True:
            await asyncio.sleep(REPORT_INTERVAL_SECONDS)
            try:
                await self._report(backend)
            except WetwareError as error:
                if self._guard.has_reported:
                    log.warning("the gateway reaches no node: %s", error)
                self._guard.has_reported = False
            else:
                if not self._guard.has_reported:
                    log.warning("the gateway reaches a node again")
                self._guard.has_reported = True
