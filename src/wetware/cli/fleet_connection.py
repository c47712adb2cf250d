"""Connects a command to all nodes of a cluster."""

from __future__ import annotations

import contextlib
import time
from typing import TYPE_CHECKING

from wetware.admin.fleet import Fleet
from wetware.admin.nodes import NodeRow
from wetware.cli.connection_options import cluster_connection

if TYPE_CHECKING:
    from collections.abc import AsyncIterator
    from pathlib import Path

__all__ = ["fleet"]


@contextlib.asynccontextmanager
async def fleet(
    *,
    peers: tuple[str, ...],
    ns: str,
    cluster_key: Path | None,
    timeout: float,  # noqa: ASYNC109 - an option of the command line
) -> AsyncIterator[Fleet]:
    """Connect to the cluster that the command-line options select."""
    connecting = cluster_connection(
        peers=peers, ns=ns, cluster_key=cluster_key, timeout=timeout, reconnect=True
    )
    started = time.monotonic()
    async with connecting as client:
        async with client.deadline(timeout, elapsed=time.monotonic() - started):
            rows = [NodeRow.of(record) for record in await client.nodes()]
        yield Fleet(client, rows, timeout)
