"""Durable functions on a cluster whose nodes are killed, and their display in `ww work`."""

import json
import subprocess
import sys
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS

from wetware.cli.work.function_table import FunctionTable
from wetware.work.functions import FunctionState

pytestmark = PYTHON_GUESTS

START = """
import asyncio, wetware

async def adds(first):
    total = first
    for step in range({waits}):
        if step % 2:
            await sleep(2)
            total += 1
        else:
            total += await expect(f"number {{step}}")
    print("added", first)
    return total

async def main():
    async with wetware.connect() as client:
        for number in range({count}):
            await client.functions.start(adds, 1000 * number, name=f"f{{number}}")

asyncio.run(main())
"""
ANSWER = """
import asyncio, os, sys, wetware
from wetware.errors import BrokenError, LocalError

def is_held_back(name, question):
    # However fast the machine is, some functions must outlive each kill.
    past_kills, all_kills = len(os.listdir(sys.argv[1])), int(sys.argv[2])
    return question == "number 4" and past_kills < int(name[1:]) % (all_kills + 1)

async def answer_all(functions):
    states = [state async for state in functions.states()]
    for state in states:
        for address, (_, question) in (state.asks or {}).items():
            if is_held_back(state.name, question):
                continue
            try:
                await functions.answer(address, 10)
            except LocalError:  # the answer to this call was lost with a node
                pass
    return all(state.reason for state in states)

async def main():
    async with wetware.connect() as client:
        print("connected", flush=True)
        while True:
            try:
                if await answer_all(client.functions):
                    results = [done async for done in client.functions.results()]
                    break
            except BrokenError:  # a majority is about to come back
                pass
            await asyncio.sleep(0.5)
        for done in results:
            print(done.key, done.value, done.reason, flush=True)

asyncio.run(main())
"""


def run(fleet, program, cap=WAIT_SECONDS):
    """Run a client program, and return its output."""
    with (fleet.folder / "program.py").open("w") as file:  # functions are sent as source
        file.write(program)
    done = subprocess.run(
        [sys.executable, file.name], env=fleet.env, capture_output=True, text=True, timeout=cap, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.search
@pytest.mark.slow
@pytest.mark.timeout(2400)
@pytest.mark.parametrize(
    ("count", "kills", "pause"),
    [
        (4, 1, 1),
        pytest.param(20, 3, 2, marks=pytest.mark.nightly),
        pytest.param(200, 3, 15, marks=pytest.mark.soak),
    ],
)
def test_no_function_is_lost_when_nodes_are_killed(fleet, count, kills, pause):
    """Up to three nodes are killed and restarted in turn. The client knows only the first node."""
    places = [str(fleet.folder / f"node{number}") for number in range(3)]
    nodes = [fleet.start("--data", place) for place in places]
    run(fleet, START.format(count=count, waits=5), cap=300)
    fleet.meet(nodes)
    program = fleet.folder / "answer.py"
    program.write_text(ANSWER)
    (killed := fleet.folder / "kills").mkdir()
    command = [sys.executable, program, killed, str(kills)]
    with subprocess.Popen(command, env=fleet.env, stdout=subprocess.PIPE, text=True) as answering:
        try:
            assert answering.stdout.readline() == "connected\n"
            for at, place in enumerate(places[:kills]):
                time.sleep(pause)
                nodes[at].kill()
                assert answering.poll() is None, "the client has ended before the last kill"
                (killed / str(at)).touch()
                time.sleep(5)
                nodes[at] = fleet.start("--data", place)
            output, _ = answering.communicate(timeout=1800)
        finally:
            answering.kill()
    found = dict(line.split(" ", 1) for line in output.splitlines())
    assert found == {f"f{number}": f"{1000 * number + 32} exited with code 0" for number in range(count)}
    fleet.meet(nodes)  # the last node has no quorum until it has found the others
    shown = json.loads(fleet.ww("work", "logs", "functions", "f3", "--json", code=0).stdout)
    assert shown["stdout"] == "added 3000\n"


@pytest.mark.nightly
def test_removing_an_empty_queue_named_functions_keeps_the_durable_functions(fleet):
    fleet.start("--data", str(fleet.folder / "node"))
    (program := fleet.folder / "wait.py").write_text("def wait(): pass\n1\n")
    fleet.ww("job", "use", "functions", str(program), code=0)
    fleet.ww("function", "start", "--name", "april", str(program), code=0)
    fleet.ww("job", "rm", "functions", "--all", code=0)
    assert b"april" in fleet.ww("function", "ls", code=0).stdout


def test_listing_omits_an_ended_timer_if_the_function_waits_for_something_else():
    functions = [FunctionState("f", "waiting", until, stays=("a worker",)) for until in (1.0, 4e9)]
    (table,) = FunctionTable(functions).output_blocks()
    ended, pending = (row[2] for row in table.rows)
    assert ended == "a worker"
    assert pending.endswith("; a worker")
