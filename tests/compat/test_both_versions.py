"""Clients, nodes and Raft members of the previous release work with current ones."""

import asyncio
import contextlib
import json
import subprocess
import sys
from pathlib import Path

import pytest
from node_fleet import SLEEP
from store_voters import until_three_vote
from versions import (
    PREVIOUS_RELEASE,
    ROOT,
    TIMEOUT_SECONDS,
    NodeProcess,
    checkout_or_skip,
    environment,
    ww,
)

from wetware import connect
from wetware.capnp.rpc.vat import Vat
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.kv import store_of
from wetware.raft.node import RaftClient
from wetware.schema.raft_capnp import Raft, Role

pytestmark = pytest.mark.slow
PROGRAMS = Path(__file__).parent / "programs"
HELLO, SPIN = ROOT / "examples" / "hello.wat", ROOT / "examples" / "spin.wat"


@pytest.fixture(scope="module")
def trees():
    """Provide the source trees of the previous release and the current one."""
    return {"before": checkout_or_skip(PREVIOUS_RELEASE), "today": ROOT}


@pytest.fixture(scope="module")
def cluster(trees, tmp_path_factory):
    """Provide a user environment for each version, and a cluster of the previous and the current release."""
    key = tmp_path_factory.mktemp("key") / "cluster.key"
    users = {
        name: environment(tree, tmp_path_factory.mktemp(name), WW_CLUSTER_KEY=str(key))
        for name, tree in trees.items()
    }
    ww(users["before"], "cluster", "key", "create")
    alone = ["--listen", "127.0.0.1:0", "--no-multicast"]
    with contextlib.ExitStack() as stack:
        nodes = {}
        for name, env in users.items():
            known = [word for node in nodes.values() for word in ("--peer", node.address)]
            nodes[name] = stack.enter_context(NodeProcess(env, *alone, "--meta", f"name={name}", *known))
        nodes["before"].event("joined", peer=nodes["today"].peer)
        nodes["today"].event("joined", peer=nodes["before"].peer)
        yield users, nodes
        assert [node.stop() for node in nodes.values()] == [0, 0]


WAYS = [(user, at) for user in ("before", "today") for at in ("before", "today")]


@pytest.mark.parametrize(("user", "at"), WAYS)
def test_program_runs_on_both_an_old_and_a_new_node(cluster, user, at):
    users, nodes = cluster
    for entry in nodes.values():
        words = ["cluster", "run", "--peer", entry.address, "--on", at, HELLO]
        assert ww(users[user], *words) == "hello, world\n"


@pytest.mark.parametrize(("user", "at"), WAYS)
def test_old_and_new_clients_list_the_nodes_and_processes_of_a_mixed_cluster(cluster, user, at):
    users, nodes = cluster
    ask = ["--json", "--peer", nodes[at].address]
    everywhere = {node.peer for node in nodes.values()}
    assert {node["peer"] for node in json.loads(ww(users[user], "ls", *ask))["nodes"]} == everywhere
    begun = ww(users[user], "cluster", "run", *ask[1:], "--detach", "--spread", "2", SLEEP).split()
    shown = json.loads(ww(users[user], "ps", *ask))
    assert shown["unreachable"] == []
    assert {process["node"] for process in shown["processes"]} == everywhere
    ww(users[user], "kill", *ask[1:], *begun)
    ww(users[user], "wait", *ask[1:], begun[0], code=137)


def keys_of(value):
    """Return the paths of all keys in a JSON value. For a list, use its first element."""
    if isinstance(value, list):
        return keys_of(value[0]) if value else set()
    if not isinstance(value, dict):
        return set()
    inside = {f"{name}.{key}" for name, one in value.items() for key in keys_of(one)}
    return {*value, *inside}


def test_json_output_keeps_all_earlier_keys(cluster, tmp_path):
    """Runs each command of each version against the same cluster."""
    users, nodes = cluster
    peer = ["--peer", nodes["today"].address]
    begun = ww(users["today"], "cluster", "run", *peer, "--detach", SLEEP).strip()
    told = {}
    for name, env in users.items():
        summary = tmp_path / name
        ww(env, "run", "--json-file", summary, HELLO)
        told[name] = {"ww run": json.loads(summary.read_text()), "ww start": nodes[name].event("started")}
        for words in (
            ["ls", *peer],
            ["ps", *peer],
            ["top", "--once", *peer],
            ["inspect", HELLO],
            ["cluster", "key", "show"],
        ):
            told[name][" ".join(map(str, words))] = json.loads(ww(env, *words, "--json"))
    ww(users["today"], "kill", *peer, begun)
    for command, value in told["before"].items():
        lost = keys_of(value) - keys_of(told["today"][command])
        assert not lost, f"the JSON of {command} lacks {sorted(lost)}"


@pytest.mark.parametrize("user", ["before", "today"])
def test_process_links_and_pubsub_topics_work_between_old_and_new_nodes(cluster, user):
    users, nodes = cluster
    addresses = [node.address for node in nodes.values()]
    done = subprocess.run(
        [sys.executable, PROGRAMS / "across.py", *addresses, SPIN],
        env=users[user],
        capture_output=True,
        text=True,
        timeout=2 * TIMEOUT_SECONDS,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [
        "nodes: 2 2",
        *["linked: killed linked True", "third: killed", "fetched: killed"] * 2,
        *["heard: one two True"] * 2,
    ]


@pytest.mark.nightly
def test_store_survives_restarting_nodes_with_the_other_version(trees, tmp_path):
    env = {name: environment(tree, tmp_path) for name, tree in trees.items()}
    versions = dict(enumerate(("before", "today", "before")))
    with contextlib.ExitStack() as stack:

        def start(number):
            words = ["--data", tmp_path / str(number), "--listen", "127.0.0.1:0", "--no-multicast"]
            return stack.enter_context(NodeProcess(env[versions[number]], *words))

        def settle():
            current = next(nodes[number] for number in versions if versions[number] == "today")
            asyncio.run(all_vote(tmp_path, current.address))

        nodes = {number: start(number) for number in versions}
        for number in versions:
            for user in trees:
                ww(env[user], "kv", "put", f"{number}/{user}", number, "--peer", nodes[number].address)
            settle()
            assert nodes[number].stop() == 0
            versions[number] = {"before": "today", "today": "before"}[versions[number]]
            nodes[number] = start(number)
            settle()
        for node in nodes.values():
            for user in trees:
                items = json.loads(ww(env[user], "kv", "ls", "--json", "--peer", node.address))["items"]
                assert [item["key"] for item in items] == [
                    f"{number}/{name}" for number in versions for name in ("before", "today")
                ]
                assert sorted(item["version"] for item in items) == list(range(1, 7))


async def all_vote(folder, address):
    """Wait until three nodes are voters, and each has applied the log."""
    async with (
        asyncio.timeout(TIMEOUT_SECONDS),
        connect([address], runtime=RuntimeDirectory(folder / "run")) as client,
    ):
        await until_three_vote(store_of(client.session))


@contextlib.contextmanager
def member(tree, folder, number):
    """Start a Raft member in a separate process, from a source tree."""
    process = subprocess.Popen(
        [sys.executable, PROGRAMS / "member.py", folder, str(number), "1", "2", "3"],
        env=environment(tree, folder),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    try:
        assert process.stdout.readline() == b"ready\n"
        yield process
    finally:
        process.kill()
        process.communicate()


@pytest.mark.parametrize("more", ["before", "today"])
async def test_raft_members_replicate_across_versions(trees, tmp_path, more):
    """The leader is killed and restarted with the other version, until each member has run both."""
    versions = {1: "before", 2: "today", 3: more}
    other = {"before": "today", "today": "before"}
    async with Vat() as vat:

        async def find(number):
            return (await vat.connect_unix(str(tmp_path / f"{number}.sock"))).bootstrap(Raft)

        async def leader():
            while True:
                for number in versions:
                    with contextlib.suppress(Exception):  # it may be about to end
                        if (await (await find(number)).status()).status.role is Role.LEADER:
                            return number
                await asyncio.sleep(0.05)

        with contextlib.ExitStack() as stack:
            running = {
                number: stack.enter_context(member(trees[version], tmp_path, number))
                for number, version in versions.items()
            }
            client = RaftClient(
                [lambda number=number: find(number) for number in versions], timeout=TIMEOUT_SECONDS
            )
            for turn in range(4):
                await client.put(b"turn %d" % turn, b"%d" % turn)
                lost = await leader()
                running[lost].kill()
                running[lost].wait()
                await client.put(b"without %d" % turn, b"x")
                versions[lost] = other[versions[lost]]
                (tmp_path / f"{lost}.sock").unlink(missing_ok=True)
                running[lost] = stack.enter_context(member(trees[versions[lost]], tmp_path, lost))
            for turn in range(4):
                assert await client.get(b"turn %d" % turn) == b"%d" % turn
                assert await client.get(b"without %d" % turn) == b"x"
            await client.close()
