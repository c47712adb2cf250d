"""Nodes on several hosts of a private test network whose links can be cut."""

import json

import pytest
from network_namespaces import Network, unavailable_reason
from node_fleet import HELLO, SLEEP, finish
from waiting import block_until

WHY_NOT = unavailable_reason()
pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT)]


@pytest.fixture
def network(fleet):
    network = Network()
    yield network
    fleet.close()  # no process may run on a host whose network is deleted
    network.close()


def start(fleet, host, *words):
    """Start a node on a host, without any configured peers."""
    home = {"WW_RUNTIME": str(fleet.folder / host.name), "WW_DATA": fleet.env["WW_DATA"]}
    return fleet.start(*words, prefix=host.prefix, env=home)


def ww(fleet, host, *words, code=0):
    done = fleet.ww(*words, prefix=host.prefix, WW_RUNTIME=str(fleet.folder / host.name))
    assert done.returncode == code, (done.stdout, done.stderr)
    return done


def names(fleet, host):
    return {row["peer"] for row in json.loads(ww(fleet, host, "ls", "--json").stdout)["nodes"]}


@pytest.fixture
def lan(fleet, network):
    """Provide four hosts with one cluster key and a node on each, and no other configuration."""
    fleet.ww("cluster", "key", "create", code=0)
    hosts = network.add(4)
    nodes = [start(fleet, host) for host in hosts]
    fleet.meet(nodes)
    return list(zip(hosts, nodes, strict=True))


def test_hosts_discover_each_other_by_multicast(fleet, lan):
    """A command on one host then runs a program on each."""
    for host, _ in lan:
        assert names(fleet, host) == {node.peer for _, node in lan}
    done = ww(fleet, lan[0][0], "cluster", "run", "--spread", "4", str(HELLO))
    assert len({line.split(b":")[0] for line in done.stdout.splitlines()}) == 4


@pytest.mark.nightly
def test_cluster_splits_during_a_network_partition_and_merges_again_afterwards(fleet, lan):
    """Each side removes the other and keeps working."""
    (lone_host, lone), *others = lan
    lone_host.cut()
    for _, node in others:
        assert node.event("left", peer=lone.peer)["why"] in ("dead", "expired")
    for _, node in others:
        assert lone.ever("left", peer=node.peer)["why"] in ("dead", "expired")
    assert names(fleet, lone_host) == {lone.peer}
    assert names(fleet, others[0][0]) == {node.peer for _, node in others}
    lone_host.mend()
    for _, node in others:
        node.event("joined", peer=lone.peer)
    for _ in others:
        lone.event("joined")
    for host, _ in lan:
        assert len(names(fleet, host)) == 4
    # The other nodes never lost each other.
    for _, node in others:
        assert {event["peer"] for event in node.told("left")} == {lone.peer}


@pytest.mark.nightly
def test_remote_run_fails_when_the_remote_host_is_cut_off_from_the_network(fleet, lan):
    (host, _), (far_host, far), *_ = lan
    runtime = str(fleet.folder / host.name)
    command = ("cluster", "run", "--on", far.short, str(SLEEP))
    running = fleet.command(*command, prefix=host.prefix, WW_RUNTIME=runtime)
    block_until(lambda: json.loads(ww(fleet, host, "ps", "--json").stdout)["processes"])
    far_host.cut()
    code, _, _ = finish(running)
    assert code == 1
    far_host.mend()


@pytest.mark.nightly
def test_packet_loss_removes_no_member(fleet, lan):
    """Each host loses 10 % of its outgoing packets for many heartbeat intervals."""
    try:
        for host, _ in lan:
            host.lossy(10)
    except OSError as error:
        pytest.skip(f"cannot simulate packet loss: {error}")
    late = start(fleet, lan[0][0], "--meta", "late=yes")
    fleet.meet([late, *(node for _, node in lan)])
    for node in (late, *(node for _, node in lan)):
        assert node.told("left") == []


@pytest.mark.nightly
def test_host_with_another_key_cannot_join(fleet, network, lan, tmp_path):
    """Neither side learns of the other, even if it is given as a static peer."""
    (stranger_host,) = network.add(1)
    other = tmp_path / "other"
    home = {"WW_RUNTIME": str(tmp_path / "other-run"), "WW_DATA": str(other)}
    fleet.ww("cluster", "key", "create", code=0, **home)
    member = lan[0][1]
    port = member.address.rpartition(":")[2]
    where = f"{lan[0][0].address}:{port}"
    stranger = fleet.start("--peer", where, prefix=stranger_host.prefix, env=home)
    done = fleet.ww("ls", "--peer", where, "--timeout", "3s", prefix=stranger_host.prefix, **home)
    assert done.returncode == 1
    assert where.encode() in done.stderr
    assert stranger.told("joined") == []
    for _, node in lan:
        assert len(node.told("joined")) == 3


def test_nodes_form_a_cluster_even_if_they_start_before_the_network_is_up(fleet, network):
    """This happens when nodes start at boot."""
    fleet.ww("cluster", "key", "create", code=0)
    hosts = network.add(2)
    for host in hosts:
        host.unplug()
    nodes = [start(fleet, host) for host in hosts]
    for host in hosts:
        host.plug()
    fleet.meet(nodes)


@pytest.mark.nightly
@pytest.mark.parametrize("kind", ["of one link", "global"])
def test_cluster_works_on_an_ipv6_only_network(fleet, network, kind):
    """No configuration is needed, and remote programs run."""
    fleet.ww("cluster", "key", "create", code=0)
    hosts = network.add(2)
    for number, host in enumerate(hosts, 1):
        host.have([f"fe80::{number}/64", f"fd00::{number}/64"][: 2 if kind == "global" else 1])
    nodes = [start(fleet, host) for host in hosts]
    fleet.meet(nodes)
    done = ww(fleet, hosts[0], "cluster", "run", "--on", nodes[1].short, str(HELLO))
    assert done.stdout == b"hello, world\n"


def test_unreachable_static_peer_is_logged_once_with_its_cause(fleet, network):
    fleet.ww("cluster", "key", "create", code=0)
    (host,) = network.add(1)
    node = start(fleet, host, "--no-multicast", "--peer", "127.0.0.1:9", "--peer", "nobody.invalid:7000")
    told = [node.event("warning")["message"] for _ in range(2)]
    assert sorted(line.partition(": ")[0].partition(" ")[0] for line in told) == [
        "127.0.0.1:9",
        "nobody.invalid:7000",
    ]
    assert any("nothing is listening" in line for line in told)
    assert any("cannot be resolved" in line for line in told)
