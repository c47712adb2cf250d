"""`ww service` while the nodes of its replicas are killed and frozen."""

import json
import signal

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS
from store_voters import wait_for_three_voters
from waiting import block_until

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(8 * WAIT_SECONDS)]


def service(fleet, name):
    """Return the state of a service from `ww service ls`."""
    (found,) = json.loads(fleet.ww("service", "ls", name, "--json", code=0).stdout)["services"]
    return found


def nodes_of(fleet, name):
    return {copy["process"].partition("@")[2] for copy in service(fleet, name)["copies"]}


def check_rollback_and_removal(fleet, tmp_path):
    broken = tmp_path / "broken.py"
    broken.write_text("raise SystemExit('not today')\n")
    failed = fleet.ww("service", "update", "waiters", str(broken), code=1)
    assert b"rolled back: exited with code 1" in failed.stderr
    assert b"not today" in failed.stderr
    block_until(lambda: service(fleet, "waiters")["ready"] == 3)
    fleet.ww("service", "run", "broken", "--detach", str(broken), code=0)
    block_until(lambda: b"service broken: replica 0 has exited" in fleet.ww("ps", code=0).stderr)
    assert b"nobody" in fleet.ww("service", "rm", "waiters", "broken", "nobody", code=127).stderr
    block_until(lambda: not json.loads(fleet.ww("ps", "--json", code=0).stdout)["processes"])


@pytest.mark.parametrize(
    ("signals", "rolls_back"),
    [
        pytest.param([signal.SIGKILL], False, id="killed"),
        pytest.param(
            [signal.SIGKILL, signal.SIGSTOP], True, id="killed-and-frozen", marks=pytest.mark.nightly
        ),
    ],
)
def test_replicas_are_replaced_when_their_nodes_fail(fleet, tmp_path, signals, rolls_back):
    program = tmp_path / "wait.py"
    program.write_text("import os, time\nprint(os.environ['WW_COPY'], flush=True)\ntime.sleep(9999)\n")
    places = [str(fleet.folder / f"node{number}") for number in range(3)]
    nodes = [fleet.start("--data", place) for place in places]
    fleet.meet(nodes)
    fleet.ww("kv", "put", "a", "b", code=0)  # creates the store, which all nodes then watch
    fleet.ww("service", "run", "waiters", "--replicas", "3", str(program), code=0)
    # Spreading over nodes depends on timing here, so tests/work/test_schedule.py checks it with a fake clock.
    assert service(fleet, "waiters")["ready"] == 3
    # A replica counts as ready after a fixed time, whether or not it has printed its line.
    lines = [b"0: 0", b"1: 1", b"2: 2"]
    block_until(lambda: sorted(fleet.ww("service", "logs", "waiters", code=0).stdout.splitlines()) == lines)

    wait_for_three_voters(fleet, nodes[0])
    for how in signals:
        used = block_until(lambda: nodes_of(fleet, "waiters"))
        at = next(at for at, node in enumerate(nodes) if node.peer in used)
        gone = nodes[at].peer
        nodes[at].process.send_signal(how)
        block_until(lambda gone=gone: gone not in nodes_of(fleet, "waiters"))
        block_until(lambda: service(fleet, "waiters")["ready"] == 3)
        if how == signal.SIGKILL:
            nodes[at] = fleet.start("--data", places[at])
        else:
            nodes[at].process.send_signal(signal.SIGCONT)
        for node in nodes:  # the next command may connect to any of them
            wait_for_three_voters(fleet, node)

    if rolls_back:
        check_rollback_and_removal(fleet, tmp_path)
