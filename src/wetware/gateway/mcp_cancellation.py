"""Applies `notifications/cancelled`, which clients before protocol 2026-07-28 send instead of disconnecting.

The SDK ignores it without sessions. Clients number their requests alike, so each gets a random
`Mcp-Session-Id` to tell them apart. That id grants nothing, and only calls in progress are remembered.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING, Final

from pydantic import Field, TypeAdapter, ValidationError
from pydantic.dataclasses import dataclass
from starlette.datastructures import Headers

from wetware.gateway.caller import caller_of

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

__all__ = ["Cancellable"]

_CLIENT_HEADER: Final = "mcp-session-id"


@dataclass(frozen=True)
class _Parameters:
    request_id: int | str | None = Field(default=None, alias="requestId")


@dataclass(frozen=True)
class _Envelope:
    method: str = ""
    id: int | str | None = None
    params: _Parameters | None = None


_ENVELOPE: Final = TypeAdapter(_Envelope)


class Cancellable:
    """Wraps an MCP application, and ends a call without a result if its client cancels it."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app
        self._calls: dict[tuple[str, str, int | str | None], asyncio.Timeout] = {}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request."""
        unread = [await receive()]  # the guard gives the whole body at once
        try:
            envelope = _ENVELOPE.validate_json(unread[0]["body"])
        except ValidationError:  # the SDK reports it
            envelope = _Envelope()
        token, client = caller_of(scope).session.token, Headers(scope=scope).get(_CLIENT_HEADER, "")
        if envelope.method == "notifications/cancelled" and envelope.params:
            self._cancel((token, client, envelope.params.request_id))
        has_begun = has_ended = False

        async def receive_again() -> Message:
            return unread.pop() if unread else await receive()

        async def send_with_id(message: Message) -> None:
            nonlocal has_begun, has_ended
            if not has_begun and envelope.method == "initialize":
                added = _CLIENT_HEADER.encode(), secrets.token_hex(16).encode()
                message["headers"] = [*message["headers"], added]
            await send(message)
            has_begun, has_ended = True, has_begun and not message.get("more_body")

        key, limit = (token, client, envelope.id), asyncio.timeout(None)
        try:
            async with limit:
                if client and envelope.method == "tools/call":
                    self._calls[key] = limit
                await self._app(scope, receive_again, send_with_id)
        except TimeoutError:
            if not limit.expired():
                raise
            if not has_begun:
                headers = [(b"content-type", b"text/event-stream")]
                await send({"type": "http.response.start", "status": 200, "headers": headers})
            if not has_ended:
                await send({"type": "http.response.body", "body": b""})
        finally:
            if self._calls.get(key) is limit:
                del self._calls[key]

    def _cancel(self, key: tuple[str, str, int | str | None]) -> None:
        if (limit := self._calls.pop(key, None)) is not None:
            limit.reschedule(0)
