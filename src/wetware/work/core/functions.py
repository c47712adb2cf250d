"""Functions that wait: their records, and what becomes of one at the end of a turn. No I/O.

    work/ACCOUNT/functions/function/KEY     the function: a task (`records.py`)
    work/ACCOUNT/functions/given/KEY        what it was started with
    work/ACCOUNT/functions/state/KEY        its saved session, and what it has written so far
    work/ACCOUNT/functions/answer/KEY/N     the answer to its wait N
    work/ACCOUNT/functions/ended/KEY        its result (`results.py`)

Rules that hold here:

1. A node that has the function runs it from its saved state, and writes the next state, the time or the
   answers that it waits for, and what it was answered, in one transaction. So a turn has happened as a whole,
   or is done again from the state before (test_no_function_and_no_answer_is_lost).
2. An answer is written only where the function is there and has none for this wait, and is removed only with
   the state in which it was taken. So it counts once, whatever the function does meanwhile.
3. A function is due when its time has come, or when there is an answer.
4. An account has at most `MOST` functions; results are kept for `KEPT` seconds.

The named test is in `tests/work/test_functions_simulation.py`.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from hashlib import blake2b
from typing import Any, Final

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.work.core.records import WORK, Place, Record, Task

__all__ = ["ANSWER", "ENDED", "FUNCTION", "FUNCTIONS", "GIVEN", "KEPT", "MOST", "STATE"]
__all__ += ["Ended", "Function", "Given", "State", "Wait"]
__all__ += ["functions_of", "number_of", "place_of_answer", "waits_in"]

FUNCTIONS: Final = "functions"
"""The name of the queue in which an account's functions lie."""
FUNCTION: Final = "function/"
STATE: Final = "state/"
ANSWER: Final = "answer/"
GIVEN: Final = "given/"
ENDED: Final = "ended/"
MOST: Final = 10_000
KEPT: Final = 30 * 86400.0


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
    """

    turn: int = 0
    asks: Mapping[str, Any] = field(default_factory=dict)
    lines: Sequence[str] = field(default_factory=list)
    stays: Sequence[str] = field(default_factory=list)
    started: float = 0.0
    named: bool = False

    def told(self, told: Mapping[str, Any], now: float) -> Function:
        """The record after what the function has said of its waits (`guest/functions.py`)."""
        asks = {}
        for number, (to, what) in told["asks"].items():
            before = self.asks.get(number)
            asks[str(number)] = [str(to), str(what), before[2] if before else now]
        return replace(
            self, asks=asks, lines=list(map(str, told["lines"])), stays=list(map(str, told["stays"]))
        )

    def at_rest(self, told: Mapping[str, Any], now: float) -> Function:
        """The record of a function whose state is saved: it needs no node until its time, or an answer."""
        until = told["until"]
        return replace(
            self.told(told, now),
            turn=self.turn + 1,
            begun=0,
            holder=0,
            fence=0,
            due=math.inf if until is None else float(until),
            stays=[],
        )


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
    """

    place: Place
    number: str
    to: str
    what: str
    since: float

    @property
    def id(self) -> str:
        """A name for it, which no other question has."""
        return blake2b(f"{self.place}/{self.number}".encode(), digest_size=5).hexdigest()


def functions_of(account: str) -> str:
    """The beginning of the keys of an account's functions."""
    return f"{WORK}{account}/{FUNCTIONS}/"


def place_of_answer(place: Place, number: str) -> Place:
    """The place of the answer to a function's wait."""
    return place._replace(kind=ANSWER, key=f"{place.key}/{number}")


def waits_in(place: Place, function: Function) -> list[Wait]:
    """The waits of a function for answers."""
    found = []
    for number, given in function.asks.items():
        if not (isinstance(given, list) and len(given) == 3 and isinstance(given[2], int | float)):
            raise LocalError("a record of work is damaged: it has a question that is none")
        found.append(Wait(place, str(number), str(given[0]), str(given[1]), given[2]))
    return found


def number_of(place: Place, turn: int, name: str, method: str, arguments: bytes, repeated: int) -> str:
    """The number of a call that a function makes.

    It says what is called, with what, and how often that was done in this turn before. So a turn that is done
    again gives its calls the same numbers, in whichever order its tasks make them.
    """
    said = plain_data.encode([str(place), turn, name, method, arguments, repeated])
    return blake2b(said, digest_size=16).hexdigest()
