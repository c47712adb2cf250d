"""Processes on another node: operations on them, and their lifetime when no client holds them."""

import asyncio
import gc
from dataclasses import replace
from pathlib import Path

import pytest
from memory_cluster import EXIT_7, KILLED, LOST, SLEEP, WAIT_SECONDS, Cluster, key_of, until
from virtual_time import skip_ahead

from wetware import Limits
from wetware.capnp.rpc.exceptions import CallError
from wetware.cluster.core.policy import AccountLimits
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.host import executor_capability
from wetware.host.executor_capability import ExecutorFacade
from wetware.process.reasons import Exited, Killed, Limit, NodeLost
from wetware.schema.core_capnp import Session
from wetware.spawn.options import Options
from wetware.wasm.binary.cid import Cid
from wetware.wasm.loading.loader import NotRunnableError
from wetware.wasm.runtime.engine import wat_to_wasm


@pytest.fixture
async def cluster():
    async with asyncio.timeout(WAIT_SECONDS), Cluster() as made:
        yield made


@pytest.fixture
async def here(cluster):
    """Return the local node."""
    return cluster.nodes[0]


@pytest.fixture
async def there(cluster):
    """Return the node as a client sees it."""
    return (await cluster.client()).node


# --- operations ---
async def test_remote_process_reports_exit_code_and_info(there):
    process = await there.spawn(EXIT_7, args=["a", "b"], name="seven")
    assert await process.wait() == 7
    assert await process.monitor() == Exited(7)
    info = await process.info()
    assert (info.state, info.name, info.args, info.cid) == ("exited", "seven", ("a", "b"), process.cid)
    assert info.reason == Exited(7)
    assert await there.ps() == []


async def test_remote_process_can_be_paused_resumed_and_killed(there):
    process = await there.spawn(SLEEP)
    await process.pause(force=True)
    assert (await process.info()).state == "paused"
    await process.resume()
    assert [row.pid for row in await there.ps()] == [process.pid]
    await process.kill()
    await process.kill()
    assert await process.wait() == KILLED
    assert await process.monitor() == Killed()


async def test_leaving_the_context_manager_kills_the_process(there, here):
    async with await there.spawn(SLEEP) as process:
        assert here.find(process.pid)
    assert process.reason == Killed()
    assert here.ps() == []


async def test_spawn_under_an_ended_parent_fails(there, here):
    parent = await there.spawn(EXIT_7)
    await parent.wait()
    with pytest.raises((RemoteError, BrokenError), match=f"process {parent.pid} has ended"):
        await there.spawn(SLEEP, parent=parent)
    assert here.ps() == []


async def test_spawn_can_prepend_the_pid_ppid_and_cid_to_the_program_arguments(there, c_program):
    """The name is only for display, and is not passed as an argument."""
    program = c_program("env_args").read_bytes()
    process = await there.spawn(program, name="crawler", args=["a"], numbered=True, stdout="pipe")
    written = b""
    while piece := await process.stdout.read(1000):
        written += piece
    arguments = [line.partition(": ")[2] for line in written.decode().splitlines()]
    assert arguments == [str(process.pid), "1", str(process.cid), "a"]
    assert (await process.info()).name == "crawler"


async def test_client_without_the_cluster_view_cannot_grant_it_to_a_program(there, here):
    with pytest.raises(LocalError, match="cannot grant the cluster view"):
        await there.spawn(SLEEP, view=True)
    assert here.ps() == []


async def test_remote_process_can_be_isolated(there, here):
    process = await there.spawn(SLEEP, isolation="process")
    assert here.find(process.pid).isolated
    assert not here.find((await there.spawn(SLEEP)).pid).isolated
    with pytest.raises(LocalError, match="invalid isolation"):
        await there.spawn(SLEEP, isolation="yes")


async def test_total_limits_apply_to_a_subtree(there):
    process = await there.spawn(SLEEP, limits=Limits(total_processes=2, total_memory=1 << 20, total_cpu=9))
    child = await there.spawn(SLEEP, parent=process)
    with pytest.raises(LimitError, match="2 of 2"):
        await there.spawn(SLEEP, parent=child)


async def test_remote_stdin_and_stdout_stream_data(there, c_program):
    process = await there.spawn(c_program("cat"), stdin="pipe", stdout="capture")
    await process.stdin.write(b"one\ntwo")
    await process.stdin.write_eof()
    assert [line async for line in process.stdout] == [b"one\n", b"two"]
    assert await process.wait() == 0

    process = await there.spawn(c_program("cat"), stdin=b"x" * 300_000, stdout="capture")
    assert await process.stdout.read() == b"x" * 300_000
    with pytest.raises(RemoteError, match="not spawned with the output mode 'capture'"):
        await process.stderr.read(1)


async def test_piped_output_is_delivered_completely(there, c_program):
    total = 5_000_000
    process = await there.spawn(c_program("flood"), args=[str(total)], stdout="pipe")
    assert len(await process.stdout.read()) == total
    assert await process.wait() == 0
    process = await there.spawn(c_program("flood"), args=[str(total)], stdout="pipe")
    await process.stdout.read(1)
    await process.kill()  # while it waits for the reader
    assert await process.wait() == KILLED
    with pytest.raises(RemoteError, match="cannot pipe its output"):
        await there.spawn(c_program("flood"), args=["1"], stdout="pipe", detached=True)


async def test_live_process_is_found_by_pid(there):
    process = await there.spawn(SLEEP)
    found = await there.find(process.pid)
    assert (found.pid, found.cid) == (process.pid, process.cid)
    await found.kill()
    assert await process.wait() == KILLED
    for nobody in (process.pid, 1, 0, 99999):
        with pytest.raises(RemoteError, match="not found"):
            await there.find(nobody)


async def test_link_and_unlink_work_within_one_node(there):
    one, two = await there.spawn(SLEEP), await there.spawn(SLEEP)
    three = await there.spawn(SLEEP, link=two)
    await one.link(two)
    await one.unlink(two)
    await one.kill()
    await two.kill()
    assert (await three.monitor()).kind == "linked"
    assert await two.monitor() == Killed()


async def test_killing_a_parent_kills_its_child(there):
    parent = await there.spawn(SLEEP)
    child = await there.spawn(SLEEP, parent=parent)
    assert (await child.info()).ppid == parent.pid
    await parent.kill()
    assert await child.monitor() == Killed(by=parent.pid)


async def test_parent_pid_supplied_by_a_remote_caller_is_ignored(there, here):
    """A remote caller's ppid may refer to a process on its own node."""
    stranger = await here.spawn(SLEEP)
    bytecode = wat_to_wasm(SLEEP)
    for ppid in (0, 1, stranger.pid, 99999):
        process = (
            await there.executor.exec(session=Session.new(), bytecode=bytecode, ppid=ppid, args=[])
        ).process
        assert (await process.info()).info.ppid == 1


async def test_invalid_spawn_arguments_leave_no_process(there):
    with pytest.raises(LocalError, match="stdin"):
        await there.spawn(SLEEP, stdin="inherit")
    with pytest.raises(LocalError, match="output"):
        await there.spawn(SLEEP, stdout=Path("output.txt"))
    with pytest.raises(LocalError, match="output"):
        await there.spawn(SLEEP, stdout="inherit", detached=True)
    for spec, story in (
        ({"args": "abc"}, "use a list of strings"),
        ({"env": ["A=1"]}, "mapping of names to strings"),
        ({"dirs": "data"}, r"dirs=\[Dir\('data'"),
        ({"dirs": ["data"]}, r"dirs=\[Dir\('data'"),
        ({"executor": "al"}, "use True, 'cluster' or 'all'"),
        ({"limits": {"ram": 1}}, "no limit 'ram'"),
    ):
        with pytest.raises(LocalError, match=story):
            await there.spawn(SLEEP, **spec)
    with pytest.raises(LocalError, match="no file"):
        await there.spawn("/nowhere/at/all.wasm")
    with pytest.raises(RemoteError, match="not found"):
        await there.spawn(Cid.of(b"nobody has this"))
    with pytest.raises(RemoteError, match="memory"):
        await there.spawn(
            b'(module (memory (export "memory") 100) (func (export "_start")))', limits=Limits(memory=1)
        )
    assert await there.ps() == []


async def test_limits_above_the_node_maximum_are_refused(there):
    """The node must not silently lower the requested limits."""
    with pytest.raises(LimitError, match=r"can be at most .*, not 1 GiB"):
        await there.spawn(EXIT_7, limits=Limits(memory=1 << 30))
    process = await there.spawn(SLEEP, limits={"memory": "1MiB", "deadline": "10ms"})
    assert await process.monitor() == Limit("deadline", 0.01, 0.01)


# --- the program ---
async def test_uploaded_program_can_be_spawned_by_cid(there, here):
    cid = (await there.spawn(EXIT_7)).cid
    assert cid == Cid.of(wat_to_wasm(EXIT_7))
    assert here.bytecode.has(cid)
    assert await (await there.spawn(cid)).wait() == 7  # by CID only


async def test_large_program_is_uploaded_in_chunks(there, here):
    big = wat_to_wasm(EXIT_7) + b"\0\xff\xff\xff\x01\x01x" + bytes((1 << 22) - 1 - 2)
    assert await (await there.spawn(big)).wait() == 7
    assert here.bytecode.has(Cid.of(big))


async def test_preparing_a_program_uploads_and_compiles_it_without_spawning_it(there, here):
    await there.prepare(EXIT_7)
    cid = Cid.of(wat_to_wasm(EXIT_7))
    assert here.bytecode.has(cid)
    assert here.guests.loader.get_if_loaded(cid) is not None
    await there.prepare(cid)
    assert await (await there.spawn(cid)).wait() == 7
    wrong = b'(module (memory (export "memory") 1) (func (export "_start") drop))'
    with pytest.raises(NotRunnableError, match="expected a type but nothing on stack"):
        await there.prepare(wrong)
    with pytest.raises(RemoteError):
        await there.spawn(wrong)
    with pytest.raises(RemoteError, match="no other node to ask"):
        await there.prepare(Cid.of(b"what nobody has"))


# --- exits ---
@pytest.mark.slow
@pytest.mark.parametrize("detached", [False, True])
async def test_cancelled_spawn_leaves_no_process(there, here, detached):
    """The spawn is cancelled at every point, while the session stays open."""
    running = await there.spawn(SLEEP)
    started = 0
    for turns in range(40):
        spawn = asyncio.ensure_future(there.spawn(SLEEP, detached=detached))
        for _ in range(turns):
            await asyncio.sleep(0)
        started += len(here.ps()) > 1
        if spawn.cancel():
            with pytest.raises(asyncio.CancelledError):
                await spawn
            await until(lambda: len(here.ps()) == 1)
        else:
            await (await spawn).kill()
    assert started, "some were cancelled after the process had begun"
    # The last process may start and end after its cancellation has returned.
    await until(lambda: [row.pid for row in here.ps()] == [running.pid])


@pytest.mark.slow
async def test_concurrent_waits_for_one_remote_process_use_a_single_monitor_on_the_node(cluster, there, here):
    process = await there.spawn(SLEEP)
    waits = [asyncio.ensure_future(process.wait()) for _ in range(50)]
    monitors = [asyncio.ensure_future(process.monitor()) for _ in range(50)]
    entry = here.find(process.pid).entry
    await until(lambda: entry.monitors)
    await process.info()
    assert len(entry.monitors) == 1
    for one in waits[:25]:
        one.cancel()
    await process.kill()
    assert await asyncio.gather(*waits[25:]) == [KILLED] * 25
    assert await asyncio.gather(*monitors) == [Killed()] * 50


async def test_cancelled_monitor_is_removed_from_the_node(there, here):
    process = await there.spawn(SLEEP)
    wait = asyncio.ensure_future(process.monitor())
    entry = here.find(process.pid).entry
    await until(lambda: entry.monitors)
    wait.cancel()
    await until(lambda: not entry.monitors)


async def test_waiting_for_a_process_reports_a_lost_node_when_the_connection_is_cut(cluster):
    client = await cluster.client()
    process = await client.node.spawn(SLEEP, stdout="capture")
    monitor, wait = asyncio.ensure_future(process.monitor()), asyncio.ensure_future(process.wait())
    reading = asyncio.ensure_future(process.stdout.read())
    await process.info()
    client.end.kill("the cable was cut")
    assert (await monitor, await wait) == (NodeLost(client.node.name), LOST)
    assert await process.wait() == LOST
    with pytest.raises(BrokenError):
        await reading
    with pytest.raises(BrokenError):
        await process.kill()


@pytest.mark.parametrize("first", ["prepare", "spawn"])
async def test_spawn_waits_for_a_slow_compilation(there, here, monkeypatch, first):
    """The client waits as long as the node answers other calls within `timeout` seconds."""
    loader, asked, find = here.guests.loader, asyncio.Event(), ExecutorFacade.find
    compile_core = loader._load_core_module

    async def compile_slowly(cid, source):
        skip_ahead(monkeypatch, there.timeout)
        await asked.wait()
        return await compile_core(cid, source)

    async def find_then_compile(self, **arguments):
        asked.set()
        return await find(self, **arguments)

    monkeypatch.setattr(loader, "_load_core_module", compile_slowly)
    monkeypatch.setattr(ExecutorFacade, "find", find_then_compile)
    if first == "prepare":
        await there.prepare(EXIT_7)
    assert await (await there.spawn(EXIT_7)).wait() == 7
    assert asked.is_set()


async def test_result_of_a_short_program_is_returned_in_the_response_to_spawn(there, here, monkeypatch):
    monkeypatch.setattr(executor_capability, "SHORT_RUN_SECONDS", WAIT_SECONDS)
    ended = await there.spawn_run(EXIT_7, Options(stdout="pipe"))
    assert (ended.info.reason, ended.output, ended.errors) == (Exited(7), b"", b"")
    monkeypatch.setattr(executor_capability, "SHORT_RUN_SECONDS", 0.0)
    process = await there.spawn_run(SLEEP, Options())
    await process.kill()
    assert await process.monitor() == Killed()


async def test_run_cancelled_during_startup_leaves_no_process(there, here, monkeypatch):
    answered = asyncio.Event()

    async def not_soon(_process):
        await answered.wait()
        return False

    monkeypatch.setattr(executor_capability, "_wait_for_quick_exit", not_soon)
    starting = asyncio.ensure_future(there.spawn_run(SLEEP, Options()))
    await until(here.ps)
    starting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await starting
    answered.set()
    await until(lambda: not here.ps())


async def test_unresponsive_node_times_out(there):
    there.timeout = 0.01

    async def never():
        await asyncio.Event().wait()

    with pytest.raises(BrokenError, match="did not answer within"):
        await there.ask(never())


# --- no orphaned processes ---
async def test_processes_of_a_disconnected_client_are_killed_unless_they_are_detached(cluster, here):
    client = await cluster.client()
    kept = [await client.node.spawn(SLEEP) for _ in range(3)]
    forgotten = (await client.node.spawn(SLEEP)).pid
    detached = await client.node.spawn(SLEEP, detached=True)
    watched = [here.find(pid) for pid in (*[process.pid for process in kept], forgotten)]
    client.end.kill("the cable was cut")
    for process in watched:
        assert await process.monitor() == Killed()
    assert [row.pid for row in here.ps()] == [detached.pid]


async def test_process_is_killed_when_its_client_disconnects_even_if_it_holds_the_executor_that_spawned_it(
    cluster, here
):
    """The process received the executor that spawned it, and an executor keeps its processes alive."""
    accepts = b"""(import "wasi_snapshot_preview1" "sock_accept" (func (param i32 i32 i32) (result i32)))"""
    talks = SLEEP.replace(b"(memory", accepts + b"(memory", 1)  # so it keeps its session
    client = await cluster.client()
    process = here.find((await client.node.spawn(talks, executor="all")).pid)
    client.end.kill("the cable was cut")
    async with asyncio.timeout(WAIT_SECONDS):
        assert await process.monitor() == Killed()


async def test_process_keeps_running_while_the_client_holds_its_session_or_its_process_capability(
    cluster, here
):
    client = await cluster.client()
    held = await client.node.spawn(SLEEP)
    forgotten = here.find((await client.node.spawn(SLEEP)).pid)
    gc.collect()
    await held.info()
    assert len(here.ps()) == 2  # the session holds both
    capability = held.capability
    client.node = None
    held.node.session = None
    del held
    gc.collect()
    assert await forgotten.monitor() == Killed()
    [left] = here.ps()
    assert (await capability.info()).info.pid == left.pid
    del capability
    await until(lambda: not here.ps())


async def test_process_keeps_running_when_a_session_that_only_looked_it_up_ends(cluster, here):
    """Looking up a process does not take ownership of it."""
    stranger = await here.spawn(SLEEP)
    client = await cluster.client()
    assert (await client.node.find(stranger.pid)).pid == stranger.pid
    await client.close()
    assert stranger.reason is None
    assert [row.pid for row in here.ps()] == [stranger.pid]


async def test_narrowed_executor_sees_only_the_processes_that_were_spawned_through_it(cluster, here, there):
    stranger = await there.spawn(SLEEP)
    narrowed = (await there.executor.narrowed()).executor
    session = Session.new(exec=narrowed)
    lesser = type(there)(session)
    assert await lesser.ps() == []
    mine = await lesser.spawn(SLEEP)
    assert [row.pid for row in await lesser.ps()] == [mine.pid]
    assert (await lesser.find(mine.pid)).pid == mine.pid
    with pytest.raises(RemoteError, match="not found"):
        await lesser.find(stranger.pid)
    with pytest.raises(RemoteError, match="not found"):
        await mine.capability.link_local(other=stranger.pid)


async def test_limits_of_a_process_cannot_exceed_those_of_its_account(cluster, here):
    cluster.members[0].limits = AccountLimits(memory=1 << 20, children=3, deadline=600, cpu=60.5, output=5000)
    client = (await cluster.client()).node
    most = Limits(memory=1 << 20, children=3, deadline=600, cpu=60.5, output=5000)
    unsaid = await client.spawn(SLEEP)
    assert here.find(unsaid.pid).fiber.limits == most
    less = await client.spawn(SLEEP, limits=Limits(memory=1 << 18, children=3, cpu=1, descriptors=8))
    assert here.find(less.pid).fiber.limits == replace(most, memory=1 << 18, cpu=1, descriptors=8)
    for more in ({"memory": 1 << 21}, {"children": 4}, {"deadline": 601}, {"cpu": 61}, {"output": 5001}):
        with pytest.raises(LimitError, match=f"the {next(iter(more))} limit .* at most.*policy"):
            await client.spawn(SLEEP, limits=replace(most, **more))
    # Neither the Go implementation's `exec` nor a narrowed executor bypasses the limits.
    await client.prepare(SLEEP)
    cid = unsaid.cid.binary
    for executor in (client.executor, client.executor.narrowed().executor):
        process = (await executor.exec_cached(session={}, cid=cid, ppid=1, args=[])).process
        pid = (await process.info()).info.pid
        assert here.find(pid).fiber.limits == most
    cluster.members[0].limits = AccountLimits(memory=1 << 30, descriptors=100)  # above the default, too
    client = (await cluster.client(name="other")).node
    most = Limits(memory=1 << 30, descriptors=100)
    assert here.find((await client.spawn(SLEEP, limits=most)).pid).fiber.limits == most
    assert here.find((await client.spawn(SLEEP)).pid).fiber.limits == replace(Limits(), descriptors=64)


async def test_account_process_limit_counts_all_sessions_and_descendants(cluster, here):
    """Detached processes count, too."""
    cluster.members[0].limits = AccountLimits(processes=2)
    one, two = [(await cluster.client()).node for _ in range(2)]
    first = await one.spawn(SLEEP)
    detached = await two.spawn(SLEEP, detached=True)
    for refused in (one, two):
        with pytest.raises(LimitError, match="2 of 2 for the account"):
            await refused.spawn(SLEEP)
    as_guest = ExecutorFacade(here.guests, here.find(first.pid))
    with pytest.raises(LimitError):
        await as_guest.exec_cached(session=Session.new(), cid=first.cid.binary, ppid=0, args=[], context=None)
    other = (await cluster.client(name="other")).node
    await other.spawn(SLEEP)
    await here.spawn(SLEEP)
    for client in cluster.clients[:2]:
        await client.close()
    await until(lambda: here.find(first.pid) is None)
    again = (await cluster.client()).node
    await again.spawn(SLEEP)
    with pytest.raises(LimitError):  # detached processes still count
        await again.spawn(SLEEP)
    here.find(detached.pid).kill()
    await until(lambda: here.find(detached.pid) is None)
    await again.spawn(SLEEP)


async def test_revoking_an_account_kills_its_detached_processes(cluster, here):
    """This holds even if the sessions that spawned them are gone."""
    client = await cluster.client()
    process = await client.node.spawn(SLEEP, detached=True)
    other = (await cluster.client(name="other")).node
    theirs = await other.spawn(SLEEP, detached=True)
    below = await other.spawn(SLEEP, detached=True, parent=await other.find(process.pid))
    await client.close()
    del client
    gc.collect()
    reason = asyncio.ensure_future(here.find(process.pid).monitor())
    here.guests.revoke(key_of("nobody").peer, "of one that has nothing here")
    here.guests.revoke(key_of("somebody").peer, "the account is denied from now on")
    assert await reason == Killed()
    await until(lambda: [row.pid for row in here.ps()] == [theirs.pid])  # including its descendants
    assert await below.monitor() == Killed(process.pid)


async def test_revoking_an_account_kills_only_the_processes_of_that_account(cluster, here):
    client = await cluster.client()
    process = await client.node.spawn(SLEEP)
    inner = type(client.node)(Session.new(exec=(await client.node.executor.narrowed()).executor))
    below = await inner.spawn(SLEEP)
    other = (await cluster.client(name="other")).node
    theirs = await other.spawn(SLEEP)
    here.guests.revoke(key_of("somebody").peer, "the account is denied from now on")
    assert await process.wait() == KILLED
    assert await below.wait() == KILLED
    assert [row.pid for row in await other.ps()] == [theirs.pid]
    for refused in (
        client.node.spawn(SLEEP),
        client.node.ps(),
        inner.ps(),
        process.kill(),
        client.node.find(2),
    ):
        with pytest.raises(CallError, match="denied from now on"):
            await refused


@pytest.mark.slow
@pytest.mark.parametrize(("policy", "asked"), [(0, None), (None, 0)])
async def test_policy_or_client_turns_subprocesses_off(cluster, policy, asked):
    cluster.members[0].limits = AccountLimits(subprocesses=policy)
    there = (await cluster.client()).node
    result = await there.run("import subprocess; subprocess.run('python')", limits=Limits(subprocesses=asked))
    assert "subprocesses are turned off" in result.stderr
