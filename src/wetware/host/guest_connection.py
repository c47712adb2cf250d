"""A guest's RPC connection to its host: Cap'n Proto over the guest's channel, and the objects it serves.

Invariants:

1. Nothing is allocated until the guest writes its first byte, so a guest that never connects is an ordinary
   program. Its session is built only when it is needed, which calls by name never do.
2. The bootstrap object implements `Terminal`, `ProcessInit` and `GuestCalls`. A guest's login needs no
   account: it always returns the session that the spawner granted.
3. The connection closes when the process ends, but the process can outlive the connection. The session ends
   with the connection.
4. A guest's call that exceeds the connection's limits is rejected. Calls and replies for the guest wait until
   it has room. It is killed with `Limit(which)` if it sends an oversized message, or leaves more than
   `send_bytes` of rejections and echoes unread.
5. The event handler is called for one event at a time, and only for the latest one, so an unresponsive guest
   costs one call. A handler that fails is dropped.
6. Calls, requests and bytes are counted for the process and its ancestors (`spawn/usage.py`).
7. A guest whose handler does not acknowledge a pause within `PAUSE_GRACE_SECONDS` is suspended.
8. The process is charged for what its connection holds (`buffer_charge.py`).
"""

from __future__ import annotations

import asyncio
import sys
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, NoReturn, cast

from wetware.base.steps import BRIEF_VALUES, POLL_INTERVAL_SECONDS, QUEUES, Place, Steps
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.limits import NODE_COPIED_POINTERS
from wetware.capnp.rpc.core.limits import Limits as ConnectionLimits
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.capnp.rpc.membrane import methods
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.errors import WetwareError
from wetware.process.reasons import Exited, Limit
from wetware.process.stimuli import HandlerRegistered, Kill, Pause
from wetware.schema.core_capnp import (
    ProcessInit,
    ProcessInit_Server,
    Session,
    Terminal,
    Terminal_LoginResults,
    Terminal_Server,
)
from wetware.schema.host_object_capnp import GuestCalls, GuestCalls_Server
from wetware.schema.http_capnp import Requester
from wetware.schema.tcp_capnp import ByteSource
from wetware.services.channels import channel as _channel  # noqa: F401 - so that calls can bring channels
from wetware.spawn.calls import json_calls as _json_calls  # noqa: F401 - a reader of frames needs it
from wetware.spawn.tree_status import TreeStatus
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection as RpcState
    from wetware.capnp.rpc.memory import Pipe
    from wetware.capnp.rpc.vat import Connection
    from wetware.capnp.runtime import Server
    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.schema.cluster_capnp import Signer
    from wetware.schema.core_capnp import Session_Builder
    from wetware.schema.process_capnp import Events, Process_Server
    from wetware.schema.process_capnp import TreeStatus as WireTreeStatus
    from wetware.wasm.streams.channel import Channel

__all__ = ["GUEST_CONNECTION_OPTIONS", "GuestConnection", "GuestServices", "connect_guest", "new_guest_vat"]

GUEST_CONNECTION_OPTIONS = Options(
    limits=ConnectionLimits(
        message_bytes=64 << 20,  # enough for a program that the guest spawns
        calls_in=1024,
        call_bytes_in=96 << 20,
        questions=4096,
        exports=8192,
        imports=8192,
        send_bytes=16 << 20,
        pause_bytes=1 << 20,
        answer_bytes=96 << 20,
        copied_pointers=NODE_COPIED_POINTERS,
        reply_bytes=sys.maxsize,  # the process's own limits apply (`BufferCharge.room_for_messages`)
        shares_room=False,
        error_details=False,  # or a guest's error, once forwarded, could pass for the node's own
    ),
    seconds_per_turn=0.02,
    keep_alive=0,  # both ends are in one process, so the connection cannot drop
    tail_calls=False,  # Go middleware guests do not support them
)

_HTTP_REQUEST_METHODS: Final = frozenset(methods(Requester, "get", "post", "request"))
_UNCOUNTED_INTERFACES: Final = frozenset(
    kind._id  # noqa: SLF001 - of generated classes
    for kind in (Terminal, ProcessInit, GuestCalls, Requester, ByteSource)
)
"""Interfaces that do not count as capability calls: the bootstrap object's, and those of HTTP requests."""

PAUSE_GRACE_SECONDS = 1.0
"""The time that a guest's own handler has to pause the guest."""

SURVIVING_CALL_SECONDS = 30.0
"""How long a call may outlive its guest's connection, if the guest has passed on a promise of its results."""

_INTERPRETER_BYTES: Final = 48 << 20
_MEMORY_PER_CALL_BYTE: Final = 4
"""A guest holds a running call's decoded arguments, and needs further copies to decode or to forward them."""
_MIN_CALL_BYTES: Final = 1 << 20
_MAX_CALL_BYTES: Final = 96 << 20

# The memory of the host's objects, apart from the messages that they refer to.
_RUNNING_CALL_BYTES: Final = 6 << 10
_TREE_ENTRY_BYTES: Final = 2560
_TABLE_ENTRY_BYTES: Final = 1 << 10
_QUEUED_MESSAGE_BYTES: Final = 320


def _call_bytes_for(memory: int) -> int:
    """Return the total size of the calls that a guest with this memory limit may have to hold at once."""
    fitting = (memory - _INTERPRETER_BYTES) // _MEMORY_PER_CALL_BYTE
    return min(max(fitting, _MIN_CALL_BYTES), _MAX_CALL_BYTES)


def new_guest_vat() -> Vat:
    """Return the vat for the connections of one node's guests."""
    return Vat(options=GUEST_CONNECTION_OPTIONS, max_connections=1 << 20)


class GuestServices(NamedTuple):
    """What a guest has besides its named capabilities (`guest_sessions.py`).

    Attributes:
        session: the session that its login returns.
        itself: creates the capability for its own process.
        run: runs a coroutine function in a task of the node.
    """

    session: Session_Builder
    itself: Callable[[], Process_Server]
    run: Callable[[Callable[[], Coroutine[object, object, None]]], asyncio.Task[None]]


def connect_guest(
    plan: SpawnPlan, process: Process, vat: Vat, build_services: Callable[[], GuestServices]
) -> None:
    """Create a process's RPC connection, unless the spawner uses its channel as a raw byte stream."""
    if process.channel is not None and not process.channel.has_receiver and process.entry.live:
        process.connection = GuestConnection(process, process.channel, vat, build_services, plan)


class GuestConnection:
    """The RPC connection between one guest process and its node.

    Attributes:
        granted: its named capabilities, which the guest can also call without a login. If they are many,
            the session lacks them, and each login adds them in steps.
        events: the guest's handler for pause and resume, once it has registered one.
        asked: whether the guest has requested its session.
    """

    __slots__ = (
        "_backpressured",
        "_build_services",
        "_channel",
        "_closed",
        "_connection",
        "_delivery",
        "_grace",
        "_is_isolated",
        "_on_traffic",
        "_pause_delivered",
        "_pause_wanted",
        "_pipe",
        "_services",
        "_trace",
        "_usages",
        "_vat",
        "asked",
        "events",
        "granted",
        "process",
        "trees",
    )

    def __init__(
        self,
        process: Process,
        channel: Channel,
        vat: Vat,
        build_services: Callable[[], GuestServices],
        plan: SpawnPlan,
    ) -> None:
        self.process = process
        # The guest's own report under None, and one for each of its children on other nodes.
        self.trees: dict[object, TreeStatus] = {}
        self._build_services: Callable[[], GuestServices] | None = build_services
        self._services: GuestServices | None = None
        self.granted: Mapping[str, Client | Server] = plan.capabilities or {}
        self.events: Events | None = None
        self.asked = False
        self._channel = channel
        self._is_isolated = not isinstance(process.fiber, Fiber)
        self._vat = vat
        self._connection: Connection | None = None
        self._pipe: Pipe | None = None
        self._closed = False
        self._trace = plan.trace
        self._usages = process.usages
        self._delivery: asyncio.Task[None] | None = None
        self._pause_wanted = False  # whether the guest should be paused
        self._pause_delivered = False  # whether the last event delivered was a pause
        self._grace: asyncio.TimerHandle | None = None  # suspends a guest that does not pause itself
        self._backpressured = False  # whether the channel is paused by backpressure from the connection
        channel.receive(self._on_guest_data, self._on_channel_closed)

    @property
    def services(self) -> GuestServices:
        """They are built at their first use. Raises `FailedError` once the connection has closed."""
        if self._build_services is None:
            raise FailedError("the guest's connection has closed")
        self._services = self._services or self._build_services()
        return self._services

    @property
    def session(self) -> Session_Builder:
        """The session that the guest's login returns. It is empty once the connection has closed."""
        return Session.new() if self._closed else self.services.session

    # --- bytes ---
    def _on_guest_data(self, content: bytes) -> None:
        for usage in self._usages:
            usage.bytes += len(content)
        pipe = self._pipe
        if pipe is None:
            self._on_traffic = self.process.buffers.add_source(self._held_bytes)
            self._connection, pipe = self._vat.pipe(
                self._write_to_guest, self._on_pipe_changed, offer=Bootstrap(self)
            )
            self._connection.trace(self._trace)
            pipe.peer.connection.spare_bytes = self.process.buffers.room_for_messages
            pipe.peer.connection.borrow_bytes = self.process.buffers.borrow
            pipe.peer.connection.flow.room.max_bytes = _call_bytes_for(self.process.fiber.limits.memory)
            answers = pipe.peer.connection.answers
            answers.watch = self._count_call
            assert answers.sender is not None
            self.process.charge_for(answers.sender)
            pipe.peer.connection.exports.granted = self._find_granted
            pipe.peer.read_frames()
            self._pipe = pipe
        if self._is_isolated:  # these bytes come straight from a socket, and not from a time slice
            pipe.runner.turns.begin_read()
        if not pipe.feed(content) and not pipe.has_ended:
            self._backpressured = True
            self._channel.pause()
        self._on_traffic(len(content))

    def _find_granted(self, name: str) -> Cap | None:
        return cast("Cap | None", hook_of(self.granted.get(name)))

    @property
    def is_reading_calls(self) -> bool:
        """Whether the node is working on one of the guest's messages in steps."""
        return bool(QUEUES and self._pipe and Place.is_taken(self._pipe.peer.connection.answers.sender))

    @property
    def rpc_state(self) -> RpcState | None:
        """The tables of the node's end of the connection; None unless it is open."""
        return None if self._pipe is None or self._closed else self._pipe.peer.connection

    def _held_bytes(self) -> int:
        """Estimate the memory that the connection keeps alive."""
        own = self.trees.get(None)
        reported = len(self.trees) + (len(own.waiting) if own else 0)
        unread = self._channel.unread_byte_count + reported * _TREE_ENTRY_BYTES
        if self._pipe is None or self._closed:
            return unread
        peer = self._pipe.peer
        connection, answers = peer.connection, peer.connection.answers
        entries = len(answers.entries) + len(connection.exports.entries) + len(connection.imports.entries)
        return (
            unread
            + self._pipe.waiting
            + peer.held
            + peer.queued_messages * _QUEUED_MESSAGE_BYTES
            # The buffer of a partial message doubles as it fills, and most handlers copy their arguments.
            + 2 * (peer.partial_message_bytes + answers.bytes_in)
            + answers.bytes_added
            + answers.bytes_kept
            + answers.running * _RUNNING_CALL_BYTES
            + (entries + len(connection.embargoes.entries)) * _TABLE_ENTRY_BYTES
        )

    def _write_to_guest(self, content: bytes | bytearray) -> bool:
        """Write bytes to the channel. Return False if the guest's buffer is full."""
        for usage in self._usages:
            usage.bytes += len(content)
        if self._closed:
            return True
        has_space = self._channel.feed(content) or not self._channel.on_space(self._on_writable)
        # Results that stay in the host are announced by a tiny message.
        kept = 0 if self._pipe is None else self._pipe.peer.connection.answers.bytes_kept
        self._on_traffic(len(content) + kept)
        return has_space

    def _count_call(self, interface_id: int, method_id: int) -> None:
        """Count a call made by the guest."""
        if (interface_id, method_id) in _HTTP_REQUEST_METHODS:
            for usage in self._usages:
                usage.requests += 1
        elif interface_id not in _UNCOUNTED_INTERFACES:
            for usage in self._usages:
                usage.calls += 1

    def _on_writable(self) -> None:
        if self._pipe is not None:
            self._pipe.resume_sending()

    def _on_pipe_changed(self) -> None:
        """Handle a change in the connection: it can accept more bytes, has bytes to send, or has ended."""
        pipe = self._pipe
        if pipe is None or self._closed:
            return
        self._on_traffic(pipe.waiting + pipe.peer.connection.answers.bytes_kept)
        if pipe.has_ended:
            self._end()
        elif (unread := pipe.peer.encoder.queued_other_bytes) > GUEST_CONNECTION_OPTIONS.limits.send_bytes:
            # These are rejections and echoes of unknown messages, which no other limit counts.
            self._kill_for_limit(Limit("send_bytes", unread, GUEST_CONNECTION_OPTIONS.limits.send_bytes))
            pipe.kill("the guest has stopped reading from its connection")
        elif self._backpressured and pipe.accepts_input:
            self._backpressured = False
            self._channel.resume()

    def _on_channel_closed(self) -> None:
        """Called when the guest has exited or has closed its end of the channel."""
        if self._pipe is not None:
            self._end_pipe(self._pipe, self._pipe.peer.messages_in + self._pipe.options.messages_per_turn)
        else:
            self._end()

    def _end_pipe(self, pipe: Pipe, last_message: int) -> None:
        """End the pipe after one full turn, or a slow machine would lose the last calls of a guest."""
        is_busy = (
            pipe.peer.held and pipe.peer.messages_in < last_message and not (pipe.blocked or pipe.has_ended)
        )
        if self.is_reading_calls and self.process.reason is None:
            pipe.runner.loop.call_later(POLL_INTERVAL_SECONDS, self._end_pipe, pipe, last_message)
        elif self.is_reading_calls and isinstance(self.process.reason, Exited):
            pipe.end_after_input("the guest has closed its connection")  # its last bytes came after its exit
        elif is_busy and isinstance(self.process.reason, Exited | None):
            pipe.drained()
            pipe.runner.loop.call_soon(self._end_pipe, pipe, last_message)
        else:
            pipe.end("the guest has closed its connection")

    def _end(self) -> None:
        """Clean up after the connection has closed, whichever side closed it."""
        if self._closed:
            return
        self._closed = True
        self._channel.close()
        self._build_services, self._services, self.granted = None, None, {}
        self.process.offer.set_capability(None)
        self.unregister_event_handler()
        if self._connection is not None:
            answers = self._connection.link.peer.connection.answers
            if self.is_reading_calls:  # nobody would pay for the remaining steps
                answers.cancel_surviving_calls()
            elif answers.surviving:
                asyncio.get_running_loop().call_later(SURVIVING_CALL_SECONDS, answers.cancel_surviving_calls)
            error = self._connection.link.peer.connection.exceeded
            if error is not None:
                self._kill_for_limit(Limit(error.limit, error.used, error.allowed))

    def _kill_for_limit(self, limit: Limit) -> None:
        self.process.executor.apply(Kill(self.process.entry, limit))

    # --- what the guest offers ---
    def provide(self, capability: Client | None) -> None:
        """Set the capability that the guest exports, or withdraw it by passing None."""
        if not self._closed:
            self.process.offer.set_capability(capability or None)

    def set_idle(self, *, is_idle: bool) -> None:
        """Fail the calls to the guest while it is between snippets. They would wait for the next one."""
        if self._pipe is None or self._closed:
            return
        questions = self._pipe.peer.connection.questions
        if is_idle:
            remedy = "call it during a step, or define a function and use `Sandbox.call`"
            questions.refuse_calls(
                FailedError(f"this handle's sandbox is between steps, and runs no code: {remedy}"),
                FailedError(f"the step of this handle's sandbox has ended before it replied: {remedy}"),
            )
        else:
            questions.allow_calls()

    def handle(self, events: Events | None) -> None:
        """Register the guest's event handler, or unregister it with None."""
        if not events or self._closed:
            self.unregister_event_handler()
            return
        self._cancel_delivery()
        self.events = events
        self.process.executor.apply(HandlerRegistered(self.process.entry))
        self._start_grace_timer()
        self._schedule_delivery()

    def unregister_event_handler(self) -> None:
        """Unregister the guest's event handler."""
        self._cancel_delivery()
        if self.events is not None:
            self.events = None
            self._pause_wanted = False  # without a handler, the executor suspends the guest instead
            self.process.executor.apply(HandlerRegistered(self.process.entry, present=False))

    def deliver(self, *, paused: bool) -> None:
        """Send a pause or resume event to the guest's handler."""
        self._pause_wanted = paused
        self._start_grace_timer()
        self._schedule_delivery()

    def _start_grace_timer(self) -> None:
        """Start a timer that forcibly suspends the guest unless the guest pauses itself in time."""
        self._cancel_grace_timer()
        if self._pause_wanted:
            self._grace = asyncio.get_running_loop().call_later(PAUSE_GRACE_SECONDS, self._suspend)

    def _cancel_grace_timer(self) -> None:
        if self._grace is not None:
            self._grace.cancel()
            self._grace = None

    def _suspend(self) -> None:
        self._grace = None
        if self._pause_wanted:
            self.process.executor.apply(Pause(self.process.entry, force=True))

    def _cancel_delivery(self) -> None:
        """Cancel the in-flight call to the guest's handler."""
        self._cancel_grace_timer()
        if self._delivery is not None:
            self._delivery.cancel()
            self._delivery = None
        self._pause_delivered = False

    def _schedule_delivery(self) -> None:
        if self._delivery is None and self.events is not None and self._pause_delivered != self._pause_wanted:
            events = self.events
            self._delivery = self.services.run(lambda: self._deliver_events(events))

    async def _deliver_events(self, events: Events) -> None:
        try:
            while self._pause_delivered != self._pause_wanted:
                self._pause_delivered = self._pause_wanted
                await (events.pause() if self._pause_delivered else events.resume())
            self._cancel_grace_timer()
        except WetwareError:
            self._delivery = None
            self.unregister_event_handler()
        self._delivery = None


class Bootstrap(Terminal_Server, ProcessInit_Server, GuestCalls_Server):
    """The bootstrap object of a guest's connection."""

    __slots__ = ("_guest",)

    METHODS: ClassVar = {**Terminal_Server.METHODS, **ProcessInit_Server.METHODS, **GuestCalls_Server.METHODS}

    def __init__(self, guest: GuestConnection) -> None:
        self._guest = guest

    async def login(self, *, account: Signer, context: Any) -> Any:
        self._guest.asked = True
        if len(self._guest.granted) >= BRIEF_VALUES:
            return await in_steps_for(context, self._building_session(), len(self._guest.granted))
        return {"session": self._guest.session}

    def _building_session(self) -> Steps[Terminal_LoginResults]:
        yield BRIEF_VALUES  # so that waiting logins allocate nothing
        results, extra = Terminal_LoginResults.new(session=self._guest.session), self._guest.granted
        for item, (name, held) in zip(results.session.init_extra(len(extra)), extra.items(), strict=True):
            item.name, item.client = name, held
            yield 1
        return results

    async def terminal(self, *, context: Any) -> Any:
        return {"terminal": self}

    async def events(self, *, handler: Events, context: Any) -> Any:
        self._guest.handle(handler)

    async def provide(self, *, capability: Client, context: Any) -> Any:
        self._guest.provide(capability)

    async def report_tree(self, *, status: WireTreeStatus, context: object) -> None:
        self._guest.trees[None] = TreeStatus.read(status)

    async def process(self, *, context: Any) -> Any:
        return {"process": self._guest.services.itself()}

    async def take_reply(self, *, number: int, context: object) -> NoReturn:
        raise FailedError("this node keeps no replies: call the capability over this connection")

    async def set_idle(self, *, idle: bool, context: object) -> None:
        self._guest.set_idle(is_idle=idle)
