"""The latency of a call on a capability that was handed off, compared with a direct call.

    python benchmarks/handoff.py [--json FILE] [--quick]

The host is a node in a process of its own, and its object returns at once, so that any overhead shows.
The intermediaries are nodes that leave before the measurement. The cases alternate in rounds; each
figure is the median of the rounds, each ratio the median of the rounds' ratios.
"""

import asyncio
import contextlib
import itertools
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from package import PACKAGE

sys.path.insert(0, str(PACKAGE))

from report import Report, median, options
from sizes import sized
from wetware import Cluster, Node
from wetware.bench.measuring import ratio, run_interleaved_async
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.schema.cluster_capnp import Signer

CALLS_PER_ROUND = 200
DIRECT = "direct"


class Echo(Signer.Server):
    async def sign(self, *, challenge, context):
        return {"signed": challenge}


async def start(stack, folder):
    node = await stack.enter_async_context(Node(runners=1, features=False))
    return await stack.enter_async_context(Cluster(node, runtime=RuntimeDirectory(Path(folder) / "run")))


async def serve(folder):
    """Run the host until stdin is closed."""
    async with contextlib.AsyncExitStack() as stack:
        host = await start(stack, folder)
        await host.node.cap_store.set("echo", Echo())
        print(host.me, flush=True)
        await asyncio.to_thread(sys.stdin.read)


async def fetch(cluster, host):
    peer = next(record.beat.peer for record in cluster.members() if str(record.beat.peer) == host)
    return (await (await cluster.peers.session(peer)).cap_store.get(id="echo")).cap._as(Signer)


async def pass_capability(caller, host, folder, intermediaries):
    """Return the host's object after it has been passed to `caller` over nodes that have since left."""
    async with contextlib.AsyncExitStack() as stack:
        chain = [await start(stack, folder) for _ in range(intermediaries)]
        for cluster in (*chain, caller):
            while not {host, *(str(other.me) for other in (*chain, caller))} <= {
                str(record.beat.peer) for record in cluster.members()
            }:
                await asyncio.sleep(0.05)
        echo = await fetch(chain[0], host)
        for giver, recipient in itertools.pairwise([*chain, caller]):
            await (await giver.peers.session(recipient.me)).cap_store.set(id="echo", cap=echo)
            echo = await recipient.node.cap_store.get("echo", Signer)
            await echo.sign(challenge=b"")
    return echo


async def latency(echo):
    """Return the median latency of one round, in microseconds."""
    times = []
    for _ in range(CALLS_PER_ROUND):
        began = time.perf_counter()
        await echo.sign(challenge=b"12345678")
        times.append(time.perf_counter() - began)
    return median(times) * 1e6


async def measure(folder, rounds):
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        sys.executable, __file__, "--serve", folder, stdin=pipe, stdout=pipe
    )
    try:
        host = (await process.stdout.readline()).decode().strip()
        async with asyncio.timeout(300), contextlib.AsyncExitStack() as stack:
            caller = await start(stack, folder)
            cases = {
                "after one intermediary": await pass_capability(caller, host, folder, 1),
                "after three intermediaries": await pass_capability(caller, host, folder, 3),
                DIRECT: await fetch(caller, host),
            }
            return await run_interleaved_async(
                {name: partial(latency, echo) for name, echo in cases.items()}, rounds
            )
    finally:
        process.stdin.close()
        await process.wait()


def main():
    chosen = options(__doc__, ["calls"])
    with tempfile.TemporaryDirectory() as folder:
        found = asyncio.run(measure(folder, sized(20 if chosen.quick else 200)))
    report = Report("Three-party handoff")
    direct = found.pop(DIRECT)
    report.add("a direct call, p50", median(direct), "µs")
    for name, times in found.items():
        report.add(f"a call {name}, p50", median(times), "µs")
        report.add(f"a call {name} / a direct call", ratio(times, direct), "times")
    report.finish(chosen.json)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--serve"]:
        asyncio.run(serve(sys.argv[2]))
    else:
        main()
