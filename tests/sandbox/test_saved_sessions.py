"""Saved and forked sessions keep all their state. State that cannot be saved is named in an error."""

import asyncio
import contextlib
import gc
import json
import os
import random
import socket
import struct
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from session_parts import steps_of

from wetware import Dir, Limits, Node
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.sandbox.snapshots.session_files import SessionFiles
from wetware.services.blobs.client import Blobs
from wetware.wasm.files.file_tree import FileTree, SavedFile, StorageSpace
from wetware.wasm.files.saved_files import SavedFiles
from wetware.wasm.isolation.messages import MessageError
from wetware.wasm.isolation.worker_snapshot import WorkerSnapshot, create_snapshot_file
from wetware.wasm.memory import memory_image
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.python.session_format import (
    PROGRAM_PATH,
    InvalidSessionError,
    SessionDescription,
    decode,
    encode,
)

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path / "blobs") as running:
        yield running
        assert running.ps() == [], "something was left running"


BEGIN = """
import asyncio, random, sqlite3, tempfile, time

class Agent:
    def __init__(self): self.steps = []
    def step(self, name): self.steps.append(name); return self.steps

def count():
    number = 0
    while True:
        number += 1
        yield number

async def later():
    await asyncio.sleep(0.01)
    return "later"

agent, numbers, double = Agent(), count(), lambda x: 2 * x
agent.step("first"); next(numbers)
waiting = asyncio.ensure_future(later())
await asyncio.sleep(0)
file = open("a.txt", "w+"); file.write("one ")
nameless = tempfile.TemporaryFile(); nameless.write(b"nameless")
database = sqlite3.connect("a.db"); database.execute("create table t (x)"); database.commit()
"""
GO_ON = """
database.execute("insert into t values (1)"); database.commit()
file.write("two"); file.seek(0); nameless.seek(0)
[agent.step("next"), next(numbers), double(4), await waiting, file.read(), nameless.read(),
 database.execute("select count(*) from t").fetchall()[0][0]]
"""
EXPECTED = [["first", "next"], 2, 8, "later", "one two", b"nameless", 1]


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_all_state_survives_save_and_fork(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        assert (await python.run(BEGIN)).ok
        saved = await python.save()
        for fork in await python.fork(2):
            async with fork:
                result = await fork.run(GO_ON)
                assert result.value == EXPECTED, result.stderr
        assert (await python.run(GO_ON)).value == EXPECTED  # the forks have not changed the original
    for how in ("shared", "process"):  # nor the saved state
        async with node.interpreter(start=saved, isolation=how) as python:
            result = await python.run(GO_ON)
            assert result.value == EXPECTED, result.stderr
            assert (await python.run("next(numbers)")).value == 3


@pytest.mark.search
async def test_each_fork_gets_a_new_random_seed_unless_same_random_is_set(node):
    async with node.interpreter() as python:
        await python.run("import random")
        forks = [*await python.fork(2), *await python.fork(2, same_random=True), python]
        one, two, three, four, first = [(await fork.run("random.random()")).value for fork in forks]
        assert len({one, two, first}) == 3
        assert three == four == first
        for fork in forks:
            await fork.close()


@pytest.mark.slow
async def test_monotonic_clock_and_cpu_time_are_not_reset_when_a_session_resumes(node):
    async with node.interpreter(limits=Limits(cpu="60s")) as python:
        await python.run("import time\nfor _ in range(10**6): pass\nbegan = time.monotonic()")
        saved = await python.save()
        used = steps_of(python).process.info().cpu
    await asyncio.sleep(0.3)
    async with node.interpreter(start=saved) as python:
        assert (await python.run("time.monotonic() - began")).value >= 0
        assert steps_of(python).process.info().cpu > used / 2 > 0


@pytest.mark.slow
async def test_capabilities_are_granted_again_on_resume(node):
    def price():
        return 1

    async with node.interpreter(capabilities={"price": price, "stock": lambda: 5}) as python:
        await python.run("old = price\nawait old()")
        saved = await python.save()
        assert (await python.run("await old()")).value == 1
    async with node.interpreter(start=saved, capabilities={"price": lambda: 2}) as python:
        assert (await python.run("[await old(), await price()]")).value == [2, 2]
        result = await python.run("await stock()")
        assert "no capability 'stock' was granted; granted by name: price" in result.stderr


@pytest.mark.slow
async def test_unsavable_open_file_is_named_in_the_error(node, tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data/a.csv").write_text("a,b\n" * 10_000)
    granted = [Dir(tmp_path / "data", "/data")]
    async with node.interpreter(dirs=granted) as python:
        assert (await python.run("file = open('/data/a.csv'); file.readline()")).value == "a,b\n"
        [fork] = await python.fork()
        async with fork:
            result = await fork.run("new = open('/data/a.csv')\nfor line in file: pass")
            assert (
                "OSError: /data/a.csv was open when this session was saved, and could not be restored"
                in result.stderr
            )
            assert (await fork.run("new.readline()")).value == "a,b\n"
        assert (await python.run("file.readline()")).value == "a,b\n"


WAITING = """
import asyncio

async def work():
    log.append("begun")
    try:
        async with lock:
            log.append(await queue.get())
            return await answer
    finally:
        log.append("over")

log, queue, lock = [], asyncio.Queue(), asyncio.Lock()
answer = asyncio.get_event_loop().create_future()
tasks = [asyncio.create_task(work()), asyncio.ensure_future(work())]
both = asyncio.gather(*tasks)
"""


@pytest.mark.slow
async def test_waiting_asyncio_tasks_continue_after_their_session_is_saved_and_resumed(node):
    """The tasks are started without `await`, and the session is saved after each snippet."""
    start = None
    for snippet, log in (
        (WAITING, []),
        ("await asyncio.sleep(0)", ["begun", "begun"]),
        ("queue.put_nowait(1)", ["begun", "begun"]),
        ("await asyncio.sleep(0)\nawait asyncio.sleep(0)", ["begun", "begun", 1]),
        ("answer.set_result(5); queue.put_nowait(2)", ["begun", "begun", 1]),
    ):
        async with node.interpreter(start=start) as python:
            result = await python.run(snippet)
            assert result.ok, result.stderr
            assert (await python.run("log")).value == log
            start = str(await python.save())
    async with node.interpreter(start=start) as python:
        assert (await python.run("await both, log")).value == (
            [5, 5],
            ["begun", "begun", 1, "over", 2, "over"],
        )


CONNECTED = """
import asyncio, socket

async def receive():
    connection = socket.create_connection(("127.0.0.1", port))
    connection.setblocking(False)
    connected.append(1)
    return await asyncio.get_running_loop().sock_recv(connection, 10)

async def stream():
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"?")
    connected.append(1)
    return await reader.read(10)

async def connect():
    return await asyncio.open_connection("127.0.0.1", full_port)

connected = []
tasks = [asyncio.create_task(each()) for each in (receive, stream)]
while len(connected) < 2: await asyncio.sleep(0.001)
tasks.append(asyncio.create_task(connect()))
await asyncio.sleep(0)
"""


@pytest.fixture
def full_port():
    """Provide a port whose backlog is full, so that an attempt to connect stays in progress."""
    with (
        socket.create_server(("127.0.0.1", 0), backlog=0) as listener,
        socket.create_connection(listener.getsockname()),
    ):
        yield listener.getsockname()[1]


@pytest.mark.slow
async def test_tasks_waiting_on_a_connection_get_an_error(node, full_port):
    """The error says that the connection was not saved, and the session can reconnect."""

    writers = []

    async def serve(reader, writer):
        writers.append(writer)
        if await reader.read(1) == b"!":
            writer.write(b"yes")
            writer.write_eof()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    granted = {"tcp": [f"127.0.0.1:{port}", f"127.0.0.1:{full_port}"]}
    async with node.interpreter(**granted, values={"port": port, "full_port": full_port}) as python:
        result = await python.run(CONNECTED)
        assert result.ok, result.stderr
        [fork] = await python.fork()
        async with fork:
            result = await fork.run(
                "[str(each) for each in await asyncio.gather(*tasks, return_exceptions=True)]"
            )
            assert len(result.value) == 3, result.stderr
            for told in result.value:
                assert "did not survive saving the session: connect again" in told
            result = await fork.run(
                "reader, writer = await asyncio.open_connection('127.0.0.1', port)\n"
                "writer.write(b'!')\nawait reader.read(10)"
            )
            assert result.value == b"yes", result.stderr
    server.close()
    for writer in writers:
        writer.close()
        with contextlib.suppress(ConnectionError):
            await writer.wait_closed()


@pytest.mark.slow
async def test_limits_are_saved_and_can_only_be_lowered(node):
    async with node.interpreter(limits=Limits(memory="128MiB")) as python:
        await python.run("x = bytearray(20 << 20)")
        saved = await python.save()

    async def begin(**given):
        async with node.interpreter(start=saved, **given):
            pass

    with pytest.raises(LocalError, match="memory=134217728, and this limit can only be lowered"):
        await begin(limits=Limits(memory="200MiB"))
    with pytest.raises(LimitError, match="MiB of memory, and the limit is 64 MiB"):
        await begin(limits=Limits(memory="64MiB"))
    with pytest.raises(LocalError, match="cannot change the option `packages`"):
        await begin(packages=["jinja2"])
    async with node.interpreter(start=saved) as python:
        result = await python.run("y = bytearray(100 << 20)")
        assert result.reason.which == "memory"
        assert (await python.run("len(x)")).value == 20 << 20


@pytest.mark.slow
async def test_session_resumes_on_another_node(node, tmp_path):
    """It resumes both from the session object, and by name as after a restart."""
    async with node.interpreter(imports=["decimal"]) as python:
        assert (await python.run(BEGIN)).ok
        saved = await python.save()
    for start in (saved, str(saved)):
        async with Node(blob_dir=tmp_path / "other") as other, other.interpreter(start=start) as python:
            result = await python.run(GO_ON)
            assert result.value == EXPECTED, result.stderr
            again = await python.save()
    async with Node(blob_dir=tmp_path / "other") as other, other.interpreter(start=again.cid) as python:
        assert (await python.run("[next(numbers), agent.step('last')]")).value == [
            3,
            ["first", "next", "last"],
        ]


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_chain_of_saves_stores_only_changed_pages(node, tmp_path, monkeypatch, isolation):
    """Each state shares the unchanged pages of all earlier ones."""
    monkeypatch.setattr(memory_image, "MAX_OVERLAY_FILES", 8)
    async with node.interpreter(isolation=isolation) as python:
        await python.run("table = bytearray(b'x' * (8 << 20)); number = 0")
        first = await python.save()
        before = await used(tmp_path)
        for _ in range(12):
            await python.run("number += 1")
            saved = await python.save()
        assert await used(tmp_path) - before < 12 * (1 << 20)
        assert len(saved.blob.files) <= 8 + 5
    for start, number in ((first, 0), (saved, 12)):
        async with node.interpreter(start=str(start)) as python:
            assert (await python.run("[number, len(table), table[-1]]")).value == [number, 8 << 20, ord("x")]


@pytest.mark.slow
async def test_isolated_save_has_pages_that_returned_to_their_first_content(node):
    async with node.interpreter(isolation="process") as python:
        await python.run("table = bytearray(b'x') * (8 << 20)")
        await python.save()
        await python.run("memoryview(table)[:] = bytes(8 << 20)")
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        assert (await python.run("table.count(0)")).value == 8 << 20


async def used(folder):
    return sum(path.stat().st_blocks * 512 for path in (folder / "blobs" / "contents").iterdir())


@pytest.mark.slow
async def test_saved_session_cannot_be_read_by_another_account(node):
    async with node.interpreter() as python:
        saved = await python.save()
    others = Blobs(node.guests.blobs.create_handle("ada"))
    assert await others.list() == []
    with pytest.raises(RemoteError, match="is not on this node"):
        await others.read(saved.cid, "session.json")
    assert await node.blobs.read(saved.cid, "session.json")


@pytest.mark.slow
async def test_damaged_or_forged_saved_session_does_not_harm_the_node(node, tmp_path):
    async with node.interpreter() as python:
        await python.run("x = 1")
        saved = await python.save()

    async def go_on(cid, **options):
        async with node.interpreter(start=cid) as python:
            return await python.run("x", **options)

    copy = await node.blobs.save(saved.cid, tmp_path / "copy")
    assert (await go_on(await node.blobs.put(copy))).value == 1
    description = (copy / "session.json").read_text()
    (copy / "session.json").write_text(
        json.dumps(json.loads(description) | {"version": 2, "files": [["dev/a", 9, 0, 0]]})
    )
    async with node.interpreter(start=await node.blobs.put(copy)) as python:
        result = await python.run("open('a', 'w')")
    assert "the files of the saved session cannot be restored: read-only" in str(result.reason)
    (copy / "session.json").write_text(json.dumps(json.loads(description) | {"pages": []}))
    with pytest.raises(InvalidSessionError, match="not a saved session, or it is corrupt"):
        await go_on(await node.blobs.put(copy))
    (copy / "session.json").write_text(description)
    pages = copy / "pages" / "0"
    content = pages.read_bytes()
    pages.write_bytes(random.Random(1).randbytes(len(content)))
    result = await go_on(await node.blobs.put(copy), timeout=2)  # it may loop forever
    assert not result.ok, "it has run in a memory of random bytes"
    pages.write_bytes(content[:PAGE_BYTES])
    with pytest.raises(InvalidSessionError, match="not a saved session, or it is corrupt"):
        await go_on(await node.blobs.put(copy))
    pages.write_bytes(content)
    (copy / "interpreter.wasm").write_bytes(b"\0asm\r\0\1\0")
    with pytest.raises(LocalError, match="no interpreter that can run here"):
        await go_on(await node.blobs.put(copy))
    (copy / "interpreter.wasm").unlink()
    with pytest.raises(InvalidSessionError, match=r"has no file interpreter\.wasm"):
        await go_on(await node.blobs.put(copy))
    kept = (
        tmp_path
        / "blobs"
        / "contents"
        / next(entry.content.key for entry in saved.blob.content.manifest.entries if entry.path == "pages/0")
    )
    kept.write_bytes(content[:-1] + b"?")
    with pytest.raises(InvalidSessionError, match="damaged: its file pages/0 has changed"):
        await go_on(saved.cid)
    assert (await node.run("1")).value == 1


@pytest.mark.slow
async def test_compromised_worker_cannot_forge_saved_state(node):
    """The state that the worker describes is refused unless it lies within the worker's own file."""
    async with node.interpreter(isolation="process") as python:
        program, file = steps_of(python).process.fiber.program, create_snapshot_file(Limits(memory="64MiB"))
        for sizes in [(1 << 40, 8), (8, 1 << 30)]:
            with pytest.raises(MessageError):
                WorkerSnapshot(program, file, struct.pack("<2Q", *sizes), [])
        with pytest.raises(LocalError, match="cannot be saved: no room"):
            WorkerSnapshot(program, file, b" " * 32 + b"no room", [])
        with pytest.raises(InvalidSessionError):
            WorkerSnapshot(program, file, struct.pack("<2Q", PAGE_BYTES, 100), []).state()
        with pytest.raises(PermissionError):
            os.ftruncate(file.descriptor, 0)


@pytest.mark.search
@pytest.mark.slow
def test_mutated_session_metadata_is_refused_or_refers_only_to_saved_memory_and_files():
    """An accepted description refers only to its own memory and files."""
    rng = random.Random(7)
    files = [SavedFile("a", 2, 5, b"12"), SavedFile("b", 3, 5, None), SavedFile("b/c", 4, 5, "a")]
    good = SessionDescription("python", 4 << 16, [(1, 2, 0, 0), (9, 1, 1, 3)], files, 5, 6, Limits(cpu=1))
    sizes = {"pages/0": 2 * PAGE_BYTES, "pages/1": 4 * PAGE_BYTES}
    listed = json.loads(encode(good)) | {"files": [["a", 2, 5, 2], ["b", 3, 5, None], ["b/c", 4, 5, "a"]]}
    stored = json.dumps(listed).encode()  # without packs, as earlier formats have saved it
    assert decode(stored, b"12", 3 << 16, sizes) == good
    strange = [-1, 0, 1, 3, 1 << 40, 1 << 70, 0.5, "", "x", "../x", "b", None, True, [], {}, [[0, 1, 0, 0]]]
    passed = 0
    for _ in range(3000):
        tree = json.loads(stored)
        for _ in range(rng.choice((1, 1, 2))):
            change(tree, rng, strange)
        try:
            found = decode(json.dumps(tree).encode(), b"12", 3 << 16, sizes)
        except LocalError:
            continue
        passed += 1
        end = 0
        for begin, count, file, first in found.pages:
            assert end <= begin
            assert (end := begin + count) * PAGE_BYTES <= found.memory <= 1 << 32
            assert (first + count) * PAGE_BYTES <= sizes[f"pages/{file}"]
        tree = FileTree(StorageSpace(), lambda _more: True)
        tree.restore(SavedFiles.of_paths(found.files))
    assert 0 < passed < 3000


def change(tree, rng, strange):
    """Replace a value somewhere in a tree of JSON."""
    while True:
        keys = list(tree) if isinstance(tree, dict) else range(len(tree))
        if not keys:
            return
        key = rng.choice(list(keys))
        if isinstance(tree[key], dict | list) and rng.random() < 0.8:
            tree = tree[key]
            continue
        tree[key] = rng.choice(strange)
        return


@pytest.mark.nightly
@pytest.mark.timeout(1800)
async def test_session_resumes_with_the_interpreter_build_that_saved_it(tmp_path):
    """The two nodes have interpreters with different initial memories."""
    script = tmp_path / "begin.py"
    script.write_text(
        "import asyncio, sys, wetware\n"
        "from pathlib import Path\n"
        "async def main():\n"
        "    async with wetware.Node(blob_dir=Path(sys.argv[1])) as node, node.interpreter() as python:\n"
        f"        assert (await python.run({BEGIN!r})).ok\n"
        "        print(await python.save())\n"
        "asyncio.run(main())\n"
    )
    apart = {**os.environ, "WW_CACHE": str(tmp_path / "cache")}
    command = sys.executable, script, tmp_path / "blobs"
    made = await asyncio.to_thread(subprocess.run, command, env=apart, capture_output=True, text=True)
    assert made.returncode == 0, made.stderr
    start = made.stdout.strip()
    async with Node(blob_dir=tmp_path / "blobs") as node, node.interpreter(start=start) as python:
        result = await python.run(GO_ON)
        assert result.value == EXPECTED, result.stderr
        async with node.interpreter() as own:
            assert content_of(own) != content_of(python)


def content_of(python):
    """Return the initial memory of a session's interpreter."""
    image = steps_of(python).process.fiber.program.runner.parts.image
    return os.pread(image.fileno(), image.size, 0)


@ISOLATED_TOO
@pytest.mark.slow
async def test_files_that_hold_session_memory_are_closed_without_garbage_collection(tmp_path):
    """Sessions hold page files open, so a program that rarely collects would run out of descriptors."""
    # The nodes of earlier tests can become garbage at any time, for example when a cache drops an entry.
    earlier = {each for each in gc.get_objects() if type(each) is OwnedFile}
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter() as python:
            saved = await python.save()
        gc.collect()
        gc.disable()
        try:
            for _ in range(5):
                async with node.interpreter(start=str(saved)) as python:
                    await python.run("1")
                    before, saved = saved, await python.save()
                await node.sessions.remove(before)
            gc.set_debug(gc.DEBUG_SAVEALL)
            gc.collect()
            assert not {each for each in gc.garbage if type(each) is OwnedFile} - earlier
        finally:
            gc.set_debug(0)
            gc.garbage.clear()
            gc.enable()


@pytest.mark.slow
async def test_sessions_that_wake_after_a_restart_read_and_unpack_their_program_once(tmp_path, monkeypatch):
    async with Node(blob_dir=tmp_path) as node:
        for name in "ab":
            async with node.interpreter(keep=name) as python:
                await python.run(f"x = {name!r}")
    read, content = [], SessionFiles.content
    monkeypatch.setattr(
        SessionFiles, "content", lambda files, path: read.append(path) or content(files, path)
    )
    async with (
        Node(blob_dir=tmp_path) as node,
        node.interpreter(keep="a") as a,
        node.interpreter(keep="b") as b,
    ):
        assert [(await each.run("x")).value for each in (a, b)] == ["a", "b"]
    assert read.count(PROGRAM_PATH) == 1
