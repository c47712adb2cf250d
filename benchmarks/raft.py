"""Benchmark the failover and recovery of Raft over capabilities. For write throughput, see `store.py`.

Three members run as local processes, each with a durable log.
"""

import asyncio
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

from package import PACKAGE
from report import Report, median
from report import options as parse

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "benchmarks")]

from sizes import sized
from wetware.capnp.rpc.vat import Vat
from wetware.errors import BrokenError, WetwareError
from wetware.raft.core import Entry, HardState, Snapshot
from wetware.raft.log import DurableLog
from wetware.raft.node import RaftClient, RaftNode
from wetware.raft.node.core.codec import Item, encode_item
from wetware.raft.sessions import encode_command, open_session
from wetware.schema.raft_capnp import Raft, Role

MEMBER = ROOT / "examples" / "raft_kv" / "member.py"
VALUE = os.urandom(100)


class Members:
    """Three Raft members with their data in one folder."""

    def __init__(self, folder):
        self.folder = folder
        self.processes = {}
        self.vat = Vat()

    async def start(self, *ids):
        for one in ids:
            self.processes[one] = process = await asyncio.create_subprocess_exec(
                sys.executable, str(MEMBER), str(one), str(self.folder), "--founders", "1,2,3",
                stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE,
                env=os.environ | {"PYTHONPATH": str(PACKAGE)},
            )  # fmt: skip
            await process.stdout.readline()

    async def find(self, one):
        return (await self.vat.connect_unix(str(self.folder / f"{one}.sock"))).bootstrap(Raft)

    async def leader(self):
        while True:
            for one in self.processes:
                try:
                    raft = await self.find(one)
                    if (await raft.status()).status.role is Role.LEADER:
                        return one, raft
                except WetwareError:
                    pass
            await asyncio.sleep(0.02)

    async def kill(self, one):
        process = self.processes.pop(one)
        if process.returncode is None:
            process.kill()
        await process.wait()

    async def close(self):
        for one in list(self.processes):
            await self.kill(one)
        await self.vat.close()


async def failover(report, quick):
    """Measure the time from the leader's failure to the next acknowledged write.

    A killed leader's connections close. A stopped one (SIGSTOP) goes silent, like a machine that lost power.
    """
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as name:
        members = Members(Path(name))
        try:
            await members.start(1, 2, 3)
            for how in (signal.SIGKILL, signal.SIGSTOP):
                times = [await lose_leader(members, how) for _ in range(sized(3 if quick else 10))]
                word = "killed" if how is signal.SIGKILL else "silent"
                report.add(f"failover, {word}: median", median(times), "s", note=f"of {len(times)}")
                report.add(f"failover, {word}: slowest", max(times), "s")
        finally:
            await members.close()


async def lose_leader(members, how):
    leader, _ = await members.leader()
    rest = [one for one in members.processes if one != leader]
    client = RaftClient([lambda one=one: members.find(one) for one in rest], attempt=10.0)
    await client.put(b"before", b"1")
    began = time.perf_counter()
    members.processes[leader].send_signal(how)
    await client.put(b"after", b"1", timeout=30)
    took = time.perf_counter() - began
    await members.kill(leader)
    await members.start(leader)
    while (await (await members.find(leader)).status()).status.leader == 0:
        await asyncio.sleep(0.05)
    return took


async def recovery(report, quick):
    """Measure opening a large log, applying its entries, and answering a read."""
    count = sized(20_000 if quick else 100_000, 100)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as name:
        log = DurableLog.open(name)
        log.save(snapshot=Snapshot.for_new_cluster([1]))
        log.save(HardState(1, 1, 1), [Entry(1, 2, data=open_session())])
        command = encode_item(Item(b"key", VALUE))
        at = 3
        while at < count + 1:
            end = min(at + 1000, count + 2)
            entries = [
                Entry(1, index, data=encode_command(2, index, index - 1, command)) for index in range(at, end)
            ]
            log.save(HardState(1, 1, end - 1), entries)
            at = end
        log.close()
        began = time.perf_counter()
        log = DurableLog.open(name)
        opened = time.perf_counter() - began

        async def nobody(_):
            raise BrokenError("there is nobody else")

        node = RaftNode(1, nobody, store=log)
        await node.start()
        node.member.core.campaign()
        assert await node.get(b"key", timeout=300) == VALUE
        report.add(
            f"recovery: {count:,} entries", time.perf_counter() - began, "s", note=f"opening {opened:.2f} s"
        )
        await node.stop()


def main():
    chosen = parse(__doc__.splitlines()[0], ["failover", "recovery"])
    (ROOT / "build").mkdir(exist_ok=True)
    report = Report("Raft")
    for part in chosen.parts:
        asyncio.run({"failover": failover, "recovery": recovery}[part](report, chosen.quick))
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
