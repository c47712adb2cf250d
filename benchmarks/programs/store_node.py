"""A node with a replica of the key-value store, for `benchmarks/store.py`.

    store_node.py FOLDER NAME

It serves the store at FOLDER/NAME.sock without a login. For each line of standard input, it prints the number
of voters, and 1 if this node is the leader. It exits at the end of its input.
"""

import asyncio
import gc
import sys
from pathlib import Path

from wetware import Cluster, Node
from wetware.capnp.rpc.vat import Vat
from wetware.cli.main import GC_THRESHOLD
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.raft.core import Role


async def main(folder, name):
    async with (
        Node(data=folder / name) as node,
        Cluster(node, ns="bench", runtime=RuntimeDirectory(folder / "run"), multicast=False),
        Vat(node.store.capability) as vat,
    ):
        await vat.listen_unix(str(folder / f"{name}.sock"))
        while await asyncio.to_thread(sys.stdin.readline):
            engine = node.features.kv.store.own.engine
            status = None if engine is None else engine.node.status()
            print(
                0 if status is None else len(status.voters),
                int(status is not None and status.role is Role.LEADER),
            )
            sys.stdout.flush()


gc.set_threshold(GC_THRESHOLD)  # as `ww start` does
asyncio.run(main(Path(sys.argv[1]), sys.argv[2]))
