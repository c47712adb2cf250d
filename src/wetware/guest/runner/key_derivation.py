"""PBKDF2 and scrypt, with which Django and Flask hash passwords. Without OpenSSL, `hashlib` has neither.

The inner loops are WebAssembly, and `wasm/python/patches/password_hashes.py` describes their buffers. They
run in slices of about a millisecond, between which Python handles signals and switches threads.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Callable
from operator import index
from typing import Final

__all__ = ["install", "pbkdf2_hmac", "scrypt"]

_INT_MAX: Final = 2**31 - 1
_DEFAULT_MAX_MEMORY_BYTES: Final = 32 << 20
_SLICE_STEPS: Final = 2048
_SCRYPT_LOOP: Final = 0
_PBKDF2_LOOPS: Final = {"sha1": 160, "sha256": 256, "sha512": 512}
_FIELD_BYTES: Final = 128
_native_loop: Final[Callable[..., object]] = hashlib.sha256().copy


def _run(loop: int, buffer: bytearray, steps: int, n: int = 0, r: int = 1) -> None:
    stride = max(1, _SLICE_STEPS // r)
    for start in range(0, steps, stride):
        _native_loop(loop, buffer, n, r, start, min(start + stride, steps))


def _bytes_of(content: bytes) -> bytes:
    try:
        return bytes(memoryview(content))
    except TypeError:
        raise TypeError(f"a bytes-like object is required, not {type(content).__name__!r}") from None


def _pbkdf2_block(name: str, password: bytes, salt: bytes, iterations: int) -> bytes:
    last = hmac.digest(password, salt, name)
    size = len(last)
    if iterations == 1 or name not in _PBKDF2_LOOPS:
        mixed = int.from_bytes(last)
        for _ in range(iterations - 1):
            last = hmac.digest(password, last, name)
            mixed ^= int.from_bytes(last)
        return mixed.to_bytes(size)
    block_size = hashlib.new(name).block_size
    key = (hashlib.new(name, password).digest() if len(password) > block_size else password).ljust(
        block_size, b"\0"
    )
    message = last + b"\x80" + (8 * (block_size + size)).to_bytes(block_size - size - 1)
    fields = (key.translate(hmac.trans_36), key.translate(hmac.trans_5C), message, last, b"", b"", b"")
    buffer = bytearray().join(each.ljust(_FIELD_BYTES, b"\0") for each in fields)
    _run(_PBKDF2_LOOPS[name], buffer, iterations - 1)
    return bytes(buffer[3 * _FIELD_BYTES :][:size])


def pbkdf2_hmac(
    hash_name: str, password: bytes, salt: bytes, iterations: int, dklen: int | None = None
) -> bytes:
    """Derive a key with PBKDF2 (RFC 8018, section 5.2)."""
    password, salt, iterations = _bytes_of(password), _bytes_of(salt), index(iterations)
    digest = hashlib.new(hash_name)
    length = digest.digest_size if dklen is None else index(dklen)
    for name, value in (("iteration value", iterations), ("key length", length)):
        if value < 1:
            raise ValueError(f"{name} must be greater than 0.")
        if value > _INT_MAX:
            raise OverflowError(f"{name} is too great.")
    if not digest.digest_size:
        raise ValueError(f"unsupported hash type {hash_name}")
    salts = (salt + (block + 1).to_bytes(4) for block in range(-(-length // digest.digest_size)))
    return b"".join(_pbkdf2_block(digest.name, password, each, iterations) for each in salts)[:length]


def scrypt(
    password: bytes, *, salt: bytes, n: int, r: int, p: int, maxmem: int = 0, dklen: int = 64
) -> bytes:
    """Derive a key with scrypt (RFC 7914), within OpenSSL's bounds for the parameters."""
    password, salt = _bytes_of(password), _bytes_of(salt)
    n, r, p, maxmem, dklen = map(index, (n, r, p, maxmem, dklen))
    if n <= 1 or n & (n - 1):
        raise ValueError("n must be a power of 2.")
    if not 0 <= maxmem <= _INT_MAX:
        raise ValueError(f"maxmem must be positive and smaller than {_INT_MAX}")
    if not 0 < dklen <= _INT_MAX:
        raise ValueError(f"dklen must be greater than 0 and smaller than {_INT_MAX}")
    if r < 1 or p < 1:
        raise ValueError("Invalid parameter combination for n, r, p, maxmem.")
    size = 128 * r
    if n.bit_length() > 16 * r or size * (n + 2 + p) > (maxmem or _DEFAULT_MAX_MEMORY_BYTES):
        raise ValueError("[digital envelope routines] memory limit exceeded")
    blocks, buffer = bytearray(pbkdf2_hmac("sha256", password, salt, 1, p * size)), bytearray((n + 3) * size)
    for start in range(0, len(blocks), size):
        buffer[:size] = blocks[start : start + size]
        _run(_SCRYPT_LOOP, buffer, 2 * n, n, r)
        blocks[start : start + size] = buffer[n * size : (n + 1) * size]
    return pbkdf2_hmac("sha256", password, bytes(blocks), 1, dklen)


def install() -> None:
    """Add both functions to `hashlib`."""
    names = vars(hashlib)
    names.update(pbkdf2_hmac=pbkdf2_hmac, scrypt=scrypt, __all__=(*names["__all__"], "pbkdf2_hmac"))
