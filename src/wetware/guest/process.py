"""A guest's handle to a process, and the description of how a process ended."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.schema.process_capnp import ExitReason
from wetware.schema.process_capnp import Process as ProcessClient
from wetware.spawn.calls.handles import BUILDERS
from wetware.spawn.process import Output, ProcessHandle

if TYPE_CHECKING:
    from wetware.schema.process_capnp import Info

__all__ = ["Ended", "Output", "Process"]

_NODE_LOST_CODE: Final = 0xBFFFFFFF
_LOOKUP_WARNING: Final = (
    'a set or dict finds this kind only as "node_lost", not as "node-lost": '
    'look up `str(kind)`, which is "node_lost", or compare with =='
)


class _NodeLostKind(str):
    """The kind "node_lost". It also equals "node-lost", which is its spelling outside guests.

    The two spellings have different hashes, so no object can be found under both. A lookup therefore warns.
    """

    __slots__ = ()

    def __hash__(self) -> int:
        import warnings  # most programs never get here

        try:  # noqa: SIM105 - `contextlib` would slow the start
            warnings.warn(_LOOKUP_WARNING, RuntimeWarning, stacklevel=2)
        except RuntimeWarning:  # with `-W error`, correct lookups would fail too
            pass
        return str.__hash__(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, str) and str.__str__(other) in ("node_lost", "node-lost")

    def __ne__(self, other: object) -> bool:
        return not self == other


@dataclass(frozen=True, slots=True)
class Ended:
    """How a process ended.

    Attributes:
        kind: exited, killed, shutdown, linked, limit, trapped or node_lost, which also equals "node-lost".
        code: The exit code if the process exited by itself, otherwise None.
        reason: The full exit reason, as defined by the schema.
    """

    kind: str
    code: int | None
    reason: ExitReason

    @classmethod
    def of(cls, reason: ExitReason) -> Ended:
        kind = _NodeLostKind(reason.which) if reason.which == "node_lost" else reason.which
        return cls(kind, reason.exited if reason.which == "exited" else None, reason)

    @property
    def well(self) -> bool:
        """Whether the process exited with code 0."""
        return self.code == 0

    def __str__(self) -> str:
        reason = self.reason
        match self.kind:
            case "exited":
                return f"exited with code {self.code}"
            case "linked":
                linked = reason.linked
                cause = linked.cause and f" (process {linked.origin}: {linked.cause})"
                return f"ended with process {linked.via}, which it was linked with{cause}"
            case "limit":
                return f"ended at its limit on {reason.limit.which_}"
            case "trapped":
                return f"trapped: {reason.trapped}"
            case "node_lost":
                return "was lost with its node"
            case _:
                return self.kind


class Process(ProcessHandle):
    """A guest's handle to a process: its child, a process that was granted to it, or itself.

    Attributes:
        pid: The pid of a child; 0 for other processes.
        peer: The peer id of its node if it was spawned on a named node or by placement; otherwise empty.
        node_name: That node's `name` metadata, if it has any.
        reason: How it ended, once `monitor` has returned; None until then.
    """

    pid = 0
    peer = node_name = ""
    reason: Ended | None = None

    capability = ProcessHandle.bootstrap

    async def monitor(self) -> Ended:
        """Wait until the process has ended and released its resources, and return how it ended."""
        try:
            self.reason = Ended.of((await self.client.reason()).reason)
        except DisconnectedError:
            if not self.peer:
                raise
            self.reason = self.reason or Ended.of(ExitReason.new(node_lost=self.peer))
        await self._wait_for_last_output()
        return self.reason

    async def wait(self) -> int:
        """Wait until the process has ended, and return its exit code, or the number of its exit reason."""
        try:
            return await super().wait()
        except DisconnectedError:
            if not self.peer:
                raise
            return _NODE_LOST_CODE

    def __repr__(self) -> str:
        return f"<process {self.pid or '?'}{self.peer and '@'}{self.node_name or self.peer}>"

    async def info(self) -> Info:
        """Return a snapshot of the process's status."""
        return (await self.client.info()).info

    async def write(self, content: bytes) -> None:
        """Write to the process's stdin, which must be a pipe. Waits while the pipe is full."""
        await self.stdin.write(content)

    async def write_eof(self) -> None:
        """Close the process's stdin."""
        await self.stdin.write_eof()


if sys.platform == "wasi":
    BUILDERS["process"] = lambda arrival: Process(ProcessClient(hook_of(arrival.capability)))
