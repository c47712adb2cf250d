"""Serves a few requests of nobody while the interpreter is built.

Code is specialised when it has run. Else each process would write that into memory of its own, which takes
longer than a first answer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.guest import host
from wetware.guest.serving.server import serve
from wetware.serving.wire.records import PART, REQUEST, STOP, to_program

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["rehearse"]

TIMES: Final = 4
REQUESTS: Final = 40


async def _application(scope: dict[str, Any], receive: Any, send: Any) -> None:
    if scope["type"] == "http":
        while (await receive())["more_body"]:
            pass
        await send(
            {"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/plain")]}
        )
        await send({"type": "http.response.body", "body": b"nobody reads this"})


def _requests() -> Iterator[bytes]:
    headers = [(b"host", b"localhost"), (b"accept", b"*/*")]
    client, server = ("127.0.0.1", 1), ("127.0.0.1", 2)
    for number in range(REQUESTS):
        more = number % 8 == 0
        begun = (REQUEST, number, "GET", "/", b"/", b"", "1.1", headers, client, server, "http", b"", more)
        yield to_program(begun)
        if more:
            yield to_program((PART, number, b"", False))
    yield to_program((STOP,))


def rehearse() -> None:
    """Serve them, in place of the host that there is not yet."""
    real = host.serve
    try:
        for _ in range(TIMES):
            coming = _requests()

            def answer(
                _content: bytes, _interest: int, _seconds: float | None, coming: Iterator[bytes] = coming
            ) -> tuple[int, bytes]:
                following = next(coming, None)
                return (0, b"") if following is None else (host.REQUESTS, following)

            host.serve = answer  # type: ignore[assignment]  # for the time of the rehearsal
            serve(_application)
    finally:
        host.serve = real
