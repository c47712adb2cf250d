"""Walks the damaged memory of a real interpreter, and decodes the damaged replies of a worker."""

import json
import random
import struct
from dataclasses import astuple

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from waiting import until

from wetware import Node
from wetware.process.call_stacks import (
    MAX_CALL_STACKS,
    MAX_DEPTH,
    MAX_NAME_LENGTH,
    MAX_TOTAL_FRAMES,
    CallStack,
    ProcessStack,
    StackFrame,
)
from wetware.process.reasons import MAX_FRAMES
from wetware.wasm.isolation.messages import MAX_MESSAGE_BYTES, MessageError
from wetware.wasm.isolation.stack_requests import decode_stack, encode_stack
from wetware.wasm.python.stack_layout import StackLayout, find_layout, layout_of
from wetware.wasm.python.stack_reader import MAX_LINE_TABLE_BYTES, MAX_VISITS, walk
from wetware.wasm.unsafe.memory import Buffer

pytestmark = pytest.mark.search

PROGRAM = """\
import asyncio, threading
async def rows():
    await asyncio.sleep(600)
    yield
async def läs():
    async for _ in rows(): pass
async def main():
    tasks = asyncio.create_task(läs()), asyncio.create_task(läs(), name="名前")
    await asyncio.sleep(0)
    thread.join()
(thread := threading.Thread(target=threading.Event().wait, args=[600])).start()
asyncio.run(main())
"""
WALKS_PER_SEED = 100
MAX_READS = 40 * MAX_VISITS
MAX_BYTES = MAX_LINE_TABLE_BYTES + 1200 * MAX_VISITS  # two names, and a part of a line table
STRANGE = [-1, 1 << 64, 1.5, "\ud800", "\x1b" * 999, None, True, [], {}, [[]] * 999]


class WatchedMemory:
    """A region that has only the methods for reading, and records their use."""

    def __init__(self, region):
        self.region, self.words, self.reads, self.bytes = region, set(), 0, 0

    def read(self, offset, length):
        content = self.region.read(offset, length)
        self.reads += 1
        self.bytes += length
        self.words.update(range(offset & ~3, offset + min(length, 16), 4))
        return content

    def read_u32(self, offset):
        return int.from_bytes(self.read(offset, 4), "little")


def assert_is_bounded_and_printable(stack):
    stacks = (*stack.threads, *stack.tasks)
    frames = [frame for each in stacks for frame in each.frames]
    assert max(len(stack.threads), len(stack.tasks)) <= MAX_CALL_STACKS
    assert len(frames) <= MAX_TOTAL_FRAMES
    assert all(len(each.frames) <= MAX_DEPTH for each in stacks)
    assert all(0 <= each.line < 1 << 32 for each in frames)
    for name in {each.name for each in stacks} | {
        name for each in frames for name in (each.function, each.file)
    }:
        assert name.isprintable()
        assert len(name) <= MAX_NAME_LENGTH
    assert len(stack.backtrace()) <= MAX_FRAMES


def checked_walk(memory, layout):
    watched = WatchedMemory(memory)
    stack = walk(watched, layout)
    assert watched.reads <= MAX_READS
    assert watched.bytes <= MAX_BYTES
    assert_is_bounded_and_printable(stack)
    assert decode_stack(encode_stack(stack)) == stack
    return stack


@pytest.fixture
async def stuck(shared_node, tmp_path):
    """A copy of the memory of a process with threads and tasks, and the parts of its interpreter."""
    (path := tmp_path / "stuck.py").write_text(PROGRAM)
    async with shared_node(Node) as node, await node.spawn(path) as process:
        await until(process.stack, lambda stack: "Thread.join" in str(stack) and "Event.wait" in str(stack))
        await until(lambda: process.info().state == "waiting")
        loan = process.fiber.image_memory.mapping.loan
        return Buffer(loan.read(0, loan.size)), process.fiber.program.runner.parts


@pytest.mark.guarantee("stacks")
@NEEDS_PYTHON_GUESTS
@pytest.mark.seeds(range(100), quick=1)
def test_walk_of_fuzzed_memory_is_bounded_and_printable(stuck, seed):
    (memory, parts), random_ = stuck, random.Random(seed)
    layout, watched = layout_of(parts), WatchedMemory(memory)
    intact = walk(watched, layout)
    assert (len(intact.threads), len(intact.tasks), intact.truncated) == (2, 3, False)
    places = sorted(watched.words)
    originals = {place: memory.read_u32(place) for place in places}
    edges = [0, 1, 255, memory.size - 4, memory.size - 1, memory.size, 1 << 31, (1 << 32) - 1]
    changed = 0
    for _ in range(WALKS_PER_SEED):
        damaged = random_.sample(places, random_.choice((1, 3, 10, 50)))
        for place in damaged:
            # Other pointers of the same walk make cycles, and objects of the wrong type.
            other = random_.choice(places)
            values = originals[other], other, random_.choice(edges), random_.getrandbits(32)
            memory.write_u32(place, random_.choice(values))
        fields = dict(zip(layout.__slots__, astuple(layout), strict=True))
        if random_.random() < 0.2:  # a saved session brings its own table of offsets
            fields[random_.choice(sorted(fields))] = random_.choice([*edges, 8, (1 << 64) - 1])
        changed += checked_walk(memory, StackLayout(**fields)) != intact
        for place in damaged:
            memory.write_u32(place, originals[place])
    assert changed > WALKS_PER_SEED / 2


@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("cycle", ["threads", "frames", "tasks"])
def test_cycle_truncates_the_stack(stuck, cycle):
    memory, parts = stuck
    at = layout_of(parts)
    item, offset = {
        "threads": (at.main_thread, at.previous_thread),
        "frames": (memory.read_u32(at.main_thread + at.current_frame), at.caller),
        "tasks": (memory.read_u32(at.main_thread + at.thread_tasks), 0),
    }[cycle]
    memory.write_u32(item + offset, item)
    stack = checked_walk(memory, at)
    assert stack.threads[0].truncated if cycle == "frames" else stack.truncated


@NEEDS_PYTHON_GUESTS
@pytest.mark.seeds(range(20), quick=1)
def test_fuzzed_image_gives_a_layout_or_none(stuck, seed):
    (memory, parts), random_ = stuck, random.Random(seed)
    start = memory.read(0, parts.landmarks.handlers).rindex(b"xdebugpy")
    for _ in range(20):
        content = bytearray(memory.read(start, random_.choice((8, 760, 800, 400_000))))
        for _ in range(random_.randrange(20)):
            value = random_.choice((0, 1, 1 << 32, (1 << 64) - 1))
            struct.pack_into("<Q", content, 8 * random_.randrange(min(len(content) // 8, 95)), value)
        landmarks = parts.landmarks._replace(handlers=random_.choice((0, 1000, 1 << 32)))
        if (layout := find_layout(Buffer(bytes(content)), landmarks)) is not None:
            checked_walk(memory, layout)


@pytest.mark.guarantee("stacks")
@pytest.mark.seeds(range(100), quick=2)
def test_fuzzed_reply_of_a_worker_gives_a_bounded_stack_or_a_refusal(seed):
    random_ = random.Random(seed)
    calls = CallStack("main", (StackFrame("f", "a.py", 1),) * 20)
    for _ in range(100):
        fields = part = json.loads(encode_stack(ProcessStack((calls,), (calls,))))
        while (
            isinstance(inner := part[index := random_.randrange(len(part))], list) and random_.random() < 0.7
        ):
            part = inner
        part[index] = inner * 300 if random_.random() < 0.2 else random_.choice(STRANGE)
        content = json.dumps(fields).encode()
        try:
            stack = decode_stack(content[: random_.choice((None, None, None, 30))])
        except MessageError:
            continue
        assert_is_bounded_and_printable(stack)


def test_largest_stack_fits_into_a_message():
    calls = CallStack("t", (StackFrame("😀" * 999, "😀" * 999, 1),) * MAX_DEPTH)
    content = encode_stack(ProcessStack((calls,) * 12, (calls,) * 11))
    assert len(content) <= MAX_MESSAGE_BYTES
    stack = decode_stack(content)
    assert (stack.threads[0], stack.truncated) == (calls, True)
