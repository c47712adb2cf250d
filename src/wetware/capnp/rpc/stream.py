"""Flow control for streaming calls, which limits the bytes in flight to each capability.

Invariants:

1. A streaming call is sent immediately. Awaiting it waits until the bytes in flight fit the window, not until
   the callee has handled it.
2. The first error of a stream is raised by every later call, and by `drained`.
3. The window belongs to the capability: two clients of one capability share it, and streams to different
   capabilities are independent.

Source: https://capnproto.org/language.html#streaming-methods (the schema's `-> stream`) and the C++
implementation's flow control, whose window is also fixed.
"""

from __future__ import annotations

import asyncio
import weakref
from collections import deque
from collections.abc import Awaitable
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Generator

    from wetware.capnp import hooks
    from wetware.capnp.client import Client

__all__ = [
    "DEFAULT_WINDOW_BYTES",
    "StreamingCall",
    "drained",
    "flow_control_waiter",
    "null_client_error",
    "send_streaming_call",
    "set_window",
]

DEFAULT_WINDOW_BYTES: Final = 256 << 10
"""The default window in bytes; see `set_window`."""


class _FlowControl:
    """The flow control state of one capability."""

    __slots__ = ("__weakref__", "bytes", "error", "waiting", "window")

    def __init__(self) -> None:
        self.bytes = 0
        self.window = DEFAULT_WINDOW_BYTES
        self.error: BaseException | None = None
        self.waiting: deque[tuple[int, asyncio.Future[None]]] = deque()

    def record_sent_call(self, answer: hooks.Answer, size: int) -> None:
        self.bytes += size
        answer.listen(lambda answer: self._on_response(answer, size))

    def _on_response(self, answer: hooks.Answer, size: int) -> None:
        self.bytes -= size
        if self.error is None:
            self.error = answer.failure
        waiting = self.waiting
        while waiting and (self.error is not None or self.bytes <= waiting[0][0]):
            _, future = waiting.popleft()
            if not future.done():
                future.set_result(None)

    def wait(self, limit: int) -> Generator[None, None, None]:
        """Wait until at most `limit` bytes are in flight."""
        if self.error is None and self.bytes > limit:
            future = asyncio.get_running_loop().create_future()
            self.waiting.append((limit, future))
            yield from future
        if self.error is not None:
            raise type(self.error)(*self.error.args)


_flows: weakref.WeakKeyDictionary[hooks.Hook, _FlowControl] = weakref.WeakKeyDictionary()


def _flow_control_of(hook: hooks.Hook) -> _FlowControl:
    flow = _flows.get(hook)
    if flow is None:
        flow = _flows[hook] = _FlowControl()
    return flow


class StreamingCall(Awaitable[None]):
    """A streaming call in flight. Await this object to wait for space in the flow control window."""

    __slots__ = ("_flow",)

    def __init__(self, flow: _FlowControl) -> None:
        self._flow = flow

    def __await__(self) -> Generator[None, None, None]:
        return self._flow.wait(self._flow.window)


def send_streaming_call(
    hook: hooks.Hook, interface_id: int, method_id: int, content: hooks.Content
) -> Awaitable[None]:
    """Send a streaming call."""
    flow = _flow_control_of(hook)
    if flow.error is None:
        size = sum(map(len, content.segments_for_sending()))
        flow.record_sent_call(hook.send(interface_id, method_id, content, 1), size)
    return StreamingCall(flow)


def set_window(client: Client, window: int) -> None:
    """Set the flow control window of a capability, in bytes."""
    hook = client._hook  # noqa: SLF001 - the seam between clients and their hooks
    if hook is not None:
        _flow_control_of(hook).window = window


def flow_control_waiter(client: Client) -> StreamingCall:
    """Return a reusable awaitable that waits until flow control allows another streaming call.

    Raises:
        LocalError: the client is null.
    """
    hook = client._hook  # noqa: SLF001 - the seam between clients and their hooks
    if hook is None:
        raise null_client_error(client)
    return StreamingCall(_flow_control_of(hook))


async def drained(client: Client) -> None:
    """Wait until every streaming call to the client's capability has been answered.

    If any call failed, raise the first error.
    """
    hook = client._hook  # noqa: SLF001 - the seam between clients and their hooks
    flow = _flows.get(hook) if hook is not None else None
    if flow is not None:
        await _DrainWaiter(flow)


class _DrainWaiter(Awaitable[None]):
    __slots__ = ("_flow",)

    def __init__(self, flow: _FlowControl) -> None:
        self._flow = flow

    def __await__(self) -> Generator[None, None, None]:
        return self._flow.wait(0)


def null_client_error(client: object) -> LocalError:
    """Return the error for calling a client whose capability is null."""
    name = type(client).__qualname__
    return LocalError(f"the capability {name} is null: it was not granted, or it has been released")
