"""Crawl a local site with three nodes, kill one of them midway, and check that no page is missing.

    python examples/crawler/demo.py [--pages 2400] [--out build/crawl]

The results are written as a database, in two export formats, and as two charts.
"""

import argparse
import asyncio
import contextlib
import os
import resource
import sqlite3
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

SITE: Final = Path(__file__).resolve().parents[1] / "site"
sys.path.append(str(SITE))

from export import export  # noqa: E402
from pages import DOMAIN, ExpectedResults, Site  # noqa: E402
from pictures import draw  # noqa: E402
from server import Server  # noqa: E402
from team import VOLUME, WW, Job, Progress, build, ensure_interpreter  # noqa: E402

from crawl import ROOT, Display, attach, begin  # noqa: E402 - the site's modules stand in a folder of their own

NAMES: Final = ("anna", "bert", "cleo")
KILLED: Final = "bert"
DEPTH: Final = 10


async def node(name: str, folder: Path, grant: str) -> asyncio.subprocess.Process:
    """Start a node that grants the site and a folder for results."""
    volume = folder / name
    volume.mkdir()
    words = ("start", "--json", "--meta", f"name={name}", "--http", grant, "--volume", f"{VOLUME}={volume}")
    process = await asyncio.create_subprocess_exec(
        *WW, *words, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE
    )
    assert process.stdout is not None, "it was asked for"
    if not await process.stdout.readline():
        _, why = await process.communicate()
        raise SystemExit(f"the node {name} did not start: {why.decode()}")
    return process


class Killer:
    """Kills a node when a third of the pages have been fetched.

    Attributes:
        killed: the time of the kill, by node name.
    """

    def __init__(self, process: asyncio.subprocess.Process, pages: int) -> None:
        self._process = process
        self._pages = pages
        self._display = Display()
        self.killed: dict[str, float] = {}

    def see(self, progress: Progress) -> None:
        """Show the progress, and kill the node when it is due."""
        self._display.show(progress)
        if not self.killed and progress.known - progress.left > self._pages // 3:
            self.killed[KILLED] = time.time()
            self._process.kill()
            print(f"\nkill -9 {KILLED}")


def check_results(truth: ExpectedResults, server: Server, database: Path) -> bool:
    """Compare the crawl's results with the site's actual pages."""
    with contextlib.closing(sqlite3.connect(database)) as results:
        found = {url for (url,) in results.execute("SELECT url FROM pages WHERE status = 200")}
        links = set(
            results.execute(
                "SELECT one.url, other.url FROM links JOIN pages one ON source = one.number "
                "JOIN pages other ON target = other.number"
            )
        )
    twice = sum(times > 1 for times in server.served.values())
    print(
        f"{len(found & truth.successes)} of {len(truth.successes)} pages found, {twice} of them fetched twice"
    )
    print(f"{len(links & truth.links)} of {len(truth.links)} links found, {len(links - truth.links)} others")
    return found == truth.successes and links == truth.links


async def main(pages: int, out: Path) -> bool:
    site = Site(pages, silent=1)
    truth = site.truth(DEPTH)
    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for variable in [name for name in os.environ if name[:3] == "WW_" and name != "WW_CACHE"]:
            del os.environ[variable]  # ignore the settings for this user's other nodes
        os.environ |= {"WW_RUNTIME": str(folder / "run"), "WW_DATA": str(folder / "data")}
        program = build(ROOT / "build" / "crawler.pyz")
        ensure_interpreter(program)
        server = await stack.enter_async_context(Server(site))
        nodes = await asyncio.gather(*(node(name, folder, server.grant) for name in NAMES))
        for process in nodes:
            stack.push_async_callback(stop_node, process)
        job = Job([site.root], DOMAIN, delay=0.0, max_attempts=2, depth=DEPTH, seconds=5.0)
        await begin(job, len(NAMES), out, nodes=len(NAMES))
        killer = Killer(nodes[NAMES.index(KILLED)], len(truth.statuses))
        database = await attach(out, killer.see)
    print(database, *export(database), *draw(database, killer.killed), sep="\n")
    used = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    print(f"{sum(one.ru_utime + one.ru_stime for one in used):.0f} s of processor time, in all")
    return check_results(truth, server, database)


async def stop_node(process: asyncio.subprocess.Process) -> None:
    """Stop a node."""
    with contextlib.suppress(ProcessLookupError):
        process.terminate()
    await process.communicate()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pages", type=int, default=2400)
    parser.add_argument("--out", type=Path, default=ROOT / "build" / "crawl")
    given = parser.parse_args()
    given.out.mkdir(parents=True, exist_ok=True)
    sys.exit(0 if asyncio.run(main(given.pages, given.out)) else 1)
