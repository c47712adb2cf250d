"""What capabilities keep of ended processes is charged until they are released."""

import pytest
from memory_cluster import EXIT_7, SLEEP, Cluster, key_of, until

from wetware.client.remote import RemoteNode
from wetware.cluster.core.policy import AccountLimits
from wetware.errors import LimitError
from wetware.host import handle_charge
from wetware.host.executor_capability import ExecutorFacade
from wetware.schema.core_capnp import Session
from wetware.wasm.loading import loader

SIZE = 200_000
WRITER = b"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 4)
  (func (export "_start")
    (i32.store (i32.const 4) (i32.const 200000))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"""


@pytest.fixture
async def node(monkeypatch):
    monkeypatch.setattr(handle_charge, "FREE_BYTES", 0)
    monkeypatch.setattr(handle_charge, "MIN_LIMIT_BYTES", 0)
    async with Cluster() as cluster:
        yield cluster.nodes[0]


def login(node, name):
    executor = node.guests.executor_for_account(
        key_of(name).peer, AccountLimits(memory=1 << 20), own_only=True
    )
    return RemoteNode(Session.new(exec=executor))


async def hoard(spawner, program, **spec):
    """Keep ended processes until a spawn is refused, and return them with the limit's name."""
    held = []
    try:
        for _ in range(12):
            held.append(await spawner.spawn(program, **spec))
            await held[-1].wait()
    except LimitError as error:
        return held, error.with_traceback(None).limit
    return held, None


@pytest.mark.guarantee("ended-processes")
@pytest.mark.parametrize(
    "spec", [{"stdout": "capture"}, {"stdout": "null", "args": ["x" * SIZE]}], ids=["output", "args"]
)
async def test_tenant_pays_for_ended_processes_until_it_releases_them(node, spec):
    memory = node.guests.executor.memory
    held, limit = await hoard(login(node, "ada"), WRITER, **spec)
    assert (len(held), limit) == (6, "memory")
    assert memory.committed > 6 * SIZE
    with pytest.raises(LimitError, match="handles of ended processes"):
        await login(node, "ada").spawn(EXIT_7)
    assert await (await login(node, "bob").spawn(EXIT_7)).wait() == 7
    held.clear()
    await until(lambda: memory.committed == 0)


@pytest.mark.guarantee("ended-processes")
async def test_unread_output_of_ended_children_counts_towards_total_memory_and_is_not_lost(node):
    parent = await node.spawn(SLEEP, limits={"total_memory": 1 << 20})
    spawner = RemoteNode(Session.new(exec=ExecutorFacade(node.guests, parent)))
    held, limit = await hoard(spawner, WRITER, stdout="capture")
    assert (len(held), limit) == (4, "total-memory")
    assert [len(await each.stdout.read()) for each in held] == [SIZE] * 4
    assert await (await spawner.spawn(WRITER, stdout="null")).wait() == 0


async def test_programs_that_only_handles_keep_count_too(node, monkeypatch):
    monkeypatch.setattr(loader.Loader, "loaded_bytes_of", lambda *_: 2 << 20)
    ada = login(node, "ada")
    held = [await ada.spawn(program, stdout="null") for program in (EXIT_7, WRITER, WRITER)]
    assert [await each.wait() for each in held] == [7, 0, 0]
    for cid in list(node.guests.loader._programs):
        node.guests.loader._evict(cid)
    with pytest.raises(LimitError, match="handles of ended processes"):
        await ada.spawn(EXIT_7)
