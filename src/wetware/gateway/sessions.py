"""A cache of the sessions that nodes have given to credentials. Losing it costs one call for each."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

from wetware.capnp.client import hook_of
from wetware.client.routing import Router
from wetware.errors import BrokenError, ClosedError, OutcomeUnknownError, WetwareError
from wetware.gateway.errors import HttpError
from wetware.gateway.spreading import SpreadSession
from wetware.schema.gateway_capnp import Gateway
from wetware.tokens import GATEWAY_GRANT
from wetware.tokens.client import TokenClient
from wetware.tokens.errors import InvalidTokenError, NotPermittedError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from wetware.client.remote import RemoteNode
    from wetware.cluster_client import ClusterClient
    from wetware.node import Node
    from wetware.tokens.credentials import Credential

__all__ = ["Backend", "ClusterBackend", "EmbeddedBackend", "Sessions"]

T = TypeVar("T")

log: Final = logging.getLogger("wetware.gateway")

MAX_CACHED_SESSIONS: Final = 1024
MAX_PENDING_CHECKS: Final = 512
"""The requests that may wait for a node to check their credential. Anyone can send these."""
IDLE_SECONDS: Final = 30.0
RECHECK_SECONDS: Final = 4.0
"""How long requests outlive a lost node, unless another one accepts their credential."""
RETRY_SECONDS: Final = 0.25


class Backend(Protocol):
    """The way to the nodes."""

    @property
    def router(self) -> Router | None:
        """Chooses among them; None if there is only one."""

    @property
    def is_connected(self) -> bool:
        """False while it searches for another node."""

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], peer: str = "", /) -> T:
        """Send an idempotent request to a node, by default to any."""


class ClusterBackend:
    """Reaches a cluster as a client, and fails over to another node."""

    def __init__(self, client: ClusterClient) -> None:
        self._client, self.router = client, Router(client)

    @property
    def is_connected(self) -> bool:
        """See `Backend`."""
        return not self._client.connection.is_closed

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], peer: str = "", /) -> T:
        """See `Backend`."""

        async def ask(node: RemoteNode) -> T:
            return await node.ask(request(Gateway(hook_of(node.capability(GATEWAY_GRANT)))))

        return await (ask(await self._client.at(peer)) if peer else self._client.repeat(ask))


class EmbeddedBackend:
    """Reaches a node in this process, through the capability that a client would get."""

    is_connected, router = True, None

    def __init__(self, node: Node) -> None:
        self.node = node
        self._gateway = Gateway(hook_of(node.features.tokens.gateway()))

    async def ask(self, request: Callable[[Gateway], Awaitable[T]], _peer: str = "", /) -> T:
        """See `Backend`."""
        return await request(self._gateway)


class _OpenSession:
    """A cached session on one node.

    Attributes:
        client: the session.
        was_used: whether it has had a request since the last check for idleness.
        watching: the task that waits for its end.
    """

    watching: asyncio.Task[None]

    def __init__(self, client: TokenClient) -> None:
        self.client = client
        self.was_used = True


class Sessions:
    """The sessions of the credentials that were used recently, each by the peer id of its node."""

    def __init__(self, backend: Backend) -> None:
        self.backend = backend
        self._open: dict[tuple[Credential, str], _OpenSession] = {}
        self._requests: dict[Credential, set[Callable[[WetwareError], None]]] = {}
        self._pending = 0
        self._problem = ""
        self._is_closed = False

    async def get(self, credential: Credential, until: float = 0.0) -> TokenClient:
        """Return a credential's session. Enter `using` before awaiting, or its end may be missed.

        While no node can check the credential, try again up to the monotonic time `until`.
        """
        router, reach = self.backend.router, partial(self._at, credential)
        if (known := self._open.get((credential, router.home if router else ""))) is not None:
            known.was_used, client = True, known.client
        elif self._pending >= MAX_PENDING_CHECKS:
            raise HttpError(503, "the gateway is checking too many tokens: retry later")
        else:
            self._pending += 1
            try:
                client = await self._check(reach, until)
            finally:
                self._pending -= 1
            self._problem = ""
        # A visitor's node forwards to the sandbox. To choose one would let strangers steer the placement.
        return SpreadSession(router, client, reach) if router and not credential.is_for_ports else client

    @contextlib.contextmanager
    def using(self, credential: Credential, end: Callable[[WetwareError], None]) -> Iterator[None]:
        """Call `end` if a request with this credential must end during the block."""
        (requests := self._requests.setdefault(credential, set())).add(end)
        try:
            yield
        finally:
            requests.discard(end)
            if not requests:
                del self._requests[credential]

    async def _check(self, reach: Callable[[str], Awaitable[TokenClient]], until: float) -> TokenClient:
        async def accept(client: TokenClient, _peer: str) -> TokenClient:
            return client

        router = self.backend.router
        while not self._is_closed:
            try:
                return await (router.send(reach, accept) if router else reach(""))
            except InvalidTokenError, NotPermittedError:
                raise
            except WetwareError as error:  # the request is not at fault, and its sender may be a stranger
                if self._problem != str(error):
                    self._problem = str(error)
                    log.warning("cannot check tokens: %s", error)
            if time.monotonic() + RETRY_SECONDS > until:
                break
            await asyncio.sleep(RETRY_SECONDS)
        raise HttpError(503, "no node can check the token: retry later, or see the gateway's log")

    async def _at(self, credential: Credential, peer: str) -> TokenClient:
        if (key := (credential, peer)) not in self._open:
            client = await self.backend.ask(lambda gateway: TokenClient.open(gateway, credential), peer)
            if self._is_closed:  # a request that undoes its work still needs a session
                return client
            if key not in self._open:  # a concurrent request may have been faster
                self._add(key, _OpenSession(client))
        self._open[key].was_used = True
        return self._open[key].client

    def _add(self, key: tuple[Credential, str], session: _OpenSession) -> None:
        if len(self._open) >= MAX_CACHED_SESSIONS:
            unused = next((each for each in self._open if each[0] not in self._requests), None)
            if unused is not None:
                self._open.pop(unused).watching.cancel()
        self._open[key] = session
        session.watching = asyncio.create_task(self._watch(key, session), name="token session")

    async def _watch(self, key: tuple[Credential, str], session: _OpenSession) -> None:
        credential, reason = key[0], None
        try:
            while session.was_used or credential in self._requests:
                session.was_used = False
                try:
                    async with asyncio.timeout(IDLE_SECONDS):
                        await session.client.call("ended")
                except TimeoutError:
                    continue
        except WetwareError as error:
            reason = BrokenError(str(error)).with_code(error.error_code)
        finally:
            if self._open.get(key) is session:
                del self._open[key]
        if reason is not None and not await self._is_watched_elsewhere(credential, reason):
            self._end_requests(credential, reason)

    async def _is_watched_elsewhere(self, credential: Credential, reason: WetwareError) -> bool:
        """Return whether another node vouches for a credential, whose requests can then continue there."""
        if (
            self.backend.router is None
            or reason.error_code == "token-revoked"
            or credential not in self._requests
        ):
            return False
        if all(each != credential for each, _ in self._open):
            seconds = RECHECK_SECONDS if reason.error_code == OutcomeUnknownError.error_code else 0
            try:
                await asyncio.wait_for(self.get(credential, math.inf), seconds)
            except WetwareError, TimeoutError:
                return False
        return True

    def _end_requests(self, credential: Credential, reason: WetwareError) -> None:
        for end in list(self._requests.get(credential, ())):
            end(reason)

    async def close(self) -> None:
        """Drop all sessions, and end their requests."""
        self._is_closed = True
        for credential in list(self._requests):
            self._end_requests(credential, ClosedError("the gateway is stopping: retry later"))
        tasks = [session.watching for session in self._open.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
