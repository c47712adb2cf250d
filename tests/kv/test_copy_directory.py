"""Damaged files of a replica, and replicas that are set aside."""

import shutil

import pytest

from wetware.errors import LocalError
from wetware.kv.core.history import IncarnationHistory
from wetware.kv.replica_directory import Identity, ReplicaDirectory


@pytest.fixture
def directory(tmp_path):
    directory = ReplicaDirectory(tmp_path)
    directory.create(Identity("ab", 1, founder=True))
    directory.log().close()
    directory.save_history({1: IncarnationHistory().with_new_incarnation("token", "peer", "")})
    return directory


@pytest.mark.parametrize("name", ["identity", "history"])
@pytest.mark.parametrize("content", [b"", b"\xff\0", b"[1]"])
def test_error_names_the_damaged_file(directory, tmp_path, name, content):
    (tmp_path / "store" / name).write_bytes(content)
    with pytest.raises(LocalError, match=f"{name} is damaged"):
        getattr(directory, name)()


def test_opening_a_replica_directory_fails_if_its_identity_or_its_log_is_missing(directory, tmp_path):
    (tmp_path / "store/identity").unlink()
    with pytest.raises(LocalError, match="identity is missing"):
        directory.identity()
    shutil.rmtree(tmp_path / "store/log")
    with pytest.raises(LocalError, match="log is missing"):
        directory.log()


def test_quarantined_replica_directory_is_never_overwritten(directory, tmp_path):
    first = directory.move_to_backup("diverged")
    for member in (2, 3, 4):
        directory.create(Identity("ab", member, founder=False))
    assert directory.replica_backups() == {first: "diverged"}
    assert sorted(path.name for path in tmp_path.glob("store.*")) == ["store.before", "store.before.2"]
