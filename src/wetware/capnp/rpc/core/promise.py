"""Local promises, which queue calls until they resolve, and the pending results that contain them.

Invariants:

1. Calls are delivered in the order of sending: first the queued ones, then those sent after the resolution.
2. The queue is flushed from the task queue (`CallbackQueue`), never inside `resolve`.
3. A queued call can be cancelled. That cancels the answer that the promise belongs to, if nothing else
   depends on it.
4. A promise that would resolve to itself breaks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.capnp.rpc.core.agenda import foreign_thread_error
from wetware.capnp.rpc.core.capability import (
    PROBE_INTERFACE,
    Answer,
    BrokenCap,
    Cap,
    Path,
    capability_at,
    cycle_error,
    failed_answer,
)
from wetware.capnp.rpc.exceptions import CallCancelledError, FailedError
from wetware.capnp.wire.message import MessageBuilder

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.agenda import CallbackQueue

__all__ = ["ForwardAnswer", "PromiseBase", "PromiseCap", "QueuedAnswer"]


class PromiseBase(Cap):
    """The base class of promises, which holds the resolved target and the callbacks that wait for it."""

    __slots__ = ("_agenda", "_watchers", "target")

    def __init__(self, agenda: CallbackQueue) -> None:
        self._agenda = agenda
        self.target: Cap | None = None
        self._watchers: dict[int, tuple[Callable[[Any], object], Any]] | None = None

    def resolved(self) -> Cap:
        target = self.target
        if target is None:
            return self
        end = target
        while (further := end.target) is not None:
            end = further
        self.target = end
        return end

    def home_agenda(self) -> CallbackQueue:
        return self._agenda

    @property
    def is_promise(self) -> bool:
        return self.target is None

    def watch(self, watcher: Callable[[Any], object], what: Any) -> None:
        if self.target is not None:
            self._agenda.post(watcher, what)
        else:
            if self._watchers is None:
                self._watchers = {}
            self._watchers[id(what)] = (watcher, what)

    def unwatch(self, what: Any) -> None:
        if self._watchers is not None:
            self._watchers.pop(id(what), None)

    def _resolve_to(self, target: Cap) -> None:
        """Resolve to `target` and notify the watchers."""
        end = target.resolved()
        self.target = BrokenCap(FailedError("the promise resolved to itself")) if end is self else end
        watchers, self._watchers = self._watchers, None
        if watchers is not None:
            for watcher, what in watchers.values():
                self._agenda.post(watcher, what)


class PromiseCap(PromiseBase):
    """A locally created promise for a capability.

    Attributes:
        resolving: whether the promise's target is known. The queued calls may not have been forwarded yet.
        held: whether the promise was handed out, so that it may receive more calls.
        owner: the pending answer that the promise belongs to, until the promise resolves.
    """

    __slots__ = ("_queue", "held", "owner", "resolving")

    def __init__(self, agenda: CallbackQueue, owner: QueuedAnswer | None = None) -> None:
        super().__init__(agenda)
        self._queue: list[tuple[int, int, Content, int, ForwardAnswer]] = []
        self.resolving = False
        self.held = False
        self.owner = owner

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        hook = self.resolved()
        if hook is not self:
            return hook.send(interface_id, method_id, content, hints)
        if self._agenda.is_foreign_thread():
            return failed_answer(foreign_thread_error())
        answer = ForwardAnswer(self._agenda, self)
        self._queue.append((interface_id, method_id, content, hints, answer))
        return answer

    def probe(self) -> Answer:
        if self.target is not None:
            return self.resolved().probe()
        return self.send(PROBE_INTERFACE, 0, MessageBuilder())  # the queued calls are unread

    def resolve(self, target: Cap) -> None:
        """Resolve to `target`; no effect on a resolved promise."""
        if self.resolving:
            return
        self.resolving = True
        self.owner = None
        if self._queue:
            self._agenda.post(self._flush, target)
        else:
            self._resolve_to(target)

    @property
    def waiting(self) -> int:
        """The number of queued calls."""
        return len(self._queue)

    def remove_cancelled_call(self, answer: ForwardAnswer) -> None:
        """Remove a cancelled call from the queue."""
        self._queue = [item for item in self._queue if item[4] is not answer]
        if self.owner is not None and not self._queue:
            self._agenda.post(QueuedAnswer.cancel_if_unused, self.owner)

    def _flush(self, target: Cap) -> None:
        end = target.resolved()
        try:
            # An argument that has resolved to this promise may have earlier calls further back in the queue.
            # If it were sent as `target`, its recipient could overtake them. So it is sent as a promise.
            # Only the last promise of a chain searches, or a peer could have each link scan the same calls.
            if not isinstance(end, PromiseCap | BrokenCap) and self._has_merged_argument():
                self._forward_queue(end)
        finally:
            self._resolve_to(target)
        self._forward_queue(self.resolved())

    def _has_merged_argument(self) -> bool:
        """Return whether a queued call, other than the last, passes something that has resolved to this."""
        for item in self._queue[:-1]:
            for hook in item[2].caps:
                if hook is not None and hook is not self and hook.resolved() is self:
                    return True
        return False

    def _forward_queue(self, target: Cap) -> None:
        queue, self._queue = self._queue, []
        for interface_id, method_id, content, hints, answer in queue:
            is_probe = interface_id == PROBE_INTERFACE
            answer.link(target.probe() if is_probe else target.send(interface_id, method_id, content, hints))


class QueuedAnswer(Answer):
    """The pending results of a call, whose pipelined capabilities are promises created in this vat.

    Attributes:
        cancel_requested: whether the call was cancelled. The cancellation takes effect once nothing depends
            on the results.
    """

    __slots__ = ("_agenda", "cancel_requested")

    def __init__(self, agenda: CallbackQueue) -> None:
        super().__init__()
        self._agenda = agenda
        self.cancel_requested = False

    def is_foreign_thread(self) -> bool:
        return self._agenda.is_foreign_thread()

    def link(self, inner: Answer) -> None:
        """Make this answer complete with the outcome of `inner`.

        The pipelined promises of this answer are redirected to `inner` immediately.
        """
        if inner.depends_on(self):
            self.settle(None, cycle_error())
            return
        self._inner = inner
        if self._pipes is not None:
            for path, pipe in self._pipes.items():
                pipe.resolve(inner.pipeline(path) if pipe.held else inner.pipe(path))
        if self.cancel_requested:
            self._agenda.post(QueuedAnswer.cancel_if_unused, self)
        self.complete_with_outcome_of(inner)

    def pipeline(self, path: Path) -> Cap:
        pipe = self.pipe(path)
        if isinstance(pipe, PromiseCap):
            pipe.held = True
        return pipe

    def _existing_pipelined_cap(self, path: Path) -> Cap | None:
        return None if self._pipes is None else self._pipes.get(path)

    def _create_pipelined_cap(self, path: Path) -> Cap:
        if self.done:
            return capability_at(self, path)
        if self._pipes is None:
            self._pipes = {}
        pipe: Cap = PromiseCap(self._agenda, self)
        self._pipes[path] = pipe
        return pipe

    def cancel_if_unused(self) -> None:
        """Carry out a deferred cancellation if nothing depends on the call any more."""
        if self.cancel_requested:
            self.cancel()

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        self.cancel_requested = True
        if after_delivery and self._inner is None:
            return None
        if self._pipes is not None and any(pipe.waiting or pipe.held for pipe in self._pipes.values()):
            return None
        return self._abandon()

    def _abandon(self) -> Answer | None:
        if self._inner is None:
            self.settle(None, CallCancelledError("the call was cancelled"))
        return self._inner

    def _resolve_pipelined_caps(self) -> None:
        if self._pipes is not None:
            for path, pipe in self._pipes.items():
                if not pipe.resolving:
                    pipe.resolve(capability_at(self, path))


class ForwardAnswer(QueuedAnswer):
    """The answer to a call that is queued in a promise."""

    __slots__ = ("_promise",)

    def __init__(self, agenda: CallbackQueue, promise: PromiseCap) -> None:
        super().__init__(agenda)
        self._promise: PromiseCap | None = promise

    def link(self, inner: Answer) -> None:
        self._promise = None
        super().link(inner)

    def _dependency(self) -> Answer | None:
        return self._inner if self._promise is None else self._promise.owner

    def _abandon(self) -> Answer | None:
        inner = super()._abandon()
        promise, self._promise = self._promise, None
        if promise is not None:
            promise.remove_cancelled_call(self)
        return inner
