"""A pipeline of many small durable jobs, which complete even if this program exits or a node fails.

    python examples/pipeline/pipeline.py 600                      # on this machine alone

    ww start --detach --data kept                                 # on each machine of a cluster
    python examples/pipeline/pipeline.py 600 --cluster --leave    # adds the jobs, and exits
    python examples/pipeline/pipeline.py --cluster                # prints the results, on any machine

Each job runs in its own sandbox. Only its function is sent, not the rest of this module.
"""

import argparse
import asyncio
import contextlib
import tempfile
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path

import wetware
from wetware.work.jobs import Jobs


def words(text: str) -> dict[str, int]:
    import collections
    import re

    return collections.Counter(re.findall(r"\w+", text.lower()))


@contextlib.asynccontextmanager
async def queue(*, cluster: bool) -> AsyncIterator[Jobs]:
    if cluster:
        async with wetware.connect() as client:
            yield await client.jobs("pipeline")
    else:
        with tempfile.TemporaryDirectory() as folder:
            async with wetware.Node(data=Path(folder)) as node, wetware.Cluster(node, ns=Path(folder).name):
                yield await node.jobs("pipeline")


async def main() -> None:
    parser = argparse.ArgumentParser(description="Count the words of many texts.")
    parser.add_argument("jobs", type=int, nargs="?", default=0, help="the number of texts to add")
    parser.add_argument("--cluster", action="store_true", help="have the nodes of a cluster do it")
    parser.add_argument("--leave", action="store_true", help="do not wait for the results")
    options = parser.parse_args()
    texts = [f"Text number {number} of the pipeline: one, two, one." for number in range(options.jobs)]
    total: Counter[str] = Counter()
    async with queue(cluster=options.cluster) as jobs:
        if texts:
            await jobs.use(words, max_attempts=4)
            await jobs.add({f"text {number}": text for number, text in enumerate(texts)})
        if options.leave:
            return
        async for done in jobs.results():
            if not done.ok:
                raise SystemExit(f"{done.item!r} cannot be counted: {done.stderr or done.reason}")
            total.update(done.value)
    print(*(f"{word} {count}" for word, count in total.most_common(3)), sep="\n")


if __name__ == "__main__":
    asyncio.run(main())
