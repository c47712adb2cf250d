"""A running Raft member and the requests that it accepts.

Invariants:

1. Every request has a deadline. By then it returns a result, or raises an error whose type says whether
   anything was done.
2. Any member accepts any request. Commands and reads reach the leader through Raft. Membership changes are
   forwarded to the leader, which handles them one at a time, and are retried with the next leader.
3. Whatever is safe to retry is retried here. Sessions make commands safe to retry.

Tests: `tests/raft/test_node.py` (in-memory ports), `test_node_rpc.py`, `test_node_processes.py`.
"""

# ruff: noqa: ASYNC109 - the deadlines are known to the group, which says what came of a request

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any

from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.raft.core import NO_NODE
from wetware.raft.core.errors import DroppedError
from wetware.raft.node.core.membership import Goal
from wetware.raft.node.core.membership_changes import LOST_LEADERSHIP
from wetware.raft.node.errors import MembershipTimeoutError, RefusedByMachineError
from wetware.raft.node.machine import Item
from wetware.raft.node.receiving import ReceivingRuntime
from wetware.raft.sessions import Verdict

if TYPE_CHECKING:
    from wetware.raft.node.core.status import MemberStatus
    from wetware.raft.node.ports import OutcomeReceiver
    from wetware.raft.sessions import Answer

__all__ = ["Node", "result_of"]


def result_of(answer: Answer) -> bytes:
    """Extract the state machine's result from the answer to a `put`.

    Raises:
        RefusedByMachineError: the state machine raised.
    """
    if answer.verdict is Verdict.FAILED:
        raise RefusedByMachineError(answer.result.decode("utf-8", "replace"))
    return answer.result


class Node(ReceivingRuntime):
    """A Raft member that reaches its peers through `PeerPort`s. See `MemberRuntime` for the arguments."""

    async def put(self, key: bytes, value: bytes, *, timeout: float | None = None) -> bytes:
        """Replicate a key and value, which every member's state machine then applies exactly once.

        Args:
            key: the item's key.
            value: the item's value.
            timeout: the timeout in seconds; by default `Options.timeout`.

        Returns:
            The state machine's result, once the item is committed and applied here.

        Raises:
            RefusedByMachineError: the state machine raised.
            OutcomeUnknownError: the deadline passed, and the item may be in the log.
            DroppedError: the item was definitely not applied, because no leader was found in time or too many
                requests are pending.
            StoppedError, RemovedError, NodeFailedError: this member is unavailable. Nothing was done.
        """
        item = Item(key, value)
        answer: Answer = await self._request(lambda token, at: self.member.put(token, item, at), timeout)
        return result_of(answer)

    def put_nowait(self, token: OutcomeReceiver, key: bytes, value: bytes) -> None:
        """Start a `put` without waiting for its result.

        `token`, such as a future, later receives an `Answer`, which `result_of` decodes.
        """
        self._check_running()
        self.member.put(token, tuple.__new__(Item, (key, value)), self._loop.time() + self.options.timeout)
        self._wake()

    async def open_session(self, *, timeout: float | None = None) -> int:
        """Open a client session and return its id. Raises like `put`."""
        answer: Answer = await self._request(self.member.proposals.open_session, timeout)
        return answer.session

    async def close_session(self, session: int, *, timeout: float | None = None) -> None:
        """Close a client session. Raises like `put`."""
        await self._request(
            lambda token, at: self.member.proposals.close_session(token, session, at), timeout
        )

    async def put_session(
        self,
        session: int,
        sequence: int,
        acknowledged: int,
        key: bytes,
        value: bytes,
        *,
        timeout: float | None = None,
    ) -> Answer:
        """Like `put`, but in a client's session. Retries with the same sequence number take effect once.

        Returns:
            The verdict, and the state machine's result or its reason for refusing.
        """
        item = Item(key, value)
        answer: Answer = await self._request(
            lambda token, at: self.member.put_session(token, session, sequence, acknowledged, item, at),
            timeout,
        )
        return answer

    def put_session_nowait(
        self, token: OutcomeReceiver, session: int, sequence: int, acknowledged: int, key: bytes, value: bytes
    ) -> None:
        """Start a `put_session` without waiting. `token` acts like a future, and receives the `Answer`."""
        item = Item(key, value)
        self.request(
            lambda token, at: self.member.put_session(token, session, sequence, acknowledged, item, at), token
        )

    async def get(self, key: bytes, *, timeout: float | None = None) -> bytes | None:
        """Return the state machine's value for a key, with a linearizable read.

        Raises:
            ReadTimeoutError: no leader confirmed the read in time.
            OverloadedError, StoppedError, RemovedError, NodeFailedError: as for `put`.
        """
        await self.barrier(timeout=timeout)
        value: Any = self.machine.get(key)
        if hasattr(value, "__await__"):
            value = await value
        return value  # type: ignore[no-any-return]  # as the state machine returned it

    async def items(self, *, timeout: float | None = None) -> list[Item]:
        """Return all items of the state machine, with a linearizable read. Raises like `get`."""
        await self.barrier(timeout=timeout)
        return [Item(key, value) for key, value in self.machine.items()]

    async def barrier(self, *, timeout: float | None = None) -> None:
        """Wait until the local state machine has applied all entries that were committed before this call."""
        await self._request(self.member.read, timeout)

    def status(self) -> MemberStatus:
        """Return the state of the group as this member knows it."""
        return self.member.status()

    # --- membership

    async def add(self, node_id: int, *, voter: bool = True, timeout: float | None = None) -> None:
        """Add a node that was started with an empty log. Several nodes can be added concurrently.

        Raises:
            MembershipTimeoutError: the change did not take effect in time. A new member is removed again.
            ConfChangeError: a later request for the same node overrode this one.
            StoppedError, RemovedError, NodeFailedError: this member is unavailable.
        """
        await self.change(node_id, Goal.VOTER if voter else Goal.LEARNER, timeout=timeout)

    async def remove(self, node_id: int, *, timeout: float | None = None) -> None:
        """Remove a member, whether it is dead or alive. A leader transfers leadership before it is removed.

        Raises:
            ConfChangeError: the node is the last voter. Other errors are as for `add`.
        """
        await self.change(node_id, Goal.GONE, timeout=timeout)

    async def change(self, node_id: int, goal: Goal, *, timeout: float | None = None) -> None:
        """Change a node's role in the group to `goal`. See `add` and `remove` for the errors."""
        self._check_running()
        deadline = self._deadline(timeout)
        while True:
            left = deadline - self._loop.time()
            if left <= 0:
                raise MembershipTimeoutError(
                    f"the deadline passed, and node {node_id} is not {goal.value} yet"
                )
            self._check_running()
            leader = self.member.core.lead
            if self.member.is_leader():
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(left + self.options.election_seconds):
                        if await self.change_membership_if_leader(node_id, goal, timeout=left):
                            return
            elif leader == NO_NODE:
                await self._wait_for_leader_change(left)
            else:
                try:
                    async with asyncio.timeout(left):
                        port = await self._links.link(leader).port()
                        if await port.request_membership_change(node_id, goal, left):
                            return
                except TimeoutError:
                    continue
                except (BrokenError, ClosedError) as error:
                    if isinstance(error, MembershipTimeoutError):
                        raise
                await self._wait_for_leader_change(min(left, self.options.tick))

    async def change_membership_if_leader(
        self, node_id: int, goal: Goal, *, timeout: float | None = None
    ) -> bool:
        """Change a node's role like the `change` method, but only if this member is the leader.

        Return False if this member is not the leader, or steps down before the change is complete.
        """
        if not self.member.is_leader():
            return False
        if goal is Goal.GONE and node_id == self.id:
            with contextlib.suppress(WetwareError):
                await self._transfer_leadership(self.member.best_successor())
            if not self.member.is_leader():
                return False
        result = await self._request(
            lambda token, at: self.member.request_membership_change(token, node_id, goal, at), timeout
        )
        return result is not LOST_LEADERSHIP

    async def transfer(self, to: int = NO_NODE, *, timeout: float | None = None) -> int:
        """Transfer leadership to a voter.

        Args:
            to: the id of the new leader. If 0, a leader picks the voter with the longest log, and a follower
                picks itself.
            timeout: the timeout in seconds.

        Returns:
            The leader after the transfer.

        Raises:
            BrokenError: the voter did not become leader in time (`ReadTimeoutError` if no leader was found).
        """
        self._check_running()
        member = self.member
        target = to or (member.best_successor() if member.is_leader() else self.id)
        if target == NO_NODE:
            raise LocalError("cannot transfer leadership: there is no other voter")
        deadline = self._deadline(timeout)
        if not member.is_leader():
            # otherwise a deposed leader could be mistaken for the current one
            await self.barrier(timeout=timeout)
        while member.core.lead != target:
            left = deadline - self._loop.time()
            self._check_running()
            if left <= 0:
                raise BrokenError(
                    f"member {target} has not become the leader; check that it is a reachable voter"
                )
            if member.core.lead != NO_NODE:
                with contextlib.suppress(DroppedError):
                    self._run_peer_work(lambda: member.core.transfer_leader(target))
            await self._wait_for_leader_change(min(left, self.options.election_seconds))
        return target

    async def _before_stop(self) -> None:
        await self._transfer_leadership(self.member.best_successor())

    async def _transfer_leadership(self, to: int) -> None:
        if self.member.is_leader() and to != NO_NODE:
            await self.transfer(to, timeout=2 * self.options.election_seconds)

    async def leader(self, *, timeout: float | None = None) -> int:
        """Wait until a leader is known, and return its id.

        Raises:
            BrokenError: no leader was elected in time.
        """
        self._check_running()
        deadline = self._deadline(timeout)
        while (lead := self.member.core.lead) == NO_NODE:
            left = deadline - self._loop.time()
            if left <= 0:
                raise BrokenError(
                    "no leader was elected in time: check that a majority of the voters is running"
                )
            await self._wait_for_leader_change(left)
        return lead
