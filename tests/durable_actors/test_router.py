"""The bounds of `durable_actors/node/router.py`."""

import asyncio
import gc
from types import SimpleNamespace

import pytest
from virtual_time import in_virtual_time

from wetware.cluster.net.dialer import UnreachableError
from wetware.durable_actors.core.records import ClassKeys
from wetware.durable_actors.core.routing import Routes
from wetware.durable_actors.core.turn import Request, Status
from wetware.durable_actors.node.router import MAX_FORWARDED_PER_ACCOUNT, Router
from wetware.work.core.replicas import ReadyReplica


@in_virtual_time
async def test_calls_that_wait_for_one_key_do_not_delay_those_of_other_keys():
    arrived = []
    is_free = asyncio.Event()

    async def call(*, request):
        arrived.append((request["key"], request["attempt"]))
        await is_free.wait()
        return SimpleNamespace(response=SimpleNamespace(status=1, reason="", time=0))

    async def reach(_peer, _account):
        return SimpleNamespace(call=call)

    router = Router("me", reach)
    router.holds_lease = lambda _number: True
    host = SimpleNamespace(routes=Routes(), keys=ClassKeys("ada", "Cart"))
    host.routes.update([ReadyReplica(0, "other", 1, 1)], 0.0)
    busy = [("busy", number) for number in range(MAX_FORWARDED_PER_ACCOUNT + 1)]
    sending = [
        asyncio.create_task(router.send(host, Request("Cart", key, "add", b"", "", attempt=number)))
        for key, number in [*busy, ("idle", 0)]
    ]
    await asyncio.sleep(1)
    assert ("idle", 0) in arrived
    is_free.set()
    await asyncio.gather(*sending)
    router.close()
    assert [each for each in arrived if each[0] == "busy"] == busy


@in_virtual_time
async def test_call_does_not_overtake_those_that_are_still_reaching_the_owner():
    arrived = []
    delays = [1, 3]

    async def call(*, request):
        arrived.append(request["attempt"])
        return SimpleNamespace(response=SimpleNamespace(status=1, reason="", time=0))

    async def reach(_peer, _account):
        await asyncio.sleep(delays.pop(0))
        return SimpleNamespace(call=call)

    router = Router("me", reach)
    router.holds_lease = lambda _number: True
    host = SimpleNamespace(routes=Routes(), keys=ClassKeys("ada", "Cart"))
    host.routes.update([ReadyReplica(0, "other", 1, 1)], 0.0)

    async def send(number, delay):
        await asyncio.sleep(delay)
        await router.send(host, Request("Cart", "a", "add", b"", "", attempt=number))

    await asyncio.gather(send(0, 0), send(1, 0.5), send(2, 2))
    router.close()
    assert arrived == [0, 1, 2]


@pytest.mark.parametrize("unreachable_after", [0.25, 5])
@in_virtual_time
async def test_owner_that_is_lost_while_it_is_being_reached_is_no_internal_error(unreachable_after):
    async def reach(_peer, _account):
        await asyncio.sleep(unreachable_after)
        raise UnreachableError("the node is gone")

    unhandled, loop = [], asyncio.get_running_loop()
    loop.set_exception_handler(lambda _loop, context: unhandled.append(context))
    router = Router("me", reach)
    router.holds_lease = lambda _number: loop.time() < 0.1
    host = SimpleNamespace(routes=Routes(), keys=ClassKeys("ada", "Cart"))
    host.routes.update([ReadyReplica(0, "other", 1, 1)], 0.0)
    responses = await asyncio.gather(
        *(router.send(host, Request("Cart", key, "add", b"", "")) for key in "ab")
    )
    await asyncio.sleep(10)
    router.close()
    gc.collect()
    assert ([each.status for each in responses], unhandled) == ([Status.NOT_RUN] * 2, [])
