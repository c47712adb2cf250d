"""Runs and charges the node's TLS work for one process.

Invariants:

1. Contexts and handshakes are computed in a thread, one at a time for each account.
2. A context serves only this process, and is charged while the cache or a connection has it.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.steps import Place
from wetware.base.uninterrupted import uninterrupted
from wetware.capnp.client import hook_of
from wetware.capnp.hooks import Hook
from wetware.capnp.rpc.core.limits import NODE_COPIED_POINTERS
from wetware.capnp.wire.message_reader import Sender
from wetware.schema.http_capnp import Requester
from wetware.services.tcp.channel_stream import ignore_amount

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Iterator

    from wetware.capnp.hooks import Answer, Content
    from wetware.services.tcp.tls_settings import TlsSettings

__all__ = ["BYTES_PER_HANDSHAKE_BYTE", "MAX_HANDSHAKE_BYTES", "TlsWork"]

_T = TypeVar("_T")

MAX_CACHED_CONTEXTS: Final = 3
MAX_HANDSHAKE_BYTES: Final = 256 << 10
BYTES_PER_HANDSHAKE_BYTE: Final = 16
"""The memory that OpenSSL may need for each byte of a server's certificates."""


class TlsWork:
    """The TLS contexts and computations of one process. Use it only on the event loop.

    Attributes:
        account: the process's account.
        on_cpu: called with the nanoseconds of each computation.
        on_growth: called with the bytes that TLS has started to hold.
    """

    __slots__ = ("_cache", "_sender", "_sizes", "account", "on_cpu", "on_growth")

    def __init__(self) -> None:
        self.account: str | None = None
        self.on_cpu: Callable[[int], None] = ignore_amount
        self.on_growth: Callable[[int], None] = ignore_amount
        self._cache: dict[TlsSettings, ssl.SSLContext] = {}
        self._sizes: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()
        self._sender = Sender(NODE_COPIED_POINTERS)

    @property
    def held_bytes(self) -> int:
        """The memory of the contexts and connections."""
        return sum(self._sizes.values()) + self._sender.decoded_bytes

    def charged(self, http: Requester) -> Requester:
        """Return a client whose TLS handshakes are this process's work, although the node makes its calls."""
        self._sender.account = self.account
        self._sender.on_cpu = self.on_cpu
        self._sender.on_growth = self.on_growth
        hook = hook_of(http)
        return http if hook is None else Requester(_CallsOf(self._sender, hook))

    def hold(self, owner: object, size: int) -> None:
        """Charge `size` bytes for as long as `owner` exists."""
        self._sizes[owner] = size
        self.on_growth(size)

    async def context_for(self, settings: TlsSettings) -> ssl.SSLContext:
        """Return a context with these settings. Raises `ValueError` or `OSError`."""
        key = settings._replace(server_hostname="")
        with contextlib.closing(Place(self)) as place:  # or each connection of a pool would create its own
            await place.wait()
            context = self._cache.pop(key, None)
            if context is None:
                context = await self.in_thread(key.create_context)
        self._cache[key] = context
        if len(self._cache) > MAX_CACHED_CONTEXTS:
            del self._cache[next(iter(self._cache))]
        self.hold(context, key.context_bytes)
        return context

    async def in_thread(self, compute: Callable[[], _T]) -> _T:
        """Return the result of a slow computation."""
        spent: list[int] = []
        timed = _timing(spent.append)(compute)
        with contextlib.closing(Place((self.account, "tls"))) as place:
            await place.wait()
            try:
                # Otherwise, a guest could occupy every thread for free by closing its sockets.
                return await uninterrupted(_in_own_thread(timed))
            finally:
                self.on_cpu(sum(spent))

    def charging(self) -> contextlib.AbstractContextManager[None]:
        """Charge the CPU time of a block, which must not wait."""
        return _timing(self.on_cpu)

    def close(self) -> None:
        """Drop the cached keys and the references to the process, which has ended."""
        self._cache.clear()
        self.on_cpu = self.on_growth = ignore_amount
        self._sender.on_cpu = self._sender.on_growth = None


class _CallsOf(Hook):
    """Marks each call as that of a sender, as its own connection would."""

    __slots__ = ("_hook", "_sender")

    def __init__(self, sender: Sender, hook: Hook) -> None:
        self._sender = sender
        self._hook = hook

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        params = content.reader()
        params.sender = self._sender
        return self._hook.send(interface_id, method_id, params, hints)

    def resolved(self) -> Hook:
        return self._hook.resolved()


async def _in_own_thread(compute: Callable[[], _T]) -> _T:
    """In the loop's few threads, a few accounts' slow servers would hold up the whole node."""
    if not threading.main_thread().is_alive():  # as in `atexit`, where executors refuse all work
        return compute()
    thread = ThreadPoolExecutor(1, "wetware-tls")
    try:
        return await asyncio.get_running_loop().run_in_executor(thread, compute)
    finally:
        thread.shutdown(wait=False)


@contextlib.contextmanager
def _timing(report: Callable[[int], None]) -> Iterator[None]:
    started = time.thread_time_ns()
    try:
        yield
    finally:
        report(time.thread_time_ns() - started)
