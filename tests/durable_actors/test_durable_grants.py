"""One key as a capability, for sandboxes and stored work; and the separation of accounts."""

import asyncio
import time
from decimal import Decimal
from functools import partial
from unittest.mock import AsyncMock

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import SLEEPER
from waiting import until

import wetware
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.durable_actors.caller import Caller
from wetware.durable_actors.core.turn import RECEIPT_SECONDS
from wetware.durable_actors.granted import ActorGrant, GrantedActor
from wetware.durable_actors.node.account_records import AccountRecords
from wetware.durable_actors.node.hosts import AccountActors
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.guest import granted, keyed
from wetware.guest.turns.effects import TURN
from wetware.kv.core import keyspace
from wetware.process.reasons import Limit
from wetware.schema.accounts_capnp import Accounts
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.options import changed

pytestmark = PYTHON_GUESTS
PATIENCE = 200


class Cart:
    def __init__(self):
        self.items = []

    def add(self, item):
        self.items.append(item)
        keyed.emit(item)
        return len(self.items)

    def clear(self):
        self.items = []

    @keyed.read_only
    def read(self):
        return self.items

    async def pay(self):
        self.items.append("paid")
        await keyed.actor("till").add(keyed.key())
        if not await granted("bank")():
            raise ConnectionError("the bank's secret")

    def note(self, length):
        keyed.emit("x" * length)

    def crash(self):
        raise OSError("the secret")

    def _private(self):
        return "the secret"


class Shopper:
    async def shop(self, cart):
        return await cart.add("by an actor")


async def held_receipts(node):
    hosts = node.features.actors.hosts
    for host in hosts.classes.values():
        await hosts.sweep(host, held=True)
    return sum("/held/" in key for key in (await hosts.records("").page("actor/"))[0])


@pytest.mark.guarantee("durable-actors", "actor-keys")
async def test_holder_reaches_only_its_key_and_public_methods(node):
    carts = await node.actors.register(Cart)
    await carts["theirs"].add("private")
    source = """
async def outcome(call):
    try:
        return await call
    except Exception as error:
        return f"{type(error).__name__}: {error} {error.__cause__}"
[await outcome(each) for each in (cart.add("tea"), cart["theirs"].read(), cart.crash(), cart.add(len))]
"""
    added, other, crashed, with_handle = (await node.run(source, capabilities={"cart": carts["mine"]})).value
    assert added == 1
    assert other.startswith("TypeError")
    assert crashed.startswith("RuntimeError")
    assert "secret" not in crashed
    assert "cannot take a handle" in with_handle
    raw = HostObject(hook_of(carts["mine"].capability))
    for method in "_private", "__delete__", "__show__", "__init__", "", "add/../x":
        assert (await raw.call(method=method, arguments=b"[[],{}]", secret=1)).raised
    assert await carts["mine"].read() == ["tea"]


@pytest.mark.guarantee("durable-actors", "actor-keys")
async def test_holder_cannot_choose_the_idempotency_key(node):
    carts = await node.actors.register(Cart)
    raw = HostObject(hook_of(carts["a"].capability))
    replies = [await raw.call(method="add", arguments=b'[["x"],{}]', number="0" * 32) for _ in range(2)]
    assert [plain_data.decode(bytes(each.result)) for each in replies] == [1, 2]


async def test_call_of_a_granted_class_cannot_be_tested_without_await(node):
    carts = await node.actors.register(Cart)
    result = await node.run("if carts['a'].read():\n    print('true')", capabilities={"carts": carts})
    assert (result.stdout, "tested for truth, but not awaited" in result.stderr) == ("", True)


@pytest.mark.guarantee("durable-actors")
async def test_leash_on_a_key_or_a_class_applies_its_rules(node):
    carts = await node.actors.register(Cart)
    seen = []
    held = {
        "cart": wetware.leash(carts["a"], only=["add"], max_calls=1),
        "carts": wetware.leash(carts, only=["add", "events"], record=seen.append),
    }
    source = """
from decimal import Decimal
results = [await cart.add("tea"), await carts["b"].add(Decimal(2))]
results += [each async for each in await carts["b"].events(follow=False)]
for call in cart.add("more"), cart.events(), carts["a"].read(), carts.add():
    try:
        await call
    except (PermissionError, TypeError) as error:
        results.append(type(error).__name__)
repr(results)
"""
    result = await node.run(source, capabilities=held, typed=True)
    assert result.value == repr([1, 1, (1, Decimal(2)), *["PermissionError"] * 3, "TypeError"])
    assert "'b'" in str(seen[0])
    with pytest.raises(LocalError, match="cannot export a capability again"):
        wetware.exported(carts)


OPEN_STREAMS = """
streams = []
for _ in range(100):
    streams.append(await cart.events())
    await anext(streams[-1])
    if closes:
        await streams[-1].aclose()
"""


@pytest.mark.guarantee("actor-keys")
@pytest.mark.slow
@pytest.mark.parametrize("has_leash", [False, True])
async def test_unread_events_are_charged_to_the_holder_of_their_stream(node, has_leash):
    cart = (await node.actors.register(Cart))["a"]
    for length in 1, 900_000:
        await cart.note(length)
    held = {"cart": wetware.leash(cart, only=["events"]) if has_leash else cart}
    closing, hoarding = [
        await node.run(OPEN_STREAMS, values={"closes": closes}, capabilities=held, limits={"memory": "64MiB"})
        for closes in (True, False)
    ]
    assert closing.ok
    assert isinstance(hoarding.reason, Limit)


@pytest.mark.slow
async def test_key_can_be_given_to_a_sandbox_and_to_an_actor(node):
    cart = (await node.actors.register(Cart))["a"]
    async with wetware.AsyncSandbox(capabilities={"cart": wetware.leash(cart, only=["add"])}) as box:
        assert (await box.run("await cart.add('by a sandbox')")).value == 1
    async with await node.actor(Shopper) as shopper:
        assert await shopper.shop(cart) == 2


@pytest.mark.parametrize(
    "stored",
    [{"name": "a/b"}, {"name": "A", "key": ""}, {"name": "A", "only": "add"}, {"name": "A", "max_calls": 1}],
)
def test_stored_grant_that_is_not_understood_is_refused(stored):
    with pytest.raises(LocalError):
        ActorGrant.read({"kind": "actor", **stored})


@pytest.mark.slow
async def test_retried_job_changes_the_state_once(cluster):
    client = cluster.client
    carts = await client.actors.register(Cart)
    jobs = await client.jobs("q")
    source = "await cart.clear()\nprint(await cart.add('job'), await cart.add('job'))\nraise ValueError"
    await jobs.use(source, capabilities={"cart": carts["a"]}, max_attempts=3, backoff=0.01)
    await carts["a"].clear()  # so that the job's own changes nothing
    await jobs.add({"j": None})
    assert (await jobs.result("j", wait=PATIENCE)).stdout == "1 2\n"
    await carts["a"].add("later")
    assert await held_receipts(cluster.nodes[0]) == 3 + 2  # with its changes: a failed job can be retried
    await jobs.retry()
    assert (await jobs.result("j", wait=PATIENCE)).stdout == "1 2\n"
    assert await carts["a"].read() == ["job", "job", "later"]

    await jobs.use("await cart.add('other')", capabilities={"cart": carts["a"]})
    await jobs.remove("j")
    await jobs.add({"j": None})
    assert (await jobs.result("j", wait=PATIENCE)).ok
    assert (await carts["a"].read())[-1] == "other"
    assert await held_receipts(cluster.nodes[0]) == 0


@pytest.mark.slow
async def test_retry_runs_a_failed_method_again_but_not_its_awaited_calls(cluster):
    client = cluster.client
    keys = []

    def bank():
        keys.append(wetware.idempotency_key())
        return len(keys) > 2

    await (await client.reached()).cap_store.set("cluster/bank", wetware.exported(bank))
    carts = await client.actors.register(Cart, capabilities={"bank": "cluster/bank"})
    jobs = await client.jobs("q")
    await jobs.use("await carts['a'].pay()", capabilities={"carts": carts}, max_attempts=3, backoff=0.01)
    await jobs.add({"j": None})
    assert (await jobs.result("j", wait=PATIENCE)).ok
    assert [await carts[key].read() for key in ("a", "till")] == [["paid"], ["a"]]
    assert len(keys) == 3
    assert len(set(keys)) == 1


FUNCTION = """
async def f():
    await cart.clear()
    await cart.add("first")
    await retrying(carts, max_attempts=2)["b"].add("retrying")
    await checkpoint()
    count = await cart.add("second")
    await gate()
    return count
"""


@pytest.mark.slow
async def test_repeated_function_changes_the_state_once(cluster, monkeypatch):
    client = cluster.client
    opened = []

    def gate():
        if not opened:
            raise ValueError("not yet")

    await (await client.reached()).cap_store.set("cluster/gate", wetware.exported(gate))
    carts = await client.actors.register(Cart)
    held = {"cart": carts["a"], "carts": carts, "gate": "cluster/gate"}
    with monkeypatch.context() as patch:  # a sweep during the second turn would delete the first's receipts
        patch.setattr("wetware.durable_actors.node.hosts.sweep_held_receipts", AsyncMock())
        await client.functions.start(FUNCTION, name="f", capabilities=held)
        assert not (await client.functions.wait("f")).ok
    assert await held_receipts(cluster.nodes[0]) == 4
    opened.append(True)
    await client.functions.retry("f")  # its journal is gone, so only the receipt can answer
    assert (await client.functions.wait("f")).value == 2
    assert [await carts[key].read() for key in "ab"] == [["first", "second"], ["retrying"]]
    assert await held_receipts(cluster.nodes[0]) == 0


@pytest.mark.slow
async def test_retrying_call_repeats_no_awaited_call_after_a_suspension_and_a_sweep(cluster):
    client = cluster.client
    answers = [False, True]

    def bank():
        return answers.pop(0)

    await (await client.reached()).cap_store.set("cluster/bank", wetware.exported(bank))
    carts = await client.actors.register(Cart, capabilities={"bank": "cluster/bank"})
    source = """
import asyncio
from wetware.guest.call_retries import DELAYED_CALLS

async def f():
    paying = asyncio.ensure_future(retrying(cart, backoff=2).pay())
    while not DELAYED_CALLS:
        await asyncio.sleep(0.01)
    await checkpoint()  # like the suspension of a long delay
    await sweep()
    await paying
"""
    await (await client.reached()).cap_store.set(
        "cluster/sweep", wetware.exported(partial(held_receipts, cluster.nodes[0]))
    )
    await client.functions.start(
        source, name="f", capabilities={"cart": carts["a"], "sweep": "cluster/sweep"}
    )
    assert (await client.functions.wait("f")).ok
    assert [await carts[key].read() for key in ("a", "till")] == [["paid"], ["a"]]
    assert await held_receipts(cluster.nodes[0]) == 0


@pytest.mark.guarantee("durable-actors")
@pytest.mark.slow
async def test_stored_leash_keeps_only_and_until_and_refuses_other_rules(cluster):
    client = cluster.client
    cart = (await client.actors.register(Cart))["a"]
    jobs = await client.jobs("q")
    for rules in {"max_calls": 1}, {"ask": True}, {"record": print}, {"dry_run": True}:
        with pytest.raises(LocalError, match="use only the rules `only` and `until`"):
            await jobs.use("pass", capabilities={"cart": wetware.leash(cart, **rules)})
    held = {"cart": wetware.leash(cart, only=["add"], until="1h"), "old": wetware.leash(cart, until=-1)}
    await jobs.use("await eval(item)", capabilities=held)
    await jobs.add({"a": "cart.add(1)", "b": "cart.clear()", "c": "old.clear()"})
    allowed, other, expired = [await jobs.result(key, wait=PATIENCE) for key in "abc"]
    assert allowed.ok
    assert "clear was not granted" in other.stderr
    assert "has expired" in expired.stderr
    assert await cart.read() == [1]


SERVICE = b"""
import asyncio
from wetware.guest import granted

async def main():
    await granted("carts")["a"].add("by a service")
    await asyncio.Event().wait()

asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [2], indirect=True)
async def test_service_holds_a_class_and_a_class_logs_to_its_service(cluster, tmp_path):
    client = cluster.client
    carts = await client.actors.register(Cart, replicas=2)
    (tmp_path / "web.py").write_bytes(SERVICE)
    await (await client.service("web")).run(tmp_path / "web.py", capabilities={"carts": carts})
    assert await until(carts["a"].read) == ["by a service"]
    with pytest.raises(LocalError, match="is the name of a service"):
        await client.actors.register(Cart, name="web")
    with pytest.raises(LocalError, match="is the name of a class of durable actors"):
        await (await client.service("Cart")).run(tmp_path / "web.py")
    assert (
        await HostObject(hook_of(carts["a"].capability)).call(method="crash", arguments=b"[[],{}]")
    ).raised
    replicas = (await (await client.service("Cart")).state()).replicas

    async def logs():
        return [(await (await client.process(each.process)).log(stderr=True))[1] for each in replicas]

    await until(logs, lambda found: any(b"OSError: the secret" in each for each in found))


@pytest.mark.guarantee("tenant-actors")
@pytest.mark.slow
async def test_tenants_have_their_own_classes_keys_and_quotas(cluster):
    policy = cluster.policy(eve='grant = "tenant"\nlimits = { store = "20KiB" }')
    cluster.clusters[0].use_policy(policy)
    bob, eve = await cluster.connect("bob"), await cluster.connect("eve")
    await (await bob.actors.register(Cart))["a"].add("of bob")
    with pytest.raises(LocalError, match="not registered"):
        await eve.actors[Cart]["a"].read()
    assert await eve.actors.classes() == []
    carts = await eve.actors.register(Cart)
    assert await carts["a"].read() == []
    await carts["a"].add("x" * 4000)
    with pytest.raises(LimitError, match="may hold 20480 bytes"):
        await carts["b"].add("x" * 8000)
    await carts.remove(purge=True)
    await eve.actors.register(Cart)
    await carts["b"].add("x" * 8000)

    accounts = cluster.client.session.accounts._as(Accounts)
    await accounts.purge(id=str(cluster.keys["eve"].peer))
    left, _ = await cluster.nodes[0].features.actors.hosts.records("").page("actor")
    assert {key.split("/")[1] for key in left} == {str(cluster.keys["bob"].peer)}
    assert await bob.actors[Cart]["a"].read() == ["of bob"]


@pytest.mark.slow
async def test_account_beyond_its_quota_can_delete_a_key_and_its_events(cluster):
    cluster.clusters[0].use_policy(cluster.policy(eve='grant = "tenant"\nlimits = { store = "20KiB" }'))
    carts = await (await cluster.connect("eve")).actors.register(Cart)
    await carts["a"].note(15_000)
    cluster.clusters[0].use_policy(cluster.policy(eve='grant = "tenant"\nlimits = { store = "10KiB" }'))
    with pytest.raises(LimitError, match="may hold 10240 bytes"):
        await carts["b"].note(1)
    assert await carts.delete("a")
    await held_receipts(cluster.nodes[0])  # its sweep deletes the events
    await carts["b"].note(4000)


@pytest.mark.slow
async def test_interrupted_purge_of_an_unknown_class_stores_nothing_beyond_the_quota(cluster, monkeypatch):
    cluster.clusters[0].use_policy(cluster.policy(eve='grant = "tenant"\nlimits = { store = "1B" }'))
    eve = await cluster.connect("eve")

    def interrupt(*_, **__):
        raise BrokenError("as if the caller had left")

    monkeypatch.setattr(AccountRecords, "pages", interrupt)
    with pytest.raises(BrokenError, match="had left"):
        await eve.actors._connection.request(lambda actors: actors.purge(name="Any"))
    assert await eve.actors.classes() == []


async def test_class_refuses_the_events_of_an_invalid_key(node):
    await node.actors.register(Cart)
    hosts = node.features.actors.hosts
    held = GrantedActor(Caller(AccountActors(hosts, hosts.me)), ActorGrant("Cart"))  # as a turn has it
    result = await node.run(
        "await anext(await carts.events('k' * 300, follow=False))", capabilities={"carts": held}
    )
    assert "invalid key" in str(result.error)


async def test_key_can_be_deleted_from_a_full_store(node, monkeypatch):
    carts = await node.actors.register(Cart)
    await carts["a"].note(100_000)
    monkeypatch.setattr(keyspace, "MAX_STORE_BYTES", 100_000)
    await node.features.kv.store.own.engine.open_reserve()  # as happens soon in a store this full
    with pytest.raises(LimitError, match="the store is full"):
        await carts["a"].note(1)
    assert await carts.delete("a")


@pytest.mark.slow
async def test_description_hides_a_key_that_another_account_has_lent(cluster):
    bob, eve = await cluster.connect("bob"), await cluster.connect("eve")
    carts = await bob.actors.register(Cart)
    jobs = await bob.jobs("q")
    await jobs.use("import time; time.sleep(1000)", capabilities={"cart": carts["his secret"]})
    await jobs.add({"j": None})
    node = cluster.nodes[0]

    def holders():
        processes = [node.guests.executor.find(row.pid) for row in node.ps()]
        return [each for each in processes if "cart" in (each.granted.capabilities or {})]

    (his,) = await until(holders)
    hers = await (await eve.reached()).spawn(SLEEPER)
    process = node.guests.executor.find(hers.pid)
    process.granted = changed(process.granted, capabilities=his.granted.capabilities)
    assert "his secret" not in repr(await hers.describe())
    assert "Cart/his secret" in repr(await (await (await bob.reached()).find(his.pid)).describe())


@pytest.mark.guarantee("tenant-actors")
async def test_account_that_loses_its_grant_loses_its_keys_at_once(cluster):
    bob = await cluster.connect("bob")
    cart = (await bob.actors.register(Cart))["a"]
    await cart.add(1)
    following = asyncio.ensure_future(anext(cart.events(1)))
    cluster.clusters[0].use_policy(cluster.policy(bob='grant = ["view"]'))
    for request in following, cart.read():
        with pytest.raises(wetware.WetwareError, match="grant"):
            await request


@pytest.mark.slow
async def test_client_with_a_wrong_clock_can_call(cluster):
    carts = await cluster.client.actors.register(Cart)
    for count, error in enumerate([-100 * RECEIPT_SECONDS, 100 * RECEIPT_SECONDS], 1):
        carts._caller._clock = lambda error=error: time.time() + error
        assert await carts["a"].add(1) == count


class Forger:
    """Takes over its process, as hostile code could, and skips the checks that run there."""

    def forge(self, what):
        turn = TURN.get()
        message = {"grant": "_own_class", "key": "a", "method": "forge", "arguments": b"[[],{}]"}
        if what == "events":
            turn.events += [b"1"] * 51
        else:
            turn.messages[0] = message | what

    @keyed.read_only
    def write_while_reading(self):
        TURN.get().is_read_only = False
        self.written = True
        keyed.emit(1)


@pytest.mark.guarantee("durable-actors", "actor-keys")
async def test_node_refuses_what_a_forged_turn_returns(node):
    forgers = await node.actors.register(Forger)
    for what in (
        "events",
        {"method": "__delete__"},
        {"key": "a\n"},
        {"key": "k" * 2000},
        {"label": "n" * 2000},
        {"delay": float("nan")},
        {"grant": "Cart"},
    ):
        with pytest.raises((ValueError, PermissionError), match=r"cannot send a message|at most 50"):
            await forgers["a"].forge(what)
    await forgers["a"].write_while_reading()
    assert [each async for each in forgers.keys()] == [each async for each in forgers.messages()] == []  # noqa: SIM118
