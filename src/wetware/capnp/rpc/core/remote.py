"""Remote capabilities: imported objects, imported promises, and capabilities in pending results.

Invariants:

1. Calls to a remote promise are sent to the peer without waiting for it (promise pipelining). Those that
   flow control still holds when it resolves count as calls that were made right afterwards.
2. If such a promise resolves to a local capability, the peer reflects the calls that it has received. New
   calls must not overtake them, so the promise is embargoed until a `Disembargo` has made the same round
   trip. No embargo is needed if no call was sent through the promise.
3. A promise that resolves to another one passes the need for an embargo on to it.
4. Dropping the last reference to an import releases it; the destructor only queues the release.
5. After a disconnection, every call on an import fails until `ImportCap.resume` gives it a new target.
6. While an import has gates, its calls wait. Gates open in the order of their creation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.identity import pass_on_identity
from wetware.capnp.rpc.core.capability import Answer, BrokenCap, Cap, Path
from wetware.capnp.rpc.core.promise import PromiseBase, PromiseCap

if TYPE_CHECKING:
    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.connection import Connection
    from wetware.capnp.rpc.core.imports import Import
    from wetware.capnp.rpc.core.questions import Question
    from wetware.capnp.rpc.core.wire import Descriptor, Target

__all__ = [
    "Gate",
    "HandoffPromise",
    "ImportCap",
    "ImportPromise",
    "PipelinedCap",
    "RemotePromise",
    "ReturnedPromise",
]


class HandoffPromise(PromiseCap):
    """A capability whose first handoff has not ended. `host` is the id of the vat that is said to have it."""

    __slots__ = ("host",)

    def __init__(self, agenda: CallbackQueue, host: bytes) -> None:
        super().__init__(agenda)
        self.held = True
        self.host = host


class ReturnedPromise(PromiseCap):
    """A capability that its recipient has passed back, while that one's earlier calls may be on their way.

    Another vat could not tell that it equals the original. So messages that carry it wait until it resolves.
    """

    __slots__ = ("_original",)

    def __init__(self, agenda: CallbackQueue, original: Cap) -> None:
        super().__init__(agenda)
        self._original = original

    def original(self) -> Cap:
        return self._original.resolved()


class Gate(PromiseCap):
    """Queues the calls of an import that was handed off again, like the promise of a first handoff.

    It is `resolving` once its handoff has ended, and resolves to the import after all earlier gates.
    """

    __slots__ = ("newer",)

    def __init__(self, agenda: CallbackQueue) -> None:
        super().__init__(agenda)
        self.newer: Gate | None = None

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        gate = self
        # A peer that holds this gate may have made earlier calls on the import, which wait at the newest one.
        while gate.newer is not None:
            gate = gate.newer
        return PromiseCap.send(gate, interface_id, method_id, content, hints)

    def let_through(self, cap: ImportCap) -> None:
        """Send the queued calls now."""
        self.newer = None
        self._flush(cap)


class ImportCap(Cap):
    """An imported capability that is not a promise.

    Attributes:
        gates: the gates that are still closed, oldest first; None if there are none.
        has_route: whether this vat has handed it off, or knows it by a route (`handoff.py`).
        target: the replacement capability that `resume` has set. This is usually the same object, reached
            over a new connection.
        transferable: whether the peer allows this capability to be handed off to a third party.
    """

    __slots__ = ("_host_connection", "connection", "entry", "gates", "has_route", "target", "transferable")

    def __init__(self, connection: Connection, entry: Import) -> None:
        self.connection = self._host_connection = connection
        self.entry = entry
        self.target: Cap | None = None
        self.transferable = False
        self.has_route = False
        self.gates: list[Gate] | None = None

    def add_gate(self, gate: Gate) -> None:
        """Make all further calls wait until `open_gate` is called with `gate`."""
        if self.gates is None:
            self.gates = []
        else:
            self.gates[-1].newer = gate
        self.gates.append(gate)

    def open_gate(self, gate: Gate) -> None:
        """Send the calls that wait at `gate`, as soon as the earlier gates are open too."""
        gate.resolving = True
        self._host_connection.agenda.post(ImportCap._pass_open_gates, self)

    def _pass_open_gates(self) -> None:
        gates = self.gates
        self.gates = None  # or the calls would queue again, behind later ones at the newest gate
        try:
            while gates and gates[0].resolving:
                gates.pop(0).let_through(self)
        finally:
            self.gates = gates or None

    def resume(self, target: Cap) -> None:
        """Send all further calls to `target`, after a reconnection or a revocation."""
        self.target = target.resolved()
        pass_on_identity(self)
        self._host_connection.flow.redirect(self)

    def resolved(self) -> Cap:
        target = self.target
        if target is None:
            return self
        end = self.target = target.resolved()
        return end

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        if self.gates is not None:
            return self.gates[-1].send(interface_id, method_id, content, hints)
        if self.target is not None:
            return self.resolved().send(interface_id, method_id, content, hints)
        return self._host_connection.questions.send_call(
            self, (self.entry.id, None), interface_id, method_id, content, hints
        )

    def probe(self) -> Answer:
        if self.gates is not None:
            return self.gates[-1].probe()
        return self._host_connection.flow.probe(self) if self.target is None else self.resolved().probe()

    def takes_frames(self) -> bool:
        return self._host_connection.takes_frames

    def address(self) -> Target:
        """Return the message target for calls."""
        return (self.entry.id, None)

    def describe(self) -> Descriptor:
        """Return the `CapDescriptor` that identifies this capability to its host."""
        return (3, self.entry.id, None)

    def __del__(self) -> None:
        self._host_connection.imports.queue_release(self.entry)


class RemotePromise(PromiseBase):
    """The base class of promises that the peer will resolve.

    Attributes:
        used: whether anything was sent through it.
    """

    __slots__ = ("_host_connection", "connection", "used")

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection.agenda)
        self.connection = self._host_connection = connection
        self.used = False

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        hook = self.resolved()
        if hook is not self:
            return hook.send(interface_id, method_id, content, hints)
        self.mark_used()
        return self._host_connection.questions.send_call(
            self, self.address(), interface_id, method_id, content, hints
        )

    def probe(self) -> Answer:
        return self._host_connection.flow.probe(self) if self.target is None else self.resolved().probe()

    def mark_used(self) -> None:
        """Record that calls were sent through this promise."""
        self.used = True

    def address(self) -> Target:
        raise NotImplementedError

    def describe(self) -> Descriptor:
        raise NotImplementedError

    def resolve(self, target: Cap, *, target_is_local: bool) -> None:
        """Resolve the promise to `target`. `target_is_local` is true if `target` is a local object."""
        if self.target is not None:
            return
        if self.used and not isinstance(target, BrokenCap):
            if target_is_local:
                target = self._host_connection.embargoes.impose(self.address(), target)
            else:
                end = target.resolved()
                if isinstance(end, RemotePromise) and end.connection is self.connection:
                    end.mark_used()
        self._resolve_to(target)
        if self._host_connection.flow.waiting:
            self._host_connection.flow.redirect(self)


class ImportPromise(RemotePromise):
    """An imported promise."""

    __slots__ = ("entry",)

    def __init__(self, connection: Connection, entry: Import) -> None:
        super().__init__(connection)
        self.entry = entry

    def address(self) -> Target:
        return (self.entry.id, None)

    def describe(self) -> Descriptor:
        self.mark_used()
        return (3, self.entry.id, None)

    def __del__(self) -> None:
        self._host_connection.imports.queue_release(self.entry)


class PipelinedCap(RemotePromise):
    """A promised capability in the results of an outgoing call."""

    __slots__ = ("path", "question")

    def __init__(self, connection: Connection, question: Question, path: Path) -> None:
        # the base initializers, inlined for speed
        self._agenda = connection.agenda
        self.target: Cap | None = None
        self._watchers = None
        self.connection = self._host_connection = connection
        self.used = False
        self.question: Question | None = question
        self.path = path

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        question = self.question
        if question is None:
            return self.resolved().send(interface_id, method_id, content, hints)
        if not self.used:
            self.used = True
            question.mark_used(self.path)
        return self._host_connection.questions.send_call(
            self, (question.id, self.path), interface_id, method_id, content, hints
        )

    def address(self) -> Target:
        question = self.question
        if question is None:
            raise AssertionError("a resolved promise cannot be the target of a message")
        return (question.id, self.path)

    def mark_used(self) -> None:
        if not self.used:
            self.used = True
            if self.question is not None:
                self.question.mark_used(self.path)

    def describe(self) -> Descriptor:
        self.mark_used()
        question = self.question
        if question is None:
            raise AssertionError("cannot send a resolved promise: send the capability that it resolved to")
        return (4, question.id, self.path)

    def resolve(self, target: Cap, *, target_is_local: bool) -> None:
        super().resolve(target, target_is_local=target_is_local)
        self.question = None
