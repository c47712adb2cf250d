"""The results of jobs, as a cluster's store keeps them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.capnp.wire.framing import frame
from wetware.errors import LocalError
from wetware.process.reasons import Limit
from wetware.schema.process_capnp import ExitReason as WireReason
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.process_info import reason_fields, reason_of
from wetware.work.core.records import FORM

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.process.reasons import ExitReason

__all__ = ["OUTPUT", "VALUE", "large_part", "pack", "unpack"]

OUTPUT: Final = 64 * 1024
"""Bytes of each standard stream that are kept: the last ones."""
VALUE: Final = 256 * 1024
"""The most bytes of a value, and of a value with all that is shown."""
_WITH_DISPLAY: Final = 2
_WITH_BLOBS: Final = 3
"""The forms of records that say what was shown, and that name blobs, which earlier versions refuse."""


def pack(
    reason: ExitReason,
    item: Any,
    *,
    begun: int,
    stdout: bytes = b"",
    stderr: bytes = b"",
    value: Any = None,
    value_repr: str = "",
    display: Sequence[Mapping[str, str | bytes]] = (),
    cpu: float = 0.0,
    memory: int = 0,
    seconds: float = 0.0,
    large: str = "",
) -> bytes:
    """The record of a result. A value or a display that is too large is left out, and the reason says so.

    `large` is the CID of the blob that has both (`large_part`). An item that is a blob is a `BlobCid`.
    """
    if (size := len(plain_data.encode(value, large_numbers=True))) > VALUE:
        value, display, reason = None, (), Limit("value", size, VALUE)
    elif display and (size := size + len(plain_data.encode(display))) > VALUE:
        display, reason = (), Limit("value", size, VALUE)
    blobs = {"large": large} if large else {}
    if isinstance(item, BlobCid):
        blobs["large_item"] = str(item)
    return plain_data.encode(
        {
            "form": _WITH_BLOBS if blobs else _WITH_DISPLAY if display else FORM,
            "reason": bytes(frame(WireReason.new(**reason_fields(reason)))),
            "item": None if isinstance(item, BlobCid) else item,
            **blobs,
            "begun": begun,
            "stdout_bytes": stdout[-OUTPUT:],
            "stderr_bytes": stderr[-OUTPUT:],
            "value": value,
            "value_repr": value_repr[:OUTPUT],
            **({"display": display} if display else {}),
            "cpu": cpu,
            "memory": memory,
            "seconds": seconds,
        },
        large_numbers=True,
    )


def large_part(value: Any, display: Sequence[Mapping[str, str | bytes]]) -> bytes:
    """The value and what was shown, as the content of a blob; empty where the record has room for them."""
    content = plain_data.encode({"value": value, "display": display}, large_numbers=True)
    return content if len(content) > VALUE else b""


def unpack(content: bytes) -> dict[str, Any]:
    """The fields of a record, `large` only where `pack` was given it. Raises `LocalError` for later forms."""
    found: dict[str, Any] = plain_data.decode(content)
    if found.pop("form", None) not in {FORM, _WITH_DISPLAY, _WITH_BLOBS}:
        raise LocalError("a result was written by a later version of wetware: read it with that one")
    if large_item := found.pop("large_item", ""):
        found["item"] = BlobCid.parse(large_item)
    return {**found, "reason": reason_of(WireReason.read(found["reason"]), "")}
