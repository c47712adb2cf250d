"""The streams behind a fiber's file descriptors.

These are standard input and output, the channel to the host, and the stream of HTTP requests.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.streams.channel import Listener

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import WaitingExchange
    from wetware.wasm.runtime.import_call import ImportCall
    from wetware.wasm.streams.channel import Channel, Reader
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.unsafe.store import Store

__all__ = ["FiberStreams"]

_NO_STREAMS: Final[frozenset[int]] = frozenset()


class FiberStreams:
    """The base of `Fiber` that holds its streams. `Caller` documents the attributes.

    Args:
        stdin: The input for descriptor 0.
        stdout: The output for descriptor 1.
        stderr: The output for descriptor 2.
    """

    __slots__ = (
        *("_emptied", "_reader", "application", "calls", "deferred_channel", "inputs", "nonblocking"),
        *("has_grants", "outputs", "store", "streams", "waiting_exchange", "warnings"),
    )

    def __init__(self, stdin: Input, stdout: Output, stderr: Output) -> None:
        self.inputs: dict[int, Input] = {0: stdin}
        self.outputs: dict[int, Output] = {1: stdout, 2: stderr}
        self.streams = abi.CHANNEL_DESCRIPTOR  # how many of the lowest descriptors are initially streams
        self.deferred_channel: tuple[Channel, bool] | None = None  # True: behind a listener
        self._reader: Reader | None = None  # the guest's end of the stream from its host
        self._emptied = 0  # the number of responses at the last `take_response_count`
        self.calls: ImportCall | None = None
        self.has_grants = False  # whether it may call its host's functions as soon as it starts
        self.waiting_exchange: WaitingExchange | None = None
        self.warnings: dict[int, str] | None = None
        self.nonblocking = _NO_STREAMS
        self.application = ""  # the ASGI application to serve, `MODULE:NAME` or `NAME`; empty for none
        self.store: Store | None = None  # it is set up for the streams that exist at its creation

    def connect(self, channel: Channel, *, listening: bool, late: bool = False) -> None:
        """Attach the channel to the host as descriptor 3, either directly or behind a listening socket.

        With `late`, the channel is attached only when the process first reads, writes or accepts on
        descriptor 3 (`open_channel`). Until then, the descriptor behaves as on any other WASI host.
        """
        self.deferred_channel = (channel, listening)
        self._reader = channel.reader
        if not late:
            self.streams = abi.CHANNEL_DESCRIPTOR + 1
        if not late or self.store:  # a prestarted fiber's store was set up without a late channel
            self.open_channel(abi.CHANNEL_DESCRIPTOR)

    def open_channel(self, descriptor: int) -> bool:
        """If `descriptor` is the channel to the host and is not connected yet, connect it and return True."""
        if descriptor != abi.CHANNEL_DESCRIPTOR or self.deferred_channel is None:
            return False
        (channel, listening), self.deferred_channel = self.deferred_channel, None
        if listening:
            self.bind_descriptor(descriptor, Listener(channel), None)
        else:
            self.bind_descriptor(descriptor, channel.reader, channel.writer)
        return True

    def bind_descriptor(self, descriptor: int, reader: Input | None, writer: Output | None) -> None:
        """Give a descriptor other streams, or none, and close those that it had.

        A guest can move its stdout to any descriptor. If that stream were replaced without being closed, its
        reader would wait forever.
        """
        replaced = self.inputs.pop(descriptor, None), self.outputs.pop(descriptor, None)
        if reader is not None:
            self.inputs[descriptor] = reader
        if writer is not None:
            self.outputs[descriptor] = writer
        for stream in replaced:
            if stream is not None:
                stream.close()

    def attach_request_stream(self, requests: Channel, application: str) -> None:
        """Make the guest serve a web application, with a request stream in addition to its channel.

        `application` is `MODULE:NAME` or `NAME`.
        """
        self.application = application
        self.inputs[abi.REQUEST_STREAM_KEY] = self._reader = requests.reader
        self.outputs[abi.REQUEST_STREAM_KEY] = requests.writer

    def is_stream(self, descriptor: int) -> bool:
        """Return whether a descriptor is a stream, rather than a file or directory."""
        return (
            descriptor in self.inputs or descriptor in self.outputs or descriptor >= abi.ACCEPTED_CONNECTION
        )

    def flush_output(self) -> None:
        """Flush the output written so far, because the guest is about to wait."""
        for output in self.outputs.values():
            output.suspend()

    def take_response_count(self) -> int:
        """Return how many of the host's responses the guest has read since the last call of this method.

        Emptying the input buffer counts as one response, and so does reading the reply to an `ImportCall`.
        """
        if self._reader is None:
            return 0
        before = self._emptied
        self._emptied = self._reader.emptied + (0 if self.calls is None else self.calls.replies_read)
        return self._emptied - before

    def close_streams(self) -> None:
        """Close all streams, because the process has ended."""
        self.open_channel(abi.CHANNEL_DESCRIPTOR)  # so that the host sees the channel close
        for streams in (self.inputs, self.outputs):
            for stream in streams.values():
                # Unwritable data is lost, as its reader is gone. The other streams must still be closed.
                try:  # noqa: SIM105 - `suppress` takes longer than most closings
                    stream.close()
                except Exception:  # noqa: BLE001, S110 - as above
                    pass
            streams.clear()
