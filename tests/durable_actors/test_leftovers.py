"""A call that succeeds has done all its work, and nothing that it leaves reaches the next key."""

import asyncio
import concurrent.futures
import contextvars
import dataclasses
import functools
import logging.handlers
import multiprocessing.pool
import queue
import threading
import time
import uuid
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

from wetware.durable_actors.core.turn import Request
from wetware.durable_actors.node.turn_process import Launched, Turn, TurnCalls, TurnProcess, WornOutError
from wetware.errors import BrokenError
from wetware.guest import keyed
from wetware.process.reasons import Limit

pytestmark = PYTHON_GUESTS

CACHE = {}
"""A module's variable, which lasts as long as its process."""
SLOW = pytest.mark.slow


@functools.cache
def pool():
    return multiprocessing.pool.ThreadPool(2)


@functools.cache
def processes():
    return concurrent.futures.ProcessPoolExecutor(1)


@dataclasses.dataclass
class Line:
    created = 0


class Order:
    count = 0

    def __init__(self):
        self.steps = []

    def process(self):
        return CACHE.setdefault("process", uuid.uuid4().hex)

    def read(self):
        return self.steps, Order.count, Line.created

    async def _confirm(self):
        await asyncio.sleep(0)
        await keyed.actor("other").note()

    async def _stream(self, delay):
        await asyncio.sleep(delay)
        try:
            yield 1
        finally:
            await asyncio.sleep(0.01)
            self.steps.append("closed")

    async def drop_stream(self, pauses):
        async for _ in self._stream(0):
            break
        for _ in range(pauses):
            await asyncio.sleep(0)

    async def leave_through_thread(self):
        loop, is_ending = asyncio.get_running_loop(), threading.Event()

        def submit():
            is_ending.wait()
            asyncio.run_coroutine_threadsafe(self._stall(), loop)

        threading.Thread(target=submit).start()
        loop.call_soon(is_ending.set, context=contextvars.Context())

    async def _stall(self):
        await asyncio.Event().wait()

    def _block(self):
        threading.Event().wait()

    def _tick(self):
        asyncio.get_running_loop().call_soon(self._tick)

    def note(self):
        self.steps.append("noted")

    async def leave(self, what):
        self.note()
        keyed.emit(what)
        loop = asyncio.get_running_loop()
        CACHE["left"] = {
            "task": lambda: asyncio.create_task(self._confirm()),
            "library's function": lambda: asyncio.ensure_future(asyncio.sleep(3600)),
            "gather": lambda: asyncio.gather(asyncio.Event().wait(), return_exceptions=True),
            "item": lambda: asyncio.ensure_future(anext(self._stream(3600))),
            "timer": lambda: loop.call_later(3600, self.note),
            "built-in timer": lambda: loop.call_at(loop.time() + 3600, self.steps.append, 1),
            "partial": lambda: loop.call_later(3600, functools.partial(keyed.emit, 1)),
            "callback": self._tick,
            "thread": lambda: threading.Thread(target=self._block, daemon=True).start(),
            "library's thread": lambda: threading.Thread(target=time.sleep, args=[3600]).start(),
            "thread's timer": lambda: threading.Timer(3600, self.note).start(),
            "executor": lambda: concurrent.futures.ThreadPoolExecutor().submit(time.sleep, 3600),
            "pool": lambda: pool().apply_async(time.sleep, [3600]),
            "process pool": lambda: processes().submit(time.sleep, 3600),
            "class": lambda: setattr(Order, "count", 1),
            "other class": lambda: setattr(Line, "created", 1),
            "new attribute": lambda: setattr(Order, "seen", None),
        }[what]()

    async def raise_and_leave(self):
        Order.count += 1
        CACHE["left"] = asyncio.create_task(self._confirm())
        raise LookupError("its own error")

    async def finish(self, what):
        await getattr(self, f"_{what}")()
        self.steps.append(what)

    async def _cancelled(self):
        asyncio.create_task(self._confirm()).cancel()
        asyncio.get_running_loop().call_later(3600, self.note).cancel()
        async with asyncio.timeout(3600), asyncio.TaskGroup() as tasks:
            tasks.create_task(asyncio.sleep(0.001))

    async def _finaliser(self):
        async def stream():
            try:
                yield 1
            finally:
                await asyncio.sleep(0)

        async for _ in stream():
            break

    async def _idle_executor(self):
        executor = CACHE.setdefault("executor", concurrent.futures.ThreadPoolExecutor(2))
        await asyncio.get_running_loop().run_in_executor(executor, self.read)
        pool().map(abs, range(9))
        await asyncio.to_thread(self.read)

    async def _idle_processes(self):
        assert await asyncio.wrap_future(processes().submit(repr, Line())) == "Line()"

    async def _thread_of_library(self):
        CACHE["listener"] = logging.handlers.QueueListener(queue.Queue())
        CACHE["listener"].start()

    async def _joined_thread(self):
        thread = threading.Thread(target=self.read)
        thread.start()
        thread.join()

    async def _same_value(self):
        Order.count = 0

    def soon(self):
        asyncio.get_running_loop().call_soon(self.note)

    def leave_callback(self):
        CACHE["future"] = asyncio.get_running_loop().create_future()
        CACHE["future"].add_done_callback(lambda _: keyed.emit("of an earlier turn"))

    async def release(self):
        CACHE["future"].set_result(None)
        await asyncio.sleep(0)
        await asyncio.to_thread(keyed.emit, "its own")

    def keep(self, size):
        self.value = bytes(size)

    def survive(self):
        try:
            bytes(1 << 30)
        except MemoryError:
            self.note()

    def fill(self):
        blocks = []
        for size in 1 << 20, 1 << 14:
            try:
                while True:
                    blocks.append(bytes(size))
            except MemoryError:
                pass

    def page(self):
        return "x" * 900_000


@pytest.fixture
async def orders(node):
    return await node.actors.register(Order, limits={"memory": "128MiB"})


@pytest.mark.parametrize(
    ("what", "text", "is_replaced"),
    [
        ("task", r"left the task Order\._confirm", False),
        pytest.param("library's function", r"left a task from line \d+ of Order\.leave", False, marks=SLOW),
        pytest.param("gather", "left a task from line", False, marks=SLOW),
        pytest.param("item", "left a task from line", False, marks=SLOW),
        ("timer", r"left a timer for Order\.note", False),
        pytest.param("built-in timer", r"left a timer for list\.append", False, marks=SLOW),
        pytest.param("partial", "left a timer for emit", False, marks=SLOW),
        pytest.param("callback", r"left a callback for Order\._tick", False, marks=SLOW),
        pytest.param("thread", r"left a thread in Order\._block", True, marks=SLOW),
        pytest.param("library's thread", "left a thread from line", True, marks=SLOW),
        pytest.param("thread's timer", "left a thread from line", True, marks=SLOW),
        pytest.param("executor", "left a thread from line", True, marks=SLOW),
        pytest.param("pool", "left a call in a pool", True, marks=SLOW),
        pytest.param("process pool", "left a call in a pool", True, marks=SLOW),
        ("class", r"assigned to the class attribute Order\.count", True),
        pytest.param("other class", r"assigned to the class attribute Line\.created", True, marks=SLOW),
        pytest.param("new attribute", r"assigned to the class attribute Order\.seen", True, marks=SLOW),
    ],
)
async def test_call_that_leaves_something_fails_by_name_and_changes_nothing(orders, what, text, is_replaced):
    process = await orders["b"].process()
    with pytest.raises(ValueError, match=f"leave has {text}.*changed nothing"):
        await orders["a"].leave(what)
    assert (await orders["b"].process() != process) == is_replaced
    assert await orders["other"].read() == ([], 0, 0)
    assert [each async for each in orders["a"].events(follow=False)] == []
    assert "a" not in [each.key async for each in orders.keys()]  # noqa: SIM118 - not a mapping


async def test_method_that_raises_keeps_its_error_and_leaves_nothing(orders):
    with pytest.raises(LookupError, match="its own error"):
        await orders["a"].raise_and_leave()
    assert await orders["other"].read() == ([], 0, 0)


@SLOW
async def test_finished_work_and_that_of_libraries_do_not_count(orders, capfd):
    process = await orders["a"].process()
    steps = ["cancelled", "finaliser", "same_value", "joined_thread", "idle_executor", "thread_of_library"]
    steps.append("idle_processes")
    for what in steps * 2:
        await orders["a"].finish(what)
    await orders["a"].soon()
    assert (await orders["a"].read())[0] == [*steps, *steps, "noted"]
    assert await orders["a"].process() == process
    assert "warning" not in capfd.readouterr().err


@SLOW
async def test_cleanup_of_a_dropped_generator_is_part_of_the_call(orders):
    for pauses in range(4):
        await orders["a"].drop_stream(pauses)
    assert (await orders["a"].read())[0] == ["closed"] * 4


@SLOW
async def test_task_that_an_ending_thread_starts_fails_the_call(orders):
    with pytest.raises(ValueError, match=r"has left (the task Order\._stall|a thread)"):
        await orders["a"].leave_through_thread()


async def test_callback_of_an_earlier_turn_cannot_act_on_the_next_key(orders, capfd):
    await orders["a"].leave_callback()
    await orders["b"].release()
    assert [value async for _, value in orders["b"].events(follow=False)] == ["its own"]
    printed = []
    await until(
        lambda: printed.append(capfd.readouterr().err) or "after the end of leave" in "".join(printed)
    )


@SLOW
async def test_process_that_has_run_out_of_memory_is_replaced(orders):
    processes = [await orders["b"].process()]
    with pytest.raises(ValueError, match=r"cannot save self\.value \(out of memory\): .*at most \d+ bytes"):
        await orders["a"].keep(40_000_000)
    processes.append(await orders["b"].process())
    for method in orders["a"].survive, orders["a"].fill:  # they catch their errors
        await method()
        processes.append(await orders["b"].process())
    assert len(set(processes)) == 4
    assert (await orders["a"].read())[0] == ["noted"]
    assert len(await orders["b"].page()) == 900_000


async def test_turn_runs_again_if_earlier_ones_may_have_filled_the_memory():
    async def run(**_call):
        raise BrokenError("the process has ended")

    async def monitor():
        return Limit("memory", None, 1)

    process = TurnProcess(Launched(SimpleNamespace(run=run), None, monitor), TurnCalls(None))
    seen = SimpleNamespace(state=b"", head=SimpleNamespace(last=0), is_upgraded=True)
    turn = Turn(Request("Order", "a", "page", b"", ""), seen, is_read_only=False)
    assert "memory limit" in (await process.run(turn, 3600)).reply.message
    with pytest.raises(WornOutError):
        await process.run(turn, 3600)
