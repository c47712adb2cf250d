"""Flow control for outgoing calls: a call waits on this side until its receiver has room.

One connection carries calls for many receivers, and the peer must keep reading it for the sake of all of
them. So the sender holds back what the peer would refuse, in one queue for each capability (`call_queue.py`).

Invariants:

1. The calls of one capability leave in order. A message that must follow them waits in the same queue.
2. A capability's *unread* calls may take only a share of the connection's free room, so a receiver that
   never reads stalls only its own queue. A call is unread until it, or a later probe, has returned.
3. A *probe* is a call of an interface that no object has. Each vat answers it once the final receiver has
   read the earlier calls (`Cap.probe`). So calls that have begun, such as long polls, do not hold up a queue.
4. If the connection itself is full, the queues take turns, and no call exceeds its room. The calls in
   progress may be waiting for one of the queued ones. So if none ends for `STALL_SECONDS`, and probes show
   that no call is unread, the queued calls that do not fit fail with `overloaded`. So that stalled receivers
   cannot block a connection, a part of its room is reserved for queues without unread calls.
5. A waiting call is held by its sender. If that is a peer, the call is still in progress on the peer's
   connection, whose limits bound it. Waiting calls that nothing awaits are bounded here.
6. Small calls on a lightly used connection are not counted, and never come here (`Questions.send_call`).
7. A capability that returns to its host during a handoff would arrive as a new promise, which equals no other
   handle. So would a `ReturnedPromise`. Their calls wait, but only briefly: other callers share the queue.
8. A *patient* receiver answers a probe with results. It queues the calls that it has read, so they are not a
   deadlock: while it has any, no call of the connection fails. They leave some room to other receivers.

Tests: `tests/capnp/test_core_flow_control.py`, with a seeded model.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.core.call_queue import CallQueue, SentCall, WaitingCall
from wetware.capnp.rpc.core.capability import PROBE_INTERFACE, Answer, Cap, answered_probe
from wetware.capnp.rpc.core.payload import DeferredContent
from wetware.capnp.rpc.core.question import Question
from wetware.capnp.rpc.core.remote import Gate, HandoffPromise, ImportCap
from wetware.capnp.rpc.core.room import STALL_SECONDS, Room, Shortage, ShortageState
from wetware.capnp.rpc.core.wire import CALLER
from wetware.capnp.rpc.exceptions import OverloadedError
from wetware.capnp.wire.message import MessageBuilder

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp import hooks
    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.connection import Connection
    from wetware.capnp.rpc.core.remote import RemotePromise

__all__ = ["SMALL_CALL_BYTES", "FlowControl"]

SMALL_CALL_BYTES: Final = 2 << 10
"""The size up to which only a call's number counts, so that it can pass other capabilities' large calls."""
MAX_HANDOFF_WAIT_SECONDS: Final = 3
REPORT_SECONDS: Final = 30
"""How long a queue stands still before `tick` reports it."""


def _do_nothing() -> None:
    pass


class FlowControl:
    """Decides when the outgoing calls of one connection are sent.

    Attributes:
        on_waiting: called when `waiting` is no longer zero. The owner then calls `tick` once a second.
        room: decides whether a call fits.
        sent: the counted calls in progress, by question id.
        uncounted_calls: the number of calls in progress from which small ones are counted too.
        waiting: the number of entries in all queues.
    """

    __slots__ = (
        *("_connection", "_due", "_is_scheduled", "_queues", "_ticks"),
        *("on_waiting", "room", "sent", "uncounted_calls", "waiting"),
    )

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._queues: dict[int, CallQueue] = {}  # by the `id` of their capabilities
        self._due: dict[CallQueue, None] = {}
        self._is_scheduled = False
        self._ticks = 0
        self.room = Room(connection)
        self.on_waiting: Callable[[], None] = _do_nothing
        self.sent: dict[int, SentCall] = {}
        self.uncounted_calls = self.room.max_calls // 8
        self.waiting = 0

    # --- for the capabilities

    def send(
        self,
        cap: ImportCap | RemotePromise,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        send_to: int,
        size: int,
    ) -> Answer:
        """Send a call, or queue it. A tail call that has to wait becomes an ordinary call."""
        queue = self._find_queue(cap)
        if queue is None:
            queue = self._queues[id(cap)] = CallQueue(cap)
        size = size if size > SMALL_CALL_BYTES else 0
        handoffs = self.pending_handoffs(content)
        if queue.waiting or handoffs or not self._has_room(queue, interface_id, size):
            call = WaitingCall(self._connection.agenda, cap, queue, self._on_cancelled)
            call.hold(interface_id, method_id, content, hints, size)
            self._append(queue, call)
            if handoffs:
                call.await_handoffs(handoffs)
                call.last_tick = self._ticks + MAX_HANDOFF_WAIT_SECONDS
                self._wake(queue)
            elif queue.seconds >= STALL_SECONDS:  # or a forwarded burst would fail at one window a second
                self._wake(queue)
            return call
        answer = self._write(queue, cap, interface_id, method_id, content, hints, send_to, size)
        self._drop_if_unused(queue)
        return answer

    def pending_handoffs(self, content: Content) -> list[Cap]:
        """Return the promises that resolve when the handoffs of a call's capabilities have ended."""
        found: list[Cap] = []
        handoff = self._connection.handoff
        for hook in content.caps:
            cap = None if hook is None else hook.resolved()
            if isinstance(cap, ImportCap) and cap.gates and cap.connection is self._connection:
                found.append(cap.gates[-1])
            elif isinstance(cap, HandoffPromise):
                if handoff is not None and cap.host == handoff.peer:
                    found.append(cap)
            elif isinstance(cap, Cap) and cap.original() is not None:
                found.append(cap)
        return found

    def probe(self, cap: ImportCap | RemotePromise) -> Answer:
        """Implement `Cap.probe`. The peer gets a probe only if a call is unread, so none can be a signal."""
        queue = self._find_queue(cap)
        if queue is None or not (queue.waiting or queue.unread):
            return answered_probe(is_patient=queue is not None and queue.is_patient)
        call = WaitingCall(self._connection.agenda, cap, queue, self._on_cancelled)
        self._append(queue, call)
        self._wake(queue)
        return call

    def has_waiting_calls(self, cap: ImportCap | RemotePromise) -> bool:
        """Return whether a message that must follow the calls of `cap` has to be postponed."""
        queue = self._find_queue(cap) if self.waiting else None
        return queue is not None and bool(queue.waiting)

    def postpone(self, cap: ImportCap | RemotePromise, action: Callable[[], None]) -> Answer:
        """Run `action` once the waiting calls of `cap` have left or were redirected, unless cancelled."""
        queue = self._queues[id(cap)]
        entry = WaitingCall(self._connection.agenda, cap, queue, self._on_cancelled)
        entry.action = action
        self._append(queue, entry)
        return entry

    def redirect(self, cap: ImportCap | RemotePromise) -> None:
        """Pass the waiting calls of `cap` to its new target, before any later call can get there."""
        queue = self._find_queue(cap)
        if queue is None:
            return
        while queue.waiting:
            call = self._take_first(queue)
            content = call.release_params()
            if call.action is not None:
                call.run_action()
            elif content is None:
                call.link(cap.resolved().probe())
            else:
                call.link(cap.resolved().send(call.interface_id, call.method_id, content, call.hints))
        self._wake(queue)

    # --- for the connection and its owner

    def on_ended(self, number: int, interface_id: int) -> None:
        """Free the room of a question that has left the table."""
        call = self.sent.pop(number, None)
        if call is not None:
            queue = call.queue
            self.room.used_bytes -= call.size
            queue.running -= 1
            queue.seconds = 0
            queue.mark_read(call)
            if queue.waiting:
                self._due[queue] = None
            else:
                self._drop_if_unused(queue)
        if interface_id not in (0, PROBE_INTERFACE):
            # An uncounted call may have been any receiver's. None begins while calls wait.
            self.room.expect_room(frees_bytes=call is None or call.size > 0)
        self.resume()

    def resume(self) -> None:
        """Send the calls that now have room. Later, because a table may be in the middle of an update."""
        if self.waiting and not self._is_scheduled:
            self._is_scheduled = True
            self._connection.agenda.post(FlowControl._run, self)

    def tick(self) -> int:
        """Let one second pass. Return the number of calls whose queues have stood still for a long time."""
        stuck = 0
        self._ticks += 1
        for queue in self._queues.values():
            if queue.waiting:
                queue.seconds += 1
                if queue.seconds >= REPORT_SECONDS:
                    stuck += len(queue.waiting)
                self._due[queue] = None  # its handoffs may be overdue, or a reserve may let it pass by now
        for shortage in self.room.shortages:
            if shortage.tick():
                shortage.unconfirmed = list(self._queues.values())
                for queue in shortage.unconfirmed:
                    # Also if a probe has returned before: a check or a promise may have held the calls then.
                    queue.needs_probe = True
        if self.waiting > self._connection.limits.questions:
            self._refuse_unawaited()
        self.resume()
        return stuck

    def waiting_calls(self) -> list[WaitingCall]:
        """Return the entries of all queues."""
        return [call for queue in self._queues.values() for call in queue.waiting]

    def send_unawaited(self) -> None:
        """Send the calls that nothing awaits, whatever the room. A sender that is closing would lose them."""
        for queue in list(self._queues.values()):
            if any(call.is_unawaited for call in queue.waiting):
                while queue.waiting:
                    self._start(queue, self._take_first(queue))
                self._wake(queue)

    def fail_waiting(self, error: BaseException) -> None:
        """Fail all waiting calls with `error`. None of them has been delivered."""
        for queue in list(self._queues.values()):
            while queue.waiting:
                call = self._take_first(queue)
                call.release_params()
                call.run_action()
                call.settle(None, error)
            self._wake(queue)

    def disconnect(self, error: BaseException) -> None:
        """Forget everything, because the connection has ended."""
        self.fail_waiting(error)
        self._queues.clear()
        self._due.clear()
        self.sent.clear()
        self.on_waiting = _do_nothing

    # --- room

    def _has_room(self, queue: CallQueue, interface_id: int, size: int) -> bool:
        """Return whether the queue's next call may leave. If not, arrange for the queue to be woken."""
        shortage = self.room.find_shortage(queue, interface_id, size)
        queue.wait_for(shortage)
        if shortage is not None:
            return False
        if not self.room.is_window_full(queue, size):
            return True
        self._send_probe(queue)
        return False

    def _awaits_handoffs(self, queue: CallQueue, call: WaitingCall) -> bool:
        """Return whether a call waits until the handoffs of its capabilities have ended (invariant 7)."""
        while call.handoffs and self._ticks < call.last_tick:
            if call.handoffs[-1].is_promise:
                queue.wait_for(None)
                call.handoffs[-1].watch(self._wake, queue)
                return True
            if not isinstance(call.handoffs.pop(), Gate) and call.params is not None:
                call.await_handoffs(self.pending_handoffs(call.params))  # its target may have gates
        return False

    def _send_probe(self, queue: CallQueue) -> None:
        cap = queue.capability()
        if queue.is_probing or cap is None:
            return
        queue.is_probing = True
        earlier = list(queue.unread)

        def on_return(answer: hooks.Answer) -> None:
            queue.is_patient = queue.is_patient or answer.failure is None
            queue.is_probing = False
            queue.needs_probe = False
            for call in earlier:
                queue.mark_read(call)
            self._wake(queue)

        questions = self._connection.questions
        questions.write_call(cap.address(), PROBE_INTERFACE, 0, MessageBuilder(), 0, CALLER).listen(on_return)

    def _look_for_unread_calls(self, shortage: Shortage) -> None:
        """Probe the queues one after another. If all answer, the waiting calls may be a deadlock."""
        queues = shortage.unconfirmed
        while queues:
            queue = queues[-1]
            if queue.is_patient and queue.running:
                return
            if queue.needs_probe and queue.running and queue.capability() is not None:
                self._send_probe(queue)
                return
            queues.pop()
        shortage.state = ShortageState.BEGUN

    # --- the queues

    def _find_queue(self, cap: ImportCap | RemotePromise) -> CallQueue | None:
        queue = self._queues.get(id(cap))
        # The queue of a collected capability stays while its calls run, and the `id` can be reused.
        return queue if queue is not None and queue.reference() is cap else None

    def _drop_if_unused(self, queue: CallQueue) -> None:
        if not (queue.running or queue.waiting or queue.is_probing) and self._queues.get(queue.key) is queue:
            del self._queues[queue.key]

    def _append(self, queue: CallQueue, call: WaitingCall) -> None:
        queue.waiting[call] = None
        self.waiting += 1
        if self._connection.error is not None:  # writing the probe has ended it
            self._queues[queue.key] = queue
            self.disconnect(self._connection.error)
        elif self.waiting == 1:
            self.on_waiting()

    def _take_first(self, queue: CallQueue) -> WaitingCall:
        self.waiting -= 1
        return queue.waiting.popitem(last=False)[0]

    def _on_cancelled(self, call: WaitingCall) -> None:
        if call in call.queue.waiting:
            del call.queue.waiting[call]
            self.waiting -= 1
            self._wake(call.queue)

    def _refuse_unawaited(self) -> None:
        limit = self._connection.limits.questions
        calls = [call for call in self.waiting_calls() if call.is_unawaited]
        error = OverloadedError(
            f"too many calls that nothing awaits wait for their receiver (maximum {limit}); await them",
            limit="questions",
            used=len(calls),
            allowed=limit,
        )
        for call in calls[limit:]:
            self._refuse(call, error)

    def _refuse(self, call: WaitingCall, error: OverloadedError) -> None:
        self._on_cancelled(call)
        call.release_params()
        call.settle(None, error)

    def _wake(self, queue: CallQueue) -> None:
        if queue.waiting:
            self._due[queue] = None
        else:
            self._due.pop(queue, None)
            queue.wait_for(None)
            self._drop_if_unused(queue)
        self.resume()

    def _run(self) -> None:
        self._is_scheduled = False
        due, self._due = self._due, {}
        for queue in due:
            self._advance(queue)
        for shortage in self.room.shortages:
            if shortage.state is ShortageState.CHECKING:
                self._look_for_unread_calls(shortage)
            while (first := shortage.first) is not None:
                self._advance(first)
                if shortage.first is first:
                    break

    def _advance(self, queue: CallQueue) -> None:
        """Send a queue's calls as far as there is room."""
        while queue.waiting:
            call = next(iter(queue.waiting))
            if call.params is not None:
                if self._awaits_handoffs(queue, call):
                    return
                if not self._has_room(queue, call.interface_id, call.size):
                    if (refusal := self.room.refusal(queue, call.size)) is None:
                        return
                    self._refuse(call, refusal)
                    continue
            elif call.action is None and queue.unread:  # another vat's probe
                queue.wait_for(None)
                self._send_probe(queue)
                return
            self._start(queue, self._take_first(queue))
        queue.wait_for(None)
        self._drop_if_unused(queue)

    def _start(self, queue: CallQueue, call: WaitingCall) -> None:
        cap = call.cap
        content = call.release_params()
        if call.action is not None:
            call.run_action()
        elif cap is None or content is None:
            call.link(answered_probe(is_patient=queue.is_patient))
        else:
            call.link(
                self._write(
                    queue,
                    cap,
                    call.interface_id,
                    call.method_id,
                    content,
                    call.hints,
                    CALLER,
                    call.size,
                    is_past_gates=call.is_past_gates,
                )
            )

    def _write(
        self,
        queue: CallQueue,
        cap: ImportCap | RemotePromise,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        send_to: int,
        size: int,
        *,
        is_past_gates: bool = False,
    ) -> Answer:
        questions = self._connection.questions
        answer = questions.write_call(
            cap.address(), interface_id, method_id, content, hints, send_to, is_past_gates=is_past_gates
        )
        if isinstance(answer, Question) and not answer.done:
            call = SentCall(queue, content.size if isinstance(content, DeferredContent) else size)
            self.sent[answer.id] = call
            self.room.used_bytes += call.size
            queue.running += 1
            queue.mark_unread(call)
        return answer
