"""Benchmark the crawler with 1, 2 and 4 workers against equally polite asyncio programs.

    python benchmarks/crawl.py [--json FILE] [--quick]

All crawl the same site in turn, with one request per host at a time, 12 pages in flight per worker or
program, the same code for links and robots.txt, and the same database tables. The baselines
(`plain_crawler.py`) differ in their HTTP client: httpcore is pure Python, and aiohttp (skipped if it is not
installed) is mostly C. Two `ww start` nodes run the workers. The site measures pages per second between the
first and the last request. CPU time is that of the program or of both nodes, and is the better measure on a
busy machine.
"""

import asyncio
import contextlib
import json
import os
import resource
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CRAWLER = ROOT / "examples" / "crawler"
sys.path += [str(CRAWLER), str(CRAWLER / "crawler_worker"), str(ROOT / "examples" / "site")]

from pages import DOMAIN, Site
from server import Server

import plain_crawler
from peer_tools import installed
from plain_crawler import DEPTH
from report import Report, median, options
from sizes import sized

WORKERS = sized((1, 2, 4), (1,))
PROGRAMS = {"httpcore": "an asyncio program", "aiohttp": "an asyncio program with aiohttp"}


class TimingServer(Server):
    """A server that records the times of its first and last requests."""

    def __init__(self, site):
        super().__init__(site)
        self.first = self.last = 0.0

    async def _answer(self, *request):
        self.last = time.perf_counter()
        self.first = self.first or self.last
        await super()._answer(*request)


async def run_baseline(server, library):
    """Run the baseline crawler as a subprocess."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, __file__, "--plain", library, str(server.port)), stdout=asyncio.subprocess.PIPE
    )
    assert (await process.communicate())[0], "the baseline crawler failed"


async def crawl(workers):
    """Run the crawler on the running nodes."""
    from team import Job, build, follow, start

    from wetware import connect

    async with connect() as client:
        job = Job([f"http://www.{DOMAIN}/"], DOMAIN, delay=0.0, depth=DEPTH, seconds=60.0)
        seats = await start(client, build(ROOT / "build" / "crawler.pyz"), job, workers)
        async for _ in follow(client, seats, pause=1.0):
            pass


def cpu_seconds_used(processes):
    """Return the CPU seconds used by these processes and by exited children."""
    ticks = 0
    for process in processes:
        ticks += sum(
            map(int, Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[11:13])
        )
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return ticks / os.sysconf("SC_CLK_TCK") + ended.ru_utime + ended.ru_stime


async def main(chosen):
    from team import VOLUME, WW, build, ensure_interpreter

    site = Site(sized(300 if chosen.quick else 2400, 30), sized(60, 4), silent=0)
    expected = len(site.truth(DEPTH).successes)
    programs = {name: what for name, what in PROGRAMS.items() if installed(name)}
    rates = {who: [] for who in (*programs, *WORKERS)}
    costs = {who: [] for who in rates}
    nodes = []
    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.environ |= {"WW_RUNTIME": str(folder / "run"), "WW_DATA": str(folder / "data")}
        server = await stack.enter_async_context(TimingServer(site))
        await asyncio.to_thread(lambda: ensure_interpreter(build(ROOT / "build" / "crawler.pyz")))
        for name in ("anna", "bert"):
            (folder / name).mkdir()
            given = ("--http", server.grant, "--volume", f"{VOLUME}={folder / name}")
            node = await asyncio.create_subprocess_exec(
                *(*WW, "start", "--json", *given),
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.DEVNULL,
            )
            nodes.append(node)
            stack.callback(node.kill)
            assert json.loads(await node.stdout.readline())["event"] == "started"
        for _ in range(1 if chosen.quick else 3):
            for who, found in rates.items():
                server.first = 0.0
                server.served.clear()
                server.asked.clear()
                before = cpu_seconds_used(nodes)
                await (run_baseline(server, who) if who in programs else crawl(who))
                pages = server.served.total()
                assert pages == expected, f"{who}: {pages} pages, of {expected}"
                found.append(pages / (server.last - server.first))
                costs[who].append((cpu_seconds_used(nodes) - before) / pages * 1000)
                told = f"{found[-1]:.0f} pages/s, {costs[who][-1]:.1f} ms of CPU time per page"
                print(f"  {who}: {told}", file=sys.stderr, flush=True)
    report = Report("crawl")
    for unit, figures in (("pages/s", rates), ("ms per page", costs)):
        for who, found in figures.items():
            ratios = [
                (name, median([one / other for one, other in zip(found, figures[name], strict=True)]))
                for name in programs
            ]
            note = ", ".join(f"{ratio:.2f} of {name}'s" for name, ratio in ratios)
            what = programs.get(who) or f"{who} worker{'s' if who > 1 else ''}"
            report.add(what, median(found), unit, note="" if who in programs else note)
    report.finish(chosen.json)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--plain"]:
        print(asyncio.run(plain_crawler.crawl(int(sys.argv[3]), sys.argv[2])))
    else:
        asyncio.run(main(options(__doc__, [])))
