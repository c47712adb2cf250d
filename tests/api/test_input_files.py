"""A step's files and large bytes arrive raw, and either all of them or none."""

import asyncio
import hashlib
import random
import tracemalloc

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS

from wetware import LimitError, LocalError, Node
from wetware.base.guest_protocol import snippet_request
from wetware.sandbox import uploads

pytestmark = PYTHON_GUESTS
BLOCKING = pytest.mark.parametrize("form", ["blocking"])

MIB = 1 << 20
DATA = random.Random(1).randbytes(3 * MIB + 17)
DIGEST = hashlib.md5(DATA).hexdigest()
DIGEST_OF_FILE = "import hashlib; hashlib.md5(open('in/a', 'rb').read()).hexdigest()"
LISTING = "import glob; {p: open(p).read(9) for p in glob.glob('d/**/*.*', recursive=True)}, glob.glob('d/*')"


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


@pytest.mark.slow
@BLOCKING
def test_files_and_bytes_of_any_size_arrive_whole(sandbox):
    sizes = [0, 1, 65_535, 65_536, 65_537, 262_144, 300_001]
    files = {f"in/{size}": DATA[:size] for size in sizes} | {"in/a": DATA, "/tmp/é": "é"}
    values = {"v": [DATA[:70_000], {"$part": 0}, {1: bytearray(DATA[9:80_000])}, DATA[:70_000]]}
    with sandbox() as box:
        result = box.run(
            "import sys; v, sys.stdin.buffer.read()", files=files, values=values, stdin=DATA[:MIB]
        )
        assert (result.value, result.files) == ((values["v"], DATA[:MIB]), {})
        assert box.run(DIGEST_OF_FILE).value == DIGEST
        box.files.write("in/a", DATA[::-1])
        assert box.files.read("in/a") == DATA[::-1]
        assert [box.files.read(f"in/{size}") for size in sizes] == [DATA[:size] for size in sizes]
        assert box.files.read("/tmp/é") == "é".encode()


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_input_files_need_no_memory_in_the_interpreter(node, isolation):
    options = {"limits": {"memory": 128 * MIB, "files": 64 * MIB}, "isolation": isolation}
    files, source = {"a": DATA * 20}, "import os, sys; os.path.getsize('a'), sys.stdin.read()"
    assert (await node.run(source, files=files, stdin="x", **options)).value == (20 * len(DATA), "x")
    async with node.interpreter(files=files, values={"v": DATA}, **options) as python:
        assert (await python.run(source)).value == (20 * len(DATA), "")
        assert (await python.run("len(v)")).value == len(DATA)


@pytest.mark.slow
async def test_file_goes_in_and_out_of_a_run_with_twice_its_size(node):
    files, limits = {"a": DATA * 10}, {"files": 32 * MIB}
    await node.run("1", files={"a": DATA}, isolation="process")
    tracemalloc.start()
    try:
        result = await node.run(
            "import os; os.rename('a', 'b')", files=files, limits=limits, isolation="process"
        )
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert result.files == {"b": files["a"]}
    assert peak < 2.3 * len(files["a"])  # a growing buffer has spare capacity, which is never touched


@pytest.mark.slow
def test_remote_run_takes_large_files(cluster):
    node = cluster.wait(cluster.ada.reached())
    result = cluster.wait(node.run(DIGEST_OF_FILE, files={"in/a": DATA}))
    assert result.value == DIGEST


@pytest.mark.slow
@BLOCKING
def test_input_is_in_the_working_directory_of_every_kind_of_sandbox(sandbox):
    with sandbox(env={"PWD": "/app"}) as box:
        source = "import glob, helper, os; [helper.x, glob.glob('*/*'), os.path.exists('/helper.py')]"
        assert box.run(source, files={"helper.py": "x = 1", "in/a": ""}).value == [1, ["in/a"], False]


@pytest.mark.guarantee("input-files")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_refused_inputs_leave_the_session_as_it_was(node, isolation):
    limits = {"memory": 96 * MIB, "files": 4 * MIB}
    async with node.interpreter(limits=limits, isolation=isolation, values={"v": 1}) as python:
        await python.run("", files={"d/old.txt": "old", "full": DATA})
        for files, value, error, text in [
            ({"more": DATA}, DATA, LimitError, "limit `files`"),
            ({"/tmp/more": bytes(100 * MIB), "after": "x"}, 2, LimitError, "limit `memory`"),
            ({}, bytes(100 * MIB), LimitError, "limit `memory`"),
            ({"d/old.txt/below": ""}, 2, LocalError, "'/d/old.txt/below' cannot be written: not-directory"),
            ({"d/new": ""}, 2, LocalError, "'/d/new' cannot be written: is-directory"),
            ({"/dev/more": ""}, 2, LocalError, "read-only; use a name such as '/tmp/more'"),
            ({"d/other/" + "x" * 256: ""}, 2, LocalError, "cannot be written: name-too-long"),
            ({"x/" * 3000: DATA}, 2, LocalError, "a file name has 6000 bytes"),
            ({"\ud800": ""}, 2, LocalError, "is not UTF-8"),
        ]:
            given = {"d/old.txt": "new", "d/new/new.txt": "new", **files}
            with pytest.raises(error, match=text):
                await python.run("v = 3", files=given, values={"v": value})
            result = await python.run(LISTING + ", v")
            assert (result.value, result.files) == (({"d/old.txt": "old"}, ["d/old.txt"], 1), {})
        # What a replaced file frees counts, in any order.
        assert (await python.run("v", files={"more": DATA, "full": ""})).value == 1


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_neither_a_timeout_nor_a_cancellation_cuts_an_upload(node, isolation, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS", 0.0)
    monkeypatch.setattr(uploads, "_MIN_BYTES_PER_SECOND", 1000)
    async with node.interpreter(isolation=isolation, values={"v": 1}) as python:
        await python.run("")
        stdin, has_begun = python._owner.running.steps.process.stdin, asyncio.Event()
        real = type(stdin).write

        async def write_slowly(self, content):
            has_begun.set()
            await asyncio.sleep(0.05)
            await real(self, content)

        monkeypatch.setattr(type(stdin), "write", write_slowly)
        step = asyncio.create_task(
            python.run("v = 2", files={"in/a": DATA}, values={"w": DATA}, timeout=0.01)
        )
        await has_begun.wait()
        step.cancel()
        await asyncio.wait([step])
        assert (await python.run(DIGEST_OF_FILE + ", v")).value == (DIGEST, 1)


@pytest.mark.slow
async def test_interpreter_without_uploads_gets_text_and_refuses_what_would_end_it(node, monkeypatch):
    monkeypatch.setattr(snippet_request, "VERSION_WITHOUT_UPLOADS", snippet_request.VERSION)
    monkeypatch.setattr(uploads, "_MAX_FILE_TEXT_BYTES", 5 * MIB)
    async with node.interpreter(files={"in/a": DATA}) as python:
        assert (await python.run(DIGEST_OF_FILE + ", len(v)", values={"v": DATA})).value == (
            DIGEST,
            len(DATA),
        )
        assert not python.guest.takes_uploads
        with pytest.raises(LimitError, match=r"use `files\.write`"):
            await python.run("", files={"b": b"\xff" * 3 * MIB})
        assert (await python.run("len(v)", files={"b": b"a" * 3 * MIB})).value == len(DATA)


@pytest.mark.slow
async def test_resumed_session_takes_a_large_file_without_its_memory(node):
    limits = {"memory": 128 * MIB, "files": 64 * MIB}
    async with node.interpreter(limits=limits, values={"kept": 1}) as python:
        saved = await python.save()
    async with node.interpreter(start=saved, limits=limits, files={"a": DATA * 10}) as python:
        result = await python.run("import os; kept, os.path.getsize('a')")
    assert (list(result.value), result.files) == ([1, 10 * len(DATA)], {})


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_input_file_that_a_grant_would_hide_is_refused(node, isolation, tmp_path):
    (tmp_path / "old").write_bytes(DATA)
    (tmp_path / "folder").mkdir()
    async with node.interpreter(dirs={"/g": tmp_path}, isolation=isolation) as python:
        for name, content in [("/g/old", DATA[:-1] + b"x"), ("g//./old", ""), ("g/folder", ""), ("g", "")]:
            with pytest.raises(LocalError, match="a granted directory has other content"):
                await python.run("", files={"first": "", name: content})
        source = "import os; open('/new').read(), len(open('/g/old', 'rb').read()), os.path.exists('first')"
        result = await python.run(source, files={"/new": "x", "/g/old": DATA})
        assert result.value == ("x", len(DATA), False)


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_write_beyond_a_limit_leaves_the_files_as_they_were(node, isolation):
    async with node.interpreter(limits={"files": 4 * MIB}, isolation=isolation) as python:
        await python.files.write("d/old.txt", "old")
        for size in 2 * MIB, 200_000:  # with several chunks, and with one
            await python.files.write("filler", bytes(4 * MIB - size + 1000))
            for path in "d/old.txt", "d/new.txt":
                with pytest.raises(OSError, match="No space left"):
                    await python.files.write(path, DATA[:size])
                assert (await python.run(LISTING)).value == ({"d/old.txt": "old"}, ["d/old.txt"])
        await python.files.write("filler", DATA)  # what the old content frees counts
        assert await python.files.read("filler") == DATA
        await python.run("import os; os.symlink('target', 'link')")
        with pytest.raises(OSError, match="No space left"):
            await python.files.write("link", DATA)
        assert (await python.files.readlink("link"), await python.files.read("link")) == ("target", b"")


@pytest.mark.slow
async def test_file_can_be_replaced_when_the_memory_is_nearly_full(node):
    fill = "held = []\ntry:\n while True: held.append(bytes(1 << 20))\nexcept MemoryError: del held[-2:]"
    async with node.interpreter(limits={"memory": 128 * MIB, "files": 64 * MIB}) as python:
        await python.files.write("a", bytes(7 * len(DATA)))
        await python.run(fill)
        await python.files.write("a", DATA * 6)
        assert await python.files.read("a") == DATA * 6
