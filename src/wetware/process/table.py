"""The process table: a state machine that takes input events (stimuli) and returns instructions.

Invariants:

1. There is no I/O, clock, randomness or callback: `handle` returns instructions without carrying them out. An
   instruction's outcome arrives as a later stimulus, so nothing recurses, however deep a tree or long a chain
   of links is (test_kill_propagates_down_a_deep_tree, test_kill_propagates_along_a_long_link_chain).
2. Every exit follows the same steps, whatever its cause: `Stop` (confirmed by `Stopped`) -> the reason is
   recorded -> `Release` (confirmed by `Released`) -> the process leaves the table and the tree -> its waits
   are answered, then its monitors -> its linked processes are ended -> its children are ended. A fiber that
   exits by itself starts at `Stopped` (parent-exits, exit-by-itself).
3. The first cause becomes the exit reason. Later causes, and later reports from the fiber, are ignored
   (kill-twice).
4. Requests from an ending process have no effect. Once a process is ending, nothing in its subtree can spawn,
   even though its descendants are ended one by one, so a fork bomb cannot outrun a kill (ending-asks-nothing,
   fork-chain).
5. A refused stimulus changes nothing. A stimulus that violates the engine's protocol raises `InternalError`
   (limits, illegal).
6. Work is proportional to what changes: only `ShutdownAll` visits unrelated processes.

The names in parentheses are transcripts in `tests/process/transcripts/`, or tests in `tests/process/`.
`test_process_histories.py` compares the table with a naive reference model.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.errors import ClosedError, InternalError, WetwareError
from wetware.process.ending import enter_ending_state, start_ending_process
from wetware.process.entry import FIRST_PID, INIT_PID, MAX_PID, Entry, is_live_requester
from wetware.process.errors import (
    EndingError,
    illegal_stimulus_error,
    limit_reached_error,
    not_allowed_on_init_error,
)
from wetware.process.instructions import Instruction, Release, Start
from wetware.process.links import Links
from wetware.process.owner import ACCOUNT_PROCESSES_LIMIT_NAME
from wetware.process.pause import pause, register_pause_handler, resume, start
from wetware.process.reasons import Killed, Shutdown
from wetware.process.recorder import DEFAULT_HISTORY_LENGTH, Recorder
from wetware.process.states import ALIVE, ENDING, EXITED, STARTING
from wetware.process.stimuli import (
    CancelMonitor,
    CancelWait,
    ForeignEnded,
    HandlerRegistered,
    Kill,
    Link,
    LinkForeign,
    Monitor,
    Pause,
    Released,
    Resume,
    ShutdownAll,
    Spawn,
    Started,
    Stimulus,
    Stopped,
    Unlink,
    UnlinkForeign,
    Wait,
)
from wetware.process.views import Row, TreeRow, listing, subtree, tree_rows
from wetware.process.watchers import Watchers

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.process.budget import Budgets
    from wetware.process.states import Activity

__all__ = ["ProcessTable"]

_NO_INSTRUCTIONS: Final[tuple[Instruction, ...]] = ()


class ProcessTable:
    """All processes of one executor.

    Args:
        max_processes: the maximum number of live processes (ending ones count until they are released). The
            default is below the operating system's limit of about 16,000 to 22,000 fibers in one OS process
            (`vm.max_map_count`).
        max_children: the maximum number of children per process, unless its `Spawn` overrides it. INIT has no
            such limit.
        max_links: the maximum number of links per process, local and remote combined.
        max_monitors: the maximum number of monitors per process.
        max_waits: the maximum number of pending waits per process.
        recorded: the number of recent input events to retain for `transcript`.

    Attributes:
        links: the links, and their limit.
        watchers: the waits and monitors, and their limits.
    """

    def __init__(
        self,
        *,
        max_processes: int = 15_000,
        max_children: int = 1_024,
        max_links: int = 1_024,
        max_monitors: int = 1_024,
        max_waits: int = 1_024,
        recorded: int = DEFAULT_HISTORY_LENGTH,
    ) -> None:
        self.max_processes = max_processes
        self.max_children = max_children
        self.init = Entry(INIT_PID, None, 0.0, None, None)
        self.init.transition_to(ALIVE)
        self.closed = False
        self._recorder = Recorder(recorded)
        self._by_pid: dict[int, Entry] = {}
        self._next_pid = FIRST_PID
        self.links = Links(self.init, max_links)
        self.watchers = Watchers(self.init, max_waits, max_monitors)
        self._handlers: dict[type, Callable[[Any], Sequence[Instruction]]] = {
            Spawn: self._spawn,
            Started: self._on_started,
            Stopped: self._on_stopped,
            Released: self._on_released,
            Kill: self._kill,
            ShutdownAll: self._shutdown_all,
            Pause: self._pause,
            Resume: self._resume,
            HandlerRegistered: self._on_handler_registered,
            Link: self.links.link,
            Unlink: self.links.unlink,
            LinkForeign: self.links.link_foreign,
            UnlinkForeign: self.links.unlink_foreign,
            ForeignEnded: self.links.on_remote_process_ended,
            Wait: self.watchers.wait,
            CancelWait: self.watchers.cancel_wait,
            Monitor: self.watchers.monitor,
            CancelMonitor: self.watchers.cancel_monitor,
        }

    # --- queries --------------------------------------------------------------------------------------

    def __len__(self) -> int:
        """Return the number of processes, excluding the root process (INIT)."""
        return len(self._by_pid)

    def __iter__(self) -> Iterator[Entry]:
        """Iterate over all processes except INIT, in pid order."""
        by_pid = self._by_pid
        return iter([by_pid[pid] for pid in sorted(by_pid)])

    def find(self, pid: int) -> Entry | None:
        """Return the process with this pid (INIT for 1), or None if there is none."""
        return self.init if pid == INIT_PID else self._by_pid.get(pid)

    def snapshot(
        self, activity: Callable[[Entry], Activity] | None = None, *, root: Entry | None = None
    ) -> list[Row]:
        """Return a listing of the processes, with one `Row` for each, ordered by pid.

        Args:
            activity: returns the scheduler's state of an alive process: runnable, running or waiting.
            root: if given, list only this process and its descendants.
        """
        if root is None or root is self.init:
            return listing(self._by_pid.values(), activity)
        return listing((entry for entry, _, _ in subtree(root)), activity)

    def tree(
        self, activity: Callable[[Entry], Activity] | None = None, *, root: Entry | None = None
    ) -> list[TreeRow]:
        """Return the rows of `snapshot` in tree order, with their depths."""
        return tree_rows(root or self.init, activity)

    def transcript(self) -> str:
        """Return the most recent input events as a transcript that can be replayed (see `recorder.py`)."""
        return self._recorder.transcript()

    # --- stimuli --------------------------------------------------------------------------------------

    def handle(self, stimulus: Stimulus) -> Sequence[Instruction]:
        """Handle one input event (stimulus), and return the resulting instructions in order.

        Raises:
            EndingError, InitError, ClosedError, LimitError: the stimulus was refused, as documented on its
                class, and had no effect.
            InternalError: the stimulus violates the engine's protocol. The message describes the process, and
                a note on the exception lists the most recent stimuli.
        """
        handler = self._handlers.get(type(stimulus))
        if handler is None:
            raise InternalError(f"unknown event for the process table: {type(stimulus).__name__}")
        self._recorder.add(stimulus)
        try:
            return handler(stimulus)
        except Exception as error:
            refused = isinstance(error, WetwareError) and not isinstance(error, InternalError)
            self._recorder.record_failure(error, refused=refused)
            if not refused:
                error.add_note(f"the last events of the process table were:\n{self.transcript()}")
            raise

    # --- spawns -----------------------------------------------------------------------------------------

    def validate_spawn(self, stimulus: Spawn) -> Entry:
        """Validate a spawn without performing it, and return the parent that it would get.

        Raises the same errors as `handle` would.
        """
        by_pid = self._by_pid
        by, link_to = stimulus.by, stimulus.link_to
        if self.closed:
            raise ClosedError("cannot spawn: the node is shutting down")
        if by is not None and not by.live:
            raise EndingError(f"cannot spawn: process {by.pid} is ending")
        parent = self._parent(stimulus)
        if not parent.may_spawn:
            ended = "has ended" if parent.state == EXITED else "is ending, or one of its ancestors is"
            raise EndingError(f"process {parent.pid} {ended}; choose another parent")
        if link_to is not None:
            if link_to is self.init:
                raise not_allowed_on_init_error("linked")
            if not link_to.live:
                raise EndingError(f"cannot link to process {link_to.pid}: it is ending")
            self.links.check_limit(link_to)
        if len(by_pid) >= self.max_processes:
            raise limit_reached_error("processes", len(by_pid), self.max_processes, "this node")
        child_count = parent.child_count
        if parent.max_children is not None and child_count >= parent.max_children:
            raise limit_reached_error("children", child_count, parent.max_children, f"process {parent.pid}")
        owner = stimulus.owner or (None if by is None else by.owner)
        if owner is not None and owner.max_processes is not None:
            owned = len(owner.entries)
            if owned >= owner.max_processes:
                raise limit_reached_error(
                    ACCOUNT_PROCESSES_LIMIT_NAME, owned, owner.max_processes, f"the account {owner.name}"
                )
        for budget in self._budgets_for_child(parent, stimulus):
            budget.check_process_limit()
        if stimulus.monitors and len(dict.fromkeys(stimulus.monitors)) > self.watchers.max_monitors:
            raise limit_reached_error(
                "monitors", len(stimulus.monitors), self.watchers.max_monitors, "the new process"
            )
        return parent

    def _parent(self, stimulus: Spawn) -> Entry:
        """Return the parent for a spawn."""
        if stimulus.parent is not None:
            return stimulus.parent
        if stimulus.ppid == INIT_PID:
            return self.init
        # If the parent has exited, the requesting process takes its place. As a child of INIT, the new
        # process would outlive the requester.
        return self._by_pid.get(stimulus.ppid, stimulus.by or self.init)

    def budgets(self, stimulus: Spawn) -> Budgets:
        """Return the budgets that the spawned process would count against."""
        return self._budgets_for_child(self._parent(stimulus), stimulus)

    @staticmethod
    def _budgets_for_child(parent: Entry, stimulus: Spawn) -> Budgets:
        by, own, budgets = stimulus.by, stimulus.budget, parent.budgets
        if by is not None and by.budgets and by.budgets is not budgets:
            budgets = tuple(dict.fromkeys((*budgets, *by.budgets)))
        return budgets if own is None else (*budgets, own)

    def _spawn(self, stimulus: Spawn) -> Sequence[Instruction]:
        parent = self.validate_spawn(stimulus)
        budgets = self._budgets_for_child(parent, stimulus)
        # Nothing below may raise: a refused spawn must leave the table unchanged.
        by_pid = self._by_pid
        pid = self._next_pid
        while pid in by_pid:
            pid = pid + 1 if pid < MAX_PID else FIRST_PID
        self._next_pid = pid + 1 if pid < MAX_PID else FIRST_PID

        max_children = stimulus.max_children
        if max_children is None:
            max_children = self.max_children
        entry = Entry(pid, parent, stimulus.now, stimulus.what, max_children)
        if parent.children is None:
            parent.children = {}
        by_pid[pid] = parent.children[pid] = entry
        entry.monitors = dict.fromkeys(stimulus.monitors) if stimulus.monitors else None
        if stimulus.link_to is not None:
            self.links.link_local_processes(entry, stimulus.link_to)
        owner = stimulus.owner or (None if stimulus.by is None else stimulus.by.owner)
        if owner is not None:
            entry.owner = owner
            owner.entries[entry] = None
        entry.budgets = budgets
        for budget in entry.budgets:
            budget.live += 1
        if stimulus.budget is not None:
            stimulus.budget.root = entry
        self._recorder.record_spawn(entry, stimulus)
        return (Start(entry),)

    def _on_started(self, stimulus: Started) -> Sequence[Instruction]:
        entry = stimulus.entry
        if entry.state == STARTING:
            return start(entry)
        if entry.state == ENDING and entry.reason is None:
            return _NO_INSTRUCTIONS  # the `Started` report raced with our `Stop`
        raise illegal_stimulus_error(stimulus, entry)

    # --- ends -------------------------------------------------------------------------------------------

    def _kill(self, stimulus: Kill) -> Sequence[Instruction]:
        if not is_live_requester(stimulus.by):
            return _NO_INSTRUCTIONS
        if stimulus.entry is self.init:
            raise not_allowed_on_init_error("killed")
        out: list[Instruction] = []
        start_ending_process(stimulus.entry, stimulus.reason, out)
        return out

    def _shutdown_all(self, _stimulus: ShutdownAll) -> Sequence[Instruction]:
        self.closed = True
        reason = Shutdown()
        out: list[Instruction] = []
        for entry in self:
            start_ending_process(entry, reason, out)
        return out

    def _on_stopped(self, stimulus: Stopped) -> Sequence[Instruction]:
        entry = stimulus.entry
        if entry.reason is not None or entry is self.init:
            raise illegal_stimulus_error(stimulus, entry)
        if entry.state == ENDING:
            # The engine's report of the same reason can have a backtrace.
            entry.reason = stimulus.reason if entry.cause in (None, stimulus.reason) else entry.cause
        else:
            entry.reason = stimulus.reason
            enter_ending_state(entry)
        return (Release(entry),)

    def _on_released(self, stimulus: Released) -> Sequence[Instruction]:
        entry = stimulus.entry
        reason, parent = entry.reason, entry.parent
        if reason is None or parent is None or parent.children is None:  # not stopped yet, or gone already
            raise illegal_stimulus_error(stimulus, entry)
        pid = entry.pid
        entry.transition_to(EXITED)
        entry.parent = None
        del self._by_pid[pid], parent.children[pid]
        if entry.owner is not None:
            del entry.owner.entries[entry]
            entry.owner = None
        for budget in entry.budgets:
            budget.live -= 1
            if budget.root is entry:
                budget.root = None
        entry.budgets = ()

        out: list[Instruction] = []
        self.watchers.notify_exit(entry, out)
        self.links.end_linked_processes(entry, out)
        if entry.children:
            killed = Killed(pid)
            orphans = self.init.children = self.init.children or {}
            for child in entry.children.values():
                child.parent = self.init
                orphans[child.pid] = child
                start_ending_process(child, killed, out)
            entry.children = None
        return out

    # --- pause ----------------------------------------------------------------------------------------

    def _pause(self, stimulus: Pause) -> Sequence[Instruction]:
        if not is_live_requester(stimulus.by):
            return _NO_INSTRUCTIONS
        if stimulus.entry is self.init:
            raise not_allowed_on_init_error("paused")
        return pause(stimulus.entry, force=stimulus.force)

    def _resume(self, stimulus: Resume) -> Sequence[Instruction]:
        if not is_live_requester(stimulus.by):
            return _NO_INSTRUCTIONS
        if stimulus.entry is self.init:
            raise not_allowed_on_init_error("resumed")
        return resume(stimulus.entry)

    def _on_handler_registered(self, stimulus: HandlerRegistered) -> Sequence[Instruction]:
        return register_pause_handler(stimulus.entry, present=stimulus.present)
