"""Distributes a blob to several nodes, uploading it from this program only once."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

from wetware.errors import RemoteError

__all__ = ["BlobDistributor", "ProgressCallback"]

T = TypeVar("T")
ProgressCallback = Callable[[int, int], None]
"""A progress callback, called with the bytes transferred and the total."""


class BlobDistributor:
    """Distributes a blob to several nodes.

    The first node downloads the blob from this client. Once that download has started, the other nodes
    download from the first node and from each other. A node that cannot reach the others falls back to
    downloading from this client.
    """

    def __init__(self) -> None:
        self._upload_started: asyncio.Event | None = None

    async def send_to(
        self,
        ask: Callable[[bool, ProgressCallback], Awaitable[T]],
        on_progress: ProgressCallback | None = None,
    ) -> T:
        """Make one more node download the blob, from this client or from other nodes.

        Args:
            ask: a function that asks the node to download the blob. Its first argument is True to download
                from this client, or False to download from other nodes. Its second argument is a progress
                callback.
            on_progress: a progress callback, called with (bytes received, total bytes).
        """

        def report_progress(done: int, total: int) -> None:
            begun.set()
            if on_progress is not None:
                on_progress(done, total)

        if self._upload_started is None:
            begun = self._upload_started = asyncio.Event()
            try:
                return await ask(True, report_progress)
            finally:
                begun.set()
        begun = self._upload_started
        await begun.wait()
        try:
            return await ask(False, report_progress)
        except RemoteError:
            return await ask(True, report_progress)
