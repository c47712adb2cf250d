"""How a request names a file that is only data (`guest/runner/data_files.py`)."""

from typing import Final

__all__ = ["DATA_FILE_PREFIX"]

DATA_FILE_PREFIX: Final = "\0"
"""Precedes the path of such a file. No real path contains this character."""
