"""The state machine for links between processes on two nodes. It runs on the coordinator, and does no I/O.

A link has two ends, one on each node. Either node can be asked to link or unlink at any time, over
connections that may be lost. Eventually both ends must exist, or neither.

Invariants:

1. The node with the smaller key coordinates all links between the two nodes. The other node forwards its
   requests there.
2. Requests for one pair are handled in order, one at a time. The next starts only after the other node has
   responded or is lost, so both nodes see the same order.
3. Between steps, this node has its end if and only if the other node has one, or the connection to that end
   is lost. When linking, the local end is created first: if that fails, the other node was never involved,
   and if the other node refuses, the rollback is local. When unlinking, the local end is removed last, so a
   failed unlink leaves the pair linked.
4. If the connection is lost during a step, the state of the other end is unknown. The local process is then
   killed; if the other end exists, the loss kills that process too.
5. The other node creates and removes its end within the call, and distinguishes successive ends. A late
   removal, from a connection that has since been lost, finds a different end or none, and does nothing.
6. A request that has started runs to completion even if its caller stops waiting. One that has not started is
   dropped with its caller. So there are at most as many queued requests as callers, and one step per pair.

Tested in `tests/host/test_link_pairs.py`, with transcripts and a simulation of two nodes.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Generic, TypeVar

from wetware.errors import InternalError

if TYPE_CHECKING:
    from collections.abc import Hashable

__all__ = [
    "CompleteRequest",
    "CreateLink",
    "Instruction",
    "KillLinkedProcess",
    "LinkCoordinator",
    "RemoveLink",
    "RemoveLocalLinkEnd",
]

P = TypeVar("P", bound="Hashable")
T = TypeVar("T", bound="Hashable")


@dataclass(frozen=True, slots=True)
class CreateLink(Generic[P, T]):
    """An action: create both ends of a cross-node process link, and report the outcome.

    This node creates its own end first, and then asks the other node to create the other end.

    Attributes:
        pair: the two processes.
        token: identifies the request.
    """

    pair: P
    token: T


@dataclass(frozen=True, slots=True)
class RemoveLink(Generic[P]):
    """An action: ask the other node to remove its end of a process link, and report the outcome."""

    pair: P


@dataclass(frozen=True, slots=True)
class RemoveLocalLinkEnd(Generic[P]):
    """An action: remove this node's end of a process link, if that end exists."""

    pair: P


@dataclass(frozen=True, slots=True)
class KillLinkedProcess(Generic[P]):
    """An action: remove this node's end of a link and kill the local process.

    This is needed when the connection to the other node is lost.
    """

    pair: P


@dataclass(frozen=True, slots=True)
class CompleteRequest(Generic[T]):
    """An action: complete a link or unlink request, with `error` if the request failed."""

    token: T
    error: Exception | None = None


Instruction = (
    CreateLink[P, T] | RemoveLink[P] | RemoveLocalLinkEnd[P] | KillLinkedProcess[P] | CompleteRequest[T]
)


@dataclass(slots=True)
class _ProcessPairState(Generic[T]):
    """The state of two processes: whether they are linked, the current step, and the queued requests."""

    linked: bool = False
    step: tuple[T, bool] | None = None
    queued: dict[T, bool] = field(default_factory=dict)


class LinkCoordinator(Generic[P, T]):
    """The state of the process pairs whose links this node coordinates.

    A pair is tracked while it is linked or has pending requests. Pairs and tokens can be any hashable values.
    A token identifies one request.
    """

    def __init__(self) -> None:
        self._pairs: dict[P, _ProcessPairState[T]] = {}

    def __len__(self) -> int:
        return len(self._pairs)

    def request(self, pair: P, token: T, *, linked: bool) -> list[Instruction[P, T]]:
        """Queue a request to link or unlink a pair. It gets exactly one `CompleteRequest`, now or later."""
        state = self._pairs.setdefault(pair, _ProcessPairState())
        state.queued[token] = linked
        return self._start_next_step(pair, state)

    def cancel_request(self, pair: P, token: T) -> None:
        """Drop a request whose caller has stopped waiting, unless it has already started."""
        state = self._pairs.get(pair)
        if state is not None:
            state.queued.pop(token, None)

    def on_step_done(self, pair: P, *, stands: bool = True) -> list[Instruction[P, T]]:
        """Handle the other node's confirmation that it has created or removed its end of a process link.

        Args:
            pair: the two processes.
            stands: when linking, whether this node's end of the link still exists. If it does not, the local
                process is exiting.
        """
        state, token, linked = self._finish_step(pair)
        state.linked = linked and stands
        out: list[Instruction[P, T]] = [] if linked else [RemoveLocalLinkEnd(pair)]
        return [*out, CompleteRequest(token), *self._start_next_step(pair, state)]

    def on_step_refused(self, pair: P, error: Exception) -> list[Instruction[P, T]]:
        """Handle a link or unlink step that one of the nodes refused. The other node's state is unchanged."""
        state, token, linked = self._finish_step(pair)
        out: list[Instruction[P, T]] = [RemoveLocalLinkEnd(pair)] if linked else []
        return [*out, CompleteRequest(token, error), *self._start_next_step(pair, state)]

    def on_connection_lost(self, pair: P, error: Exception) -> list[Instruction[P, T]]:
        """Handle a connection loss that happened before the other node responded to a link or unlink step.

        The local process is killed, because the state of the other end is unknown. A link request still
        succeeds, because linking to an unreachable process is treated like linking to one that has exited.
        """
        state, token, linked = self._finish_step(pair)
        state.linked = False
        return [
            KillLinkedProcess(pair),
            CompleteRequest(token, None if linked else error),
            *self._start_next_step(pair, state),
        ]

    def on_local_link_end_removed(self, pair: P) -> None:
        """Record that this node's end of a link is gone, because one of its processes exited or was lost."""
        state = self._pairs.get(pair)
        if state is not None:
            state.linked = False
            self._remove_pair_if_unused(pair, state)

    def _finish_step(self, pair: P) -> tuple[_ProcessPairState[T], T, bool]:
        state = self._pairs.get(pair)
        if state is None or state.step is None:
            raise InternalError(f"no step is in progress for the pair {pair}")
        token, linked = state.step
        state.step = None
        return state, token, linked

    def _start_next_step(self, pair: P, state: _ProcessPairState[T]) -> list[Instruction[P, T]]:
        out: list[Instruction[P, T]] = []
        while state.step is None and state.queued:
            token = next(iter(state.queued))
            linked = state.queued.pop(token)
            if linked == state.linked:
                out.append(CompleteRequest(token))
            else:
                state.step = token, linked
                out.append(CreateLink(pair, token) if linked else RemoveLink(pair))
        self._remove_pair_if_unused(pair, state)
        return out

    def _remove_pair_if_unused(self, pair: P, state: _ProcessPairState[T]) -> None:
        if not state.linked and state.step is None and not state.queued:
            del self._pairs[pair]
