"""Seeds the interpreter's own generators, whose state would otherwise be that of its snapshot.

libc's `arc4random` and `getentropy` have no state, and its `rand` starts from a constant on Linux too.
"""

from __future__ import annotations

import _random
import os
import random
from typing import Final

__all__ = ["seed_generators"]

_GLOBAL_GENERATOR: Final[random.Random] = vars(random)["_inst"]
_sqlite_seed: Final = bytearray(b"wetware: a flag and SQLite's seed")
"""SQLite reads this buffer, which the host finds by this content (`python/patches/sqlite_corrections.py`)."""
_sqlite_seed.reverse()  # so that the host finds no other copy


def seed_generators() -> None:
    """Give `random` and SQLite new seeds."""
    seeds = os.urandom(64)
    _random.Random.seed(_GLOBAL_GENERATOR, int.from_bytes(seeds[:32]))
    _GLOBAL_GENERATOR.gauss_next = None  # type: ignore[attr-defined]  # a variate from the previous seed
    _sqlite_seed[:] = b"\1" + seeds[32:]  # with the same size, the buffer stays in place
