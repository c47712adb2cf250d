"""No path leaves a granted directory, whether the kernel resolves it or the walker."""

import contextlib
import ctypes
import errno
import fcntl
import os
import shutil
import signal
import threading

import pytest
from open_files import descriptors_below
from random_file_calls import SECRET, make_tree, random_calls, state_of
from shared_files import sandbox_process

from wetware import Dir
from wetware.wasm.common import abi
from wetware.wasm.files import confined_paths
from wetware.wasm.files.file_types import FileError

CREATE = 1


def use_walker(monkeypatch, code=errno.ENOSYS):
    def refuse(*_arguments):
        ctypes.set_errno(code)
        return -1

    monkeypatch.setattr(confined_paths, "_syscall", refuse)


@pytest.fixture(params=["kernel", "walker"])
def route(request, monkeypatch):
    if request.param == "walker":
        use_walker(monkeypatch)


@contextlib.contextmanager
def granted_store(top, *, nested=False):
    writable, readable, inner = make_tree(top)
    grants = [Dir(writable, "/w", writable=True), Dir(readable, "/r"), *[Dir(inner, "/w/ro")] * nested]
    with sandbox_process(*grants) as files:
        yield files.sandbox.store


@pytest.fixture
def store(tmp_path, route):
    with granted_store(tmp_path) as store, store.lock:
        yield store


def error_of(call, *arguments, **options):
    with pytest.raises(FileError) as caught:
        call(*arguments, **options)
    return caught.value.code


def protected_state(top, *, nested):
    found = state_of(top, with_times=True)
    return {path: each for path, each in found.items() if path[0] != "w" or (nested and path[:5] == "w/ro/")}


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        *[
            (path, abi.FILETYPE_REGULAR)
            for path in ("a", "in/a", "d/../a", "d/up/a", "in/e/../../a", "d//./a")
        ],
        *[(path, abi.FILETYPE_DIRECTORY) for path in (".", "d", "d/", "in", "in/", "d/..", "d/up")],
        ("fifo", abi.FILETYPE_UNKNOWN),
    ],
)
def test_path_inside_the_grant_is_found(store, path, kind):
    assert store.stat_at(3, 1, path).filetype == kind


@pytest.mark.guarantee("files")
@pytest.mark.parametrize(
    ("path", "code"),
    [
        *[(path, "not-permitted") for path in ("..", "../a", "../w/a", "d/../../a")],
        *[(path, "not-permitted") for path in ("/", "/etc/passwd", "/proc/self/fd/0")],
        *[(path, "no-entry") for path in ("up", "up/a", "d/out/a", "abs", "abs/a")],
        *[("none", "no-entry"), ("", "no-entry"), ("none/../a", "no-entry"), ("loop", "loop")],
        *[("a/below", "not-directory"), ("a/", "not-directory"), ("a/..", "not-directory")],
        *[("a\0/../b", "invalid"), ("x" * 300, "name-too-long"), ("./" * 2500, "name-too-long")],
    ],
    ids=lambda value: repr(value[:20]),
)
def test_path_outside_the_grant_or_without_a_file_is_refused(store, path, code):
    assert error_of(store.stat_at, 3, 1, path) == code
    assert error_of(store.open, 3, 1, path, 0, read=True, write=False) == code


def test_link_is_described_without_following_it_unless_a_slash_follows(store, tmp_path):
    for path in "in", "up", "abs", "d/out":
        assert store.stat_at(3, 0, path).filetype == abi.FILETYPE_SYMBOLIC_LINK
    assert error_of(store.stat_at, 3, 0, "up/") == "no-entry"
    assert store.read_link(3, "abs") == str(tmp_path / "outside")


def test_file_is_created_through_a_link_only_inside_the_grant(store, tmp_path):
    for name, target in {"inner": "d/new", "outer": "../new", "absolute": tmp_path / "new"}.items():
        (tmp_path / "w" / name).symlink_to(target)
    store.open(3, 1, "inner", CREATE, read=False, write=True)
    for name in "outer", "absolute":
        assert error_of(store.open, 3, 1, name, CREATE, read=False, write=True) == "no-entry"
    assert (tmp_path / "w/d/new").exists()
    assert not (tmp_path / "new").exists()


def test_grant_that_was_deleted_has_no_files(store, tmp_path):
    shutil.rmtree(tmp_path / "w")
    assert error_of(store.stat_at, 3, 1, "d/a") == "no-entry"


@pytest.mark.parametrize("code", [errno.EAGAIN, errno.EPERM])
def test_walker_takes_over_from_a_kernel_that_gives_up(tmp_path, monkeypatch, code):
    use_walker(monkeypatch, code)
    with granted_store(tmp_path) as store, store.lock:
        assert store.stat_at(3, 1, "d/../a").size == len("w/a")


def test_walker_holds_a_bounded_number_of_descriptors(tmp_path, monkeypatch):
    use_walker(monkeypatch)
    with granted_store(tmp_path) as store, store.lock:
        (tmp_path / "w" / (deep := "x/" * (confined_paths.MAX_WALKED_DEPTH + 1))).mkdir(parents=True)
        assert store.stat_at(3, 1, deep[:-1]).filetype == abi.FILETYPE_DIRECTORY
        assert error_of(store.stat_at, 3, 1, deep + "y") == "name-too-long"


@pytest.mark.guarantee("files")
@pytest.mark.seeds(range(300), quick=6)
def test_random_calls_give_the_same_results_on_both_routes_and_stay_inside(tmp_path, monkeypatch, seed):
    outcomes, nested = [], bool(seed % 2)
    for top in tmp_path / "kernel", tmp_path / "walker":
        with granted_store(top, nested=nested) as store:
            before = protected_state(top, nested=nested)
            calls = list(random_calls(store, seed, 400))
        assert not descriptors_below(top)
        assert protected_state(top, nested=nested) == before
        assert SECRET not in [result for *_, result in calls]
        outcomes.append((repr(calls).replace(str(top), ""), state_of(top)))  # absolute links name `top`
        use_walker(monkeypatch)
    assert outcomes[0] == outcomes[1]


def test_both_routes_follow_forty_long_links(store, tmp_path):
    for number in range(41):
        following = f"link{number - 1}" if number else "a"
        (tmp_path / "w" / f"link{number}").symlink_to("d/../" * 100 + following)
    assert store.stat_at(3, 1, "link39").filetype == abi.FILETYPE_REGULAR
    assert error_of(store.stat_at, 3, 1, "link40") == "loop"


def test_file_with_a_lease_is_opened_once_that_is_given_up(store, tmp_path):
    with (tmp_path / "w/a").open() as leased:
        before = signal.signal(signal.SIGIO, lambda *_: fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_UNLCK))
        try:
            fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            assert store.write(store.open(3, 1, "a", 0, read=False, write=True), b"new", 0) == 3
        finally:
            signal.signal(signal.SIGIO, before)


def test_walker_follows_no_link_that_replaces_an_entry_after_its_lookup(tmp_path, monkeypatch):
    use_walker(monkeypatch)
    monkeypatch.setattr(confined_paths, "_target_of", lambda *_: None)  # as if each link had just appeared
    with granted_store(tmp_path) as store, store.lock:
        (tmp_path / "w/last").symlink_to("../a")
        assert error_of(store.stat_at, 3, 1, "up/a") == "not-directory"
        assert error_of(store.open, 3, 1, "last", 0, read=True, write=False) == "loop"


def test_walker_does_not_leave_through_a_folder_that_is_moved_upwards(tmp_path, monkeypatch):
    use_walker(monkeypatch)
    look_up = confined_paths._target_of

    def move_and_look_up(folder, name):
        if name == b"f":
            (tmp_path / "w/d/e").rename(tmp_path / "w/e")
        return look_up(folder, name)

    with granted_store(tmp_path) as store, store.lock:
        (tmp_path / "w/d/e/f").mkdir()
        monkeypatch.setattr(confined_paths, "_target_of", move_and_look_up)
        assert store.stat_at(3, 1, "d/e/f/../../../a").size == len("w/a")


@pytest.mark.guarantee("files")
@pytest.mark.slow
@pytest.mark.seeds(range(40), quick=2)
def test_random_calls_stay_inside_beside_concurrent_renames(tmp_path, route, seed):
    stop = threading.Event()

    def rename(top, below):
        """Move folders up and down, and put links in their places. Only descriptors name the folders."""
        moves = [
            (below, "e", top, "e"),
            (top, "d", top, "b"),
            (top, "up", top, "d"),
            (top, "abs", below, "e"),
        ]
        moves += [(*move[2:], *move[:2]) for move in reversed(moves)]
        while not stop.is_set():
            for source, old, target, new in moves:
                with contextlib.suppress(OSError):
                    os.rename(old, new, src_dir_fd=source, dst_dir_fd=target)

    with granted_store(tmp_path) as store:
        before = protected_state(tmp_path, nested=False)
        folders = [os.open(tmp_path / each, os.O_PATH) for each in ("w", "w/d")]
        (thread := threading.Thread(target=rename, args=folders)).start()
        try:
            results = [result for *_, result in random_calls(store, seed, 1500)]
        finally:
            stop.set()
            thread.join()
            for each in folders:
                os.close(each)
    assert protected_state(tmp_path, nested=False) == before
    assert SECRET not in results
    assert "would-block" not in results
