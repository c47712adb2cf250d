"""Connects a durable function to its tape, notices what cannot be recorded, and decides when to save."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

from wetware.guest import host, host_objects, threads
from wetware.guest.attempt import chain_of, handled_errors
from wetware.guest.host_objects import NOT_RECORDED, GrantedObject
from wetware.guest.runner import preload, seeding
from wetware.guest.session import uses_host
from wetware.guest.tape import clocks, tasks
from wetware.guest.tape.calls import Call, Calls, encode_input, encode_plain
from wetware.guest.tape.events import WAITING, Event, Events
from wetware.guest.tape.link import TapeLink
from wetware.guest.tape.sockets import RECEIVE, Sockets
from wetware.spawn.calls.exports import arguments_for_component, conventions_now

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.guest.loop import GuestLoop

__all__ = ["RECORDER", "Recorder"]

MAX_UNSENT_ITERATIONS: Final = 256
"""How many iterations of the loop new calls wait for further events, to share one write with their calls."""
SAVE_WAIT_SECONDS: Final = 1.0
"""How long new calls are held so that the open ones can end, and the function can be saved."""
MAX_PROMPT_SAVE_CHECKS: Final = 8
"""A check may visit every object, so later ones have growing intervals."""
MAX_SAVE_INTERVAL_SECONDS: Final = 30.0
MAX_ANSWER_POLLS: Final = 30
"""How often a replay asks the node for an answer that the tape has."""
_ANSWER, _CANCEL, _CHECKPOINT = "answer", "cancel", "checkpoint"
_THREAD_EVENTS: Final = frozenset({"_thread.start_new_thread", "_thread.start_joinable_thread"})
_FILE_EVENTS: Final = ("open", "os.", "sqlite3.connect")
_EFFECT_IN_HANDLER: Final = "_effect_in_handler"
"""The attribute of an exception that names the first effect during its handling."""
_ERROR_NUMBER: Final = "_failed_call_number"
"""The attribute of a call's exception that counts those so far."""


class _Function(Protocol):
    """What the recorder needs of the function's state in `guest/functions.py`."""

    task: asyncio.Task[object]

    def is_waiting_for(self, number: str) -> bool: ...
    def deliver(self, number: str, answer: object) -> None: ...
    def end_checkpoints(self, problem: str) -> None: ...
    def report_now(self) -> None: ...
    def could_be_saved(self, *, delays_calls: bool) -> bool: ...


class Recorder:
    """Records all turns of this interpreter's function. Creating it starts the first one.

    Attributes:
        link: the tape of the current turn.
        is_saving: whether the function should be saved as soon as no call is in progress.
    """

    def __init__(self) -> None:
        self._function: _Function | None = None
        self._loop: GuestLoop
        self._events: Events
        self._calls: Calls
        self._answers: dict[str, object] = {}
        self._polls = 0  # for the answer that a replay is waiting for
        self._has_polled = False
        self._effect_after_cancellation = ""
        self._failed_calls = 0
        # Each with the number of failed calls before it. The second is one that the function has waited for.
        self._last_effect = self._awaited_effect = 0, ""
        self._unsent_iterations = 0
        self._sockets = Sockets(self)
        clocks.install()
        self.start_turn()
        sys.addaudithook(self._audit)
        spawn = host.spawn_process

        def spawn_unrecorded(texts: list[bytes], umask: int, group: int, default_signals: int) -> int:
            self.link.before_effect()
            if (pid := spawn(texts, umask, group, default_signals)) > 0:
                self.link.stop("a subprocess")
            return pid

        vars(host)["spawn_process"] = spawn_unrecorded
        host_objects.RECORDED_CALL[:] = [self._call]

    # --- for `guest/functions.py`
    def start_turn(self) -> None:
        """Start an attempt at a turn, before any of the function's code runs."""
        if self._function is not None:
            asyncio._set_running_loop(self._loop)  # noqa: SLF001 - the snippet's end resets it
        self.link = TapeLink(self._on_status, lambda: self._calls.last_new_call() if self._function else "")
        self.is_saving, self._save_at, self._save_interval = False, 0.0, SAVE_WAIT_SECONDS
        self._save_checks = 0
        if (reading := self.link.tape.last_reading) is not None:
            clocks.continue_after(reading)
        self._is_resending, self._is_hooked = self.link.is_replaying, self.link.is_recording
        clocks.use_tape(self.link if self._is_hooked else None)
        if self._function is None:
            seeding.seed_generators()
            preload.reseed()
        else:  # the other generators continue from the saved state, since the function may have seeded them
            seeding.seed_sqlite(self.link.tape.draw(32) if self._is_hooked else os.urandom(32))
            self._events.link = self.link
            self._calls.start_turn()
        self._on_status()

    def attach(self, function: _Function, loop: GuestLoop) -> None:
        """Take control of the loop on which the function is about to start."""
        self._loop = loop
        self._events = Events(loop, self.link)
        self._calls = Calls(loop, self._events)
        self._events.sources |= {
            _ANSWER: self._answer_event,
            _CANCEL: lambda _: None if self.link.was_cancelled else Event(self._cancel),
            _CHECKPOINT: lambda problem: Event(lambda: function.end_checkpoints(problem)),
        }
        self._sockets.install_in_loop(loop, self._events)
        tasks.install(loop)
        self._function, loop.before_iteration = function, self._before_iteration
        self._on_status()

    def offer_answer(self, number: str, answer: object) -> None:
        """Give the function an answer when its turn has come."""
        self._answers[number] = answer
        self._events.offer(_ANSWER, number)
        self._events.wake()

    def has_answer(self, number: str) -> bool:
        """Return whether an answer is waiting for its turn."""
        return number in self._answers

    def offer_checkpoint_outcome(self, problem: str) -> None:
        """End the function's checkpoints when their turn has come."""
        self._events.offer(_CHECKPOINT, problem[:200])

    def before_report(self, *, rests: bool, asks: bool) -> None:
        """Note what a resumed process would lose, and store the tape unless a save replaces it.

        A new question is an effect. A response is none, but a cancelled replay must get that far to undo it.
        """
        if not rests and (asks or self.link.tape.has_pending(RECEIVE)):
            self.link.before_effect()
        self._has_polled = False

    @property
    def is_active(self) -> bool:
        """Whether the function is about to get an event, or to send a call."""
        calls = self._calls
        has_calls = len(calls.open) > len(calls.unsent) * self.is_saving
        return self.link.is_replaying or has_calls or bool(self._events.inbox)

    @property
    def has_unsent_calls(self) -> bool:
        """Whether calls are held until the function has been saved."""
        return bool(self._calls.unsent)

    def undone_by(self, error: BaseException | None) -> str:
        """Return an effect that may have reacted to `error` or its causes, or "".

        It came in their handlers, or after a call had raised one of them. The latter counts only if the
        function has waited since, because other tasks still take steps while an error passes a `gather`.
        """
        errors = list(chain_of(error))
        effects = [vars(each).get(_EFFECT_IN_HANDLER, "") for each in errors]
        if any(isinstance(each, BaseExceptionGroup) for each in errors):  # it has cancelled the other tasks
            effects.append(self._effect_after_cancellation)
        failed_calls, label = self._awaited_effect
        if any(0 < vars(each).get(_ERROR_NUMBER, 0) <= failed_calls for each in errors):
            effects.append(label)
        return next(filter(None, effects), "")

    # --- effects
    def note_effect(self, label: str, *, is_blocking: bool) -> None:
        """Remember an effect for `undone_by`. It `is_blocking` if the function's loop stops for it."""
        self._last_effect = self._failed_calls, label
        if is_blocking:
            self._awaited_effect = self._last_effect
        for error in handled_errors():
            vars(error).setdefault(_EFFECT_IN_HANDLER, label)
            if isinstance(error, asyncio.CancelledError):
                self._effect_after_cancellation = label

    async def make(self, call: Call) -> object:
        """Make an encoded call."""
        self.note_effect(call.label, is_blocking=self._calls.is_elsewhere)
        try:
            return await self._calls.make(call)
        except Exception as error:
            self._failed_calls += 1
            vars(error)[_ERROR_NUMBER] = self._failed_calls
            error.__traceback__ = None  # a stored error can take another route, as in `sockets.py`
            raise

    async def _call(
        self, what: object, method: str, args: Sequence[object], named: Mapping[str, object]
    ) -> object:
        """Make a call, or return `NOT_RECORDED` if the caller must do it."""
        variable = what._name if isinstance(what, GrantedObject) else "a handle"  # noqa: SLF001 - see `Call`
        conventions = conventions_now()
        if not isinstance(what, GrantedObject) or variable not in self.link.given["names"]:
            self.link.stop(variable)
        elif self._function is None:
            self.link.stop("a call at the top level of its source")
        elif (arguments := encode_plain(args, named, is_typed=conventions.is_typed)) is None:
            self.link.stop("a handle")
        else:
            try:
                return await self.make(Call(what, method, arguments, conventions))
            except TypeError as error:
                args, named = arguments_for_component(error, args, named)
            return await self._call(what, method, args, named)
        self.note_effect(f"{variable}.{method}".rstrip("."), is_blocking=False)
        return NOT_RECORDED

    def _audit(self, event: str, arguments: tuple[object, ...]) -> None:
        if not self.link.is_recording:
            return
        if event in _THREAD_EVENTS:
            self.link.stop("a thread")
        elif (volumes := self.link.given["volumes"]) and event.startswith(_FILE_EVENTS):
            for each in arguments[: 1 if event == "open" else 2]:
                with suppress(TypeError, ValueError, OSError):  # most arguments are not paths
                    path = os.path.abspath(os.fsdecode(each))  # type: ignore[arg-type]  # noqa: PTH100 - as above
                    if any(f"{path}/".startswith(f"{volume.rstrip('/')}/") for volume in volumes):
                        self.link.stop("a volume")

    # --- events
    def _on_status(self) -> None:
        if self._is_hooked and not self.link.is_recording:
            self._is_hooked = False
            clocks.use_tape(None)
            seeding.seed_sqlite(os.urandom(32))
        if self.link.is_cancellation_due and self._function is not None:
            # First, so that the function starts nothing more.
            self._events.inbox = {(_CANCEL, ""): None} | self._events.inbox

    def _cancel(self) -> None:
        assert self._function is not None
        self.link.was_cancelled = True
        self._function.task.cancel()

    def cancel_at_socket(self, *, is_blocking: bool) -> BaseException:
        """Cancel the function in place of a request, and return what the socket must raise."""
        assert self._function is not None
        self.link.was_cancelled = True
        if not (is_blocking and self._function.task is asyncio.current_task()):
            self._function.task.cancel()
        return (
            asyncio.CancelledError() if is_blocking else ConnectionAbortedError("the function was cancelled")
        )

    def _answer_event(self, number: str) -> Event | None:
        function = self._function
        assert function is not None
        if number in self._answers:
            self._polls = 0
            content = encode_input(self._answers[number]) or b""
            return Event(lambda: function.deliver(number, self._answers.pop(number)), content)
        if not self._has_polled:
            self._has_polled, self._polls = True, self._polls + 1
            if self._polls <= 2:
                function.report_now()
        return WAITING if function.is_waiting_for(number) and self._polls < MAX_ANSWER_POLLS else None

    def _before_iteration(self) -> None:
        assert self._function is not None
        if self._function.task.done() or not threads.is_main():
            return
        if self.link.is_recording and uses_host():
            self.link.stop("a block of `connect`")
        if self._last_effect[0] > self._awaited_effect[0] and not self._events.is_busy:
            self._awaited_effect = self._last_effect
        self._events.deliver_next(self._calls.finish_replay)
        if self.link.is_replaying:
            return
        # An interrupted attempt may have sent the calls that are open after a replay, with this turn's keys.
        # And after a report, the node may be about to save the function.
        self._is_resending &= bool(self._calls.unsent)
        is_waiting = bool(self._calls.unsent) and not self.is_saving
        self._unsent_iterations = self._unsent_iterations + 1 if is_waiting else 0
        may_send = not self._events.inbox or self._unsent_iterations >= MAX_UNSENT_ITERATIONS
        if is_waiting and may_send:
            self.link.before_effect()  # first, since the node's reply may call for a save
        if not self._is_resending and self._loop.on_idle is not None:
            self._update_saving()
        if self._calls.unsent and may_send and not self.is_saving:
            self._unsent_iterations = 0
            self._calls.send_all()

    def _update_saving(self) -> None:
        status = self.link.status
        is_half_full = status["space"] <= 0
        if not (status["may_save"] and (is_half_full or not self.link.is_recording)):
            self.is_saving = False
        elif time.monotonic() < self._save_at:
            pass
        elif self.is_saving:
            self.postpone_saving()
        elif self._calls.unsent or not (self._events.is_busy or self._loop.is_waiting_for_host):
            assert self._function is not None
            self._save_checks += 1
            if self._function.could_be_saved(delays_calls=not is_half_full and bool(self._calls.unsent)):
                self.is_saving, self._save_at = True, time.monotonic() + SAVE_WAIT_SECONDS
            elif self._save_checks >= MAX_PROMPT_SAVE_CHECKS:
                self.postpone_saving()

    def postpone_saving(self) -> None:
        """Let the held calls pass, and try to save again later."""
        self.is_saving, self._save_at = False, time.monotonic() + self._save_interval
        self._save_interval = min(2 * self._save_interval, MAX_SAVE_INTERVAL_SECONDS)


RECORDER: Final[list[Recorder]] = []
"""Has the recorder, if a node runs a durable function in this interpreter."""
