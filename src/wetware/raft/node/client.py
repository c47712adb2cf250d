"""A Raft client whose commands take effect exactly once, even if members fail.

Invariants:

1. A command keeps its session and sequence number across retries, so the group deduplicates it (`sessions`).
2. The client fails over to the next member if one times out or returns an error, and otherwise stays with it.
3. A refusal by the state machine is a final answer. Everything else is retried until the deadline.

Tests: `tests/raft/test_node_rpc.py`, `test_node_processes.py`.
"""

# ruff: noqa: ASYNC109 - the deadline covers many attempts

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, TypeVar

from wetware.errors import LocalError, WetwareError
from wetware.raft.node.errors import (
    OutcomeUnknownError,
    ReadTimeoutError,
    RefusedByMachineError,
    SessionExpiredError,
)
from wetware.raft.sessions import ClientSession
from wetware.schema.raft_capnp import Outcome

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.schema.raft_capnp import Raft

__all__ = ["RaftClient"]

T = TypeVar("T")

_MIN_BACKOFF_SECONDS = 0.02
_MAX_BACKOFF_SECONDS = 0.5


class RaftClient:
    """A client of a Raft group. Close it when done, so that the group can drop its session.

    Args:
        members: one connect function per member. A function is called again after the connection to its
            member is lost.
        timeout: the default timeout of a request, in seconds.
        attempt: how long to wait for one member before trying the next, in seconds.
    """

    def __init__(
        self,
        members: Sequence[Callable[[], Awaitable[Raft]]],
        *,
        timeout: float = 15.0,
        attempt: float = 3.0,
    ) -> None:
        if not members:
            raise LocalError("no members were given: a client needs at least one")
        self._members = members
        self._timeout = timeout
        self._attempt = attempt
        self._member_index = 0
        self._raft: Raft | None = None
        self._session: ClientSession | None = None
        self._opening = asyncio.Lock()

    async def put(self, key: bytes, value: bytes, *, timeout: float | None = None) -> bytes:
        """Send a key and value to the group, whose state machine applies them exactly once.

        Returns:
            The state machine's result.

        Raises:
            RefusedByMachineError: the state machine refused it.
            OutcomeUnknownError: the deadline passed, and the item may or may not take effect.
            SessionExpiredError: the group dropped this client's session, so the outcome is unknown.
        """
        attempts = 0
        session = await self._open(timeout)
        sequence = session.next_sequence_number()

        async def ask(raft: Raft) -> Any:
            nonlocal session, sequence, attempts
            attempts += 1
            answer = await raft.put_session(
                session=session.session,
                sequence=sequence,
                acknowledged=session.done,
                item={"key": key, "value": value},
            )
            if answer.outcome is Outcome.REFUSED:
                return None
            if answer.outcome is Outcome.EXPIRED and attempts == 1:
                if self._session is session:
                    self._session = None
                session = await self._open(timeout)
                sequence, attempts = session.next_sequence_number(), 0
                return None
            return answer.outcome, bytes(answer.result)

        try:
            outcome, result = await self._retry_on_members(ask, timeout)
        except TimeoutError:
            raise OutcomeUnknownError(
                "the deadline passed before any member answered: it is unknown whether the command will "
                "take effect"
            ) from None
        finally:
            session.answered(sequence)
        if outcome is Outcome.DONE:
            return bytes(result)
        if outcome is Outcome.FAILED:
            raise RefusedByMachineError(result.decode("utf-8", "replace"))
        self._session = None
        raise SessionExpiredError(
            "the client session has expired, so it is unknown whether the command took effect"
        )

    async def get(self, key: bytes, *, timeout: float | None = None) -> bytes | None:
        """Return the state machine's value for a key, with a linearizable read.

        Raises:
            ReadTimeoutError: no member responded in time.
        """

        async def ask(raft: Raft) -> tuple[bool, bytes]:
            answer = await raft.get(key=key)
            return answer.found, bytes(answer.value)

        try:
            found, value = await self._retry_on_members(ask, timeout)
        except TimeoutError:
            raise ReadTimeoutError("the deadline passed before any member answered") from None
        return value if found else None

    async def close(self) -> None:
        """Close the session in the group, if a member can be reached now."""
        session, self._session = self._session, None
        if session is not None and self._raft is not None:
            try:
                async with asyncio.timeout(self._attempt):
                    await self._raft.close_session(session=session.session)
            except WetwareError, TimeoutError:
                pass  # the group evicts the session when it needs the space

    async def _open(self, timeout: float | None) -> ClientSession:
        async with self._opening:
            if self._session is None:

                async def ask(raft: Raft) -> int:
                    return int((await raft.open_session()).session)

                try:
                    self._session = ClientSession(await self._retry_on_members(ask, timeout))
                except TimeoutError:
                    raise ReadTimeoutError(
                        "the deadline passed before any member opened a session; nothing was done"
                    ) from None
            return self._session

    async def _retry_on_members(self, ask: Callable[[Raft], Awaitable[T | None]], timeout: float | None) -> T:
        """Call `ask` on each member in turn, until a call returns something other than None."""
        pause = _MIN_BACKOFF_SECONDS
        async with asyncio.timeout(self._timeout if timeout is None else timeout):
            while True:
                raft = self._raft
                try:
                    async with asyncio.timeout(self._attempt):
                        if raft is None:
                            raft = self._raft = await self._members[self._member_index]()
                        answer = await ask(raft)
                    if answer is not None:
                        return answer
                except WetwareError, OSError, TimeoutError:
                    if self._raft is raft:
                        self._raft = None
                        self._member_index = (self._member_index + 1) % len(self._members)
                await asyncio.sleep(pause)
                pause = min(2 * pause, _MAX_BACKOFF_SECONDS)
