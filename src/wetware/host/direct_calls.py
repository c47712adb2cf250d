"""Calls from a Python guest to its granted functions and objects, without an RPC connection.

Opening a connection and logging in cost a guest several times as much as a whole short run. The arguments and
results of a `HostObject` are plain data, so the guest passes them in one host call (`call-object` in
`guest.wit`), and the node sends the call to the same capability that the guest's session has.

Invariants:

1. A call takes the same path as one from the connection, through every leash, span and revocable proxy. It is
   counted in the same usage, and fails with the same errors. If the capability is the exported object itself,
   nothing can inspect the call, so no message is built for it (`_ExportedObjectCalls`).
2. A call that is not accepted has no effect, and the guest repeats it over its connection. So the limits here
   restrict no program.
3. Calls start in the order of sending, on the event loop. None starts while the guest has more than
   `PAUSE_AT_UNREAD_BYTES` of unread replies. A reply that finds more than `MAX_UNREAD_BYTES` becomes an
   error, unless the process can be charged for it.
4. A call keeps its slot until its reply is read or its cancellation is carried out.
5. The end of the process cancels its calls, even those that are being read, and releases the capabilities.
6. The guest's connection has the same `sender`, so a call cannot overtake a large one by the other way.
7. A reply with handles is kept until the guest takes it over its connection, and is charged meanwhile.
"""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple

from wetware.base.steps import QUEUES, Place
from wetware.capnp.client import hook_of
from wetware.capnp.pending import when_done
from wetware.capnp.rpc.core.capability import Answer
from wetware.capnp.rpc.core.limits import NODE_COPIED_POINTERS
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.exceptions import (
    FIRST_CALL_WITH_DETAILS,
    FIRST_CALL_WITH_HANDLES,
    FIRST_CALL_WITH_PARTS,
    FailedError,
    OverloadedError,
    encode_error_for_peer,
    unread_replies_message,
)
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.server_base import ServerBase
from wetware.capnp.wire.message_reader import Sender
from wetware.errors import WetwareError
from wetware.schema.host_object_capnp import HostObject, HostObject_CallResults_Promise
from wetware.spawn.calls.handles import MAX_HANDLES
from wetware.spawn.calls.host_objects import exported_method_names

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.capnp.pending import PendingCall
    from wetware.schema.host_object_capnp import HostObject_CallParams_Fields
    from wetware.spawn.usage import Usage
    from wetware.wasm.streams.waker import Waker

__all__ = ["MAX_CALL_BYTES", "MAX_OPEN_CALLS", "DirectCalls"]

MAX_OPEN_CALLS: Final = 64
"""The maximum number of open calls of one process."""
MAX_CALL_BYTES: Final = 256 << 10
"""The maximum size of a call's method name and arguments together."""
PAUSE_AT_UNREAD_BYTES: Final = 1 << 20
MAX_UNREAD_BYTES: Final = 16 << 20
MAX_KEPT_REPLIES: Final = 2 * MAX_OPEN_CALLS
"""Beyond these limits, the oldest reply is dropped. Its caller was probably cancelled before it could ask."""
MAX_KEPT_HANDLES: Final = 8192
_KEPT_HANDLE_BYTES: Final = 1 << 10


class KeptReply(NamedTuple):
    """An extended reply (`host_object.capnp`), which only an RPC connection can carry."""

    result: bytes
    raised: str
    message: str
    handles: Sequence[HostObject]

    @property
    def size(self) -> int:
        """Its estimated memory."""
        return (
            len(self.result) + len(self.raised) + len(self.message) + len(self.handles) * _KEPT_HANDLE_BYTES
        )


class _Call:
    """One open call. `pending` is set once it has started."""

    __slots__ = ("arguments", "is_cancelled", "method", "name", "number", "pending", "sender", "target")

    tag = None

    def __init__(self, number: int, name: str, target: Any, method: str, arguments: bytes) -> None:
        self.number = number
        self.name = name
        self.target = target
        self.method = method
        self.arguments = arguments
        self.pending: PendingCall[Any] | Answer | None = None
        self.is_cancelled = False
        self.sender: Sender | None = None

    @property
    def params(self) -> HostObject_CallParams_Fields:
        """The parameters of `HostObject.call`."""
        accepts_parts = self.number >= FIRST_CALL_WITH_PARTS
        return {"method": self.method, "arguments": self.arguments, "accepts_parts": accepts_parts}

    def reader(self) -> _Call:
        """Return this call, which takes the place of a message for `_ExportedObjectCalls`."""
        return self


def _call_exported_object(_server: object, call: Any, context: object) -> Any:
    return call.target.call(**call.params, number="", context=context)


class _ExportedObjectCalls(ServerBase):
    """A server that passes a `_Call` to its exported object, and returns the fields of the results as a dict.

    Building and reading two messages would take half of the host's time for a call. The calls still go
    through the `Runner`, so they keep their order among other calls, and get a task if they suspend.
    """

    __slots__ = ()

    METHODS: ClassVar[Any] = {(0, 0): ("call", _call_exported_object)}


@lru_cache(1)
def _exported_object_calls(runner: Runner) -> LocalCap:
    return LocalCap(_ExportedObjectCalls(), runner)


class DirectCalls:
    """Handles the calls that one guest process makes to its capabilities without an RPC connection.

    The methods that run on the guest's thread are documented in `ObjectCalls`.

    Args:
        capabilities: the capabilities in the process's session, by name.
        usages: the counters to which the process's calls and bytes are added.

    Attributes:
        on_traffic: called with the size of each call and reply (`buffer_charge.py`).
        spare_bytes: returns how many more bytes of replies the process can be charged for.
    """

    __slots__ = (
        *("_calls", "_cancelled", "_capabilities", "_clients", "_is_scheduled", "_kept", "_lock", "_queued"),
        *("_replies", "_unread_bytes", "_usages", "_waiting", "on_traffic", "replies_read"),
        *("sender", "spare_bytes"),
    )

    def __init__(self, capabilities: Mapping[str, Any], usages: Sequence[Usage]) -> None:
        self._capabilities = capabilities
        self._usages = usages
        self._lock = threading.Lock()
        self._clients: dict[str, HostObject] = {}
        self._calls: dict[int, _Call] = {}
        self._queued: deque[_Call] = deque()
        self._cancelled: list[_Call] = []
        self._replies: dict[int, str] = {}
        self._kept: dict[int, KeptReply] = {}
        self._unread_bytes = 0
        self.sender = Sender(NODE_COPIED_POINTERS)
        self._is_scheduled = False
        self._waiting: Waker | None = None
        self.replies_read = 0
        self.on_traffic: Callable[[int], None] | None = None
        self.spare_bytes: Callable[[], int] | None = None

    # --- on the thread that runs the guest ---
    def send(self, waker: Waker, number: int, name: str, method: str, arguments: bytes) -> bool:
        target = self._capabilities.get(name)
        if target is None or len(method) + len(arguments) > MAX_CALL_BYTES:
            return False
        with self._lock:
            if number in self._calls or len(self._calls) >= MAX_OPEN_CALLS:
                return False
            self._calls[number] = call = _Call(number, name, target, method, arguments)
            self._queued.append(call)
        self._schedule_delivery(waker)
        return True

    def take_reply(self, waker: Waker, number: int) -> str | None:
        with self._lock:
            reply = self._replies.pop(number, None)
            if reply is None:
                self._waiting = waker
                return None
            del self._calls[number]
            self._unread_bytes -= len(reply)
            self.replies_read += 1
        if self._queued:
            self._schedule_delivery(waker)
        return reply

    def count_as_unread(self, waker: Waker, size: int) -> None:
        """See `NodeCalls` in `wasm/isolation/relayed_calls.py`."""
        with self._lock:
            self._unread_bytes += size
        if self._queued:
            self._schedule_delivery(waker)

    def oldest_answered_call(self, waker: Waker) -> int | None:
        with self._lock:
            number = next(iter(self._replies), None)
            if number is None:
                self._waiting = waker
            return number

    def cancel(self, waker: Waker, number: int) -> None:
        with self._lock:
            self._kept.pop(number, None)
            call = self._calls.get(number)
            if call is None or call.is_cancelled:
                return
            call.is_cancelled = True
            self._unread_bytes -= len(self._replies.pop(number, ""))
            self._cancelled.append(call)
        self._schedule_delivery(waker)

    def _schedule_delivery(self, waker: Waker) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            waker.call_on_loop(self.deliver)

    # --- on the event loop ---
    def held_bytes(self) -> int:
        """Return the size of the unread replies, and of the open calls' arguments, encoded and decoded."""
        with self._lock:
            arguments = sum(len(call.method) + len(call.arguments) for call in self._calls.values())
            kept = sum(reply.size for reply in self._kept.values())
        return self._unread_bytes + kept + 2 * arguments + self.sender.decoded_bytes

    @property
    def unanswered_count(self) -> int:
        """The number of calls whose reply has not arrived."""
        with self._lock:
            return len(self._calls) - len(self._replies)

    def take_kept_reply(self, number: int) -> KeptReply:
        """Return a call's extended reply, once. Raises `FailedError` if there is none."""
        with self._lock:
            reply = self._kept.pop(number, None)
        if reply is None:
            raise FailedError(
                "the function has run, but its reply was dropped: too many handles were waiting"
            )
        return reply

    def deliver(self) -> None:
        """Start the queued calls, and carry out cancellations."""
        self._is_scheduled = False  # first: a call that is queued from now on schedules another delivery
        if self._queued:
            runner = Runner.current()
            agenda = runner.agenda
            # Run the handlers now, so that a guest on this thread gets its reply within its time slice.
            was_busy, agenda.busy = agenda.busy, True
            try:
                left = len(self._queued)  # a guest on another thread could refill the queue forever
                while left and self._queued and self._unread_bytes <= PAUSE_AT_UNREAD_BYTES:
                    left -= 1
                    self._start(self._queued.popleft(), runner)
                    if not was_busy:
                        agenda.run()
            finally:
                agenda.busy = was_busy
                if agenda.due:
                    agenda.wake()
        if self._cancelled:
            with self._lock:
                cancelled, self._cancelled = self._cancelled, []
                is_reading = QUEUES and Place.is_taken(self.sender)
                for call in cancelled:
                    if call.pending is None or not is_reading:  # otherwise `_finish` frees the slot
                        self._calls.pop(call.number, None)
                    if call in self._queued:
                        self._queued.remove(call)
            _cancel_all(cancelled)

    def _start(self, call: _Call, runner: Runner) -> None:
        for usage in self._usages:
            usage.calls += 1
            usage.bytes += len(call.arguments)
        if self.on_traffic is not None:
            self.on_traffic(len(call.method) + len(call.arguments))
        call.sender = self.sender
        if exported_method_names(call.target) is not None:
            call.pending = _exported_object_calls(runner).send(0, 0, call)  # type: ignore[arg-type]  # see `reader`
            call.pending.listen(partial(self._finish_exported, call))
            return
        try:
            client = self._clients.get(call.name)
            if client is None:
                client = self._clients[call.name] = HostObject(hook_of(call.target))
            call.pending = _send_as_message(client, call)
        except WetwareError as error:
            self._finish(call, _encode_failure(error))
        else:
            when_done(call.pending, lambda *outcome: self._finish(call, self._encode_outcome(call, *outcome)))

    def _finish_exported(self, call: _Call, answer: Any) -> None:
        failure = answer.failure
        if failure is None:
            self._finish(call, self._encode_results(call, **answer.content))
        else:
            self._finish(call, _encode_failure(failure))

    def _encode_outcome(self, call: _Call, results: Any, error: BaseException | None) -> str:
        """Encode the outcome of an RPC call as `guest.wit` specifies."""
        if error is None:
            try:
                if raised := results.raised:
                    handles = results.handles[:MAX_HANDLES]
                    return self._encode_results(call, results.result, raised, results.message, handles)
                return self._encode_results(call, results.result, parts=results.parts)
            except WetwareError as malformed:  # the callee may be on another node
                error = malformed
        return _encode_failure(error)

    def _encode_results(
        self,
        call: _Call,
        result: bytes = b"",
        raised: str = "",
        message: str = "",
        handles: Sequence[HostObject] = (),
        parts: bytes = b"",
    ) -> str:
        if parts and not raised and call.number >= FIRST_CALL_WITH_PARTS:
            if b"\0" in bytes(result):  # the guest would end the result there, and a leash would not
                return _encode_failure(FailedError("the result of the call is not plain data"))
            return f"p{str(result, 'latin-1')}\0{str(parts, 'latin-1')}"
        if not raised:
            return "r" + str(result, "latin-1")
        if not result or call.number < FIRST_CALL_WITH_HANDLES:
            return f"x{raised}\0{message}"
        reply = KeptReply(bytes(result), raised, message, list(handles))
        with self._lock:
            kept = self._kept
            if not call.is_cancelled:
                kept[call.number] = reply
            while (
                len(kept) > MAX_KEPT_REPLIES
                or sum(len(each.handles) for each in kept.values()) > MAX_KEPT_HANDLES
            ):
                del kept[next(iter(kept))]
        if self.on_traffic is not None:
            self.on_traffic(reply.size)
        return f"h{call.number}"

    def _finish(self, call: _Call, reply: str) -> None:
        call.pending = None
        is_behind = self._unread_bytes > MAX_UNREAD_BYTES
        if is_behind and (self.spare_bytes is None or len(reply) > self.spare_bytes()):
            reply = _encode_failure(OverloadedError(unread_replies_message(self._unread_bytes)))
        if call.number < FIRST_CALL_WITH_DETAILS and reply[0] == "f":
            # An interpreter of format 6 would show the details in the message.
            reply = reply.partition("\0")[0]
        with self._lock:
            if call.is_cancelled:
                if self._calls.get(call.number) is call and call not in self._cancelled:
                    del self._calls[call.number]
                return
            self._replies[call.number] = reply
            self._unread_bytes += len(reply)
            waiting, self._waiting = self._waiting, None
        for usage in self._usages:
            usage.bytes += len(reply)
        if waiting is not None:
            waiting.wake()
        if self.on_traffic is not None:
            self.on_traffic(len(reply))

    def close(self) -> None:
        """Cancel the open calls and release the capabilities, because the process has ended."""
        calls, clients = list(self._calls.values()), list(self._clients.values())
        for call in calls:
            call.is_cancelled = True
        self._capabilities, self._waiting = {}, None
        for held in (self._calls, self._queued, self._cancelled, self._replies, self._kept, self._clients):
            held.clear()
        if calls or clients:
            # Later, because this runs the callee's code, which may use the process table. With `call_soon`,
            # the loop would look busy, which sends the next run to another thread.
            asyncio.get_running_loop().call_later(0, _cancel_calls_and_drop_clients, calls, clients)


def _send_as_message(client: HostObject, call: _Call) -> HostObject_CallResults_Promise:
    hook = hook_of(client)
    if hook is None:
        return client.call(**call.params)
    params = HostObject.CallParams.new(**call.params)._m.reader()  # noqa: SLF001 - of the wire layer
    params.sender = call.sender
    return HostObject_CallResults_Promise(hook.resolved().send(HostObject._id, 0, params))  # noqa: SLF001 - of a generated class


def _cancel_calls_and_drop_clients(calls: Sequence[_Call], clients: list[HostObject]) -> None:
    for call in calls:
        if isinstance(answer := getattr(call.pending, "_answer", call.pending), Answer):
            answer.force_cancel()
        elif answer is not None:
            answer.cancel()
    clients.clear()


def _cancel_all(calls: Sequence[_Call]) -> None:
    for call in calls:
        if call.pending is not None:
            call.pending.cancel()


def _encode_failure(error: BaseException) -> str:
    kind, reason, details = encode_error_for_peer(error)
    return f"f{kind}{reason}\0{details}"
