"""Encodes the results of jobs and functions for the key-value store.

A result is what `run` returns, within the same limits. Its value, images and files are stored in the record
up to `MAX_INLINE_BYTES` in total, and in a blob above that.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.base.steps import in_steps
from wetware.base.typed_values.envelope import is_envelope, opened
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import encoding
from wetware.base.versions import readable_fields
from wetware.capnp.wire.framing import frame
from wetware.errors import LocalError, WetwareError
from wetware.process.reasons import Exited, Limit
from wetware.sandbox.result_values import TypedValue, dropped_note, packed_field, refused_value
from wetware.schema.process_capnp import ExitReason as WireReason
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.process_info import exit_reason_fields, reason_of
from wetware.work.core.records import RECORD_FORMAT

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.services.blobs.client import Blobs

__all__ = [
    "MAX_INLINE_BYTES",
    "MAX_OUTPUT_BYTES",
    "SUCCESS_PREFIX",
    "PackedResult",
    "encode_result_blob",
    "pack",
    "pack_result",
    "read_value",
    "unpack",
]

MAX_OUTPUT_BYTES: Final = 64 * 1024
"""The size of the stored tail of each output stream."""
MAX_INLINE_BYTES: Final = 256 * 1024
"""The maximum size of the value, images and files in the record itself."""
MAX_SPACE_WAIT_SECONDS: Final = 600
_SPACE_POLL_SECONDS: Final = 3
_FORMAT_WITH_DISPLAY: Final = 2
_FORMAT_WITH_BLOBS: Final = 3
"""The format numbers of results with images and with blobs."""
_DROPPED_NOTE: Final = b"warning: the result's value was not stored: "
"""Starts the last line of `stderr`."""


def _encode_reason(reason: ExitReason) -> bytes:
    return bytes(frame(WireReason.new(**exit_reason_fields(reason))))


_SUCCESS_REASON: Final = Exited(0)
_ENCODED_SUCCESS: Final = _encode_reason(_SUCCESS_REASON)
SUCCESS_PREFIX: Final = plain_data.encode({"form": RECORD_FORMAT, "reason": _ENCODED_SUCCESS})[:-1] + b","
"""How most successful results begin, so that they can be counted without decoding them."""


def _clearly_fits_in_record(value: Any, *others: object) -> bool:
    """Return True if a result obviously fits into its record, so that its size need not be measured."""
    if any(others):
        return False
    return value is None or isinstance(value, float) or (isinstance(value, int) and value.bit_length() <= 64)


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
    """Encode a result. A value or rich output that is too large is dropped, and the exit reason says so.

    `large` is the CID of the blob from `encode_result_blob`. An item that is stored as a blob is passed as a
    `BlobCid`.
    """
    if not _clearly_fits_in_record(value, display):
        if (size := len(plain_data.encode(value, large_numbers=True))) > MAX_INLINE_BYTES:
            value, display, reason = None, (), Limit("value", size, MAX_INLINE_BYTES)
        elif display and (size := size + len(plain_data.encode(display))) > MAX_INLINE_BYTES:
            display, reason = (), Limit("value", size, MAX_INLINE_BYTES)
    blobs = {"large": large} if large else {}
    if isinstance(item, BlobCid):
        blobs["large_item"] = str(item)
    fields: dict[str, object] = {
        "form": _FORMAT_WITH_BLOBS if blobs else _FORMAT_WITH_DISPLAY if display else RECORD_FORMAT,
        "reason": _ENCODED_SUCCESS if reason == _SUCCESS_REASON else _encode_reason(reason),
        "item": None if isinstance(item, BlobCid) else item,
        **blobs,
        "begun": begun,
        "stdout_bytes": stdout[-MAX_OUTPUT_BYTES:],
        "stderr_bytes": stderr[-MAX_OUTPUT_BYTES:],
        "value": value,
        "value_repr": value_repr[:MAX_OUTPUT_BYTES],
        **({"display": display} if display else {}),
        **({"files": files} if files else {}),
        "cpu": cpu,
        "memory": memory,
        "seconds": seconds,
    }
    return plain_data.encode(fields, large_numbers=True)


async def encode_result_blob(
    value: Any,
    display: Sequence[Mapping[str, str | bytes]],
    files: Mapping[str, bytes] | None = None,
    account: str | None = None,
) -> bytes:
    """Encode a result's value, images and files for storage in a blob.

    Return empty bytes if they are small enough to be stored in the result's record.
    """
    if _clearly_fits_in_record(value, display, files):
        return b""
    parts = {"value": value, "display": display, **({"files": files} if files else {})}
    content = await in_steps(encoding(parts), MAX_INLINE_BYTES, None, account)
    return content if len(content) > MAX_INLINE_BYTES else b""


_log: Final = logging.getLogger("wetware.jobs")


class PackedResult(NamedTuple):
    """The record of a result, and the CIDs of the blobs that have to be written with it."""

    content: bytes
    blobs: list[str]


async def pack_result(
    result: Result,
    item: Any,
    *,
    begun: int,
    blobs: Callable[[], Blobs],
    name: str,
    account: str | None = None,
) -> PackedResult:
    """Encode a result, storing its large parts as a blob if needed.

    If the blob cannot be stored, the encoded result is a failure that states the cause. A node that lacks
    space first gets `MAX_SPACE_WAIT_SECONDS` to gain it.

    Args:
        result: the result of the run.
        item: the job's item; a `BlobCid` if the item is stored as a blob.
        begun: the number of attempts.
        blobs: returns the account's blobs on this node.
        name: the name of the blob, if one is needed.
        account: the account whose turns the encoding takes.
    """
    reason, large = result.reason, ""
    value = packed_field(result).sealed()
    stderr = result.stderr_bytes
    if problem := dropped_note(result):
        stderr += b"%b%b\n" % (_DROPPED_NOTE, problem.encode())
    parts: dict[str, Any] = {"value": value, "display": result.display, "files": dict(result.files)}
    if part := await encode_result_blob(**parts, account=account):
        parts = {}
        try:
            large = str(await _put_when_possible(blobs, part, name))
        except WetwareError as error:
            reason = Limit("value", len(part), MAX_INLINE_BYTES, f"could not be stored as a blob: {error}")
    content = pack(
        reason,
        item,
        begun=begun,
        stdout=result.stdout_bytes,
        stderr=stderr,
        value_repr=result.value_repr,
        cpu=result.cpu,
        memory=result.memory,
        seconds=result.seconds,
        large=large,
        **parts,
    )
    return PackedResult(content, [str(cid) for cid in (large, isinstance(item, BlobCid) and item) if cid])


async def _put_when_possible(blobs: Callable[[], Blobs], content: bytes, name: str) -> BlobCid:
    """Store a result's blob. The work has had its effects, so a briefly full disk must not fail it."""
    from wetware.services.blobs.full_disk import may_fit_later

    for attempt in range(MAX_SPACE_WAIT_SECONDS // _SPACE_POLL_SECONDS):
        try:
            return await blobs().put(content, pin=False, name=name)
        except WetwareError as error:
            if not may_fit_later(error):
                raise
            if not attempt:
                _log.warning("cannot store the result of %r yet: %s", name, error)
        await asyncio.sleep(_SPACE_POLL_SECONDS)
    return await blobs().put(content, pin=False, name=name)


def read_value(stored: object) -> object:
    """Return what a `Result` holds for a stored value or item."""
    return TypedValue(opened(stored)) if is_envelope(stored) else stored


def unpack(content: bytes) -> dict[str, Any]:
    """Decode a result into its fields. The field `large` is present if part of the result is in a blob.

    Raises `LocalError` if the result has a newer format.
    """
    found: dict[str, Any] = readable_fields(plain_data.decode(content))
    if found.pop("form", None) not in {RECORD_FORMAT, _FORMAT_WITH_DISPLAY, _FORMAT_WITH_BLOBS}:
        raise LocalError("the result was written by a later version of wetware: upgrade to read it")
    if large_item := found.pop("large_item", ""):
        found["item"] = BlobCid.parse(large_item)
    found["item"] = read_value(found.get("item"))
    found["value"] = read_value(found.get("value"))
    if found["value"] is None and found.get("value_repr"):
        _, note, problem = found["stderr_bytes"].rpartition(_DROPPED_NOTE)
        if note:
            found["value"] = refused_value(problem[:300].decode(errors="replace"))
    encoded = found["reason"]
    found["reason"] = (
        _SUCCESS_REASON if encoded == _ENCODED_SUCCESS else reason_of(WireReason.read(encoded), "")
    )
    return found
