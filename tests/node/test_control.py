"""Killing and pausing processes in every state, several nodes at once, and closing nodes."""

import asyncio
import gc
import logging

import pytest
from node_guests import (
    CAP,
    EMPTY,
    FLOODING,
    KILLED,
    READING,
    SLEEPING,
    SPIN,
    SPIN_AT_START,
    YIELDING,
    Watcher,
    exiting,
    responsive,
    saying,
    settled,
)
from pausing import check_pause_and_resume
from waiting import until

from wetware import Node
from wetware.errors import BrokenError, ClosedError, LocalError
from wetware.node import Limits
from wetware.process.reasons import Exited, Killed

# --- kill ---


async def test_leaving_the_context_manager_kills_the_process(node):
    async with await node.spawn(SPIN) as process:
        assert process.info().reason is None
    assert process.reason == Killed()
    async with await node.spawn(exiting(3)) as process:
        assert await process.wait() == 3
    assert process.reason == Exited(3)


async def test_cancelled_wait_does_not_end_the_process(node):
    """This holds for the only waiter, and for one of several."""
    process = await node.spawn(SLEEPING)
    for wait in (process.wait, process.monitor):
        waiting = [asyncio.ensure_future(wait()) for _ in range(2)]
        await asyncio.sleep(0)
        for task in waiting:
            task.cancel()
        await asyncio.wait(waiting)
        assert process.info().state != "ending"
    process.kill()
    assert await process.wait() == KILLED


STATES = {
    "spinning": (SPIN, {}, "running"),
    "spinning in its start function": (SPIN_AT_START, {}, "running"),
    "yielding": (YIELDING, {}, None),
    "sleeping": (SLEEPING, {}, "waiting"),
    "reading": (READING, {"stdin": "pipe"}, "waiting"),
    "writing": (FLOODING, {"stdout": "null"}, None),
    "capturing": (FLOODING, {"stdout": "capture"}, None),
}


@pytest.mark.guarantee("termination")
@pytest.mark.parametrize("state", STATES)
async def test_kill_works_in_every_state(node, state):
    program, options, shown = STATES[state]
    process = await node.spawn(program, **options)
    watcher = Watcher(process)
    if shown:
        await settled(process, shown)
    else:
        await responsive()
    process.kill()
    process.kill()
    assert process.info().state in ("ending", "exited")
    assert await process.wait() == KILLED
    assert await process.monitor() == Killed()
    assert node.ps() == []
    assert process.info().state == "exited"
    process.kill()
    await watcher.task
    assert watcher.told == [Killed()]


@pytest.mark.slow
@pytest.mark.parametrize("state", STATES)
async def test_kill_works_immediately_after_spawn(node, state):
    program, options, _ = STATES[state]
    program = await node.load(program)
    for _ in range(20):
        process = await node.spawn(program, **options)
        process.kill()
        assert await process.wait() == KILLED
    assert node.ps() == []


@pytest.mark.guarantee("termination")
@pytest.mark.parametrize("state", STATES)
async def test_kill_works_while_paused(node, state):
    program, options, shown = STATES[state]
    process = await node.spawn(program, **options)
    if shown:
        await settled(process, shown)
    process.pause()
    assert process.info().state == "paused"
    await responsive()
    process.kill()
    assert await process.wait() == KILLED


async def test_kill_racing_with_exit_reports_one_reason(node):
    program = await node.load(exiting(3))
    for _ in range(100):
        process = await node.spawn(program)
        watcher = Watcher(process)
        await asyncio.sleep(0)
        process.kill()
        reason = await process.monitor()
        assert reason in (Exited(3), Killed())
        await watcher.task
        assert watcher.told == [reason]


async def test_no_output_is_written_after_exit_is_reported(node):
    program = await node.load(FLOODING)
    for _ in range(20):
        process = await node.spawn(program, stdout="capture")
        await until(process.stdout.read_nowait)
        process.kill()
        await process.wait()
        process.stdout.read_nowait()
        written = process.info().output
        await responsive()
        assert process.stdout.read_nowait() == b""
        assert process.info().output == written


async def test_stdin_write_after_exit_raises(node):
    process = await node.spawn(READING, stdin="pipe")
    await settled(process, "waiting")
    process.kill()
    await process.wait()
    with pytest.raises(BrokenError):
        await process.stdin.write(b"too late")


async def test_repeated_kill_is_idempotent(node):
    process = await node.spawn(SPIN)
    for _ in range(1000):
        process.kill()
    assert await process.wait() == KILLED


async def test_many_spinning_processes_can_be_killed_at_once(node):
    program = await node.load(SPIN)
    crowd = [await node.spawn(program) for _ in range(50)]
    for process in crowd:
        process.kill()
    assert [await process.wait() for process in crowd] == [KILLED] * 50


# --- pause ---


async def test_busy_loop_can_be_paused_and_resumed(node):
    process = await node.spawn(SPIN)
    await settled(process, "running")
    await check_pause_and_resume(process)
    process.kill()
    await process.wait()


async def test_pause_and_resume_are_idempotent(node):
    process = await node.spawn(SLEEPING)
    process.resume()
    for _ in range(3):
        process.pause()
        process.pause(force=True)
    assert process.info().state == "paused"
    process.resume()
    assert process.info().state != "paused"
    process.kill()
    await process.wait()


async def test_input_arriving_during_a_pause_is_kept(node):
    process = await node.spawn(b"".join([READING]), stdin="pipe", limits=Limits(deadline=CAP))
    await settled(process, "waiting")
    process.pause()
    await process.stdin.write(b"x" * 1000)
    process.stdin.write_eof()
    await responsive(100)
    assert process.info().state == "paused"
    process.resume()
    assert await process.wait() == 0


@pytest.mark.search
async def test_no_output_is_lost_if_a_process_is_paused_right_after_it_is_spawned(node):
    """The pause may or may not take effect before the first instruction."""
    program = await node.load(saying("said\n"))
    for _ in range(50):
        process = await node.spawn(program, stdout="capture")
        process.pause()
        await responsive()
        process.resume()
        assert await process.wait() == 0
        assert process.stdout.read_nowait() == b"said\n"


async def test_rapid_pause_and_resume_leaves_the_process_controllable(node):
    process = await node.spawn(SPIN)
    for _ in range(2000):
        process.pause()
        process.resume()
    await settled(process, "running", "runnable")
    process.pause()
    await until(lambda: process.fiber.state == "parked")
    process.kill()
    assert await process.wait() == KILLED


async def test_paused_processes_do_not_occupy_runner_threads(node):
    crowd = [await node.spawn(SPIN) for _ in range(10)]
    for process in crowd:
        process.pause()
    assert await (await node.spawn(EMPTY)).wait() == 0
    for process in crowd:
        process.kill()
        await process.wait()


async def test_pausing_an_ended_process_has_no_effect(node):
    process = await node.spawn(EMPTY)
    await process.wait()
    process.pause(force=True)
    process.resume()
    assert process.info().state == "exited"


# --- several nodes ---


async def test_process_of_another_embedded_node_is_rejected_as_a_parent_or_link_target(node):
    async with Node(runners=1) as other:
        here, there = await node.spawn(SLEEPING), await other.spawn(SLEEPING)
        for refused in (here.link, here.unlink):
            with pytest.raises(LocalError, match=r"another node"):
                refused(there)
        for options in ({"parent": there}, {"link": there}):
            with pytest.raises(LocalError, match=r"another node"):
                await node.spawn(SLEEPING, **options)
        there.kill()
        assert await there.wait() == KILLED
        assert here.reason is None
        here.kill()
        await here.wait()


async def test_several_nodes_close_independently():
    async with asyncio.timeout(CAP):
        nodes = [Node(runners=1) for _ in range(4)]
        for node in nodes:
            await node.__aenter__()
        crowd = [await node.spawn(SPIN) for node in nodes for _ in range(3)]
        for node in nodes[::-2] + nodes[::2]:
            await node.__aexit__(None, None, None)
        assert {process.reason.kind for process in crowd} == {"shutdown"}


async def test_node_runs_in_another_thread(node):
    def other():
        async def main():
            async with Node(runners=1) as there:
                spinning = await there.spawn(SPIN)
                codes = [await (await there.spawn(exiting(4))).wait() for _ in range(20)]
                spinning.kill()
                return codes, await spinning.wait()

        return asyncio.run(main())

    spinning = await node.spawn(SPIN)
    assert await asyncio.to_thread(other) == ([4] * 20, KILLED)
    spinning.kill()
    await spinning.wait()


# --- closing a node ---


@pytest.mark.slow
async def test_close_ends_all_running_processes():
    node = Node(runners=2)
    async with asyncio.timeout(CAP), node:
        crowd = [
            await node.spawn(program, **options) for program, options, _ in STATES.values() for _ in range(3)
        ]
        crowd[0].pause()
        crowd[3].link(crowd[6])
        watchers = [Watcher(process) for process in crowd]
        waits = [asyncio.create_task(process.wait()) for process in crowd]
        await asyncio.sleep(0)
    assert await asyncio.gather(*waits) == [KILLED] * len(crowd)
    for watcher in watchers:
        await watcher.task
        assert [reason.kind for reason in watcher.told] in (["shutdown"], ["linked"])
    for process in crowd:
        process.kill()
        assert process.info().state == "exited"
    with pytest.raises(ClosedError):
        await node.spawn(EMPTY)
    with pytest.raises(ClosedError):
        node.ps()


async def test_process_spawned_while_the_node_closes_is_refused_or_shut_down():
    node = Node(runners=2)
    outcomes = []

    async def spawner(program):
        while True:
            try:
                process = await node.spawn(program)
            except ClosedError:
                outcomes.append("refused")
                return
            outcomes.append((await process.monitor()).kind)

    async with asyncio.timeout(CAP):
        async with node:
            program = await node.load(SLEEPING)
            tasks = [asyncio.create_task(spawner(program)) for _ in range(20)]
            await responsive()
        await asyncio.gather(*tasks)
    assert set(outcomes) == {"refused", "shutdown"}


async def test_node_can_be_restarted():
    node = Node(runners=1)
    for _ in range(3):
        async with node:
            assert await (await node.spawn(exiting(6))).wait() == 6
    async with node:
        with pytest.raises(LocalError, match=r"already running"):
            await node.__aenter__()


async def test_exception_in_the_block_closes_the_node():
    processes = []

    async def main():
        async with Node(runners=1) as node:
            processes.append(await node.spawn(SPIN))
            raise KeyError

    with pytest.raises(KeyError):
        await main()
    assert processes[0].reason.kind == "shutdown"


async def test_cancelling_the_task_that_opened_a_node_closes_the_node():
    processes = []

    async def main():
        async with Node(runners=1) as node:
            processes.append(await node.spawn(SPIN))
            await asyncio.Event().wait()

    task = asyncio.create_task(main())
    await until(lambda: processes)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert processes[0].reason.kind == "shutdown"


async def test_process_handle_stays_usable_after_its_node_has_closed():
    async with asyncio.timeout(CAP), Node(runners=1) as node:
        process = await node.spawn(saying("kept"), stdout="capture")
        await process.wait()
    assert await process.stdout.read() == b"kept"
    assert await process.wait() == 0
    process.kill()
    del process, node
    gc.collect()


async def test_closing_node_logs_recent_events_at_debug_level(caplog):
    for level, told in ((logging.INFO, False), (logging.DEBUG, True)):
        caplog.clear()
        with caplog.at_level(level, logger="wetware.services"):
            async with Node(runners=1) as node:
                await (await node.spawn(exiting(3))).wait()
        assert ("stopped 2 exited 3" in caplog.text) is told
