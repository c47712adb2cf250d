"""How tests start `ww` in a process of its own."""

import os
from pathlib import Path

from node_fleet import NOTE
from ww_start import START

__all__ = ["NOTE", "SRC", "START", "environment"]

SRC = Path(__file__).parents[2] / "src"


def environment(**changes):
    """Return a clean environment: this source tree, no colors, and no WW_ variables except the cache."""
    foreign = {name for name in os.environ if name.startswith(("WW_", "_WW")) and name != "WW_CACHE"}
    kept = {name: value for name, value in os.environ.items() if name not in foreign}
    return {**kept, "PYTHONPATH": str(SRC), "NO_COLOR": "1", **changes}
