"""The interface between generated code and the RPC layer.

Invariants:

1. Generated clients and servers depend only on this module and the wire format, not on the rest of RPC.
2. A capability pointer in a message is an index into the message's capability table, a list of
   `Hook | None`. A reader takes the hook from the table and wraps it in a client class. A builder appends a
   hook to the table and writes its index. `client.hook_of` converts any value that a user may assign
   (client, server object, hook, None) to a hook.
3. Sending never blocks. `Hook.send` starts the call and immediately returns an `Answer`. Capabilities in
   the results can be called before the results arrive (`Answer.pipeline`).
4. The unit of transfer is a `Content`: the params or results of one call with their capability table.
   `send` takes a builder directly, and a reader comes back. A content must not be modified after sending.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.native import mypyc_attr
from wetware.capnp.server_base import ServerBase

if TYPE_CHECKING:
    from wetware.capnp.wire.message import MessageReader

__all__ = [
    "FLUSH_IMMEDIATELY",
    "LATER",
    "NO_PIPELINING",
    "Answer",
    "AnswerLater",
    "Content",
    "Context",
    "Handler",
    "Hook",
    "Method",
    "ServerBase",
]

NO_PIPELINING = 1
"""A hint to `Hook.send`: the results contain no capabilities (rpc.capnp, `Call.noPromisePipelining`)."""


class AnswerLater:
    """The type of the sentinel `LATER`, which a handler returns to answer its call later."""

    __slots__ = ()


LATER: Final = AnswerLater()
"""A handler returns this value to indicate that it will answer the call later, with `finish`."""

FLUSH_IMMEDIATELY = 2
"""A hint to `Hook.send`: write the call, and any other buffered messages, before `send` returns."""


class Content(Protocol):
    """The parameters or results of a call: a root struct and the capabilities that it refers to.

    The wire layer's message builder and message reader both implement this protocol.
    """

    caps: list[Hook | None]
    """The table that the capability pointers of this message index."""

    def segments_for_sending(self) -> list[bytes | bytearray | memoryview]:
        """Return the segments. The root pointer is the first word of the first segment."""
        ...

    def reader(self) -> MessageReader:
        """Return a reader for the content: `content.reader().root(Kind)`."""
        ...

    def cap_index(self, path: tuple[int, ...]) -> int | None:
        """Return the table index of the capability at `path` (pointer indices from the root struct).

        An empty path means the root pointer itself. Returns None if any pointer on the path is null.

        Raises:
            RemoteError: the pointer is not a capability.
        """
        ...


@mypyc_attr(allow_interpreted_subclasses=True, weakrefs=True)
class Answer:
    """The results of one call, which may not have arrived yet."""

    __slots__ = ()

    def pipeline(self, path: tuple[int, ...]) -> Hook:
        """Return the capability that will be at `path` in the results. It can be called immediately."""
        raise NotImplementedError

    def cancel(self) -> None:
        """Declare that the results are no longer needed. The callee's handler is cancelled."""
        raise NotImplementedError

    def listen(self, listener: Callable[[Answer], None]) -> None:
        """Call `listener(self)` when the answer arrives, or immediately if it already has."""
        raise NotImplementedError

    def is_foreign_thread(self) -> bool:
        """Return whether the call's event loop is running in another thread than the caller's."""
        return False

    done: bool
    """Whether the results or an error have arrived."""

    failure: BaseException | None
    """The call's error once `done`, or None if it succeeded."""

    def take(self) -> Content:
        """Return the results, or raise the call's error. Requires `done`."""
        raise NotImplementedError


@mypyc_attr(allow_interpreted_subclasses=True, weakrefs=True)
class Hook:
    """The low-level interface of a capability, to which calls are sent."""

    __slots__ = ()

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        """Start a call without blocking. Errors of the callee are reported through the answer, not raised.

        Args:
            interface_id: the method's interface.
            method_id: the method's number in that interface.
            content: the params, which must not be modified afterwards.
            hints: `NO_PIPELINING` if the results contain no capabilities to pipeline on. `FLUSH_IMMEDIATELY`
                if the call should not wait to be batched with others.
        """
        raise NotImplementedError

    def resolved(self) -> Hook:
        """Return the most direct hook for the object: the target of a resolved promise, or else this hook."""
        raise NotImplementedError

    def original(self) -> Hook | None:
        """Return the capability that this promise is about to become, if a peer has just passed that back."""
        return None


class Method(Protocol):
    """The description of a method in generated code. It is used for traces and errors, not for dispatch."""

    interface_id: int
    method_id: int
    interface_name: str
    name: str
    streaming: bool


Handler = Callable[
    [Any, "MessageReader", "Context"], Coroutine[Any, Any, "Content | Answer | AnswerLater | None"]
]
"""`async handler(server, params, context)`: generated for each method of a server.

`params.root(Kind)` reads the params. The handler awaits the user's method and returns the results as a
separate message. Returning an `Answer` makes a tail call: its results become this call's results. None
means empty results, and `LATER` means that the results will be delivered through the context.
"""


class Context(Protocol):
    """The interface through which a handler accesses the call that it is serving."""

    interface_id: int
    method_id: int
    done: bool
    """Whether the call has been answered or cancelled."""

    def finish(self, content: Content | None, error: BaseException | None) -> None:
        """Answer a call whose handler returned `LATER`. Does nothing if the call is `done`."""
        ...

    def tail_call(self, target: Hook, interface_id: int, method_id: int, content: Content) -> None:
        """Use another call's results as this call's results. The handler must then return None.

        If possible, the results bypass this vat (RPC endpoint).
        """
        ...
