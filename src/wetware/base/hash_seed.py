"""The variables that fix the secret with which a Python guest hashes strings (`native/string_hash.c`)."""

from __future__ import annotations

from typing import Final

__all__ = ["SEED_VARIABLE", "WORK_SEED_VARIABLE"]

SEED_VARIABLE: Final = "PYTHONHASHSEED"
WORK_SEED_VARIABLE: Final = "WW_HASH_SEED"
"""The seed of work that can be repeated (`work/node/hash_seeds.py`). `SEED_VARIABLE` takes precedence.

The program never sees it, and the host passes it on to the program's Python subprocesses.
"""
