"""Isolated runs start from an image with preloaded modules, and read their packages from a sealed file."""

import asyncio
import fcntl
import os
import pickle
import struct
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel
from waiting import until

from wetware import Limits, Node
from wetware.base.guest_protocol.job_protocol import JOB_INFO_VARIABLE
from wetware.base.guest_protocol.snippet_request import JOB_VARIABLE
from wetware.errors import LocalError
from wetware.host.client_session import ClientSession
from wetware.host.executor_capability import ExecutorFacade
from wetware.process.reasons import Exited, Limit
from wetware.sandbox.packages import program_with_packages
from wetware.spawn.options import Options
from wetware.wasm.compiling.spawner import Spawner
from wetware.wasm.files.tree_paths import walk
from wetware.wasm.isolation import code as worker_code
from wetware.wasm.isolation import start_images
from wetware.wasm.isolation.code import charge_until_freed
from wetware.wasm.isolation.image_transfer import ImageTransfer
from wetware.wasm.isolation.sealed_files import SealedFiles, seal_files
from wetware.wasm.memory.node_memory import NodeMemory
from wetware.wasm.python.import_inputs import UNKNOWN_INPUTS, ImportInputs, join_names, native_variables
from wetware.wasm.python.program_files import ProgramFiles

pytestmark = OTHER_MODE_NIGHTLY

F_GET_SEALS, ALL_SEALS = 1034, 15
MODULE = """
import logging, os, random, sys, tempfile
os.listdir(os.path.dirname(__file__))
mark = os.urandom(8).hex()
mode, home = os.environ.get("MODE"), os.environ.get("HOME")
configured = os.path.exists("/config/file")
table = bytearray(b"0123456789abcdef" * (1 << 20))
print("imported", sys.stdout.isatty())
log, out = logging.getLogger("own"), sys.stdout.buffer
log.addHandler(logging.StreamHandler())
"""
SEEN = "import own\n[own.mark, own.mode, own.home, own.configured]"


@pytest.fixture
def needs(tmp_path):
    make_wheel(tmp_path / "wheels", "own", files={"own.py": MODULE, "own.txt": "caf\xe9"})
    return {"packages": ["own", tmp_path / "wheels"], "imports": ["own"], "isolation": "process"}


def test_sealed_files_equal_the_originals_and_cannot_be_changed():
    names = ["__main__.py", "a/b.py", "a/empty", "a/\xe9/c.bin", "deep/" * 190 + "x", "x/" * 499 + "y"]
    contents = {name: b"" if "empty" in name else name.encode() + b"\xff\0" for name in names}
    original = ProgramFiles(
        [(name.encode(), each.decode("latin-1").encode()) for name, each in contents.items()]
    )
    file = seal_files(original.encoded)
    sealed = SealedFiles(f"/proc/self/fd/{file.descriptor}")
    assert fcntl.fcntl(file.descriptor, F_GET_SEALS) & ALL_SEALS == ALL_SEALS
    expected, found = (
        [(path, node.inode, node.kind, node.size) for path, node in walk("", each.folder)]
        for each in (original, sealed)
    )
    assert (found, sealed.to_load) == (expected, original.to_load)
    for name in (*names, "a", "a/b.py/c", "missing", ""):
        assert sealed.read(name) == original.read(name) == contents.get(name, b"")


@pytest.mark.guarantee("shared-imports")
@ISOLATED_TOO
@pytest.mark.parametrize(
    ("size", "names"), [(0, 0), (1 << 16, 0), ((1 << 17) + 4096, 0), (5 << 16, 0), (1 << 17, 1 << 40)]
)
def test_forged_report_of_an_image_is_refused(size, names):
    transfer = ImageTransfer(1 << 17, 1 << 18)
    descriptor = transfer.file.descriptor
    os.pwrite(descriptor, struct.pack("<2Q", size, names), os.fstat(descriptor).st_size - 16)
    with pytest.raises(LocalError, match="no valid memory image"):
        transfer.read_report()


@pytest.mark.guarantee("shared-imports")
@ISOLATED_TOO
def test_image_is_out_of_its_workers_reach():
    transfer = ImageTransfer(1 << 16, 1 << 18)
    os.write(transfer.file.descriptor, b"first")
    image = transfer.copy_image(1 << 16, UNKNOWN_INPUTS)
    os.pwrite(transfer.file.descriptor, b"later", 0)
    assert os.pread(image.descriptor, 1 << 20, 0) == b"first".ljust(1 << 16, b"\0")
    assert fcntl.fcntl(image.descriptor, F_GET_SEALS) & ALL_SEALS == ALL_SEALS
    with pytest.raises(PermissionError):
        os.ftruncate(transfer.file.descriptor, 1 << 30)


def test_image_suits_only_runs_that_agree_with_what_the_imports_have_read():
    native = native_variables([b"getenv\0NPY_MODE\0", b"\0UNREAD\0"])
    inputs = ImportInputs(join_names([b"HOME", b"TZPATH", b"/config"]), "/home", native)
    home = {"HOME": "/home"}
    assert inputs.match({**home, "UNREAD": "1", "PATH": "/bin"}, ["/data", "/mnt/config"])
    for variables in (
        {},
        {"HOME": "/"},
        {**home, "NPY_MODE": ""},
        {**home, "MODE": ""},
        {**home, "TZ": "UTC"},
    ):
        assert not inputs.match(variables, [])
    for directory in ("/config", "config/sub", "/", "."):
        assert not inputs.match(home, [directory])
    assert UNKNOWN_INPUTS.match({}, [])
    assert UNKNOWN_INPUTS.match({"HOME": "/"}, [])
    job = [(JOB_VARIABLE, "1"), (JOB_INFO_VARIABLE, "{}")]
    setups = [
        SimpleNamespace(environment=job + own, directories=[], arguments=[""]) for own in ([], [("A", "")])
    ]
    assert list(map(UNKNOWN_INPUTS.match_setup, setups)) == [True, False]
    assert not UNKNOWN_INPUTS.match({"ANY": ""}, [])
    assert not UNKNOWN_INPUTS.match({}, ["/any"])
    assert join_names(b"%d" % number for number in range(50_000)) == UNKNOWN_INPUTS.names


async def test_images_are_bounded_and_one_account_cannot_displace_all_others(monkeypatch):
    class Image:
        size = 10

    def add(owner, name, share=1000):
        images._make_room(owner, Image.size, share)
        key = start_images._Key(owner, name, "", "")
        images._alive[key] = image = Image()
        images._kept[key] = image, start_images.time.monotonic()
        charge_until_freed(memory, image, image.size)
        return image

    def kept():
        return "".join(key.program for key in images._kept)

    memory = NodeMemory(160)
    images = start_images.StartImages(None, memory)
    for name in "abc":
        add("alice", name, share=20)
    assert kept() == "bc"
    for name in "defg":
        add("bob", name)
    assert kept() == "bcfg"
    in_use = add("carol", "h")
    add("dave", "i")
    assert kept() == "cghi"
    with pytest.raises(LocalError, match="no room"):
        add("eve", "j")
    with pytest.raises(LocalError, match="no room"):
        add("carol", "k", share=10)  # a process still uses the first
    monkeypatch.setattr(start_images, "IDLE_SECONDS", -1)
    add("eve", "j")
    images.forget("bob")
    assert kept() == "ij"
    images.close()
    await asyncio.sleep(0)
    assert memory.committed == in_use.size


class MockImporter:
    """Stands in for the worker that imports. It ends with each of `reasons`, and then hangs."""

    def __init__(self, monkeypatch, *reasons, memory=1 << 30):
        monkeypatch.setattr(start_images, "code_for_preloader", lambda *arguments: arguments[-1])
        self.reasons, self.started, self.running = list(reasons), 0, 0
        self.images, self.release = start_images.StartImages(self.run, NodeMemory(memory)), asyncio.Event()

    async def run(self, _program, _name, _spawner, file):
        self.started, self.running = self.started + 1, self.running + 1
        try:
            await asyncio.sleep(0) if self.reasons else await self.release.wait()
        finally:
            self.running -= 1
        os.pwrite(file.descriptor, struct.pack("<2Q", 1 << 20, 0), os.fstat(file.descriptor).st_size - 16)
        return self.reasons.pop(0) if self.reasons else Exited(0), ""

    async def get(self, account="alice", name="program"):
        runner = SimpleNamespace(parts=SimpleNamespace(code="", image=SimpleNamespace(size=1 << 16)))
        program = SimpleNamespace(
            cid=name, runner=runner, imports=b"own", native_variables=b"", memory_allowance=0
        )
        return await self.images.get(program, None, Spawner(account, Limits()), "")


async def test_first_runs_share_one_import_which_outlasts_a_cancellation(monkeypatch):
    importer = MockImporter(monkeypatch)
    first, *others = [asyncio.create_task(importer.get()) for _ in range(20)]
    another_program = asyncio.create_task(importer.get(name="another"))
    await until(lambda: importer.running)
    first.cancel()
    await asyncio.wait([first])
    assert (importer.started, importer.running) == (1, 1)
    importer.release.set()
    (image,) = set(await asyncio.gather(*others))
    assert len({None, image, await another_program}) == 3
    assert importer.started == 2


async def test_image_expires_unless_it_is_used(monkeypatch):
    monkeypatch.setattr(start_images, "EXPIRY_SECONDS", 0.01)
    now = [0.0]
    monkeypatch.setattr(start_images, "time", SimpleNamespace(monotonic=lambda: now[0]))
    importer = MockImporter(monkeypatch, Exited(0), Exited(0))
    for name, now[0] in ("used", 0), ("unused", 0), ("used", 0.008):
        size = (await importer.get(name=name)).size
    now[0] = 0.012
    await until(lambda: importer.images._memory.committed == size)
    assert [key.program for key in importer.images._alive] == ["used"]
    now[0] = 1
    await until(lambda: not importer.images._memory.committed)


@pytest.mark.guarantee("shared-imports")
@ISOLATED_TOO
async def test_import_that_hangs_delays_spawns_only_briefly_and_ends_with_its_account(monkeypatch):
    monkeypatch.setattr(start_images, "MAX_WAIT_SECONDS", 0.01)
    importer = MockImporter(monkeypatch)
    assert [await importer.get(), await importer.get(name="another"), await importer.get("bob")] == [None] * 3
    assert importer.running == 2
    importer.images.forget("alice")
    await until(lambda: importer.running == 1)
    importer.images.close()
    await until(lambda: not importer.running)


@pytest.mark.parametrize(
    ("reason", "memory", "imports"),
    [
        (Exited(1), 1 << 30, 1),
        (Limit("cpu", 2, 1), 1 << 30, 1),
        (Limit("node-memory", 2, 1), 1 << 30, 2),
        (Exited(0), 1 << 20, 1),  # the image is known not to fit
    ],
)
async def test_import_is_repeated_only_if_it_can_succeed(monkeypatch, reason, memory, imports):
    monkeypatch.setattr(start_images, "IDLE_SECONDS", -1)
    importer = MockImporter(monkeypatch, reason, reason, memory=memory)
    assert [await importer.get(), await importer.get(), importer.started] == [None, None, imports]


@pytest.mark.usefixtures("fresh_node")
class TestInside:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_runs_share_the_imports_unless_their_environment_or_limits_differ(
        self, node, needs, tmp_path
    ):
        async def seen(source=SEEN, **spec):
            result = await node.run(source, **(needs | spec))
            assert result.ok, result
            return result.value

        first = mark, *rest = await seen()
        assert rest == [None, "/", False]
        (tmp_path / "config").mkdir()
        (tmp_path / "config" / "file").touch()
        assert await seen(env={"OTHER": "1"}, dirs={"/mnt/data": tmp_path / "config"}) == first
        assert (await seen(env={"MODE": "fast"}))[1] == "fast"
        assert (await seen(dirs={"/config": tmp_path / "config"}))[3]
        assert (await seen(isolation="shared"))[0] != mark
        assert (await seen(name="other"))[0] != mark
        at_home = await seen(env={"HOME": "/home/me"})
        assert (at_home[2], await seen(env={"HOME": "/home/me"})) == ("/home/me", at_home)
        size = min(image.size for image in node._parts[3].start_images._alive.values())
        assert await seen("import sys; 'own' in sys.modules", limits={"memory": size}) is False

        printed = "import own; own.log.warning('logged'); own.out.write(b'written'); own.out.flush()"
        for isolation in "process", "shared":
            result = await node.run(printed, **(needs | {"isolation": isolation}))
            assert (result.stdout, result.stderr) == ("written", "logged\n")

        fresh = """
import os, own, random, tempfile, uuid
own.table[0] += 1
text = open(os.path.dirname(own.__file__) + "/own.txt").read()
[own.table[0], text, random.random(), next(tempfile._get_candidate_names()), str(uuid.uuid4())]
"""
        columns = zip(*[await seen(fresh) for _ in range(3)], strict=True)
        changed, texts, *drawn = map(set, columns)
        assert (changed, texts, list(map(len, drawn))) == ({ord("1")}, {"caf\xe9"}, [3, 3, 3])

        children = """
import subprocess, sys
command = [sys.executable, "-c", "import own; print(own.mark, own.mode, end='')"]
[subprocess.check_output(command, env=env, text=True).split()[-2:] for env in ({}, {"MODE": "x"})]
"""
        plain, with_mode = await seen(children)
        assert (plain, with_mode[1]) == ([mark, "None"], "x")

    @pytest.mark.slow
    async def test_session_from_an_image_is_forked_and_resumed_after_a_restart(self, needs, tmp_path):
        change = "for at in range(0, len(own.table), 1 << 16): own.table[at] += 1\n"
        state = "[own.mark, sum(own.table[:: 1 << 16]) // 256 - 48, sum(own.table[1::4096]), kept]"
        async with Node(data=tmp_path / "data") as node:
            mark = (await node.run(SEEN, **needs)).value[0]
            async with node.interpreter(**needs) as python:
                assert (await python.run(f"import own, random\nkept = 7\n{change}")).ok
                copies = await python.fork(2)
                for copy in copies:
                    assert (await copy.run(change + state)).value == [mark, 2, 49 * 4096, 7]
                assert len({(await copy.run("random.random()")).value for copy in copies}) == 2
                together = await asyncio.gather(*(copy.save() for copy in copies))
                large = [
                    {file for file in each.blob.files if os.fstat(file.descriptor).st_size >= 16 << 20}
                    for each in together
                ]
                assert large[0] == large[1], "the image's pages are copied once"
                saved = str(together[0])
                for copy in copies:
                    await copy.close()
        async with Node(data=tmp_path / "data") as node:
            for count, isolation in enumerate(["process", "process", "shared"], 3):
                async with node.interpreter(start=saved, isolation=isolation) as python:
                    assert (await python.run(change + state)).value == [mark, count, 49 * 4096, 7]
                    saved = str(await python.save())
            loaded = await node.load(await program_with_packages(needs["packages"], needs["imports"]))
            assert (await node.sessions.find(saved)).state.program.files is loaded.files

    @pytest.mark.guarantee("shared-imports")
    @ISOLATED_TOO
    @pytest.mark.slow
    async def test_image_serves_only_its_account_and_is_charged_until_that_is_revoked(self, node, needs):
        async def image_of(account, **limits):
            session = ClientSession(account, limits=Limits(**limits))
            code = await ExecutorFacade(node.guests, None, client_session=session).prepare_spawn(
                program, Options(isolation="process")
            )
            wasi = SimpleNamespace(arguments=["python"], environment=[], directories=[])
            code = code.for_run(program, Limits(), wasi)
            assert len(pickle.dumps(code.recipe(0))) < 100_000
            return code.start

        program = await node.load(await program_with_packages(needs["packages"], needs["imports"]))
        memory = node.guests.executor.memory
        assert await image_of("poor", memory=program.runner.parts.image.size + (8 << 20)) is None
        alice, again, bob = await asyncio.gather(*map(image_of, ["alice", "alice", "bob"]))
        assert alice is again is not bob
        assert memory.committed == alice.size + bob.size
        node.guests.end_processes("alice", "revoked")
        del alice, again
        await until(lambda: memory.committed == bob.size)

    @pytest.mark.slow
    async def test_evicted_packages_are_charged_only_while_a_process_has_them(self, node, needs, monkeypatch):
        monkeypatch.setattr(worker_code, "MAX_OPEN_PROGRAMS", 1)
        monkeypatch.setattr(worker_code, "_FREE_SOURCE_BYTES", 0)
        loader, memory = node._parts[3], node.guests.executor.memory
        program = await node.load(await program_with_packages(needs["packages"]))
        code = await loader.prepare_spawn(program, None, isolated=True)
        await loader.prepare_spawn(await node.load(await program_with_packages([])), None, isolated=True)
        assert memory.committed == code.source_bytes
        del code
        await until(lambda: not memory.committed)

    @pytest.mark.slow
    @pytest.mark.parametrize(
        "module",
        ["import os; value = os.environ['KEY']", "open('/tmp/made', 'w').close(); value = 'given'"],
        ids=["fails", "creates a file"],
    )
    async def test_run_imports_for_itself_what_cannot_be_preloaded(self, node, tmp_path, module, caplog):
        make_wheel(tmp_path, "own", files={"own.py": module})
        needs = {"packages": ["own", tmp_path], "imports": ["own"], "isolation": "process"}
        source = "import sys\nthere = 'own' in sys.modules\nimport own\n[there, own.value]"
        for _ in range(2):
            assert (await node.run(source, env={"KEY": "given"}, **needs)).value == [False, "given"]
        assert caplog.text.count("cannot preload modules") == 1
