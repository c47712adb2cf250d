"""Makes accounts take turns at loading programs.

Invariants:

1. An account has at most one load that uses the compiler process. That process serves requests in order, so
   each request waits for at most one request of every other account.
2. A load is first tried without that process. So cached programs never wait for it, not even behind
   their own account's programs.
3. A load that needs that process is abandoned, and starts again in its turn. While it waits, it therefore
   holds no unpacked files, and no lock that another account needs.
4. The node's own user does not take turns.

Tested in `tests/wasm/test_limited_loading.py`.
"""

from __future__ import annotations

import asyncio
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, TypeVar
from weakref import WeakValueDictionary

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable

__all__ = ["Turn", "Turns", "current_account", "current_turn", "from_elsewhere", "on_behalf_of"]
__all__ += ["compiler_payer", "load_for_isolation", "may_compile_in_node"]

_T = TypeVar("_T")

MAX_WAITING_BYTES: Final = 512 << 20
"""The maximum total size of one account's programs that are being loaded."""
_MIN_CHARGED_BYTES: Final = 64 << 10

from_elsewhere: ContextVar[bool] = ContextVar("from_elsewhere", default=False)
"""Whether the program being loaded came from a guest or a peer, and so gets lower limits."""
compiler_payer: ContextVar[Callable[[float], object] | None] = ContextVar("compiler_payer", default=None)
"""Is charged the CPU seconds of each request to the compiler process, if a process is waiting for that."""
_account: ContextVar[Hashable] = ContextVar("account", default="")
_is_isolated: ContextVar[bool] = ContextVar("is_isolated", default=False)
_turn: ContextVar[Turn | None] = ContextVar("turn", default=None)


async def on_behalf_of(account: Hashable, loading: Awaitable[_T]) -> _T:
    """Await `loading` with the limits for programs from elsewhere, and in the turns of `account`."""
    elsewhere_before, account_before = from_elsewhere.set(True), _account.set(account)
    try:
        return await loading
    finally:
        from_elsewhere.reset(elsewhere_before)
        _account.reset(account_before)


async def load_for_isolation(loading: Awaitable[_T]) -> _T:
    """Await the loading of a program that the node's own user is about to run isolated."""
    before = _is_isolated.set(True)
    try:
        return await loading
    finally:
        _is_isolated.reset(before)


def may_compile_in_node() -> bool:
    """Return whether the program being loaded is the node's own user's, and not meant to be isolated."""
    return not (from_elsewhere.get() or _is_isolated.get())


def current_account() -> str | None:
    """Return the account for which this task loads a program, or None for the node's own user."""
    return str(_account.get()) if from_elsewhere.get() else None


class Turn:
    """The use that one load makes of the compiler process.

    Attributes:
        is_session: Whether it loads a saved session, which brings a whole interpreter.
        seconds, output_bytes: The totals of its requests so far.
    """

    def __init__(self, *, is_session: bool) -> None:
        self.is_session = is_session
        self.seconds = 0.0
        self.output_bytes = 0


_FIRST_TRY: Final = Turn(is_session=False)


class _NeedsTurnError(Exception):
    """Abandons the first try of a load. It is not a `WetwareError`, so that only `Turns.run` catches it."""


def current_turn() -> Turn | None:
    """Return the turn of this load, or None outside `Turns.run`. A first try is abandoned instead."""
    turn = _turn.get() if from_elsewhere.get() else None
    if turn is _FIRST_TRY:
        raise _NeedsTurnError
    return turn


class _AccountQueue:
    def __init__(self) -> None:
        self.first_tries = asyncio.Lock()  # so that one account cannot occupy all of the node's threads
        self.turns = asyncio.Lock()
        self.bytes = 0


class Turns:
    """The loads of one node, by account."""

    def __init__(self) -> None:
        self._queues: dict[str, _AccountQueue] = {}
        self._thread_locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def to_thread(self, call: Callable[[], _T]) -> _T:
        """Make a short call that identifies a program in a thread, one at a time for each account."""
        account = current_account()
        if account is None:
            return await asyncio.to_thread(call)
        # With `run`, spawns of a loaded program would wait for other loads, and count as loads themselves.
        async with self._thread_locks.setdefault(account, asyncio.Lock()):
            return await uninterrupted(asyncio.to_thread(call))  # or cancelling would free the lock too early

    async def run(self, load: Callable[[], Awaitable[_T]], size: int = 0, *, is_session: bool = False) -> _T:
        """Call `load` once or twice for the current account. It holds `size` bytes while waiting.

        Raises `LimitError` if the account exceeds `MAX_WAITING_BYTES`.
        """
        account = current_account()
        if account is None or _turn.get() is not None:
            return await load()
        queue, size = self._queues.setdefault(account, _AccountQueue()), max(size, _MIN_CHARGED_BYTES)
        if queue.bytes and queue.bytes + size > MAX_WAITING_BYTES:
            raise LimitError(
                f"this account is already loading {queue.bytes} bytes of programs, and the limit is "
                f"{MAX_WAITING_BYTES}; try again when they are loaded",
                limit="loading-bytes",
                used=queue.bytes + size,
                allowed=MAX_WAITING_BYTES,
            )
        queue.bytes += size
        before = _turn.set(_FIRST_TRY)
        try:
            try:
                async with queue.first_tries:
                    return await load()
            except _NeedsTurnError:
                pass  # waiting inside this handler would keep the first try's variables alive
            async with queue.turns:
                _turn.set(Turn(is_session=is_session))
                return await load()
        finally:
            _turn.reset(before)
            queue.bytes -= size
            if not queue.bytes:
                del self._queues[account]
