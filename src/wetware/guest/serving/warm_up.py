"""Serves a few fake requests while the interpreter snapshot is being built.

CPython specialises bytecode as it runs. Without this warm-up, each process would do so in its own copy of the
pages, which takes longer than its first response.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.request_records import BODY_CHUNK, REQUEST, STOP_SERVING, encode_record
from wetware.guest import host
from wetware.guest.serving.server import serve

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["warm_up"]

WARM_UP_ROUNDS: Final = 4
WARM_UP_REQUEST_COUNT: Final = 40


async def _warm_up_application(scope: dict[str, Any], receive: Any, send: Any) -> None:
    if scope["type"] == "http":
        while (await receive())["more_body"]:
            pass
        await send(
            {"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/plain")]}
        )
        await send({"type": "http.response.body", "body": b"nobody reads this"})


def _warm_up_requests() -> Iterator[bytes]:
    headers = [(b"host", b"localhost"), (b"accept", b"*/*")]
    client, server = ("127.0.0.1", 1), ("127.0.0.1", 2)
    for number in range(WARM_UP_REQUEST_COUNT):
        more = number % 8 == 0
        begun = (REQUEST, number, "GET", "/", b"/", b"", "1.1", headers, client, server, "http", b"", more)
        yield encode_record(begun)
        if more:
            yield encode_record((BODY_CHUNK, number, b"", False))
    yield encode_record((STOP_SERVING,))


def warm_up() -> None:
    """Serve the warm-up requests from a fake host, because there is no real one at build time."""
    real = host.serve
    try:
        for _ in range(WARM_UP_ROUNDS):
            coming = _warm_up_requests()

            def answer(
                _content: bytes, _interest: int, _seconds: float | None, coming: Iterator[bytes] = coming
            ) -> tuple[int, bytes]:
                following = next(coming, None)
                return (0, b"") if following is None else (host.REQUESTS_READABLE, following)

            host.serve = answer  # type: ignore[assignment]  # only during the warm-up
            serve(_warm_up_application)
    finally:
        host.serve = real
