"""A waiter that leaves neither stops shared work nor makes its failure a logged traceback."""

import asyncio
import gc

import pytest

from wetware.base.uninterrupted import shield


@pytest.fixture
async def logged():
    loop, messages = asyncio.get_running_loop(), []
    handler = loop.get_exception_handler()
    loop.set_exception_handler(lambda _, context: messages.append(context["message"]))
    yield messages
    loop.set_exception_handler(handler)


async def test_failure_after_a_waiter_has_left_reaches_the_other_and_is_not_logged(logged):
    work = asyncio.Future()
    leaving, staying = shield(work), shield(work)
    leaving.cancel()
    await asyncio.sleep(0)
    work.set_exception(OSError("refused"))
    with pytest.raises(OSError, match="refused"):
        await staying
    assert logged == []


async def test_failure_that_nobody_retrieves_is_logged(logged):
    work = asyncio.Future()
    shield(work).cancel()
    await asyncio.sleep(0)
    work.set_exception(OSError("refused"))
    del work
    gc.collect()
    assert logged == ["Future exception was never retrieved"]


async def test_waiter_gets_the_result_or_the_cancellation_of_the_work():
    assert await shield(asyncio.sleep(0, "done")) == "done"
    work = asyncio.Future()
    waiter = shield(work)
    work.cancel()
    await asyncio.wait([waiter])
    assert waiter.cancelled()
