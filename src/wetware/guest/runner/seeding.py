"""Seeds the interpreter's own generators, whose state would otherwise be that of its snapshot.

libc's `arc4random` and `getentropy` have no state, and its `rand` starts from a constant on Linux too.
"""

from __future__ import annotations

import _random
import os
import random
import struct
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["seed_generators", "seed_sqlite", "set_input_hooks"]

_GLOBAL_GENERATOR: Final[random.Random] = vars(random)["_inst"]
_HOOKS: Final = struct.Struct("<II")
_sqlite_seed: Final = bytearray(b"\0\0\0\0\0\0\0\0wetware: a flag and SQLite's seed")
"""SQLite reads this buffer, which the host finds by this content (`python/patches/sqlite_corrections.py`).

It ends with the addresses of the two hooks of `python/patches/input_hooks.py`.
"""
_sqlite_seed.reverse()  # so that the host finds no other copy


def seed_generators() -> None:
    """Give `random` and SQLite new seeds."""
    seeds = os.urandom(64)
    _random.Random.seed(_GLOBAL_GENERATOR, int.from_bytes(seeds[:32]))
    _GLOBAL_GENERATOR.gauss_next = None  # type: ignore[attr-defined]  # a variate from the previous seed
    seed_sqlite(seeds[32:])


def seed_sqlite(seed: bytes) -> None:
    """Give SQLite a new seed of 32 bytes."""
    _sqlite_seed[: -_HOOKS.size] = b"\1" + seed  # with the same size, the buffer stays in place


def set_input_hooks(*hooks: Callable[[memoryview], None]) -> None:
    """Set the hooks for the wall clock and for random bytes, or remove them. The caller keeps them alive."""
    _HOOKS.pack_into(_sqlite_seed, len(_sqlite_seed) - _HOOKS.size, *(map(id, hooks) if hooks else (0, 0)))
