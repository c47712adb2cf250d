"""Repeated crawls for `WW_TEST_SOAK` seconds, while nodes are killed and restarted."""

import os
import random
import time
from statistics import median

import pytest
from crawls import Crawls
from guests_fixtures import PYTHON_GUESTS
from pages import Site
from team import build, ensure_interpreter

from crawl import ROOT

pytestmark = [*PYTHON_GUESTS, pytest.mark.soak]
LASTING, *MORTAL = NAMES = ("anna", "bert", "cleo")
LENGTH = float(os.environ.get("WW_TEST_SOAK", "1800"))


@pytest.mark.timeout(LENGTH + 900)
async def test_long_running_node_does_not_leak(tmp_path):
    ensure_interpreter(build(ROOT / "build" / "crawler.pyz"))
    choose = random.Random(1)
    sizes = []
    async with Crawls(tmp_path, NAMES) as nodes:
        end = time.monotonic() + LENGTH
        while time.monotonic() < end:
            kills = [(choose.uniform(0.05, 0.6), choose.choice(MORTAL))]
            crawled = await nodes.crawl(Site(400, 40, seed=len(sizes), silent=0), kills)
            crawled.check()
            await nodes.restart(crawled.killed)
            sizes.append(await nodes.size_of(LASTING))
            told = (
                f"{len(sizes)}: {crawled.seconds:.0f} s, {crawled.refetched_count} pages twice, {sizes[-1]}"
            )
            print(told, flush=True)
    assert {(size.processes, size.nodes) for size in sizes} == {(sizes[0].processes, len(NAMES))}
    half = len(sizes) // 2
    assert half >= 2, "too short to tell"
    for before, after in zip(zip(*sizes[1:half], strict=True), zip(*sizes[half:], strict=True), strict=True):
        assert median(after) <= 1.1 * median(before) + 2
