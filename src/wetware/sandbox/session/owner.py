"""The owner of a session: it alone wakes, saves, restarts and moves it, as its `Lifecycle` decides.

`Interpreter`, `Sandbox`, agents' sessions and kept sandboxes all use it. `_recover` has all that follows the
end of an interpreter. If the owner itself is lost, its place reports that: see `LocalName.open`,
`Record.without_holder` and `kept/node/held_session.py`.

Invariants:

1. It has at most one process. That is started, saved and replaced only under `lock`.
2. No request begins while a save holds `lock`, so nothing changes between the last save and the end.
3. A session that cannot be saved keeps running.
4. The files of an ended process go to the place, or else to a new process, and each end gives one loss.
   `file_state.py` lists where they can be meanwhile.

Tests: `tests/sandbox/test_simulated_sessions.py`, `tests/kept/test_simulated_sandboxes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LocalError, SandboxBusyError, WetwareError
from wetware.process.reasons import Exited, ExitReason, Killed, Limit
from wetware.sandbox.core.lifecycle import Action, Activity, Lifecycle, Save, Saving, State
from wetware.sandbox.core.losses import Loss, LossKind
from wetware.sandbox.old_guests import PACKAGES_SOURCE
from wetware.sandbox.result import Result, replaced
from wetware.sandbox.result_values import plain_field
from wetware.sandbox.session.file_state import (
    FileState,
    InTransit,
    Starting,
    Tracked,
    Untracked,
    after_save,
    differs_from_last_save,
    latest_files,
)
from wetware.sandbox.session.launcher import Launched, Origin
from wetware.sandbox.session.module_links import Link, ModuleLinks
from wetware.sandbox.session.place import Place, Then
from wetware.sandbox.session.requests import Requests, RunningCommand
from wetware.sandbox.session.step_parts import Follow, finish_step, unfollowed
from wetware.sandbox.snapshots.saved import SavedSession, kept_in
from wetware.sandbox.typed_runs import real_source

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Sequence

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.sandbox.session.command_links import CommandLinks
    from wetware.sandbox.session.running_interpreter import RunningInterpreter

__all__ = ["SessionOwner"]

_MAX_ERROR_LENGTH: Final = 300

_log = logging.getLogger("wetware.sandbox")


class SessionOwner:
    """A session's process, its current files and its losses.

    Args:
        life, place: The session's state machine, and where its saved state is.
        launch: Starts a process.
        commands: Returns the running commands.
        lock: See the invariants.
        background: Starts a task.

    Attributes:
        requests: The requests in progress.
        last_exit: Why a process last had to be replaced.
        links: The links of native modules into the current interpreter.
    """

    def __init__(
        self,
        life: Lifecycle,
        place: Place,
        *,
        launch: Callable[[Origin], Awaitable[Launched]],
        commands: Callable[[], Sequence[RunningCommand]],
        lock: asyncio.Lock,
        background: Callable[[Coroutine[object, None, None]], object],
    ) -> None:
        self.life = life
        self.place = place
        self.lock = lock
        self.requests = Requests(life, commands, self.set_timer)
        self.last_exit: ExitReason | None = None
        self.links = ModuleLinks()
        self._launch = launch
        self._background = background
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due = math.inf
        self._running: RunningInterpreter | None = None
        self._former_exit: ExitReason | None = None  # of the last process, while there is none
        self._files: FileState = Untracked()

    @property
    def running(self) -> RunningInterpreter:
        """The current process, which may have died. Raises `ClosedError` if there is none."""
        if self._running is None:
            raise ClosedError(f"this interpreter has ended ({self._former_exit}); create a new one")
        return self._running

    @property
    def ended(self) -> ExitReason | None:
        """The exit reason of the last process; None while it runs, and before the first one."""
        return self._former_exit if self._running is None else self._running.steps.ended

    @property
    def has_died(self) -> bool:
        """Whether the session is awake, but its process has ended."""
        return self.life.state is State.AWAKE and self.ended is not None

    @property
    def is_running(self) -> bool:
        """Whether the session has a live process."""
        return self.life.state is State.AWAKE and self.ended is None

    # --- waking
    async def start(self, origin: Origin | None = None) -> None:
        """Start a process, by default from the saved state. After a failure, this can be repeated."""
        try:
            await self._start_from(origin or await self.place.open())
        except BaseException:
            await self.place.release(Then.PAUSE)
            raise

    async def _start_from(self, origin: Origin, *, is_stored: bool = True) -> None:
        running, start = await self._launch(origin)
        losses = origin.losses
        is_named = self.life.saving is not Saving.NEVER and not self.place.has_record
        if is_named and start is not None and start.files_are_newer:
            losses = [each.with_only_files_saved() for each in losses]
            losses = losses or [Loss(LossKind.CRASH, kept_in(start))]
        try:
            losses = await self.place.attach(running, losses)
        except BaseException:
            await running.close()
            raise
        # An unnamed session that crashes twice while it resumes starts empty, or it might never run again.
        is_dropped = self.life.has_crashed and self._is_pause(start)
        self._files = Starting(start=None if is_dropped else start, is_start_stored=is_stored)
        self.links = ModuleLinks()
        self._running = running
        running.listener = self
        running.steps.before_interrupt = self.place.wait_until_thawed
        running.steps.streams.exit.add_done_callback(self._on_exit)
        self.life.woke(time.monotonic(), losses)
        self.set_timer()
        if self.life.state is State.CLOSED:  # meanwhile
            await self._let_go(Then.CLOSE)

    def _is_pause(self, start: SavedSession | None) -> bool:
        """Return whether a state was only kept for a pause, so that no crash brings its variables back."""
        return self.life.saving is Saving.NEVER and start is not None and start.has_memory

    async def on_started(self, running: RunningInterpreter) -> None:
        """Give the process the session's files, and make them outlive it. See `Listener`."""
        start = self._start()
        if not self.life.needs_files and (start is None or start.has_memory):
            self._forget_start()
            return
        await uninterrupted(self._keep_files(running))
        if running.steps.ended is None:
            await self.place.attach_files(self._files.current if isinstance(self._files, Tracked) else None)
        if (
            running.steps.ended is None
            and start is not None
            and (start.files_are_newer or not start.has_memory)
        ):
            await running.wait_for_files()  # or restoring them could make each short step time out

    async def _keep_files(self, running: RunningInterpreter) -> None:
        """Have the node mirror the files of a process, if it can."""
        if isinstance(self._files, Tracked):
            return
        start = self._start()
        try:
            current = await running.keep_files(None if self._is_pause(start) else start)
        except WetwareError:  # it has ended, or this client may not save sessions
            if running.steps.ended is not None:  # it has run no code, so the next one can have the same start
                return
            if start is not None and not start.has_memory:
                self._forget_start()  # every later process would refuse these files too
                await running.steps.end(Killed())  # or its empty files could be saved in their place
                raise
            if running is self._running:
                self._forget_start()
        else:
            if running is self._running:  # otherwise the state belongs to its successor
                is_stored = isinstance(self._files, Starting) and self._files.is_start_stored
                self._files = Tracked(current=current, is_start_stored=is_stored)

    def _start(self) -> SavedSession | None:
        return self._files.start if isinstance(self._files, Starting) else None

    def _forget_start(self) -> None:
        if isinstance(self._files, Starting):
            self._files = Untracked()

    def on_losses(self, losses: list[Loss]) -> None:
        """See `Listener`."""
        self.life.report(*losses)

    async def end_commands(self) -> None:
        """See `Listener`."""
        await self.requests.kill_commands()

    async def wake(self, *, has_turn: bool) -> RunningInterpreter:
        """Return a live process for a request, which must begin at once. Raises `ClosedError`."""
        if self.is_running and not (self.lock.locked() or self.running.needs_new_worker):
            return self.running
        async with self.lock:
            # A new process would reset the deadline.
            is_outdated = (
                self.is_running
                and self.running.needs_new_worker
                and self.running.limits.whole.deadline is None
            )
            if is_outdated and (has_turn or not self.requests.snippets):
                await uninterrupted(self.sleep_if_unused())  # if it fails, an import says why
            # A snippet that has yet to return must get the loss, and it may be waiting for this request.
            may_recover = self.life.survives_crashes or self._is_in_transit()
            if self.has_died and may_recover and not self.running.is_busy:
                await uninterrupted(self._recover())
            if self.life.state is State.ASLEEP:
                await self.start()
        if self.has_died and self.life.survives_crashes:
            raise BrokenError(f"the interpreter ended before this request ({self.ended}): send it again")
        self.running.check_alive()
        return self.running

    # --- snippets
    async def run(
        self,
        request: Request,
        seconds: float | None,
        on_output: Callable[[str], object] | None = None,
        follow: Follow = unfollowed,
    ) -> Result:
        """Run a snippet in the current process, and replace that if it ends. The caller has the turn."""
        running = self.running
        request["name"] = f"<snippet {self.life.count_snippet()}>"
        self.life.note_change(time.monotonic())
        is_restart = request["source"] == "%restart"
        if is_restart:  # an old or a damaged interpreter cannot ask for it
            request |= {"source": PACKAGES_SOURCE, "quiet": True}
        elif running.may_link(real_source(request)):
            request["may_link"] = True
        with follow(running, None):
            result = await running.run(request, seconds, on_output)
        if "may_link" in request:
            running, result = await finish_step(self, running, result, request, seconds, on_output, follow)
        await self.place.confirm(result.reason)
        packages = running.steps.streams.reply.get("restart")
        if is_restart and running.steps.ended is None:
            packages = plain_field(result) or []
            result = Result(stdout_bytes=b"", stderr_bytes=b"", reason=Exited(0), files=result.files)
        if packages is None and running.steps.ended is None:
            return result
        async with self.lock:  # now, or a waiting snippet would get the loss
            problem = await uninterrupted(self._restart(packages))
        if not problem:
            return result
        text = f"cannot restart the interpreter, because {problem}\n"
        if on_output is not None:
            on_output(text)
        return replaced(result, reason=Exited(1), stderr_bytes=result.stderr_bytes + text.encode())

    # --- moving to a new process
    @cached_property
    def command_links(self) -> CommandLinks:
        """Links new native modules before a command."""
        from wetware.sandbox.session.command_links import CommandLinks  # many sessions have no commands

        return CommandLinks(self)

    async def move_to_linked(self, link: Link) -> None:
        """See `LinkedSession`."""
        former = self.running
        self._files = InTransit(link.before)  # which `close` then saves
        await former.close()  # first, because two processes cannot share a writable directory
        try:
            await self._take_over(Origin(link.linked, has_new_modules=True))
        except WetwareError, OSError:
            await self._move_back()
            raise

    def _is_in_transit(self) -> bool:
        return isinstance(self._files, InTransit)

    async def _move_back(self) -> None:
        """Give the state in transit, if any, to a new process, or else to the place. This can be repeated."""
        if not isinstance(self._files, InTransit):
            return
        before = self._files.start
        if self.place.is_lost:
            await self._continue_with(self.life.loss_of("it has lost its name in a move", None), Then.RESET)
            return
        try:
            await self._take_over(Origin(before))
        except WetwareError, OSError:
            if not self._is_in_transit() or self.place.is_lost:
                raise
            save = self.life.begin_save(time.monotonic())
            async with self._saving():
                await self._store(before, Then.SLEEP, save)
            self.life.saved(save, time.monotonic(), is_last=True)
            self.life.fell_asleep()
            await self._let_go(Then.SLEEP)

    async def _take_over(self, origin: Origin) -> None:
        former = self.running
        links = self.links
        await self._start_from(origin, is_stored=False)
        self.links = links
        former.successor = self.running
        await self.running.start_up()  # until then, a node that stops would not save it

    # --- the end of an interpreter
    async def _restart(self, packages: object) -> str:
        """Replace a process that has ended, or has asked for that and listed its packages. Return why not."""
        is_requested = self.is_running and packages is not None
        if is_requested:
            running = self.running
            limits = running.limits.whole
            if not self.life.survives_crashes and {limits.cpu, limits.total_cpu, limits.deadline} != {None}:
                return "that would reset its limits `cpu`, `total_cpu` and `deadline`: use a `python` command"
            granted = running.requirements
            if granted is not None and not (
                isinstance(packages, list) and all(p in granted for p in packages)
            ):
                return "it was resumed without its `packages`: open it with them again"
            await self._keep_files(running)
            if not isinstance(self._files, Tracked):
                return "its files cannot be kept: use a `python` command"
            await running.steps.end_for_restart()
        with self._logging_failure():  # the snippet has run, and must get its result
            await self._recover(is_requested=is_requested)
        return ""

    def _on_exit(self, _exit: object) -> None:
        async def recover() -> None:
            with self._logging_failure():
                await self.recover()

        if self.has_died and self.life.needs_files:  # the next request may be hours away
            self._background(recover())

    @contextlib.contextmanager
    def _logging_failure(self) -> Iterator[None]:
        try:
            yield
        except (
            WetwareError,
            OSError,
        ) as error:  # it keeps its files, and the next request or `close` tries again
            _log.warning("cannot save the files of %s, or restart it: %r", self.place, str(error))

    async def recover(self) -> None:
        """Deal with the end of the process, unless its last snippet does so. Raises like `_recover`."""
        if self.has_died:
            async with self.requests.turn, self.lock:
                await uninterrupted(self._recover())

    async def _recover(self, *, is_requested: bool = False) -> None:
        """Pass on the files of a process that has ended, and record the loss.

        If neither the place nor a new process takes the files, this raises, and can be repeated.
        """
        await self.place.wait_for_upload()
        if not self.has_died:
            return
        if self._is_in_transit():
            await self._move_back()
            return
        if not (self.life.survives_crashes or is_requested):
            if self.life.needs_files:  # the session has ended, but its name's next user gets them
                await self._store_files(await self._last_files())
            self._files = Untracked()
            return
        self.last_exit = reason = self.ended
        cause = f"its interpreter was {reason}" if isinstance(reason, Killed) else f"it {reason}"
        await self.running.close()
        files = await self._last_files()
        loss = self.life.loss_of(cause, None if files is None else kept_in(files))
        try:
            await self._store_files(files)
        except WetwareError:
            if self.life.state is State.AWAKE:  # otherwise the place has found that the session is gone
                await self._restart_with(files, loss)
        else:
            await self._continue_with(loss, Then.RESET if files is None else Then.SLEEP)

    async def _last_files(self) -> SavedSession | None:
        """Return the files of a process that has ended, or None if they are lost."""
        try:
            return await latest_files(self._files)
        except WetwareError as error:
            _log.warning("%s has lost its latest files: %s", self.place, error)
            return None

    async def _restart_with(self, unstored: SavedSession | None, loss: Loss) -> None:
        """Start a process at once, because only a running session can make its files fit the place."""
        try:
            await self._start_from(Origin(unstored, losses=[loss]), is_stored=False)
        except WetwareError as error:
            if not self.place.is_lost:
                raise
            # Starting from these files later would undo the work of the name's other users.
            _log.warning("%s has lost its latest files: %s", self.place, error)
            await self._continue_with(self.life.loss_of(loss.detail, None), Then.RESET)
        else:
            self.life.restarted(time.monotonic())
            self.set_timer()

    async def _continue_with(self, loss: Loss, then: Then) -> None:
        """Sleep with a loss. The next process starts from what the place has."""
        self.life.recovered(loss)
        await self._let_go(then)

    async def _let_go(self, then: Then) -> None:
        """End the process, after `life` has left the state `AWAKE`."""
        running = self._running
        if running is not None:
            self._former_exit = running.steps.ended or Killed()
        # Reference cycles keep this object until a full garbage collection, and these hold much memory.
        self._running = None
        self._files = Untracked()
        self.set_timer()
        try:
            await self.place.release(then)
        finally:
            if running is not None:
                await running.close()

    async def abandon(self) -> None:
        """End the session without saving it."""
        self.life.close()
        await self._let_go(Then.CLOSE)

    async def close(self) -> None:
        """End the session. If its place is durable, save it, or else at least its files."""
        if self.life.saving is Saving.NEVER:
            await self.abandon()
            return
        async with self.requests, self.lock, contextlib.AsyncExitStack() as last:
            last.push_async_callback(self.abandon)
            try:
                if self.is_running:
                    await self.save(Then.CLOSE, force=True)
            finally:
                if self.life.state is State.AWAKE:
                    self.life.close()
                    await self.running.close()
                    await self._store_files(await self._last_files(), Then.CLOSE)

    async def delete(self) -> None:
        """End the session, and delete its saved state."""
        try:
            if self.life.saving is not Saving.NEVER:
                async with self.requests, self.lock:  # as in `close`, a running snippet ends first
                    await self.place.delete()
        finally:
            await self.abandon()

    async def move_to(self, place: Place) -> None:
        """Continue at the place of another node, because the client has lost this one."""
        async with self.lock:
            if self.is_running and self.life.saving is not Saving.NEVER:
                with contextlib.suppress(WetwareError):  # the next node says what is lost
                    await self.save(Then.SLEEP, force=True)
            self.life.lost_node()
            await self._let_go(Then.RESET)
            self.place = place

    # --- saving; except for `pause`, the callers hold `lock`
    async def pause(self, *, force: bool) -> None:
        """Save the session after the earlier snippets, end its process, and let others use its name."""
        async with self.requests:
            if self.life.state is not State.ASLEEP:
                await self.wake(has_turn=True)
            async with self.lock:
                if self.life.state is State.ASLEEP:
                    await self.place.release(Then.PAUSE)
                elif self.life.uses and not force:
                    raise LocalError("cannot pause a session while a command runs: end it, or pass `force`")
                else:
                    await uninterrupted(self.save(Then.PAUSE, force=force))

    async def save(
        self, then: Then, *, force: bool = False, or_files: str = "", is_checkpoint: bool = False
    ) -> None:
        """Save the variables and files; or raise, and keep the process running.

        Args:
            then: Unless it is `RUN`, the process is ended.
            force: Whether to end threads and subprocesses, instead of raising.
            or_files: A reason to end the process with only its files, if its variables cannot be captured.
            is_checkpoint: See `RunningInterpreter.snapshot`.
        """
        life = self.life
        save = life.begin_save(time.monotonic())
        is_captured = False
        try:
            async with self._saving():
                if life.changed_at is None and (not self.place.has_record or await self.changed_files()):
                    life.note_change(save.begun)  # tasks and threads also write between requests
                snapshot = None
                if life.changed_at is not None:
                    snapshot = await self.running.snapshot(force=force, is_checkpoint=is_checkpoint)
                is_captured = True
                await self._store(snapshot, then, save)
                life.saved(save, time.monotonic(), is_last=then is not Then.RUN)
        except WetwareError as error:
            # A failure of the store must not cost the variables.
            if is_captured or not or_files or life.state is not State.AWAKE:
                raise
            problem = "its code could not be interrupted" if self.has_died else error
            await self.end_with_files(f"{or_files}, and {problem}", then)
        else:
            if then is not Then.RUN:
                life.fell_asleep()
                await self._let_go(then)

    async def end_with_files(self, cause: str, then: Then = Then.SLEEP) -> None:
        """Save the files, and end the process with a loss. If that fails, raise, and leave it running."""
        files = await self.save_files()
        await self._continue_with(self.life.loss_of(cause, None if files is None else kept_in(files)), then)

    async def give_up(self, cause: str) -> None:
        """End a process whose save has failed. Its files may fit where its memory did not."""
        try:
            await self.end_with_files(cause)
        except WetwareError:
            await self._continue_with(self.life.loss_of(cause, None), Then.RESET)

    @property
    def may_sleep(self) -> bool:
        """Whether sleeping now would neither end nor delay anything."""
        return self.life.may_sleep(time.monotonic(), self.activity())

    async def sleep_if_unused(self) -> None:
        """Put the session to sleep if it `may_sleep`. It then wakes in a new process."""
        if self.may_sleep:
            await self._attempt(Action.SLEEP)
            self.set_timer()

    async def save_files(self) -> SavedSession | None:
        """Save the files with the variables of the last save, whatever runs. Return them, if it can."""
        begun = time.monotonic()
        async with self._saving():
            files = None if await self.place.store_running_files() else await latest_files(self._files)
            if self._is_unsaved(files):
                self.life.note_change(begun)
                await self._store(files, Then.RUN, None)
        self.life.files_saved(begun)
        return files

    async def _store_files(self, files: SavedSession | None, then: Then = Then.RUN) -> None:
        if files is not None and (not self.place.has_record or self._is_unsaved(files)):
            async with self._saving():
                await self._store(files, then, None)

    async def changed_files(self) -> SavedSession | None:
        """Return the current files with the variables of the last save, or None if that has these files."""
        files = await latest_files(self._files)
        return files if self._is_unsaved(files) else None

    def _is_unsaved(self, files: SavedSession | None) -> bool:
        return files is not None and differs_from_last_save(self._files, files)

    async def _store(self, snapshot: SavedSession | None, then: Then, save: Save | None) -> None:
        await self.place.store(snapshot, then, save)
        if snapshot is not None:
            self.mark_saved(snapshot)

    def mark_saved(self, snapshot: SavedSession) -> None:
        """Record that the place has this snapshot of the current process."""
        self._files = after_save(self._files, snapshot)

    @contextlib.asynccontextmanager
    async def _saving(self) -> AsyncIterator[None]:
        """Wait for the turn to save, and make a failure known."""
        try:
            async with self.place.slot():
                yield
        except WetwareError as error:
            is_excused = error.error_code == SandboxBusyError.error_code or isinstance(error, ClosedError)
            if self.life.saving is not Saving.NEVER and self.life.state is State.AWAKE and not is_excused:
                if not self.life.save_error:
                    _log.warning("cannot save %s: %r", self.place, str(error))
                self.life.set_save_error(str(error)[:_MAX_ERROR_LENGTH])
            raise
        finally:
            self.set_timer()

    # --- saving on time
    def activity(self, *, has_turn: bool = False) -> Activity:
        """Describe what runs. With `has_turn`, the next snippet waits for the caller."""
        snippets = bool(self.requests.snippets) and not has_turn
        return self.place.refine(
            Activity(snippets=snippets, commands=bool(self.requests.commands()), has_died=self.has_died)
        )

    def set_timer(self) -> None:
        """Plan the next round of saves, after an event of `life`."""
        # Leaving the timer alone makes each snippet faster. An idle time only moves later.
        is_planned = self._timer is not None or self.life.idle == math.inf
        if is_planned and self.life.state is State.AWAKE and self.life.saving is Saving.NEVER:
            return
        due = self.life.next_deadline(self.activity())
        if self._timer is not None:
            if due == self._timer_due:
                return
            self._timer.cancel()
        self._timer_due, delay = due, due - time.monotonic()
        self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer) if due < math.inf else None

    def _on_timer(self) -> None:
        self._timer = None
        self._background(self.place.run_round(self.make_due_saves, self.lock))

    async def give_turn_to_save(self) -> None:
        """Make a checkpoint that is due. One snippet after another would leave its timer no turn."""
        is_due = self.life.saving is not Saving.NEVER and self.life.is_save_due(
            time.monotonic(), self.activity()
        )
        if is_due:
            await uninterrupted(self.place.run_round(partial(self.make_due_saves, has_turn=True), self.lock))

    async def make_due_saves(self, *, has_turn: bool = False) -> None:
        """Carry out one round of the actions that are due. The caller holds `lock`."""
        action = None
        while action := self.life.next_action(time.monotonic(), self.activity(has_turn=has_turn), action):
            await self._attempt(action)
        self.set_timer()

    async def _attempt(self, action: Action) -> None:
        try:
            if action is Action.EXPIRE:
                await self._expire()
            elif action is Action.PUBLISH:
                await self.place.publish()
            elif action is Action.SAVE_FILES:
                await self.save_files()
            elif action is Action.SLEEP:
                await self.save(Then.SLEEP)
            else:  # a save may also prepare its sleep, which no idle pool prevents
                is_last = self.life.is_sleep_due(time.monotonic(), self.activity())
                await self.save(Then.RUN, is_checkpoint=not is_last)
        except WetwareError as error:
            is_busy = error.error_code == SandboxBusyError.error_code
            self.life.failed(action, time.monotonic(), is_busy=is_busy)
        else:
            self.life.succeeded(action)

    async def _expire(self) -> None:
        """Drop an idle session that has no durable place. If it survives crashes, it continues empty."""
        self._files = Untracked()
        if self.life.state is State.AWAKE:
            await self.running.steps.end(Limit("idle", self.life.idle, self.life.idle))
        elif self.life.survives_crashes:
            self.life.lost_files("it was idle for too long")
            await self._let_go(Then.RESET)
        else:
            await self.abandon()
