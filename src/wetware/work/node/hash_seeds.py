"""Gives all processes that repeat the same work one secret for hashing strings.

Otherwise a set's order would differ between them, and with it the arguments and idempotency keys of calls.
A seed depends only on the work's name and on one random record of the store. So it is the same on any node,
after a retry and in a restored backup, and no record of the work has to contain it. No account can read that
record, unlike the salt of a job's idempotency keys.

Tests: `tests/work/test_hash_seeds.py`.
"""

from __future__ import annotations

import asyncio
import secrets
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.base.hash_seed import WORK_SEED_VARIABLE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.kv.core.transaction import Item

__all__ = ["HashSeeds"]

_SALT_KEY: Final = "hash-salt"
_SEED_BYTES: Final = 16


class HashSeeds:
    """The seeds of one store. Methods raise the errors of the two functions.

    Args:
        read: returns an internal record.
        write: takes the expected versions and the new contents of internal records.
    """

    def __init__(
        self,
        read: Callable[[str], Awaitable[Item | None]],
        write: Callable[[Mapping[str, int], Mapping[str, bytes]], Awaitable[object]],
    ) -> None:
        self._read, self._write = read, write
        self._salt: Item | None = None
        self._loading = asyncio.Lock()

    async def load_salt(self) -> bytes:
        """Return the random record, which the first node to need it writes."""
        async with self._loading:
            while (salt := self._salt or await self._read(_SALT_KEY)) is None:
                await self._write({_SALT_KEY: 0}, {_SALT_KEY: secrets.token_bytes(_SEED_BYTES)})
            self._salt = salt
        return salt.value

    def forget(self) -> None:
        """Read the record again when it is next needed, since the store may be another one."""
        self._salt = None

    async def variables(self, work: str) -> dict[str, str]:
        """Return what the environment of a Python process needs, given the name of its work."""
        seed = blake2b(work.encode(), key=await self.load_salt(), digest_size=_SEED_BYTES)
        return {WORK_SEED_VARIABLE: seed.hexdigest()}
