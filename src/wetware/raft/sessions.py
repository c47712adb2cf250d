"""Client sessions, which deduplicate commands so that a retry takes effect only once.

A client that gets no response must retry, possibly on another node, without knowing whether its first attempt
is in the log. So every command carries a session id and a sequence number, and each replica records the
result as part of the replicated state (Raft thesis, section 6.3).

Invariants:

1. There is no I/O, clock or randomness. The log alone decides a command's outcome, so it is the same on every
   replica, and snapshots preserve it.
2. A command is executed at most once per session and sequence number. A retry gets the recorded result.
3. A command whose result is no longer known is never executed: its session was closed or evicted (`EXPIRED`),
   or the client has acknowledged the result (`STALE`).
4. The number of sessions is bounded, with least-recently-used eviction in log order. So are the results per
   session: a command beyond that is refused, and can be retried later.
5. The commands of one session may arrive in any order.

Tests: `tests/raft/test_sessions.py`, and every history of the simulator.
"""

from __future__ import annotations

import enum
import struct
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from wetware.base.native import mypyc_attr
from wetware.errors import LocalError, RemoteError

__all__ = [
    "Answer",
    "ClientSession",
    "Execute",
    "Sessions",
    "Verdict",
    "close_session",
    "encode_command",
    "open_session",
]

_OPEN: Final = 1
_COMMAND: Final = 2
_CLOSE: Final = 3
_MAX_NONCE_BYTES: Final = 64
_COMMAND_HEADER: Final = struct.Struct("<BQQQ")
_COMMAND_HEADER_BYTES: Final = _COMMAND_HEADER.size
_CLOSE_HEADER: Final = struct.Struct("<BQ")
_TABLE_HEADER: Final = struct.Struct("<I")
_SESSION_HEADER: Final = struct.Struct("<QQI")
_RESULT_HEADER: Final = struct.Struct("<QBI")


class Verdict(enum.Enum):
    """The outcome of applying a log entry to the table of client sessions."""

    OPENED = "opened"
    """A session was opened. Its id is the entry's index, and the result is the request's nonce."""
    CLOSED = "closed"
    """The session was closed, or did not exist."""
    DONE = "done"
    """The command was executed, now or earlier. The result is the state machine's."""
    FAILED = "failed"
    """The state machine refused the command, now or earlier. The result is its reason."""
    EXPIRED = "expired"
    """Not executed, because the session does not exist. It is unknown whether it was executed earlier."""
    STALE = "stale"
    """Not executed again, because the client has acknowledged the result."""
    REFUSED = "refused"
    """Not executed, because the session has too many unacknowledged results. It can be retried."""
    MALFORMED = "malformed"
    """Not executed, because the bytes are not a command."""


class Answer(NamedTuple):
    """The result of an entry.

    It is passed to the entry's proposer if the proposer is waiting on this node.
    """

    verdict: Verdict
    session: int = 0
    sequence: int = 0
    result: bytes = b""


class Execute(NamedTuple):
    """A command that the state machine must execute now. Pass its outcome to `Sessions.record`."""

    session: int
    sequence: int
    command: bytes


@mypyc_attr(serializable=True)
@dataclass(slots=True)
class _Session:
    """The state of one client's session.

    The client has acknowledged the results up to sequence number `done`. `results` holds the results of later
    commands.
    """

    done: int = 0
    results: dict[int, tuple[bool, bytes]] = field(default_factory=dict)


class Sessions:
    """The replicated table of sessions.

    Args:
        max_sessions: the number of sessions to retain.
        max_results: the number of results to retain per session, which limits a client's in-flight commands.
            Both must be the same on all replicas.
    """

    def __init__(self, *, max_sessions: int = 4096, max_results: int = 64) -> None:
        if max_sessions < 1 or max_results < 1:
            raise LocalError("max_sessions and max_results must be at least 1")
        self._max_sessions = max_sessions
        self._max_results = max_results
        self._table: dict[int, _Session] = {}  # least recently used first

    def __len__(self) -> int:
        return len(self._table)

    def interpret_entry(self, index: int, data: bytes) -> Execute | Answer:
        """Interpret a committed entry. Return a command to execute, or the answer if there is nothing to run.

        Args:
            index: the entry's index.
            data: the entry's data, from `open_session`, `ClientSession.encode` or `close_session`.
        """
        kind = data[0] if data else 0
        if kind == _COMMAND and len(data) >= _COMMAND_HEADER_BYTES:
            return self._decide_command(data)
        if kind == _OPEN and len(data) <= 1 + _MAX_NONCE_BYTES:
            self._table[index] = _Session()
            if len(self._table) > self._max_sessions:
                del self._table[next(iter(self._table))]
            return Answer(Verdict.OPENED, index, 0, data[1:])
        if kind == _CLOSE and len(data) == _CLOSE_HEADER.size:
            _, session = _CLOSE_HEADER.unpack(data)
            self._table.pop(session, None)
            return Answer(Verdict.CLOSED, session)
        return Answer(Verdict.MALFORMED)

    def _decide_command(self, data: bytes) -> Execute | Answer:
        _, number, sequence, done = _COMMAND_HEADER.unpack_from(data)
        session = self._table.pop(number, None)
        if session is None:
            return Answer(Verdict.EXPIRED, number, sequence)
        self._table[number] = session  # now the most recently used
        if done > session.done:
            session.done = done
            for old in [known for known in session.results if known <= done]:
                del session.results[old]
        if sequence <= session.done:
            return Answer(Verdict.STALE, number, sequence)
        known = session.results.get(sequence)
        if known is not None:
            ok, result = known
            return Answer(Verdict.DONE if ok else Verdict.FAILED, number, sequence, result)
        if len(session.results) >= self._max_results:
            return Answer(Verdict.REFUSED, number, sequence)
        # twice as fast as Execute()
        return tuple.__new__(Execute, (number, sequence, data[_COMMAND_HEADER_BYTES:]))

    def record(self, execute: Execute, result: bytes, *, ok: bool = True) -> Answer:
        """Record a command's outcome. Call this before the next `interpret_entry`.

        Args:
            execute: the command that `interpret_entry` returned.
            result: the state machine's result, or its reason for refusing.
            ok: whether the command succeeded. A refusal must be the same on every replica.
        """
        self._table[execute.session].results[execute.sequence] = (ok, result)
        verdict = Verdict.DONE if ok else Verdict.FAILED
        # twice as fast as Answer()
        return tuple.__new__(Answer, (verdict, execute.session, execute.sequence, result))

    def snapshot(self) -> bytes:
        """Serialize the sessions in the order of their last use.

        Replicas that have applied the same index produce identical bytes.
        """
        parts = [_TABLE_HEADER.pack(len(self._table))]
        for number, session in self._table.items():
            parts.append(_SESSION_HEADER.pack(number, session.done, len(session.results)))
            for sequence, (ok, result) in sorted(session.results.items()):
                parts += [_RESULT_HEADER.pack(sequence, ok, len(result)), result]
        return b"".join(parts)

    def restore(self, data: bytes) -> None:
        """Restore the table from the bytes of `snapshot`.

        Raises:
            RemoteError: the bytes are malformed. Nothing was changed.
        """
        table: dict[int, _Session] = {}
        try:
            (count,) = _TABLE_HEADER.unpack_from(data)
            at = _TABLE_HEADER.size
            for _ in range(count):
                number, done, results = _SESSION_HEADER.unpack_from(data, at)
                at += _SESSION_HEADER.size
                session = table[number] = _Session(done)
                for _ in range(results):
                    sequence, ok, length = _RESULT_HEADER.unpack_from(data, at)
                    at += _RESULT_HEADER.size + length
                    session.results[sequence] = (bool(ok), data[at - length : at])
        except struct.error:
            raise RemoteError("the snapshot's session table is truncated: request a new snapshot") from None
        if at != len(data):
            raise RemoteError("the snapshot's session table has the wrong length: request a new snapshot")
        self._table = table


def open_session(nonce: bytes = b"") -> bytes:
    """Encode an entry that opens a session.

    If the entry is proposed twice, two sessions are opened, and one of them stays unused.

    Args:
        nonce: up to 64 bytes that are returned in the result, so that the proposer can recognise it.
    """
    if len(nonce) > _MAX_NONCE_BYTES:
        raise LocalError(f"the nonce is too long: {len(nonce)} bytes (maximum {_MAX_NONCE_BYTES})")
    return bytes([_OPEN]) + nonce


def encode_command(session: int, sequence: int, done: int, command: bytes) -> bytes:
    """Encode an entry for a command.

    Args:
        session: the session id.
        sequence: the command's sequence number in the session.
        done: acknowledges the results of all sequence numbers up to this one.
        command: the command for the state machine.
    """
    return _COMMAND_HEADER.pack(_COMMAND, session, sequence, done) + command


def close_session(session: int) -> bytes:
    """Encode an entry that closes a session."""
    return _CLOSE_HEADER.pack(_CLOSE, session)


class ClientSession:
    """The client's side of a session, which assigns sequence numbers and tracks acknowledgements.

    Args:
        session: the id that came with `Verdict.OPENED`.
    """

    def __init__(self, session: int) -> None:
        self.session = session
        self._last = 0
        self._done = 0
        self._answered: set[int] = set()

    @property
    def done(self) -> int:
        """The sequence number up to which all commands have been answered."""
        return self._done

    def next_sequence_number(self) -> int:
        """Return the sequence number for a new command."""
        self._last += 1
        return self._last

    def encode(self, sequence: int, command: bytes) -> bytes:
        """Encode an entry for a command. Use the same sequence number for every attempt."""
        return encode_command(self.session, sequence, self._done, command)

    def answered(self, sequence: int) -> None:
        """Record that a command's result has arrived, so that it will never be retried."""
        self._answered.add(sequence)
        while self._done + 1 in self._answered:
            self._done += 1
            self._answered.remove(self._done)
