"""The application of docs/tutorials/application.md, on three nodes of which one is killed."""

import json
import subprocess
import sys
import urllib.error
import urllib.request

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import EXAMPLES, Fleet, JsonLinesProcess
from waiting import block_until

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(600)]

APPLICATION = EXAMPLES / "backoffice"
SCRIPT = "open('output.csv', 'w').write(open('input.csv').read().upper())"
REPORT_NOW = """
import asyncio, wetware

async def main():
    async with wetware.connect() as client:
        reports = await client.jobs("reports")
        assert list(await reports.schedules()) == ["nightly"]
        await reports.add(["now"])

asyncio.run(main())
"""
HAS_THREE_VOTERS = """
import asyncio, wetware

async def main():
    async with wetware.connect() as client:
        while sum("ww.voter=1" in list(node.heartbeat.meta) for node in await client.nodes()) < 3:
            await asyncio.sleep(0.2)

asyncio.run(main())
"""


@pytest.fixture
def cluster(tmp_path):
    fleet = Fleet(tmp_path)
    try:
        fleet.meet(
            [
                fleet.start("--data", str(tmp_path / f"node{number}"), "--serve", "127.0.0.1:*")
                for number in range(3)
            ]
        )
        fleet.nodes.append(
            JsonLinesProcess([sys.executable, APPLICATION / "bank.py", tmp_path / "db"], fleet.env)
        )
        yield fleet
    finally:
        fleet.close()


def python(fleet, *words):
    done = subprocess.run(
        [sys.executable, *words], env=fleet.env, capture_output=True, text=True, timeout=400, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def request(url, content=None):
    """Return the text of a response; None if there is none yet."""
    data = None if content is None else json.dumps(content).encode()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(
            urllib.request.Request(url, data, method="PUT" if data else "GET"), timeout=60
        ) as got:
            return got.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            assert error.code in (404, 503), error.read()  # noqa: PT017 - these two are expected
        return None


@pytest.mark.nightly
def test_application_survives_the_loss_of_a_node(cluster):
    def ask(*words):
        return json.loads(cluster.ww(*words, "--json", code=0).stdout)

    def agent(customer, code):
        return python(cluster, APPLICATION / "agent.py", customer, code)

    def deploy():
        return ask("apply", APPLICATION / "app.toml")["parts"][-1]["addresses"]

    addresses = deploy()
    assert deploy() == addresses  # no replica was restarted
    python(cluster, "-c", HAS_THREE_VOTERS)
    for customer, amount in (("ann", 20), ("bob", 300), ("fraud", 900)):
        assert agent(customer, f"await customer.request_refund({amount}, 'tea')") == "1"
    for amount in ("True", "float('inf')", "'5'", "-1"):
        assert "Error: " in agent("odd", f"await customer.request_refund({amount}, 'tea')")
    assert "ValueError" in agent("a/b", "await customer.request_refund(1, 'tea')")
    assert "ValueError" in agent("bob", r"await customer.note('\n2 refund 1 paid')")
    assert "PermissionError: settle was not granted" in agent("bob", "await customer.settle(1, 'paid')")
    block_until(
        lambda: (
            [each["state"] for each in ask("function", "ls")["functions"]] == ["waiting", "waiting", "done"]
        )
    )

    first, second = ask("service", "ls", "api")["services"][0]["copies"]
    victim = next(node for node in cluster.nodes[:3] if first["process"].endswith(node.peer))
    victim.kill()
    api = second["address"]
    if second["process"].endswith(victim.peer):
        [api, _] = block_until(lambda: (now := deploy()) and not set(now) & set(addresses) and now)

    block_until(lambda: request(f"{api}/uploads/a", {"csv": "tea,2\n", "script": SCRIPT}))
    assert block_until(lambda: request(f"{api}/uploads/a")) == "TEA,2\n"
    for question in ask("approve")["questions"]:
        words = ["no, this is fraud"] if "fraud" in question["what"] else ["yes", "receipt checked"]
        cluster.ww("approve", question["id"], *words, code=0)
    assert ask("function", "show", "refund-bob-1", "--wait")["value"] == "paid"
    assert ask("function", "show", "refund-fraud-1", "--wait")["value"] == "refused: no, this is fraud"
    assert request(f"{api}/customers/bob") == "1 requested 300: tea\n2 refund 1 paid\n"
    python(cluster, "-c", REPORT_NOW)
    assert block_until(lambda: request(f"{api}/report")) == "2 refunds, 320 in total"

    source = cluster.folder / "twice.py"
    source.write_bytes(b"\xef\xbb\xbfasync def twice(n):\r\n    return n * await expect()\r\n")
    for name in ("answered", "cancelled"):
        cluster.ww(
            "function", "start", "--name", name, "--capability", "q=queue:uploads", source, "2", code=0
        )
    cluster.ww("function", "answer", "answered/1", "21", code=0)
    cluster.ww("function", "cancel", "cancelled", code=0)
    assert ask("function", "show", "answered", "--wait")["value"] == 42
    assert ask("function", "show", "cancelled", "--wait")["reason"]["text"] == "killed"
    cluster.ww("function", "rm", "answered", code=0)
    cluster.ww("function", "show", "answered", code=127)
    cluster.ww("function", "register", "--memory", "200MiB", "--env", "A=1", source, code=0)
    cluster.ww("function", "start", "--name", "registered", "twice", "3", code=0)
    cluster.ww("function", "answer", "registered/1", "5", code=0)
    shown = ask("function", "show", "registered", "--wait")
    assert (shown["value"], shown["attempts"][-1]["error"]) == (15, "")
    for code in (0, 127):
        cluster.ww("function", "register", "--remove", "twice", code=code)
