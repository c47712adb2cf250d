"""A call is a transaction: what it commits, how calls wait, and how one fails alone."""

import asyncio
import dataclasses
import sys
import time
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from waiting import until

import wetware
from wetware.durable_actors.core import turn_queue
from wetware.durable_actors.node import process_pool
from wetware.errors import LimitError, LocalError, RemoteError, WetwareError
from wetware.guest import granted, keyed
from wetware.kv.core import keyspace

pytestmark = PYTHON_GUESTS


@dataclasses.dataclass
class Line:
    item: str
    price: Decimal


class OverdrawnError(Exception):
    def __init__(self, missing):
        self.missing = missing


class Account:
    def __init__(self):
        self.balance = 100
        self.lines = []

    def deposit(self, amount):
        self.balance += amount
        return self.balance

    def buy(self, line: Line):
        self.lines.append(line)
        return self.lines

    def withdraw(self, amount):
        self.balance -= amount
        if self.balance < 0:
            raise OverdrawnError(-self.balance)

    @keyed.read_only
    def read(self):
        return self.balance

    def peek(self):
        return keyed.key(), wetware.idempotency_key()

    @keyed.read_only
    def cheat(self, how):
        if how == "state":
            self.lines.append(1)
        elif how == "emit":
            keyed.emit(1)
        else:
            keyed.send(self.deposit, 1)

    async def transfer(self, to, *, fail=False):
        self.balance -= 1
        await keyed.actor(to).deposit(1)
        if fail:
            raise ValueError("after the call")

    async def relay(self, *keys):
        await granted("gate")(keyed.key())
        return await keyed.actor(keys[0]).relay(*keys[1:]) if keys else "end"

    async def hold(self):
        before = self.balance
        await granted("gate")(keyed.key())
        self.balance = before + 1
        return self.balance

    @keyed.read_only
    async def hold_reading(self):
        await granted("gate")("reader")

    async def read_itself(self):
        self.balance = 0
        return await keyed.actor().read()

    def spin(self):
        self.balance = sum(range(10**15))

    def hoard(self):
        while True:
            self.lines.append(bytearray(1 << 20))

    def leave(self):
        self.balance = 0
        sys.exit(3)

    def large(self, size):
        self.balance += 1
        return "x" * size

    def handle(self):
        self.balance += 1
        return wetware.exported(len)


class Gate:
    """Holds the calls that arrive until it is opened."""

    def __init__(self):
        self.arrived = []
        self.opened = asyncio.Event()

    async def __call__(self, who):
        self.arrived.append(who)
        await self.opened.wait()


async def gated(node, **options):
    gate = Gate()
    held = wetware.exported(gate, max_concurrent_calls=1000)
    return gate, await node.actors.register(Account, capabilities={"gate": held}, **options)


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_state_is_stored_by_key_and_survives_a_restart(tmp_path, isolation):
    line = Line("tea", Decimal("2.50"))
    for expected in 1, 2:
        async with wetware.Node(data=tmp_path) as node:
            with pytest.raises(LocalError, match="'Account' is not registered"):
                await node.actors[Account]["a"].read()
            await node.actors.register(Account, isolation=isolation)
            assert await node.actors.get(Account, typed=[Line])["a"].buy(line) == [line] * expected
            assert await node.actors["Account"]["a"].deposit(1) == 100 + expected
            assert await node.actors["Account"]["b"].read() == 100


async def test_exception_changes_nothing_but_awaited_calls_stay(node):
    accounts = await node.actors.register(Account, errors=[OverdrawnError])
    with pytest.raises(OverdrawnError) as refused:
        await accounts["a"].withdraw(130)
    assert refused.value.missing == 30
    assert "in withdraw" in str(refused.value.__cause__)
    with pytest.raises(ValueError, match="after the call"):
        await accounts["a"].transfer("b", fail=True)
    with pytest.raises(AttributeError, match="there is no method 'depsit'"):
        await accounts["a"].depsit(1)
    with pytest.raises(TypeError, match="amount"):
        await accounts["a"].deposit()
    with pytest.raises(ValueError, match="most of them for its result"):
        await accounts["a"].large(1 << 20)
    with pytest.raises(ValueError, match="has a handle"):
        await accounts["a"].handle()
    with pytest.raises(LocalError, match="cannot pass a handle"):
        await accounts["a"].deposit(len)
    assert [await accounts[key].read() for key in "ab"] == [100, 101]
    assert [each.key async for each in accounts.keys()] == ["b"]  # noqa: SIM118


async def test_call_that_changes_nothing_writes_nothing(node):
    account = (await node.actors.register(Account))["a"]
    key, first = await account.peek()
    revision = await node.store.revision()
    assert key == "a"
    assert (await account.peek())[1] not in ("", first)
    await account.read()
    assert await node.store.revision() == revision


async def test_turns_do_not_interleave_and_survive_their_callers_timeout(node):
    gate, accounts = await gated(node)
    first, dropped, *later = [asyncio.create_task(accounts["a"].hold()) for _ in range(5)]
    await until(lambda: gate.arrived)
    host = next(iter(node.features.actors.hosts.classes.values()))
    await until(lambda: host.waiting == 4)
    assert await accounts["a"].read() == 100  # it does not queue
    assert await accounts["b"].deposit(1) == 101
    first.cancel()
    dropped.cancel()
    await until(lambda: host.waiting == 3)
    assert gate.arrived == ["a"]
    gate.opened.set()
    assert await asyncio.gather(*later) == [102, 103, 104]


@pytest.mark.parametrize(
    ("how", "text"), [("state", "self.lines"), ("emit", "keyed.emit"), ("send", "keyed.send")]
)
async def test_read_only_method_that_writes_fails(node, how, text):
    accounts = await node.actors.register(Account)
    with pytest.raises(ValueError, match=f"cheat is read-only.*{text}"):
        await accounts["a"].cheat(how)
    assert [each async for each in accounts.keys()] == []  # noqa: SIM118


@pytest.mark.slow
async def test_one_key_gets_a_bounded_share_of_the_processes(node):
    gate, accounts = await gated(node)
    readers = asyncio.gather(*(accounts["hot"].hold_reading() for _ in range(100)))
    await until(lambda: len(gate.arrived) == turn_queue.MAX_READERS_PER_KEY)
    assert await accounts["cold"].read() == 100
    assert await accounts["hot"].deposit(1) == 101
    assert len(gate.arrived) == turn_queue.MAX_READERS_PER_KEY
    gate.opened.set()
    await readers


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_turn_that_spins_exits_or_exhausts_its_memory_fails_alone(node, isolation):
    options = {"isolation": isolation, "limits": {"memory": "128MiB"}}
    gate, accounts = await gated(node, **options)
    hasty = await node.actors.register(Account, name="Hasty", turn_timeout=0.5, **options)
    bystander = asyncio.create_task(accounts["b"].hold())
    await until(lambda: gate.arrived)
    with pytest.raises(TimeoutError, match=r"spin has not ended within 0\.5 s"):
        await hasty["a"].spin()
    with pytest.raises(RuntimeError, match=r"(?i)memory"):
        await accounts["a"].hoard()
    with pytest.raises(RuntimeError, match=r"leave has changed nothing.*code 3"):
        await accounts["a"].leave()
    gate.opened.set()
    assert await bystander == 101
    assert await accounts["a"].deposit(1) == 101


@pytest.mark.slow
async def test_limit_that_earlier_turns_have_used_up_fails_no_call(node):
    class_of_talkers = await node.actors.register(Talker, limits={"output": 1000})
    assert [await class_of_talkers["a"].talk() for _ in range(8)] == [*range(1, 9)]


class Talker:
    count = 0

    def talk(self):
        print("x" * 400, flush=True)
        self.count += 1
        return self.count


@pytest.mark.slow
@pytest.mark.parametrize("max_processes", [None, 4])
async def test_500_simultaneous_transfers_end(tmp_path, max_processes):
    async with wetware.Node(data=tmp_path, max_processes=max_processes) as node:
        accounts = await node.actors.register(Account, call_timeout=None)
        receivers = [f"k{n + 1}" if max_processes is None else f"r{n % 7}" for n in range(500)]
        await asyncio.gather(*(accounts[f"k{n}"].transfer(to) for n, to in enumerate(receivers)))
        keys = [each.key async for each in accounts.keys()]  # noqa: SIM118
        assert sum([await accounts[key].read() for key in keys]) == 100 * len(keys) > 50_000


@pytest.mark.slow
async def test_call_fails_with_the_reason_if_no_process_can_start(tmp_path, monkeypatch):
    monkeypatch.setattr(process_pool, "SHORTAGE_SECONDS", 0.0)
    async with wetware.Node(data=tmp_path, max_processes=1) as node:
        accounts = await node.actors.register(Account)
        with pytest.raises(RuntimeError, match="processes"):
            await accounts["a"].transfer("b")
        assert await accounts["a"].deposit(0) == 100


async def test_wait_for_oneself_fails_at_once(node):
    gate, accounts = await gated(node, call_timeout=None)
    gate.opened.set()
    with pytest.raises(RuntimeError, match=r"deadlock: Account\['a'\] is waiting for this call of deposit"):
        await accounts["a"].transfer("a")
    assert await accounts["a"].read_itself() == 100  # the last commit


@pytest.mark.slow
async def test_cycles_and_deep_chains_end_with_an_error(node):
    gate, accounts = await gated(node, call_timeout=0.2)
    both = asyncio.gather(accounts["a"].relay("b"), accounts["b"].relay("a"), return_exceptions=True)
    await until(lambda: len(gate.arrived) == 2)
    gate.opened.set()
    errors = [each for each in await both if each != "end"]
    assert errors
    assert all(isinstance(each, TimeoutError) and "use `keyed.send`" in str(each) for each in errors)
    with pytest.raises(RuntimeError):
        await accounts["a"].relay("b", "a")
    assert await accounts["0"].relay(*"12345678") == "end"
    with pytest.raises(RuntimeError):
        await accounts["0"].relay(*"123456789")


class Forgetful:
    def __init__(self):
        self.count = 0

    async def add(self):
        self.count += 1
        return self.count

    def remind(self, delay):
        keyed.send(self.add, delay=delay)

    async def forget(self, how):
        self.count += 1
        if how == "other":
            keyed.actor("other").add()
        elif how == "own":
            self.add()
        elif how == "tested" and self.add():
            return
        else:
            self.add().close()


@pytest.mark.parametrize("how", ["other", "own", "tested"])
async def test_method_that_drops_a_call_fails_and_leaves_its_key_unchanged(node, how):
    key = (await node.actors.register(Forgetful))["a"]
    with pytest.raises(RuntimeError, match=r"add `await` in line \d+ of forget"):
        await key.forget(how)
    await key.forget("on purpose")
    assert await key.add() == 2


async def test_alarm_with_a_unix_time_as_its_delay_is_refused(node):
    key = (await node.actors.register(Forgetful))["a"]
    with pytest.raises(RuntimeError, match="that is a Unix time"):
        await key.remind(time.time() + 60)


class Copier(Account):
    async def copy(self, other):
        self.lines = await keyed.actor(other).buy(Line("tea", Decimal(1)))
        return [type(line) is Line for line in self.lines]


async def test_result_of_an_awaited_call_has_the_applications_classes_and_can_be_stored(node):
    copiers = await node.actors.register(Copier)
    assert await copiers["a"].copy("b") == [True]
    assert (await copiers.show("a"))["lines"] == "[Line(item='tea', price=Decimal('1'))]"


class Mistaken:
    def __init__(self):
        self.total = 0

    def keep(self, value):
        self.kept = value

    def names(self):
        self.kept = 1
        return iter(vars(self))

    def total(self):
        return 1


async def test_error_of_a_common_mistake_names_the_remedy(node):
    actors = await node.actors.register(Mistaken)
    with pytest.raises(ValueError, match=r"self\.kept \(this Line has arrived without its class\): annotate"):
        await actors["a"].keep([Line("tea", Decimal(1))])
    with pytest.raises(RuntimeError, match=r"cannot be returned: .*names has not changed its key"):
        await actors["a"].names()
    with pytest.raises(ValueError, match=r"self\.total hides the method"):
        await actors["a"].total()
    assert [each async for each in actors.keys()] == []  # noqa: SIM118 - not a mapping


class Renewed(Account):
    def version(self):
        return 2


@pytest.mark.slow
async def test_update_lets_the_running_turn_finish_once(node):
    gate, accounts = await gated(node)
    held = asyncio.create_task(accounts["a"].hold())
    await until(lambda: gate.arrived)
    waiting = asyncio.create_task(accounts["a"].deposit(10))
    updating = asyncio.create_task(node.actors.register(Renewed, name="Account"))

    async def is_updated():
        try:
            return await accounts["b"].version()
        except AttributeError:
            return False

    await until(is_updated)
    gate.opened.set()
    assert await asyncio.gather(held, waiting) == [101, 111]
    await updating
    assert gate.arrived == ["a"]


async def test_full_store_refuses_writes_but_not_reads(node, monkeypatch):
    accounts = await node.actors.register(Account)
    await accounts["a"].deposit(1)
    with monkeypatch.context() as patch:
        patch.setattr(keyspace, "MAX_STORE_BYTES", 1)
        with pytest.raises(LimitError, match="the store is full"):
            await accounts["a"].deposit(1)
        assert await accounts["a"].read() == 101
    assert await accounts["a"].deposit(1) == 102


class Shared:
    items = []  # noqa: RUF012

    def add(self): ...


class NeedsName:
    def __init__(self, name): ...

    def add(self): ...


class Slotted:
    __slots__ = ("total",)

    def add(self): ...


class Streaming:
    def rows(self):
        yield 1


class Eventful:
    def events(self): ...


class Unimportable:
    LIMIT = 1 if sys.platform != "wasi" else 1 // 0

    def add(self): ...


class Unconstructible:
    def __init__(self):
        self.balance = {}["opening"]

    def add(self): ...


class Numbered:
    def __init__(self):
        try:
            self.number = int(keyed.key())
        except Exception as error:
            raise ValueError("not a number") from error

    def get(self):
        return self.number


@pytest.mark.parametrize(
    ("kind", "options", "text"),
    [
        (Shared, {}, r"Shared\.items is a class attribute that can change"),
        (NeedsName, {}, r"read the key with `keyed\.key\(\)`"),
        (Slotted, {}, "has slots"),
        (Streaming, {}, "is a generator"),
        (Eventful, {}, "rename it"),
        (Account, {"name": "a/b"}, "invalid class name"),
        (Account, {"replicas": 0}, "invalid number of replicas"),
        (Account, {"turn_timeout": "1h"}, "invalid turn_timeout"),
        (Account, {"imports": "decimal"}, "invalid imports"),
        (Account, {"network": True}, "needs a cluster for network"),
        (Account, {"capabilities": {"shop": "cluster/shop"}}, "needs a cluster for the name"),
    ],
)
async def test_register_refuses_what_would_be_lost_or_ignored(node, kind, options, text):
    with pytest.raises(LocalError, match=text):
        await node.actors.register(kind, **options)


class Preloaded:
    def has(self, module):
        return module in sys.modules


@pytest.mark.slow
async def test_class_starts_with_its_imports_and_still_refuses_directories(node):
    assert not await (await node.actors.register(Preloaded))["a"].has("mailbox")
    assert await (await node.actors.register(Preloaded, imports=["mailbox"]))["a"].has("mailbox")
    with pytest.raises(WetwareError, match="no_such_module"):
        await node.actors.register(Preloaded, imports=["no_such_module"])
    with pytest.raises(TypeError, match="unexpected keyword argument 'dirs'"):
        await node.actors.register(Preloaded, dirs={})


@pytest.mark.parametrize("kind", [Unimportable, Unconstructible])
async def test_class_that_cannot_start_leaves_the_registered_one_running(node, kind):
    accounts = await node.actors.register(Account)
    with pytest.raises(RemoteError, match="has ended while it started"):
        await node.actors.register(kind, name="Account")
    assert await accounts["a"].deposit(1) == 101


@pytest.mark.slow
async def test_update_whose_constructor_raises_is_rolled_back_with_that_error(cluster):
    accounts = await cluster.client.actors.register(Account)
    with pytest.raises(WetwareError, match="KeyError: 'opening'") as raised:
        await cluster.client.actors.register(Unconstructible, name="Account")
    assert "wetware/guest" not in str(raised.value)
    assert await accounts["a"].deposit(1) == 101


async def test_constructor_that_needs_its_key_fails_only_the_calls_of_other_keys(node):
    numbers = await node.actors.register(Numbered)
    assert await numbers["7"].get() == 7
    with pytest.raises(ValueError, match="not a number"):
        await numbers["seven"].get()


@pytest.mark.parametrize("key", [7, "", "a\n", "\0", "\x7f", "\x85", "\ud800", "é" * 129, None])
async def test_invalid_key_is_refused_at_the_lookup(node, key):
    with pytest.raises(LocalError, match="invalid key"):
        node.actors[Account][key]


async def test_node_without_a_store_says_what_it_needs():
    async with wetware.Node() as node:
        with pytest.raises(LocalError, match=r"Node\(data=DIR\)"):
            await node.actors.register(Account)


def test_functions_of_keyed_say_that_they_need_a_turn():
    with pytest.raises(LocalError, match="only in a method of a durable actor"):
        Account().peek()


class Passing:
    def ping(self):
        return 1


async def test_node_forgets_a_removed_class(node):
    await (await node.actors.register(Passing)).remove()
    assert not node.features.actors.hosts.classes
