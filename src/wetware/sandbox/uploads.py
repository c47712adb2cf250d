"""Sends a request's files and large bytes raw, ahead of the request, to an interpreter of version 3 or later.

An upload is a request with the field `upload`, then the bytes (`guest/uploads.py`), then each file as its
`FILE_HEADER`, name and content (`wasm/wasi2/input_files.py`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, cast

from wetware.base.guest_protocol.snippet_request import FILE_HEADER, REFUSED_FOR_FILES, REFUSED_FOR_MEMORY
from wetware.base.values.plain_data import RAW_PARTS
from wetware.errors import LimitError, LocalError
from wetware.sandbox.replies import encode_inputs, encode_request, reported_text
from wetware.wasm.limits import INPUT_BUFFER_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.base.guest_protocol.snippet_request import Request, UploadSizes
    from wetware.wasm.limits import Limits

__all__ = ["LARGE_UPLOAD_BYTES", "Upload", "encode_with_upload"]

LARGE_UPLOAD_BYTES: Final = 1 << 20
"""From this size on, a run's upload goes through a pipe, and a session's start waits for it."""
_MAX_FILE_TEXT_BYTES: Final = 128 << 20
"""The most that an interpreter of format 12 can pass to its host, where each byte above 127 counts twice."""
_MIN_BYTES_PER_SECOND: Final = 4 << 20
_MIN_FILES_PER_SECOND: Final = 1000


class Upload(NamedTuple):
    """The bytes that a request refers to by their index, its files by encoded name, and its directory."""

    parts: Sequence[bytes]
    files: Mapping[bytes, bytes]
    place: Mapping[str, object]

    @property
    def _file_bytes(self) -> int:
        files = self.files
        return FILE_HEADER.size * len(files) + sum(map(len, files)) + sum(map(len, files.values()))

    @property
    def size(self) -> int:
        """The number of raw bytes."""
        return sum(map(len, self.parts)) + self._file_bytes

    @property
    def seconds(self) -> float:
        """The time that a slow machine or network needs for it."""
        return self.size / _MIN_BYTES_PER_SECOND + len(self.files) / _MIN_FILES_PER_SECOND

    def pieces(self, fields: Request, *following: bytes) -> Iterator[bytes]:
        """Yield the pieces to write. Large contents are not copied, and small ones are joined."""
        batch = bytearray()
        for piece in self._unjoined(fields, following):
            if batch and len(batch) + len(piece) > INPUT_BUFFER_BYTES:
                yield bytes(batch)
                batch.clear()
            if len(piece) > INPUT_BUFFER_BYTES:
                yield piece
            else:
                batch += piece
        if batch:
            yield bytes(batch)

    def _unjoined(self, fields: Request, following: Sequence[bytes]) -> Iterator[bytes]:
        sizes: UploadSizes = {
            "parts": [*map(len, self.parts)],
            "files": len(self.files),
            "file_bytes": self._file_bytes,
        }
        yield encode_request({**fields, **self.place, "upload": sizes})
        yield from self.parts
        for name, content in self.files.items():
            yield FILE_HEADER.pack(len(name), len(content)) + name
            yield content
        yield from following

    def raise_refusal(self, reply: Mapping[str, object], limits: Limits) -> None:
        """Raise `LimitError` or `LocalError` if the interpreter's reply refuses it."""
        refusal = reported_text(reply, "refused")
        allowed = {REFUSED_FOR_FILES: limits.file_bytes, REFUSED_FOR_MEMORY: limits.memory}.get(refusal)
        if allowed is not None:
            size = sum(map(len, (*self.parts, *self.files.values())))
            raise LimitError(
                f"inputs of {size} bytes do not fit into what is left of the session's limit `{refusal}` "
                f"({allowed} bytes), so the code has not run: free some, use `dirs`, or raise the limit",
                limit=refusal,
                used=size,
                allowed=allowed,
            )
        if refusal:
            raise LocalError(f"the code has not run, because {refusal}")


async def encode_with_upload(
    request: Mapping[str, object], account: str | None, *, takes_uploads: bool
) -> tuple[Upload | None, bytes]:
    """Return the upload that must precede a request, if any, and the request, like `encode_inputs`."""
    files = cast("Mapping[object, bytes]", request["files"])
    if not takes_uploads:
        for name, content in files.items():
            _check_fits_as_text(name, content)
        return None, await encode_inputs(request, account)
    names = [*map(str, files)]
    if names:
        request = {**request, "files": {}, "uploaded": names}
    parts: dict[bytes, int] = {}
    outer = RAW_PARTS.set(parts)
    try:
        message = await encode_inputs(request, account)
    finally:
        RAW_PARTS.reset(outer)
    encoded = (name.encode(errors="surrogatepass") for name in names)
    place = {name: request[name] for name in ("directory", "creates_directory") if name in request}
    upload = Upload([*parts], dict(zip(encoded, files.values(), strict=True)), place)
    return upload if parts or files else None, message


def _check_fits_as_text(name: object, content: bytes) -> None:
    size = len(content)
    if 2 * size > _MAX_FILE_TEXT_BYTES:
        size += len(content.translate(None, bytes(range(128))))
    if size > _MAX_FILE_TEXT_BYTES:
        raise LimitError(
            f"the file {name!r:.80} ({len(content)} bytes) is too large to pass as `files` to this node or "
            "saved session: use `files.write`",
            limit="files",
            used=len(content),
            allowed=_MAX_FILE_TEXT_BYTES // 2,
        )
