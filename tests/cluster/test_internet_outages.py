"""Homes find each other again after they have been removed from the cluster."""

import itertools
import signal

import pytest
from internet_cluster import HOMES, PORT, internet_cluster, seconds_until_calls_work

pytestmark = pytest.mark.nightly

LISTEN = "--listen", f"*:{PORT}"


@pytest.fixture
def cluster(tmp_path):
    """Provide a server, and three laptops that all have the same private address and port."""
    with internet_cluster(tmp_path) as cluster:
        cluster.server("server")
        for name, router in HOMES.items():
            cluster.start(name, *cluster.internet.home(subnet="192.168.0", **router).add(1), *LISTEN)
        cluster.meet()
        yield cluster


async def until_all_calls_work(cluster, occasion):
    async with cluster.sessions() as nodes:
        outage = await seconds_until_calls_work(itertools.permutations(nodes.values(), 2))
    print(f"calls work {outage:.1f} s after {occasion}")


async def test_calls_work_again_after_a_laptop_has_slept_and_after_the_only_server_has_restarted(cluster):
    server, laptop = cluster.nodes["server"], cluster.nodes["no_udp"]
    await until_all_calls_work(cluster, "the start")

    laptop.send(signal.SIGSTOP)
    cluster.hosts["no_udp"].cut()
    server.ever("left", peer=laptop.peer)
    cluster.hosts["no_udp"].mend()
    laptop.send(signal.SIGCONT)
    await until_all_calls_work(cluster, "a sleep")

    server.kill()
    cluster.nodes["kept_ports"].ever("left", peer=cluster.nodes["random_ports"].peer)
    cluster.start("server", cluster.hosts["server"], *LISTEN)
    await until_all_calls_work(cluster, "a restart")
