"""Replacing or removing a saved session's name reads only the records that name the same session."""

import json
from pathlib import Path

import pytest
from blob_files import put, write_files

from wetware.sandbox.snapshots.name_index import NameIndex
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.services.blobs.store import BlobStore


@pytest.fixture
def store(tmp_path):
    return BlobStore(tmp_path / "store")


@pytest.fixture
def session(store, tmp_path):
    def make(number):
        files = {"session.json": b"%d" % number, "interpreter.image": b"image"}
        return put(store, write_files(tmp_path / f"session{number}", files))

    return make


def test_saving_again_reads_no_records_of_other_sessions(store, session, monkeypatch):
    kept, shared, first, second = SessionIndex(store), session(0), session(1), session(2)
    for number in range(5):
        kept.put(shared, f"other{number}")
    kept.put(first, "ada")
    read, read_bytes = set(), Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: read.add(path) or read_bytes(path))
    kept.lock("ada").release()
    kept.put(second, "ada")
    assert store.stored(first) is None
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


def test_sessions_can_be_removed_if_the_index_cannot_be_written(store, session, monkeypatch):
    def full(*_):
        raise OSError(28, "No space left on device")

    kept, cid = SessionIndex(store), session(0)
    kept.put(cid, "ada")
    kept._path("fork").write_text(json.dumps({"name": "fork", "owner": "", "cid": str(cid)}))
    monkeypatch.setattr(NameIndex, "add", full)
    assert kept.remove("ada") is None
    assert kept.remove("fork") == cid
