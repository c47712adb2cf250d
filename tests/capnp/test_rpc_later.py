"""Handlers that return `hooks.LATER`, and answer through the call's context afterwards."""

import asyncio

import pytest
from lab import Lab, pair
from lab_capnp import Echo
from waiting import until

from wetware.capnp.hooks import LATER
from wetware.capnp.rpc.exceptions import CallError, FailedError
from wetware.capnp.runtime import outcome


class Postponing(Lab):
    """Postpones pings until `answer` is called."""

    def __init__(self):
        super().__init__()
        self.calls = []

    async def ping(self, *, n, context):
        self.calls.append((n, context))
        return LATER

    async def child(self, *, name, context):
        self.calls.append((name, context))
        return LATER

    def answer(self, **fields):
        (_, context) = self.calls.pop(0)
        context.finish(outcome(Echo.PingResults.Builder, fields), None)


async def test_postponed_call_is_answered_through_its_context():
    server = Postponing()
    mine, _ = pair(server)
    echo = mine.bootstrap(Echo)
    calls = [echo.ping(n=n) for n in range(3)]
    await until(lambda: len(server.calls) == 3)
    server.calls.reverse()  # the order does not matter
    assert not any(call.done for call in calls)
    for n in (20, 10, 0):
        server.answer(n=n)
    assert [(await call).n for call in calls] == [0, 10, 20]


async def test_postponed_call_fails_with_the_given_error():
    server = Postponing()
    mine, _ = pair(server)
    call = mine.bootstrap(Echo).ping(n=1)
    await until(lambda: server.calls)
    server.calls[0][1].finish(None, FailedError("there is nothing"))
    with pytest.raises(CallError, match="there is nothing"):
        await call


async def test_answer_to_a_postponed_call_is_ignored_after_the_call_is_cancelled():
    server = Postponing()
    mine, _ = pair(server)
    call = mine.bootstrap(Echo).ping(n=1)
    await until(lambda: server.calls)
    _, context = server.calls[0]
    assert not context.done
    call.cancel()
    await until(lambda: context.done)
    server.answer(n=5)  # no effect
    await asyncio.sleep(0)
    with pytest.raises(CallError):
        await call


async def test_pipelined_calls_wait_for_a_postponed_call():
    server = Postponing()
    mine, _ = pair(server)
    call = mine.bootstrap(Echo).child(name="x").child.ping(n=1)
    await until(lambda: server.calls)
    assert not call.done
    _, context = server.calls.pop()
    context.finish(outcome(Echo.ChildResults.Builder, {"child": Lab()}), None)
    assert (await call).n == 2
