"""Snippets, commands and the host see one file system, in which no input and no write is lost."""

import asyncio
import errno
import os
import shutil
import stat
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from shared_files import opening_module
from without_landlock import NodeWithoutLandlock

from wetware import AsyncSandbox, Dir, LimitError, LocalError
from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.sandbox.replies import Snippet
from wetware.sandbox.session.running_interpreter import RunningInterpreter
from wetware.sandbox.uploads import Upload
from wetware.wasm.common import abi
from wetware.wasm.files import file_store
from wetware.wasm.files.file_types import CREATE, MAX_TRANSFER_BYTES, FileError
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.wasi2 import input_files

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
def on_disk(folder):
    """Return a folder's entries: the text of each file, and None for each folder."""
    return {
        str(each.relative_to(folder)): each.read_text() if each.is_file() else None
        for each in folder.rglob("*")
    }


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_relative_input_is_only_in_the_working_directory(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        await value_of(python, "os.mkdir('app'); os.chdir('app'); append('a', 'old')")
        files = {"a": "new", "app/a": "deeper", "/absolute": ""}
        source = "[text('a'), text('app/a'), sorted(os.listdir()), sorted(os.listdir('/'))]"
        result = await python.run(source, files=files)
        assert result.value == ["new", "deeper", ["a", "app"], ["absolute", "app"]]
        assert (result.files, result.stderr) == ({}, "")
        await value_of(python, "os.chdir('/')")
        assert await value_of(python, "[text('a'), text('app/a')]", files={"a": "1"}) == ["1", "new"]


async def check_inputs_in_a_grant(node, project, dirs, **options):
    async with node.interpreter(dirs=dirs, **options) as python:
        await value_of(python, "import glob; os.chdir('/work/project')")
        for version in "12":
            files = {"in/a": version, "helper.py": f"x = {version}", f"new{version}.py": ""}
            source = f"import helper, new{version}; [helper.x, glob.glob('in/*'), os.path.exists('/in')]"
            assert await value_of(python, source, files=files) == [int(version), ["in/a"], False]
            assert on_disk(project).items() >= files.items()
        before = on_disk(project)
        (project / "host").write_text("the host's")
        with pytest.raises(LocalError, match=r"'/work/project/host' .* other content .* '/tmp/host'"):
            await python.run("", files={"in/a": "3", "more/b": "", "/c": "", "host": "3"})
        assert not await python.files.exists("/c")
    assert on_disk(project) == {**before, "host": "the host's"}
    assert before.keys() == {"in", "in/a", "helper.py", "new1.py", "new2.py"}


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_input_in_a_writable_grant_is_a_real_file(node, project, dirs, isolation):
    await check_inputs_in_a_grant(node, project, dirs, isolation=isolation)


@pytest.mark.slow
async def test_file_helper_writes_inputs_into_a_grant(project, dirs):
    async with NodeWithoutLandlock() as node:
        await check_inputs_in_a_grant(node, project, dirs, isolation="process")


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"imports": ["json"]}])
async def test_first_inputs_of_a_sandbox_are_in_its_pwd(project, dirs, options, monkeypatch):
    async def start_late(self, *arguments, start=RunningInterpreter.start_up):
        await asyncio.sleep(0.2)  # the process has loaded its inputs before its first action arrives
        await start(self, *arguments)

    monkeypatch.setattr(RunningInterpreter, "start_up", start_late)
    options = {"dirs": dirs, "env": {"PWD": "/work/project/new"}, **options}
    async with AsyncSandbox(files={"a": "1"}, **options) as box:
        result = await box.run(PRELUDE + "[text('a'), os.path.exists('/a')]")
    assert (result.value, result.stderr) == (["1", False], "")
    async with AsyncSandbox(files={"b": "", "a": "2"}, **options) as box:
        result = await box.run("print('ran')")
    assert (result.ok, result.stdout, "'/tmp/a'" in result.stderr) == (False, "", True)
    assert on_disk(project) == {"new": None, "new/a": "1"}


@pytest.mark.slow
async def test_first_inputs_from_a_client_that_names_no_directory_are_in_the_pwd(project, dirs, monkeypatch):
    pieces = Upload.pieces
    monkeypatch.setattr(Upload, "pieces", lambda self, *more: pieces(self._replace(place={}), *more))
    async with AsyncSandbox(dirs=dirs, env={"PWD": "/work/project/new"}, files={"a": "1"}) as box:
        assert await value_of(box, "[text('a'), os.path.exists('/a')]") == ["1", False]
    assert on_disk(project) == {"new": None, "new/a": "1"}


@pytest.mark.slow
@NEEDS_SHELL
async def test_shell_command_finds_and_changes_its_input_in_cwd(node, project, dirs):
    command = "echo 2 >> a; sed -i s/1/one/ b; mv c d; echo *"
    files = dict.fromkeys("abc", "1\n")
    result = await node.run(command, shell=True, cwd="/work/project", dirs=dirs, files=files)
    assert (result.stdout, result.stderr) == ("a b d\n", "")
    assert on_disk(project) == {"a": "1\n2\n", "b": "one\n", "d": "1\n"}


async def test_relative_cwd_of_a_single_run_gets_the_inputs(node):
    result = await node.run(Snippet("open('/d/a').read()", directory="d"), files={"a": "1"})
    assert result.value == "1"


async def test_inputs_do_not_invent_a_missing_cwd_in_a_grant(node, project, dirs):
    source = Snippet("print('ran')", directory="/work/project/typo")  # as for `shell=True` with `cwd`
    result = await node.run(source, dirs=dirs, files={"a": "1"})
    assert (result.ok, result.stdout, [*project.iterdir()]) == (False, "", [])
    assert "the working directory does not exist" in str(result.reason)


@pytest.mark.guarantee("input-files")
@pytest.mark.parametrize(
    "change",
    [
        lambda path: path.write_text("2"),
        lambda path: (shutil.copy(path, path.with_name("b")), path.with_name("b").replace(path)),
        lambda path: (path.rename(path.with_name("b")), path.symlink_to("b")),
        lambda path: (path.unlink(), path.symlink_to("missing")),
        lambda path: (path.rename(path.parent.with_name("outside")), path.symlink_to("../outside")),
        lambda path: (path.unlink(), path.mkdir()),
    ],
)
async def test_input_replaces_nothing_that_the_host_has_put_in_its_place(node, project, dirs, change):
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "", files={"/work/project/a": "1"})
        change(project / "a")
        before = on_disk(project.parent)
        with pytest.raises(LocalError, match="other content"):
            await python.run("", files={"/work/project/a": "3"})
    assert on_disk(project.parent) == before


@pytest.mark.parametrize("writable", [True, False])
async def test_identical_file_of_the_host_is_accepted_and_stays_the_hosts(node, project, writable):
    (project / "a").write_text("1")
    async with node.interpreter(dirs=[Dir(project, "/g", writable=writable)]) as python:
        assert await value_of(python, "text('/g/a')", files={"/g/a": "1"}) == "1"
        with pytest.raises(LocalError, match="other content"):
            await python.run("", files={"/g/a": "2"})
    assert on_disk(project) == {"a": "1"}


async def test_replaced_input_keeps_its_mode_and_leaves_its_hard_link(node, project, dirs):
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "", files={"/work/project/a": "1"})
        (project / "a").chmod(0o700)
        (project / "b").hardlink_to(project / "a")
        await value_of(python, "", files={"/work/project/a": "2"})
    assert (on_disk(project), stat.S_IMODE((project / "a").stat().st_mode)) == ({"a": "2", "b": "1"}, 0o700)


@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_named_session_replaces_its_earlier_input_after_it_resumes(node, project, dirs, isolation):
    for content in "12":
        async with node.interpreter(keep=f"inputs-{isolation}", dirs=dirs, isolation=isolation) as python:
            await value_of(python, "", files={"/work/project/a": content})
    assert on_disk(project) == {"a": "2"}


@pytest.mark.slow
@pytest.mark.guarantee("input-files")
@pytest.mark.parametrize("same_random", [False, True])
async def test_fork_replaces_its_own_inputs_but_not_those_of_its_parent(node, project, dirs, same_random):
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "os.chdir('/work/project')", files={"/work/project/a": "1"})
        async with (await python.fork(same_random=same_random))[0] as fork:
            with pytest.raises(LocalError, match="other content"):
                await fork.run("", files={"a": "2"})
            for content in "12":
                await value_of(fork, "", files={"a": "1", "b": content})
        await value_of(python, "", files={"a": "3"})
    assert on_disk(project) == {"a": "3", "b": "2"}


@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_session_started_from_a_save_does_not_replace_its_inputs(node, project, dirs, isolation):
    options = {"dirs": dirs, "isolation": isolation}
    async with node.interpreter(**options) as python:
        await value_of(python, "os.chdir('/work/project')", files={"/work/project/a": "1"})
        saved = await python.save()
    with pytest.raises(LocalError, match="other content"):
        async with node.interpreter(start=saved, files={"b": "", "a": "2"}, **options) as python:
            await python.run("")
    async with node.interpreter(start=saved, files={"a": "1", "c": "2"}, **options) as python:
        assert await value_of(python, "text('c')") == "2"
    assert on_disk(project) == {"a": "1", "c": "2"}


async def test_list_of_inputs_is_hidden_and_survives_the_clearing_of_tmp(node, project, dirs):
    async with node.interpreter(dirs=dirs) as python:
        source = "found = os.listdir('/tmp'); shutil.rmtree('/tmp', ignore_errors=True); found"
        for content in "12":
            assert await value_of(python, source, files={"/work/project/a": content}) == []
    assert on_disk(project) == {"a": "2"}


async def test_forged_list_of_inputs_does_not_make_the_host_read_a_huge_file(node, project, dirs):
    source = f"""
import struct
os.truncate('/work/project/a', 1 << 40)
with open({input_files.OWN_INPUTS_PATH!r}, 'r+b') as file:
    file.seek(40)
    file.write(struct.pack('<Q', 1 << 40))"""
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, source, files={"/work/project/a": "1"})
        with pytest.raises(LocalError, match="other content"):
            await python.run("", files={"/work/project/a": "2"})


def test_kill_stops_the_hashing_of_a_file():
    caller = SimpleNamespace(ending=None)

    def read(_offset):
        assert caller.ending is None
        caller.ending = "killed"
        return b""

    with pytest.raises(FileError):
        input_files._digest(caller, 3 * MAX_TRANSFER_BYTES, read)


async def test_long_working_directory_is_charged_for_each_input_and_bounded(node):
    deep = "/".join(["", *["d" * 200] * 19])
    async with node.interpreter(limits={"memory": 64 << 20}) as python:
        await value_of(python, f"os.makedirs({deep!r}); os.chdir({deep!r})")
        with pytest.raises(LimitError, match="limit `memory`"):
            await python.run("", files=dict.fromkeys(map(str, range(2000)), ""))
        with pytest.raises(LocalError, match="name-too-long"):
            await python.run("", files={f"{'e' * 200}/{'f' * 200}": ""})


@pytest.mark.parametrize("has_links", [True, False])
@pytest.mark.parametrize("other", ["1", "2"])
async def test_input_that_another_run_places_first_is_compared(
    node, project, dirs, monkeypatch, has_links, other
):
    link = file_store.FileStore.link

    def late(store, *arguments):
        assert not (project / "a").exists(), "it is visible before it is complete"
        (project / "a").write_text(other)
        if not has_links:
            raise FileError(abi.EPERM)
        link(store, *arguments)

    monkeypatch.setattr(file_store.FileStore, "link", late)
    result = await node.run("", dirs=dirs, files={"/work/project/a": "1"}, isolation="shared")
    assert (result.ok, on_disk(project)) == (other == "1", {"a": other})


async def test_input_is_written_although_the_file_system_has_no_hard_links(node, project, dirs, monkeypatch):
    monkeypatch.setattr(file_store.FileStore, "link", Mock(side_effect=FileError(abi.EPERM)))
    await value_of(node, "", dirs=dirs, files={"/work/project/in/a": "1"}, isolation="shared")
    assert on_disk(project) == {"in": None, "in/a": "1"}


async def test_input_uses_a_folder_that_another_run_creates_first(node, project, dirs, monkeypatch):
    change = file_store.FileStore.create_or_remove

    def late(store, *arguments):
        (project / "in").mkdir(exist_ok=True)
        change(store, *arguments)

    monkeypatch.setattr(file_store.FileStore, "create_or_remove", late)
    await value_of(node, "", dirs=dirs, files={"/work/project/in/a": "1"}, isolation="shared")
    assert on_disk(project) == {"in": None, "in/a": "1"}


async def test_refused_step_never_shows_its_input_to_another_run(node, project, dirs, monkeypatch):
    seen, close = [], file_store.FileStore.close

    def watched(store, number):
        seen.append((project / "a").exists())
        close(store, number)

    monkeypatch.setattr(file_store.FileStore, "close", watched)
    files = {"/work/project/a": "1", "/usr/bin/a": ""}
    assert not (await node.run("", dirs=dirs, files=files, isolation="shared")).ok
    assert (set(seen), on_disk(project)) == ({False}, {})


@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_concurrent_runs_share_their_identical_inputs(node, project, dirs, isolation):
    files = {f"/work/project/in/{number}/a": bytes(1 << 20) for number in range(4)}
    source = f"sum(map(os.path.getsize, {[*files]}))"
    runs = [value_of(node, source, dirs=dirs, files=files, isolation=isolation) for _ in range(6)]
    assert await asyncio.gather(*runs) == [4 << 20] * 6
    assert len(on_disk(project)) == 9


@pytest.mark.parametrize(
    ("refused", "error", "text"),
    [
        ({"/ro/x": ""}, LocalError, "'/ro/x' cannot be written: that place is read-only.*'/tmp/x'"),
        ({"/work/project/ro/x": ""}, LocalError, "that place is read-only"),
        ({"/work/project/in/b/c": ""}, LocalError, "'/work/project/in/b' cannot be written"),
        ({f"/work/project/in/{'x' * 256}": ""}, LocalError, "name-too-long"),
        ({"/work/project/file/c": ""}, LocalError, "not-directory"),
        ({"/work/project/out/c": ""}, LocalError, "cannot be written"),
        ({"/work/project/full": "x" * 1001}, LocalError, "insufficient-space"),
        ({"/large": "x" * 2000}, LimitError, "limit `files`"),
    ],
)
async def test_refused_step_writes_none_of_its_inputs(node, project, dirs, disk, refused, error, text):
    (project / "ro").mkdir()
    (project / "file").touch()
    (project / "out").symlink_to("..")
    granted = [*dirs, Dir(project / "ro", "/ro")]
    async with node.interpreter(dirs=granted, limits={"files": 1500}) as python:
        await value_of(python, "", files={"/work/project/a": "1"})
        before = on_disk(project.parent)
        with pytest.raises(error, match=text):
            await python.run(
                "", files={"/work/project/a": "2", "/work/project/in/b": "", "/c": "", **refused}
            )
        assert (on_disk(project.parent), await python.files.exists("/c")) == (before, False)
        await value_of(python, "", files={"/work/project/a": "3"})


async def test_script_with_a_grant_gets_all_of_its_inputs_or_none(node, project, dirs):
    (project / "host").touch()
    script = Snippet("import json; print(json.x)", script=True)
    files = {"json.py": "x = 1", "work/project/a": "1"}
    refused = await node.run(script, dirs=dirs, files={**files, "work/project/host": "1"})
    assert (refused.ok, on_disk(project)) == (False, {"host": ""})
    assert (await node.run(script, dirs=dirs, files=files)).stdout == "1\n"
    assert on_disk(project) == {"host": "", "a": "1"}


async def test_input_reaches_a_folder_through_a_granted_link(node, project, dirs):
    (project / "v2").mkdir()
    (project / "current").symlink_to("v2")
    path = "/work/project/current/a"
    assert await value_of(node, f"text({path!r})", dirs=dirs, files={path: "1"}) == "1"
    assert on_disk(project / "v2") == {"a": "1"}


async def test_input_in_tmp_stays_in_memory_although_the_root_is_granted(node, project):
    options = {"dirs": [Dir(project, "/", writable=True)], "files": {"a": "1", "/tmp/b": "2"}}
    assert await value_of(node, "text('a') + text('/tmp/b')", **options) == "12"
    assert on_disk(project) == {"a": "1"}


async def test_input_reaches_a_working_directory_whose_name_is_not_utf_8(node, project, dirs):
    (folder := project / os.fsdecode(b"caf\xe9")).mkdir()
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "os.chdir('/work/project'); os.chdir(os.listdir()[0])")
        assert await value_of(python, "text('a')", files={"a": "1"}) == "1"
    assert on_disk(folder) == {"a": "1"}


async def test_kill_stops_the_writing_of_an_input(node, project, dirs, monkeypatch):
    written = []
    write, chunk = file_store.FileStore.write, input_files._chunk

    def counted(store, *arguments):
        written.append(write(store, *arguments))
        return written[-1]

    def killed_after_one_write(caller, *arguments):
        return chunk(SimpleNamespace(ending="killed") if written else caller, *arguments)

    monkeypatch.setattr(file_store.FileStore, "write", counted)
    monkeypatch.setattr(input_files, "_chunk", killed_after_one_write)
    result = await node.run("", dirs=dirs, files={"/work/project/in/a": bytes(3 * MAX_TRANSFER_BYTES)})
    assert (result.ok, len(written), [*project.iterdir()]) == (False, 1, [])


# --- files that a program has added to a job
DATA_FILES = {f"{DATA_FILE_PREFIX}/work/project/{name}": "1" for name in ("a", "in/a")}


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("assert text('a') + text('in/a') == '11'", {}),
        ("append('a', '2'); assert text('a') == '12'", {}),
        ("append('b', '2'); os.replace('b', 'a'); assert text('a') == '2'", {"a": "2"}),
        ("assert error_of(os.rename, 'a', 'b') == error_of(os.link, 'a', 'b') == 'EXDEV'", {}),
        ("assert error_of(os.rename, 'in', 'out') == error_of(os.rename, 'a', 'in/b') == 'EXDEV'", {}),
        ("open('a', 'w').close(); os.remove('a'); assert not os.path.exists('a')", {}),
        ("assert error_of(open, 'a', 'x') == 'EEXIST'", {}),
        ("os.makedirs('in/out'); append('in/out/b', text('in/a'))", {"in/out/b": "1"}),
        ("os.mkdir('in'); append('in/b', text('in/a'))", {"in/b": "1"}),
        ("open('in/b', 'x').close()", {"in/b": ""}),
        ("append('b', '2'); os.rename('b', 'in/b')", {"in/b": "2"}),
        ("append('/b', '2'); shutil.move('/b', 'a')", {"a": "2"}),
        ("os.close(os.open('a', os.O_WRONLY | os.O_TRUNC))", {"a": ""}),
        ("held = open('a'); pathlib.Path('a').write_text('2'); assert held.read() == '1'", {"a": "2"}),
        ("append('in/b', '2'); os.rename('in', 'out'); assert text('out/a') == '1'", {"out/b": "2"}),
        ("append('in/b', '2'); shutil.rmtree('in'); assert not os.path.exists('in/a')", {}),
    ],
)
async def test_data_file_stays_out_of_a_grant_and_catches_no_output(node, project, dirs, change, expected):
    await value_of(node, f"os.chdir('/work/project'); {change}", dirs=dirs, files=DATA_FILES)
    assert {name: text for name, text in on_disk(project).items() if text is not None} == expected


@pytest.mark.parametrize("writable", [True, False])
async def test_data_file_is_refused_if_a_grant_has_other_content(node, project, writable):
    options = {"dirs": [Dir(project, "/work/project", writable=writable)], "files": DATA_FILES}
    (project / "a").write_text("1")
    assert await value_of(node, "text('/work/project/a')", **options) == "1"
    (project / "a").write_text("2")
    assert "other content there; use a name such as '/tmp/a'" in str((await node.run("", **options)).reason)


@pytest.mark.parametrize("step", [1, -1])
async def test_data_file_is_refused_at_the_path_of_a_granted_input(node, project, dirs, step):
    files = dict([*DATA_FILES.items(), ("/work/project/a", "2")][::step])
    assert "the queue has that path" in str((await node.run("", dirs=dirs, files=files)).reason)
    assert on_disk(project) == {}


async def test_data_file_cannot_be_the_list_of_inputs(node):
    result = await node.run("", files={DATA_FILE_PREFIX + input_files.OWN_INPUTS_PATH: ""})
    assert "cannot be written" in str(result.reason)


async def test_data_file_in_a_read_only_grant_stays_in_memory(node, project):
    options = {"dirs": [Dir(project, "/work/project")], "files": DATA_FILES}
    assert await value_of(node, "append('/work/project/a', '2'); text('/work/project/a')", **options) == "12"
    assert not [*project.iterdir()]


async def test_data_file_stays_out_of_a_granted_working_directory(node, project, dirs):
    async with node.interpreter(dirs=dirs) as python:
        await value_of(python, "os.chdir('/work/project')")
        files = {f"{DATA_FILE_PREFIX}a.py": "1", f"{DATA_FILE_PREFIX}/b.py": ""}
        source = """
from wetware.guest.runner.file_control import copy_input
[text('a.py'), error_of(copy_input, 'b.py', '/work/project')]"""
        assert await value_of(python, source, files=files) == ["1", "EINVAL"]
    assert not [*project.iterdir()]


async def test_check_writable_leaves_a_data_file_in_memory(node, project, dirs):
    async with node.interpreter(dirs=dirs, files=DATA_FILES) as python:
        await python.files.check_writable("/work/project/a")
    assert not [*project.iterdir()]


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


async def test_full_disk_leaves_a_replaced_file_as_it_was(node, project, dirs, disk):
    (project / "a").write_text("old")
    async with node.interpreter(dirs=dirs) as python:
        with pytest.raises(OSError, match="No space left"):
            await python.files.write("/work/project/a", bytes(1 << 20))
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
