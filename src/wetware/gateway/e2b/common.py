"""What E2B's routes share: request bodies, the addressed sandbox, paths and streamed responses."""

from __future__ import annotations

import base64
import contextlib
import json
import posixpath
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, TypeVar

from pydantic import ConfigDict, Field, TypeAdapter, ValidationError
from pydantic.alias_generators import to_camel
from starlette.responses import Response

from wetware.errors import WetwareError
from wetware.gateway.caller import caller_of
from wetware.gateway.errors import HttpError
from wetware.gateway.headers import OWN_PORTS
from wetware.kept.client import RelayedSandbox
from wetware.kept.records import NoSandboxError, StateLostError
from wetware.tokens.templates import E2B_HOME

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

    from starlette.requests import Request
    from starlette.types import Receive, Scope, Send

    from wetware.kept.client import KeptSandbox

__all__ = [
    "CAMEL_CASE",
    "HOME",
    "KEEP_ALIVE_SECONDS",
    "Stream",
    "Strings",
    "absolute",
    "addressed",
    "answer",
    "parse",
    "reporting_losses",
    "timestamp",
    "unsupported",
]

_T = TypeVar("_T")
Strings: TypeAlias = Annotated[dict[str, str], Field(fail_fast=True, max_length=1 << 16)]
"""Checking or describing every value of a large body would hold up all requests. No node accepts more."""

HOME: Final = E2B_HOME
KEEP_ALIVE_SECONDS: Final = 25.0
"""How often a stream sends an empty event. Proxies close a silent connection, which would cancel its run."""
CAMEL_CASE: Final = ConfigDict(alias_generator=to_camel)
_USERS: Final = ("", "user", "root")
_LAST_SECOND: Final = 253402300799
"""The end of the year 9999, beyond which clients cannot parse a time."""


def unsupported(what: str) -> HttpError:
    """Return the error for a part of E2B's API that is outside the subset."""
    return HttpError(501, f"{what:.200} is not supported: see docs/reference/gateway.md")


def parse(form: TypeAdapter[_T], body: bytes) -> _T:
    """Decode a JSON object; an empty body counts as one without fields. Raises `HttpError`."""
    try:
        return form.validate_json(body or b"{}")
    except ValidationError as error:
        first = error.errors()[0]
        place = ".".join(map(str, first["loc"])) or "body"
        raise HttpError(400, f"invalid {place:.200}: {first['msg']:.500}") from None


def answer(content: object, status: int = 200) -> Response:
    """Return a JSON response. Unlike `JSONResponse`, it can hold a lone surrogate from a sandbox."""
    return Response(json.dumps(content), status, media_type="application/json")


def timestamp(seconds: float | None) -> str:
    """Format a Unix time, or None for never."""
    bounded = max(0, seconds) if seconds is not None and seconds < _LAST_SECOND else _LAST_SECOND
    return datetime.fromtimestamp(bounded, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def absolute(path: str) -> str:
    """Resolve a path in a sandbox: `~` and relative paths refer to the home directory."""
    relative = f".{path[1:]}" if path.partition("/")[0] == "~" else path
    return posixpath.normpath(posixpath.join(HOME, relative))


@contextlib.contextmanager
def addressed(request: Request) -> Iterator[KeptSandbox]:
    """Yield the sandbox to which a request is addressed, and report its absence as E2B's clients expect."""
    caller = caller_of(request)
    if caller.port not in OWN_PORTS:
        raise unsupported(f"port {caller.port} without the host name PORT-ID.DOMAIN")
    if (user := _user(request)) not in _USERS:
        raise unsupported(f"the user {user!r:.40}")
    try:
        yield caller.session.sandboxes[caller.sandbox]
    except NoSandboxError as error:
        # Clients look for these words, and would report a 404 as a missing file.
        raise HttpError(502, f"The sandbox was not found: {error}") from None


@contextlib.asynccontextmanager
async def reporting_losses(request: Request, stream: Stream | None = None) -> AsyncIterator[KeptSandbox]:
    """Like `addressed`, but a loss of state counts as reported only if it becomes the response's error.

    Otherwise a cleanup, a broken `stream` or a request without a client would use up the only report.
    """
    with addressed(request) as sandbox:
        relayed = RelayedSandbox(sandbox)
        try:
            yield relayed
        except WetwareError:
            if not relayed.losses or (stream is not None and stream.has_begun):
                raise
            await relayed.confirm()
            raise StateLostError.of_losses(relayed.losses) from None


def _user(request: Request) -> str:
    scheme, _, value = request.headers.get("authorization", "").partition(" ")
    if scheme.lower() == "basic":
        with contextlib.suppress(ValueError):
            name, _, token = base64.b64decode(value).decode().partition(":")
            if not token:
                return name
    return request.query_params.get("username", "")


class Stream(Response):
    """A response that `produce` writes. Until its first `write`, an error can still choose the status.

    Attributes:
        has_begun: whether the headers have been sent.
    """

    def __init__(self, produce: Callable[[Stream], Awaitable[None]], media_type: str) -> None:
        self.has_begun = False
        self.background = None
        self.raw_headers = [(b"content-type", media_type.encode()), (b"x-content-type-options", b"nosniff")]
        self.raw_headers.append((b"x-accel-buffering", b"no"))  # or nginx holds output back until the end
        self._produce = produce

    async def __call__(self, _scope: Scope, _receive: Receive, send: Send) -> None:
        self._send = send
        await self._produce(self)
        await self.write(b"", more=False)

    async def write(self, content: bytes, *, more: bool = True) -> None:
        """Send bytes, and wait while the client is slow."""
        if not self.has_begun:
            self.has_begun = True
            await self._send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
        await self._send({"type": "http.response.body", "body": content, "more_body": more})
