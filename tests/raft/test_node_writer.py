"""The log writer: which thread writes, and how completion is reported."""

import asyncio
import threading

import pytest

from wetware.raft.log.errors import DiskError
from wetware.raft.node.core.write_latency import WriteLatency
from wetware.raft.node.writer import Writer


class Job:
    """A write that records which thread performs it."""

    size = 100

    def __init__(self, happened, error=None):
        self.happened, self.error = happened, error

    def run(self):
        here = threading.current_thread() is threading.main_thread()
        self.happened.append("written by the loop" if here else "written by the thread")
        if self.error is not None:
            raise self.error


class Desk:
    """A writer, and a record of its results."""

    def __init__(self, monkeypatch, *, quick, in_memory=False):
        monkeypatch.setattr(WriteLatency, "can_write_inline", lambda _, size: quick and size < 1000)
        self.happened = []
        self.heard = asyncio.Event()
        self.writer = Writer(asyncio.get_running_loop(), self.done, "log", in_memory=in_memory)

    def done(self, job, error):
        assert not self.writer.busy
        self.happened.append(error)
        self.heard.set()

    def write(self, *, error=None):
        return self.writer.write(Job(self.happened, error))


async def test_writes_to_a_fast_disk_run_on_the_event_loop(monkeypatch):
    desk = Desk(monkeypatch, quick=True)
    assert desk.write()
    assert (desk.happened, desk.writer.busy) == (["written by the loop"], False)
    with pytest.raises(DiskError):
        desk.write(error=DiskError("gone"))
    desk.writer.close()


async def test_error_in_the_thread_is_reported(monkeypatch):
    desk = Desk(monkeypatch, quick=False)
    error = DiskError("gone")
    assert not desk.write(error=error)
    await desk.heard.wait()
    assert desk.happened == ["written by the thread", error]
    desk.writer.close()


async def test_slow_disk_does_not_block_the_loop(monkeypatch):
    desk = Desk(monkeypatch, quick=False)
    assert not desk.write()
    assert desk.writer.busy
    await desk.heard.wait()
    assert desk.happened == ["written by the thread", None]
    desk.writer.close()


async def test_in_memory_log_needs_no_thread(monkeypatch):
    threads = set(threading.enumerate())
    desk = Desk(monkeypatch, quick=False, in_memory=True)
    assert desk.write()
    assert desk.happened == ["written by the loop"]
    assert set(threading.enumerate()) <= threads  # a thread of an earlier test may end meanwhile
    desk.writer.close()
