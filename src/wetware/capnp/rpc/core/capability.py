"""The base classes of capabilities (the targets of calls) and of answers (the eventual results of calls).

Invariants of capabilities:

1. `send` never blocks, and reports the callee's errors through the answer.
2. `target` is None except in a resolved promise. `resolved` follows targets iteratively and shortens the
   chain.
3. `connection` is the connection that a capability was imported from, or None if it is local. A capability
   that is sent over its own connection is described as the peer's.
4. A destructor only posts to the agenda.

Invariants of answers:

5. An answer settles once, with a content or an error; the first outcome wins.
6. Settling resolves the pipelined capabilities, then calls the listeners, then settles the followers.
7. A peer controls the length of a chain of followers, so chains are walked without recursion, and one that
   would form a cycle fails (`tests/capnp/test_core_promises.py`).
8. Listeners are internal and run no user code.
9. There is one pipelined capability per path, so that calls through it keep their order.
10. Cancellation takes effect once no call waits for the results and no pipelined capability is held.
"""

# ruff: noqa: SLF001 - answers look into each other

from __future__ import annotations

from collections import deque
from copy import copy
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp import hooks
from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import InternalError, RemoteError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.connection import Connection

__all__ = [
    "PROBE_INTERFACE",
    "Answer",
    "BrokenCap",
    "Cap",
    "Path",
    "answered_probe",
    "capability_at",
    "cycle_error",
    "failed_answer",
    "settled_answer",
]

Path = tuple[int, ...]
"""The position of a capability in results: pointer indices from the root struct."""

PROBE_INTERFACE: Final = 0xD1F0_7C3A_9B64_E215
"""The interface id of a probe (`flow_control.py`). Any implementation answers it, as `unimplemented`."""


class Cap(hooks.Hook):
    """The base class of capabilities."""

    __slots__ = ("__weakref__",)

    target: Cap | None = None
    connection: Connection | None = None

    @property
    def is_promise(self) -> bool:
        """Whether this capability is a promise that has not resolved yet."""
        return False

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        """Start a call."""
        raise NotImplementedError

    def probe(self) -> Answer:
        """Return an answer that settles once the receiver has read the earlier calls. It carries no data."""
        return answered_probe()

    def takes_frames(self) -> bool:
        """Return whether this resolved capability needs no message for a `CallFrame` (`frames.py`)."""
        return False

    def resolved(self) -> Cap:
        """Return the capability that this promise has resolved to, or else `self`."""
        return self

    def home_agenda(self) -> CallbackQueue | None:
        """Return the queue of the event loop to which this capability belongs, if any."""
        return None if self.connection is None else self.connection.agenda

    def original(self) -> Cap | None:
        return None

    def unwrapped(self) -> Cap:
        """Return the capability behind this one if this one is a transparent proxy, or else `self`."""
        return self

    def watch(self, watcher: Callable[[Any], object], what: Any) -> None:
        """Register `watcher`, to be called with the argument `what` after this promise resolves.

        This has no effect if the capability is not a promise.
        """

    def unwatch(self, what: Any) -> None:
        """Remove the callback that `watch` registered with the argument `what`."""


class Answer(hooks.Answer):
    """The base class for the eventual results of a call.

    Attributes:
        content: the results, if the call has completed successfully.
        failure: the error, if the call has failed.
    """

    __slots__ = ("__weakref__", "_followers", "_inner", "_listeners", "_pipes", "content", "done", "failure")

    def __init__(self) -> None:
        self.content: Content | None = None
        self.failure: BaseException | None = None
        self.done = False
        self._listeners: list[Callable[[hooks.Answer], None]] | None = None
        self._followers: list[Answer] | None = None
        self._inner: Answer | None = None
        self._pipes: dict[Path, Any] | None = None  # the pipelined promises; subclasses choose the type

    def pipe(self, path: Path) -> Cap:
        """Return a promise for the capability at `path` in the results, for one immediate use.

        Unlike `pipeline`, this method does not record that the promise may receive further calls.
        """
        answer = self
        while True:
            known = answer._existing_pipelined_cap(path)
            if known is not None:
                return known
            inner = answer._inner
            if inner is None:
                return answer._create_pipelined_cap(path)
            answer = inner

    def pipeline(self, path: Path) -> Cap:
        """Return the promised capability at `path` in the results."""
        return self.pipe(path)

    def cancel(self, *, after_delivery: bool = False) -> None:
        """Cancel the call. With `after_delivery`, a call that is still queued is delivered first."""
        answer: Answer | None = self
        while answer is not None:
            answer = None if answer.done else answer._try_cancel(after_delivery=after_delivery)

    def force_cancel(self) -> None:
        """Cancel the call even if its local pipelined promises are in use. Those promises break."""
        answer: Answer | None = self
        while answer is not None:
            answer = None if answer.done else answer._abandon()

    def _abandon(self) -> Answer | None:
        """Mark this answer as cancelled, or return the inner answer that must be cancelled instead."""
        return self._try_cancel(after_delivery=False)

    def _existing_pipelined_cap(self, path: Path) -> Cap | None:  # noqa: ARG002 - for subclasses that keep what they made
        """Return the existing promise for `path`, if any."""
        return None

    def _create_pipelined_cap(self, path: Path) -> Cap:
        """Create the promise for `path`."""
        raise NotImplementedError

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        """Cancel this answer if nothing depends on it. Return the next answer to cancel, if any."""
        raise NotImplementedError

    def _dependency(self) -> Answer | None:
        """Return the answer that this one depends on."""
        return self._inner

    def depends_on(self, other: Answer) -> bool:
        """Return whether this answer depends on `other`."""
        answer: Answer | None = self
        while answer is not None:
            if answer is other:
                return True
            answer = answer._dependency()
        return False

    def take(self) -> Content:
        if self.failure is not None:
            # Raising the stored error would create a cycle: error, traceback frames, this answer.
            raise copy(self.failure)
        if self.content is None:
            raise InternalError("an answer was read before it arrived")
        return self.content

    def listen(self, listener: Callable[[hooks.Answer], None]) -> None:
        if self.done:
            listener(self)
        elif self._listeners is None:
            self._listeners = [listener]
        else:
            self._listeners.append(listener)

    def complete_with_outcome_of(self, leader: Answer) -> None:
        """Complete this answer when the answer `leader` completes, with the same results or error."""
        if leader.done:
            self.settle(leader.content, leader.failure)
        elif leader._followers is None:
            leader._followers = [self]
        else:
            leader._followers.append(self)

    def settle(self, content: Content | None, error: BaseException | None) -> None:
        """Complete the call: with the results in `content` if it succeeded, or with `error` if it failed.

        This has no effect if the call has already completed.
        """
        answer = self
        rest: deque[tuple[Answer, Content | None]] | None = None
        while True:
            if not answer.done:
                answer.content = content
                answer.failure = error
                answer.done = True
                if answer._pipes is not None or answer._inner is not None:
                    answer._resolve_pipelined_caps()
                if answer._listeners is not None:
                    listeners, answer._listeners = answer._listeners, None
                    for listener in listeners:
                        listener(answer)
                if answer._followers is not None:
                    followers, answer._followers = answer._followers, None
                    # followers get the leader's content, whose capabilities may have been embargoed
                    if rest is None:
                        rest = deque()
                    rest.extend([(follower, answer.content) for follower in followers])
            if not rest:
                return
            answer, content = rest.popleft()

    def _resolve_pipelined_caps(self) -> None:
        """Resolve the pipelined capabilities. Called only if `_pipes` or `_inner` is set."""


class _SettledAnswer(Answer):
    """An answer that already has its results or error when it is created."""

    __slots__ = ()

    def _create_pipelined_cap(self, path: Path) -> Cap:
        return capability_at(self, path)

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        raise NotImplementedError  # never called on a settled answer


class BrokenCap(Cap):
    """A capability whose calls all fail with one error."""

    __slots__ = ("error",)

    def __init__(self, error: BaseException) -> None:
        self.error = error

    def send(
        self,
        interface_id: int,  # noqa: ARG002 - the signature is the hook's
        method_id: int,  # noqa: ARG002
        content: Content,  # noqa: ARG002
        hints: int = 0,  # noqa: ARG002
    ) -> Answer:
        return failed_answer(self.error)

    def takes_frames(self) -> bool:
        return True


def failed_answer(error: BaseException) -> Answer:
    """Return an answer that has already failed."""
    answer = _SettledAnswer()
    answer.settle(None, error)
    return answer


def settled_answer(content: Content) -> Answer:
    """Return an answer that already has its results."""
    answer = _SettledAnswer()
    answer.settle(content, None)
    return answer


def answered_probe(*, is_patient: bool = False) -> Answer:
    """Return the answer to a probe that has nothing to wait for. Only a patient receiver's has results."""
    if is_patient:
        return settled_answer(MessageBuilder())
    return failed_answer(
        UnimplementedError(f"the object does not implement the interface {PROBE_INTERFACE:#x}")
    )


def cycle_error() -> FailedError:
    """Return the error for a call whose results depend on themselves."""
    return FailedError("the call's results depend on themselves")


def capability_at(answer: Answer, path: Path) -> Cap:
    """Return the capability at `path` in the results of a completed call.

    If there is no such capability, return a broken capability, whose calls all fail.
    """
    if answer.failure is not None:
        return BrokenCap(answer.failure)
    content = answer.content
    if content is None:
        return BrokenCap(FailedError("the call has no results"))
    try:
        index = content.cap_index(path)
    except RemoteError as error:
        return BrokenCap(FailedError(str(error)))
    except WetwareError as error:
        return BrokenCap(error)
    hook = content.caps[index] if index is not None and index < len(content.caps) else None
    if hook is None:
        return BrokenCap(FailedError("called a null capability"))
    if not isinstance(hook, Cap):
        return BrokenCap(InternalError("the results contain an unsupported hook type"))
    return hook
