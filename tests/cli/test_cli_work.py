"""`ww work`, and jobs on a cluster whose nodes are killed."""

import json
import subprocess
import sys
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import EXAMPLES, WAIT_SECONDS
from store_voters import wait_for_three_voters

pytestmark = PYTHON_GUESTS

FILL = """
import asyncio, wetware
async def main():
    async with wetware.connect() as client:
        jobs = await client.jobs("sums")
        await jobs.use({source!r}, max_attempts={tries})
        await jobs.add({items})
asyncio.run(main())
"""
READ = """
import asyncio, wetware
async def main():
    async with wetware.connect() as client:
        async for done in (await client.jobs("sums")).results():
            print(done.key, done.value, flush=True)
asyncio.run(main())
"""


def ask(fleet, *words, code=0):
    """Return the parsed output of `ww work … --json`."""
    return json.loads(fleet.ww("work", *words, "--json", code=code).stdout)


def python(fleet, program, cap=WAIT_SECONDS):
    """Run a client program, and return its output."""
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, env=fleet.env, capture_output=True, text=True, timeout=cap, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.timeout(4 * WAIT_SECONDS)
@pytest.mark.slow
def test_jobs_can_be_listed_inspected_and_removed_from_the_command_line(fleet):
    fleet.start("--data", str(fleet.folder / "kept"))
    python(fleet, FILL.format(source="print('seen', item)\n1 / item", tries=1, items={"good": 1, "bad": 0}))
    assert sorted(python(fleet, READ)) == ["bad None", "good 1.0"]
    assert ask(fleet, "ls")["queues"] == {"sums": {"done": 1, "failed": 1}}
    states = {job["key"]: job["state"] for job in ask(fleet, "ls", "sums")["jobs"]}
    assert states == {"good": "done", "bad": "failed"}
    shown = ask(fleet, "logs", "sums", "bad")
    assert (shown["stdout"], "ZeroDivisionError" in shown["stderr"]) == ("seen 0\n", True)
    assert b"no result for 'other'" in fleet.ww("work", "logs", "sums", "other", code=127).stderr
    assert b"other" in fleet.ww("work", "rm", "sums", "good", "other", code=127).stderr
    fleet.ww("work", "rm", "sums", "--all", code=0)
    assert ask(fleet, "ls")["queues"] == {}

    saved_on_windows = "wörd\r\n".encode("utf-16")
    fleet.ww("secret", "set", "mail", stdin=saved_on_windows, code=0)
    assert b"is empty" in fleet.ww("secret", "set", "other", stdin=b"\n", code=2).stderr
    assert json.loads(fleet.ww("secret", "ls", "--json", code=0).stdout)["secrets"] == ["mail"]
    program = fleet.folder / "tell.py"
    program.write_text("import os\nraise SystemExit(ascii(os.environ['TOKEN']))\n")
    failed = fleet.ww("service", "run", "teller", "--secret", "TOKEN=mail", str(program), code=1)
    assert rb"'w\xf6rd'" in failed.stderr
    assert b"other" in fleet.ww("secret", "rm", "mail", "other", code=127).stderr


@pytest.mark.search
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("count", "pause"), [(700, 2), pytest.param(2000, 8, marks=pytest.mark.soak)])
def test_no_job_is_lost_when_nodes_are_killed(fleet, count, pause):
    """Each of three nodes is killed and restarted, while no client waits for the jobs."""
    places = [str(fleet.folder / f"node{number}") for number in range(3)]
    nodes = [fleet.start("--data", place) for place in places]
    fleet.meet(nodes)
    source = "import time\ntime.sleep(0.2)\nitem * 2"
    python(fleet, FILL.format(source=source, tries=9, items={str(number): number for number in range(count)}))
    for at, place in enumerate(places):
        time.sleep(pause)
        nodes[at].kill()
        time.sleep(3)
        nodes[at] = fleet.start("--data", place)
    fleet.meet(nodes)  # the last node has no quorum until it has found the others
    found = dict(line.split() for line in python(fleet, READ, cap=900))
    assert found == {str(number): str(2 * number) for number in range(count)}


@pytest.mark.nightly
@pytest.mark.timeout(10 * WAIT_SECONDS)
def test_pipeline_completes_after_its_client_exits_and_nodes_die(fleet):
    """The client adds 600 jobs and exits, two nodes die, and then every result is read."""
    nodes = [fleet.start("--data", str(fleet.folder / f"node{number}")) for number in range(3)]
    nodes += [fleet.start() for _ in range(2)]
    fleet.meet(nodes)
    fleet.ww("kv", "put", "a", "b", code=0)
    wait_for_three_voters(fleet, nodes[0])
    assert pipeline(fleet, "600", "--leave") == []
    time.sleep(2)
    nodes[1].kill()
    nodes[4].kill()
    assert pipeline(fleet) == ["one 1200", "text 600", "number 600"]


def pipeline(fleet, *words):
    """Run the example, and return its output."""
    command = [sys.executable, EXAMPLES / "pipeline" / "pipeline.py", *words, "--cluster"]
    done = subprocess.run(command, env=fleet.env, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()
