"""A worker's memory is measured with the fields that the kernel has."""

import os
import socket

import pytest

from wetware.wasm.isolation.worker_handle import Worker


@pytest.mark.parametrize(
    ("fields", "kibibytes"),
    [("VmRSS:\t9000 kB\nRssAnon:\t5000 kB\nVmPTE:\t100 kB\nVmSwap:\t20 kB", 5120), ("VmRSS:\t9000 kB", 9000)],
    ids=["Linux", "gVisor"],
)
def test_total_resident_size_is_used_only_if_the_private_one_is_missing(tmp_path, fields, kibibytes):
    (tmp_path / "status").write_text(f"Name:\tpython\n{fields}\nThreads:\t2\n")
    with socket.socket(socket.AF_UNIX) as connection:
        worker = Worker(1, os.getpid(), connection, -1)
        worker._status_path = tmp_path / "status"
        assert worker.measure() == ((kibibytes + 2 * 32) * 1024, 2)
