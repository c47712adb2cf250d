"""Sends a health check to a site of this node. It contacts no other address, and follows no redirect."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wetware.serving.site import Site

__all__ = ["probe"]

MAX_RESPONSE_BYTES: Final = 64 * 1024


async def probe(site: Site, path: str, seconds: float, host: str = "") -> str:
    """Request a validated path and host name. Return why the check failed, or "" if it passed."""
    try:
        async with asyncio.timeout(seconds):
            status = await _request_status(site, path, host)
    except TimeoutError:
        return f"GET {path} timed out after {seconds:g} s"
    except OSError, EOFError, ValueError:
        return f"GET {path} got no response"
    return "" if 200 <= status < 400 else f"GET {path} returned {status}"


async def _request_status(site: Site, path: str, authority: str) -> int:
    host, port = site.host_and_port
    host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)  # noqa: S104 - it binds nothing
    reader, writer = await asyncio.open_connection(host, port)
    try:
        if site.errors is not None:
            site.errors.ignored_client = writer.get_extra_info("sockname")[:2]
        authority = authority or (f"[{host}]:{port}" if ":" in host else f"{host}:{port}")
        headers = f"host: {authority}\r\nuser-agent: wetware-health-check\r\nconnection: close\r\n"
        writer.write(f"GET {path} HTTP/1.1\r\n{headers}\r\n".encode())
        start = await reader.readexactly(len(b"HTTP/1.1 200"))  # the node writes it, not the application
        with contextlib.suppress(EOFError):  # read the rest, or the application would see a lost client
            await reader.readexactly(MAX_RESPONSE_BYTES)
        return int(start[-3:])
    finally:
        writer.transport.abort()
        if site.errors is not None:
            site.errors.ignored_client = None
