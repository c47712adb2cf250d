"""Runs the `async with` block of a lease or a lock, and cancels it once that is lost.

The holder asks the lease's capability regularly, which a leash on the store does not count, and which
outlasts a lost connection between two nodes. A pending call would not do: it is silent on a frozen node.

Invariants:

1. A block ends normally only if the store has confirmed, after its last statement, that it is still held.
   A node of 0.5.0 can confirm only a lock.
2. A busy holder is not mistaken for a store that does not answer. The wait for an answer is counted in short
   ticks, because the event loop may be blocked. A write counts as an answer, because a check may queue
   behind many of them.

Tests: `tests/kv/test_locks.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from wetware.base.client_silence import HOLDER_WAS_SILENT, NAMES_END_SECONDS
from wetware.capnp.client import hook_of, resolved
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import BrokenError, ClosedError, LimitError, RemoteError, WetwareError
from wetware.schema.store_capnp import Lease

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from wetware.capnp.client import Client
    from wetware.capnp.hooks import Hook

__all__ = ["MAX_ANSWER_AGE_SECONDS", "LeaseLostError", "State", "Tenure", "WriteCount", "is_refusal"]

CHECK_SECONDS: Final = 1.0
TICK_SECONDS: Final = 0.025
"""One iteration of the event loop counts as at most twice this much waiting."""
MAX_ANSWER_AGE_SECONDS: Final = 1.0
"""How long ago a node that confirms a lease may have reached the store."""
MIN_UNCONFIRMED_SECONDS: Final = 5.0
"""The shortest silence of the store that counts as a loss. It exceeds an election, which ends no lease."""
_ENDED: Final = f"it was deleted, its node was lost, or this program was blocked for {NAMES_END_SECONDS:g} s"


class LeaseLostError(BrokenError, RemoteError):
    """A lease or a lock was lost before its block ended. A write that raises this has not been applied."""

    error_code = "lease-lost"


class State(Enum):
    """What a holder knows. Only `HELD` changes."""

    HELD = auto()
    LOST = auto()
    RELEASED = auto()
    """It was held until the end of its block."""


def is_refusal(error: WetwareError) -> bool:
    """Return whether the store has answered with this error, and would do so again."""
    return not isinstance(error, BrokenError | ClosedError | LimitError)


class WriteCount:
    """The writes that have completed through a store's capability, while a lease of it is held."""

    def __init__(self) -> None:
        self.value = 0

    @staticmethod
    def of(store: Client) -> WriteCount:
        """Return the count of a capability. It counts for as long as it is referenced."""
        return _write_counts.setdefault(hook_of(store), WriteCount())

    @staticmethod
    def record(store: Client) -> None:
        """Count a write."""
        if (count := _write_counts.get(hook_of(store))) is not None:
            count.value += 1


_write_counts: Final[weakref.WeakValueDictionary[Hook | None, WriteCount]] = weakref.WeakValueDictionary()


class Tenure:
    """The time for which a block holds a lease.

    Args:
        name: what is held, for messages.
        lease: the lease's capability.
        seconds: the lease's duration.
        writes: those through the capability that has granted it.
        key: the key of a lock.
        read_key: returns whether that key is still held. Only a node of 0.5.0 is asked like this.
    """

    def __init__(
        self,
        name: str,
        lease: Client,
        seconds: float,
        writes: WriteCount,
        key: str = "",
        read_key: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        self.state = State.HELD
        self.loop = asyncio.get_running_loop()
        self._name = name
        self._seconds = seconds
        self._lease = lease
        self._writes = writes
        self._seen_writes = writes.value
        self._limit = max(seconds - MAX_ANSWER_AGE_SECONDS, MIN_UNCONFIRMED_SECONDS)
        self._key = key
        self._read_key = read_key
        self._connection = getattr(resolved(hook_of(lease)), "connection", None)
        self._cause = ""
        self._unconfirmed_seconds = 0.0
        self._block: asyncio.Timeout | None = None
        self._asking: asyncio.Task[None] | None = None

    @contextlib.asynccontextmanager
    async def block(self) -> AsyncIterator[None]:
        """Cancel the block at a loss, as `asyncio.timeout` does, and raise `LeaseLostError` from it."""
        # Closing the connection to a silent node would end the lease.
        outages: list[float] = [] if self._connection is None else self._connection.tolerated_outages
        block = asyncio.timeout(None)
        checking = self.loop.create_task(self._check_regularly(), name=f"keep {self._name}")
        try:
            outages.append(self._seconds)
            async with block as self._block:
                yield
                await self.release()
        except TimeoutError:
            if not block.expired():
                raise
        except ExceptionGroup as group:  # a task of a `TaskGroup` has noticed the loss first
            if self.state is not State.LOST or group.split(LeaseLostError)[1] is not None:
                raise
        finally:
            self._block = None
            checking.cancel()
            if self._asking is not None:
                self._asking.cancel()
            outages.remove(self._seconds)
        self.raise_if_lost()

    async def release(self) -> None:
        """Record the end of the block, and whether the store confirms that it was not lost before."""
        try:
            await self.check()
        except WetwareError as error:
            self.lose(f"the store cannot confirm it ({error})")
        if self.state is State.HELD:
            self.state = State.RELEASED

    async def check(self, *, exact: bool = True) -> None:
        """Ask the node, and record a loss. Raises the error of a request that got no answer."""
        if self._connection is not None and self._connection.error is not None:
            self.lose(str(self._connection.error))
        if self.state is State.HELD:
            try:
                if not await self._is_held(exact=exact):
                    self.lose()
            except WetwareError as error:
                if error.error_code == HOLDER_WAS_SILENT:
                    self.lose()
                elif is_refusal(error):
                    self.lose(str(error))
                else:
                    raise
            self._unconfirmed_seconds = 0.0

    async def _is_held(self, *, exact: bool) -> bool:
        try:
            return (await Lease(hook_of(self._lease)).check(key=self._key, exact=exact)).held
        except UnimplementedError:  # a node of 0.5.0
            return not exact or self._read_key is None or await self._read_key()

    def lose(self, cause: str = _ENDED) -> None:
        """Record a loss, and cancel the block. Any thread may call this."""
        if self.state is State.HELD:
            self._cause, self.state = cause, State.LOST
            with contextlib.suppress(RuntimeError):  # a thread has outlived the loop
                self.loop.call_soon_threadsafe(self._cancel_block)

    def raise_if_lost(self) -> None:
        """Raise `LeaseLostError` if a loss is known."""
        if self.state is State.LOST:
            raise LeaseLostError(f"{self._name} was lost: {self._cause}; acquire it again")

    def _cancel_block(self) -> None:
        if self._block is not None:
            self._block.reschedule(0)

    async def _check_regularly(self) -> None:
        while self.state is State.HELD:
            if self._asking is None or self._asking.done():
                waited = min(CHECK_SECONDS, self._limit - self._unconfirmed_seconds)
                await asyncio.sleep(waited)
                self._asking = self.loop.create_task(self._check_quietly(), name=f"check {self._name}")
            else:
                began = self.loop.time()
                await asyncio.wait([self._asking], timeout=TICK_SECONDS)
                waited = min(self.loop.time() - began, 2 * TICK_SECONDS)
            if self._seen_writes != self._writes.value:
                self._seen_writes, self._unconfirmed_seconds = self._writes.value, 0.0
            self._unconfirmed_seconds += waited
            if self._unconfirmed_seconds >= self._limit:
                self.lose(f"the store has not confirmed it for {self._limit:g} s")

    async def _check_quietly(self) -> None:
        with contextlib.suppress(WetwareError):  # it is asked again
            await self.check(exact=False)
