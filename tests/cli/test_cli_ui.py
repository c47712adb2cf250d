"""`ww ui`: its views, its actions and its protection. `test_backoffice_faults.py` visits every view."""

import asyncio
import contextlib
import json
import math
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from urllib.parse import urlencode

import pytest
from browser import NEEDS_BROWSER, opened
from guests_fixtures import NEEDS_PYTHON_GUESTS
from http_client import Client, get
from kept_cluster import kept_cluster, new_sandbox
from node_fleet import SPIN
from tenant_cluster import SLEEPER, TENANT
from waiting import until

from wetware import Cluster, Dir, Node, RemoteNode, connect, leash
from wetware.admin.checks import CLUSTER_CHECKS
from wetware.admin.fleet import Fleet
from wetware.admin.health import ClusterHealth
from wetware.admin.http_server import HttpServer
from wetware.admin.nodes import NodeRow
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.cli.approve import cluster_approval_source
from wetware.cli.ui import WebUi
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.dashboard.cluster import ClusterViews
from wetware.dashboard.programs import ProgramViews
from wetware.dashboard.seen import SeenAccess
from wetware.errors import BrokenError, RemoteError
from wetware.leashes.approvals.control_sockets import ControlConnections
from wetware.process.reasons import Exited
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.lineage import starting_child
from wetware.spawn.tree_status import WaitingChild
from wetware.work.core.functions import Function, FunctionOutcome
from wetware.work.core.records import Job
from wetware.work.results import pack

TOKEN = "secret"
KEY = ephemeral_key()
GIVEN = ("authorization", f"Bearer {TOKEN}")
SCRIPT = "<img src=x onerror=document.title='harmed'>"


@pytest.fixture
async def node(tmp_path):
    async with Node(data=tmp_path / "data") as node:
        yield node


@contextlib.asynccontextmanager
async def page_of(client):
    rows, hosts = [NodeRow.of(record) for record in await client.nodes()], []
    answers = WebUi(Fleet(client, rows, 60.0), TOKEN, hosts)
    async with HttpServer(Address("127.0.0.1", 0), answers.handle_request) as server:
        hosts.append(f"127.0.0.1:{server.port}")
        yield f"http://{hosts[0]}"


@pytest.fixture
async def page(node, tmp_path):
    """The address of a page for a cluster of one node."""
    where = {"ns": "ui", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with (
        Cluster(node, meta=["name=anna"], **where),
        connect(key=KEY, **where) as client,
        page_of(client) as page,
    ):
        yield page


async def ask(page, target, **options):
    answer = await get(page, target, **{"headers": [GIVEN], **options})
    return answer.status, json.loads(answer.body)


async def act(page, what, process):
    """Act on a process as the page shows it now."""
    (shown,) = [each for each in (await ask(page, "/state"))[1]["processes"] if each["key"] == process]
    return await post(page, what=what, process=process, seen=shown["seen"])


async def act_on_work(page, what, **subject):
    """Act on a job or function as the page shows it now."""
    seen = (await ask(page, f"/detail?{urlencode(subject)}"))[1]["seen"]
    return await post(page, what=what, seen=seen, **subject)


async def test_page_can_show_pause_resume_and_kill_a_process(page, node):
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
    assert (status, "not retained" in content["error"]) == (502, True)
    assert await act(page, "kill", shown["key"]) == (200, {})
    assert str(await process.monitor()) == "killed"
    assert (await ask(page, "/state"))[1]["processes"] == []


@NEEDS_PYTHON_GUESTS
async def test_page_shows_the_stack_of_a_python_process(page, node, tmp_path):
    (program := tmp_path / "nap.py").write_text("import time\ndef nap():\n    time.sleep(600)\nnap()")
    async with await node.spawn(program) as process, await node.spawn(SPIN) as other:
        await until(process.stack, lambda stack: "nap (nap.py:3)" in str(stack))
        status, content = await ask(page, f"/stack?{process.pid}")
        assert (status, "  in nap (nap.py:3)" in content["text"].splitlines()) == (200, True)
        assert "not a Python program" in (await ask(page, f"/stack?{other.pid}"))[1]["error"]


async def test_child_that_waits_for_its_restart_has_a_row_but_is_no_process(page, node, monkeypatch):
    waiting = (WaitingChild("worker", 7, SCRIPT),)
    monkeypatch.setattr("wetware.spawn.process_info.read_waiting", lambda _: waiting)
    await node.spawn(SPIN)
    _, state = await ask(page, "/state")
    root, child = state["processes"]
    shown = [child[key] for key in ("pid", "lead", "child", "restarts", "state", "command")]
    assert shown == [None, "└─", "worker", 7, "restarting", SCRIPT]
    assert child["key"] != root["key"]
    assert state["summary"].startswith("1 process on")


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


@pytest.fixture
async def client(page, tmp_path):
    async with connect(key=KEY, ns="ui", runtime=RuntimeDirectory(tmp_path / "run")) as client:
        yield client


async def post(page, **fields):
    body = json.dumps(fields).encode()
    return await ask(page, "/act", method="POST", body=body, headers=[GIVEN, ("origin", page)])


@pytest.mark.slow
async def test_ended_function_shows_its_arguments_and_history_and_can_be_restarted(page, client):
    await client.functions.start("def f(order): pass", 4711, name="f", dirs={"/data": "missing"})
    await client.functions.cancel("f")
    await client.functions.wait("f")
    view = (await ask(page, "/detail?kind=function&name=f"))[1]
    assert (view["item"], view["can_retry"], "not registered" in view["code"]) == ("[4711]", False, True)
    assert "it was cancelled" in str(await act_on_work(page, "retry", kind="function", name="f"))
    assert await act_on_work(page, "restart", kind="function", name="f") == (200, {})
    assert (await ask(page, "/detail?kind=function&name=f"))[1]["history"][-1]["kind"] == "restarted"


async def test_failed_function_is_counted_in_the_work_summary(page, client):
    failed = FunctionOutcome(pack(Exited(1), None, begun=1), 2e9)
    await (await client.reached()).work.put("functions/ended/f", failed.content())
    assert [row["state"] for row in (await ask(page, "/work"))[1]["work"]] == ["1 failed"]


@pytest.mark.slow
@pytest.mark.parametrize(("text", "value"), [('{"total": 12}', {"total": 12}), ("paid", "paid")])
async def test_durable_function_shows_its_warnings_and_accepts_an_answer(page, client, text, value):
    work, asks = (await client.reached()).work, {"1": ["", "the invoice", 1.0]}
    await work.put(
        "functions/function/f", Function(due=math.inf, turn=1, asks=asks, warnings=["typo"]).content()
    )
    view, revision = (await ask(page, "/detail?kind=function&name=f"))[1], await work.revision()
    assert view["warnings"] == ["typo"]
    assert (await ask(page, "/list?kind=functions"))[1]["rows"][0]["detail"] == "the invoice"
    fields = {"kind": "function", "name": "f", "address": view["waits"][0]["address"], "text": text}
    assert await post(page, what="answer function", **fields) == (200, {})
    (written, *_), _ = await work.changes("functions/answer/", revision)
    assert plain_data.decode(written.value) == value


async def test_operator_can_cancel_retry_and_remove_a_job_of_another_account(page, node):
    jobs = await node.jobs("letters")
    await jobs.add({"a/b?": {"to": "ada"}})
    (problem,) = (await ask(page, "/overview"))[1]["problems"]
    subject = dict(zip(("kind", "account", "queue", "name"), problem["target"], strict=True))
    assert (problem["kind"], subject["name"], bool(problem["owner"])) == ("blocked", "a/b?", True)
    for action, state in (("cancel", "cancelled"), ("retry", "waiting")):
        assert await act_on_work(page, action, **subject) == (200, {})
        view = (await ask(page, f"/detail?{urlencode(subject)}"))[1]
        assert (view["state"], view["item"]) == (state, "{'to': 'ada'}")
    assert "nothing to retry" in (await act_on_work(page, "retry", **subject))[1]["error"]
    assert await act_on_work(page, "remove", **subject) == (200, {})
    assert (await ask(page, f"/detail?{urlencode(subject)}"))[0] == 404
    assert (await ask(page, "/overview"))[1]["problems"] == []


async def test_action_on_a_process_is_refused_if_it_was_replaced_or_paused(page, node):
    first = await node.spawn(SLEEPER)
    (shown,) = (await ask(page, "/state"))[1]["processes"]
    second = await node.spawn(SLEEPER)  # as if it had the first one's pid after a restart
    first.pause()
    for process in first, second:
        status, content = await post(page, what="kill", process=str(process.pid), seen=shown["seen"])
        assert (status, "has changed" in content["error"], process.reason) == (502, True, None)


@pytest.mark.parametrize("kind", ["job", "function"])
async def test_store_refuses_an_action_on_work_that_changes_at_the_last_moment(
    page, client, kind, monkeypatch
):
    work = (await client.reached()).work
    queue, ended, running = ("q", "done", "job") if kind == "job" else ("functions", "ended", "function")
    result = pack(Exited(1), None, begun=1)
    await work.put(f"{queue}/{ended}/a", result if kind == "job" else FunctionOutcome(result, 2e9).content())
    check, retried = SeenAccess.checked_record, (Job if kind == "job" else Function)(due=math.inf).content()

    async def check_and_retry(access, records):
        item = await check(access, records)
        await work.commit(put={f"{queue}/{running}/a": retried}, delete=[f"{queue}/{ended}/a"])
        return item

    monkeypatch.setattr(SeenAccess, "checked_record", check_and_retry)
    status, content = await act_on_work(page, "remove", kind=kind, queue=queue, name="a")
    assert (status, "has changed" in content["error"]) == (502, True)
    assert (await work.get(f"{queue}/{running}/a")).value == retried


async def test_retry_of_all_failed_jobs_covers_only_those_that_were_shown(page, client):
    jobs, work = await client.jobs("q"), (await client.reached()).work
    for key in "red apple", "red plum", "pear":
        await work.put(f"q/done/{key}", pack(Exited(1), None, begun=1))
    await jobs.add(["red cherry"])
    await jobs.cancel("red cherry")
    shown = (await ask(page, "/list?kind=jobs&name=q&search=PLUM+red+"))[1]
    assert [row["name"] for row in shown["rows"]] == ["red plum"]
    await work.put("q/done/red unseen", pack(Exited(1), None, begun=1))
    retry = partial(post, page, what="retry all", kind="job", queue="q", search="red")
    assert "needs a node of 0.6.0" in (await retry())[1]["error"]
    assert await retry(revision=shown["revision"]) == (200, {})
    assert [each.key async for each in jobs.states() if each.state == "waiting"] == ["red apple", "red plum"]


async def test_first_page_has_every_problem_of_ww_doctor(page, monkeypatch):
    async def failing(_health):
        return "wrong", "broken", "mend it"

    for name in CLUSTER_CHECKS:
        monkeypatch.setitem(CLUSTER_CHECKS, name, failing)
    parts = (await ask(page, "/overview"))[1], *(await ask(page, "/checks"))[1].values()
    shown = [each for part in parts for each in part["problems"]]
    assert sorted(each["title"] for each in shown) == sorted(
        f"The check “{n}” has failed" for n in CLUSTER_CHECKS
    )
    assert {each["detail"] for each in shown} == {"broken: mend it"}


async def test_costly_checks_are_not_repeated_after_an_action(page, monkeypatch):
    async def check(name, _health):
        ran.append(name)
        return "ok", "", ""

    ran = []
    for name in CLUSTER_CHECKS:
        monkeypatch.setitem(CLUSTER_CHECKS, name, partial(check, name))
    costly = (await ask(page, "/checks"))[1]["costly"]
    assert await post(page, what="dismiss", peer="gone") == (200, {})
    assert (await ask(page, "/checks"))[1]["costly"] == costly
    counted = "blob store", "node connections", "kept sandboxes", "lost nodes"
    assert [ran.count(name) for name in counted] == [1, 1, 1, 2]


async def test_views_do_not_wait_for_a_store_that_is_down(page, client, monkeypatch):
    async def read(_health):
        reads.append("failed")
        raise BrokenError("no database")

    reads = []
    await (await client.jobs("q")).add(["a"])
    monkeypatch.setattr(ClusterHealth, "check_work_is_readable", read)
    assert ((await ask(page, "/overview"))[1]["totals"]["queues"], reads) == (1, [])
    assert "no database" in (await ask(page, "/checks"))[1]["cheap"]["outage"]


async def test_checks_that_cannot_run_are_gaps(page, monkeypatch):
    async def refuse(_health):
        raise RemoteError("refused")

    for method in "work_overview", "lost_nodes":
        monkeypatch.setattr(ClusterHealth, method, refuse)
    assert (await ask(page, "/overview"))[1]["gaps"] == ["work: cannot check: refused"]
    checks = (await ask(page, "/checks"))[1]
    assert (checks["cheap"]["gaps"], checks["costly"]["gaps"]) == (["lost nodes: cannot check: refused"], [])


async def test_cpu_share_covers_the_time_since_the_last_answer_of_its_node(client, node, monkeypatch):
    info, clock = (await node.spawn(SLEEPER)).info(), SimpleNamespace(monotonic=lambda: now)
    views, shares = ClusterViews(ClusterHealth(Fleet(client, [], 60.0))), []

    async def ps(_node):
        if now == 102:
            raise RemoteError("stalled")
        return [replace(info, cpu=now / 8)]

    monkeypatch.setattr("wetware.dashboard.cluster.time", clock)
    monkeypatch.setattr(RemoteNode, "ps", ps)
    for now in 100, 102, 110:  # noqa: B007 - the clock
        state = await views.state()
        shares.append([each["share"] for each in state["processes"]])
    assert shares == [[None], [], [0.125]]


async def test_operator_can_pause_and_resume_a_queue_and_a_schedule(page, node):
    jobs = await node.jobs("letters")
    await jobs.use("item")
    await jobs.schedule("yearly", cron="@yearly")
    (row,) = (await ask(page, "/list?kind=schedules"))[1]["rows"]
    subject = {name: row[name] for name in ("account", "queue", "name")}
    for action, kind, expected in (
        ("pause work", "queue", (True, False)),
        ("pause work", "schedule", (True, True)),
        ("resume work", "queue", (False, True)),
        ("resume work", "schedule", (False, False)),
    ):
        assert await post(page, what=action, kind=kind, **subject) == (200, {})
        assert (await jobs.is_paused(), (await jobs.schedules())["yearly"].paused) == expected


async def test_output_files_of_a_job_are_served_only_at_a_signed_url_and_with_restrictive_headers(
    page, client
):
    result = pack(Exited(0), None, begun=1, display=[{"text/html": SCRIPT}], files={'é"\r\n.exe': b"MZ"})
    work = (await client.reached()).work
    await work.put("q/done/a", result)
    view = (await ask(page, "/detail?kind=job&queue=q&name=a"))[1]
    frame, file = await get(page, view["pictures"][0]["frame"]), await get(page, view["files"][0]["url"])
    assert (frame.body, file.body) == (SCRIPT.encode(), b"MZ")
    assert frame.headers["content-security-policy"].startswith("sandbox; default-src 'none'")
    assert file.headers["content-disposition"] == "attachment; filename*=UTF-8''%C3%A9%22%0D%0A.exe"
    assert (await get(page, view["files"][0]["url"].replace("?", "?type=text/html&"))).status == 401
    await work.delete("q/done/a")
    assert (await get(page, view["files"][0]["url"])).status == 404


@pytest.mark.slow
async def test_page_restricted_to_approvals_accepts_answers_and_rejects_other_actions(
    client, node, tmp_path, monkeypatch
):
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "programs"))
    asks = {"1": ["ada", "Refund?", 1.0], "2": ["ada", "Colour?", 2.0]}
    work = (await client.reached()).work
    await work.put("functions/function/f", Function(due=math.inf, asks=asks, approvals=["1"]).content())
    process, hosts = await node.spawn(SPIN), []
    async with ControlConnections() as doors:
        programs = ProgramViews(doors, cluster_approval_source(client))
        routes = WebUi(Fleet(client, [], 60.0), TOKEN, hosts, programs, approvals_only=True)
        async with HttpServer(Address("127.0.0.1", 0), routes.handle_request) as server:
            hosts.append(f"127.0.0.1:{server.port}")
            page = f"http://{hosts[0]}"
            overview = (await ask(page, "/overview"))[1]
            assert "problems" not in overview
            for path in (
                "/state",
                "/work",
                "/list?kind=queues",
                "/detail",
                "/blobs",
                "/store",
                "/output?2",
                "/ended?2",
                "/checks",
                "/keys?name=Cart",
                "/key?name=Cart&key=a",
                "/stack?2",
                "/description?2",
            ):
                assert (await ask(page, path))[0] == 403
            for action in ("kill", "retry", "pause work", "take back", "dismiss", "discard message"):
                assert (await post(page, what=action, process=str(process.pid), leash=""))[0] == 403
            approval, question = (each["key"] for each in overview["questions"])
            # For `ask`, a refusal with a reason would be a true value.
            assert (await post(page, what="answer", question=question, answer=False, reason="no"))[0] == 502
            revision = await work.revision()
            assert (await post(page, what="answer", question=approval, answer=False, reason="fraud"))[
                0
            ] == 200
    (written, *_), _ = await work.changes("functions/answer/", revision)
    assert plain_data.decode(written.value) == {"approved": False, "reason": "fraud"}
    process.kill()


async def test_approval_requests_and_leashes_work_without_a_cluster(tmp_path, monkeypatch):
    """`test_leashed_agent.py` tests the same in a browser."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))
    held = leash(len, shown=True, ask=True)
    waiting = asyncio.ensure_future(HostObject(hook_of(held.client)).call(method="", arguments=b"[[],{}]"))
    hosts = []
    async with (
        ControlConnections() as doors,
        HttpServer(
            Address("127.0.0.1", 0), WebUi(None, TOKEN, hosts, ProgramViews(doors)).handle_request
        ) as server,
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


@pytest.mark.slow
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
async def test_action_is_rejected_unless_the_request_has_the_right_token_and_origin(
    page, node, headers, status
):
    process = await node.spawn(SPIN)
    body = json.dumps({"what": "kill", "process": str(process.pid)}).encode()
    found, content = await ask(page, "/act", method="POST", body=body, headers=headers)
    assert (found, list(content)) == (status, ["error"])
    assert process.reason is None
    process.kill()


async def test_unexpected_host_header_is_rejected(page):
    async with Client(page) as client:
        client.name = "rebound.test"
        assert (await client.ask("/", headers=[GIVEN])).status == 421


@pytest.mark.slow
@pytest.mark.parametrize(
    "body", [b"", b"[]", b'{"what": "kill"}', b'{"what": "buy", "process": "2"}', b"\xff"]
)
async def test_malformed_action_is_rejected(page, body):
    status, content = await ask(page, "/act", method="POST", body=body, headers=[GIVEN, ("origin", page)])
    assert status == 400
    assert "process" in content["error"]


async def test_static_files_have_a_content_security_policy(page):
    for path in ("/", "/style.css", "/script.js"):
        answer = await get(page, path)
        assert answer.status == 200
        assert "default-src 'none'" in answer.headers["content-security-policy"]
    assert (await get(page, "/../ui.py", headers=[GIVEN])).status == 404


@pytest.mark.slow
@NEEDS_BROWSER
async def test_browser_shows_process_arguments_as_plain_text_and_kills_a_process_after_confirmation(
    page, node, client, tmp_path
):
    with starting_child("<b>worker</b>", 731):
        process = await node.spawn(SPIN, args=[SCRIPT])
    async with opened(f"{page}/#expired", tmp_path / "browser") as browser:
        await browser.shows("open the address that `ww ui` printed")
        await browser.run(f"location.hash = '{TOKEN}'")  # a new token does not reload the page
        await browser.shows("Nothing needs attention")
        assert await browser.run("location.hash") == ""
        await browser.run("location.hash = '/processes'")
        await browser.shows("1 process on 1 node", SCRIPT, "anna", "<b>worker</b>", "731")
        assert await browser.run("document.title") == "wetware"
        await browser.run("document.querySelector('button[aria-label^=Kill]').click()")
        await browser.shows("Kill process")
        assert await browser.run("document.activeElement.textContent") == "Go back"
        await browser.run("document.getElementById('ask-yes').click()")
        await browser.shows("No process is running")
        await browser.run("location.hash = '/queue//typo'")
        await browser.shows("There is no such queue")
        function = Function(due=math.inf, asks={"1": ["", "the invoice", 1.0]}, warnings=["no such account"])
        await (await client.reached()).work.put("functions/function/f", function.content())
        await browser.run("location.hash = '/function//f'")
        await browser.shows("the invoice", "It may wait forever: no such account")
        await browser.type("input", "12", "Enter")
        await browser.shows("The answer was sent: “12” to “the invoice”")
        await client.functions.start("def g(order): pass", 4711, name="g", dirs={"/data": "missing"})
        await browser.run("location.hash = '/function//g'")
        await browser.shows("4711", "not registered")
        await browser.click("button", "Restart")
        await browser.shows("Its effects will repeat")
        await browser.run("document.getElementById('ask-yes').click()")
        await browser.shows("restarted", "with code")
        await browser.run("window.fetch = () => new Promise(() => {})")  # as if the cluster were lost
        await browser.shows("The cluster is not responding", "The page's data is from")
        await browser.run("location.hash = '/store'")
        await browser.shows("Loading")
    assert str(await process.monitor()) == "killed"


@pytest.mark.slow
@NEEDS_BROWSER
async def test_browser_shows_the_address_of_a_gateway_as_plain_text(page, node, tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.tokens.service.REPORT_LIFETIME_SECONDS", math.inf)
    node.features.tokens.service().report(SCRIPT, {"requests": 731, "refused": 0, "failed": 0, "active": 0})
    async with opened(f"{page}/#{TOKEN}", tmp_path / "browser") as browser:
        await browser.shows("Nothing needs attention")
        await browser.run("location.hash = '/nodes'")
        await browser.shows("Gateways", SCRIPT, "731")


@pytest.mark.slow
@NEEDS_BROWSER
async def test_browser_shows_accounts_versions_and_the_states_of_the_command_line(page, client, tmp_path):
    remote, account = await client.reached(), str(KEY.peer)
    await (await client.service("web")).run(SPIN, replicas=0)
    await client.blobs.put(b"x" * 731)
    process = await remote.spawn(SPIN)
    await process.pause()
    for name, turn in (("unstarted", 0), ("asleep", 1)):
        await remote.work.put(f"functions/function/{name}", Function(due=math.inf, turn=turn).content())
    async with opened(f"{page}/#{TOKEN}", tmp_path / "browser") as browser:
        await browser.shows("Functions waiting")
        for address, *texts in (
            (f"/service/{account}/web", account, "Health check", "current"),
            ("/functions?state=waiting", "waiting 2", "unstarted", "asleep"),
            (f"/function/{account}/asleep", account, "waiting"),
            ("/blobs", "All accounts", account, "731 B"),
            (f"/process/{process.address}", account, "paused", "Stack", "not a Python program"),
        ):
            await browser.run(f"location.hash = {address!r}")
            await browser.shows(*texts)


@pytest.mark.slow
async def test_process_of_a_job_is_named_by_its_queue(page, client):
    queue = await client.jobs("letters")
    await queue.use(SLEEPER)
    await queue.add({"ada": "1"})
    while not (processes := (await ask(page, "/state"))[1]["processes"]):  # noqa: ASYNC110 - there is no event
        await asyncio.sleep(0.05)
    assert [(each["child"], each["restarts"]) for each in processes] == [("job in letters", 0)]


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_only_its_account_and_an_operator_can_see_pause_and_remove_a_sandbox(tmp_path):
    async with kept_cluster(tmp_path, root='grant = "all"', ada=TENANT, eve=TENANT) as cluster:
        root, ada, eve = [await cluster.login(name) for name in ("root", "ada", "eve")]
        box = await new_sandbox(ada.node.sandboxes, key="order 7")
        subject = {"account": ada.id, "sandbox": box.id, "created": (await box.info()).created}
        search = "/list?kind=sandboxes&search=order"
        async with page_of(eve.client) as page:
            assert (await ask(page, search))[1]["rows"] == []
            for what in "pause sandbox", "remove sandbox":
                assert (await post(page, what=what, **subject))[0] == 502
        assert not (await box.info()).paused
        for user in ada, root:
            await box.resume()
            async with page_of(user.client) as page:
                assert [each["key"] for each in (await ask(page, search))[1]["rows"]] == ["order 7"]
                assert await post(page, what="pause sandbox", **subject) == (200, {})
            assert (await box.info()).paused
        async with page_of(root.client) as page:
            earlier = subject | {
                "created": subject["created"] - 1
            }  # one with the same key, and so the same id
            assert "has changed" in (await post(page, what="remove sandbox", **earlier))[1]["error"]
            assert await post(page, what="remove sandbox", **subject) == (200, {})
        assert await ada.node.sandboxes.list() == []


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@NEEDS_BROWSER
async def test_browser_shows_a_sandbox_as_plain_text_and_pauses_and_removes_it(page, client, tmp_path):
    sandboxes = (await client.reached()).sandboxes
    info = await sandboxes.create(key=SCRIPT, metadata={"<b>team</b>": SCRIPT}, timeout="1h")
    async with opened(f"{page}/#{TOKEN}", tmp_path / "browser") as browser:
        await browser.click("#navigation a", "Sandboxes")
        await browser.shows(info.id, f"<b>team</b>={SCRIPT}")
        await browser.click("td a", info.id)
        assert (await browser.shows("Memory limit", "<b>team</b>")).count(SCRIPT) == 2
        await browser.click("button", "Pause")
        await browser.shows("Its next use resumes it")
        assert (await sandboxes[info.id].info()).paused
        await browser.click("button", "Remove")
        await browser.shows("Its variables and files are deleted")
        await browser.click("#ask-yes")
        await browser.shows("There are no kept sandboxes")
        assert await browser.run("document.title") == "wetware"


async def test_lists_of_work_are_sorted_across_their_pages(page, client):
    jobs = await client.jobs("mails")
    keys = [f"{number * 7 % 60:02}" for number in range(60)]
    await jobs.add(dict.fromkeys(keys, 1))
    await (await client.jobs("short")).add({"only": 1})

    async def names(**query):
        return [row["name"] for row in (await ask(page, f"/list?{urlencode(query)}"))[1]["rows"]]

    await until(lambda: names(kind="queues", sort="waiting"), ["short", "mails"].__eq__)
    assert await names(kind="queues", sort="-waiting") == ["mails", "short"]
    assert await names(kind="jobs", name="mails", sort="-name", offset=25) == sorted(keys)[::-1][25:50]
    assert await names(kind="jobs", name="mails", sort="name", search="9") == sorted(keys)[9::10]
    assert await names(kind="jobs", name="mails", sort="name", state="failed") == []
    status, content = await ask(page, "/list?kind=queues&sort=__class__")
    assert (status, "cannot sort by '__class__'" in content["error"]) == (502, True)


@pytest.mark.slow
@NEEDS_BROWSER
async def test_browser_sorts_and_filters_processes_and_describes_one_with_hostile_names(page, node, tmp_path):
    hostile = f"{SCRIPT}\u202e{'W' * 500}"
    (folder := tmp_path / "granted").mkdir()
    top = await node.spawn(SLEEPER, name="top", dirs=[Dir(folder, f"/{SCRIPT}")])
    child = await node.spawn(SLEEPER, name=hostile, parent=top)
    linked = await node.spawn(SLEEPER, name="bystander", link=top)
    pids = "[...document.querySelectorAll('td[data-label=Process] a')].map(a => +a.textContent)"
    async with opened(f"{page}/#{TOKEN}", tmp_path / "browser") as browser:
        await browser.shows("Nothing needs attention")

        async def listed():
            return json.loads(await browser.run(f"JSON.stringify({pids})"))

        await browser.run("location.hash = '/processes?sort=pid'")
        await browser.click("a.sort", "Process ↑")
        await until(listed, [linked.pid, child.pid, top.pid].__eq__)
        await browser.run("location.hash = '/processes?search=BYSTAND'")
        await until(listed, [linked.pid].__eq__)
        await browser.run("location.hash = '/processes'")
        await until(listed, [top.pid, child.pid, linked.pid].__eq__)
        await browser.click("td[data-label=Process] a", str(top.pid))
        await browser.shows("Grants", f"/{SCRIPT}", "read-only", "Handles held", "bystander", "in the last")
        shapes = "['rect', 'path:not(.link)', 'path.link']"
        drawn = f"{shapes}.map(shape => document.querySelectorAll('.family ' + shape).length)"
        assert await browser.run(f"{drawn}.join()") == "3,1,1"
        assert [await browser.overflow(width) for width in (1100, 360)] == [0, 0]
        await browser.run(f"location.hash = location.hash.replace('/{top.pid}%40', '/{child.pid}%40')")
        await browser.shows("It was given no directory")
        assert (await browser.run("document.querySelector('h1').textContent")).startswith(
            f"Processes / {child.pid}@"
        )
        assert (await browser.overflow(360), await browser.run("document.title")) == (0, "wetware")
