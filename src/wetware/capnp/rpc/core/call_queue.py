"""The records of flow control: waiting calls, and their queues.

The invariants are described in `flow_control.py`.
"""

from __future__ import annotations

import weakref
from collections import OrderedDict
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.promise import QueuedAnswer

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.capability import Answer
    from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise
    from wetware.capnp.rpc.core.room import Shortage

__all__ = ["CallQueue", "SentCall", "WaitingCall"]


class CallQueue:
    """The waiting and the running calls of one remote capability.

    Attributes:
        is_patient: whether a probe has shown that the receiver queues the calls that it has read.
        is_probing: whether a probe is in flight.
        key: the capability's `id`.
        needs_probe: whether a stalled connection needs to know that the running calls were read.
        reference: the capability. A strong reference would keep the call of a pipelined one from being
            cancelled.
        running: the number of counted calls in progress.
        seconds: how long calls have been waiting since a running one has ended.
        shortage: what the first waiting call waits for, if the connection is full.
        unread: those of the running calls that the receiver may not have read.
        unread_bytes: their total size.
        waiting: the calls that have not been sent, oldest first.
    """

    __slots__ = (
        *("is_patient", "is_probing", "key", "needs_probe", "reference", "running", "seconds", "shortage"),
        *("unread", "unread_bytes", "waiting"),
    )

    def __init__(self, cap: ImportCap | RemotePromise) -> None:
        self.is_patient = False
        self.is_probing = False
        self.key = id(cap)
        self.needs_probe = False
        self.reference = weakref.ref(cap)
        self.running = 0
        self.seconds = 0
        self.shortage: Shortage | None = None
        self.unread: set[SentCall] = set()
        self.unread_bytes = 0
        self.waiting: OrderedDict[WaitingCall, None] = OrderedDict()

    def capability(self) -> ImportCap | RemotePromise | None:
        """Return the capability, unless it was released or has resolved. Its address is then invalid."""
        cap = self.reference()
        return cap if cap is not None and cap.target is None else None

    def mark_unread(self, call: SentCall) -> None:
        """Count a call that has just been sent."""
        self.unread.add(call)
        self.unread_bytes += call.size

    def mark_read(self, call: SentCall) -> None:
        """Record that the receiver has read a call. Idempotent."""
        if call in self.unread:
            self.unread.remove(call)
            self.unread_bytes -= call.size

    def wait_for(self, shortage: Shortage | None) -> None:
        """Join the queues that wait for `shortage`, or keep the place among them. None leaves them."""
        if shortage is not self.shortage:
            if self.shortage is not None:
                del self.shortage.queues[self]
            if shortage is not None:
                shortage.queues[self] = None
            self.shortage = shortage


class SentCall:
    """A call in progress, as flow control counts it."""

    __slots__ = ("queue", "size")

    def __init__(self, queue: CallQueue, size: int) -> None:
        self.queue = queue
        self.size = size


class WaitingCall(QueuedAnswer):
    """An entry of a queue, and the answer to its call. Without params or an action, it is a probe.

    Attributes:
        action: sends a message that must follow the earlier calls, if this entry is not a call.
        cap: the target, which must not be released while the call waits.
        handoffs: the promises of the handoffs for which the call still waits, at most until `last_tick`.
    """

    __slots__ = (
        "_has_only_gates",
        "_on_cancelled",
        "action",
        "cap",
        "handoffs",
        "hints",
        "interface_id",
        "last_tick",
        "method_id",
        "params",
        "queue",
        "size",
    )

    def __init__(
        self,
        agenda: CallbackQueue,
        cap: ImportCap | RemotePromise,
        queue: CallQueue,
        on_cancelled: Callable[[WaitingCall], None],
    ) -> None:
        super().__init__(agenda)
        self._on_cancelled = on_cancelled
        self.action: Callable[[], None] | None = None
        self.cap: ImportCap | RemotePromise | None = cap
        self.queue = queue
        self.interface_id = 0
        self.method_id = 0
        self.params: Content | None = None
        self.hints = 0
        self.size = 0
        self._has_only_gates = False
        self.handoffs: list[Cap] = []
        self.last_tick = 0

    def await_handoffs(self, handoffs: list[Cap]) -> None:
        """Wait for these handoffs, which are all that now hold calls of the capabilities in the params."""
        caps = (
            [] if self.params is None else [hook.resolved() for hook in self.params.caps if hook is not None]
        )
        self.handoffs = handoffs
        # A promise may later pass its own queued calls to a newer gate.
        self._has_only_gates = not any(isinstance(cap, Cap) and cap.is_promise for cap in caps)

    @property
    def is_past_gates(self) -> bool:
        """Whether the calls that now wait at gates of the capabilities in the params came after this one."""
        return self._has_only_gates and not self.handoffs

    def hold(self, interface_id: int, method_id: int, params: Content, hints: int, size: int) -> None:
        """Keep the arguments of `Cap.send`, and the size that counts for the call."""
        self.interface_id = interface_id
        self.method_id = method_id
        self.params = params
        self.hints = hints
        self.size = size

    def run_action(self) -> None:
        """Run the action once, and drop it: it refers to the holder of this entry."""
        action, self.action = self.action, None
        if action is not None:
            action()

    def release_params(self) -> Content | None:
        """Return the params, and stop keeping them and the target alive. The answer may live much longer."""
        params, self.params = self.params, None
        self.cap = None
        return params

    @property
    def is_unawaited(self) -> bool:
        """Whether this is a call for whose results nothing waits yet."""
        return self.params is not None and not (self._listeners or self._followers)

    def _abandon(self) -> Answer | None:
        self._on_cancelled(self)
        self.release_params()
        self.action = None
        return super()._abandon()
