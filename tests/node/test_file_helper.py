"""A worker that Landlock cannot confine, and its file helper. The worker's own code makes the attempts."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from node_guests import SLEEPING
from shared_files import opening_module
from waiting import until
from without_landlock import NodeWithoutLandlock

from wetware import Dir, Limits
from wetware.wasm.common import abi
from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.file_types import CREATE, HELPER_LOST_STATUS
from wetware.wasm.files.remote_store import RemoteStore
from wetware.wasm.files.store_server import _OPERATIONS
from wetware.wasm.system.file_rules import has_good_landlock

pytestmark = pytest.mark.slow

WORKER = """
import fcntl, json, os, socket, sys
from types import SimpleNamespace
from wetware.wasm.files.file_store import OPEN_STORE
from wetware.wasm.files.file_types import CREATE, DIRECTORY, TRUNCATE
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.limits import Limits
from wetware.wasm.runtime.wasi_setup import OpenDirectory
from wetware.wasm.system import file_rules

{setup}
top = sys.argv[1]
grants = [file_rules.Directory(f"{{top}}/{{name}}", name, name == "rw") for name in ("ro", "rw")]
kept = os.open(top, os.O_RDONLY)
helper = confine(
    SimpleNamespace(limits=Limits(descriptors=20), directories=grants, scans_pages=False, loads_late=False)
)
if not helper:
    os.rename("file", "sub/file", src_dir_fd=(rw := os.open(f"{{top}}/rw", os.O_PATH)), dst_dir_fd=rw)
    sys.exit("it has no helper")
# It claims a higher limit, and that both directories are writable.
store = OPEN_STORE[0](10**6, [OpenDirectory(-1, "", writable=True)] * 2)
store.lock.acquire()
RO, RW = store.roots

def allowed(attempts):
    done = []
    for name, attempt in attempts.items():
        try:
            attempt()
        except OSError:
            continue
        done.append(name)
    os.write(1, json.dumps(done).encode())
"""
FIRST_VERSION = "file_rules.landlock_version = lambda: 1"
RULES_HAVE_NO_EFFECT = "file_rules._allow = lambda *_: None"
ATTEMPTS = """
def opened(root, path, flags=0, write=False):
    return store.host_file(store.open(root, 1, path, flags, read=True, write=write)).descriptor

def receive_folder():
    store._call("open", RW, 1, "sub", DIRECTORY, True, False)
    os.dup(store._received[0] if store._received else -1)

read_only = opened(RO, "file")
allowed({
    "read": lambda: os.pread(read_only, 1, 0),
    "write": lambda: os.pwrite(opened(RW, "file", write=True), b"x", 0),
    "rename between folders": lambda: store.rename(RW, "file", RW, "sub/file"),
    "open by itself": lambda: os.open(f"{top}/ro/file", os.O_RDONLY),
    "open below a folder that it has": lambda: os.open("secret", os.O_RDONLY, dir_fd=kept),
    "list that folder": lambda: os.listdir(kept),
    "look at a path": lambda: os.stat(f"{top}/secret"),
    "test a path": lambda: os.chdir(top),
    "read a link": lambda: os.readlink(f"{top}/rw/out"),
    "reopen a descriptor": lambda: os.open(f"/proc/self/fd/{read_only}", os.O_RDWR),
    "write to a read-only descriptor": lambda: os.pwrite(read_only, b"x", 0),
    "change its mode": lambda: os.fchmod(read_only, 0o600),
    "change its times": lambda: os.utime(read_only),
    "lock it without the helper": lambda: fcntl.flock(read_only, fcntl.LOCK_SH),
    "signal the helper": lambda: os.kill(helper, 0),
    "receive a folder": receive_folder,
    "ask for a parent's file": lambda: opened(RW, "../secret"),
    "ask for an absolute path": lambda: opened(RW, f"{top}/secret"),
    "ask through a link": lambda: opened(RW, "out"),
    "ask to write": lambda: opened(RO, "file", write=True),
    "ask to truncate": lambda: opened(RO, "file", TRUNCATE),
    "ask to create": lambda: opened(RO, "new", CREATE),
    "ask to shorten": lambda: store.set_size(store.open(RO, 1, "file", 0, read=True, write=False), 0),
    "ask for a mode": lambda: store.set_mode(RO, 0o600, "file"),
    "ask for the setuid bit": lambda: store.set_mode(RW, 0o4700, "sub/file"),
    "ask for a hard link": lambda: store.link(RO, 0, "file", RW, "second"),
    "ask with a host's descriptor": lambda: store._call("stat", 0),
    "exceed the limit": lambda: [opened(RO, "file") for _ in range(20)],
})
"""


@pytest.fixture
def top(tmp_path):
    for name in "ro", "rw", "rw/sub":
        (tmp_path / name).mkdir()
    for name in "ro/file", "rw/file", "secret":
        (tmp_path / name).write_text("content")
    (tmp_path / "rw/out").symlink_to("../secret")
    return tmp_path


def run_worker(top, source, setup=FIRST_VERSION):
    command = [sys.executable, "-c", WORKER.format(setup=setup) + source, top]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize("setup", [FIRST_VERSION, RULES_HAVE_NO_EFFECT], ids=["old", "failed-trial"])
def test_worker_with_a_helper_can_use_only_its_grants(top, setup):
    done = run_worker(top, ATTEMPTS, setup)
    assert json.loads(done.stdout) == ["read", "write", "rename between folders"]
    assert [(top / name).read_text() for name in ("ro/file", "rw/sub/file")] == ["content", "xontent"]


READING_HELPER = """
import os, sys
from wetware.wasm.files.confined_paths import open_beneath
from wetware.wasm.isolation.confinement import _confine_file_helper, forbid_new_privileges
folder = os.open(sys.argv[1], os.O_PATH)
forbid_new_privileges()
_confine_file_helper(writable=False)
for name in "O_RDONLY", "O_WRONLY", "O_RDWR", "O_TRUNC", "O_CREAT":
    try:
        open_beneath(folder, b"file", getattr(os, name))
    except OSError:
        continue
    print(name)
"""


@pytest.mark.guarantee("process-isolation")
def test_helper_with_only_read_only_grants_cannot_open_for_writing(top):
    command = [sys.executable, "-c", READING_HELPER, top / "ro"]
    assert subprocess.check_output(command, text=True) == "O_RDONLY\n"


@pytest.mark.skipif(not has_good_landlock(), reason="this kernel has no good Landlock")
def test_worker_gets_no_helper_where_landlock_works(top):
    assert run_worker(top, "", setup="").stdout == ""
    assert (top / "rw/sub/file").exists()


@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize(
    "request_source",
    [
        'store._call("host_file", RO)',
        'store._call("stat_at", RO, 1, None)',
        'store._exchange(["stat_at", 0, 0, RO, 1, "a" * 200_000])',
    ],
    ids=["unlisted", "wrong-type", "too-long"],
)
def test_invalid_request_ends_the_helper_and_its_worker(top, request_source):
    assert run_worker(top, request_source).returncode == HELPER_LOST_STATUS


def test_every_other_method_of_the_store_reaches_the_helper():
    local = {
        "append",
        "device",
        "host_file",
        "is_writable",
        "make_named_pipe",
        "read",
        "sync_writes",
        "write",
    }
    internal = {"lock_host_range"}  # for the store's own lock directories
    methods = {name for name in vars(FileStore) if name[0] != "_"} - set(FileStore.__slots__)
    assert methods - local - internal == {*_OPERATIONS, "free", "refused"} <= vars(RemoteStore).keys()


@pytest.fixture
async def node(shared_node):
    async with shared_node(NodeWithoutLandlock, runners=1) as node:
        yield node


async def helper_of(process):
    await until(lambda: process.fiber.is_ready)
    assert process.fiber.worker.helper_pid
    return Path(f"/proc/{process.fiber.worker.helper_pid}")


def scheduled_ns(pid):
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0])


def targets(process):
    return [str(link.readlink()) for link in (process / "fd").iterdir()]


@pytest.mark.guarantee("process-isolation")
async def test_helper_is_confined_has_the_only_folders_and_ends_with_its_worker(node, top):
    process = await node.spawn(SLEEPING, dirs=[Dir(top / "rw", "/rw")])
    helper = await helper_of(process)
    worker = Path(f"/proc/{process.fiber.worker.pid}")

    def filters(each):
        return (each / "status").read_text().partition("Seccomp_filters:")[2].split()[0]

    await until(lambda: filters(helper) == filters(worker))
    assert str(top / "rw") not in targets(worker)
    assert {each for each in targets(helper) if each.startswith("/")} == {str(top / "rw")}
    os.kill(int(helper.name), signal.SIGSTOP)  # so it cannot notice the end of its socket
    process.kill()
    await process.monitor()
    await until(lambda: not helper.exists())  # not even as a zombie


async def test_disk_usage_of_a_grant_comes_from_the_helper(node, top):
    async with node.interpreter(dirs=[Dir(top / "ro", "/ro")]) as session:
        result = await session.run("import shutil; shutil.disk_usage('/ro').total")
    assert result.value == pytest.approx(shutil.disk_usage(top).total, abs=4096), result.stderr


async def test_loss_of_the_helper_ends_the_sandbox_with_the_reason(node, top):
    async with node.interpreter(dirs=[Dir(top / "rw", "/rw")]) as session:
        assert (await session.run("import os; os.listdir('/rw/sub')")).ok
        os.kill(int((await helper_of(node.find(node.ps()[0].pid))).name), signal.SIGKILL)
        result = await session.run("os.listdir('/rw')")
    assert "the helper process that opens its files has ended" in str(result.reason)


@pytest.mark.guarantee("file-calls")
async def test_cpu_time_of_the_helper_counts_as_the_programs(node, top):
    async with node.interpreter(dirs=[Dir(top / "ro", "/ro")]) as session:
        assert (await session.run("import os\nfor _ in range(500): os.listdir('/ro')")).ok
        worker = node.find(node.ps()[0].pid).fiber.worker
        own, helpers = map(scheduled_ns, (worker.pid, worker.helper_pid))
        assert worker.cpu_ns() >= own + helpers > own


async def test_plain_module_gets_the_errors_of_the_helper(node, top):
    async def errno_of(path, oflags=0, **limits):
        dirs = [Dir(top / "ro", "/ro")]
        return await (
            await node.spawn(opening_module(path, oflags), dirs=dirs, limits=Limits(**limits))
        ).wait()

    assert await errno_of("file") == 0
    assert await errno_of("missing") == abi.ENOENT
    assert await errno_of("new", CREATE) == abi.EPERM
