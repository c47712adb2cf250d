"""Metrics, the checks of `ww doctor`, and the dashboard."""

import contextlib
import json
from unittest.mock import Mock

import pytest
from browser import NEEDS_BROWSER, opened
from guests_fixtures import PYTHON_GUESTS
from http_client import get
from waiting import until

from wetware.admin import checks
from wetware.admin.durable_actors import query_classes
from wetware.admin.fleet import Fleet
from wetware.admin.health import ClusterHealth
from wetware.admin.http_server import HttpServer
from wetware.admin.nodes import NodeRow
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.cli.ui import WebUi
from wetware.cluster.net.addresses import Address
from wetware.dashboard.actors import ActorClassViews
from wetware.durable_actors.core import records, turn
from wetware.durable_actors.node.account_records import AccountRecords
from wetware.durable_actors.node.server import ActorsServer
from wetware.errors import LocalError
from wetware.guest import granted, keyed

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
SCRIPT = "<img src=x onerror=document.title='harmed'>"


class Mailer:
    def __init__(self):
        self.count = 0

    def touch(self):
        self.count += 1

    def post(self, text):
        keyed.send(keyed.actor(keyed.key()).fail, text)

    def plan(self):
        keyed.rows.put("milk", 731)
        keyed.send(keyed.actor(keyed.key()).touch, delay=3600, name="reminder")

    def forward(self):
        keyed.send(granted("other").touch)

    def fail(self, text):
        raise ValueError(text)


@pytest.fixture(autouse=True)
def one_attempt(monkeypatch):
    monkeypatch.setattr(records, "FAILING_ATTEMPTS", 1)
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 3600.0)
    monkeypatch.setattr(turn, "MAX_RETRY_SECONDS", 3600.0)


async def health_of(client):
    return ClusterHealth(Fleet(client, [NodeRow.of(each) for each in await client.nodes()], 60.0))


async def doctor(client):
    return await checks.CLUSTER_CHECKS["durable actors"](await health_of(client))


async def metrics(node):
    return {each.name.removeprefix("actor_"): each.value for each in await node.features.actors.metrics()}


async def with_failed_message(client, key="a", text="no", **options):
    mailers = await client.actors.register(Mailer, **options)
    await mailers[key].post(text)

    async def failed():
        return [each async for each in mailers.messages(failed=True)]

    return mailers, (await until(failed))[0]


async def test_metrics_count_turns_and_never_fall(cluster):
    node = cluster.nodes[0]
    assert (await metrics(node))["processes"] == 0
    mailers, _ = await with_failed_message(cluster.client)
    found = await until(lambda: metrics(node), lambda found: found["failed_messages"] == 1)
    assert found["turns_total"] == {"committed": 1, "unchanged": 0, "failed": 1, "conflict": 0}
    assert sum(found["turn_duration_seconds"].counts) == 2
    assert found["processes"] >= 1
    await mailers.remove(purge=True)
    after = await until(lambda: metrics(node), lambda found: not found["processes"])
    assert (after["turns_total"], after["failed_messages"]) == (found["turns_total"], 0)


@pytest.mark.guarantee("tenant-actors")
@pytest.mark.parametrize("cluster", [2], indirect=True)
async def test_reports_add_up_the_nodes_and_tenants_see_only_their_own(cluster):
    bob, eve = [await cluster.connect(name) for name in ("bob", "eve")]
    mailers, message = await with_failed_message(bob, replicas=2)
    for number in range(30):
        await mailers[f"k{number}"].touch()
    account = str(bob.key.peer)
    for client in bob, cluster.client:
        (report,), silent = await query_classes(await health_of(client), account, "Mailer")
        assert (report["turns"]["committed"], report["failed"], silent) == (31, 1, [])
        assert (len(report["keys"]), report["has_more_keys"]) == (25, True)
        assert [each["id"] for each in report["failed_messages"]] == [message.id]
    assert await query_classes(await health_of(eve)) == ([], [])
    found, silent = await query_classes(await health_of(eve), account, "Mailer")
    assert (found, ["needs the grant 'all'" in each.why for each in silent]) == ([], [True, True])

    assert (await doctor(eve))[0] == "ok"
    status, text, remedy = await doctor(cluster.client)
    assert (status, text) == ("wrong", "1 message to Mailer failed (account bob)")
    assert "ww actor retry Mailer" in remedy
    assert await mailers.discard(message.id) == 1
    await until(lambda: doctor(bob), lambda outcome: outcome[0] == "ok")


async def test_doctor_finds_messages_that_nothing_delivers(cluster, monkeypatch):
    client = cluster.client
    other = client.actors["Other"]
    mailers = await client.actors.register(Mailer, capabilities={"other": other["b"]})
    await mailers["a"].forward()
    await until(lambda: doctor(client), lambda outcome: "Other, which is not registered" in outcome[1])

    await client.actors.register(Mailer, name="Other", capabilities={"other": other["b"]})
    await (await client.service("Other")).scale(0)
    await until(lambda: doctor(client), lambda outcome: outcome[0] == "ok")
    await until(
        lambda: not cluster.nodes[0].features.actors.hosts.classes[str(client.key.peer), "Other"].replicas
    )
    await mailers["a"].forward()
    monkeypatch.setattr(checks, "MAX_MESSAGE_DELAY_SECONDS", 0.0)
    await until(lambda: doctor(client), lambda outcome: "to Other has been due for" in outcome[1])
    assert (await metrics(cluster.nodes[0]))["oldest_due_message_age_seconds"] > 0


async def test_message_to_a_class_that_never_existed_is_found_without_replicas_and_purged(cluster):
    client = cluster.client
    other = client.actors["Other"]
    mailers = await client.actors.register(Mailer, capabilities={"other": other["b"]})
    await mailers["a"].forward()
    await mailers.remove()
    await until(lambda: not cluster.nodes[0].features.actors.hosts.classes)
    status, _, remedy = await doctor(client)
    assert (status, "ww actor remove --purge Other" in remedy) == ("wrong", True)
    await other.remove(purge=True)
    assert (await doctor(client))[0] == "ok"
    with pytest.raises(LocalError, match="not registered"):
        await other.remove(purge=True)


@contextlib.asynccontextmanager
async def dashboard(client):
    hosts = []
    ui = WebUi((await health_of(client)).fleet, "token", hosts)
    async with HttpServer(Address("127.0.0.1", 0), ui.handle_request) as server:
        hosts.append(f"127.0.0.1:{server.port}")
        yield f"http://{hosts[0]}"


@NEEDS_BROWSER
async def test_dashboard_shows_hostile_keys_and_errors_as_text(cluster, tmp_path):
    bob = await cluster.connect("bob")
    mailers, _ = await with_failed_message(bob, SCRIPT, f"<script>{'x' * 500}")
    await mailers["w" * 200].touch()
    async with dashboard(await cluster.connect("eve")) as url:
        headers = [("authorization", "Bearer token")]
        assert json.loads((await get(url, "/list?kind=classes", headers=headers)).body)["rows"] == []
        detail = await get(url, f"/detail?kind=actor&account={bob.key.peer}&name=Mailer", headers=headers)
        assert b"needs the grant" in detail.body
    (profile := tmp_path / "browser").mkdir()
    async with dashboard(bob) as url, opened(f"{url}/#token", profile) as browser:
        await browser.click("nav a", "Actors")
        await browser.click("td a", "Mailer")
        await browser.shows("1 of 1 ready", "Failed messages", SCRIPT, "<script>xxx", "www")
        assert await browser.run("document.querySelectorAll('main img, main script').length") == 0
        assert [await browser.overflow(width) for width in (1100, 400)] == [0, 0]


@NEEDS_BROWSER
async def test_operator_finds_a_key_and_settles_its_messages_in_the_browser(cluster, tmp_path):
    bob = await cluster.connect("bob")
    mailers, _ = await with_failed_message(bob, "user/7?", "no stamp")
    for number in range(26):
        await mailers[f"k{number:02}"].touch()
    await mailers["user/7?"].plan()
    (profile := tmp_path / "browser").mkdir()
    async with dashboard(cluster.client) as url, opened(f"{url}/#token", profile) as browser:
        await browser.shows("1 message to Mailer failed (account bob)")
        await browser.click("[data-kind=messages]")
        assert "k25" not in await browser.shows("k24", "counts turns since its own start")
        await browser.click(".pager a", "Next")
        assert "k24" not in await browser.shows("k25")
        await browser.type("input[type=search]", "user/", "Enter")
        await until(
            lambda: browser.run("document.querySelectorAll('[data-key=Keys] tbody tr').length"), (1).__eq__
        )
        await browser.click("[data-key=Keys] td a", "user/7?")
        shown = await browser.shows(
            "Failing messages", "no stamp", "reminder", "rows['milk']", "731", "count"
        )
        assert "may be missing" not in shown
        assert [await browser.overflow(width) for width in (1100, 390)] == [0, 0]
        await browser.click("button", "Retry")
        await browser.shows("Retrying the message fail to user/7?")
        node = cluster.nodes[0]
        await until(
            lambda: metrics(node),
            lambda found: (found["turns_total"]["failed"], found["failed_messages"]) == (2, 1),
        )
        await browser.click("button", "Discard")
        await browser.click("#ask-yes")
        await browser.shows("Discarded the message")
    assert [each.name async for each in mailers.messages()] == ["reminder"]


async def test_page_of_a_key_reads_a_bounded_amount_and_settles_only_what_it_has_shown(cluster, monkeypatch):
    mailers, message = await with_failed_message(cluster.client)
    await mailers["a"].plan()
    await mailers["ab"].plan()
    views = ActorClassViews(await health_of(cluster.client), "", "Mailer")
    with monkeypatch.context() as patch:
        page = AccountRecords.page

        async def one_message(records, prefix, *more, **options):
            return await page(records, prefix, *(more or ("", 1)), **options)

        patch.setattr(AccountRecords, "page", one_message)
        view = await until(lambda: views.key("a"), lambda view: len(view["messages"]) == 2)
    assert (view["is_complete"], {each["key"] for each in view["messages"]}) == (False, {"a"})
    assert (await views.key("b"))["state_bytes"] is None
    with pytest.raises(LocalError, match="has changed"):
        await views.settle(message.id, "1/0", retry=False)
    assert [each.id async for each in mailers.messages(failed=True)] == [message.id]
    monkeypatch.setattr(ActorsServer, "of", Mock(side_effect=UnimplementedError("unknown")))
    with pytest.raises(LocalError, match=r"needs 0\.6\.0"):
        await views.keys("a", "")
