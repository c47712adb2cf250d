"""Nodes as OS processes, driven through the `ww` command."""

import asyncio
import contextlib
import json
import os
import random
import re
import signal
import socket
import subprocess
import sys
import threading
import time

import pytest
from node_fleet import EXAMPLES, HELLO, SLEEP, SPIN, SRC, WAIT_SECONDS, finish
from waiting import block_until

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.wasm.binary.cid import Cid

pytestmark = pytest.mark.slow

ENDING = ("dead", "expired")


def processes(fleet, *words):
    return fleet.ask("ps", *words)["processes"]


# --- running programs ---
def test_programs_run_on_three_nodes_through_one_entry_node(fleet):
    """Output and exit codes are returned, `ww ps` shows all processes, and shutdown is clean."""
    nodes = fleet.start_many(3, "--meta", "lab=x")
    assert {row["peer"] for row in fleet.ask("ls")["nodes"]} == {node.peer for node in nodes}
    for node in nodes:
        done = fleet.ww("cluster", "run", "--on", node.short, HELLO, code=0)
        assert (done.stdout, done.stderr) == (b"hello, world\n", b"")
    done = fleet.ww("cluster", "run", "--spread", "6", "--where", "lab=x", "--json", HELLO, code=0)
    summary = json.loads(done.stderr.splitlines()[-1])
    places = [process["node"] for process in summary["processes"]]
    assert sorted(places) == sorted([node.peer for node in nodes] * 2)
    assert len(done.stdout.splitlines()) == 6
    started = fleet.ww("cluster", "run", "--detach", "--spread", "3", SLEEP, code=0).stdout.decode().split()
    rows = processes(fleet)
    assert {row["node"] for row in rows} == {node.peer for node in nodes}
    assert {f"{row['pid']}@{row['node'][8:14]}" for row in rows} == set(started)
    for node in nodes:  # with each node as the entry node
        seen = processes(fleet, "--peer", node.address)
        assert {row["process"] for row in seen} == {row["process"] for row in rows}
    fleet.ww("kill", *started, code=0)
    block_until(lambda: processes(fleet) == [])  # `ww kill` does not wait for the processes to end
    for node in nodes:
        assert node.stop() == 0


@pytest.mark.nightly
def test_three_node_demo_runs_and_stops_all_its_nodes():
    """Runs the last step of `make.py demo`."""
    done = subprocess.run(
        [sys.executable, EXAMPLES / "cluster" / "three_nodes.py"],
        env={**os.environ, "PYTHONPATH": str(SRC)},
        capture_output=True,
        text=True,
        timeout=2 * WAIT_SECONDS,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("hello, world") == 3
    assert len(re.findall(r" (?:running|runnable) ", done.stdout)) == 3  # scheduled or not
    assert done.stdout.endswith("all three have ended in order\n")


def test_commands_can_control_a_process_on_another_node(fleet):
    one, other = fleet.start_many(2)
    name = fleet.ww("cluster", "run", "-d", "--on", other.short, SPIN, code=0).stdout.decode().strip()
    pid = name.partition("@")[0]
    assert fleet.ask("pause", name) == {"paused": [f"{pid}@{other.peer}"], "failed": []}
    assert processes(fleet)[0]["state"] == "paused"
    fleet.ww("resume", pid, code=0)  # the pid alone is unambiguous
    block_until(lambda: processes(fleet)[0]["state"] == "running")
    block_until(lambda: fleet.ask("top", "--interval", "500ms", pid)["processes"][0]["share"] > 0)
    waiting = fleet.command("wait", "--json", name)
    fleet.ww("kill", name, code=0)
    code, out, _ = finish(waiting)
    assert code == 137
    assert json.loads(out)["ended"][0]["reason"]["kind"] == "killed"
    assert fleet.ww("wait", name).returncode == 137  # retained because it was detached
    assert one.peer != other.peer


@pytest.mark.nightly
def test_unknown_and_ambiguous_names_are_reported(fleet):
    nodes = fleet.start_many(2, "--meta", "name=same")
    done = fleet.ww("kill", "7", code=127)
    assert b"no node of the cluster has a process 7" in done.stderr
    done = fleet.ww("kill", f"7@{nodes[0].short}", code=127)
    assert b"process 7 not found" in done.stderr
    done = fleet.ww("ps", "--on", "nobody", code=2)
    assert b"`ww ls` lists the nodes" in done.stderr
    done = fleet.ww("cluster", "run", "--on", "same", HELLO, code=2)
    assert b"matches 2 nodes" in done.stderr
    for node in nodes:
        fleet.ww("cluster", "run", "-d", "--on", node.short, SLEEP, code=0)
    done = fleet.ww("kill", "2", code=2)
    assert b"2 nodes have a process 2" in done.stderr
    assert len(processes(fleet)) == 2


def test_missing_and_invalid_programs_are_reported(fleet, tmp_path):
    fleet.start()
    junk = tmp_path / "junk.wasm"
    junk.write_bytes(b"\0asm\1\0\0\0 and nothing that makes sense")
    assert b"there is no file" in fleet.ww("cluster", "run", tmp_path / "absent", code=127).stderr
    done = fleet.ww("cluster", "run", junk, code=126)
    assert b"junk.wasm: " in done.stderr
    assert b"ww inspect" in done.stderr
    # Only the node's compiler detects this error: a pop from an empty stack.
    wrong = tmp_path / "wrong.wat"
    wrong.write_text('(module (memory (export "memory") 1) (func (export "_start") drop))')
    done = fleet.ww("cluster", "run", wrong, code=126)
    assert b"wrong.wat: " in done.stderr
    done = fleet.ww("cluster", "run", "--json", "--deadline", "200ms", SPIN, code=124)
    (process,) = json.loads(done.stderr.splitlines()[-1])["processes"]
    assert process["reason"]["which"] == "deadline"


def test_go_compatibility_option_prepends_pid_ppid_and_cid_to_the_arguments(fleet, c_program):
    program = c_program("env_args")
    fleet.start("--compile-time", "5m", "--compile-memory", "3GiB")
    said = fleet.ww("cluster", "run", "--original", program, "a", code=0).stdout.decode()
    arguments = [line.partition(": ")[2] for line in said.splitlines()]
    assert arguments == ["2", "1", str(Cid.of(program.read_bytes())), "a"]


def test_policy_limits_are_enforced_for_an_account(fleet, tmp_path):
    path = tmp_path / "policy.toml"
    path.write_text(
        '[login]\npolicy = "allow"\ngrant = "all"\n'
        "limits = { processes = 1, memory = 1_073_741_824, deadline = 3600 }\n"
    )
    fleet.start("--policy", path)
    fleet.ww("cluster", "run", "--memory", "1GiB", HELLO, code=0)
    done = fleet.ww("cluster", "run", "--memory", "2GiB", HELLO, code=125)
    assert b"memory limit of a remotely spawned process can be at most 1 GiB" in done.stderr
    assert b"policy" in done.stderr
    name = fleet.ww("cluster", "run", "-d", SLEEP, code=0).stdout.decode().strip()
    done = fleet.ww("cluster", "run", HELLO, code=125)
    assert b"1 of 1 for the account" in done.stderr
    fleet.ww("kill", name, code=0)
    block_until(
        lambda: fleet.ww("cluster", "run", HELLO).returncode == 0
    )  # once the killed process has ended


def test_stdio_and_exit_codes_reach_the_remote_client(fleet, wat_program):
    _, other = fleet.start_many(2)
    there = ("cluster", "run", "--on", other.short)
    done = fleet.ww(*there, "--stdin", wat_program("cat"), stdin=b"a\nb\n" * 50_000)
    assert (done.returncode, done.stdout) == (0, b"a\nb\n" * 50_000)
    fleet.ww(*there, wat_program("exit_7"), code=7)
    assert b"trapped" in fleet.ww(*there, wat_program("trap_unreachable"), code=134).stderr
    name = fleet.ww("cluster", "run", "-d", HELLO, code=0).stdout.decode().strip()
    assert fleet.ww("wait", name, code=0).stdout == b"exited with code 0\n"
    for _ in range(2):  # reading logs does not consume them
        assert fleet.ww("logs", name, code=0).stdout == b"hello, world\n"
    assert fleet.ww("logs", "--follow", name, code=0).stdout == b"hello, world\n"


@pytest.mark.nightly
def test_exited_processes_of_a_client_are_shown_through_another_node(fleet, wat_program):
    entry, home = fleet.start_many(2)

    async def spawn():
        runtime = RuntimeDirectory(fleet.folder / "run")
        async with connect(
            [home.address], runtime=runtime, key=ephemeral_key(), timeout=WAIT_SECONDS
        ) as client:
            node = await client.at(home.peer)
            spawned = [
                await node.spawn(HELLO, stderr="null"),
                await node.spawn(wat_program("trap_unreachable")),
            ]
            for process in spawned:
                await process.wait()
            return spawned

    hello, crashed = asyncio.run(spawn())
    through = ("--peer", entry.address)
    assert [row["exit_code"] for row in processes(fleet, "-a", *through)] == [0, 134]
    shown = fleet.ww("logs", *through, str(hello.pid), code=0)
    assert shown.stdout == b"hello, world\n"
    assert b"the stderr of process 2 is not retained" in shown.stderr
    assert b"trapped" in fleet.ww("logs", "--follow", *through, crashed.address, code=0).stderr
    fleet.ww("wait", *through, crashed.address, code=134)


def test_logs_show_the_exit_reason_on_a_line_of_its_own(fleet, tmp_path):
    fleet.start_many(1)
    program = tmp_path / "unfinished.py"
    program.write_text("import sys; sys.stderr.write('hi'); sys.exit(3)")
    name = fleet.ww("cluster", "run", "-d", str(program), code=0).stdout.decode().strip()
    assert fleet.ww("logs", "--follow", name, code=0).stderr.startswith(b"hi\nww: process")


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_interrupt_kills_the_remote_process(fleet, number, code):
    _, other = fleet.start_many(2)
    running = fleet.command("cluster", "run", "--on", other.short, SPIN)
    block_until(lambda: processes(fleet))
    running.send_signal(number)
    assert finish(running)[0] == code
    block_until(lambda: not processes(fleet))


@pytest.mark.nightly
def test_killed_command_leaves_no_remote_process(fleet):
    _, other = fleet.start_many(2)
    running = fleet.command("cluster", "run", "--on", other.short, SLEEP)
    block_until(lambda: processes(fleet))
    running.kill()
    finish(running)
    block_until(lambda: not processes(fleet))


def test_published_messages_reach_a_subscriber_on_another_node(fleet):
    """Covers lines from stdin, binary messages, and exiting after a given count."""
    # Otherwise the subscription is confirmed after a second, even if the other node has not learned of it.
    fleet.patch("import wetware.services.pubsub.capabilities as module; module.ANNOUNCE_WAIT_SECONDS = 60")
    one, other = fleet.start_many(2)
    hearing = fleet.command("cluster", "subscribe", "--json", "--count", "5", "--peer", one.address, "news")
    assert b"subscribed to news" in hearing.stderr.readline()
    there = ("cluster", "publish", "--peer", other.address, "news")
    fleet.ww(*there, "it rains", "ü", code=0)
    fleet.ww(*there, stdin=b"a\n\xff\nlast", code=0)
    code, out, _ = finish(hearing)
    assert code == 0
    heard = [json.loads(line) for line in out.splitlines()]
    assert [message.get("content") for message in heard] == ["it rains", "ü", "a", None, "last"]
    assert heard[3]["base64"] == "/w=="
    assert {(message["node"], message["lost"]) for message in heard} == {(other.peer, 0)}


def test_program_stores_files_in_a_granted_volume(fleet, tmp_path, c_program):
    """The volume is named at node start, exposes no other files, and is read-only by default."""
    (tmp_path / "kept").mkdir()
    node = fleet.start("--volume", f"kept={tmp_path / 'kept'}")
    files = c_program("files")
    done = fleet.ww(
        "cluster", "run", "--volume", "kept/a:/data:rw", files, "write", "/data/b", "some", code=0
    )
    assert done.stdout == b"wrote 4\n"
    assert (tmp_path / "kept" / "a" / "b").read_text() == "some"
    assert (
        fleet.ww("cluster", "run", "--volume", "kept", files, "read", "/kept/a/b", code=0).stdout == b"some"
    )
    fleet.ww("cluster", "run", "--volume", "kept/a", files, "write", "/kept/a/b", "other", code=1)
    done = fleet.ww("cluster", "run", "--volume", "other", files, "read", "/other/b", code=1)
    assert b"has granted no volume 'other' to this account; it has granted kept" in done.stderr
    fleet.ww("cluster", "run", "--detach", "--volume", "kept:rw", SLEEP, code=0)
    done = fleet.ww("cluster", "run", "--volume", "kept", files, "read", "/kept/a/b", code=1)
    assert b"in use by process" in done.stderr
    assert (tmp_path / "kept" / "a" / "b").read_text() == "some"
    assert node.stop() == 0


# --- node failures ---
@pytest.mark.nightly
def test_processes_are_reported_as_lost_when_their_node_dies(fleet):
    """The node's processes are reported lost immediately; the other nodes later declare it dead."""
    one, other = fleet.start_many(2)
    running = fleet.command("cluster", "run", "--on", other.short, "--peer", one.address, SLEEP)
    block_until(lambda: processes(fleet))
    other.kill()
    code, _, errors = finish(running)
    assert code == 1
    assert "lost" in errors
    assert one.event("left")["why"] in ENDING
    assert [row["peer"] for row in fleet.ask("ls", "--peer", one.address)["nodes"]] == [one.peer]


@pytest.mark.nightly
def test_frozen_node_is_reported_unreachable_and_later_rejoins(fleet):
    """Until the node is declared dead, `ww ps` reports it on stderr and in the exit code."""
    one, other = fleet.start_many(2)
    running = fleet.command("cluster", "run", "--on", other.short, "--peer", one.address, SLEEP)
    block_until(lambda: processes(fleet))
    other.send(signal.SIGSTOP)
    done = fleet.ww("ps", "--json", "--peer", one.address, "--timeout", "3s")  # also limits the login
    if done.returncode:  # otherwise it was declared dead before the command ran
        assert other.peer[8:14].encode() in done.stderr
        assert other.peer in [row["peer"] for row in json.loads(done.stdout)["unreachable"]]
    assert one.event("left", peer=other.peer)["why"] in ENDING
    code, _, errors = finish(running)
    assert code == 1
    assert "lost" in errors
    other.send(signal.SIGCONT)
    one.event("joined", peer=other.peer)
    block_until(lambda: len(fleet.ask("ls", "--peer", one.address)["nodes"]) == 2)
    assert other.stop() == 0


@pytest.mark.nightly
def test_restarted_node_keeps_its_peer_id(fleet, tmp_path):
    one = fleet.start()
    data = ("--data", str(tmp_path / "node"))
    other = fleet.start(*data)
    fleet.meet([one, other])
    other.kill()
    again = fleet.start(*data)
    assert again.peer == other.peer
    # Either its death or its restart is detected first.
    block_until(lambda: len(one.told("joined")) == 2 or [e for e in one.told("updated") if e["restarted"]])
    there = ("cluster", "run", "--on", again.short, "--peer", one.address)
    block_until(lambda: fleet.ww(*there, HELLO).returncode == 0)


@pytest.mark.nightly
def test_stopping_a_node_notifies_waiting_clients(fleet):
    one, other = fleet.start_many(2)
    running = fleet.command("cluster", "run", "--on", other.short, "--peer", one.address, SLEEP)
    block_until(lambda: processes(fleet))
    assert other.stop() == 0
    code, _, errors = finish(running)
    assert code in (1, 137)
    assert "shut" in errors or "lost" in errors
    assert one.event("left", peer=other.peer)["why"] == "left"


def test_no_reachable_node_is_reported_with_a_hint(fleet):
    done = fleet.ww("ps", "--timeout", "1s", code=1)
    assert b"start one with `ww start`" in done.stderr
    done = fleet.ww("ps", "--peer", "127.0.0.1:1", "--timeout", "1s", code=1)
    assert b"127.0.0.1:1" in done.stderr


# --- large clusters ---
@pytest.mark.nightly
def test_ten_nodes_see_each_other(fleet):
    nodes = fleet.start_many(10)
    assert {row["peer"] for row in fleet.ask("ls")["nodes"]} == {node.peer for node in nodes}
    done = fleet.ww("cluster", "run", "--spread", "10", "--timeout", "60s", HELLO, code=0)
    assert len({line.split(b":")[0] for line in done.stdout.splitlines()}) == 10
    for node in nodes:
        assert node.stop() == 0


@pytest.mark.soak
def test_fifty_nodes_converge_and_remove_only_killed_nodes(fleet):
    # With the default timing, the heartbeats of fifty nodes alone can saturate two cores, and live nodes are
    # then removed.
    fleet.patch("""
        from functools import partialmethod
        from wetware.cluster.core.settings import Settings
        from wetware.cluster_node import Cluster

        slower = Settings(tick=0.4, interval=4, suspect_after=10, dead_after=16, sync=20, ttl=80)
        Cluster.__init__ = partialmethod(Cluster.__init__, settings=slower)
    """)
    nodes = fleet.start_many(50)
    assert len(fleet.ask("ls", "--timeout", "60s")["nodes"]) == 50
    done = fleet.ww("cluster", "run", "--spread", "50", "--timeout", "60s", HELLO, code=0)
    assert len({line.split(b":")[0] for line in done.stdout.splitlines()}) == 50
    victims = nodes[::7]
    names = {victim.peer for victim in victims}
    for victim in victims:
        victim.kill()
    left = [node for node in nodes if node not in victims]
    for node in left:
        for victim in victims:
            assert node.ever("left", 300, peer=victim.peer)["why"] in ENDING
    missed = [event for node in left for event in node.told("left") if event["peer"] not in names]
    assert missed == []


# --- outsiders ---
def shared_key(fleet):
    """Create one cluster key for all nodes. They listen on loopback, so outsiders run on this machine too."""
    fleet.ww("cluster", "key", "create", code=0)
    return ("--listen", "127.0.0.1:0", "--no-multicast")


def test_node_with_another_key_cannot_join(fleet, tmp_path):
    """Neither that node nor its client learns anything about the cluster, whichever side dials."""
    node = fleet.start(*shared_key(fleet))
    home = {"WW_RUNTIME": str(tmp_path / "foreign-run"), "WW_DATA": str(tmp_path / "foreign")}
    fleet.ww("cluster", "key", "create", code=0, **home)
    rogue = fleet.start("--listen", "127.0.0.1:0", "--no-multicast", "--peer", node.address, env=home)
    victim = fleet.start("--listen", "127.0.0.1:0", "--no-multicast", "--peer", rogue.address)
    fleet.meet([node, victim])  # through their shared runtime directory
    done = fleet.ww("ls", "--peer", node.address, "--timeout", "2s", code=1, **home)
    assert node.address.encode() in done.stderr
    assert node.peer.encode() not in done.stdout + done.stderr
    assert rogue.told("joined") == []
    assert {row["peer"] for row in fleet.ask("ls")["nodes"]} == {node.peer, victim.peer}


@pytest.mark.nightly
def test_junk_traffic_does_not_disturb_the_cluster(fleet):
    """Junk is sent repeatedly to the TCP and UDP ports, and no member is removed."""
    nodes = fleet.start_many(2)
    host, _, port = nodes[0].address.rpartition(":")
    where = (host, int(port))
    stop = threading.Event()
    chance = random.Random(1)

    def flood():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as datagrams:
            while not stop.is_set():
                for _ in range(200):
                    with contextlib.suppress(OSError):
                        datagrams.sendto(chance.randbytes(chance.randrange(1300)), where)
                with contextlib.suppress(OSError), socket.create_connection(where, timeout=5) as stream:
                    stream.sendall(chance.randbytes(chance.randrange(2000)))
                time.sleep(0.02)

    flooding = threading.Thread(target=flood)
    flooding.start()
    try:
        for _ in range(3):
            done = fleet.ww("cluster", "run", "--spread", "2", "--peer", nodes[0].address, HELLO, code=0)
            assert len(done.stdout.splitlines()) == 2
    finally:
        stop.set()
        flooding.join()
    for node in nodes:
        assert node.told("left") == []
        assert len(node.told("joined")) <= 1  # only the other node


def test_members_can_connect_despite_many_idle_unauthenticated_connections(fleet):
    """Silent unauthenticated connections are dropped, and members can connect throughout."""
    node = fleet.start()
    host, _, port = node.address.rpartition(":")
    with contextlib.ExitStack() as streams:
        for _ in range(500):
            stream = socket.socket()
            streams.callback(stream.close)
            stream.setblocking(False)
            stream.connect_ex((host, int(port)))
        assert len(fleet.ask("ls")["nodes"]) == 1


def test_replayed_datagrams_change_nothing(fleet):
    """A third party replays all traffic between two nodes after one of them has left."""
    try:
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0800))
    except (OSError, AttributeError) as error:
        pytest.skip(f"cannot capture packets: {error}")
    with tap:
        tap.bind(("lo", 0))
        tap.settimeout(0.1)
        one, other = fleet.start_many(2)
        host, _, port = one.address.rpartition(":")
        recorded = []
        end = time.monotonic() + 3
        while time.monotonic() < end:
            with contextlib.suppress(TimeoutError):
                frame = tap.recv(65536)
                head = 14 + (frame[14] & 15) * 4
                if frame[23] == 17 and int.from_bytes(frame[head + 2 : head + 4], "big") == int(port):
                    recorded.append(frame[head + 8 :])
        assert recorded
        assert other.stop() == 0
        one.event("left", peer=other.peer, why="left")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as replay:
            for _ in range(3):
                for datagram in recorded * 10:
                    with contextlib.suppress(OSError):
                        replay.sendto(datagram, (host, int(port)))
                assert len(fleet.ask("ls")["nodes"]) == 1
        assert len(one.told("joined")) == 1


@pytest.mark.soak
def test_ten_minutes_of_full_load_remove_no_member(fleet):
    """Guests and other programs keep every CPU busy."""
    nodes = fleet.start_many(8)
    others = [
        subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(2 * (os.cpu_count() or 1))
    ]
    try:
        fleet.ww("cluster", "run", "-d", "--spread", "16", "--timeout", "60s", SPIN, code=0)
        end = time.monotonic() + float(os.environ.get("WW_TEST_SOAK", "600"))
        while time.monotonic() < end:
            time.sleep(10)
            assert [event for node in nodes for event in node.told("left")] == []
    finally:
        for other in others:
            other.kill()
            other.wait()
    rows = fleet.ask("ls", "--timeout", "60s")["nodes"]
    assert len(rows) == 8
    for node in nodes:
        assert node.told("left") == []
