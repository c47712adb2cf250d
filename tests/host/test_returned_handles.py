"""A handle that an actor on another node passes back equals the original, in a client and in an actor."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import tenant_cluster

from wetware import Proxy


class Worker:
    def __init__(self):
        self.count = 0

    def work(self):
        self.count += 1
        return self.count


class Lender:
    def __init__(self):
        self.loans = {}

    def add(self, worker):
        self.loans[worker] = 0

    async def lend(self):
        worker = next(iter(self.loans))
        await worker.work()
        self.loans[worker] += 1
        return worker

    async def lend_to(self, borrower):
        return await borrower(await self.lend())

    def loans_of(self, worker):
        return self.loans[worker]


class Borrower:
    async def borrow(self, lender, worker):
        def is_worker(lent: Proxy):
            return lent == worker

        await lender.add(worker)
        found = [await lender.lend() == worker, await lender.lend_to(is_worker)]
        return [*found, await lender.loans_of(await lender.lend()), await (await lender.lend()).work()]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_handle_that_is_passed_back_equals_the_original(tmp_path, monkeypatch):
    for module in "handoff", "flow_control":
        monkeypatch.setattr(f"wetware.capnp.rpc.core.{module}.MAX_HANDOFF_WAIT_SECONDS", 600)
    async with tenant_cluster(tmp_path, 3, ada='grant = "all"') as cluster:
        client = (await cluster.login("ada")).client
        first, second, third = (str(key.peer) for key in cluster.node_keys)
        for borrower in Borrower(), await client.actor(Borrower, node=third):
            worker, lender = await client.actor(Worker, node=first), await client.actor(Lender, node=second)
            assert await borrower.borrow(lender, worker) == [True, True, 3, 5]
