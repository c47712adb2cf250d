"""Benchmark Raft over capabilities against etcd: write throughput and latency, failover and recovery.

Three members run as local processes, each with a durable log (one fdatasync before any acknowledgement). If
etcd is on the PATH (Debian: etcd-server), it runs in the same way on the same disk. Compiled Go clients
(`programs/client/`) write to each over one connection, alternating every second so that background load
affects both equally. Figures are the median of the rounds, and the ratio is the median of the per-round
ratios. The disk's fdatasync latency is measured first, as the lower bound for a durable write. Both systems
acknowledge a write once a quorum has it on disk. etcd's leader sends each entry to both followers
immediately; wetware's sends it to the faster one, and batches entries for the other (`Options.thrifty`).
"""

import asyncio
import os
import random
import signal
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from package import PACKAGE
from report import Report, median
from report import options as parse

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "benchmarks")]

from etcd import BINARY, Etcd
from peer_tools import go_client, report_skipped
from sizes import sized
from wetware.bench.measuring import ratio, run_interleaved_async
from wetware.capnp.rpc.vat import Vat
from wetware.errors import BrokenError, WetwareError
from wetware.raft.core import Config, Entry, HardState, MemoryStorage, RawNode, Snapshot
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


def disk(report, folder, quick):
    path = folder / "probe"
    times = []
    with path.open("wb", buffering=0) as file:
        for _ in range(sized(100 if quick else 400)):
            began = time.perf_counter()
            file.write(VALUE)
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - began)
    path.unlink()
    report.add("disk: write and fdatasync, p50", median(times) * 1000, "ms")


async def write(raft, clients, seconds):
    """Like `compiled`, but with a Python client in this process."""
    latencies = []
    began = time.perf_counter()

    async def one(number):
        while (at := time.perf_counter()) < began + seconds or not latencies:
            await raft.put(item={"key": b"key %d" % number, "value": VALUE})
            latencies.append(time.perf_counter() - at)

    await asyncio.gather(*(one(number) for number in range(clients)))
    return len(latencies) / (time.perf_counter() - began), median(latencies) * 1000


async def compiled(*command):
    """Run a compiled client, and return the puts per second and the p50 in milliseconds."""
    process = await asyncio.create_subprocess_exec(*map(str, command), stdout=asyncio.subprocess.PIPE)
    out, _ = await process.communicate()
    if process.returncode:
        raise RuntimeError(f"{command[1]}: the client failed")
    return tuple(map(float, out.split()))


async def puts(report, quick):
    """Write to both groups alternately with a compiled client, and to wetware also with a Python client."""
    rounds, seconds = sized((3, 0.7), (1, 0.1)) if quick else (9, 1.0)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as name:
        folder = Path(name)
        disk(report, folder, quick)
        members, etcd = Members(folder), Etcd(folder / "etcd") if BINARY is not None else None
        client = await asyncio.to_thread(go_client)
        try:
            await members.start(1, 2, 3)
            number, raft = await members.leader()
            sides = {}
            if client is not None:
                socket = folder / f"{number}.sock"
                sides["wetware"] = lambda count: compiled(client, "raft", socket, Raft._id, count, seconds)
            if etcd is None:
                report_skipped("etcd", "it is not on PATH (Debian: etcd-server)")
            elif client is not None:
                await etcd.start()
                address = f"127.0.0.1:{await etcd.leader()}"
                sides["etcd"] = lambda count: compiled(client, "etcd", address, count, seconds)
            sides["wetware, Python client"] = lambda count: write(raft, count, seconds)
            for side in sides.values():
                await side(8)
            for count in (1, 32, 256):
                found = await run_interleaved_async(
                    {one: partial(side, count) for one, side in sides.items()}, rounds
                )
                clients = f"{count} client{'s' if count > 1 else ''}"
                for one, values in found.items():
                    rates, delays = zip(*values, strict=True)
                    note = f"p50 {median(delays):.2f} ms; range {min(rates):,.0f} to {max(rates):,.0f}"
                    report.add(f"{one}: {clients}", median(rates), "puts/s", note=note)
                if "etcd" in found:
                    ours, theirs = ([rate for rate, _ in found[one]] for one in ("wetware", "etcd"))
                    report.add(f"wetware / etcd, {clients}", ratio(ours, theirs), "x", ">= 1.1")
        finally:
            await members.close()
            if etcd is not None:
                etcd.close()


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
                report.add(f"failover, {word}: slowest", max(times), "s", "<= 1.5")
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


def core(report, quick):
    """Measure the core alone: three members in one process, without disk or network."""
    for batch in (1, 64):
        nodes, stores = {}, {}
        for one in (1, 2, 3):
            stores[one] = MemoryStorage(Snapshot.for_new_cluster((1, 2, 3)))
            nodes[one] = RawNode(Config(id=one), stores[one], random.Random(one).randrange)

        def pump(nodes=nodes, stores=stores):
            busy = True
            while busy:
                busy = False
                for one, node in nodes.items():
                    while node.has_ready():
                        busy = True
                        ready = node.ready()
                        if ready.hard_state is not None:
                            stores[one].set_hard_state(ready.hard_state)
                        stores[one].append(ready.entries)
                        for message in ready.messages:
                            nodes[message.to].step(message)
                        node.advance()

        nodes[1].campaign()
        pump()
        payloads = [VALUE] * batch
        rounds = (500 if quick else 3000) if batch == 1 else (100 if quick else 1000)
        began = time.perf_counter()
        for _ in range(rounds):
            nodes[1].propose(*payloads)
            pump()
        took = time.perf_counter() - began
        report.add(f"core alone: {batch} per step", rounds * batch / took, "entries/s")


def main():
    chosen = parse(__doc__.splitlines()[0], ["puts", "failover", "recovery", "core"])
    (ROOT / "build").mkdir(exist_ok=True)
    report = Report("Raft")
    for part in chosen.parts:
        if part == "core":
            core(report, chosen.quick)
        else:
            asyncio.run(
                {"puts": puts, "failover": failover, "recovery": recovery}[part](report, chosen.quick)
            )
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
