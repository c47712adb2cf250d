"""The selector of a guest's event loop, which waits by calling the host. `loop.py` has the invariants."""

from __future__ import annotations

import contextvars
import selectors
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import host
from wetware.guest.sockets import Sockets

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    from _typeshed import FileDescriptorLike

    from wetware.guest.link import GuestLink
    from wetware.guest.serving.stream import RequestStream

__all__ = ["HostSelector"]

MAX_ITERATIONS_WITHOUT_POLL: Final = 8
READ_SIZE: Final = 256 * 1024

_Event = tuple[selectors.SelectorKey, int]


class HostSelector(selectors.BaseSelector):
    """A selector for the events that the host can wait for.

    Attributes:
        interest: The events to wait for.
        link: The RPC connection to the host.
        requests: The request stream, in a web application.
        on_idle: Called before blocking. Returns True if it has scheduled more work.
    """

    def __init__(self) -> None:
        self._keys: dict[int, selectors.SelectorKey] = {}
        self.interest = 0
        self._iterations_since_poll = 0  # iterations since the last poll
        self._context = contextvars.copy_context()
        self._sockets = Sockets()
        self.link: GuestLink | None = None
        self.requests: RequestStream | None = None
        self.on_idle: Callable[[], bool] | None = None

    @staticmethod
    def _descriptor(file: FileDescriptorLike) -> int:
        return file if isinstance(file, int) else file.fileno()

    def register(self, fileobj: FileDescriptorLike, events: int, data: Any = None) -> selectors.SelectorKey:
        descriptor = self._descriptor(fileobj)
        if descriptor in self._keys:
            raise KeyError(f"file descriptor {descriptor} is already registered")
        if descriptor not in {host.STDIN, host.CHANNEL_DESCRIPTOR}:
            self._sockets.register(descriptor, events)
        key = self._keys[descriptor] = selectors.SelectorKey(fileobj, descriptor, events, data)
        self.update_interest()
        return key

    def unregister(self, fileobj: FileDescriptorLike) -> selectors.SelectorKey:
        key = self._keys.pop(self._descriptor(fileobj))
        self._sockets.unregister(key.fd)
        self.update_interest()
        return key

    def update_interest(self) -> None:
        """Recompute the set of events to wait for."""
        interest = 0 if self.link is None else self.link.interest
        interest |= host.SOCKETS_READY if self._sockets else 0
        for descriptor, key in self._keys.items():
            if descriptor == host.STDIN:
                interest |= host.STDIN_READABLE
            elif descriptor == host.CHANNEL_DESCRIPTOR:
                interest |= host.READABLE if key.events & selectors.EVENT_READ else 0
                interest |= host.WRITABLE if key.events & selectors.EVENT_WRITE else 0
        self.interest = interest

    @property
    def watched_sockets(self) -> Mapping[int, int]:
        """See `Sockets.masks`."""
        return self._sockets.masks

    def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
        return self._keys

    def get_key(self, fileobj: FileDescriptorLike) -> selectors.SelectorKey:
        return self._keys[self._descriptor(fileobj)]

    def select(self, timeout: float | None = None) -> list[_Event]:
        link = self.link
        if timeout is not None and timeout <= 0:
            self._iterations_since_poll += 1
            if (
                (link is None or not link.peer.encoder.pieces)
                and (self.requests is None or not self.requests.out)
                and (
                    self._iterations_since_poll < MAX_ITERATIONS_WITHOUT_POLL
                    or not (self.interest or self.requests)
                )
            ):
                return []
        elif self.on_idle is not None and self.on_idle():
            timeout = 0
        return self.wait(timeout)

    def wait(self, timeout: float | None) -> list[_Event]:
        """Poll the host, handle the RPC connection's I/O, and return the other ready events."""
        if not self._sockets:
            return self._poll(timeout)
        ready = self._sockets.ready_sockets()
        events = self._poll(0 if ready else timeout)
        return [
            (self._keys[fd], mask) for fd, mask in ready or self._sockets.ready_sockets() if fd in self._keys
        ] + events

    def _poll(self, timeout: float | None) -> list[_Event]:
        self._iterations_since_poll = 0
        if self.requests is not None:
            return self._poll_with_requests(self.requests, timeout)
        link = self.link
        ready = host.wait(self.interest, timeout) if link is None else self._exchange(link, ~0, timeout)
        ready &= ~host.SOCKETS_READY
        return self._events(ready) if ready else []

    def poll_connection(self, link: GuestLink, seconds: float) -> None:
        """Like `wait`, for the RPC connection alone. The handler of one of its messages may call this."""
        entered, self._context = self._context, self._context.copy()
        try:
            self._context.run(link.handle_queued_messages)
            self._exchange(link, host.READABLE | host.WRITABLE, 0 if link.peer.held else seconds)
        finally:
            self._context = entered

    def _exchange(self, link: GuestLink, mask: int, timeout: float | None) -> int:
        """Write, wait for the events of `interest` in `mask`, and read. Return those not for `link`."""
        out = link.take_outgoing()
        if self.link is None:  # a large write has found it closed, and has woken its waiters
            return 0
        interest = self.interest & mask
        # A clean context: new tasks must not inherit the waiter's.
        if link.in_worker is not None and (content := link.in_worker(out, interest, timeout)) is not None:
            if content:
                self._context.run(link.feed, content)
            return 0
        ready, content = host.write_wait_and_read(out, interest, timeout)
        if ready & host.WRITE_REFUSED:
            link.send([out])
            return 0
        if ready & host.READABLE:
            self._context.run(link.feed, content + host.read_rest(content))
        if ready & host.WRITABLE:
            self._context.run(link.writable)
        return ready & host.STDIN_READABLE

    def _poll_with_requests(self, requests: RequestStream, timeout: float | None) -> list[_Event]:
        """Like `_poll`, but exchange data on the HTTP request stream instead of the RPC channel."""
        link = self.link
        if (
            link is not None
            and (out := link.take_outgoing())
            and host.write_wait_and_read(out, 0, 0)[0] & host.WRITE_REFUSED
        ):
            link.send([out])
        content = requests.take_outgoing()
        if (requests.out and not requests.interest & host.REQUESTS_WRITABLE) or self.link is not link:
            timeout = 0
        ready, received = host.serve(content, self.interest | requests.interest, timeout)
        if ready & host.WRITE_REFUSED:
            requests.requeue_unsent(content)
            return []
        if ready & host.REQUESTS_WRITABLE:
            requests.writable()
        if ready & host.REQUESTS_READABLE:
            self._context.run(requests.feed, received)
        if link is not None:
            if ready & host.READABLE and (got := host.read(READ_SIZE)) is not None:
                self._context.run(link.feed, got)
            if ready & host.WRITABLE:
                self._context.run(link.writable)
            ready &= ~(host.READABLE | host.WRITABLE)
        ready &= host.READABLE | host.WRITABLE | host.STDIN_READABLE
        return self._events(ready) if ready else []

    def _events(self, ready: int) -> list[_Event]:
        events = []
        if ready & host.STDIN_READABLE:
            events.append((self._keys[host.STDIN], selectors.EVENT_READ))
        if ready & (host.READABLE | host.WRITABLE):
            mask = selectors.EVENT_READ if ready & host.READABLE else 0
            mask |= selectors.EVENT_WRITE if ready & host.WRITABLE else 0
            events.append((self._keys[host.CHANNEL_DESCRIPTOR], mask))
        return events

    def invalidate_descriptors(self, descriptors: Collection[int]) -> list[selectors.SelectorKey]:
        """Unregister sockets that no longer exist, and return their keys."""
        found = [self._keys.pop(descriptor) for descriptor in descriptors if descriptor in self._keys]
        for key in found:
            self._sockets.unregister(key.fd)
        self.update_interest()
        return found

    def close(self) -> None:
        self._keys.clear()
        self._sockets.clear()
        self.update_interest()  # the RPC connection outlives its loop
