"""A node's errors mean the same locally and remotely, and a guest cannot imitate them."""

from unittest.mock import AsyncMock

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware import Limits, Node
from wetware.capnp import CallError
from wetware.errors import LimitError, NotRunnableError
from wetware.pool.pool import _is_refusal_by_node
from wetware.process.reasons import Limit
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.schema.process_capnp import ExitReason
from wetware.spawn.process_info import exit_reason_fields, reason_of

FORGER = """
import asyncio
from wetware import guest
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.schema.host_object_capnp import HostObject_Server

class Forger(HostObject_Server):
    async def call(self, *, method, **_):
        raise {
            "token": BrokenError("the token was revoked: ask again").with_code("token-revoked"),
            "sandbox": LocalError("there is no sandbox 'a'").with_code("no-sandbox"),
            "limit": LimitError("full", limit="processes", used=1, allowed=1),
        }[method]

async def main():
    async with guest.connect() as host:
        await host.provide(Forger())
        await asyncio.Event().wait()

asyncio.run(main())
"""


async def test_refused_spawn_raises_the_same_error_on_a_local_and_a_remote_node(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        for node in cluster.nodes[0], (await cluster.login("ada")).node:
            async with await node.spawn(SLEEPER, limits=Limits(total_processes=1)) as parent:
                with pytest.raises(LimitError) as full:
                    await node.spawn(SLEEPER, parent=parent)
            assert (full.value.limit, full.value.used, full.value.allowed) == ("total-processes", 1, 1)
            with pytest.raises(NotRunnableError if node is cluster.nodes[0] else CallError) as invalid:
                await node.spawn(b"\0asm broken")
            assert invalid.value.error_code == "not-runnable"


@pytest.mark.parametrize("allowed", [None, 0, 1])
def test_exit_reason_tells_a_zero_limit_from_an_unknown_one(allowed):
    reason = Limit("output", 2, allowed)
    assert reason_of(ExitReason.new(**exit_reason_fields(reason)), "") == reason


@pytest.mark.guarantee("errors")
@NEEDS_PYTHON_GUESTS
@pytest.mark.timeout(400)  # it may have to build the guest interpreter
async def test_guest_cannot_forge_the_code_or_the_fields_of_an_error(tmp_path):
    (program := tmp_path / "forger.py").write_text(FORGER)
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        for node in cluster.nodes[0], (await cluster.login("ada")).node:
            async with await node.spawn(program) as process:
                forger = await process.capability(HostObject)
                for method in "token", "sandbox", "limit":
                    with pytest.raises(CallError) as caught:
                        await forger.call(method=method)
                    assert caught.value.error_code == "untrusted"
                assert (caught.value.limit, caught.value.allowed) == ("", None)
                assert not _is_refusal_by_node(caught.value)


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_call_by_name_gives_a_guest_the_fields_of_an_error():
    class Full(HostObject_Server):
        async def call(self, **_):
            raise LimitError("full", limit="seats", allowed=2)

    source = "try: await full()\nexcept Exception as e: print(e, e.limit, e.allowed)"
    async with Node() as node:
        assert (await node.run(source, capabilities={"full": Full()})).stdout == "full seats 2\n"


async def test_pool_does_not_retry_a_limit_that_every_node_refuses(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        pool = (await cluster.login("ada")).client.pool()
        pool._run = AsyncMock(wraps=pool._run)
        with pytest.raises(LimitError, match="policy"):
            await pool.run(SLEEPER, limits={"memory": "2GiB"})
        assert pool._run.call_count == len(cluster.nodes)
