"""Nodes on one event loop, joined by in-memory connections, and clients that log in to them."""

from functools import partial

import waiting

from wetware import Node
from wetware.base.versions import CURRENT_VERSION
from wetware.capnp.rpc.vat import Vat
from wetware.client.remote import RemoteNode
from wetware.cluster.core.policy import AccountLimits, LoginDeniedError, Policy
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.net.dialer import UnreachableError
from wetware.cluster.net.liveness import Liveness
from wetware.host.extension import Extension
from wetware.host.peering import PeeringServer
from wetware.leashes.approvals.cluster_questions import ClusterApprovals
from wetware.schema.core_capnp import Session, Terminal, Terminal_Server
from wetware.schema.peering_capnp import Peering
from wetware.schema.process_capnp import Process_Server

WAIT_SECONDS = 60
"""Seconds after which a waiting test fails."""

SLEEP = b"""(module
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (func (export "_start")
    (i32.store (i32.const 16) (i32.const 1))
    (i64.store (i32.const 24) (i64.const 86400000000000))
    (drop (call $poll (i32.const 0) (i32.const 64) (i32.const 1) (i32.const 128)))))"""
EXIT_7 = b"""(module
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (func (export "_start") (call $exit (i32.const 7))))"""
KILLED = 0xFFFFFFFF
LOST = 0xBFFFFFFF


def key_of(name):
    """Return the deterministic key of the node or account with this name."""
    return NodeKey(name.encode().ljust(32, b"."))


class Listener(Terminal_Server):
    """Returns a session without a challenge, because the caller's identity is already known."""

    def __init__(self, member, account):
        self.member, self.account = member, account

    async def login(self, *, account, context):
        return {"session": self.member.session_for(self.account)}


class MemberQuestions(Extension):
    """Serves a member's approval requests to other nodes; the built-in extension needs a real cluster."""

    def __init__(self, member):
        self.member = member

    def peer_capability(self, method, account):
        return self.member.questions.local_source(account) if method == "questions" else None


class Member:
    """A node's cluster membership, used as the `cluster_peers` of its guests.

    Attributes:
        denied: accounts that may not log in here.
        limits: the limits of each account here.
        unreachable: nodes that cannot be dialed from here.
        questions: the approval requests here. An account sees those addressed to its peer id.
    """

    def __init__(self, cluster, node, name):
        self.cluster, self.node, self.me = cluster, node, key_of(name).peer
        self.denied = set()
        self.limits = AccountLimits()
        self.unreachable = set()
        self.liveness = Liveness(None, None, None)  # it hears of no connection, so it probes nothing
        self.questions = ClusterApprovals(Policy(), lambda: self)
        self.connections = {}  # connections dialed from here: both vats, and this end

    def session_for(self, account, _for_program=False):
        if account in self.denied:
            raise LoginDeniedError(f"the account {account} may not log in here: ask who runs this node")
        session = Session.new(exec=self.node.guests.executor_for_account(account, self.limits))
        session.local.host = "here"
        session.local.release = str(CURRENT_VERSION)
        session.local.peer = self.node.guests.remote_nodes.name
        return session

    # --- `ClusterPeers` interface ---
    def peer_ids(self):
        return [member.me for member in self.cluster.members if member is not self]

    def check_accepted(self, peer):
        """Accept every member."""

    check_version = check_accepted

    async def peering(self, peer):
        if peer in self.unreachable or peer not in self.peer_ids():
            raise UnreachableError(f"cannot reach {peer}: no address of it is known")
        if peer not in self.connections:
            other = next(member for member in self.cluster.members if member.me == peer)
            theirs = Vat(PeeringServer(other.node.guests, self.me, other.session_for))
            mine = Vat()
            connection, _ = mine.connect_memory(theirs)
            self.connections[peer] = mine, theirs, connection
        return self.connections[peer][2].bootstrap(Peering)

    def cut(self, peer):
        """Break the connection to a node that was dialed from here."""
        self.connections.pop(peer)[2].kill("the cable was cut")

    async def close(self):
        for mine, theirs, _ in self.connections.values():
            await mine.close()
            await theirs.close()


class Imposter(Process_Server):
    """Falsely claims to be a process of some node."""

    def __init__(self, node, reference, pid):
        self.said = {"node": node, "reference": reference, "pid": pid}

    async def address(self, *, context):
        return self.said

    def __getattr__(self, name):
        raise AttributeError(name)


Imposter.__abstractmethods__ = frozenset()


class Client:
    """A client of a node.

    Attributes:
        node: the node, as the client sees it.
    """

    def __init__(self, at, account):
        self.theirs = Vat(Listener(at, account))
        self.vat = Vat()
        self.connection, self.end = self.vat.connect_memory(self.theirs)

    async def login(self):
        session = (await self.connection.bootstrap(Terminal).login(account=None)).session
        self.node = RemoteNode(session)
        return self

    async def close(self):
        await self.vat.close()
        await self.theirs.close()


class Cluster:
    """Nodes and their clients, closed with the block. A single node is not part of any cluster."""

    def __init__(self, count=1):
        self.nodes = [Node(runners=1) for _ in range(count)]
        self.members = [Member(self, node, f"node {number}") for number, node in enumerate(self.nodes)]
        self.clients = []

    async def __aenter__(self):
        for member in self.members:
            await member.node.__aenter__()
            if len(self.members) > 1:
                member.node.guests.remote_nodes.join(member)
                member.node.guests.extensions.insert(0, MemberQuestions(member))
        return self

    async def client(self, at=0, name="somebody"):
        """Return a logged-in client."""
        client = await Client(self.members[at], key_of(name).peer).login()
        self.clients.append(client)
        return client

    async def __aexit__(self, *error):
        for client in self.clients:
            await client.close()
        for member in self.members:
            await member.close()
        for node in self.nodes:
            await node.__aexit__(None, None, None)


until = partial(waiting.until, collect_garbage=True)
"""A capability in a reference cycle is released only by a collection."""
