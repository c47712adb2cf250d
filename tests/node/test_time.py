"""Sleeping, polling and deadlines in guests, none of which may cost a thread or leak memory."""

import asyncio
import threading
import time

import pytest
from node_guests import CAP, READING, SLEEPING, SPIN, guest, responsive, settled, sleeping

from wetware import Node
from wetware.node import Limits
from wetware.process.reasons import Exited, Limit
from wetware.wasm.common import abi
from wetware.wasm.runtime.preemption import MAX_WAIT_SECONDS, Clock

MONOTONIC, REALTIME = abi.CLOCK_MONOTONIC, abi.CLOCK_REALTIME


def clock_subscription(at, clock, timeout, absolute, userdata=7):
    """Store a subscription for a clock at an address; the timeout is an expression."""
    return f"""(i64.store (i32.const {at}) (i64.const {userdata}))
        (i32.store8 (i32.const {at + 8}) (i32.const 0))
        (i32.store (i32.const {at + 16}) (i32.const {clock})) (i64.store (i32.const {at + 24}) {timeout})
        (i32.store16 (i32.const {at + 40}) (i32.const {int(absolute)}))"""


def stream_subscription(at, tag, fd, userdata=8):
    return f"""(i64.store (i32.const {at}) (i64.const {userdata}))
        (i32.store8 (i32.const {at + 8}) (i32.const {tag}))
        (i32.store (i32.const {at + 16}) (i32.const {fd}))"""


def polling(subscriptions, count, then, *imports, before=""):
    """Poll `count` subscriptions at 0, with events at 512, their count at 1024, and the result in $errno."""
    return guest(
        f"""(local $errno i32) {subscriptions}
        (local.set $errno
          (call $poll_oneoff (i32.const 0) (i32.const 512) (i32.const {count}) (i32.const 1024)))
        {then}""",
        "poll_oneoff",
        "proc_exit",
        *imports,
        before=before,
    )


def answer(expression):
    return f"(call $proc_exit {expression})"


async def code_of(node, program, **options):
    process = await node.spawn(program, **{"stdout": "null", **options})
    reason = await process.monitor()
    assert isinstance(reason, Exited), reason
    return reason.code


FIRST_USERDATA = answer("(i32.load (i32.const 512))")


async def test_sleep_lasts_at_least_the_requested_time(node):
    begun = time.monotonic_ns()
    assert await code_of(node, sleeping(30_000_000)) == 0
    assert time.monotonic_ns() - begun >= 30_000_000


async def test_c_program_continues_after_sleeping(node, c_program):
    process = await node.spawn(c_program("sleep"), args=["20", "3"], stdout="capture")
    assert await process.wait() == 0
    assert await process.stdout.read() == b"asleep\nawake\n"


@pytest.mark.slow
async def test_go_program_with_many_sleeping_goroutines_exits_normally(node, go_program):
    process = await node.spawn(go_program("sleep"), stdout="capture", limits=Limits(memory=1 << 30))
    assert await process.wait() == 0


@pytest.mark.parametrize("nanoseconds", [0, 1])
async def test_sleep_of_zero_or_one_nanosecond_completes(node, nanoseconds):
    assert await code_of(node, sleeping(nanoseconds)) == 0


@pytest.mark.parametrize("nanoseconds", [-1, 2**63 - 1, 2**62, 10**18])
async def test_extremely_long_sleep_does_not_affect_other_timers(node, nanoseconds):
    """Preemption, deadlines and short sleeps keep working during a sleep of centuries."""
    forever = await node.spawn(sleeping(nanoseconds))
    await settled(forever, "waiting")
    assert await code_of(node, sleeping(1_000_000)) == 0
    spinning = await node.spawn(SPIN, limits=Limits(deadline=0.01))
    assert await spinning.monitor() == Limit("deadline", 0.01, 0.01)
    await settled(forever, "waiting")  # a worker also waits now and then while it starts
    forever.kill()
    assert await forever.wait() == 0xFFFFFFFF


async def test_guest_can_sleep_until_an_absolute_monotonic_time(node):
    """The clock's origin is per guest, so the guest sleeps until a time that it read plus an offset."""
    now = "(drop (call $clock_time_get (i32.const 1) (i64.const 0) (i32.const 2048)))"
    until = "(i64.add (i64.load (i32.const 2048)) (i64.const 5000000))"
    then = f"""{now.replace("2048", "2056")}
        (call $proc_exit (i64.lt_u (i64.load (i32.const 2056)) {until}))"""
    program = polling(now + clock_subscription(0, MONOTONIC, until, absolute=True), 1, then, "clock_time_get")
    assert await code_of(node, program) == 0


async def test_absolute_time_in_the_past_returns_immediately(node):
    program = polling(clock_subscription(0, MONOTONIC, "(i64.const 1)", absolute=True), 1, FIRST_USERDATA)
    assert await code_of(node, program) == 7


async def test_guest_can_sleep_until_an_absolute_wall_clock_time(node):
    soon = time.time_ns() + 20_000_000
    program = polling(
        clock_subscription(0, REALTIME, f"(i64.const {soon})", absolute=True), 1, FIRST_USERDATA
    )
    assert await code_of(node, program) == 7
    assert time.time_ns() >= soon


async def test_polling_a_cpu_clock_or_an_unknown_clock_returns_einval(node):
    """The error is reported in the subscription's event."""
    for clock in (2, 3, 4, 2**31):
        program = polling(
            clock_subscription(0, clock, "(i64.const 1000000000000)", absolute=False),
            1,
            answer("(i32.load16_u (i32.const 520))"),
        )
        assert await code_of(node, program) == abi.EINVAL


async def test_polling_two_timers_returns_only_the_one_that_expires_first(node):
    far, near = "(i64.const 3600000000000)", "(i64.const 1000000)"
    program = polling(
        clock_subscription(0, MONOTONIC, far, absolute=False, userdata=1)
        + clock_subscription(48, MONOTONIC, near, absolute=False, userdata=2),
        2,
        answer("(i32.add (i32.mul (i32.load (i32.const 1024)) (i32.const 16)) (i32.load (i32.const 512)))"),
    )
    assert await code_of(node, program) == 0x12


# --- streams ---


def poll_stdin(timeout):
    """Exit with the first event's userdata: 8 for stdin, 7 for the clock."""
    return polling(
        stream_subscription(0, abi.EVENTTYPE_FD_READ, 0)
        + clock_subscription(48, MONOTONIC, f"(i64.const {timeout})", absolute=False),
        2,
        FIRST_USERDATA,
    )


async def test_poll_of_stdin_times_out(node):
    assert await code_of(node, poll_stdin(5_000_000), stdin="pipe") == 7


async def test_poll_of_stdin_returns_on_data_on_eof_and_if_stdin_is_closed(node):
    hour = 3600 * 10**9
    assert await code_of(node, poll_stdin(hour), stdin=b"x") == 8
    assert await code_of(node, poll_stdin(hour), stdin="closed") == 8
    for finish in (False, True):
        process = await node.spawn(poll_stdin(hour), stdin="pipe")
        await settled(process, "waiting")
        if finish:
            process.stdin.write_eof()
        else:
            await process.stdin.write(b"x")
        assert await process.wait() == 8


@pytest.mark.parametrize(
    ("milliseconds", "content", "said"),
    [("5", None, "timeout"), ("-1", b"", "end"), ("-1", b"four", "ready 4"), ("0", None, "timeout")],
)
async def test_a_c_program_polls_its_stdin(node, c_program, milliseconds, content, said):
    stdin = "pipe" if content is None else content
    process = await node.spawn(c_program("poll_stdin"), args=[milliseconds], stdin=stdin, stdout="capture")
    assert await process.wait() == 0
    assert await process.stdout.read() == f"polling\n{said}\n".encode()


async def test_polling_an_invalid_descriptor_returns_ebadf(node):
    for tag, fd in ((1, 1), (1, 5), (2, 0), (2, 5), (1, 2**32 - 1), (9, 0)):
        program = polling(stream_subscription(0, tag, fd), 1, answer("(i32.load16_u (i32.const 520))"))
        assert await code_of(node, program) == abi.EBADF


async def test_nonblocking_read_returns_eagain(node):
    """`fd_fdstat_set_flags` makes an empty pipe return EAGAIN, and clearing the flag makes it block."""
    program = guest(
        f"""(i32.store (i32.const 0) (i32.const 64)) (i32.store (i32.const 4) (i32.const 8))
        (drop (call $fd_fdstat_set_flags (i32.const 0) (i32.const {abi.FDFLAGS_NONBLOCK})))
        (if (i32.ne (call $fd_read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8))
            (i32.const {abi.EAGAIN})) (then (call $proc_exit (i32.const 1))))
        (drop (call $fd_fdstat_get (i32.const 0) (i32.const 128)))
        (if (i32.ne (i32.load16_u (i32.const 130)) (i32.const {abi.FDFLAGS_NONBLOCK}))
            (then (call $proc_exit (i32.const 2))))
        (drop (call $fd_write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
        (drop (call $fd_fdstat_set_flags (i32.const 0) (i32.const 0)))
        (drop (call $fd_read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
        (call $proc_exit (i32.load (i32.const 8)))""",
        "fd_fdstat_set_flags",
        "fd_fdstat_get",
        "fd_read",
        "fd_write",
        "proc_exit",
    )
    process = await node.spawn(program, stdin="pipe", stdout="capture")
    assert await process.stdout.read(8)  # "waiting" is not enough: a worker also waits for EAGAIN to arrive
    await settled(process, "waiting")
    await process.stdin.write(b"abc")
    assert await process.wait() == 3


# --- resource use ---


@pytest.mark.slow
@pytest.mark.parametrize("count", [200, pytest.param(1000, marks=pytest.mark.nightly)])
async def test_sleeping_processes_need_no_extra_threads(node, count):
    program = await node.load(SLEEPING)
    first = await node.spawn(program)
    await settled(first, "waiting")
    before = set(threading.enumerate())
    processes = [await node.spawn(program, parent=first) for _ in range(count)]
    for process in processes:
        await settled(process, "waiting")
    assert set(threading.enumerate()) <= before
    assert len(node.ps()) == count + 1
    first.kill()
    assert {(await process.monitor()).kind for process in processes} == {"killed"}
    assert node.ps() == []


class Sleeper:
    """Stands in for a fiber, as the clock sees it."""

    def __init__(self):
        self.armed = self.expires = None
        self.wanted = 0


def clock_at_rest():
    """Return a clock whose thread is not started."""
    return Clock(lambda: False, lambda: None, lambda fiber: None, lambda fiber: None)


def test_tick_is_postponed_until_a_fiber_has_run_for_the_minimum_slice():
    events, ticked = [], threading.Event()

    def running_since():
        events.append("just started" if len(events) < 3 else "started long ago")
        return time.monotonic() - (events[-1] == "started long ago")

    def tick():
        events.append("tick")
        ticked.set()

    clock = Clock(lambda: not ticked.is_set(), tick, print, print, running_since)
    clock.start()
    ticked.wait(60)
    ticked.set()
    clock.stop()
    clock.join()
    assert events == [*["just started"] * 3, "started long ago", "tick"]


def size(clock):
    return len(clock._heap)


@pytest.mark.slow
async def test_timer_heap_stays_bounded():
    """No pattern of early wakeups and new sleeps makes the heap outgrow the number of sleepers."""
    now = time.monotonic_ns()
    patterns = {
        "the same far time": lambda turn: now + 10**15,
        "ever nearer": lambda turn: now + 10**15 - turn,
        "ever farther": lambda turn: now + 10**15 + turn,
        "far, then due": lambda turn: now + 10**15 if turn % 2 else now - 1,
        "two times in turn": lambda turn: now + 10**15 + turn % 2,
    }
    for name, when in patterns.items():
        clock = clock_at_rest()
        sleepers = [Sleeper() for _ in range(10)]
        for turn in range(5000):
            for sleeper in sleepers:
                clock.wake_at(sleeper, when(turn))
            clock.wake_at(sleepers[0], now - 1)  # a due timer forces the others to be rearmed
            clock._pop_due_entries()
        assert size(clock) < 300, name
        for sleeper in sleepers:
            clock.cancel_timers(sleeper)
        clock._remove_stale_timers()
        assert size(clock) == 0, name


async def test_timers_of_ended_processes_are_removed_from_the_timer_heap():
    clock = clock_at_rest()
    far = time.monotonic_ns() + 10**15
    for _ in range(10_000):
        sleeper = Sleeper()
        clock.set_fiber_deadline(sleeper, far)
        clock.wake_at(sleeper, far)
        clock.cancel_timers(sleeper)
        assert size(clock) < 300


@pytest.mark.usefixtures("fresh_node")
async def test_timer_thread_sleeps_when_idle(node):
    process = await node.spawn(SLEEPING)
    await settled(process, "waiting")
    clock = node._running_components[2]._scheduler.clock
    while not clock.resting:  # noqa: ASYNC110 - a thread's own state, of which it tells no one
        await asyncio.sleep(0.005)
    assert MAX_WAIT_SECONDS < threading.TIMEOUT_MAX
    assert await code_of(node, sleeping(1_000_000)) == 0


# --- deadlines ---

WAYS = {
    "spinning": (SPIN, "closed", "running"),
    "sleeping": (SLEEPING, "closed", "waiting"),
    "reading": (READING, "pipe", "waiting"),
}


@pytest.mark.parametrize("way", WAYS)
async def test_deadline_ends_a_process_in_any_state(node, way):
    program, stdin, _ = WAYS[way]
    process = await node.spawn(program, stdin=stdin, limits=Limits(deadline=0.02))
    reason = await process.monitor()
    assert reason == Limit("deadline", 0.02, 0.02)
    assert reason.wait_code == 0xEFFFFFFF


@pytest.mark.parametrize("way", WAYS)
async def test_paused_process_still_ends_at_its_deadline(node, way):
    program, stdin, _ = WAYS[way]
    process = await node.spawn(program, stdin=stdin, limits=Limits(deadline=0.05))
    process.pause()
    assert await process.monitor() == Limit("deadline", 0.05, 0.05)


async def test_zero_deadline_ends_a_waiting_process(node):
    process = await node.spawn(SLEEPING, limits=Limits(deadline=0))
    assert await process.monitor() == Limit("deadline", 0, 0)


async def test_distant_deadline_has_no_effect(node):
    for deadline in (3600, 1e12, 1e300, float("inf")):
        assert await code_of(node, sleeping(1_000_000), limits=Limits(deadline=deadline)) == 0


async def test_deadline_ends_a_process_that_loops_in_its_wasm_start_function(node, wat_program):
    process = await node.spawn(wat_program("spin_start"), limits=Limits(deadline=0.02))
    assert (await process.monitor()).which == "deadline"


async def test_many_simultaneous_deadlines_all_fire(node):
    """All deadlines expire at the same moment, while the CPUs are busy."""
    busy = [await node.spawn(SPIN) for _ in range(4)]
    program = await node.load(SLEEPING)
    crowd = [await node.spawn(program, limits=Limits(deadline=0.05)) for _ in range(300)]
    assert {(await process.monitor()).wait_code for process in crowd} == {0xEFFFFFFF}
    await responsive()
    for process in busy:
        process.kill()
        await process.wait()


async def test_two_nodes_have_independent_timers():
    async with asyncio.timeout(CAP), Node(runners=1) as one, Node(runners=1) as other:
        spinning = await one.spawn(SPIN)
        sleepers = [await other.spawn(sleeping(5_000_000)) for _ in range(5)]
        assert [await process.wait() for process in sleepers] == [0] * 5
        spinning.kill()
        await spinning.wait()
