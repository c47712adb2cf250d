"""The gossip membership protocol: a state machine that takes messages and time, and returns instructions.

The nodes form a ring, ordered by peer id. Every `interval`, a node sends its heartbeat to the next
`observers` nodes. If it falls silent, they probe it directly and indirectly, and finally sign and spread an
obituary (a statement that it is dead). The cost of failure detection is therefore independent of the cluster
size. In a cluster of up to `observers` + 1 nodes, every node watches all others.

Information that all nodes need (joins, changes, deaths, and three heartbeats per node per time to live)
spreads as rumours: each node forwards new information to `fanout` others. Anti-entropy repairs what the
rumours miss: two nodes periodically compare hashes of their member lists.

The parts: `own_heartbeat` (this node's heartbeat), `member_list` (members and watched nodes), `dissemination`
(rumours), `indirect_probes`, `anti_entropy`, and `local_health` (this node's own lag).

Invariants:

1. There is no I/O or clock, and the random generator is passed in. All effects are returned as instructions.
2. The only proof of life is a higher-versioned heartbeat signed by the node itself. Other nodes can only make
   it suspected, or dead until it is heard again.
3. A dead node rejoins with a heartbeat that is newer than its obituary and is either recent or from a newer
   boot epoch, so stale rumours cannot revive it (test_stale_heartbeat_does_not_revive_a_dead_node).
4. An observer that hears fewer than half of the nodes that it watches assumes that it is the one that is
   partitioned: it removes them from its own table, but spreads no obituaries. If it hears no node at all, it
   removes them all (test_one_way_partition_removes_only_the_cut_off_node).
5. A node that sees a newer epoch of its own key moves to an even newer one
   (test_restart_with_a_clock_set_back_gets_a_higher_epoch).
6. All state that peers can cause to grow is bounded: the table, the tombstones, the relay queues and each
   message.
7. A lagging node counts only the time in which it could receive, sends heartbeats less often, and publishes
   its lag so that others extend their timeouts. An overloaded cluster therefore slows down without losing
   members (test_no_member_is_removed_during_a_minute_of_overload).
8. Sending and forwarding heartbeats follows the machine's clock, because other nodes rely on the timing.
   Everything else follows this node's own, possibly slower, clock.
9. Observers keep probing a node that was removed without leaving, so it rejoins about one `interval` after
   the network recovers (test_nodes_rejoin_quickly_after_a_partition_heals).

The named tests are in `tests/cluster/test_gossip.py` and `test_cluster_simulation.py`.

Sources: Das, Gupta, Motivala: SWIM (2002), for indirect probes and suspicion; Demers et al.: Epidemic
algorithms for replicated database maintenance (1987), for rumours and anti-entropy.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.anti_entropy import are_valid_buckets
from wetware.cluster.core.dissemination import Dissemination
from wetware.cluster.core.indirect_probes import IndirectProbes
from wetware.cluster.core.local_health import MAX_LAG_LEVEL, Clock, LocalHealth
from wetware.cluster.core.member_list import MemberList
from wetware.cluster.core.messages import (
    BucketMembers,
    Digest,
    Instruction,
    Joined,
    Left,
    MembershipUpdates,
    Message,
    Obituary,
    Probe,
    Recovered,
    SendMessage,
    Superseded,
    Suspected,
    Updated,
    split_into_messages,
)
from wetware.cluster.core.own_heartbeat import OwnHeartbeat
from wetware.cluster.core.routing_table import Record, TableFullError, UpsertOutcome
from wetware.cluster.core.settings import GossipSigner, Settings

if TYPE_CHECKING:
    from collections.abc import Iterable
    from random import Random

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.routing_table import Table
    from wetware.cluster.keys.identity import PeerId

__all__ = ["Gossip"]

MIN_REPLY_GAP_SECONDS: Final = 0.2
"""The minimum time in seconds between two new heartbeats that are created in reply to probes."""
MAX_OVERDUE_PROBES: Final = 8
"""The maximum number of overdue nodes probed at once. More probes would only add load to a slow cluster."""
MAX_LOST_NODE_PROBES: Final = 4
"""The maximum number of lost nodes probed per interval. The most recently lost ones come first."""
_OUTCOMES_WITHOUT_CHANGE: Final = frozenset(
    {UpsertOutcome.RENEWED, UpsertOutcome.DUPLICATE, UpsertOutcome.STALE}
)


class Gossip:
    """The state machine of the gossip membership protocol on one node.

    Attributes:
        me: this node.
        table: all nodes, this one included.
        detector: the failure detector, with the nodes that this node watches.
    """

    def __init__(
        self,
        me: PeerId,
        signer: GossipSigner,
        epoch: int,
        random: Random,
        now: float,
        settings: Settings | None = None,
        contacts: Iterable[PeerId] = (),
        table: Table | None = None,
    ) -> None:
        """Initialize the protocol. The first `advance` sends the first heartbeat.

        Args:
            me: this node.
            signer: signs this node's heartbeats and death notices (obituaries).
            epoch: the boot epoch, such as the wall clock in nanoseconds at the node's start.
            random: the generator for jitter and for choosing nodes.
            now: the current monotonic time in seconds.
            settings: the protocol's timing and fan-out.
            contacts: seed nodes to contact until other nodes are known.
            table: the table to use; by default a new one.
        """
        self.me = me
        self.settings = settings or Settings()
        self.member_list = MemberList(me, self.settings, table)
        self.table, self.detector = self.member_list.table, self.member_list.detector
        self._ring, self._buckets, self._tombstones = (
            self.member_list.ring,
            self.member_list.parts,
            self.member_list.tombstones,
        )
        self.contacts = tuple(peer for peer in contacts if peer != me)
        self._signer = signer
        self._random = random
        self._clock = Clock()
        self._local_health = LocalHealth(self.settings.tick, self.settings.interval)
        self._own = OwnHeartbeat(self.member_list, self.settings, signer, epoch)
        self._indirect_probes = IndirectProbes(2 * self.settings.observers)
        self._next_beat = self._next_refresh = self._last_advance = self._local_health.read(now)
        self._dissemination = Dissemination(self._last_advance)
        now = self._clock.read(now)
        self._next_sync = self._next_contact = self._next_overdue = now
        self._last_heard = now
        self._skipped_check = False
        self._contact_interval = self.settings.interval / 3
        self._instructions: list[Instruction] = []

    # --- what the node asks ----------------------------------------------------------------------------

    @property
    def members(self) -> list[PeerId]:
        """The other nodes, in ring order (sorted by peer id)."""
        return self._ring.other_members()

    @property
    def epoch(self) -> int:
        """This node's boot epoch, a number that increases each time the node starts."""
        return self._own.epoch

    @property
    def lag(self) -> int:
        """The overload level that this node publishes, from 0 (not overloaded) to `MAX_LAG_LEVEL`."""
        return self._local_health.lag

    def is_new_heartbeat(self, beat: Heartbeat, *, spread: bool = False) -> bool:
        """Return whether a heartbeat has new information. Callers skip the signature check if it has none."""
        if beat.peer == self.me:
            return beat.version > (self.epoch, self._own.seq)
        known = self.member_list.version(beat.peer)
        if known is None or beat.version > known or beat.epoch < known[0]:
            return True
        return spread and beat.peer in self.table and not self._dissemination.has_forwarded(beat)

    def is_new_obituary(self, obituary: Obituary) -> bool:
        """Return whether a death notice has new information. If not, its signature need not be verified."""
        tombstone = self._tombstones.get(obituary.peer)
        return obituary.peer in self.table or (tombstone is not None and obituary.version > tombstone.version)

    def greeting(self, now: float) -> list[Message]:
        """Return the messages that introduce this node to a peer of which only the address is known."""
        now = self._clock.read(now)
        if not self._own.seq:
            self._own.renew(now, self.lag)
        return [MembershipUpdates((self._own.current(now),), spread=True), Digest(self._buckets.hashes)]

    def announce(self, now: float) -> None:
        """Sign a new heartbeat, which the next `advance` spreads, because the metadata has changed."""
        self._renew_and_gossip_heartbeat(self._clock.read(now))

    def leave(self, now: float) -> list[Instruction]:
        """Return the messages that announce this node's departure. No method may be called afterwards."""
        now = self._clock.read(now)
        obituary = self._signer.obituary(self.me, self.epoch, self._own.seq)
        told = self.members
        if len(told) > 4 * self.settings.fanout:
            told = self._random.sample(told, 4 * self.settings.fanout)
        return [SendMessage(peer, MembershipUpdates(obituaries=(obituary,), spread=True)) for peer in told]

    def connection_lost(self, peer: PeerId, now: float) -> list[Instruction]:
        """Suspect and probe a node immediately, because a connection to it was lost."""
        now = self._clock.read(now)
        if self.detector.suspect(peer, now):
            self._suspect_and_probe_node(peer, now)
        return self._take_instructions()

    # --- time ------------------------------------------------------------------------------------------

    def advance(self, now: float, *, behind: bool = False) -> list[Instruction]:
        """Advance the clock. Call this at least every `settings.tick` seconds.

        Args:
            now: the current time.
            behind: whether received messages are still queued for `receive`.
        """
        machine = self._local_health.read(now)
        now = self._clock.read(now)
        settings = self.settings
        before = self.lag
        self._local_health.record_tick(machine - self._last_advance)
        self._clock.lag = MAX_LAG_LEVEL if behind else self.lag
        self._last_advance = machine
        if self.lag != before:
            # The time to live depends on the lag. Publish a longer one immediately, or other nodes would
            # expire this one too early. A shorter one can wait for its own refresh interval.
            soon = self._own.ttl(self.lag) / 3 if self.lag < before else 0.0
            self._next_beat, self._next_refresh = machine, min(self._next_refresh, machine + soon)
        if machine >= self._next_beat:
            self._own.renew(now, self.lag)
            wait = settings.interval * self._random.uniform(0.9, 1.0)
            self._next_beat = machine + wait * (1 + self.lag)
            beat = MembershipUpdates((self._own.current(now),))
            self._instructions += [
                SendMessage(peer, beat) for peer in self._ring.successors(settings.observers)
            ]
        if machine >= self._next_refresh:
            if len(self._ring) > settings.observers + 1:  # otherwise every node is an observer
                self._dissemination.forward_renewal(Record(self._own.current(now)[0], now))
            self._next_refresh = machine + self._own.ttl(self.lag) / 3 * self._random.uniform(0.9, 1.0)
        # After a stall, skip one check, so that messages queued in the socket are received before nodes are
        # judged silent. Never skip twice in a row: a node that stalls at every step would never detect a
        # failure.
        self._skipped_check = self._clock.stalled and not self._skipped_check
        if not self._skipped_check:
            self._detect_failures(now)
        for peer in self._indirect_probes.due(self.detector.suspects, now):
            self._probe(peer, now)
        if now >= self._next_overdue:
            self._next_overdue = now + settings.interval
            self._probe_overdue_nodes(now)
            self._probe_lost_nodes()
        if now >= self._next_sync:
            self._next_sync = now + settings.sync * self._random.uniform(0.5, 1.0)
            for peer in self._ring.sample(self._random, 1):
                self._send(peer, Digest(self._buckets.hashes))
        if now >= self._next_contact:
            # while alone, retry with exponential backoff
            self._contact_interval = (
                settings.sync if len(self._ring) > 1 else min(self._contact_interval * 1.5, settings.sync)
            )
            self._next_contact = now + self._contact_interval * self._random.uniform(0.5, 1.0)
            self._contact_absent_node(now)
        if self._dissemination.is_due(machine):
            self._forward_rumours(now, machine)
        return self._take_instructions()

    def _forward_rumours(self, now: float, machine: float) -> None:
        targets = self._ring.sample(self._random, self.settings.fanout)
        if not targets:
            return
        batch_delay = self.settings.interval / 2 * (1 + self.lag)
        for message in self._dissemination.round(
            self.table, self._tombstones, now, at=machine, batch_delay=batch_delay
        ):
            self._instructions += [SendMessage(peer, message) for peer in targets]

    def _detect_failures(self, now: float) -> None:
        """Remove expired and dead nodes, and probe new suspects."""
        for record in self.table.advance(now):
            self._remove_member(record.beat.peer, record.beat.version, now, None)
            self._instructions.append(Left(record.beat.peer, "expired"))
        found = self.detector.advance(now)
        for peer in found.suspected:
            self._suspect_and_probe_node(peer, now)
        unheard, patience = now - self._last_heard, self.detector.max_timeout_multiplier
        if found.dead:
            # Count the nodes that were just declared dead, although they are no longer watched. Otherwise a
            # partitioned node would not notice that most of its watched nodes are silent.
            watched = len(self.detector.watched) + len(found.dead)
            silent = len(self.detector.suspects) + len(found.dead)
            isolated = unheard >= self.settings.suspect_after * patience or (
                watched > 2 and 2 * silent > watched
            )
            for peer in found.dead:
                self._declare_dead(peer, now, isolated=isolated)
        if unheard >= self.settings.dead_after * patience:
            # no node was heard at all, so this one is isolated: remove unwatched nodes too
            for peer in self._ring.other_members():
                self._declare_dead(peer, now, isolated=True)

    # --- coming and going ------------------------------------------------------------------------------

    def _remove_member(
        self, peer: PeerId, version: tuple[int, int], now: float, obituary: Obituary | None
    ) -> None:
        """Remove a node from the membership, and leave a tombstone."""
        self.member_list.remove_with_tombstone(peer, version, now, obituary)
        self._dissemination.forget(peer)
        self._indirect_probes.forget(peer)
        if obituary is not None:
            self._dissemination.forward_obituary(peer)

    def _declare_dead(self, peer: PeerId, now: float, *, isolated: bool) -> None:
        """Remove a monitored node that timed out, and announce its death unless this node is `isolated`."""
        record = self.table.get(peer)
        if record is None:
            return
        obituary = None if isolated else self._signer.obituary(peer, *record.beat.version)
        self._remove_member(peer, record.beat.version, now, obituary)
        self._instructions.append(Left(peer, "dead"))

    def _suspect_and_probe_node(self, peer: PeerId, now: float) -> None:
        self._instructions.append(Suspected(peer))
        self._probe(peer, now)

    def _probe(self, peer: PeerId, now: float) -> None:
        record = self.table.get(peer)
        if record is None:
            return
        self._indirect_probes.record_probe(peer, now + self.settings.interval / 2 * (1 + record.beat.lag))
        probe = Probe(peer, record.beat.version, self.me)
        for asked in (peer, *self._ring.sample(self._random, self.settings.helpers, peer)):
            self._send(asked, probe)

    def _probe_overdue_nodes(self, now: float) -> None:
        """Probe nodes whose heartbeats are overdue, since gossip may not have delivered them here."""
        overdue = [
            record.beat
            for record in self.table
            if record.deadline - now < record.beat.ttl / 2000 and record.beat.peer != self.me
        ]
        if len(overdue) > MAX_OVERDUE_PROBES:
            overdue = self._random.sample(overdue, MAX_OVERDUE_PROBES)
        for beat in overdue:
            self._send(beat.peer, Probe(beat.peer, beat.version, self.me))
        self._indirect_probes.expire(now)

    def _probe_lost_nodes(self) -> None:
        """Probe the nodes that were removed without leaving, since they may only be partitioned."""
        # Only observers probe, or the whole cluster would flood a node at the moment it returns.
        observed = (
            (peer, tombstone)
            for peer, tombstone in self._tombstones.lost_nodes()
            if self._ring.is_among_successors(peer, self.settings.observers, self.me)
        )
        for peer, tombstone in islice(observed, MAX_LOST_NODE_PROBES):
            # Sending a heartbeat instead would keep a node that can send but not receive in the cluster.
            self._send(peer, Probe(peer, tombstone.version, self.me))

    def _send(self, to: PeerId, message: Message) -> None:
        if to != self.me:
            self._instructions.append(SendMessage(to, message))

    def _take_instructions(self) -> list[Instruction]:
        out, self._instructions = self._instructions, []
        return out

    def _contact_absent_node(self, now: float) -> None:
        """Contact a random seed or removed node, which may have started or become reachable since."""
        self._tombstones.forget(now - self.settings.tombstone)
        absent = [peer for peer in (*self.contacts, *self._tombstones) if peer not in self.table]
        if absent:
            called = self._random.choice(absent)
            self._send(called, MembershipUpdates((self._own.current(now),), spread=True))
            self._send(called, Digest(self._buckets.hashes))

    # --- what comes in ---------------------------------------------------------------------------------

    def receive(self, sender: PeerId, message: Message, now: float) -> list[Instruction]:
        """Handle a message from another node. Invalid content is ignored."""
        now = self._clock.read(now)
        if sender == self.me:
            return []
        self._last_heard = now
        match message:
            case MembershipUpdates():
                for beat, age in message.beats:
                    self._handle_heartbeat(sender, beat, max(age, 0.0), now, spread=message.spread)
                for obituary in message.obituaries:
                    self._handle_obituary(sender, obituary, now)
            case Probe():
                self._handle_probe(sender, message, now)
            case Digest():
                self._handle_digest(sender, message)
            case BucketMembers():
                self._handle_bucket_members(sender, message, now)
        return self._take_instructions()

    def _handle_heartbeat(
        self, sender: PeerId, beat: Heartbeat, age: float, now: float, *, spread: bool
    ) -> None:
        peer = beat.peer
        if peer == self.me:
            self._handle_own_heartbeat(beat, now)
            return
        tombstone = self._tombstones.get(peer)
        if tombstone is not None:
            fresh = beat.epoch > tombstone.version[0] or self.member_list.is_recent_heartbeat_age(
                age, beat.lag
            )
            if beat.version <= tombstone.version or not fresh:
                if tombstone.obituary is not None and beat.version <= tombstone.version and sender != peer:
                    self._send(sender, MembershipUpdates(obituaries=(tombstone.obituary,)))
                return
        try:
            outcome = self.member_list.apply_heartbeat(beat, now, now - age)
        except TableFullError:
            return
        if outcome is UpsertOutcome.STALE and sender == peer:
            known = self.member_list.heartbeats([peer], now)
            if beat.epoch < known[0][0].epoch:
                # The node restarted with an older epoch than its last one and would be ignored, so send it
                # the newer epoch.
                self._send(sender, MembershipUpdates(tuple(known)))
        if spread and outcome in _OUTCOMES_WITHOUT_CHANGE and not self._dissemination.has_forwarded(beat):
            # As an observer, this node already has a newer heartbeat. It still forwards the older one,
            # because nodes that already have that would spread a newer one again.
            self._dissemination.forward_renewal(Record(beat, now - age))
        if not outcome.was_stored:
            return
        if outcome is UpsertOutcome.ADDED:
            self._dissemination.cancel_obituary(peer)
            # a new member suggests that there are more to discover, so run anti-entropy soon
            soon = self.settings.interval * self._random.uniform(0.2, 0.5)
            self._next_sync = min(self._next_sync, now + soon)
            self._instructions.append(Joined(peer))
        elif outcome is not UpsertOutcome.RENEWED:
            self._instructions.append(Updated(peer, restarted=outcome is UpsertOutcome.RESTARTED))
        if self.member_list.record_heartbeat(beat, now - age, now):
            self._instructions.append(Recovered(peer))
        # Announce a removed node that has answered, or the others would learn of it only by anti-entropy.
        has_returned = tombstone is not None and sender == peer
        if (spread or has_returned) and outcome is not UpsertOutcome.RENEWED:
            self._dissemination.forward_change(beat)
        for origin in self._indirect_probes.take_waiters(peer, now):
            self._send(origin, MembershipUpdates(((beat, age),)))

    def _handle_own_heartbeat(self, beat: Heartbeat, now: float) -> None:
        """Handle a heartbeat signed with this node's own key.

        If the heartbeat has a newer boot epoch than this node, the system clock was ahead when the node last
        started.
        """
        if self._own.supersede(beat):
            self._renew_and_gossip_heartbeat(now)
            self._instructions.append(Superseded(self.epoch, self._own.superseded))

    def _renew_and_gossip_heartbeat(self, now: float) -> None:
        """Renew this node's heartbeat, and gossip the new heartbeat immediately."""
        self._own.renew(now, self.lag)
        self._dissemination.forward_change(self._own.current(now)[0])

    def _handle_obituary(self, sender: PeerId, obituary: Obituary, now: float) -> None:
        peer = obituary.peer
        if peer == self.me:
            if obituary.epoch == self.epoch:
                if self._own.refute_obituary(obituary):
                    self._renew_and_gossip_heartbeat(now)
                self._send(sender, MembershipUpdates((self._own.current(now),)))
            return
        record = self.table.get(peer)
        if (
            record is not None
            and record.beat.version > obituary.version
            and self.member_list.has_recent_heartbeat(record, now)
        ):
            self._send(sender, MembershipUpdates(tuple(self.member_list.heartbeats([peer], now))))
            return
        # Accept an obituary only from the node itself or from one of its observers. The reach is doubled
        # because two nodes' rings may differ slightly.
        reach = 2 * self.settings.observers
        if obituary.by != peer and not self._ring.is_among_successors(peer, reach, obituary.by):
            return
        if record is None:
            tombstone = self._tombstones.get(peer)
            if tombstone is not None and obituary.version > tombstone.version:
                # Nodes that know a later heartbeat rejected the first obituary, so spread this newer one.
                self._tombstones.add_tombstone(peer, obituary.version, tombstone.since, obituary)
                self._dissemination.forward_obituary(peer)
            return
        if record.beat.version > obituary.version:
            # This node has a newer heartbeat than the obituary's author had, so probe before believing it.
            if self.member_list.suspect(peer, now):
                self._suspect_and_probe_node(peer, now)
            return
        self._remove_member(peer, max(record.beat.version, obituary.version), now, obituary)
        self._instructions.append(Left(peer, "left" if obituary.by == peer else "dead"))

    def _handle_probe(self, sender: PeerId, probe: Probe, now: float) -> None:
        if probe.peer == self.me:
            if now - self._own.last_renewed >= MIN_REPLY_GAP_SECONDS:
                self._own.renew(now, self.lag)
            answer = MembershipUpdates((self._own.current(now),))
            self._send(probe.origin, answer)
            if sender != probe.origin:
                self._send(sender, answer)
            elif sender not in self.table:
                self._send(sender, Digest(self._buckets.hashes))
            return
        record = self.table.get(probe.peer)
        if record is not None and record.beat.version > probe.version:
            self._send(probe.origin, MembershipUpdates(tuple(self.member_list.heartbeats([probe.peer], now))))
        elif (obituary := self._tombstones.obituary(probe.peer)) and obituary.version >= probe.version:
            self._send(probe.origin, MembershipUpdates(obituaries=(obituary,)))
            return
        if probe.origin == sender and record is not None:
            until = now + self.settings.dead_after * (1 + record.beat.lag)
            if self._indirect_probes.wait(probe.peer, sender, until):
                self._send(probe.peer, probe)

    def _handle_digest(self, sender: PeerId, digest: Digest) -> None:
        known = self._buckets.compare(digest, self._random)
        if known is not None:
            self._send(sender, known)

    def _handle_bucket_members(self, sender: PeerId, known: BucketMembers, now: float) -> None:
        if not are_valid_buckets(known.buckets):
            return
        mine, theirs = self._buckets.members(known.buckets), dict(known.members)
        beats = self.member_list.heartbeats(
            [p for p, epoch in mine.items() if theirs.get(p, -1) < epoch], now
        )
        for message in split_into_messages(beats, self.member_list.obituaries(theirs), spread=False):
            self._send(sender, message)
        wanted = any(mine.get(p, -1) < epoch and p != self.me for p, epoch in theirs.items())
        if wanted:
            self._next_sync = min(self._next_sync, now + self.settings.interval)
            if not known.reply:
                self._send(sender, BucketMembers(known.buckets, tuple(mine.items()), reply=True))
