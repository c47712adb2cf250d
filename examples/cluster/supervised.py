"""Supervise two services on a three-node cluster, kill a node, and watch its processes fail over.

    python examples/cluster/supervised.py

`api` depends on `store`: when `store` ends, both restart in order (rest-for-one). Each runs on the least
loaded node that has the label `role=worker`.
"""

import asyncio
import contextlib
import json
import os
import signal
import sys
import tempfile
from pathlib import Path

from wetware import Backoff, Child, FailoverSpawner, RemoteNode, Supervisor, connect
from wetware.client.failover import RemoteCluster
from wetware.cluster.net.runtime_directory import RuntimeDirectory

SLEEPER = Path(__file__).parent / "sleeper.wat"


async def start_node(runtime: str, role: str) -> tuple[dict[str, str], asyncio.subprocess.Process]:
    """Run `ww start` as a subprocess. Its first log line gives the node's identity and address."""
    node = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", "from wetware.cli.main import main; main()"),
        *("start", "--json", "--meta", f"role={role}"),
        env={**os.environ, "WW_RUNTIME": runtime},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
    )
    assert node.stdout is not None
    return json.loads(await node.stdout.readline()), node


async def end(node: asyncio.subprocess.Process) -> None:
    if node.returncode is None:
        node.terminate()
    await node.communicate()


async def wait_for_restart(supervisor: Supervisor, name: str, but: object) -> None:
    """Wait until a process other than `but` runs under this name."""
    while supervisor.running.get(name) in (None, but):  # noqa: ASYNC110 - short, and of no interest here
        await asyncio.sleep(0.05)


async def main() -> None:
    async with contextlib.AsyncExitStack() as stack:
        runtime = stack.enter_context(tempfile.TemporaryDirectory())
        nodes, addresses = {}, []
        for role in ("entry", "worker", "worker"):
            started, node = await start_node(runtime, role)
            stack.push_async_callback(end, node)
            nodes[started["peer"]] = node
            addresses.append(started["address"])

        client = await stack.enter_async_context(
            connect(addresses[:1], runtime=RuntimeDirectory(Path(runtime)))
        )
        cluster = RemoteCluster(RemoteNode(client.session))
        while len(await cluster.nodes()) < 3:  # noqa: ASYNC110 - a client is not told who joins
            await asyncio.sleep(0.05)

        store = FailoverSpawner(cluster, SLEEPER, where=["role=worker"], name="store")
        api = FailoverSpawner(cluster, SLEEPER, where=["role=worker"], name="api")
        children = [Child("store", store), Child("api", api)]
        async with Supervisor(children, strategy="rest-for-one", backoff=Backoff(0.1, 1)) as supervisor:
            await supervisor.ready()
            first_store, first_api = store.process, api.process
            print("store and api run")

            assert first_store is not None
            nodes[first_store.node.peer].send_signal(signal.SIGKILL)
            print("the node of store was killed")

            await wait_for_restart(supervisor, "store", but=first_store)
            await wait_for_restart(supervisor, "api", but=first_api)
            moved = store.process is not None and store.process.node.peer != first_store.node.peer
            print("store runs on another node" if moved else "store has not moved")
            print("api was started again after it")
        print("nothing is left running")


if __name__ == "__main__":
    asyncio.run(main())
