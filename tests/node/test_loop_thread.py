"""Loop-thread affinity: guests with short slices run on the event loop's thread, where they are woken."""

import asyncio
from threading import get_ident
from types import SimpleNamespace

import pytest
from node_guests import CAP, guest

from wetware import Dir, Node
from wetware.process.reasons import Killed
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.scheduling.loop_thread import SHORT_SLICES_FOR_AFFINITY
from wetware.wasm.scheduling.thread_hop import MIN_THREAD_SWITCH_NS, LoopThreadThresholds
from wetware.wasm.streams.channel import Reader

# Echoes each byte from the channel. After a byte of 1, it computes for a while first.
ECHO = guest(
    """
    (i32.store (i32.const 16) (i32.const 64))
    (i32.store (i32.const 20) (i32.const 1))
    (loop $more
      (drop (call $fd_read (i32.const 3) (i32.const 16) (i32.const 1) (i32.const 24)))
      (if (i32.eq (i32.load8_u (i32.const 64)) (i32.const 1))
        (then (i32.store (i32.const 32) (i32.const 20000000))
          (loop $work (i32.store (i32.const 32) (i32.sub (i32.load (i32.const 32)) (i32.const 1)))
            (br_if $work (i32.load (i32.const 32))))))
      (drop (call $fd_write (i32.const 3) (i32.const 16) (i32.const 1) (i32.const 24)))
      (br $more))""",
    "fd_read",
    "fd_write",
)


# Writes a byte to the channel, and polls without blocking until the reply arrives.
LOOKING = guest(
    """
    (i32.store (i32.const 16) (i32.const 64))
    (i32.store (i32.const 20) (i32.const 1))
    (i32.store (i32.const 144) (i32.const 1)) ;; a clock's subscription: the monotonic one, for no time
    (i32.store8 (i32.const 184) (i32.const 1)) ;; another one: descriptor 3 can be read
    (i32.store (i32.const 192) (i32.const 3))
    (loop $more
      (drop (call $fd_write (i32.const 3) (i32.const 16) (i32.const 1) (i32.const 24)))
      (loop $look
        (drop (call $poll_oneoff (i32.const 128) (i32.const 256) (i32.const 2) (i32.const 24)))
        (br_if $look (i32.lt_u (i32.load (i32.const 24)) (i32.const 2))))
      (drop (call $fd_read (i32.const 3) (i32.const 16) (i32.const 1) (i32.const 24)))
      (br $more))""",
    "fd_read",
    "fd_write",
    "poll_oneoff",
)


# Like ECHO, but after a byte of 2 it computes and yields forever, in short slices.
YIELDING = ECHO.replace(
    b"(br $more))",
    b"""(if (i32.eq (i32.load8_u (i32.const 64)) (i32.const 2)) (then (loop $rest
          (i32.store (i32.const 32) (i32.const 20000))
          (loop $work (i32.store (i32.const 32) (i32.sub (i32.load (i32.const 32)) (i32.const 1)))
            (br_if $work (i32.load (i32.const 32))))
          (drop (call $sched_yield))
          (br $rest))))
      (br $more))""",
).replace(
    b"(memory", b'(import "wasi_snapshot_preview1" "sched_yield" (func $sched_yield (result i32))) (memory', 1
)


# Far above an echo's duration on any machine, and below the tick that preempts a computing guest, so that
# neither machine speed nor load decides which guest runs on the loop.
APART = LoopThreadThresholds.from_thread_switch_time(MIN_THREAD_SWITCH_NS)._replace(
    tiny=2_000_000, short=2_000_000, long=2_000_000, first=2_000_000
)


class Peer:
    """The host's end of an echo. It counts how often the guest ran on the loop thread."""

    def __init__(self, node, process):
        self.process = process
        self.scheduler = node._parts[2]._scheduler
        self.on_loop = 0
        self._came = None
        turn, threads = self.scheduler._run_fiber, len(self.scheduler._threads)

        def counted(fiber, index):
            self.on_loop += fiber is process.fiber and index == threads
            return turn(fiber, index)

        self.scheduler._run_fiber = counted
        process.channel.receive(self._arrived, lambda: None)

    def _arrived(self, content):
        self._came.set_result(content)

    async def trip(self, content=b"\0"):
        self._came = asyncio.get_running_loop().create_future()
        self.process.channel.feed(content)
        async with asyncio.timeout(CAP):
            assert await self._came == content


@pytest.fixture
async def node():
    async with Node() as running:
        running._parts[2]._scheduler.loop_thread.thresholds = APART
        yield running


async def spawned(node, **options):
    return Peer(node, await node.spawn(ECHO, raw=True, channel="stream", **options))


async def test_guest_that_replies_quickly_runs_on_the_event_loop_thread(node):
    peer = await spawned(node)
    async with asyncio.timeout(CAP):
        while peer.on_loop < 20:
            await peer.trip()
    peer.process.kill()
    assert await peer.process.monitor() == Killed()


async def test_guest_that_computes_for_a_long_time_is_kept_off_the_event_loop_thread(node):
    peer = await spawned(node)
    program = peer.process.fiber.program
    while not peer.on_loop:
        await peer.trip()
    while not program.debt:  # retry until the long slice happens to run on the loop thread
        await peer.trip(b"\1")
        for _ in range(2 * SHORT_SLICES_FOR_AFFINITY):
            await peer.trip()
    owed, before = program.debt, peer.on_loop
    async with asyncio.timeout(CAP):
        while program.debt > owed - 500_000:  # dozens of round trips
            await peer.trip()
    assert peer.on_loop == before


async def test_several_guest_host_round_trips_can_run_in_one_loop_iteration(node):
    process = await node.spawn(ECHO, raw=True, channel="stream")
    trips = 0

    def answer(content):
        nonlocal trips
        trips += 1
        process.channel.feed(content)  # keeps the exchange going

    process.channel.receive(answer, lambda: None)
    process.channel.feed(b"\0")
    async with asyncio.timeout(CAP):
        at_once = False
        while not at_once:  # it starts on a runner thread
            before = trips
            await asyncio.sleep(0)
            at_once = trips > before + 2
    process.kill()
    assert await process.monitor() == Killed()


async def test_guest_that_polls_for_replies_is_moved_to_the_event_loop_thread(node):
    process = await node.spawn(LOOKING, raw=True, channel="stream")
    within = asyncio.Event()

    def answer(content):
        if CURRENT_FIBERS.get(get_ident()) is process.fiber:
            within.set()
        process.channel.feed(content)

    process.channel.receive(answer, lambda: None)
    async with asyncio.timeout(CAP):
        await within.wait()
    process.kill()
    assert await process.monitor() == Killed()


async def test_guest_that_reads_a_reply_byte_by_byte_is_counted_as_having_read_one_reply():
    """Otherwise a guest's compute time would be divided by its number of reads, and look short."""
    reader = Reader(asyncio.get_running_loop())
    reader.put(bytes(30))
    while reader.read(None, 1):
        pass
    assert reader.emptied == 1


@pytest.mark.slow
async def test_guest_that_calls_yield_in_a_loop_is_moved_from_the_event_loop_to_a_runner_thread(node):
    process = await node.spawn(YIELDING, raw=True, channel="stream")
    peer = Peer(node, process)
    async with asyncio.timeout(CAP):
        while peer.on_loop < 20:
            await peer.trip()
        await peer.trip(b"\2")
        before, used = peer.on_loop, process.info().cpu
        while process.info().cpu < used + 0.2:  # noqa: ASYNC110 - nothing tells of it
            await asyncio.sleep(0.001)
    assert peer.on_loop <= before + 2
    process.kill()
    assert await process.monitor() == Killed()


async def test_guest_with_directories_stays_on_runner_threads(node, tmp_path):
    peer = await spawned(node, dirs=[Dir(tmp_path)])
    for _ in range(SHORT_SLICES_FOR_AFFINITY + 50):
        await peer.trip()
    assert not peer.on_loop


async def test_guest_running_on_the_event_loop_thread_can_be_paused_and_killed(node):
    peer = await spawned(node)
    while not peer.on_loop:
        await peer.trip()
    peer.process.channel.feed(b"\1")  # wakes it for the next loop iteration
    peer.process.pause(force=True)
    await asyncio.sleep(0)
    assert peer.process.info().state == "paused"
    peer.process.resume()
    peer.process.channel.feed(b"\0")
    peer.process.kill()
    async with asyncio.timeout(CAP):
        assert await peer.process.monitor() == Killed()


@pytest.mark.slow
async def test_event_loop_stays_responsive_while_many_guests_run_on_it(node):
    """Fifty busy guests hold the loop only briefly, so other tasks still run."""
    peers = [await spawned(node) for _ in range(50)]
    running = True

    async def busy(peer):
        while running:
            await peer.trip()

    tasks = [asyncio.ensure_future(busy(peer)) for peer in peers]
    async with asyncio.timeout(CAP):
        while not any(peer.on_loop for peer in peers):  # noqa: ASYNC110 - nothing tells of it
            await asyncio.sleep(0.001)
        for _ in range(20):
            await asyncio.sleep(0.001)
        running = False
        await asyncio.gather(*tasks)


async def test_process_starts_on_the_event_loop_thread_only_if_its_program_is_known_to_run_briefly(node):
    loop_thread = node._parts[2]._scheduler.loop_thread
    program = SimpleNamespace(brief=True, first_ns=APART.tiny, reads_first=False)
    fiber = SimpleNamespace(program=program, suspended=False, may_wait_for_disk=False, store=0)
    asyncio.get_running_loop().call_soon(int)  # other work is ready
    assert loop_thread.should_start_inline(fiber)
    program.first_ns += 1  # its first slice is long enough to delay that work
    assert not loop_thread.should_start_inline(fiber)
    loop_thread._callbacks.ready = None  # as if no other work were ready
    assert loop_thread.should_start_inline(fiber)
    program.reads_first = True  # an interpreter, which should start first
    assert not loop_thread.should_start_inline(fiber)
    fiber.store = 1
    assert loop_thread.should_start_inline(fiber)
