"""Benchmark durable jobs against pools, and against Celery tasks with redis-server.

    python benchmarks/work.py [rate] [store] [loss] [--quick]

Celery is included if the extra `bench` and Debian's redis-server are installed.

Each job doubles a number. Each wetware job has its own sandbox. Celery's tasks run either directly in its
worker processes or, for isolation, in one subprocess each. The variants alternate on the same CPUs with the
same number of workers; compare the ratios. Jobs are stored on disk with one replica; Redis writes its log
once per second. The CPU time of the node's event loop is the basis of `docs/guides/capacity.md`.

`store` measures what a job costs the store's leader and a follower, while a third node runs all jobs.

Then a busy node and a busy Celery worker are killed while another is available, and the time until their work
restarts is measured. Celery waits for its visibility timeout, which defaults to an hour and is shortened
here.
"""

import asyncio
import contextlib
import json
import logging
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from report import Report, median  # first, because it selects the package
from report import options as parse

# isort: split
import wetware
from peer_tools import installed, report_skipped
from sizes import sized
from wetware.cluster.net.runtime_directory import RuntimeDirectory

START = "from wetware.cli.main import main; main()"
WORKERS = 2 * (os.cpu_count() or 1)  # as many jobs as a node runs concurrently
JOBS, ROUNDS = 400, 7
DURABLE, SUBPROCESS, PLAIN = "wetware jobs", "Celery, one subprocess per task", "Celery, plain tasks"
LOCAL_POOL, REMOTE_POOL = "node.pool(), embedded node", "client.pool(), separate node"
ROLES = ("the leader, which also serves the client", "a follower", "the follower that runs the jobs")
TIMEOUT_SECONDS = 60
VISIBILITY_TIMEOUT_SECONDS = 5
"""Seconds after which Redis redelivers a task to another worker."""
TASKS = f"""
import subprocess, sys, time
from celery import Celery
app = Celery("tasks", broker="redis://127.0.0.1:PORT/0", backend="redis://127.0.0.1:PORT/0")
app.conf.update(
    task_acks_late=True, worker_prefetch_multiplier=1, broker_connection_retry_on_startup=True,
    broker_transport_options={{"visibility_timeout": {VISIBILITY_TIMEOUT_SECONDS}}},
)

@app.task
def plain(number):
    return 2 * number

@app.task
def apart(number):
    program = "import sys; print(2 * int(sys.argv[1]))"
    return int(subprocess.run([sys.executable, "-c", program, str(number)], capture_output=True).stdout)

@app.task
def slow(path):
    with open(path, "a") as told:
        told.write(f"{{time.time()}}\\n")
    time.sleep(3)
"""


def started(command, **more):
    """Start a process in its own process group, so that the whole group can be killed."""
    return subprocess.Popen(command, start_new_session=True, stderr=subprocess.DEVNULL, **more)


def cpu_time(processes):
    """Return the CPU time of this process and of the others' process groups, including exited members."""
    groups, ticks = {process.pid for process in processes}, 0
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            fields = stat.read_text().rpartition(")")[2].split()
            if int(fields[2]) in groups:
                ticks += sum(map(int, fields[11:15]))
    return time.process_time() + ticks / os.sysconf("SC_CLK_TCK")


def event_loop_time(pid):
    """Return the CPU time of a process's main thread, which runs a node's event loop."""
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e9


def ended(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Celery:
    """Redis and a Celery worker on loopback, in their own folder."""

    def __init__(self, folder):
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            port = free.getsockname()[1]
        Path(folder, "tasks.py").write_text(TASKS.replace("PORT", str(port)))
        self._folder = folder
        words = f"redis-server --port {port} --bind 127.0.0.1 --save --appendonly yes --dir {folder}"
        self.redis = started(words.split(), stdout=subprocess.DEVNULL)
        self.worker = self.work()
        sys.path.insert(0, str(folder))
        import tasks

        self.tasks = tasks
        tasks.plain.delay(0).get(timeout=60)

    def work(self):
        """Start a worker."""
        words = f"-m celery -A tasks worker -P prefork -c {WORKERS} -l error -n {time.monotonic_ns()}@%h"
        return started([sys.executable, *words.split()], cwd=self._folder, stdout=subprocess.DEVNULL)

    def run(self, task, numbers):
        """Run a task for each number, and return the results."""
        asked = [task.delay(number) for number in numbers]
        return [each.get(timeout=600) for each in asked]

    def close(self):
        """Stop Redis and the workers."""
        ended(self.worker)
        ended(self.redis)


def start_celery(folder):
    """Start Celery and Redis. Return None if either is not installed."""
    if shutil.which("redis-server") is None:
        return report_skipped("Celery", "redis-server is not on PATH")
    return Celery(folder) if installed("celery") else None


def node(folder, name, *options):
    """Start a node with a data directory, as a subprocess."""
    env = {**os.environ, "WW_RUNTIME": str(folder), "WW_DATA": f"{folder}/data", "WW_NS": "benchmark"}
    command = [sys.executable, "-c", START, "start", "--json", "--no-multicast", "--data", f"{folder}/{name}"]
    process = started([*command, *options], env=env, stdout=subprocess.PIPE)
    process.peer = json.loads(process.stdout.readline())["peer"]
    return process


async def until_all_vote(client, nodes):
    """Wait until each node has a voting replica of the store."""
    while sum("ww.voter=1" in list(each.heartbeat.meta) for each in await client.nodes()) < len(nodes):
        await asyncio.sleep(0.1)


async def jobs_done(jobs, numbers, **spec):
    """Run a job for each number, and return the results."""
    await jobs.use("item * 2", **spec)
    await jobs.add({str(number): number for number in numbers})
    found = [done.value async for done in jobs.results()]
    await jobs.clear()
    return found


async def runs_done(pool, numbers):
    """Run the same source in a pool for each number, and return the results."""
    return [result.value async for result in pool.map("item * 2", numbers, concurrency=2 * WORKERS)]


async def after_a_killed_node(client, nodes):
    """Kill one of three nodes that are running jobs. Return the seconds until its work restarts elsewhere."""
    jobs = await client.jobs("slow")
    await jobs.use("import time\ntime.sleep(60)", max_attempts=9)
    await jobs.add([str(number) for number in range(2 * WORKERS)])
    async with asyncio.timeout(120):
        while sum([state.state == "running" async for state in jobs.states()]) < 2 * WORKERS:
            await asyncio.sleep(0.1)
        # The jobs fill two nodes, so one of the three may be idle. The first serves the client.
        busy = {state.attempts[-1].node async for state in jobs.states()}
        victim = next(process for process in reversed(nodes[1:]) if process.peer in busy)
        began = time.monotonic()
        ended(victim)
        while not [state async for state in jobs.states() if state.begun > 1]:
            await asyncio.sleep(0.01)
    taken = time.monotonic() - began
    await jobs.clear()
    return taken


def after_a_killed_worker(celery, folder):
    """Measure the same for a Celery worker, while another one is available."""
    told = Path(folder, "told")
    celery.tasks.slow.delay(str(told))
    while not told.exists():
        time.sleep(0.01)
    other = celery.work()
    time.sleep(5)  # let it start
    began = time.time()
    ended(celery.worker)
    celery.worker = other
    while len(told.read_text().splitlines()) < 2 and time.time() - began < TIMEOUT_SECONDS:
        time.sleep(0.01)
    return time.time() - began


async def rates_of(client, local, celery, nodes, count, rounds, report):
    """Measure jobs per second and CPU time per job, alternating between the variants."""
    jobs, local_pool, remote_pool = await client.jobs("doubles"), local.pool(), client.pool()
    kinds = {
        DURABLE: lambda numbers: jobs_done(jobs, numbers),
        LOCAL_POOL: lambda numbers: runs_done(local_pool, numbers),
        REMOTE_POOL: lambda numbers: runs_done(remote_pool, numbers),
    }
    processes = [*nodes]
    if celery is not None:
        kinds[SUBPROCESS] = lambda numbers: asyncio.to_thread(celery.run, celery.tasks.apart, numbers)
        kinds[PLAIN] = lambda numbers: asyncio.to_thread(celery.run, celery.tasks.plain, numbers)
        processes += [celery.worker, celery.redis]
    rates, costs, loop_costs = ({name: [] for name in kinds} for _ in range(3))
    hosts = {DURABLE: nodes[0].pid, REMOTE_POOL: nodes[0].pid, LOCAL_POOL: os.getpid()}
    for turn in range(rounds + 1):
        for name, do in kinds.items():
            # The first round is a warm-up. Subprocesses are so slow that a few give their rate.
            numbers = range(sized(20) if not turn else count // 5 if name == SUBPROCESS else count)
            host = hosts.get(name, os.getpid())
            used, looped, began = cpu_time(processes), event_loop_time(host), time.perf_counter()
            assert sorted(await do(numbers)) == [2 * number for number in numbers]
            if turn:
                rates[name].append(len(numbers) / (time.perf_counter() - began))
                loop_costs[name].append(1000 * (event_loop_time(host) - looped) / len(numbers))
                costs[name].append(1000 * (cpu_time(processes) - used) / len(numbers))
    for name, values in rates.items():
        report.add(name, median(values), "jobs/s")
        report.add(f"{name}: CPU time", median(costs[name]), "ms per job")
        if name in hosts:
            report.add(f"{name}: event loop time", median(loop_costs[name]), "ms per job")
    for name in (LOCAL_POOL, REMOTE_POOL, SUBPROCESS, PLAIN):
        if name not in rates:
            continue
        ratios = [mine / other for mine, other in zip(rates[DURABLE], rates[name], strict=True)]
        report.add(f"{DURABLE} / {name}", median(ratios), "times")


async def store_costs(folder, count, rounds, report):
    """Measure the event loop's CPU time per job on two voters whose policy refuses the jobs."""
    folder.mkdir(mode=0o700)
    policy = folder / "policy.toml"
    policy.write_text('[login]\npolicy = "allow"\ngrant = "all"\nlimits = { memory = "64MiB" }\n')
    nodes = [node(folder, "leader", "--policy", str(policy))]
    try:
        async with wetware.connect(ns="benchmark", runtime=RuntimeDirectory(folder)) as client:
            jobs = await client.jobs("doubles")
            await client.store.put("founded", "by the leader")
            nodes += [node(folder, "follower", "--policy", str(policy)), node(folder, "worker")]
            await until_all_vote(client, nodes)
            logging.getLogger("wetware.jobs").setLevel(logging.ERROR)  # the refusals are intended
            costs = []
            for numbers in (range(sized(20)), *[range(count)] * rounds):
                before = [event_loop_time(process.pid) for process in nodes]
                assert len(await jobs_done(jobs, numbers, limits={"memory": "128MiB"})) == len(numbers)
                after = [event_loop_time(process.pid) for process in nodes]
                costs.append([1000 * (end - start) / count for start, end in zip(before, after, strict=True)])
    finally:
        for process in nodes:
            ended(process)
    for role, values in zip(ROLES, zip(*costs[1:], strict=True), strict=True):
        report.add(f"three voters: {role}", median(values), "ms per job")


async def compare_with_celery(folder, parts, count, rounds, report):
    """Measure the parts that compare jobs with Celery."""
    celery, nodes = start_celery(folder), [node(folder, "one")]
    try:
        async with wetware.connect(ns="benchmark", runtime=RuntimeDirectory(folder)) as client:
            if "rate" in parts:
                async with wetware.Node() as local:
                    await rates_of(client, local, celery, nodes, count, rounds, report)
            if "loss" in parts:
                nodes += [node(folder, "two"), node(folder, "three")]
                await client.queues()
                await until_all_vote(client, nodes)
                report.add(
                    f"time until work restarts: {DURABLE}", await after_a_killed_node(client, nodes), "s"
                )
            if "loss" in parts and celery is not None:
                taken = await asyncio.to_thread(after_a_killed_worker, celery, folder)
                note = "timed out" if taken >= TIMEOUT_SECONDS else ""
                report.add(
                    f"time until work restarts: Celery, visibility timeout {VISIBILITY_TIMEOUT_SECONDS} s",
                    taken,
                    "s",
                    note=note,
                )
    finally:
        if celery is not None:
            celery.close()
        for process in nodes:
            ended(process)


async def main():
    chosen = parse(__doc__, ["rate", "store", "loss"])
    count, rounds = sized((200, 3), (5, 1)) if chosen.quick else (JOBS, ROUNDS)
    report = Report("durable jobs")
    with tempfile.TemporaryDirectory() as place:
        if {"rate", "loss"} & set(chosen.parts):
            await compare_with_celery(Path(place), chosen.parts, count, rounds, report)
        if "store" in chosen.parts:
            await store_costs(Path(place, "store"), count, rounds, report)
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
