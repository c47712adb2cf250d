"""The fast `stat` path, which asks the kernel directly and never looks outside the directory."""

import os
import platform
import shutil
import socket
import sys

import pytest
from open_files import descriptors_below

from wetware.wasm.files.kernel_stat import KernelStatLookup
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.setup import Directory, WasiSetup

pytestmark = pytest.mark.skipif(
    sys.platform != "linux" or platform.machine() not in {"x86_64", "aarch64"}, reason="Linux only"
)


@pytest.fixture
def inside(tmp_path):
    granted = tmp_path / "granted"
    (granted / "below").mkdir(parents=True)
    (granted / "file").write_bytes(b"12345")
    (tmp_path / "secret").write_bytes(b"s")
    (granted / "link").symlink_to("file")
    (granted / "out").symlink_to("../secret")
    (granted / "away").symlink_to(tmp_path / "secret")
    os.mkfifo(granted / "fifo")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(granted / "socket"))
    setup = WasiSetup([], directories=[Directory(granted)])
    yield KernelStatLookup(setup.directories)
    setup.close()


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        ("file", abi.FILETYPE_REGULAR),
        ("link", abi.FILETYPE_REGULAR),
        ("below", abi.FILETYPE_DIRECTORY),
        ("below/../file", abi.FILETYPE_REGULAR),
        (".", abi.FILETYPE_DIRECTORY),
    ],
)
def test_fast_stat_returns_the_type_and_size_of_a_path_inside_the_granted_directory(inside, path, kind):
    found = inside.stat_at(0, path, follow=True)
    assert found[2] == kind
    assert found[4] == 5 or kind == abi.FILETYPE_DIRECTORY


@pytest.mark.parametrize(
    "path",
    [
        *("none", "", "..", "../secret", "below/../../secret", "out", "away", "/etc/passwd", "file\0more"),
        *("/proc/self/fd/0", "file/below", "fifo", "socket", "x" * 5000),
    ],
)
def test_fast_stat_returns_no_result_for_a_missing_path_or_one_outside_the_granted_directory(inside, path):
    assert inside.stat_at(0, path, follow=True) is None


def test_stat_without_following_symlinks_describes_the_symlink_itself(inside):
    for path in ("link", "out"):
        assert inside.stat_at(0, path, follow=False)[2] == abi.FILETYPE_SYMBOLIC_LINK
    assert inside.stat_at(1, "file", follow=True) is None


def test_lookup_records_whether_it_followed_a_symlink(inside):
    for path, follow, followed in (("link", True, True), ("file", True, False), ("link", False, False)):
        assert inside.stat_at(0, path, follow=follow)
        assert inside.followed is followed


def test_fast_stat_returns_no_result_if_the_granted_directory_was_deleted(inside, tmp_path):
    shutil.rmtree(tmp_path / "granted")
    assert inside.stat_at(0, "file", follow=True) is None


def test_close_releases_all_descriptors(tmp_path):
    setup = WasiSetup([], directories=[Directory(tmp_path)])
    found = KernelStatLookup(setup.directories)
    assert found.stat_at(0, ".", follow=True)
    assert descriptors_below(tmp_path)
    setup.close()
    assert found.stat_at(0, ".", follow=True) is None
    assert not descriptors_below(tmp_path)
