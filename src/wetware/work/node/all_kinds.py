"""All kinds of tasks that a node does for its cluster."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.client.core.placement import Candidate
from wetware.errors import RemoteError
from wetware.kv.own_records import OwnRecords
from wetware.work.node.chore_runner import ExpiryRunner, ScheduleRunner
from wetware.work.node.copy_runner import CopyRunner
from wetware.work.node.function_runner import FunctionRunner
from wetware.work.node.job_runner import JobRunner
from wetware.work.node.names import Accounts, AccountSession
from wetware.work.node.worker import Worker

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.keys.identity import PeerId
    from wetware.kv.server import StoreService
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.work.node.task_runner import TaskRunner

__all__ = ["do_work"]

REUSED: Final = 1.0
"""Seconds in which the jobs of an account share a session: to make one takes as long as a small job."""


async def do_work(
    service: StoreService[Any],
    accounts: Accounts,
    me: Callable[[], Heartbeat],
    revocations: set[Callable[[PeerId, str], None]],
    sessions: SessionStore,
) -> None:
    """Do the work of a cluster on a node until cancelled.

    Args:
        service: the node's store.
        accounts: the rights of accounts on the node.
        me: gives what the node has published of itself last.
        revocations: the functions that the node calls when an account is revoked: nothing more is begun for
            it.
        sessions: the saved sessions of the node.
    """
    revoked: dict[tuple[str, int], str] = {}  # until the policy is reloaded, which decides again

    def revoke(account: PeerId, why: str) -> None:
        revoked[str(account), accounts.policy_revision] = why
        recent.pop(str(account), None)

    def session_of(account: str) -> AccountSession:
        if why := revoked.get((account, accounts.policy_revision)):
            raise RemoteError(why)
        return AccountSession(accounts, account)

    recent: dict[str, AccountSession] = {}

    def recent_session_of(account: str) -> AccountSession:
        if account not in recent:
            recent[account] = session_of(account)
            asyncio.get_running_loop().call_later(REUSED, recent.pop, account, None)
        return recent[account]

    def candidate() -> Candidate:
        beat = me()
        return Candidate(str(beat.peer), beat.host, beat.server, tuple(beat.meta))

    kinds: list[Callable[[Worker], TaskRunner[Any]]] = [
        partial(JobRunner, session=recent_session_of),
        partial(CopyRunner, session=session_of, me=candidate),
        ScheduleRunner,
        ExpiryRunner,
        partial(FunctionRunner, session=session_of, sessions=sessions),
    ]
    revocations.add(revoke)
    try:
        await Worker(OwnRecords(service), str(me().peer), kinds, accounts.quota).run()
    finally:
        revocations.discard(revoke)
