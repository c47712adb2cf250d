"""`RaftNode`, a running Raft member that calls its peers over Cap'n Proto, and related types.

    async def find(member):                       # user-supplied lookup: id -> capability
        return (await vat.connect_unix(f"/run/raft/{member}.sock")).bootstrap(Raft)

    log = DurableLog.open("/var/lib/raft")
    async with RaftNode(1, find, store=log, founders=(1,)) as node, Vat(node.capability) as vat:
        await vat.listen_unix("/run/raft/1.sock")
        await node.put(b"key", b"value")

A second member starts with an empty log and without founders, and is added with `await node.add(2)`, or
through any member's capability: `await member.add(node=second.capability)`.
"""

from wetware.raft.node.capability import RaftNode
from wetware.raft.node.client import RaftClient
from wetware.raft.node.core.status import MemberStatus
from wetware.raft.node.errors import (
    CannotApplyError,
    MembershipTimeoutError,
    NodeFailedError,
    OutcomeUnknownError,
    ReadTimeoutError,
    RefusedByMachineError,
    RemovedError,
    SessionExpiredError,
    StoppedError,
)
from wetware.raft.node.machine import Item, ItemMap, StateMachine
from wetware.raft.node.options import Options
from wetware.raft.node.store import MemoryLog

__all__ = [
    "CannotApplyError",
    "Item",
    "ItemMap",
    "MemberStatus",
    "MembershipTimeoutError",
    "MemoryLog",
    "NodeFailedError",
    "Options",
    "OutcomeUnknownError",
    "RaftClient",
    "RaftNode",
    "ReadTimeoutError",
    "RefusedByMachineError",
    "RemovedError",
    "SessionExpiredError",
    "StateMachine",
    "StoppedError",
]
