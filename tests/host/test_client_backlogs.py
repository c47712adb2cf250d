"""The replies that clients leave unread count towards the node's memory."""

import pytest
from waiting import until

from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.host import client_backlogs
from wetware.host.client_backlogs import ClientBacklogs
from wetware.wasm.memory.node_memory import FREE_SHARED_BYTES, NodeMemory

MIB = 1 << 20


@pytest.mark.guarantee("waiting-calls")
async def test_unread_replies_of_all_clients_share_the_free_memory(monkeypatch):
    monkeypatch.setattr(client_backlogs, "MEASURE_INTERVAL_SECONDS", 0)
    memory = NodeMemory(40 * MIB)
    backlogs = ClientBacklogs(memory)
    vat = Vat(options=Options(limits=Limits(send_bytes=MIB)))
    pipes = [vat.pipe(lambda _: False, lambda: None)[1] for _ in range(4)]
    for pipe, account in zip(pipes, ["ada", "ada", "bob", "eve"], strict=True):
        backlogs.include(pipe.peer.connection, account)
        pipe.send([b"fills the transport"])
        while pipe.peer.connection.can_buffer(MIB):
            pipe.send([bytes(MIB)])
    assert [pipe.waiting // MIB for pipe in pipes] == [13, 2, 12, 2]
    assert memory.committed == 24 * MIB - FREE_SHARED_BYTES
    for pipe in pipes:
        pipe.kill("the client has gone")
    await until(lambda: not memory.committed)
