"""A worker's memory is measured with the fields that the kernel has, and its helper's CPU time is kept."""

import os
import re
import socket

import pytest
from isolated_node import IsolatedNode

from wetware.wasm.isolation import worker_handle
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


@pytest.mark.slow
async def test_mapped_code_is_not_charged_where_only_the_total_is_known(monkeypatch):
    monkeypatch.setattr(worker_handle, "_USAGE_FIELDS", re.compile(rb"\n(VmRSS|Threads):\s*(\d+)"))
    async with IsolatedNode() as node, node.interpreter(limits={"memory": "1GiB"}) as session:
        assert (await session.run("import json")).ok
        guest = node.find(node.ps()[0].pid).fiber
        guest.size = 0  # leaves only what the node measures
        assert guest.private_memory_bytes() < 4 << 20
        # The allowance is the size of all mapped code, of which only a part is resident.
        assert (await session.run(f"kept = b'x' * {guest._resident_before + (64 << 20)}")).ok
        guest.size = 0
        assert guest.private_memory_bytes() > 32 << 20


def test_cpu_time_of_a_helper_outlasts_it(monkeypatch):
    times = {10: 5, 11: 7}
    monkeypatch.setattr(worker_handle, "process_cpu_ns", times.get)
    with socket.socket(socket.AF_UNIX) as connection:
        worker = Worker(1, 10, connection, -1)
        worker.helper_pid = 11
        assert worker.cpu_ns() == 12
        times |= {10: 6, 11: 0}
        assert worker.cpu_ns() == 13
