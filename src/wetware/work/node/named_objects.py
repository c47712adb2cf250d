"""Objects that work which outlives its caller calls: by their names in the capability store.

Rules that hold here:

1. The name is looked up at each call, so that the object may have another provider by then. Where there is
   none, the call waits until it is offered again, or fails at the end of its patience.
2. A call that is made again since its node was lost has the number that it had before.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import BrokenError, RemoteError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.services.capstore.store import Store

__all__ = ["PATIENCE", "NamedObject"]

PATIENCE: Final = 15.0
"""Seconds for which a call waits for a provider by default: one whose node was lost may be back."""
LOOK: Final = 0.5


class NamedObject(HostObject_Server):
    """The function or object of a name in the capability store.

    Args:
        store: the store.
        name: the name.
        number: gives the number of a call from its method, the hash of its arguments, and how often it was
            made before.
        patience: the seconds for which a call waits for a provider.
    """

    __slots__ = ("_made", "_name", "_number", "_patience", "_store")

    def __init__(
        self, store: Store, name: str, number: Callable[[str, bytes, int], str], patience: float
    ) -> None:
        self._patience = patience
        self._store = store
        self._name = name
        self._number = number
        self._made = Counter[tuple[str, bytes]]()

    async def call(self, *, method: str, arguments: Any, number: str, context: Any) -> Any:
        said = method, blake2b(arguments, digest_size=16).digest()
        number = self._number(*said, self._made[said])
        if number:  # a service makes calls without end, and would keep them all
            self._made[said] += 1
        found = await self._found()
        answer = await found.call(method=method, arguments=bytes(arguments), number=number)
        return {"result": bytes(answer.result), "raised": answer.raised, "message": answer.message}

    async def _found(self) -> HostObject:
        end = asyncio.get_running_loop().time() + self._patience
        while True:
            try:
                return await self._store.get(self._name, HostObject)
            except (RemoteError, BrokenError) as error:
                if asyncio.get_running_loop().time() > end:
                    raise FailedError(f"nobody offers {self._name!r} now: {error}") from None
            await asyncio.sleep(LOOK)
