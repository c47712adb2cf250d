"""Tracks pending commands from proposal to application: their callers, deadlines and retries.

Invariants:

1. Every command belongs to a session, so that retries take effect only once (`sessions`). A plain put uses
   this member's own session, which is opened on first use.
2. A command is proposed again after a leader change, since the old leader may have lost it. A follower also
   retries after a timeout, since messages get lost. A leader has the command in its log, and just waits.
3. The outcome is the result of applying the command *on this member*. The first result counts.
4. At the deadline, a command that was never proposed has certainly not run (`NoLeaderError`); any other may
   have (`OutcomeUnknownError`). Neither is proposed again.
5. Pending commands are bounded in number and in bytes. The member's own session has at most half as many in
   flight as the number of results that a session retains.

Tests: `tests/raft/test_node_proposals.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.raft.core.errors import NoLeaderError, OverloadedError
from wetware.raft.node.errors import OutcomeUnknownError
from wetware.raft.sessions import Answer, ClientSession, Verdict, close_session, encode_command, open_session

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.errors import WetwareError

__all__ = ["Outcome", "Proposals"]

Key = tuple[int, int] | bytes | int
"""A command's (session, number), the nonce of a session being opened, or the id of one being closed."""
Outcome = tuple[Any, "Answer | WetwareError"]
"""A token with the outcome of its command."""


class _PendingCommand:
    """A command that was submitted, and whose outcome is not known yet.

    It is not a dataclass, because the constructor of a dataclass is never compiled.

    Attributes:
        command: the bare command if it is in this member's own session, otherwise the data of the log entry.
        tokens: the tokens of its callers, with their deadlines.
        session: this member's own session, if the command's number was assigned from it.
    """

    __slots__ = ("attempts", "command", "number", "retry_at", "session", "staged", "tokens")

    def __init__(self, command: bytes, tokens: list[tuple[Any, float]], retry_at: float = 0.0) -> None:
        self.command = command
        self.tokens = tokens
        self.retry_at = retry_at
        self.session: ClientSession | None = None
        self.number = 0
        self.attempts = 0
        self.staged = False


class Proposals:
    """The pending commands of one member.

    Args:
        randbytes: returns random bytes, for the nonces of new sessions.
        max_results: the number of results that the group retains per session.
        max_waiting: the maximum number of pending commands.
        max_bytes: the maximum total size of the pending commands.
        resend_after: the delay in seconds before a follower retries a command. The delay doubles with each
            attempt.
    """

    def __init__(
        self,
        randbytes: Callable[[int], bytes],
        *,
        max_results: int,
        max_waiting: int,
        max_bytes: int,
        resend_after: float,
    ) -> None:
        self._randbytes = randbytes
        self._max_own_in_flight = max(max_results // 2, 1)
        self._max_waiting = max_waiting
        self._max_bytes = max_bytes
        self._resend_after = resend_after
        self._bytes = 0
        self._pending: dict[Key, _PendingCommand] = {}
        self._staged: dict[Key, _PendingCommand] = {}
        self._own_waiting: dict[_PendingCommand, None] = {}  # in order; waiting for a sequence number
        self._own_numbers = 0
        self._own_session: ClientSession | None = None
        self._nonce = b""

    def __len__(self) -> int:
        return len(self._pending) + len(self._own_waiting)

    @property
    def session(self) -> int:
        """The id of this member's own session, or 0 if there is none yet."""
        return self._own_session.session if self._own_session is not None else 0

    # --- submitting

    def put(self, token: Any, command: bytes, deadline: float) -> None:
        """Submit a command in this member's own session.

        Raises:
            OverloadedError: too many commands or bytes are pending.
        """
        self._check_capacity(len(command))
        self._own_waiting[_PendingCommand(command, [(token, deadline)])] = None

    def put_session(
        self, token: Any, session: int, sequence: int, done: int, command: bytes, deadline: float
    ) -> None:
        """Submit a command in a client's session. If it is already pending, share its outcome.

        Raises:
            OverloadedError: too many commands or bytes are pending.
        """
        self._add((session, sequence), token, encode_command(session, sequence, done, command), deadline)

    def open_session(self, token: Any, deadline: float) -> None:
        """Propose an entry that opens a new client session."""
        nonce = self._randbytes(16)
        self._add(nonce, token, open_session(nonce), deadline)

    def close_session(self, token: Any, session: int, deadline: float) -> None:
        """Close a session."""
        self._add(session, token, close_session(session), deadline)

    def _add(self, key: Key, token: Any, data: bytes, deadline: float) -> None:
        known = self._pending.get(key)
        if known is not None:
            known.tokens.append((token, deadline))
            return
        self._check_capacity(len(data))
        self._stage_command(key, _PendingCommand(data, [(token, deadline)]))

    def _check_capacity(self, size: int) -> None:
        if len(self) >= self._max_waiting or (self._bytes and self._bytes + size > self._max_bytes):
            by_count = len(self) >= self._max_waiting
            raise OverloadedError(
                f"too many commands are pending on this member ({len(self)} commands, {self._bytes} bytes); "
                f"wait until some are done",
                limit="max_waiting" if by_count else "max_waiting_bytes",
                used=len(self) + 1 if by_count else self._bytes + size,
                allowed=self._max_waiting if by_count else self._max_bytes,
            )
        self._bytes += size

    def _stage_command(self, key: Key, pending: _PendingCommand) -> None:
        pending.staged = True
        self._pending[key] = self._staged[key] = pending

    # --- proposing

    @property
    def has_staged_commands(self) -> bool:
        """Whether `take` might return any commands."""
        return bool(self._staged or self._own_waiting)

    def take(self, max_bytes: int, now: float) -> list[tuple[Key, bytes]]:
        """Return the next commands to propose, with their keys, up to `max_bytes` in total.

        The returned commands count as proposed, unless the caller passes them to `requeue_dropped_commands`.
        """
        self._assign_sequence_numbers(now)
        taken: list[tuple[Key, bytes]] = []
        size = 0
        for key, pending in self._staged.items():
            size += len(pending.command)
            if taken and size > max_bytes:
                break
            data = pending.command
            if pending.session is not None:
                data = pending.session.encode(pending.number, data)
            taken.append((key, data))
            pending.staged = False
            pending.attempts += 1
            pending.retry_at = now + self._resend_after * 2 ** (pending.attempts - 1)
        for key, _ in taken:
            del self._staged[key]
        return taken

    def _assign_sequence_numbers(self, now: float) -> None:
        """Assign sequence numbers to the waiting commands of this member's own session.

        If the member has no session yet, propose opening one instead.
        """
        if not self._own_waiting:
            return
        own = self._own_session
        if own is None:
            if not self._nonce:
                self._nonce = self._randbytes(16)
                self._stage_command(self._nonce, _PendingCommand(open_session(self._nonce), [], now))
            return
        while self._own_waiting and self._own_numbers < self._max_own_in_flight:
            pending = next(iter(self._own_waiting))
            del self._own_waiting[pending]
            pending.session, pending.number = own, own.next_sequence_number()
            self._own_numbers += 1
            self._stage_command((own.session, pending.number), pending)

    def requeue_dropped_commands(self, taken: list[tuple[Key, bytes]]) -> None:
        """Requeue commands that the Raft core refused to propose. They never reached a log or a peer."""
        again = {}
        for key, _ in taken:
            pending = self._pending.get(key)
            if pending is not None:
                pending.attempts -= 1
                pending.staged = True
                again[key] = pending
        self._staged = again | self._staged

    def leader_changed(self) -> None:
        """Propose all pending commands again, because the proposals or their results may have been lost.

        Call this when the leader or term changes, or when this member has skipped entries by installing a
        snapshot.
        """
        for key, pending in self._pending.items():
            if not pending.staged:
                self._queue_for_retry(key, pending)

    def _queue_for_retry(self, key: Key, pending: _PendingCommand) -> None:
        pending.staged = True
        self._staged[key] = pending

    # --- results

    def on_entry_applied(self, answer: Answer) -> list[Outcome]:
        """Handle the result of a locally applied entry, and return the outcomes for its callers."""
        key: Key
        verdict = answer.verdict
        if verdict is Verdict.OPENED:
            key = answer.result
        elif verdict is Verdict.CLOSED:
            key = answer.session
        else:
            key = (answer.session, answer.sequence)
        pending = self._pending.get(key)
        if pending is None:
            return []
        if key == self._nonce:
            self._remove(key, pending)
            self._nonce = b""
            self._own_session, self._own_numbers = ClientSession(answer.session), 0
            return []
        if pending.session is not None:
            if verdict is Verdict.EXPIRED:
                return self._handle_expired_session(key, pending)
            if verdict is Verdict.REFUSED or verdict is Verdict.STALE:
                return []  # retried later; STALE is a duplicate whose real result is still to come
        self._remove(key, pending)
        return [(token, answer) for token, _ in pending.tokens]

    def _handle_expired_session(self, key: Key, pending: _PendingCommand) -> list[Outcome]:
        """Handle a command whose log entry was rejected because this member's session had expired."""
        if self._own_session is pending.session:
            self._own_session = None
        self._remove(key, pending)
        if pending.attempts > 1:
            return [(token, _unknown_outcome_error("the session has expired")) for token, _ in pending.tokens]
        pending.session, pending.attempts = None, 0
        self._bytes += len(pending.command)
        self._own_waiting = {pending: None} | self._own_waiting
        return []

    def _remove(self, key: Key, pending: _PendingCommand) -> None:
        del self._pending[key]
        self._staged.pop(key, None)
        if pending.tokens:
            self._bytes -= len(pending.command)
        if pending.session is not None:
            pending.session.answered(pending.number)
            if pending.session is self._own_session:
                self._own_numbers -= 1

    # --- time

    def tick(self, now: float, *, leads: bool) -> list[Outcome]:
        """Expire overdue commands and schedule retries. Return the outcomes of the expired ones.

        Args:
            now: the time in seconds.
            leads: whether this member is the leader.
        """
        outcomes: list[Outcome] = []
        for waiting in list(self._own_waiting):
            outcomes += self._fail_expired_callers(waiting, now)
            if not waiting.tokens:
                del self._own_waiting[waiting]
                self._bytes -= len(waiting.command)
        for key, pending in list(self._pending.items()):
            if not pending.tokens:  # the command that opens this member's own session
                if not leads and not pending.staged and now >= pending.retry_at:
                    self._queue_for_retry(key, pending)
                continue
            outcomes += self._fail_expired_callers(pending, now)
            if not pending.tokens:
                pending.tokens = [(None, 0.0)]  # makes `_remove` release its bytes
                self._remove(key, pending)
            elif not leads and not pending.staged and now >= pending.retry_at:
                self._queue_for_retry(key, pending)
        return outcomes

    def _fail_expired_callers(self, pending: _PendingCommand, now: float) -> list[Outcome]:
        late = [token for token, deadline in pending.tokens if now >= deadline]
        if not late:
            return []
        pending.tokens = [one for one in pending.tokens if now < one[1]]
        error: WetwareError
        if pending.attempts:
            error = _unknown_outcome_error("the deadline passed before it was applied here")
        else:
            error = NoLeaderError(
                "the deadline passed while no leader could be reached; the command was not proposed and "
                "may be tried again"
            )
        return [(token, error) for token in late]

    def fail(self, reason: str, never_proposed: Callable[[], WetwareError]) -> list[Outcome]:
        """Fail all pending commands, because this member has failed or was removed."""
        outcomes: list[Outcome] = []
        for pending in [*self._pending.values(), *self._own_waiting]:
            for token, _ in pending.tokens:
                outcomes.append(
                    (token, _unknown_outcome_error(reason) if pending.attempts else never_proposed())
                )
        self._pending.clear()
        self._staged.clear()
        self._own_waiting.clear()
        self._own_numbers = self._bytes = 0
        return outcomes


def _unknown_outcome_error(why: str) -> OutcomeUnknownError:
    return OutcomeUnknownError(
        f"it is unknown whether the command will take effect: {why}; use a client session to retry safely"
    )
