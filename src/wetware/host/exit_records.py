"""Retains the exit reasons and the last output of processes that were not detached.

Invariants:

1. A record has a bounded size, and refers to none of its process's program, input or capabilities.
2. An account's crashes are counted apart from its other exits, so that the siblings that are killed after a
   crash do not displace it.
3. A full node evicts from the longest queue, so that a busy account does not displace a quiet one's records.
4. An evicted record frees its output, even if a capability still refers to it.

Tested in `tests/host/test_process_log.py`.
"""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import ExitReason, Linked, Trapped
from wetware.spawn.process_info import MAX_TEXT_LENGTH, is_crash
from wetware.wasm.streams.outputs import RETAINED_OUTPUT_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.host.process import Process
    from wetware.process.owner import Owner
    from wetware.wasm.streams.write_times import WriteTimes

__all__ = ["ExitRecord", "ExitRecords"]

MAX_CRASHES_PER_ACCOUNT = 32
MAX_OTHER_EXITS_PER_ACCOUNT = 16
MAX_RECORDS_PER_NODE = 256
MAX_ARGUMENTS: Final = 16


class ExitRecord:
    """What remains of an exited process.

    Attributes:
        stdout, stderr: the offset and the content of the stream's last bytes; None if it is not retained.
        times: when the lines of stdout and of stderr were written, if that is needed to order them.
    """

    __slots__ = ("id", "info", "owner", "reason", "stderr", "stdout", "times")

    def __init__(self, process: Process, reason: ExitReason, owner: Owner | None) -> None:
        info = process.executor.final_info(process)
        if info.args or len(info.name) > MAX_TEXT_LENGTH:
            args = tuple(word[:MAX_TEXT_LENGTH] for word in info.args[:MAX_ARGUMENTS])
            info = replace(info, name=info.name[:MAX_TEXT_LENGTH], args=args)
        if isinstance(reason, Trapped):
            reason = Trapped(reason.message[:MAX_TEXT_LENGTH], reason.backtrace)
            info = replace(info, reason=reason)
        self.info = info
        self.id = process.known_id
        self.owner = owner
        self.reason = reason
        stdout, stderr = process.logs
        self.stdout = None if stdout is None else stdout.tail(RETAINED_OUTPUT_BYTES)
        self.stderr = None if stderr is None else stderr.tail(RETAINED_OUTPUT_BYTES)
        self.times: tuple[WriteTimes | None, WriteTimes | None] = None, None
        if stdout is not None and stderr is not None and stdout.tail(1)[1] and stderr.tail(1)[1]:
            self.times = stdout.tail_times(RETAINED_OUTPUT_BYTES), stderr.tail_times(RETAINED_OUTPUT_BYTES)


class ExitRecords:
    """The records of one node."""

    def __init__(self) -> None:
        self._watched: dict[Process, tuple[Owner | None, bool]] = {}
        self._queues: dict[tuple[Owner | None, bool], deque[ExitRecord]] = {}
        self._count = 0

    def __iter__(self) -> Iterator[ExitRecord]:
        return (record for queue in self._queues.values() for record in queue)

    def find(self, pid: int) -> ExitRecord | None:
        """Return the record of the latest process with this pid, or None."""
        found = (record for record in self if record.info.pid == pid)
        return max(found, key=lambda record: record.info.created, default=None)

    def watch(self, process: Process, owner: Owner | None, *, only_crash: bool) -> None:
        """Record a new process when it exits, which it may already have done.

        With `only_crash`, it is recorded only if it crashes, or if a link kills it.
        """
        self._watched[process] = owner, only_crash
        if process.entry.reason is not None:
            self.on_exit(process)

    def on_exit(self, process: Process) -> None:
        """Record a process that has stopped, if it is watched."""
        if (watched := self._watched.pop(process, None)) is None:
            return
        (owner, only_crash), reason = watched, process.entry.reason
        assert reason is not None
        crashed = is_crash(reason)
        # A process that a link has killed was healthy, so nothing else would say why it has gone.
        if only_crash and not crashed and not isinstance(reason, Linked):
            return
        key = owner, crashed
        queue = self._queues.setdefault(key, deque())
        queue.append(ExitRecord(process, reason, owner))
        self._count += 1
        if len(queue) > (MAX_CRASHES_PER_ACCOUNT if crashed else MAX_OTHER_EXITS_PER_ACCOUNT):
            self._evict_oldest(key)
        elif self._count > MAX_RECORDS_PER_NODE:
            self._evict_oldest(max(self._queues, key=lambda each: len(self._queues[each])))

    def forget(self, owner: Owner) -> None:
        """Remove an account's records, and make none of the processes that it has now."""
        for process in [process for process, watched in self._watched.items() if watched[0] is owner]:
            del self._watched[process]
        for key in ((owner, False), (owner, True)):
            while key in self._queues:
                self._evict_oldest(key)

    def _evict_oldest(self, key: tuple[Owner | None, bool]) -> None:
        queue = self._queues[key]
        record = queue.popleft()
        record.stdout = record.stderr = None
        record.times = None, None
        self._count -= 1
        if not queue:
            del self._queues[key]
