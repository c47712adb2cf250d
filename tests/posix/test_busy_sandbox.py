"""The event loop keeps turning while a sandbox's lock is held, as it is during a slow call to the disk."""

import asyncio
import threading
from types import SimpleNamespace

import pytest

from wetware import Node
from wetware.host.subprocesses import sandbox_of
from wetware.wasm.posix.lock_queue import LockQueue
from wetware.wasm.runtime.engine import parse_text_format

ALARM = """(module (import "ww_posix" "sig_alarm" (func $alarm (param i64 i32) (result i32)))
    (memory (export "memory") 1)
    (func (export "_start") (drop (call $alarm (i64.const {}) (i32.const 0))) (loop (br 0))))"""


class BusyLock:
    """A lock that its creator's thread always finds taken. It counts that thread's waits."""

    def __init__(self):
        self._lock, self._thread, self.waits = threading.RLock(), threading.get_ident(), 0
        self.release, self._is_owned = self._lock.release, self._lock._is_owned

    def acquire(self, blocking=True):
        if threading.get_ident() == self._thread:
            self.waits += blocking
            return blocking and self._lock.acquire()
        return self._lock.acquire(blocking)

    __enter__ = acquire

    def __exit__(self, *_error):
        self.release()


@pytest.mark.guarantee("file-calls")
async def test_event_loop_never_waits_for_the_lock_of_a_sandbox(tmp_path, monkeypatch):
    lock = BusyLock()
    module = SimpleNamespace(RLock=lambda: lock, get_ident=threading.get_ident)
    monkeypatch.setattr("wetware.wasm.files.file_store.threading", module)
    for name, nanoseconds in ("alarm", 1000), ("spin", 0):
        (tmp_path / name).write_bytes(parse_text_format(ALARM.format(nanoseconds).encode()))
        (tmp_path / name).chmod(0o755)
    async with Node() as node, node.interpreter(dirs={"/in": tmp_path}, limits={"children": 1}) as session:
        assert await (await session.commands.start(["/in/alarm"])).wait() == 128 + 14
        assert (await sandbox_of(node.find(node.ps()[0].pid))).lock is lock
        spinning = await session.commands.start(["/in/spin"])
        starts = (session.commands.start([path]) for path in ("/in/spin", "/in/missing"))
        errors = await asyncio.gather(*starts, return_exceptions=True)
        assert "children" in str(errors[0])
        assert isinstance(errors[1], FileNotFoundError)
        await spinning.kill()
        assert await spinning.wait() == 128 + 9
        await session.commands.start(["/in/spin"])  # this one ends with its sandbox
    assert lock.waits == 0


def test_callbacks_keep_their_order_and_survive_a_failure(caplog):
    lock, order, done = threading.RLock(), [], threading.Event()
    queue = LockQueue(lock)
    assert queue.run(lambda: order.append(1))
    with lock:
        queue.defer(lambda: order.append(2))
        for callback in (lambda: 1 / 0, lambda: order.append(3), done.set):
            assert not queue.run(callback)
    assert done.wait(60)
    assert order == [1, 2, 3]
    assert "ZeroDivisionError" in caplog.text
