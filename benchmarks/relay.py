"""The CPU time and the latency of a relayed call, compared with a direct call.

    python benchmarks/relay.py [--json FILE] [--quick]

It needs root, `ip` and `nft`: three nodes run in network namespaces, on a server and in two homes behind NAT.
The node in one home calls an object on the server directly, and one in the other home through the server.
Both objects return at once. CPU time is that of all nodes on the path. The cases alternate in rounds; each
figure is the median of the rounds, each ratio the median of the rounds' ratios.
"""

import asyncio
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from package import PACKAGE

sys.path[:0] = [str(PACKAGE), str(Path(__file__).resolve().parents[1] / "tests" / "support")]

from network_namespaces import Internet, unavailable_reason

from handoff import Echo, fetch
from peer_tools import report_skipped
from report import Report, median, options
from sizes import sized
from wetware import Cluster, Node
from wetware.bench.measuring import cpu_time, ratio, run_interleaved_async
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.key_paths import load_ring, save_ring

PORT = 7000
PAYLOADS = {"64 bytes": (64, 200), "64 KiB": (64 << 10, 50)}
"""The bytes in each direction, and the number of calls in a round."""


@contextlib.asynccontextmanager
async def member(folder, *seeds):
    ring = load_ring(Path(folder) / "cluster.key")
    async with (
        Node(runners=1, features=False) as node,
        Cluster(node, listen=f"*:{PORT}", ring=ring, peers=seeds, runtime=False, multicast=False) as cluster,
    ):
        yield cluster


async def serve(folder, *seeds):
    """Offer the object until stdin is closed."""
    async with member(folder, *seeds) as cluster:
        await cluster.node.cap_store.set("echo", Echo())
        print(cluster.me, flush=True)
        await asyncio.to_thread(sys.stdin.read)


@contextlib.contextmanager
def serving(host, *arguments):
    """Run `serve` on a host, and yield its pid and peer id."""
    command = [*host.prefix, sys.executable, __file__, "--serve", *arguments]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.pid, process.stdout.readline().strip()


async def one_round(echo, pids, size, calls):
    """Return the CPU time and the latency of a call, in microseconds."""
    payload, used, began = bytes(size), cpu_time(pids), time.perf_counter()
    for _ in range(calls):
        await echo.sign(challenge=payload)
    spent = {"CPU time": cpu_time(pids) - used, "latency": time.perf_counter() - began}
    return {what: seconds / calls * 1e6 for what, seconds in spent.items()}


async def measure(report, folder, seed, paths, rounds):
    """Compare the calls along `paths`, each of which lists the pids and peer ids after the caller."""
    async with asyncio.timeout(300), member(folder, seed) as caller:
        await caller.wait_for(3)
        ways = {
            way: partial(one_round, await fetch(caller, path[-1][1]), [os.getpid(), *dict(path)])
            for way, path in paths.items()
        }
        for name, payload in PAYLOADS.items():
            cases = {way: partial(run, *payload) for way, run in ways.items()}
            found = await run_interleaved_async(cases, rounds)
            for what in ("CPU time", "latency"):
                direct, relayed = ([each[what] for each in found[way]] for way in paths)
                report.add(f"{name}, {what}: direct", median(direct), "µs")
                report.add(f"{name}, {what}: relayed", median(relayed), "µs")
                report.add(f"{name}, {what}: ratio", ratio(relayed, direct), "times")


def main():
    chosen = options(__doc__, ["calls"])
    if reason := unavailable_reason(routers=True):
        report_skipped("relayed calls", f"the test internet is unavailable: {reason}")
        sys.exit(1 if chosen.json else 0)  # `make.py bench` continues with the other benchmarks
    report = Report("Relayed calls")
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Internet()) as internet:
        save_ring(Path(folder) / "cluster.key", KeyRing([ClusterKey(os.urandom(32))]), replace=False)
        [public], [near], [far] = internet.add(1), internet.home().add(1), internet.home().add(1)
        seed = f"{public.address}:{PORT}"
        with serving(public, folder) as server, serving(far, folder, seed) as laptop, near.entered():
            paths = {"direct": [server], "relayed": [server, laptop]}
            asyncio.run(measure(report, folder, seed, paths, sized(10 if chosen.quick else 60)))
    report.finish(chosen.json)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--serve"]:
        asyncio.run(serve(*sys.argv[2:]))
    else:
        main()
