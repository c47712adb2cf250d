"""Formats RPC messages as text, for logs, tools and transcripts.

1. Each message becomes one line, from the sender's point of view: `#3` is a question, `cap 3` an entry of the
   receiver's export table, and `mine 3` one of the sender's.
2. The real decoder produces every line, so a trace shows exactly what a connection would see.
3. Only the size of a payload is shown, because the reader of a trace may not be allowed to see the data.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.core.decode import Decoder
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE, Frame, read_message_or_frame
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.payload import RpcMessage
from wetware.capnp.rpc.core.wire import (
    CALLER,
    CANCELED,
    RESULTS_SENT_ELSEWHERE,
    TAKE_FROM_OTHER_QUESTION,
    YOURSELF,
    Descriptor,
    Target,
)
from wetware.capnp.wire.framing import read_message
from wetware.capnp.wire.segments import DEFAULT_LIMITS
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.rpc.core.frames import CallFrame, ReplyFrame
    from wetware.capnp.rpc.exceptions import CallError
    from wetware.capnp.wire.message import MessageReader

__all__ = ["describe"]

_RETURN_KIND_LABELS: Final = {CANCELED: "cancelled", RESULTS_SENT_ELSEWHERE: "results kept"}


def describe(message: RpcMessage | Frame | bytes, names: Callable[[int, int], str] | None = None) -> str:
    """Describe a message in one line.

    Args:
        message: the message, or its framed bytes.
        names: returns a method's name, given its interface id and method id.
    """
    try:
        if not isinstance(message, RpcMessage | Frame):
            message = read_message_or_frame([*read_message(message).segments], None, DEFAULT_LIMITS)
        formatter = _MessageFormatter(names)
        decoder = Decoder(formatter, formatter)
        if isinstance(message, Frame):
            decoder.handle_frame(copy(message))
        else:  # a separate reader, so that tracing does not use up the message's traversal limit
            decoder.handle(RpcMessage(message.segments, None, DEFAULT_LIMITS))
    except WetwareError as error:
        return f"malformed: {error}"
    return formatter.line


def _path(path: Sequence[int] | None) -> str:
    return "".join(f".{step}" for step in path or ())


def _target(target: Target) -> str:
    number, path = target
    return f"cap {number}" if path is None else f"#{number}{_path(path)}"


def _descriptor(descriptor: Descriptor) -> str:
    kind, number, path = descriptor
    return (
        "none",
        f"mine {number}",
        f"promise {number}",
        f"cap {number}",
        f"#{number}{_path(path)}",
        f"third party, vine {number}",
        f"mine {number} (transferable)",
    )[kind]


def _format_capabilities(descriptors: Sequence[Descriptor]) -> str:
    return f" [{', '.join(map(_descriptor, descriptors))}]" if descriptors else ""


class _MessageFormatter:
    """A stand-in for a connection, which formats each decoded message as text instead of handling it."""

    def __init__(self, names: Callable[[int, int], str] | None) -> None:
        self._names = names
        self.limits = Limits()
        self.line = ""
        self.tail_calls = False
        self.answers = self.questions = self.imports = self.exports = self.handoff = self

    def on_call(
        self,
        number: int,
        target: Target,
        interface_id: int,
        method_id: int,
        _content: RpcMessage | Frame,
        descriptors: Sequence[Descriptor],
        _hints: int,
        send_to: int,
        size: int,
    ) -> None:
        name = self._names(interface_id, method_id) if self._names else f"{interface_id:x}.{method_id}"
        keep = ", keep the results" if send_to == YOURSELF else ""
        self.line = (
            f"call #{number} {_target(target)} {name}{_format_capabilities(descriptors)} ({size} bytes){keep}"
        )

    def on_call_frame(self, call: CallFrame, descriptors: Sequence[Descriptor]) -> None:
        target = (call.target, None)
        self.on_call(call.number, target, OBJECT_INTERFACE, 0, call, descriptors, 0, CALLER, call.size)

    def on_reply_frame(self, reply: ReplyFrame, descriptors: Sequence[Descriptor]) -> None:
        self.on_results(reply.number, reply, descriptors, release_params=False, no_finish=not descriptors)

    def on_name(self, number: int, name: str) -> None:
        self.line = f"name {name!r:.80} as cap {number}"

    def on_bootstrap(self, number: int) -> None:
        self.line = f"bootstrap #{number}"

    def on_finish(self, number: int, *, release_results: bool, after_delivery: bool) -> None:
        self.line = f"finish #{number}" + (", release results" if release_results else "")
        if after_delivery:
            self.line += ", cancel after delivery"

    def _format_return(self, number: int, what: str, *, release_params: bool, no_finish: bool) -> None:
        self.line = f"return #{number} {what}"
        if release_params:
            self.line += ", params released"
        if no_finish:
            self.line += ", no finish needed"

    def drop_unreferenced(self, _number: int, *, release_params: bool) -> bool:  # noqa: ARG002 - the tables' signature
        return False

    def on_results(
        self,
        number: int,
        content: RpcMessage | Frame,
        descriptors: Sequence[Descriptor],
        *,
        release_params: bool,
        no_finish: bool,
    ) -> None:
        what = f"results{_format_capabilities(descriptors)} ({content.size} bytes)"
        self._format_return(number, what, release_params=release_params, no_finish=no_finish)

    def on_exception(self, number: int, error: CallError, *, release_params: bool, no_finish: bool) -> None:
        what = f"{error.kind}: {error.reason}"
        self._format_return(number, what, release_params=release_params, no_finish=no_finish)

    def on_other_return(
        self, number: int, kind: int, other: int, *, release_params: bool, no_finish: bool
    ) -> None:
        what = (
            f"take from #{other}"
            if kind == TAKE_FROM_OTHER_QUESTION
            else _RETURN_KIND_LABELS.get(kind, f"kind {kind}")
        )
        self._format_return(number, what, release_params=release_params, no_finish=no_finish)

    def on_release(self, export: int, count: int) -> None:
        self.line = f"release cap {export}, {count} times"

    def on_resolve(self, promise: int, descriptor: Descriptor) -> None:
        self.line = f"resolve promise {promise} to {_descriptor(descriptor)}"

    def on_resolve_broken(self, promise: int, error: CallError) -> None:
        self.line = f"resolve promise {promise} broken, {error.kind}: {error.reason}"

    def on_disembargo(self, target: Target, embargo: int, *, reply: bool) -> None:
        self.line = f"disembargo {embargo} {'done' if reply else 'asked'} {_target(target)}"

    # The identifiers of a handoff are secrets, so they are not shown.

    def on_provide(self, number: int, target: Target, _recipient: bytes) -> None:
        self.line = f"provide #{number} {_target(target)}"

    def on_accept(self, number: int, _provision: bytes, embargo: bytes) -> None:
        self.line = f"accept #{number}" + (", embargoed" if embargo else "")

    def on_disembargo_accept(self, target: Target, _embargo: bytes) -> None:
        self.line = f"disembargo accept {_target(target)}"

    def on_abort(self, reason: str) -> None:
        self.line = f"abort: {reason}"

    def on_unimplemented_call(self, question: int, *, elsewhere: bool) -> None:
        self.line = f"unimplemented: #{question}" + (", keep the results" if elsewhere else "")

    def on_unimplemented_resolve(self, descriptor: Descriptor) -> None:
        self.line = f"unimplemented: resolve to {_descriptor(descriptor)}"

    def unimplemented(self, message: MessageReader) -> None:
        segment = message.segments[0]
        which = segment[8] | segment[9] << 8 if len(segment) >= 16 else 0
        self.line = "ping" if which == 7 else f"unknown message of the kind {which}"
