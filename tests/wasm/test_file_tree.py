"""A process's in-memory file tree: disk semantics, limits, and saving and restoring."""

import contextlib
import io
import sys

import pytest
from initial_files import add_initial_file

from wetware.errors import LocalError
from wetware.wasm.files.file_nodes import DEVICES, PROGRAM_FILES_SPACE, SavedFile, StorageSpace, folder_of
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.saved_files import ROOT, TMP, UNLINKED, SavedFiles, SavedNode
from wetware.wasm.files.tree_paths import MAX_DEPTH

CREATE, DIRECTORY, EXCLUSIVE, TRUNCATE = 1, 2, 4, 8


class Memory:
    """A memory budget with a fixed limit."""

    def __init__(self, room=1 << 20):
        self.room = room
        self.held = 0

    def hold(self, count):
        if count > 0 and self.held + count > self.room:
            return False
        self.held += count
        return True


@pytest.fixture
def memory():
    return Memory()


@pytest.fixture
def tree(memory):
    tree = FileTree(StorageSpace(1000), memory.hold)
    tree.mount("dev", DEVICES)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    return tree


def opened(tree, path, flags=0, *, write=False):
    return tree.open(3, 1, path, flags, read=True, write=write)


def write(tree, path, content):
    number = opened(tree, path, CREATE | TRUNCATE, write=True)
    tree.write(number, content, 0)
    tree.close(number)


def read(tree, path):
    number = opened(tree, path)
    content = tree.read(number, 1000, 0)
    tree.close(number)
    return content


def names(tree, path="."):
    from wetware.wasm.files.listing import entries

    raw, complete = tree.entries(opened(tree, path, DIRECTORY), 0)
    assert complete
    return [raw[begin:end].decode() for _, _, begin, end in entries(raw)]


def changed(tree):
    sizes, content = list(tree.changed.take()), io.BytesIO(tree.changed.read(0))
    return {path: content.read(size) for path, size in sizes}


def refused(code, call, *arguments, **options):
    with pytest.raises(FileError) as caught:
        call(*arguments, **options)
    assert caught.value.code == code


def test_equivalent_paths_reach_the_same_file(tree):
    tree.create_or_remove("path_create_directory", 3, "a")
    write(tree, "a/b", b"one")
    for same in ("a/b", "./a//b", "a/../a/b", "../a/b", "tmp/../a/b"):
        assert read(tree, same) == b"one"
    refused("no-entry", opened, tree, "a/c")
    refused("no-entry", opened, tree, "b/c", CREATE, write=True)
    refused("not-directory", opened, tree, "a/b/c")
    refused("not-directory", opened, tree, "a/b/")
    refused("exist", opened, tree, "a/b", CREATE | EXCLUSIVE, write=True)
    refused("is-directory", opened, tree, "a", write=True)
    refused("name-too-long", opened, tree, "n" * 256, CREATE, write=True)
    refused("not-empty", tree.create_or_remove, "path_remove_directory", 3, "a")
    refused("is-directory", tree.create_or_remove, "path_unlink_file", 3, "a")


def test_descriptor_access_mode_is_enforced(tree):
    write(tree, "a", b"one")
    refused("bad-descriptor", tree.write, opened(tree, "a"), b"two", 0)
    only_written = tree.open(3, 1, "a", 0, read=False, write=True)
    refused("bad-descriptor", tree.read, only_written, 1, 0)


def test_rename_moves_files_and_directories(tree):
    write(tree, "a", b"one")
    write(tree, "b", b"two")
    tree.rename(3, "a", 3, "b")
    assert (read(tree, "b"), names(tree)) == (b"one", ["b"])
    for folder in ("c", "c/d", "e"):
        tree.create_or_remove("path_create_directory", 3, folder)
    refused("invalid", tree.rename, 3, "c", 3, "c/d/c")
    refused("is-directory", tree.rename, 3, "b", 3, "c")
    refused("not-empty", tree.rename, 3, "e", 3, "c")
    refused("cross-device", tree.rename, 3, "b", 3, "tmp/b")
    refused("cross-device", tree.rename, 3, "tmp", 3, "t")
    tree.rename(3, "c", 3, "e/c")
    assert names(tree, "e/c") == ["d"]


def test_hard_links_and_symlinks_lead_to_their_target_and_symlink_loops_are_refused(tree):
    write(tree, "a", b"one")
    tree.link(3, 0, "a", 3, "b")
    tree.symlink("/b", 3, "c")
    tree.symlink("d", 3, "d")
    tree.create_or_remove("path_unlink_file", 3, "a")
    assert (read(tree, "c"), tree.read_link(3, "c"), tree.stat_at(3, 1, "c").links) == (b"one", "/b", 1)
    refused("loop", opened, tree, "d")
    refused("cross-device", tree.link, 3, 0, "b", 3, "tmp/b")


def test_write_beyond_capacity_is_short_or_refused(tree, memory):
    write(tree, "a", bytes(900))
    number = opened(tree, "a", write=True)
    refused("insufficient-space", tree.write, number, bytes(101), 900)
    refused("insufficient-space", tree.write, number, b"1", 1 << 40)
    refused("insufficient-space", tree.set_size, number, 1001)
    assert tree.write(number, bytes(100), 900) == 100
    write(tree, "tmp/a", bytes(2000))  # limited only by memory
    memory.room = memory.held
    refused("insufficient-space", write, tree, "tmp/b", b"")
    tree.set_size(number, 100)
    write(tree, "tmp/b", b"1")


def test_space_of_a_deleted_file_is_freed_when_its_last_descriptor_is_closed(tree, memory):
    before = memory.held
    number = opened(tree, "a", CREATE, write=True)
    tree.write(number, bytes(1000), 0)
    tree.create_or_remove("path_unlink_file", 3, "a")
    refused("insufficient-space", write, tree, "b", b"1")
    assert len(tree.read(number, 2000, 0)) == 1000
    tree.close(number)
    tree.create_or_remove("path_unlink_file", 3, "b")
    assert memory.held == before
    write(tree, "b", bytes(1000))


def test_device_files_are_accessible_but_do_not_appear_in_the_root_listing(tree):
    write(tree, "mine", b"")
    assert names(tree) == ["mine"]
    number = opened(tree, "dev/null", CREATE | TRUNCATE, write=True)
    assert (tree.write(number, b"gone", 0), tree.read(number, 5, 0)) == (4, b"")
    assert read(tree, "dev/zero") == bytes(1000) != read(tree, "dev/urandom")
    refused("read-only", write, tree, "dev/other", b"")


def test_bundled_files_are_read_only(memory):
    tree = FileTree(PROGRAM_FILES_SPACE, memory.hold)
    tree.mount("here/app", folder_of([("main.py", "é".encode()), ("sub/data", b"x")]))
    assert (names(tree), names(tree, "here/app")) == (["here"], ["main.py", "sub"])
    assert (read(tree, "here/app/main.py"), tree.stat_at(3, 0, "here/app/main.py").size) == (b"\xe9", 1)
    for change in ("path_unlink_file", "path_create_directory"):
        refused(
            "read-only", tree.create_or_remove, change, 3, "here/app/main.py" if "unlink" in change else "new"
        )
    refused("read-only", write, tree, "here/app/sub/data", b"")
    refused("read-only", write, tree, "new", b"")


def test_changed_files_are_reported_once(tree):
    add_initial_file(tree, "given/a", b"1")
    add_initial_file(tree, "given/b", b"1")
    assert changed(tree) == {}
    write(tree, "given/b", b"2")
    write(tree, "c", b"3")
    write(tree, "tmp/d", b"4")
    assert changed(tree) == {"given/b": b"2", "c": b"3"}
    tree.rename(3, "given", 3, "taken")
    assert changed(tree) == {"taken/a": b"1", "taken/b": b"2"}
    assert changed(tree) == {}


def test_file_tree_is_saved_and_restored(tree, memory):
    add_initial_file(tree, "sub/a", b"1")
    tree.symlink("sub/a", 3, "link")
    for folder in ("empty", "x.db.lock"):  # an open transaction needs its lock after the restore
        tree.create_or_remove("path_create_directory", 3, folder)
    write(tree, "tmp/b", b"2")
    tree.set_times_at(3, 1, "sub/a", 5, 7, 1 | 4)
    saved = tree.saved_files()
    other = FileTree(StorageSpace(1000), Memory().hold)
    other.mount("tmp", other.new_folder(StorageSpace()))
    other.restore(saved)
    assert other.saved_files() == saved
    assert (read(other, "link"), read(other, "tmp/b"), names(other)) == (
        b"1",
        b"2",
        ["sub", "link", "empty", "x.db.lock"],
    )
    assert (other.stat_at(3, 1, "sub/a").modified, changed(other)) == (7, {})


def test_exclusive_creation_does_not_follow_a_dangling_link(tree):
    tree.symlink("target", 3, "link")
    with pytest.raises(FileError, match="exist"):
        opened(tree, "link", CREATE | EXCLUSIVE, write=True)


def test_restore_recreates_hard_links_only_between_files_with_equal_content(tree):
    tree.restore(
        SavedFiles.of_paths(
            [SavedFile("a", 9, 0, b"same"), SavedFile("b", 9, 0, b"same"), SavedFile("c", 9, 0, b"differs")]
        )
    )
    write(tree, "a", b"new")
    assert [read(tree, name) for name in "abc"] == [b"new", b"new", b"differs"]


def test_restoring_a_forged_snapshot_cannot_change_the_mode_of_the_shared_dev_null(tree):
    refused("read-only", tree.restore, SavedFiles.of_paths([SavedFile("dev/null", 9, 0, None, 0o400)]))
    assert DEVICES.content["null"].mode == 0o666


def test_every_way_to_add_an_entry_bounds_its_name_target_and_depth(tree, memory):
    memory.room = 1 << 30
    write(tree, "a", b"")
    long, deep = "n" * 256, "d/" * MAX_DEPTH
    refused("name-too-long", tree.rename, 3, "a", 3, long)
    refused("name-too-long", tree.link, 3, 0, "a", 3, long)
    refused("name-too-long", tree.symlink, "a", 3, long)
    refused("name-too-long", tree.symlink, "t" * 4097, 3, "b")
    for path in (long, f"{deep}a"):
        refused("name-too-long", add_initial_file, tree, path, b"")
    for depth in range(1, MAX_DEPTH + 1):
        tree.create_or_remove("path_create_directory", 3, "d/" * depth)
    refused("name-too-long", tree.rename, 3, "a", opened(tree, deep), "a")
    assert (changed(tree), len(tree.saved_files().paths())) == ({"a": b""}, MAX_DEPTH + 1)
    refused("invalid", tree.restore, SavedFiles.of_paths([SavedFile(long, 9, 0, b"")]))


def test_names_and_targets_are_charged_until_they_are_removed(tree, memory):
    tree.symlink("t" * 4000, 3, "a")
    tree.rename(3, "a", 3, "n" * 255)
    assert memory.held > 4255
    memory.room = memory.held
    tree.rename(3, "n" * 255, 3, "b")
    tree.create_or_remove("path_unlink_file", 3, "b")
    assert memory.held == 0


def test_long_target_of_an_older_session_is_restored_and_charged_but_not_followed(tree, memory):
    tree.restore(SavedFiles.of_paths([SavedFile("link", 9, 0, "./" * 30_000)]))
    assert memory.held > len(tree.read_link(3, "link")) == 60_000
    refused("loop", tree.stat_at, 3, 1, "link")


def test_path_made_too_long_by_a_rename_is_reported(tree):
    deep = "/".join(["n" * 250] * 10)
    for top in "ab":
        add_initial_file(tree, f"{top}/{deep}/file", b"")
    tree.rename(3, "b", 3, f"a/{deep}/b")
    refused("name-too-long", changed, tree)
    with pytest.raises(LocalError, match="paths of the session's files are too long"):
        tree.saved_files().paths()


def test_hard_links_share_one_copy_in_a_snapshot(tree):
    write(tree, "tmp/a", bytes(500_000))
    for number in range(100):
        tree.link(3, 0, "tmp/a", 3, f"tmp/{number}")
    saved = tree.saved_files().paths()
    assert len({id(each.content) for each in saved}) == 1


def test_result_file_is_copied_and_charged_only_if_it_changes_before_it_is_sent(tree, memory):
    write(tree, "a", b"old")
    tree.link(3, 0, "a", 3, "b")
    before = memory.held
    assert (list(tree.changed.take()), memory.held) == ([("a", 3), ("b", 3)], before)
    write(tree, "a", b"new")
    assert (tree.changed.read(1), memory.held) == (b"ldold", before + 3)
    tree.changed.mark_sent(6)
    assert memory.held == before


def test_removed_hard_links_keep_no_spare_memory(tree):
    write(tree, "tmp/a", b"")
    for number in range(1000):
        tree.link(3, 0, "tmp/a", 3, f"tmp/{number}")
    for number in range(1, 1000):
        tree.create_or_remove("path_unlink_file", 3, f"tmp/{number}")
    (further,) = tree.changed._further.values()
    assert sys.getsizeof(further) < 1024


def test_emptied_folders_and_truncated_files_keep_no_spare_memory(tree):
    for number in range(1000):
        write(tree, f"tmp/{number}", b"")
    for number in range(1, 1000):
        tree.create_or_remove("path_unlink_file", 3, f"tmp/{number}")
    file = opened(tree, "tmp/0", write=True)
    for size in (100_000, 51_000):
        tree.set_size(file, size)
    assert sys.getsizeof(tree.get_open_file(file).node.content) < 52_000
    assert sys.getsizeof(tree.get_open_file(file).above[-1].content) < 512


def test_paths_of_open_files_follow_renames(tree):
    for path in ("a/b", "tmp/c/d", "tmp/e/f"):
        add_initial_file(tree, path, b"")
    files = [opened(tree, path) for path in ("a/b", "tmp/c/d", "dev/null")]
    tree.rename(3, "tmp/c", 3, "tmp/e/g")
    assert list(tree.paths_of(*files)) == ["a/b", "tmp/e/g/d", "dev/null"]


def with_twins(tree, content, *, mode=0o107644, second=ROOT):
    """Restore a save of format 14, in which "a" is an input and "copy" is its copy."""
    names = {ROOT: {"a": 10}, TMP: {}}
    names[second]["copy"] = 10
    nodes = {top: SavedNode(0o40755, 0, (), each) for top, each in names.items()}
    tree.restore(SavedFiles({**nodes, 10: SavedNode(mode, 0, (content,), {})}))


def contents_of(tree, *paths):
    found = {}
    for path in paths:
        with contextlib.suppress(FileError):
            file = tree.open(3, 0, path, 0, read=True, write=False)
            found[path] = tree.read(file, 1000, 0)
            tree.close(file)
    return found


def edit(tree, path, flags=0):
    file = tree.open(3, 0, path, flags, read=True, write=True)
    tree.write(file, b"2", 0)
    tree.close(file)


@pytest.mark.parametrize("mode", [0o105644, 0o107644])
@pytest.mark.parametrize(("second", "copy"), [(ROOT, "copy"), (TMP, "tmp/copy")])
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (lambda tree, copy: None, [b"11", b"11", None]),
        (lambda tree, copy: edit(tree, "a"), [b"21", b"11", None]),
        (edit, [b"11", b"21", None]),
        (lambda tree, copy: edit(tree, copy, TRUNCATE), [b"11", b"2", None]),
        (lambda tree, copy: add_initial_file(tree, "a", b"3"), [b"3", b"11", None]),
        (lambda tree, copy: tree.create_or_remove("path_unlink_file", 3, "a"), [None, b"11", None]),
        (lambda tree, copy: tree.create_or_remove("path_unlink_file", 3, copy), [b"11", None, None]),
        (lambda tree, copy: (tree.rename(3, "a", 3, "b"), edit(tree, "b")), [None, b"11", b"21"]),
        (lambda tree, copy: (tree.link(3, 0, "a", 3, "b"), edit(tree, "b")), [b"21", b"11", b"21"]),
        (lambda tree, copy: (tree.set_mode(3, 0o700, "a"), edit(tree, "a")), [b"21", b"11", None]),
    ],
)
def test_change_of_a_saved_input_leaves_its_copy(tree, memory, mode, second, copy, change, expected):
    empty = memory.held
    with_twins(tree, b"11", mode=mode, second=second)
    change(tree, copy)
    for _ in range(2):
        assert [*map(contents_of(tree, "a", copy, "b").get, ("a", copy, "b"))] == expected
        tree.restore(tree.saved_files())
    tree.restore(SavedFiles({}))
    assert (memory.held, tree.limited_bytes) == (empty, 0)


def test_saved_input_and_its_copy_count_once_and_keep_their_inodes(tree):
    with_twins(tree, b"1" * 600)
    for _ in range(2):
        found = [tree.stat_at(3, 0, name) for name in ("a", "copy")]
        assert [(each.number, each.links, each.mode) for each in found] == [(10, 1, 0o644), (11, 1, 0o644)]
        assert tree.limited_bytes == 600
        tree.restore(tree.saved_files())


def test_new_hard_link_to_a_saved_input_that_has_lost_its_copy_stays_a_link(tree):
    file = SavedNode(0o107644, 0, (b"11",), {})
    tree.restore(SavedFiles({ROOT: SavedNode(0o40755, 0, (), {"a": 10}), 10: file}))
    tree.link(3, 0, "a", 3, "b")
    tree.restore(tree.saved_files())
    assert tree.stat_at(3, 0, "a").links == 2


def test_file_whose_mode_looks_like_a_mark_stays_a_hard_link(tree):
    add_initial_file(tree, "a", b"1")
    tree.link(3, 0, "a", 3, "b")
    tree.set_mode(3, 0o7644, "a")
    tree.restore(tree.saved_files())
    assert tree.stat_at(3, 0, "a").links == 2


@pytest.mark.parametrize("free_bytes", [0, 300])
def test_refused_rename_over_an_input_changes_nothing(tree, memory, free_bytes):
    name = "x" * 250
    with_twins(tree, b"1" * 400)
    add_initial_file(tree, "b", b"2")
    tree.rename(3, "copy", 3, name)
    if free_bytes:  # the name fits, but not the content that the descriptor would keep
        opened(tree, name)
    held = memory.held
    memory.room = held + free_bytes
    with pytest.raises(FileError):
        tree.rename(3, "b", 3, name)
    assert (tree.stat_at(3, 0, name).size, memory.held) == (400, held)


@pytest.mark.parametrize("unlinked", [{"a": 11}, {"b": 10}])
def test_save_whose_unlinked_file_collides_with_an_input_is_refused(tree, unlinked):
    nodes = {
        ROOT: SavedNode(0o40755, 0, (), {"a": 10}),
        TMP: SavedNode(0o40755, 0, (), {"a": 10}),
        UNLINKED: SavedNode(0o40755, 0, (), unlinked),
        10: SavedNode(0o107644, 0, (b"1",), {}),
        11: SavedNode(0o100644, 0, (b"2",), {}),
    }
    with pytest.raises(FileError, match="invalid"):
        tree.restore(SavedFiles(nodes))
