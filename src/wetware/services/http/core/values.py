"""Conversion of header values between bytes and text.

RFC 9110, section 5.5 treats bytes above 127 as opaque. Here, a value is a `str` that preserves invalid UTF-8
with `surrogateescape`. In `http.capnp`, such a value also carries its raw bytes.
"""

from __future__ import annotations

__all__ = ["as_bytes", "as_text", "header_fields"]


def as_text(value: bytes) -> str:
    """Decode a header value losslessly."""
    return value.decode("utf-8", "surrogateescape")


def as_bytes(value: str) -> bytes:
    """Encode a header value for sending."""
    return value.encode("utf-8", "surrogateescape")


def header_fields(key: str, value: bytes) -> dict[str, str | bytes]:
    """Return the fields of a Cap'n Proto `Header`, including `raw` if the value is not UTF-8."""
    try:
        return {"key": key, "value": value.decode()}
    except UnicodeDecodeError:
        return {"key": key, "value": value.decode("latin-1"), "raw": value}
