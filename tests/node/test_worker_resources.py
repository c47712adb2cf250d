"""Workers are charged for all that they use, and a shortage ends only the process that meets it."""

import os
import resource
import socket
from types import SimpleNamespace

import pytest
from isolated_node import IsolatedNode
from node_guests import SLEEPING

from wetware import Limits
from wetware.process.reasons import Exited
from wetware.wasm.isolation import messages, workers
from wetware.wasm.isolation.node_network import NodeNetwork

EMPTY = b'(module (func (export "_start")))'


@pytest.fixture
async def node():
    async with IsolatedNode(runners=1) as node:
        yield node


@pytest.mark.slow
async def test_child_that_ends_between_two_samples_counts_towards_total_cpu(node, monkeypatch):
    monkeypatch.setattr(workers, "SAMPLE_INTERVAL_SECONDS", 1000)
    parent = await node.spawn(SLEEPING, limits=Limits(total_cpu=1e-6))
    (budget,) = parent.entry.budgets
    child = await node.spawn(EMPTY, parent=parent)
    await child.monitor()
    assert budget.spent >= child.fiber.cpu_ns > 0
    assert (await parent.monitor()).which == "total-cpu"


@pytest.mark.slow
@pytest.mark.parametrize("short", ["fork server", "node"])
async def test_shortage_of_workers_ends_only_new_processes(node, short, monkeypatch):
    async def run():
        return await (await node.spawn(EMPTY)).monitor()

    def receive_without_room(*arguments, receive=socket.recv_fds):
        record, files, *rest = receive(*arguments)
        if files:
            os.close(files.pop())
        return record, files, *rest

    bystander = await node.spawn(SLEEPING)
    assert await run() == Exited(0)
    server = bystander.executor.workers._server._helper.process.pid
    usual = resource.prlimit(server, resource.RLIMIT_NOFILE)
    with monkeypatch.context() as patch:
        if short == "node":
            patch.setattr(socket, "recv_fds", receive_without_room)
        else:
            resource.prlimit(server, resource.RLIMIT_NOFILE, (3, usual[1]))
        reasons = [await run() for _ in range(workers.SPARE_WORKERS + 1)]
    assert "no worker could be started" in str(reasons[-1])
    resource.prlimit(server, resource.RLIMIT_NOFILE, usual)
    assert await run() == Exited(0)
    assert bystander.reason is None


def test_worker_closes_a_connection_that_arrives_after_its_guest_gave_up():
    relayed = []
    network = NodeNetwork(SimpleNamespace(send_in_full=lambda *_: None), relayed.append, relayed.append)
    network.connect("a.test", 80).close()
    own, theirs = socket.socketpair()
    with own:
        network.on_response(messages.CONNECT_RESPONSE, messages.U32.pack(1), [theirs.detach()])
        assert relayed == []
        assert own.recv(1, socket.MSG_DONTWAIT) == b""
