"""What real workers hold while their guests run, according to `/proc`."""

import fcntl
import os
import re
from pathlib import Path

import pytest
from isolated_node import IsolatedNode
from node_guests import SLEEPING
from session_parts import steps_of
from waiting import until

from wetware import Dir
from wetware.process.reasons import Limit
from wetware.wasm.isolation import guest
from wetware.wasm.isolation.workers import SPARE_WORKERS
from wetware.wasm.system.system_calls import can_apply_seccomp

pytestmark = [
    pytest.mark.skipif(not can_apply_seccomp(), reason="this kernel lacks a layer"),
    pytest.mark.usefixtures("real_processes"),
]
DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER = 2, 4, 8
F_GET_SEALS, ALL_SEALS = 1034, 15


@pytest.fixture
async def node(shared_node):
    async with shared_node(IsolatedNode, runners=1) as node:
        yield node


def field(task, name):
    return int(re.search(rf"\n{name}:\s*(\w+)", (task / "status").read_text())[1], 16)


async def confined(process):
    await until(lambda: process.fiber.worker is not None)
    worker, inherited = (
        Path(f"/proc/{process.fiber.worker.pid}"),
        field(Path("/proc/self"), "Seccomp_filters"),
    )
    await until(lambda: field(worker, "Seccomp_filters") > inherited)
    return worker


def files_of(worker):
    """Return the descriptors that refer to a file, a directory or a device, with their targets."""
    targets = {link: str(link.readlink()) for link in (worker / "fd").iterdir()}
    return {link: target for link, target in targets.items() if target.startswith("/")}


def writable_code_and_shared_memory(worker):
    return re.findall(r"(?m)^\S+ .w(?:x.|.s) .*", (worker / "maps").read_text())


@pytest.mark.guarantee("process-isolation")
async def test_worker_has_no_writable_code_no_file_and_no_capability(node):
    worker = await confined(await node.spawn(SLEEPING))
    assert writable_code_and_shared_memory(worker) == []
    assert files_of(worker) == {}
    assert sum(link.is_socket() for link in (worker / "fd").iterdir()) <= 2  # messages, and the channel
    assert field(worker, "CapPrm") == 0


@pytest.mark.slow
async def test_node_ends_a_worker_with_too_much_memory_or_too_many_threads(node, monkeypatch):
    monkeypatch.setattr(guest, "MAX_WORKER_THREADS", 0)
    assert "threads (maximum 0)" in str(await (await node.spawn(SLEEPING)).monitor())
    monkeypatch.setattr(guest, "max_worker_bytes", lambda _limits: 1 << 20)
    reason = await (await node.spawn(SLEEPING)).monitor()
    assert isinstance(reason, Limit)
    assert reason.which == "memory"


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("writable", [False, True])
async def test_root_worker_keeps_only_the_capabilities_for_another_users_directory(node, tmp_path, writable):
    (file := tmp_path / "file").write_text("theirs")
    for path in (file, tmp_path):
        os.chown(path, 12345, 12345)
        path.chmod(0o700)
    async with node.interpreter(isolation="process", dirs={"/d": Dir(tmp_path, writable=writable)}) as python:
        assert (await python.run("open('/d/file').read()")).value == "theirs"
        change = "import os; open('/d/new', 'w'); os.chmod('/d/file', 0o600); os.utime('/d/file', (1, 1))"
        assert (await python.run(change)).ok == writable
        worker = await confined(steps_of(python).process)
        (kept,) = {field(thread, "CapPrm") for thread in (worker / "task").iterdir()}
        assert kept in ({DAC_OVERRIDE | FOWNER} if writable else {DAC_READ_SEARCH, DAC_OVERRIDE})
        assert writable_code_and_shared_memory(worker) == []


@pytest.mark.slow
async def test_resumed_worker_holds_only_its_image_and_sealed_pages(node):
    async with node.interpreter(isolation="process") as python:
        await python.run("kept = 7")
        (copy,) = await python.fork()
        assert (await copy.run("kept")).value == 7
        files = files_of(await confined(steps_of(copy).process))
        (pages,) = [link for link, target in files.items() if not target.endswith(".image")]
        with pages.open("rb") as file:
            assert fcntl.fcntl(file, F_GET_SEALS) & ALL_SEALS == ALL_SEALS
        await copy.close()


@pytest.mark.slow
async def test_worker_gets_the_same_emptied_file_for_each_snapshot(node):
    async with node.interpreter(isolation="process") as python:
        files = set()
        for number in range(2):
            await python.run(f"kept = {number}")
            (copy,) = await python.fork()
            await until(lambda: steps_of(python).process.fiber._spare_snapshot_files)
            files.update(steps_of(python).process.fiber._spare_snapshot_files)
            assert (await copy.run("kept")).value == number
            await copy.close()
        assert [os.fstat(file.descriptor).st_blocks for file in files] == [0]


@pytest.mark.slow
async def test_worker_of_a_module_inherits_no_file_of_the_preloaded_interpreter(node):
    assert (await node.run("1", isolation="process")).ok
    for _ in range(SPARE_WORKERS + 1):
        assert files_of(await confined(await node.spawn(SLEEPING))) == {}
