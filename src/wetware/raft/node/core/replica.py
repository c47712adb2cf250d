"""The replicated state: the user's state machine behind the table of client sessions.

Rules that hold here:

1. The outcome of an entry depends on the entries before it and on nothing else.
2. A state machine that raises has refused the command: that is an outcome like another, recorded and
   told to whoever asked; the entry counts as applied. So it must raise the same on every member, and leave
   its state as deterministic as a success would.
3. So does one that wants the program to end (`SystemExit`) or says that it was cancelled: one command must
   end neither the host nor, since all members apply it, the group. Running out of memory and
   `CannotApplyError` are no refusals, since other members would not refuse: they end this member.
4. A snapshot holds the sessions and the machine at one and the same index.
5. The machine's methods may be coroutines. `finish`, `snapshot` and `restore` are generators that yield what
   is to be awaited, and nothing of the replica is touched meanwhile.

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

__all__ = ["Replica", "snapshot_head"]

_HEAD = struct.Struct("<8sQ")
_MAGIC = b"wwstate\x01"
_MAX_REASON = 1000
_PIECE = 1 << 20


class Waiting:
    """A command whose state machine waits."""

    __slots__ = ("command", "index", "result")

    def __init__(self, index: int, command: Execute, result: Awaitable[Any]) -> None:
        self.index = index
        self.command = command
        self.result = result


def snapshot_head(sessions: Sessions) -> bytes:
    """Encode the part of a snapshot that precedes the state machine's bytes."""
    table = sessions.snapshot()
    return _HEAD.pack(_MAGIC, len(table)) + table


class Replica:
    """The state machine with the table of client sessions.

    Args:
        machine: the user's state machine.
        max_sessions: the client sessions that are remembered.
        max_results: the answers that are kept for each session. Both must be the same on all members.
        report: called with the entry's index and an exception of the machine that is no `WetwareError`.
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

    def apply(self, index: int, data: bytes) -> Answer | Waiting:
        """Take a committed entry's data. Where the machine waits, `finish` gives the answer."""
        decision = self.sessions.decide(index, data)
        if isinstance(decision, Answer):
            return decision
        try:
            result: Any = self.machine.apply(decode_item(decision.command))
        except BaseException as error:  # noqa: BLE001 - rules 2 and 3
            return self._refused(index, decision, error)
        if result.__class__ is not bytes and hasattr(result, "__await__"):
            return Waiting(index, decision, result)
        return self._done(index, decision, result)

    def finish(self, waiting: Waiting) -> Generator[Awaitable[Any], Any, Answer]:
        """Await the machine."""
        try:
            result = yield waiting.result
        except BaseException as error:  # noqa: BLE001 - as above
            return self._refused(waiting.index, waiting.command, error)
        return self._done(waiting.index, waiting.command, result)

    def _done(self, index: int, command: Execute, result: Any) -> Answer:
        answer = b"" if result is None else result
        if not isinstance(answer, bytes):
            wrong = LocalError(f"the state machine answered with {type(answer).__name__}, not with bytes")
            return self._refused(index, command, wrong)
        return self.sessions.record(command, answer)

    def _refused(self, index: int, command: Execute, error: BaseException) -> Answer:
        if isinstance(error, MemoryError | CannotApplyError | KeyboardInterrupt | GeneratorExit):
            raise error
        return self.sessions.record(command, self._refusal(index, error), ok=False)

    def _refusal(self, index: int, error: BaseException) -> bytes:
        if isinstance(error, WetwareError):
            return str(error)[:_MAX_REASON].encode("utf-8", "backslashreplace")
        if self._report is not None:
            self._report(index, error)
        return f"the state machine failed with {type(error).__name__}".encode("utf-8", "backslashreplace")

    def snapshot(self) -> Generator[Awaitable[Any], Any, Iterator[bytes | memoryview]]:
        """Sessions and machine as they are now, in pieces, which may be taken while entries are applied.

        Raises:
            Exception: whatever the machine raises.
        """
        state: Any = self.machine.snapshot()
        if hasattr(state, "__await__"):
            state = yield state
        if isinstance(state, bytes):
            state = chunks(state, _PIECE)
        if not isinstance(state, Iterator):
            raise LocalError(f"the state machine's snapshot is {type(state).__name__}, not bytes")
        return chain([snapshot_head(self.sessions)], state)

    def restore(self, data: bytes) -> Generator[Awaitable[Any], Any, None]:
        """Restore the state from the bytes of `snapshot`; empty bytes give the initial state.

        Raises:
            RemoteError: the bytes are no snapshot.
            Exception: the state machine has raised.
        """
        sessions, end = Sessions().snapshot(), 0
        if data:
            if len(data) < _HEAD.size or not data.startswith(_MAGIC):
                raise RemoteError("a snapshot is not in this version's encoding")
            end = _HEAD.size + _HEAD.unpack_from(data)[1]
            if end > len(data):
                raise RemoteError("a snapshot ends within its table of sessions")
            sessions = data[_HEAD.size : end]
        self.sessions.restore(sessions)
        restore_from = getattr(self.machine, "restore_from", None)
        waits: Any = self.machine.restore(data[end:]) if restore_from is None else restore_from(data, end)
        if waits is not None:
            yield waits
