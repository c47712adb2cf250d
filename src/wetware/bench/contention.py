"""Contention: where the threads of a node wait while it runs the crawler.

Invariants:

1. The site, the crawler and the nodes are separate processes. The nodes are observed from outside.
2. The measurement runs from the first page to the last, and excludes startup and shutdown.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import shutil
import signal
import sys
import tempfile
import time
from asyncio.subprocess import PIPE
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO, Any, Final

from wetware.bench.measuring import median, percentile
from wetware.bench.nodes import MODES, Fleet, started_nodes, stop_process
from wetware.bench.results import Cell, Section, Table
from wetware.bench.thread_states import STATES, Threads
from wetware.errors import LocalError

__all__ = ["contention", "examples_directory"]

_PACKAGE_DIRECTORY: Final = Path(__file__).resolve().parents[1]
_SAMPLE_INTERVAL_SECONDS: Final = 0.005
_NODE_COUNT: Final = 2
_MAX_CODE_LOCATIONS: Final = 12
"""The number of code locations to list."""


_SITE_SCRIPT: Final = """
import asyncio, sys
sys.path.insert(0, "")
from pages import Site
from server import Server

async def main():
    async with Server(Site(int(sys.argv[1]), 60, silent=0)) as server:  # no page that never answers
        print(server.grant, flush=True)
        await asyncio.Event().wait()

asyncio.run(main())
"""
_PROGRESS_PATTERN: Final = re.compile(rb"(\d+) of (\d+) known pages")


def examples_directory() -> Path | None:
    """Return the directory with the crawler and its site, in the package or in the repository."""
    places = (_PACKAGE_DIRECTORY / "examples", _PACKAGE_DIRECTORY.parents[1] / "examples")
    return next((place for place in places if (place / "crawler" / "crawl.py").exists()), None)


async def contention(_folder: Path, *, quick: bool, say: Callable[[str], None]) -> Section:
    """Crawl a site with one worker on each of two nodes, and observe the nodes."""
    pages = 300 if quick else 1500
    section = Section(
        "contention",
        "Where a node waits",
        "Two nodes crawl a local site with one worker each. Thread states from the first page to the "
        "last: running, waiting for a CPU, and sleeping, by cause. An idle "
        "thread also sleeps: the event loop in its poll, a runner in its queue. Native "
        "threads belong to the engine.",
        {"pages": pages, "nodes": _NODE_COUNT},
    )
    found = examples_directory()
    if found is None:
        section.left_out.append("the crawler: it was not found in the package or the source tree")
        return section
    for mode in MODES:
        say(f"crawling {pages} pages, {mode}")
        seconds, tables = await _observe_crawl(found, pages, is_shared=mode == "shared")
        section.settings[f"seconds, {mode}"] = round(seconds, 1)
        section.tables += [replace(table, title=f"{table.title}: {mode}") for table in tables]
    return section


async def _observe_crawl(found: Path, pages: int, *, is_shared: bool) -> tuple[float, list[Table]]:
    """Return the duration of one crawl in seconds, and the tables of its observations."""
    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if found.parent == _PACKAGE_DIRECTORY:  # the crawler builds its workers in its own directory
            found = await asyncio.to_thread(shutil.copytree, found, folder / "examples")
        grant = await stack.enter_async_context(_serve_site(found, pages))
        notes = [folder / f"{number}.json" for number in range(_NODE_COUNT)]
        options = []
        for number in range(_NODE_COUNT):
            (folder / f"results-{number}").mkdir()
            options.append(("--http", grant, "--volume", f"results={folder / f'results-{number}'}"))
        fleet = await stack.enter_async_context(started_nodes(options, notes, is_shared=is_shared))
        seconds, threads, before = await _run_crawler_benchmark(found, fleet, notes)
        await asyncio.sleep(1.2)  # each node writes its observations once a second
        observed = [
            _observations_since(*both) for both in zip(before, _read_observations(notes), strict=True)
        ]
    names = {int(thread): name for one in observed for thread, name in one["threads"].items()}
    tables = [_thread_state_table(threads, names, seconds), _code_location_table(observed, names)]
    late = [delay * 1000 for one in observed for delay in one["late"]]
    if late:
        rows: list[list[str | float]] = [
            ["median", median(late)],
            ["99th percentile", percentile(late, 0.99)],
            ["maximum", max(late)],
        ]
        tables.append(Table("Event loop lag", ["", "ms"], rows))
    return seconds, [*tables, _longest_iterations_table(observed)]


@contextlib.asynccontextmanager
async def _serve_site(found: Path, pages: int) -> AsyncIterator[str]:
    """Serve the website that the crawler visits, and yield the HTTP grant that lets nodes reach it."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-u", "-c", _SITE_SCRIPT, str(pages)), cwd=found / "site", stdout=PIPE
    )
    try:
        assert process.stdout is not None
        line = (await process.stdout.readline()).decode()
        if not line:
            raise LocalError("the crawler's test site did not start")
        yield line.split()[-1]
    finally:
        await stop_process(process, signal.SIGKILL)


def _read_observations(notes: Sequence[Path]) -> list[dict[str, Any]]:
    return [json.loads(note.read_text(encoding="utf-8")) for note in notes]


def _observations_since(before: dict[str, Any], now: dict[str, Any]) -> dict[str, Any]:
    """Return the observations that a node has added since an earlier reading."""
    known = {(thread, place): count for thread, place, count in before["seen"]}
    seen = [(thread, place, count - known.get((thread, place), 0)) for thread, place, count in now["seen"]]
    late = now["late"][len(before["late"]) :]
    return {"threads": now["threads"], "seen": seen, "late": late, "turns": now["turns"]}


async def _run_crawler_benchmark(
    found: Path, fleet: Fleet, notes: Sequence[Path]
) -> tuple[float, Sequence[Threads], list[dict[str, Any]]]:
    """Run the crawler benchmark.

    Return its duration in seconds, the statistics of the nodes' threads during the crawl, and the
    observations that the nodes had recorded before it.
    """
    folder = notes[0].parent
    command = [str(found / "crawler" / "crawl.py"), "http://www.site.test/", "--delay", "0"]
    command += ["--workers", str(_NODE_COUNT), "--out", str(folder / "crawl")]
    with (folder / "errors").open("w+") as errors:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-u", *command),
            env={**os.environ, **fleet.environment},
            stdout=PIPE,
            stderr=errors,
        )
        assert process.stdout is not None
        try:
            if not await process.stdout.readline():
                raise LocalError(f"the crawl did not start:\n{_read_error_output(errors)}")
            before, began = _read_observations(notes), time.perf_counter()
            threads = [Threads(node.pid) for node in fleet.nodes]
            ended = asyncio.create_task(_wait_for_last_page(process.stdout))
            while not ended.done():
                for each in threads:
                    each.sample()
                await asyncio.sleep(_SAMPLE_INTERVAL_SECONDS)
            seconds = time.perf_counter() - began
            if not ended.result() and await process.wait():  # the workers may exit before reporting it
                raise LocalError(f"the crawl failed:\n{_read_error_output(errors)}")
            return seconds, threads, before
        finally:
            await stop_process(process, signal.SIGKILL)


async def _wait_for_last_page(output: asyncio.StreamReader) -> bool:
    """Wait until the crawler reports its last page. Return False if it exits before that."""
    while line := await output.readline():
        if (progress := _PROGRESS_PATTERN.search(line)) and progress[1] == progress[2]:
            return True
    return False


def _read_error_output(errors: IO[str]) -> str:
    errors.seek(0)
    return errors.read().strip()


def _thread_kind(name: str) -> str:
    """Return a thread's kind from its name, so that equivalent threads share a row."""
    return {"MainThread": "event loop"}.get(name, name.rstrip("0123456789").rstrip("-_"))


def _thread_state_table(threads: Sequence[Threads], names: dict[int, str], seconds: float) -> Table:
    found: dict[str, list[dict[str, float]]] = defaultdict(list)
    for each in threads:
        for thread, times in each.times.items():
            found[_thread_kind(names.get(thread, "native"))].append(times.shares(seconds, each.looks))
    rows: list[list[Cell]] = []
    for name, shares in sorted(found.items(), key=lambda one: -sum(share["running"] for share in one[1])):
        sums = [sum(share[state] for share in shares) / len(threads) * 100 for state in STATES]
        rows.append([name, *(round(each, 1) for each in sums)])
    title = "Thread states of a node, in percent of the time, summed by kind of thread"
    return Table(title, ["threads", *STATES], rows)


def _longest_iterations_table(observed: Sequence[dict[str, Any]]) -> Table:
    """Tabulate the nodes' longest event loop iterations, including node and worker startup."""
    longest: dict[str, tuple[float, float, float]] = {}
    for one in observed:
        for name, (count, seconds, most) in one["turns"].items():
            before = longest.get(name, (0, 0.0, 0.0))
            longest[name] = before[0] + count, before[1] + seconds * 1000, max(before[2], most * 1000)
    rows: list[list[Cell]] = [
        [name, *times]
        for name, times in sorted(longest.items(), key=lambda one: -one[1][2])[:_MAX_CODE_LOCATIONS]
    ]
    title = "Longest event loop iterations since the nodes started, by CPU time"
    return Table(title, ["callback", "calls", "total, ms", "longest, ms"], rows)


def _code_location_table(observed: Sequence[dict[str, Any]], names: dict[int, str]) -> Table:
    seen: Counter[tuple[str, str]] = Counter()
    looks: Counter[str] = Counter()
    for one in observed:
        for thread, place, count in one["seen"]:
            seen[_thread_kind(names[thread]), place] += count
            looks[_thread_kind(names[thread])] += count
    rows: list[list[Cell]] = [
        [name, place, round(count / looks[name] * 100, 1)]
        for (name, place), count in seen.most_common(_MAX_CODE_LOCATIONS)
    ]
    return Table(
        "Most sampled functions, running or sleeping",
        ["thread", "function", "percent of the thread's time"],
        rows,
    )
