"""The response to a spawn identifies the process, and reports its exit if that has already happened."""

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.host.process_capability import ProcessFacade
from wetware.process.reasons import Killed
from wetware.spawn.options import Options


@pytest.fixture
def calls(monkeypatch):
    """The names of the calls of `info` and `reason` that a node has received."""
    names = []

    def counted(method):
        async def call(self, *, context):
            names.append(method.__name__)
            return await method(self, context=context)

        return call

    for method in (ProcessFacade.info, ProcessFacade.reason):
        monkeypatch.setattr(ProcessFacade, method.__name__, counted(method))
    return names


async def test_pid_comes_with_the_spawn_response(tmp_path, calls):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        process = await (await cluster.login("ada")).node.spawn(SLEEPER)
        info = cluster.nodes[0].find(process.pid).info()
        assert (process.cid, process.created) == (info.cid, pytest.approx(info.created, abs=0.001))
        await process.kill()
        assert (await process.monitor(), calls) == (Killed(), ["reason"])


async def test_monitoring_makes_no_rpc_call_if_the_process_exited_before_the_spawn_response(
    tmp_path, monkeypatch, calls
):
    async def end_first(process):
        process.kill()
        await process.monitor()
        return False

    monkeypatch.setattr("wetware.host.executor_capability._wait_for_quick_exit", end_first)
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        process = await (await cluster.login("ada")).node.spawn_run(SLEEPER, Options())
        assert process.reason is None
        assert (await process.monitor(), process.reason, calls) == (Killed(), Killed(), [])
