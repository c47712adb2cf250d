"""A policy with an invalid leash is rejected before it takes effect."""

import asyncio
from pkgutil import resolve_name

import pytest
from node_fleet import SLEEP

from wetware import Cluster, Extension, Node, Policy, connect
from wetware.admin.command_error import CommandError
from wetware.cli.policy_file import PolicyFile
from wetware.cluster.core.policy import LEASHABLE_GRANTS, Grant
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError
from wetware.leashes.grants import INTERFACES, check

ALLOW_ALL = '[login]\npolicy = "allow"\ngrant = "all"\n'
MISSPELT = f"{ALLOW_ALL}[login.leash.store]\nmax_calls = {{ gett = 1 }}"


@pytest.fixture
def runtime(tmp_path):
    return RuntimeDirectory(tmp_path / "run")


@pytest.mark.parametrize(
    ("grant", "rule", "message"),
    [
        ("store", "max_calls = { gett = 1 }", "no method 'gett'"),
        ("exec", 'only = ["spwan"]', "no method 'spwan'.*spawn"),
        ("http", 'ask = ["put"]', "no method 'put'"),
        ("tcp", 'ask = { POST = "ada" }', "no method 'POST'"),
        ("http", 'only = "GET"', "must be a list"),
        ("http", "ask = [1]", "list of names"),
        ("http", 'dry_run = "true"', "without quotes"),
    ],
)
def test_policy_file_with_an_invalid_leash_is_rejected(tmp_path, grant, rule, message):
    (path := tmp_path / "policy.toml").write_text(f"{ALLOW_ALL}[login.leash.{grant}]\n{rule}")
    with pytest.raises(CommandError, match=f"invalid leash for {grant}: .*{message}"):
        PolicyFile(path).load()


async def test_embedded_node_does_not_join_with_an_invalid_leash(runtime):
    async with Node() as node:
        with pytest.raises(LocalError, match="no method 'gett'"):
            async with Cluster(node, runtime=runtime, policy=Policy.parse(MISSPELT)):
                pass


async def test_rejected_policy_revokes_nothing(runtime):
    async with (
        Node() as node,
        Cluster(node, runtime=runtime, policy=Policy.parse(ALLOW_ALL)) as cluster,
        connect(runtime=runtime, key=ephemeral_key()) as client,
    ):
        remote = await client.reached()
        process = await remote.spawn(SLEEP)
        with pytest.raises(LocalError, match="no method 'gett'"):
            cluster.use_policy(Policy.parse(MISSPELT))
        assert [each.pid for each in await remote.ps()] == [process.pid]
        assert not cluster.policy.default.leashes


async def test_rules_are_checked_against_the_interfaces_that_sessions_hold(runtime):
    held = {}

    class Recorder(Extension):
        def restrict_capability(self, account, grant, name, capability):
            if name in LEASHABLE_GRANTS:
                held[name] = capability._client
            return capability

    network = {"http": ["a.example"], "tcp": ["a.example:1"]}
    async with (
        Node(extensions=[Recorder]) as node,
        Cluster(node, runtime=runtime, policy=Policy.parse(ALLOW_ALL), **network),
        connect(runtime=runtime, key=ephemeral_key()),
    ):
        assert held == {name: resolve_name(f"wetware.schema.{INTERFACES[name]}") for name in LEASHABLE_GRANTS}


async def test_policy_file_is_still_watched_after_an_extension_rejects_it(tmp_path, monkeypatch):
    def apply(policy):
        if policy.rule == "deny":
            raise LocalError("mail needs an account")

    monkeypatch.setattr("wetware.cli.policy_file.POLL_INTERVAL_SECONDS", 0.001)
    (path := tmp_path / "policy.toml").write_text('[login]\npolicy = "deny"')
    (corrected := tmp_path / "corrected.toml").write_text(ALLOW_ALL)
    log = asyncio.Queue()
    async with asyncio.TaskGroup() as tasks:
        watcher = tasks.create_task(PolicyFile(path).watch(apply, lambda _, text, **__: log.put_nowait(text)))
        assert await log.get() == "keeping the previous policy: mail needs an account"
        corrected.replace(path)
        assert await log.get() == f"reloaded the policy {path}"
        watcher.cancel()


def test_unknown_rule_in_a_policy_that_a_program_builds_is_refused():
    policy = Policy("allow", Grant(everything=True, leashes={"http": {"most": 2}}))
    with pytest.raises(LocalError, match="invalid leash for http: unknown rule 'most': use ask, dry_run"):
        check(policy)
