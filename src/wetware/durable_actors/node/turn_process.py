"""One process of a class: it runs a turn, and its capabilities act in the name of that turn.

Invariants:

1. Whatever the process returns is hostile input. A message is accepted only if the class's grants allow it.
2. The calls that a turn awaits get their ids from the turn's own, so a repeated turn does not repeat them.
3. A turn that spins, exits or exhausts a limit fails, and the node kills its process. Any other end of the
   process is not the turn's outcome: the call is sent again.

Tests: `tests/durable_actors/test_durable_turns.py`.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.guest_protocol.attempts import ATTEMPT_GRANT
from wetware.base.guest_protocol.turns import (
    EVENTS_METHOD,
    MAX_DELAY_SECONDS,
    MAX_EFFECTS,
    OWN_CLASS_GRANT,
    checked_key,
)
from wetware.durable_actors.core.turn import Origin, Outcome, Outgoing, failure
from wetware.durable_actors.granted import ActorGrant, DurableCalls, GrantedActor
from wetware.durable_actors.node.attempt import Attempt
from wetware.durable_actors.node.row_reader import RowsServer, checked_row_key
from wetware.durable_actors.wire import check_method, read_reply
from wetware.errors import BrokenError, LocalError, WetwareError
from wetware.process.reasons import DEADLINE, Exited, Limit, Trapped, is_worker_lost
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES
from wetware.work.core.call_keys import CallKeys
from wetware.work.core.records import RecordKey
from wetware.work.node.call_numbers import CallNumbers

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.capnp.runtime import Server
    from wetware.durable_actors.caller import Caller
    from wetware.durable_actors.core.turn import Request, Seen
    from wetware.durable_actors.node.account_records import AccountRecords
    from wetware.durable_actors.node.row_reader import RowReader
    from wetware.process.reasons import ExitReason
    from wetware.schema import actors_capnp as wire

__all__ = ["ClassRights", "Launched", "Turn", "TurnCalls", "TurnProcess", "WornOutError"]

_REASON_SECONDS: Final = 2.0
"""How long after a failed call a process may take to end by itself."""
_LIFETIME_LIMITS: Final = frozenset({"cpu", DEADLINE, "memory", "output"})
"""What earlier turns have used up too. A process's memory never shrinks."""


class WornOutError(BrokenError):
    """A process has reached a limit to which earlier turns have contributed, or has lost its worker."""


class Turn(NamedTuple):
    """One run of a method. `rows` is None if the store has none for its key."""

    request: Request
    seen: Seen
    is_read_only: bool
    rows: RowReader | None = None


class ClassRights(NamedTuple):
    """The durable actors that one version of a class may call.

    Attributes:
        account, name: the class.
        grants: by the name of the capability, without its own class.
        call_timeout: see `Origin.timeout`.
        caller: makes the account's calls.
        records: the account's records.
    """

    account: str
    name: str
    grants: Mapping[str, ActorGrant]
    call_timeout: float
    caller: Caller
    records: AccountRecords

    def grant(self, variable: str) -> ActorGrant | None:
        """Return the grant with this name, if it is that of a durable actor."""
        return ActorGrant(self.name) if variable == OWN_CLASS_GRANT else self.grants.get(variable)


class TurnCalls:
    """Attributes the calls of one process to the turn that it is running."""

    def __init__(self, rights: ClassRights) -> None:
        self.rights = rights
        self._turn: Turn | None = None
        self._keys: CallKeys | None = None
        self._attempt: Attempt | None = None  # once the turn has made a call

    def set_turn(self, turn: Turn | None) -> None:
        """Start or end a turn."""
        self._turn = turn
        self._keys = None
        self._attempt = None

    def with_awaited(self, outcome: Outcome) -> Outcome:
        """Add to the running turn's outcome what its calls have done."""
        return outcome if self._attempt is None else outcome._replace(awaited=self._attempt.awaited)

    def capabilities(self) -> dict[str, Server]:
        """Return the process's durable actors, and its `ATTEMPT_GRANT`, by name."""
        rights = self.rights
        held = {}
        for variable, grant in {**rights.grants, OWN_CLASS_GRANT: ActorGrant(rights.name)}.items():
            numbers = CallNumbers(f"\0{grant.name}/{grant.key}", self.next_key, account=rights.account)
            durable = DurableCalls(numbers, self._origin, self._running_attempt)
            held[variable] = GrantedActor(rights.caller, grant, durable)
            held[variable].account = rights.account
        return {**held, ATTEMPT_GRANT: exported(self._report_failure)}

    def next_key(self, name: str, method: str, arguments: bytes) -> str:
        """See `CallKeys.next_key`."""
        request = self._running().request
        if self._keys is None:
            identity = RecordKey(f"{self.rights.account}/{request.address}/", "turn/", request.id)
            self._keys = CallKeys(identity, 0, None, 0.0)
        return self._keys.next_key(name, method, arguments)

    def _origin(self) -> tuple[Origin, int]:
        request, seen, is_read_only, _ = self._running()
        outer = request.origin
        holders = outer.holders if is_read_only else (*outer.holders, request.address)
        timeout = self.rights.call_timeout
        return Origin(
            outer.claim, seen.revision, outer.depth + 1, holders, timeout, outer.links
        ), request.stamp

    def _running_attempt(self) -> Attempt:
        request, rights = self._running().request, self.rights
        self._attempt = self._attempt or Attempt(rights.caller, rights.records, [rights.name], request.id)
        return self._attempt

    async def _report_failure(
        self, handlers: list[list[int]], failed_calls: list[int], has_given_up: bool
    ) -> None:
        await self._running_attempt().report_failure(handlers, failed_calls, has_given_up)

    def _running(self) -> Turn:
        if self._turn is None:
            raise LocalError("a durable actor can use this capability only while one of its methods runs")
        return self._turn


class Launched(NamedTuple):
    """A process that has loaded its class."""

    turns: wire.Turns
    kill: Callable[[], object]
    monitor: Callable[[], Awaitable[ExitReason]]


class TurnProcess:
    """A process in a pool.

    Attributes:
        calls: the calls that its turns make.
        ended: has the exit reason once the process has ended.
        is_usable: whether it may run another turn.
        idle_since: the event loop's time at the end of its last turn.
    """

    def __init__(self, launched: Launched, calls: TurnCalls) -> None:
        self.ended = asyncio.ensure_future(launched.monitor())
        self.is_usable = True
        self.idle_since = math.inf
        self._launched = launched
        self.calls = calls
        self._has_run = False

    def kill(self) -> None:
        """End the process."""
        self.is_usable = False
        self._launched.kill()

    async def run(self, turn: Turn, timeout: float) -> Outcome:  # noqa: ASYNC109 - it is the turn's outcome
        """Run a turn. Raises `BrokenError` if the process has ended through no fault of that turn."""
        request, seen, is_read_only, rows = turn
        was_used = self._has_run
        self._has_run = True
        self.is_usable = False  # unless it answers, it may still be running this turn
        try:
            async with asyncio.timeout(timeout):
                results = await self._launched.turns.run(
                    key=request.key,
                    state=seen.state,
                    last_event=seen.head.last,
                    method=request.method,
                    arguments=request.arguments,
                    idempotency_key=request.id,
                    has_key=request.has_key,
                    is_read_only=is_read_only,
                    is_detailed=request.is_detailed,
                    is_message=request.message is not None,
                    stores_names=seen.is_upgraded,
                    has_rows=rows is not None,
                    rows=None if rows is None else RowsServer(rows),
                )
            outcome = self._outcome_of(results)
        except TimeoutError:
            problem = f"{request.method} has not ended within {timeout:g} s, and has changed nothing"
            return failure(f"{problem}: move long work into a job, or raise turn_timeout", "TimeoutError")
        except WetwareError as error:
            return await self._outcome_of_loss(request.method, error, was_used=was_used)
        self.is_usable = not results.is_spent
        return outcome

    async def _outcome_of_loss(self, method: str, error: WetwareError, *, was_used: bool) -> Outcome:
        await asyncio.wait([self.ended], timeout=_REASON_SECONDS)
        cause: object = error
        if self.ended.done():
            cause = None if self.ended.cancelled() or self.ended.exception() else self.ended.result()
            if is_worker_lost(cause) or (
                isinstance(cause, Limit) and cause.which in _LIFETIME_LIMITS and was_used
            ):
                raise WornOutError(str(cause))
            if not isinstance(cause, Exited | Limit | Trapped):
                raise BrokenError(f"the process of the call has ended ({cause or error})")
        return failure(
            f"{method} has changed nothing, because its process has failed ({cause})", "RuntimeError"
        )

    def _outcome_of(self, results: wire.Turns_RunResults) -> Outcome:
        reply = read_reply(results.reply)
        if len(reply.result) > MAX_ARGUMENT_BYTES:
            return failure(f"the result is larger than {MAX_ARGUMENT_BYTES} bytes as JSON: return a part")
        if reply.raised:
            return Outcome(reply)
        events = results.events
        messages = results.messages
        cancelled = results.cancelled
        row_keys = results.row_keys
        # Before any list is read: its items can all point to the same bytes.
        if len(events) + len(messages) + len(cancelled) + len(row_keys) > MAX_EFFECTS:
            return failure(f"a call can send, cancel, emit and change rows at most {MAX_EFFECTS} times")
        try:
            rows = dict(zip(map(checked_row_key, row_keys), map(bytes, results.row_values), strict=True))
        except LocalError, ValueError:
            return failure("the process of the class has sent malformed rows", "RuntimeError")
        try:
            return Outcome(
                reply=reply,
                state=bytes(results.state),
                is_deleted=results.is_deleted,
                kept_events=results.kept_events,
                events=[bytes(each) for each in events],
                messages=[self._allowed(each) for each in messages],
                cancelled=[checked_key(each, "name") for each in cancelled],
                is_as_loaded=results.is_as_loaded,
                rows=rows,
            )
        except (LocalError, PermissionError, AttributeError) as error:
            kind = "PermissionError" if isinstance(error, PermissionError) else "ValueError"
            return failure(f"cannot send a message: {error}", kind)

    def _allowed(self, sent: wire.Turns_Outgoing) -> Outgoing:
        method = sent.method
        grant = self.calls.rights.grant(sent.grant)
        if grant is None:
            raise PermissionError(f"{sent.grant!r:.80} is not a durable actor that this class was granted")
        if (refusal := grant.refusal(method)) is not None:
            raise refusal
        if bool(grant.key) == bool(sent.key):
            raise PermissionError(
                f"{sent.grant!r} is {'one key' if grant.key else 'a class, so choose a key'}"
            )
        check_method(method, sent.arguments)
        if method == EVENTS_METHOD or not 0 <= sent.delay <= MAX_DELAY_SECONDS:
            raise LocalError(f"{method} cannot run after {sent.delay:g} s: name a method and a valid delay")
        label = sent.label and checked_key(sent.label, "name")
        return Outgoing(
            grant.name, grant.key or checked_key(sent.key), method, bytes(sent.arguments), sent.delay, label
        )
