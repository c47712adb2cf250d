"""Probes the servers of a store in PostgreSQL, and finds settings with which it could lose writes.

Tests: `tests/kv/test_postgres.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.kv.external import ServerStatus
from wetware.kv.postgres.connection import FAILURES, IS_READ_ONLY, describe

if TYPE_CHECKING:
    from wetware.kv.postgres.address import Endpoint
    from wetware.kv.postgres.connection import Connection, Database

__all__ = ["probe_servers", "setting_problems"]

PROBE_TIMEOUT_SECONDS: Final = 2.0
# Without special rights, a user sees that a replica exists, but not whether it is synchronous.
_SETTINGS: Final = """select current_setting('synchronous_standby_names'),
    (select count(*) from pg_stat_replication where application_name <> 'pg_basebackup'),
    (select count(*) from pg_stat_replication where sync_state = 'async' and state <> 'backup'),
    current_setting('fsync')::boolean, current_setting('autovacuum')::boolean,
    current_setting('statement_timeout'),
    exists (select from pg_stat_activity where wait_event = 'SyncRep'
        and query_start < now() - interval '2s')"""


async def probe_servers(database: Database) -> list[ServerStatus]:
    """Return the state of each server in the address."""

    async def probe(endpoint: Endpoint) -> ServerStatus:
        try:
            async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                connection = await database.dial(endpoint)
                with contextlib.ExitStack() as stack:
                    stack.callback(connection.terminate)
                    is_standby = await connection.fetchval(IS_READ_ONLY)
        except (*FAILURES, ValueError, LocalError) as error:
            return ServerStatus(str(endpoint), "unknown", describe(error))
        return ServerStatus(str(endpoint), "standby" if is_standby else "primary")

    return await asyncio.gather(*map(probe, database.address.endpoints))


async def setting_problems(connection: Connection) -> list[str]:
    """Return a warning for each setting of the primary that endangers the store."""
    standbys, replicas, asynchronous, syncs, vacuums, timeout, is_stalled = await connection.row(_SETTINGS)
    number = re.match(r"\s*(?:first|any)?\s*(\d+)\s*\(", standbys, re.IGNORECASE)
    awaited = int(number[1]) if number else 1 if standbys else 0
    problems = []
    if count := max(asynchronous, replicas - awaited):
        problems.append(
            f"PostgreSQL has asynchronous replicas ({count}), and a failover to one loses acknowledged "
            "writes: set synchronous_standby_names to 'FIRST n (…)', with all n replicas that may take over"
        )
    if timeout != "0":  # only behind a pooler, where the node cannot change it
        problems.append(
            f"PostgreSQL's statement_timeout of {timeout} can keep leases from ending: run `alter role USER "
            "set statement_timeout = 0`"
        )
    if is_stalled:
        problems.append(
            "writes wait for PostgreSQL's synchronous standby: start it, or change synchronous_standby_names"
        )
    if not syncs:
        problems.append("PostgreSQL runs without fsync, so a power cut can destroy the store: turn it on")
    if not vacuums:
        problems.append("PostgreSQL runs without autovacuum, so the store's tables only grow: turn it on")
    return problems
