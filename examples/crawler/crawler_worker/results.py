"""The results as an SQLite database. Each worker writes all results, so every node has a full copy."""

import sqlite3
from typing import Final

from frontier import Frontier, Page

__all__ = ["Results"]

_TABLES: Final = """
CREATE TABLE workers (number INTEGER PRIMARY KEY, place TEXT, fetched INTEGER, lost_at REAL);
CREATE TABLE pages (number INTEGER PRIMARY KEY, url TEXT UNIQUE, status INTEGER, depth INTEGER,
                    worker INTEGER, fetched_at REAL, bytes INTEGER);
CREATE TABLE links (source INTEGER, target INTEGER, PRIMARY KEY (source, target)) WITHOUT ROWID;
CREATE TABLE crawl (ended INTEGER);
INSERT INTO crawl VALUES (0);
"""
_RESULT: Final = """
UPDATE pages SET status = ?, depth = ?, worker = ?, fetched_at = ?, bytes = ? WHERE number = ?
"""


def _row(number: int, page: Page) -> tuple[float, ...]:
    return page.status, page.depth, page.worker, page.at, page.size, number


class Results:
    """The results database.

    Args:
        path: the file to create, which must not exist.
    """

    def __init__(self, path: str) -> None:
        self._database = sqlite3.connect(path)
        self._database.execute("PRAGMA synchronous = OFF")  # only the final write must be durable
        self._database.executescript(_TABLES)
        self._known = 0

    def write(self, frontier: Frontier) -> None:
        """Add the new results in one transaction."""
        pages = frontier.pages
        changed = [(number, pages[number]) for number in sorted(frontier.take_changed())]
        new = range(self._known, len(pages))
        self._known = len(pages)
        if not frontier.left:
            self._database.execute("PRAGMA synchronous = FULL")
        with self._database as database:
            database.executemany(
                "INSERT INTO pages (number, url) VALUES (?, ?)",
                [(number, pages[number].url) for number in new],
            )
            database.executemany(_RESULT, [_row(number, page) for number, page in changed])
            database.executemany(
                "INSERT OR IGNORE INTO links VALUES (?, ?)",
                [(number, link) for number, page in changed for link in page.links],
            )
            database.executemany(
                "INSERT OR REPLACE INTO workers VALUES (?, ?, ?, ?)",
                [
                    (number, member.place, member.fetched, member.lost_at)
                    for number, member in frontier.members.items()
                ],
            )
            if not frontier.left:
                database.execute("UPDATE crawl SET ended = 1")

    def close(self) -> None:
        """Close the database."""
        self._database.close()
