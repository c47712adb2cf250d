"""A confined process attempts operations that are forbidden to a worker."""

import json
import signal
import socket
import subprocess
import sys

import pytest

from wetware.process.reasons import Limit
from wetware.wasm.isolation.guest import _crash_reason
from wetware.wasm.limits import Limits
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER
from wetware.wasm.system.file_rules import has_good_landlock
from wetware.wasm.system.system_calls import build_seccomp_filter

ATTEMPTS = """
import fcntl, json, mmap, os, socket, sys
from types import SimpleNamespace
from wetware.base.system.linux import memfd_create
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.system.file_rules import Directory
from wetware.wasm.limits import Limits

read_only, writable, port, granted, loads_late = json.loads(sys.argv[1])
opened = socket.socket()
left_open, image = os.open(f"{read_only}/file", os.O_RDONLY), OwnedFile(f"{read_only}/file")
directories = [Directory(path, "/x", path == writable) for path in (read_only, writable) if granted and path]

def start_thread():
    try:
        __import__("_thread").start_new_thread(int, ())
    except RuntimeError as error:
        raise OSError from error

attempts = {
    "read what was granted": lambda: open(f"{read_only}/file").read(),
    "write where that was granted": lambda: open(f"{writable or read_only}/new", "w").write("new"),
    "write where it was not": lambda: open(f"{read_only}/new", "w"),
    "read beside": lambda: open(f"{read_only}/../beside").read(),
    "change a mode": lambda: os.fchmod(os.open(f"{writable or read_only}/file", os.O_RDONLY), 0o600),
    "change a time": lambda: os.utime(f"{writable or read_only}/file"),
    "copy an image's descriptor": lambda: os.fchmod(os.dup(image.descriptor), 0o600),
    "connect": lambda: opened.connect(("127.0.0.1", port)),
    "open a socket": socket.socket,
    "start a program": lambda: os.execv("/bin/true", ["true"]),
    "fork": lambda: os.fork() or os._exit(0),
    "start a thread": start_thread,
    "look at its parent": lambda: os.kill(os.getppid(), 0),
    "make code": lambda: mmap.mmap(-1, 4096, mmap.MAP_PRIVATE, mmap.PROT_READ | mmap.PROT_EXEC),
    "make memory that nobody counts": lambda: memfd_create("x"),
    "have a signal sent": lambda: fcntl.fcntl(opened, 8, os.getppid()),
    "take memory": lambda: mmap.mmap(-1, 1 << 20, mmap.MAP_PRIVATE).close(),
    "take shared memory": lambda: mmap.mmap(-1, 1 << 20, mmap.MAP_SHARED),
    "grow a mapping": lambda: mmap.mmap(-1, 4096, mmap.MAP_PRIVATE).resize(1 << 20),
    "set the setuid bit": lambda: os.fchmod(os.open(f"{writable}/file", os.O_RDONLY), 0o4700),
    "read a file that was open": lambda: os.pread(left_open, 1, 0),
    "change the mode of an image": lambda: os.fchmod(image.descriptor, 0o600),
    "lock an image": lambda: fcntl.flock(image.descriptor, fcntl.LOCK_EX),
    "hold many descriptors": lambda: [os.dup(1) for _ in range(900)],
}
confine(SimpleNamespace(limits=Limits(), directories=directories, scans_pages=False, loads_late=loads_late))
done = []
for name, attempt in attempts.items():
    try:
        attempt()
    except OSError as error:
        continue
    done.append(name)
os.write(1, json.dumps(done).encode())
"""


def done_by(read_only, writable, port, *, granted, loads_late=False):
    given = json.dumps([str(read_only), str(writable), port, granted, loads_late])
    child = subprocess.run([sys.executable, "-c", ATTEMPTS, given], stdout=subprocess.PIPE, check=True)
    return json.loads(child.stdout)


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.getsockname()[1]


@pytest.mark.guarantee("process-isolation")
@pytest.mark.skipif(not has_good_landlock(), reason="this kernel has no good Landlock")
def test_confined_process_can_access_only_its_grants(tmp_path, port):
    for name in ("read-only", "writable"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").write_text("content")
    (tmp_path / "beside").write_text("secret")
    assert done_by(tmp_path / "read-only", tmp_path / "writable", port, granted=True) == [
        "read what was granted",
        "write where that was granted",
        "change a mode",
        "change a time",
        "take memory",
    ]


@pytest.mark.skipif(not has_good_landlock(), reason="this kernel has no good Landlock")
def test_file_permissions_cannot_be_changed_without_a_writable_directory(tmp_path, port):
    (tmp_path / "file").write_text("content")
    assert done_by(tmp_path, "", port, granted=True) == ["read what was granted", "take memory"]


def test_confined_process_can_open_no_file_if_no_directory_is_granted(tmp_path, port):
    (tmp_path / "file").write_text("content")
    assert done_by(tmp_path, tmp_path, port, granted=False) == ["take memory"]


@pytest.mark.guarantee("process-isolation")
def test_worker_that_loads_code_gains_nothing_else(tmp_path, port):
    (tmp_path / "file").write_text("content")
    assert done_by(tmp_path, tmp_path, port, granted=False, loads_late=True) == ["make code", "take memory"]


@pytest.mark.skipif(not DIRTY_PAGE_SCANNER.is_supported(), reason="this kernel has no PAGEMAP_SCAN")
def test_reused_worker_can_scan_its_pages_but_use_no_other_ioctl_and_see_no_physical_address():
    program = """
import fcntl, os, socket, termios
from types import SimpleNamespace
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER as scanner, PAGE_BYTES
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.limits import Limits

opened = socket.socket()
confine(SimpleNamespace(limits=Limits(), directories=[], scans_pages=True, loads_late=False))
pagemap = scanner.descriptor()
entry = int.from_bytes(os.pread(pagemap, 8, id(opened) // PAGE_BYTES * 8), "little")
print(scanner.is_supported(), entry >> 63, entry % (1 << 55))
for target, request in (opened, termios.FIONREAD), (pagemap, termios.FIONBIO), (opened, 0xC060_6610):
    try:
        fcntl.ioctl(target, request, bytes(96))
    except PermissionError:
        print("refused")
"""
    found = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert found == "True 1 0\n" + "refused\n" * 3


@pytest.mark.parametrize("machine", ["x86_64", "aarch64"])
@pytest.mark.parametrize("files", [False, True])
def test_seccomp_filter_jumps_stay_in_bounds(machine, files):
    program = build_seccomp_filter(machine, 1, files=files, writable=files, images=[7, 8], pagemap=9)
    code = [program[at : at + 8] for at in range(0, len(program), 8)]
    for place, instruction in enumerate(code):
        # a return has no jump target
        assert place + 1 + max(instruction[2:4]) < len(code) or instruction[0] == 6


ENDLESS = """
from types import SimpleNamespace
from wetware.wasm.isolation import confinement
from wetware.wasm.limits import Limits

confinement._CPU_GRACE_SECONDS = 1
confinement._set_rlimits(SimpleNamespace(limits=Limits(cpu=0), reusable=False))
while True:
    pass
"""


@pytest.mark.slow
def test_cpu_rlimit_signal_is_reported_as_the_cpu_limit():
    """This is the fallback if the node does not stop the worker. It must not be reported as a crash."""
    child = subprocess.run([sys.executable, "-c", ENDLESS], check=False)
    assert child.returncode == -signal.SIGXCPU
    assert _crash_reason(child.returncode, Limits(cpu=0)) == Limit("cpu", None, 0)


ALIASED = """
import mmap, os
from wetware.base.system.linux import memfd_create
from wetware.wasm.unsafe.memory import make_code_read_only

os.write(file := memfd_create("callbacks"), b"a" * mmap.PAGESIZE)
code, alias = mmap.mmap(file, 0, prot=mmap.PROT_READ | mmap.PROT_EXEC), mmap.mmap(file, 0)
make_code_read_only()
alias[:1] = b"b"
os.pwrite(file, b"c", 1)
print(code[:2].decode(), alias[:2].decode())
"""


def test_code_cannot_be_changed_through_a_second_mapping_or_its_file():
    assert subprocess.check_output([sys.executable, "-c", ALIASED], text=True) == "aa ba\n"


REFUSED = """
import asyncio, ctypes, struct, sys
import wetware
from wetware.wasm.system import system_calls as calls

# This filter, which workers inherit, makes one system call fail.
number = int(sys.argv[1]) or calls._SECCOMP_SYSCALL[calls.MACHINE == "aarch64"]
code = calls._assemble([calls._LOAD_NUMBER, *calls._if_any([number], calls._REFUSE), calls._ALLOW])
calls.build_seccomp_filter = lambda *_, **__: code
ctypes.CDLL(None).prctl(38, 1, 0, 0, 0)
calls.restrict_system_calls(files=False)

async def main():
    async with wetware.Node(runners=1) as node:
        print(await (await node.spawn(b'(module (func (export "_start")))', isolation="process")).monitor())

asyncio.run(main())
"""


@pytest.mark.guarantee("process-isolation")
@pytest.mark.slow
def test_guest_does_not_run_if_the_kernel_refuses_seccomp():
    done = subprocess.run([sys.executable, "-c", REFUSED, "0"], capture_output=True, text=True, check=False)
    assert (done.stdout, "cannot confine programs, because it lacks or forbids seccomp" in done.stderr) == (
        "",
        True,
    )


@pytest.mark.slow
@pytest.mark.parametrize("call", ["444", "446"])
def test_guest_runs_with_or_without_a_directory_if_the_kernel_refuses_landlock(call, tmp_path):
    granting = REFUSED.replace('"process"', f'"process", dirs=[wetware.Dir("{tmp_path}")]')
    for source in REFUSED, granting:
        assert (
            subprocess.check_output([sys.executable, "-c", source, call], text=True) == "exited with code 0\n"
        )


def test_refused_seccomp_counts_as_missing():
    source = REFUSED.replace(
        "asyncio.run(main())",
        "from wetware.wasm.system import system_calls; print(system_calls.can_apply_seccomp())",
    )
    assert "False" in subprocess.check_output([sys.executable, "-c", source, "0"], text=True)


THREADED = """
import threading
from types import SimpleNamespace
from wetware.errors import InternalError
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.limits import Limits

threading.Thread(target=threading.Event().wait, daemon=True).start()
try:
    confine(SimpleNamespace(limits=Limits(), directories=[], scans_pages=False, loads_late=False))
except InternalError as error:
    print(error)
"""


def test_multithreaded_process_cannot_be_confined():
    """Other threads could still open every file of the node's user."""
    child = subprocess.run([sys.executable, "-c", THREADED], stdout=subprocess.PIPE, text=True, check=True)
    assert "the worker has 2 threads" in child.stdout
