"""`ww sandbox create`, `exec`, `cp` and `forward`, against a node in another process."""

import asyncio
import json
import os
import random
import signal
import stat
import time
from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from http_client import get
from node_fleet import Fleet, finish
from port_servers import SCRIPTED

from wetware import connect
from wetware.base.system.private_paths import keep_private
from wetware.cli.gateway.sandbox_copy import copy as copy_files
from wetware.cluster.keys.key_file import ephemeral_key, load_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.sandbox.files import FileInfo

SLOW = pytest.mark.slow
pytestmark = PYTHON_GUESTS
copy = partial(copy_files, max_bytes=10)


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    fleet = Fleet(tmp_path_factory.mktemp("sandboxes"))
    try:
        fleet.start("--data", str(fleet.folder / "node"))
        yield fleet
    finally:
        fleet.close()


def create(fleet, *words):
    return fleet.ww("sandbox", "create", *words, code=0).stdout.decode().removesuffix("\n")


def python(fleet, box, source, *options, code=0, **given):
    return fleet.ww("sandbox", "exec", *options, box, "python", "-c", source, code=code, **given)


def with_sandboxes(fleet, work, key=None):
    async def use():
        account = key or load_key(fleet.folder / "data" / "account.key")
        async with connect(key=account, runtime=RuntimeDirectory(fleet.folder / "run"), timeout=60) as client:
            return await work((await client.reached()).sandboxes)

    return asyncio.run(use())


@SLOW
def test_created_sandbox_has_its_key_metadata_variables_and_lifetime(shared):
    shared.ww(
        "template",
        "set",
        "small",
        "/dev/stdin",
        stdin=b'accounts = "all"\n[env]\nFROM = "template"\n',
        code=0,
    )
    options = ["--key", "ada", "--env", "A=1", "--metadata", "team=a=b", "--timeout", "2m"]
    box = create(shared, "small", *options, "--lifetime", "10h", "--on-expiry", "pause")
    assert create(shared, "--key", "ada") == box
    again = shared.ww("sandbox", "create", "--key", "ada", "--env", "A=2", code=0)
    assert b"keeps its own values of A" in again.stderr
    shown = json.loads(shared.ww("sandbox", "show", box, "--json", code=0).stdout)
    assert (shown["key"], shown["metadata"], shown["on_timeout"]) == ("ada", {"team": "a=b"}, "pause")
    assert shown["expires"] > time.time() + 9 * 3600
    source = "import os; print(os.getcwd(), *map(os.getenv, ['FROM', 'A', 'B']))"
    assert python(shared, box, source, "--env", "B=2", "--cwd", "/tmp").stdout == b"/tmp template 1 2\n"
    plain = json.loads(shared.ww("sandbox", "create", "--timeout", "2m", "--json", code=0).stdout)
    assert (plain["expires"], plain["key"]) == (0, "")


@SLOW
def test_exec_passes_binary_streams_and_the_exit_code(shared):
    box, content = create(shared), random.Random(1).randbytes(2 << 20)
    source = "import shutil, sys; shutil.copyfileobj(sys.stdin.buffer, sys.stdout.buffer); sys.exit('no')"
    done = python(shared, box, source, "--stdin", stdin=content, code=1)
    assert (done.stdout == content, done.stderr) == (True, b"no\n")
    assert python(shared, box, "raise SystemExit(7)", "--stdin", stdin=content, code=7).stderr == b""
    assert python(shared, box, "print(len(open(0).read()))", stdin=b"of a loop").stdout == b"0\n"
    assert b"missing" in shared.ww("sandbox", "exec", box, "--", "missing", code=127).stderr
    assert b"there is no sandbox" in python(shared, "0" * 20, "", code=127).stderr


@pytest.mark.usefixtures("real_processes")
@SLOW
def test_ctrl_c_kills_a_command_whose_output_is_not_read(shared):
    box = create(shared)
    running = shared.command("sandbox", "exec", box, "python", "-c", "while True: print('x' * 9999)")
    assert running.stdout.read(1) == b"x"
    running.send_signal(signal.SIGINT)
    code, _, errors = finish(running)
    assert code == 130, errors
    assert with_sandboxes(shared, lambda sandboxes: sandboxes[box].list_commands()) == []


@pytest.mark.nightly
def test_loss_of_state_is_shown_and_only_its_owner_confirms_it(fleet):
    data, other = str(fleet.folder / "node"), ephemeral_key()
    node = fleet.start("--data", data)
    own, foreign = create(fleet), with_sandboxes(fleet, lambda sandboxes: sandboxes.create(), other).id
    node.kill()
    fleet.start("--data", data)
    refused = python(fleet, own, "print(1)", code=1)
    assert (refused.stdout, b"its node was lost" in refused.stderr) == (b"", True)
    repeated = python(fleet, own, "print(1)")
    assert (repeated.stdout, repeated.stderr) == (b"1\n", b"")
    as_operator = python(fleet, foreign, "print(1)")
    assert (as_operator.stdout, b"its node was lost" in as_operator.stderr) == (b"1\n", True)
    assert "its node was lost" in with_sandboxes(fleet, lambda each: each[foreign].info(), other).notice


def tree_of(folder):
    return {str(each.relative_to(folder)): each.is_dir() or each.read_bytes() for each in folder.rglob("*")}


@SLOW
def test_directory_is_copied_in_and_out(shared, tmp_path):
    box, source, back = create(shared), tmp_path / "project", tmp_path / "back"
    (source / "empty").mkdir(parents=True)
    (source / "a b").mkdir()
    (source / "a b" / "größe:1").write_bytes(random.Random(1).randbytes((3 << 20) + 1))
    (source / "run").touch(0o755)
    shared.ww("sandbox", "cp", source, f"{box}:/tmp", code=0)
    shared.ww("sandbox", "cp", f"{box}:/tmp/project", back, code=0)
    assert tree_of(back) == tree_of(source)
    assert os.access(back / "run", os.X_OK)

    (source / "run").write_text("new")
    shared.ww("sandbox", "cp", source / "run", f"{box}:/tmp/project/other", code=0)
    shared.ww("sandbox", "cp", f"{box}:/tmp/project/.", back, code=0)
    assert tree_of(back) == {**tree_of(source), "run": b"", "other": b"new"}
    assert b"/nothing" in shared.ww("sandbox", "cp", f"{box}:/nothing", back / "other", code=1).stderr
    assert b"not a directory" in shared.ww("sandbox", "cp", source / "run", f"{box}:/no/", code=1).stderr


@SLOW
def test_copy_follows_no_link_and_uploads_no_key(shared, tmp_path):
    box, local, outside = create(shared), tmp_path / "local", tmp_path / "outside"
    local.mkdir()
    outside.mkdir()
    (outside / "secret").write_text("mine")
    (local / "folder").symlink_to(outside)
    (local / "file").symlink_to(outside / "secret")
    (local / "plain").write_text("plain")
    assert b"2 skipped" in shared.ww("sandbox", "cp", local, f"{box}:/in", code=1).stderr
    assert b"keys or data" in shared.ww("sandbox", "cp", shared.folder / "data", f"{box}:/in", code=1).stderr
    source = (
        "import os; print(os.listdir('/in')); os.symlink('../outside', '/in/link'); os.makedirs('/a/folder');"
        "open('/a/folder/secret', 'w'); os.mkdir('/b'); open('/b/file', 'w')"
    )
    assert python(shared, box, source).stdout == b"['plain']\n"
    assert (
        b"link': it is not a regular file" in shared.ww("sandbox", "cp", f"{box}:/in/.", local, code=1).stderr
    )
    for name, obstacle in ("a", b"local/folder"), ("b", b"local/file"):
        assert obstacle in shared.ww("sandbox", "cp", f"{box}:/{name}/.", local, code=1).stderr
    assert sorted(each.name for each in local.iterdir()) == ["file", "folder", "plain"]
    assert tree_of(outside) == {"secret": b"mine"}


class ListedFiles:
    """A sandbox whose worker lists setuid files of two bytes under any names, and sends `size` bytes."""

    def __init__(self, *names, size=2):
        self.names, self.size = names, size

    async def stat(self, path):
        return FileInfo(path, *((stat.S_IFDIR, 0) if path == "/" else (stat.S_IFREG | 0o4777, 2)), 0.0)

    async def list(self, _path, **_options):
        return [FileInfo(name, stat.S_IFREG, 0, 0.0) for name in self.names]  # the sizes are outdated

    async def read_chunks(self, _path):
        for _ in range(self.size):
            yield b"x"


@pytest.mark.parametrize("name", ["..", ".", "", "../escaped", "{}/escaped", "a\0"])
async def test_name_that_is_not_one_component_is_refused(name, tmp_path):
    with pytest.raises(RemoteError, match="invalid name"):
        await copy(ListedFiles(name.format(tmp_path)), source="/", target=f"{tmp_path}/out", upload=False)
    assert tree_of(tmp_path) == {"out": True}


async def test_download_drops_setuid_and_keeps_the_old_file_if_the_new_one_grows(tmp_path):
    await copy(ListedFiles("a"), source="/", target=str(tmp_path), upload=False)
    assert not (tmp_path / "a").stat().st_mode & stat.S_ISUID
    with pytest.raises(RemoteError, match="has grown"):
        await copy(ListedFiles("a", size=10**12), source="/", target=str(tmp_path), upload=False)
    assert tree_of(tmp_path) == {"a": b"xx"}


async def test_download_spares_git_and_a_nodes_files_and_is_bounded(tmp_path):
    download = partial(copy, source="/", target=str(tmp_path), upload=False)
    for name in ".git", "key":
        (tmp_path / name).write_text("mine")
    assert await download(ListedFiles(".git")) == 1
    with keep_private({"key": tmp_path / "key"}), pytest.raises(LocalError, match="keys or data"):
        await download(ListedFiles("key"))
    assert tree_of(tmp_path) == {".git": b"mine", "key": b"mine"}
    with pytest.raises(LimitError, match="--max-size"):
        await download(ListedFiles(*"abcdef"))


@pytest.mark.parametrize(
    "words",
    [
        "create --metadata a",
        "create --on-expiry pause",
        "exec a",
        "exec a --cwd / ls",
        "cp a b",
        "cp a:x b:x",
    ],
)
def test_invalid_command_line_is_refused_before_connecting(words):
    from wetware.cli.app import run_command_line

    assert run_command_line(["sandbox", *words.split()]) == 2


@SLOW
def test_forward_prints_its_address_and_ends_with_the_sandbox(shared):
    box = create(shared)
    serving = shared.command("sandbox", "exec", box, "python", "-c", SCRIPTED)
    assert serving.stdout.readline() == b"up\n"
    forwarding = shared.command("sandbox", "forward", box, 8000)
    url = forwarding.stdout.readline().decode().strip()
    assert asyncio.run(get(url, "/page")).body.startswith(b"GET /page ")
    shared.ww("sandbox", "rm", box, code=0)
    code, _, errors = finish(forwarding)
    assert (code, "the sandbox has ended" in errors) == (0, True)
    finish(serving)
    assert b"there is no sandbox" in shared.ww("sandbox", "forward", box, 8000).stderr
