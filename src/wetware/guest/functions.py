"""Durable functions: the part of `client.functions` that runs inside the guest.

    async def refund(orders):
        for order in orders:
            if order["amount"] > 100 and not await approve("ada", f"refund {order}?"):
                continue
            await shop.pay(order)

The host calls `begin` in the first snippet of an interpreter that stays, and `go_on` in each later one. What
both return says what the function waits for; with only such waits left, the host saves the session, and ends
its process.

Rules that hold here:

1. A turn ends when nothing is left to do but to wait for a time that is further away than `SOON`, or for
   answers that the host brings.
2. What waits in another way would not survive the end of the process: calls under way, connections, files of
   granted directories, blocks of `connect`. A turn ends after `patience` seconds then, and says which lines
   wait; the function goes on between turns.
3. Timers of the event loop go on while the session is saved.
4. Below `time.sleep` no turn can end: it tells the host its line first.
5. A saved session includes its interpreter, so later hosts resume it: the interface for the host only grows.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import linecache
import sys
import time
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from wetware.base.units import parse_duration
from wetware.errors import LimitError, LocalError
from wetware.guest import display, host, moving
from wetware.guest.runner.ending import flush_files
from wetware.guest.session import uses_host

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping, Sequence
    from types import FrameType

    from wetware.guest.loop import GuestLoop

__all__ = ["Approval", "Reply", "approve", "ask", "begin", "expect", "go_on", "result", "sleep"]

SOON: Final = 1.0
"""Seconds for which a function waits in its process."""
MOST_LINES: Final = 8
"""The most lines that a turn tells."""
MOST_WAITS: Final = 50
"""The most answers that a function can wait for at a time."""
PLACE: Final = "\0place "
"""The beginning of the line on standard error that tells the host where the function sleeps."""
_OURS: Final = ("wetware.", "asyncio.")


class _Wait(NamedTuple):
    """A wait for an answer from outside.

    Attributes:
        answer: the answer, once it is there.
        to: who is asked; empty for an answer of whoever knows its address.
        what: the question.
        approval: True if the answer must be yes or no.
    """

    answer: asyncio.Future[Any]
    to: str
    what: str
    approval: bool = False


class _Function:
    """The function of this process, between its turns and in them.

    Args:
        name: the prefix of its answer addresses.
        loop: the event loop, which stays.
    """

    def __init__(self, name: str, loop: GuestLoop) -> None:
        self.name = name
        self.task: asyncio.Task[Any]
        self._loop = loop
        self._waits: dict[str, _Wait] = {}
        self._count = 0
        self._ended_at = 0.0  # the last turn, in seconds of the calendar and of the loop
        self._loop_ended_at = 0.0
        self._ahead = 0.0
        self._over: asyncio.Future[None] | None = None
        self._patience: asyncio.TimerHandle
        self._stays: Sequence[str] | None = None
        self._globals = sys.modules["__main__"].__dict__
        self._underscore: list[Any] = []
        self._files: set[str] = set()
        self._shown: list[dict[str, str | bytes]] = []

    # --- what the function calls
    def wait(self, to: str, what: str, *, approval: bool = False) -> tuple[str, asyncio.Future[Any]]:
        """A new wait for an answer, by its number. Raises `LimitError` where there are too many."""
        if len(self._waits) >= MOST_WAITS:
            raise LimitError(
                f"a function waits for {MOST_WAITS} answers at a time: ask again when one has come",
                limit="waits",
                used=len(self._waits),
                allowed=MOST_WAITS,
            )
        self._count += 1
        number = str(self._count)
        self._waits[number] = _Wait(self._loop.create_future(), to, what, approval)
        self._waits[number].answer.add_done_callback(lambda _: self._waits.pop(number, None))
        return number, self._waits[number].answer

    # --- what the host calls
    async def turn(self, answers: Mapping[str, Any], patience: float) -> dict[str, Any]:
        """Go on until all that is left is to wait; what the function waits for."""
        loop = self._loop
        self._pass_time()
        if self._underscore:  # the interpreter has stored the previous snippet's value under this name
            self._globals["_"] = self._underscore.pop()
        for number, content in answers.items():
            wait = self._waits.get(number)
            if wait is not None and not wait.answer.done():
                wait.answer.set_result(content)
        self._over = loop.create_future()
        self._stays = None
        self._patience = loop.call_later(patience, self._end)
        self.task.add_done_callback(self._end)
        loop.on_idle = self._look
        try:
            await self._over
        finally:
            loop.on_idle = None
            self._patience.cancel()
            self.task.remove_done_callback(self._end)
        self._underscore = [self._globals["_"]] if "_" in self._globals else []
        self._hold_outputs()
        return self._told()

    def _hold_outputs(self) -> None:
        """Keep this turn's files and pictures out of its reply: they belong to the function's result."""
        flush_files()
        if host.files():
            self._files.update(name for name, _ in host.changed_files())
        self._shown += display.taken(sys.maxsize)[0]

    def release_outputs(self) -> None:
        """Put the files and pictures of all turns into the next reply."""
        display.restore(self._shown)
        for name in self._files:
            # A reply carries only files that were written since the previous one.
            with contextlib.suppress(OSError), open(f"/{name}", "r+b") as file:  # noqa: PTH123 - avoids an import
                first = file.read(1)
                file.seek(0)
                file.write(first) if first else file.truncate(0)

    def _told(self) -> dict[str, Any]:
        self._ended_at, self._loop_ended_at = time.time(), self._loop.time()
        if self.task.done():
            return {"done": True}
        due = self._due()
        return {
            "until": None if due is None else self._ended_at + due - self._loop_ended_at,
            "asks": {number: [wait.to, wait.what] for number, wait in self._waits.items()},
            "approvals": [number for number, wait in self._waits.items() if wait.approval],
            "rests": self._rests(),
            "stays": list(self._stays or ())[:MOST_LINES],
            "lines": _lines(asyncio.all_tasks(self._loop) - {asyncio.current_task(self._loop)}),
        }

    def _end(self, _done: object = None) -> None:
        if self._over is not None and not self._over.done():
            self._over.set_result(None)

    def _look(self) -> bool:
        """The loop has nothing to do but to wait; whether the turn ends with that."""
        if self._rests():
            self._end()
            return True
        return False

    def _rests(self) -> bool:
        """Tell whether all that is left can go on from a saved session."""
        due = self._due()
        if self.task.done() or self._loop.asks_host or (due is not None and due < self._loop.time() + SOON):
            return False
        if self._stays is None:  # looked up once a turn: it takes a system call for each descriptor
            self._stays = [*moving.note(), *(["a block of `connect`"] if uses_host() else [])]
        return not self._stays

    def _due(self) -> float | None:
        """The time of the first timer, as the loop counts it; None where there is none."""
        timers: list[asyncio.TimerHandle] = self._loop._scheduled  # type: ignore[attr-defined]  # noqa: SLF001 - asyncio's own
        return min(
            (timer.when() for timer in timers if not timer.cancelled() and timer is not self._patience),
            default=None,
        )

    def _pass_time(self) -> None:
        """Have the loop's clock go on by the time for which the session was saved."""
        if not self._ended_at:
            return
        saved = time.time() - self._ended_at - (self._loop.time() - self._loop_ended_at)
        if saved > 0:
            ahead = self._ahead = self._ahead + saved
            self._loop.time = lambda: time.monotonic() + ahead  # type: ignore[method-assign]  # only loops of functions pay for it


def _lines(tasks: set[asyncio.Task[Any]]) -> list[str]:
    """The lines at which tasks wait, oldest task first."""
    found = (
        _line_of(task) for task in sorted(tasks, key=lambda task: (len(task.get_name()), task.get_name()))
    )
    return list(dict.fromkeys(filter(None, found)))[:MOST_LINES]


_pause: Final = time.sleep


def _sleep(seconds: Any, /) -> None:
    """`time.sleep`, which tells the host first where it holds the process."""
    if seconds > SOON:
        host.print_bytes(2, f"{PLACE}{_text_of(sys._getframe(1))}\n".encode())  # noqa: SLF001 - as `inspect` does
    _pause(seconds)


def _is_ours(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith(_OURS)


def _text_of(frame: FrameType) -> str:
    code = frame.f_code
    text = linecache.getline(code.co_filename, frame.f_lineno).strip()
    return f"line {frame.f_lineno} of {code.co_name}: {text}"


def _line_of(task: asyncio.Task[Any]) -> str:
    """The innermost line of a task that is neither asyncio's nor ours."""
    inner: Any = task.get_coro()
    found: FrameType | None = None
    while inner is not None:
        kind = next((kind for kind in ("cr", "gi", "ag") if hasattr(inner, f"{kind}_frame")), "")
        frame = getattr(inner, f"{kind}_frame", None)
        if frame is not None and not _is_ours(frame):
            found = frame
        inner = getattr(inner, "gi_yieldfrom" if kind == "gi" else f"{kind}_await", None)
    return "" if found is None else _text_of(found)


_begun: Final[list[_Function]] = []


def _mine() -> _Function:
    if not _begun:
        raise LocalError("only a function that `functions.start` has begun can wait for this")
    return _begun[0]


# --- for the host
async def begin(
    name: str,
    function: Callable[..., Any],
    arguments: Sequence[Any],
    named: Mapping[str, Any],
    patience: float,
) -> dict[str, Any]:
    """Call a function, and go on until all that is left is to wait; what it waits for (`_Function.turn`)."""
    loop = cast("GuestLoop", asyncio.get_running_loop())
    mine = _Function(name, loop)
    _begun[:] = [mine]
    time.sleep = _sleep

    async def call() -> Any:
        value = function(*arguments, **named)
        return await value if inspect.isawaitable(value) else value

    mine.task = loop.create_task(call(), name="function")
    return await mine.turn({}, patience)


async def go_on(answers: Mapping[str, Any], patience: float) -> dict[str, Any]:
    """Go on with answers, by the numbers of their waits: as `begin`."""
    return await _mine().turn(answers, patience)


def result() -> Any:
    """The value that the function has returned. Raises what it has raised."""
    _mine().release_outputs()
    return _mine().task.result()


# --- for the function
class Approval:
    """A person's decision. It is true only for an explicit yes.

    Attributes:
        approved: True if the person answered yes.
        reason: the reason that the person gave, if any.
        timed_out: True if no answer arrived in time.
    """

    __slots__ = ("approved", "reason", "timed_out")

    def __init__(self, *, approved: bool, reason: str = "", timed_out: bool = False) -> None:
        self.approved = approved
        self.reason = reason
        self.timed_out = timed_out

    def __bool__(self) -> bool:
        return self.approved

    def __repr__(self) -> str:
        return f"Approval(approved={self.approved}, reason={self.reason!r}, timed_out={self.timed_out})"


def _approval_from(answer: object) -> Approval:
    if isinstance(answer, bool):
        return Approval(approved=answer)
    if isinstance(answer, dict) and answer.keys() == {"approved", "reason"}:
        return Approval(approved=answer["approved"] is True, reason=str(answer["reason"]))
    return Approval(approved=False, reason=str(answer))


def _seconds(duration: float | str | timedelta) -> float:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    return parse_duration(duration) if isinstance(duration, str) else float(duration)


async def approve(
    who: str,
    question: object,
    timeout: float | str | timedelta | None = None,  # noqa: ASYNC109 - it is an outcome, not an error
) -> Approval:
    """Ask a person for approval. Any answer other than yes is a refusal, and so is the timeout.

    Args:
        who: the name or peer id of the account that may answer.
        question: the text that the person sees.
        timeout: how long to wait: seconds, a `timedelta`, or text such as "3 days". By default, forever.
    """
    if not who:  # any program of the account could answer a wait that names no person
        raise LocalError("approve() needs the name of the account that may answer")
    seconds = None if timeout is None else _seconds(timeout)
    _, answer = _mine().wait(str(who), str(question), approval=True)
    try:
        await asyncio.wait([answer], timeout=seconds)
        if not answer.done():
            return Approval(approved=False, reason="no answer before the timeout", timed_out=True)
        return _approval_from(answer.result())
    finally:
        answer.cancel()  # withdraws the question


async def ask(who: str, question: object) -> Any:
    """Ask a person for free text or a value. Use `approve` for decisions: the text "no way" is true."""
    return await _mine().wait(str(who), str(question))[1]


async def sleep(duration: float | str | timedelta) -> None:
    """Sleep for a number of seconds, a `timedelta`, or a duration such as "3 days"."""
    await asyncio.sleep(_seconds(duration))


class Reply:
    """An answer that comes later, from whoever is told its address.

    Attributes:
        address: what `functions.answer` takes.
    """

    def __init__(self, address: str, answer: asyncio.Future[Any]) -> None:
        self.address = address
        self._answer = answer

    def __await__(self) -> Generator[Any, None, Any]:
        return self._answer.__await__()

    def __str__(self) -> str:
        return self.address


def expect(what: object = "") -> Reply:
    """An answer that somebody gives later: `await shop.order(item, answer_to=str(reply))`, `await reply`.

    Args:
        what: what is waited for, in words.
    """
    mine = _mine()
    number, answer = mine.wait("", str(what))
    return Reply(f"{mine.name}/{number}", answer)
