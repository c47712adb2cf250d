"""Blob manifests: equal content has the same CID, and no path escapes its directory."""

import pytest

from wetware.errors import LimitError, LocalError
from wetware.services.blobs.core import manifest as limits
from wetware.services.blobs.core.blob_cid import BlobCid, digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES, Entry, InvalidManifestError, Manifest

ONE = digest_of(b"one")


def a_file(path, content=b"one"):
    return Entry(path, len(content), digest_of(content) if content else b"")


def test_equal_content_has_the_same_cid():
    files = [a_file("b/c"), a_file("a"), Entry("empty", directory=True), Entry("b/run", 3, ONE, True)]
    one, two = Manifest(files, directory=True), Manifest(reversed(files), directory=True)
    assert one.encode() == two.encode()
    assert one.cid == two.cid == BlobCid.parse(str(one.cid))
    assert Manifest.parse(one.encode()).entries == one.entries
    assert [entry.path for entry in one.entries] == ["a", "b/c", "b/run", "empty"]
    assert one.cid != Manifest(files[:2], directory=True).cid


def test_noncanonical_manifest_keeps_its_cid():
    """The manifest has unused bytes. If it were re-encoded, it could not be found by its CID."""
    content = Manifest([a_file("a")], directory=True).encode() + bytes(8)
    assert Manifest.parse(content).cid == BlobCid.of(content)


def test_known_blobs_have_stable_cids():
    """Compatibility guarantee: later versions find stored blobs under the same CID."""
    blob = Manifest([Entry("", 6, digest_of(b"hello\n"))], directory=False)
    assert str(blob.cid) == "z22FzFvWZQ5e1YzyswAwRwEyNYGWsvXDbm9mdpGcmNsYGGS25Fasbc"
    tree = Manifest([a_file("a/b"), Entry("e", directory=True), Entry("x", 3, ONE, True)], directory=True)
    assert str(tree.cid) == "z22FzFvWZQ5A9kiFA8bvM637CsgZAdBPEXTYwut6iJ9wrTMpuKTp9c"


@pytest.mark.parametrize(
    "paths",
    [
        *(["../a"], ["a/../../b"], ["/etc/passwd"], [""], ["."], ["a//b"], ["a/"], ["a\0b"]),
        *(["a", "a"], ["a", "a/b"], ["a/b", "a/b/c"], ["\udcff"]),
    ],
)
def test_escaping_or_conflicting_paths_are_rejected(paths):
    with pytest.raises(InvalidManifestError):
        Manifest([a_file(path) for path in paths], directory=True)


def test_paths_with_a_common_prefix_do_not_conflict():
    Manifest([a_file("a"), a_file("a-b"), a_file("a.b/c"), a_file("ab"), a_file("..a/b")], directory=True)


def test_name_length_path_depth_and_number_of_files_are_limited(monkeypatch):
    for path in ("x" * 256, "/".join("x" * 101)):
        with pytest.raises(LimitError):
            Manifest([a_file(path)], directory=True)
    blob = Manifest([a_file("a"), a_file("b")], directory=True)
    monkeypatch.setattr(limits, "MAX_FILES", 1)
    for make in (lambda: Manifest(blob.entries, directory=True), lambda: Manifest.parse(blob.encode())):
        with pytest.raises(LimitError):
            make()


@pytest.mark.parametrize("content", [b"", b"x", bytes(8), bytes(80), b"\xff" * 64])
def test_malformed_manifest_is_rejected(content):
    with pytest.raises(LocalError):
        Manifest.parse(content)


def test_inconsistent_sizes_are_rejected():
    a_folder = Entry("a", 3, ONE, directory=True)
    for entry in (
        Entry("a", 4),
        Entry("a", 0, ONE),
        Entry("a", PIECE_BYTES + 1, ONE),
        a_folder,
    ):
        with pytest.raises(InvalidManifestError):
            Manifest([entry], directory=True)
    with pytest.raises(InvalidManifestError):
        Manifest([a_file("a")], directory=False)


def test_chunk_numbers_map_to_files_and_offsets():
    files = [
        Entry("a", 2 * PIECE_BYTES + 5, ONE * 3),
        Entry("b"),
        Entry("c", 3, ONE),
        Entry("d", PIECE_BYTES, ONE),
    ]
    blob = Manifest(files, directory=True)
    assert blob.count == 5
    assert list(blob.sizes()) == [PIECE_BYTES, PIECE_BYTES, 5, 3, PIECE_BYTES]
    assert list(blob.consecutive_pieces(0, 5)) == [blob.piece(number) for number in range(5)]
    assert blob.piece(2) == (0, 2, 2 * PIECE_BYTES, 5)
    assert blob.piece(3) == (2, 0, 0, 3)
    assert list(blob.consecutive_pieces(5, 0)) == []


def test_files_with_identical_content_are_stored_once():
    blob = Manifest([a_file("a"), a_file("b"), a_file("c", b"other"), a_file("d", b"")], directory=True)
    assert sorted(blob.contents().values()) == [0, 2]


@pytest.mark.parametrize("text", ["", "hello", "z", "z22", "bafy", "z" * 500])
def test_invalid_cid_is_rejected(text):
    with pytest.raises(LocalError):
        BlobCid.parse(text)
