"""Client sessions: track the processes that a client, or a guest of another node, spawns on this node.

Invariants:

1. No process is orphaned. A process spawned through a client session is killed when neither the session's
   `Executor` nor the process's own `Process` capability is held any more. A lost connection, or the exit of a
   guest, releases every capability that it held.
2. A detached process belongs to the node and keeps running, still on behalf of its account.
3. A revoked session rejects every call with the same message. All of the account's processes and their
   descendants are killed, even detached ones: they outlive a connection, but not the account's access.
4. A pid carries no authority. A parent pid sent by the other side is ignored, since it may refer to a process
   on the sender's node.
5. A process's limits never exceed those of its account, and it has at least the account's isolation,
   however it was spawned.

Tested in `tests/client/test_remote.py`.
"""

from __future__ import annotations

import logging
import weakref
from typing import TYPE_CHECKING, Final

from wetware.process.stimuli import Kill
from wetware.wasm.limits import DEFAULT_LIMITS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.cluster.core.policy import Isolation
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.process import Process
    from wetware.process.entry import Entry
    from wetware.process.owner import Owner
    from wetware.wasm.limits import Limits

__all__ = ["ClientSession"]

log: Final = logging.getLogger("wetware.services")


class ClientSession:
    """The processes that one session has spawned, and the references that keep them alive.

    Args:
        account: the account on whose behalf the session acts; None for the node itself.
        owner: the owner of the processes that are spawned through the session.
        limits: the maximum limits of each such process.
        blobs: the maximum bytes of blobs that the account may pin here; None for no limit.
        isolation: the least isolation of each such process.

    Attributes:
        account, owner, limits, blobs, isolation: as passed to the constructor.
        for_program: whether a program has requested the session.
        is_operator: whether the session may see other accounts' work (`Grant.is_operator`).
    """

    __slots__ = (
        "_executors",
        "_holders",
        "account",
        "blobs",
        "for_program",
        "is_operator",
        "isolation",
        "limits",
        "owner",
    )

    def __init__(
        self,
        account: PeerId | None = None,
        owner: Owner | None = None,
        limits: Limits = DEFAULT_LIMITS,
        blobs: int | None = None,
        isolation: Isolation = "shared",
    ) -> None:
        self.account = account
        self.owner = owner
        self.limits = limits
        self.blobs = blobs
        self.isolation = isolation
        self.for_program = False
        self.is_operator = False
        self._executors = 0
        # process spawned through this session -> number of live capabilities to it, or None if it is detached
        self._holders: weakref.WeakKeyDictionary[Process, int | None] = weakref.WeakKeyDictionary()

    def narrowed(self) -> ClientSession:
        """Return a new session for the same account, which can access only the processes that it spawns."""
        narrowed = ClientSession(self.account, self.owner, self.limits, self.blobs, self.isolation)
        narrowed.for_program = self.for_program
        return narrowed

    # --- processes ---
    def record_spawned_process(self, process: Process, *, detached: bool) -> None:
        """Record a process that was spawned through this session."""
        self._holders[process] = None if detached else 0

    def owns_process(self, entry: Entry) -> bool:
        """Return whether a process was spawned through this session, or descends from one that was."""
        return any(entry.is_in_subtree_of(process.entry) for process in self)

    def __iter__(self) -> Iterator[Process]:
        """Iterate over the live processes that were spawned through this session."""
        return (process for process in list(self._holders) if process.entry.what is not None)

    # --- reference counting ---
    def acquire_executor(self) -> None:
        """Count one more executor capability that is held through this session."""
        self._executors += 1

    def release_executor(self) -> None:
        """Drop a reference to one of this session's executors.

        Dropping the last reference kills every process that has no reference of its own. It also kills a
        child of another node's process, or siblings that hold each other would outlive their parent.
        """
        self._executors -= 1
        if not self._executors:
            for process, holders in list(self._holders.items()):
                if holders == 0 or (holders and process.lineage and process.lineage.parent):
                    self._kill_abandoned_process(process)

    def acquire_process(self, process: Process) -> None:
        """Add a reference to a process."""
        holders = self._holders.get(process)
        if holders is not None:
            self._holders[process] = holders + 1

    def release_process(self, process: Process) -> None:
        """Drop a reference to a process.

        The process is killed once the client references neither the process nor any executor of this session.
        """
        holders = self._holders.get(process)
        if holders is not None:
            self._holders[process] = holders - 1
            if holders == 1 and not self._executors:
                self._kill_abandoned_process(process)

    def _kill_abandoned_process(self, process: Process) -> None:
        if process.entry.live:
            whose = self.account or "this node"
            log.info("killing process %d of %s: it and its session are no longer held", process.pid, whose)
            process.executor.apply(Kill(process.entry))
