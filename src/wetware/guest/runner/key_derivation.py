"""A pure-Python PBKDF2, which Django and Flask need to hash passwords.

Without OpenSSL, `hashlib` has none.
"""

from __future__ import annotations

import hashlib
import hmac
from typing import Any

__all__ = ["install", "pbkdf2_hmac"]


def pbkdf2_hmac(hash_name: str, password: Any, salt: Any, iterations: int, dklen: int | None = None) -> bytes:
    """Derive a key like `hashlib.pbkdf2_hmac` (RFC 8018, 5.2). An iteration takes 6 µs in a guest."""
    size = hashlib.new(hash_name).digest_size
    length = size if dklen is None else dklen
    if iterations < 1:
        raise ValueError("iteration value must be greater than 0.")
    if length < 1:
        raise ValueError("key length must be greater than 0.")
    password, salt = bytes(memoryview(password)), bytes(memoryview(salt))
    key = b""
    for block in range(1, -(-length // size) + 1):
        last = hmac.digest(password, salt + block.to_bytes(4, "big"), hash_name)
        mixed = int.from_bytes(last, "big")
        for _ in range(iterations - 1):
            last = hmac.digest(password, last, hash_name)
            mixed ^= int.from_bytes(last, "big")
        key += mixed.to_bytes(size, "big")
    return key[:length]


def install() -> None:
    """Add `pbkdf2_hmac` to `hashlib`."""
    module: Any = hashlib
    module.pbkdf2_hmac = pbkdf2_hmac
    module.__all__ = (*module.__all__, "pbkdf2_hmac")
