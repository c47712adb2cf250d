"""The processes of one sandbox as its programs see them: pids, parents, groups, signals and exit statuses.

Invariants:

1. Pids are local to the sandbox, so no signal can reach a process outside it. They are not reused.
2. An exit status is kept until the parent collects it or ends. Orphans keep running, with `NO_PARENT`.
3. The first fatal signal becomes the status. A process that has received one gets no more children, so a fork
   bomb cannot outrun a kill.
4. A process cannot leave its *job*: a process that the root or the host started, with all its descendants.
5. A refused request changes nothing.

`tests/posix/test_process_tree.py` compares random histories with a reference model.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.common.abi import EAGAIN, EINVAL, EPERM
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.core.signals import CATCHABLE, HARMLESS, MAX_SIGNAL, SIGCHLD, signal_set

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["ECHILD", "ESRCH", "NO_PARENT", "ROOT_PID", "Action", "Member", "ProcessTree", "Waited"]

ECHILD: Final = 12
ESRCH: Final = 71
NO_PARENT: Final = 1
ROOT_PID: Final = 42
"""The pid that wasi-libc reports for every process."""
MAX_PID: Final = (1 << 31) - 1
MAX_MEMBERS: Final = 4096
"""The maximum number of processes, including those whose status nobody has collected."""


class Action(NamedTuple):
    """An instruction to end a process by `signal`, or only to wake it if that is 0."""

    pid: int
    signal: int = 0


class Waited(NamedTuple):
    """An ended child, with its wait status and the CPU time of itself and its collected children."""

    pid: int
    status: int
    cpu_ns: int


class Member:
    """The state of one process. Only `ProcessTree` changes it.

    Attributes:
        job: The pid of the first process of its job.
        ignored, caught, pending: Signal sets. Only a caught signal can be pending.
        killed_by: The fatal signal that it has received, or 0.
        status: Its wait status, or None until it has ended.
        started_ns: When it was added, in nanoseconds since 1970.
        cpu_ns: The CPU time of its collected children, and its own once it has ended.
    """

    __slots__ = (
        *("caught", "children", "cpu_ns", "group", "ignored", "job"),
        *("killed_by", "parent", "pending", "pid", "started_ns", "status"),
    )

    def __init__(self, pid: int, started_ns: int) -> None:
        self.pid = self.group = self.job = pid
        self.started_ns = started_ns
        self.parent = NO_PARENT
        self.children: dict[int, Member] = {}
        self.ignored = self.caught = self.pending = self.killed_by = self.cpu_ns = 0
        self.status: int | None = None


class ProcessTree:
    """The processes of one sandbox. A refused request raises `FileError`, with the errno that Linux gives."""

    def __init__(self, now_ns: int = 0) -> None:
        self.root = Member(ROOT_PID, now_ns)
        self.members = {ROOT_PID: self.root}
        self._last_pid = ROOT_PID

    def add(self, parent: Member | None, now_ns: int = 0) -> Member:
        """Add a copy of `parent`, or with None a process of the host's, in a group of its own."""
        is_ending = parent is not None and (parent.killed_by or parent.status is not None)
        if is_ending or len(self.members) >= MAX_MEMBERS or self._last_pid == MAX_PID:
            raise FileError(EAGAIN)
        self._last_pid = pid = self._last_pid + 1
        child = self.members[pid] = Member(pid, now_ns)
        if parent is not None:
            parent.children[pid] = child
            child.parent, child.group = parent.pid, parent.group
            child.ignored, child.caught = parent.ignored, parent.caught
            child.job = pid if parent is self.root else parent.job
        return child

    def remove(self, member: Member) -> None:
        """Forget a process that has no children, without telling its parent."""
        del self.members[member.pid]
        if member.parent != NO_PARENT:
            del self.members[member.parent].children[member.pid]

    def end(self, member: Member, status: int, cpu_ns: int) -> list[Action]:
        """Record that a process has ended."""
        member.status = member.killed_by or status
        member.cpu_ns += cpu_ns
        for child in member.children.values():
            child.parent = NO_PARENT
            if child.status is not None:
                self.remove(child)
        member.children.clear()
        parent = self.members.get(member.parent)
        if parent is None or parent.ignored & signal_set(SIGCHLD):
            self.remove(member)
        return [] if parent is None else self.signal([parent], SIGCHLD) or [Action(parent.pid)]

    def wait(self, parent: Member, pid: int) -> Waited | None:
        """Collect an ended child that `pid` selects, as in `waitpid`. Return None if they all still run."""
        children = _select(parent.children, parent, pid)
        if not children:
            raise FileError(ECHILD)
        for child in children:
            if child.status is not None:
                self.remove(child)
                parent.cpu_ns += child.cpu_ns
                return Waited(child.pid, child.status, child.cpu_ns)
        return None

    def kill(self, sender: Member, pid: int, signal: int) -> list[Action]:
        """Signal the processes that `pid` selects, as in `kill`. -1 spares the sender and the root."""
        targets = _select(self.members, sender, pid)
        if pid == -1:
            targets = [each for each in targets if each not in (sender, self.root)]
        if not targets:
            raise FileError(ESRCH)
        return self.signal(targets, signal)

    def signal_job(self, job: int, signal: int) -> list[Action]:
        """Signal what is left of the job that the process `job` began."""
        return self.signal([each for each in self.members.values() if each.job == job], signal)

    def signal(self, targets: Iterable[Member], signal: int) -> list[Action]:
        """Send a signal, unless it is 0."""
        if not 0 <= signal <= MAX_SIGNAL:
            raise FileError(EINVAL)
        actions, bit = [], signal and signal_set(signal)
        for target in targets:
            if target.status is not None or target.killed_by:
                continue
            if bit & target.caught:
                target.pending |= bit
                actions.append(Action(target.pid))
            elif bit & ~(target.ignored | HARMLESS):
                target.killed_by = signal
                actions.append(Action(target.pid, signal))
        return actions

    def set_dispositions(self, member: Member, ignored: int, caught: int) -> list[Action]:
        """Replace all dispositions. A pending signal that is no longer caught takes its new action."""
        member.ignored = ignored & CATCHABLE
        member.caught = caught & CATCHABLE & ~ignored
        fatal = member.pending & ~(member.caught | member.ignored | HARMLESS)
        member.pending &= member.caught
        return self.signal([member], (fatal & -fatal).bit_length())

    def take_signals(self, member: Member) -> int:
        """Return the pending signals, and clear them."""
        pending, member.pending = member.pending, 0
        return pending

    def group_of(self, asker: Member, pid: int) -> int:
        """Return the group of a process, as `getpgid` does."""
        if (member := self.members.get(pid or asker.pid)) is None:
            raise FileError(ESRCH)
        return member.group

    def set_group(self, asker: Member, pid: int, group: int) -> None:
        """Move the asking process or its child to a group, as `setpgid` does."""
        member = asker if pid in (0, asker.pid) else asker.children.get(pid)
        if group < 0:
            raise FileError(EINVAL)
        if member is None:
            raise FileError(ESRCH)
        if group not in (0, member.pid) and not any(each.group == group for each in self.members.values()):
            raise FileError(EPERM)
        member.group = group or member.pid


def _select(members: dict[int, Member], asker: Member, pid: int) -> list[Member]:
    if pid > 0:
        return [members[pid]] if pid in members else []
    group = -pid or asker.group
    return [each for each in members.values() if pid == -1 or each.group == group]
