"""A leash bounds the memory of the calls that await approval."""

import asyncio
import sys

from wetware import leash
from wetware.base.values import plain_data
from wetware.schema.host_object_capnp import HostObject


class Shop:
    def order(self, items):
        return len(items)


async def test_calls_are_refused_while_large_arguments_await_approval(monkeypatch):
    monkeypatch.setattr(sys.modules[leash.__module__], "MAX_DECODED_BYTES", 10_000)
    approval = asyncio.get_running_loop().create_future()
    answers = iter([approval, True])
    shop = leash(Shop(), ask=lambda _call: next(answers)).client._as(HostObject)

    def order():
        return shop.call(method="order", arguments=plain_data.encode([[], {"items": [[]] * 500}]))

    first = order()
    assert "await approval are too large" in (await order()).message
    approval.set_result(True)
    assert not (await first).raised
    assert not (await order()).raised
