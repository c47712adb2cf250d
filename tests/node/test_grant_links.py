"""A granted directory stays the directory that was granted, and never contains the node's own files."""

import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from wetware import Dir, Node
from wetware.base.system import private_paths
from wetware.base.system.linux import memfd_create
from wetware.base.system.process_group import process_group
from wetware.cli.options import read_environment_file
from wetware.cli.run import run
from wetware.cli.work.job import _save_files
from wetware.cli.work.options import read_input
from wetware.client.sent_directories import hashed_directories
from wetware.errors import LocalError
from wetware.services.blobs.local_files import scan
from wetware.services.volumes import reserve_volume
from wetware.wasm.python.bundle import bundle
from wetware.wasm.runtime import wasi_setup as setup

NOTHING = b'(module (func (export "_start")))'


@pytest.fixture
def work(tmp_path):
    """A directory with `input/file`, beside a secret of the same name."""
    (tmp_path / "work/input").mkdir(parents=True)
    (tmp_path / "work/input/file").write_text("granted")
    (tmp_path / "file").write_text("the secret")
    return tmp_path / "work"


@pytest.fixture
async def used(node, work):
    """The same directory, after a program could write to it."""
    try:
        os.setxattr(work, "user.probe", b"")
    except OSError:
        pytest.skip("the file system has no extended attributes")
    await (await node.spawn(NOTHING, dirs=[Dir(work, writable=True)])).wait()
    return work


def replace_by_link(path, target=".."):
    path.rename(path.with_name("moved"))
    path.symlink_to(target)


@pytest.mark.guarantee("links")
@pytest.mark.parametrize("replaced", ["input", ""], ids=["itself", "its parent"])
async def test_grant_that_became_a_link_is_refused(node, work, tmp_path, replaced):
    grant = Dir(work / "input", "/in")
    (tmp_path / "other/input").mkdir(parents=True)
    replace_by_link(work / replaced, tmp_path / "other")
    for dirs in ([grant], {"/other": grant}):
        with pytest.raises(LocalError, match="replaced by a symbolic link"):
            await node.spawn(NOTHING, dirs=dirs)
        with pytest.raises(LocalError, match="replaced by a symbolic link"):
            await hashed_directories(dirs)


@pytest.fixture
def replaced_once_open(work, monkeypatch):
    def open_and_replace(path, original=setup.open_without_links):
        descriptor = original(path)
        replace_by_link(path)
        return descriptor

    monkeypatch.setattr(setup, "open_without_links", open_and_replace)
    return [Dir(work / "input", "/in")]


@pytest.mark.guarantee("links")
async def test_module_keeps_the_directory_that_was_opened(node, c_program, replaced_once_open):
    process = await node.spawn(
        c_program("files"),
        args=["read", "/in/file"],
        dirs=replaced_once_open,
        stdout="capture",
    )
    assert await process.stdout.read() == b"granted"


async def test_python_keeps_the_directory_that_was_opened(node, work, replaced_once_open):
    (work / "input/file").chmod(0o640)
    code = (
        "import os\nf = open('/in/file')\n[os.stat(f.name).st_size, os.fstat(f.fileno()).st_mode, f.read()]"
    )
    result = await node.run(code, dirs=replaced_once_open)
    assert result.value == [7, 0o100640, "granted"]


async def test_link_out_of_a_writable_grant_of_the_same_spawn_is_refused(node, work):
    replace_by_link(work / "input")
    with pytest.raises(LocalError, match="leads out of"):
        await node.spawn(NOTHING, dirs={"/in": Dir(work / "input"), "/work": Dir(work, writable=True)})


@pytest.mark.guarantee("links")
async def test_later_commands_follow_no_link_out_of_a_writable_directory(node, used, tmp_path):
    replace_by_link(used / "input")
    (used / "here").symlink_to(".")
    for folder in (used / "input", used / "here/.."):
        for use in (
            Dir,
            scan,
            lambda path: reserve_volume("it", path).__enter__(),
            lambda path: _save_files({"file": b""}, path),
            lambda path: read_input(str(path / "file")),
            lambda path: read_environment_file(str(path / "file")),
        ):
            with pytest.raises((LocalError, ValueError), match="leads out of"):
                use(folder)
        with pytest.raises(LocalError, match="leads out of"):
            await node.spawn(NOTHING, stdout=folder / "file")
        assert "leads out of" in CliRunner().invoke(run, ["--json-file", str(folder / "file"), "x"]).output
    assert (tmp_path / "file").read_text() == "the secret"


async def test_links_into_and_within_a_writable_directory_are_followed(node, used, tmp_path):
    (tmp_path / "alias").symlink_to(used)
    (used / "latest").symlink_to("../work/input")
    grant = Dir(tmp_path / "alias/latest", "/in")
    assert grant == Dir(used / "input", "/in")
    assert await (await node.spawn(NOTHING, dirs=[grant, Dir(used, writable=True)])).wait() == 0


def test_upload_follows_no_link_that_appears_while_it_runs(work):
    (work / "early").write_text("is hashed first")
    with pytest.raises(LocalError, match="input cannot be read"):
        scan(work, lambda _: (work / "moved").exists() or replace_by_link(work / "input"))


def test_file_that_has_only_a_descriptor_can_be_uploaded():
    with os.fdopen(memfd_create("test"), "wb", buffering=0) as file:
        file.write(b"content")
        assert scan(f"/proc/self/fd/{file.fileno()}").read_pieces(0, 1) == b"content"


def test_volume_that_became_a_link_is_refused(work, tmp_path):
    with reserve_volume("it", work / "input") as volume:
        replace_by_link(work / "input")
        for inside in ((), ("new",)):
            with pytest.raises(LocalError, match="not a directory in the volume"):
                volume.narrowed(inside, writable=True).open_directory("/data")
    assert not (tmp_path / "new").exists()


async def test_directories_are_closed_after_an_exit_or_a_refused_spawn(node, work):
    grant, gone = Dir(work), Dir(work / "input")
    replace_by_link(work / "input")
    await (await node.spawn(NOTHING, dirs=[grant])).wait()
    for refused in ({"dirs": [grant, gone]}, {"dirs": [grant], "stdout": work}):
        with pytest.raises(LocalError):
            await node.spawn(NOTHING, **refused)
    for descriptor in Path("/proc/self/fd").iterdir():  # noqa: ASYNC240 - it does not block
        with contextlib.suppress(FileNotFoundError):
            assert descriptor.readlink() != work


async def assert_cannot_be_granted(node, path, remedy):
    with pytest.raises(LocalError, match=remedy):
        await node.spawn(NOTHING, dirs=[Dir(path)])
    with pytest.raises(LocalError, match=remedy):
        await hashed_directories([Dir(path)])
    with pytest.raises(LocalError, match=remedy):
        scan(path)
    with pytest.raises(LocalError, match=remedy), reserve_volume("it", path):
        pass


@pytest.mark.guarantee("files")
@pytest.mark.parametrize("variable", ["WW_DATA", "WW_CLUSTER_KEY", "WW_RUNTIME", "WW_CACHE"])
async def test_private_paths_are_refused_for_every_kind_of_grant(node, work, tmp_path, monkeypatch, variable):
    monkeypatch.setenv(variable, str(work))
    for path in (tmp_path, work, work / "input"):
        await assert_cannot_be_granted(node, path, variable)
    (work / "link").symlink_to(tmp_path / "elsewhere")
    for name in ("missing/yet", "link"):
        monkeypatch.setenv(variable, str(work / name))
        await assert_cannot_be_granted(node, work, variable)


@pytest.mark.parametrize("option", ["data", "blob_dir", "cache_dir"])
async def test_directories_of_a_node_are_private_while_it_runs(node, work, option):
    async with Node(runners=1, **{option: work / "own"}):
        await assert_cannot_be_granted(node, work, "use another directory")
    assert await (await node.spawn(NOTHING, dirs=[Dir(work)])).wait() == 0


@pytest.mark.parametrize("option", ["data", "blob_dir"])
async def test_directories_of_a_node_are_private_for_other_processes(node, used, monkeypatch, option):
    own = used / "new/own"
    monkeypatch.setattr(private_paths, "_private_paths", list)  # what only the node's process knows
    async with Node(runners=1, **{option: own}):
        (own / "inner").mkdir()
        for path in (used, own.parent, own, own / "inner"):
            await assert_cannot_be_granted(node, path, "own files")
        private_paths.check_grantable([used / "input"])
    for path in (own, own / "inner"):
        await assert_cannot_be_granted(node, path, "setfattr -x user.wetware.private")


@pytest.mark.guarantee("files")
async def test_temporary_files_cannot_be_granted(node, work, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(work))
    monkeypatch.setattr(tempfile, "tempdir", None)
    with private_paths.scratch_folder() as scratch:
        for path in (work.parent, work, Path(scratch)):
            await assert_cannot_be_granted(node, path, "TMPDIR")
    private_paths.check_grantable([work / "input"])


async def test_temporary_files_of_a_build_tool_cannot_be_granted(node):
    with process_group(["printenv", "TMPDIR"], stdout=subprocess.PIPE, text=True) as tool:
        await assert_cannot_be_granted(node, Path(tool.stdout.read().strip()), "TMPDIR")


def test_program_folder_cannot_include_private_files(used, monkeypatch):
    (used / "__main__.py").touch()
    private_paths.mark_private(used / "node")
    (used / "node/key").touch()
    with pytest.raises(LocalError, match=r"would include .*/node,"):
        bundle(used)
    (used / "node").rename(used / ".node")  # hidden files are left out anyway
    assert bundle(used)
    (used / "ring").touch()
    monkeypatch.setenv("WW_CLUSTER_KEY", str(used / "ring"))
    with pytest.raises(LocalError, match=r"would include .*/ring,"):
        bundle(used)
