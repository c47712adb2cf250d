"""Base58 with Bitcoin's alphabet (base58btc), as libp2p writes peer ids and CIDs.

Invariants:

1. Decoding accepts only what encoding produces, and its work is bounded by the maximum length
   (`tests/cluster/test_identity.py`).
2. Encoding produces two digits per division, because it runs for every program's CID.

Source: https://datatracker.ietf.org/doc/html/draft-msporny-base58-03
"""

from __future__ import annotations

from typing import Final

from wetware.errors import LocalError

__all__ = ["b58decode", "b58encode"]

_ALPHABET: Final = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
_DIGIT_VALUES: Final = {character: value for value, character in enumerate(_ALPHABET)}
_DIGIT_PAIRS: Final = [one + other for one in _ALPHABET for other in _ALPHABET]


def b58encode(data: bytes) -> str:
    """Encode bytes as base58btc text. Each leading zero byte becomes the character `1`."""
    number, pairs = int.from_bytes(data), []
    while number:
        number, pair = divmod(number, 3364)
        pairs.append(_DIGIT_PAIRS[pair])
    pairs.reverse()
    digits = "".join(pairs).lstrip("1")  # the first pair may have a leading zero digit
    return digits if data[:1] != b"\0" else "1" * (len(data) - len(data.lstrip(b"\0"))) + digits


def b58decode(text: str, *, longest: int = 128) -> bytes:
    """Decode base58btc text that has at most `longest` characters.

    Raises:
        LocalError: the text is too long, or contains a character outside the alphabet.
    """
    if len(text) > longest:
        raise LocalError(f"base58 text is too long: {len(text)} characters (maximum {longest})")
    number = 0
    try:
        for character in text:
            number = number * 58 + _DIGIT_VALUES[character]
    except KeyError:
        raise LocalError(f"{character!r} is not a base58btc digit") from None
    zeros = len(text) - len(text.lstrip("1"))
    return bytes(zeros) + number.to_bytes((number.bit_length() + 7) // 8)
