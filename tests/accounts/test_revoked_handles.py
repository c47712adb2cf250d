"""Revoking an account also ends the handles that were derived from its executor."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from memory_cluster import Imposter
from tenant_cluster import SLEEPER, tenant_cluster

from wetware.capnp.client import hook_of
from wetware.cluster.core.policy import AccountLimits
from wetware.errors import WetwareError
from wetware.host.executor_capability import ExecutorFacade
from wetware.schema.capstore_capnp import VersionedStore
from wetware.schema.cluster_capnp import View
from wetware.schema.core_capnp import Executor
from wetware.schema.questions_capnp import Questions


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = ["exec"]', bob='grant = ["exec"]') as cluster:
        yield cluster


async def assert_revoked(*calls):
    for call in calls:
        with pytest.raises(WetwareError, match="revoked"):
            await call


@pytest.mark.guarantee("authority")
@pytest.mark.parametrize("why", ["revoked", ""])
async def test_executor_that_was_narrowed_twice_is_revoked(cluster, why):
    ada = await cluster.login("ada")
    held = ada.session.exec
    for _ in range(2):
        held = (await held.narrowed()).executor
    cache = (await held.bytecode_cache()).cache
    cluster.nodes[0].guests.revoke(ada.id, why)
    await assert_revoked(held.exec(bytecode=SLEEPER), cache.put(bytecode=SLEEPER))
    assert await (await cluster.login("ada")).node.ps() == []


@pytest.mark.guarantee("authority")
@pytest.mark.parametrize("holder", ["account", "program"])
async def test_revoked_account_loses_the_processes_of_others(cluster, holder):
    node, ada = cluster.nodes[0], await cluster.login("ada")
    other, own = await node.spawn(SLEEPER, stdin="pipe", stdout="capture"), await ada.node.spawn(SLEEPER)
    executor = ada.session.exec
    if holder == "program":
        executor = Executor(hook_of(ExecutorFacade(node.guests, node.find(own.pid), whole=True)))
    held = (await executor.find(pid=other.pid)).process
    reading = held.read_stdout(limit=1)
    await held.id()
    node.guests.revoke(ada.id, "revoked")
    await assert_revoked(executor.ps(), held.info(), held.close_stdin(), held.log(), held.bootstrap())
    other.kill()
    await assert_revoked(reading)
    assert (await own.capability.info()).info.pid == own.pid


@pytest.mark.guarantee("authority")
async def test_address_ends_with_the_account_that_obtained_the_process(cluster):
    node, ada, bob = cluster.nodes[0], await cluster.login("ada"), await cluster.login("bob")
    other, partner = await node.spawn(SLEEPER), (await bob.node.spawn(SLEEPER)).capability
    other.offer.set_capability(node.guests.cap_store.local_client())
    lent = (await ada.session.exec.find(pid=other.pid)).process
    address = await lent.address()
    copied = Imposter(bytes(address.node), bytes(address.reference), address.pid)
    await bob.session.exec.introduce(process=copied)
    node.guests.revoke(ada.id, "revoked")
    await assert_revoked(
        bob.session.exec.introduce(process=copied), partner.link(other=copied), address.lease.derive()
    )


async def test_revoked_executor_does_not_come_back_in_a_child(cluster):
    guests, ada, bob = cluster.nodes[0].guests, cluster.keys["ada"].peer, cluster.keys["bob"].peer
    lent, own = (guests.executor_for_account(account, AccountLimits()) for account in (ada, bob))
    guests.revoke(ada, "revoked")
    await assert_revoked(Executor(hook_of(own)).exec(bytecode=SLEEPER, session={"exec": lent}))


@pytest.mark.guarantee("authority")
async def test_denial_reaches_the_view_extras_and_approval_requests_that_an_account_has_lent(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"', bob='grant = "all"') as cluster:
        node, lent = cluster.nodes[0], {}
        cluster.clusters[0].extras["own"] = lambda _: node.guests.cap_store.local_client()
        for name in ("ada", "bob"):
            user = await cluster.login(name)
            held = {each: user.node.capability(each) for each in ("own", "questions")}
            for each, capability in {**held, "view": (await user.session.view.snapshot()).view}.items():
                await user.node.cap_store.set(f"cluster/{name}-{each}", capability)
            lent[name] = [await node.cap_store.get(f"cluster/{name}-{each}") for each in (*held, "view")]

        def calls(own, questions, view):
            return own._as(VersionedStore).list(), questions._as(Questions).list(), view._as(View).reverse()

        cluster.clusters[0].use_policy(cluster.policy(ada="deny = true"))
        for call in calls(*lent["bob"]):
            await call
        for call in calls(*lent["ada"]):
            with pytest.raises(WetwareError, match="grants less"):
                await call


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_revoked_account_cannot_keep_or_forget_a_saved_session(cluster):
    ada = await cluster.login("ada")
    async with ada.node.interpreter() as interpreter:
        saved = await interpreter.save()
    state = (await ada.session.exec.saved(cid=saved.cid.binary)).state
    await state.keep(copies=1)
    cluster.nodes[0].guests.revoke(ada.id, "revoked")
    await assert_revoked(state.info(), state.keep(copies=1), state.forget())
