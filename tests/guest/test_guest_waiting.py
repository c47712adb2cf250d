"""A Python guest that waits for its host inside a task step must not block its other work."""

import asyncio
import textwrap

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.errors import BrokenError
from wetware.process.reasons import Exited
from wetware.schema.capstore_capnp import CapStore, CapStore_Server

CAP = 60

pytestmark = PYTHON_GUESTS

BEGIN = """
    import asyncio, contextvars
    from wetware.guest import connect
    from wetware.schema.capstore_capnp import CapStore
"""
MAIN = """
    async def main():
        async with connect() as host:
            gate = host.capability("gate", CapStore)
            await work(host, gate)
    asyncio.run(main())
"""


class Gate(CapStore_Server):
    """`get` blocks until `set` is called. `set` with a capability calls it back."""

    def __init__(self):
        self.opened = asyncio.Event()
        self.asked = asyncio.Event()

    async def set(self, *, id, cap, context):  # noqa: A002 - the schema's
        if id == "open":
            self.opened.set()
        elif id == "call back":
            self.task = asyncio.create_task(self._call(cap._as(CapStore)))

    async def _call(self, store):
        await self.asked.wait()
        await store.set(id="called", cap=None)

    async def get(self, *, id, context):  # noqa: A002 - the schema's
        self.asked.set()
        if id == "wait":
            await self.opened.wait()
        return {"cap": None}


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


def written(tmp_path, work):
    path = tmp_path / "app.py"
    path.write_text("\n".join(textwrap.dedent(part) for part in (BEGIN, work, MAIN)))
    return path


async def told(node, tmp_path, work, **options):
    path, gate = written(tmp_path, work), Gate()
    process = await node.spawn(
        path, stdout="capture", stderr="capture", capabilities={"gate": gate}, **options
    )
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    assert reason == Exited(0), process.stderr.read_nowait().decode()
    return process.stdout.read_nowait().decode().split()


# Work that must make progress while a task waits for a response that depends on it.
HELD_UP = {
    "the step in which an eager task was begun": """
        async def wait(gate):
            await gate.get(id="wait")
        async def work(host, gate):
            waits = asyncio.create_task(wait(gate), eager_start=True)
            await gate.set(id="open", cap=None)
            await waits
            print("done")
        """,
    "another task": """
        async def work(host, gate):
            async def opens():
                await gate.get(id="now")
                await gate.set(id="open", cap=None)
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(gate_get(gate))
                tasks.create_task(opens())
            print("done")
        async def gate_get(gate):
            await gate.get(id="wait")
        """,
    "a timer": """
        async def work(host, gate):
            loop = asyncio.get_running_loop()
            loop.call_later(0.01, lambda: loop.create_task(opens(gate)))
            await gate.get(id="wait")
            print("done")
        async def opens(gate):
            await gate.set(id="open", cap=None)
        """,
    "a deadline": """
        async def work(host, gate):
            try:
                async with asyncio.timeout(0.01):
                    await gate.get(id="wait")
            except TimeoutError:
                print("done")
        """,
    "what the host calls": """
        class Called(CapStore.Server):
            def __init__(self, task):
                self.task = task
            async def set(self, *, id, cap, context):
                self.task.cancel()
            async def get(self, *, id, context):
                raise NotImplementedError
        async def work(host, gate):
            await gate.set(id="call back", cap=Called(asyncio.current_task()))
            try:
                await gate.get(id="wait")
            except asyncio.CancelledError:
                asyncio.current_task().uncancel()
                print("done")
        """,
    "a call that is answered by calls": """
        class Called(CapStore.Server):
            def __init__(self, gate):
                self.gate = gate
            async def set(self, *, id, cap, context):
                await self.gate.get(id="now")
                await self.gate.set(id="open", cap=None)
            async def get(self, *, id, context):
                raise NotImplementedError
        async def work(host, gate):
            await gate.set(id="call back", cap=Called(gate))
            await gate.get(id="wait")
            print("done")
        """,
}


@pytest.mark.slow
@pytest.mark.parametrize("who", HELD_UP)
async def test_blocking_call_inside_a_task_does_not_block_other_tasks(node, tmp_path, who):
    assert await told(node, tmp_path, HELD_UP[who]) == ["done"]


async def test_standard_input_is_read_while_a_task_waits(node, tmp_path):
    source = """
        import sys
        async def work(host, gate):
            loop = asyncio.get_running_loop()
            def opens():
                print(sys.stdin.read())
                loop.remove_reader(0)
                loop.create_task(opening(gate))
            loop.add_reader(0, opens)
            await gate.get(id="wait")
            print("done")
        async def opening(gate):
            await gate.set(id="open", cap=None)
        """
    assert await told(node, tmp_path, source, stdin=b"word") == ["word", "done"]


@pytest.mark.slow
async def test_handler_of_an_incoming_call_does_not_inherit_the_context_of_a_waiting_task(node, tmp_path):
    source = """
        mine = contextvars.ContextVar("mine", default="none")
        class Called(CapStore.Server):
            async def set(self, *, id, cap, context):
                print(mine.get(), asyncio.current_task() is self.task)
            async def get(self, *, id, context):
                raise NotImplementedError
        async def work(host, gate):
            called = Called()
            called.task = asyncio.current_task()
            await gate.set(id="call back", cap=called)
            mine.set("the task's")
            await gate.get(id="now")
            while gate_closed[0]:
                await gate.get(id="now")
                gate_closed[0] -= 1
        gate_closed = [100]
        """
    assert await told(node, tmp_path, source) == ["none", "False"]


async def test_guest_timers_fire_during_a_continuous_loop_of_calls(node, tmp_path):
    source = """
        async def work(host, gate):
            gone = []
            asyncio.get_running_loop().call_later(0.01, gone.append, 1)
            while not gone:
                await gate.get(id="now")
            print("done")
        """
    assert await told(node, tmp_path, source) == ["done"]


async def test_last_call_of_a_guest_is_sent_before_exit_even_if_it_is_not_awaited(node, tmp_path):
    """The call is sent in the last loop iteration."""
    source = """
        async def work(host, gate):
            gate.set(id="open", cap=None)
        """
    path, gate = written(tmp_path, source), Gate()
    process = await node.spawn(path, capabilities={"gate": gate})
    async with asyncio.timeout(CAP):
        assert await process.monitor() == Exited(0)
        await gate.opened.wait()


async def test_pending_calls_of_a_guest_fail_when_the_host_closes_the_channel(node, tmp_path):
    source = """
        from wetware.errors import BrokenError
        async def work(host, gate):
            try:
                await gate.get(id="wait")
            except BrokenError as error:
                print("broken")
        """
    path, gate = written(tmp_path, source), Gate()
    process = await node.spawn(path, stdout="capture", capabilities={"gate": gate})
    async with asyncio.timeout(CAP):
        await gate.asked.wait()
        process.channel.close()
        assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"broken\n"


async def test_guest_has_a_single_shared_connection(node, tmp_path):
    source = """
        from wetware.errors import LocalError
        from wetware.guest.channel import open_streams
        async def work(host, gate):
            async with connect() as same:
                print(same is host)
            try:
                await open_streams()
            except LocalError:
                print("refused")
        """
    assert await told(node, tmp_path, source) == ["True", "refused"]


async def test_cancelled_wait_for_a_flush_leaves_the_connection_working(node, tmp_path):
    work = """
        async def work(host, gate):
            link = asyncio.get_running_loop()._host.link
            call = asyncio.ensure_future(gate.set(id="x" * 3_000_000, cap=None))
            while not link._unsent:
                await asyncio.sleep(0)
            print(asyncio.create_task(link.wait_until_sent(), eager_start=True).cancel())
            await call
        """
    assert await told(node, tmp_path, work) == ["True"]


ACTOR = """
    class Actor:
        async def zeros(self, size):
            await asyncio.sleep(0.01)
            return bytes(size)

        def text(self, size):
            return "x" * size

        def fail_next_write(self):
            link = type(asyncio.get_running_loop()._host.link)
            link.write = lambda *_: bytes(1 << 30)

    async def work(host, gate):
        await host.provide(Actor())
        await asyncio.Event().wait()
    """


@pytest.mark.slow
async def test_bursts_of_large_replies_fit_and_a_lack_of_memory_fails_the_calls(node, tmp_path):
    spec = {"capabilities": {"gate": Gate()}, "stderr": "pipe"}
    async with await node.spawn(written(tmp_path, ACTOR), **spec) as process, asyncio.timeout(3 * CAP):
        actor = await process.capability()
        for method in actor.zeros, actor.text, actor.text:
            assert {*map(len, await asyncio.gather(*map(method, [3_000_000] * 20)))} == {3_000_000}
        await actor.fail_next_write()
        with pytest.raises(BrokenError):
            await actor.zeros(100_000)
        assert b"raise `memory`" in await process.stderr.read(1000)
