"""Names of hosts, brought into one form.

Rules that hold here:

1. A host has one spelling here: ASCII, lower case, without a dot at its end. An internationalized name is
   encoded as browsers encode it (test_names_have_one_form).
2. Odd spellings of IPv4 addresses (`127.1`, `0x7f.1`, `2130706433`) are refused: resolvers read them in
   different ways (test_odd_spellings_of_addresses).

The named tests are in `tests/services/test_outbound_guard.py`.
"""

from __future__ import annotations

import re
import unicodedata
from functools import lru_cache
from typing import Final

from wetware.errors import LocalError
from wetware.services.outbound.core.addresses import parse_literal

__all__ = ["normal_host", "normal_port"]

_LABEL: Final = re.compile(r"[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?")
_NUMBER: Final = re.compile(r"[0-9]+|0x[0-9a-f]*")
_LONGEST: Final = 253
_JOINERS: Final = "\u200c\u200d"
_KEPT: Final = 256
"""The number of hosts whose normal form is cached: each request needs that of its host several times."""


@lru_cache(maxsize=_KEPT)
def normal_host(text: str) -> str:
    """The normal form of a host's name or address: IPv6 without brackets, and IPv4 in IPv6 as IPv4.

    Raises:
        LocalError: the text is neither a name nor an address.
    """
    address = parse_literal(text)
    if address is not None:
        return str(getattr(address, "ipv4_mapped", None) or address)
    name = text.removesuffix(".")
    if not name.isascii():
        name = _in_ascii(name, text)
    name = name.lower()
    labels = name.split(".")
    if len(name) > _LONGEST or not all(_LABEL.fullmatch(label) for label in labels):
        raise LocalError(f"invalid host name or address {text[:80]!r}")
    if parse_literal(name) is not None:  # an address in other digits than ASCII, or with a dot at its end
        return name
    if _NUMBER.fullmatch(labels[-1]):
        raise LocalError(
            f"{text[:80]!r} is an IP address in a non-standard notation: use four decimal numbers"
        )
    return name


def _in_ascii(name: str, text: str) -> str:
    """An internationalized name as browsers encode it (UTS 46): with emoji, unlike the standard of 2008."""
    import idna  # most names need none of its tables

    try:
        labels = idna.uts46_remap(name, std3_rules=False, transitional=False).split(".")
        is_bidi = any(
            unicodedata.bidirectional(character) in ("R", "AL", "AN") for character in "".join(labels)
        )
        for label in labels:
            if label.isascii():
                continue
            idna.check_initial_combiner(label)
            if not all(idna.valid_contextj(label, at) for at, c in enumerate(label) if c in _JOINERS):
                raise idna.IDNAError("misplaced zero-width joiner")
            if is_bidi:
                idna.check_bidi(label, check_ltr=True)
    except (idna.IDNAError, UnicodeError, ValueError):
        raise LocalError(f"invalid host name {text[:80]!r}") from None
    return ".".join(each if each.isascii() else f"xn--{each.encode('punycode').decode()}" for each in labels)


def normal_port(text: str) -> int:
    """Parse a port. Raises `LocalError` for anything but 1 to 65535 in decimal digits."""
    if not (text.isascii() and text.isdecimal() and len(text) <= 5 and 0 < int(text) <= 65_535):
        raise LocalError(f"invalid port {text[:20]!r}: use a number from 1 to 65535")
    return int(text)
