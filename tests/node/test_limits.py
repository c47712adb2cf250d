"""Each limit applies at its exact value, appears in the exit reason, and leaves the node unaffected."""

import asyncio
from pathlib import Path

import pytest
from isolated_node import IN_THE_NODE
from node_guests import (
    CAP,
    EMPTY,
    FLOODING,
    SLEEP_BODY,
    SLEEPING,
    SPIN,
    YIELDING,
    exiting,
    guest,
    responsive,
    saying,
    settled,
)
from waiting import until

from wetware import Dir, Node
from wetware.errors import LimitError, LocalError
from wetware.node import Limits
from wetware.process.reasons import Exited, Killed, Limit, Trapped
from wetware.wasm.memory.memory_maps import MEMORY_MAP_BUDGET
from wetware.wasm.runtime.program import Program

PAGE = 65536
MIB = 1 << 20
READING_THEN_SPINNING = guest(
    """(i32.store (i32.const 0) (i32.const 64)) (i32.store (i32.const 4) (i32.const 1))
    (drop (call $fd_read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8))) (loop $e (br $e))""",
    "fd_read",
)


async def end_of(node, program, limits, **options):
    process = await node.spawn(program, limits=limits, **{"stdout": "null", **options})
    return await process.monitor()


# --- memory ---


@pytest.mark.parametrize("name", ["alloc", "alloc_many_memories", "alloc_table"])
async def test_trap_after_a_failed_grow_is_reported_as_the_memory_limit(node, wat_program, name):
    reason = await end_of(node, wat_program(name), Limits(memory=4 * MIB))
    assert isinstance(reason, Limit)
    assert (reason.which, reason.allowed) == ("memory", 4 * MIB)
    assert "unreachable" in reason.then
    assert reason.wait_code == 0xCFFFFFFF


async def test_guest_that_handles_a_failed_memory_grow_exits_normally(node, wat_program):
    assert await end_of(node, wat_program("alloc_survives"), Limits(memory=4 * MIB)) == Exited(0)


async def test_growing_past_the_declared_maximum_is_not_reported_as_the_memory_limit(node, wat_program):
    assert isinstance(await end_of(node, wat_program("alloc_own_maximum"), Limits(memory=4 * MIB)), Trapped)


@pytest.mark.parametrize(("mode", "kind"), [("abort", Limit), ("exit", Limit), ("survive", Exited)])
async def test_c_program_ends_at_the_memory_limit_unless_it_handles_the_failed_allocation(
    node, c_program, mode, kind
):
    reason = await end_of(node, c_program("alloc"), Limits(memory=32 * MIB), args=["64", mode])
    assert isinstance(reason, kind), reason
    if kind is Limit:
        assert reason.which == "memory"


@pytest.mark.guarantee("resources")
@pytest.mark.parametrize("pages", [1, 2, 7, 16, 64])
async def test_memory_limit_is_enforced_at_page_granularity(node, pages):
    program = guest(
        f"""(if (i32.eq (memory.grow (i32.const {pages - 1})) (i32.const -1))
          (then (call $proc_exit (i32.const 1))))
        (if (i32.ne (memory.grow (i32.const 1)) (i32.const -1)) (then (call $proc_exit (i32.const 2))))
        (call $proc_exit (i32.const 0))""",
        "proc_exit",
    )
    assert await end_of(node, program, Limits(memory=pages * PAGE)) == Exited(0)


async def test_declared_minimum_memory_is_checked_at_spawn(node):
    program = guest("", pages=10)
    assert await end_of(node, program, Limits(memory=10 * PAGE)) == Exited(0)
    with pytest.raises(LimitError) as caught:
        await node.spawn(program, limits=Limits(memory=10 * PAGE - 1))
    assert (caught.value.limit, caught.value.used, caught.value.allowed) == (
        "memory",
        10 * PAGE,
        10 * PAGE - 1,
    )


@pytest.mark.parametrize("memory", [0, 1, PAGE - 1])
async def test_only_programs_without_linear_memory_can_run_under_a_memory_limit_below_one_page(node, memory):
    assert await end_of(node, EMPTY, Limits(memory=memory)) == Exited(0)
    with pytest.raises(LimitError):
        await node.spawn(guest(""), limits=Limits(memory=memory))


@pytest.mark.parametrize("memory", [2**40, 2**62, 2**63, 2**64, 2**80])
async def test_huge_memory_limit_is_accepted(node, memory):
    assert await end_of(node, guest(""), Limits(memory=memory)) == Exited(0)


async def test_multiple_memories_share_one_limit(node):
    """A hundred memories share the limit, whichever of them grows."""
    memories = "".join(f"(memory $m{i} 0)" for i in range(99))
    grow = "".join(
        f"(if (i32.ne (memory.grow $m{i} (i32.const 1)) (i32.const -1))"
        "(then (global.set $n (i32.add (global.get $n) (i32.const 1)))))"
        for i in range(99)
    )
    program = guest(
        f"""(local $before i32) (loop $again (local.set $before (global.get $n)) {grow}
          (br_if $again (i32.ne (local.get $before) (global.get $n))))
        (call $proc_exit (global.get $n))""",
        "proc_exit",
        before=f"(global $n (mut i32) (i32.const 0)) {memories}",
    )
    process = await node.spawn(program, limits=Limits(memory=250 * PAGE))
    reason = await process.monitor()
    grown = reason.code if isinstance(reason, Exited) else int(reason.then.split()[-1])
    assert 99 <= grown < 250


async def test_huge_table_hits_the_memory_limit(node):
    bomb = "(drop (table.grow $t (ref.null func) (i32.const 0x7fffffff))) unreachable"
    reason = await end_of(node, guest(bomb, before="(table $t 1 funcref)"), Limits(memory=MIB))
    assert isinstance(reason, Limit)
    assert reason.which == "memory"
    with pytest.raises(LimitError):
        await node.spawn(guest("", before="(table 10000000 funcref)"), limits=Limits(memory=MIB))


# --- output ---


@pytest.mark.guarantee("resources")
@pytest.mark.parametrize("output", [0, 1, 4095, 4096, 4097, 10_000, 300_000])
async def test_output_limit_is_exact_to_the_byte(node, output):
    process = await node.spawn(FLOODING, stdout="capture", limits=Limits(output=output))
    assert await process.monitor() == Limit("output", output, output)
    assert len(await process.stdout.read()) == output
    assert process.info().output == output


async def test_output_at_the_limit_is_allowed(node):
    for output in (5, 6):
        assert await end_of(node, saying("12345"), Limits(output=output)) == Exited(0)
    assert await end_of(node, saying("12345"), Limits(output=4)) == Limit("output", 4, 4)


async def test_stdout_and_stderr_share_the_output_limit(node, c_program):
    process = await node.spawn(
        c_program("stderr"), stdout="capture", stderr="capture", limits=Limits(output=15)
    )
    assert (await process.monitor()).which == "output"
    assert len(await process.stdout.read() + await process.stderr.read()) == 15


async def test_discarded_output_counts_toward_the_limit(node):
    assert await end_of(node, FLOODING, Limits(output=MIB)) == Limit("output", MIB, MIB)


# --- cpu ---


@pytest.mark.guarantee("resources")
@pytest.mark.parametrize("program", [SPIN, YIELDING, FLOODING])
async def test_cpu_limit_terminates_the_process(node, program):
    reason = await end_of(node, program, Limits(cpu=0.02))
    assert isinstance(reason, Limit)
    assert (reason.which, reason.allowed) == ("cpu", 0.02)
    assert reason.used > 0.02
    assert reason.wait_code == 0xCFFFFFFF


async def test_sleeping_and_pausing_use_no_cpu(node):
    sleeper = await node.spawn(SLEEPING, limits=Limits(cpu=0.05))
    # It spins only after its input has ended, or it could use up its CPU time before it is paused.
    spinning = await node.spawn(READING_THEN_SPINNING, stdin="pipe", limits=Limits(cpu=0.05))
    spinning.pause()
    spinning.stdin.write_eof()
    await until(lambda: spinning.fiber.state == "parked")
    assert (await (await node.spawn(SPIN, limits=Limits(cpu=0.1))).monitor()).which == "cpu"
    assert sleeper.reason is None
    assert spinning.reason is None
    spinning.resume()
    assert (await spinning.monitor()).which == "cpu"
    sleeper.kill()
    assert await sleeper.monitor() == Killed()


async def test_process_within_its_limits_exits_normally(node):
    assert await end_of(node, exiting(3), Limits(cpu=10, deadline=3600, output=0)) == Exited(3)


# --- children, processes ---


@pytest.mark.guarantee("resources")
async def test_children_limit_is_enforced(node):
    parent = await node.spawn(SLEEPING, limits=Limits(children=3))
    children = [await node.spawn(SLEEPING, parent=parent) for _ in range(3)]
    with pytest.raises(LimitError) as caught:
        await node.spawn(SLEEPING, parent=parent)
    assert (caught.value.limit, caught.value.used, caught.value.allowed) == ("children", 3, 3)
    children[1].kill()
    await children[1].wait()
    children[1] = await node.spawn(SLEEPING, parent=parent)
    parent.kill()
    for child in children:
        assert (await child.monitor()) == Killed(by=parent.pid)


async def test_process_whose_children_limit_is_zero_cannot_spawn_a_child(node):
    parent = await node.spawn(SLEEPING, limits=Limits(children=0))
    with pytest.raises(LimitError):
        await node.spawn(SLEEPING, parent=parent)
    parent.kill()
    await parent.wait()


@pytest.mark.slow
async def test_ended_processes_do_not_count_toward_the_process_limit(monkeypatch):
    monkeypatch.setattr("wetware.host.executor.CAPACITY_WAIT_SECONDS", CAP)
    async with Node(runners=1, max_processes=8) as node:
        program = await node.load(saying("x", "(drop (call $sched_yield))", "sched_yield"))
        processes = [await node.spawn(program, stdout="null") for _ in range(300)]
        assert {await process.wait() for process in processes} == {0}


@pytest.mark.slow
async def test_spawn_at_the_process_limit_waits_for_a_process_that_is_about_to_end(monkeypatch):
    """The process may be queued, running, or between slices."""
    monkeypatch.setattr("wetware.host.executor.CAPACITY_WAIT_SECONDS", CAP)
    monkeypatch.setattr(Program, "observe_first_slice", lambda *_, **__: None)  # all start on a runner thread
    yielding = saying("x", "(drop (call $sched_yield))" * 50, "sched_yield")
    async with Node(runners=2, max_processes=2) as node:
        program = await node.load(yielding)
        processes = [await node.spawn(program, stdout="null") for _ in range(300)]
        assert {await process.wait() for process in processes} == {0}


async def test_node_process_limit_is_enforced():
    async with Node(runners=1, max_processes=5) as node:
        crowd = [await node.spawn(SLEEPING) for _ in range(5)]
        for _ in range(3):
            with pytest.raises(LimitError) as caught:
                await node.spawn(SLEEPING)
            assert (caught.value.limit, caught.value.allowed) == ("processes", 5)
        crowd[0].kill()
        await crowd[0].wait()
        again = await node.spawn(SLEEPING)
        assert again.pid == 7
        assert len(node.ps()) == 5


@IN_THE_NODE
async def test_process_needs_no_further_memory_maps_for_its_directories(node, tmp_path):
    before, counted = MEMORY_MAP_BUDGET.used, []
    for function, dirs in (("fd_readdir", []), ("fd_read", [Dir(tmp_path)]), ("fd_readdir", [Dir(tmp_path)])):
        process = await node.spawn(guest(SLEEP_BODY, "poll_oneoff", function), dirs=dirs)
        counted.append(MEMORY_MAP_BUDGET.used - before)
        process.kill()
        await process.wait()
        assert MEMORY_MAP_BUDGET.used == before
    assert counted == [5, 5, 5]


@IN_THE_NODE
async def test_processes_with_many_linear_memories_reach_the_limit_on_memory_maps(node, monkeypatch):
    """A process is charged for its maps, so a few with a hundred memories cannot crowd out the rest."""
    many = await node.load(guest(SLEEP_BODY, "poll_oneoff", before="(memory 1)" * 99))
    before = MEMORY_MAP_BUDGET.used
    monkeypatch.setattr(MEMORY_MAP_BUDGET, "allowed", before + 1000)
    crowd = [await node.spawn(many) for _ in range(3)]
    with pytest.raises(LimitError) as caught:
        await node.spawn(many)
    assert caught.value.limit == "maps"
    small = await node.spawn(SLEEPING)
    for process in [*crowd, small]:
        process.kill()
        await process.wait()
    assert MEMORY_MAP_BUDGET.used == before


def maps_now():
    return len(Path("/proc/self/maps").read_text().splitlines())


@pytest.mark.slow
async def test_process_uses_no_more_memory_maps_than_it_is_charged_for(node):
    memories = "".join(f"(memory $m{i} 1)" for i in range(99))
    grow = "".join(f"(drop (memory.grow $m{i} (i32.const 1)))" for i in range(99))
    for source in (
        SLEEPING,
        guest(SLEEP_BODY, "poll_oneoff", before=f"{memories} (func $i {grow}) (start $i)"),
    ):
        program = await node.load(source)
        crowd = [await node.spawn(program)]
        await settled(crowd[0], "waiting")
        maps = maps_now()
        for _ in range(10):
            crowd.append(await node.spawn(program))
            await settled(crowd[-1], "waiting")
        assert maps_now() - maps <= 10 * program.maps
        for process in crowd:
            process.kill()
            await process.wait()


async def test_refused_spawn_leaves_no_tasks_behind_for_its_standard_streams(node):
    parent = await node.spawn(SLEEPING, limits=Limits(children=0))
    before = len(asyncio.all_tasks())
    for _ in range(50):
        with pytest.raises(LimitError):
            await node.spawn(SLEEPING, parent=parent, stdin="pipe", stdout="capture")
    assert len(asyncio.all_tasks()) == before
    parent.kill()
    await parent.wait()


# --- the limits themselves ---


@pytest.mark.parametrize("name", ["memory", "children", "descriptors", "deadline", "cpu", "output"])
@pytest.mark.parametrize("value", [-1, -0.5, float("nan"), "many"])
def test_invalid_limit_value_is_rejected(name, value):
    with pytest.raises(LocalError, match=name):
        Limits(**{name: value})


async def test_exit_reason_is_the_first_limit_reached(node):
    reasons = set()
    for _ in range(10):
        reason = await end_of(node, FLOODING, Limits(cpu=0.01, deadline=0.01, output=10**12))
        assert isinstance(reason, Limit)
        reasons.add(reason.which)
    assert reasons <= {"cpu", "deadline"}


async def test_node_stays_responsive_and_has_no_leftover_processes_after_many_processes_hit_limits(
    node, wat_program
):
    programs = [await node.load(program) for program in (SPIN, FLOODING, YIELDING)]
    programs.append(await node.load(wat_program("alloc")))
    limits = Limits(cpu=0.005, memory=MIB)
    crowd = [
        await node.spawn(program, stdout="null", limits=limits) for program in programs for _ in range(10)
    ]
    assert {(await process.monitor()).kind for process in crowd} == {"limit"}
    await responsive()
    assert node.ps() == []
    process = await node.spawn(SLEEPING)
    await settled(process, "waiting")
    process.kill()
    await process.wait()
