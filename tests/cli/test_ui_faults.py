"""`ww ui` in Chromium, while nodes fail and while what it shows changes."""

import asyncio
import contextlib
import json
import math
import re
import signal
import subprocess
import sys

import pytest
from browser import NEEDS_BROWSER, opened
from node_fleet import SLEEP, Fleet
from waiting import until
from ww_start import START

from wetware import Cluster, Node, connect
from wetware.admin.fleet import Fleet as Nodes
from wetware.admin.health import ClusterHealth
from wetware.admin.http_server import HttpServer
from wetware.admin.kv_status import Status
from wetware.cli.approve import cluster_approval_source
from wetware.cli.ui import WebUi
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.dashboard.programs import ProgramViews
from wetware.errors import RemoteError
from wetware.leashes.approvals.control_sockets import ControlConnections
from wetware.process.reasons import Exited
from wetware.spawn.lineage import starting_child
from wetware.spawn.tree_status import WaitingChild
from wetware.work.core.functions import Function
from wetware.work.results import pack

pytestmark = [NEEDS_BROWSER, pytest.mark.slow, pytest.mark.timeout(600)]

WIDE, NARROW = 1100, 390
TALKER = r"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 256) "one\ntwo\nthree\n")
  (func $say (param $stream i32) (param $start i32) (param $length i32)
    (i32.store (i32.const 128) (local.get $start))
    (i32.store (i32.const 132) (local.get $length))
    (drop (call $write (local.get $stream) (i32.const 128) (i32.const 1) (i32.const 136))))
  (func (export "_start")
    (call $say (i32.const 1) (i32.const 256) (i32.const 4))
    (call $say (i32.const 2) (i32.const 260) (i32.const 4))
    (call $say (i32.const 1) (i32.const 264) (i32.const 6))
    (i32.store (i32.const 16) (i32.const 1))
    (i64.store (i32.const 24) (i64.const 3_600_000_000_000))
    (drop (call $poll (i32.const 0) (i32.const 64) (i32.const 1) (i32.const 96)))))"""
"""Writes to stdout, stderr and stdout, and then sleeps."""
STOP_CLOCK = "performance.now = (now => () => now)(performance.now())"
"""Every later refresh then counts as recent, however slow the machine is."""
HEADER_GROWTH = """(() => {
  const header = document.querySelector("header"), badge = '<span class="count">12</span>';
  header.querySelectorAll(".count").forEach((each) => each.remove());
  const before = header.offsetHeight;
  [...header.querySelectorAll("nav a")].slice(0, 2).forEach((each) => each.innerHTML += badge);
  return header.offsetHeight - before;
})()"""
"""How much higher two badges make the header."""


async def fits(browser):
    return [await browser.overflow(width) for width in (NARROW, WIDE)] == [0, 0]


async def texts(browser, selector):
    found = f"[...document.querySelectorAll({json.dumps(selector)})].map(each => each.textContent)"
    return json.loads(await browser.run(f"JSON.stringify({found})"))


async def visit(browser, address, *parts):
    await browser.run(f"location.hash = {address!r}")
    return await browser.shows(*parts)


@pytest.fixture
def three(tmp_path):
    with contextlib.closing(Fleet(tmp_path)) as fleet:
        fleet.meet([fleet.start("--meta", f"name={name}") for name in ("anna", "boris", "chen")])
        yield fleet


async def test_killed_and_frozen_nodes_are_named_until_they_return_or_are_dismissed(three, tmp_path):
    anna, boris, chen = three.nodes
    through = ("--peer", anna.address)
    (program := tmp_path / "talker.wat").write_text(TALKER)
    started = three.ww(
        "cluster", "run", "--detach", "--peer", boris.address, "--on", "boris", program, code=0
    )
    process = f"{started.stdout.decode().partition('@')[0]}@{boris.peer}"
    with three.command("ui", *through) as ui:
        try:
            url = re.search(r"http://\S+", (await asyncio.to_thread(ui.stderr.readline)).decode())[0]
            async with opened(url, tmp_path / "browser") as browser:
                await browser.shows("Nothing needs attention")
                await visit(browser, f"/process/{process}", "@boris", "three")
                assert await texts(browser, ".streams pre") == ["one\n", "two\n", "three\n"]
                assert await texts(browser, ".streams .stderr") == ["two\n"]

                chen.kill()
                boris.send(signal.SIGSTOP)
                assert "not running" not in await browser.shows("The node boris is unreachable", cap=120)
                assert await fits(browser)
                await visit(browser, "/", "chen has gone without stopping", "boris has gone without stopping")
                assert await fits(browser)
                await visit(browser, "/processes", "Processes may be missing", "boris: unreachable")

                boris.send(signal.SIGCONT)
                await browser.shows("1 process on 2 nodes", cap=120)
                await visit(browser, "/", "chen has gone without stopping")
                await until(lambda: texts(browser, "[data-kind=lost_node]"), lambda found: len(found) == 1)
                doctor = {
                    each["what"]: each["found"] for each in three.ask("doctor", *through, code=None)["checks"]
                }
                assert doctor["lost nodes"] == "gone without stopping: chen"
                await browser.click("button[aria-label='Dismiss chen']")
                await browser.shows("Dismissed the node chen", "Nothing needs attention")

                three.ww("kill", *through, process, code=0)
                await visit(browser, f"/process/{process}", "not running", "@boris", "talker.wat", "three")
                assert await texts(browser, ".streams pre") == ["one\n", "two\n", "three\n"]
        finally:
            ui.kill()
    for follow in (), ("--follow",):
        command = [sys.executable, "-c", START, "logs", *follow, *through, process]
        merged = await asyncio.to_thread(
            subprocess.run,
            command,
            env=three.env,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=True,
        )
        assert merged.stdout == b"one\ntwo\nthree\n"
    apart = three.ww("logs", *through, process, code=0)
    assert (apart.stdout, apart.stderr) == (b"one\nthree\n", b"two\n")


@pytest.fixture
async def one(tmp_path, monkeypatch):
    """A node, its client, an exit stack that stops the node's cluster, and a function that opens its page."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "programs"))
    where = {"ns": "ui", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with Node(data=tmp_path / "data") as node, contextlib.AsyncExitStack() as cluster:
        await cluster.enter_async_context(Cluster(node, meta=["name=anna"], **where))
        async with connect(key=ephemeral_key(), **where) as client, contextlib.AsyncExitStack() as stack:

            async def page(**options):
                sockets, hosts = await stack.enter_async_context(ControlConnections()), []
                programs = ProgramViews(sockets, cluster_approval_source(client))
                ui = WebUi(Nodes(client, [], 60.0), "token", hosts, programs, **options)
                server = await stack.enter_async_context(
                    HttpServer(Address("127.0.0.1", 0), ui.handle_request)
                )
                hosts.append(f"127.0.0.1:{server.port}")
                return await stack.enter_async_context(
                    opened(f"http://{hosts[0]}/#token", tmp_path / "browser")
                )

            yield node, client, cluster, page


async def test_click_answers_only_the_request_that_was_under_the_pointer(one):
    _, client, cluster, page = one
    work, requests = (await client.reached()).work, cluster_approval_source(client)
    for since, name in enumerate(["tidy up", "send mail", "delete PRODUCTION", "which colour"], 1):
        function = Function(due=math.inf, asks={"1": ["ada", f"{name}\nnow?", float(since)]})
        await work.put(f"functions/function/{name}", function.content())

    async def open_requests():
        return {each.what.partition("\n")[0]: each.id for each in await requests.list()}

    ids = await until(open_requests, lambda found: len(found) == 4)
    browser = await page(approvals_only=True)
    await browser.shows("tidy up\nnow?", "which colour")
    assert await browser.run("getComputedStyle(document.querySelector('.request')).maxHeight") == "none"
    await browser.overflow(WIDE)

    place = await browser.point_at("button[aria-label^='Yes to: tidy up']")
    await requests.answer(ids["tidy up"], False)
    await until(lambda: texts(browser, "[data-gone] .request"), ["tidy up\nnow?"].__eq__)
    await browser.click_at(place)
    await browser.point_at("h1")
    await until(lambda: texts(browser, ".request"), lambda found: len(found) == 3)

    # A finger does not rest on the page, so the next request does take the place.
    await browser.overflow(NARROW)
    place = await browser.centre_of("button[aria-label^='Yes to: send mail']")
    await browser.point_at("h1")
    await browser.run(STOP_CLOCK)
    await requests.answer(ids["send mail"], False)
    await until(lambda: texts(browser, ".request"), lambda found: len(found) == 2)
    await browser.click_at(place)
    await browser.shows("the page changed just before your click")
    assert [*await open_requests()] == ["delete PRODUCTION", "which colour"]

    await browser.type("li:last-child input", "green", "Enter")
    await browser.shows("The answer was sent: “green” to “which colour now?”")
    await cluster.aclose()
    shown = await browser.shows("Approval requests may be missing", "It is unknown whether", cap=120)
    assert ("No request is waiting" in shown, "The answer was sent" in shown) == (False, False)
    assert await fits(browser)


async def test_lists_keep_their_rows_focus_search_and_position(one, monkeypatch):
    node, client, _, page = one
    top = await node.spawn(SLEEP, name="Boss")
    with starting_child("mailer", 0):
        child = await node.spawn(SLEEP, name="Worker", args=["blue", "sky"], parent=top)
    browser = await page()
    await browser.shows("Nothing needs attention")
    await browser.overflow(WIDE)
    await visit(browser, f"/process/{top.pid}%40{client.node}", f"{child.pid}@anna mailer")

    await visit(browser, "/processes", "2 processes")
    button = f"button[aria-label$=' {top.pid} on anna']"
    await browser.click_at(place := await browser.point_at(button))
    await browser.shows(f"Process {top.pid} on anna (Boss) was paused", "Resume")
    assert (
        await browser.run("document.elementFromPoint({}, {}).ariaLabel".format(*place))
        == f"Resume {top.pid} on anna"
    )
    await browser.point_at("h1")

    await visit(browser, "/processes?sort=state", "State ↑")
    await browser.run(f"document.querySelector(\"button[aria-label='Kill {child.pid} on anna']\").focus()")
    top.resume()
    child.pause()
    await until(lambda: texts(browser, "tr:has(:focus) .badge"), ["paused"].__eq__)

    for search in "sky blue ", f"{child.pid}@anna":
        await browser.type("input[type=search]", search, "Enter")
        await until(lambda: texts(browser, "td[data-label=Program] a"), ["Worker blue sky"].__eq__)
        assert await browser.run("document.activeElement.name") == "search"
        await browser.type("input[type=search]", "", "Escape")
        await browser.shows("Boss")
    monkeypatch.setattr(
        "wetware.spawn.process_info.read_waiting", lambda _: (WaitingChild("late", 1, "crash"),)
    )
    await browser.shows("restarting")
    assert {*await texts(browser, "td[data-label=Process] span.muted")} == {" none"}

    jobs = await client.jobs("mails")
    await jobs.add([f"to {number:02}" for number in range(25)])
    await jobs.cancel("to 24")
    await browser.overflow(NARROW)
    await visit(browser, f"/queue/{client.key.peer}/mails?search=to&sort=name", "to 24")
    await browser.run("scrollTo(0, 700)")
    await browser.click("td a", "to 24")
    await browser.click("button", "Remove")
    assert (await browser.run("document.querySelector('h1 a:nth-of-type(2)').hash")).endswith(
        "?search=to&sort=name"
    )
    await jobs.retry("to 24")
    await browser.click("#ask-yes")
    await browser.shows("nothing was done: 'to 24' has changed")
    assert (await jobs.state("to 24")).state == "waiting"
    await browser.click("button", "Cancel")
    await browser.run("history.back()")
    await until(lambda: browser.run("scrollY"), lambda y: y == 700)
    assert await browser.run("document.getElementById('ask').open") is False

    async def without_quorum(_health):
        return Status("s", [{"peer": "", "member": "2a", "role": "voter", "reachable": False}], [])

    monkeypatch.setattr(ClusterHealth, "kv_store_status", without_quorum)
    await browser.shows("may be missing or out of date: the store has no quorum")
    await visit(browser, "/approvals", "It is unknown whether requests are waiting")
    await browser.overflow(WIDE)
    assert await browser.run(HEADER_GROWTH) == 0
    await visit(browser, "/nodes", "name=anna")
    await until(lambda: texts(browser, "tr[data-key='2a'] td[data-label=Store]"), ["voter"].__eq__)


async def test_retry_of_all_spares_later_failures_and_refused_checks_are_named(one, monkeypatch):
    async def refuse(_health):
        raise RemoteError("refused")

    _, client, _, page = one
    monkeypatch.setattr(ClusterHealth, "lost_nodes", refuse)
    browser = await page()
    await browser.shows("Not everything is checked", "lost nodes: cannot check: refused", "Last checked at")
    jobs, work = await client.jobs("q"), (await client.reached()).work
    await work.put("q/done/seen", pack(Exited(1), None, begun=1))
    await visit(browser, f"/queue/{client.key.peer}/q", "Retry all failed")
    await browser.click("button", "Retry all failed")
    await work.put("q/done/unseen", pack(Exited(1), None, begun=1))
    await browser.click("#ask-yes")
    await browser.shows("Added the failed jobs of q again")
    assert {each.key: each.state async for each in jobs.states()} == {"seen": "waiting", "unseen": "failed"}
