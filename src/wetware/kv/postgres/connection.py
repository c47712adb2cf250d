"""Connections to the primary of a PostgreSQL database, and the translation of its errors.

Invariants:

1. No statement is ever cancelled. One that waits for a standby would take effect without it. After a timeout,
   the connection is dropped instead.
2. A write raises `OutcomeUnknownError` unless it was certainly not applied. Nothing that may have been
   applied is sent again.
3. Behind a pooler, nothing depends on the session: no statement is prepared, and nothing is listened to.
4. Messages name the servers, but no other part of the address.

Tests: `tests/kv/test_postgres.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import asyncio
import configparser
import logging
import math
from typing import TYPE_CHECKING, Final

import asyncpg
from asyncpg.connect_utils import SessionAttribute

from wetware.base.uninterrupted import shield
from wetware.errors import (
    BrokenError,
    ClosedError,
    LimitError,
    LocalError,
    OutcomeUnknownError,
    RemoteError,
    WetwareError,
)
from wetware.kv.core.transaction import NO_QUORUM
from wetware.kv.postgres.setup import Schema, SqlState

if TYPE_CHECKING:
    from collections.abc import Callable

    from asyncpg.prepared_stmt import PreparedStatement

    from wetware.kv.postgres.address import Endpoint, PostgresAddress

__all__ = ["FAILURES", "IS_READ_ONLY", "Connection", "Database", "UnreachableError", "describe"]

CALL_TIMEOUT_SECONDS: Final = 10.0
RECONNECT_SECONDS: Final = 10.0
"""How long a request waits for a server that has worked before, since it may just be restarting."""
RETRY_INTERVAL_SECONDS: Final = 0.1
FAILURES: Final = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
IS_READ_ONLY: Final = "select current_setting('transaction_read_only')::boolean"
"""True on a standby, and on a former primary that is fenced by its settings."""
_OVERRIDE_SETTINGS: Final = """select set_config('client_min_messages', 'warning', false),
    set_config(name, '0', false) from pg_settings
    where name in ('statement_timeout', 'transaction_timeout')"""
_REJECTIONS: Final = (
    LocalError,
    ValueError,  # an invalid option, or a certificate that cannot be verified
    asyncpg.InvalidAuthorizationSpecificationError,
    asyncpg.InvalidCatalogNameError,
    asyncpg.InsufficientPrivilegeError,
)

log: Final = logging.getLogger("wetware.store")


class UnreachableError(BrokenError):
    """No server accepts a connection, so the request was not sent."""

    error_code = NO_QUORUM


class _RestartedError(BrokenError):
    """The server has restarted behind a pooler, and has not run the request."""


def describe(error: BaseException) -> str:
    """Return the first line of an error. The server's details could quote keys or values."""
    return str(error).partition("\n")[0] or "no response"


def _uncancelled[T](task: asyncio.Task[T]) -> asyncio.Future[T]:
    """Wait for a task that outlives its caller: if it were cancelled, asyncpg would cancel its statement."""
    task.add_done_callback(lambda _: task.cancelled() or task.exception())  # or asyncio would log the error
    return shield(task)


class Database:
    """The servers of an address, and the connections to them.

    Attributes:
        current: the server that was the primary at the last connection.
        generation: increases when a server stops responding or writing. Older connections are then not used.
    """

    def __init__(self, address: PostgresAddress, ns: str) -> None:
        self.address = address
        self.schema = Schema(ns)
        self.current: Endpoint | None = None
        self.generation = 0
        self.is_closed = False
        self.connections: set[Connection] = set()
        self._has_reported_outage = False

    async def close(self) -> None:
        """Close all connections; pending requests fail."""
        self.is_closed = True
        if pending := [task for each in list(self.connections) if (task := each.close()) is not None]:
            await asyncio.wait(pending)

    async def dial(self, endpoint: Endpoint) -> asyncpg.Connection:
        """Connect to one server, whether or not it is the primary. Raises `LocalError`, or as asyncpg."""
        try:
            return await asyncpg.connect(
                self.address.driver_uri,
                host=endpoint.host or None,
                port=endpoint.port if endpoint.host else None,
                timeout=self.address.connect_seconds,
                # Without a host, asyncpg chooses among those of a service file.
                target_session_attrs=SessionAttribute.any if endpoint.host else SessionAttribute.read_write,
                statement_cache_size=0,
            )
        except configparser.Error:  # its text may quote the password
            raise LocalError(
                "cannot parse the service file; if its password has a '%', move that to ~/.pgpass"
            ) from None

    async def connect(self) -> tuple[asyncpg.Connection, bool]:
        """Return a connection on which the store is usable, and whether it goes through a pooler.

        Raises:
            UnreachableError: no server is available.
            LocalError: the servers have never worked, and one rejects this node's settings.
        """
        loop = asyncio.get_running_loop()
        deadline = loop.time() + RECONNECT_SECONDS
        while True:
            errors: dict[Endpoint, Exception] = {}
            for endpoint in sorted(self.address.endpoints, key=lambda each: each != self.current):
                try:
                    return await self._connect_to_primary(endpoint)
                except (*FAILURES, *_REJECTIONS) as error:
                    errors[endpoint] = error
            causes = "; ".join(f"{endpoint}: {describe(error)}" for endpoint, error in errors.items())
            is_rejected = self.current is None and any(isinstance(e, _REJECTIONS) for e in errors.values())
            if not self._has_reported_outage:
                self._has_reported_outage = True
                log.warning("cannot use PostgreSQL (%s)", causes)
            if is_rejected:
                raise LocalError(f"cannot use PostgreSQL ({causes}): check --store and the PG… variables")
            if self.current is None or loop.time() >= deadline:
                raise UnreachableError(f"PostgreSQL is unavailable ({causes})")
            await asyncio.sleep(RETRY_INTERVAL_SECONDS)

    async def _connect_to_primary(self, endpoint: Endpoint) -> tuple[asyncpg.Connection, bool]:
        connection = await self.dial(endpoint)
        timer = asyncio.get_running_loop().call_later(CALL_TIMEOUT_SECONDS, connection.terminate)
        try:
            ((is_read_only, pid),) = await connection.fetch(f"{IS_READ_ONLY}, pg_backend_pid()")
            if is_read_only:
                if endpoint == self.current:
                    self.generation += 1
                raise ConnectionError("it is a standby, or read-only")
            if not (is_pooled := pid != connection.get_server_pid()):
                await connection.execute(_OVERRIDE_SETTINGS)
            await _uncancelled(
                asyncio.create_task(self.schema.prepare(connection, self.address.server_names))
            )
        except BaseException:
            connection.terminate()
            raise
        finally:
            timer.cancel()
        if self._has_reported_outage:
            log.warning("PostgreSQL at %s serves the store now", endpoint)
        self.current, self._has_reported_outage = endpoint, False
        return connection, is_pooled


class Connection:
    """A connection that is opened on demand, and runs one statement at a time, in the order of the requests.

    Args:
        database: the database.
        on_change: called when another node has written, unless `is_pooled`.
    """

    def __init__(self, database: Database, on_change: Callable[[], None] | None = None) -> None:
        self._database = database
        self._on_change = on_change
        self._open: asyncpg.Connection | None = None
        self._generation = 0
        self._statements: dict[str, PreparedStatement] = {}
        self._lock = asyncio.Lock()
        self._task: asyncio.Task[list[asyncpg.Record]] | None = None
        self._failure, self._failed_at = "", -math.inf
        self._is_in_transaction = self._was_wait_cancelled = False
        self.is_pooled = False
        database.connections.add(self)

    def close(self) -> asyncio.Task[list[asyncpg.Record]] | None:
        """Close the connection for good. Return the task of its last statement, which ends soon."""
        self._database.connections.discard(self)
        if self._open is not None:
            self._open.terminate()
        elif self._task is not None:  # it is still connecting
            self._task.cancel()
        return self._task

    async def begin_snapshot(self) -> None:
        """Let all further statements see one moment. They fail if the connection is lost."""
        await self.rows("begin isolation level repeatable read, read only")
        self._is_in_transaction = True
        await self.rows("set local idle_in_transaction_session_timeout = 0")

    async def row(self, sql: str, *arguments: object, is_write: bool = False) -> asyncpg.Record:
        """Run a statement that returns one row."""
        return (await self.rows(sql, *arguments, is_write=is_write))[0]

    async def rows(self, sql: str, *arguments: object, is_write: bool = False) -> list[asyncpg.Record]:
        """Run a statement. It continues if the caller is cancelled."""
        loop = asyncio.get_running_loop()
        asked_at = loop.time()
        await self._lock.acquire()
        task = self._task = loop.create_task(self._run(sql, arguments, asked_at, is_write=is_write))
        task.add_done_callback(lambda _: self._lock.release())
        try:
            return await _uncancelled(task)
        except asyncio.CancelledError:
            if (caller := asyncio.current_task()) is not None and caller.cancelling():
                raise
            raise ClosedError("the connection to PostgreSQL is closed") from None

    async def _run(
        self, sql: str, arguments: tuple[object, ...], asked_at: float, *, is_write: bool
    ) -> list[asyncpg.Record]:
        try:
            return await self._send(await self._ensure_open(asked_at), sql, arguments, is_write=is_write)
        except _RestartedError:
            return await self._send(await self._ensure_open(asked_at), sql, arguments, is_write=is_write)

    async def _ensure_open(self, asked_at: float) -> asyncpg.Connection:
        database = self._database
        if database.is_closed or self not in database.connections:
            raise ClosedError("the connection to PostgreSQL is closed")
        if self._open is not None and not self._open.is_closed():
            if self._generation == database.generation or self._is_in_transaction:
                return self._open
            self._open.terminate()
        if self._is_in_transaction:
            raise BrokenError("the connection to PostgreSQL was lost: try again")
        if asked_at < self._failed_at:  # otherwise each waiting request would add its own timeout
            raise UnreachableError(self._failure)
        self._open = None
        try:
            self._open, self.is_pooled = await database.connect()
        except UnreachableError as error:
            self._failure, self._failed_at = str(error), asyncio.get_running_loop().time()
            raise
        self._generation, self._statements, self._was_wait_cancelled = database.generation, {}, False
        self._open.add_log_listener(self._on_warning)
        return self._open

    async def _send(
        self, connection: asyncpg.Connection, sql: str, arguments: tuple[object, ...], *, is_write: bool
    ) -> list[asyncpg.Record]:
        timer = asyncio.get_running_loop().call_later(CALL_TIMEOUT_SECONDS, self._give_up, connection)
        is_sent = False
        try:
            if self.is_pooled:
                is_sent = True
                rows = await connection.fetch(self._database.schema.qualify(sql), *arguments)
            else:
                if sql not in self._statements:
                    if self._on_change is not None and not self._statements:
                        await connection.add_listener(self._database.schema.name, self._on_notification)
                    self._statements[sql] = await connection.prepare(self._database.schema.qualify(sql))
                is_sent = True
                rows = await self._statements[sql].fetch(*arguments)
            if self._was_wait_cancelled:
                raise ConnectionError("its wait for the synchronous standby was cancelled")
        except FAILURES as error:
            if isinstance(error, asyncpg.ReadOnlySQLTransactionError):
                self._database.generation += 1
            if getattr(error, "sqlstate", "") not in (SqlState.STALLED, SqlState.UNSETTLED):
                connection.terminate()
            cause = TimeoutError() if timer.when() <= asyncio.get_running_loop().time() else error
            raise self._translate(cause, may_have_written=is_write and is_sent) from None
        finally:
            timer.cancel()
        return rows

    def _on_warning(self, _connection: object, message: object) -> None:
        # The text depends on the server's language, and the code is that of any warning.
        if getattr(message, "server_source_function", "") == "SyncRepWaitForLSN":
            self._was_wait_cancelled = True

    def _give_up(self, connection: asyncpg.Connection) -> None:
        self._database.generation += 1
        connection.terminate()

    def _on_notification(self, _connection: object, pid: int, _channel: str, _payload: object) -> None:
        if self._on_change is not None and self._open is not None and pid != self._open.get_server_pid():
            self._on_change()

    def _translate(self, error: Exception, *, may_have_written: bool) -> WetwareError:
        server, cause = f"PostgreSQL at {self._database.current}", describe(error)
        match getattr(error, "sqlstate", ""):
            case SqlState.NOT_ENTERED:
                return _RestartedError(f"{server} has restarted: try again")
            case SqlState.STALLED:
                return BrokenError(f"{server} is unavailable: {cause}")
            case SqlState.REFUSED:
                return RemoteError(cause)
            # With a higher severity, the server has stopped at some point of the write.
            case "53100" if may_have_written and getattr(error, "severity_en", "") == "ERROR":
                remedy = "enlarge its disk, and add quota= to --store to keep a reserve"
                return LimitError(f"the store is full: {server} reports {cause!r}; {remedy}", limit="store")
        if may_have_written:
            return OutcomeUnknownError(f"{server} has not confirmed the write: {cause}")
        return BrokenError(f"{server} is unavailable: {cause}")
