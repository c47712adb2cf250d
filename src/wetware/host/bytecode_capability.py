"""Serves a node's program cache over RPC, as `process.capnp:BytecodeCache`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.schema.process_capnp import BytecodeCache_Server
from wetware.wasm.binary.cid import Cid

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.bytecode import BytecodeCache as ProgramCache

__all__ = ["BytecodeFacade"]

MAX_CHUNK_BYTES: Final = 1 << 20
"""The maximum number of bytes that one call of `part` returns."""


class BytecodeFacade(BytecodeCache_Server):
    """Serves the bytecode cache over RPC. `check` raises once the holder's access is revoked."""

    __slots__ = ("_cache", "_check")

    def __init__(self, cache: ProgramCache, check: Callable[[], None] = lambda: None) -> None:
        self._cache = cache
        self._check = check

    async def put(self, *, bytecode: Any, context: Any) -> Any:
        self._check()
        return {"cid": self._cache.put(bytes(bytecode)).binary}

    async def get(self, *, cid: Any, context: Any) -> Any:
        self._check()
        found = self._cache.get(Cid(bytes(cid))) if len(cid) else None
        return {} if found is None else {"bytecode": found}

    async def has(self, *, cid: Any, context: Any) -> Any:
        self._check()
        return {"has": bool(len(cid)) and self._cache.has(Cid(bytes(cid)))}

    async def part(self, *, cid: Any, offset: int, limit: int, context: Any) -> Any:
        self._check()
        found = self._cache.get(Cid(bytes(cid))) if len(cid) else None
        if found is None:
            return {}
        return {"chunk": memoryview(found)[offset : offset + min(limit, MAX_CHUNK_BYTES)], "size": len(found)}
