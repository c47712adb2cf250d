"""Workers inherit the standard interpreter from the fork server, and nothing from each other."""

import contextlib
import ctypes
import os
import signal
from pathlib import Path

import pytest
from node_guests import SLEEPING
from session_parts import steps_of
from waiting import until

from wetware import Node
from wetware.base.system.linux import pidfd_open
from wetware.wasm.isolation import dedicated_workers
from wetware.wasm.isolation.recipes import Engines
from wetware.wasm.isolation.workers import SPARE_WORKERS

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("real_processes")]

PIDFD_GETFD = 438  # on every architecture


@pytest.fixture
async def node():
    async with Node(runners=1) as node:
        yield node


def server_pid(node):
    return node._parts[2].workers._server._helper.process.pid


def interpreter_files(pid):
    """Return the files of native code and memory images that a process has mapped or open."""
    paths = {line.split(maxsplit=5)[-1] for line in Path(f"/proc/{pid}/maps").read_text().splitlines()}
    for link in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            paths.add(str(link.readlink()))
    paths = {path for path in paths if not path.endswith(".pack")}  # the library's sources are neither
    return {path for path in paths if path.endswith(".cwasm") or "/runners/" in path}


def shared_files(pid, other):
    """Return the regular files for which two processes have one offset."""
    shared = []
    for link in Path(f"/proc/{other}/fd").iterdir():
        if int(link.name) > 2 and link.is_file():
            process = pidfd_open(other)
            file = ctypes.CDLL(None).syscall(PIDFD_GETFD, process, int(link.name), 0)
            os.close(process)
            if file < 0:
                pytest.skip("this system does not allow copying a child's descriptor")
            os.lseek(file, 123, os.SEEK_SET)
            os.close(file)
            if Path(f"/proc/{pid}/fdinfo/{link.name}").read_text().split()[1] == "123":
                shared.append(link.readlink())
    return shared


async def use_up_early_workers(node):
    for _ in range(SPARE_WORKERS + 2):
        assert (await node.run("1+1", isolation="process")).value == 2


@pytest.mark.search
async def test_workers_of_one_fork_server_share_neither_random_numbers_nor_memory(node):
    await use_up_early_workers(node)
    assert interpreter_files(server_pid(node))
    code = "import os, random\nseen = hasattr(os, 'mark')\nos.mark = 1\n"
    code += "[seen, os.urandom(16).hex(), random.random()]"
    values = [(await node.run(code, isolation="process")).value for _ in range(3)]
    seen, tokens, numbers = map(set, zip(*values, strict=True))
    assert (seen, len(tokens), len(numbers)) == ({False}, 3, 3)


async def test_worker_of_another_program_keeps_nothing_of_the_interpreter(node):
    await use_up_early_workers(node)
    preloaded = interpreter_files(server_pid(node))
    assert preloaded
    process = await node.spawn(SLEEPING, isolation="process")
    await until(lambda: process.fiber.size)  # reported when the guest first waits
    assert not preloaded & interpreter_files(process.fiber.worker.pid)


async def test_worker_shares_no_open_file_with_the_fork_server(node):
    await use_up_early_workers(node)
    async with node.interpreter(isolation="process") as python:
        assert (await python.run("1+1")).value == 2
        worker, server = steps_of(python).process.fiber.worker.pid, server_pid(node)
        assert interpreter_files(worker) == interpreter_files(server)
        assert not shared_files(worker, server)


async def test_interpreter_from_a_recipe_is_charged_for_its_instances_like_the_nodes(node):
    async with node.interpreter(isolation="process") as python:
        await python.run("")
        program, code = steps_of(python).process.fiber.program, steps_of(python).process.fiber._code
    files = [f"/proc/self/fd/{file}" for file in code.descriptors]
    engines = Engines(interpreted=program.engine.interpreted)
    rebuilt = code.recipe(0).build_program(engines, program.cid, program.size, *files)
    assert rebuilt.instance_bytes == program.instance_bytes > 0


async def test_interpreter_is_not_preloaded_unless_it_is_the_standard_one(node, monkeypatch):
    monkeypatch.setattr("wetware.wasm.python.runner.is_standard", lambda _runner: False)
    await use_up_early_workers(node)
    assert not interpreter_files(server_pid(node))


async def test_often_used_interpreter_has_its_own_fork_server_until_it_is_idle(node, monkeypatch):
    monkeypatch.setattr(dedicated_workers, "MIN_GUESTS", 2)
    monkeypatch.setattr("wetware.wasm.python.runner.is_standard", lambda _runner: False)
    await node.run("1", isolation="account")
    memory = node._parts[2].memory
    await until(lambda: memory.idle)
    await use_up_early_workers(node)
    dedicated = node._parts[2].workers._dedicated
    (pool,) = dedicated._pools.values()
    await until(lambda: pool.has_forked)
    memory.on_shortage()
    await until(lambda: not memory.idle)
    await use_up_early_workers(node)
    server = pool._server._helper.process
    assert interpreter_files(server.pid)
    assert not interpreter_files(server_pid(node))
    other = await node.spawn(SLEEPING, isolation="process")
    await until(lambda: other.fiber.worker)
    assert not pool.has_guests
    async with node.interpreter(isolation="process") as python:
        await python.run("kept = 7")
        assert list(pool._running.values()) == [steps_of(python).process.fiber]
        for _ in range(2):
            dedicated._end_period()
        assert (await python.run("kept")).value == 7
    await until(lambda: not pool.has_guests)
    dedicated._end_period()
    await until(lambda: server.returncode is not None)
    assert (await node.run("1+1", isolation="process")).value == 2


async def test_interpreter_is_preloaded_again_after_the_fork_server_dies(node):
    await use_up_early_workers(node)
    os.kill(server_pid(node), signal.SIGKILL)
    await until(lambda: node._parts[2].workers._server is None)
    await use_up_early_workers(node)
    assert interpreter_files(server_pid(node))
