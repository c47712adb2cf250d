"""Calls that are answered within the caller's time slice. The host's work is not charged to the guest."""

import asyncio
import textwrap
import time
from threading import get_ident

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Limits, Node
from wetware.process.reasons import Exited, Killed
from wetware.schema.process_capnp import BytecodeCache_Server
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.scheduling.loop_thread import LoopThread

CAP = 60

pytestmark = PYTHON_GUESTS

BRIEF = b'(module (func (export "_start")))'

ASK_AND_SPIN = """
    import asyncio
    from wetware.guest import connect
    from wetware.schema.process_capnp import BytecodeCache

    async def main():
        async with connect() as host:
            asked = host.capability("asked", BytecodeCache)
            while not (await asked.has(cid=b"")).has:
                pass
            print("enough", flush=True)
            while {forever}:
                pass

    asyncio.run(main())
"""


class Asked(BytecodeCache_Server):
    """Runs an action on each call within a slice, and returns True after `wanted` such calls."""

    def __init__(self, do=lambda: None, wanted=5):
        self.do = do
        self.wanted = wanted
        self.within = 0

    async def has(self, *, cid, context):
        if CURRENT_FIBERS.get(get_ident()) is not None:
            self.within += 1
            self.do()
        return {"has": self.within >= self.wanted}

    async def put(self, **_):
        raise NotImplementedError

    get = part = put


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


async def begun(node, tmp_path, asked, *, forever=False, **options):
    source = tmp_path / "program.py"
    source.write_text(textwrap.dedent(ASK_AND_SPIN).format(forever=forever))
    return await node.spawn(
        source, stdout="capture", stderr="capture", capabilities={"asked": asked}, **options
    )


async def test_host_answers_a_call_before_the_time_slice_of_the_calling_guest_ends(node, tmp_path):
    asked = Asked()
    process = await begun(node, tmp_path, asked)
    async with asyncio.timeout(CAP):
        assert await process.monitor() == Exited(0)
    assert asked.within == 5


async def test_spawning_a_guest_during_the_time_slice_of_another_guest_restores_the_scheduler_state(
    node, tmp_path, monkeypatch
):
    """The thread's current fiber and the preemption ticks are restored afterwards."""
    brief = await node.load(BRIEF)
    # Otherwise one slow start would send the following ones to a runner thread.
    monkeypatch.setattr(LoopThread, "should_start_inline", lambda _, fiber: fiber.program is brief)
    nested = []

    def spawn():
        fiber = CURRENT_FIBERS[get_ident()]
        spawning = node.spawn(brief)
        with pytest.raises(StopIteration):
            spawning.send(None)
        nested.append(CURRENT_FIBERS.get(get_ident()) is not fiber)

    asked = Asked(spawn)
    process = await begun(node, tmp_path, asked, forever=True)
    async with asyncio.timeout(CAP):
        assert await process.stdout.read(7) == b"enough\n"
        process.kill()
        assert await process.monitor() == Killed()
    assert nested == [True] * 5


@pytest.mark.slow
async def test_handler_cpu_time_is_not_charged_to_the_caller(node, tmp_path):
    spent = 0.0

    def burn():
        nonlocal spent
        until = time.thread_time() + 0.3
        while time.thread_time() < until:
            pass
        spent += 0.3

    asked = Asked(burn, wanted=10)
    process = await begun(node, tmp_path, asked, limits=Limits(cpu=2.5))
    async with asyncio.timeout(CAP):
        assert await process.monitor() == Exited(0)
    assert spent > 2.5


async def test_handler_can_kill_its_caller(node, tmp_path):
    asked = Asked(lambda: process.kill(), wanted=1)  # noqa: PLW0108 - it is there by then
    process = await begun(node, tmp_path, asked, forever=True)
    async with asyncio.timeout(CAP):
        assert await process.monitor() == Killed()
    assert process.stdout.read_nowait() == b""
