"""A crawl across two architectures: one of three nodes runs an aarch64 Python under qemu."""

import aarch64
import pytest
from crawls import Crawls
from guests_fixtures import PYTHON_GUESTS
from pages import Site
from team import build, ensure_interpreter

from crawl import ROOT
from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.soak]


@pytest.mark.timeout(3000)
async def test_crawl_completes_on_nodes_with_different_cpu_architectures(tmp_path):
    ww = aarch64.interpreting_ww()
    program = build(ROOT / "build" / "crawler.pyz")
    ensure_interpreter(program)
    async with Node(interpreted=True) as node:  # interpreted code is portable, and is cached
        await (await node.spawn(program, stdout="null")).wait()
    async with Crawls(tmp_path, ("anna", "bert")) as nodes:
        nodes.names = (*nodes.names, "cleo")
        await nodes.start("cleo", python=ww)
        await nodes.restart([])  # waits until all nodes see each other
        # Long enough for the slow node to claim its share before the others finish.
        crawled = await nodes.crawl(Site(60, 12, silent=0), seconds=60.0, delay=6.0)
    crawled.check()
    assert crawled.fetched.get("cleo")
    print(f"{crawled.seconds:.0f} s, {crawled.fetched}")
