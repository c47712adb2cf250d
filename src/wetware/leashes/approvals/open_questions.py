"""The pending approval requests of this program, held in memory until they are answered.

    answer = await local_approval_requests().ask("ada", "refund?", by="shop.py")        # see `local.py`

Invariants:

1. A request stays open after its requester stops waiting, for `RETENTION_SECONDS`. If the same requester
   repeats the request in that time, it receives the stored answer, once.
2. Each answer goes to one caller: two identical concurrent requests are separate.
3. At most `MAX_PENDING_PER_REQUESTER` requests per requester and `MAX_PENDING_PER_ACCOUNT` per addressee are
   open. Abandoned requests are evicted first; after that, new ones are refused.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.leashes.approvals.question import Question

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

__all__ = ["MAX_PENDING_PER_ACCOUNT", "MAX_PENDING_PER_REQUESTER", "RETENTION_SECONDS", "PendingApprovals"]

MAX_PENDING_PER_REQUESTER: Final = 16
MAX_PENDING_PER_ACCOUNT: Final = 256
RETENTION_SECONDS: Final = 3600.0


class _PendingApproval:
    """A pending request, and the caller that waits for its answer."""

    __slots__ = ("abandoned_at", "answer", "dedup_key", "question", "requester", "waiter")

    def __init__(self, question: Question, requester: object, dedup_key: str) -> None:
        self.question = question
        self.requester = requester
        self.dedup_key = dedup_key
        self.answer: tuple[object] | None = None
        self.waiter: asyncio.Future[object] | None = None
        self.abandoned_at = 0.0


class PendingApprovals:
    """The approval requests of one event loop. Implements `ApprovalSource`.

    Args:
        clock: Returns the time in seconds.
        opened: Called with each new request.
    """

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, opened: Callable[[Question], object] | None = None
    ) -> None:
        self.unreachable_sources: Sequence[str] = ()
        self._clock = clock
        self._opened = opened
        self._open: dict[str, _PendingApproval] = {}
        self._watchers: list[asyncio.Future[None]] = []

    # --- asking ---
    async def ask(
        self,
        to: str,
        what: str,
        arguments: tuple[object, ...] = (),
        named: Mapping[str, object] | None = None,
        *,
        by: str,
        requester: object = None,
        dedup_key: str = "",
    ) -> object:
        """Open a request, wait for its answer, and return it.

        Args:
            to: The addressee; see `Question`.
            what: The text of the request, or the name of a method.
            arguments: The positional arguments.
            named: The keyword arguments.
            by: A human-readable name of the requester.
            requester: The requester's identity, for the limits; by default `by`.
            dedup_key: A key that distinguishes this request from the requester's others if the arguments were
                truncated.

        Raises:
            LimitError: Too many requests are open.
        """
        requester = by if requester is None else requester
        dedup_key = dedup_key or repr((what, arguments, named))
        self._remove_expired()
        found = next(
            (
                each
                for each in self._open.values()
                if each.waiter is None
                and (each.requester, each.question.to, each.dedup_key) == (requester, to, dedup_key)
            ),
            None,
        )
        if found is None:
            self._ensure_capacity(requester, to)
            question = Question(secrets.token_hex(4), to, by, what, arguments, dict(named or {}), time.time())
            found = self._open[question.id] = _PendingApproval(question, requester, dedup_key)
            self._notify_watchers()
            if self._opened is not None:
                self._opened(question)
        if found.answer is None:
            found.waiter = asyncio.get_running_loop().create_future()
            try:
                await found.waiter
            except asyncio.CancelledError:
                found.waiter, found.abandoned_at = None, self._clock()
                raise
        del self._open[found.question.id]
        assert found.answer is not None
        return found.answer[0]

    def _remove_expired(self) -> None:
        """Remove abandoned requests whose retention time has passed."""
        cutoff = self._clock() - RETENTION_SECONDS
        for name, each in list(self._open.items()):
            if each.waiter is None and each.abandoned_at < cutoff:
                del self._open[name]

    def _ensure_capacity(self, requester: object, to: str) -> None:
        for limit, pending in (
            (
                MAX_PENDING_PER_REQUESTER,
                [each for each in self._open.values() if each.requester == requester],
            ),
            (MAX_PENDING_PER_ACCOUNT, [each for each in self._open.values() if each.question.to == to]),
        ):
            if len(pending) < limit:
                continue
            abandoned_at = next((each for each in pending if each.waiter is None), None)
            if abandoned_at is None:
                raise LimitError(
                    f"{limit} approval requests are already waiting for an answer",
                    limit="questions",
                    used=limit,
                    allowed=limit,
                )
            self._open.pop(abandoned_at.question.id, None)

    def drop(self, requester: object) -> None:
        """Remove all approval requests that `requester` has made, because it no longer needs the answers."""
        self._open = {name: each for name, each in self._open.items() if each.requester != requester}
        self._notify_watchers()

    # --- answering ---
    async def list(self) -> Sequence[Question]:
        """Return the unanswered requests, oldest first."""
        self._remove_expired()
        return [each.question for each in self._open.values() if each.answer is None]

    async def answer(self, question: str, answer: object) -> bool:
        """Answer a request. Return False if it is no longer open."""
        found = self._open.get(question)
        if found is None or found.answer is not None:
            return False
        found.answer = (answer,)
        if found.waiter is not None and not found.waiter.done():
            found.waiter.set_result(None)
        self._notify_watchers()
        return True

    async def wait_for_change(self) -> None:
        """Wait until a request is opened or answered."""
        watcher = asyncio.get_running_loop().create_future()
        self._watchers.append(watcher)
        try:
            await watcher
        finally:
            if watcher in self._watchers:
                self._watchers.remove(watcher)

    def _notify_watchers(self) -> None:
        watchers, self._watchers = self._watchers, []
        for watcher in watchers:
            if not watcher.done():
                watcher.set_result(None)
