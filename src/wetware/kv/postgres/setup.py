"""Creates the store's schema, checks its version, and opens the store after a start of the server.

Tests: `tests/kv/test_postgres.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import contextlib
import re
from enum import StrEnum
from hashlib import sha256
from importlib import resources
from typing import TYPE_CHECKING, Final

import asyncpg

from wetware.errors import LocalError
from wetware.kv.core.revision_skips import revision_after_gap
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, MAX_TRANSACTION_BYTES

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["MAX_READ_BYTES", "TICK_SECONDS", "Schema", "SqlState"]

SCHEMA_VERSION: Final = 1
OLDEST_SERVER: Final = 14
TICK_SECONDS: Final = 1.0
"""The interval at which each node advances the clock of the leases."""
MAX_READ_BYTES: Final = 64 << 20


class SqlState(StrEnum):
    """The codes of the errors that `schema.sql` raises."""

    NOT_ENTERED = "WW001"
    """The server has restarted. Nothing was done."""
    STALLED = "WW002"
    """The server waits for a standby, or the gate stays locked. Nothing was done."""
    UNSETTLED = "WW003"
    """The changes were applied, but may not be durable."""
    REFUSED = "WW004"


_CONSTANTS: Final = {
    **SqlState.__members__,
    "SCHEMA_VERSION": SCHEMA_VERSION,
    "MAX_PAGE_ITEMS": MAX_PAGE_ITEMS,
    "MAX_TRANSACTION_BYTES": MAX_TRANSACTION_BYTES,
    "MAX_READ_BYTES": MAX_READ_BYTES,
    "MAX_TICK_SECONDS": 2 * TICK_SECONDS,
    "RECONNECT_SECONDS": 10,  # what leases get after an outage: nodes may still wait on a dead connection
    "STALL_SECONDS": 5,
    "STEP": 10_000,  # the rows that one statement visits
    "COUNT_STEP": 2000,  # the same under the gate
    "ROW_BYTES": 100,  # what a change takes besides its key and value
    "PLANS": "set enable_seqscan = off set enable_bitmapscan = off set jit = off "
    "set plan_cache_mode = force_generic_plan",
}
_LOCAL_NAME: Final = re.compile(
    r"(/.*|(.*\.)?localhost\.?:\d+|(127\.[\d.]+|0\.0\.0\.0|\[::1?\]):\d+)?", re.IGNORECASE
)
"""The names that lead to another server on each machine: sockets, loopback, and the default."""
_INSPECT: Final = """select current_setting('server_version_num')::int / 10000,
    current_setting('default_transaction_isolation'), to_regnamespace('@') is not null,
    exists (select from pg_tables where schemaname = '@' and tablename = 'store')"""
_STATE: Final = """select (select max(revision) from @.totals), extract(epoch from clock_timestamp())::float8,
    addresses @> $1 and coalesce((select max(revision) from @.synced)
        >= (select entered from @.server where run = @.run()), false) from @.store"""


class Schema:
    """The schema that holds the store of one namespace."""

    def __init__(self, ns: str) -> None:
        plain = re.sub(r"[^a-z0-9]", "_", ns)[:32]
        suffix = "" if plain == ns else f"_{sha256(ns.encode()).hexdigest()[:16]}"
        self.name = f"wetware_{plain}{suffix}"
        self._was_found = False

    def qualify(self, sql: str) -> str:
        """Put the schema's name in place of each at sign that is not part of an operator."""
        return re.sub(r"@(?!>)", self.name, sql)

    async def prepare(self, connection: asyncpg.Connection, addresses: Sequence[str]) -> None:
        """Make the store usable on a new connection. Raises `LocalError` if the database does not suit."""
        ((major, isolation, has_schema, has_store),) = await connection.fetch(self.qualify(_INSPECT))
        if major < OLDEST_SERVER:
            raise LocalError(f"the store needs PostgreSQL {OLDEST_SERVER} or later, not {major}: upgrade it")
        if isolation != "read committed":
            raise LocalError(
                f"the store cannot use the isolation level {isolation!r}: run `alter role USER set "
                "default_transaction_isolation = 'read committed'`"
            )
        if not has_store:
            await self._create(connection, has_schema=has_schema)
        version = await connection.fetchval(self.qualify("select version from @.store"))
        if version != SCHEMA_VERSION:
            raise LocalError(
                f"the schema {self.name} has version {version}, but this node needs {SCHEMA_VERSION}: "
                "upgrade wetware on this node"
            )
        self._was_found = True
        ((revision, now, is_entered),) = await connection.fetch(self.qualify(_STATE), addresses)
        if not is_entered:
            # Every restart skips. Full gaps would add up, and put the store ahead of the clock.
            target = revision_after_gap(revision, now, skipped_to=int(now * 1_000_000))
            remote = [each for each in addresses if not _LOCAL_NAME.fullmatch(each)]
            await connection.execute(self.qualify("call @.enter($1, $2, $3)"), target, addresses, remote)

    async def _create(self, connection: asyncpg.Connection, *, has_schema: bool) -> None:
        if self._was_found:  # an empty store in its place would look like the loss of all data
            raise LocalError(
                f"the schema {self.name} is gone: restore it, or restart the node to begin an empty store"
            )
        script = resources.files(__package__).joinpath("schema.sql").read_text()
        script = re.sub(r"\{([A-Z_]+)\}", lambda name: str(_CONSTANTS[name[1]]), script)
        errors = asyncpg.DuplicateSchemaError, asyncpg.DuplicateTableError, asyncpg.UniqueViolationError
        with contextlib.suppress(*errors, asyncpg.DuplicateObjectError):  # another node was first
            await connection.execute(self.qualify(("" if has_schema else "create schema @;\n") + script))
