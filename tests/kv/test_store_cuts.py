"""A store on three hosts that are partitioned in turn while a client writes."""

import json
import math
import subprocess
import sys
import time

import pytest
from network_namespaces import Network, unavailable_reason
from node_fleet import finish
from store_voters import wait_for_three_voters
from waiting import block_until

WHY_NOT = unavailable_reason()
pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(WHY_NOT), reason=WHY_NOT)]

WRITER = """
import asyncio, json, sys, time
from wetware import connect
from wetware.errors import WetwareError
from wetware.kv import store_of

async def main(address, prefix, pause):
    over = asyncio.ensure_future(asyncio.to_thread(sys.stdin.read))
    written, waits, last = [], [], time.monotonic()
    async with connect([address]) as client:
        store = store_of(client.session)
        while not over.done():
            key = f"{prefix}/{len(written):06}"
            try:
                await store.put(key, "x")
            except WetwareError:
                continue  # the outcome is unknown: retry
            if not written:
                print("writing", flush=True)
            written.append(key)
            waits.append(-last + (last := time.monotonic()))
            await asyncio.sleep(float(pause))
    print(json.dumps({"written": written, "waits": sorted(waits)[-3:]}))

asyncio.run(main(*sys.argv[1:]))
"""


@pytest.fixture
def network(fleet):
    network = Network()
    yield network
    fleet.close()
    network.close()


def home(fleet, host):
    return {"WW_RUNTIME": str(fleet.folder / host.name)}


def keys(fleet, host):
    """Return all keys, read through a host's node."""
    done = fleet.ww("kv", "ls", "w", "--json", prefix=host.prefix, code=0, **home(fleet, host))
    return [item["key"] for item in json.loads(done.stdout)["items"]]


def roles(fleet, host):
    """Return the role of each node that a host's node can reach, by peer id."""
    done = fleet.ww("kv", "status", "--json", prefix=host.prefix, **home(fleet, host))
    return {row["peer"]: row["role"] for row in json.loads(done.stdout).get("nodes", ()) if row["reachable"]}


def leader(fleet, host):
    return next((peer for peer, role in roles(fleet, host).items() if role == "leader"), None)


def wait_for_writes_without(fleet, host, cut_node):
    """Check that a node is cut off, and wait until the other two have acknowledged a write."""
    reachable = block_until(lambda: "leader" in (found := roles(fleet, host)).values() and found)
    assert cut_node.peer not in reachable, "the cut has had no effect"
    before = len(keys(fleet, host))
    block_until(lambda: len(keys(fleet, host)) > before + 1)  # the latest write may be unacknowledged


@pytest.mark.search
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("writers", "cuts", "pause"),
    [
        (1, 1, 0.1),
        pytest.param(3, 2, 0.02, marks=pytest.mark.nightly),
        pytest.param(3, 2, 0, marks=pytest.mark.nightly),
    ],
)
def test_partitions_lose_no_acknowledged_write(fleet, network, writers, cuts, pause):
    fleet.ww("cluster", "key", "create", code=0)
    hosts = network.add(3)
    nodes = [
        fleet.start(
            "--data", str(fleet.folder / f"data-{host.name}"), prefix=host.prefix, env=home(fleet, host)
        )
        for host in hosts
    ]
    fleet.meet(nodes)
    fleet.ww("kv", "put", "first", "1", prefix=hosts[0].prefix, code=0, **home(fleet, hosts[0]))
    wait_for_three_voters(fleet, nodes[0], prefix=hosts[0].prefix, **home(fleet, hosts[0]))
    written, waits = set(), []
    # The first writer is on a follower, and the first cut hits the leader.
    first_leader = block_until(lambda: leader(fleet, hosts[0]))
    places = sorted(zip(hosts, nodes, strict=True), key=lambda place: place[1].peer == first_leader)
    for number, (host, node) in enumerate(places[:writers]):
        command = [*host.prefix, sys.executable, "-c", WRITER, node.address, f"w{number}", str(pause)]
        writer = subprocess.Popen(
            command,
            env={**fleet.env, **home(fleet, host)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        try:
            assert writer.stdout.readline() == b"writing\n"
            for other, other_node in [each for each in reversed(places) if each[0] is not host][:cuts]:
                time.sleep(2)
                other.cut()
                time.sleep(6)
                wait_for_writes_without(fleet, host, other_node)
                other.mend()
                # Followers always lag behind the busy writer. The read shows that this one catches up.
                where = {"prefix": other.prefix, **home(fleet, other)}
                wait_for_three_voters(fleet, other_node, max_lag=math.inf, **where)
                assert keys(fleet, other)
        finally:
            code, out, errors = finish(writer)
        assert code == 0, errors
        report = json.loads(out)
        assert report["written"]
        written.update(report["written"])
        waits += report["waits"]
    print(f"{len(written)} writes; the longest took {sorted(waits)[-6:]} s")
    for host in hosts:
        assert written <= set(keys(fleet, host))
