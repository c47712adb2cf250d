"""The clients of the simulation.

A client performs one operation after another, retries on timeout, and records the history. Some clients write
in a session, and fail over between members. Others use plain puts, whose outcome is unknown after a timeout.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from wetware.errors import WetwareError
from wetware.raft.node.core.codec import Item
from wetware.raft.node.errors import OutcomeUnknownError
from wetware.raft.sessions import Answer, ClientSession, Verdict
from wetware.raft.testing.linearizability import Operation
from wetware.raft.testing.machine import decode_value, encode_command

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.node.core.member import Member
    from wetware.raft.testing.simulation import Simulation

__all__ = ["Client", "Request"]


@dataclass(frozen=True, slots=True)
class Request:
    """An attempt by a simulated client to perform an operation.

    Attributes:
        client: the client.
        attempt: the attempt's number. Responses to earlier attempts are ignored.
        key: the key to read or write.
        operation: the operation, as a `Register` input.
        timeout: the timeout that the member is given for the request.
        session: the session id, the sequence number, and the sequence number up to which results are
            acknowledged. None for a put without a session, or for a request that opens a session.
        opens: whether the request opens a session.
    """

    client: Client
    attempt: int
    key: str
    operation: tuple[str | None, ...]
    timeout: int
    session: tuple[int, int, int] | None = None
    opens: bool = False

    def submit(self, member: Member, token: Callable[[Any], None], deadline: float) -> None:
        """Submit the request to a member.

        Raises:
            WetwareError: the member refuses it.
        """
        if self.operation[0] == "get":
            member.read(token, deadline)
        elif self.opens:
            member.proposals.open_session(token, deadline)
        else:
            item = Item(self.key.encode(), encode_command(self.operation))
            if self.session is None:
                member.put(token, item, deadline)
            else:
                member.put_session(token, *self.session, item, deadline)


class Client:
    """A simulated client, which performs one operation at a time.

    Args:
        world: the simulation.
        number: the client's id.

    Attributes:
        history: the client's operations, including those that never returned.
    """

    def __init__(self, world: Simulation, number: int) -> None:
        self._world = world
        self._number = number
        self._in_sessions = number % 3 != 2
        self._session: ClientSession | None = None
        self._sequence = 0
        self._attempt = 0
        self._values = 0
        self._operation_input: tuple[str | None, ...] | None = None
        self._key = ""
        self._called = 0
        self._target = 0
        self._seen: str | None = None
        self.history: list[Operation] = []

    @property
    def idle(self) -> bool:
        """Whether no operation is in progress."""
        return self._operation_input is None

    def begin(self) -> None:
        """Start the next operation, unless one is in progress or the run is ending."""
        world = self._world
        if world.ending or self._operation_input is not None:
            return
        self._key = f"k{world.below(world.options.keys)}"
        self._values += 1
        value = f"{self._number}.{self._values}"
        dice = world.below(10)
        if dice < 5:
            self._operation_input = ("get",)
        elif dice < 8:
            self._operation_input = ("put", value)
        else:
            self._operation_input = ("cas", self._seen, value)
        if dice >= 5 and self._session is not None:
            self._sequence = self._session.next_sequence_number()
        self._called = world.step
        self._send_attempt()

    def _send_attempt(self) -> None:
        """Send an attempt of the current operation. Reuse the previous node if that node responded."""
        world = self._world
        self._attempt += 1
        attempt = self._attempt
        operation, session = self._operation_input, self._session
        assert operation is not None, "there is something to ask"
        within, opens = None, False
        if operation[0] != "get" and self._in_sessions:
            opens = session is None
            if session is not None:
                within = (session.session, self._sequence, session.done)
        request = Request(
            self, attempt, self._key, operation, 200 + world.below(800), session=within, opens=opens
        )
        if not self._target or world.chance(0.1):
            self._target = world.any_member()
        world.ask(self._target, request)
        world.at(300 + world.below(900), self._abandon_attempt, attempt)

    def _abandon_attempt(self, attempt: int) -> None:
        if attempt != self._attempt or self._operation_input is None:
            return
        self._target = 0
        if self._in_sessions or self._operation_input[0] == "get":
            self._send_attempt()
        else:
            self._record(None, None)

    def on_response(self, request: Request, answer: Answer | WetwareError | str | None) -> None:
        """Handle a response."""
        if request.attempt != self._attempt or self._operation_input is None:
            return
        if isinstance(answer, OutcomeUnknownError) and not self._in_sessions:
            self._record(None, None)
            return
        if isinstance(answer, WetwareError):
            self._attempt += 1  # nothing was done, or a retry is safe
            self._target = 0
            self._world.at(50 + self._world.below(200), self._abandon_attempt, self._attempt)
            return
        if not isinstance(answer, Answer):
            self._seen = answer
            self._finish_operation(answer)
            return
        match answer.verdict:
            case Verdict.OPENED:
                self._session = ClientSession(answer.session)
                self._sequence = self._session.next_sequence_number()
                self._send_attempt()
            case Verdict.DONE:
                if self._session is not None:
                    self._session.answered(answer.sequence)
                self._finish_operation(
                    decode_value(answer.result) if self._operation_input[0] == "cas" else None
                )
            case Verdict.EXPIRED:
                # The outcome is unknown, so the operation is recorded without a return.
                self._world.count["sessions expired"] += 1
                self._session = None
                self._record(None, None)
            case Verdict.REFUSED:
                pass  # retried later
            case _:
                raise self._world.failure(f"client {self._number} got the unexpected response {answer}")

    def _finish_operation(self, output: str | bool | None) -> None:
        self._record(output, self._world.step)

    def _record(self, output: str | bool | None, returned: int | None) -> None:
        assert self._operation_input is not None, "there was something asked"
        self.history.append(
            Operation(self._number, self._key, self._operation_input, output, self._called, returned)
        )
        self._operation_input = None
        self._world.at(1 + self._world.below(self._world.options.think), self.begin)

    def unfinished(self) -> list[Operation]:
        """Return the operation that is still in progress, if any."""
        if self._operation_input is None:
            return []
        return [Operation(self._number, self._key, self._operation_input, None, self._called, None)]
