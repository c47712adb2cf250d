"""Crawl the web with identical workers on all nodes of a cluster, which divide the work using Raft.

    python examples/crawler/crawl.py http://www.site.test/ --workers 3 --delay 0

Each node must grant HTTP and a volume for the results:
`ww start --http '*.site.test=127.0.0.1:8080' --volume results=DIR`.

This program starts the workers, shows their progress, and downloads the results. You can stop it at any time:
the workers continue, and `--attach` reconnects to the crawl.
"""

import argparse
import asyncio
import json
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict
from pathlib import Path
from urllib.parse import urlsplit

from export import export
from team import Job, Progress, WorkerLocation, build, fetch_results, follow, last_error_lines, start

from wetware import connect
from wetware.errors import BrokenError, WetwareError

__all__ = ["ROOT", "Display", "attach", "begin"]

ROOT = Path(__file__).resolve().parents[2]
WORKERS_FILE = "workers.json"
_BAR_WIDTH = 30
_CONNECT_TIMEOUT_SECONDS = 60.0
_PROGRESS_INTERVAL_SECONDS = 2.0
"""Seconds between progress lines if the output is not a terminal."""


class Display:
    """Shows a crawl's progress: updated in place on a terminal, and periodically otherwise."""

    def __init__(self) -> None:
        self._next = 0.0

    def show(self, progress: Progress) -> None:
        """Display the progress."""
        if sys.stdout.isatty():
            print(f"\r\x1b[K{format_progress(progress)}", end="" if progress.left else "\n", flush=True)
        elif time.monotonic() >= self._next or not progress.left:
            self._next = time.monotonic() + _PROGRESS_INTERVAL_SECONDS
            print(format_progress(progress), flush=True)


def format_progress(progress: Progress) -> str:
    """Format the progress as one line."""
    done = progress.known - progress.left
    filled = _BAR_WIDTH * done // max(progress.known, 1)
    heard = [f"{place} {fetched}{' lost' * lost}" for place, fetched, lost in progress.workers if place]
    workers = ", ".join(heard) or "the workers begin"
    return f"{'█' * filled:░<{_BAR_WIDTH}} {done} of {progress.known} known pages: {workers}"


async def begin(
    job: Job, workers: int, out: Path, peers: Sequence[str] = (), nodes: int = 1, where: Sequence[str] = ()
) -> str:
    """Start a crawl, record its workers in the folder `out`, and return the contacted node's peer id.

    Connects to one of this user's local nodes, or to the first of `peers` that responds. Waits for it to
    discover `nodes` nodes, because newly started ones may not know each other yet.
    """
    program = build(ROOT / "build" / "crawler.pyz")
    async with connect(peers) as client:
        end = time.monotonic() + _CONNECT_TIMEOUT_SECONDS
        while len(await client.nodes()) < nodes:
            if time.monotonic() > end:
                raise BrokenError(
                    f"the cluster has fewer than {nodes} nodes after {_CONNECT_TIMEOUT_SECONDS:g} s"
                )
            await asyncio.sleep(0.05)
        seats = await start(client, program, job, workers, where)
    (out / WORKERS_FILE).write_text(json.dumps([asdict(seat) for seat in seats], indent=1), encoding="utf-8")
    return str(client.node)


async def attach(out: Path, shown: Callable[[Progress], object], peers: Sequence[str] = ()) -> Path:
    """Follow the crawl recorded in `out` until it ends, download its results, and return the database path.

    Fails over to another node if the connection is lost.
    """
    seats = [WorkerLocation(**seat) for seat in json.loads((out / WORKERS_FILE).read_text(encoding="utf-8"))]
    last = None
    while True:
        async with connect(
            peers, reconnect=False
        ) as client:  # after a connection loss, the workers are looked up again
            try:
                async for progress in follow(client, seats):
                    if progress != last:
                        shown(progress)
                    last = progress
                if await fetch_results(client, seats, out / "crawl.sqlite"):
                    return out / "crawl.sqlite"
                told = await last_error_lines(client, seats)
            except BrokenError:  # the connected node is lost: retry through another one
                continue
        raise SystemExit(f"no worker has ended as it should; `ww logs PID@NODE` shows all of it:\n{told}")


async def main(given: argparse.Namespace) -> None:
    if not given.attach:
        if not given.starts:
            raise SystemExit("crawl.py: name a URL to begin with, or --attach to a crawl")
        domain = given.domain or (urlsplit(given.starts[0]).hostname or "").removeprefix("www.")
        job = Job(given.starts, domain, given.delay, depth=given.depth, pages=given.pages)
        await begin(job, given.workers, given.out, given.peers, where=given.where)
    if not given.detach:
        database = await attach(given.out, Display().show, given.peers)
        print(database, *export(database), sep="\n")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("starts", nargs="*", metavar="URL")
    parser.add_argument("--workers", type=int, default=3)
    parser.add_argument(
        "--where", action="append", default=[], metavar="KEY=VALUE", help="use matching nodes only"
    )
    parser.add_argument("--domain", help="fetch pages of this domain only; by default that of the first URL")
    parser.add_argument("--depth", type=int, default=16, help="links from a start page")
    parser.add_argument("--pages", type=int, default=100_000, help="how many at the most")
    parser.add_argument("--delay", type=float, default=1.0, help="seconds between two requests to a host")
    parser.add_argument(
        "--peer", dest="peers", action="append", default=[], metavar="HOST:PORT", help="ask this node"
    )
    parser.add_argument("--out", type=Path, default=ROOT / "build" / "crawl", help="a folder for the results")
    parser.add_argument("--detach", action="store_true", help="start the crawl, and leave it")
    parser.add_argument("--attach", action="store_true", help="take up the crawl that was begun for --out")
    options = parser.parse_args()
    options.out.mkdir(parents=True, exist_ok=True)
    try:
        asyncio.run(main(options))
    except KeyboardInterrupt:
        sys.exit("\nthe workers go on; --attach takes this crawl up again")
    except WetwareError as error:
        sys.exit(f"crawl.py: {error}")
