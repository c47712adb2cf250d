"""Membranes: revocable proxies that check every call, and also wrap the capabilities that calls carry.

    membrane = Membrane(only(methods(Echo, "ping")))
    limited = membrane.wrap(echo)  # hand this out; `membrane.revoke()` ends it and all that it returned

Invariants:

1. Capabilities in params and results are wrapped too, in both directions, so nothing escapes the membrane.
2. Identity is preserved on both sides: a capability that crosses out and back is unwrapped, and one that
   crosses twice has one wrapper.
3. No schema is needed: a call consists of two ids, params and a capability table.
4. Calls keep their order, since a wrapper adds no queue.
5. Revocation is immediate: later calls fail as `disconnected`, calls in flight fail and are cancelled inside,
   and the wrapped capabilities are released.
6. A check that raises an unexpected exception denies the call, so a buggy policy grants nothing. A check that
   returns results answers the call itself, and the call does not cross.
7. A check may return an awaitable, and later calls may then overtake this one. The waiting time is measured
   (`deciding`), so that it can be excluded from time limits.

The model is from M. S. Miller, *Robust Composition* (2006), chapter 9.
"""

from __future__ import annotations

import asyncio
import weakref
from collections.abc import Awaitable, Callable, Iterable
from copy import copy
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeVar, overload

from wetware.base.native import mypyc_attr
from wetware.base.steps import POLL_INTERVAL_SECONDS
from wetware.base.stopwatch import Stopwatch
from wetware.capnp.client import Client, hook_of

# importing it also lets server objects be used as capabilities
from wetware.capnp.rpc import runner as _runner
from wetware.capnp.rpc.core.capability import (
    Answer,
    BrokenCap,
    Cap,
    Path,
    failed_answer,
    settled_answer,
)
from wetware.capnp.rpc.core.local import LocalCall, LocalCap
from wetware.capnp.rpc.core.promise import QueuedAnswer
from wetware.capnp.rpc.exceptions import CallCancelledError, DisconnectedError, FailedError
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from wetware.capnp import hooks
    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.runtime import Server
    from wetware.capnp.wire.message import MessageReader

__all__ = [
    "Check",
    "Crossing",
    "Membrane",
    "deciding",
    "membrane_of",
    "membranes_around",
    "methods",
    "only",
    "unwrap_membranes",
    "unwrap_outer_membrane",
]

C = TypeVar("C", bound=Client)

MAX_NESTING: Final = 100
"""The number of membranes that can wrap one capability. A call recurses through each of them."""


class Crossing:
    """A call that is passing through a membrane (a policy-enforcing proxy).

    Attributes:
        interface_id: the method's interface.
        method_id: the method's ordinal in that interface.
        content: the params; read them with `params`.
        inward: True for a call to a wrapped object. False for a call from a wrapped object to a capability
            that was passed to that object.
        target: the capability that is called.
        membrane: the membrane that the call is crossing.
        results: the results, once they have arrived.
        is_being_read: set by a check while it reads the params in steps. A cancellation waits for that.
    """

    __slots__ = (
        *("content", "interface_id", "inward", "is_being_read", "membrane", "method_id", "results", "target"),
    )

    def __init__(self, interface_id: int, method_id: int, content: Content, inward: bool) -> None:
        self.interface_id = interface_id
        self.method_id = method_id
        self.content = content
        self.inward = inward
        self.results: Content | None = None
        self.is_being_read = False
        self.target: Cap | None = None
        self.membrane: Membrane | None = None

    @property
    def params(self) -> MessageReader:
        """A reader for the call's parameters. Use it as in `crossing.params.root(ParamsClass)`."""
        return self.content.reader()


Check = Callable[[Crossing], "Content | Awaitable[Content | None] | None"]
"""Inspects a call before it crosses.

It raises to deny the call: a `CallError` if the caller should see the reason. It returns None to allow the
call, results to answer it instead, or an awaitable that yields either.
"""


def methods(kind: type[Client], *names: str) -> set[tuple[int, int]]:
    """Look up methods of an interface by their schema names: `only(methods(CapStore, "get"))`.

    Raises:
        LocalError: the interface has no method of such a name.
    """
    known = {info.name: key for key, info in kind.METHODS.items()}
    unknown = sorted(set(names) - set(known))
    if unknown:
        raise LocalError(
            f"{kind.__name__} has no method {', '.join(unknown)}; it has {', '.join(sorted(known))}"
        )
    return {known[name] for name in names}


class _AllowList:
    """An allow list of methods.

    If the membrane has no observer, it checks the list directly, without creating a `Crossing` for each call.
    """

    __slots__ = ("allowed",)

    def __init__(self, methods: set[tuple[int, int]]) -> None:
        self.allowed = frozenset(methods)

    def __call__(self, crossing: Crossing) -> None:
        if crossing.inward and (crossing.interface_id, crossing.method_id) not in self.allowed:
            raise _method_not_permitted_error()


def _method_not_permitted_error() -> FailedError:
    return FailedError("this capability does not permit the method")


def only(methods: set[tuple[int, int]]) -> Check:
    """Return a membrane check that allows only the given methods to be called on wrapped objects.

    `methods` holds (interface id, method id) pairs. All calls from wrapped objects to the outside are
    allowed.
    """
    return _AllowList(methods)


@mypyc_attr(allow_interpreted_subclasses=True)
class Membrane:
    """Wraps capabilities in revocable proxies. Capabilities in their calls and results are wrapped too.

    Args:
        check: decides whether each call is allowed; None allows all calls.
        done: called when each call completes, with the call's `Crossing` and its error or None.
        patient: whether the time spent waiting for checks is excluded from the callers' time limits.

    Attributes:
        calls: the number of calls.
        deciding: the time spent waiting for checks.
        revoked: the error with which all calls fail once the membrane has been revoked.
        under_way: the answers of the calls in flight.
    """

    __slots__ = (
        "_allowed",
        "_check",
        "_done",
        "_wrappers",
        "calls",
        "deciding",
        "patient",
        "revocation_code",
        "revoked",
        "under_way",
    )

    TRANSPARENT: ClassVar[bool] = False
    """Whether `vat.local` finds objects behind this membrane. Never set it on one that checks calls."""
    CHECKS_FRAMES: ClassVar[bool] = False
    """Whether `check` and `done` need no reader for a frame (`core/frames.py`). If not, they get JSON."""

    def __init__(
        self,
        check: Check | None = None,
        *,
        done: Callable[[Crossing, BaseException | None], None] | None = None,
        patient: bool = False,
    ) -> None:
        self._check = check
        self.patient = patient
        self._done = done
        self._allowed = check.allowed if isinstance(check, _AllowList) and done is None else None
        self._wrappers: weakref.WeakValueDictionary[tuple[int, bool], _WrappedCapability] = (
            weakref.WeakValueDictionary()
        )
        self.under_way: set[_ForwardedAnswer | _PendingCheckAnswer] = set()
        self.calls = 0
        self.deciding = Stopwatch()
        self.revocation_code = ""  # the `error_code` of calls after `revoke`
        self.revoked: BaseException | None = None

    @overload
    def wrap(self, capability: C) -> C: ...
    @overload
    def wrap(self, capability: Server) -> Client: ...
    def wrap(self, capability: Client | Server) -> Client:
        """Wrap a capability for use outside, and return a client of the same type.

        A capability that came from outside is unwrapped instead.
        """
        kind = type(capability) if isinstance(capability, Client) else capability._client  # noqa: SLF001 - its kind
        hook = hook_of(capability)
        return kind(None if hook is None else self.wrap_hook(hook))

    def wrap_hook(self, hook: hooks.Hook) -> Cap:
        """Wrap a capability like `wrap`, but given its low-level `Hook` instead of a client."""
        end = hook.resolved()
        if not isinstance(end, Cap):
            raise LocalError(f"cannot wrap a capability of the type {type(end).__name__}")
        return self.wrap_or_unwrap(end, inward=True)

    def wrap_or_unwrap(self, cap: Cap, *, inward: bool) -> Cap:
        """Wrap or unwrap `cap` for use on the other side of the membrane.

        `inward` is true if calls on the returned capability go into the membrane.
        """
        if isinstance(cap, _WrappedCapability) and cap.membrane is self:
            # already wrapped, or returning to its own side
            return cap if cap.inward == inward else cap.inner.resolved()
        if self.revoked is not None:
            return BrokenCap(self.revoked)
        key = (id(cap), inward)
        known = self._wrappers.get(key)
        if known is None:
            depth = cap.depth + 1 if isinstance(cap, _WrappedCapability) else 1
            if depth > MAX_NESTING:
                return BrokenCap(FailedError(f"the capability is wrapped in more than {MAX_NESTING} proxies"))
            known = self._wrappers[key] = _WrappedCapability(self, cap, depth, inward=inward)
        return known

    @property
    def passes_frames(self) -> bool:
        """Whether frames may cross without becoming messages."""
        return self.CHECKS_FRAMES or self._allowed is not None or (self._check is None and self._done is None)

    @property
    def size(self) -> int:
        """The number of wrapped capabilities that are still referenced, in both directions."""
        return len(self._wrappers)

    def wrap_or_unwrap_all(self, content: Content, *, inward: bool) -> Content:
        """Return the content with `wrap_or_unwrap` applied to each of its capabilities."""
        caps = content.caps
        if not caps:
            return content
        crossed = copy(content)
        crossed.caps = [
            None if cap is None else self._wrap_or_unwrap_hook(cap, inward=inward) for cap in caps
        ]
        return crossed

    def _wrap_or_unwrap_hook(self, hook: hooks.Hook, *, inward: bool) -> Cap:
        end = hook.resolved()
        if isinstance(end, Cap):
            return self.wrap_or_unwrap(end, inward=inward)
        return BrokenCap(LocalError("an unsupported capability type cannot cross a membrane"))

    def send(
        self, cap: Cap, interface_id: int, method_id: int, content: Content, hints: int, inward: bool
    ) -> Answer:
        """Pass a call through the membrane."""
        self.calls += 1
        crossing = None
        allowed = self._allowed
        if allowed is not None:
            if inward and (interface_id, method_id) not in allowed:
                return failed_answer(_method_not_permitted_error())
        elif self._check is not None or self._done is not None:
            crossing = Crossing(interface_id, method_id, content, inward)
            crossing.target = cap
            crossing.membrane = self
            decided = self._apply_check(crossing)
            if decided is not None:
                if isinstance(decided, Answer):
                    return decided
                return _PendingCheckAnswer(self, crossing, decided, cap, hints)
        return self.passed(crossing, cap, interface_id, method_id, content, hints, inward)

    def passed(
        self,
        crossing: Crossing | None,
        cap: Cap,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        inward: bool,
    ) -> Answer:
        """Forward a call that was allowed."""
        if content.caps:
            content = self.wrap_or_unwrap_all(content, inward=not inward)
        inner = cap.send(interface_id, method_id, content, hints)
        answer = _ForwardedAnswer(self, crossing, inner, inward)
        self.under_way.add(answer)
        if inner.__class__ is LocalCall:
            inner._listeners = [answer.on_forwarded_call_done]  # noqa: SLF001 - as `listen` does for a call just made
        else:
            inner.listen(answer.on_forwarded_call_done)
        return answer

    def _apply_check(self, crossing: Crossing) -> Answer | Awaitable[Content | None] | None:
        """Run the membrane's check on a call.

        Return None if the call is allowed. Otherwise return the call's answer, or an awaitable for a decision
        that is still pending.
        """
        if self._check is not None:
            try:
                results = self._check(crossing)
            except Exception as error:  # noqa: BLE001 - it is logged
                return failed_answer(error_from_failed_check(error))
            if results is not None:
                return results if isinstance(results, Awaitable) else settled_answer(results)
        return None

    def ended(self, crossing: Crossing, error: BaseException | None) -> None:
        """Report a completed call to the membrane's `done` callback."""
        if self._done is not None:
            try:
                self._done(crossing, error)
            except Exception as failure:  # noqa: BLE001 - it is logged, and no part of the call
                _runner.Runner.current().failures.record("a membrane's observer", failure)

    def revoke(self, reason: str = "the capability was revoked") -> None:
        """Disable every capability that this membrane has wrapped, and fail the calls in flight."""
        if self.revoked is not None:
            return
        self.revoked = error = DisconnectedError(reason)
        error.error_code = self.revocation_code
        for wrapper in list(self._wrappers.values()):
            wrapper.inner = BrokenCap(error)
        for answer in list(self.under_way):
            answer.fail_on_revocation(error)

    def expire(self, seconds: float) -> None:
        """Revoke the membrane after this many seconds."""
        asyncio.get_running_loop().call_later(seconds, self.revoke, "the capability has expired")


def deciding(capabilities: Iterable[object]) -> list[Stopwatch]:
    """Return the stopwatches that measure how long calls to these capabilities wait for access checks.

    There is one stopwatch for each enclosing membrane that was created with `patient=True`.
    """
    watches: dict[int, Stopwatch] = {}
    for capability in capabilities:
        hook = hook_of(capability) if isinstance(capability, Client) else None
        cap = None if hook is None else hook.resolved()
        while isinstance(cap, _WrappedCapability):  # membranes can be nested
            if cap.membrane.patient:
                # A leash's membranes share one, whose time would otherwise be excluded several times.
                watches[id(cap.membrane.deciding)] = cap.membrane.deciding
            cap = cap.inner
    return list(watches.values())


def membrane_of(cap: Cap) -> Membrane | None:
    """Return the outermost membrane around `cap`, in either direction, or None if it is not wrapped."""
    return cap.membrane if isinstance(cap, _WrappedCapability) else None


def membranes_around(cap: Cap) -> list[Membrane]:
    """Return the membranes that a call of `cap` enters, starting with the outermost."""
    found = []
    while isinstance(cap, _WrappedCapability):
        if cap.inward:
            found.append(cap.membrane)
        cap = cap.inner.resolved()
    return found


def unwrap_outer_membrane(cap: Cap) -> tuple[Membrane, Cap] | None:
    """Return the outermost membrane around `cap` and the capability inside it, or None if not wrapped."""
    return (cap.membrane, cap.inner) if isinstance(cap, _WrappedCapability) and cap.inward else None


def unwrap_membranes(cap: Cap) -> Cap:
    """Return the capability behind all membranes."""
    while isinstance(cap, _WrappedCapability):
        cap = cap.inner.resolved()
    return cap


def error_from_failed_check(error: Exception) -> WetwareError:
    """Convert an exception from a membrane's check to the error that the caller receives.

    Log the exception if it is unexpected.
    """
    if isinstance(error, WetwareError):
        return error
    _runner.Runner.current().failures.record("a membrane's check", error)
    return FailedError("the call was refused")


class _WrappedCapability(Cap):
    """A proxy for a capability, whose calls are checked by a membrane."""

    __slots__ = ("depth", "inner", "inward", "membrane")

    def __init__(self, membrane: Membrane, inner: Cap, depth: int, *, inward: bool) -> None:
        self.depth = depth
        self.membrane = membrane
        self.inner = inner
        self.inward = inward

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        inner = self.inner
        if inner.__class__ is not LocalCap:
            end = inner.resolved()
            if end is not inner:
                wrapped = self.membrane.wrap_or_unwrap(end, inward=self.inward)
                return wrapped.send(interface_id, method_id, content, hints)
        return self.membrane.send(inner, interface_id, method_id, content, hints, self.inward)

    def probe(self) -> Answer:
        return self.inner.resolved().probe()  # it is not a call of the object, so no check sees or counts it

    def resolved(self) -> Cap:
        inner = self.inner
        if inner.__class__ is LocalCap:
            return self
        end = inner.resolved()
        return self if end is inner else self.membrane.wrap_or_unwrap(end, inward=self.inward)

    def takes_frames(self) -> bool:
        return self.membrane.passes_frames and self.inner.resolved().takes_frames()

    def home_agenda(self) -> CallbackQueue | None:
        return self.inner.home_agenda()

    def original(self) -> Cap | None:
        inner = self.inner.original()
        return inner and self.membrane.wrap_or_unwrap(inner, inward=self.inward)

    def unwrapped(self) -> Cap:
        return self.inner.resolved().unwrapped() if self.membrane.TRANSPARENT else self

    @property
    def is_promise(self) -> bool:
        return self.inner.is_promise

    def watch(self, watcher: Callable[[Any], object], what: Any) -> None:
        self.inner.watch(watcher, what)

    def unwatch(self, what: Any) -> None:
        self.inner.unwatch(what)


class _ForwardedAnswer(Answer):
    """The answer to a call that was forwarded through the membrane."""

    __slots__ = ("_crossing", "_forwarded_answer", "_inward", "_membrane")

    def __init__(self, membrane: Membrane, crossing: Crossing | None, within: Answer, inward: bool) -> None:
        # the base initializer, inlined for speed
        self.content = self.failure = self._listeners = self._followers = self._inner = self._pipes = None
        self.done = False
        self._membrane = membrane
        self._crossing = crossing
        self._inward = inward
        self._forwarded_answer: Answer | None = within

    def is_foreign_thread(self) -> bool:
        inner = self._forwarded_answer
        return inner is not None and inner.is_foreign_thread()

    def on_forwarded_call_done(self, answer: hooks.Answer) -> None:
        """Complete this answer with the outcome of the forwarded call."""
        within = self._forwarded_answer
        if self.done or within is None:
            return
        membrane = self._membrane
        membrane.under_way.discard(self)
        content, error = within.content, answer.failure
        if content is not None and content.caps:
            content = membrane.wrap_or_unwrap_all(content, inward=self._inward)
        self.settle(content, error)
        if self._crossing is not None:
            self._crossing.results = content
            membrane.ended(self._crossing, error)

    def fail_on_revocation(self, error: BaseException) -> None:
        """Fail and cancel the call, because the membrane was revoked."""
        inner, self._forwarded_answer = self._forwarded_answer, None
        self._membrane.under_way.discard(self)
        self.settle(None, error)
        if self._crossing is not None:
            self._membrane.ended(self._crossing, error)
        if inner is not None:
            inner.force_cancel()  # or a call that is still being read would run after the revocation

    def _create_pipelined_cap(self, path: Path) -> Cap:
        inner = self._forwarded_answer
        if inner is None:
            return BrokenCap(self.failure or CallCancelledError("the call was cancelled"))
        return self._membrane.wrap_or_unwrap(inner.pipe(path).resolved(), inward=self._inward)

    def pipeline(self, path: Path) -> Cap:
        inner = self._forwarded_answer
        if inner is None:
            return BrokenCap(self.failure or CallCancelledError("the call was cancelled"))
        return self._membrane.wrap_or_unwrap(inner.pipeline(path).resolved(), inward=self._inward)

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        if self._forwarded_answer is not None:
            self._forwarded_answer.cancel(after_delivery=after_delivery)
        return None

    def _abandon(self) -> Answer | None:
        return self._forwarded_answer


class _PendingCheckAnswer(QueuedAnswer):
    """The answer to a call whose check is still being awaited."""

    __slots__ = ("_cap", "_check_task", "_crossing", "_hints", "_membrane")

    def __init__(
        self,
        membrane: Membrane,
        crossing: Crossing,
        decision: Awaitable[Content | None],
        cap: Cap,
        hints: int,
    ) -> None:
        super().__init__(_runner.Runner.current().agenda)
        self._membrane = membrane
        self._crossing = crossing
        self._cap = cap
        self._hints = hints
        membrane.under_way.add(self)
        membrane.deciding.start()
        self._check_task = asyncio.ensure_future(decision)
        self._check_task.add_done_callback(self._apply_check)

    def _apply_check(self, deciding: asyncio.Future[Content | None]) -> None:
        membrane, crossing = self._membrane, self._crossing
        membrane.deciding.stop()
        membrane.under_way.discard(self)
        if deciding.cancelled():
            self.settle(None, CallCancelledError("the call was cancelled"))
            return
        error = deciding.exception()
        if self.done:
            return
        if isinstance(error, Exception):
            self.settle(None, error_from_failed_check(error))
        elif error is not None:
            self.settle(None, error)
        elif (results := deciding.result()) is not None:
            self.settle(results, None)
        else:
            inner = membrane.passed(
                crossing,
                self._cap,
                crossing.interface_id,
                crossing.method_id,
                crossing.content,
                self._hints,
                crossing.inward,
            )
            self.link(inner)

    def fail_on_revocation(self, error: BaseException) -> None:
        """Fail the call and cancel its check, because the membrane was revoked."""
        self._membrane.under_way.discard(self)
        self.settle(None, error)
        self._check_task.cancel()

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        if self._crossing.is_being_read:
            self._check_task.get_loop().call_later(POLL_INTERVAL_SECONDS, self.cancel)
            return None
        return super()._try_cancel(after_delivery=after_delivery)

    def _abandon(self) -> Answer | None:
        if self._inner is None:
            self._check_task.cancel()
        return super()._abandon()
