"""The engine of a node without a replica."""

from types import SimpleNamespace

import pytest

from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv.core.transaction import Transaction
from wetware.kv.remote import RemoteEngine, ReplicaConnector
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
