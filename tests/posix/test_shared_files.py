"""The processes of a sandbox share files, pipes and locks, and stay inside the granted directories."""

import contextlib
import os
from types import SimpleNamespace
from unittest import mock

import pytest
from initial_files import add_initial_file
from shared_files import FakeProcess, sandbox_process

from wetware.wasm.common import abi
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.files.file_types import ENXIO, READ_LOCK, UNLOCKED, WRITE_LOCK, FileError
from wetware.wasm.files.mounts import Mounts
from wetware.wasm.posix.calls import descriptors, paths
from wetware.wasm.posix.commands import search_path
from wetware.wasm.posix.component_files import description_of, descriptor_of, share_files
from wetware.wasm.posix.descriptions import Description
from wetware.wasm.posix.file_requests import perform
from wetware.wasm.posix.process_files import CREATE
from wetware.wasm.posix.sandbox_access import FileRequest
from wetware.wasm.runtime.wasi_setup import Directory
from wetware.wasm.streams.inputs import PipeInput
from wetware.wasm.streams.outputs import NULL_OUTPUT
from wetware.wasm.wasi2.descriptors import file_input_stream
from wetware.wasm.wasi2.filesystem import FILESYSTEM_TYPES_FUNCTIONS, PREOPENS


@pytest.fixture
def files(tmp_path):
    for name in ("rw", "ro"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").write_text(name)
    grants = Directory(tmp_path / "rw", "/a/rw", writable=True), Directory(tmp_path / "ro", "/ro")
    with sandbox_process(*grants) as process:
        yield process


@contextlib.contextmanager
def fails(*numbers):
    with pytest.raises(FileError) as caught:
        yield
    assert caught.value.number in numbers


def read_file(files, path, limit):
    with files.open(path) as file:
        return file.read_at(limit, 0)


def write_file(files, path, content):
    with contextlib.suppress(FileError):
        files.mkdir(path.rpartition("/")[0])
    with files.open(path, CREATE, write=True) as file:
        file.write_at(content, 0)


def python_child(files):
    child = FakeProcess()
    share_files(child, files.fork())
    return child


def open_in_python(child, path):
    top = next(each for each, name in PREOPENS["get-directories"]._attempt(child) if name == "/")
    open_at = FILESYSTEM_TYPES_FUNCTIONS["[method]descriptor.open-at"]._attempt
    return open_at(child, top, {"symlink-follow"}, path, (), {"read"})[1]


@pytest.mark.guarantee("files")
def test_subprocess_cannot_leave_or_change_a_granted_directory(files, tmp_path):
    (tmp_path / "secret").write_text("secret")
    (tmp_path / "rw/up").symlink_to("..")
    (tmp_path / "rw/absolute").symlink_to(tmp_path)
    files.symlink("/a/rw/up", "/link")
    for folder in ("/a/rw/..", "/a/rw/up", "/a/rw/absolute", "/link", "/tmp/../a/rw/up", tmp_path):
        with fails(abi.ENOENT, abi.EPERM):
            files.open(f"{folder}/secret")
    for change in (
        lambda: write_file(files, "/ro/file", b""),
        lambda: files.unlink("/ro/file"),
        lambda: files.chmod("/ro/file", 0o700),
        lambda: files.link("/ro/file", "/a/rw/alias"),
        lambda: files.rename("/ro/file", "/a/rw/moved"),
        lambda: files.mkfifo("/a/rw/pipe"),
        lambda: files.symlink("/tmp", "/a/rw/link"),
    ):
        with fails(abi.EPERM):
            change()
    assert (tmp_path / "ro/file").read_text() == "ro"


def test_links_and_parent_folders_lead_across_mounts(files):
    files.symlink("/a/rw", "link")
    files.chdir("link")
    assert (files.cwd, read_file(files, "../../ro/file", 9)) == ("/a/rw", b"ro")
    assert files.stat("..").filetype == abi.FILETYPE_DIRECTORY
    with description_of(files.sandbox, open_in_python(python_child(files), "link/file")) as file:
        assert file.read_at(9, 0) == b"rw"


def test_folder_above_a_grant_can_hold_files(files):
    write_file(files, "/a/new/file", b"x")
    assert read_file(files, "/a/rw/../new/file", 9) == b"x"


def test_tree_shows_through_a_granted_root(tmp_path):
    with sandbox_process(Directory(tmp_path, "/", writable=True)) as files:
        for path in ("/dev/null", "/tmp/kept", "/new/file"):
            write_file(files, path, b"x")
        assert list(dict(files.list_folder("/tmp"))) == ["kept"]
    assert [each.name for each in tmp_path.iterdir()] == ["new"]


def test_child_shares_offsets_but_not_its_table_or_umask(files):
    number = files.add(files.open("log", CREATE, write=True), cloexec=True)
    child = files.fork()
    child.umask = 0o077
    child.get(number).write(None, b"one")
    child.exec()
    files.open(f"/dev/fd/{number}").write(None, b"two")
    with fails(abi.ENOENT):
        child.open(f"/dev/fd/{number}")
    child.mkdir("private")
    files.mkdir("public")
    assert (read_file(files, "log", 9), files.stat("private").mode, files.stat("public").mode) == (
        b"onetwo",
        0o700,
        0o755,
    )


def test_files_stay_charged_after_their_writer_has_ended(files):
    child, root = files.fork(), files.sandbox.root
    before = root.charged  # for the folder above a grant
    write_file(child, "/tmp/large", bytes(100_000))
    child.get(child.pipe()[1]).write(None, b"unread")
    child.close_all()
    python_child(files).handles.close()
    assert root.charged > 100_000
    files.unlink("/tmp/large")
    assert root.charged == before


def test_pipe_wakes_every_reader_and_ends_with_its_last_writer(files):
    reader, writer = files.pipe()
    child, waiters = files.fork(), [FakeProcess(), FakeProcess()]
    files.close(writer)
    assert [files.get(reader).read(each, 1) for each in waiters] == [None, None]
    assert child.get(writer).write(None, bytes(100_000)) == 65_536
    assert [each.woken for each in waiters] == [1, 1]
    child.close_all()
    assert [len(files.get(reader).read(None, 100_000)) for _ in range(2)] == [65_536, 0]


def test_named_pipe_waits_for_its_peer(files):
    files.mkfifo("pipe")
    child, waiter = files.fork(), FakeProcess()
    with fails(ENXIO):
        files.open("pipe", read=False, write=True, blocking=False)
    assert child.open_descriptor(waiter, "pipe") is None
    writer = files.get(files.open_descriptor(None, "pipe", read=False, write=True))
    writer.write(None, b"ab")
    assert waiter.woken
    assert child.get(child.open_descriptor(waiter, "pipe")).read(None, 1) == b"a"
    child.close_all()
    with fails(abi.EPIPE):
        writer.write(None, b"c")
    files.close_all()
    assert files.open("pipe", write=True).read(waiter, 1) is None


def test_python_child_opens_an_inherited_pipe_until_it_closes_it(files):
    child = python_child(files)
    reader, writer = files.pipe()
    inherited = descriptor_of(child, files.get(reader), 63)
    files.close(reader)
    files.get(writer).write(None, b"x")
    stream = file_input_stream(reopened := open_in_python(child, "dev/fd/63"), 0)
    assert stream.read(child, 9) == b"x"
    for each in (stream, reopened, inherited):
        each.drop()
    assert open_in_python(child, "dev/fd/63") == "no-entry"
    with fails(abi.EPIPE):
        files.get(writer).write(None, b"x")


@pytest.mark.parametrize("path", ["/tmp/db", "/a/rw/db"])
def test_range_locks_exclude_other_processes_only(files, path):
    own, again, other = (
        each.open(path, CREATE, write=True).descriptor for each in (files, files, files.fork())
    )
    store = own.files
    with store.lock:
        store.lock_range(own.number, WRITE_LOCK, 0, 10)
        store.lock_range(again.number, UNLOCKED, 4, 2)
        store.lock_range(other.number, WRITE_LOCK, 4, 2)
        for start in (3, 6):
            with fails(abi.EAGAIN):
                store.lock_range(other.number, READ_LOCK, start, 1)
        again.drop()
        assert store.conflicting_lock(other.number, WRITE_LOCK, 0, 0) == UNLOCKED


@pytest.mark.parametrize(
    ("path", "mode", "action"),
    [
        ("d/f", 0o200, lambda files: files.open("d/f")),
        ("d/f", 0o400, lambda files: files.open("d/f", write=True)),
        ("d/f", 0o600, lambda files: files.open_executable("d/f")),
        ("d", 0o500, lambda files: files.open("d/new", CREATE)),
        ("d", 0o500, lambda files: files.unlink("d/f")),
        ("d", 0o600, lambda files: files.stat("d/f")),
    ],
)
def test_permission_bits_apply_to_commands(files, path, mode, action):
    write_file(files, "d/f", b"")
    files.chmod(path, mode)
    with fails(abi.EACCES):
        action(files)
    files.chmod(path, 0o700)
    action(files)


def test_attached_data_file_is_never_executable(files):
    add_initial_file(files.sandbox.tree, "tool", b"#!/bin/sh", is_data=True)
    files.chmod("tool", 0o755)
    with fails(abi.EACCES):
        files.open_executable("tool")


def test_output_of_all_processes_counts_against_one_limit(files):
    first, second = (files.sandbox.stream(None, NULL_OUTPUT) for _ in range(2))
    assert first.write(FakeProcess(), bytes(6)) == 6
    with pytest.raises(EndOfProcess):
        second.write(FakeProcess(), bytes(6))


async def test_input_from_the_host_wakes_every_reader(files):
    source, waiters = PipeInput(), [FakeProcess(), FakeProcess()]
    stream = files.sandbox.stream(source, None)
    assert [stream.read(each, 1) for each in waiters] == [None, None]
    assert source.read(root := files.sandbox.root, 1) is None
    source.feed_eof()
    assert [each.woken for each in (*waiters, root)] == [1, 1, 1]


def test_calls_fail_cleanly_after_the_root_has_ended(files):
    for path in ("/tmp/file", "/a/rw/file"):
        files.add(files.open(path, CREATE, write=True))
    writer = files.pipe()[1]
    files.sandbox.root.handles.close()
    for number in (0, 1, writer):
        with fails(abi.EIO, abi.EPIPE):
            files.get(number).write(None, b"x")
    for call in (files.pipe, lambda: files.stat("/ro/file")):
        with fails(abi.EIO):
            call()
    files.close_all()


def test_links_of_one_path_are_bounded_in_total_length(files):
    for name, target in [("first", "."), ("b", "first"), ("c", "b")]:
        files.symlink("./" * 2000 + target, f"/{name}")
    assert files.realpath("/b") == "/"
    with fails(abi.ELOOP):
        files.stat("/c")


@pytest.mark.parametrize("folder", ["/tmp/new", "/a/rw/new"])
def test_listing_for_the_host_resolves_its_path_once(files, folder):
    write_file(files, f"{folder}/file", b"abc")
    files.chmod(f"{folder}/file", 0o640)
    files.symlink("file", f"{folder}/link")
    with mock.patch.object(Mounts, "locate", autospec=True, side_effect=Mounts.locate) as locate:
        found = perform(files.sandbox, FileRequest("list", folder)).entries
    assert sorted((each.name, each.mode, each.size) for each in found) == [
        ("file", 0o100640, 3),
        ("link", 0o120777, 4),
    ]
    assert locate.call_count == 1


@pytest.mark.parametrize("folder", ["/tmp/new", "/a/rw/new"])
def test_listing_for_the_host_reads_its_folder_once(files, folder, monkeypatch):
    monkeypatch.setattr("wetware.wasm.posix.paged_listings.PAGE_ENTRIES", 3)
    monkeypatch.setattr("wetware.wasm.memory.host_memory.FREE_BYTES", 0)
    for name in "abcdefgh":
        write_file(files, f"{folder}/{name}", b"")
    names, cookie, root = [], 0, files.sandbox.root
    before = root.charged
    with mock.patch.object(Description, "entries", autospec=True, side_effect=Description.entries) as read:
        while cookie or not names:
            reply = perform(files.sandbox, FileRequest("list", folder, cookie))
            names += [each.name for each in reply.entries]
            cookie = int.from_bytes(reply.content, "little")
            assert (root.charged > before) == bool(cookie)
    assert ("".join(sorted(names)), read.call_count) == ("abcdefgh", 1)


def test_search_of_path_is_bounded_in_total(files):
    write_file(files, "/tmp/tool", b"")
    files.chmod("/tmp/tool", 0o755)
    files.symlink("./" * 2000, "/long")
    assert search_path(files, "tool", [b"PATH=" + b"/a/b/c:/ro/bin:" * 100 + b"/tmp"]) == "/tmp/tool"
    with fails(abi.ENAMETOOLONG):
        search_path(files, "tool", [b"PATH=" + b"/long:" * 10 + b"/tmp"])


def test_time_before_1970_is_reported_as_zero(files, tmp_path):
    os.utime(tmp_path / "ro/file", (-5, -5))
    files.stat("/ro")
    assert descriptors.encode_stat(files.stat("/ro/file"))[40:56] == bytes(16)


def test_unknown_time_flags_are_refused(files):
    call = SimpleNamespace(files=files, path=lambda *_: "/a/rw/file")
    fd = files.add(files.open("/a/rw/file", write=True))
    with fails(abi.EINVAL):
        descriptors.fd_filestat_set_times(call, fd, 0, 0, 16)
    with fails(abi.EINVAL):
        paths.path_filestat_set_times(call, fd, 0, 0, 0, 0, 0, 16)
