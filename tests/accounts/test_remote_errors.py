"""A node's errors mean the same locally and remotely, and a guest cannot imitate them."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware import Limits
from wetware.capnp import CallError
from wetware.errors import LimitError, LocalError, NotRunnableError
from wetware.pool.pool import _is_refusal_by_node
from wetware.process.reasons import Limit
from wetware.schema.host_object_capnp import HostObject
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
            with pytest.raises(NotRunnableError) as invalid:
                await node.spawn(b"\0asm broken")
            assert str(invalid.value.problems[0]) == str(invalid.value)


@pytest.mark.parametrize("allowed", [None, 0, 1])
def test_exit_reason_tells_a_zero_limit_from_an_unknown_one(allowed):
    reason = Limit("output", 2, allowed)
    assert reason_of(ExitReason.new(**exit_reason_fields(reason)), "") == reason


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
                    assert not isinstance(caught.value, LocalError)
                assert (caught.value.limit, caught.value.allowed) == ("", None)
                assert not _is_refusal_by_node(caught.value)
