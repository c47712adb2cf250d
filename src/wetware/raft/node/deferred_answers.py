"""Responds to an RPC call when a later event occurs, without creating a task that waits for the event.

A member can have thousands of calls in flight that each end with one event, such as an item being applied. A
task per call would cost as much as all the consensus work for it.

Invariants:

1. Every caller gets one response. A caller that has disconnected costs nothing.
2. Errors reach the caller as from any handler: a type and one line (see `exceptions`).
3. Callers that are answered together are independent: if one cancels, the others are unaffected.

Tests: `tests/raft/test_node_rpc.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, cast

from wetware.capnp.rpc.exceptions import call_error, encode_error_for_peer
from wetware.capnp.runtime import outcome
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content, Context
    from wetware.capnp.wire.builder import StructBuilder

__all__ = ["AnswerBatch", "DeferredAnswer"]

_EMPTY_RESULTS: Final = MessageBuilder()
"""Shared default results, which are never modified."""


class DeferredAnswer:
    """An RPC call that will be answered later. It can serve as a request's `OutcomeReceiver`, like a future.

    Args:
        context: the call, whose handler returns `LATER`.
        kind: the builder class of the method's results.
        results: converts the request's outcome to the fields of the results, or to None for the defaults.
    """

    __slots__ = ("_context", "_kind", "_results")

    def __init__(
        self,
        context: Context,
        kind: type[StructBuilder],
        results: Callable[[Any], dict[str, Any] | None],
    ) -> None:
        self._context = context
        self._kind = kind
        self._results = results

    def done(self) -> bool:
        """Return whether the call was answered or cancelled."""
        return self._context.done

    def set_result(self, value: Any) -> None:
        """Answer the call with the outcome of the request."""
        try:
            fields = self._results(value)
        except WetwareError as error:
            self.set_exception(error)
        else:
            content = _EMPTY_RESULTS if fields is None else cast("Content", outcome(self._kind, fields))
            self._context.finish(content, None)

    def set_exception(self, error: WetwareError) -> None:
        """Answer the call with an error."""
        self._context.finish(None, call_error(*encode_error_for_peer(error)))


class AnswerBatch:
    """A group of RPC calls that are answered together.

    The first call receives the actual results, and the other calls get empty results. The handlers of the
    calls return `LATER`.
    """

    __slots__ = ("_calls",)

    def __init__(self) -> None:
        self._calls: list[Context] = []

    def __len__(self) -> int:
        return len(self._calls)

    def add(self, context: Context) -> None:
        """Add a call."""
        self._calls.append(context)

    @property
    def has_waiters(self) -> bool:
        """Whether the batch's first call is still waiting: neither answered nor known to be cancelled."""
        return not self._calls[0].done

    def answer(self, content: Content | None = None) -> None:
        """Answer all calls."""
        for context in self._calls:
            context.finish(content or _EMPTY_RESULTS, None)
            content = None
