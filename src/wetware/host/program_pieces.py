"""Serves a node's programs to other nodes in pieces, like blobs. `program_fetch.py` is the other side."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.services.blobs.program_source import ProgramPieces
from wetware.services.blobs.server import SourceServer
from wetware.wasm.binary.cid import Cid

if TYPE_CHECKING:
    from wetware.services.blobs.server import NodeBlobs
    from wetware.wasm.runtime.bytecode import BytecodeCache as ProgramCache

__all__ = ["NodeSource"]


class NodeSource(SourceServer):
    """Lets other nodes download this node's blobs and programs by CID."""

    __slots__ = ("_last", "_programs")

    def __init__(self, blobs: NodeBlobs[Any], programs: ProgramCache) -> None:
        super().__init__(blobs)
        self._programs = programs
        # Cached, because a caller that got a program's manifest requests its pieces next.
        self._last: tuple[Cid, ProgramPieces] | None = None

    async def _program(self, cid: Any) -> ProgramPieces | None:
        """Return the program with this CID, or None if this node does not have it."""
        name = Cid(bytes(cid))
        if self._last is not None and self._last[0] == name:
            return self._last[1]
        content = self._programs.get(name)
        if content is None:
            return None
        program = await ProgramPieces.from_content(content)
        self._last = name, program
        return program

    async def manifest(self, *, cid: Any, context: Any) -> Any:
        if not _is_program_cid(cid):
            return await super().manifest(cid=cid, context=context)
        program = await self._program(cid)
        return {} if program is None else {"manifest": program.manifest.encode()}

    async def held(self, *, cid: Any, context: Any) -> Any:
        if not _is_program_cid(cid):
            return await super().held(cid=cid, context=context)
        return {"all": self._programs.has(Cid(bytes(cid)))}

    async def pieces(self, *, cid: Any, first: int, count: int, context: Any) -> Any:
        if not _is_program_cid(cid):
            return await super().pieces(cid=cid, first=first, count=count, context=context)
        program = await self._program(cid)
        return {} if program is None else {"content": program.pieces(first, count)}


def _is_program_cid(cid: Any) -> bool:
    return bytes(cid[:3]) == _PROGRAM_CID_PREFIX


_PROGRAM_CID_PREFIX: Final = b"\x01\xe4\x0f"
"""The first bytes of every program's CID: the version and the codec."""
