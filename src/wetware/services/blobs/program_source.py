"""Serves a program to nodes: whole, in byte ranges, or in pieces like a blob."""

from __future__ import annotations

import asyncio
from typing import Any, Self

from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.schema.process_capnp import BytecodeCache_Server
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, PIECE_BYTES, Entry, Manifest
from wetware.wasm.binary.cid import Cid

__all__ = ["ProgramPieces", "ProgramSource"]


class ProgramPieces:
    """The bytes of a program, with the manifest that lists the hashes of its pieces."""

    __slots__ = ("content", "manifest")

    def __init__(self, content: bytes) -> None:
        self.content = content
        view = memoryview(content)
        pieces = b"".join(
            digest_of(view[at : at + PIECE_BYTES]) for at in range(0, len(content), PIECE_BYTES)
        )
        self.manifest = Manifest([Entry("", len(content), pieces)], directory=False)

    @classmethod
    async def from_content(cls, content: bytes) -> Self:
        """Hash a program's pieces.

        A large program is hashed in a thread, so that the event loop is not blocked.
        """
        return cls(content) if len(content) <= MAX_BATCH_BYTES else await asyncio.to_thread(cls, content)

    def pieces(self, first: int, count: int) -> memoryview:
        """Return `count` pieces, starting at index `first`.

        Fewer are returned at the end of the program, or if they would not fit in one message.
        """
        start = first * PIECE_BYTES
        return memoryview(self.content)[start : start + min(count * PIECE_BYTES, MAX_BATCH_BYTES)]


class ProgramSource(BytecodeCache_Server, BlobSource_Server):
    """Serves one program to any number of nodes that lack it.

    Attributes:
        cid: the program's CID.
    """

    __slots__ = ("_content", "_hashing", "_program", "cid")

    METHODS = {**BytecodeCache_Server.METHODS, **BlobSource_Server.METHODS}  # noqa: RUF012 - never changed

    def __init__(self, content: bytes) -> None:
        self._content = content
        self._hashing = asyncio.Lock()  # otherwise concurrent requests would each hash the program
        self._program: ProgramPieces | None = None
        self.cid = Cid.of(content)

    @property
    def content(self) -> bytes:
        """The program."""
        return self._content

    async def put(self, *, bytecode: Any, context: Any) -> Any:
        raise NotImplementedError

    async def get(self, *, cid: Any, context: Any) -> Any:
        return {"bytecode": self._content} if cid == self.cid.binary else {}

    async def has(self, *, cid: Any, context: Any) -> Any:
        return {"has": cid == self.cid.binary}

    async def part(self, *, cid: Any, offset: int, limit: int, context: Any) -> Any:
        if cid != self.cid.binary:
            return {}
        return {"chunk": memoryview(self._content)[offset : offset + limit], "size": len(self._content)}

    async def manifest(self, *, cid: Any, context: Any) -> Any:
        if cid != self.cid.binary:
            return {}
        async with self._hashing:
            if self._program is None:
                self._program = await ProgramPieces.from_content(self._content)
        return {"manifest": self._program.manifest.encode()}

    async def held(self, *, cid: Any, context: Any) -> Any:
        return {"all": cid == self.cid.binary}

    async def pieces(self, *, cid: Any, first: int, count: int, context: Any) -> Any:
        if cid != self.cid.binary or self._program is None:
            return {}
        return {"content": self._program.pieces(first, count)}
