"""An outgoing call and its pipelined promises. The invariants are described in `questions.py`."""

from __future__ import annotations

import weakref
from contextlib import suppress
from copy import copy
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import Answer, BrokenCap, Path, capability_at, cycle_error
from wetware.capnp.rpc.core.remote import PipelinedCap
from wetware.capnp.rpc.core.wire import RECEIVER_ANSWER, RECEIVER_HOSTED, Descriptor
from wetware.capnp.rpc.exceptions import CallCancelledError
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Question"]

_RECEIVER_KINDS = (RECEIVER_HOSTED, RECEIVER_ANSWER)


class Question(Answer):
    """The state of an outgoing call (a "question" in Cap'n Proto).

    Attributes:
        id: the question id.
        exports: the descriptors of the capabilities in its params.
        finished: whether its `Finish` was sent.
        interface_id: the interface that was called; 0 if the request is not a call.
        is_frame: whether the call was sent as a frame.
        is_forwarded: whether the call came from a connection, to which its results will go.
        returned: whether its `Return` was received.
        tail: whether this is a tail call, whose results the peer uses to answer one of its own calls.
    """

    __slots__ = (
        "_connection",
        "_descriptors",
        "_resolved_pipes",
        "_used",
        "exports",
        "finished",
        "id",
        "interface_id",
        "is_forwarded",
        "is_frame",
        "returned",
        "tail",
    )

    def __init__(self, connection: Connection, number: int, exports: Sequence[Descriptor]) -> None:
        # the base initializer, inlined for speed
        self.content = self.failure = self._listeners = self._followers = self._inner = self._pipes = None
        self.done = False
        self._connection = connection
        self._descriptors: Sequence[Descriptor] = ()
        self._used: set[Path] | None = None
        self._resolved_pipes: dict[Path, Cap] | None = None
        self.id = number
        self.interface_id = 0
        self.exports = exports
        self.finished = False
        self.returned = False
        self.tail = self.is_forwarded = self.is_frame = False

    def is_foreign_thread(self) -> bool:
        return self._connection.agenda.is_foreign_thread()

    def _existing_pipelined_cap(self, path: Path) -> Cap | None:
        if self._pipes is not None:
            ref = self._pipes.get(path)
            cap: PipelinedCap | None = ref() if ref is not None else None
            if cap is not None:
                return cap
        return None if self._resolved_pipes is None else self._resolved_pipes.get(path)

    def _create_pipelined_cap(self, path: Path) -> Cap:
        if self.done:
            return capability_at(self, path)
        if self._pipes is None:
            self._pipes = {}
        cap = PipelinedCap(self._connection, self, path)
        cap.used = self._used is not None and path in self._used
        self._pipes[path] = weakref.ref(cap)
        return cap

    def mark_used(self, path: Path) -> None:
        """Remember that a call was sent through the promise at `path`."""
        if self._used is None:
            self._used = set()
        self._used.add(path)

    def settle_as_tail_call(self) -> None:
        """Tell the listeners of this tail call that its results go elsewhere and will not arrive here.

        The call's pipelined promises still send their calls to the peer, and keep working.
        """
        pipes, self._pipes = self._pipes, None
        self.settle(None, CallCancelledError("the results were redirected by a tail call"))
        self._pipes = pipes

    def on_promise_collected(self, callback: Callable[[object], None]) -> bool:
        """Register `callback` to run, in any thread, when a pipelined promise is garbage collected.

        Return False if no promise is referenced any more.
        """
        pipes = self._pipes or {}
        for path, ref in pipes.items():
            cap = ref()
            if cap is not None:
                pipes[path] = weakref.ref(cap, callback)
                return True
        self._pipes = None  # an earlier callback refers to this question
        return False

    def _take_pipelined_promises(self) -> list[PipelinedCap]:
        """Remove and return the pipelined promises that must be resolved.

        These are the promises that are still referenced, or through which calls were sent.
        """
        pipes, self._pipes = self._pipes, None
        if pipes is None:
            return []
        found = []
        for path, ref in pipes.items():
            cap = ref()
            if cap is None and self._used is not None and path in self._used:
                cap = PipelinedCap(self._connection, self, path)
                cap.used = True
            if cap is not None and cap.target is None:
                found.append(cap)
        return found

    def _resolve(self, cap: PipelinedCap, target: Cap) -> Cap:
        """Resolve a pipelined promise to a local capability, with an embargo if needed."""
        cap.resolve(target, target_is_local=True)
        if self._resolved_pipes is None:
            self._resolved_pipes = {}
        end = self._resolved_pipes[cap.path] = cap.resolved()
        return end

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:  # noqa: ARG002 - it was delivered to the wire
        if self._inner is not None:
            return self._inner
        if self.finished or self.tail:
            return None
        if self._pipes is None or not any(ref() is not None for ref in self._pipes.values()):
            self._connection.questions.finish(self)
            self.settle(None, CallCancelledError("the call was cancelled"))
        return None

    def _resolve_pipelined_caps(self) -> None:
        if self._inner is not None:
            self._embargo_result_capabilities()
            return
        if self._pipes is None:
            return
        for cap in self._take_pipelined_promises():
            target = capability_at(self, cap.path)
            index = None
            if not isinstance(target, BrokenCap) and self.content is not None:
                index = self.content.cap_index(cap.path)
            if (
                index is None
                or index >= len(self._descriptors)
                or self._descriptors[index][0] not in _RECEIVER_KINDS
            ):
                cap.resolve(target, target_is_local=False)
            elif self.content is not None:
                # readers of the results must get the embargoed capability too
                self.content.caps[index] = self._resolve(cap, target)

    def _embargo_result_capabilities(self) -> None:
        """Replace the capabilities in the results with promises that delay new calls, to keep calls in order.

        Otherwise a new call on a result capability could overtake earlier calls that the peer is still
        sending back.
        """
        if self.content is None or not self._resolved_pipes:
            return
        content = copy(self.content)
        content.caps = list(content.caps)
        for path, end in self._resolved_pipes.items():
            with suppress(WetwareError):
                index = content.cap_index(path)
                if index is not None and index < len(content.caps):
                    content.caps[index] = end
        self.content = content

    def adopt_outcome(self, inner: Answer) -> None:
        """Complete this question with the outcome of `inner`, a call that the peer made to this vat."""
        if inner.depends_on(self):
            self.settle(None, cycle_error())
            return
        self._inner = inner
        for cap in self._take_pipelined_promises():
            self._resolve(cap, inner.pipeline(cap.path))
        self.complete_with_outcome_of(inner)

    def set_results(self, content: Content, descriptors: Sequence[Descriptor]) -> None:
        """Complete the call with its results."""
        self._descriptors = descriptors
        self.settle(content, None)

    @property
    def is_unreferenced(self) -> bool:
        """Whether the call is still outstanding, but nothing is waiting for its results."""
        return not (self.returned or self.finished or self.tail or self._listeners or self._followers)
