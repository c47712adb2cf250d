"""`ww start --detach`, `ww stop`, `ww logs --node`, and the files of `deploy/`."""

import json
import os
import re
import shutil
import signal
import subprocess
import time
import tomllib
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from node_fleet import WAIT_SECONDS
from waiting import block_until

from wetware.admin.command_error import CommandError
from wetware.cli import node_logs
from wetware.cli.app import run_command_line
from wetware.cli.node_logs import NodeLog, find_log
from wetware.cli.start import start
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory

pytestmark = pytest.mark.usefixtures("real_processes")

DEPLOY = Path(__file__).parents[2] / "deploy"


@pytest.fixture
def logs(tmp_path, monkeypatch):
    """Provide an empty data directory, and restore this process's output streams afterwards."""
    monkeypatch.setenv("WW_DATA", str(tmp_path))
    kept = [os.dup(1), os.dup(2)]
    yield tmp_path / "logs"
    for descriptor, standard in zip(kept, (1, 2), strict=True):
        os.dup2(descriptor, standard)
        os.close(descriptor)


@pytest.fixture
def detached(fleet):
    """Start nodes in the background, and stop them after the test."""
    pids = []

    def start(*words):
        facts = fleet.ask("start", "--detach", *words)
        pids.append(facts["pid"])
        return facts

    yield start
    for pid in pids:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            continue


@pytest.mark.slow
def test_background_nodes_can_be_stopped_and_their_logs_can_be_read_afterwards(fleet, detached):
    one = detached("--meta", "name=anna")
    other = detached()
    assert {row["peer"] for row in fleet.ask("ls")["nodes"]} >= {one["peer"]}
    several = fleet.ww("stop", code=2)
    assert b"2 nodes run on this machine" in several.stderr
    block_until(lambda: len(fleet.ask("ls")["nodes"]) == 2)
    assert b"at least 4 characters" in fleet.ww("stop", one["peer"][8:11], code=2).stderr
    assert fleet.ask("stop", "anna") == {"stopped": [one["peer"]]}
    events = [
        json.loads(line) for line in fleet.ww("logs", "--node", one["peer"], code=0).stdout.splitlines()
    ]
    assert fleet.ww("logs", "--node", "anna", code=0).stdout.splitlines()
    assert (events[0]["event"], events[0]["pid"], events[-1]["event"]) == ("started", one["pid"], "stopped")
    assert fleet.ask("stop") == {"stopped": [other["peer"]]}
    assert b"no nodes running" in fleet.ww("stop", code=127).stderr


@pytest.mark.slow
def test_ww_stop_waits_until_the_node_has_exited(fleet, monkeypatch, tmp_path):
    """The node leaves the cluster, and then closes its store only once `ww stop` has kept waiting."""
    os.mkfifo(gate := tmp_path / "gate")
    fleet.patch(f"""
        from wetware import Node
        close = Node.__aexit__
        Node.__aexit__ = lambda *arguments: open({str(gate)!r}).close() or close(*arguments)
    """)
    node, directory, waits = fleet.start(), RuntimeDirectory(tmp_path / "run"), []

    def sleep(seconds):
        block_until(lambda: not directory.entries())
        waits.append(seconds)
        if len(waits) == 2:  # the first wait may have begun before the node left
            gate.write_bytes(b"")
        time.sleep(seconds)

    monkeypatch.setenv("WW_RUNTIME", str(directory.path))
    monkeypatch.setattr("wetware.cli.stop.time", SimpleNamespace(monotonic=time.monotonic, sleep=sleep))
    assert run_command_line(["stop", "--timeout", "1m"]) == 0
    assert len(waits) >= 2
    assert node.process.wait(WAIT_SECONDS) == 0


@pytest.mark.slow
def test_ww_stop_explains_a_frozen_node_and_another_namespace(fleet, monkeypatch, capsys, tmp_path):
    anna = fleet.start("--meta", "name=anna")
    anna.send(signal.SIGSTOP)
    os.waitpid(anna.process.pid, os.WUNTRACED)
    directory = RuntimeDirectory(tmp_path / "run")
    monkeypatch.setenv("WW_RUNTIME", str(directory.path))
    monkeypatch.setattr("wetware.cli.stop._list_cluster_nodes", lambda _: [])  # as after its timeout

    def stop(*words, code):
        assert run_command_line(["stop", "--timeout", "1ms", *words]) == code
        return capsys.readouterr().err

    assert f"kill -KILL {anna.process.pid}\n" in stop("anna", code=1)
    unknown = stop("bert", code=2)
    assert "the cluster did not answer" in unknown
    assert anna.short[:6] in unknown
    for words in ([anna.peer], ["--all"], []):
        assert "add --ns ww\n" in stop("--ns", "other", *words, code=127)
    entry = replace(directory.entries()[0], peer=ephemeral_key().peer, ns="other", names=("x" * 5000,))
    with closing(directory.register(entry)):  # the entry must stay readable, although its name does not fit
        for name in (anna.peer, "anna"):
            assert "add --ns ww\n" in stop("--ns", "other", name, code=2)


def test_log_is_found_by_node_name(logs):
    for number, (peer, names) in enumerate([("a", ["anna"]), ("b", ["anna", "an nam"]), ("c", ["bert"])]):
        os.utime(NodeLog(f"12D3KooW{peer}", names).path, (number, number))
    assert find_log("anna").stem == find_log("an nam").stem == "12D3KooWb"
    assert find_log("bert") == find_log("c")
    with pytest.raises(CommandError, match="no log"):
        find_log("gone")


@pytest.mark.slow
def test_text_log_lines_have_timestamps(fleet):
    peer = fleet.ww("start", "-d", code=0).stdout.decode().strip()
    fleet.ww("stop", "--all", code=0)
    first = fleet.ww("logs", "--node", peer[8:14], code=0).stdout.decode().splitlines()[0]
    assert re.match(rf"ww: \d{{4}}-\d\d-\d\dT[\d:.+]+ {peer} listens on ", first)


@pytest.mark.slow
def test_failed_start_reports_the_cause_and_leaves_no_log(fleet):
    done = fleet.ww("start", "--detach", "--policy", "/no/such/file", code=1)
    assert done.stderr.decode().startswith("ww: error: cannot read the policy /no/such/file")
    assert done.stdout == b""
    assert b"there is no log for the node" in fleet.ww("logs", "--node", "x", code=127).stderr


def test_full_log_is_rotated(logs, monkeypatch):
    monkeypatch.setattr(node_logs, "MAX_LOG_BYTES", 10)
    log = NodeLog("12D3KooWa")
    for text in (b"12345", b"67890", b"abc"):
        os.write(2, text)
        log.rotate()
    assert (logs / "12D3KooWa.log.1").read_bytes() == b"1234567890"
    assert log.path.read_bytes() == b"abc"
    assert log.path.stat().st_mode & 0o777 == 0o600


def test_old_logs_are_deleted(logs, monkeypatch):
    monkeypatch.setattr(node_logs, "MAX_LOGS", 2)
    for number, name in enumerate("abcd"):
        os.utime(NodeLog(f"12D3KooW{name}").path, (number, number))
    assert sorted(path.stem[-1] for path in logs.iterdir()) == ["c", "d"]
    assert find_log("c") == find_log("12D3KooWc")
    with pytest.raises(CommandError, match="matches 2 nodes"):
        find_log("12D3KooW")


def test_ww_logs_rejects_a_node_id_where_it_expects_a_process(ww):
    done = ww("logs", "k3fWq9")
    assert done.returncode == 2
    assert b"invalid process 'k3fWq9'" in done.stderr


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd is not installed")
@pytest.mark.parametrize("name", sorted(path.name for path in DEPLOY.glob("*.service")))
def test_systemd_unit_is_valid(tmp_path, name):
    text = (DEPLOY / name).read_text()
    assert "\nOOMPolicy=continue\n" in text
    program = shutil.which("true")
    unit = tmp_path / name
    unit.write_text(text.replace("/usr/local/bin/ww", program))
    done = subprocess.run(
        ["systemd-analyze", "verify", "--man=no", unit],
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS,
        check=False,
    )
    if "Failed to initialize manager" in done.stderr or "Failed to setup" in done.stderr:
        pytest.skip("systemd-analyze cannot verify units on this machine")
    assert (done.returncode, done.stderr) == (0, "")


def test_container_commands_use_existing_options_and_files():
    """Also checks the files that the image is built from."""
    commands = re.findall(r"^CMD (\[.*\])", (DEPLOY / "Containerfile").read_text(), re.MULTILINE)
    name, *arguments = json.loads(next(each for each in commands if '"start"' in each))
    assert start.make_context(name, arguments).params["data"] == Path("/data/node")
    copied = re.findall(r"^COPY ([^-].*) /source", (DEPLOY / "Containerfile").read_text(), re.MULTILINE)
    names = {name for line in copied for name in line.split()}
    assert all((DEPLOY.parent / name).exists() for name in names)
    project = tomllib.loads((DEPLOY.parent / "pyproject.toml").read_text())
    needed = [
        project["project"]["readme"],
        *project["tool"]["hatch"]["build"]["targets"]["wheel"]["only-include"],
    ]
    assert {path.partition("/")[0] for path in needed} <= names
