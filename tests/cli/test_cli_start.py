"""`ww start` and `ww ls`, run as separate processes."""

import json
import os
import queue
import shutil
import signal
import socket
import subprocess
import sys
import threading

import pytest
from node_fleet import HELLO
from ww_process import START, environment

from wetware.admin.nodes import NodeRow, matches_conditions, parse_condition
from wetware.base.system.secret_files import write_private

pytestmark = pytest.mark.usefixtures("real_processes")

CAP = 60


class Started:
    """A node in a process of its own, and its log."""

    def __init__(self, env, *words):
        self.process = subprocess.Popen(
            [sys.executable, "-c", START, "start", "--json", *words],
            env=environment(**env),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.lines = queue.Queue()
        self.thread = threading.Thread(target=self._read)
        self.thread.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.put(json.loads(line))
        self.lines.put(None)

    def event(self, name):
        """Return the next event with this name."""
        while True:
            found = self.lines.get(timeout=CAP)
            assert found is not None, f"it ended without {name}: {self.process.stderr.read()}"
            if found["event"] == name:
                return found

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.process.wait(timeout=CAP)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(timeout=CAP)
        self.thread.join(timeout=CAP)
        self.process.stdout.close()
        self.process.stderr.close()


@pytest.fixture
def env(tmp_path):
    return {
        "WW_RUNTIME": str(tmp_path / "run"),
        "WW_DATA": str(tmp_path / "data"),
        "WW_TIMEOUT": f"{CAP}s",  # a busy machine must not fail a test
    }


@pytest.fixture
def start(env):
    running = []

    def start(*words, **more):
        running.append(Started({**env, **more}, *words))
        return running[-1]

    yield start
    for node in running:
        node.close()


@pytest.fixture
def ls(ww, env):
    def ls(*words):
        done = ww("ls", "--json", *words, env=env)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)["nodes"]

    return ls


@pytest.mark.slow
def test_unconfigured_nodes_discover_each_other_and_stop_cleanly(start, ls, ww, env):
    """Two nodes see each other, a client sees both, and a signal stops each gracefully."""
    one, other = start("--meta", "disk=big"), start()
    facts = [node.event("started") for node in (one, other)]
    assert [fact["cluster_key"] for fact in facts] == [None, None]
    assert one.event("joined")["peer"] == facts[1]["peer"]
    assert other.event("joined")["peer"] == facts[0]["peer"]
    rows = ls()
    assert {row["peer"]: row["addresses"] for row in rows} == {f["peer"]: [f["address"]] for f in facts}
    assert [row["peer"] for row in ls("--where", "disk=b*")] == [facts[0]["peer"]]
    text = ww("ls", env=env).stdout.decode()
    assert facts[0]["peer"] in text
    assert "disk=big" in text
    assert one.stop() == 0
    left = other.event("left")
    assert (left["peer"], left["why"]) == (facts[0]["peer"], "left")
    assert other.stop(signal.SIGINT) == 0
    done = ww("ls", env=env)
    assert done.returncode == 1
    assert b"start one with `ww start`" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("abstract", [False, True])
def test_service_manager_is_notified_when_the_node_is_ready_and_when_it_stops(start, tmp_path, abstract):
    path = str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.settimeout(CAP)
        manager.bind(f"\0{path}" if abstract else path)
        node = start(NOTIFY_SOCKET=f"@{path}" if abstract else path)
        started = node.event("started")
        ready, status = manager.recv(1000).decode().split("\n")
        assert (ready, status) == ("READY=1", f"STATUS={started['peer']} listens on {started['address']}")
        assert node.stop() == 0
        assert manager.recv(1000) == b"STOPPING=1"


@pytest.mark.slow
def test_second_node_with_the_same_key_is_refused(start, tmp_path):
    data = ["--data", str(tmp_path / "node")]
    first = start(*data)
    peer = first.event("started")["peer"]
    second = start(*data)
    assert second.process.wait(timeout=CAP) == 1
    assert "another running node already uses the data directory" in second.process.stderr.read()
    assert first.stop() == 0
    assert start(*data).event("started")["peer"] == peer


@pytest.mark.slow
def test_running_node_picks_up_a_key_rotation(fleet, tmp_path):
    """The first change to the key file happens before the node has finished starting."""
    fleet.ww("cluster", "key", "create", code=0)
    os.mkfifo(gate := tmp_path / "gate")
    fleet.patch(f"""
        import wetware.cli.start as module
        module._KEY_POLL_INTERVAL_SECONDS = 0.05
        module.notify_service_manager = lambda state, *_: state == "READY=1" and open({str(gate)!r}).close()
    """)
    node = fleet.start("--listen", "127.0.0.1:0", "--no-multicast")
    name = node.ever("started")["cluster_key"]
    fleet.ww("cluster", "key", "rotate", code=0)
    gate.write_bytes(b"")
    assert node.event("key")["keys"][0] == name
    fleet.ww("cluster", "key", "rotate", "--use", code=0)
    assert node.event("key")["keys"][1] == name
    write_private(tmp_path / "data" / "cluster.key", b"nonsense", replace=True)  # never empty meanwhile
    assert "invalid cluster key" in node.event("warning")["message"]
    assert node.stop() == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "story"),
    [
        (["--listen", "0.0.0.0:0"], "without a cluster key: create one"),
        (["--policy", "/no/such/file"], "cannot read the policy"),
        (["--cluster-key", "/no/such/file"], "cannot read /no/such/file"),
        (["--volume", "/tmp"], "invalid --volume '/tmp': use NAME=DIR"),
        (["--volume", "a=/tmp", "--volume", "a=/tmp"], "with a unique name"),
        (["--volume", "a=/no/such/directory"], "is not a directory"),
        (["--volume", "a b=/usr"], "invalid volume name"),
        (["--data", "/tmp/x/y/node", "--volume", "a=/"], "would expose the node"),
    ],
)
def test_startup_error_exits_1_without_a_traceback(ww, env, words, story):
    done = ww("start", *words, env=env)
    assert done.returncode == 1
    assert story in done.stderr.decode()
    assert b"Traceback" not in done.stderr


@pytest.mark.slow
def test_invalid_policy_prevents_startup(ww, env, tmp_path):
    path = tmp_path / "policy.toml"
    path.write_text("[login]\npolicy = 'perhaps'\n")
    done = ww("start", "--policy", path, env=env)
    assert done.returncode == 1
    assert b"use one of allow, only, deny" in done.stderr


@pytest.mark.slow
def test_node_rejects_logins_if_its_login_policy_is_deny(start, ww, env, tmp_path):
    path = tmp_path / "policy.toml"
    path.write_text("[login]\npolicy = 'deny'\n")
    start("--policy", str(path)).event("started")
    done = ww("ls", env=env)
    assert done.returncode == 1
    assert b"may not log in here" in done.stderr


@pytest.mark.slow
def test_killed_node_is_no_longer_listed(start, ls, ww, env):
    node = start()
    node.event("started")
    node.process.send_signal(signal.SIGKILL)
    node.process.wait(timeout=CAP)
    assert ww("ls", env=env).returncode == 1
    again = start().event("started")
    assert [row["peer"] for row in ls()] == [again["peer"]]


@pytest.mark.slow
def test_unreachable_peer_is_reported_with_its_cause(ww, env):
    done = ww("ls", "--peer", "127.0.0.1:1", "--timeout", "2s", env=env)
    assert done.returncode == 1
    assert b"could not reach any node within 2 s: 127.0.0.1:1: connection refused" in done.stderr


@pytest.mark.slow
def test_ww_run_does_not_import_the_cluster_modules(python):
    """`ww run` does not need `cryptography`, which is slow to import."""
    loaded = python(
        "import sys\n"
        "import wetware.cli.run, wetware.cli.embedded, wetware.node\n"
        "print([name for name in ('cryptography', 'wetware.cluster') if name in sys.modules])"
    )
    assert loaded.strip() == "[]"


@pytest.mark.slow
def test_plain_run_does_not_import_click(python):
    loaded = python(
        "import os, sys\n"
        "os._exit = lambda code: print(code, 'click' in sys.modules)\n"
        f"from wetware.cli.main import main; main(['run', {str(HELLO)!r}])"
    )
    assert loaded.splitlines()[-1] == "0 False"


def row(**changes):
    facts = {
        "peer": "12D3KooWabc",
        "server": 255,
        "host": "anna",
        "addresses": (),
        "meta": ("gpu=yes", "disk=big=1"),
    }
    return NodeRow(**{**facts, **changes})


@pytest.mark.parametrize(
    ("text", "matches"),
    [
        ("gpu=yes", True),
        ("gpu=y*", True),
        ("gpu=y", False),
        ("gpu=no", False),
        ("disk=big=1", True),
        ("host=anna", True),
        ("host=ann*", True),
        ("server=00000000000000ff", True),
        ("peer=12D3KooW*", True),
        ("none=*", False),
    ],
)
def test_where_option_selects_nodes_by_condition(text, matches):
    assert matches_conditions(row(), [parse_condition(text)]) is matches


def test_invalid_condition_is_a_usage_error(ww, env):
    done = ww("ls", "--where", "gpu", env=env)
    assert done.returncode == 2
    assert b"use KEY=VALUE" in done.stderr


@pytest.mark.slow
def test_node_reports_its_pid_when_it_starts(start):
    node = start()
    fact = node.event("started")
    assert fact["pid"] == node.process.pid


@pytest.mark.guarantee("files")
@pytest.mark.slow
def test_other_commands_cannot_grant_the_files_of_a_running_node(fleet, tmp_path):
    data, key, program = tmp_path / "above/node", tmp_path / "keys/key", tmp_path / "nothing.wat"
    program.write_text('(module (func (export "_start")))')
    key.parent.mkdir(mode=0o700)
    fleet.ww("cluster", "key", "create", code=0)
    shutil.move(fleet.env["WW_DATA"] + "/cluster.key", key)
    fleet.start("--listen", "127.0.0.1:0", "--no-multicast", "--data", data, "--cluster-key", key)
    for path in (data, data.parent, key.parent):
        assert "would expose the node" in str(fleet.ww("run", "--dir", f"{path}:/d", program).stderr)
