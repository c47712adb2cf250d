"""The runtime directory: node entries and access permissions."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from listeners import key

from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import Entry, RuntimeDirectory, runtime_path
from wetware.errors import LocalError

SRC = Path(__file__).parents[2] / "src"


def entry(number, *, started=1.0, ns="ww"):
    return Entry(key(number).peer, Address("127.0.0.1", 1000 + number), 42, ns, started)


@pytest.fixture
def directory(tmp_path):
    return RuntimeDirectory(tmp_path / "run")


@pytest.fixture
def register(directory):
    """Registers nodes until the end of the test."""
    registrations = []

    def register(entry):
        registrations.append(directory.register(entry))
        return registrations[-1]

    yield register
    for registration in registrations:
        registration.close()


def test_runtime_path_is_taken_from_environment_variables():
    assert runtime_path({"WW_RUNTIME": "/a", "XDG_RUNTIME_DIR": "/b"}) == Path("/a")
    assert runtime_path({"XDG_RUNTIME_DIR": "/b"}) == Path("/b/wetware")
    assert runtime_path({"XDG_RUNTIME_DIR": "relative"}) == runtime_path({})
    assert str(runtime_path({})) in (f"/run/user/{os.getuid()}/wetware", f"/tmp/wetware-{os.getuid()}")


def test_entries_are_listed_per_namespace_newest_first(directory, register):
    registrations = [register(entry(1, started=1.0)), register(entry(2, started=2.0))]
    register(entry(3, ns="other"))
    assert directory.entries("ww") == [entry(2, started=2.0), entry(1, started=1.0)]
    registrations[0].close()
    assert directory.entries("ww") == [entry(2, started=2.0)]
    registrations[1].close()
    registrations[1].close()
    assert directory.entries("ww") == []


def test_entry_of_a_killed_node_is_removed(directory):
    """A killed node leaves its entry behind, but not its lock."""
    program = (
        "import os, sys, pathlib\n"
        "from wetware.cluster.net.runtime_directory import *\n"
        "from wetware.cluster.net.addresses import Address\n"
        "from wetware.cluster.keys.identity import NodeKey\n"
        "kept = RuntimeDirectory(pathlib.Path(sys.argv[1])).register(\n"
        "    Entry(NodeKey(bytes([7]) * 32).peer, Address('127.0.0.1', 1), os.getpid(), 'ww', 1.0))\n"
        "os.kill(os.getpid(), 9)\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(SRC)}
    ended = subprocess.run([sys.executable, "-c", program, str(directory.path)], env=environment, check=False)
    assert ended.returncode == -9
    [left] = (directory.path / "nodes").iterdir()
    assert json.loads(left.read_text())["peer"] == str(key(7).peer)
    assert directory.entries() == []
    assert not left.exists()


def test_closing_an_old_registration_keeps_the_entry_of_the_restarted_node(directory):
    old = directory.register(entry(1, started=1.0))
    new = directory.register(entry(1, started=2.0))
    old.close()
    assert [found.started for found in directory.entries()] == [2.0]
    new.close()


def test_deleted_entry_is_rewritten_on_refresh(directory):
    registration = directory.register(entry(1))
    for path in (directory.path / "nodes").iterdir():
        path.unlink()
    assert directory.entries() == []
    registration.refresh()
    assert directory.entries() == [entry(1)]
    registration.refresh()
    registration.close()
    registration.refresh()
    assert directory.entries() == []


@pytest.mark.parametrize(
    "change",
    [
        {"peer": "nobody"},
        {"peer": 5},
        {"address": "nowhere"},
        {"address": None},
        {"pid": "x"},
        {"started": "x"},
        {"started": "1e999"},
    ],
)
def test_malformed_node_entries_in_the_runtime_directory_are_ignored(
    directory, register, change, monkeypatch
):
    monkeypatch.setattr("wetware.cluster.net.runtime_directory.is_locked", lambda file: True)
    good = json.loads(register(entry(1))._path.read_text())
    changed = {**good, **change}
    (directory.path / "nodes" / "x.json").write_text(json.dumps(changed))
    (directory.path / "nodes" / "y.json").write_text("[" * 4000)
    (directory.path / "nodes" / "z.json").write_bytes(b"\xff" * 10_000)
    (directory.path / "nodes" / "d.json").mkdir()
    os.mkfifo(directory.path / "nodes" / "f.json")
    assert directory.entries() == [entry(1)]


def test_runtime_key_is_created_once(directory):
    first = directory.key()
    assert RuntimeDirectory(directory.path).key() == first
    assert (directory.path / "runtime.key").stat().st_mode & 0o777 == 0o600


def test_deleted_directory_is_restored_with_the_same_key(directory):
    """A running node restores deleted files on its next refresh."""
    key, registration = directory.key(), directory.register(entry(1))
    shutil.rmtree(directory.path)
    assert directory.key() == key
    registration.refresh()
    assert RuntimeDirectory(directory.path).entries() == [entry(1)]
    assert RuntimeDirectory(directory.path).key() == key
    registration.close()


def test_runtime_key_is_reloaded_after_another_process_recreates_it(directory):
    old = directory.key()
    (directory.path / "runtime.key").unlink()
    new = RuntimeDirectory(directory.path).key()
    assert directory.key() == new != old


def test_runtime_path_ignores_tmpdir_and_skips_an_unusable_directory(monkeypatch, tmp_path):
    """An unusable candidate directory is skipped."""
    monkeypatch.delenv("WW_RUNTIME", raising=False)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)
    assert not runtime_path({}).is_relative_to(tmp_path)
    places = [tmp_path / "open", tmp_path / "usable"]
    places[0].mkdir(mode=0o755)
    monkeypatch.setattr("wetware.cluster.net.runtime_directory.runtime_candidates", lambda: places)
    assert RuntimeDirectory().path == places[1]


def test_damaged_or_exposed_key_is_rejected(directory):
    path = directory.path / "runtime.key"
    path.write_bytes(b"short")
    path.chmod(0o600)
    with pytest.raises(LocalError, match="damaged"):
        directory.key()
    path.chmod(0o644)
    with pytest.raises(LocalError, match="open to other users"):
        directory.key()


def test_directory_open_to_other_users_is_rejected(tmp_path):
    (tmp_path / "run").mkdir(mode=0o755)
    with pytest.raises(LocalError, match="open to other users"):
        RuntimeDirectory(tmp_path / "run")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can make another user's link")
def test_symlink_owned_by_another_user_is_rejected(tmp_path):
    (tmp_path / "mine").mkdir(mode=0o700)
    (tmp_path / "run").symlink_to(tmp_path / "mine")
    assert RuntimeDirectory(tmp_path / "run").entries() == []  # a link that the user owns is accepted
    os.lchown(tmp_path / "run", 12345, 12345)
    with pytest.raises(LocalError, match="link that belongs to another user"):
        RuntimeDirectory(tmp_path / "run")
