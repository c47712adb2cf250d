"""The store in PostgreSQL: commits against the other engines, several nodes, and a large store.

Every server is local, has one member, and syncs to the same disk. `commits` and `nodes` call the engines
directly, in alternating rounds; a commit compares one key, and writes it with 1 KB. `nodes` needs a C
compiler, with which it adds 5 ms to each of the server's syncs.

`large` compares a node on a small store with one on a store of --gigabytes (10, or 0.2 with --quick). For
each gigabyte, SQL copies real records: half a million actors' states, and later 100,000 finished jobs and as
many alarms. Each call goes to another stored actor. PostgreSQL has its default 128 MB of buffers, and the
system caches what fits into its memory.
"""

import argparse
import asyncio
import contextlib
import itertools
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from etcd import BINARY, free_port
from peer_tools import report_skipped
from process_tree import children, tree_cpu_seconds, wait_for_compilation
from report import Report, median, options
from sizes import sized

sys.path += [str(Path(__file__).parent / "programs"), str(Path(__file__).parents[1] / "tests" / "support")]

from durable_cart import Cart
from node_fleet import Fleet
from postgres_server import HAS_POSTGRES, postgres_engine, postgres_servers
from waiting import until

from wetware import BrokenError, connect
from wetware.bench.measuring import ratio, run_interleaved_async
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.durable_actors.node.mail_follower import MAX_HELD_MESSAGES
from wetware.kv.core.transaction import Transaction
from wetware.kv.embedded import EmbeddedEngine
from wetware.kv.etcd import EtcdAddress, EtcdEngine
from wetware.raft.log import DurableLog

VALUE = os.urandom(1000)
ROUND_SECONDS = sized(2.0, 0.1)
KEYS_PER_GIGABYTE = 500_000
JOBS_PER_GIGABYTE = 100_000
BYTES_PER_KEY = 2000
CALLS_PER_ROUND = sized(200, 2)
SETTLE_SECONDS = sized(10, 0)
IDLE_SECONDS = sized(20, 0.5)
SLOW_SYNC = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int file) { usleep(5000); return syscall(SYS_fdatasync, file); }
"""
TAGS = itertools.count()


# --- the engines
async def commit_rate(engines, callers):
    """Return the commits per second of callers that are spread over the engines."""
    tag, started = next(TAGS), time.monotonic()

    async def call(number):
        engine, key, version = engines[number % len(engines)], f"{tag}/{number}", 0
        count = 0
        while not count or time.monotonic() < started + ROUND_SECONDS:
            done = await engine.commit(Transaction({key: version}, {key: VALUE}))
            assert done
            version, count = done.revision, count + 1
        return count

    return sum(await asyncio.gather(*map(call, range(callers)))) / (time.monotonic() - started)


async def report_rates(report, ways, rounds):
    """Report each way's rate, and return the rates by round."""
    await run_interleaved_async(ways, 1)  # connects, and warms up
    rates = await run_interleaved_async(ways, rounds)
    for name, each in rates.items():
        report.add(name, median(each), "commits/s", f"{min(each):.0f} to {max(each):.0f}")
    return rates


async def no_peer(_):
    """Find no peer, because the group has one member."""


@contextlib.asynccontextmanager
async def etcd_engine(folder):
    client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    process = await asyncio.create_subprocess_exec(
        *(BINARY, "--data-dir", folder, "--listen-client-urls", client, "--advertise-client-urls", client),
        *(
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            f"--initial-cluster=default={peer}",
        ),
        stderr=subprocess.DEVNULL,
    )
    engine = EtcdEngine(EtcdAddress.parse(client.replace("http", "etcd")), "bench")

    async def responds():
        with contextlib.suppress(BrokenError):
            return await engine.get([])

    try:
        await until(responds)
        yield engine
    finally:
        await engine.close()
        process.kill()
        await process.wait()


async def commits(report, server, rounds, _gigabytes):
    server.create()
    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        embedded = EmbeddedEngine(1, no_peer, log=DurableLog.open(folder / "log"), founder=True)
        await embedded.start()
        stack.push_async_callback(embedded.stop)
        postgres = await stack.enter_async_context(postgres_engine(server.address(server.new_database())))
        engines = {"PostgreSQL": postgres, "embedded": embedded}
        if BINARY is None:
            report_skipped("etcd", "it is not on PATH (Debian: etcd-server)")
        else:
            engines["etcd"] = await stack.enter_async_context(etcd_engine(folder / "etcd"))
        ways = {f"{name}, 32 callers": partial(commit_rate, [each], 32) for name, each in engines.items()}
        own, *others = (await report_rates(report, ways, rounds)).values()
        for name, theirs in zip(list(engines)[1:], others, strict=True):
            report.add(f"PostgreSQL / {name}", ratio(own, theirs), "x")


async def nodes(report, server, rounds, _gigabytes):
    if shutil.which("cc") is None:
        report_skipped("slow syncs", "there is no C compiler")
        return
    server.create().crash()
    library = server.folder / "slow_sync.so"
    command = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", library]
    await asyncio.to_thread(subprocess.run, command, input=SLOW_SYNC, text=True, check=True)
    server.start("-cwal_sync_method=fdatasync", env={"LD_PRELOAD": str(library)})
    address = server.address(server.new_database())
    async with contextlib.AsyncExitStack() as stack:
        engines = [await stack.enter_async_context(postgres_engine(address)) for _ in range(8)]
        ways = {
            "eight nodes, 5 ms for each sync": partial(commit_rate, engines, 8),
            "one node, 5 ms for each sync": partial(commit_rate, engines[:1], 1),
        }
        report.add("eight nodes / one", ratio(*(await report_rates(report, ways, rounds)).values()), "x")


# --- a large store
def double(item):
    return 2 * item


def tree_mebibytes(pid):
    """Return the memory of a process and its descendants, with shared pages counted once."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    own = next(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024
    return own + sum(map(tree_mebibytes, children(pid)))


class Site:
    """A cluster of one node, with a database of its own."""

    def __init__(self, server, folder):
        self._server, self._folder, self._database = server, folder, server.new_database()
        self._key, self._unused = ephemeral_key(), []

    def sql(self, *statements):
        return self._server.sql(*statements, database=self._database)

    @contextlib.asynccontextmanager
    async def running(self):
        with contextlib.closing(Fleet(self._folder)) as fleet:
            words = "--listen", "127.0.0.1:0", "--no-multicast", "--data", str(self._folder / "node")
            node = await asyncio.to_thread(
                fleet.start, *words, "--store", self._server.address(self._database)
            )
            self.pid = node.process.pid
            login = {"runtime": RuntimeDirectory(self._folder / "run"), "key": self._key}
            async with connect([node.address], **login) as self._client:
                yield
            await asyncio.to_thread(node.stop)

    async def _run_job(self, key):
        jobs = await self._client.jobs("queue")
        await jobs.use(double)
        await jobs.add({key: 1})
        assert (await jobs.result(key, wait=600)).value == 2

    async def store_originals(self):
        async with self.running():
            carts = await self._client.actors.register(Cart)
            await carts["original"].add("x" * BYTES_PER_KEY)
            await carts["alarm"].remind(1)
            await self._run_job("original")
            await asyncio.to_thread(wait_for_compilation, self.pid)

    def _copy(self, pattern, new_key, count):
        """Copy the one internal record that matches a pattern."""
        copied = self.sql(f"""with copies as (
                insert into wetware_ww.items select {new_key}, version, created, 0, value
                from wetware_ww.items, generate_series(1, {count}) n
                where key = (select key from wetware_ww.items where key < '\\x01' and key like '{pattern}')
                returning length(key) + length(value) size)
            update wetware_ww.totals set keys = keys + {count}, bytes = bytes + (select sum(size) from copies)
                where revision = (select max(revision) from wetware_ww.totals) returning bytes""")
        self.sql("vacuum analyze wetware_ww.items", "checkpoint")
        return int(copied)

    def copy_actors(self, count, calls):
        """Add actors, and return the store's bytes."""
        self._unused = random.sample(range(1, count + 1), calls)
        key = "substr(key, 1, length(key) - 1) || lpad(n::text, 9, '0')::bytea || '\\x00'::bytea"
        return self._copy("_actor/%/key/original_", key, count)

    async def copy_jobs_and_alarms(self, count):
        for kind in ("done", "runs"):
            self._copy(f"_work/%/{kind}/original", "key || lpad(n::text, 9, '0')::bytea", count)
        self._copy("_actor-mail/%", "substr(key, 1, length(key) - 9) || lpad(n::text, 9, '0')::bytea", count)

    async def build_indexes(self, alarms):
        """Let the node meet the copies for the first time, which otherwise happens as they are written."""
        async with self.running():
            await self._run_job(f"job{next(TAGS)}")
            calendar = "select 1 from wetware_ww.items where key = '\\x00'::bytea || 'actor-calendar'"
            await until(lambda: alarms <= MAX_HELD_MESSAGES or self.sql(calendar), seconds=3600)

    def _cpu_seconds(self):
        return time.process_time() + tree_cpu_seconds(self.pid) + tree_cpu_seconds(self._server.process.pid)

    async def call_costs(self):
        """Return the milliseconds of a call: its duration, and the CPU time of client, node and database."""
        started, before = time.monotonic(), self._cpu_seconds()
        for _ in range(CALLS_PER_ROUND):
            cart = self._client.actors[Cart][f"original{self._unused.pop():09}"]
            assert await cart.add("x" * BYTES_PER_KEY) == 2
        used = time.monotonic() - started, self._cpu_seconds() - before
        return [1000 * each / CALLS_PER_ROUND for each in used]

    async def start_costs(self):
        """Return the seconds until a new node has run a call and a job, its MiB, and idle CPU ms a second."""
        started = time.monotonic()
        async with self.running():
            await self._client.actors[Cart]["first"].add("tea")
            await self._run_job(f"job{next(TAGS)}")
            seconds = time.monotonic() - started
            await asyncio.sleep(SETTLE_SECONDS)
            pids = self.pid, self._server.process.pid
            before = list(map(tree_cpu_seconds, pids))
            await asyncio.sleep(IDLE_SECONDS)
            idle = [tree_cpu_seconds(pid) - earlier for pid, earlier in zip(pids, before, strict=True)]
            return seconds, tree_mebibytes(self.pid), *(1000 * each / IDLE_SECONDS for each in idle)


def report_costs(report, found, columns):
    for index, (name, unit) in enumerate(columns):
        small, large = ([each[index] for each in found[size]] for size in ("small", "large"))
        note = f"{median(large):.4g} against {median(small):.4g} {unit}"
        report.add(f"large store / small store: {name}", ratio(large, small), "x", note)


async def large(report, server, rounds, gigabytes):
    server.create("-cmax_wal_size=8GB")
    calls = CALLS_PER_ROUND * (rounds + 1)
    keys, jobs = max(int(gigabytes * KEYS_PER_GIGABYTE), calls), max(int(gigabytes * JOBS_PER_GIGABYTE), 1)
    with tempfile.TemporaryDirectory() as folder:
        sites = {size: Site(server, Path(folder, size)) for size in ("small", "large")}
        for site in sites.values():
            await site.store_originals()
        sites["small"].copy_actors(calls, calls)
        size = sites["large"].copy_actors(keys, calls)
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        on_disk = int(sites["large"].sql("select pg_total_relation_size('wetware_ww.items')"))
        note = (
            f"{keys:,} keys, {on_disk / 1e9:.3g} GB on disk; the machine has {memory / 1e9:.0f} GB of memory"
        )
        report.add("the large store", size / 1e9, "GB", note)
        async with sites["small"].running(), sites["large"].running():
            ways = {size: site.call_costs for size, site in sites.items()}
            await run_interleaved_async(ways, 1)
            found = await run_interleaved_async(ways, rounds)
        report_costs(report, found, [("a call's duration", "ms"), ("a call's CPU time", "ms")])
        await sites["large"].copy_jobs_and_alarms(jobs)
        await sites["large"].build_indexes(jobs)
        ways = {size: site.start_costs for size, site in sites.items()}
        columns = [("a node's start", "s"), ("its memory", "MiB"), ("its idle CPU time", "ms/s")]
        found = await run_interleaved_async(ways, rounds // 2 + 1)
        report_costs(report, found, [*columns, ("the database's idle CPU time", "ms/s")])


def main():
    own = argparse.ArgumentParser(add_help=False)
    own.add_argument("--gigabytes", type=float)
    size, sys.argv[1:] = own.parse_known_args()
    parts = {"commits": commits, "nodes": nodes, "large": large}
    chosen = options(__doc__, list(parts))
    if not HAS_POSTGRES:
        sys.exit("this benchmark needs the program postgres and the package asyncpg")
    report, gigabytes = Report("PostgreSQL"), size.gigabytes or sized(0.2 if chosen.quick else 10, 0)
    for part in chosen.parts:
        with postgres_servers() as another:
            asyncio.run(parts[part](report, another(), sized(3 if chosen.quick else 9), gigabytes))
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
