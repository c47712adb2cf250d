"""A sandbox cannot change the code that its host imports."""

import sys
from types import SimpleNamespace

import pytest
from isolated_node import IsolatedNode
from shared_files import opening_module, sandbox_process
from without_landlock import NodeWithoutLandlock

from wetware import Dir, Node
from wetware.cli.options import parse_directory_grant
from wetware.errors import LocalError
from wetware.services.volumes import VolumeServer
from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.process_files import CREATE, TRUNCATE
from wetware.wasm.runtime import host_code

pytestmark = pytest.mark.guarantee("host-code")


@pytest.fixture
def project(tmp_path, monkeypatch):
    for folder in "a/lib/package", "env/bin", "real", "out":
        (tmp_path / folder).mkdir(parents=True)
    for file in "a/lib/module.py", "a/code.zip", "env/bin/python", "own":
        (tmp_path / file).write_text("old")
    (tmp_path / "link").symlink_to("real")
    (tmp_path / "hard").hardlink_to(tmp_path / "a/lib/module.py")
    entries = [str(tmp_path / name) for name in ("a/lib", "a/code.zip", "link", "a/later/lib")]
    changed = SimpleNamespace(path=[*sys.path, *entries], prefix=str(tmp_path / "env"), pycache_prefix=None)
    monkeypatch.setattr(host_code, "sys", changed)
    return tmp_path


def state(top):
    return {path: (path.lstat().st_mode, path.is_file() and path.read_text()) for path in top.rglob("*")}


ATTEMPTS = """
import os
def refused(call, *arguments):
    try:
        call(*arguments)
    except PermissionError:
        return
    print("allowed:", call, arguments)

os.chdir("/w")
files = "a/lib/module.py", "a/code.zip", "env/bin/python"
for path in *files, "hard", "a/lib/package/new.py", "link/new.py", "real/new.py", "a/later":
    refused(open, path, "w")
for path in files:
    refused(os.unlink, path)
    refused(os.link, path, "second")
    refused(os.chmod, path, 0o700)
    refused(os.replace, "own", path)
for path in "a", "a/lib", "env", "link", "real":
    refused(os.rename, path, "moved")
for path in "a/later", "a/LATER":
    refused(os.mkdir, path)
    refused(os.rename, "out", path)
    refused(os.symlink, "../out", path)
refused(os.unlink, "link")
refused(os.rmdir, "real")

with open("a/new", "w") as file:
    file.write(open("a/lib/module.py").read())
os.rename("a/new", "out/new")
os.unlink("out/new")
"""


@pytest.mark.slow
@pytest.mark.parametrize("node_class", [Node, IsolatedNode, NodeWithoutLandlock])
async def test_modules_of_the_host_are_read_only_inside_a_writable_grant(project, node_class):
    before, dirs = state(project), [Dir(project, "/w", writable=True)]
    mode = "shared" if node_class is Node else "process"
    async with node_class() as node, node.interpreter(dirs=dirs, isolation=mode) as session:
        for result in await session.run(ATTEMPTS), await session.commands.run(["python", "-c", ATTEMPTS]):
            assert (result.ok, result.stdout) == (True, ""), result.stderr
            assert "was not changed: the host imports modules from there" in result.stderr
        reading = "import os, sys; sys.path.append('/w/a/lib'); import package; os.access('/w/env', os.W_OK)"
        assert (await session.commands.run(["python", "-c", reading])).stderr == ""
        with pytest.raises(PermissionError, match="the host imports modules"):
            await session.files.write("/w/a/lib/module.py", "new")
    assert state(project) == before


@pytest.mark.parametrize("name", ["a/lib", "env", "link"])
async def test_folder_from_which_the_host_imports_cannot_be_granted_for_writing(project, name):
    program = opening_module("new.py", CREATE)
    async with Node(runners=1) as node:
        with pytest.raises(LocalError, match=r'/w cannot be writable.*subfolder.*writable="all"'):
            await node.spawn(program, dirs={"/w": Dir(project / name, writable=True)}, isolation="shared")
        for writable, errno in (False, abi.EPERM), ("all", 0):
            dirs = {"/w": Dir(project / name, writable=writable)}
            assert await (await node.spawn(program, dirs=dirs, isolation="shared")).wait() == errno


def test_current_directory_is_refused_if_the_host_imports_from_it(project, monkeypatch):
    monkeypatch.chdir(project / "out")
    host_code.sys.path.append("")
    with pytest.raises(LocalError, match="cannot be writable"), sandbox_process(Dir(".", writable=True)):
        pass


def test_inner_grants_decide(project):
    grants = [
        Dir(project, "/w", writable=True),
        Dir(project / "a/lib/package", "/package", writable=True),
        Dir(project / "env", "/env", writable="all"),
    ]
    with sandbox_process(*grants) as files:
        for path in "/package/new", "/env/bin/python":
            files.open(path, CREATE | TRUNCATE, write=True).release()
        with pytest.raises(FileError):
            files.open("/w/a/lib/new", CREATE, write=True)


def test_holder_of_a_volume_cannot_choose_a_folder_of_the_hosts_code(project):
    before = state(project)
    for inside in "a/lib", "a/lib/package", "env/new", "a/later/lib":
        with pytest.raises(LocalError, match="cannot be writable, because the host imports"):
            VolumeServer(project, tuple(inside.split("/"))).open_directory("/v")
    assert state(project) == before
    assert VolumeServer(project, ("a", "lib"), writable=False).open_directory("/v").host == project / "a/lib"
    assert VolumeServer(project, ("a", "library")).open_directory("/v").writable


def test_command_line_can_accept_the_risk(project):
    found = [parse_directory_grant(f"{project}{rest}") for rest in (":/w:rw-all", ":rw-all", ":/w:rw")]
    assert [(each.guest, each.writable) for each in found] == [
        ("/w", "all"),
        (str(project), "all"),
        ("/w", True),
    ]
