"""Three-party handoff (level 3 of the protocol) on one connection.

A *giver* passes a capability of a *host* to a *recipient*:

    giver     -> host        Provide(capability, recipient + token)
    giver     -> recipient   thirdPartyHosted(host + giver + token, vine)
    recipient -> host        Accept(giver + token, embargo id)
    recipient -> giver       Disembargo(vine, embargo id), which the giver forwards to the host
    host      -> recipient   Return(capability)
    recipient -> giver       Disembargo(vine, no id) or Release(vine); the giver then sends Finish to the host

The messages have the field layout of Cap'n Proto version 2, in which `Accept` and `Disembargo` identify an
embargo by an id. A vat takes part only if it has a `network.Network`. The network-specific fields are `Data`:

    Provide.recipient            a token of 16 bytes, and the recipient's peer id
    ThirdPartyCapDescriptor.id   the token, a byte with the length of the host's peer id, that id, the giver's
    Accept.provision             the token, and the giver's peer id

As an extension, a host marks a transferable capability with bit 31, normally padding, in the data section of
its `senderHosted` descriptor. An identifier without a host names only a route (rule 5), and one of five
bytes names a vine of the vat that receives it (rule 8).

Invariants:

1. A handoff starts only for an import that its host has marked as transferable. A membrane is not an
   import, so no handoff bypasses one. The host checks its own mark again.
2. The recipient queues calls until the handoff has ended, and then sends them either all to the host or all
   to the vine. No call is sent twice, and a failed handoff fails no call.
3. Every `Accept` is embargoed. Calls that took the path through the giver, also on a promise for the
   capability, therefore arrive before the first direct call.
4. Every step has a timeout, and open handoffs are bounded per connection.
5. The tokens of one capability to one recipient begin with the same *route*. While the recipient holds what
   the first one gave it, it delivers that again, so that the handles are equal at once. A giver can therefore
   name only what it has passed on that connection itself. The handoff still runs, for rule 3. If it fails,
   calls wait for a round trip through the vine. They stop waiting if the giver is silent, or one paused
   client would hold up everything in this vat that uses the capability. Its unsent calls may then come later.
6. The recipient keeps the first vine. Otherwise a giver that only forwards would forget the route.
7. A repetition waits for the gates of its giver's import. That cannot become a cycle, because an import that
   already has a route takes no further one from a vat that can have gates.
8. A recipient passes a capability back to its giver by naming the vine. The giver then uses its own import,
   behind an embargo for the recipient's earlier calls. So the handles are equal, and no call goes elsewhere.

Only vats that take part in handoffs import this module. Tests: `tests/capnp/test_rpc_handoff.py`.
"""

from __future__ import annotations

import itertools
import struct
import weakref
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.capnp.identity import share_identity
from wetware.capnp.rpc.core.capability import BrokenCap, capability_at, failed_answer
from wetware.capnp.rpc.core.exports import Vine
from wetware.capnp.rpc.core.flow_control import MAX_HANDOFF_WAIT_SECONDS
from wetware.capnp.rpc.core.provisions import (
    MAX_OPEN_PROVISIONS,
    PROVISION_TIMEOUT_SECONDS,
    ProvisionKey,
    accept_refused_error,
)
from wetware.capnp.rpc.core.remote import Gate, HandoffPromise, ImportCap, ReturnedPromise
from wetware.capnp.rpc.core.wire import THIRD_PARTY_HOSTED
from wetware.capnp.rpc.exceptions import ProtocolError
from wetware.capnp.wire.message import MessageBuilder

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.capability import Answer, Cap
    from wetware.capnp.rpc.core.connection import Connection
    from wetware.capnp.rpc.core.exports import Export
    from wetware.capnp.rpc.core.network import Timer
    from wetware.capnp.rpc.core.provisions import Provisions
    from wetware.capnp.rpc.core.wire import Descriptor, Target

__all__ = ["TOKEN_BYTES", "Handoff"]

TOKEN_BYTES: Final = 16
ROUTE_BYTES: Final = 8
"""The part of a token that a repeated handoff shares with the first one: `_ROUTE_MARK` and a number."""
_ROUTE_MARK: Final = b"ww\x05"
"""Distinguishes a route from the random tokens of older givers, which would wait for the vine's release."""
_PASSED_BACK: Final = struct.Struct("<I?")
"""The id of the vine, and whether the recipient's own import is broken."""
_UNUSED_INTERFACE_ID: Final = 0
"""No schema has this id, so every object answers a call of it with `unimplemented`."""
ACCEPT_TIMEOUT_SECONDS: Final = 10.0
"""How long a recipient queues calls before it falls back to the vine."""
SILENT_GIVER_TIMEOUT_SECONDS: Final = 5.0
"""How long the calls behind a failed repeated handoff wait for a giver that answers nothing."""
LOST_GIVER_TIMEOUT_SECONDS: Final = 1.0
"""How long a recipient keeps queueing calls after the giver has disconnected.

By then the host's `Return` is either in flight or will never be sent.
"""


class Handoff:
    """The three-party handoffs of one connection, in which this vat is the giver, host or recipient.

    Creating this object enables level 3 of the RPC protocol on the connection.

    Args:
        connection: the connection.
        provisions: the capabilities that this vat is currently offering to third parties. All connections of
            the vat share this object.
        peer: the authenticated id of the vat at the other end.
        peer_accepts: whether the peer can be a recipient.

    Attributes:
        gifts: the open handoffs that this vat has started, with the peer as host or as recipient.
        provided: the peer's `Provide` requests by question id. Each is kept until its `Finish` message
            arrives.
        receiving: the open handoffs that the peer has started, with this vat as recipient.
        promised: the unresolved promises that this vat has passed from or to the peer, each mapped to the
            handoff state of the other connection. A handoff may start when such a promise resolves.
        routes: the route of each capability that this vat has handed off to the peer.
        arrived: by route, what the peer's handoffs have given this vat, for as long as that is in use.
        kept_vines: the vine of each of those imports, and of the promises for them.
        passed_back: the latest export of each of those, so that a giver of 0.5.0 imports it only once.
        on_drained: callbacks to run once when `has_outgoing_handoffs` becomes false.
    """

    def __init__(
        self, connection: Connection, provisions: Provisions, peer: bytes, *, peer_accepts: bool
    ) -> None:
        self.connection = connection
        self.provisions = provisions
        self.network = provisions.network
        self.peer = peer
        self.peer_accepts = peer_accepts
        # Dictionaries serve as ordered sets, so that a simulation with the same seed takes the same course.
        self.gifts: dict[_OutgoingHandoff, None] = {}
        self.receiving: dict[_IncomingHandoff, None] = {}
        self.promised: dict[Export, Handoff] = {}
        self.provided: dict[int, ProvisionKey] = {}
        self.vines: dict[int, _OutgoingHandoff] = {}
        self.routes: weakref.WeakKeyDictionary[ImportCap, bytes] = weakref.WeakKeyDictionary()
        self.arrived: weakref.WeakValueDictionary[bytes, Cap] = weakref.WeakValueDictionary()
        self.kept_vines: weakref.WeakKeyDictionary[Cap, ImportCap] = weakref.WeakKeyDictionary()
        self.passed_back: weakref.WeakKeyDictionary[Cap, int] = weakref.WeakKeyDictionary()
        self._route_numbers = itertools.count()
        self.on_drained: list[Callable[[], None]] = []
        connection.handoff = self

    # --- as giver

    def start_handoff(self, cap: ImportCap) -> Descriptor | None:
        """Start handing off `cap`, which was imported over another connection, to the peer.

        Return None if the capability must be proxied instead.
        """
        home = cap.connection
        if not self.peer_accepts or home is None or home.handoff is None:
            return None
        host = home.handoff
        if home.error is not None or self.connection.error is not None:
            return None
        if max(len(host.gifts), len(self.gifts)) >= MAX_OPEN_PROVISIONS:
            return None
        if cap not in self.routes:
            cap.has_route = True
            self.routes[cap] = _ROUTE_MARK + next(self._route_numbers).to_bytes(
                ROUTE_BYTES - len(_ROUTE_MARK)
            )
        token = self.routes[cap] + self.network.random_bytes(TOKEN_BYTES - ROUTE_BYTES)
        gift = _OutgoingHandoff(cap, host, self, token)
        # The giver's id is the one that the host knows: a program can use another key on each connection.
        contact = token + bytes([len(host.peer)]) + host.peer + host.network.identity
        return (THIRD_PARTY_HOSTED, gift.vine.id, tuple(contact))

    def contact_without_host(self, cap: ImportCap) -> tuple[int, ...] | None:
        """Return a contact with only the route of `cap`, if that is proxied now, but was handed off before.

        The recipient then recognises it even if its host is lost, or a limit has been reached.
        """
        route = self.routes.get(cap)
        return None if route is None else tuple(route.ljust(TOKEN_BYTES + 1, b"\0"))

    def forget(self, gift: _OutgoingHandoff) -> None:
        """Remove a handoff that has ended."""
        del self.gifts[gift]
        self._notify_if_drained()

    def track_promise(self, entry: Export) -> None:
        """Record a promise that is exported to the peer, because a handoff may start when it resolves.

        The promise is recorded only if it comes from a vat that supports handoffs.
        """
        home = entry.cap.connection
        host = None if home is None else home.handoff
        if self.peer_accepts and host is not None and host.peer_accepts:
            self.promised[entry], host.promised[entry] = host, self

    def forget_promise(self, entry: Export) -> None:
        """Remove a promise that has resolved or was released. No effect on other exports."""
        host = self.promised.pop(entry, None)
        if host is not None:
            del host.promised[entry]
            host._notify_if_drained()  # noqa: SLF001 - the same class
            self._notify_if_drained()

    @property
    def has_outgoing_handoffs(self) -> bool:
        """Whether this side has started a handoff that could fail if the connection closed now."""
        return bool(self.gifts or self.promised)

    def _notify_if_drained(self) -> None:
        while self.on_drained and not self.has_outgoing_handoffs:
            self.on_drained.pop()()

    def on_disembargo_accept(self, target: Target, embargo: bytes) -> None:
        """Handle a `Disembargo` for an `Accept`.

        If this vat is the giver, it forwards the message to the host. If this vat is the host, it lifts the
        embargo. The message is ignored if the handoff has ended.
        """
        number, path = target
        if path is None:
            gift = self.vines.get(number)
            if gift is not None and not embargo:
                gift.close(is_accepted=True)
            elif gift is not None:
                # Through the agenda, to stay behind calls that a resolved promise has yet to flush.
                self.connection.agenda.post(gift.disembargo, embargo)
        elif (key := self.provided.get(number)) is not None:
            self.provisions.disembargo(key, embargo)

    def _take_back(self, proxy: ImportCap, contact: bytes) -> Cap:
        """Return a promise for an own export, which follows the peer's earlier calls behind `proxy`."""
        number, is_proxy_broken = _PASSED_BACK.unpack(contact)
        export = self.connection.exports.get(number)
        original = export.cap if isinstance(export, Vine) else export  # using the vine would end its handoff
        if not is_proxy_broken and isinstance(end := original.resolved(), ImportCap) and _is_broken(end):
            return proxy  # only this vat has lost the host
        embargo = self.connection.embargoes.impose(proxy.address(), original)
        if not embargo.is_promise:
            return embargo
        promise = ReturnedPromise(self.connection.agenda, original)

        def release_messages(_promise: object = None) -> None:
            timer.cancel()
            if embargo.is_promise:  # the time is over, but calls must keep waiting
                share_identity(embargo, original)
            promise.resolve(embargo)

        timer = self.network.call_later(MAX_HANDOFF_WAIT_SECONDS, release_messages)
        embargo.watch(release_messages, promise)
        return promise

    # --- as host

    def is_transferable(self, cap: Cap) -> bool:
        """Return whether the peer may pass `cap`, an export of this vat, directly to a third party."""
        return self.network.is_transferable(cap) and self.network.allows_giver(self.peer)

    def on_provide(self, number: int, target: Target, recipient: bytes) -> None:
        """Handle a `Provide` message.

        No `Return` is sent. If the provision is refused, the recipient's `Accept` fails instead.
        """
        if number in self.provided or number in self.connection.answers.entries:
            raise ProtocolError(f"question id {number} is already in use")
        cap = self.connection.answers.target(target).resolved()
        key = ProvisionKey(self.peer, recipient[TOKEN_BYTES:], recipient[:TOKEN_BYTES])
        if len(self.provided) >= MAX_OPEN_PROVISIONS or cap.is_promise:
            self.provisions.close(key)
            return
        self.provided[number] = key
        self.provisions.provide(key, cap)

    def on_finish(self, number: int) -> None:
        """Handle a `Finish` that may belong to a `Provide`."""
        key = self.provided.pop(number, None)
        if key is not None:
            self.provisions.close(key)

    def on_accept(self, number: int, provision: bytes, embargo: bytes) -> None:
        """Handle an `Accept`."""

        def start() -> Answer:
            if not (self.peer_accepts and self.network.allows_recipient(self.peer)):
                return failed_answer(accept_refused_error())
            key = ProvisionKey(provision[TOKEN_BYTES:], self.peer, provision[:TOKEN_BYTES])
            return self.provisions.accept(key, embargo, self.connection.agenda)

        self.connection.answers.add(number, start)

    # --- as recipient

    def receive(self, vine: ImportCap, contact: bytes) -> Cap:
        """Return the capability for a `thirdPartyHosted` descriptor.

        The result is either a promise for the handed-off capability, or the vine (the fallback proxy through
        the giver), or what an earlier handoff of the same capability has given.
        """
        if len(contact) == _PASSED_BACK.size and self.peer_accepts:  # no other peer has got a handoff
            return self._take_back(vine, contact)
        if len(contact) <= TOKEN_BYTES or not self.network.allows_giver(self.peer):
            return vine
        start = TOKEN_BYTES + 1
        end = start + contact[TOKEN_BYTES]
        earlier = self.arrived.get(contact[:ROUTE_BYTES])
        host = contact[start:end]
        if earlier is not None and _is_broken(earlier):
            if not host:
                return earlier
            earlier = None  # this handoff may give one that works
        if earlier is not None and earlier.connection is self.connection:  # a fallback proxy needs no embargo
            return earlier
        if len(self.receiving) >= MAX_OPEN_PROVISIONS:
            host = b""
        if (earlier is None and not host) or len(self.receiving) >= self.connection.limits.imports:
            return vine
        key = ProvisionKey(contact[end:], self.network.identity, contact[:TOKEN_BYTES])
        acceptance = _IncomingHandoff(self, vine, key, host, earlier)
        # A local object can have no gate. The bound is needed because many routes can lead to one import.
        can_record = host != key.recipient and len(self.arrived) < self.connection.limits.imports
        if earlier is None and can_record and contact.startswith(_ROUTE_MARK):
            self.arrived[contact[:ROUTE_BYTES]] = acceptance.promise
            self.kept_vines[acceptance.promise] = vine
        # Through the agenda: the promises that this message resolves must stop sending to the giver first.
        self.connection.agenda.post(acceptance.start, host)
        return earlier or acceptance.promise

    def pass_back(self, cap: Cap) -> Descriptor | None:
        """Return the descriptor for a capability that the peer has handed off to this vat, or else None."""
        vine = self.kept_vines.get(cap)
        if vine is None:
            return None
        proxy = self.connection.exports.entries.get(self.passed_back.get(cap, -1))
        if proxy is not None and proxy.cap is cap and proxy.resolution == vine.describe():
            proxy.count += 1
        else:
            proxy = self.connection.exports.add_vine(cap)
            proxy.resolution = vine.describe()  # which entitles the peer to a `Disembargo`
            self.passed_back[cap] = proxy.id
        return (THIRD_PARTY_HOSTED, proxy.id, tuple(_PASSED_BACK.pack(vine.entry.id, _is_broken(cap))))

    def disconnect(self) -> None:
        """End the handoffs that depend on this connection."""
        for number in list(self.provided):
            self.on_finish(number)
        for acceptance in list(self.receiving):
            acceptance.expire_in(LOST_GIVER_TIMEOUT_SECONDS)
        self.kept_vines.clear()


def _is_broken(earlier: Cap) -> bool:
    """Return whether what a handoff has given was revoked, or has lost its connection."""
    if not isinstance(earlier, ImportCap):
        return not earlier.is_promise
    return earlier.target is not None or earlier.connection is None or earlier.connection.error is not None


class _OutgoingHandoff:
    """The giver's side of one handoff.

    It consists of a `Provide` question to the host, and a vine (a fallback proxy) for the recipient.
    """

    def __init__(self, cap: ImportCap, host: Handoff, recipient: Handoff, token: bytes) -> None:
        self._cap: ImportCap | None = cap
        self._is_disembargoed = False
        self._delay: Answer | None = None
        self._host = host
        self._recipient = recipient
        self._question = question = host.connection.questions.add()
        host.connection.wire.provide(question.id, cap.address(), token + recipient.peer)
        self.vine = recipient.connection.exports.add_vine(Vine(cap, self.close))
        recipient.vines[self.vine.id] = self
        host.gifts[self] = recipient.gifts[self] = None
        # A recipient that speaks level 1 may keep the vine without ever using it.
        self._timer = host.network.call_later(PROVISION_TIMEOUT_SECONDS, self.close)
        question.listen(lambda _: self.close())  # the host has disconnected, or does not know `Provide`

    def disembargo(self, embargo: bytes) -> None:
        """Forward the recipient's `Disembargo` to the host, behind the calls that wait on this side."""
        if self._cap is None or self._is_disembargoed:  # a recipient must not fill the queues with them
            return
        self._is_disembargoed = True
        if self._cap.gates is not None:
            self._cap.gates[-1].watch(self._follow_waiting_calls, embargo)
        else:
            self._follow_waiting_calls(embargo)

    def _follow_waiting_calls(self, embargo: bytes) -> None:
        flow = self._host.connection.flow
        if self._cap is not None and flow.has_waiting_calls(self._cap):
            self._delay = flow.postpone(self._cap, lambda: self._send_disembargo(embargo))
        else:
            self._send_disembargo(embargo)

    def _send_disembargo(self, embargo: bytes) -> None:
        if self._cap is not None:
            self._host.connection.wire.disembargo_accept((self._question.id, ()), embargo)

    def close(self, *, is_accepted: bool = False) -> None:
        """Withdraw the `Provide`. The recipient's fallback proxy (vine) keeps working. Idempotent."""
        cap, self._cap = self._cap, None
        if cap is None:
            return
        self._timer.cancel()
        if self._delay is not None:
            self._delay.cancel()
        question = self._question
        if not question.done:
            question.returned = True  # no `Return` will come, so the `Finish` frees the id
            self._host.connection.questions.finish(question)
            question.settle(None, accept_refused_error())
        del self._recipient.vines[self.vine.id]
        if is_accepted:
            self.vine.cap = cap  # not an ordinary export, which would replace all later handoffs
        else:
            self._recipient.connection.exports.convert_vine_to_export(self.vine, cap)
        del self.vine  # so that the import is released as soon as the export is
        self._host.forget(self)
        self._recipient.forget(self)


class _IncomingHandoff:
    """The recipient's side of one handoff.

    Attributes:
        promise: a promise that queues calls. It resolves to the host's capability, or to the fallback proxy
            (vine). If the handoff repeats an `earlier` one, it is a gate of what that has given.
    """

    def __init__(
        self, giver: Handoff, vine: ImportCap, key: ProvisionKey, host: bytes, earlier: Cap | None
    ) -> None:
        agenda = giver.connection.agenda
        self.promise: HandoffPromise | Gate = (
            HandoffPromise(agenda, host) if earlier is None else Gate(agenda)
        )
        self._earlier = earlier
        self._route = key.token[:ROUTE_BYTES]
        self._giver = giver
        self._vine: ImportCap | None = vine
        self._key = key
        self._answer: Answer | None = None
        self._timer: Timer = giver.network.call_later(ACCEPT_TIMEOUT_SECONDS, self._end)
        giver.receiving[self] = None
        if earlier is not None:
            self._hold_calls_of(earlier)

    def _hold_calls_of(self, earlier: Cap) -> None:
        """Keep the calls of `earlier` behind those that the giver has made since it first passed it."""
        self._earlier = earlier
        if isinstance(earlier, ImportCap) and isinstance(self.promise, Gate):
            earlier.add_gate(self.promise)

    def expire_in(self, seconds: float) -> None:
        """Restart the handoff's timeout, so that it expires in `seconds`."""
        self._timer.cancel()
        self._timer = self._giver.network.call_later(seconds, self._end)

    def start(self, host: bytes) -> None:
        """Connect to the host, and accept the capability that is being handed off."""
        network = self._giver.network
        if host == network.identity:  # the capability has come back to its host over another connection
            self._send_accept(None)
        elif host:
            network.connect(host, self._on_host_connected)
        else:
            self._end()

    def _on_host_connected(self, host: Connection | None) -> None:
        if host is None or host.error is not None or len(host.questions.entries) >= host.limits.questions:
            self._end()
        else:
            self._send_accept(host)

    def _send_accept(self, host: Connection | None) -> None:
        """Send the `Accept` to the host, and the `Disembargo` to the giver.

        If `host` is None, this vat is the host, and handles the `Accept` itself.
        """
        vine, giver, key = self._vine, self._giver, self._key
        if vine is None or giver.connection.error is not None:
            self._end()
            return
        embargo = giver.network.random_bytes(TOKEN_BYTES)
        answer: Answer
        if host is None:
            answer = giver.provisions.accept(key, embargo, giver.connection.agenda)
        else:
            answer = question = host.questions.add()
            host.wire.accept(question.id, key.token + key.giver, embargo)
        giver.connection.wire.disembargo_accept(vine.address(), embargo)
        self._answer = answer
        answer.listen(lambda _: self._end())

    def _end(self) -> None:
        """Resolve the promise to the accepted capability if it has arrived, or else to the fallback proxy."""
        vine, self._vine = self._vine, None
        if vine is None:
            return
        answer, self._answer = self._answer, None
        self._timer.cancel()
        cap: Cap = vine
        if answer is not None and not answer.done:
            answer.cancel()
        elif answer is not None and not isinstance(direct := capability_at(answer, ()), BrokenCap):
            cap = direct
            self._giver.network.on_handoff_accepted(cap, self._giver.peer)
        if self._earlier is None:
            self._resolve(cap, vine)
        elif cap is vine:
            # Without an embargo, only a reply shows that the giver's earlier calls have arrived.
            round_trip = vine.send(_UNUSED_INTERFACE_ID, 0, MessageBuilder())
            self._watch_giver(round_trip, None)
            round_trip.listen(lambda _: self._open_gate())
        else:
            if isinstance(self._earlier, ImportCap) and cap is not self._earlier:
                self._giver.arrived.pop(self._route, None)  # the host has revoked the earlier one
            self._open_gate()

    def _watch_giver(self, round_trip: Answer, ping: Answer | None) -> None:
        """Give up the round trip unless the giver has answered `ping`, which no backlog of calls delays."""
        if ping is not None and not ping.done:
            ping.cancel()
            round_trip.cancel()
            return
        questions = self._giver.connection.questions
        again = partial(self._watch_giver, round_trip, questions.send_bootstrap())
        self._timer = self._giver.network.call_later(SILENT_GIVER_TIMEOUT_SECONDS, again)

    def _resolve(self, cap: Cap, vine: ImportCap) -> None:
        """End a first handoff."""
        self._giver.kept_vines.pop(self.promise, None)
        if self._giver.arrived.get(self._route) is self.promise:
            cap = self._record_route(cap, vine)
        self.promise.resolve(cap)
        self._forget()

    def _record_route(self, cap: Cap, vine: ImportCap) -> Cap:
        """Let the route lead to the accepted capability, if it may. Return the target of the promise."""
        giver = self._giver
        repetitions = [each for each in giver.receiving if each._earlier is self.promise]  # noqa: SLF001 - the same class
        if cap is not vine and isinstance(cap, ImportCap) and not (cap.has_route and giver.peer_accepts):
            cap.has_route = True
            for each in repetitions:
                each._hold_calls_of(cap)  # noqa: SLF001 - as above
            giver.kept_vines[cap] = vine
            giver.connection.wire.disembargo_accept(vine.address(), b"")
        elif cap is vine or repetitions:
            cap = vine  # calls through the giver are in order without gates
        else:
            del giver.arrived[self._route]
            return cap
        giver.arrived[self._route] = cap
        return cap

    def _open_gate(self) -> None:
        """End a repeated handoff."""
        if isinstance(self._earlier, ImportCap) and isinstance(self.promise, Gate):
            self._earlier.open_gate(self.promise)
        self._forget()

    def _forget(self) -> None:
        self._timer.cancel()  # the giver's disconnection may have restarted it
        del self._giver.receiving[self]
        # A connection attempt may keep this object, which must not keep the capability.
        del self.promise, self._earlier
