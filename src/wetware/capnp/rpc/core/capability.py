"""Capabilities and answers: what a call is sent to, and what it gives.

Rules of capabilities:

1. `send` never raises for the callee's reasons and never waits.
2. `target` is None for everything but a promise that has resolved. `resolved` follows targets in a loop and
   shortens the way.
3. `connection` is the connection a capability lives behind, None for everything that is hosted here. It
   decides how a capability is described on the wire: what lives behind the connection that it is sent on
   goes home as itself.
4. A destructor only posts to the agenda.

Rules of answers:

5. An answer settles once, with a content or an error. What came first stays.
6. Settling resolves the pipelined capabilities first, then tells the listeners, then the answers that
   follow it.
7. A peer decides how long a chain of answers is that follow each other: such chains are walked in loops,
   never by recursion, and one that would close into a ring fails instead
   (`tests/capnp/test_core_promises.py`).
8. Listeners are internal and run no user code.
9. A pipelined capability is one object for each path, so that calls through it keep their order.
10. Cancelling takes effect once nothing depends on the results: no call waits for them, no pipelined
    capability is held.
"""

# ruff: noqa: SLF001 - answers look into each other

from __future__ import annotations

from collections import deque
from copy import copy
from typing import TYPE_CHECKING, Any

from wetware.capnp import hooks
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import InternalError, RemoteError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Answer", "BrokenCap", "Cap", "Path", "capability_at", "failed_answer", "ring", "settled_answer"]

Path = tuple[int, ...]
"""Where a capability stands in results: pointer indices from the root struct."""


class Cap(hooks.Hook):
    """The base class of capabilities."""

    __slots__ = ("__weakref__",)

    _weakrefs: object
    target: Cap | None = None
    connection: Connection | None = None

    @property
    def is_promise(self) -> bool:
        """Whether it may still resolve to something else."""
        return False

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        """Start a call."""
        raise NotImplementedError

    def resolved(self) -> Cap:
        """The capability that this one has resolved to, or itself."""
        return self

    def watch(self, watcher: Callable[[Any], object], what: Any) -> None:
        """Queue `watcher(what)` when this promise resolves one step further; no effect on settled ones."""

    def unwatch(self, what: Any) -> None:
        """Undo `watch` for `what`."""


class Answer(hooks.Answer):
    """The base class of answers.

    Attributes:
        content: the results, once `done` without an error.
        failure: why there are none, once `done`.
    """

    __slots__ = ("__weakref__", "_followers", "_inner", "_listeners", "_pipes", "content", "done", "failure")

    _weakrefs: object

    def __init__(self) -> None:
        self.content: Content | None = None
        self.failure: BaseException | None = None
        self.done = False
        self._listeners: list[Callable[[hooks.Answer], None]] | None = None
        self._followers: list[Answer] | None = None
        self._inner: Answer | None = None
        self._pipes: dict[Path, Any] | None = None  # what was pipelined, as the kind of answer keeps it

    def pipe(self, path: Path) -> Cap:
        """As `pipeline`, for one call that is sent at once: the capability is not held."""
        answer = self
        while True:
            known = answer._known(path)
            if known is not None:
                return known
            inner = answer._inner
            if inner is None:
                return answer._make(path)
            answer = inner

    def pipeline(self, path: Path) -> Cap:
        """The promised capability at `path` in the results."""
        return self.pipe(path)

    def cancel(self, *, after_delivery: bool = False) -> None:
        """Cancel the call. `after_delivery`: a call that is still queued is delivered first."""
        answer: Answer | None = self
        while answer is not None:
            answer = None if answer.done else answer._give_up(after_delivery=after_delivery)

    def _known(self, path: Path) -> Cap | None:  # noqa: ARG002 - for subclasses that keep what they made
        """The promise made for `path` earlier, if it exists."""
        return None

    def _make(self, path: Path) -> Cap:
        """Make the promise for `path`."""
        raise NotImplementedError

    def _give_up(self, *, after_delivery: bool) -> Answer | None:
        """Cancel this answer if nothing depends on it; the answer that is to be cancelled next."""
        raise NotImplementedError

    def _waits_for(self) -> Answer | None:
        """The answer that this one depends on."""
        return self._inner

    def leads_to(self, other: Answer) -> bool:
        """Whether this answer depends on `other`."""
        answer: Answer | None = self
        while answer is not None:
            if answer is other:
                return True
            answer = answer._waits_for()
        return False

    def take(self) -> Content:
        if self.failure is not None:
            # a copy: the one kept here would hold the frames that it was raised through, and they this answer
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

    def follow(self, leader: Answer) -> None:
        """Settle with the outcome of `leader`."""
        if leader.done:
            self.settle(leader.content, leader.failure)
        elif leader._followers is None:
            leader._followers = [self]
        else:
            leader._followers.append(self)

    def settle(self, content: Content | None, error: BaseException | None) -> None:
        """The results are `content`, or the call failed with `error`; without effect once settled."""
        answer = self
        rest: deque[tuple[Answer, Content | None]] | None = None
        while True:
            if not answer.done:
                answer.content = content
                answer.failure = error
                answer.done = True
                if answer._pipes is not None or answer._inner is not None:
                    answer._resolve_pipes()
                if answer._listeners is not None:
                    listeners, answer._listeners = answer._listeners, None
                    for listener in listeners:
                        listener(answer)
                if answer._followers is not None:
                    followers, answer._followers = answer._followers, None
                    # a follower gets what its leader made of it: capabilities may stand under an embargo
                    if rest is None:
                        rest = deque()
                    rest.extend([(follower, answer.content) for follower in followers])
            if not rest:
                return
            answer, content = rest.popleft()

    def _resolve_pipes(self) -> None:
        """Resolve every pipelined capability to what the results hold for it; there are some, or `_inner`."""


class _SettledAnswer(Answer):
    """An answer that is settled when it is made."""

    __slots__ = ()

    def _make(self, path: Path) -> Cap:
        return capability_at(self, path)

    def _give_up(self, *, after_delivery: bool) -> Answer | None:
        raise NotImplementedError  # it is done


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


def failed_answer(error: BaseException) -> Answer:
    """An answer that has failed already."""
    answer = _SettledAnswer()
    answer.settle(None, error)
    return answer


def settled_answer(content: Content) -> Answer:
    """An answer that is there already."""
    answer = _SettledAnswer()
    answer.settle(content, None)
    return answer


def ring() -> FailedError:
    """The error of a call whose results depend on themselves."""
    return FailedError("the call's results depend on themselves")


def capability_at(answer: Answer, path: Path) -> Cap:
    """The capability at `path` of a settled answer; a broken one where there is none."""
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
