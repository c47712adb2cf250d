"""Lets durable work call objects by their names in the capability store.

The name is looked up at each call, since the object may have another provider by then. If it has none, the
call waits until one appears or the call timeout expires. A call that is repeated after a node was lost has
the same idempotency key as before.
"""

from __future__ import annotations

import asyncio
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import BrokenError, RemoteError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.services.capstore.store import Store

__all__ = ["DEFAULT_CALL_TIMEOUT_SECONDS", "NamedObject"]

DEFAULT_CALL_TIMEOUT_SECONDS: Final = 15.0
"""How long a call waits for a provider by default. A provider whose node was lost may come back."""
POLL_INTERVAL_SECONDS: Final = 0.5
MAX_CALL_ATTEMPTS: Final = 3
"""A call may itself be what ends its providers."""


class NamedObject(HostObject_Server):
    """A proxy for the function or object with a given name in the capability store.

    Args:
        store: the capability store.
        name: the object's name.
        number: returns the idempotency key of a call from its method and the hash of its arguments.
        timeout: how long a call waits for a provider, in seconds.
        repeats: whether a call is sent again, with the same key, if its provider is lost.
    """

    __slots__ = ("_make_idempotency_key", "_name", "_repeats", "_store", "_timeout")

    def __init__(
        self,
        store: Store,
        name: str,
        number: Callable[[str, bytes], str],
        timeout: float,
        *,
        repeats: bool = False,
    ) -> None:
        self._timeout, self._repeats = timeout, repeats
        self._store = store
        self._name = name
        self._make_idempotency_key = number

    async def call(self, *, method: str, arguments: Any, number: str, context: Any) -> Any:
        number = self._make_idempotency_key(method, blake2b(arguments, digest_size=16).digest())
        found, attempts = await self._look_up(), MAX_CALL_ATTEMPTS if self._repeats else 1
        while True:
            try:
                answer = await found.call(method=method, arguments=bytes(arguments), number=number)
            except BrokenError as lost:
                if not (attempts := attempts - 1):
                    raise
                await asyncio.sleep(POLL_INTERVAL_SECONDS)  # the store may not know of the loss yet
                try:
                    found = await self._look_up()
                except FailedError:  # this would hide that the call may have taken effect
                    raise lost from None
            else:
                return {"result": bytes(answer.result), "raised": answer.raised, "message": answer.message}

    async def _look_up(self) -> HostObject:
        end = asyncio.get_running_loop().time() + self._timeout
        while True:
            try:
                return await self._store.get(self._name, HostObject)
            except (RemoteError, BrokenError) as error:
                if asyncio.get_running_loop().time() > end:
                    raise FailedError(f"{self._name!r} has no provider: {error}") from None
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
