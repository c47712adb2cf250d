"""Exposes a program's files to `importlib.resources`."""

from __future__ import annotations

from importlib.resources.abc import TraversableResources
from pathlib import Path

__all__ = ["FilesReader"]


class FilesReader(TraversableResources):
    """A resource reader that exposes a package as a real path, so that `as_file` needs no temporary copy."""

    def __init__(self, folder: str) -> None:
        self._folder = folder

    def files(self) -> Path:
        return Path(self._folder)
