"""Extracts the notice that SQLite has in place of a licence."""

from pathlib import Path

Path("NOTICE").write_bytes(Path("extsrc/sqlite3.h").read_bytes().partition(b"*****")[0])
