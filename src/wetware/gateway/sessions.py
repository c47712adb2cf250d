"""A cache of the sessions that nodes have given to credentials. Losing it costs one call for each."""

from __future__ import annotations

import asyncio
import logging
import time
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

from wetware.capnp.client import hook_of
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.gateway.errors import HttpError
from wetware.schema.gateway_capnp import Gateway
from wetware.tokens import GATEWAY_GRANT
from wetware.tokens.client import TokenClient
from wetware.tokens.errors import InvalidTokenError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.cluster_client import ClusterClient
    from wetware.node import Node
    from wetware.tokens.credentials import Credential

__all__ = ["Backend", "ClusterBackend", "EmbeddedBackend", "OpenSession", "Sessions"]

T = TypeVar("T")

log: Final = logging.getLogger("wetware.gateway")

MAX_CACHED_SESSIONS: Final = 1024
MAX_PENDING_CHECKS: Final = 512
"""The requests that may wait for a node to check their credential. Anyone can send these."""
IDLE_SECONDS: Final = 30.0
RETRY_SECONDS: Final = 0.25


class Backend(Protocol):
    """The way to a node."""

    @property
    def is_connected(self) -> bool:
        """False while it searches for another node."""

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], /) -> T:
        """Send an idempotent request."""


class ClusterBackend:
    """Reaches a cluster as a client, and fails over to another node."""

    def __init__(self, client: ClusterClient) -> None:
        self._client = client

    @property
    def is_connected(self) -> bool:
        """See `Backend`."""
        return not self._client.connection.is_closed

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], /) -> T:
        """See `Backend`."""
        return await self._client.repeat(
            lambda node: node.ask(request(Gateway(hook_of(node.capability(GATEWAY_GRANT)))))
        )


class EmbeddedBackend:
    """Reaches a node in this process, through the capability that a client would get."""

    is_connected = True

    def __init__(self, node: Node) -> None:
        self.node = node
        self._gateway = Gateway(hook_of(node.features.tokens.gateway()))

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], /) -> T:
        """See `Backend`."""
        return await request(self._gateway)


class OpenSession:
    """A cached session.

    Attributes:
        client: the session.
        requests: for each request in progress, a function that ends it with an error.
        was_used: whether it has had a request since the last check for idleness.
        watching: the task that waits for its end.
    """

    watching: asyncio.Task[None]

    def __init__(self, client: TokenClient) -> None:
        self.client = client
        self.requests: set[Callable[[WetwareError], None]] = set()
        self.was_used = True


class Sessions:
    """The sessions of the credentials that were used recently."""

    def __init__(self, backend: Backend) -> None:
        self.backend = backend
        self._open: dict[Credential, OpenSession] = {}
        self._pending = 0
        self._problem = ""
        self._is_closed = False

    async def get(self, credential: Credential, until: float = 0.0) -> OpenSession:
        """Return a credential's session. Add to its `requests` before awaiting, or its end may be missed.

        While no node can check the credential, try again up to the monotonic time `until`.
        """
        if credential not in self._open:
            if self._pending >= MAX_PENDING_CHECKS:
                raise HttpError(503, "the gateway is checking too many tokens: retry later")
            self._pending += 1
            try:
                client = await self._check(credential, until)
            finally:
                self._pending -= 1
            self._problem = ""
            if credential not in self._open:  # a concurrent request may have been faster
                self._add(credential, OpenSession(client))
        session = self._open[credential]
        session.was_used = True
        return session

    async def _check(self, credential: Credential, until: float) -> TokenClient:
        while not self._is_closed:
            try:
                return await self.backend.ask(lambda gateway: TokenClient.open(gateway, credential))
            except InvalidTokenError:
                raise
            except WetwareError as error:  # the request is not at fault, and its sender may be a stranger
                if self._problem != str(error):
                    self._problem = str(error)
                    log.warning("cannot check tokens: %s", error)
            if time.monotonic() + RETRY_SECONDS > until:
                break
            await asyncio.sleep(RETRY_SECONDS)
        raise HttpError(503, "no node can check the token: retry later, or see the gateway's log")

    def _add(self, credential: Credential, session: OpenSession) -> None:
        if len(self._open) >= MAX_CACHED_SESSIONS:
            unused = next((key for key, each in self._open.items() if not each.requests), None)
            if unused is not None:
                self._open.pop(unused).watching.cancel()
        self._open[credential] = session
        session.watching = asyncio.create_task(self._watch(credential, session), name="token session")

    async def _watch(self, credential: Credential, session: OpenSession) -> None:
        reason: WetwareError = ClosedError("the gateway is stopping: retry later")
        try:
            while session.was_used or session.requests:
                session.was_used = False
                try:
                    async with asyncio.timeout(IDLE_SECONDS):
                        await session.client.call("ended")
                except TimeoutError:
                    continue
        except WetwareError as error:
            reason = BrokenError(str(error)).with_code(error.error_code)
        finally:
            if self._open.get(credential) is session:
                del self._open[credential]
            for end in list(session.requests):
                end(reason)

    async def close(self) -> None:
        """Drop all sessions, and end their requests."""
        self._is_closed = True
        tasks = [session.watching for session in self._open.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
