"""The checks that every request passes before it reaches a route.

Invariants:

1. Only the health check and public ports are answered without a credential that a node has accepted.
2. No body is buffered for a request that has no valid credential, or exceeds a limit.
3. An access token reaches only the routes of its own sandbox.
4. A route is cancelled when its client disconnects, or its session ends.
5. A host name that belongs to an application's port reaches no route. Its visitors have quotas of their own.
6. No cache may store a response, except an application's.

Tests: `tests/gateway/test_gateway_guard.py`.
"""

from __future__ import annotations

import logging
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from starlette.responses import JSONResponse

from wetware.base.metrics import Histogram, Metric
from wetware.errors import InternalError, WetwareError
from wetware.gateway.access_log import note_access
from wetware.gateway.admission import Admission
from wetware.gateway.caller import SCOPE_KEY, Caller, caller_of
from wetware.gateway.e2b.common import unsupported
from wetware.gateway.errors import HttpError, error_response
from wetware.gateway.exchange import Exchange, check_body_size
from wetware.gateway.headers import HostNames, credential_of, read_headers, visitor_credential_of
from wetware.gateway.pages import serve_page
from wetware.gateway.run_queue import is_run_request, run_error
from wetware.tokens.errors import InvalidTokenError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.types import ASGIApp, Message, Receive, Scope, Send

    from wetware.gateway.sessions import Sessions
    from wetware.gateway.settings import Settings

__all__ = ["Guard"]

log: Final = logging.getLogger("wetware.gateway")

_OUTCOMES: Final = {
    **dict.fromkeys((401, 403), "denied"),
    **dict.fromkeys((408, 413, 429), "limited"),
    499: "cancelled",
    500: "failed",
    **dict.fromkeys((503, 504), "unavailable"),
}


def _uncached(send: Send) -> Send:
    """Return a `send` whose response no cache may store.

    A proxy does not know that `X-API-Key` and `E2b-Sandbox-Id` choose the account and the sandbox, so it
    would give the response to every client that requests the same URL.
    """

    async def send_uncached(message: Message) -> None:
        if message["type"] == "http.response.start":
            message = {**message, "headers": [*message.get("headers", ()), (b"cache-control", b"no-store")]}
        await send(message)

    return send_uncached


class Guard:
    """The ASGI application in front of the routes.

    Args:
        api: the routes for tokens.
        ports: the routes for requests that are addressed to one sandbox.
        sessions: exchanges credentials for sessions.
        settings: the limits.

    Attributes:
        has_reported: whether a node has answered the gateway's last report.
        outcomes: the number of finished requests, by outcome.
    """

    def __init__(self, api: ASGIApp, ports: ASGIApp, sessions: Sessions, settings: Settings) -> None:
        self.has_reported = True
        self.outcomes = dict.fromkeys(("ok", "invalid", "visit", *_OUTCOMES.values()), 0)
        self.admission = Admission(settings)
        # Requests cannot be evicted like idle connections, so visitors must leave most of those to others.
        max_visits = min(settings.max_requests, -(-settings.max_connections // 4))
        self._visitors = Admission(replace(settings, max_requests=max_visits, max_upload=0))
        self._api = api
        self._ports = ports
        self._sessions = sessions
        self._settings = settings
        self._names = HostNames(settings)
        self._durations = Histogram()

    @property
    def is_healthy(self) -> bool:
        """Whether the gateway reaches a node."""
        return self.has_reported and self._sessions.backend.is_connected

    def is_page(self, scope: Scope) -> bool:
        """Return whether a request is for an application in a sandbox."""
        host = next((value for name, value in scope["headers"] if name == b"host"), b"")
        return self._names.page_of(host.decode("latin-1")) is not None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer an HTTP request."""
        began = time.monotonic()
        timeout, is_page = self._settings.queue_timeout, self.is_page(scope)
        exchange = Exchange(receive, send if is_page else _uncached(send))
        queued_until = began + timeout if timeout and is_run_request(scope) and not is_page else 0.0
        has_failed = False
        try:
            await self._handle(scope, exchange, queued_until)
            status = exchange.status
        except Exception as error:
            while isinstance(error, ExceptionGroup) and len(error.exceptions) == 1:  # from a stream's tasks
                error = error.exceptions[0]
            if not isinstance(error, WetwareError):
                log.exception("%s %.200r failed", scope["method"], scope["path"])
                error = InternalError("the gateway has failed: see its log")
            effects = caller_of(scope).effects if SCOPE_KEY in scope else ()
            may_have_run = SCOPE_KEY in scope and caller_of(scope).may_have_run
            error = run_error(error, may_have_run=may_have_run, is_queued=bool(queued_until))
            response = error_response(error, effects)
            status = response.status_code
            has_failed = status == 500
            # If a response has begun, the server closes the connection, so that it does not look complete.
            if not exchange.status:
                await response(scope, receive, _uncached(send))
        outcome = _OUTCOMES.get(status, "ok" if status < 400 else "invalid")
        if is_page and not has_failed:  # or an application could set off the alerts
            outcome = "visit"
        self.outcomes[outcome] += 1
        self._durations.observe(time.monotonic() - began)

    async def _handle(self, scope: Scope, exchange: Exchange, queued_until: float) -> None:
        headers, settings = read_headers(scope["headers"]), self._settings
        if page := self._names.page_of(headers.get(b"host", "")):
            await self._handle_visit(scope, exchange, headers, *page)
            return
        sandbox, port = self._names.sandbox_of(headers)
        is_health_check = scope["path"] == "/health" and scope["method"] in ("GET", "HEAD")
        # Before the check of `Host`, because load balancers send names of their own.
        if is_health_check and not sandbox and b"x-access-token" not in headers:
            if not self.is_healthy:
                raise HttpError(503, "the gateway reaches no node: see its log")
            await JSONResponse({"status": "ok"})(scope, exchange.receive, exchange.send)
            return
        self._names.check(headers, scope["server"][0])
        if scope["path"].startswith("/contexts") and b"e2b-traffic-access-token" in headers:
            raise unsupported("managing code contexts")  # E2B's clients send no other token for these
        credential = credential_of(headers, scope["query_string"])
        sandbox = sandbox or credential.sandbox
        if credential.sandbox not in ("", sandbox):
            raise InvalidTokenError("the access token belongs to another sandbox: connect to this one first")
        session = await self._sessions.get(credential, queued_until)
        note_access(scope, session.account, sandbox, port)
        max_bytes = settings.max_upload if sandbox and scope["path"] == "/files" else settings.max_body
        if not sandbox and is_run_request(scope):
            max_bytes = settings.max_run_body
        size = int(headers.get(b"content-length", "").lstrip("0") or 0)
        check_body_size(size, max_bytes)
        charge, turn = self.admission.charge_for(credential.token), None
        if queued_until:
            turn = partial(self.admission.admit_in_turn, credential.token, charge, size, queued_until)
        else:
            self.admission.admit(credential.token, charge)
        scope[SCOPE_KEY] = Caller(credential, session, sandbox, port, settings, charge, queued_until)
        try:
            app = self._ports if sandbox else self._api
            with self._sessions.using(credential, exchange.end):
                await exchange.run(app, scope, charge, max_bytes, settings.body_seconds, turn)
        finally:
            charge.release()

    async def _handle_visit(
        self, scope: Scope, exchange: Exchange, headers: Mapping[bytes, str], sandbox: str, port: int
    ) -> None:
        credential, settings = visitor_credential_of(headers, sandbox), self._settings
        session = await self._sessions.get(credential)
        note_access(scope, session.account, sandbox, port)
        payer = session.account  # not the token, or one account could take the visits of all others
        charge = self._visitors.charge_for(payer)
        scope[SCOPE_KEY] = Caller(credential, session, sandbox, port, settings, charge)
        try:
            check_body_size(int(headers.get(b"content-length", "").lstrip("0") or 0), settings.max_body)
            self._visitors.admit(payer, charge)
            with self._sessions.using(credential, exchange.end):
                await exchange.run(serve_page, scope, charge, settings.max_body, settings.body_seconds)
        finally:
            charge.release()

    def metrics(self) -> list[Metric]:
        """Return the metrics of requests."""
        return [
            Metric("gateway_requests_total", "Finished requests.", self.outcomes, "outcome"),
            Metric("gateway_request_seconds", "Duration of requests, including streams.", self._durations),
            Metric("gateway_active_requests", "Requests in progress.", self.admission.active),
            Metric(
                "gateway_active_visits", "Requests to sandboxes' ports in progress.", self._visitors.active
            ),
            Metric("gateway_queued_requests", "Requests that wait for their turn.", self.admission.queued),
            Metric("gateway_healthy", "1 if the gateway reaches a node.", int(self.is_healthy)),
        ]
