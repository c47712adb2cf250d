"""The RPC servers of a member: one for its peers and operators, and one for client programs.

The holder of a member's `Raft` capability can impersonate its peers and change the group, so it is only for
members and operators. The capability from `RaftNode.peer` can act as one member only. Programs get `client`,
which can put, get and query the status (`tests/raft/test_node_rpc.py`).
"""

# ruff: noqa: A002, ARG002 - the schema says what a method gets

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.hooks import LATER
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import LocalError, WetwareError
from wetware.raft.core import NO_NODE, Role
from wetware.raft.node.deferred_answers import DeferredAnswer
from wetware.raft.node.errors import SessionExpiredError
from wetware.raft.node.node import result_of
from wetware.raft.node.port import GOALS_TO_WIRE
from wetware.raft.sessions import Verdict
from wetware.schema.raft_capnp import Outcome, Raft, Raft_Server, SnapshotSink_Server
from wetware.schema.raft_capnp import Role as WireRole

if TYPE_CHECKING:
    from wetware.raft.node.capability import RaftNode
    from wetware.raft.node.core.transfer import SnapshotAssembler
    from wetware.raft.sessions import Answer

__all__ = ["ClientServer", "PeerServer"]

_GOALS_FROM_WIRE: Final = {wire: goal for goal, wire in GOALS_TO_WIRE.items()}
_ROLES_TO_WIRE: Final = {
    Role.FOLLOWER: WireRole.FOLLOWER,
    Role.CANDIDATE: WireRole.CANDIDATE,
    Role.LEADER: WireRole.LEADER,
    Role.PRE_CANDIDATE: WireRole.PRE_CANDIDATE,
}
_OUTCOME_BY_VERDICT: Final = {
    Verdict.DONE: Outcome.DONE,
    Verdict.FAILED: Outcome.FAILED,
    Verdict.EXPIRED: Outcome.EXPIRED,
    Verdict.STALE: Outcome.STALE,
    Verdict.REFUSED: Outcome.REFUSED,
}


async def query_member_id(raft: Raft) -> int:
    """Ask a member for its id.

    Raises:
        LocalError: the capability is null.
    """
    if not raft:
        raise LocalError("cannot ask the member for its id: its capability is null")
    return int((await raft.id()).id)


class _SnapshotSinkServer(SnapshotSink_Server):
    """Receives the chunks of one snapshot."""

    def __init__(self, node: RaftNode, assembly: SnapshotAssembler) -> None:
        self._node = node
        self._assembly = assembly

    async def write(self, *, data: Any, context: Any) -> None:
        self._assembly.write(data)

    async def done(self, *, context: Any) -> None:
        self._node.snapshot_received(self._assembly)

    def released(self) -> None:
        self._assembly.close()


def _results_for_put(answer: Answer) -> dict[str, Any] | None:
    result = result_of(answer)
    return {"result": result} if result else None


def _results_for_put_session(answer: Answer) -> dict[str, Any]:
    verdict = _OUTCOME_BY_VERDICT.get(answer.verdict)
    if verdict is None:
        raise SessionExpiredError("the session cannot be used any more: it was closed")
    return {"outcome": verdict, "result": answer.result}


class ClientServer(Raft_Server):
    """Serves the RPC interface that a member offers to client programs."""

    def __init__(self, node: RaftNode) -> None:
        self._node = node

    async def put(self, *, item: Any, context: Any) -> Any:
        later = DeferredAnswer(context, Raft.PutResults.Builder, _results_for_put)
        self._node.put_nowait(later, bytes(item.key), bytes(item.value))
        return LATER

    async def items(self, *, context: Any) -> Any:
        return {"objects": [{"key": key, "value": value} for key, value in await self._node.items()]}

    async def id(self, *, context: Any) -> Any:
        return {"id": self._node.id}

    async def get(self, *, key: Any, context: Any) -> Any:
        value = await self._node.get(bytes(key))
        return {"found": value is not None, "value": value or b""}

    async def open_session(self, *, context: Any) -> Any:
        return {"session": await self._node.open_session()}

    async def put_session(
        self, *, session: int, sequence: int, acknowledged: int, item: Any, context: Any
    ) -> Any:
        later = DeferredAnswer(context, Raft.PutSessionResults.Builder, _results_for_put_session)
        self._node.put_session_nowait(
            later, session, sequence, acknowledged, bytes(item.key), bytes(item.value)
        )
        return LATER

    async def close_session(self, *, session: int, context: Any) -> None:
        await self._node.close_session(session)

    async def status(self, *, context: Any) -> Any:
        now = self._node.status()
        return {
            "status": {
                "id": now.id,
                "role": _ROLES_TO_WIRE[now.role],
                "term": now.term,
                "leader": now.leader,
                "committed": now.committed,
                "applied": now.applied,
                "last_index": now.last_index,
                "first_index": now.first_index,
                "snapshot_index": now.snapshot_index,
                "voters": list(now.voters),
                "learners": list(now.learners),
                "sessions": now.sessions,
            }
        }

    async def stopped(self, *, context: Any) -> None:
        await self._node.stopped()

    async def client(self, *, context: Any) -> Any:
        return {"client": self._node.client}

    # methods that programs may not call

    async def add(self, *, node: Any, context: Any) -> Any:
        raise _not_granted_error()

    async def remove(self, *, node: Any, context: Any) -> Any:
        raise _not_granted_error()

    async def send(self, *, msg: Any, takes_answer: bool, context: Any) -> Any:
        raise _not_granted_error()

    async def members(self, *, context: Any) -> Any:
        raise _not_granted_error()

    async def remove_id(self, *, id: int, context: Any) -> Any:
        raise _not_granted_error()

    async def transfer(self, *, to: int, context: Any) -> Any:
        raise _not_granted_error()

    async def snapshot(self, *, head: Any, context: Any) -> Any:
        raise _not_granted_error()

    async def change(self, *, id: int, node: Any, goal: Any, timeout_ms: int, context: Any) -> Any:
        raise _not_granted_error()


def _not_granted_error() -> WetwareError:
    return UnimplementedError("a client capability allows only puts, gets and status queries")


class PeerServer(ClientServer):
    """Serves the RPC interface that a member offers to its peers and to operators.

    Args:
        node: the member.
        peer: the id of the only member that holds this capability; None if the holder is trusted.
    """

    def __init__(self, node: RaftNode, peer: int | None = None) -> None:
        super().__init__(node)
        self._peer = peer

    async def _members(self) -> dict[int, Any]:
        """Return the capabilities of all members, by id.

        A peer gets only client capabilities for the other members. The full capabilities would let the peer
        impersonate this member.
        """
        members: dict[int, Any] = dict(await self._node.members())
        if self._peer is not None:
            for node_id, raft in members.items():
                if node_id == self._node.id:
                    members[node_id] = self
                elif raft is not None:
                    members[node_id] = raft.client().client
        return members

    async def add(self, *, node: Any, context: Any) -> Any:
        node_id = await query_member_id(node)
        self._node.learn(node_id, node)
        await self._node.add(node_id)
        members = await self._members()
        return {"nodes": [raft for one, raft in members.items() if one != node_id and raft is not None]}

    async def remove(self, *, node: Any, context: Any) -> Any:
        await self._node.remove(await query_member_id(node))
        return None

    async def remove_id(self, *, id: int, context: Any) -> Any:
        await self._node.remove(id)
        return None

    async def send(self, *, msg: Any, takes_answer: bool, context: Any) -> Any:
        sender = self._node.receive(msg, self._peer)
        self._node.defer_batch_response(sender if takes_answer else NO_NODE, context)
        return LATER

    async def members(self, *, context: Any) -> Any:
        members = await self._members()
        learners = self._node.member.conf_state.learners
        return {"members": list(members.values()), "ids": list(members), "learners": list(learners)}

    async def transfer(self, *, to: int, context: Any) -> Any:
        return {"leader": await self._node.transfer(to)}

    async def snapshot(self, *, head: Any, context: Any) -> Any:
        return {"sink": _SnapshotSinkServer(self._node, self._node.receive_snapshot(head, self._peer))}

    async def change(self, *, id: int, node: Any, goal: Any, timeout_ms: int, context: Any) -> Any:
        if node:
            self._node.learn(id, node)
        wanted = _GOALS_FROM_WIRE.get(goal)
        if wanted is None:
            raise LocalError("the membership change names an unknown role")
        return {"led": await self._node.change_membership_if_leader(id, wanted, timeout=timeout_ms / 1000)}
