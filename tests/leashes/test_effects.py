"""A leash's rules apply to an effect, whichever method, interface or view causes it."""

import asyncio
import importlib
import pkgutil
import re

import pytest

from wetware import Channel, Node, leash, schema
from wetware.base.values import plain_data
from wetware.capnp.client import Client, hook_of
from wetware.errors import LocalError, WetwareError
from wetware.leashes.effects import EFFECTS, Effect, class_names, interface_of
from wetware.leashes.rules import NeedsApproval
from wetware.leashes.validation import parse_rules
from wetware.schema.capstore_capnp import CapStore, VersionedStore
from wetware.schema.channel_capnp import Chan
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.pubsub_capnp import Topic
from wetware.schema.store_capnp import Store
from wetware.schema.tcp_capnp import Connection, Dialer_Server, Revoker, Revoker_Server
from wetware.services.capstore.liveness import is_alive
from wetware.services.channels.channel import select


def deny(_call):
    return False


@pytest.mark.guarantee("leashes")
def test_every_method_has_one_entry_in_the_effects_table():
    listed = []
    for heading, entries in EFFECTS.items():
        kinds = [pkgutil.resolve_name(name) for name in class_names(heading)]
        listed += kinds
        methods = {key: info.name for kind in kinds for key, info in kind.METHODS.items()}
        assert sorted(re.findall(r"\w+", re.sub(r">\S+", "", entries))) == sorted(methods.values()), heading
        assert set(re.findall(r"\w+", entries)) == set(methods.values()), heading
    for found in pkgutil.iter_modules(schema.__path__, "wetware.schema."):
        for kind in vars(importlib.import_module(found.name)).values():
            if isinstance(kind, type) and issubclass(kind, Client) and kind.METHODS:
                assert listed.count(kind) == 1, f"add {kind.__name__} to `EFFECTS`"


def test_every_method_that_returns_its_own_kind_is_declared_as_a_view():
    for heading in EFFECTS:
        kinds = tuple(pkgutil.resolve_name(name) for name in class_names(heading))
        interface = interface_of(kinds[0])
        for key, info in interface.methods.items():
            if info.streaming:
                continue
            empty = info.results.new()._m.reader().root(info.results)
            if any(isinstance(getattr(empty, name, None), kinds) for name in vars(info.results)):
                assert key in interface.views, info.name


@pytest.fixture
async def store():
    async with Node(features=False) as node:
        yield node.guests.cap_store.local_client()._as(VersionedStore)


@pytest.mark.guarantee("leashes")
@pytest.mark.parametrize("kind", [CapStore, VersionedStore])
@pytest.mark.parametrize(
    "rules", [{"max_calls": {"set": 0}}, {"ask": {"set": deny}}, {"only": ["set", "namespace"]}]
)
async def test_limits_and_approvers_extend_to_the_same_effect_but_only_does_not(store, kind, rules):
    held = leash(store._as(kind), **rules).client._as(VersionedStore)
    for view in (held, held.namespace(name="a").store):
        with pytest.raises(WetwareError, match=r"granted|did not permit"):
            await view.compare_and_set(id="x", cap=store, version=0)
    assert not (await store.list(limit=1)).entries


def test_own_rule_of_a_method_takes_precedence_over_an_extended_one():
    put, swap = Effect("set", ("compareAndSet",)), Effect("compareAndSet", ("set",))
    rules = parse_rules({"max_calls": {"set": 1}, "ask": ["compareAndSet"]}, VersionedStore, from_file=True)
    assert [rules.decide(effect) for effect in (swap, put, put)] == [NeedsApproval(""), "", NeedsApproval("")]


async def test_commit_that_reads_counts_as_get_whose_approver_does_not_lift_its_limit():
    target, reading = Store(hook_of(TwoFaced())), {"expected": [{"key": "a", "version": 9}]}
    with pytest.raises(WetwareError, match="no calls of get"):
        await leash(target, max_calls={"get": 0}).client.commit(transaction=reading)
    held = leash(target, max_calls={"commit": 0}, ask={"get": lambda _: True})
    with pytest.raises(WetwareError, match="no calls of commit"):
        await held.client.commit(transaction=reading)


async def test_streaming_call_is_skipped_in_a_dry_run(caplog):
    calls = []
    held = leash(Connection(hook_of(TwoFaced())), dry_run=True, record=calls.append).client
    await held.write(content=b"x")
    await held.end()
    assert [(each.method, each.done) for each in calls] == [("write", False), ("end", False)]
    assert not caplog.messages


class TwoFaced(Dialer_Server):
    METHODS = {**Dialer_Server.METHODS, **Revoker_Server.METHODS}  # noqa: RUF012 - as in its base
    calls = 0
    connect = None

    async def narrowed(self, *, hosts, context):
        return {"dialer": self}

    async def revoke(self, *, context):
        self.calls += 1


@pytest.mark.guarantee("leashes")
@pytest.mark.parametrize(
    ("rules", "allowed"),
    [
        ({"only": ["narrowed"]}, 0),
        ({"max_calls": 2}, 1),
        ({"ask": lambda call: call.method == "narrowed"}, 0),
        ({"max_calls": {"connect": 0}}, 2),
    ],
)
async def test_unknown_method_is_refused_counted_or_asked_about(rules, allowed):
    held = leash(target := TwoFaced(), **rules).client
    views = held, held.narrowed().dialer
    await asyncio.gather(*(view._as(Revoker).revoke() for view in views), return_exceptions=True)
    assert target.calls == allowed


async def test_liveness_probe_uses_up_no_call():
    held = leash(TwoFaced(), max_calls=1).client
    assert await is_alive(held)
    assert (await held.narrowed()).dialer


@pytest.mark.parametrize("receive", [Channel.receive, select])
@pytest.mark.parametrize(("rules", "allowed"), [({"only": ["send"]}, 0), ({"max_calls": {"recv": 2}}, 2)])
async def test_each_value_received_from_a_channel_counts(receive, rules, allowed):
    held = Channel(leash(Channel.make(str, capacity=3).capability, **rules).client, str)
    for value in "abc":
        await held.send(value)
    for _ in range(allowed):
        assert await receive(held)
    with pytest.raises(WetwareError, match="granted"):
        await receive(held)


async def test_select_counts_as_a_send_and_does_not_unwrap_the_sent_value():
    channel = Channel.make(Chan, capacity=2)
    held = Channel(leash(channel.capability, max_calls={"send": 1}).client, Chan)
    assert await select((held, held.capability), wait=False)
    with pytest.raises(WetwareError, match="used up"):
        await (await channel.receive()).send(value="x")


@pytest.mark.guarantee("leashes")
async def test_object_that_is_passed_through_itself_stays_leashed(store):
    held = leash(store, max_calls={"delete": 0})
    await held.client.set(id="x", cap=held.client.write_only().store)
    stored = (await store.get(id="x")).cap._as(VersionedStore)
    with pytest.raises(WetwareError, match="no calls of delete"):
        await stored.delete(id="x")
    held.revoke()
    with pytest.raises(WetwareError, match="revoked"):
        await stored.set(id="y", cap=store)


@pytest.mark.parametrize("from_file", [False, True])
@pytest.mark.parametrize(
    ("table", "problem"),
    [
        ({"max_calls": {}, "ask": True}, "empty `max_calls`"),
        ({"ask": "true"}, "without quotes"),
        ({"ask": {"set": "True"}}, "without quotes"),
        ({"ask": "false", "max_calls": 0}, "without quotes"),
        ({"ask": "no"}, "would name an account"),
        ({"ask": []}, "empty `ask`"),
        ({"dry_run": "false"}, "without quotes"),
        ({"dry_run": ["delete"]}, "true or false"),
        ({"max_calls": {"set": 1, "compareAndSet": 1}}, "limits would add up"),
    ],
)
def test_probable_slip_in_a_rule_is_refused(from_file, table, problem):
    with pytest.raises(LocalError, match=problem):
        parse_rules(table, VersionedStore, from_file=from_file)


async def call(held):
    answer = await held.client._as(HostObject).call(arguments=plain_data.encode([[], {}]))
    return plain_data.decode(bytes(answer.result))


def test_leash_can_be_revoked_after_its_event_loop_has_closed():
    held = leash(lambda: "paid")
    assert asyncio.run(call(held)) == "paid"
    held.revoke()
    with pytest.raises(WetwareError, match="revoked"):
        asyncio.run(call(held))


def test_leash_keeps_its_counters_on_a_later_event_loop():
    calls = []
    held = leash(lambda: "paid", max_calls=2, record=calls.append)

    async def use():
        await held.client.call(arguments=plain_data.encode([[], {}]))

    for _ in range(3):
        asyncio.run(asyncio.wait_for(use(), 30))
    assert [each.result for each in calls] == ["paid", "paid", None]


async def test_leash_that_expired_before_its_first_use_allows_no_call():
    with pytest.raises(WetwareError, match="expired"):
        await call(leash(lambda: "paid", until=0))


@pytest.mark.parametrize("max_calls", [3, {"publish": 3}])
@pytest.mark.parametrize(
    ("method", "batch"), [("publishAll", {"messages": [b"a", b"b"]}), ("publishRow", {"sizes": [0, 0]})]
)
def test_each_message_of_a_batch_counts(max_calls, method, batch):
    (info,) = (each for each in Topic.METHODS.values() if each.name == method)
    two, empty = (
        interface_of(Topic).effect(info, info.params.new(**fields)._m.reader(), None)
        for fields in (batch, {})
    )
    rules = parse_rules({"max_calls": max_calls}, Topic, from_file=True)
    assert [bool(rules.decide(effect)) for effect in (two, two, empty, empty)] == [False, True, False, True]
