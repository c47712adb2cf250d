"""The cluster's version, records that need a version, and the refusal of outdated nodes."""

import asyncio
import json
from unittest.mock import AsyncMock

import pytest
from store_world import simulated
from tenant_cluster import TENANT, tenant_cluster

from wetware.base.versions import CURRENT_VERSION, OutdatedNodesError, TooNewError, Version
from wetware.cluster.core.heartbeat import Reach
from wetware.cluster.core.versions import version_of
from wetware.errors import BrokenError
from wetware.kept.node.ledger import Address, Entry, Record
from wetware.kv.core.transaction import Transaction
from wetware.tokens.templates import Template
from wetware.work.access import ClientAccess
from wetware.work.core.functions import RUNTIME_VERSION, Function
from wetware.work.core.records import Job

NEXT_VERSION = CURRENT_VERSION._replace(minor=CURRENT_VERSION.minor + 1)
OUTDATED = "ww.version=0.1.0"
REMEDIES = "upgrade all nodes to 0.2.0 first, or stop all nodes"


@pytest.mark.parametrize(
    ("meta", "reach", "expected"),
    [
        ("", Reach.UNKNOWN, "0.1"),
        ("ww.version=²." + "9" * 200, Reach.DIRECT, "0.1"),
        ("ww.version=0.2.0", Reach.UNKNOWN, "0.1"),
        ("ww.version=0.2.0 ww.store=none ww.log=2", Reach.DIRECT, "0.1"),
        ("ww.version=0.2.0 ww.commit=48373243-modified", Reach.DIRECT, "0.1"),
        ("ww.version=0.2.0 ww.store=none ww.log=2 ww.log=3", Reach.DIRECT, "0.2"),
        ("ww.version=0.2.0", Reach.CHECKING, "0.2"),
        ("ww.version=0.10.2", Reach.DIRECT, "0.10"),
    ],
)
def test_builds_before_the_release_are_told_from_it(meta, reach, expected):
    assert str(version_of(meta.split(), reach.value)) == expected


@pytest.mark.parametrize("record", [Job(item={"needs": "9.9"}), Function(runtime=RUNTIME_VERSION, holder=7)])
def test_work_record_is_read_only_by_the_version_that_it_needs(record, monkeypatch):
    assert "needs" not in json.loads(record.content())
    monkeypatch.setattr(type(record), "needs", CURRENT_VERSION)
    assert record.read(record.content()) == record
    monkeypatch.setattr(type(record), "needs", NEXT_VERSION)
    with pytest.raises(TooNewError, match=f"needs wetware {NEXT_VERSION}"):
        record.read(record.content())


@pytest.mark.parametrize("stored", [b'{"needs":3,"record":{}}', b'{"needs":"0.1","record":[]}'])
def test_malformed_version_of_a_record_is_refused(stored):
    with pytest.raises(TooNewError):
        Job.read(stored)


def test_sandbox_that_is_too_new_neither_expires_nor_counts_as_lost(monkeypatch):
    record, address = Record(created=1.0, expires=2.0), Address("ada", "box")
    monkeypatch.setattr(Record, "needs", CURRENT_VERSION)
    assert Entry.decode(address, record.encode()).record == record
    monkeypatch.setattr(Record, "needs", NEXT_VERSION)
    info = Entry.decode(address, record.encode()).info()
    assert (info.expires, info.notice.endswith("upgrade wetware")) == (0, True)


@pytest.mark.slow
async def test_template_that_is_too_new_hides_no_other(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, 1, ada=TENANT) as cluster:
        registry, table = cluster.nodes[0].features.tokens.service().registry, {"accounts": "all", "idle": 5}
        for name, version in ("current", CURRENT_VERSION), ("next", NEXT_VERSION):
            monkeypatch.setattr(Template, "needs", version)
            await registry.set_template(name, table)
        assert (await registry.templates())["current"] == table
        assert (await registry.template("", "current")) == Template.parse(table)
        with pytest.raises(TooNewError):
            await registry.template("", "next")


@pytest.mark.slow
async def test_tenant_learns_which_nodes_are_too_old_for_a_feature(tmp_path):
    async with tenant_cluster(tmp_path, 1, ada=TENANT) as cluster:
        node = (await cluster.login("ada")).node
        for access in ClientAccess(node), cluster.nodes[0]._work_access():
            await access.require_version(CURRENT_VERSION, "magic")
            with pytest.raises(OutdatedNodesError, match=f"magic needs wetware {NEXT_VERSION}.*{node.peer}"):
                await access.require_version(NEXT_VERSION, "magic")


async def three_voters(world):
    store = world.hosts[0].store
    await store.commit(Transaction(puts={"key": b""}))
    await world.until(lambda: all(host.store.own.is_voter for host in world.hosts), 30)


def test_only_running_members_with_peering_lower_the_version(monkeypatch):
    async def run(world):
        await three_voters(world)
        host, stranger, older = world.hosts
        stranger.version = older.version = OUTDATED
        world.denied.add(stranger.me)
        await world.until(host.store.neighbours.outdated_replicas, 30)
        require = host.store.service.require_version
        await require(Version(0, 2), "jobs")
        with pytest.raises(OutdatedNodesError, match=f"upgrade {older.me.text}$"):
            await require(CURRENT_VERSION, "magic")
        await older.crash()
        await world.until(lambda: older.me not in host.known, 60)
        await require(CURRENT_VERSION, "magic")

    simulated(monkeypatch, 1, 3, run)


def test_voter_among_outdated_ones_names_the_remedies_and_cannot_recover(monkeypatch):
    async def run(world):
        await three_voters(world)
        host, *others = world.hosts
        for each in others:
            each.version = OUTDATED
            each.peering = AsyncMock(side_effect=BrokenError("refused"))  # as by `PeeringServer`
            each.cut(host.me)
        await asyncio.sleep(30)
        for request in host.store.get(()), host.store.recover():
            with pytest.raises(BrokenError, match=REMEDIES):
                await request

    simulated(monkeypatch, 1, 3, run)
