"""A grant protects its files under every name, and work on them is charged."""

import contextlib
import itertools
import os
import time
from types import SimpleNamespace

import pytest
from shared_files import opening_module, sandbox_process

from wetware import Dir, Node
from wetware.errors import InternalError, WetwareError
from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.listing import entries
from wetware.wasm.files.nested_grants import NestedGrants
from wetware.wasm.posix.process_files import CREATE, DIRECTORY, TRUNCATE
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.runtime.engine import parse_text_format
from wetware.wasm.system.linux_capabilities import read_capabilities

BOTH_MODES = pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])


@pytest.fixture
def grants(tmp_path):
    for folder in "a/ro/empty", "a/ro/out", "free":
        (tmp_path / folder).mkdir(parents=True)
    for file in "a/ro/file", "a/ro/twice", "own":
        (tmp_path / file).write_text("old")
    (tmp_path / "hard").hardlink_to(tmp_path / "a/ro/twice")
    for name, target in ("alias", "a/ro"), ("last", "alias/file"), ("dangling", "a/ro/new"):
        (tmp_path / name).symlink_to(target)
    return [
        Dir(tmp_path, "/w", writable=True),
        Dir(tmp_path / "a/ro", "/w/a/ro"),
        Dir(tmp_path / "a/ro/out", "/out", writable=True),
    ]


def state(folder):
    found = {path: path.lstat() for path in (folder, *folder.iterdir()) if path.name != "out"}
    return {path: (s.st_ino, s.st_mode, s.st_nlink, s.st_size, s.st_mtime_ns) for path, s in found.items()}


ATTEMPTS = """
import os
def refused(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except OSError:
        return
    print("allowed:", call, arguments)

folders = "/w/./a/ro", "/w/alias", "/w/alias/", "/w/free/../a/ro", "/w/alias/out/.."
for path in (*folders, *(f"{each}/file" for each in folders), "/w/last", "/w/hard"):
    for flags in os.O_WRONLY, os.O_RDWR | os.O_APPEND, os.O_RDONLY | os.O_TRUNC:
        refused(os.open, path, flags)
    opened = os.open(path, os.O_RDONLY)
    for file in path, opened:
        refused(os.chmod, file, 0o700)
        refused(os.utime, file, (1, 1))
        refused(os.truncate, file, 0)
for folder in folders:
    refused(os.open, f"{folder}/new", os.O_RDONLY | os.O_CREAT)
    refused(os.mkdir, f"{folder}/new/")
    refused(os.rmdir, f"{folder}/empty")
    refused(os.unlink, "file", dir_fd=os.open(folder, os.O_RDONLY))
    refused(os.symlink, "file", f"{folder}/new")
    for call in os.link, os.rename:
        refused(call, f"{folder}/file", "/w/new")
        refused(call, "/w/own", f"{folder}/new")
for path in "/w/a", "/w/a/", "/w/a/.", "/w/./a/ro", "/w/alias/", "/w/alias/out":
    refused(os.rename, path, "/w/moved")
    refused(os.rename, "/w/free", path)
refused(open, "/w/dangling", "w")

for path in "/w/a/new", "/w/alias/out/new", "/w/alias/../new":
    with open(path, "w") as file:
        file.write(open("/w/last").read())
        os.chmod(file.fileno(), 0o600)
    os.link(path, "/w/second")
    os.utime(path, (1, 1))
    os.rename(path, "/w/own")
    os.unlink("/w/second")
os.unlink("/w/last")
"""


@pytest.mark.guarantee("nested-grants")
@BOTH_MODES
async def test_read_only_grant_inside_a_writable_one_cannot_be_changed(tmp_path, grants, isolation, caplog):
    before = state(tmp_path / "a/ro")
    async with Node() as node:
        result = await node.run(ATTEMPTS, dirs=grants, isolation=isolation)
    assert (result.ok, result.stdout) == (True, ""), result.stderr
    assert state(tmp_path / "a/ro") == before
    assert "read-only" not in caplog.text


@pytest.mark.guarantee("nested-grants")
@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")
@BOTH_MODES
async def test_commands_and_file_methods_cannot_change_a_nested_grant(tmp_path, grants, isolation):
    (tmp_path / "hard").unlink()
    before = state(tmp_path / "a/ro")
    script = "cd /w; echo x >last; touch alias/file; chmod 700 last; ln alias/file b; rm -rf alias/* *; ls"
    async with Node() as node, node.interpreter(dirs=grants, isolation=isolation) as session:
        with pytest.raises(PermissionError):
            await session.files.write("/w/alias/file", "new")
        assert (await session.commands.run(script)).stdout == "a\n"
    assert state(tmp_path / "a/ro") == before


@pytest.mark.guarantee("nested-grants")
@pytest.mark.parametrize("replaced", ["free", "free/file"])
def test_link_that_appears_after_the_check_is_not_followed(tmp_path, grants, monkeypatch, replaced):
    (tmp_path / "free/file").touch()
    check = NestedGrants.protects_entry

    def check_and_replace(*arguments, **options):
        verdict = check(*arguments, **options)
        (tmp_path / replaced).rename(tmp_path / "away")
        (tmp_path / replaced).symlink_to("a/ro" if replaced == "free" else "../a/ro/file")
        return verdict

    monkeypatch.setattr(NestedGrants, "protects_entry", check_and_replace)
    with sandbox_process(*grants) as files, contextlib.suppress(FileError):
        files.open("/w/free/file", TRUNCATE, write=True).release()
    assert (tmp_path / "free/file").read_text() == "old"


def test_directory_that_is_granted_both_ways_is_writable(tmp_path):
    with sandbox_process(Dir(tmp_path, "/w", writable=True), Dir(tmp_path, "/r")) as files:
        files.open("/w/new", CREATE, write=True).release()
        with pytest.raises(FileError):
            files.unlink("/r/new")


@pytest.mark.guarantee("nested-grants")
@BOTH_MODES
@pytest.mark.parametrize(
    ("path", "errno"),
    [("a/new", 0), ("a/ro/out/new", 0), *((each, abi.EPERM) for each in ("a/ro/new", "last", "hard"))],
)
async def test_core_module_cannot_change_a_nested_grant(tmp_path, grants, isolation, path, errno):
    before = state(tmp_path / "a/ro")
    async with Node() as node:
        result = await node.run(opening_module(path, CREATE | TRUNCATE), dirs=grants, isolation=isolation)
    assert (result.exit_code, state(tmp_path / "a/ro")) == (errno, before)


@pytest.mark.guarantee("nested-grants")
@BOTH_MODES
async def test_changed_file_loses_its_setuid_bits_and_a_folder_stays_sticky(tmp_path, isolation):
    names = "w", "a", "r+", "resized", "emptied", "unchanged"
    for name in names:
        (tmp_path / name).write_text("old")
        (tmp_path / name).chmod(0o6750)
    (tmp_path / "common").mkdir()
    (tmp_path / "common").chmod(0o1777)
    source = """
import os
os.chdir("/w")
for mode in "w", "a", "r+":
    open(mode, mode + "b", 0).write(b"new")
os.truncate("resized", 1), open("emptied", "w"), open("unchanged", "r+").read(), os.chmod("common", 0o775)"""
    async with Node() as node:
        result = await node.run(source, dirs=[Dir(tmp_path, "/w", writable=True)], isolation=isolation)
    assert result.ok, result.stderr
    modes = [(tmp_path / name).stat().st_mode & 0o7777 for name in (*names, "common")]
    assert modes == [*[0o750] * 5, 0o6750, 0o1775]


WRITING = f"""(module
    (import "{abi.MODULE_NAME}" "path_open"
        (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
    (import "{abi.MODULE_NAME}" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (memory (export "memory") 1) (data (i32.const 0) "new") (data (i32.const 12) "\\03")
    (func (export "_start")
        (drop (call $open (i32.const 3) (i32.const 0) (i32.const 0) (i32.const 3) (i32.const 0)
            (i64.const {abi.RIGHT_FD_WRITE}) (i64.const 0) (i32.const 0) (i32.const 16)))
        (drop (call $write (i32.load (i32.const 16)) (i32.const 8) (i32.const 1) (i32.const 20)))))"""


@pytest.mark.guarantee("nested-grants")
@BOTH_MODES
async def test_file_that_a_core_module_writes_loses_its_setuid_bits(tmp_path, isolation):
    (file := tmp_path / "new").write_text("old")
    file.chmod(0o6750)
    granted, before = Dir(tmp_path, "/w", writable=True), read_capabilities()
    async with Node() as node:
        await node.run(parse_text_format(WRITING.encode()), dirs=[granted], isolation=isolation)
    assert (file.read_text(), file.stat().st_mode & 0o7777) == ("new", 0o750)
    assert read_capabilities() == before


def test_setuid_bit_that_is_set_while_a_guest_has_the_file_open_ends_with_its_next_write(tmp_path):
    granted = Dir(tmp_path, "/w", writable=True)
    with sandbox_process(granted) as files, files.open("/w/new", CREATE, write=True) as file:
        file.write_at(b"first", 0)
        (tmp_path / "new").chmod(0o4750)
        file.write_at(b"second", 0)
    assert (tmp_path / "new").stat().st_mode & 0o7777 == 0o750


@pytest.mark.guarantee("file-store-lock")
def test_file_store_refuses_a_caller_without_its_lock(tmp_path):
    with sandbox_process(Dir(tmp_path, "/r")) as files:
        store = files.sandbox.store
        for call in lambda: store.stat(3), lambda: store.read_link(3, "name"), store.release:
            with pytest.raises(InternalError, match="without its lock"):
                call()


def test_listing_has_every_name_and_continues_at_a_cookie(tmp_path, grants):
    os.mkfifo(tmp_path / "pipe-é")
    (tmp_path / "free" / os.fsdecode(b"\xff")).touch()
    with sandbox_process(*grants) as files, files.open("/w", DIRECTORY) as folder:
        found = [folder.entries(cookie)[0] for cookie in (0, 1, 4, 99)]
        whole, *rests = [[(*each[:2], raw[each[2] : each[3]]) for each in entries(raw)] for raw in found]
        assert ("\ufffd", abi.FILETYPE_REGULAR) in files.list_folder("/w/free")
    kinds = {name: kind for _, kind, name in whole}
    assert list(kinds) == [b".", b"..", *(os.fsencode(each.name) for each in tmp_path.iterdir())]
    assert [kinds[name] for name in ("pipe-é".encode(), b"free", b"own", b"alias")] == [0, 3, 4, 7]
    assert rests == [whole[1:], whole[4:], []]


UNLINKING = f"""(module
    (import "{abi.MODULE_NAME}" "path_unlink_file" (func $unlink (param i32 i32 i32) (result i32)))
    (memory (export "memory") 1) (data (i32.const 0) "0/x")
    (func (export "_start") (loop (drop (call $unlink (i32.const 3) (i32.const 0) (i32.const 3))) (br 0))))"""


@pytest.mark.guarantee("file-calls")
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["module", "python"])
async def test_file_calls_count_as_cpu_time(tmp_path, kind):
    (tmp_path / "30").mkdir()
    for number in range(30):  # the kernel takes far longer to follow these than a guest to ask
        (tmp_path / str(number)).symlink_to("30/../" * 600 + str(number + 1))
    options = {"dirs": [Dir(tmp_path, "/w", writable=True)], "limits": {"cpu": "1s"}}
    async with Node() as node:
        await node.run("import os")
        program, begun = await node.load(parse_text_format(UNLINKING.encode())), time.process_time()
        if kind == "module":
            reason = await (await node.spawn(program, **options)).monitor()
        else:
            source = "import os\nwhile True: os.mkdir('/w/0/x'), os.rmdir('/w/0/x')"
            reason = (await node.run(source, **options)).reason
        assert reason.which == "cpu"
        assert time.process_time() - begun < 2.5


@pytest.mark.guarantee("file-calls")
async def test_file_methods_count_as_cpu_time(tmp_path, monkeypatch):
    readings = itertools.count(step=1000 * 10**9)
    async with (
        Node() as node,
        node.interpreter(dirs=[Dir(tmp_path, "/w", writable=True)], limits={"cpu": 100}) as session,
    ):
        await session.files.mkdir("/w/cheap")
        clock = SimpleNamespace(thread_time_ns=lambda: next(readings), time_ns=time.time_ns)
        monkeypatch.setattr("wetware.wasm.posix.sandbox.time", clock)
        with pytest.raises(WetwareError, match="cpu limit"):
            await session.files.mkdir("/w/expensive")
