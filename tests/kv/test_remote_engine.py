"""The engine of a node without a replica."""

from types import SimpleNamespace

import pytest

from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv.core.transaction import Transaction
from wetware.kv.remote import RemoteEngine, ReplicaConnector
from wetware.schema import store_capnp
from wetware.schema.raft_capnp import Outcome


class ExpiringRaft:
    """Loses the response to the first attempt of a write, and has closed the session before the second."""

    def __init__(self):
        self.attempts = 0

    async def connect(self):
        return self

    async def open_session(self):
        return SimpleNamespace(session=1)

    async def put_session(self, **_):
        self.attempts += 1
        if self.attempts == 1:
            raise BrokenError("the connection was lost")
        return SimpleNamespace(outcome=Outcome.EXPIRED, result=b"")


async def test_write_has_an_unknown_outcome_if_its_session_ends_between_attempts():
    raft = ExpiringRaft()
    engine = RemoteEngine([ReplicaConnector(raft.connect, raft.connect)])
    with pytest.raises(OutcomeUnknownError):
        await engine.commit(Transaction(puts={"k": b"x"}))
    assert raft.attempts == 2


class OldStore:
    """A replica of 0.5.0, which can neither measure nor watch several prefixes."""

    async def connect(self):
        return self

    async def measure(self, prefix):
        raise UnimplementedError(prefix)

    async def list(self, **_):
        item = SimpleNamespace(key="work/a", value=b"123", version=1, created=1, lease=0)
        return SimpleNamespace(items=[item], more=False, revision=1)

    async def watch(self, *, prefix, since, **_):
        event = store_capnp.Event.new(key=prefix + "bca"[since], version=since + 1, put=b"")
        return SimpleNamespace(compacted=False, events=[event], revision=since + 1)


async def test_node_of_0_5_0_serves_requests_that_it_does_not_know():
    old = OldStore()
    engine = RemoteEngine([ReplicaConnector(old.connect, old.connect)])
    assert await engine.measure("work/") == (1, 9)
    assert await engine.events(("work/a", "work/z"), 0) == ([("work/a", b"", 3)], 3)
