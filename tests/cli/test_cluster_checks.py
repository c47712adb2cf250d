"""The checks of `ww doctor` on a cluster."""

import contextlib
import itertools
import time
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from tenant_cluster import SLEEPER, tenant_cluster

from wetware import RemoteNode
from wetware.accounts.monitor import MonitorServer
from wetware.admin.fleet import Fleet
from wetware.admin.health import ClusterHealth
from wetware.admin.kv_status import Status
from wetware.admin.nodes import NodeRow
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.wire.framing import frame
from wetware.cli.checks import Finding
from wetware.cli.cluster.checks import CLUSTER_CHECKS, ClusterCheckRunner
from wetware.cli.doctor import Health
from wetware.cli.results import Text
from wetware.cluster.core.heartbeat import Reach
from wetware.cluster.core.lost_nodes import LostNode
from wetware.cluster.core.policy import Grant
from wetware.cluster.core.versions import VERSION_META_ENTRY
from wetware.cluster.net.dialer import UnreachableError
from wetware.dashboard.problems import read_cheap_checks, read_overview
from wetware.errors import BrokenError, LocalError
from wetware.kv.internal_records import InternalRecords
from wetware.kv.metrics import store_metrics
from wetware.schema.core_capnp import Session


@pytest.fixture
async def health(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"') as cluster:
        health = ClusterHealth(Fleet((await cluster.login("ada")).client, [], 60.0))
        await health.refresh()
        yield health


async def test_health_checks_pass_on_a_healthy_cluster_and_fail_if_a_job_cannot_start(health):
    assert {(await check(health))[0] for check in CLUSTER_CHECKS.values()} == {"ok"}
    await (await health.fleet.client.jobs("mail")).add(["ada"])
    state, found, _ = await CLUSTER_CHECKS["work"](health)
    assert (state, found.startswith("1 job cannot start in mail (the queue has no program")) == (
        "wrong",
        True,
    )


async def test_queues_whose_results_never_expire_are_named_largest_first(health):
    for name, keys, settings in [("few", "a", {}), ("many", "ab", {}), ("tidy", "abc", {"keep": "1h"})]:
        jobs = await health.fleet.client.jobs(name)
        await jobs.use("item", **settings)
        await jobs.add(list(keys), delay="1h")
        await jobs.cancel(*keys)
    assert (await CLUSTER_CHECKS["job results"](health))[1].endswith(": many (2), few (1)")


async def test_tenant_without_a_list_of_packages_is_reported(tmp_path, monkeypatch):
    monkeypatch.delattr("wetware.kv.embedded.EmbeddedEngine.measure")  # in a large store, that is slow
    entries = {"root": 'grant = "all"', "ada": 'grant = "tenant"', "bob": 'grant = "tenant"\npackages = []'}
    async with tenant_cluster(tmp_path, **entries) as cluster:
        health = ClusterHealth(Fleet((await cluster.login("root")).client, [], 60.0))
        await InternalRecords(cluster.nodes[0].features.kv.store.service).put("work/a/q/done/a", b"")
        state, found, _ = await CLUSTER_CHECKS["tenant packages"](health)
    assert (state, found) == ("missing", "nodes fetch any package of their index for ada")


@pytest.mark.slow
async def test_service_that_is_stored_as_shared_is_named_until_its_next_update(tmp_path):
    async with tenant_cluster(tmp_path, root='grant = "all"') as cluster:
        client = (await cluster.login("root")).client
        health = ClusterHealth(Fleet(client, [], 60.0))
        await (await client.service("new")).run(SLEEPER)
        await (old := await client.service("old")).run(SLEEPER, isolation="shared")
        await old.ready()
        state, found, _ = await CLUSTER_CHECKS["service isolation"](health)
        assert (state, found.rpartition(": ")[2]) == ("missing", "old")
        assert "default" not in found  # its user has chosen the mode
        await old.update(SLEEPER)
        await old.ready()
        assert (await CLUSTER_CHECKS["service isolation"](health))[0] == "ok"


async def test_node_and_doctor_warn_of_tenants_in_shared_mode(tmp_path, caplog):
    tenant = 'grant = "tenant"\n'
    entries = {"ada": tenant, "bob": tenant + 'isolation = "account"', "eve": tenant + "deny = true"}
    async with tenant_cluster(tmp_path, root='grant = "all"', **entries) as cluster:
        health = ClusterHealth(Fleet((await cluster.login("root")).client, [], 60.0))
        outcomes = [await CLUSTER_CHECKS["tenant isolation"](health)]
        for rule in "only", "allow":
            policy = cluster.policy(ada=tenant + 'isolation = "process"')
            cluster.clusters[0].use_policy(replace(policy, rule=rule, default=Grant(frozenset({"tenant"}))))
            outcomes.append(await CLUSTER_CHECKS["tenant isolation"](health))
    named = [(state, found.partition("hostile code ")[2]) for state, found, _ in outcomes]
    assert named == [("missing", "(ada)"), ("ok", ""), ("missing", "(every unlisted account)")]
    warnings = [message for message in caplog.messages if "shared mode" in message]
    assert warnings == [f"{found}: {remedy}" for _, found, remedy in outcomes if remedy]


@pytest.mark.parametrize("offset", [600, -600])
async def test_clock_skew_is_reported(health, monkeypatch, offset):
    monkeypatch.setattr("wetware.accounts.monitor.time", SimpleNamespace(time=lambda: time.time() + offset))
    state, found, _ = await CLUSTER_CHECKS["node clocks"](health)
    assert (state, found.startswith("the clock of this machine")) == ("wrong", offset < 0)


async def test_node_that_is_missing_from_the_policy_is_reported_with_its_full_id(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada='grant = "all"') as cluster:
        missing = cluster.node_keys.pop().peer
        cluster.clusters[0].use_policy(cluster.policy())
        health = ClusterHealth(Fleet((await cluster.login("ada")).client, [], 60.0))
        await health.refresh()
        state, found, _ = await CLUSTER_CHECKS["store"](health)
    assert (state, f'[accounts."{missing}"]' in found) == ("wrong", True)


@pytest.mark.parametrize("ns", ["staging", "ww", "typo"])
def test_only_the_selected_namespace_is_checked(ns, monkeypatch):
    async def check(_survey, ns):
        return {"work": ("wrong", ns, "")}

    running = SimpleNamespace(entries=lambda: [SimpleNamespace(ns="ww"), SimpleNamespace(ns="staging")])
    monkeypatch.setattr("wetware.cluster.net.runtime_directory.RuntimeDirectory", lambda: running)
    monkeypatch.setattr(ClusterCheckRunner, "_check", check)
    absent = "missing", "no node of the namespace 'typo' runs here", "use --ns staging or --ns ww"
    assert ClusterCheckRunner({"ns": ns}).outcomes["work"] == (absent if ns == "typo" else ("wrong", ns, ""))


def test_checks_that_lack_a_cluster_share_one_line():
    findings = [Finding(what, "missing", "no node", "") for what in ("store", "work", "clocks")]
    [text] = Health([*findings, Finding("keys", "missing", "no key", "")]).output_blocks()
    assert text == Text("missing  store and 2 more  no node\nmissing  keys              no key")


def test_cluster_that_was_named_or_has_local_nodes_must_be_reachable(monkeypatch):
    running = SimpleNamespace(entries=lambda: [SimpleNamespace(ns="ww")])
    monkeypatch.setattr("wetware.cluster.net.runtime_directory.RuntimeDirectory", lambda: running)
    monkeypatch.setattr(
        "wetware.cli.connection_options.cluster_connection", Mock(side_effect=BrokenError("no"))
    )
    assert ClusterCheckRunner({"ns": "typo"}, must_exist=True).outcomes["work"][0] == "wrong"
    assert ClusterCheckRunner({"ns": "ww"}).outcomes["work"] == ("wrong", "cannot check: no", "")


async def test_check_that_lacks_a_grant_names_the_missing_grant(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, ada='grant = ["questions"]') as cluster:
        client = (await cluster.login("ada")).client
        monkeypatch.setattr(
            "wetware.cli.connection_options.cluster_connection", lambda **_: contextlib.nullcontext(client)
        )
        outcomes = await ClusterCheckRunner({"peers": ("node",), "timeout": 60.0})._check("ww")
    assert [(state, "grant" in found) for state, found, _ in outcomes.values()] == [("missing", True)] * 13
    assert "'view'" in outcomes["node versions"][1]


async def test_missing_leader_is_reported_once_and_listed_after_its_cause(health):
    peer, leaderless = health.fleet.rows[0].peer, "the store has no leader: advice"
    voter = {"peer": peer, "member": "1", "role": "voter", "reachable": True}
    found = health.kv_store_problems(Status("s", [voter], [leaderless, f"{peer}: disk full"]))
    assert [each["detail"] for each in found] == [f"{health.node_name(peer)}: disk full", leaderless]
    (outage,) = health.kv_store_problems(Status("s", [voter, voter | {"reachable": False}], [leaderless]))
    assert (outage["title"].endswith("lost its quorum"), leaderless in outage["detail"]) == (True, True)


async def test_overview_lists_the_store_members_that_have_left_the_cluster(health, monkeypatch):
    async def store():
        return Status("s", [{"peer": "", "member": "2a", "role": "voter", "reachable": False}], [])

    assert (await read_overview(health))["lost"] == []
    monkeypatch.setattr(health, "kv_store_status", store)
    assert (await read_overview(health))["lost"] == [{"peer": "", "name": "2a", "role": "voter"}]


async def test_checks_that_an_outage_interrupts_share_one_note(health, monkeypatch):
    for name in "tenants_without_package_list", "tenants_in_shared_mode":
        monkeypatch.setattr(health, name, Mock(side_effect=BrokenError("no quorum")))
    page = await read_cheap_checks(health)
    assert page["problems"] == []
    assert page["gaps"] == ["tenant packages, tenant isolation: cannot check: no quorum"]


async def test_only_an_operator_is_offered_to_dismiss_a_lost_node(tmp_path, monkeypatch):
    async def lost_nodes(_health):
        return [LostNode(peer="gone", name="chen", host="vm", since=1.0)], []

    monkeypatch.setattr(ClusterHealth, "lost_nodes", lost_nodes)
    async with tenant_cluster(tmp_path, root='grant = "all"', ada='grant = "tenant"') as cluster:
        for name, expected in ("root", True), ("ada", False):
            health = ClusterHealth(Fleet((await cluster.login(name)).client, [], 60.0))
            (problem,) = (await CLUSTER_CHECKS["lost nodes"](health)).problems
            assert problem["dismissible"] is expected


async def test_store_with_a_failed_replica_reports_no_leader_and_does_not_suggest_recovery(
    tmp_path, monkeypatch
):
    async with tenant_cluster(tmp_path, ada='grant = "all"') as cluster:
        await cluster.nodes[0].store.put("key", "value")
        store = cluster.nodes[0].features.kv.store
        operations = store.service.operations
        row, raft = await operations._query(str(cluster.node_keys[0].peer))
        fields = {name: getattr(raft, name) for name in ("id", "term", "committed", "applied")}

        async def query(_peer):
            return dict(row), SimpleNamespace(**fields, leader=0, voters=[raft.id], learners=[])

        with monkeypatch.context() as patch:
            patch.setattr(operations, "_query", query)
            patch.setattr(type(store.own), "failure", "disk full")
            metrics = {each.name: each.value for each in store_metrics(store)}
            (found,) = (await operations.status())["problems"]
    assert ("no leader" in found, "recover" in found, metrics["store_has_quorum"]) == (True, False, False)


@pytest.mark.parametrize(
    ("builds", "state", "words"),
    [
        ([("0.2.0", "aa"), ("0.2.0", "aa")], "ok", "all nodes run 0.2.0 (commit aa)"),
        ([("0.2.0", "aa"), ("0.2.0", "bb")], "missing", "0.2.0 (commit bb) on "),
    ],
)
async def test_builds_of_nodes_are_told_apart(health, builds, state, words):
    health.fleet.rows[:] = [
        NodeRow(f"12D3KooW{n}", n, "host", own=(f"ww.version={version}", f"ww.commit={commit}"))
        for n, (version, commit) in enumerate(builds)
    ]
    outcome = await CLUSTER_CHECKS["node versions"](health)
    assert (outcome[0], words in " ".join(outcome)) == (state, True)


@pytest.mark.parametrize("name", ["store", "work"])
async def test_missing_capability_error_names_the_grant(name):
    session = Session.new()
    session.local.peer = "anna"
    with pytest.raises(LocalError, match="grant"):
        getattr(RemoteNode(Session.read(bytes(frame(session)))), name)


async def test_quorum_ignores_a_replica_that_an_unaccepted_member_claims(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, ada='grant = "tenant"', bob='grant = "all"') as cluster:
        await cluster.nodes[0].store.put("key", "value")
        store = cluster.nodes[0].features.kv.store
        raft, quorum = store.own.engine.node, {}
        status = Mock(id=raft.status().id, voters=[raft.status().id, 7])
        meta = [VERSION_META_ENTRY, f"ww.store={store.replica_state._replace(member=7)}"]
        for name, key in cluster.keys.items():
            with monkeypatch.context() as patch:
                patch.setattr(type(raft), "status", Mock(return_value=status))
                members = [Mock(beat=Mock(peer=key.peer, meta=meta))]
                patch.setattr(store._neighbours, "_all_records", members.copy)
                quorum[name] = {each.name: each.value for each in store_metrics(store)}["store_has_quorum"]
    assert quorum == {"ada": False, "bob": True}


@pytest.mark.slow
async def test_pair_of_nodes_that_cannot_call_each_other_is_named(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, 3, ada='grant = "all"') as cluster:
        client = (await cluster.login("ada")).client

        async def check():
            health = ClusterHealth(Fleet(client, [], 60.0))
            await health.refresh()
            assert {row.to_json()["path"] for row in health.fleet.rows} == {"direct"}
            return (*await CLUSTER_CHECKS["node connections"](health), health.node_name)

        assert (await check())[0] == "ok"
        for caller, callee in itertools.permutations(cluster.clusters, 2):

            async def session(peer, *, blocked=callee.me, real=caller.peers.session, **options):
                if peer == blocked:
                    raise UnreachableError("blocked")
                return await real(peer, **options)

            with monkeypatch.context() as patch:
                patch.setattr(caller.peers, "session", session)
                state, found, _, name = await check()
            expected = f"{name(caller.me.text)} cannot call {name(callee.me.text)} over TCP (blocked)"
            assert (state, found) == ("wrong", expected)


async def test_silent_seeds_are_reported_only_to_accounts_that_may_list_nodes(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, ada='grant = ["view"]', bob='grant = ["questions"]') as cluster:
        for extension in cluster.nodes[0].guests.extensions:
            monkeypatch.setattr(extension, "_awaited_seeds", lambda: ["seed:7000"], raising=False)
        ada, bob = [
            ClusterHealth(Fleet((await cluster.login(who)).client, [], 60.0)) for who in ("ada", "bob")
        ]
        state, found, _ = await CLUSTER_CHECKS["node connections"](ada)
        assert (state, found.endswith("no seed over UDP or TCP (seed:7000)")) == ("wrong", True)
        assert await bob.silent_seeds(bob.fleet.rows) == {}


async def test_lost_nodes_need_the_grant_view_and_a_node_that_records_them(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, ada='grant = ["view"]', bob='grant = ["questions"]') as cluster:
        ada, bob = [
            ClusterHealth(Fleet((await cluster.login(who)).client, [], 60.0)) for who in ("ada", "bob")
        ]
        assert await ada.lost_nodes() == ([], [])
        assert "needs the grant 'view'" in (await bob.lost_nodes())[1][0].why
        with pytest.raises(LocalError, match="needs the grant 'all'"):
            await ada.dismiss_node("any")
        monkeypatch.setattr(MonitorServer, "lost_nodes", Mock(side_effect=UnimplementedError("unknown")))
        state, found, _ = await CLUSTER_CHECKS["lost nodes"](ada)
        assert (state, "before 0.6.0" in found) == ("missing", True)


async def test_node_that_has_lost_its_only_relay_is_reported(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"') as cluster:
        cluster.clusters[0]._gossip_signer.reach = Reach.RELAYED
        cluster.clusters[0].membership.announce()
        health = ClusterHealth(Fleet((await cluster.login("ada")).client, [], 60.0))
        await health.refresh()
        state, found, _ = await CLUSTER_CHECKS["node connections"](health)
        assert (state, "needs a relay, but reaches none" in found) == ("wrong", True)
