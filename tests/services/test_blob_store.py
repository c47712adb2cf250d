"""The on-disk blob store is consistent, bounded and crash-safe."""

import os
import random
import shutil
import sys
from pathlib import Path

import pytest
from blob_files import check, put, read_files, write_files

from wetware.errors import ClosedError, LimitError, LocalError
from wetware.services.blobs import space
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.incoming import BusyError, IncomingBlob, WrongPieceError
from wetware.services.blobs.local_files import scan
from wetware.services.blobs.store import BlobStore, NoBlobError
from wetware.services.blobs.trees import open_tree
from wetware.services.blobs.upload import Upload

MANY = random.Random(3).randbytes(3 * PIECE_BYTES + 100)
FILES = {"a": b"one", "b/c": MANY, "b/d": b"one", "b/empty": b"", "nothing/here": None}


@pytest.fixture
def store(tmp_path):
    return BlobStore(tmp_path / "store")


def names(folder):
    return [path.name for path in folder.iterdir()]


def a_file(folder, content):
    path = folder / f"file{len(list(folder.iterdir()))}"
    path.write_bytes(content)
    return path


def test_directory_is_readable_after_reopen(store, tmp_path):
    cid = put(store, write_files(tmp_path / "data", FILES), name="data")
    again = BlobStore(store.root)
    with open_tree(again, cid) as tree:
        assert read_files(tree.path) == FILES
        assert open_tree(again, cid).path == tree.path
    assert again.read(cid, "b/c", PIECE_BYTES - 1, 5) == MANY[PIECE_BYTES - 1 : PIECE_BYTES + 4]
    assert again.read(cid, "b/c", len(MANY), 5) == b""
    found = again.blob_info(cid)
    assert (found.files, found.directory, found.pinned, found.name) == (4, True, True, "data")
    for path in ("b", "x", ""):
        with pytest.raises(NoBlobError):
            again.read(cid, path, 0, 1)


def test_store_is_private_to_its_user(store, tmp_path):
    put(store, write_files(tmp_path / "data", FILES))
    assert store.root.stat().st_mode & 0o777 == 0o700
    store.root.chmod(0o755)
    with pytest.raises(LocalError, match="chmod 700"):
        BlobStore(store.root)


def test_newer_store_format_is_refused(store):
    (store.root / "format").write_bytes(b"wetware blobs 2\n")
    with pytest.raises(LocalError, match="later version"):
        BlobStore(store.root)


@pytest.mark.slow
def test_store_is_consistent_after_a_kill_at_any_syscall(tmp_path):
    source = write_files(tmp_path / "data", {"a": MANY, "b": b"x", "c": b"y"})
    cid = scan(source).cid
    outcomes = set()
    for number in range(1, 500, 3):
        store = tmp_path / "store"
        if (child := os.fork()) == 0:
            try:
                _die_at(number)
                put(BlobStore(store), source)
            finally:
                os._exit(0)
        ended = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        left = BlobStore(store)
        check(left)
        outcomes.add((ended, cid in left.cids()))
        if ended == 0:
            break
        if cid in left.cids():
            assert left.remove(cid)
    assert outcomes >= {(9, False), (0, True)}
    assert put(left, source) == cid


def _die_at(number):
    """Exit this process at its n-th file operation."""
    left = [number]

    def hook(event, _arguments):
        if event == "open" or event.startswith(("os.", "shutil.")):
            left[0] -= 1
            if not left[0]:
                os._exit(9)

    sys.addaudithook(hook)


def test_interrupted_transfer_resumes(store, tmp_path):
    blob = scan(write_files(tmp_path / "data", FILES))
    first = IncomingBlob(store, blob.cid, blob.manifest)
    wanted = [number for number, here in enumerate(first.present_pieces) if not here]
    first.write(wanted[1], 1, blob.read_pieces(wanted[1], 1))
    with pytest.raises(BusyError):
        IncomingBlob(store, blob.cid, blob.manifest)
    first.close()
    second = IncomingBlob(BlobStore(store.root), blob.cid, blob.manifest)
    assert [number for number, here in enumerate(second.present_pieces) if not here] == [
        wanted[0],
        *wanted[2:],
    ]
    second.close()


@pytest.mark.search
def test_corrupt_chunk_is_not_written(store, tmp_path):
    blob = scan(a_file(tmp_path, MANY))
    incoming = IncomingBlob(store, blob.cid, blob.manifest)
    piece = blob.read_pieces(0, 1)
    for wrong in (b"", piece[:-1], piece + b"x", b"x" + piece[1:], blob.read_pieces(1, 1)):
        with pytest.raises(WrongPieceError):
            incoming.write(0, 1, wrong)
    assert incoming.manifest.count == 4
    incoming.close()
    again = IncomingBlob(store, blob.cid, blob.manifest)
    assert sum(again.present_pieces) <= 1  # the chunk with one extra byte may have been written
    again.close()


def test_only_missing_chunks_are_requested(store, tmp_path):
    put(store, a_file(tmp_path, MANY))
    zeros, new = bytes(2 * PIECE_BYTES), b"new" * 1000
    files = {"same": MANY, "grown": MANY[: 3 * PIECE_BYTES] + new, "new": new, "new too": new, "zeros": zeros}
    blob = scan(write_files(tmp_path / "data", files))
    incoming = IncomingBlob(store, blob.cid, blob.manifest)
    missing = [blob.manifest.piece(number) for number, here in enumerate(incoming.present_pieces) if not here]
    assert [(blob.manifest.entries[piece.entry].path, piece.number) for piece in missing] == [
        ("grown", 3),
        ("new", 0),
    ]
    incoming.close()
    with open_tree(store, put(store, tmp_path / "data")) as tree:
        assert read_files(tree.path) == files
        assert (tree.path / "zeros").stat().st_blocks == 0


def test_version_1_store_is_readable(tmp_path):
    """`blob_store_v1` was written by the first version with blobs, and must never be regenerated."""
    for path in (Path(__file__).parent / "blob_store_v1").rglob("*"):
        if path.is_file():
            place = tmp_path / "store" / path.relative_to(Path(__file__).parent / "blob_store_v1")
            place.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            shutil.copyfile(path, place)
    (tmp_path / "store").chmod(0o700)
    store = BlobStore(tmp_path / "store")
    tree = {"a/b.txt": b"hello\n", "c": b"hello\n", "large": bytes(range(256)) * 1200, "nothing": None}
    found = {blob.name: blob for blob in map(store.blob_info, store.cids())}
    assert set(found) == {"tree", "greeting"}
    with open_tree(store, found["tree"].cid) as opened:
        assert read_files(opened.path) == tree
    assert store.read(found["greeting"].cid, "", 0, 99) == b"hello\n"
    assert put(store, write_files(tmp_path / "tree", tree)) == found["tree"].cid


# --- capacity ---
def bounded(tmp_path, count):
    """Return a store with capacity for `count` blobs of one megabyte, and files for them."""
    store = BlobStore(tmp_path / "store", count * (PIECE_BYTES + 2 * space.DISK_BLOCK_BYTES))
    (tmp_path / "files").mkdir()
    return store, [
        a_file(tmp_path / "files", random.Random(n).randbytes(PIECE_BYTES)) for n in range(count + 2)
    ]


def test_least_recently_used_blob_is_evicted(tmp_path):
    store, files = bounded(tmp_path, 3)
    cids = [put(store, file) for file in files[:3]]
    for age, cid in zip((30, 10, 20), cids, strict=True):
        os.utime(store.root / "manifests" / cid.hex, (0, 1e9 - age))
    new = put(store, files[3])
    assert set(store.cids()) == {cids[1], cids[2], new}
    assert len(names(store.root / "contents")) == 3
    newer = put(store, files[4])
    assert set(store.cids()) == {cids[1], new, newer}
    assert store.space.used_bytes() <= store.space.max_bytes


def test_eviction_removes_a_batch_and_the_cache_does_not_count_as_pinned(store, tmp_path, monkeypatch):
    monkeypatch.setattr(space, "_BATCHES_PER_CACHE", 2)
    pinned = [put(store, a_file(tmp_path, b"p%d" % number), name="p") for number in range(2)]
    for number in range(8):
        put(store, a_file(tmp_path, b"%d" % number))
    store.space.max_bytes = store.space.used_bytes()
    assert store.pinned_bytes() == store.space.max_bytes // 5
    store.space.ensure_free_space(1)
    assert (len(store.cids()), set(pinned) <= set(store.cids())) == (6, True)


def test_pinned_blobs_are_never_evicted(tmp_path):
    store, files = bounded(tmp_path, 2)
    pinned, loose = put(store, files[0], name="mine"), put(store, files[1])
    big = a_file(tmp_path, b"x" * (2 * PIECE_BYTES))
    with pytest.raises(LimitError, match="pinned or in use"):
        put(store, big)
    assert set(store.cids()) == {pinned, loose}  # nothing was evicted needlessly
    assert not names(store.root / "incoming")
    put(store, files[2])
    assert loose not in store.cids()
    assert pinned in store.cids()
    assert store.unpin(pinned)
    assert not store.unpin(pinned)
    put(store, big)
    assert pinned not in store.cids()


def test_blob_in_use_is_not_evicted_or_removed(tmp_path):
    store, files = bounded(tmp_path, 2)
    used = put(store, write_files(tmp_path / "data", {"a": files[0].read_bytes()}))
    tree = open_tree(store, used)
    put(store, files[1])
    put(store, files[2])
    assert used in store.cids()
    with pytest.raises(LocalError, match="a program is using"):
        BlobStore(store.root).remove(used)
    tree.close()
    assert store.remove(used)
    assert not store.remove(used)
    assert not tree.path.exists()


def test_shared_content_stays_until_its_last_blob_is_removed(store, tmp_path):
    one = put(store, write_files(tmp_path / "one", {"a": MANY, "b": b"b"}))
    two = put(store, write_files(tmp_path / "two", {"a": MANY, "c": b"c"}))
    assert store.remove(one)
    assert store.read(two, "a", 0, 9) == MANY[:9]
    assert store.remove(two)
    assert not names(store.root / "contents")


@pytest.mark.parametrize("name", ["mkdir", "fsync", "replace"])
def test_full_disk_is_a_limit_at_every_step_of_a_transfer(store, tmp_path, monkeypatch, name):
    file = a_file(tmp_path, MANY)

    def full(*_arguments):
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, name, full)
        with pytest.raises(LimitError, match="disk is full"):
            put(store, file)
    assert store.read(put(store, file), "", 0, 9) == MANY[:9]


def test_full_disk_raises_limit_error_and_keeps_data(store, tmp_path, monkeypatch):
    pinned = put(store, a_file(tmp_path, b"kept"), name="kept")
    big = a_file(tmp_path, MANY)

    def full(*_arguments):
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "pwrite", full)
        with pytest.raises(LimitError, match="disk"):
            put(store, big)
    assert not names(store.root / "incoming")
    blob = scan(big)
    incoming = IncomingBlob(store, blob.cid, blob.manifest)
    shutil.rmtree(store.root / "incoming" / blob.cid.hex)  # as happens when a chunk finds the disk full
    with pytest.raises(LimitError, match="disk"):
        incoming.write(1, 1, blob.read_pieces(1, 1))
    incoming.close()
    monkeypatch.setattr(space, "DISK_RESERVE_BYTES", 1 << 60)
    with pytest.raises(LimitError, match="disk is nearly full"):
        put(store, big)
    assert store.read(pinned, "", 0, 9) == b"kept"


def test_adding_or_removing_a_blob_does_not_scan_the_other_blobs(store, tmp_path, monkeypatch):
    others = [put(store, a_file(tmp_path, b"%d" % number)) for number in range(20)]
    looks, scandir, read = [], os.scandir, BlobStore.read_manifest
    monkeypatch.setattr(os, "scandir", lambda path: looks.append(str(path)) or scandir(path))
    monkeypatch.setattr(
        BlobStore, "read_manifest", staticmethod(lambda cid, path: looks.append(cid) or read(cid, path))
    )
    assert store.remove(put(store, a_file(tmp_path, b"x")))
    assert not {*others, str(store.root / "contents"), str(store.root / "manifests")} & {*looks}


@pytest.mark.guarantee("deduplication")
def test_deduplication_does_not_reveal_the_contents_of_a_saved_session(store, tmp_path):
    """Sending a guess must not reveal whether a saved session contains it."""
    saved = {"session.json": b"{}", "interpreter.image": MANY, "files": b"pin=1234"}
    put(store, write_files(tmp_path / "saved", saved))
    for guess in (b"pin=1234", MANY[:PIECE_BYTES] + MANY[: PIECE_BYTES + 1]):
        blob = scan(a_file(tmp_path, guess))
        for known in (False, True):  # known once an account has uploaded it
            assert (store.missing_bytes(blob.manifest) == 0) == known
            transfer = IncomingBlob(store, blob.cid, blob.manifest)
            assert all(transfer.present_pieces) == known
            transfer.close()
            put(store, a_file(tmp_path, guess))
    used = store.space.used_bytes()
    (store.root / "used").unlink()
    assert store.space.used_bytes() == used


def test_used_space_includes_files_written_by_another_version(store, tmp_path):
    """An earlier version does not update the stored usage count when it writes a file."""
    cid = put(store, a_file(tmp_path, MANY))
    used = store.space.used_bytes()
    (store.root / "contents" / "of another").write_bytes(MANY)
    os.utime(store.root / "contents", (1, 1))  # the file system's clock may not have advanced
    assert store.space.used_bytes() == used + space.size_on_disk(len(MANY))
    assert store.remove(cid)
    assert store.space.used_bytes() == space.size_on_disk(len(MANY))


def test_damaged_manifest_counts_as_missing(store, tmp_path):
    cid = put(store, a_file(tmp_path, b"x"))
    path = store.root / "manifests" / cid.hex
    path.write_bytes(path.read_bytes()[:-8])
    again = BlobStore(store.root)
    assert again.manifest(cid) is None
    assert put(again, a_file(tmp_path, b"x")) == cid
    assert again.read(cid, "", 0, 9) == b"x"


# --- streaming uploads ---
def test_uploaded_files_get_the_same_cid_as_the_same_files_on_disk(store, tmp_path):
    files = {name: content for name, content in FILES.items() if content is not None}
    upload = Upload(store)
    for name, content in files.items():
        upload.start_file(name)
        for at in range(0, len(content), 700_000):
            upload.write(content[at : at + 700_000])
    assert upload.finish() == scan(write_files(tmp_path / "data", files)).cid
    with pytest.raises(ClosedError):
        upload.write(b"more")
    single = Upload(store)
    single.write(b"hello\n")
    assert str(single.finish()) == "z22FzFvWZQ5e1YzyswAwRwEyNYGWsvXDbm9mdpGcmNsYGGS25Fasbc"
    dropped = Upload(store)
    dropped.write(b"x" * PIECE_BYTES)
    dropped.close()
    assert not names(store.root / "incoming")
    check(store)


def test_upload_with_an_escaping_path_is_rejected(store):
    upload = Upload(store)
    upload.start_file("../x")
    upload.write(b"x")
    with pytest.raises(LocalError):
        upload.finish()
    upload.close()
    assert not store.cids()


def test_unbounded_upload_hits_the_limit_and_is_cleaned_up(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.services.blobs.upload._MAX_RESERVATION_BYTES", PIECE_BYTES)
    store = BlobStore(tmp_path / "store", 4 * PIECE_BYTES)
    upload = Upload(store)
    for _ in range(2):
        upload.write(b"x" * PIECE_BYTES)
    with pytest.raises(LimitError):
        upload.write(b"x" * 9 * PIECE_BYTES)
    upload.close()
    assert store.space.used_bytes() == 0
