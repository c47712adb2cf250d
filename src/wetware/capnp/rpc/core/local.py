"""Objects hosted in this vat, and the calls that are delivered to them.

Invariants:

1. An object has one `LocalCap` at a time, so it has one export per connection and keeps its identity when a
   peer passes it back.
2. The agenda delivers calls in the order of sending. A suspended handler delays no other call.
3. A call settles once. Cancellation settles the answer immediately and asks the host to stop the handler. A
   peer can request that the call be delivered first (`Finish.requireEarlyCancellationWorkaround`).
4. When the last reference to a `LocalCap` is dropped, the host is notified through the agenda, not in the
   destructor.
5. Nothing stops the handler of a shielded call. Only `force_cancel` settles it before the handler ends.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from wetware.capnp.rpc.core.agenda import foreign_thread_error
from wetware.capnp.rpc.core.capability import PROBE_INTERFACE, Cap, capability_at, failed_answer
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE
from wetware.capnp.rpc.core.promise import QueuedAnswer
from wetware.capnp.rpc.exceptions import CallCancelledError
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Content, Hook
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.capability import Answer, Path
    from wetware.capnp.rpc.streaming_order import StreamingOrder
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["Host", "LocalCall", "LocalCap", "TailCaller"]


class Host(Protocol):
    """Runs the method handlers of local objects."""

    agenda: CallbackQueue

    def start(self, call: LocalCall) -> None:
        """Run the handler of `call`. The handler's outcome completes the call."""
        ...

    def on_server_unreferenced(self, server: Any) -> None:
        """Handle the loss of the last reference to `server`."""
        ...


class TailCaller(Protocol):
    """The interface through which the handler of an incoming remote call makes a tail call."""

    def tail_call(self, target: Cap, interface_id: int, method_id: int, content: Content) -> Answer | None:
        """Answer the call with a tail call to `target`. Return None if the caller does not host `target`."""
        ...


class LocalCap(Cap):
    """A capability to a local object.

    Attributes:
        server: the object, which is opaque to the core.
        host: runs its handlers.
        streaming: the host's state for the object's streaming calls.
    """

    __slots__ = ("host", "server", "streaming")

    def __init__(self, server: Any, host: Host) -> None:
        self.server = server
        self.host = host
        self.streaming: StreamingOrder | None = None

    def send(
        self,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int = 0,  # noqa: ARG002 - the signature is the hook's
    ) -> Answer:
        host = self.host
        if host.agenda.is_foreign_thread():
            return failed_answer(foreign_thread_error())
        call = LocalCall(host.agenda, self, interface_id, method_id, content)
        host.agenda.post(host.start, call)
        return call

    def takes_frames(self) -> bool:
        server = self.server
        return bool(server.TAKES_FRAMES) or (OBJECT_INTERFACE, 0) not in server.METHODS

    def home_agenda(self) -> CallbackQueue:
        return self.host.agenda

    def probe(self) -> Answer:
        return self.send(PROBE_INTERFACE, 0, MessageBuilder())  # a server that queues its calls can delay it

    def __del__(self) -> None:
        host = self.host
        host.agenda.post(host.on_server_unreferenced, self.server)


def _postpones_forever(_call: LocalCall) -> bool:
    return True


class LocalCall(QueuedAnswer):
    """A call to a local object. This object also holds the call's eventual results.

    Attributes:
        cap: the object called; None once the call has settled.
        params: the parameters; None once the handler has them, or the call has settled.
        on_cancel: the argument of `shield`.
        origin: the answer table entry, if the call came over a connection and has not settled.
        sender, tag: those of the parameters, once the handler has them.
        postpones_cancel: if set, returns whether a cancellation must wait, and repeats it later if needed.
        stop: cancels the handler; set by the host while the handler is suspended.
    """

    __slots__ = (
        "cap",
        "interface_id",
        "method_id",
        "on_cancel",
        "origin",
        "params",
        "postpones_cancel",
        "sender",
        "stop",
        "tag",
    )

    def __init__(
        self, agenda: CallbackQueue, cap: LocalCap, interface_id: int, method_id: int, params: Content
    ) -> None:
        # the base initializers, inlined for speed
        self.content = self.failure = self._listeners = self._followers = self._inner = self._pipes = None
        self.done = self.cancel_requested = False
        self._agenda = agenda
        self.cap: LocalCap | None = cap
        self.interface_id = interface_id
        self.method_id = method_id
        self.params: Content | None = params
        self.on_cancel: Callable[[], object] | None = None
        self.origin: TailCaller | None = None
        self.sender: Sender | None = None
        self.tag: object = None
        self.postpones_cancel: Callable[[LocalCall], bool] | None = None
        self.stop: Callable[[], object] | None = None

    def pipe(self, path: Path) -> Cap:
        if self.done and self._pipes is None and self._inner is None:
            return capability_at(self, path)  # fast path for the common case
        return super().pipe(path)

    @property
    def is_tail_call(self) -> bool:
        """Whether this is a tail call: another call provides the results."""
        return self._inner is not None

    def tail_call(self, target: Hook, interface_id: int, method_id: int, content: Content) -> None:
        """Make a tail call, whose results become the results of this call."""
        target = target.resolved()
        if not isinstance(target, Cap):
            raise LocalError(f"cannot call a capability of the type {type(target).__name__}")
        answer = None
        if self.origin is not None and not self.done:
            answer = self.origin.tail_call(target, interface_id, method_id, content)
        self.link(target.send(interface_id, method_id, content) if answer is None else answer)

    def shield(self, on_cancel: Callable[[], object] | None = None) -> None:
        """Let the handler run to its end. The call stays open, so that it still counts towards the limits.

        Each attempt to cancel it, even by force, calls `on_cancel`.
        """
        self.on_cancel = on_cancel
        self.postpones_cancel = _postpones_forever

    def finish(self, content: Content | None, error: BaseException | None) -> None:
        """Settle the call with the outcome of its handler."""
        self.cap = self.params = self.stop = self.on_cancel = None
        self.settle(content, error)

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        if after_delivery and self.params is not None:
            self.cancel_requested = True  # the host cancels it after delivery
            return None
        if self.on_cancel is not None:
            self.on_cancel()
        postpones = self.postpones_cancel
        if postpones is not None and postpones(self):
            return None
        return super()._try_cancel(after_delivery=False)

    def _abandon(self) -> Answer | None:
        if self.on_cancel is not None:
            self.on_cancel()
        stop, self.stop = self.stop, None
        self.cap = self.params = None
        inner = self._inner
        self.settle(None, CallCancelledError("the caller cancelled the call"))
        if stop is not None and self.postpones_cancel is not _postpones_forever:
            stop()
        return inner
