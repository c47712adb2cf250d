"""The core's interface for outgoing messages, independent of their encoding.

1. The core sends by calling one method of a `Wire` per message, and receives through handlers with the same
   arguments. The codec converts between these calls and bytes; tests can record them instead.
2. Targets and descriptors are plain tuples, because a node handles tens of thousands per second.
3. Flags have their logical value. The codec inverts those whose default on the wire is true.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.hooks import Content

__all__ = [
    "CALLER",
    "CANCELED",
    "EXCEPTION",
    "NONE",
    "RECEIVER_ANSWER",
    "RECEIVER_HOSTED",
    "RESULTS",
    "RESULTS_SENT_ELSEWHERE",
    "SENDER_HOSTED",
    "SENDER_PROMISE",
    "TAKE_FROM_OTHER_QUESTION",
    "THIRD_PARTY_HOSTED",
    "TRANSFERABLE",
    "YOURSELF",
    "Descriptor",
    "Target",
    "Wire",
]

Target = tuple[int, "tuple[int, ...] | None"]
"""The target of a message: (import id, None) or (question id, path)."""

Descriptor = tuple[int, int, "tuple[int, ...] | None"]
"""(kind, id, path): a capability in a payload. For `THIRD_PARTY_HOSTED`: (kind, vine id, contact bytes)."""

# kinds of descriptor (rpc.capnp, `CapDescriptor`)
NONE: Final = 0
SENDER_HOSTED: Final = 1
SENDER_PROMISE: Final = 2
RECEIVER_HOSTED: Final = 3
RECEIVER_ANSWER: Final = 4
THIRD_PARTY_HOSTED: Final = 5
TRANSFERABLE: Final = 6
"""`senderHosted` with the flag `layout.TRANSFERABLE_FLAG`: the sender would honour a `Provide` for it."""

# `Call.sendResultsTo`
CALLER: Final = 0
YOURSELF: Final = 1

# kinds of return (rpc.capnp, `Return`)
RESULTS: Final = 0
EXCEPTION: Final = 1
CANCELED: Final = 2
RESULTS_SENT_ELSEWHERE: Final = 3
TAKE_FROM_OTHER_QUESTION: Final = 4


class Wire(Protocol):
    """The interface through which a connection sends messages. No method blocks, and each sends one message.

    `call` and `results` raise a `WetwareError`, and send nothing, if the content cannot be sent.
    """

    @property
    def queued_bytes(self) -> int:
        """The number of unsent bytes."""
        ...

    def prepare(self, content: Content) -> Content:
        """Return the content in a form that can be sent. Raises `WetwareError` if that is impossible."""
        ...

    def bootstrap(self, question: int) -> None: ...

    def call(
        self,
        question: int,
        target: Target,
        interface_id: int,
        method_id: int,
        content: Content,
        descriptors: Sequence[Descriptor],
        hints: int,
        send_to: int,
    ) -> None: ...

    def results(
        self, answer: int, content: Content, descriptors: Sequence[Descriptor], *, no_finish: bool
    ) -> None: ...

    def packed_result(self, answer: int, result: bytes) -> None: ...

    def exception(
        self, answer: int, kind: int, reason: str, details: str = "", *, release_params: bool, no_finish: bool
    ) -> None: ...

    def return_without_results(self, answer: int, kind: int, other: int) -> None: ...

    def finish(self, question: int, *, release_results: bool) -> None: ...

    def release(self, export: int, count: int) -> None: ...

    def resolve(self, promise: int, descriptor: Descriptor) -> None: ...

    def resolve_broken(self, promise: int, kind: int, reason: str, details: str = "") -> None: ...

    def disembargo(self, target: Target, embargo: int, *, reply: bool) -> None: ...

    def provide(self, question: int, target: Target, recipient: bytes) -> None: ...

    def accept(self, question: int, provision: bytes, embargo: bytes) -> None: ...

    def name(self, export: int, name: str) -> None: ...

    def disembargo_accept(self, target: Target, embargo: bytes) -> None: ...

    def abort(self, kind: int, reason: str) -> None: ...
