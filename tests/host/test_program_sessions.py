"""A session that a program can obtain has only the capabilities that are listed for programs."""

import pytest
from tenant_cluster import SLEEPER, tenant_cluster

import wetware
from wetware.cluster.net.account_login import Account
from wetware.errors import RemoteError
from wetware.host.executor_capability import ExecutorFacade
from wetware.leashes.calls import sanitize
from wetware.schema.store_capnp import Store

FOR_PROGRAMS = {"store", "pubsub", "channels", "blobs"}


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, 2, root='grant = "all"', bob='grant = "all"') as running:
        yield running


def names(session):
    fields = {name for name in ("accounts", "dial_key") if getattr(session, name)}
    return fields | {extra.name for extra in session.extra}


async def test_program_that_dials_gets_only_the_listed_capabilities(cluster):
    root, bob = await cluster.login("root"), await cluster.login("bob")
    here, there = (each.me.binary for each in cluster.clusters)
    own = ExecutorFacade(cluster.nodes[0].guests, await cluster.nodes[0].spawn(SLEEPER), whole=True)
    assert names((await own.dial_peer(peer_id=there, context=None))["session"]) == FOR_PROGRAMS

    # A client can pass its own executor to a program, which can then dial back.
    for key in (b"", bytes(16), bytes(bob.session.dial_key)):
        session = (await root.session.exec.dial_peer(peer_id=there, dial_key=key)).session
        assert names(session) == FOR_PROGRAMS
        assert names((await wetware.RemoteNode(session).dial(here)).session) == FOR_PROGRAMS


async def test_client_that_dials_keeps_its_work_and_administration(cluster):
    node = (await cluster.login("root")).node
    for other in reversed(cluster.clusters):
        node = await node.dial(other.me)
        assert names(node.session) == FOR_PROGRAMS | {
            "jobs",
            "secrets",
            "relay",
            "sandboxes",
            "durableActors",
            "accounts",
            "dial_key",
        }


async def test_new_capability_is_withheld_from_programs_unless_its_extension_lists_it(cluster):
    class Mail(wetware.Extension):
        def capabilities(self, account, grant, *, introduced):
            return {name: wetware.exported(lambda: None) for name in ("mail", "mailAdmin", "box:ada")}

    other, root = cluster.clusters[1], await cluster.login("root")
    cluster.nodes[1].guests.extensions.insert(0, Mail())
    other.extras["own"] = lambda _: wetware.exported(lambda: None)
    assert names((await root.node.dial(other.me)).session) > {"mail", "mailAdmin", "own"}
    assert names((await root.session.exec.dial_peer(peer_id=other.me.binary)).session) == FOR_PROGRAMS
    Mail.for_programs = frozenset({"mail", "box:", "jobs"})  # it cannot list another extension's capability
    session = (await root.session.exec.dial_peer(peer_id=other.me.binary)).session
    assert names(session) == FOR_PROGRAMS | {"mail", "box:ada"}


@pytest.mark.slow
async def test_client_that_sends_no_dial_key_counts_as_a_program(tmp_path, monkeypatch):
    class KeylessAccount(Account):
        async def sign(self, *, challenge, context):
            return {"signed": (await super().sign(challenge=challenge, context=context))["signed"]}

    monkeypatch.setattr("wetware.cluster.net.account_login.Account", KeylessAccount)
    async with tenant_cluster(tmp_path, 2, root='grant = "all"') as cluster:
        root, there = await cluster.login("root"), cluster.clusters[1].me.binary
        assert names((await root.session.exec.dial_peer(peer_id=there)).session) == FOR_PROGRAMS


async def test_program_that_dials_can_neither_open_saved_sessions_nor_change_store_members(cluster):
    root = await cluster.login("root")
    session = (await root.session.exec.dial_peer(peer_id=cluster.clusters[1].me.binary)).session
    for executor in (session.exec, (await session.exec.narrowed()).executor):
        with pytest.raises(RemoteError, match="programs cannot save"):
            await executor.saved(cid=b"")
    whole = wetware.RemoteNode(session).capability("store", Store)
    for store in (whole, (await whole.narrow(prefix="")).store):
        with pytest.raises(RemoteError, match="programs cannot change"):
            await store.remove_member(member=1)
        with pytest.raises(RemoteError, match="programs cannot change"):
            await store.recover()


def test_audit_records_hide_the_dial_key():
    assert "hidden" not in str(sanitize({"dial_key": b"hidden", "session": {"dialKey": b"hidden"}}))
