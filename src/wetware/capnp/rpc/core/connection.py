"""The state of an RPC connection: its question, answer, import and export tables, and its shutdown.

Invariants:

1. Messages are handled one at a time, to completion. No user code runs meanwhile: calls of local objects go
   to the agenda.
2. A peer that violates the protocol gets an `Abort` and is disconnected; other connections are unaffected.
3. An unknown message is echoed as `Unimplemented`. So are `Provide` and `Accept`, unless `handoff` is set.
4. On disconnection, questions fail, promises and imports break, answers are cancelled, and exports are
   released (rpc.capnp, *The Four Tables*).
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.answers import Answers
from wetware.capnp.rpc.core.bootstrap_answer import BootstrapAnswer
from wetware.capnp.rpc.core.capability import Answer, failed_answer
from wetware.capnp.rpc.core.embargoes import Embargoes
from wetware.capnp.rpc.core.exports import Exports
from wetware.capnp.rpc.core.flow_control import FlowControl
from wetware.capnp.rpc.core.imports import Imports
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.promise import PromiseCap
from wetware.capnp.rpc.core.questions import Questions
from wetware.capnp.rpc.exceptions import DisconnectedError, FailedError, PeerAbortedError, ProtocolError
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.handoff import Handoff
    from wetware.capnp.rpc.core.wire import Descriptor, Target, Wire

__all__ = ["Connection"]


class Connection:
    """The state of one connection.

    Args:
        agenda: the vat's callback queue.
        wire: the destination of outgoing messages.
        bootstrap: returns the bootstrap capability for the peer, or None if there is none.
        limits: the resource limits.
        tail_calls: whether calls that lead back to the peer are sent as tail calls. Disable this for peers
            that do not support tail calls.

    Attributes:
        borrow_bytes: if set, tries to make room beyond `spare_bytes` for another peer's results of a size.
        ending: called with this connection when it ends, before its tables are emptied.
        error: why the connection has ended; None while it is open.
        exceeded: the limit that the peer exceeded, if the connection was ended for that reason.
        flow: the flow control of outgoing calls.
        handoff: the three-party handoff state of this connection; None if the connection supports only level
            1 of the RPC protocol.
        takes_frames: whether the peer has asked for frames (`frames.py`).
        spare_bytes: if set, returns by how much the unsent bytes may grow before they cost the peer too much.
        is_peer_paused: whether the peer is silent for longer than the keep-alive allows, but stays connected.
        own_silence: the seconds for which this side was silent, if the peer has disconnected for that reason.
        tolerated_outages: durations in seconds. The connection outlasts a silence of the longest one.
    """

    __slots__ = (
        "__weakref__",
        "_bootstrap",
        "_offer",
        "agenda",
        "answers",
        "borrow_bytes",
        "embargoes",
        "ending",
        "error",
        "exceeded",
        "exports",
        "flow",
        "handoff",
        "imports",
        "is_peer_paused",
        "limits",
        "own_silence",
        "questions",
        "spare_bytes",
        "tail_calls",
        "takes_frames",
        "tolerated_outages",
        "wire",
    )

    def __init__(
        self,
        agenda: CallbackQueue,
        wire: Wire,
        bootstrap: Callable[[], Cap | None] | None = None,
        *,
        limits: Limits | None = None,
        tail_calls: bool = True,
    ) -> None:
        self.agenda = agenda
        self.wire = wire
        self.limits = limits or Limits()
        self.tolerated_outages: list[float] = []
        self.is_peer_paused = False
        self.own_silence = 0.0
        self.tail_calls = tail_calls
        self.takes_frames = False
        self.ending: Callable[[Connection], None] | None = None
        self.error: BaseException | None = None
        self.exceeded: LimitError | None = None
        self.handoff: Handoff | None = None
        self._offer = bootstrap
        self._bootstrap: weakref.ref[Cap] | None = None
        self.spare_bytes: Callable[[], int] | None = None
        self.borrow_bytes: Callable[[int], bool] | None = None
        self.flow = FlowControl(self)
        self.questions = Questions(self)
        self.answers = Answers(self)
        self.imports = Imports(self)
        self.exports = Exports(self)
        self.embargoes = Embargoes(self)

    # --- outgoing

    def bootstrap(self) -> Cap:
        """Return the peer's bootstrap capability.

        The capability is not requested again as long as it is still referenced.
        """
        known = self._bootstrap() if self._bootstrap is not None else None
        if known is None:
            known = self.questions.send_bootstrap().pipeline(())
            self._bootstrap = weakref.ref(known)
        return known

    def bootstrap_answer(self) -> Answer:
        """Return the answer to the peer's `Bootstrap`."""
        cap = self._offer() if self._offer is not None else None
        if cap is None:
            return failed_answer(FailedError("this side offers no bootstrap capability"))
        return BootstrapAnswer(cap)

    def abort(self, error: BaseException) -> None:
        """Send an `Abort` with `error` and end the connection."""
        if self.error is None:
            kind = 0 if isinstance(error, ProtocolError) else 2
            self.wire.abort(kind, str(error))
            self.disconnect(error)

    def disconnect(self, error: BaseException) -> None:
        """Mark the connection as ended and empty its tables."""
        if self.error is not None:
            return
        if not isinstance(error, DisconnectedError):
            error = DisconnectedError(f"the connection has ended: {error}")
        self.error = error
        self._offer = None
        ending, self.ending = self.ending, None
        if ending is not None:
            ending(self)
        self.flow.disconnect(error)
        self.questions.disconnect(error)
        self.answers.disconnect()
        self.embargoes.disconnect(error)
        self.imports.disconnect(error)
        self.exports.disconnect()
        handoff = self.handoff
        if handoff is not None:
            handoff.disconnect()

    def can_buffer(self, size: int) -> bool:
        """Return whether the peer can be charged for so many more unsent bytes."""
        return not size or self.spare_bytes is None or size <= self.spare_bytes()

    def send_release(self, export: int, count: int) -> None:
        """Send a `Release`, unless the connection has ended."""
        if self.error is None:
            self.wire.release(export, count)

    # --- incoming messages; the decoder passes the others directly to the tables

    def on_release(self, export: int, count: int) -> None:
        """Handle a `Release`."""
        self.exports.release(export, count)

    def on_resolve(self, promise: int, descriptor: Descriptor) -> None:
        """Handle a `Resolve`."""
        if len(self.imports.entries) >= self.limits.imports:
            raise ProtocolError("the peer exceeded the limit on imported capabilities")
        self.imports.on_resolve(promise, descriptor)

    def on_disembargo(self, target: Target, embargo: int, *, reply: bool) -> None:
        """Handle a `Disembargo`: a request, or the reply to one."""
        if reply:
            self.embargoes.on_reply(embargo)
        else:
            self.embargoes.on_request(target, embargo)

    def on_abort(self, reason: str) -> None:
        """Handle an `Abort`."""
        self.disconnect(PeerAbortedError(f"the peer aborted the connection: {reason}"))

    def on_unimplemented_call(self, question: int, *, elsewhere: bool) -> None:
        """Handle the peer's `Unimplemented` reply to an outgoing request."""
        if elsewhere:
            self.tail_calls = False
        self.questions.on_unimplemented(question)

    def on_unimplemented_resolve(self, descriptor: Descriptor) -> None:
        """Handle the peer's `Unimplemented` reply to a `Resolve`.

        The capability in the `Resolve` is treated as released.
        """
        self.exports.release_descriptors([descriptor])

    @property
    def idle(self) -> bool:
        """Whether the connection has no entries in any of its protocol tables."""
        return not (
            self.questions.entries
            or self.flow.waiting
            or self.answers.entries
            or self.imports.entries
            or self.exports.entries
            or self.embargoes.entries
            or (self.handoff is not None and self.handoff.provided)
        )


def promise(agenda: CallbackQueue) -> PromiseCap:
    """Create a promise for a capability. The caller later calls the promise's `resolve` method."""
    cap = PromiseCap(agenda)
    cap.held = True
    return cap
