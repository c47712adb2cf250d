"""Records when a durable function's sockets were ready, and how many bytes each read and write has moved.

The bytes themselves are not on the tape. In a replay, the node's proxy serves its stored responses again
(`work/node/journaled_http.py`), and each read waits for exactly as many bytes as it got before.
"""

from __future__ import annotations

import _socket
import contextlib
import errno
import os
import re
import select
import selectors
import socket
from asyncio import CancelledError
from binascii import crc32
from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.guest_protocol.function_protocol import RESPONSE_WAIT_SECONDS
from wetware.base.guest_protocol.tls_protocol import REQUEST_METHOD
from wetware.guest import host
from wetware.guest.tape.core import SEND, Entry
from wetware.guest.tape.events import IN_FUNCTION, Event, belongs_to_function
from wetware.guest.tape.responses import Responses

if TYPE_CHECKING:
    from collections.abc import Buffer, Callable, Iterator

    from wetware.guest.loop import GuestLoop
    from wetware.guest.tape.events import Events
    from wetware.guest.tape.link import TapeLink

__all__ = ["RECEIVE", "Sockets"]

REPLAY_TIMEOUT_SECONDS: Final = 600.0
"""How long a replay waits for bytes that the node has stored, or is fetching again."""
RECEIVE, _CONNECT = "receive", "connect"
_READY: Final = {"readable": selectors.EVENT_READ, "writable": selectors.EVENT_WRITE}
_TIMED_OUT, _CANCELLED = -1000, -1001
"""Outcomes without an error number."""
_REQUEST_HEAD: Final = rb"([A-Z]{3,10}) [^\r]*+(?:\r\n[^\r]++)*?\r\n(?i:host): ?([\w.-]{1,80})"
_MAX_HEAD_BYTES: Final = 8192
_UNKNOWN_REQUEST: Final = "a request"
_END_OF_HEAD: Final = b"\r\n\r\n"


class _Owner(Protocol):
    link: TapeLink

    def cancel_at_socket(self, *, is_blocking: bool) -> BaseException: ...
    def note_effect(self, label: str, *, is_blocking: bool) -> None: ...


class Sockets:
    """The sockets of a function. Creating this replaces the methods of `socket.socket`."""

    def __init__(self, owner: _Owner) -> None:
        self._owner = owner
        self._count = 0
        self._names: dict[int, str] = {}  # by descriptor, which also depends on when garbage is collected
        self._requests: dict[int, str] = {}  # the method and host of the latest one; empty in a handshake
        # The latest one's number. It tells responses apart, since a `retry` may use other connections.
        self._request_numbers: dict[int, int] = {}
        self._request_count = 0
        self._responses = defaultdict[int, Responses](Responses)
        methods: dict[str, Callable[..., object]] = {
            "connect": self._connect,
            "connect_ex": self._connect_ex,
            "send": self._send,
            "sendall": partial(self._send, is_whole=True),
            "recv": self._receive,
            "recv_into": self._receive_into,
        }
        for name, method in methods.items():
            setattr(socket.socket, name, self._while_recording(getattr(socket.socket, name), method))

    def _while_recording(
        self, original: Callable[..., object], recording: Callable[..., object]
    ) -> Callable[..., object]:
        def method(*args: object, **named: object) -> object:
            if not self._owner.link.is_recording:
                self._responses.clear()  # they miss these bytes, and the connections can outlast the turn
                return original(*args, **named)
            try:
                return recording(*args, **named)
            except (OSError, CancelledError) as error:
                error.__traceback__ = None  # a replay raises it elsewhere, and the function may send its text
                raise

        return method

    def _name_of(self, descriptor: int) -> str:
        return self._names.get(descriptor) or f"descriptor {descriptor}"

    def _mix(self, descriptor: int, kind: str, part: bytes) -> None:
        request = self._request_numbers.get(descriptor) or f"connection {self._name_of(descriptor)}"
        self._owner.link.mix_stream(f"{kind} {request}", part)

    # --- reads and writes
    def _begin(self, kind: str, connection: socket.socket) -> int | None:
        """Return the recorded size of an operation, or None if it is new. Raises its recorded error."""
        link, name = self._owner.link, self._name_of(connection.fileno())
        if link.is_replaying:
            link.tape.skip_readings()
        entry, is_blocking = link.tape.next_entry, connection.gettimeout() != 0
        if entry is not None and entry[:2] == (kind, name):
            if entry.value >= 0:
                return entry.value
            if entry.value == _CANCELLED:
                raise self._cancel(kind, connection)
            self._add(kind, connection, entry.value)
            raise TimeoutError("timed out") if entry.value == _TIMED_OUT else _error(-entry.value)
        if kind != RECEIVE and entry is None:  # first, since the node's reply may bring a cancellation
            link.before_effect(SEND)
        # The function is not idle, so as an event, its cancellation would come after this request.
        is_request = kind == SEND or (kind == _CONNECT and is_blocking)
        if is_request and link.is_cancellation_due and IN_FUNCTION.get() and not (entry or link.tape.unmade):
            raise self._cancel(kind, connection)
        link.end_replay("uses a connection")
        may_be_dropped = kind == RECEIVE and is_blocking and link.awaits_cancellation
        if may_be_dropped and not select.select([connection], [], [], RESPONSE_WAIT_SECONDS)[0]:
            raise self._cancel(kind, connection)
        return None

    def _cancel(self, kind: str, connection: socket.socket) -> BaseException:
        self._add(kind, connection, _CANCELLED)
        return self._owner.cancel_at_socket(is_blocking=connection.gettimeout() != 0)

    @contextlib.contextmanager
    def _recording_errors(self, kind: str, connection: socket.socket) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            self._add(kind, connection, -(error.errno or -_TIMED_OUT))
            raise

    def _add(
        self, kind: str, connection: socket.socket, size: int, content: bytes = b"", sent: str = ""
    ) -> None:
        link, name = self._owner.link, self._name_of(connection.fileno())
        if link.is_recording:
            link.add(Entry(kind, name, size, sent), content)
            if size < 0 and size != -errno.EAGAIN:
                self._mix(connection.fileno(), "error", b"%d" % size)

    def _connect(self, connection: socket.socket, address: tuple[object, ...]) -> None:
        """Connect, also in a replay. The proxy accepts at once, and a TCP connection stops the tape."""
        self._count += 1
        self._names[connection.fileno()] = str(self._count)
        self._responses.pop(connection.fileno(), None)
        self._request_numbers.pop(connection.fileno(), None)
        self._begin(_CONNECT, connection)
        self._add(_CONNECT, connection, 0)
        _socket.socket.connect(connection, address)
        if connection.gettimeout() == 0:  # whether the node was fast enough must not matter
            raise _error(errno.EINPROGRESS)

    def _connect_ex(self, connection: socket.socket, address: tuple[object, ...]) -> int:
        try:
            self._connect(connection, address)
        except socket.gaierror:
            raise
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def _send(
        self, connection: socket.socket, content: Buffer, flags: int = 0, *, is_whole: bool = False
    ) -> int | None:
        view, link, descriptor = memoryview(content).cast("B"), self._owner.link, connection.fileno()
        if bytes(view[: len(REQUEST_METHOD)]) == REQUEST_METHOD:
            self._requests[descriptor] = ""
        elif head := re.match(_REQUEST_HEAD, view[:_MAX_HEAD_BYTES]):
            self._requests[descriptor] = b" ".join(head.groups()).decode()
            self._request_numbers[descriptor] = self._request_count = self._request_count + 1
        elif not self._requests.get(descriptor):
            self._requests[descriptor] = _UNKNOWN_REQUEST
        label = self._requests[descriptor]

        def describe(size: int) -> str:
            return label and f"{label} {crc32(view[:size])}"

        size = self._begin(SEND, connection)
        if size is not None and (entry := link.tape.next_entry) and entry.sent != describe(size):
            link.differ(f"sends {label} with other content")
            size = None
        if size is not None:
            # The proxy may have closed a connection whose response the crash has cut off.
            with _blocking(connection), contextlib.suppress(OSError):
                _socket.socket.sendall(connection, view[:size], flags)
        else:
            with self._recording_errors(SEND, connection):
                send = _socket.socket.sendall if is_whole else _socket.socket.send
                size = send(connection, view, flags) or len(view) * is_whole
        self._owner.note_effect(label or "a server", is_blocking=connection.gettimeout() != 0)
        self._add(SEND, connection, size, sent=describe(size))
        return None if is_whole else size

    def _receive(self, connection: socket.socket, limit: int, flags: int = 0) -> bytes:
        content, descriptor = b"", connection.fileno()
        # The proxy confirms TLS with the host's random bytes, which differ in each attempt.
        responses = None if self._requests.get(descriptor) == "" else self._responses[descriptor]
        if (size := self._begin(RECEIVE, connection)) is not None:
            with _blocking(connection), contextlib.suppress(OSError):
                while len(content) < size and (
                    more := _socket.socket.recv(connection, size - len(content), flags)
                ):
                    content = more if flags & socket.MSG_PEEK else content + more
            if len(content) < size:
                self._owner.link.differ("gets a shorter response")
        else:
            with self._recording_errors(RECEIVE, connection):
                is_http = self._requests.get(descriptor, _UNKNOWN_REQUEST) != _UNKNOWN_REQUEST
                is_head = is_http and responses is not None and responses.is_before_head
                receive = _receive_head if is_head and connection.gettimeout() != 0 else _socket.socket.recv
                content = receive(connection, limit, flags)
        self._add(RECEIVE, connection, len(content), content)
        if responses is not None and self._owner.link.is_recording:
            answers_head = self._requests.get(descriptor, "").startswith("HEAD ")
            for part in responses.read(content, answers_head=answers_head):
                self._mix(descriptor, "response", part)
        return content

    def _receive_into(
        self, connection: socket.socket, buffer: Buffer, nbytes: int = 0, flags: int = 0
    ) -> int:
        view = memoryview(buffer).cast("B")
        content = self._receive(connection, min(nbytes or len(view), len(view)), flags)
        view[: len(content)] = content
        return len(content)

    # --- readiness
    def install_in_loop(self, loop: GuestLoop, events: Events) -> None:
        """Make the readiness of the function's sockets events."""
        process: Callable[..., None] = loop._process_events  # type: ignore[attr-defined]  # noqa: SLF001 - private to asyncio

        def process_events(ready: list[tuple[selectors.SelectorKey, int]]) -> None:
            for key, mask in ready:
                is_socket = host.STDIN < key.fd < host.CHANNEL_DESCRIPTOR
                if not (events.link.is_recording and is_socket):
                    process([(key, mask)])
                    continue
                for (kind, bit), handle in zip(_READY.items(), key.data, strict=True):
                    if mask & bit and handle is not None and belongs_to_function(handle):
                        events.offer(kind, self._name_of(key.fd))
                    elif mask & bit:
                        process([(key, bit)])

        def ready_event(bit: int, name: str) -> Event | None:
            for descriptor, mask in loop.watched_sockets.items():
                if mask & bit and self._name_of(descriptor) == name:
                    if events.link.is_replaying and bit == selectors.EVENT_WRITE:  # it may be connecting
                        select.select([], [descriptor], [], REPLAY_TIMEOUT_SECONDS)
                    return Event(partial(process, [(vars(loop)["_selector"].get_key(descriptor), bit)]))
            return None

        vars(loop)["_process_events"] = process_events
        events.sources |= {kind: partial(ready_event, bit) for kind, bit in _READY.items()}


def _error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def _receive_head(connection: socket.socket, limit: int, flags: int) -> bytes:
    """Like `recv`, but stop at the end of a response's head. A guest has no `MSG_PEEK` to find that.

    Otherwise the random values after an `urlopen` without `read` would depend on how fast the body has come.
    """
    head = more = _socket.socket.recv(connection, min(limit, len(_END_OF_HEAD)), flags)
    with _blocking(connection, 0), contextlib.suppress(BlockingIOError):
        while more and len(head) < limit and not head.endswith(_END_OF_HEAD):
            size = 1 if head[-1] in _END_OF_HEAD else min(limit - len(head), len(_END_OF_HEAD))
            head += (more := _socket.socket.recv(connection, size))
    return head


@contextlib.contextmanager
def _blocking(connection: socket.socket, seconds: float = REPLAY_TIMEOUT_SECONDS) -> Iterator[None]:
    timeout = connection.gettimeout()
    connection.settimeout(seconds)
    try:
        yield
    finally:
        connection.settimeout(timeout)
