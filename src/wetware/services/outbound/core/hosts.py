"""Host name normalization.

Invariants:

1. A host has one normal form: ASCII, lower case, without a trailing dot. Internationalized names are encoded
   as browsers encode them (test_host_names_are_normalized).
2. Non-standard IPv4 notations (`127.1`, `0x7f.1`, `2130706433`) are refused, because resolvers interpret them
   inconsistently (test_nonstandard_address_notation_is_rejected).

The named tests are in `tests/services/test_outbound_guard.py`.
"""

from __future__ import annotations

import re
import unicodedata
from functools import lru_cache
from typing import Final

from wetware.errors import LocalError
from wetware.services.outbound.core.addresses import parse_ip_literal

__all__ = ["normalize_host", "parse_port"]

_LABEL_PATTERN: Final = re.compile(r"[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?")
_NUMBER_PATTERN: Final = re.compile(r"[0-9]+|0x[0-9a-f]*")
_MAX_NAME_LENGTH: Final = 253
_MAX_LABEL_LENGTH: Final = 63
_MAX_TEXT_LENGTH: Final = 1024
"""The maximum length before normalization, which can combine and drop characters."""
_ZERO_WIDTH_JOINERS: Final = "\u200c\u200d"
_MAX_CACHED_HOSTS: Final = 256
"""The number of normalized hosts to cache. Each request normalizes its host several times."""


@lru_cache(maxsize=_MAX_CACHED_HOSTS)
def normalize_host(text: str) -> str:
    """Normalize a host name or address. IPv6 loses its brackets, and IPv4-mapped addresses become IPv4.

    Raises:
        LocalError: the text is neither a name nor an address.
    """
    if len(text) > _MAX_TEXT_LENGTH:
        raise LocalError(f"invalid host name {text[:80]!r}: use at most {_MAX_NAME_LENGTH} characters")
    address = parse_ip_literal(text)
    if address is not None:
        return str(getattr(address, "ipv4_mapped", None) or address)
    name = text.removesuffix(".")
    if not name.isascii():
        name = _encode_idna(name, text)
    name = name.lower()
    labels = name.split(".")
    if len(name) > _MAX_NAME_LENGTH or not all(_LABEL_PATTERN.fullmatch(label) for label in labels):
        raise LocalError(f"invalid host name or address {text[:80]!r}")
    if parse_ip_literal(name) is not None:  # an address with non-ASCII digits or a trailing dot
        return name
    if _NUMBER_PATTERN.fullmatch(labels[-1]):
        raise LocalError(
            f"{text[:80]!r} is an IP address in a non-standard notation: use four decimal numbers"
        )
    return name


def _encode_idna(name: str, text: str) -> str:
    """Encode an internationalized name like a browser (UTS 46), which allows emoji, unlike IDNA 2008."""
    import idna  # imported lazily: its tables are large and rarely needed

    try:
        labels = idna.uts46_remap(name, std3_rules=False, transitional=False).split(".")
        # Punycode takes quadratic time, and never shortens a label.
        if sum(map(len, labels)) > _MAX_NAME_LENGTH or max(map(len, labels)) > _MAX_LABEL_LENGTH:
            raise idna.IDNAError("too long")
        is_bidi = any(
            unicodedata.bidirectional(character) in ("R", "AL", "AN") for character in "".join(labels)
        )
        for label in labels:
            if label.isascii():
                continue
            idna.check_initial_combiner(label)
            if not all(
                idna.valid_contextj(label, at) for at, c in enumerate(label) if c in _ZERO_WIDTH_JOINERS
            ):
                raise idna.IDNAError("misplaced zero-width joiner")
            if is_bidi:
                idna.check_bidi(label, check_ltr=True)
    except idna.IDNAError, UnicodeError, ValueError:
        raise LocalError(f"invalid host name {text[:80]!r}") from None
    return ".".join(each if each.isascii() else f"xn--{each.encode('punycode').decode()}" for each in labels)


def parse_port(text: str) -> int:
    """Parse a port. Raises `LocalError` for anything but 1 to 65535 in decimal digits."""
    if not (text.isascii() and text.isdecimal() and len(text) <= 5 and 0 < int(text) <= 65_535):
        raise LocalError(f"invalid port {text[:20]!r}: use a number from 1 to 65535")
    return int(text)
