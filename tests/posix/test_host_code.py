"""A sandbox cannot change the code that its host imports."""

import contextlib
import os
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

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
    changed = SimpleNamespace(**vars(sys))
    changed.path, changed.prefix = [*sys.path, *entries], str(tmp_path / "env")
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
os.link("out/new", "out/twin")
open("out/twin", "a").close()
os.unlink("out/twin")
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
        assert (await session.run("pass")).stderr == ""
        with pytest.raises(OSError, match="Read-only") as in_memory:
            await session.files.write("/dev/new", "new")
        assert not hasattr(in_memory.value, "__notes__")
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


@pytest.fixture
def script_folder(tmp_path, monkeypatch):
    for folder in "html", "outbox", "tool", "myapp/uploads", "myapp/views", "__pycache__", "x.dist-info":
        (tmp_path / folder).mkdir(parents=True)
    for file in "tool.py", "myapp/__init__.py", "myapp/views.py":
        (tmp_path / file).touch()
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


def created(grant, *names):
    done = []
    with sandbox_process(Dir(grant, "/w", writable=True)) as files:
        for name in names:
            with contextlib.suppress(FileError):
                files.open(f"/w/{name}", CREATE, write=True).release()
                done.append(name)
    return done


@pytest.mark.parametrize("name", ["html", "tool", "myapp", "myapp/views", "outbox", "myapp/uploads"])
def test_only_a_folder_with_the_name_of_a_module_cannot_become_a_package(script_folder, name):
    names = ["page.py", "__init__.py", "__init__.abi3.so", "__pycache__"]
    assert created(script_folder / name, *names) == (
        names if name in {"outbox", "myapp/uploads"} else names[:1]
    )


def test_imported_package_cannot_be_granted_for_writing(script_folder, monkeypatch):
    monkeypatch.setitem(sys.modules, "myapp", SimpleNamespace(__path__=[str(script_folder / "myapp")]))
    with pytest.raises(LocalError, match="cannot be writable"):
        created(script_folder / "myapp")
    assert created(script_folder / "myapp/uploads", "new.py") == ["new.py"]


@pytest.mark.slow
@pytest.mark.parametrize("node_class", [IsolatedNode, NodeWithoutLandlock])
async def test_entry_that_the_host_creates_later_is_protected(project, node_class):
    async with node_class() as node, node.interpreter(dirs=[Dir(project, "/w", writable=True)]) as session:
        assert (await session.run("import os; open('/w/hard2', 'w').close()")).ok
        (project / "a/later").mkdir()
        assert (await session.run("open('/w/a/later/other', 'w').close()")).ok
        assert "PermissionError" in (await session.run("os.mkdir('/w/a/later/lib')")).stderr
        (project / "a/later/lib").mkdir()
        assert "PermissionError" in (await session.run("open('/w/a/later/lib/new.py', 'w')")).stderr


def test_folder_is_recognized_under_a_second_name(project, monkeypatch):
    aliases, lstat = {str(project / "out"): project / "a/lib", str(project / "real"): project / "a"}, os.lstat
    same, above = (Dir(each, writable=True) for each in aliases)
    host_code.sys.path.remove(str(project / "link"))
    monkeypatch.setattr(
        os, "lstat", lambda path, **rest: lstat(aliases.get(path, path), **rest)
    )  # bind mounts
    with pytest.raises(LocalError, match="cannot be writable"):
        host_code.find_host_code([same])
    assert str(project / "a/lib") in host_code.find_host_code([above])[0]


def test_base_interpreter_is_protected_but_folders_below_it_can_be_granted(project):
    (project / "usr/share").mkdir(parents=True)
    (project / "python").symlink_to("own")
    host_code.sys.base_prefix, host_code.sys.executable = str(project / "usr"), str(project / "python")
    assert created(project, "usr/new", "own", "new") == ["new"]
    assert created(project / "usr/share", "new") == ["new"]


def test_volume_from_which_the_host_imports_has_only_plain_writable_folders(script_folder):
    for inside in "", "html", "myapp/uploads", "__pycache__", "x.dist-info", "missing":
        with pytest.raises(LocalError, match="ask the node's operator"):
            VolumeServer(script_folder, Path(inside).parts).open_directory("/v")
    assert created(VolumeServer(script_folder, ("outbox", "new")).open_directory("/v").host, "file") == [
        "file"
    ]


def test_hard_links_are_searched_once(project, monkeypatch):
    (project / "twin").hardlink_to(project / "own")
    monkeypatch.setattr(os, "fwalk", walk := mock.Mock(wraps=os.fwalk))
    assert created(project, "own", "twin", "own") == ["own", "twin", "own"]
    tops = [call.args[0] for call in walk.call_args_list]
    assert len(tops) == len(set(tops)) > 0


def test_command_line_can_accept_the_risk(project):
    found = [parse_directory_grant(f"{project}{rest}") for rest in (":/w:rw-all", ":rw-all", ":/w:rw")]
    assert [(each.guest, each.writable) for each in found] == [
        ("/w", "all"),
        (str(project), "all"),
        ("/w", True),
    ]
