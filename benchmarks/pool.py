"""Benchmark small Python jobs in a pool of one and of three nodes, against unsandboxed Python processes.

The upper bound is `concurrent.futures.ProcessPoolExecutor`, which reuses its processes without isolation. The
target is five times the rate of one subprocess per job. The variants alternate, so that background load
affects all equally; compare the ratios. All nodes, the client and the processes share this machine.
"""

import asyncio
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import wetware
from report import Report, median
from report import options as parse
from sizes import sized
from wetware.cluster.net.runtime_directory import RuntimeDirectory

START = "from wetware.cli.main import main; main()"
JOB = "import sys, json; print(json.dumps(sum(range(json.loads(sys.argv[1])))))"
CONCURRENCY = 4 * (os.cpu_count() or 1)
JOBS, ROUNDS = 200, 9
LOCAL, ONE, THREE, WORKERS, PROCESSES = (
    "node.pool(), embedded node",
    "client.pool(), one node",
    "client.pool(), three nodes",
    "ProcessPoolExecutor",
    "one subprocess per job",
)


def job(number):
    return sum(range(number))


def through(pool):
    async def run(numbers):
        return [result.value async for result in pool.map(job, numbers, concurrency=CONCURRENCY)]

    return run


async def in_processes(numbers):
    slots = asyncio.Semaphore(CONCURRENCY)

    async def run(number):
        async with slots:
            child = await asyncio.create_subprocess_exec(
                sys.executable, "-c", JOB, str(number), stdout=asyncio.subprocess.PIPE
            )
            return json.loads((await child.communicate())[0])

    return await asyncio.gather(*map(run, numbers))


def in_workers(executor):
    async def run(numbers):
        return await asyncio.to_thread(lambda: list(executor.map(job, numbers)))

    return run


@contextlib.asynccontextmanager
async def cluster(count):
    """Start `count` nodes as subprocesses, and provide a client for them."""
    nodes = []
    with tempfile.TemporaryDirectory() as folder:
        env = {**os.environ, "WW_RUNTIME": folder, "WW_DATA": f"{folder}/data", "WW_NS": "benchmark"}
        try:
            for _ in range(count):
                command = [sys.executable, "-c", START, "start", "--json", "--no-multicast"]
                nodes.append(subprocess.Popen(command, env=env, stdout=subprocess.PIPE))
                nodes[-1].stdout.readline()
            async with wetware.connect(ns="benchmark", runtime=RuntimeDirectory(Path(folder))) as client:
                while len(await client.nodes()) < count:
                    await asyncio.sleep(0.05)
                yield client
        finally:
            for node in nodes:
                node.terminate()
            for node in nodes:
                node.communicate()


async def main():
    chosen = parse(__doc__, ["rate"])
    report = Report("jobs through a pool")
    jobs, rounds = (sized(JOBS // 4, 2), sized(3)) if chosen.quick else (JOBS, ROUNDS)
    numbers = list(range(1000, 1000 + jobs))
    expected = list(map(job, numbers))
    with ProcessPoolExecutor() as executor:
        executor.submit(job, 1).result()  # fork its processes before any threads start here
        async with wetware.Node() as node, cluster(1) as one, cluster(sized(3, 2)) as three:
            kinds = {
                LOCAL: through(node.pool()),
                ONE: through(one.pool()),
                THREE: through(three.pool()),
                WORKERS: in_workers(executor),
                PROCESSES: in_processes,
            }
            rates = {name: [] for name in kinds}
            for turn in range(rounds + 1):
                for name, kind in kinds.items():
                    began = time.perf_counter()
                    assert await kind(numbers) == expected, name
                    if turn:  # the first round is a warm-up
                        rates[name].append(jobs / (time.perf_counter() - began))
    for name, values in rates.items():
        report.add(name, median(values), "jobs/s")
    for name in (LOCAL, ONE, THREE, WORKERS):
        ratios = [mine / other for mine, other in zip(rates[name], rates[PROCESSES], strict=True)]
        report.add(f"{name} / {PROCESSES}", median(ratios), "times", "" if name == WORKERS else ">= 5")
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
