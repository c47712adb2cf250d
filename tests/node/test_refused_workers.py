"""If the system refuses workers, no program starts, and the error names the cause and the remedy."""

import asyncio
import contextlib
import errno
import os
import platform
import signal
import socket
import subprocess
import sys

import pytest
from node_guests import EMPTY, SLEEPING

from wetware import Node
from wetware.cli.checks import run_check
from wetware.errors import LocalError
from wetware.wasm.isolation import workers
from wetware.wasm.system import helper_process

pytestmark = [pytest.mark.slow, pytest.mark.default_isolation, pytest.mark.usefixtures("real_processes")]
PIDFD_SEND_SIGNAL, PIDFD_OPEN, LANDLOCK_CREATE = 424, 434, 444
SECCOMP = {"x86_64": 317, "aarch64": 277}[platform.machine()]
FAIL, KILL = 0x50000, 0x80000000
FILTERED = """
import asyncio, ctypes, os, struct, sys, wetware
from wetware.wasm.system.system_calls import _ALLOW, _LOAD_NUMBER, _RETURN, _assemble, _if_any

def answer(call, action):
    rules = _assemble([_LOAD_NUMBER, *_if_any([call], (_RETURN, 0, 0, action)), _ALLOW])
    code, prctl = ctypes.create_string_buffer(rules), ctypes.CDLL(None).prctl
    assert not prctl(38, 1, 0, 0, 0)
    assert not prctl(22, 2, struct.pack("HP", len(rules) // 8, ctypes.addressof(code)), 0, 0)

async def main():
    async with wetware.Node() as node:
        program = await node.load(b'(module (func (export "_start")))')
        for isolated in (True, False):  # the compiler needs seccomp too
            await node._parts[3].prepare_spawn(program, None, isolated=isolated)
        answer(*map(int, sys.argv[1:]))
        for switch, mode in ("", None), ("", "auto"), ("shared", "process"), ("shared", None), ("", "shared"):
            os.environ["WW_ISOLATION"] = switch
            try:
                process = await node.spawn(program, isolation=mode)
            except wetware.errors.LocalError as error:
                print(error)
            else:
                print((await process.monitor()).kind, process.isolated)

asyncio.run(main())
"""
CROWD = """
import asyncio, resource, wetware.errors

async def main():
    async with wetware.Node() as node:
        resource.setrlimit(resource.RLIMIT_NOFILE, (64, 160))
        try:
            for _ in range(100):
                await (await node.spawn({program!r})).wait_for_worker()
        except wetware.errors.LimitError as error:
            print(len(node.ps()), error)

asyncio.run(main())
"""


def run_python(source, *arguments, cwd):
    command = [sys.executable, "-c", source, *map(str, arguments)]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize(
    ("call", "action", "cause"),
    [
        (SECCOMP, FAIL | errno.EPERM, "lacks or forbids seccomp"),
        (SECCOMP, KILL, "has killed the fork server"),
        (PIDFD_OPEN, FAIL | errno.ENOSYS, "refuses pidfds"),
        (PIDFD_SEND_SIGNAL, FAIL | errno.EACCES, "refuses signals"),
    ],
)
def test_refusal_fails_the_start_unless_the_program_is_shared(call, action, cause, tmp_path):
    done = run_python(FILTERED, call, action, cwd=tmp_path)
    lines = done.stdout.splitlines()
    assert [cause in line and "WW_ISOLATION=shared" in line for line in lines[:3]] == [True] * 3
    assert (lines[3:], done.stderr) == (["exited False"] * 2, "")


@pytest.mark.parametrize("number", [errno.ENOSYS, errno.EPERM])
def test_refused_landlock_stops_no_program(number, tmp_path):
    done = run_python(FILTERED, LANDLOCK_CREATE, FAIL | number, cwd=tmp_path)
    assert (done.stdout.splitlines(), done.stderr) == (["exited True"] * 3 + ["exited False"] * 2, "")


def test_shortage_is_no_refusal(tmp_path):
    done = run_python(FILTERED, PIDFD_OPEN, FAIL | errno.EMFILE, cwd=tmp_path)
    assert done.stdout.splitlines() == ["trapped True"] * 3 + ["exited False"] * 2


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize("number", [signal.SIGSTOP, signal.SIGKILL], ids=["slow", "killed"])
async def test_disturbed_fork_server_is_no_refusal(number, monkeypatch):
    async with Node(runners=1) as node:
        pool = node._parts[2].workers
        pool.prefork(components=False)
        os.kill(server := pool._server._helper.process.pid, number)
        if number == signal.SIGSTOP:
            monkeypatch.setattr(workers, "START_TIMEOUT_SECONDS", 0)
        await pool.check_system(components=False)
        monkeypatch.undo()
        if number == signal.SIGSTOP:
            os.kill(server, signal.SIGCONT)
        for process in await asyncio.gather(*(node.spawn(EMPTY) for _ in range(3))):
            assert (process.isolated, await process.wait()) == (True, 0)


@pytest.mark.parametrize(("error", "is_refused"), [("MemoryError", False), ("ModuleNotFoundError", True)])
async def test_fork_server_that_lacks_memory_is_no_refusal(error, is_refused, tmp_path, monkeypatch):
    (tmp_path / "wetware.py").write_text(f"raise {error}")
    monkeypatch.setattr(helper_process, "_installation", lambda: ([str(tmp_path)], {}))
    async with Node(runners=1) as node:
        with pytest.raises(LocalError, match="cannot import") if is_refused else contextlib.nullcontext():
            await node._parts[2].workers.check_system(components=False)


def test_doctor_names_the_cause_and_the_switch(monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOSYS, "Function not implemented")

    monkeypatch.setattr(workers, "pidfd_open", refuse)
    refused = run_check("isolation")
    assert (refused.state, "pidfds" in refused.found, "WW_ISOLATION=shared" in refused.found) == (
        "wrong",
        1,
        1,
    )
    assert ("; allow what" in refused.found, "ww doctor" in refused.found) == (True, False)
    assert "runs programs" in run_check("engine").found
    monkeypatch.setenv("WW_ISOLATION", "shared")
    assert ((accepted := run_check("isolation")).state, "WW_ISOLATION" in accepted.todo) == ("missing", True)
    assert ("pidfds" in accepted.found, "WW_ISOLATION" in accepted.found) == (True, False)


async def test_burst_of_spawns_waits_if_the_fork_server_is_behind():
    async with Node(runners=1) as node:
        pool = node._parts[2].workers
        await pool.check_system(components=False)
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
