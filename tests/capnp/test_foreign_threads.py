"""A capability or a call raises in another thread than its event loop's."""

import asyncio
import threading

import pytest
from lab import Lab, pair
from lab_capnp import Echo
from other_loop import other_loop

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import Membrane
from wetware.errors import LocalError

FOREIGN = "belongs to an event loop in another thread"


@pytest.fixture(params=["local", "remote", "wrapped local", "wrapped remote"])
async def served(request):
    lab = Lab()
    mine, theirs = pair(lab)
    echo = mine.bootstrap(Echo) if "remote" in request.param else Echo(hook_of(lab))
    await echo.ping(n=0)
    yield lab, Membrane().wrap(echo) if "wrapped" in request.param else echo
    await mine.close()
    await theirs.closed()


async def test_call_from_another_thread_raises_and_is_not_delivered(served):
    lab, echo = served
    async with other_loop() as there:
        with pytest.raises(LocalError, match=FOREIGN):
            await there(lambda: echo.hold(cap=Lab()))
    assert (await echo.ping(n=1)).n == 2
    assert lab.cap is None


async def test_running_call_cannot_be_awaited_pipelined_on_or_cancelled_in_another_thread(served):
    lab, echo = served
    waiting = echo.wait()
    promised = Echo(waiting._pipeline(0))
    await lab.waiting.wait()

    async def cancel():
        waiting.cancel()

    async with other_loop() as there:
        for use in (lambda: waiting), (lambda: promised.ping(n=0)), cancel:
            with pytest.raises(LocalError, match=FOREIGN):
                await there(use)
    assert not waiting.done
    waiting.cancel()


def test_capability_follows_its_event_loop_to_another_thread():
    async def create():
        return Echo(hook_of(Lab()))

    async def ping():
        results.append((await echo.ping(n=1)).n)

    results = []
    with asyncio.Runner() as runner:
        echo = runner.run(create())
        thread = threading.Thread(target=runner.get_loop().run_until_complete, args=[ping()])
        thread.start()
        thread.join()
    assert results == [2]
