"""The secret references by which nodes find each other's processes (`Process.address`).

The first part of a reference is enough to link to the process. The whole also reaches the capability that the
process exports, past every proxy, so a leash passes on only the first part.
"""

from __future__ import annotations

from typing import Final

__all__ = ["LINK_REFERENCE_BYTES", "REFERENCE_BYTES", "link_reference"]

LINK_REFERENCE_BYTES: Final = 20
REFERENCE_BYTES: Final = LINK_REFERENCE_BYTES + 16


def link_reference(reference: bytes | memoryview) -> bytes:
    """Return the part of a reference that allows only links."""
    return bytes(reference[:LINK_REFERENCE_BYTES])
