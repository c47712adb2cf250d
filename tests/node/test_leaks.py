"""No threads, descriptors, tasks, memory maps or memory leak, however processes end.

Memory is compared after a warm-up round, because caches fill and the allocator retains freed memory.
"""

import asyncio
import contextlib
import gc
import threading
import weakref
from pathlib import Path

import pytest
from isolated_node import IN_THE_NODE, IsolatedNode
from node_guests import (
    EMPTY,
    FLOODING,
    READING,
    SLEEPING,
    SPIN,
    TRAP,
    YIELDING,
    exiting,
    guest,
    idle,
    run_python,
    saying,
    sleeping,
)
from resident_memory import anonymous_bytes
from waiting import until

from wetware import Node
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.node import Dir, Limits

pytestmark = pytest.mark.usefixtures("fresh_node")

ROUND = 2_000
AT_ONCE = 50


class Footprint:
    """A snapshot of this program's resource usage."""

    def __init__(self):
        gc.collect()
        # The event loop's own pool, which loads programs, grows to its maximum and stays there.
        self.threads = len([t for t in threading.enumerate() if not t.name.startswith("asyncio_")])
        self.descriptors = len(list(Path("/proc/self/fd").iterdir()))
        self.maps = len(Path("/proc/self/maps").read_text().splitlines())
        self.resident = anonymous_bytes()
        self.tasks = len(asyncio.all_tasks())

    def assert_no_more_than(self, before, *, megabytes):
        grown = {
            name: getattr(self, name) - getattr(before, name)
            for name in ("threads", "descriptors", "tasks", "maps")
        }
        assert grown["threads"] <= 0, grown
        assert grown["tasks"] <= 0, grown
        assert grown["descriptors"] <= 2, grown  # each test repeats the leaking operation dozens of times
        assert grown["maps"] <= 100, grown  # pooled memories and stacks stay mapped
        assert self.resident - before.resident < megabytes << 20, (self.resident - before.resident) >> 20


async def ends(node, program, **options):
    process = await node.spawn(program, stdout="null", **options)
    await process.monitor()


async def killed(node, program, **options):
    process = await node.spawn(program, stdout="null", **options)
    await asyncio.sleep(0)
    process.kill()
    await process.monitor()


async def paused_then_killed(node, program):
    process = await node.spawn(program)
    process.pause()
    await asyncio.sleep(0)
    process.kill()
    await process.monitor()


async def captured(node, program):
    process = await node.spawn(program, stdout="capture", stdin="pipe")
    with contextlib.suppress(BrokenError):  # it may have ended already
        await process.stdin.write(b"x")
    await process.monitor()
    assert await process.stdout.read() == b"x" * 1000


async def refused(node, program):
    with pytest.raises((LocalError, LimitError)):
        await node.spawn(program, stdin="pipe", stdout="capture", limits=Limits(memory=65536))


async def abandoned(node, program):
    """Spawn a process, and neither wait for it nor keep a reference."""
    await node.spawn(program, stdout="null")
    await asyncio.sleep(0)


async def limited(node, program):
    process = await node.spawn(
        program, stdout="null", limits=Limits(deadline=0.001, cpu=0.001, output=100_000)
    )
    await process.monitor()


async def watched(node, program):
    process = await node.spawn(program)
    tasks = [asyncio.create_task(process.wait()), asyncio.create_task(process.monitor())]
    await asyncio.sleep(0)
    tasks[0].cancel()
    process.kill()
    await tasks[1]


KINDS = {
    "empty": (EMPTY, ends),
    "exiting": (exiting(3), ends),
    "trapping": (TRAP, ends),
    "writing": (saying("x" * 100 + "\n"), ends),
    "sleeping a moment": (sleeping(1), ends),
    "spinning": (SPIN, killed),
    "sleeping": (SLEEPING, killed),
    "yielding": (YIELDING, killed),
    "flooding": (FLOODING, killed),
    "paused": (SPIN, paused_then_killed),
    "captured": (saying("x" * 1000), captured),
    "abandoned": (EMPTY, abandoned),
    "limited": (FLOODING, limited),
    "watched": (SLEEPING, watched),
    "refused": (guest("", pages=2), refused),
    "not runnable": (b'(module (import "env" "f" (func)) (func (export "_start")))', refused),
    "no module": (b"\0asm\1\0\0\0\1\x85", refused),
}


async def crowd(node, kind, count):
    program, life = KINDS[kind]
    if life is not refused:
        program = await node.load(program)
    for _ in range(count // AT_ONCE):
        await asyncio.gather(*(life(node, program) for _ in range(AT_ONCE)))
    await idle(node)


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind",
    [
        kind if kind in ("trapping", "sleeping") else pytest.param(kind, marks=pytest.mark.nightly)
        for kind in KINDS
    ],
)
async def test_repeated_spawns_do_not_leak(node, kind):
    small = ROUND // 4 if kind in ("spinning", "paused", "flooding", "yielding", "limited") else ROUND
    if isinstance(node, IsolatedNode):  # each spawn forks an OS process, which takes far longer
        small //= 5
    await crowd(node, kind, small)
    before = Footprint()
    await crowd(node, kind, small)
    Footprint().assert_no_more_than(before, megabytes=12)


@pytest.mark.soak
@IN_THE_NODE  # with a fork for each spawn, these cases would take hours
@pytest.mark.parametrize("kind", KINDS)
async def test_20000_spawns_do_not_leak(node, kind):
    await crowd(node, kind, ROUND)
    before = Footprint()
    await crowd(node, kind, 20_000)
    Footprint().assert_no_more_than(before, megabytes=12)


@pytest.mark.nightly
@pytest.mark.parametrize("isolated_spawns", [100, 300])
async def test_spawns_with_directories_do_not_leak(node, tmp_path, c_program, isolated_spawns):
    spawns = isolated_spawns if isinstance(node, IsolatedNode) else 300
    (tmp_path / "file").write_text("content")
    program = await node.load(c_program("files"))
    dirs = [Dir(tmp_path, "/data")]

    async def some(count):
        for _ in range(count // AT_ONCE):
            await asyncio.gather(
                *(ends(node, program, args=["read", "/data/file"], dirs=dirs) for _ in range(AT_ONCE))
            )
        await idle(node)

    await some(spawns)
    before = Footprint()
    await some(spawns)
    Footprint().assert_no_more_than(before, megabytes=12)


@pytest.mark.nightly
async def test_unreferenced_programs_are_freed():
    """The native code of these programs is freed, too."""
    async with Node(runners=1, cache=False) as node:

        async def some(numbers):
            for number in numbers:
                await ends(node, b'(module (func (export "_start") (drop (i32.const %d))))' % number)

        await some(range(400))
        before = Footprint()
        await some(range(400, 1000))
        Footprint().assert_no_more_than(before, megabytes=30)


@pytest.mark.slow
async def test_repeatedly_opening_and_closing_a_node_leaks_no_memory_or_threads():
    async def one():
        async with Node(runners=2) as node:
            await ends(node, exiting(0))
            await node.spawn(SPIN)
            await node.spawn(SLEEPING)

    threads = set(threading.enumerate())  # the node of `wetware.run` outlives the test that started it
    for _ in range(5):
        await one()
    before = Footprint()
    for _ in range(30):
        await one()
    Footprint().assert_no_more_than(before, megabytes=12)
    assert not [thread for thread in set(threading.enumerate()) - threads if thread.name.startswith("ww-")]


async def test_ended_process_is_freed_without_gc(node):
    """Only the caller references an ended process, so refcounting frees it."""
    gc.collect()
    gc.disable()
    try:
        await _hold_and_let_go(node)
    finally:
        gc.enable()


async def _hold_and_let_go(node):
    program = await node.load(saying("x"))
    references = []
    for options in ({}, {"limits": Limits(deadline=3600)}, {"stdin": "pipe"}):
        for _ in range(5):
            process = await node.spawn(program, stdout="capture", **options)
            await process.wait()
            references.append(weakref.ref(process))
            del process
    process = await node.spawn(SLEEPING, limits=Limits(deadline=3600))
    await asyncio.sleep(0)
    process.kill()
    await process.wait()
    references.append(weakref.ref(process))
    del process
    node._running_components[2]._scheduler.clock._remove_stale_timers()
    await until(lambda: not [reference for reference in references if reference() is not None])
    assert [reference() for reference in references if reference() is not None] == []


async def test_closed_node_and_its_objects_are_collected():
    async with Node(runners=2) as node:
        processes = [await node.spawn(program) for program in (SPIN, SLEEPING, READING)]
    references = [weakref.ref(process) for process in processes]
    del processes, node
    gc.collect()
    assert [reference() for reference in references if reference() is not None] == []


@pytest.mark.slow
def test_node_keeps_working_if_the_garbage_collector_runs_at_every_allocation():
    """This includes collections during host calls, on a fiber's stack."""
    done = run_python(
        """
import asyncio, gc, sys
from node_guests import *
from wetware import Node

class Loop:
    def __init__(self): self.me = self
    def __del__(self): sum(range(50))

async def main():
    async with Node(runners=2) as node:
        kinds = saying("hello\\n"), sleeping(1), exiting(3), TRAP, SPIN, FLOODING
        programs = [await node.load(kind) for kind in kinds]
        gc.set_threshold(1, 1, 1)
        for _ in range(15):
            crowd = [await node.spawn(p, stdout="capture") for p in programs]
            Loop()
            for process in crowd[-2:]:
                process.kill()
            for process in crowd:
                await process.wait()
        assert node.ps() == []
asyncio.run(main())
print("done")
"""
    )
    assert (done.returncode, done.stdout) == (0, b"done\n"), done.stderr.decode()[-3000:]


@pytest.mark.slow
def test_exception_in_a_finalizer_does_not_disturb_a_running_guest():
    done = run_python(
        """
import asyncio, gc, sys
from node_guests import *
from wetware import Node

sys.unraisablehook = lambda _: None
class Loop:
    def __init__(self): self.me = self
    def __del__(self): raise KeyboardInterrupt

async def main():
    async with Node(runners=2) as node:
        program = await node.load(saying("hello\\n"))
        gc.set_threshold(5, 1, 1)
        for _ in range(200):
            Loop()
            assert await (await node.spawn(program, stdout="null")).wait() == 0
asyncio.run(main())
print("done")
"""
    )
    assert (done.returncode, done.stdout) == (0, b"done\n"), done.stderr.decode()[-3000:]


@pytest.mark.slow
def test_host_program_can_exit_even_if_it_never_closes_its_node():
    """The event loop closes before the node. That is misuse, but must not hang."""
    done = run_python(
        """
import asyncio
from node_guests import *
from wetware import Node

async def main():
    node = await Node(runners=2).__aenter__()
    await node.spawn(SPIN)
    await node.spawn(SLEEPING)
    await (await node.spawn(exiting(0))).wait()
    return node

node = asyncio.run(main())
print("left", flush=True)
""",
        timeout=40,
    )
    assert (done.returncode, done.stdout) == (0, b"left\n"), done.stderr.decode()[-3000:]
