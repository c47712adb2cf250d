"""Runs the gossip core with real sockets and a clock, and publishes its events to subscribers.

Invariants:

1. The core makes all decisions. This module seals and sends its messages, passes it incoming datagrams, and
   advances its clock every `settings.tick`, after reading the datagrams that have arrived.
2. A member's address is the source of its latest fresh datagram, or else the one in its heartbeat
   (`ww.addr`). Up to `_MAX_PENDING_MESSAGES_PER_PEER` messages to a peer with an unknown session wait for the
   reply to a greeting.
3. Waking up costs more than the work that follows. An idle node therefore reads datagrams only once per tick.
   During activity, and briefly afterwards, it reads them immediately
   (test_idle_node_does_not_wake_up_for_each_incoming_datagram).
4. A subscriber's exception is logged, and does not stop the protocol.
5. A datagram is also relayed while its path is in doubt (`core/paths.py`). A relayed datagram passes the same
   checks as any other, and says nothing about addresses. A reply to a greeting takes the greeting's path.

The tests are in `tests/cluster/test_membership.py`.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
import secrets
import socket
import time
from collections import OrderedDict
from typing import TYPE_CHECKING, Any, Final

from wetware.cluster.core.datagrams import (
    HEADER_BYTES,
    SESSION_ID_BYTES,
    Datagrams,
    ReceivedDatagram,
    TokenBucket,
)
from wetware.cluster.core.gossip import Gossip
from wetware.cluster.core.messages import Joined, Left, MembershipUpdates, SendMessage, Suspected, Updated
from wetware.cluster.core.paths import GREETING_RETRY_SECONDS, Paths
from wetware.cluster.keys.cluster_key import NONCE_BYTES
from wetware.cluster.net.addresses import ADDRESS_META_KEY, address_of, advertised_addresses
from wetware.cluster.net.gossip_codec import GossipError, VerifiedHeartbeatCache, read_gossip, write_gossip
from wetware.cluster.net.udp import UdpSocket
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import Instruction, Message, Obituary
    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.core.settings import Settings
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.gossip_codec import KeyGossipSigner
    from wetware.cluster.net.udp import SocketAddress

__all__ = ["ADDRESS_META_KEY", "Event", "Membership", "addresses_of", "events_of", "wait_for_node_count"]

_PREFERRED_MESSAGE_BYTES: Final = 1200 - HEADER_BYTES - 96
"""The preferred maximum message size, which avoids IP fragmentation on any network."""
_ENTRY_OVERHEAD_BYTES: Final = 32
"""The encoding overhead in bytes of each heartbeat or obituary in a message."""
_LOW_LATENCY_SECONDS: Final = 1.0
"""How long the node stays in low-latency mode after an event. In that mode it reads datagrams on arrival."""
_MAX_PENDING_MESSAGES_PER_PEER: Final = 16
_PENDING_MESSAGE_TIMEOUT_SECONDS: Final = 2.0
_MAX_SOURCE_ADDRESSES: Final = 16_384
_PEER_RATE_LIMIT: Final = (4000, 4000)
"""The rate limit for datagrams from one peer's address: per second, and burst."""
_MAX_INTRODUCTION_ATTEMPTS: Final = 4
_MAX_QUEUED_EVENTS: Final = 4096
"""The maximum number of events queued for a reader. Older ones are dropped."""

log: Final = logging.getLogger("wetware.cluster")

Event = Any
"""The events for subscribers: `Joined`, `Updated`, `Suspected`, `Recovered`, `Left`, `Superseded`."""


def addresses_of(record: Record) -> list[Address]:
    """Return the addresses that a node advertises in its heartbeat."""
    return advertised_addresses(record.beat.meta)


class Membership:
    """Runs the gossip membership protocol for one node, over UDP.

    Args:
        signer: signs the node's heartbeats and death notices (obituaries).
        me: the node.
        ring: the keys of the cluster.
        ns: the namespace.
        sock: a bound UDP socket; this object owns it, and closes it.
        more: additional sockets on the same port, one for each further address family.
        settings: the protocol's timing and fan-out.
        clock: returns the monotonic time in seconds.

    Attributes:
        core: the membership core.
        families: the address families that have a socket: IPv4, IPv6, or both.
        ignored: the number of datagrams that were dropped unread, by rate limiting.
        relay: sends a sealed datagram to a node over an open connection. Returns False if there is no route.
        moved: called with a member whose address has changed.
    """

    def __init__(
        self,
        me: PeerId,
        signer: KeyGossipSigner,
        ring: KeyRing,
        ns: str,
        sock: socket.socket,
        *more: socket.socket,
        settings: Settings | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._clock = clock
        self.core = Gossip(me, signer, time.time_ns(), random.SystemRandom(), clock(), settings)
        self._datagrams = Datagrams(me, ring, ns, secrets.token_bytes(SESSION_ID_BYTES))
        self._udp = UdpSocket(sock, self.receive)
        self._sockets = {sock.family: self._udp} | {s.family: UdpSocket(s, self.receive) for s in more}
        self.families = tuple(self._sockets)
        self._subscribers: dict[int, Callable[[Event], None]] = {}
        self._sources: OrderedDict[PeerId, Any] = OrderedDict()  # where fresh datagrams came from
        self._held_messages: dict[PeerId, list[tuple[float, bytes]]] = {}
        self._greeted_at: dict[PeerId, float] = {}
        self._pending_introductions: dict[
            PeerId, tuple[float, int]
        ] = {}  # (next introduction, how many are left)
        self._unknown_source_limiter = TokenBucket(1000, 500)  # for datagrams from addresses of no known peer
        self._reply_limiter = TokenBucket(500, 250)
        self._introductions = TokenBucket(5, 3)
        self._addresses: dict[Any, tuple[PeerId, TokenBucket]] = {}  # the peer at an address, and its budget
        self._nonces = b""
        self._verified_heartbeats = VerifiedHeartbeatCache()
        self._paths = Paths(me, self.core.settings.interval)
        self._advertised: dict[PeerId, set[str]] = {}
        self.relay: Callable[[PeerId, bytes], bool] = lambda *_: False
        self.moved: Callable[[PeerId], None] = lambda _: None
        self.ignored = 0
        self._low_latency_until = float("-inf")
        self._timer: asyncio.TimerHandle | None = None

    # --- life ---
    async def start(self) -> None:
        """Start receiving datagrams and sending heartbeats."""
        for udp in self._sockets.values():
            await udp.start()
        self._note_activity()
        self._tick()

    def _tick(self) -> None:
        tick = self.core.settings.tick
        try:
            self.advance()
        except Exception:  # if one bug stopped the heartbeats, the other nodes would declare this one dead
            log.exception("unexpected error in the membership protocol; continuing")
        if self.is_low_latency:
            tick /= 2
            self._resume_reading_datagrams()
        else:
            for udp in self._sockets.values():
                udp.pause_reading()
        self._schedule_tick(tick)

    def _schedule_tick(self, delay: float) -> None:
        if self._timer is not None:  # activity during a tick has already scheduled the next one
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(delay, self._tick)

    @property
    def is_low_latency(self) -> bool:
        """Whether datagrams are read on arrival instead of once per tick.

        This is the case after recent activity, and while there is a backlog.
        """
        return self._clock() < self._low_latency_until or bool(self._held_messages) or self._has_backlog

    @property
    def _has_backlog(self) -> bool:
        return any(udp.behind for udp in self._sockets.values())

    def _resume_reading_datagrams(self) -> None:
        for udp in self._sockets.values():
            udp.resume_reading()

    def _note_activity(self) -> None:
        """Record protocol activity. For a while, datagrams are then read on arrival instead of polled."""
        before = self.is_low_latency
        self._low_latency_until = self._clock() + _LOW_LATENCY_SECONDS
        if not before and self._timer is not None:
            self._resume_reading_datagrams()
            self._schedule_tick(self.core.settings.tick / 4)

    def advance(self) -> None:
        """Read the pending datagrams, and advance the membership core's clock."""
        for udp in self._sockets.values():
            udp.read()
        now = self._clock()
        self._execute_instructions(self.core.advance(now, behind=self._has_backlog))
        self._verified_heartbeats.resize_for(len(self.core.table))
        for peer in [
            p
            for p, held in self._held_messages.items()
            if held[-1][0] < now - _PENDING_MESSAGE_TIMEOUT_SECONDS
        ]:
            del self._held_messages[peer]
            self._greeted_at.pop(peer, None)
        for peer in list(self._held_messages):
            self._request_session(peer, now)
        for peer, (due, left) in list(self._pending_introductions.items()):
            if peer in self.core.table or not left:
                del self._pending_introductions[peer]
            elif now >= due:
                self._send_introduction(peer, now, left - 1)

    async def close(self, *, leave: bool = True) -> None:
        """Stop the protocol. By default, announce to the other nodes that this one is leaving."""
        if self._timer is None:
            return
        self._timer.cancel()
        self._timer = None
        if leave:
            self._execute_instructions(self.core.leave(self._clock()))
        for udp in self._sockets.values():
            udp.close()

    def use_ring(self, ring: KeyRing) -> None:
        """Use a new key ring to encrypt and decrypt datagrams."""
        self._datagrams.ring = ring

    # --- what others ask ---
    def subscribe(self, subscriber: Callable[[Event], None]) -> Callable[[], None]:
        """Call `subscriber` on the event loop with every event. Return a function that unsubscribes."""
        number = max(self._subscribers, default=0) + 1
        self._subscribers[number] = subscriber

        def unsubscribe() -> None:
            self._subscribers.pop(number, None)

        return unsubscribe

    def record(self, peer: PeerId) -> Record | None:
        """Return a member's record, or None if the node is not a member."""
        return self.core.table.get(peer)

    def addresses(self, peer: PeerId) -> list[Address]:
        """Return a peer's known addresses, the most likely reachable first."""
        found = []
        source = self._sources.get(peer)
        if source is not None:
            found.append(address_of(source))
        record = self.core.table.get(peer)
        if record is not None:
            found += [address for address in addresses_of(record) if address not in found]
        return found

    def member_at(self, source: Any) -> PeerId | None:
        """Return the member that sends from this socket address, or None if there is none."""
        found = self._addresses.get(source)
        return found[0] if found is not None and found[0] in self.core.table else None

    def listens_at(self, target: SocketAddress) -> bool:
        """Return whether this node listens at a socket address, or advertises it."""
        udp = self._sockets.get(_address_family(target))
        return bool(udp and udp.is_bound_to(target)) or address_of(target) in self.addresses(self.core.me)

    def is_relayed(self, peer: PeerId) -> bool:
        """Return whether a node does not answer over UDP, so that datagrams reach it only through a relay."""
        return self._paths.has_failed(peer)

    def announce(self) -> None:
        """Spread a new heartbeat now, because this node's metadata has changed."""
        self.core.announce(self._clock())
        self._note_activity()

    def retest_paths(self) -> None:
        """Test the path to each member when it is next used, because this node's address has changed."""
        for peer in self.core.members:
            self._paths.retest(peer, self._clock())

    def connection_lost(self, peer: PeerId) -> None:
        """Probe a node immediately, because a connection to it has broken."""
        if self._timer is not None and peer in self.core.table:
            for udp in self._sockets.values():
                udp.read()  # a dead node's last heartbeat, if read later, would clear the suspicion
        self._execute_instructions(self.core.connection_lost(peer, self._clock()))

    def greet(self, address: Any) -> None:
        """Send a greeting to a socket address, so that a cluster node at that address discovers this node."""
        self._note_activity()
        self._send_datagram(self._datagrams.greeting(self._next_nonce()), address)

    def greet_through_relay(self, peer: PeerId) -> None:
        """Send a greeting to a node over an open connection."""
        self.relay(peer, self._datagrams.greeting(self._next_nonce()))

    def greet_multicast_group(self, group: Any) -> None:
        """Send a discovery datagram to a multicast group, on every network interface of this machine."""
        self._note_activity()
        udp = self._sockets.get(_address_family(group))
        if udp is not None:
            udp.send_on_all_interfaces(self._datagrams.greeting(self._next_nonce()), group)

    # --- what comes in ---
    def receive(self, datagram: bytes, source: Any) -> bool:
        """Handle a datagram. Return False if it was dropped unread."""
        now = self._clock()
        known = self._addresses.get(source)
        if not (self._unknown_source_limiter if known is None else known[1]).try_acquire(now):
            self.ignored += 1
            return False
        heard = self._datagrams.receive(datagram)
        if heard is None:
            return True
        if udp := self._sockets.get(_address_family(source)):
            udp.pin_local_address(source)
        if heard.reply:
            self._note_activity()
            if self._reply_limiter.try_acquire(now):
                # Reply to the session in the datagram: its sender accepts no other greeting as a response.
                self._send_datagram(self._datagrams.reply(heard, self._next_nonce()), source)
        else:
            self._record_source_address(heard.sender, source)
            if heard.is_greeting_reply:
                self._paths.confirm(heard.sender, now)
            self._handle_datagram(heard, now)
        return True

    def receive_relayed(self, datagram: bytes) -> None:
        """Handle a datagram that has arrived over a connection. The caller limits their rate."""
        if self._timer is None or (heard := self._datagrams.receive(datagram)) is None:
            return
        now = self._clock()
        self._paths.doubt(heard.sender, now)  # the sender may be missing this node's datagrams
        if heard.reply:
            self.relay(heard.sender, self._datagrams.reply(heard, self._next_nonce()))
        else:
            self._handle_datagram(heard, now)

    def _handle_datagram(self, heard: ReceivedDatagram, now: float) -> None:
        """Handle a decrypted datagram that is addressed to the current incarnation of this node."""
        sender = heard.sender
        for _, held in self._held_messages.pop(sender, ()):
            self._greeted_at.pop(sender, None)
            self._seal_and_send(sender, held)
        if heard.is_greeting_reply:
            self._note_activity()
            # Every node answers a multicast greeting. Introduce this node to only a few, which tell the rest.
            if (
                sender not in self.core.table
                and sender not in self._pending_introductions
                and self._introductions.try_acquire(now)
            ):
                self._send_introduction(sender, now, _MAX_INTRODUCTION_ATTEMPTS)
            return
        try:
            incoming = read_gossip(heard.message, self.core, self._verified_heartbeats)
        except GossipError as error:
            log.debug("invalid gossip message from %s: %s", sender, error)
            return
        if incoming.sender == sender:
            self._execute_instructions(self.core.receive(sender, incoming.message, now))

    def _send_introduction(self, peer: PeerId, now: float, left: int) -> None:
        """Introduce this node to a peer by sending it this node's heartbeat.

        Until the peer becomes a member, this is retried up to `left` more times.
        """
        self._pending_introductions[peer] = (
            now + GREETING_RETRY_SECONDS * (1 + _MAX_INTRODUCTION_ATTEMPTS - left),
            left,
        )
        for message in self.core.greeting(now):
            self._send(peer, message)

    def _record_source_address(self, peer: PeerId, source: Any) -> None:
        old = self._sources.get(peer)
        if old == source:
            return
        if old is not None:
            self._addresses.pop(old, None)
        self._sources[peer] = source
        self._sources.move_to_end(peer)
        self._addresses[source] = (peer, TokenBucket(*_PEER_RATE_LIMIT))
        if len(self._sources) > _MAX_SOURCE_ADDRESSES:
            self._addresses.pop(self._sources.popitem(last=False)[1], None)
        if old is not None and (record := self.record(peer)) and _has_moved(record, old, source):
            self.moved(peer)

    # --- what goes out ---
    def _execute_instructions(self, instructions: Iterable[Instruction]) -> None:
        written: dict[int, list[bytes]] = {}  # one message often goes to several nodes
        for instruction in instructions:
            if isinstance(instruction, SendMessage):
                self._paths.on_send(instruction, self._clock())
                message = instruction.message
                pieces = written.get(id(message))
                if pieces is None:
                    pieces = written[id(message)] = _encode_packets(self.core.me, message)
                for piece in pieces:
                    self._send_packet_to_peer(instruction.to, piece)
            else:
                self._update_path(instruction)
                self._notify_subscribers(instruction)

    def _update_path(self, event: Instruction) -> None:
        """Discard the knowledge about a path that an event has made obsolete."""
        if isinstance(event, Left):
            self._advertised.pop(event.peer, None)
        elif isinstance(event, Suspected) and (source := self._sources.get(event.peer)):
            for udp in self._sockets.values():
                udp.unpin_local_address(source)  # this machine's routes may have changed
        elif isinstance(event, Joined | Updated) and (record := self.record(event.peer)):
            peer = event.peer
            stated = {entry for entry in record.beat.meta if entry.startswith(f"{ADDRESS_META_KEY}=")}
            before, self._advertised[peer] = self._advertised.get(peer, stated), stated
            if isinstance(event, Updated) and event.restarted:
                self._forget_stale_address(peer)
            elif before != stated:
                self._paths.retest(peer, self._clock())
                self.moved(peer)
            if self._paths.is_in_doubt(peer) and (isinstance(event, Joined) or event.restarted):
                self._paths.retest(peer, self._clock())

    def _forget_stale_address(self, peer: PeerId) -> None:
        """Forget a restarted node's last source address if its new heartbeat does not advertise it."""
        record, source = self.core.table.get(peer), self._sources.get(peer)
        stated = [] if record is None else addresses_of(record)
        if source is not None and stated and address_of(source) not in stated:
            del self._sources[peer]
            self._addresses.pop(source, None)

    def _send(self, to: PeerId, message: Message) -> None:
        for piece in _encode_packets(self.core.me, message):
            self._send_packet_to_peer(to, piece)

    def _send_packet_to_peer(self, to: PeerId, piece: bytes) -> None:
        if self._datagrams.has_session(to):
            self._seal_and_send(to, piece)
            return
        if to not in self.core.table:  # no address is known
            return
        now = self._clock()
        self._note_activity()
        held = self._held_messages.setdefault(to, [])
        held.append((now, piece))
        del held[:-_MAX_PENDING_MESSAGES_PER_PEER]
        self._request_session(to, now)

    def _request_session(self, peer: PeerId, now: float) -> None:
        """Greet a node directly, and if it does not reply, also through a relay."""
        self._paths.doubt(peer, now)
        self._test_path(peer)
        if now - self._greeted_at.setdefault(peer, now) >= GREETING_RETRY_SECONDS:
            self._greeted_at[peer] = now
            self.greet_through_relay(peer)

    def _test_path(self, peer: PeerId) -> None:
        """If a greeting is due, send it to a node's likeliest address, and on a retry, to one more."""
        attempt = self._paths.start_greeting_if_due(peer, self._clock())
        if attempt is not None and (targets := self._socket_addresses(peer)):
            for target in dict.fromkeys([targets[0], targets[attempt % len(targets)]]):
                self._send_datagram(self._datagrams.greeting(self._next_nonce()), target)

    def _socket_addresses(self, peer: PeerId) -> list[SocketAddress]:
        """Return the source address of a peer's last datagram, and then the addresses that it advertises."""
        found: list[SocketAddress] = [(address.host, address.port) for address in self.addresses(peer)]
        if peer in self._sources:
            found[0] = self._sources[peer]
        return [target for target in found if _address_family(target) in self._sockets]

    def _seal_and_send(self, to: PeerId, piece: bytes) -> None:
        is_relayed = False
        if self._paths.is_in_doubt(to):
            self._test_path(to)
            # Seal each copy separately, or the receiver would drop the second as a replay, and learn nothing
            # about its path.
            is_relayed = self.relay(to, self._datagrams.message(to, piece, self._next_nonce()))
        target = self._sources.get(to)
        if target is None and not is_relayed:
            target = next(iter(self._socket_addresses(to)), None)
        if target is not None:
            self._send_datagram(self._datagrams.message(to, piece, self._next_nonce()), target)

    def _send_datagram(self, datagram: bytes, address: Any) -> None:
        udp = self._sockets.get(_address_family(address))
        if udp is not None:
            udp.send(datagram, address)

    def _next_nonce(self) -> bytes:
        if not self._nonces:
            self._nonces = os.urandom(NONCE_BYTES * 64)
        nonce, self._nonces = self._nonces[:NONCE_BYTES], self._nonces[NONCE_BYTES:]
        return nonce

    def _notify_subscribers(self, event: Event) -> None:
        self._note_activity()
        for subscriber in list(self._subscribers.values()):
            try:
                subscriber(event)
            except WetwareError as error:
                log.warning("a membership subscriber failed: %s", error)
            except Exception:
                log.exception("a membership subscriber failed")


def _address_family(address: Any) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address[0] else socket.AF_INET


def _has_moved(record: Record, old: SocketAddress, new: SocketAddress) -> bool:
    """Return whether a new source address means a move, and not just another of the node's interfaces."""
    both = {address_of(old), address_of(new)}
    return not (
        _address_family(old) != _address_family(new)
        or any(address.is_loopback or "%" in address.host for address in both)
        or both.issubset(addresses_of(record))
    )


def _encode_packets(me: PeerId, message: Message) -> list[bytes]:
    """Serialize a message, splitting `MembershipUpdates` so that each part fits into one packet."""
    if not isinstance(message, MembershipUpdates):
        return [write_gossip(me, message)]
    pieces: list[bytes] = []
    beats: list[tuple[Heartbeat, float]] = []
    deaths: list[Obituary] = []
    room = _PREFERRED_MESSAGE_BYTES

    def close() -> None:
        if beats or deaths:
            pieces.append(write_gossip(me, MembershipUpdates(tuple(beats), tuple(deaths), message.spread)))
            beats.clear()
            deaths.clear()

    def flush_if_full(signed: bytes) -> None:
        nonlocal room
        if len(signed) + _ENTRY_OVERHEAD_BYTES > room:
            close()
            room = _PREFERRED_MESSAGE_BYTES
        room -= len(signed) + _ENTRY_OVERHEAD_BYTES

    for beat, age in message.beats:
        flush_if_full(beat.signed)
        beats.append((beat, age))
    for obituary in message.obituaries:
        flush_if_full(obituary.signed)
        deaths.append(obituary)
    close()
    return pieces


async def events_of(membership: Membership) -> AsyncIterator[Event]:
    """Yield the membership events that occur from now on."""
    waiting: list[Event] = []
    some = asyncio.Event()

    def put(event: Event) -> None:
        waiting.append(event)
        del waiting[:-_MAX_QUEUED_EVENTS]
        some.set()

    unsubscribe = membership.subscribe(put)
    try:
        while True:
            await some.wait()
            some.clear()
            events, waiting[:] = list(waiting), []
            for event in events:
                yield event
    finally:
        unsubscribe()


async def wait_for_node_count(membership: Membership, count: int) -> None:
    """Wait until there are at least `count` nodes, this one included."""
    enough = asyncio.Event()

    def check_count(event: Event | None = None) -> None:
        if (event is None or isinstance(event, Joined | Left)) and len(membership.core.table) >= count:
            enough.set()

    unsubscribe = membership.subscribe(check_count)
    try:
        check_count()
        await enough.wait()
    finally:
        unsubscribe()
