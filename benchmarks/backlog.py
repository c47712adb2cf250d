"""Benchmark a backlog of 100,000 jobs in 10,000 limited groups against one without groups.

    python benchmarks/backlog.py [--quick]

Each backlog has a node of its own. The two queues are resumed in turn, for a few hundred jobs each. The
groups have both a concurrency limit and a rate limit, and the jobs of a group are next to each other.
"""

import asyncio
import contextlib
import logging
import tempfile
import time
from pathlib import Path

from report import Report, median, options  # first, because it selects the package

# isort: split
import wetware
from sizes import sized
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from work import ended, event_loop_time, node

JOBS_PER_GROUP = 10
PLAIN, GROUPED = "without groups", "with groups"


async def paused_backlog(client, size, *, grouped):
    """Return a paused queue with `size` jobs."""
    jobs = await client.jobs("backlog")
    await jobs.use("item * 2", **({"group_concurrency": 1, "group_rate": "10/m"} if grouped else {}))
    await jobs.pause()
    items = {str(number): number for number in range(size)}
    groups = {key: f"customer {number // JOBS_PER_GROUP}" for key, number in items.items()}
    await jobs.add(items, group=groups if grouped else None)
    return jobs


async def run_some(client, jobs, process, count):
    """Run at least `count` jobs. Return the jobs per second, and the event loop's milliseconds per job."""
    records = (await client.reached()).work  # `results` would first list the whole backlog
    revision, done = await records.revision(), 0
    started, used = time.perf_counter(), event_loop_time(process.pid)
    await jobs.resume()
    while done < count:
        await asyncio.sleep(0.05)
        events, revision = await records.changes("backlog/done/", revision)
        done += len(events)
    figures = done / (time.perf_counter() - started), (event_loop_time(process.pid) - used) * 1000 / done
    await jobs.pause()
    assert (await jobs.result(events[-1].key.rpartition("/")[2])).ok
    await asyncio.sleep(0.1)  # the running jobs finish
    return figures


async def main():
    chosen, report = options(__doc__, ["backlog"]), Report("a backlog of jobs")
    size, count, rounds = sized((20_000, 200, 3), (1000, 3, 1)) if chosen.quick else (100_000, 400, 9)
    logging.getLogger("wetware.jobs").setLevel(logging.ERROR)  # `add` warns that the queue is paused
    async with contextlib.AsyncExitStack() as stack:
        queues = {}
        for kind in (PLAIN, GROUPED):
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            process = node(folder, "one")
            stack.callback(ended, process)
            client = await stack.enter_async_context(
                wetware.connect(ns="benchmark", runtime=RuntimeDirectory(folder))
            )
            queues[kind] = client, await paused_backlog(client, size, grouped=kind == GROUPED), process
            await run_some(*queues[kind], count)  # warms up the node
        found = [{kind: await run_some(*each, count) for kind, each in queues.items()} for _ in range(rounds)]
    report.add("backlog", size, "jobs")
    for kind in queues:
        report.add(f"jobs {kind}", median([each[kind][0] for each in found]), "/s")
        report.add(f"event loop time per job {kind}", median([each[kind][1] for each in found]), "ms")
    ratio = median([each[GROUPED][0] / each[PLAIN][0] for each in found])
    report.add("rate with groups / rate without", ratio, "×")
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
