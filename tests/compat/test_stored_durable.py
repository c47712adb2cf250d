"""The durable actors and the journal that formats since 14 store keep their values and their guarantees.

`make_data.py` wrote the recorded folder `durable`, with `programs/write_durable.py`. Its clock was 400 days
behind. Each test starts the node twice, and the second start reads what the current version wrote.
"""

import asyncio
import contextlib
import json
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import FORMATS, PROGRAMS, TIMEOUT_SECONDS, opened, recorded, restore
from waiting import until

import wetware
from wetware.durable_actors.node import sweeper
from wetware.errors import BrokenError, LocalError
from wetware.schema import actors_capnp

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]

WAIT_SECONDS = 10 * TIMEOUT_SECONDS


@pytest.fixture(params=[version for version in FORMATS if version >= 14])
def expected(request, tmp_path):
    """Restore the files of a format into `tmp_path`, and provide the facts about `durable`."""
    written = recorded(request.param)
    restore(written, tmp_path)
    return json.loads((written / "expected.json").read_text(encoding="utf-8"))["durable"]


@pytest.fixture
def own(monkeypatch):
    """Provide the module with the classes that were registered."""
    monkeypatch.syspath_prepend(PROGRAMS)
    import durable_classes

    return durable_classes


@contextlib.asynccontextmanager
async def started(folder):
    """Start the node, and wait until `Cart` answers. The node may first have to compile its interpreter."""
    async with opened(folder, "durable") as client:
        while True:
            with contextlib.suppress(BrokenError):
                await client.actors["Cart"]["state"].rung()
                break
        yield client


def class_of(client, own, name):
    return client.actors.get(name, typed=[own.Line, own.Status])


async def messages_of(kind, **options):
    return [each async for each in kind.messages(**options)]


async def register_again(client, own):
    """Replace the stored programs with those that the current version builds from the same source."""
    ledgers = await client.actors.register(own.Ledger, replicas=1)
    await client.actors.register(own.Cart, capabilities={"ledgers": ledgers})


CODE = pytest.mark.parametrize("code", ["stored", "registered again"])


@CODE
@pytest.mark.usefixtures("expected")
async def test_state_keeps_its_values_types_and_shared_objects(code, own, tmp_path):
    contents = [repr(own.sample_values()), True, True]
    for count in 1, 2:
        async with started(tmp_path) as client:
            if code != "stored":
                await register_again(client, own)
            cart = class_of(client, own, "Cart")["state"]
            assert await cart.contents() == contents
            assert (await cart.add(1))[0] == count  # stores the state again


@pytest.mark.usefixtures("expected")
async def test_events_keep_their_values_and_no_number_is_used_twice(own, tmp_path):
    prices, last_of_deleted = {2: "2.20", 3: "3.30"}, 1
    for turn in range(2):
        async with started(tmp_path) as client:
            carts = class_of(client, own, "Cart")
            assert [each async for each in carts["events"].events(follow=False)] == [
                (number, own.Line(Decimal(prices[number]), own.Status.PAID))
                for number in (2 + turn, 3 + turn)
            ]
            with pytest.raises(LocalError, match="trimmed"):
                await anext(carts["events"].events(after=0))
            prices[await carts["events"].announce(Decimal("4.40"))] = "4.40"
            number = await carts["deleted"].announce(Decimal(0))
            assert number > last_of_deleted
            last_of_deleted = number


@CODE
@pytest.mark.usefixtures("expected")
async def test_pending_messages_are_delivered_once_and_before_later_ones(code, own, tmp_path):
    for last in 4, 5:
        async with started(tmp_path) as client:
            ledgers = class_of(client, own, "Ledger")
            await client.actors["Cart"]["sender"].post("main", Decimal(last))
            if code == "stored":
                await (await client.service("Ledger")).scale(1)
            else:
                await register_again(client, own)
            await until(
                lambda kind=ledgers: messages_of(kind),
                lambda found: all(each.key != "main" for each in found),
                seconds=WAIT_SECONDS,
            )
            assert await ledgers["main"].entered() == [
                (own.Line(Decimal(price), own.Status.PAID), own.Status.OPEN) for price in range(1, last + 1)
            ]


@pytest.mark.usefixtures("expected")
async def test_overdue_alarm_rings_once_and_a_later_one_waits_until_it_is_cancelled(own, tmp_path):
    for is_last in False, True:
        async with started(tmp_path) as client:
            carts = class_of(client, own, "Cart")
            [late] = await until(
                lambda kind=carts: messages_of(kind), lambda found: len(found) < 2, seconds=WAIT_SECONDS
            )
            assert (late.key, late.method, late.name, late.attempts) == ("alarms", "ring", "late", 0)
            if is_last:
                await carts["alarms"].cancel_alarm("late")
                assert await messages_of(carts) == []
            assert await carts["alarms"].rung() == [own.Status.OPEN]


@pytest.mark.usefixtures("expected")
async def test_message_that_was_given_up_stays_failed_and_is_delivered_once_when_retried(own, tmp_path):
    for is_last in False, True:
        async with started(tmp_path) as client:
            ledgers = class_of(client, own, "Ledger")
            await (await client.service("Ledger")).scale(1)
            await ledgers["locked"].lock(False)
            # Once the other messages are gone, the node has considered this one too.
            [failed] = await until(
                lambda kind=ledgers: messages_of(kind), lambda found: len(found) < 2, seconds=WAIT_SECONDS
            )
            assert (failed.key, failed.method, failed.sender) == ("locked", "enter", "Cart/sender")
            assert (failed.has_failed, failed.attempts) == (True, 5)
            assert "the ledger is locked" in failed.error
            assert await ledgers["locked"].entered() == []
            if is_last:
                assert await ledgers.retry() == 1
                await until(
                    lambda kind=ledgers: messages_of(kind), lambda found: not found, seconds=WAIT_SECONDS
                )
                line = own.Line(Decimal("9.90"), own.Status.PAID)
                assert await ledgers["locked"].entered() == [(line, own.Status.OPEN)]


async def test_repeated_call_of_a_client_gets_the_reply_of_its_receipt(expected, own, tmp_path, monkeypatch):
    monkeypatch.setattr(sweeper, "RECEIPT_SECONDS", 10**10)  # as if the call had just been made
    request = actors_capnp.Request.read(bytes.fromhex(expected["repeated call"]))
    for count in 7, 8:  # the recorded call has added 5, and a later one 1
        async with started(tmp_path) as client:
            carts = class_of(client, own, "Cart")
            assert (await carts["client"].add(1))[0] == count
            with monkeypatch.context() as patch:  # so that the handle decodes the reply to that request
                patch.setattr("wetware.durable_actors.client.request_fields", lambda _: request)
                assert await carts["client"].add(0) == [5, own.Line(Decimal(5), own.Status.OPEN)]


@pytest.mark.usefixtures("expected")
async def test_retried_job_gets_the_reply_of_its_receipt(tmp_path):
    for is_last in False, True:
        async with started(tmp_path) as client:
            if is_last:
                await client.store.put("shop/open", "yes")
            await (jobs := await client.jobs("orders")).retry("order")
            result = await jobs.result("order", wait="10m")
            if is_last:
                assert result.value == [5, "5"], result
            else:
                assert "the shop is closed" in result.stderr
            assert (await client.actors["Cart"]["job"].add(0))[0] == 6  # a later call has added 1


class Shop:
    """The worker of the recorded function. It records each call with its idempotency key."""

    def __init__(self):
        self.calls = []

    def _record(self, method):
        self.calls.append((method, wetware.idempotency_key()))
        return method

    def charge(self, item):
        return self._record("charge")

    def reserve(self, item):
        return self._record("reserve")

    def catalogue(self):
        return self._record("catalogue")

    def ship(self):
        return self._record("ship")


async def test_interrupted_function_gets_its_journalled_replies_and_repeats_only_its_open_call(
    expected, tmp_path
):
    async with opened(tmp_path, "durable", work=False) as client:
        calls = (await client.functions.details("checkout")).calls
        assert [(each.call, each.raised) for each in calls] == [
            ("shop.charge", ""),
            ("shop.reserve", "ValueError"),
            ("shop.catalogue", ""),
            ("cart.add", ""),
        ]
    async with started(tmp_path) as client:
        worker = asyncio.create_task(client.provide("cluster/shop", shop := Shop()))
        try:
            result = await client.functions.wait("checkout")
        finally:
            worker.cancel()
            await asyncio.wait([worker])
        receipt = {"item": "tea", "price": Decimal("1.10")}
        assert result.value == [receipt, "there is no milk", True, 1, "ship"], result
        assert shop.calls == [("ship", expected["idempotency key"])]
        assert (await client.actors["Cart"]["function"].add(0))[0] == 1
