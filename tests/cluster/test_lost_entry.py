"""`ww` when its entry node into the cluster dies."""

import pytest
from node_fleet import HELLO, SLEEP, finish
from waiting import block_until

from wetware.admin.nodes import NodeRow
from wetware.cli.cluster.run_results import ExitedProcesses
from wetware.process.reasons import NodeLost


@pytest.fixture
def speaks_and_stays(tmp_path):
    """Return a program that writes one line and then runs forever."""
    path = tmp_path / "speaks.wat"
    path.write_text(HELLO.read_text().rstrip().removesuffix("))") + "(loop $again (br $again))))")
    return path


@pytest.mark.nightly
def test_commands_fail_over_to_another_node(fleet, speaks_and_stays):
    """Covers `ww logs --follow` and `ww wait` on a detached process, and `ww cluster run`."""
    entry, home = fleet.start_many(2)
    # After this timeout, a run is relayed through the entry node, and is lost with it.
    fleet.patch("import wetware.cluster_client as module; module.DIRECT_CONNECT_TIMEOUT_SECONDS = 60")
    on_home = ("cluster", "run", "--on", home.short)
    name = fleet.ww(*on_home, "--detach", speaks_and_stays, code=0).stdout.decode().strip()
    through = ("--peer", entry.address)
    follows = fleet.command("logs", "--follow", *through, name)
    line = follows.stdout.readline()  # it is now following
    waits = fleet.command("wait", *through, "--peer", home.address, name)
    runs = fleet.command(*on_home, *through, SLEEP)
    block_until(lambda: len(fleet.ask("ps", "--peer", home.address)["processes"]) == 2)
    entry.kill()

    # The exit code is 1 while the lost node is still being queried.
    block_until(lambda: len(fleet.ask("ps", code=None)["processes"]) == 2)
    assert follows.poll() is waits.poll() is runs.poll() is None
    fleet.ww("kill", f"3@{home.peer}", code=0)
    code, _, errors = finish(runs)
    assert (code, errors.splitlines()[-1]) == (137, "ww: sleep_forever.wat: killed")
    fleet.ww("kill", name, code=0)
    assert finish(waits) == (137, "killed\n", "")
    assert (line, finish(follows)) == (b"hello, world\n", (0, "", ""))  # each byte once


@pytest.mark.slow
def test_following_the_logs_of_a_process_fails_when_its_node_dies(fleet, speaks_and_stays):
    home, other = fleet.start_many(2)
    there = ("--on", home.short, "--detach", speaks_and_stays)
    name = fleet.ww("cluster", "run", *there, code=0).stdout.decode().strip()
    follows = fleet.command("logs", "--follow", "--peer", home.address, "--peer", other.address, name)
    assert follows.stdout.readline() == b"hello, world\n"
    home.kill()
    code, _, errors = finish(follows)
    assert code == 1
    assert f"the node of 2@{home.peer} is down or unreachable, so the process may be lost" in errors


def test_loss_of_a_relaying_node_is_reported_with_a_hint():
    """The message names the relay and a remedy. It has no hint if the process's own node was lost."""
    home = NodeRow("home", 7, "anna")
    said = [
        ExitedProcesses("spin.wat", "z", [("2@home", home, 1.0, NodeLost(lost))])
        .output_blocks()[0]
        .text.splitlines()
        for lost in ("entry", "home")
    ]
    assert said[0][0] == "ww: spin.wat: lost with node entry"
    assert "reachable only through entry" in said[0][1]
    assert "--detach" in said[0][1]
    assert said[1] == ["ww: spin.wat: lost with node home"]
