"""Converting local files to blobs and back."""

import asyncio
import os
import socket

import pytest
from blob_files import read_files, write_files
from memory_cluster import until

from wetware.errors import LimitError, LocalError
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.local_download import LocalDownload
from wetware.services.blobs.local_files import scan, scan_in_thread

FILES = {"a": os.urandom(2 * PIECE_BYTES + 7), "b/c": b"one", "b/run": b"#!", "empty": b"", "nothing": None}


@pytest.fixture
def data(tmp_path):
    made = write_files(tmp_path / "data", FILES)
    (made / "b/run").chmod(0o755)
    return made


def copy(blob, target):
    made = LocalDownload(blob.cid, blob.manifest, target)
    for number in range(blob.manifest.count):
        if not made.present_pieces[number]:
            made.write(number, 1, blob.read_pieces(number, 1))
    made.finish()


def test_internal_symlinks_are_copied_as_files(tmp_path, data):
    (data / "link").symlink_to("b/c")
    (data / "b/up").symlink_to(data / "nothing")
    copy(scan(data), tmp_path / "copy")
    assert read_files(tmp_path / "copy") == FILES | {"link": b"one", "b/up": None}
    assert not (tmp_path / "copy/link").is_symlink()


@pytest.mark.parametrize(
    ("target", "where"),
    [("/etc/hostname", "out of"), ("..", "out of"), ("gone", "nowhere"), (".", "in a circle"), ("b", None)],
)
def test_escaping_or_circular_symlinks_are_rejected(data, target, where):
    (data / "b/link").symlink_to(target if where != "out of" or target == "/etc/hostname" else "../..")
    if target == "b":
        (data / "b/link").unlink()
        (data / "b/link").symlink_to("../b")
        where = "in a circle"
    with pytest.raises(LocalError, match=where):
        scan(data)


def test_fifos_and_sockets_are_rejected(data, monkeypatch):
    os.mkfifo(data / "pipe")
    with pytest.raises(LocalError, match="pipe is neither"):
        scan(data)
    (data / "pipe").unlink()
    with socket.socket(socket.AF_UNIX) as listener:
        monkeypatch.chdir(data)  # socket paths have a short length limit
        listener.bind("socket")
        with pytest.raises(LocalError, match="socket"):
            scan(data)


def test_non_unicode_file_name_is_rejected(data):
    try:
        (data / os.fsdecode(b"\xff")).write_bytes(b"")
    except OSError:
        pytest.skip("this file system rejects names that are not UTF-8")
    with pytest.raises(LocalError, match="not valid Unicode"):
        scan(data)


def test_file_changed_after_scan_is_detected(data):
    blob = scan(data)
    assert blob.name == "data"
    with (data / "a").open("ab") as file:
        file.write(b"more")
    with pytest.raises(LocalError, match="changed during the upload"):
        blob.read_pieces(0, 1)
    (data / "a").unlink()
    with pytest.raises(LocalError, match="cannot be read any more"):
        blob.read_pieces(0, 1)


@pytest.mark.slow
async def test_cancellation_stops_hashing(tmp_path):
    with (tmp_path / "large").open("wb") as file:
        file.truncate(1 << 36)  # would take minutes to hash
    hashed = []
    waiting = asyncio.ensure_future(scan_in_thread(tmp_path / "large", hashed.append))
    await until(lambda: hashed)
    waiting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiting
    await asyncio.get_running_loop().shutdown_default_executor()  # as at the end of a command
    assert sum(hashed) < 1 << 36


def test_oversized_file_is_not_read(tmp_path):
    with (tmp_path / "large").open("wb") as file:
        file.truncate(1 << 40)
    with pytest.raises(LimitError, match="maximum blob size"):
        scan(tmp_path / "large", pytest.fail)


def test_missing_path_is_an_error(tmp_path):
    with pytest.raises(LocalError, match="nix cannot be read"):
        scan(tmp_path / "nix")


# --- copies ---
def test_copy_never_overwrites(tmp_path, data):
    blob, target = scan(data), tmp_path / "copy"
    copy(blob, target)
    assert read_files(target) == FILES
    assert os.access(target / "b/run", os.X_OK)
    assert not os.access(target / "b/c", os.X_OK)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["copy", "data"]
    with pytest.raises(LocalError, match="already exists"):
        LocalDownload(blob.cid, blob.manifest, target)
    (tmp_path / "link").symlink_to("nowhere")
    with pytest.raises(LocalError, match="already exists"):
        LocalDownload(blob.cid, blob.manifest, tmp_path / "link")
    late = LocalDownload(blob.cid, blob.manifest, tmp_path / "late")
    (tmp_path / "late").write_bytes(b"mine")
    with pytest.raises(LocalError, match="created during the download"):
        late.finish()
    assert (tmp_path / "late").read_bytes() == b"mine"


def test_interrupted_copy_keeps_the_chunks_that_were_already_written(tmp_path, data):
    blob = scan(data)
    first = LocalDownload(blob.cid, blob.manifest, tmp_path / "copy")
    first.write(1, 1, blob.read_pieces(1, 1))
    again = LocalDownload(blob.cid, blob.manifest, tmp_path / "copy")
    assert list(again.present_pieces) == [0, 1, 0, 0, 0]


def test_backslash_in_a_name_is_preserved(tmp_path):
    units = {"dev\\x2da.mount": b"[Mount]", "a\\b/c": b"", "..\\d": b"d"}
    copy(scan(write_files(tmp_path / "units", units)), tmp_path / "copy")
    assert read_files(tmp_path / "copy") == units


def test_single_file_is_copied(tmp_path, data):
    copy(scan(data / "a"), tmp_path / "copy")
    assert (tmp_path / "copy").read_bytes() == FILES["a"]
