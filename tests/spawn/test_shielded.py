"""`shielded` lets a call that has started run to its end, whatever becomes of its caller."""

import asyncio
import contextlib
from functools import partial, wraps

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

import wetware
from wetware import BrokenError, LocalError, Proxy, exported, leash, process_of, shielded
from wetware.agents.tools import Tools
from wetware.capnp.rpc.vat import Vat
from wetware.spawn.calls.host_objects import as_capability


def in_guests(test):
    for mark in (*PYTHON_GUESTS, pytest.mark.slow):
        test = mark(test)
    return test


class Bank:
    def __init__(self):
        self.steps = []
        self.approved = asyncio.Event()

    async def _transfer(self):
        self.steps.append("withdrawn")
        try:
            await self.approved.wait()
        except asyncio.CancelledError:
            self.steps.append("torn")
            raise
        self.steps.append("deposited")

    async def plain(self):
        await self._transfer()

    @wetware.shielded
    async def transfer(self):
        await self._transfer()

    @shielded(False)
    async def poll(self):
        await self._transfer()

    def approve(self):
        self.approved.set()

    def seen(self):
        return self.steps


@shielded
class SafeBank(Bank):
    async def history(self):
        await self._transfer()
        yield "paid"


class Branch(SafeBank):
    async def added(self):
        await self._transfer()


class Spinner(SafeBank):
    async def spin(self):
        await self._transfer()
        while True:
            pass


class Override(Bank):
    async def transfer(self):
        await super().transfer()


async def give_up(call, read_steps):
    """Cancel a call once it has started."""
    task = asyncio.ensure_future(call)
    await until(read_steps)
    task.cancel()
    await asyncio.wait([task])


async def outcome(bank, proxy):
    await proxy.seen()  # behind the cancellation
    await proxy.approve()
    await until(lambda: len(bank.steps) == 2)
    return bank.steps[1]


@pytest.mark.parametrize(
    ("kind", "method", "expected"),
    [
        (Bank, "plain", "torn"),
        (Bank, "transfer", "deposited"),
        (SafeBank, "plain", "deposited"),
        (SafeBank, "poll", "torn"),
        (Branch, "added", "deposited"),
        (Override, "transfer", "deposited"),
    ],
)
@pytest.mark.parametrize("call_in", [None, "thread"])
async def test_cancellation_stops_only_a_method_that_is_not_shielded(kind, method, expected, call_in):
    bank = kind()
    proxy = Proxy(exported(exported(bank, call_in=call_in), only=[method]))
    await give_up(getattr(proxy, method)(), lambda: bank.steps)
    assert await outcome(bank, Proxy(exported(bank))) == expected


def logged(function):
    @wraps(function)
    def wrapper(*args):
        return function(*args)

    return wrapper


@pytest.mark.parametrize("form", ["function", "decorated", "partial", "bound method", "static method"])
async def test_every_form_of_a_function_can_be_shielded(form):
    bank = SafeBank()

    @shielded
    async def transfer():
        await bank.poll()

    @shielded
    class Static:
        @staticmethod
        async def __call__():
            await bank.poll()

    forms = {"function": transfer, "decorated": logged(transfer), "partial": partial(transfer)}
    forms |= {"bound method": bank.plain, "static method": Static()}
    await give_up(Proxy(as_capability(forms[form]))(), lambda: bank.steps)
    assert await outcome(bank, Proxy(exported(bank))) == "deposited"


@pytest.mark.parametrize("target", [Bank().plain, property(len), "transfer", None])
def test_anything_but_a_function_or_a_class_is_refused(target):
    with pytest.raises(LocalError, match="above a `def` or a `class`"):
        shielded(target)


async def test_stream_of_a_shielded_class_stays_cancellable():
    bank = SafeBank()
    proxy = Proxy(exported(bank))
    await give_up(anext(await proxy.history()), lambda: bank.steps)
    assert await outcome(bank, proxy) == "torn"


async def test_shielded_call_survives_the_revocation_of_its_leash():
    bank = Bank()
    leashed = leash(bank)
    call = asyncio.create_task(Proxy(leashed).transfer())
    await until(lambda: bank.steps)
    leashed.revoke()
    with pytest.raises(BrokenError):
        await call
    assert await outcome(bank, Proxy(exported(bank))) == "deposited"


@pytest.mark.guarantee("shielded-calls")
async def test_cancelled_shielded_call_keeps_its_slot_and_its_charge():
    bank = Bank()
    async with Vat(exported(bank, max_concurrent_calls=1)) as callee, Vat() as caller:
        connection, other_end = caller.connect_memory(callee)
        proxy, answers = Proxy(connection.bootstrap()), other_end.link.peer.connection.answers
        await give_up(proxy.transfer(), lambda: bank.steps)
        await until(lambda: answers.surviving)
        assert answers.running == 1
        assert answers.bytes_in > 0
        await give_up(proxy.transfer(), lambda: answers.running == 2)  # it waits, so it can be cancelled
        await until(lambda: answers.running == 1)
        bank.approve()
        assert await proxy.seen() == ["withdrawn", "deposited"]
        assert (answers.running, answers.bytes_in) == (0, 0)


async def test_shielded_calls_survive_their_connection():
    bank = Bank()
    async with Vat(exported(bank)) as callee:
        async with Vat() as caller:
            connection, other_end = caller.connect_memory(callee)
            # More than a lost connection leaves open.
            calls = [asyncio.create_task(Proxy(connection.bootstrap()).transfer()) for _ in range(40)]
            await until(lambda: len(bank.steps) == 40)
        await asyncio.gather(*calls, return_exceptions=True)
        await until(lambda: other_end.is_closed)
        bank.approve()
        await until(lambda: len(bank.steps) == 80)
    assert set(bank.steps) == {"withdrawn", "deposited"}


async def test_shielded_tool_of_an_agent_runs_to_its_end():
    bank, tools = Bank(), Tools(call_in="node")
    tools.define({"transfer": bank.transfer})
    (call,) = tools.capabilities.values()
    await give_up(Proxy(as_capability(call))("transfer", [], {}), lambda: bank.steps)
    assert await outcome(bank, Proxy(exported(bank))) == "deposited"


@in_guests
@pytest.mark.parametrize("call_in", [None, "thread"])
async def test_shielded_host_function_survives_the_end_of_its_snippet(node, call_in):
    bank = Bank()
    run = node.run("await bank.transfer()", capabilities={"bank": bank}, call_in=call_in)
    await give_up(run, lambda: bank.steps)
    await until(lambda: not node.ps())
    assert await outcome(bank, Proxy(exported(bank))) == "deposited"


@in_guests
async def test_actor_finishes_a_shielded_method_unless_it_is_killed(node):
    async with await node.actor(Branch) as bank:
        await give_up(bank.added(), bank.seen)
        await bank.approve()
        assert await until(bank.seen, lambda steps: len(steps) == 2) == ["withdrawn", "deposited"]
    async with await node.actor(Bank) as bank:
        call = asyncio.create_task(bank.transfer())
        await until(bank.seen)
        process_of(bank).kill()
        with pytest.raises(BrokenError, match="killed"):
            await call


@in_guests
async def test_limit_ends_a_shielded_method_whose_caller_has_left(node):
    async with await node.actor(Spinner, limits={"cpu": "2s"}) as bank:
        await give_up(bank.spin(), bank.seen)
        with contextlib.suppress(BrokenError):  # the reply may never leave
            await bank.approve()
        assert "cpu" in str(await process_of(bank).monitor()).lower()
