"""The executor and its processes as capabilities, and what each holder can access."""

import asyncio
import gc
import itertools
import math
import weakref
from dataclasses import replace

import pytest
from compile_bombs import loops_over_many_variables
from memory_cluster import EXIT_7, SLEEP, WAIT_SECONDS
from waiting import until

from wetware import Limits, Node
from wetware.capnp.rpc.exceptions import CallError, UnimplementedError
from wetware.capnp.rpc.memory import MemoryLink
from wetware.capnp.rpc.vat import Vat
from wetware.errors import LocalError
from wetware.host import executor_capability
from wetware.host.executor_capability import ExecutorFacade
from wetware.host.spawn_plan import SpawnPlan
from wetware.process.reasons import Exited, Killed, Limit, Linked, NodeLost, Shutdown, Trapped
from wetware.process.views import subtree
from wetware.schema.capstore_capnp import CapStore_Server
from wetware.schema.core_capnp import Executor, MonitorHandler, Session, SpawnRequest
from wetware.schema.process_capnp import ExitReason, Process_Server
from wetware.schema.process_capnp import Process as ProcessClient
from wetware.spawn.process_info import exit_reason_fields
from wetware.wasm.compiling.compiler import from_elsewhere
from wetware.wasm.compiling.processes import TRUSTED_PROGRAM_LIMITS, UNTRUSTED_PROGRAM_LIMITS
from wetware.wasm.runtime.engine import wat_to_wasm

PRINT_ARGS = b"""(module
  (import "wasi_snapshot_preview1" "args_sizes_get" (func $sizes (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "args_get" (func $args (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (func (export "_start")
    (drop (call $sizes (i32.const 0) (i32.const 4)))
    (drop (call $args (i32.const 1000) (i32.const 2000)))
    (i32.store (i32.const 16) (i32.const 2000))
    (i32.store (i32.const 20) (i32.load (i32.const 4)))
    (drop (call $write (i32.const 1) (i32.const 16) (i32.const 1) (i32.const 24)))))"""


class World:
    """A node that serves its executor over a connection, both node-wide and for one process's subtree."""

    async def __aenter__(self):
        self.node = Node()
        await self.node.__aenter__()
        _, _, self.executor, _ = self.node._parts
        self.guests = self.node.guests
        self.vats = [Vat(), Vat()]
        self.whole = self.over_the_wire(ExecutorFacade(self.guests, None))
        return self

    def over_the_wire(self, server):
        mine, theirs = Vat(), Vat(server)
        self.vats += [mine, theirs]
        connection, _ = mine.connect_memory(theirs)
        return connection.bootstrap(Executor)

    async def root(self, **limits):
        """Spawn a sleeping process, and return it with its subtree executor."""
        process = await self.node.spawn(SLEEP, limits=Limits(**limits))
        return process, self.over_the_wire(ExecutorFacade(self.guests, process))

    async def __aexit__(self, *error):
        for vat in self.vats:
            await vat.close()
        await self.node.__aexit__(None, None, None)


@pytest.fixture
async def world():
    async with asyncio.timeout(WAIT_SECONDS), World() as made:
        yield made


def request(wat, **fields):
    return SpawnRequest.new(program={"bytecode": wat_to_wasm(wat)}, **fields)


async def spawn(executor, wat, **fields):
    return (await executor.spawn(request=request(wat, **fields))).process


async def pids(executor):
    return [info.pid for info in (await executor.ps()).procs]


# --- running and exiting ---
async def test_spawned_process_reports_exit_code_and_reason(world):
    process = await spawn(world.whole, EXIT_7)
    assert (await process.wait()).exit_code == 7
    assert (await process.monitor()).event == "exited with code 7"
    assert (await process.reason()).reason.exited == 7
    info = (await process.info()).info
    assert (info.state.name, info.reason.exited) == ("EXITED", 7)


@pytest.mark.parametrize(
    ("reason", "told"),
    [
        (Exited(3), {"exited": 3}),
        (Killed(), {"killed": 0}),
        (Shutdown(), {"shutdown": True}),
        (
            Linked(5, 6, cause="killed"),
            {"linked": {"origin": "5", "via": "6", "lost": False, "cause": "killed"}},
        ),
        (
            Linked("5@n", "6@n", lost=True),
            {"linked": {"origin": "5@n", "via": "6@n", "lost": True, "cause": ""}},
        ),
        (
            Limit("memory", 2.0, 1.0, "code 1"),
            {"limit": {"which_": "memory", "used": 2.0, "allowed": 1.0, "then": "code 1"}},
        ),
        (Trapped("it"), {"trapped": "it"}),
        (NodeLost("n"), {"node_lost": "n"}),
    ],
)
def test_every_exit_reason_has_a_wire_form(reason, told):
    assert exit_reason_fields(reason) == told
    assert ExitReason.new(**told).which == next(iter(told))


async def test_exec_passes_arguments_like_the_go_implementation(world):
    bytecode = wat_to_wasm(PRINT_ARGS)
    root, view = await world.root()
    request = SpawnRequest.new(
        program={"bytecode": bytecode}, name="prog", args=["a", "b"], stdout=SpawnRequest.Output.CAPTURE
    )
    process = (await view.spawn(request=request)).process
    assert bytes((await process.read_stdout(limit=1000)).content) == b"prog\0a\0b\0"

    child = (await view.exec(session=Session.new(), bytecode=bytecode, ppid=0, args=["x"])).process
    info = (await child.info()).info
    assert info.ppid == root.pid
    cached = (await view.exec_cached(session=Session.new(), cid=info.cid, ppid=0, args=["x"])).process
    assert (await cached.wait()).exit_code == 0
    text = (await (await view.bytecode_cache()).cache.put(bytecode=PRINT_ARGS)).cid
    cached = (await view.exec_cached(session=Session.new(), cid=text, ppid=0, args=["x"])).process
    assert (await cached.wait()).exit_code == 0


async def test_exec_waits_until_the_previously_started_program_has_logged_in_or_ended(world, monkeypatch):
    """The next program starts once the previous one has its session or has ended."""
    monkeypatch.setattr(executor_capability, "MAX_SESSION_POLLS", 1 << 30)
    root, view = await world.root()
    root.numbered = True
    bytecode = wat_to_wasm(SLEEP)

    async def start():
        return (await view.exec(session=Session.new(), bytecode=bytecode, ppid=0, args=[])).process

    first = await start()
    before = await pids(view)
    second = asyncio.ensure_future(start())
    assert await pids(view) == before
    await first.kill()
    pid = (await (await second).info()).info.pid
    assert pid not in before
    assert pid in await pids(view)


async def test_spawn_can_prepend_the_pid_ppid_and_cid_to_the_program_arguments(world):
    program = await world.node.load(PRINT_ARGS)
    process = world.executor.start(
        SpawnPlan(program=program, name="n", args=["x"], stdout="capture", numbered=True)
    )
    assert await process.stdout.read() == f"{process.pid}\0001\0{program.cid}\0x\0".encode()


async def test_missing_or_invalid_program_is_refused(world):
    with pytest.raises(CallError, match="not found"):
        await world.whole.exec_cached(
            session=Session.new(),
            cid=(await world.node.load(EXIT_7)).cid.binary[:-1] + b"\0",
            ppid=0,
            args=[],
        )
    with pytest.raises(CallError, match="_start"):
        await world.whole.exec(session=Session.new(), bytecode=b"\0asm\1\0\0\0", ppid=0, args=[])
    assert await pids(world.whole) == []


async def test_program_stored_in_the_bytecode_cache_can_be_found_and_read_by_its_cid(world):
    cache = (await world.whole.bytecode_cache()).cache
    cid = bytes((await cache.put(bytecode=b"anything")).cid)
    assert (await cache.has(cid=cid)).has
    assert bytes((await cache.get(cid=cid)).bytecode) == b"anything"
    assert not (await cache.has(cid=b"")).has
    other = cid[:-1] + bytes([cid[-1] ^ 1])
    assert not (await cache.has(cid=other)).has
    assert len((await cache.get(cid=other)).bytecode) == 0


async def test_checking_whether_a_program_is_cached_does_not_transfer_it(world, monkeypatch):
    cache = (await world.whole.bytecode_cache()).cache
    cid = (await cache.put(bytecode=bytes(1_000_000))).cid
    moved, send = [], MemoryLink.send

    def counted(link, pieces):
        moved.extend(map(len, pieces))
        send(link, pieces)

    monkeypatch.setattr(MemoryLink, "send", counted)
    assert (await cache.has(cid=cid)).has
    assert 0 < sum(moved) < 1_000
    assert len((await cache.get(cid=cid)).bytecode) == 1_000_000
    assert sum(moved) > 1_000_000


async def test_stdin_and_output_streams_are_accessible(world, c_program):
    process = (
        await world.whole.spawn(
            request=SpawnRequest.new(
                program={"bytecode": c_program("cat").read_bytes()},
                stdin=SpawnRequest.Input.PIPE,
                stdout=SpawnRequest.Output.CAPTURE,
            )
        )
    ).process
    await process.write_stdin(content=b"through")
    await process.close_stdin()
    assert bytes((await process.read_stdout(limit=100)).content) == b"through"
    assert bytes((await process.read_stdout(limit=100)).content) == b""
    with pytest.raises(CallError, match="not spawned with the output mode 'capture'"):
        await process.read_stderr(limit=1)


async def test_monitor_handler_is_notified_of_the_exit(world):
    told = asyncio.get_running_loop().create_future()

    class Handler(MonitorHandler.Server):
        async def ended(self, *, reason, context):
            told.set_result(reason.exited)

    await spawn(world.whole, EXIT_7, monitor=Handler())
    assert await told == 7


async def test_process_can_be_paused_resumed_and_killed(world):
    process = await spawn(world.whole, b'(module (func (export "_start") (loop $l (br $l))))')
    await process.pause()
    assert (await process.info()).info.state.name == "PAUSED"
    await process.resume()
    await process.kill()
    await process.kill()  # killing an ended process is not an error
    assert (await process.wait()).exit_code == 0xFFFFFFFF
    assert (await process.reason()).reason.which == "killed"


async def test_pending_wait_does_not_delay_other_calls(world):
    process = await spawn(world.whole, SLEEP)
    waits = [asyncio.ensure_future(_code(process)) for _ in range(20)]
    assert (await process.info()).info.pid  # answered while twenty waits are pending
    await process.kill()
    assert await asyncio.gather(*waits) == [0xFFFFFFFF] * 20


async def test_slow_compilation_does_not_delay_other_calls(world, monkeypatch):
    """While one program compiles, the same executor still lists processes and spawns compiled programs."""
    first = await spawn(world.whole, EXIT_7)
    await first.wait()
    ready = (await first.info()).info.cid
    loading, go_on = asyncio.Event(), asyncio.Event()
    load = world.guests.loader.load

    async def slowly(source):
        loading.set()
        await go_on.wait()
        return await load(source)

    monkeypatch.setattr(world.guests.loader, "load", slowly)
    slow = asyncio.ensure_future(spawn(world.whole, SLEEP))
    await loading.wait()
    assert await pids(world.whole) == []
    quick = (await world.whole.spawn(request=SpawnRequest.new(program={"cid": ready}))).process
    assert (await quick.wait()).exit_code == 7
    assert not slow.done()
    go_on.set()
    await (await slow).kill()


async def test_process_is_already_removed_from_the_process_list_when_waiting_for_it_returns(world):
    for _ in range(50):
        process = await spawn(world.whole, EXIT_7)
        assert (await process.wait()).exit_code == 7
        assert await pids(world.whole) == []


async def test_process_ids_are_unique_and_stable(world):
    processes = [await spawn(world.whole, EXIT_7) for _ in range(20)]
    numbers = [(await process.id()).id for process in processes]
    assert len(set(numbers)) == 20
    assert [(await process.id()).id for process in processes] == numbers
    assert min(numbers) > 0


async def _code(process):
    return (await process.wait()).exit_code


# --- links ---
async def test_process_can_be_linked_to_another_by_passing_the_capability_of_the_other(world):
    one, two = await spawn(world.whole, SLEEP), await spawn(world.whole, SLEEP)
    await one.link(other=two, roundtrip=False)
    await two.link(other=one, roundtrip=True)  # linking is idempotent
    await one.kill()
    assert (await two.reason()).reason.linked.via == str((await one.info()).info.pid)


async def test_linking_to_an_ended_process_ends_the_caller(world):
    """The link must not succeed silently."""
    ended, living = await spawn(world.whole, EXIT_7), await spawn(world.whole, SLEEP)
    await ended.wait()
    await living.link(other=ended, roundtrip=False)
    assert (await living.reason()).reason.which == "linked"


async def test_exit_propagates_through_link_rings_and_chains(world):
    chain = [await spawn(world.whole, SLEEP) for _ in range(5)]
    for one, two in itertools.pairwise([*chain, chain[0]]):
        await one.link(other=two, roundtrip=False)
    await chain[0].link(other=chain[0], roundtrip=False)
    await chain[2].kill()
    assert [(await each.reason()).reason.which for each in chain] == [
        *("linked", "linked", "killed", "linked", "linked")
    ]
    assert await pids(world.whole) == []


async def test_concurrent_mutual_links_do_not_deadlock(world):
    one, two = await spawn(world.whole, SLEEP), await spawn(world.whole, SLEEP)
    await asyncio.gather(*[_link(a, b) for a, b in ((one, two), (two, one), (one, one), (two, two))])
    await one.unlink(other=two, roundtrip=False)
    await one.kill()
    assert (await two.info()).info.state.name != "EXITED"
    await two.unlink(other=one, roundtrip=False)  # unlinking from an ended process is not an error
    await two.kill()
    await two.wait()


async def _link(one, two):
    await one.link(other=two, roundtrip=False)


async def test_link_to_a_foreign_or_null_capability_fails(world):
    class Stranger(Process_Server):
        async def kill(self, *, context):
            raise AssertionError

        def __getattr__(self, name):
            raise AttributeError(name)

    Stranger.__abstractmethods__ = frozenset()
    process = await spawn(world.whole, SLEEP)
    with pytest.raises(UnimplementedError):
        await process.link(other=Stranger(), roundtrip=False)
    with pytest.raises(CallError, match="null capability"):
        await process.link(other=ProcessClient(None), roundtrip=False)


# --- the session is a guest's only authority ---
@pytest.mark.guarantee("other-processes")
async def test_executor_limited_to_a_process_subtree_cannot_see_or_link_to_processes_outside_it(world):
    root, view = await world.root()
    stranger = await world.node.spawn(SLEEP)
    child = await spawn(view, SLEEP)
    child_pid = (await child.info()).info.pid
    assert await pids(view) == [root.pid, child_pid]
    assert await pids(world.whole) == sorted([root.pid, child_pid, stranger.pid])

    with pytest.raises(CallError, match="not found"):
        await child.link_local(other=stranger.pid)
    with pytest.raises(CallError, match="not found"):
        await child.link_local(other=1)
    await child.unlink_local(other=stranger.pid)  # outside the subtree: no effect, and nothing is revealed
    await child.link_local(other=root.pid)
    await child.kill()
    await root.monitor()
    assert [info.pid for info in world.node.ps()] == [stranger.pid]


async def test_parent_pid_outside_the_subtree_is_replaced_by_the_callers_pid(world):
    root, view = await world.root()
    stranger = await world.node.spawn(SLEEP)
    for ppid in (stranger.pid, 0, 1, 99999):
        child = (
            await view.exec(session=Session.new(), bytecode=wat_to_wasm(SLEEP), ppid=ppid, args=[])
        ).process
        assert (await child.info()).info.ppid == root.pid
    grandchild = (
        await view.exec(
            session=Session.new(), bytecode=wat_to_wasm(SLEEP), ppid=(await child.info()).info.pid, args=[]
        )
    ).process
    assert (await grandchild.info()).info.ppid == (await child.info()).info.pid


async def test_executor_cannot_spawn_after_its_root_process_has_exited(world):
    root, view = await world.root()
    other = await world.node.spawn(SLEEP)
    root.kill()
    await root.monitor()
    with pytest.raises(CallError):
        await spawn(view, SLEEP)
    assert await pids(world.whole) == [other.pid]


async def test_block_of_a_process_ends_only_after_its_descendants(world):
    root, view = await world.root()
    async with root:
        child = None
        for _ in range(8):
            child = await spawn(view, SLEEP, **({} if child is None else {"parent": child}))
    assert world.node.ps() == []
    async with root:  # it has ended already
        pass


async def test_block_of_a_process_ends_although_a_descendant_has_no_room_for_a_monitor(world):
    root, view = await world.root()
    async with root:
        child = None
        for _ in range(8):
            child = await spawn(view, SLEEP, **({} if child is None else {"parent": child}))
        *_, (last, _, _) = subtree(root.entry)
        monitors = [asyncio.create_task(last.what.monitor()) for _ in range(1024)]
        await until(lambda: len(last.monitors or ()) == 1024)
    assert len(set(await asyncio.gather(*monitors))) == 1


async def test_child_limits_cannot_exceed_parent_limits(world):
    _, view = await world.root(memory=1 << 20, deadline=1000)
    with pytest.raises(CallError, match="memory"):
        await spawn(view, b'(module (memory (export "memory") 100) (func (export "_start")))')
    child = await spawn(view, SLEEP, limits={"memory": 1 << 30, "deadline": 5000.0})
    entry = world.executor.find((await child.info()).info.pid)
    assert (entry.fiber.limits.memory, entry.fiber.limits.deadline) == (1 << 20, 1000)


@pytest.mark.guarantee("resources")
async def test_children_limit_is_enforced(world):
    _, view = await world.root(children=2)
    await spawn(view, SLEEP)
    await spawn(view, SLEEP)
    with pytest.raises(CallError, match="children"):
        await spawn(view, SLEEP)


async def test_spawn_can_link_the_child_to_the_caller(world):
    root, view = await world.root()
    child = await spawn(view, SLEEP, link=True)
    await child.kill()
    assert (await root.monitor()).kind == "linked"


async def test_grant_to_a_guest_without_io_imports_is_refused(world):
    for options in ({}, {"raw": True}, {"channel": "none"}):
        with pytest.raises(LocalError, match="no way to use"):
            await world.node.spawn(EXIT_7, executor=True, **options)
    assert world.node.ps() == []  # and it was not started


# --- guests' programs are compiled in a killable process ---
async def test_program_submitted_by_a_guest_is_compiled_under_the_limits_for_untrusted_code(
    world, c_program, monkeypatch
):
    asked = []

    async def compile_(_self, _bytecode, _output, allowance, **_options):
        asked.append(allowance)
        raise LocalError("enough seen")

    monkeypatch.setattr("wetware.wasm.compiling.processes.CompilerProcessPool.compile", compile_)
    monkeypatch.setattr(world.node._parts[3].compiler, "cache", None)
    program = c_program("compute").read_bytes()
    _, view = await world.root()
    for holder, allowance in ((view, UNTRUSTED_PROGRAM_LIMITS), (world.whole, TRUSTED_PROGRAM_LIMITS)):
        with pytest.raises(CallError, match="enough seen"):
            await holder.exec(session=Session.new(), bytecode=program, ppid=0, args=[])
        assert asked.pop() is allowance


async def test_node_options_set_the_compilation_limits(c_program, monkeypatch):
    asked = []

    async def compile_(_self, _bytecode, _output, allowance, **_options):
        asked.append(allowance)
        raise LocalError("enough seen")

    monkeypatch.setattr("wetware.wasm.compiling.processes.CompilerProcessPool.compile", compile_)
    from_elsewhere.set(True)
    async with Node(cache=False, compile_seconds=299.5, compile_memory=3 << 30) as node:
        with pytest.raises(LocalError, match="enough seen"):
            await node.load(c_program("compute").read_bytes())
    assert asked == [replace(UNTRUSTED_PROGRAM_LIMITS, seconds=299.5, cpu_seconds=599, memory_bytes=3 << 30)]
    for wrong in ({"compile_seconds": 0}, {"compile_seconds": math.inf}, {"compile_memory": 0}):
        with pytest.raises(LocalError, match="positive number"):
            Node(**wrong)


@pytest.mark.nightly
async def test_abandoned_compilation_is_cancelled(world):
    _, view = await world.root()
    compiler = world.node._parts[3].compiler
    asking = asyncio.ensure_future(
        view.exec(session=Session.new(), bytecode=loops_over_many_variables(64 * 1024), ppid=0, args=[])
    )
    while compiler._processes is None or not compiler._processes._semaphores:  # noqa: ASYNC110 - nobody is told
        await asyncio.sleep(0.001)
    gate = compiler._processes._semaphores[UNTRUSTED_PROGRAM_LIMITS]
    assert gate.locked()
    asking.cancel()
    async with asyncio.timeout(60), gate:  # the compilation has released its slot
        assert not compiler._processes._idle


async def test_process_can_be_linked_while_its_spawn_is_still_pending(world):
    """The link waits for the spawn, which has to compile first."""
    one = await spawn(world.whole, SLEEP)
    functions = b"".join(b"(func (result i32) (i32.const %d))" % i for i in range(500))
    fresh = b'(module %s (func (export "_start") (loop $l (br $l))))' % functions
    promised = world.whole.spawn(request=request(fresh)).process
    await one.link(other=promised, roundtrip=False)
    await one.kill()
    assert (await promised.reason()).reason.which == "linked"


# --- a session ends with its guest ---
async def test_session_is_released_when_its_guest_exits(world, c_program):
    """No granted capability is retained, even if the process is still referenced."""

    class Store(CapStore_Server):
        async def set(self, *, id, cap, context):  # noqa: A002 - the schema's name
            raise NotImplementedError

        async def get(self, *, id, context):  # noqa: A002 - the schema's name
            raise NotImplementedError

    for talks in (True, False):
        store = Store()
        gone = weakref.ref(store)
        process = await world.node.spawn(
            c_program("hostile" if talks else "cat"),
            args=["churn", "1"],
            stdin="pipe",
            executor=True,
            capabilities={"store": store},
        )
        del store
        if not talks:
            process.kill()
        await process.monitor()
        while gone() is not None:
            await asyncio.sleep(0.001)
            gc.collect()
        assert process.channel is not None
        assert process.connection is None or len(process.connection.session.extra) == 0


async def test_host_is_notified_of_a_channel_write_even_if_it_subscribes_after_the_guest_wrote(
    world, c_program
):
    process = await world.node.spawn(c_program("hostile"), args=["half"], raw=True)
    await process.monitor()
    claimed = asyncio.Event()
    process.channel.notify_on_first_write(claimed.set)
    await claimed.wait()


async def test_guest_with_a_node_wide_executor_sees_all_processes_and_is_the_parent_of_those_it_spawns(world):
    stranger = await world.node.spawn(SLEEP)
    root = await world.node.spawn(SLEEP)
    view = world.over_the_wire(ExecutorFacade(world.guests, root, whole=True))
    child = await spawn(view, SLEEP)
    info = (await child.info()).info
    assert info.ppid == root.pid
    assert await pids(view) == sorted([stranger.pid, root.pid, info.pid])
    await child.link_local(other=stranger.pid)
    root.kill()  # also ends its child, and the process linked to that
    assert (await stranger.monitor()).kind == "linked"
    assert await pids(view) == []


async def test_total_limits_apply_to_all_descendants(world):
    """This holds at any depth, for any requested limits, and for every spawn method."""
    _, view = await world.root(total_processes=4)
    child = await spawn(view, SLEEP, limits={"total_processes": 100})
    for _ in range(2):
        await spawn(view, SLEEP, parent=child)
    for options in ({}, {"parent": child}, {"limits": {"total_processes": 100}}):
        with pytest.raises(CallError, match="4 of 4"):
            await spawn(view, SLEEP, **options)
    with pytest.raises(CallError, match="4 of 4"):
        await view.exec(session=Session.new(), bytecode=wat_to_wasm(SLEEP), ppid=0, args=[])
    assert len(await pids(view)) == 4


async def test_guest_can_set_total_limits_for_its_child(world):
    _, view = await world.root()
    child = await spawn(view, SLEEP, limits={"total_processes": 2, "total_memory": 9 << 16})
    await spawn(view, SLEEP, parent=child)
    with pytest.raises(CallError, match="2 of 2"):
        await spawn(view, SLEEP, parent=child)
    await spawn(view, SLEEP)
