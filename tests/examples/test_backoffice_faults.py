"""Breaks the back office in five ways. Each fires an alert, and leads from the first page to its cause.

With WW_TEST_SCREENSHOTS set to a directory, the test also writes pictures of every view there.
"""

import asyncio
import contextlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from browser import NEEDS_BROWSER, opened
from guests_fixtures import PYTHON_GUESTS
from http_client import get
from node_fleet import EXAMPLES, Fleet, JsonLinesProcess
from prometheus import DEPLOY, NEEDS_PROMTOOL, promtool, scrape

import wetware
from wetware.cluster.net.runtime_directory import RuntimeDirectory

pytestmark = [*PYTHON_GUESTS, NEEDS_BROWSER, NEEDS_PROMTOOL, pytest.mark.slow, pytest.mark.timeout(900)]

APPLICATION = EXAMPLES / "backoffice"
NAMES = ("anna", "boris", "chen")
SYMPTOMS = {
    "WetwareServiceCrashLooping": 'wetware_cluster_problems{kind="crash_loop"}',
    "WetwareJobsFailing": 'wetware_cluster_jobs_finished_total{outcome="failed"}',
    "WetwareWorkCannotStart": 'wetware_cluster_problems{kind="blocked"}',
    "WetwareApprovalUnanswered": "wetware_cluster_approvals_open",
}
ALERTS = [*SYMPTOMS, "WetwareStoreVoterLost"]
CAUSES = {
    "crash_loop": ("Last exit", "KeyError: 'DATABASE_URL'"),
    "failed_jobs": ("Traceback", "ZeroDivisionError", "Attempts", "price = 5 / 0"),
    "blocked": ("Why it cannot start", "memory limit of 512"),
    "store": ("Role", "voter chen is unreachable"),
}
CHART = """
class Chart:
    def _repr_html_(self):
        return "<b style='color: green'>sales</b><script>parent.document.title = 'harmed'</script>"
open("chart.svg", "w").write('<svg xmlns="http://www.w3.org/2000/svg"><circle cx="40" cy="40" r="30"/></svg>')
print("<img \\x1b[31msrc\\x1b[0m=x>")
Chart()
"""


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    fleet = Fleet(tmp_path)
    monkeypatch.setenv("WW_DATA", fleet.env["WW_DATA"])  # the test logs in with the account of `ww`
    try:
        for name in NAMES:
            options = "--serve", "127.0.0.1:*", "--metrics", "127.0.0.1:0", "--meta", f"name={name}"
            node = fleet.start("--data", str(tmp_path / name), *options)
            node.metrics = f"http://{node.ever('metrics')['address']}"
        fleet.meet(fleet.nodes)
        # The refund's function starts only once its worker is there.
        bank = JsonLinesProcess([sys.executable, APPLICATION / "bank.py", tmp_path / "db"], fleet.env)
        fleet.nodes.append(bank)
        command = [sys.executable, "-m", "wetware", "apply", APPLICATION / "app.toml"]
        fleet.api = subprocess.check_output(command, env=fleet.env, text=True, timeout=400).split()[-1]
        yield fleet
    finally:
        fleet.close()


async def scrape_when(node, condition):
    async with asyncio.timeout(240):
        while not condition(samples := await scrape(node.metrics)):  # noqa: ASYNC110 - polling is the protocol
            await asyncio.sleep(0.3)
    return samples


async def break_the_application(cluster, client):
    upload = {"csv": "tea,2\n", "script": "price = 5 / 0"}
    body = json.dumps(upload).encode()
    assert (await get(cluster.api, "/uploads/april.csv", method="PUT", body=body)).status == 202
    await client.actors["Customer"]["bob"].request_refund(300, "order 1042")
    reports = await client.jobs("reports")
    await reports.use((APPLICATION / "report.py").read_text(), limits={"memory": "512MiB"})
    await reports.add(["quarterly"])
    broken = cluster.folder / "api.py"
    broken.write_text("import os\nos.environ['DATABASE_URL']\n")
    api = await client.service("api")
    await api.remove()  # an update would be rolled back
    await api.run(broken, serve="127.0.0.1:0")


def assert_alerts_fire(before, after, folder):
    """Replay 10 minutes of the first scrape and 2 hours of the second, in which waits grow."""
    series = []
    for name, value in after.items():
        step = 60 if name.endswith("_age_seconds") and value else 0
        series.append({"series": name, "values": f"{before.get(name, 0):f}+0x10 {value:f}+{step}x120"})
    firing = f'ALERTS{{alertstate="firing", alertname=~"{"|".join(ALERTS)}"}}'
    fired = f"group by (alertname) (max_over_time({firing}[3h]))"
    expected = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in ALERTS]
    checks = [
        {"expr": fired, "eval_time": "10m", "exp_samples": []},
        {"expr": fired, "eval_time": "2h", "exp_samples": expected},
    ]
    test = {"interval": "1m", "input_series": series, "promql_expr_test": checks}
    (folder / "replay.yaml").write_text(
        json.dumps({"rule_files": [str(DEPLOY / "alerts.yaml")], "tests": [test]})
    )
    promtool("test", "rules", folder / "replay.yaml")


@contextlib.asynccontextmanager
async def ui_in_browser(cluster):
    with cluster.command("ui", "--peer", cluster.nodes[0].address) as ui:
        try:
            url = re.search(r"http://\S+", (await asyncio.to_thread(ui.stderr.readline)).decode())[0]
            async with opened(url, cluster.folder / "browser") as page:
                yield page
        finally:
            ui.kill()


async def visit(page, name, *texts):
    """Check that the current view shows the texts and fits a phone's screen."""
    await page.shows(*texts, cap=120)
    assert await page.overflow(400) == 0, name
    if folder := os.environ.get("WW_TEST_SCREENSHOTS"):
        await page.pictures(Path(folder), name)
    # Last, because a phone shows only the titles of the columns by which a list can be sorted.
    assert await page.overflow(1100) == 0, name


@pytest.mark.nightly
async def test_each_of_five_injected_faults_raises_an_alert_that_links_to_its_cause(cluster):
    anna, _, chen, _ = cluster.nodes
    before = await scrape_when(anna, lambda found: found.get("wetware_store_voters_reachable") == 3)
    runtime = RuntimeDirectory(cluster.folder / "run")
    async with wetware.connect([anna.address], runtime=runtime, timeout=60) as client:
        await break_the_application(cluster, client)
        await client.blobs.put(b"prices", name="prices.csv")
        charts = await client.jobs("charts")
        await charts.use(CHART)
        await charts.add(["sales"])
        assert [result.ok async for result in charts.results()] == [True]
        # The node is killed last, so that no attempt of the failing job is lost with it.
        await scrape_when(anna, lambda found: all(found[name] for name in SYMPTOMS.values()))
        chen.kill()
        after = await scrape_when(
            anna,
            lambda found: (
                found["wetware_store_voters_reachable"] == 2 and all(map(found.get, SYMPTOMS.values()))
            ),
        )
        assert_alerts_fire(before, after, cluster.folder)

        async with ui_in_browser(cluster) as page:
            problems = (
                "lost a voter",
                "crash loop",
                "1 job failed in uploads",
                "1 job cannot start in reports",
            )
            await visit(page, "overview", *problems, "Refund 300 to bob? order 1042")
            for kind, cause in CAUSES.items():
                await page.click(f"[data-kind={kind}]")
                await visit(page, kind, *cause)
                await page.click("nav a", "Overview")

            doctor = cluster.ask("doctor", code=1)["checks"]
            wrong = {check["what"]: check["found"] for check in doctor if check["state"] == "wrong"}
            assert "voter chen is unreachable" in wrong["store"]
            assert "cannot start in reports" in wrong["work"]

            await walk_through_the_other_views(page)
        assert (await client.functions.wait("refund-bob-1")).value == "refused: no receipt"


async def walk_through_the_other_views(page):
    for steps, texts in (
        (["Jobs"], ["Queues", "uploads"]),
        (["charts"], ["Attempts", "done 1"]),
        (["sales"], ["Pictures", "chart.svg", "<img src=x>"]),
        (["Services"], ["0 of 1 ready"]),
        (["Schedules"], ["Next run", "0 3 * * *"]),
        (["nightly"], ["No run is stored"]),
        (["Nodes"], ["Metadata", "boris", "chen", "unreachable", wetware.__version__]),
        (["anna"], ["Peer id"]),
        (["Processes"], ["on 2 nodes"]),
        (["Blobs"], ["CID", "prices.csv"]),
        (["Approvals"], ["refund-bob-1"]),
        (["Functions"], ["Waits for", "waiting 1"]),
        (["refund-bob-1"], ["Waits at", "await approve(", "Source"]),
    ):
        await page.click("a", *steps)
        await visit(page, steps[-1].lower(), *texts)
        if steps == ["sales"]:
            assert (
                await page.run(
                    "[...document.querySelectorAll('iframe')].map(f => f.getAttribute('sandbox')).join()"
                )
                == ","
            )
            assert "harmed" not in await page.run("document.title")
        if steps == ["nightly"]:
            await page.click("button", "Run now")
            await page.shows("Added a job for nightly", "memory limit")

    await page.run(
        "document.querySelector('input').value = 'no receipt'; dispatchEvent(new Event('refresh'))"
    )
    await page.click("button", "No")
    await page.shows("refused: no receipt", "Attempts", cap=120)
    await page.click("nav a", "Overview")
    await page.click("[data-kind=failed_jobs]")
    await page.click("button", "Retry")
    await page.shows("Added april.csv again")
