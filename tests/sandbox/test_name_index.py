"""Replacing or removing a saved session's name reads only the records that name the same session."""

import json
import os
from pathlib import Path

import pytest
from blob_files import put, write_files
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.sandbox.snapshots.name_index import NameIndex
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.store import BlobStore

pytestmark = OTHER_MODE_NIGHTLY


@pytest.fixture
def store(tmp_path):
    return BlobStore(tmp_path / "store")


@pytest.fixture
def session(store, tmp_path):
    def make(number):
        files = {"session.json": b"%d" % number, "interpreter.image": b"image"}
        return put(store, write_files(tmp_path / f"session{number}", files))

    return make


def test_saving_a_session_again_does_not_read_the_records_of_other_sessions(store, session, monkeypatch):
    kept, shared, first, second = SessionIndex(store), session(0), session(1), session(2)
    for number in range(5):
        kept.put(shared, f"other{number}")
    kept.put(first, "ada")
    read, read_bytes = set(), Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: read.add(path) or read_bytes(path))
    kept.lock("ada").release()
    kept.put(second, "ada")
    assert store.blob_info(first) is None
    assert kept.remove("ada") == second
    assert len({path for path in read if path.parent.name == "sessions"}) == 1
    assert [path.name for path in (store.root / "sessions.names").iterdir()] == [shared.hex]


def test_a_session_stays_until_its_last_name_is_removed(store, session):
    kept, cid = SessionIndex(store), session(0)
    kept.put(cid, "ada")
    kept.put(cid, "bob")
    assert kept.remove("ada") is None
    assert kept.find(str(cid)).name == "bob"
    assert kept.remove("bob") == cid


def test_name_saved_by_a_version_without_the_index_still_finds_its_session(store, session):
    kept, cid = SessionIndex(store), session(0)
    kept.put(cid, "ada")
    kept._path("fork").write_text(json.dumps({"name": "fork", "owner": "", "cid": str(cid)}))
    kept.put(session(1), "ada")
    assert kept.find("fork").cid == cid


def test_sessions_can_be_removed_even_if_the_name_index_cannot_be_written(store, session, monkeypatch):
    def full(*_):
        raise OSError(28, "No space left on device")

    kept, cid = SessionIndex(store), session(0)
    kept.put(cid, "ada")
    kept._path("fork").write_text(json.dumps({"name": "fork", "owner": "", "cid": str(cid)}))
    monkeypatch.setattr(NameIndex, "add", full)
    assert kept.remove("ada") is None
    assert kept.remove("fork") == cid


@pytest.mark.slow
@pytest.mark.parametrize("quota", [None, 1 << 30])
def test_saving_a_session_does_not_scan_the_other_saved_sessions(store, tmp_path, monkeypatch, quota):
    def save(number, name):
        files = {"session.json": b"%3d" % number * (PIECE_BYTES // 2), "interpreter.image": b"image"}
        kept.put(put(store, write_files(tmp_path / f"session{number}", files), private=True), name)

    kept = SessionIndex(store, "ada", quota)
    for number in range(16):
        save(number, f"name{number}")
    listed, listdir = [], os.listdir
    read, read_bytes = set(), Path.read_bytes
    monkeypatch.setattr(os, "listdir", lambda path: listed.append(Path(path).name) or listdir(path))
    monkeypatch.setattr(Path, "read_bytes", lambda path: read.add(path) or read_bytes(path))
    save(16, "name0")
    assert not {"manifests", "contents", "pins", "sessions"}.intersection(listed)
    assert len({path for path in read if path.parent.name == "manifests"}) <= 10


def test_removing_a_blob_keeps_files_shared_with_a_blob_that_another_process_has_stored(
    store, session, tmp_path
):
    first, other = session(0), BlobStore(store.root)
    files = {"session.json": b"other", "interpreter.image": b"image"}
    second = put(other, write_files(tmp_path / "other", files))
    assert store.remove(first)
    assert store.read(second, "interpreter.image", 0, 5) == b"image"


def test_blob_usage_reflects_changes_made_by_any_process_that_shares_the_store(store, session):
    ada, bob = SessionIndex(store, "ada"), SessionIndex(BlobStore(store.root), "bob")
    ada.put(first := session(0), "one")
    assert store.usage() == {"ada": 6}
    ada.put(session(10), "two")
    assert store.usage() == {"ada": 8}  # the image is counted once
    bob.put(first, "one")
    os.utime(store.root / "pins", (1, 1))  # the file system's clock may not have advanced
    assert store.usage() == {"ada": 8, "bob": 6}
    ada.remove("one")
    assert store.usage() == {"ada": 7, "bob": 6}
    ada.remove("two")
    assert store.usage() == {"bob": 6}
