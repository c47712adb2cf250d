"""Seeds the interpreter's own generators and its hash, whose state would otherwise be that of its snapshot.

libc's `arc4random` and `getentropy` have no state, and its `rand` starts from a constant on Linux too.
"""

from __future__ import annotations

import _random
import os
import random
import struct
import sys
from typing import TYPE_CHECKING, Final

from wetware.base.hash_seed import SEED_VARIABLE, WORK_SEED_VARIABLE
from wetware.base.in_guest import IS_GUEST

if IS_GUEST:
    import _optimized  # type: ignore[import-not-found]  # `native/string_hash.c`

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["end_build", "seed_generators", "seed_process", "seed_sqlite", "set_input_hooks"]

_GLOBAL_GENERATOR: Final[random.Random] = vars(random)["_inst"]
_GENERATOR_SEED_BYTES: Final = 64
_HASH_SEED_BYTES: Final = 16
_HOOKS: Final = struct.Struct("<II")
_sqlite_seed: Final = bytearray(b"\0\0\0\0\0\0\0\0wetware: a flag and SQLite's seed")
"""SQLite reads this buffer, which the host finds by this content (`python/patches/sqlite_corrections.py`).

It ends with the addresses of the two hooks of `python/patches/input_hooks.py`.
"""
_sqlite_seed.reverse()  # so that the host finds no other copy


def end_build() -> None:
    """Close the record of the strings that the build has hashed."""
    sys.modules.pop(_optimized.__name__).end_build()


def seed_process(environment: list[tuple[str, str]]) -> None:
    """Seed a new process, before it hashes anything of its own. Take the work's seed out of its variables."""
    seeds = os.urandom(_GENERATOR_SEED_BYTES + _HASH_SEED_BYTES)
    seed_generators(seeds[:_GENERATOR_SEED_BYTES])
    given = work = ""
    for name, value in environment:
        if name == SEED_VARIABLE and value != "random":
            given = value
        elif name == WORK_SEED_VARIABLE:
            work = value
    if work:
        environment.remove((WORK_SEED_VARIABLE, work))
    _optimized.set_secret((given or work).encode() or seeds[_GENERATOR_SEED_BYTES:])


def seed_generators(seeds: bytes = b"") -> None:
    """Give `random` and SQLite new seeds."""
    seeds = seeds or os.urandom(_GENERATOR_SEED_BYTES)
    _random.Random.seed(_GLOBAL_GENERATOR, int.from_bytes(seeds[:32]))
    _GLOBAL_GENERATOR.gauss_next = None  # type: ignore[attr-defined]  # a variate from the previous seed
    seed_sqlite(seeds[32:])


def seed_sqlite(seed: bytes) -> None:
    """Give SQLite a new seed of 32 bytes."""
    _sqlite_seed[: -_HOOKS.size] = b"\1" + seed  # with the same size, the buffer stays in place


def set_input_hooks(*hooks: Callable[[memoryview], None]) -> None:
    """Set the hooks for the wall clock and for random bytes, or remove them. The caller keeps them alive."""
    _HOOKS.pack_into(_sqlite_seed, len(_sqlite_seed) - _HOOKS.size, *(map(id, hooks) if hooks else (0, 0)))
