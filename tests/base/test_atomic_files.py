"""A file is replaced completely or not at all."""

import stat

import pytest

from wetware.base.system.atomic_files import atomic_file, write_atomically


@pytest.mark.parametrize(("mode", "expected"), [(None, 0o600), (0o644, 0o644)])
def test_file_is_replaced_with_the_given_mode(tmp_path, mode, expected):
    (path := tmp_path / "file").write_bytes(b"old")
    write_atomically(path, b"new", mode=mode)
    assert (path.read_bytes(), stat.S_IMODE(path.stat().st_mode)) == (b"new", expected)
    assert list(tmp_path.iterdir()) == [path]


def test_failure_leaves_only_the_old_file(tmp_path):
    def write_half():
        with atomic_file(path) as file:
            file.write(b"ne")
            raise KeyboardInterrupt

    (path := tmp_path / "file").write_bytes(b"old")
    with pytest.raises(KeyboardInterrupt):
        write_half()
    assert (list(tmp_path.iterdir()), path.read_bytes()) == ([path], b"old")
