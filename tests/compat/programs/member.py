"""A member of a replicated store, with the previous release or the current code.

    python member.py FOLDER NUMBER FOUNDERS...

It has its log and its socket in FOLDER, and ends with its stdin.
"""

import asyncio
import sys
from pathlib import Path

from wetware.capnp import Vat
from wetware.raft.log import DurableLog
from wetware.raft.node import RaftNode
from wetware.schema.raft_capnp import Raft


async def main(folder, number, founders):
    async def find(other):
        return (await vat.connect_unix(str(folder / f"{other}.sock"))).bootstrap(Raft)

    log = DurableLog.open(folder / str(number))
    async with RaftNode(number, find, store=log, founders=founders) as node, Vat(node.capability) as vat:
        await vat.listen_unix(str(folder / f"{number}.sock"))
        print("ready", flush=True)
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(Path(sys.argv[1]), int(sys.argv[2]), [int(word) for word in sys.argv[3:]]))
