"""Packs give back the files exactly, stay few and compact, and are untrusted when they are read."""

import os
import random
import stat

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware.base.system.linux import memfd_create
from wetware.sandbox.snapshots.file_packs import pack_files, unpack_files
from wetware.wasm.files.saved_files import CHUNK_BYTES, ROOT, SavedFiles, SavedNode
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.session_format import InvalidSessionError

pytestmark = OTHER_MODE_NIGHTLY


def file_of(content, modified=0):
    chunks = tuple(content[at : at + CHUNK_BYTES] for at in range(0, len(content), CHUNK_BYTES))
    return SavedNode(stat.S_IFREG | 0o644, modified, chunks)


def folder_of(names):
    return SavedNode(stat.S_IFDIR | 0o755, 0, (), names)


def content_of(packs):
    return b"".join(os.pread(each.descriptor, os.fstat(each.descriptor).st_size, 0) for each in packs)


def save(files):
    """Return the packed files, and the number of bytes in new packs."""
    before = set(files.last_stored.files if files.last_stored else ())
    files.mark_stored(packed := pack_files(files))
    return packed, len(content_of(set(packed.files) - before))


def load(packed):
    return unpack_files(packed.describe(), packed.files)


@pytest.mark.slow
@pytest.mark.seeds(range(100), quick=3)
def test_random_changes_are_read_back_from_few_and_compact_packs(seed):
    rng, files = random.Random(seed), SavedFiles({})
    for _ in range(60):
        nodes = files.nodes.copy()
        for inode in rng.sample(range(3, 30), rng.choice((0, 1, 1, 2, 10))):
            old = b"".join(nodes.pop(inode, file_of(b"")).chunks)
            more = rng.randbytes(rng.choice((0, 5, 3000, CHUNK_BYTES, 150_000)))
            if (content := rng.choice((None, more, old + more, old[: len(more)]))) is not None:
                nodes[inode] = file_of(content, rng.randrange(1 << 64))
        nodes[ROOT] = folder_of({f"é\n\udcff{inode}": inode for inode in nodes})
        packed, _ = save(files := files.followed_by(nodes))
        loaded = load(packed)
        assert loaded == files
        assert len(content_of(packed.files)) <= 1.5 * save(SavedFiles(nodes))[1]
        assert len(packed.files) <= 12
        files = rng.choice((files, loaded.branch()))


def test_save_writes_only_the_changed_chunks_also_after_loading():
    large = random.Random(1).randbytes(40 * CHUNK_BYTES)
    nodes = {inode: file_of(b"x" * 100) for inode in range(4, 1000)} | {3: file_of(large)}
    names = {f"{inode:é>100}": inode for inode in reversed(nodes)}
    files = load(save(SavedFiles(nodes | {ROOT: folder_of(names)}))[0])
    assert list(files.names_in(ROOT)) == list(names)
    for change, allowed in [
        ({}, 0),
        ({7: file_of(b"edited", 1)}, 100),
        ({3: file_of(large + b"appended", 1)}, 100),
        ({3: file_of(b"?" + large[1:], 2)}, CHUNK_BYTES + 100),
        ({ROOT: folder_of(names | {"link": 3})}, 2 * CHUNK_BYTES),
    ]:
        packed, written = save(files := files.followed_by(files.nodes | change))
        assert written <= allowed
        assert load(packed) == files


def test_steady_growth_rewrites_each_byte_only_a_few_times():
    files, total, node = SavedFiles({}), 0, file_of(bytes(20_000))
    for inode in range(200):
        packed, written = save(files := files.followed_by(files.nodes | {inode: node}))
        total += written
        assert len(packed.files) <= 12
    assert total < 6 * 200 * node.size


def test_save_has_no_data_of_a_later_save_or_of_another_fork():
    first = SavedFiles({3: file_of(bytes(5000))})
    fork = first.branch()
    save(first.followed_by(first.nodes | {4: file_of(b"secret")}))
    for files in (first, fork, first.branch()):
        assert b"secret" not in content_of(save(files)[0].files)


@pytest.mark.guarantee("loading")
@ISOLATED_TOO
def test_packs_cannot_hold_more_than_their_description_is_charged_for():
    packed, _ = save(SavedFiles({ROOT: folder_of({"a": 3, "b": 3}), 3: file_of(b"content")}))
    listed = packed.describe()
    for forged in ({"names": 1}, {"live_bytes": listed.live_bytes - 1}, {"packs": [(1, listed.packs[0][1])]}):
        with pytest.raises(InvalidSessionError):
            unpack_files(listed._replace(**forged), packed.files)


@pytest.mark.search
@pytest.mark.slow
def test_mutated_pack_is_refused_or_can_be_changed_and_saved_again():
    packed, _ = save(SavedFiles({ROOT: folder_of({"a": 3, "b": 44}), 3: file_of(b"abc"), 44: file_of(b"")}))
    rng, accepted = random.Random(1), 0
    for _ in range(1000):
        content, file = bytearray(content_of(packed.files)), OwnedFile(memfd_create("pack"))
        content[rng.randrange(len(content))] = rng.choice(b"\0\1\3/a0-A\xff")
        os.write(file.descriptor, content[: rng.choice((None, None, rng.randrange(len(content))))])
        try:
            files = unpack_files(packed.describe(), [file])
        except InvalidSessionError:
            continue
        accepted += 1
        files = files.followed_by(dict(rng.sample(list(files.nodes.items()), 2)))
        assert load(save(files)[0]) == files
    assert 0 < accepted < 1000
