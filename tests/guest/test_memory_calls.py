"""`memory-call` gives an interpreter the results of the ordinary host functions, with their checks."""

from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.process.reasons import Trapped
from wetware.wasm.component.handles import Handles
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.runtime import typed_hostcall as hostcall
from wetware.wasm.unsafe.memory import Buffer
from wetware.wasm.wasi2 import memory_calls, threads
from wetware.wasm.wasi2.io import OutputStream
from wetware.wasm.wasi2.memory_calls import OPERATIONS, REQUEST

pytestmark = PYTHON_GUESTS

RANDOM_CALLS = """
import os, random, select, socket
rng, log, files = random.Random(seed), [], []
os.chdir(folder)
for number in range(300):
    open("é" * (number % 100) + str(number), "w").close()
server = socket.create_server(("127.0.0.1", 0))
near = socket.create_connection(server.getsockname())
far = server.accept()[0]

def name(): return rng.choice(["a", "b", "c", "d/a", "link", "a/", "none/a", "."])
def file(): return rng.choice(files)
def size(): return rng.choice([0, 1, 100, 70_000, 300_000])
def shown(found): return found.st_mode, found.st_nlink, found.st_mode >> 15 and found.st_size
def opened():
    flags = rng.choice([os.O_RDONLY, os.O_WRONLY, os.O_RDWR, os.O_RDWR])
    flags |= rng.choice([0, os.O_APPEND, os.O_TRUNC])
    files.append(os.open(name(), flags | os.O_CREAT * rng.randrange(2)))
def listed():
    found = list(os.scandir())
    assert all(each.inode() == os.lstat(each.name).st_ino for each in found)
    return sorted((each.name, each.is_dir(follow_symlinks=False), each.is_symlink()) for each in found)
def exchanged(content):
    near.sendall(content)
    return far.recv(len(content), socket.MSG_WAITALL)
calls = [
    *[opened, lambda: os.read(file(), size() % 200_000).hex()[::999]] * 3,
    *[lambda: os.write(file(), rng.randbytes(size()))] * 3,
    *[lambda: os.lseek(file(), rng.choice([0, 5, 99_000]), rng.randrange(3))] * 2,
    lambda: shown(os.fstat(file())), lambda: shown(os.stat(name())), lambda: shown(os.lstat(name())),
    lambda: os.ftruncate(file(), size()), lambda: os.fsync(file()), lambda: os.unlink(name()),
    lambda: os.pread(file(), 9, 3).hex(), lambda: os.pwrite(file(), b"at", 7),
    lambda: os.rename(name(), name()),
    lambda: os.symlink(name(), "link"), lambda: os.readlink(name()), lambda: os.mkdir("d"),
    lambda: files.append(os.dup(file())), lambda: os.close(files.pop(rng.randrange(len(files)))),
    lambda: [len(each) for each in select.select([file()], [file()], [], 0)], lambda: exchanged(b"x").hex(),
]
for step in range(500):
    if not files:
        files.append(os.open("first", os.O_RDWR | os.O_CREAT))
    try:
        log.append((listed if step % 200 == 0 else rng.choice(calls))())
    except OSError as error:
        log.append(f"errno {error.errno}")
log
"""


@pytest.mark.guarantee("memory-requests")
@pytest.mark.slow
@pytest.mark.seeds(range(100), quick=3)
@pytest.mark.parametrize("folder", ["/tmp", "/data"])
async def test_both_routes_give_the_same_results(node, tmp_path, monkeypatch, folder, seed):
    async def run(route):
        (granted := tmp_path / route).mkdir()
        dirs = [wetware.Dir(granted, "/data", writable=True)]
        values = {"seed": seed, "folder": folder}
        result = await node.run(RANDOM_CALLS, values=values, dirs=dirs, isolation="shared")  # it is patched
        assert result.ok, result.stderr
        return result.value

    in_memory = await run("memory")
    monkeypatch.setattr(threads, "confirm_memory_calls", lambda *_: None)  # as on a node of 0.3.0
    monkeypatch.setattr(memory_calls, "_BY_NUMBER", None)
    assert in_memory == await run("ordinary")


STALE = """
import os, threading
file = os.open("f", os.O_RDWR | os.O_CREAT)
thread = threading.Thread(target=os.write, args=(file, b"abc"))
thread.start(), thread.join()
size = os.fstat(file).st_size
os.lseek(file, 1, os.SEEK_SET), os.write(file, b"")
thread = threading.Thread(target=os.write, args=(file, b"X"))
thread.start(), thread.join()
size, open("f").read()
"""


async def test_thread_sees_neither_a_kept_status_nor_misses_a_pending_offset(node):
    assert list((await node.run(STALE)).value) == [3, "aXc"]


class Guest(SimpleNamespace):
    """A process whose memory has one request at 0, and room for a result at 64."""

    def __init__(self, operation, *words):
        self.handles, self.memory, self.written = Handles(HostMemory()), Buffer(4096), []
        output = SimpleNamespace(write=lambda _, content: self.written.append(content) or len(content))
        self.handles.add(OutputStream(output, owned=True), "output-stream")
        self.image_memory = SimpleNamespace(mapping=SimpleNamespace(loan=self.memory))
        self.gathered = self.ending = self.over = self.refused_memory = None
        number = [*OPERATIONS, "unknown"].index(operation)
        self.memory.write(0, REQUEST.pack(number, *words, *[0] * (8 - len(words))))

    def call(self, monkeypatch, address=0):
        """Return whether the request was performed."""
        monkeypatch.setitem(hostcall.CURRENT_FIBERS, hostcall.get_ident(), self)
        threads.THREAD_FUNCTIONS["memory-call"]._on_call(address)
        return self.memory.read_u32(0) != hostcall.MemoryFunction.DECLINED


@pytest.mark.guarantee("memory-requests")
@pytest.mark.parametrize(
    ("address", "request_", "problem"),
    [
        (4090, ("now", 64), "outside its memory"),
        (0, ("now", 4090), "outside its memory"),
        (0, ("write-stream", 64, 1, 4090, 10), "outside its memory"),
        (0, ("write-stream", 64, 2, 0, 10), "unknown, closed or of another type"),
        (0, ("read-file", 64, 1, 128, 10), "unknown, closed or of another type"),
        (0, ("drop", 64, 2), "unknown or already closed"),
    ],
)
def test_invalid_request_ends_only_its_process(monkeypatch, address, request_, problem):
    guest = Guest(*request_)
    with pytest.raises(Exception):  # noqa: B017, PT011 - the callback turns any exception into a trap
        guest.call(monkeypatch, address)
    assert isinstance(guest.over, Trapped)
    assert problem in str(guest.over)
    assert not guest.written


@pytest.mark.guarantee("memory-requests")
def test_request_is_declined_for_a_process_that_is_ending(monkeypatch):
    running, ending = (Guest("write-stream", 64, 1, 128, 2) for _ in range(2))
    ending.ending = Trapped("killed")
    assert (running.call(monkeypatch), running.written) == (True, [b"\0\0"])
    assert (ending.call(monkeypatch), ending.written) == (False, [])


@pytest.mark.parametrize("request_", [("unknown",), ("write-stream", 64, 1, 0, 1 << 20)])
def test_unknown_or_oversized_request_is_left_to_the_ordinary_call(monkeypatch, request_):
    assert not Guest(*request_).call(monkeypatch)


def test_operations_keep_the_numbers_that_saved_interpreters_use():
    assert " ".join(OPERATIONS).startswith(
        "open describe describe-at seek read-file write-file unlink sync read-link list read-stream "
        "check-write write-stream flush drop now"
    )
