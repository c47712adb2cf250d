"""The changes of a file tree, and the node's copy of a worker's files."""

import asyncio
import contextlib
import random
import socket
import stat
import struct
from types import SimpleNamespace

import pytest
from initial_files import add_initial_file

from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import DEVICES, StorageSpace
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.saved_files import CHUNK_BYTES
from wetware.wasm.files.tree_changes import CHUNK, COMMIT, DROP, NEW, SNAPSHOT
from wetware.wasm.files.tree_paths import walk
from wetware.wasm.isolation.file_mirror import FileMirror
from wetware.wasm.isolation.messages import U64, encode_message
from wetware.wasm.limits import Limits

PATHS = ["a", "b", "a/a", "a/b", "b/a", "tmp/a", "tmp/b", "tmp/a/a", "mnt", "mnt/data", "mnt/data/a"]
PATHS += ["tmp/.local", "tmp/.local/bin", "tmp/.local/bin/a", "usr/cache/a"]
SIZES = [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES]


def new_tree(files=None):
    tree = FileTree(StorageSpace(), lambda _more: True)
    tree.mount("dev", DEVICES)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    tree.add_standard_folder("mnt/data")
    tree.add_standard_folder("tmp/.local/bin")
    tree.mount("usr/cache", tree.new_folder(StorageSpace(is_cache=True)))
    if files is not None:
        tree.restore(files)
    return tree


def content_of(node):
    return node.content if isinstance(node.content, str) else bytes(node.content)


def contents(tree):
    return {
        path: (
            node.inode,
            node.kind,
            node.mode,
            node.modified,
            node.names,
            node.is_folder or content_of(node),
        )
        for top, place in zip(tree.roots, ("", "tmp/"), strict=True)
        for path, node in walk(place, tree.get_open_file(top).node)
        if not (node.is_folder and path in ("mnt", "mnt/data", "tmp/.local", "tmp/.local/bin"))
    }


def change_randomly(tree, rng, opened):
    path, other, number = rng.choice(PATHS), rng.choice(PATHS), rng.choice(opened[-3:])
    calls = [
        lambda: opened.append(tree.open(3, 0, path, rng.choice((1, 9)), read=True, write=True)),
        lambda: tree.write(number, rng.randbytes(1) * rng.choice(SIZES), rng.choice(SIZES)),
        lambda: tree.set_size(number, rng.choice(SIZES)),
        lambda: tree.create_or_remove("path_create_directory", 3, path),
        lambda: tree.create_or_remove("path_remove_directory", 3, path),
        lambda: tree.create_or_remove("path_unlink_file", 3, path),
        lambda: tree.rename(3, path, 3, other),
        lambda: tree.link(3, 0, path, 3, other),
        lambda: rng.random() < 0.2 and tree.symlink(other, 3, path),
        lambda: tree.set_mode(3, rng.randrange(0o777), path),
        lambda: tree.set_times_at(3, 0, path, 0, rng.randrange(99), 4),
        lambda: add_initial_file(tree, path, b"x" * rng.choice(SIZES)),
    ]
    with contextlib.suppress(FileError):
        rng.choice(calls)()


@pytest.mark.slow
@pytest.mark.seeds(range(500), quick=10)
def test_saved_files_equal_the_tree_after_random_changes_and_restarts(seed):
    rng, tree, opened = random.Random(seed), new_tree(), [3]
    for _ in range(40):
        for _ in range(rng.randrange(12)):
            change_randomly(tree, rng, opened)
        tree.saved_files(snapshot=rng.random() < 0.3)
        files = tree.saved_files()
        assert tree.saved_files() is files
        copy = new_tree(files)
        assert contents(copy) == contents(tree)
        assert files.nodes.keys() - {0, 1} == {each.inode for each in files.walk()}
        if rng.random() < 0.2:
            tree, opened = copy, [3]


def test_restored_files_keep_their_inodes_and_share_none_with_a_mount_that_their_release_lacked():
    old = new_tree()
    for name in "abcdefgh":
        add_initial_file(old, name, b"x")
    tree = FileTree(StorageSpace(), lambda _more: True)
    tree.mount("usr/lib/python/dev", DEVICES)
    tree.mount("usr/cache", tree.new_folder(StorageSpace(is_cache=True)))
    for _ in range(3):
        tree.mount("usr/share", DEVICES)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    tree.restore(old.saved_files())
    paths = [*"abcdefgh", ".", "tmp", "usr", "usr/cache", "usr/lib", "usr/lib/python"]
    assert len({tree.stat_at(3, 0, path).number for path in paths}) == len(paths)
    assert contents(tree)["a"] == contents(old)["a"]


@pytest.mark.parametrize("more_mounts", range(12))
def test_restored_folders_can_be_renamed_whichever_inode_tmp_has_in_this_release(more_mounts):
    old = new_tree()
    add_initial_file(old, "tmp/.local/x", b"x")
    old.link(3, 0, "tmp/.local/x", 3, "tmp/x")
    old.link(3, 0, "tmp/.local/x", 3, "tmp/y")
    tree = FileTree(StorageSpace(), lambda _more: True)
    for _ in range(more_mounts):
        tree.new_folder(StorageSpace())
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    tree.restore(old.saved_files())
    tree.create_or_remove("path_create_directory", 3, "tmp/.local/a")
    tree.rename(3, "tmp/.local/a", 3, "tmp/.local/b")
    assert tree.stat_at(3, 0, "tmp/.local/b")
    for path in ("tmp/x", "tmp/y"):
        tree.create_or_remove("path_unlink_file", 3, path)
    local = tree.get_open_file(tree.roots[1]).node.content[".local"]
    assert (local.content["x"].folder_inode, local.content["x"].name) == (local.inode, "x")


def test_only_the_written_chunk_is_sent_and_temporary_files_leave_no_trace():
    tree = new_tree()
    add_initial_file(tree, "large", bytes(10 * CHUNK_BYTES))
    tree = new_tree(tree.saved_files())
    tree.write(tree.open(3, 0, "large", 0, read=True, write=True), b"x", 5 * CHUNK_BYTES)
    for number in range(100):
        add_initial_file(tree, f"tmp/{number}", b"x")
        tree.create_or_remove("path_unlink_file", 3, f"tmp/{number}")
    changes = list(tree.take_changes())
    assert [number for kind, number, _ in changes if kind == CHUNK] == [5]
    assert len(changes) < 10


async def mirrored(changes, *, kept=True):
    """Send changes as a worker would, and return the node's copy, the exit reasons and the charges."""
    ended, charges, (own, worker) = [], [], socket.socketpair()
    guest = SimpleNamespace(
        limits=Limits(memory="2MiB"), end=ended.append, charge_cpu=int, charge_files=charges.append
    )
    mirror = FileMirror(guest, own, None)
    mirror.is_kept = kept
    with worker, contextlib.suppress(ConnectionError):
        worker.setblocking(False)
        content = b"".join(encode_message(kind, U64.pack(number) + data) for kind, number, data in changes)
        await asyncio.get_running_loop().sock_sendall(worker, content)
    files = await mirror.read()
    mirror.close()
    return files, "".join(map(str, ended)), charges


def file_of(inode, chunks):
    status = struct.pack("<HQQ", stat.S_IFREG, 0, chunks * CHUNK_BYTES)
    return [
        (NEW, inode, status),
        *((CHUNK, at, bytes(CHUNK_BYTES)) for at in range(chunks)),
        (COMMIT, 0, b""),
    ]


@pytest.mark.guarantee("worker-files")
async def test_worker_cannot_make_the_node_hold_more_files_than_its_limit():
    first = file_of(9, 30)
    for further in (file_of(10, 30), file_of(10, 100)[:-1], [(DROP, 9, b"")] * 30_000):
        files, ended, charges = await mirrored(first + further)
        assert (list(files.nodes), "exceed its memory limit" in ended) == ([9], True)
        assert charges[-1] > 2 << 20
    assert "not requested" in (await mirrored(first, kept=False))[1]
    assert "not requested" in (await mirrored([(SNAPSHOT, 0, b"")]))[1]


async def test_unfinished_changes_of_a_killed_worker_have_no_effect():
    files, ended, _ = await mirrored([*file_of(9, 1), (DROP, 9, b""), *file_of(10, 2)[:-1]])
    assert (list(files.nodes), ended) == ([9], "")


@pytest.mark.guarantee("worker-files")
@pytest.mark.slow
@pytest.mark.seeds(range(500), quick=10)
async def test_mutated_changes_are_refused_or_give_usable_files(seed):
    rng, tree, opened, good = random.Random(seed), new_tree(), [3], []
    for _ in range(30):
        change_randomly(tree, rng, opened)
        good += tree.take_changes()
    for _ in range(10):
        changes = [list(each) for each in good]
        strange = (
            rng.randrange(9),
            rng.choice((1, 2, 2**64 - 1)),
            rng.choice((b"..", b"a/", rng.randbytes(18))),
        )
        field = rng.randrange(3)
        rng.choice(changes)[field] = rng.choice((strange, rng.choice(good)))[field]
        files, _, _ = await mirrored(changes)
        assert all(node.size == len(b"".join(node.chunks)) for node in files.nodes.values())
        assert not any({"", ".."} & set(each.path.split("/")) for each in files.paths())
        with contextlib.suppress(FileError):
            new_tree(files).saved_files(snapshot=True)


async def test_changes_left_by_an_ended_worker_get_bounded_time(monkeypatch):
    async def files_after_end():
        own, worker = socket.socketpair()
        mirror = FileMirror(SimpleNamespace(limits=Limits()), own, None)
        mirror.is_kept = True
        with worker:
            changes = [each for inode in range(9, 19) for each in file_of(inode, 0)]
            worker.sendall(b"".join(encode_message(kind, U64.pack(at) + data) for kind, at, data in changes))
        mirror.close()
        return len((await mirror.read()).nodes)

    monkeypatch.setattr("wetware.wasm.isolation.file_mirror._TURN_NS", -1)
    assert await files_after_end() == 10
    monkeypatch.setattr("wetware.wasm.isolation.file_mirror._MAX_UNCHARGED_NS", -1)
    assert await files_after_end() == 0


@pytest.mark.seeds(range(300), quick=10)
def test_reported_files_include_every_difference_and_nothing_that_is_gone(seed):
    rng, tree, opened, before = random.Random(seed), new_tree(), [3], {}
    for _ in range(30):
        for _ in range(rng.randrange(12)):
            change_randomly(tree, rng, opened)
        files = {path: each for path, each in contents(tree).items() if not path.startswith("tmp/")}
        now = {path: (each[0], each[-1]) for path, each in files.items() if each[1] == abi.FILETYPE_REGULAR}
        reported = dict(tree.changed.take())
        assert reported == {path: len(now[path][1]) for path in reported}
        uploads = {path for path in now if set(now[path][1]) <= set(b"x")}
        assert {path for path in now if now[path] != before.get(path)} - uploads <= reported.keys()
        assert not list(tree.changed.take())
        before = now


def test_finding_one_change_visits_only_its_folders():
    tree = new_tree()
    for path in "a/b/file", "a/other/file", "other/file":
        add_initial_file(tree, path, b"")
    assert not list(tree.changed.take())
    top = tree.get_open_file(3).node
    top.content["other"].content = top.content["a"].content["other"].content = None  # a visit would fail
    tree.write(tree.open(3, 0, "a/b/file", 0, read=False, write=True), b"x", 0)
    assert list(tree.changed.take()) == [("a/b/file", 1)]
