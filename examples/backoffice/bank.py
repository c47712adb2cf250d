"""The worker of the back office, which runs outside the cluster: `python bank.py DATABASE`."""

import sqlite3
import sys
from contextlib import closing

import wetware


class Bank:
    """Records payments in an SQLite database, which several workers can share."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._execute("CREATE TABLE IF NOT EXISTS payments (call UNIQUE, customer, refund, amount)")

    def pay(self, customer: str, refund: int, amount: int) -> None:
        """Pay a refund. A repeated call has the same idempotency key, and so adds no second row."""
        call = wetware.idempotency_key() or None  # a client's call has none
        self._execute("INSERT OR IGNORE INTO payments VALUES (?, ?, ?, ?)", call, customer, refund, amount)

    def summary(self) -> str:
        """Describe all payments."""
        [(count, total)] = self._execute("SELECT count(*), total(amount) FROM payments")
        return f"{count} refunds, {total:.0f} in total"

    def _execute(self, statement: str, *parameters: object) -> list[tuple[float, ...]]:
        with closing(sqlite3.connect(self._path, timeout=60)) as database, database:
            return database.execute(statement, parameters).fetchall()


if __name__ == "__main__":
    wetware.BlockingClient().provide("cluster/bank", Bank(sys.argv[1]))
