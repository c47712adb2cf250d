"""The page of `ww ui`: what it shows, what it does, and who may ask for that."""

import asyncio
import json

import pytest
from browser import NEEDS_BROWSER, opened
from http_client import Client, get
from node_fleet import SPIN

from wetware import Cluster, Node, connect, leash
from wetware.capnp.client import hook_of
from wetware.cli.fleet import Fleet
from wetware.cli.http_server import HttpServer
from wetware.cli.nodes import NodeRow
from wetware.cli.ui import Page
from wetware.cli.ui_programs import Programs
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.leashes.approvals.doors import Doors
from wetware.schema.host_object_capnp import HostObject

TOKEN = "secret"
KEY = ephemeral_key()
GIVEN = ("authorization", f"Bearer {TOKEN}")
SCRIPT = "<img src=x onerror=document.title='harmed'>"


@pytest.fixture
async def node(tmp_path):
    async with Node(data=tmp_path / "data") as node:
        yield node


@pytest.fixture
async def page(node, tmp_path):
    """The address of a page for a cluster of one node."""
    where = {"ns": "ui", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with Cluster(node, meta=["name=anna"], **where), connect(key=KEY, **where) as client:
        rows = [NodeRow.of(record) for record in await client.nodes()]
        hosts = []
        answers = Page(Fleet(client, rows, 60.0), TOKEN, hosts)
        async with HttpServer(Address("127.0.0.1", 0), answers.answer) as server:
            hosts.append(f"127.0.0.1:{server.port}")
            yield f"http://{hosts[0]}"


async def ask(page, target, **options):
    answer = await get(page, target, **{"headers": [GIVEN], **options})
    return answer.status, json.loads(answer.body)


async def act(page, what, process, origin=None):
    body = json.dumps({"what": what, "process": process}).encode()
    return await ask(page, "/act", method="POST", body=body, headers=[GIVEN, ("origin", origin or page)])


async def test_processes_are_shown_paused_and_killed(page, node):
    process = await node.spawn(SPIN, args=[SCRIPT])
    status, state = await ask(page, "/state")
    (shown,) = state["processes"]
    assert (status, shown["on"], state["nodes"][0]["processes"]) == (200, "anna", 1)
    assert shown["command"].endswith(SCRIPT)
    assert state["summary"].startswith("1 process on 1 node")
    for what, after in (("pause", "paused"), ("resume", "running")):
        assert await act(page, what, shown["key"]) == (200, {})
        assert (process.info().state == "paused") == (after == "paused")
    status, content = await ask(page, f"/output?{shown['key']}")
    assert (status, "detached" in content["error"]) == (502, True)
    assert await act(page, "kill", shown["key"]) == (200, {})
    assert str(await process.monitor()) == "killed"
    assert (await ask(page, "/state"))[1]["processes"] == []


async def test_blobs_are_shown(page, node):
    cid = await node.blobs.put(b"x" * 1000, name="notes")
    await ask(page, "/state")
    (blob,) = (await ask(page, "/blobs"))[1]["blobs"]
    assert (blob["key"], blob["name"], blob["on"]) == (str(cid), "notes", ["anna"])


async def test_services_and_jobs_are_shown(page, tmp_path):
    assert (await ask(page, "/work")) == (200, {"work": []})
    async with connect(key=KEY, ns="ui", runtime=RuntimeDirectory(tmp_path / "run")) as client:
        await (await client.service("spinners")).run(SPIN)
        await (await client.jobs("letters")).add({"ada": "1"})
    service, queue = (await ask(page, "/work"))[1]["work"]
    assert (service["name"], service["state"].endswith("of 1")) == ("spinners", True)
    assert (queue["name"], queue["what"], queue["state"][:2]) == ("letters", "jobs", "1 ")


async def test_questions_and_leashes_without_a_cluster(tmp_path, monkeypatch):
    """What the user's own programs show; `test_leashed_agent.py` has the page itself."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))
    held = leash(len, shown=True, ask=True)
    waiting = asyncio.ensure_future(HostObject(hook_of(held.client)).call(method="", arguments=b"[[],{}]"))
    hosts = []
    async with (
        Doors() as doors,
        HttpServer(Address("127.0.0.1", 0), Page(None, TOKEN, hosts, Programs(doors)).answer) as server,
    ):
        hosts.append(f"127.0.0.1:{server.port}")
        page = f"http://{hosts[0]}"

        async def act(**wanted):
            return await ask(
                page,
                "/act",
                method="POST",
                body=json.dumps(wanted).encode(),
                headers=[GIVEN, ("origin", page)],
            )

        while not (state := (await ask(page, "/state"))[1]).get("questions"):
            pass
        (question,), (shown,) = state["questions"], state["leashes"]
        assert (question["asks"], shown["name"], shown["count"]) == ("len", "len", 0)
        assert await act(what="answer", question=question["key"], answer=False) == (200, {})
        assert (await waiting).message == "the user did not permit it"
        assert (await act(what="answer", question=question["key"], answer=True))[0] == 502
        assert await act(what="take back", leash="") == (200, {})
        assert (await ask(page, "/state"))[1]["leashes"][0]["revoked"]
        assert (await act(what="kill", process="2@anna"))[0] == 409


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ([], 401),
        ([("authorization", "Bearer other")], 401),
        ([GIVEN], 403),
        ([GIVEN, ("origin", "http://elsewhere.test")], 403),
    ],
    ids=["no token", "another token", "no origin", "another page"],
)
async def test_who_can_change_nothing(page, node, headers, status):
    process = await node.spawn(SPIN)
    body = json.dumps({"what": "kill", "process": str(process.pid)}).encode()
    found, content = await ask(page, "/act", method="POST", body=body, headers=headers)
    assert (found, list(content)) == (status, ["error"])
    assert process.reason is None
    process.kill()


async def test_another_name_for_this_machine_is_refused(page):
    async with Client(page) as client:
        client.name = "rebound.test"
        assert (await client.ask("/", headers=[GIVEN])).status == 421


@pytest.mark.parametrize(
    "body", [b"", b"[]", b'{"what": "kill"}', b'{"what": "buy", "process": "2"}', b"\xff"]
)
async def test_requests_that_say_nothing(page, body):
    status, content = await ask(page, "/act", method="POST", body=body, headers=[GIVEN, ("origin", page)])
    assert status == 400
    assert "process" in content["error"]


async def test_the_files_of_the_page(page):
    for path in ("/", "/style.css", "/script.js"):
        answer = await get(page, path)
        assert answer.status == 200
        assert "default-src 'none'" in answer.headers["content-security-policy"]
    assert (await get(page, "/../ui.py", headers=[GIVEN])).status == 404


@pytest.mark.slow
@NEEDS_BROWSER
async def test_in_a_browser(page, node, tmp_path):
    """Text of others stays text; a process is killed by the keyboard alone."""
    process = await node.spawn(SPIN, args=[SCRIPT])
    async with opened(f"{page}/#{TOKEN}", tmp_path / "browser") as browser:
        await browser.shows("1 process on 1 node", SCRIPT, "anna")
        assert await browser.run("document.title + location.hash") == "wetware"
        await browser.run("document.querySelector('button[aria-label^=Kill]').click()")
        await browser.shows("Kill process")
        assert await browser.run("document.activeElement.textContent") == "Cancel"
        await browser.run("document.getElementById('ask-yes').click()")
        await browser.shows("Nothing runs")
    assert str(await process.monitor()) == "killed"
