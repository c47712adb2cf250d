"""Snippets, commands and the host see one file system, in which no input and no write is lost."""

import asyncio
import errno
import os
import shutil
import stat

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from shared_files import opening_module

from wetware import AsyncSandbox, Dir, LocalError
from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.sandbox.session.running_interpreter import RunningInterpreter
from wetware.wasm.common import abi
from wetware.wasm.files import file_store
from wetware.wasm.files.file_types import CREATE, MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.mounts import Mounts
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.wasi2 import descriptors

pytestmark = PYTHON_GUESTS
NEEDS_SHELL = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")

PRELUDE = """
import errno, os, pathlib, shutil, subprocess, sys
def error_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except OSError as error:
        return errno.errorcode[error.errno]
def text(path):
    return pathlib.Path(path).read_text()
def append(path, more):
    with open(path, "a") as file:
        file.write(more)
"""


async def value_of(runner, source, **options):
    result = await runner.run(PRELUDE + source, **options)
    assert result.ok, result.stderr
    return result.value


@pytest.fixture
def project(tmp_path):
    (tmp_path / "project").mkdir()
    return tmp_path / "project"


@pytest.fixture
def dirs(project):
    return [Dir(project, "/work/project", writable=True)]


# --- one resolver
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_single_run_follows_paths_between_mounts_without_a_subprocess(node, project, dirs, isolation):
    source = """
os.symlink("/work/project", "/tmp/link")
append("/work/project/../report", "r")
append("/tmp/link/a", "1")
append("/work/../work/project/a", "2")
os.chmod("/tmp/link/a", 0o700)
work = os.open("/work", os.O_RDONLY)
os.mkdir("project/made", dir_fd=work)
os.symlink("missing", "/tmp/dangling")
os.chmod("/work", 0)
[str(pathlib.Path("/tmp/link/a").resolve(strict=True)), error_of(open, "/tmp/dangling", "x")]"""
    result = await node.run(PRELUDE + source, dirs=dirs, isolation=isolation)
    assert (result.value, result.files) == (["/work/project/a", "EEXIST"], {"work/report": b"r"})
    assert ((project / "a").read_text(), stat.S_IMODE((project / "a").stat().st_mode)) == ("12", 0o700)
    assert (project / "made").is_dir()


async def test_folders_above_a_grant_stay_and_are_listed_only_with_content(node, project):
    async with node.interpreter(dirs=[Dir(project, "/a/b/project")]) as python:
        source = "[error_of(os.rmdir, '/a/b'), error_of(os.rename, '/a', '/z'), error_of(os.mkdir, '/a')]"
        assert await value_of(python, source) == ["ENOTEMPTY", "EBUSY", None]
        async with (await python.fork(1))[0] as fork:
            assert (await fork.files.list("/"), await fork.files.list("/a")) == ([], [])
            await value_of(fork, "append('/a/b/file', '')")
            assert [each.name for each in await fork.files.list("/")] == ["a"]


async def test_grant_is_reached_although_a_saved_file_has_the_name_of_its_parent(node, project, dirs):
    (project / "a").write_text("granted")
    async with node.interpreter(files={"work": "a file"}) as python:
        saved = await python.save()
    async with node.interpreter(start=saved, dirs=dirs) as python:
        assert await value_of(python, "text('/work/project/a')") == "granted"


async def test_folder_cannot_be_moved_into_itself_through_a_descriptor(node):
    source = """
os.mkdir("a"), os.mkdir("b")
inner = os.open("b", os.O_RDONLY)
os.rename("b", "a/b")
[error_of(os.rename, "a", "x", dst_dir_fd=inner), os.listdir("a")]"""
    assert await value_of(node, source) == ["EINVAL", ["b"]]


async def test_rename_through_a_stale_descriptor_does_not_walk_the_moved_folder(node):
    source = """
os.makedirs("a/" + "/".join(["x" * 200] * 15)), os.makedirs("c/" + "/".join(["x" * 200] * 15)), os.mkdir("b")
os.rename("c", "a/" + "/".join(["x" * 200] * 15) + "/c")  # a walk would fail at these long paths
inner = os.open("b", os.O_RDONLY)
os.mkdir("d"), os.rename("b", "d/b")
found = error_of(os.rename, "a", "a", dst_dir_fd=inner)
os.rename("d/b/a/" + "/".join(["x" * 200] * 15) + "/c", "c")
found"""
    assert await value_of(node, source) is None


# --- inputs
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_relative_input_is_in_the_working_directory_and_at_the_root(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        await value_of(python, "os.mkdir('app'); os.chdir('app'); append('a', 'old')")
        files = {"a": "new", "app/a": "deeper", "/absolute": ""}
        result = await python.run("[text('a'), text('app/a'), text('/a'), sorted(os.listdir())]", files=files)
        assert (result.value, result.files, result.stderr) == (["new", "deeper", "new", ["a", "app"]], {}, "")
        assert await value_of(python, "shutil.copy('/a', 'a'); text('a')") == "new"


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"imports": ["json"]}])
async def test_first_inputs_of_a_sandbox_are_in_its_pwd(project, dirs, options, monkeypatch):
    async def start_late(self, *arguments, start=RunningInterpreter.start_up):
        await asyncio.sleep(0.2)  # the process has loaded its inputs before its first action arrives
        await start(self, *arguments)

    monkeypatch.setattr(RunningInterpreter, "start_up", start_late)
    (project / "hidden").write_text("the host's")
    files = {"a": "input", "hidden": "input"}
    async with AsyncSandbox(dirs=dirs, env={"PWD": "/work/project"}, files=files, **options) as box:
        result = await box.run(PRELUDE + "[text('a'), text('hidden'), text('/hidden')]")
        assert not (await box.run("pass")).stderr
    assert result.value == ["input", "the host's", "input"]
    assert "warning: the input 'hidden' is only at '/hidden'" in result.stderr
    assert not (project / "a").exists()


@pytest.mark.slow
@NEEDS_SHELL
async def test_shell_command_finds_and_changes_its_input_in_cwd(node, project, dirs):
    command = "echo 2 >> a; sed -i s/1/one/ b; mv c d; cat /a"
    files = dict.fromkeys("abc", "1\n")
    result = await node.run(command, shell=True, cwd="/work/project", dirs=dirs, files=files)
    assert (result.stdout, result.stderr) == ("1\n", "")
    assert {each.name: each.read_text() for each in project.iterdir()} == {
        "a": "1\n2\n",
        "b": "one\n",
        "d": "1\n",
    }


@pytest.mark.parametrize(
    ("change", "on_disk"),
    [
        ("text('a')", {}),
        ("append('a', '2')", {"a": "12"}),
        ("os.close(os.open('a', os.O_RDWR | os.O_CREAT, dir_fd=os.open('.', os.O_RDONLY)))", {"a": "1"}),
        ("append('b', '2'); os.replace('b', 'a')", {"a": "2"}),
        ("os.rename('a', 'b'); assert not os.path.exists('a')", {"b": "1"}),
        ("open('a', 'w').close(); os.remove('a'); assert not os.path.exists('a')", {}),
        ("assert error_of(open, 'a', 'x') == 'EEXIST'", {}),
        ("held = open('a'); append('a', '2'); assert held.read() == '12'", {}),
        ("append('in/a', '2'); assert text('in/a') == '12'", {"in/a": "12"}),
        ("os.makedirs('in/out'); append('in/out/b', text('in/a'))", {"in/a": "1", "in/out/b": "1"}),
        ("append('in/b', '2'); assert sorted(os.listdir('in')) == ['a', 'b']", {"in/a": "1", "in/b": "2"}),
        ("open('in/b', 'x').close()", {"in/a": "1", "in/b": ""}),
        ("os.symlink('a', 'in/b')", {"in/a": "1", "in/b": "1"}),
        ("os.link('in/a', 'in/b')", {"in/a": "1", "in/b": "1"}),
        ("at = os.open('in', os.O_RDONLY); os.mkdir('in/b'); os.stat('a', dir_fd=at)", {"in/a": "1"}),
        ("os.rename('in', 'out'); assert not os.path.exists('in')", {"out/a": "1"}),
        ("os.rename('a', 'in/a'); assert not os.path.exists('a')", {"in/a": "1"}),
        ("assert error_of(os.rename, 'a', 'in') == 'EISDIR'", {}),
        ("append('/b', '2'); shutil.move('/b', 'a')", {"a": "2"}),
        ("os.close(os.open('a', os.O_WRONLY | os.O_TRUNC))", {"a": ""}),
        ("held = open('a'); append('b', '2'); os.replace('b', 'a'); assert held.read() == '1'", {"a": "2"}),
        ("held = open('a'); pathlib.Path('a').write_text('2'); assert held.read() == '1'", {"a": "2"}),
        ("held = open('a'); os.rename('a', 'b'); assert held.read() == '1'", {"b": "1"}),
        ("held = open('a', 'r+'); assert error_of(os.rename, 'a', 'b') == 'EXDEV'", {}),
        ("old = os.stat('a'); os.rename('a', 'b'); assert os.stat('b').st_mtime == old.st_mtime", {"b": "1"}),
    ],
)
async def test_input_moves_into_a_grant_only_if_its_name_would_be_created(
    node, project, dirs, change, on_disk
):
    files = {"/work/project/a": "1", "/work/project/in/a": "1"}
    await value_of(node, f"os.chdir('/work/project'); {change}", dirs=dirs, files=files)
    found = {
        str(each.relative_to(project)): each.read_text() for each in project.rglob("*") if each.is_file()
    }
    assert found == on_disk


@pytest.mark.parametrize(("prefix", "writable"), [(DATA_FILE_PREFIX, True), ("", False)])
async def test_data_file_or_input_in_a_read_only_grant_stays_in_memory(node, project, prefix, writable):
    options = {"dirs": [Dir(project, "/g", writable=writable)], "files": {f"{prefix}/g/a.py": "1"}}
    assert await value_of(node, "append('/g/a.py', '2'); text('/g/a.py')", **options) == "12"
    assert not [*project.iterdir()]


async def test_data_file_is_never_copied_into_the_working_directory(node):
    ask = "from wetware.guest.runner.file_control import copy_input; copy_input('a.py', '/app')"
    async with node.interpreter() as python:
        await value_of(python, "os.mkdir('app'); os.chdir('app')")
        await value_of(python, ask, files={f"{DATA_FILE_PREFIX}a.py": ""})
        assert await python.files.list("/app") == []


async def test_input_is_found_through_a_granted_link_and_refused_below_a_file(node, project, dirs):
    (project / "v2").mkdir()
    (project / "current").symlink_to("v2")
    (project / "file").touch()
    async with node.interpreter(dirs=dirs) as python:
        path = "/work/project/current/a"
        assert await value_of(python, f"text({path!r})", files={path: "1"}) == "1"
        with pytest.raises(LocalError, match="a granted directory has other content"):
            await python.run("", files={"/work/project/file/a": ""})


async def test_read_only_input_keeps_its_content_if_the_host_refuses_to_truncate_it(
    node, project, dirs, monkeypatch
):
    open_file = file_store.FileStore.open

    def without_privileges(store, directory, lookup, path, flags, *, read, write):
        if write and (project / path).exists():
            raise FileError(abi.EACCES)
        return open_file(store, directory, lookup, path, flags, read=read, write=write)

    monkeypatch.setattr(file_store.FileStore, "open", without_privileges)
    source = "os.chdir('/work/project'); os.chmod('a', 0o444); [error_of(open, 'a', 'w'), text('a')]"
    assert await value_of(node, source, dirs=dirs, files={"/work/project/a": "1"}) == ["EACCES", "1"]


async def test_rename_replaces_a_data_file_on_the_host(node, project, dirs):
    source = "os.chdir('/work/project'); append('b', '2'); os.replace('b', 'a'); text('a')"
    assert await value_of(node, source, dirs=dirs, files={f"{DATA_FILE_PREFIX}/work/project/a": "1"}) == "2"
    assert (project / "a").read_text() == "2"


@pytest.mark.slow
@NEEDS_SHELL
@pytest.mark.parametrize("command", ["mv /a .", "cp /a .", "mv /a /tmp/b; mv /tmp/b a"])
async def test_command_that_puts_an_input_into_a_grant_reaches_the_host(node, project, dirs, command):
    result = await node.run(command, shell=True, cwd="/work/project", dirs=dirs, files={"a": "1"})
    assert (result.stderr, (project / "a").read_text()) == ("", "1")


@pytest.mark.slow
@NEEDS_SHELL
async def test_inputs_do_not_invent_a_missing_cwd_in_a_grant(node, project, dirs):
    result = await node.run("echo ran", shell=True, cwd="/work/project/typo", dirs=dirs, files={"a": "1"})
    assert (result.ok, result.stdout, [*project.iterdir()]) == (False, "", [])


@pytest.mark.slow
async def test_sandbox_creates_its_pwd_in_a_grant_before_its_inputs(project, dirs):
    async with AsyncSandbox(dirs=dirs, env={"PWD": "/work/project/new"}, files={"a": "1"}) as box:
        result = await box.run("open('a').read()")
    assert (result.value, result.stderr, (project / "new").is_dir()) == ("1", "", True)


@pytest.mark.parametrize(
    ("change", "found"),
    [
        ("os.remove('same')", ["out/a"]),
        ("os.rename('same', 'other')", ["out/a"]),
        ("shutil.rmtree('out'); os.mkdir('out')", ["same"]),
        ("os.rename('out', 'new'); os.mkdir('out')", ["same", "new/a"]),
    ],
)
async def test_inputs_follow_the_removal_or_rename_of_a_granted_name(node, project, change, found):
    (project / "same").write_text("1")
    (project / "out").mkdir()
    source = f"os.chdir('/work/project'); {change}; [*filter(os.path.exists, ['same', 'out/a', 'new/a'])]"
    for start in "/work/project", "work/project":
        files = {f"{start}/same": "1", f"{start}/out/a": "1"}
        copy = shutil.copytree(project, project.with_name(str(len(start))))
        granted = [Dir(copy, "/work/project", writable=True)]
        assert await value_of(node, source, dirs=granted, files=files) == found


async def test_input_given_again_replaces_the_moved_one_unless_that_has_changed(node, project, dirs):
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "os.chdir('/work/project')")
        for version in "12":
            source = "append('in/out', text('in/a'))"
            await value_of(python, source, files={"in/a": version})
        (project / "in/a").write_text("the host's")
        result = await python.run("text('in/a')", files={"in/a": "3"})
    assert ((project / "in/out").read_text(), result.value) == ("12", "the host's")
    assert "is only at '/in/a'" in result.stderr


async def test_check_writable_leaves_an_input_in_memory(node, project, dirs):
    async with node.interpreter(dirs=dirs, files={"/work/project/a": "1"}) as python:
        await python.files.check_writable("/work/project/a")
    assert not [*project.iterdir()]


async def test_kill_stops_the_move_of_an_input(node, project, dirs, monkeypatch):
    written = []
    write = file_store.FileStore.write

    def counted(store, *arguments):
        written.append(write(store, *arguments))
        return written[-1]

    class KilledAfterOneWrite(Mounts):
        def __init__(self, *arguments, is_ending):
            super().__init__(*arguments, is_ending=lambda: is_ending() or bool(written))

    monkeypatch.setattr(file_store.FileStore, "write", counted)
    monkeypatch.setattr(descriptors, "Mounts", KilledAfterOneWrite)
    files = {"/work/project/a": bytes(3 * MAX_TRANSFER_BYTES)}
    assert await value_of(node, "error_of(open, '/work/project/a', 'a')", dirs=dirs, files=files) == "EIO"
    assert (len(written), [*project.iterdir()]) == (1, [])


async def test_hint_names_an_input_that_import_misses_in_a_grant(node, dirs):
    source = "import sys; sys.path.append('/work/project'); import helper"
    result = await node.run(source, dirs=dirs, files={"/work/project/helper.py": ""})
    assert "/work/project/helper.py is an input" in result.stderr
    assert "pip" not in result.stderr


# --- writes
@pytest.fixture
def disk(monkeypatch):
    """A list with the size up to which granted files can grow."""
    capacity = [1000]

    def limited(write):
        def write_what_fits(descriptor, content, *offset):
            start = offset[0] if offset else os.fstat(descriptor).st_size
            if start >= capacity[0]:
                raise OSError(errno.ENOSPC, "")
            return write(descriptor, content[: capacity[0] - start], *offset)

        return write_what_fits

    class LimitedOs:
        pwrite = staticmethod(limited(os.pwrite))

        def __getattr__(self, name):
            return getattr(os, name)

    monkeypatch.setattr(file_store, "os", LimitedOs())
    monkeypatch.setattr(file_store, "append_to_file", limited(file_store.append_to_file))
    return capacity


@pytest.mark.parametrize("mode", ["wb", "ab"])
@pytest.mark.parametrize("capacity", [1000, 300_000])
async def test_short_write_returns_its_count(node, project, dirs, disk, mode, capacity):
    disk[0] = capacity
    begin = f"""
file, content = open('/work/project/a', {mode!r}, 0), bytes(range(250)) * 2000
count = file.write(content)
[count, file.tell(), error_of(file.write, content[count:])]"""
    async with node.interpreter(dirs=dirs) as python:
        assert await value_of(python, begin) == [capacity, capacity, "ENOSPC"]
        disk[0] = 1 << 30
        await value_of(python, "file.write(content[count:])")
    assert (project / "a").read_bytes() == bytes(range(250)) * 2000


async def test_full_disk_leaves_a_replaced_file_and_an_input_as_they_were(node, project, dirs, disk):
    (project / "a").write_text("old")
    async with node.interpreter(dirs=dirs, files={"/work/project/input": "x" * 2 * disk[0]}) as python:
        with pytest.raises(OSError, match="No space left"):
            await python.files.write("/work/project/a", bytes(1 << 20))
        source = "path = '/work/project/input'; [error_of(open, path, 'a'), len(text(path))]"
        assert await value_of(python, source) == ["ENOSPC", 2 * disk[0]]
    assert {each.name: each.read_text() for each in project.iterdir()} == {"a": "old"}


def intercept(monkeypatch, name, path, action):
    """Call `action` after each call of an `os` function on the file at a path."""
    original = getattr(os, name)

    def intercepted(descriptor):
        matches = path.exists() and os.path.samestat(os.fstat(descriptor), path.stat())
        original(descriptor)
        if matches:
            action()

    monkeypatch.setattr(os, name, intercepted)


async def test_each_write_waits_for_the_disk_only_with_o_sync(node, project, dirs, monkeypatch):
    synced = []
    intercept(monkeypatch, "fsync", project / "a", lambda: synced.append(True))
    for flag, count in ("0", 0), ("os.O_SYNC", 2), ("os.O_DSYNC | os.O_APPEND", 2):
        source = f"a = os.open('/work/project/a', os.O_CREAT | os.O_WRONLY | {flag})"
        await value_of(node, f"{source}; os.write(a, b'1'); os.write(a, b'2')", dirs=dirs)
        assert len(synced) == count
        synced.clear()
    assert (await node.run(opening_module("a", CREATE, fdflags=abi.FDFLAGS_SYNC), dirs=dirs)).ok
    assert len(synced) == 1


async def test_error_of_close_is_reported(node, project, dirs, monkeypatch):
    def fail():
        raise OSError(errno.ENOSPC, "")

    intercept(monkeypatch, "close", project / "a", fail)
    async with node.interpreter(dirs=dirs) as python:
        source = "[error_of(append, '/work/project/a', 'x'), error_of(append, '/work/project/b', 'x')]"
        assert await value_of(python, source) == ["ENOSPC", None]
        with pytest.raises(OSError, match="No space left"):
            await python.files.write("/work/project/a", "x")
    assert (await node.run(opening_module("a", CREATE), dirs=dirs)).exit_code == abi.ENOSPC


# --- links and names
@pytest.mark.guarantee("files")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_link_that_leaves_a_grant_dangles_and_its_text_is_never_resolved(
    node, project, dirs, isolation
):
    (project.parent / "outside").mkdir()
    targets = {
        "relative": "../outside",
        "absolute": str(project.parent / "outside"),
        "memory": "/tmp",
        "up": "..",
    }
    for name, target in targets.items():
        (project / name).symlink_to(target)
    source = """
os.chdir("/work/project")
os.makedirs("/work/outside")
def errors(name):
    calls = os.stat, os.utime, lambda path: os.mkdir(f"{path}/new")
    calls += os.listdir, open, lambda path: open(path, "w")
    return [sorted({error_of(call, f"{start}{name}") for start in ("", "../project/")}) for call in calls]
names = os.listdir()
[{name: os.readlink(name) for name in names}, [*map(errors, names)], error_of(os.symlink, "/", "x")]"""
    found = await value_of(node, source, dirs=dirs, isolation=isolation)
    assert found == [targets, [[["ENOENT"]] * 3 + [["EPERM"]] * 3] * len(targets), "EPERM"]
    assert sorted(each.name for each in project.parent.rglob("*")) == sorted(["outside", "project", *targets])


async def test_host_that_opens_a_link_out_of_a_grant_gets_a_permission_error(project, dirs):
    (project / "link").symlink_to("../outside")
    async with AsyncSandbox(dirs=dirs) as box:
        path = "/work/project/link"
        assert not await box.files.exists(path)
        for call in box.files.read, box.files.list, lambda path: box.files.write(path, "new"):
            with pytest.raises(PermissionError):
                await call(path)


@pytest.mark.slow
@NEEDS_SHELL
async def test_git_and_tar_store_a_link_that_leaves_a_grant(node, project, dirs):
    (project / "python").symlink_to("/usr/bin/python3")
    command = (
        "set -e; tar cf /tmp/a.tar python; tar tvf /tmp/a.tar; git init -q; git add -A; git show :python"
    )
    result = await node.run(command, shell=True, cwd="/work/project", dirs=dirs)
    assert (result.ok, result.stdout.count("/usr/bin/python3")) == (True, 2), result.stderr


async def test_names_that_are_not_utf_8_are_archived_copied_and_removed(node, project, dirs):
    names = [os.fsdecode(b"caf\xe9"), os.fsdecode(b"caf\xe8"), "caf\U0010fee9", "café"]
    (project / "old").mkdir()
    for number, name in enumerate(names):
        (project / "old" / name).write_text(str(number))
    source = """
import zipfile
os.chdir("/work/project")
archive = zipfile.ZipFile(shutil.make_archive("/tmp/a", "zip", "old"))
shutil.copytree("old", "new")
shutil.rmtree("old")
sorted(map(archive.read, archive.namelist()))"""
    assert await value_of(node, source, dirs=dirs) == [b"0", b"1", b"2", b"3"]
    assert [(project / "new" / name).read_text() for name in names] == [*"0123"]
    assert not (project / "old").exists()


@pytest.mark.slow
@NEEDS_SHELL
async def test_commands_use_the_bytes_of_granted_names(node, project, dirs):
    latin = project / os.fsdecode(b"caf\xe9")
    latin.mkdir()
    (latin / latin.name).write_text("1\n")
    (project / "x\U0010fee9").touch()
    (project / os.fsdecode(b"x\xe9")).touch()
    command = (
        "set -e; rm x\U0010fee9; git init -q; git add -A; git ls-files; "
        "cd caf*/; echo 2 >> caf*; /bin/pwd | wc -c"
    )
    result = await node.run(command, shell=True, cwd="/work/project", dirs=dirs)
    assert (result.stdout, result.stderr) == ('"caf\\351/caf\\351"\n"x\\351"\n19\n', "")
    assert (latin / latin.name).read_text() == "1\n2\n"


@pytest.mark.slow
@NEEDS_SHELL
async def test_subprocesses_start_in_a_granted_folder_whose_name_is_not_utf_8(node, project, dirs):
    (project / os.fsdecode(b"caf\xe9")).mkdir()
    source = """
os.chdir("/work/project")
os.chdir(*os.listdir())
subprocess.run(["touch", "a"], check=True)
subprocess.run([sys.executable, "-c", "open('b', 'w')"], check=True)
sorted(os.listdir())"""
    assert await value_of(node, source, dirs=dirs) == ["a", "b"]


async def test_private_use_characters_stand_for_themselves_in_memory(node, dirs):
    source = "name = '/\\U0010fee9'; os.mkdir(name); append(name * 2, '1'); os.listdir(name)"
    assert await value_of(node, source, dirs=dirs) == ["\U0010fee9"]


@pytest.mark.parametrize(
    "step",
    [
        "os.rename('/d', 'd')",
        "os.symlink('/d', 'd')",
        "os.symlink('/d/', 'd')",
        "shutil.copytree('/d', 'd')",
        "os.mkdir('d'); os.mkdir('d/e'); os.symlink('/d/a', 'd/a'); os.link('/d/e/b', 'd/e/b')",
    ],
)
async def test_code_can_still_bring_its_inputs_into_the_working_directory_itself(step):
    async with AsyncSandbox(env={"PWD": "/app"}) as box:
        source = f"{step}; [text('d/a'), text('d/e/b'), sorted(os.listdir('d'))]"
        assert await value_of(box, source, files={"d/a": "A", "d/e/b": "B"}) == ["A", "B", ["a", "e"]]


async def test_copy_of_an_input_gives_way_only_to_its_original_and_only_while_unchanged():
    source = """
found = [error_of(os.symlink, "/d/b", "d/a"), error_of(os.link, "/d/b", "d/a")]
found += [error_of(os.rename, "/e", "d")]
append("d/a", "!")
found += error_of(os.symlink, "/d/a", "d/a"), error_of(os.mkdir, "d"), error_of(os.rename, "/d", "d")
[*found, error_of(os.mkdir, "/e"), text("d/a")]"""
    async with AsyncSandbox(env={"PWD": "/app"}) as box:
        found = await value_of(box, source, files={"d/a": "A", "d/b": "B", "e/a": "E"})
    assert found == [*["EEXIST", "EEXIST", "ENOTEMPTY"] * 2, "EEXIST", "A!"]
