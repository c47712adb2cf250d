"""Lets durable work call objects by their names in the capability store.

The name is looked up at each call, since the object may have another provider by then. If it has none, the
call waits until one appears or the call timeout expires. A call that is repeated after a node was lost has
the same idempotency key as before.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

from wetware.base.steps import in_steps
from wetware.base.typed_values.calls import take_shape
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding
from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.membrane import unwrap_membranes
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, RemoteError, WetwareError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.services.capstore.liveness import is_lost
from wetware.services.capstore.server import CapStoreServer
from wetware.services.capstore.shared_names import WORKER_STOPPING
from wetware.services.capstore.store import store_of
from wetware.spawn.calls.handles import take_places
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES
from wetware.work.core.waiting import WaitingError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.base.steps import Steps
    from wetware.schema.core_capnp import Session
    from wetware.services.capstore.store import Store

__all__ = ["DEFAULT_CALL_TIMEOUT_SECONDS", "NamedObject", "check_workers"]

DEFAULT_CALL_TIMEOUT_SECONDS: Final = 15.0
"""How long a call waits for a provider by default. A provider whose node was lost may come back."""
MAX_ABSENCE_SECONDS: Final = 600.0
"""How long after a worker has gone jobs and functions still wait for it."""
POLL_INTERVAL_SECONDS: Final = 0.5
MAX_CALL_ATTEMPTS: Final = 3
"""A call may itself be what ends its providers."""


class NamedObject(HostObject_Server):
    """A proxy for the function or object with a given name in the capability store.

    Args:
        store: the capability store.
        name: the object's name.
        number: returns the idempotency key of a call from its method and the hash of its arguments.
        timeout: how long a call waits for a provider, in seconds; None for the default.
        repeats: whether a call is sent again, with the same key, if its provider is lost. By default, such a
            call also waits for a worker that has gone.
        job_account: if it serves a job, the account in whose turns it hashes arguments by their values. A
            function's are hashed as they were sent, because an older node may have made the first call.
    """

    __slots__ = ("_job_account", "_make_idempotency_key", "_name", "_repeats", "_store", "_timeout")

    def __init__(
        self,
        store: Store,
        name: str,
        number: Callable[[str, bytes], str],
        timeout: float | None,
        *,
        repeats: bool = False,
        job_account: str = "",
    ) -> None:
        self._job_account = job_account
        self._timeout, self._repeats = timeout, repeats
        self._store = store
        self._name = name
        self._make_idempotency_key = number

    async def call(self, *, context: Any, **params: Any) -> Any:
        sent = params["arguments"] = bytes(params["arguments"])
        digest = blake2b(sent, digest_size=16).digest()
        if self._job_account and len(sent) <= MAX_ARGUMENT_BYTES:
            with suppress(WetwareError, ValueError, RecursionError):  # the worker reports invalid arguments
                digest = await in_steps(_hashing_arguments(sent), len(sent), None, self._job_account)
        params["number"] = self._make_idempotency_key(params["method"], digest)
        loop = asyncio.get_running_loop()
        since = loop.time()
        losses: list[WetwareError] = []
        # The next worker would get only the rest of a stream that the lost one has begun to read.
        repeats = self._repeats and not params.get("handles")
        while True:
            found = None
            try:
                found = await self._look_up()
                return await found.call(**params)
            except (RemoteError, BrokenError) as error:
                if found is None or error.error_code == WORKER_STOPPING:  # the call has not run
                    if not self._may_wait(loop.time() - since):
                        # After a loss, this error would hide that the call may have taken effect.
                        missing = FailedError(f"{self._name!r} has no provider: {error}")
                        raise (losses[-1] if losses else missing) from None
                elif isinstance(error, BrokenError) and repeats and len(losses) + 1 < MAX_CALL_ATTEMPTS:
                    losses.append(error)
                    since = loop.time()
                else:
                    raise
            await asyncio.sleep(POLL_INTERVAL_SECONDS)

    def _may_wait(self, waited: float) -> bool:
        if self._timeout is not None:
            return waited <= self._timeout
        return waited <= DEFAULT_CALL_TIMEOUT_SECONDS or (
            self._repeats and _is_awaited(self._store, self._name)
        )

    async def _look_up(self) -> HostObject:
        handle = local(self._store.capability)
        if not isinstance(handle, CapStoreServer):  # a leash must see the lookup
            return await self._store.get(self._name, HostObject)
        found, _ = await handle.look_up(self._name, for_call=True)
        if is_lost(found):  # the failure of a call would not show that it has not run
            raise BrokenError("its provider is gone")
        return HostObject(hook_of(found))


def _hashing_arguments(sent: bytes) -> Steps[bytes]:
    """Hash encoded arguments, regardless of the order of keywords and of a mapping's items."""

    def hashing(value: object) -> Steps[bytes]:
        yield 1
        if not isinstance(value, dict | list | tuple):
            return blake2b(plain_data.encode(value, large_numbers=True)).digest()
        total = 0  # a sum, because sorting could not be divided into steps
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            total += int.from_bytes(blake2b((yield from hashing(key)) + (yield from hashing(item))).digest())
        return blake2b(b"%d:%x" % (isinstance(value, dict), total)).digest()

    decoded = yield from decoding(sent)
    take_shape(decoded)  # that of a typed call depends on the order
    take_places(decoded)  # and so do those of its handles
    return (yield from hashing(decoded))


def _is_awaited(store: Store, name: str) -> bool:
    """Return whether a name's worker has gone recently. A leash still decides each call's lookup."""
    hook = hook_of(store.capability)
    handle = local(Client(unwrap_membranes(hook)) if isinstance(hook, Cap) else store.capability)
    absence = handle.seconds_without_provider(name) if isinstance(handle, CapStoreServer) else None
    return absence is not None and absence < MAX_ABSENCE_SECONDS


def check_workers(session: Session, spec: Mapping[str, Any]) -> None:
    """Raise `WaitingError` if work with these admitted arguments should wait for a worker."""
    if "patience" in spec or not session.cap_store:  # with a `call_timeout`, it handles the absence itself
        return
    store = store_of(session)
    for name in (spec.get("capabilities") or {}).values():
        if _is_awaited(store, name):
            raise WaitingError(
                f"it waits for a worker of {name!r}: start one", partial(_is_awaited, store, name)
            )
