"""The total memory of a node's processes is counted and limited."""

import asyncio
from pathlib import Path

import pytest
from node_guests import EMPTY, SLEEP_BODY, SLEEPING, TRAP, exiting, guest, saying
from waiting import until

from wetware import Limits, Node
from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited, Killed, Limit
from wetware.wasm.memory import node_memory

PAGE = 65536
MIB = 1 << 20
NODE = "node-memory"
YIELD = "sched_yield"

HOLDING = guest(SLEEP_BODY, "poll_oneoff", pages=16)
SPREAD = "(drop (memory.grow (i32.const {}))) (loop $e (br $e))"
SLEEPING_COMPONENT = b"""(component
    (core module $m (memory 16) (func (export "run") (result i32) (loop $e (br $e)) (i32.const 0)))
    (core instance $i (instantiate $m))
    (func $run (result (result)) (canon lift (core func $i "run")))
    (instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown)))"""


@pytest.fixture
async def node():
    async with Node(runners=2, max_memory=10 * MIB, cache=False) as node:
        yield node


async def refused(node, source, **options):
    with pytest.raises(LimitError) as caught:
        await node.spawn(source, **options)
    assert (caught.value.limit, caught.value.allowed) == (NODE, node.info().max_memory)
    return caught.value


async def test_spawn_beyond_the_node_memory_limit_is_refused(node):
    """The refusal leaks nothing, and a spawn succeeds again once memory is free."""
    crowd = [await node.spawn(HOLDING) for _ in range(10)]
    assert node.info().memory == node.info().max_memory == 10 * MIB
    assert node.info().processes == 10
    assert (await refused(node, HOLDING)).used == 11 * MIB
    assert len(node.ps()) == 10
    await node.spawn(EMPTY)  # uses no memory
    crowd[3].kill()
    await crowd[3].wait()
    assert node.info().memory == 9 * MIB
    await node.spawn(HOLDING)
    await refused(node, HOLDING)


async def test_children_cannot_exceed_the_node_memory_limit(node):
    """Each child is within its own limit and its parent's."""
    parent = await node.spawn(SLEEPING, limits=Limits(memory=9 * MIB))
    for _ in range(9):
        await node.spawn(HOLDING, parent=parent, limits=Limits(memory=9 * MIB))
    await refused(node, HOLDING, parent=parent, limits=Limits(memory=9 * MIB))
    parent.kill()
    await until(lambda: not node.ps())
    assert node.info().memory == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        guest(SPREAD.format(160)),
        guest("(loop $e (br $e))", before="(func $s (drop (memory.grow (i32.const 160)))) (start $s)"),
        b'(module (memory 1) (func (export "_start") %s))' % SPREAD.format(160).encode(),
        guest("(drop (memory.grow (i32.const 160)))" + SLEEP_BODY, "poll_oneoff"),
        guest("(drop (memory.grow (i32.const 160)))"),
        SLEEPING_COMPONENT.replace(b"(loop", b"(drop (memory.grow (i32.const 160))) (loop"),
        guest(
            "(loop $e (drop (memory.grow (i32.const 1))) (drop (call $sched_yield)) (br $e))", "sched_yield"
        ),
    ],
    ids=[
        "in a loop",
        "in a start function",
        "not exported",
        "then asleep",
        "at its end",
        "a component",
        "bit by bit",
    ],
)
async def test_process_growing_beyond_the_node_limit_is_ended(node, source):
    calm = await node.spawn(HOLDING)
    greedy = await node.spawn(source)
    reason = await greedy.monitor()
    assert isinstance(reason, Limit)
    assert (reason.which, reason.allowed) == (NODE, 10 * MIB)
    assert reason.used > reason.allowed
    assert (calm.reason, node.info().memory) == (None, MIB)


async def test_memory_growth_within_the_limit_is_charged_to_the_node(node):
    grown = await node.spawn(guest("(drop (memory.grow (i32.const 79)))" + SLEEP_BODY, "poll_oneoff"))
    await until(lambda: node.info().memory == 5 * MIB)
    assert grown.info().memory == 5 * MIB
    crowd = [await node.spawn(HOLDING) for _ in range(5)]
    await refused(node, HOLDING)
    grown.kill()
    await grown.wait()
    assert node.info().memory == len(crowd) * MIB


@pytest.mark.slow
async def test_all_linear_memories_of_a_process_are_charged_to_the_node(node):
    """This includes modules with several memories, and the internal memories of components."""
    two = """(module (memory (export "memory") 1) (memory $b 2) (func (export "_start")
        (drop (memory.grow $b (i32.const 4))) (loop $e (br $e))))"""
    first = await node.spawn(two.encode())
    await until(lambda: node.info().memory == first.info().memory == 7 * PAGE)
    grown = SLEEPING_COMPONENT.replace(b"(loop", b"(drop (memory.grow (i32.const 3))) (loop")
    second = await node.spawn(grown)
    await until(lambda: node.info().memory == 26 * PAGE)  # the node is charged last
    assert second.info().memory == 19 * PAGE
    first.kill()
    assert await first.monitor() == Killed()
    assert node.info().memory == 19 * PAGE


async def test_tables_are_charged_at_their_maximum_size(node):
    await node.spawn(guest(SLEEP_BODY, "poll_oneoff", before="(table 1000 20000 funcref)"))
    assert node.info().memory == PAGE + 8 * 20_000


async def test_memory_is_released_on_every_exit_and_failed_start(node, tmp_path):
    for source in (EMPTY, TRAP, exiting(3), saying("x"), HOLDING, guest(SPREAD.format(100))):
        loaded = await node.load(source)
        for _ in range(20):
            process = await node.spawn(loaded, stdout="null")
            await asyncio.sleep(0)
            process.kill()
            await process.wait()
        with pytest.raises(LocalError):
            await node.spawn(loaded, stdout=tmp_path / "absent" / "file")
    assert node.info().memory == 0


async def test_wait_reports_an_exit_caused_by_the_node_memory_limit(node):
    process = await node.spawn(guest(SPREAD.format(200)))
    assert await process.wait() == 0xCFFFFFFF
    assert process.reason.exit_status == 125


async def test_negative_limit_is_rejected_and_zero_is_allowed():
    with pytest.raises(LocalError, match="-1"):
        Node(max_memory=-1)
    async with Node(runners=1, max_memory=0) as node:
        assert await (await node.spawn(EMPTY)).monitor() == Exited(0)
        await refused(node, HOLDING)


def test_default_limit_follows_the_cgroup_limit(tmp_path, monkeypatch):
    own = tmp_path / "cgroup"
    root = tmp_path / "fs"
    deep = root / "system.slice" / "node.service"
    deep.mkdir(parents=True)
    own.write_text("0::/system.slice/node.service\n")
    containers = node_memory.memory_limits
    assert containers(root, own) == []
    (deep / "memory.max").write_text("max\n")
    assert containers(root, own) == []
    (deep.parent / "memory.max").write_text(f"{4 * MIB}\n")
    (root / "memory.max").write_text(f"{8 * MIB}\n")
    assert set(containers(root, own)) == {4 * MIB, 8 * MIB}
    own.write_text("12:cpu,memory:/docker/abc\nnonsense\n")
    old = root / "memory" / "docker" / "abc"
    old.mkdir(parents=True)
    (old / "memory.limit_in_bytes").write_text(str(2 * MIB))
    assert min(containers(root, own)) == 2 * MIB
    assert containers(Path("/nowhere"), Path("/nowhere")) == []
    monkeypatch.setattr(node_memory, "memory_limits", lambda: [4 * MIB, 8 * MIB])
    assert node_memory.default_node_memory_limit() == 3 * MIB
    monkeypatch.setattr(node_memory, "memory_limits", list)
    monkeypatch.setattr(node_memory, "_physical_memory", lambda: None)
    assert node_memory.default_node_memory_limit() == 3 << 30
