"""Calls that queue for a busy key wait at their sender for any time."""

import asyncio

import pytest
from virtual_time import in_virtual_time

from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.room import STALL_SECONDS
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.durable_actors.caller import Caller, new_call_id
from wetware.durable_actors.core.turn import Reply, Request, Response, Status
from wetware.durable_actors.granted import ActorGrant, GrantedActor
from wetware.durable_actors.node.server import ActorHostServer, ActorsServer
from wetware.durable_actors.wire import request_fields

OPTIONS = Options(
    limits=Limits(calls_in=70, calls_out=64, call_bytes_in=150_000, call_bytes_out=100_000), keep_alive=0
)


class BusyKey:
    """Stands for an account's actors."""

    account = "ada"

    def __init__(self):
        self.records = self
        self.arrived = []
        self.is_free = asyncio.Event()

    async def send(self, next_attempt):
        return await self.call_here(next_attempt())

    async def call_here(self, request):
        self.arrived.append(request.method)
        await self.is_free.wait()
        return Response(Status.DONE, Reply(b"null"))


@pytest.mark.parametrize("size", [10, 30_000])
@pytest.mark.parametrize("sender", ["client", "node", "holder of a grant"])
@in_virtual_time
async def test_calls_beyond_the_room_of_a_connection_wait_for_a_busy_key(sender, size):
    key = BusyKey()
    server = {
        "client": ActorsServer(lambda: key),
        "node": ActorHostServer(lambda: key),
        "holder of a grant": GrantedActor(Caller(key), ActorGrant("Cart", "a")),
    }[sender]
    mine, theirs = Vat(options=OPTIONS).connect_memory(Vat(server, options=OPTIONS))
    target = mine.bootstrap(server._client)

    async def call(method):
        if isinstance(server, GrantedActor):
            return await target.call(method=method, arguments=bytes(size))
        return await target.call(
            request=request_fields(Request("Cart", "a", method, bytes(size), new_call_id()))
        )

    methods = [f"add{number}" for number in range(80)]
    calls = [asyncio.ensure_future(call(method)) for method in methods]
    await asyncio.sleep(3 * STALL_SECONDS)
    assert 0 < len(key.arrived) < OPTIONS.limits.calls_out  # which leaves room for other calls
    assert not any(each.done() for each in calls)
    key.is_free.set()
    await asyncio.gather(*calls)
    assert key.arrived == methods
    await mine.close()
    await theirs.closed()
