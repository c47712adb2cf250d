"""The records of durable functions, and how they change at the end of a turn. No I/O.

    work/ACCOUNT/functions/function/KEY     the function: a task (`records.py`)
    work/ACCOUNT/functions/given/KEY        what it was started with
    work/ACCOUNT/functions/state/KEY        its saved session, and what it has written so far
    work/ACCOUNT/functions/answer/KEY/N     the answer to its wait N
    work/ACCOUNT/functions/ended/KEY        its result (`results.py`)
    work/ACCOUNT/functions/early/KEY/ID/N   an answer to wait N of start ID that arrived before the wait
    work/ACCOUNT/functions/cancel/KEY/ID    a request to cancel start ID
    work/ACCOUNT/functions/digest/KEY       a hash of `given`, which identifies a repeated start after the end
    work/ACCOUNT/functions/registered/NAME  a function that guests may start: `given` without arguments

Rules that hold here:

1. A node that has the function runs it from its saved state, and writes the next state, the time or the
   answers that it waits for, and what it was answered, in one transaction. So a turn has happened as a whole,
   or is done again from the state before (test_no_function_and_no_answer_is_lost).
2. An answer is written only where the function is there and has none for this wait, and is removed only with
   the state in which it was taken. So it counts once, whatever the function does meanwhile.
3. A function is due when its time has come, one of its waits has an answer, or it is cancelled.
4. An account has at most `MOST` functions; results are kept for `KEPT` seconds.
5. An early answer is never delivered to a question for a person: a program could approve its own request.

The named test is in `tests/work/test_functions_simulation.py`.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from hashlib import blake2b
from typing import Any, Final, Self

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.work.core.records import WORK, Place, Record, Task

__all__ = ["ANSWER", "ENDED", "FUNCTION", "FUNCTIONS", "GIVEN", "KEPT", "MOST", "STATE"]
__all__ += ["BUILT_IN", "CANCEL", "DIGEST", "EARLY", "REGISTERED", "RUNTIME"]
__all__ += ["Ended", "Function", "Given", "Report", "State", "Wait"]
__all__ += ["functions_of", "number_of", "wait_number", "waits_in"]

FUNCTIONS: Final = "functions"
"""The name of the queue in which an account's functions lie."""
FUNCTION: Final = "function/"
STATE: Final = "state/"
ANSWER: Final = "answer/"
GIVEN: Final = "given/"
ENDED: Final = "ended/"
EARLY: Final = "early/"
CANCEL: Final = "cancel/"
DIGEST: Final = "digest/"
REGISTERED: Final = "registered/"
BUILT_IN: Final = ("approve", "ask", "expect", "sleep")
"""The functions that source can call without importing them."""
RUNTIME: Final = 2
"""The version of the guest runtime that this node starts functions with."""
MOST: Final = 10_000
KEPT: Final = 30 * 86400.0


def wait_number(text: str) -> int:
    """Return the number of a wait, or 0 if the text is not one."""
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 10 and text[0] != "0" else 0


@dataclass(frozen=True, slots=True)
class Report:
    """What a function reports about its waits (`guest/functions.py`).

    Attributes:
        asks, approvals, lines, stays: see `Function`; `asks` has no times.
        until: the time of its next timer, in seconds since 1970; infinite if there is none.
        rests: True if it can be suspended.
    """

    asks: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    approvals: Sequence[str] = ()
    lines: Sequence[str] = ()
    stays: Sequence[str] = ()
    until: float = math.inf
    rests: bool = False

    @classmethod
    def parse(cls, told: Any) -> Report:
        """Validate a report, which comes from untrusted code. Raises `LocalError`."""
        try:
            report = cls(
                {str(number): (str(to), str(what)) for number, (to, what) in told["asks"].items()},
                list(map(str, told.get("approvals", ()))),
                list(map(str, told["lines"])),
                list(map(str, told["stays"])),
                math.inf if told["until"] is None else float(told["until"]),
                bool(told["rests"]),
            )
        except (AttributeError, LookupError, OverflowError, TypeError, ValueError):
            report = None
        if report is None or math.isnan(report.until) or not all(map(wait_number, report.asks)):
            raise LocalError("the function sent an invalid report of what it waits for")
        return report


@dataclass(frozen=True, slots=True)
class Function(Task):
    """A function that has not ended yet.

    Attributes:
        turn: the number of states that were saved.
        asks: what it waits for: for each number of a wait, who is asked, the question, and since when.
        lines: the lines at which it waits.
        stays: what keeps it in a process, though it waits; empty where it needs none.
        started: the time of the start, in seconds since 1970.
        named: see `has_later_names`.
        runtime: `RUNTIME` if nodes of format 4 cannot run it, else 0. They skip a record that has this field
            or one of the following, which are set only together with it.
        unique: True if its idempotency keys and addresses include `start_id`.
        waits: the highest number of a wait that the saved state has reached.
        approvals: the numbers of the waits that need a yes or no.
    """

    turn: int = 0
    asks: Mapping[str, Any] = field(default_factory=dict)
    lines: Sequence[str] = field(default_factory=list)
    stays: Sequence[str] = field(default_factory=list)
    started: float = 0.0
    named: bool = False
    runtime: int = 0
    unique: bool = False
    waits: int = 0
    approvals: Sequence[str] = field(default_factory=list)

    @property
    def start_id(self) -> str:
        """The identity of this start among all starts under the same name."""
        return blake2b(repr(self.started).encode(), digest_size=6).hexdigest()

    @property
    def last_wait(self) -> int:
        """The highest number of a wait that is known to have started."""
        return max([self.waits, *(wait_number(str(number)) for number in self.asks)])

    def identity(self, name: str) -> str:
        """Return the prefix of its answer addresses, from which idempotency keys are derived too."""
        return f"{name}/{self.start_id}" if self.unique else name

    def upgraded(self) -> Function:
        """Return the record with which a node of this version runs it."""
        if self.turn or self.runtime:
            return self
        # If an older node has attempted the first turn, repeated calls must keep the keys that it gave them.
        return replace(self, runtime=RUNTIME, unique=not self.begun)

    def is_answered(self, number: str, answers: Collection[str], early: Collection[str]) -> bool:
        """Return True if an open wait has an answer, given the numbers of the stored answers."""
        return number in self.asks and (number in answers or (number in early and not self.asks[number][0]))

    def told(self, report: Report, now: float) -> Function:
        """Return the record after a report."""
        asks = {
            number: [to, what, self.asks[number][2] if number in self.asks else now]
            for number, (to, what) in report.asks.items()
        }
        approvals = list(report.approvals) if self.runtime else []
        return replace(
            self, asks=asks, approvals=approvals, lines=list(report.lines), stays=list(report.stays)
        )

    def at_rest(self, report: Report, now: float, last_wait: int) -> Function:
        """Return the record of a suspended function: it needs no node until its time, or an answer."""
        return replace(
            self.told(report, now),
            turn=self.turn + 1,
            begun=0,
            holder=0,
            fence=0,
            due=report.until,
            stays=[],
            waits=last_wait if self.runtime else 0,
        )

    @classmethod
    def read(cls, content: bytes) -> Self:
        """Read a record. Raises `LocalError`."""
        function = super(Function, cls).read(content)
        if function.runtime > RUNTIME:
            raise LocalError("the function was saved by a later version of wetware")
        for wait in function.asks.values():
            if not (isinstance(wait, list) and len(wait) == 3 and isinstance(wait[2], int | float)):
                raise LocalError("a record of work is damaged: it has an invalid question")
        return function


@dataclass(frozen=True, slots=True)
class Given(Record):
    """The source and the arguments of a function.

    Attributes:
        source: source that defines the function.
        name: the function's name there.
        arguments: its arguments.
        spec: what it is given in each process, as of `names.py`; `capabilities` has, for each variable, the
            name of its object in the capability store.
    """

    source: str = ""
    name: str = ""
    arguments: Sequence[Any] = field(default_factory=list)
    spec: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class State(Record):
    """The saved state of a function.

    Attributes:
        cid: the blob of its session.
        stdout, stderr: the end of what it has written.
        cpu: the processor time that it has used, in seconds.
        memory: the most bytes of its memory.
    """

    cid: str = ""
    stdout: bytes = b""
    stderr: bytes = b""
    cpu: float = 0.0
    memory: int = 0


@dataclass(frozen=True, slots=True)
class Ended(Record):
    """The result of a function.

    Attributes:
        result: the result, as of `results.py`.
        at: the time of the end, in seconds since 1970.
    """

    result: bytes = b""
    at: float = 0.0


@dataclass(frozen=True, slots=True)
class Wait:
    """A function's wait for an answer.

    Attributes:
        place: the function.
        number: the number of the wait.
        to: who is asked; empty where whoever knows the address may answer.
        what: the question.
        since: the time of the question, in seconds since 1970.
        address: its answer address.
        approval: True if it needs a yes or no.
    """

    place: Place
    number: str
    to: str
    what: str
    since: float
    address: str
    approval: bool

    @property
    def id(self) -> str:
        """A name for it, which no other question has."""
        return blake2b(f"{self.place.queue}{FUNCTION}{self.address}".encode(), digest_size=5).hexdigest()


def functions_of(account: str) -> str:
    """The beginning of the keys of an account's functions."""
    return f"{WORK}{account}/{FUNCTIONS}/"


def waits_in(place: Place, function: Function) -> list[Wait]:
    """Return the waits of a function for answers."""
    prefix = function.identity(place.key)
    return [
        Wait(
            place, str(number), str(to), str(what), since, f"{prefix}/{number}", number in function.approvals
        )
        for number, (to, what, since) in function.asks.items()
    ]


def number_of(place: Place, turn: int, name: str, method: str, arguments: bytes, repeated: int) -> str:
    """Return the idempotency key of a call; `place` has the function's `identity` as its key.

    It says what is called, with what, and how often that was done in this turn before. So a turn that is done
    again gives its calls the same numbers, in whichever order its tasks make them.
    """
    said = plain_data.encode([str(place), turn, name, method, arguments, repeated])
    return blake2b(said, digest_size=16).hexdigest()
