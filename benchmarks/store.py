"""Benchmark the key-value store against etcd: puts, reads, transactions, watches and leader failover.

Three nodes run as local processes, each with a replica on disk. If etcd is on the PATH (Debian: etcd-server),
three etcd members use the same disk. Compiled Go clients (`programs/client/`) call each leader over one
connection, alternating every second. Figures are the median of the rounds, and the ratio is the median of the
per-round ratios. CPU time is the total of the three servers, and depends less on background load than a rate
does.

`large` measures a 1 GiB store with a million keys: its start-up, and a snapshot under write load.
"""

import asyncio
import contextlib
import multiprocessing
import os
import struct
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
from wetware.bench.measuring import cpu_time, ratio, run_interleaved_async
from wetware.capnp.rpc.vat import Vat
from wetware.errors import WetwareError
from wetware.kv import Store
from wetware.kv.core.entries import encode_snapshot_parts
from wetware.kv.core.keyspace import ROW_HEADER, State
from wetware.kv.core.transaction import Transaction
from wetware.kv.embedded import EmbeddedEngine
from wetware.raft.log import DurableLog
from wetware.raft.sessions import Sessions
from wetware.schema.store_capnp import Store as StoreInterface

NODE = ROOT / "benchmarks" / "programs" / "store_node.py"
NAMES = ("anna", "bert", "cleo")
WORK = (
    ("put", 1),
    ("put", 32),
    ("put", 256),
    ("get", 1),
    ("get", 32),
    ("swap", 1),
    ("swap", 32),
    ("watch", 1),
)


class Nodes:
    """Three nodes of a cluster with their data in one folder."""

    def __init__(self, folder):
        self.folder = folder
        self.processes = {}

    async def start(self, *names):
        for name in names:
            (self.folder / f"{name}.sock").unlink(missing_ok=True)
            self.processes[name] = await asyncio.create_subprocess_exec(
                sys.executable, str(NODE), str(self.folder), name,
                stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE,
                env=os.environ | {"PYTHONPATH": str(PACKAGE)},
            )  # fmt: skip

    async def leader(self):
        """Wait until all nodes are up and three are voters, and return the leader."""
        while True:
            told = {}
            for name, process in self.processes.items():
                process.stdin.write(b"\n")
                told[await process.stdout.readline()] = name
            if b"3 1\n" in told:
                return told[b"3 1\n"]
            await asyncio.sleep(0.05)

    async def close(self, *names):
        for name in names or list(self.processes):
            process = self.processes.pop(name)
            if process.returncode is None:
                process.kill()
            await process.wait()


@contextlib.asynccontextmanager
async def nodes():
    """Provide three voting nodes, with the first key written."""
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as name:
        started = Nodes(Path(name))
        try:
            await started.start(*NAMES)
            async with Vat() as vat:
                while not (started.folder / "anna.sock").exists():
                    await asyncio.sleep(0.05)
                await (await reach(vat, started, "anna")).put("a", "1")
            yield started
        finally:
            await started.close()


async def reach(vat, started, name):
    return Store((await vat.connect_unix(str(started.folder / f"{name}.sock"))).bootstrap(StoreInterface))


async def ask(pids, seconds, *command):
    """Run the compiled client for `seconds`.

    Returns the responses per second, the p50 in milliseconds, and the CPU microseconds per response of the
    server processes `pids`.
    """
    before = cpu_time(pids)
    process = await asyncio.create_subprocess_exec(
        *map(str, command), str(seconds), stdout=asyncio.subprocess.PIPE
    )
    out, _ = await process.communicate()
    if process.returncode:
        raise RuntimeError(f"{command[1]}: the client failed")
    rate, delay = map(float, out.split())
    return rate, delay, (cpu_time(pids) - before) / (rate * seconds) * 1e6


async def compare_with_etcd(report, quick):
    """Send each kind of request to the leaders of both groups alternately."""
    rounds, seconds = sized((3, 0.7), (1, 0.2)) if quick else (9, 1.0)
    client = await asyncio.to_thread(go_client)
    if client is None:
        return
    async with nodes() as started:
        etcd = None if BINARY is None else Etcd(started.folder / "etcd")
        try:
            sides = {}
            if etcd is None:
                report_skipped("etcd", "it is not on PATH (Debian: etcd-server)")
            else:
                await etcd.start()
                address = f"127.0.0.1:{await etcd.leader()}"
                pids = [process.pid for process in etcd.processes.values()]
                sides["etcd"] = partial(ask, pids, seconds, client, "keep-etcd", address)
            socket = started.folder / f"{await started.leader()}.sock"
            pids = [process.pid for process in started.processes.values()]
            sides["wetware"] = partial(ask, pids, seconds, client, "keep", socket, StoreInterface._id)
            for side in sides.values():
                await side("put", 8)
            for what, count in WORK:
                ways = {one: partial(side, what, count) for one, side in sides.items()}
                found = await run_interleaved_async(ways, rounds)
                name = f"{what}, {count} client{'s' if count > 1 else ''}"
                for one, values in found.items():
                    rates, delays, spent = map(median, zip(*values, strict=True))
                    note = f"p50 {delays:.2f} ms, {spent:,.0f} µs of CPU time"
                    report.add(f"{one}: {name}", rates, "/s", note=note)
                if "etcd" in found:
                    (ours, _, spent), (theirs, _, their_spent) = (
                        zip(*found[one], strict=True) for one in ("wetware", "etcd")
                    )
                    note = f"CPU time {ratio(spent, their_spent):.2f} x"
                    report.add(f"wetware / etcd, {name}", ratio(ours, theirs), "x", note)
        finally:
            if etcd is not None:
                etcd.close()


async def failover(report, quick):
    """Measure the time from the leader's exit to the first write that another node acknowledges."""
    times = []
    async with nodes() as started, Vat() as vat:
        for _ in range(sized(3 if quick else 10)):
            leader = await started.leader()
            other = next(name for name in started.processes if name != leader)
            for name in started.processes:  # wait until all nodes have reconnected
                store = await reach(vat, started, name)
                await store.put("before", "1")
            store = await reach(vat, started, other)
            began = time.perf_counter()
            await started.close(leader)
            while True:
                try:
                    await store.put("after", "1")
                    break
                except WetwareError:
                    await asyncio.sleep(0.01)
            times.append(time.perf_counter() - began)
            await started.start(leader)
            await started.leader()
    report.add("leader killed: median", median(times), "s", note=" ".join(f"{one:.2f}" for one in times))
    report.add("leader killed: slowest", max(times), "s")


async def large(report, quick):
    """Measure start-up, memory and a snapshot of a store with a million keys (a tenth if `quick`)."""
    count = sized(100_000 if quick else 1_000_000, 100)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as name:
        making = multiprocessing.get_context("fork").Process(target=fill, args=(Path(name), count))
        making.start()  # in a subprocess, so that its memory is not counted
        making.join()
        began, worked = time.perf_counter(), time.process_time()
        log = DurableLog.open(name)
        engine = EmbeddedEngine(1, no_peer, log=log)
        await engine.start()
        assert (await engine.get([key(count - 1)]))[0]
        worked = time.process_time() - worked
        report.add(
            f"{count:,} keys: start", time.perf_counter() - began, "s", note=f"{worked:.1f} s of CPU time"
        )
        size, most = memory()
        report.add(f"{count:,} keys: memory", size, "MiB")
        report.add(f"{count:,} keys: peak memory while starting", most, "MiB")
        # A snapshot that adds no entry to the last one is abandoned, and the loop below would not end.
        await engine.commit(Transaction(puts={"key": b"value"}))
        engine.node.member.log.record_applied_bytes(1 << 40)
        before, began, waits = log.snapshot_index, time.perf_counter(), []
        while log.snapshot_index == before:
            at = time.perf_counter()
            await engine.commit(Transaction(puts={"key": b"value"}))
            waits.append(time.perf_counter() - at)
        report.add(f"{count:,} keys: snapshot", time.perf_counter() - began, "s")
        report.add("slowest write during the snapshot", max(waits) * 1000, "ms", note=f"of {len(waits):,}")
        await engine.stop()


def fill(folder, count):
    """Create a member's log whose snapshot has `count` keys of 1 KiB each."""
    rows = {key(at): ROW_HEADER.pack(at + 1, at + 1, 0) + os.urandom(16) * 63 for at in range(count)}
    sessions = Sessions().snapshot()
    head = struct.pack("<8sQ", b"wwstate\x01", len(sessions)) + sessions
    content = b"".join([head, *encode_snapshot_parts(State(count, 0, {}, rows, (count, [])))])
    engine = EmbeddedEngine(1, no_peer, log=(log := DurableLog.open(folder)), founder=True, content=content)
    assert engine.node.id == 1
    log.close()


def key(number):
    return f"key/{number:09}"


async def no_peer(_):
    """Find no peer, because the group has one member."""


def memory():
    """Return this process's current and peak memory, in MiB."""
    lines = Path("/proc/self/status").read_text().splitlines()
    found = {line.partition(":")[0]: line.split()[1] for line in lines if line.startswith("Vm")}
    return int(found["VmRSS"]) / 1024, int(found["VmHWM"]) / 1024


def main():
    parts = {"requests": compare_with_etcd, "failover": failover, "large": large}
    chosen = parse(__doc__.splitlines()[0], list(parts))
    report = Report("Store")
    for part in chosen.parts:
        asyncio.run(parts[part](report, chosen.quick))
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
