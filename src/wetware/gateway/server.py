"""Runs a gateway in the current event loop."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
import ssl
from typing import TYPE_CHECKING, Final

import uvicorn
from starlette.middleware.cors import CORSMiddleware

from wetware.base.metrics import Metric
from wetware.cluster.net.addresses import Address, parse_address
from wetware.errors import LocalError, WetwareError
from wetware.gateway.app import create_api, create_ports
from wetware.gateway.connection import KEEP_ALIVE_SECONDS, limited_connection
from wetware.gateway.guard import Guard
from wetware.gateway.sessions import Sessions

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from starlette.types import ASGIApp

    from wetware.gateway.sessions import Backend
    from wetware.gateway.settings import Settings

__all__ = ["SHUTDOWN_SECONDS", "HttpGateway"]

log: Final = logging.getLogger("wetware.gateway")

REPORT_INTERVAL_SECONDS: Final = 5.0
SHUTDOWN_SECONDS: Final = 5.0
"""How long requests get to finish when the gateway stops."""


class HttpGateway:
    """A gateway. It binds its address at once, so that wrong settings fail before a node starts.

    Attributes:
        api, ports: the routes; see `Guard`.
        address: the bound address.
    """

    _guard: Guard
    _server: uvicorn.Server

    def __init__(self, settings: Settings) -> None:
        self.api, self.ports = create_api(), create_ports()
        self._settings = settings
        self._tls = _tls_context(settings)
        wanted = parse_address(settings.listen, default_port=0)
        if not wanted.is_loopback and self._tls is None and not settings.behind_proxy:
            raise LocalError(
                f"cannot listen on {wanted} without TLS, because others could read the tokens: "
                "use --tls-cert and --tls-key, or --behind-proxy if a proxy provides TLS"
            )
        try:
            family = socket.AF_INET6 if ":" in wanted.host else socket.AF_INET
            self._socket = socket.create_server((wanted.host, wanted.port), family=family)
        except OSError as error:
            raise LocalError(f"cannot listen on {wanted}: {error.strerror}; change --listen") from None
        # Accepted sockets inherit this. Without it, a body waits 40 ms for the acknowledgement of its head.
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.address = Address(wanted.host, self._socket.getsockname()[1])

    def close(self) -> None:
        """Release the address."""
        self._socket.close()

    @property
    def url(self) -> str:
        """The URL at which this machine reaches the gateway."""
        return self._url("localhost")

    def _url(self, name: str) -> str:
        address = Address(name, self.address.port) if self.address.is_wildcard else self.address
        return f"{'http' if self._tls is None else 'https'}://{address}"

    def client_environment(self, token: str) -> dict[str, str]:
        """Return the environment variables that point clients to this gateway."""
        url, domain = self.url, self._settings.domain
        places = {"E2B_API_URL": url, "E2B_SANDBOX_URL": url}
        if domain and (self._tls is not None or self._settings.behind_proxy):
            url, places = f"https://api.{domain}", {"E2B_DOMAIN": domain}
        endpoint = url.replace("://", f"://token:{token}@")
        mcp = {"WW_MCP_URL": f"{url}/mcp", "WW_MCP_AUTHORIZATION": f"Bearer {token}"}
        return {"E2B_API_KEY": token, **places, **mcp, "SANDBOX_FUSION_ENDPOINT": endpoint}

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
            await self._server.startup([self._socket])
            reporting = asyncio.create_task(self._report_regularly(backend), name="gateway reports")
            try:
                yield
            finally:
                reporting.cancel()
                stopping = asyncio.create_task(self._server.shutdown())
                await asyncio.wait([reporting, stopping], timeout=SHUTDOWN_SECONDS)
                await sessions.close()  # the remaining requests get an error
                await stopping

    def _create_server(self) -> uvicorn.Server:
        app: ASGIApp = self._guard
        if origins := self._settings.allow_origin:
            app = CORSMiddleware(app, origins, allow_methods=["*"], allow_headers=["*"], expose_headers=["*"])
        config = uvicorn.Config(
            app,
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
                url=self._url(socket.gethostname()),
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


def _tls_context(settings: Settings) -> ssl.SSLContext | None:
    if settings.tls_cert is None:
        if settings.tls_key is not None:
            raise LocalError("--tls-key needs a certificate: add --tls-cert")
        return None
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.set_alpn_protocols(["http/1.1"])
    try:
        context.load_cert_chain(settings.tls_cert, settings.tls_key, password="")  # never prompt
    except OSError as error:
        raise LocalError(
            f"cannot load the certificate {settings.tls_cert} and its key: {error.strerror}; "
            "use matching, unencrypted PEM files"
        ) from None
    return context
