"""Large files transfer in constant memory, and a killed node resumes its transfer."""

import random
import signal
import sys
from pathlib import Path

import pytest
from node_fleet import START, WAIT_SECONDS, Fleet, NodeProcess

pytestmark = pytest.mark.usefixtures("real_processes")

GROWTH = 120 << 20
"""Allowed growth of a node's memory in bytes, for any file size. About 30 chunks are in flight."""

DYING = f"""
import os, signal
from wetware.services.blobs.incoming import IncomingBlob

def write_and_die(*arguments, write=IncomingBlob.write):
    write(*arguments)
    os.kill(os.getpid(), signal.SIGKILL)

IncomingBlob.write = write_and_die
{START}
"""
"""A `ww` that dies after it has written its first chunks. A kill from outside could miss the transfer."""


def write_large(path, size):
    """Quickly write a file without duplicate chunks."""
    block = bytearray(random.Random(size).randbytes(1 << 20))
    with path.open("wb") as file:
        for number in range(size >> 20):
            for at in range(0, len(block), 256 << 10):
                block[at : at + 8] = (number << 20 | at).to_bytes(8, "little")
            file.write(block)
    return path


def memory(node):
    """Return a node's peak memory in bytes."""
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) << 10


@pytest.fixture
def fleet(tmp_path):
    made = Fleet(tmp_path)
    yield made
    made.close()


def start(fleet, name):
    return fleet.start("--data", str(fleet.folder / name))


@pytest.mark.soak
@pytest.mark.skipif(not Path("/proc/self/status").exists(), reason="memory usage is read from /proc")
@pytest.mark.parametrize("size", [128 << 20, 5 << 30], ids=["128M", "5G"])
def test_memory_used_for_a_blob_transfer_does_not_grow_with_the_blob_size(fleet, tmp_path, size):
    nodes = [start(fleet, name) for name in "ab"]
    fleet.meet(nodes)
    large = write_large(tmp_path / "large", size)
    (tmp_path / "small").write_bytes(b"x")
    fleet.ww("blob", "put", "--all", tmp_path / "small", code=0)
    before = [memory(node) for node in nodes]
    command = fleet.command("blob", "put", "--all", large)
    assert command.wait(timeout=WAIT_SECONDS + size / 1e6) == 0
    command.communicate()
    grown = [memory(node) - had for node, had in zip(nodes, before, strict=True)]
    assert max(grown) < GROWTH, grown


@pytest.mark.nightly
def test_node_that_was_killed_during_a_transfer_completes_it_after_a_restart(fleet, tmp_path):
    """The node is killed with SIGKILL during a transfer, and fetches the rest after a restart."""
    large = write_large(tmp_path / "large", 64 << 20)
    one = start(fleet, "a")
    two = NodeProcess([sys.executable, "-c", DYING, "start", "--json", "--data", tmp_path / "b"], fleet.env)
    fleet.nodes.append(two)
    fleet.meet([one, two])
    cid = fleet.ww("blob", "put", "--on", one.short, large, code=0).stdout.decode().strip()
    fleet.ww("blob", "pin", cid, "--on", two.short, code=1)
    assert two.process.wait(timeout=WAIT_SECONDS) == -signal.SIGKILL
    incoming = tmp_path / "b" / "blobs" / "incoming"
    assert list(incoming.iterdir())
    again = start(fleet, "b")
    fleet.meet([one, again])
    fleet.ww("blob", "pin", cid, "--on", again.short, code=0)
    fleet.ww("blob", "get", cid, tmp_path / "copy", "--on", again.short, code=0)
    assert (tmp_path / "copy").stat().st_size == 64 << 20
    assert not list(incoming.iterdir())
