"""System calls work in a Python that was built without them."""

import os

import pytest

from wetware.base.system import linux


def test_sealed_memory_file_cannot_grow(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with os.fdopen(linux.memfd_create("test", sealable=True), "wb", 0) as file:
        file.write(b"abc")
        linux.seal_size(file.fileno())
        with pytest.raises(PermissionError):
            file.write(b"d")


def test_invalid_signal_to_own_process_raises_os_error():
    with os.fdopen(linux.pidfd_open(os.getpid()), "rb", 0) as process:
        linux.pidfd_send_signal(process.fileno(), 0)
        with pytest.raises(OSError, match="Invalid argument"):
            linux.pidfd_send_signal(process.fileno(), 1000)


def test_append_affects_no_later_write(tmp_path):
    (path := tmp_path / "file").write_bytes(b"abc")
    with path.open("r+b", 0) as file:
        assert linux.append_to_file(file.fileno(), b"de") == 2
        file.write(b"A")
    assert path.read_bytes() == b"Abcde"
