"""One request and its response: reads the body, runs the route, and cancels it if it must end early."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.gateway.errors import HttpError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.types import ASGIApp, Message, Receive, Scope, Send

    from wetware.errors import WetwareError
    from wetware.gateway.admission import Charge

__all__ = ["Exchange", "check_body_size"]

LAST_MESSAGE_SECONDS: Final = 0.25
"""How long a route whose session has ended gets to report that in its own protocol."""
_DISCONNECTED: Final = (499, "the client has disconnected")


class Exchange:
    """Stands between the server and a route.

    Attributes:
        status: the status of the response; 0 until it has begun.
    """

    def __init__(self, receive: Receive, send: Send) -> None:
        self.status = 0
        self._receive = receive
        self._send = send
        self._body: bytes | None = None
        self._is_head = False
        self._is_complete = False
        self._is_over = asyncio.Event()
        self._error: WetwareError | None = None
        self._limit = asyncio.timeout(None)

    async def run(
        self,
        app: ASGIApp,
        scope: Scope,
        charge: Charge,
        max_bytes: int,
        seconds: float,
        turn: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """After `turn`, read a body of at most `max_bytes` within `seconds`, and pass it on to `app`."""
        self._is_head = scope["method"] == "HEAD"
        try:
            async with self._limit:
                if turn is not None:
                    await turn()
                self._body = await self._read_body(charge, max_bytes, seconds)
                if self._error is not None:
                    raise self._error
                watching = asyncio.create_task(self._watch_connection())
                try:
                    await app(scope, self.receive, self.send)
                finally:
                    watching.cancel()
                    self._is_over.set()
        except TimeoutError:
            if self._error is None:
                raise
            raise self._error from None
        finally:
            self._error = None  # its traceback forms a cycle, which would keep the route's capabilities

    def end(self, error: WetwareError, seconds: float = LAST_MESSAGE_SECONDS) -> None:
        """Cancel the route, and make `run` raise `error`. Call this only during `run`."""
        if self._error is None:
            self._error = error
            self._limit.reschedule(asyncio.get_running_loop().time() + seconds)

    async def _read_body(self, charge: Charge, max_bytes: int, seconds: float) -> bytes:
        body = bytearray()
        try:
            async with asyncio.timeout(seconds):
                while (message := await self._receive())["type"] == "http.request":
                    check_body_size(len(body) + len(message["body"]), max_bytes)
                    charge.add_bytes(len(message["body"]))
                    body += message["body"]
                    if not message["more_body"]:
                        return bytes(body)
        except TimeoutError:
            raise HttpError(408, f"the body did not arrive within {seconds:g} s: send less at once") from None
        raise HttpError(*_DISCONNECTED)

    async def _watch_connection(self) -> None:
        while (await self._receive())["type"] != "http.disconnect":
            pass
        if self._is_complete:  # the server reports a finished response as a disconnection too
            self._is_over.set()
        else:
            self.end(HttpError(*_DISCONNECTED), 0)

    async def receive(self) -> Message:
        """Give the route the body, and then wait for the end of the response."""
        body, self._body = self._body, None
        if body is not None:
            return {"type": "http.request", "body": body, "more_body": False}
        await self._is_over.wait()
        return {"type": "http.disconnect"}

    async def send(self, message: Message) -> None:
        """Pass on a part of the response."""
        if message["type"] == "wetware.upgrade":  # the route writes to the connection itself from now on
            self.status = message["status"]
            return
        if self._is_head and self._is_complete:
            return
        if message["type"] == "http.response.start":
            self.status = message["status"]
            if self._is_head:  # the client may send its next request at once, which would count as pipelined
                await self._send(message)
                message = {"type": "http.response.body"}
                self._is_complete = True
        elif not message.get("more_body"):
            self._is_complete = True
        await self._send(message)


def check_body_size(size: int, max_bytes: int) -> None:
    """Raise `HttpError` if a body is too large."""
    if size > max_bytes:
        raise HttpError(413, f"the body is larger than {max_bytes} bytes: see --max-body and --max-upload")
