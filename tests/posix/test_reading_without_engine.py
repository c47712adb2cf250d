"""The fast paths for reading a granted directory stay inside it, and give the results of the slow ones."""

import os

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from open_files import descriptors_below
from shared_files import sandbox_process

from wetware import Dir, Node
from wetware.wasm.files import host_files
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.mounts import Mounts
from wetware.wasm.posix.process_files import CREATE, DIRECTORY, ProcessFiles

NAMES = [
    *("file", "file/", "folder", "folder/", "link", "up", "out", "away", "folder-out", "folder-out/secret"),
    *("fifo", "none", "none/x", "file/x", ".", "..", "../top", "../../secret", "a\0", "x" * 300),
]


@pytest.fixture
def granted(tmp_path):
    (inner := tmp_path / "granted/inner").joinpath("folder").mkdir(parents=True)
    for path in tmp_path / "secret", tmp_path / "granted/top", inner / "file":
        path.write_text(path.name)
    links = {"link": "file", "up": "../top", "out": "../../secret", "away": tmp_path / "secret"}
    for name, target in (links | {"folder-out": tmp_path}).items():
        (inner / name).symlink_to(target)
    os.mkfifo(inner / "fifo")
    return tmp_path / "granted"


def outcomes(files, folder):
    def stat(path, at, follow):
        found = files.stat(path, at=at, follow=follow)
        return found.number, found.filetype, found.size, found.mode

    def read(path, at, follow):
        with files.open(path, at=at, follow=follow) as file:
            return file.path, file.read_at(100, 0)

    def enter(path, at, follow):
        with files.open(path, DIRECTORY, at=at, follow=follow) as opened:
            return opened.path, opened.stat().number

    found, number = {}, files.add(files.open(folder, DIRECTORY))
    for path, at in [(name, number) for name in NAMES] + [(f"{folder}/{name}", None) for name in NAMES]:
        for call, follow in ((each, follow) for each in (stat, read, enter) for follow in (False, True)):
            try:
                found[call.__name__, path, follow] = call(path, at, follow)
            except FileError as error:
                found[call.__name__, path, follow] = error.code
    files.close(number)
    return found


@pytest.mark.guarantee("files")
@pytest.mark.slow
@pytest.mark.parametrize("folder", ["/r/inner", "/tmp/inner"])
def test_fast_paths_equal_the_slow_ones_and_reach_nothing_outside(granted, monkeypatch, folder):
    with sandbox_process(Dir(granted, "/r")) as files:
        for path in "/tmp/inner", "/tmp/inner/folder":
            files.mkdir(path)
        files.open("/tmp/inner/file", CREATE, write=True).release()
        for name, target in {"link": "file", "up": "/r/top", "out": "/r/inner/out"}.items():
            files.symlink(target, f"/tmp/inner/{name}")
        fast, before = outcomes(files, folder), descriptors_below(granted.parent)
        assert fast == outcomes(files, folder)
        assert descriptors_below(granted.parent) <= before
        for owner, name in (
            (Mounts, "_locate_plain"),
            (ProcessFiles, "_plain_folder"),
            (host_files, "is_entry"),
        ):
            monkeypatch.setattr(owner, name, lambda *_, **__: None)
        assert fast == outcomes(files, folder)
    assert fast["read", "up", True][1] == b"top"
    assert "b'secret'" not in repr(fast)


def test_the_time_of_the_last_status_change_is_the_kernels_however_a_file_was_opened(granted):
    with sandbox_process(Dir(granted, "/w", writable=True)) as files:
        for name, write in ("inner", False), ("top", False), ("top", True):
            created = (granted / name).stat().st_ctime_ns
            while (changed := (granted / name).stat().st_ctime_ns) == created:
                os.utime(granted / name)
            with files.open(f"/w/{name}", write=write) as file:  # tar compares two such calls
                assert [file.stat().changed, file.stat().changed] == [changed, changed]


@NEEDS_PYTHON_GUESTS
@pytest.mark.timeout(400)
async def test_python_reads_a_file_that_is_dated_before_1970(granted):
    os.utime(granted / "top", (-100, -100))
    source = "import os; print(open('/r/top').read(), os.stat('/r/top').st_mtime)"
    async with Node() as node:
        assert (await node.run(source, dirs={"/r": Dir(granted)})).stdout == "top 0.0\n"


def test_entries_of_an_open_folder_are_read_by_name(granted):
    with sandbox_process(Dir(granted, "/r")) as files:
        at = files.add(files.open("/r/inner", DIRECTORY))
        with files.open("file", at=at) as file:
            assert (file.read_at(9, 0), file.stat().size) == (b"file", files.stat("file", at=at).size)
        assert len(list(files.list_folder("/r/inner"))) == 8


def test_a_file_that_is_open_for_reading_is_changed_only_with_the_right_and_never_another(granted):
    with sandbox_process(Dir(granted, "/r")) as files, files.open("/r/top") as file:
        for change in lambda: file.set_times(0, 0, 5), lambda: file.chmod(0o600):
            with pytest.raises(FileError):
                change()
    with sandbox_process(Dir(granted, "/w", writable=True)) as files:
        with files.open("/w/top") as file:
            file.set_times(0, 0, 5)
        assert (granted / "top").stat().st_mtime == 0
        with files.open("/w/top") as file:
            (granted / "inner/file").replace(granted / "top")
            file.set_times(0, 0, 5)
        assert (granted / "top").stat().st_mtime > 0


def test_a_file_that_is_open_for_reading_can_be_changed_after_the_sandbox_has_renamed_it(granted):
    with sandbox_process(Dir(granted, "/w", writable=True)) as files, files.open("/w/inner/file") as file:
        files.rename("/w/inner", "/w/moved")
        file.set_times(0, 10**9, 5)
    assert (granted / "moved/file").stat().st_mtime == 1
