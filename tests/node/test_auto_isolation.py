"""`isolation="auto"` falls back only if the system refuses workers, and missing layers cause a warning."""

import asyncio
import errno
import os
import signal
import socket
import subprocess
import sys

import pytest
from node_guests import EMPTY, SLEEPING

from wetware import Node
from wetware.wasm.isolation import workers
from wetware.wasm.system import helper_process
from wetware.wasm.system.file_rules import landlock_version

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("real_processes")]
LANDLOCK_CREATE, LANDLOCK_RESTRICT, PIDFD_OPEN = 444, 446, 434
FAIL, KILL = 0x50000, 0x80000000
FILTERED = """
import asyncio, ctypes, struct, sys, wetware
from wetware.wasm.system.system_calls import _ALLOW, _LOAD_NUMBER, _RETURN, _assemble, _if_any

def answer(call, action):
    rules = _assemble([_LOAD_NUMBER, *_if_any([call], (_RETURN, 0, 0, action)), _ALLOW])
    code, prctl = ctypes.create_string_buffer(rules), ctypes.CDLL(None).prctl
    assert not prctl(38, 1, 0, 0, 0)
    assert not prctl(22, 2, struct.pack("HP", len(rules) // 8, ctypes.addressof(code)), 0, 0)

async def main():
    async with wetware.Node() as node:
        program = await node.load(b'(module (func (export "_start")))')
        await node._parts[3].prepare_spawn(program, None, isolated=True)
        answer(*map(int, sys.argv[1:]))
        for mode in ("auto", "auto", "process"):
            process = await node.spawn(program, isolation=mode, dirs={"/d": wetware.Dir(".")})
            kind = (await process.monitor()).kind
            print(kind if process.isolated else f"shared-{kind}", end=" ")

asyncio.run(main())
"""
CROWD = """
import asyncio, resource, wetware.errors

async def main():
    async with wetware.Node() as node:
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 160))
        try:
            for _ in range(100):
                await (await node.spawn({program!r}, isolation="auto")).wait_for_worker()
        except wetware.errors.LimitError as error:
            print(len(node.ps()), error)

asyncio.run(main())
"""
FALLS_BACK = "shared-exited shared-exited trapped "


def run_python(source, *arguments, cwd):
    command = [sys.executable, "-c", source, *map(str, arguments)]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.parametrize(
    ("call", "action", "outcomes", "warning"),
    [
        (LANDLOCK_CREATE, FAIL | errno.ENOSYS, "exited " * 3, "lacks Landlock"),
        (LANDLOCK_CREATE, FAIL | errno.EPERM, FALLS_BACK, "could not be confined"),
        (LANDLOCK_CREATE, KILL, FALLS_BACK, "the fork server exited"),
        (LANDLOCK_RESTRICT, KILL, FALLS_BACK, "has killed a worker"),
        (PIDFD_OPEN, FAIL | errno.ENOSYS, FALLS_BACK, "no worker could be started"),
        (LANDLOCK_CREATE, FAIL | errno.ENOMEM, "trapped " * 3, ""),
        (PIDFD_OPEN, FAIL | errno.EMFILE, "trapped " * 3, ""),
    ],
)
def test_only_auto_falls_back_and_only_if_the_system_refuses(call, action, outcomes, warning, tmp_path):
    if call == LANDLOCK_RESTRICT and not landlock_version():
        pytest.skip("needs Landlock")
    done = run_python(FILTERED, call, action, cwd=tmp_path)
    assert done.stdout == outcomes
    assert [warning in line for line in done.stderr.splitlines()] == [True] * bool(warning)


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize("number", [signal.SIGSTOP, signal.SIGKILL], ids=["slow", "killed"])
async def test_disturbed_trial_does_not_fall_back(number, monkeypatch, caplog):
    async with Node(runners=1) as node:
        pool = node._parts[2].workers
        pool.prefork(components=False)
        os.kill(server := pool._server._helper.process.pid, number)
        if number == signal.SIGSTOP:
            monkeypatch.setattr(workers, "START_TIMEOUT_SECONDS", 0)
        assert await pool.can_isolate()
        monkeypatch.undo()
        if number == signal.SIGSTOP:
            os.kill(server, signal.SIGCONT)
        for process in await asyncio.gather(*(node.spawn(EMPTY, isolation="auto") for _ in range(3))):
            assert (process.isolated, await process.wait()) == (True, 0)
    assert not caplog.text


@pytest.mark.parametrize(("error", "isolates"), [("MemoryError", True), ("ModuleNotFoundError", False)])
async def test_fork_server_that_lacks_memory_causes_no_fallback(error, isolates, tmp_path, monkeypatch):
    (tmp_path / "wetware.py").write_text(f"raise {error}")
    monkeypatch.setattr(helper_process, "_installation", lambda: ([str(tmp_path)], {}))
    async with Node(runners=1) as node:
        assert await node._parts[2].workers.can_isolate() == isolates


async def test_burst_of_spawns_waits_if_the_fork_server_is_behind():
    async with Node(runners=1) as node:
        pool = node._parts[2].workers
        pool.prefork(components=False)
        pool._server._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)  # a few requests fill it
        os.kill(server := pool._server._helper.process.pid, signal.SIGSTOP)
        processes = []
        for _ in range(20):
            processes.append(await node.spawn(EMPTY, isolation="process"))
            await asyncio.sleep(0)
        assert pool._requested_count < 20
        os.kill(server, signal.SIGCONT)
        assert [await each.wait() for each in processes] == [0] * 20


def test_soft_limit_on_descriptors_is_raised_and_the_hard_one_is_named(tmp_path):
    count, error = run_python(CROWD.format(program=SLEEPING), cwd=tmp_path).stdout.split(" ", 1)
    assert 2 * int(count) > 64
    assert "hard limit of 160" in error
