"""The results of jobs, as a cluster's store keeps them.

A result is what `run` returns. Its value, pictures and files are in the record up to `VALUE` bytes together,
and in a blob beyond that; their limits are those of a run.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.base import plain_data
from wetware.capnp.wire.framing import frame
from wetware.errors import LocalError, WetwareError
from wetware.process.reasons import Limit
from wetware.schema.process_capnp import ExitReason as WireReason
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.process_info import reason_fields, reason_of
from wetware.work.core.records import FORM

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.services.blobs.client import Blobs

__all__ = ["OUTPUT", "VALUE", "Packed", "large_part", "pack", "pack_whole", "unpack"]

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
    files: Mapping[str, bytes] | None = None,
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
            **({"files": files} if files else {}),  # a field of `Result` that every reader accepts
            "cpu": cpu,
            "memory": memory,
            "seconds": seconds,
        },
        large_numbers=True,
    )


def large_part(
    value: Any, display: Sequence[Mapping[str, str | bytes]], files: Mapping[str, bytes] | None = None
) -> bytes:
    """Return the value, pictures and files as the content of a blob; empty if they fit into the record."""
    parts = {"value": value, "display": display, **({"files": files} if files else {})}
    content = plain_data.encode(parts, large_numbers=True)
    return content if len(content) > VALUE else b""


class Packed(NamedTuple):
    """The record of a result, and the CIDs of the blobs that have to be written with it."""

    content: bytes
    blobs: list[str]


async def pack_whole(
    result: Result, item: Any, *, begun: int, blobs: Callable[[], Blobs], name: str
) -> Packed:
    """Pack all of a result. If its blob cannot be stored, the result is a failure that says why.

    Args:
        result: the result of the run.
        item: the job's item; a `BlobCid` if that is a blob.
        begun: the number of attempts.
        blobs: returns the account's blobs on this node.
        name: the name of the blob, if one is needed.
    """
    reason, large = result.reason, ""
    parts: dict[str, Any] = {"value": result.value, "display": result.display, "files": dict(result.files)}
    if part := large_part(**parts):
        parts = {}
        try:
            large = str(await blobs().put(part, pin=False, name=name))
        except WetwareError as error:
            reason = Limit("value", len(part), VALUE, f"could not be stored as a blob: {error}")
    content = pack(
        reason,
        item,
        begun=begun,
        stdout=result.stdout_bytes,
        stderr=result.stderr_bytes,
        value_repr=result.value_repr,
        cpu=result.cpu,
        memory=result.memory,
        seconds=result.seconds,
        large=large,
        **parts,
    )
    return Packed(content, [str(cid) for cid in (large, isinstance(item, BlobCid) and item) if cid])


def unpack(content: bytes) -> dict[str, Any]:
    """The fields of a record, `large` only where `pack` was given it. Raises `LocalError` for later forms."""
    found: dict[str, Any] = plain_data.decode(content)
    if found.pop("form", None) not in {FORM, _WITH_DISPLAY, _WITH_BLOBS}:
        raise LocalError("a result was written by a later version of wetware: read it with that one")
    if large_item := found.pop("large_item", ""):
        found["item"] = BlobCid.parse(large_item)
    return {**found, "reason": reason_of(WireReason.read(found["reason"]), "")}
