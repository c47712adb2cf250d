"""Supervisors of real processes, on the local node and on nodes that fail."""

import asyncio

import pytest
from memory_cluster import EXIT_7, SLEEP, WAIT_SECONDS, Cluster, until

from wetware import Node
from wetware.errors import BrokenError, LocalError
from wetware.pool.supervisor import Backoff, Child, GaveUpError, Supervisor
from wetware.process.reasons import Killed

OFTEN = {"intensity": 1000, "backoff": Backoff(0, 0)}


@pytest.fixture
async def node():
    async with asyncio.timeout(WAIT_SECONDS), Node(runners=1) as made:
        yield made


def sleeper(node, name, **options):
    return Child(name, lambda: node.spawn(SLEEP), **options)


async def running(supervisor, name, but=None):
    """Wait until the named child is running as a process other than `but`, and return it."""
    await until(lambda: supervisor.running.get(name) not in (None, but))
    return supervisor.running[name]


async def test_killed_child_is_restarted_without_restarting_its_sibling(node):
    async with Supervisor([sleeper(node, "a"), sleeper(node, "b")]) as supervisor:
        await supervisor.ready()
        a, b = supervisor.running["a"], supervisor.running["b"]
        a.kill()
        again = await running(supervisor, "a", but=a)
        assert again.pid != a.pid
        assert supervisor.running["b"] is b
    assert node.ps() == []


@pytest.mark.parametrize("is_nested", [False, True])
async def test_ready_awaits_the_replacement_of_a_child_that_has_just_been_killed(node, is_nested):
    inner = Supervisor([sleeper(node, "a")])

    async def start_inner():
        return inner

    async with Supervisor([Child("inner", start_inner)]) if is_nested else inner as supervisor:
        await supervisor.ready()
        dead = inner.running["a"]
        dead.kill()
        await supervisor.ready()
        assert inner.running["a"] is not dead
        assert inner.running["a"].entry.live


async def test_ready_awaits_the_replacement_of_a_supervisor_that_gives_up(node):
    async def start_inner():
        return Supervisor([sleeper(node, "a")], intensity=0)

    async with Supervisor([Child("inner", start_inner)]) as supervisor:
        await supervisor.ready()
        supervisor.running["inner"].running["a"].kill()
        await supervisor.ready()
        assert supervisor.restarts == {"inner": 1}
        assert supervisor.running["inner"].running["a"].entry.live


async def test_ready_returns_if_the_dead_child_is_not_restarted(node):
    async with Supervisor([sleeper(node, "a", restart="temporary"), sleeper(node, "b")]) as supervisor:
        await supervisor.ready()
        supervisor.running["a"].kill()
        await supervisor.ready()
        assert list(supervisor.running) == ["b"]


async def test_rest_for_one_strategy_restarts_the_failed_child_and_all_later_children(node):
    children = [sleeper(node, name) for name in "abc"]
    async with Supervisor(children, strategy="rest-for-one") as supervisor:
        await supervisor.ready()
        a, b, c = (supervisor.running[name] for name in "abc")
        b.kill()
        await running(supervisor, "b", but=b)
        await running(supervisor, "c", but=c)
        assert supervisor.running["a"] is a
        assert len(node.ps()) == 3
        assert await c.monitor() == Killed()


async def test_leaving_the_supervisor_block_stops_the_children_in_reverse_order(node):
    stopped = []
    children = [sleeper(node, name) for name in "abc"]

    async def fail():
        async with Supervisor(children, on_event=stopped.append) as supervisor:
            await supervisor.ready()
            raise ValueError("mine")

    with pytest.raises(ValueError, match="mine"):
        await fail()
    assert [text for text in stopped if text.endswith("is stopped")] == [
        "c is stopped",
        "b is stopped",
        "a is stopped",
    ]
    assert node.ps() == []


async def test_leaving_the_supervisor_block_before_the_children_start_leaves_no_process(node):
    async with Supervisor([sleeper(node, "a")]):
        pass
    assert node.ps() == []


async def test_cancellation_stops_all_children(node):
    async def supervise():
        async with Supervisor([sleeper(node, name) for name in "abc"]) as supervisor:
            await supervisor.wait()

    task = asyncio.ensure_future(supervise())
    await until(lambda: len(node.ps()) == 3)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert node.ps() == []


async def test_supervisor_gives_up_when_the_restart_limit_is_exceeded(node):
    children = [sleeper(node, "steady"), Child("a", lambda: node.spawn(EXIT_7))]
    async with Supervisor(children, intensity=5, period=WAIT_SECONDS, backoff=Backoff(0, 0)) as supervisor:
        with pytest.raises(
            GaveUpError,
            match=f"a exited with code 7; restart limit exceeded: 6 exits within {WAIT_SECONDS} s",
        ):
            await supervisor.wait()
        assert node.ps() == []


async def test_waiting_for_the_supervisor_ends_when_no_child_needs_a_restart(node):
    once = [Child("done", lambda: node.spawn(b'(module (func (export "_start")))'), restart="transient")]
    once.append(Child("failed", lambda: node.spawn(EXIT_7), restart="temporary"))
    async with Supervisor(once) as supervisor:
        await supervisor.wait()
        await supervisor.wait()
    assert supervisor.running == {}


async def test_failed_starts_are_reported_and_retried(node):
    tries = []

    async def broken():
        tries.append(1)
        if len(tries) < 4:
            raise BrokenError("nobody is there") if len(tries) % 2 else TypeError("a mistake")
        return await node.spawn(SLEEP)

    said = []
    async with Supervisor([Child("a", broken)], on_event=said.append, **OFTEN) as supervisor:
        await running(supervisor, "a")
    assert said[:2] == ["a could not be started (nobody is there)", "a could not be started (a mistake)"]
    assert len(tries) == 4


async def test_child_that_is_still_starting_at_shutdown_is_stopped_as_soon_as_it_runs(node):
    gate = asyncio.Event()

    async def slow():
        await gate.wait()
        return await node.spawn(SLEEP)

    async with Supervisor([Child("a", slow)]):
        asyncio.get_running_loop().call_soon(gate.set)
    assert node.ps() == []


async def test_supervisor_raises_local_error_for_duplicate_child_names_or_incorrect_use(node):
    with pytest.raises(LocalError, match="same name"):
        Supervisor([sleeper(node, "a"), sleeper(node, "a")])
    supervisor = Supervisor([])
    with pytest.raises(LocalError, match="async with"):
        await supervisor.wait()
    async with supervisor:
        await supervisor.wait()
    with pytest.raises(LocalError, match="already been used"):
        async with supervisor:
            pass


# --- on other nodes ---
async def test_one_for_all_strategy_restarts_remote_children():
    async with asyncio.timeout(WAIT_SECONDS), Cluster(2) as cluster:
        there = [(await cluster.client(number)).node for number in range(2)]
        children = [
            Child(f"c{number}", lambda node=node: node.spawn(SLEEP)) for number, node in enumerate(there)
        ]
        async with Supervisor(children, strategy="one-for-all") as supervisor:
            await supervisor.ready()
            first, second = supervisor.running["c0"], supervisor.running["c1"]
            await first.kill()
            await running(supervisor, "c0", but=first)
            await running(supervisor, "c1", but=second)
        await until(lambda: not any(node.ps() for node in cluster.nodes))


async def test_child_on_a_lost_node_restarts_elsewhere():
    async with asyncio.timeout(WAIT_SECONDS), Cluster(2) as cluster:
        clients = [await cluster.client(number) for number in range(2)]
        places = iter(clients)
        said = []
        child = Child("roamer", lambda: next(places).node.spawn(SLEEP))
        async with Supervisor([child], on_event=said.append) as supervisor:
            await supervisor.ready()
            first = supervisor.running["roamer"]
            clients[0].end.kill("the cable was cut")
            second = await running(supervisor, "roamer", but=first)
            assert second.node is clients[1].node
            assert any(text.startswith("roamer lost with node") for text in said)
            # Processes on the lost node end, because no client holds them.
            await until(lambda: not cluster.nodes[0].ps())
        await until(lambda: not cluster.nodes[1].ps())


# --- ready ---
async def test_supervisor_is_ready_only_when_all_children_have_started(node):
    gate, tries = asyncio.Event(), []

    async def late():
        tries.append(1)
        if len(tries) < 3:
            raise BrokenError("not yet")
        await gate.wait()
        return await node.spawn(SLEEP)

    done = Child("done", lambda: node.spawn(b'(module (func (export "_start")))'), restart="transient")
    async with Supervisor([Child("late", late), done, sleeper(node, "last")], **OFTEN) as supervisor:
        ready = asyncio.ensure_future(supervisor.ready())
        await until(lambda: len(tries) == 3)
        assert not ready.done()
        gate.set()
        await ready
        assert {"late", "last"} <= set(supervisor.running)
        last = supervisor.running["last"]
        last.kill()
        await until(lambda: supervisor.running.get("last") is not last)
        await supervisor.ready()
        assert {"late", "last"} <= set(supervisor.running)


async def test_programming_error_in_a_start_function_is_raised(node):
    async def wrong():
        return node.unheard_of

    async def nothing():
        await node.spawn(SLEEP)

    for start, told in ((wrong, AttributeError), (nothing, TypeError)):
        async with Supervisor([Child("a", start)], **OFTEN) as supervisor:
            with pytest.raises(told):
                await supervisor.ready()


async def test_waiting_for_readiness_raises_an_error_when_the_supervisor_gives_up(node):
    async def broken():
        raise BrokenError("nobody is there")

    async with Supervisor([Child("a", broken)], period=WAIT_SECONDS) as supervisor:
        with pytest.raises(GaveUpError, match="nobody is there"):
            await supervisor.ready()


# --- nested supervisors ---
async def test_supervisors_can_be_nested(node):
    teams = []

    async def team():
        teams.append(Supervisor([sleeper(node, "a"), sleeper(node, "b")], intensity=0))
        return teams[-1]

    async with Supervisor([Child("team", team), sleeper(node, "alone")]) as supervisor:
        await supervisor.ready()
        assert len(node.ps()) == 3
        teams[0].running["a"].kill()  # it allows no restarts, so it gives up and is restarted
        await until(lambda: len(teams) == 2)
        await supervisor.ready()
        assert len(node.ps()) == 3
        with pytest.raises(GaveUpError):
            await teams[0].wait()
    assert node.ps() == []
    await teams[1].wait()


async def test_empty_nested_supervisor_exits_normally(node):
    async def team():
        return Supervisor([])

    said = []
    async with Supervisor([Child("team", team, restart="transient")], on_event=said.append) as supervisor:
        await supervisor.wait()
    assert said[-1] == "team exited with code 0"


async def test_failing_event_listener_does_not_stop_the_supervisor(node):
    def listen(_text):
        raise ValueError("mine")

    async with Supervisor([sleeper(node, "a")], on_event=listen) as supervisor:
        await supervisor.ready()
    assert node.ps() == []
