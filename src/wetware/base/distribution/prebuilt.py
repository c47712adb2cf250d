"""The prebuilt extras of this build. `make.py release` fills in the values; a checkout has none."""

from __future__ import annotations

from typing import Final

__all__ = ["ADDRESS", "WHEELS"]

ADDRESS: Final[str] = ""
"""The URL of the folder with the release's files."""
WHEELS: Final[dict[str, dict[str, tuple[int, str]]]] = {}
"""For each extra, the size in bytes and the SHA-256 of its wheels for all architectures, by file name."""
