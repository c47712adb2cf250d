"""What all tests share: forked commands, a file's node, generous timers, and the helper that waits."""

import asyncio
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from node_fleet import START, environment
from small_projects import run_pytest, write_project
from stream_server import stream_server
from timers import GENEROUS_SECONDS
from virtual_time import in_virtual_time
from waiting import block_until, until

from wetware.sandbox import step_runner
from wetware.sandbox.run import with_default_limits
from wetware.sandbox.session import launcher
from wetware.wasm.compiling.compile_child import REQUEST_HEADER
from wetware.wasm.system.helper_process import start_helper

DESCRIBE = f"""
import json, os, sys
is_forked = "wetware.node" in sys.modules
from wetware.sandbox.step_runner import INTERRUPT_GRACE_SECONDS
facts = [os.getppid(), os.getcwd(), sys.argv, sys.path, os.environ["WW_DATA"], os.listdir("/proc/self/fd")]
print(json.dumps([is_forked, INTERRUPT_GRACE_SECONDS, [*facts, input(), sys.stdout.seekable()]]))
{START}"""


def describe(folder, variables=(), **options):
    """Return whether a command was forked, its grace for interruptions, and what else it has observed."""
    done = subprocess.run(
        [sys.executable, "-c", DESCRIBE, "nonsense"],
        env=environment(folder, **dict(variables)),
        cwd=folder,
        input=b"hello",
        capture_output=True,
        check=False,
        **options,
    )
    is_forked, grace, facts = json.loads(done.stdout)
    return is_forked, grace, [done.returncode, done.stderr, *facts]


@pytest.mark.slow
def test_forked_command_differs_from_a_real_one_only_in_imports_and_timers(tmp_path, forker, monkeypatch):
    monkeypatch.setattr(forker, "is_enabled", True)
    is_forked, grace, facts = describe(tmp_path)
    assert (is_forked, grace) == (True, 30)
    assert describe(tmp_path, start_new_session=True) == (False, 1, facts)
    assert describe(tmp_path, {"PYTHONHASHSEED": "7"}) == (False, 1, facts)
    assert describe(tmp_path, {"WW_WASMTIME_LIBRARY": ""}) == (False, 1, facts)


@pytest.mark.slow
def test_fixture_gives_a_test_real_processes(tmp_path, real_processes):
    assert describe(tmp_path)[:2] == (False, 1)


@pytest.mark.slow
def test_forked_nodes_have_their_own_identities_and_exit_codes(fleet):
    one, other = fleet.start_many(2, "--no-multicast")
    assert (one.peer != other.peer, one.server != other.server) == (True, True)
    assert (one.stop(), other.stop(signal.SIGKILL)) == (0, -signal.SIGKILL)


def describe_compiler():
    """Start a compiler as a node does. Return whether it was forked, and what the kernel says about it."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        number = theirs.fileno()
        helper = start_helper("wetware.wasm.compiling.compile_child:main", str(number), descriptors=[number])
        pid = helper.process.pid
        folder = Path(f"/proc/{pid}")
        request = b"no_module:compile"
        ours.sendall(REQUEST_HEADER.pack(len(request), 0) + request)
        ours.recv(1)  # it has finished starting
        is_forked = "preloaded_helper" in (folder / "cmdline").read_text()
        facts = re.findall(
            r"(?m)^(?:PPid|Threads|SigBlk|SigIgn|Seccomp|CapEff):.*", (folder / "status").read_text()
        )
        assert {int(each.name) for each in (folder / "fd").iterdir()} == {0, 1, 2, number}
        assert os.getsid(pid) == pid
        helper.kill()
        assert helper.join() == -signal.SIGKILL
    return is_forked, facts


@pytest.mark.slow
def test_forked_helper_has_the_descriptors_session_and_confinement_of_a_real_one(forker, monkeypatch):
    monkeypatch.setattr(forker, "is_enabled", False)
    is_forked, facts = describe_compiler()
    assert not is_forked
    monkeypatch.setattr(forker, "is_enabled", True)
    assert describe_compiler() == (True, facts)


@pytest.mark.parametrize("turns", range(6))
async def test_stream_server_closes_a_connection_that_arrives_as_it_stops(turns):
    with socket.socket() as client:
        async with stream_server(lambda reader, _writer: reader.read()) as port:
            client.connect(("127.0.0.1", port))
            for _ in range(turns):
                await asyncio.sleep(0)
        client.settimeout(10)
        with contextlib.suppress(ConnectionResetError):  # it was never accepted
            assert client.recv(1) == b""


SHARING = """
import asyncio, pytest, shared_nodes

shared_nodes.EXIT_SECONDS = 0
shared_nodes._TESTS = __file__
nodes = []

class Node:
    _guests = None

    async def __aenter__(self):
        self.processes, self.loop = [], asyncio.get_running_loop()
        nodes.append(self)
        return self

    async def __aexit__(self, *error):
        print(f"<closed {nodes.index(self)}>")

    def ps(self):
        return self.processes

@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        assert node.loop is asyncio.get_running_loop()
        print(f"<{nodes.index(node)}>")
        yield node

@pytest.fixture
def real_processes(): ...

async def forever(): await asyncio.Event().wait()

async def test_first(node): ...
async def test_fresh(node, fresh_node): ...
async def test_patching(node, monkeypatch): ...
async def test_process(node): node.processes.append(1)
async def test_task(node): node.task = asyncio.create_task(forever())
async def test_failing(node): assert False
async def test_last(node): assert node.loop is asyncio.get_running_loop()
async def test_real(node, real_processes): ...
"""


@pytest.mark.slow
def test_node_is_shared_until_a_test_fails_or_leaves_something_behind(tmp_path):
    write_project(tmp_path, {"test_a.py": SHARING})
    done = run_pytest(
        tmp_path,
        "-p",
        "pytest_asyncio.plugin",
        "-p",
        "shared_nodes",
        "--asyncio-mode=auto",
        "-s",
        "--no-rerun",
    )
    events = "0, 1, closed 1, 2, closed 2, 0, closed 0, 3, closed 3, 4, closed 4, 5, 6, closed 6, closed 5"
    assert re.findall(r"<((?:closed )?\d)>", done.stdout) == events.split(", ")
    blamed = re.findall(r"(?m)^(?:FAILED|ERROR) \S*::test_(\w+)", done.stdout)
    assert blamed == ["process", "task", "failing"]


def test_fixture_restores_the_real_timers(real_timers):
    assert with_default_limits(None).deadline == launcher.DEFAULT_DEADLINE_SECONDS == 30
    assert step_runner.INTERRUPT_GRACE_SECONDS == 1


def test_timers_are_generous_by_default(generous_timers):
    assert with_default_limits(None).deadline == launcher.DEFAULT_DEADLINE_SECONDS > 30
    assert [name for name, seconds in GENEROUS_SECONDS.items() if generous_timers[name] >= seconds] == []


@in_virtual_time
async def test_waiting_returns_the_result_or_reports_the_last_one():
    numbers = iter(range(9))

    async def read():
        return next(numbers, "stuck")

    assert block_until(lambda: next(numbers)) == 1
    assert await until(read, lambda number: number > 3) == 4
    with pytest.raises(AssertionError, match="waited 2 s in vain; the last result was 'stuck'"):
        await until(read, lambda _: False, seconds=2)
