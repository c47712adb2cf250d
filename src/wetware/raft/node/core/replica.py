"""The replicated state: the user's state machine, and the client sessions that deduplicate commands.

Invariants:

1. The outcome of an entry depends only on the entries before it.
2. If the state machine raises, it has refused the command. That outcome is recorded and returned like any
   other, and the entry counts as applied. So it must raise the same error on every member, and leave its
   state as deterministic as a success would.
3. `SystemExit` and cancellation count as refusals too: one command must not stop the host or, since all
   members apply it, the group. `MemoryError` and `CannotApplyError` do not, because other members would not
   raise them. They stop this member.
4. A snapshot has the sessions and the state machine at the same index.
5. The state machine's methods may be coroutines. `finish`, `snapshot` and `restore` are generators that yield
   the awaitables, and the replica must not be touched meanwhile.

Tests: `tests/raft/test_node_replica.py`.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from itertools import chain
from typing import TYPE_CHECKING, Any

from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.raft.node.core.codec import decode_item
from wetware.raft.node.core.transfer import chunks
from wetware.raft.node.errors import CannotApplyError
from wetware.raft.sessions import Answer, Execute, Sessions

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from wetware.raft.node.machine import StateMachine

__all__ = ["Replica", "encode_snapshot_sessions"]

_HEADER = struct.Struct("<8sQ")
_MAGIC = b"wwstate\x01"
_MAX_REASON_LENGTH = 1000
_CHUNK_BYTES = 1 << 20


class PendingApply:
    """A command that is still being applied, because the state machine's `apply` returned an awaitable."""

    __slots__ = ("command", "index", "result")

    def __init__(self, index: int, command: Execute, result: Awaitable[Any]) -> None:
        self.index = index
        self.command = command
        self.result = result


def encode_snapshot_sessions(sessions: Sessions) -> bytes:
    """Encode the client sessions as the first part of a snapshot, before the state machine's bytes."""
    table = sessions.snapshot()
    return _HEADER.pack(_MAGIC, len(table)) + table


class Replica:
    """The state machine with the table of client sessions.

    Args:
        machine: the user's state machine.
        max_sessions: the number of client sessions to retain. It must be the same on all members.
        max_results: the number of results to retain per session. It must be the same on all members.
        report: called with the entry's index and the exception if the state machine raises an exception other
            than `WetwareError`.
    """

    def __init__(
        self,
        machine: StateMachine,
        *,
        max_sessions: int,
        max_results: int,
        report: Callable[[int, BaseException], None] | None = None,
    ) -> None:
        self.machine = machine
        self.sessions = Sessions(max_sessions=max_sessions, max_results=max_results)
        self._report = report

    def apply(self, index: int, data: bytes) -> Answer | PendingApply:
        """Apply a committed entry. Return its answer, or a `PendingApply` that must be passed to `finish`."""
        decision = self.sessions.interpret_entry(index, data)
        if isinstance(decision, Answer):
            return decision
        try:
            result: Any = self.machine.apply(decode_item(decision.command))
        except BaseException as error:  # noqa: BLE001 - invariants 2 and 3
            return self._record_refusal(index, decision, error)
        if result.__class__ is not bytes and hasattr(result, "__await__"):
            return PendingApply(index, decision, result)
        return self._record_result(index, decision, result)

    def finish(self, waiting: PendingApply) -> Generator[Awaitable[Any], Any, Answer]:
        """Finish an asynchronous `apply`: yield its awaitable to the caller, then return the answer."""
        try:
            result = yield waiting.result
        except BaseException as error:  # noqa: BLE001 - as above
            return self._record_refusal(waiting.index, waiting.command, error)
        return self._record_result(waiting.index, waiting.command, result)

    def _record_result(self, index: int, command: Execute, result: Any) -> Answer:
        answer = b"" if result is None else result
        if not isinstance(answer, bytes):
            wrong = LocalError(f"the state machine returned {type(answer).__name__} instead of bytes")
            return self._record_refusal(index, command, wrong)
        return self.sessions.record(command, answer)

    def _record_refusal(self, index: int, command: Execute, error: BaseException) -> Answer:
        if isinstance(error, MemoryError | CannotApplyError | KeyboardInterrupt | GeneratorExit):
            raise error
        return self.sessions.record(command, self._refusal_reason(index, error), ok=False)

    def _refusal_reason(self, index: int, error: BaseException) -> bytes:
        if isinstance(error, WetwareError):
            return str(error)[:_MAX_REASON_LENGTH].encode("utf-8", "backslashreplace")
        if self._report is not None:
            self._report(index, error)
        return f"the state machine failed with {type(error).__name__}".encode("utf-8", "backslashreplace")

    def snapshot(self) -> Generator[Awaitable[Any], Any, Iterator[bytes | memoryview]]:
        """Take a snapshot of the client sessions and the state machine, and return it in chunks.

        Further entries may be applied while the chunks are being read.

        Raises:
            Exception: whatever the state machine raises.
        """
        state: Any = self.machine.snapshot()
        if hasattr(state, "__await__"):
            state = yield state
        if isinstance(state, bytes):
            state = chunks(state, _CHUNK_BYTES)
        if not isinstance(state, Iterator):
            raise LocalError(f"the state machine's snapshot is {type(state).__name__}, not bytes")
        return chain([encode_snapshot_sessions(self.sessions)], state)

    def restore(self, data: bytes) -> Generator[Awaitable[Any], Any, None]:
        """Restore the state from the bytes of `snapshot`. Empty bytes give the initial state.

        Raises:
            RemoteError: the bytes are not a snapshot.
            Exception: whatever the state machine raises.
        """
        sessions, end = Sessions().snapshot(), 0
        if data:
            if len(data) < _HEADER.size or not data.startswith(_MAGIC):
                raise RemoteError("the snapshot has an unsupported encoding")
            end = _HEADER.size + _HEADER.unpack_from(data)[1]
            if end > len(data):
                raise RemoteError("the snapshot's session table is truncated")
            sessions = data[_HEADER.size : end]
        self.sessions.restore(sessions)
        restore_from = getattr(self.machine, "restore_from", None)
        waits: Any = self.machine.restore(data[end:]) if restore_from is None else restore_from(data, end)
        if waits is not None:
            yield waits
