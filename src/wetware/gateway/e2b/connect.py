"""The part of the Connect protocol that E2B's clients use: JSON messages without compression.

Source: https://connectrpc.com/docs/protocol.
"""

from __future__ import annotations

import json
import struct
from typing import TYPE_CHECKING, Final, TypeVar

from pydantic import TypeAdapter
from starlette.responses import Response

from wetware.errors import WetwareError
from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import Stream, addressed, answer, parse, reporting_losses, unsupported
from wetware.gateway.errors import HttpError, status_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from fastapi import APIRouter, Request

    from wetware.kept.client import KeptSandbox

__all__ = ["Service", "frame"]

_T = TypeVar("_T")

_HEADER: Final = struct.Struct(">BI")
_END_OF_STREAM: Final = 2
_STREAM_TYPE: Final = "application/connect+json"
_CODES: Final = {
    400: "invalid_argument",
    401: "unauthenticated",
    403: "permission_denied",
    404: "not_found",
    409: "already_exists",
    410: "data_loss",
    429: "resource_exhausted",
    501: "unimplemented",
    502: "unavailable",
    503: "unavailable",
    504: "deadline_exceeded",
}


class Service:
    """Adds the methods of one service to a router."""

    def __init__(self, router: APIRouter, name: str) -> None:
        self._router, self._name = router, name

    def unary(
        self, method: str, kind: type[_T], call: Callable[[KeptSandbox, _T], Awaitable[object]]
    ) -> None:
        """Add a method that returns one message."""
        form = TypeAdapter(kind)

        async def route(request: Request) -> Response:
            try:
                async with reporting_losses(request) as sandbox:
                    return answer(await call(sandbox, parse(form, await _body(request, "application/json"))))
            except WetwareError as error:
                return _refusal(error)

        self._router.add_route(f"/{self._name}/{method}", route, ["POST"])

    def streaming(
        self,
        method: str,
        kind: type[_T],
        call: Callable[[KeptSandbox, _T, Stream, float | None], Awaitable[None]],
        *,
        has_effects: bool = False,
    ) -> None:
        """Add a method that writes frames. Its last argument is the client's timeout in seconds."""
        form = TypeAdapter(kind)

        async def route(request: Request) -> Response:
            async def produce(stream: Stream) -> None:
                end = {}
                try:
                    with addressed(request) as sandbox, caller_of(request).running(has_effects=has_effects):
                        given = parse(form, _only_message(await _body(request, _STREAM_TYPE)))
                        await call(sandbox, given, stream, _timeout(request))
                except WetwareError as error:
                    end["error"] = _describe(error)
                await stream.write(frame(end, _END_OF_STREAM))

            return Stream(produce, _STREAM_TYPE)

        self._router.add_route(f"/{self._name}/{method}", route, ["POST"])

    def refuse_other_methods(self) -> None:
        """Answer the rest in this protocol. The JavaScript client drops the message of any other error."""

        async def route(request: Request) -> Response:
            error = unsupported(f"the method {request.path_params['method']}")
            if request.headers.get("content-type") == _STREAM_TYPE:
                return Response(frame({"error": _describe(error)}, _END_OF_STREAM), media_type=_STREAM_TYPE)
            return _refusal(error)

        self._router.add_route(f"/{self._name}/{{method}}", route, ["POST"])


def frame(message: object, flags: int = 0) -> bytes:
    """Encode one message of a stream."""
    content = json.dumps(message).encode()
    return _HEADER.pack(flags, len(content)) + content


async def _body(request: Request, media_type: str) -> bytes:
    if (given := request.headers.get("content-type", "").partition(";")[0]) != media_type:
        raise unsupported(f"the content type {given!r:.60}")
    return await request.body()


def _only_message(body: bytes) -> bytes:
    message = body[_HEADER.size :]
    if not body.startswith(_HEADER.pack(0, len(message))):
        raise HttpError(400, "invalid request: send one framed message, without compression")
    return message


def _timeout(request: Request) -> float | None:
    text = request.headers.get("connect-timeout-ms", "0")
    if not (text.isascii() and text.isdigit() and len(text) <= 10):
        raise HttpError(400, f"invalid Connect-Timeout-Ms {text!r:.40}: send at most ten digits")
    return int(text) / 1000 or None


def _describe(error: WetwareError) -> dict[str, str]:
    return {"code": _CODES.get(status_of(error), "internal"), "message": str(error)}


def _refusal(error: WetwareError) -> Response:
    return answer(_describe(error), status_of(error))
