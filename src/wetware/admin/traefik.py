"""Publishes the ready replicas of all services in the format of Traefik's HTTP provider.

Invariants:

1. The host of a route is `SERVICE.ACCOUNT.DOMAIN`. An account chooses only the first label.
2. Addresses come only from `work/endpoints.py`, whose records no account can write.
3. If the store is unavailable, the response is an error, so that Traefik keeps its last configuration.
4. Each router names its service in `ROUTE_HEADER`, so that an outdated route reaches no other program.
5. Each service has a health check with that header, which drops an outdated address for the operator's own
   routers too, and needs no poll. Traefik before 3.7 would reject all routes if a service had a middleware.

Tests: `tests/work/test_routes.py`.
"""

from __future__ import annotations

import asyncio
import hmac
import json
import logging
import re
import time
from collections import defaultdict
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, Self

from wetware.admin.http_server import Request, Response
from wetware.admin.nodes import PEER_ID_PREFIX
from wetware.base.system.secret_files import read_private
from wetware.errors import LocalError, WetwareError
from wetware.kv.internal_records import InternalRecords
from wetware.serving.core.request_head import ROUTE_CHECK_PATH, ROUTE_CHECK_STATUS, ROUTE_HEADER
from wetware.work.endpoints import Endpoint, dns_label, local_network, read_endpoints, route_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

    from wetware.cluster.core.policy import Policy
    from wetware.kv.cluster_store import ClusterStore

__all__ = ["TraefikProvider", "TraefikSettings"]

MIN_TOKEN_LENGTH: Final = 16
STORE_TIMEOUT_SECONDS: Final = 4.0
"""Below Traefik's default `pollTimeout`."""
STORE_DISCOVERY_SECONDS: Final = 10.0
"""How long a new node may take to find the store. After that, no store means no routes."""
CHECK_INTERVAL_SECONDS: Final = 5.0
"""The interval of the health checks: far below `STALE_ROUTE_SECONDS`, but enough for a busy node."""

_log: Final = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class TraefikSettings:
    """The bearer token that Traefik must send, and the domain of all routes."""

    token: bytes = field(repr=False)
    domain: str

    @classmethod
    def load(cls, token_file: Path, domain: str) -> Self:
        """Read the token from a private file, and check both settings. Raises `LocalError`."""
        token = read_private(token_file).strip()
        if len(token) < MIN_TOKEN_LENGTH or not re.fullmatch(rb"[!-~]+", token):
            raise LocalError(
                f"invalid token in {token_file}: use at least {MIN_TOKEN_LENGTH} ASCII characters without "
                "spaces, such as the output of `openssl rand -hex 32`"
            )
        if any(dns_label(label) != label for label in domain.lower().split(".")):
            raise LocalError(f"invalid domain {domain!r}: use a host name such as apps.example.com")
        return cls(token, domain.lower())


class TraefikProvider:
    """Responds to the polls of Traefik. The names of accounts come from `policy`."""

    def __init__(self, settings: TraefikSettings, store: ClusterStore, policy: Policy) -> None:
        self._settings, self._store, self._policy = settings, store, policy
        self._started = time.monotonic()
        self._warned: set[Endpoint] = set()

    async def respond(self, request: Request) -> Response:
        """Return the routes, if the request has the token."""
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        if scheme.lower() != "bearer" or not hmac.compare_digest(token.encode(), self._settings.token):
            text = b"send the token of --traefik-token-file in the header `Authorization: Bearer TOKEN`\n"
            return Response(HTTPStatus.UNAUTHORIZED, text, headers={"www-authenticate": "Bearer"})
        try:
            async with asyncio.timeout(STORE_TIMEOUT_SECONDS):
                endpoints = await self._endpoints()
        except (WetwareError, TimeoutError) as error:
            reason = str(error) or "the key-value store does not respond"
            return Response(HTTPStatus.SERVICE_UNAVAILABLE, f"cannot list the routes: {reason}\n".encode())
        networks = {"", local_network()} if request.from_loopback else {""}
        unreachable = {each for each in endpoints if each.network not in networks}
        for each in unreachable - self._warned:
            _log.warning(
                "a replica of %s (account %s) has no route, because Traefik cannot reach %s on its node: "
                "serve at an address of the node's network",
                *(each.service, each.account, each.url),
            )
        self._warned = self._warned.intersection(endpoints) | unreachable
        reachable = [each for each in endpoints if each not in unreachable]
        body = json.dumps(self._configuration(reachable), sort_keys=True)
        return Response(body=body.encode(), content_type="application/json")

    async def _endpoints(self) -> list[Endpoint]:
        if not self._store.exists:  # a read would create one
            if time.monotonic() - self._started < STORE_DISCOVERY_SECONDS:
                raise LocalError("this node has not found the key-value store yet: try again")
            return []  # after errors, Traefik would poll ever more rarely
        return await read_endpoints(InternalRecords(self._store.service))

    def _configuration(self, endpoints: Iterable[Endpoint]) -> dict[str, object]:
        names = {
            str(account): name
            for name, account in self._policy.names.items()
            if dns_label(name) == name and not name.startswith(PEER_ID_PREFIX.lower())
        }
        urls: defaultdict[str, list[str]] = defaultdict(list)
        headers: dict[str, dict[str, str]] = {}
        for each in endpoints:
            name = f"{each.service}_{names.get(each.account, each.account.lower())}"
            urls[name].append(each.url)
            headers[name] = {ROUTE_HEADER.decode(): route_of(each.account, each.service)}
        middlewares = {name: {"headers": {"customRequestHeaders": each}} for name, each in headers.items()}
        routers = {
            name: {
                "rule": f"Host(`{name.replace('_', '.')}.{self._settings.domain}`)",
                "middlewares": [name],
                "service": name,
            }
            for name in urls
        }
        services = {
            name: {
                "loadBalancer": {
                    "servers": [{"url": url} for url in sorted(found)],
                    "healthCheck": _health_check(headers[name]),
                }
            }
            for name, found in urls.items()
        }
        http = {"routers": routers, "middlewares": middlewares, "services": services}
        return {"http": http} if urls else {}  # it rejects empty tables


def _health_check(headers: Mapping[str, str]) -> dict[str, object]:
    return {
        "path": ROUTE_CHECK_PATH.decode(),
        "headers": headers,
        "status": ROUTE_CHECK_STATUS,
        "followRedirects": False,  # the program that has the address now must not direct Traefik elsewhere
        "interval": f"{CHECK_INTERVAL_SECONDS:g}s",
        "timeout": f"{CHECK_INTERVAL_SECONDS * 0.8:g}s",
    }
