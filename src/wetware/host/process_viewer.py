"""Decides who may have a process described, and what that caller learns about other processes.

Invariants:

1. Only a client's own executor describes processes. A process's capability has no such method, and a guest is
   refused with any executor.
2. Only an operator learns the pid or the name of another account's process, on any node.

Tests: `tests/accounts/test_description_access.py`.
"""

from __future__ import annotations

from secrets import compare_digest
from typing import TYPE_CHECKING, Final

from wetware.base.records import record
from wetware.errors import LocalError
from wetware.host.process import Process
from wetware.host.process_stack import ended_error
from wetware.process.description import RelatedProcess

if TYPE_CHECKING:
    from wetware.capnp.wire.message_reader import Sender
    from wetware.host.executor import Executor
    from wetware.host.executor_capability import ExecutorFacade
    from wetware.host.links import RemoteProcessId
    from wetware.host.remote_nodes import RemoteNodes

__all__ = ["Viewer", "find_for_viewer"]

_HIDDEN: Final = RelatedProcess(note="a process of another account")


@record(frozen=True, slots=True)
class Viewer:
    """The caller for whom a description is made.

    Attributes:
        executor, remote_nodes: Those of the node.
        account: The caller's account; None for the program that contains the node.
        is_operator: Whether it may see other accounts' processes, and the host's paths.
    """

    executor: Executor
    remote_nodes: RemoteNodes | None
    account: str | None = None
    is_operator: bool = True

    def may_see(self, account: str | None) -> bool:
        """Return whether the caller may see what belongs to an account; None is the node itself."""
        return self.is_operator or account == self.account

    def address_of(self, process: Process) -> str:
        """Return `PID@PEER`, or `PID` if the node is not in a cluster."""
        node = "" if self.remote_nodes is None else self.remote_nodes.name
        return f"{process.pid}@{node}" if node else str(process.pid)

    def related(self, process: object) -> RelatedProcess:
        """Identify a local process, as far as the caller may see it."""
        if not isinstance(process, Process) or not process.entry.live:
            return RelatedProcess(note="a process that has ended")
        if not self.may_see(process.account_name):
            return _HIDDEN
        return RelatedProcess(self.address_of(process), process.name)

    def linked(self, process: RemoteProcessId) -> RelatedProcess:
        """Identify a linked process on another node, as far as the caller may see it."""
        if self.may_see(process.account):
            return RelatedProcess(str(process))
        return RelatedProcess(note="a process of another account on another node")

    def peer_of(self, sender: Sender | None) -> RelatedProcess:
        """Identify the other end of a connection, given as the sender of its calls."""
        if sender is not None and sender.pid:
            return self.related(self.executor.find(sender.pid))
        if sender is None or sender.account is None:  # nobody has logged in, so this node has dialled
            return RelatedProcess(note="a node, or a program or client behind it")
        peers = None if self.remote_nodes is None else self.remote_nodes.cluster_peers
        if peers is not None and any(sender.account == str(each) for each in peers.peer_ids()):
            return RelatedProcess(note=f"the node {sender.account}, or a program or client behind it")
        if sender.account == self.account:
            return RelatedProcess(note="a client of your account")
        whose = f"the account {sender.account}" if self.is_operator else "another account"
        return RelatedProcess(note=f"a client of {whose}")


def find_for_viewer(
    view: ExecutorFacade, dial_key: bytes, pid: int, created_ms: int
) -> tuple[Process, Viewer]:
    """Return the live process that `Executor.describe` names, and its caller. Raises `LocalError`."""
    session, guests = view.client_session, view.guests
    if (
        session is None
        or session.account is None
        or not view.whole
        # A client can pass its own executor to a guest on any node, but the guest does not get this key.
        or not compare_digest(dial_key, guests.remote_nodes.dial_key(session.account))
    ):
        raise LocalError("programs cannot describe processes: use a client that has logged in to the cluster")
    viewer = Viewer(guests.executor, guests.remote_nodes, str(session.account), session.is_operator)
    process = guests.executor.find(pid) or guests.find_detached(pid)
    # With the time, a handle cannot describe a later process that has the same pid.
    if process is not None and _is_at(process.entry.created, created_ms) and view.is_visible(process.entry):
        if not (viewer.is_operator or guests.owner_of(process.entry) is view.owner):
            raise LocalError(
                f"process {pid} belongs to another account: describing it needs the grant 'all', without a "
                "leash, and a direct connection to its node"
            )
        return process, viewer
    ended = guests.executor.exit_records.find(pid)
    if ended is not None and _is_at(ended.info.created, created_ms) and view.may_read(ended):
        raise ended_error(pid, ended.reason)
    raise LocalError(f"process {pid} has ended, or is not visible to this account: see `ww ps -a`")


def _is_at(seconds: float, milliseconds: int) -> bool:
    return int(seconds * 1000) == milliseconds
