"""Gives the page a browser origin of its own, and opens it without revealing the token.

A web application that once used an origin can leave a service worker or cached scripts there, which would
read the token. So each `ww ui` uses a new random name under `localhost`, which browsers resolve themselves.
"""

from __future__ import annotations

import contextlib
import errno
import html
import secrets
import socket
from typing import TYPE_CHECKING, Final

from wetware.admin.http_server import HttpServer
from wetware.base.system.secret_files import write_private
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

__all__ = ["private_origin", "redirect_file"]

_MAX_PORT_ATTEMPTS: Final = 8


def _localhost_addresses() -> list[str]:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            return ["127.0.0.1"]
    return ["127.0.0.1", "::1"]


@contextlib.asynccontextmanager
async def private_origin(server: HttpServer) -> AsyncIterator[str]:
    """Yield a new `HOST:PORT` at which browsers reach only the routes of a running server.

    Browsers try both loopback addresses, so a program that listened on the other one could serve its own
    page there. The port is the server's if that is free on both. Raises `LocalError`.
    """
    for attempt in range(_MAX_PORT_ATTEMPTS):
        port = 0 if attempt else server.port
        async with contextlib.AsyncExitStack() as stack:
            try:
                for host in _localhost_addresses():
                    if (host, port) not in server.bound:
                        port = (
                            await stack.enter_async_context(HttpServer(Address(host, port), server.answer))
                        ).port
            except LocalError:
                continue
            yield f"ww-{secrets.token_hex(8)}.localhost:{port}"
            return
    raise LocalError("no port is free on both 127.0.0.1 and ::1: choose one with --listen")


@contextlib.contextmanager
def redirect_file(url: str) -> Iterator[str]:
    """Yield the URL of a private file that redirects to `url`. All users can read a browser's arguments."""
    path = RuntimeDirectory().folder("ui") / f"{secrets.token_hex(8)}.html"
    page = f'<!doctype html><meta http-equiv="refresh" content="0;url={html.escape(url)}">\n'
    write_private(path, page.encode(), replace=True)
    try:
        yield path.as_uri()
    finally:
        path.unlink(missing_ok=True)
