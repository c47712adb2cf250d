"""Injects faults and membership changes into a simulation.

Each fault is one method of `Nemesis`, and `inject_fault` picks one. They do only what an operator, or a
faulty network, disk or clock, could do.
"""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING

from wetware.raft.core import Change, ChangeType, ConfChange, ConfState, EntryType, Role, Transition
from wetware.raft.node.core.membership import Goal
from wetware.raft.testing.disk import CrashedError

if TYPE_CHECKING:
    from wetware.raft.core import RawNode
    from wetware.raft.testing.server import Server
    from wetware.raft.testing.simulation import Simulation

__all__ = ["Nemesis"]

MAX_MEMBERS = 7
MAX_VOTERS = 5
_GOAL_BY_CHANGE_TYPE = {
    ChangeType.ADD_VOTER: Goal.VOTER,
    ChangeType.ADD_LEARNER: Goal.LEARNER,
    ChangeType.REMOVE: Goal.GONE,
}


class Nemesis:
    """Injects faults into a simulation, and also acts as the group's administrator.

    Args:
        world: the simulation.
    """

    def __init__(self, world: Simulation) -> None:
        self._world = world
        # The names are keys of `Result.count`, which users' tests read: they must not change.
        weighted_faults = [
            ("crash", self._crash_servers, 3),
            ("crash_while_writing", self._crash_while_writing, 3),
            ("part", self._partition, 3),
            ("part_one_way", self._partition_one_way, 2),
            ("heal", self._heal_network, 7),
            ("storm", self._start_packet_loss, 1),
            ("pause", self._pause, 1),
            ("drift", self._drift_clock, 1),
            ("fail_disk", self._fail_disk, 1),
            ("damage", self._damage_disk, 1),
            ("change_membership", self.change_membership, 5),
            ("transfer", self._transfer_leadership, 2),
            ("campaign", self._campaign, 1),
            ("forget_leader", self._forget_leader, 1),
        ]
        self._faults = [(name, fault) for name, fault, weight in weighted_faults for _ in range(weight)]

    def inject_fault(self) -> None:
        """Inject one fault, and schedule the next."""
        world = self._world
        if world.ending:
            return
        name, fault = self._faults[world.below(len(self._faults))]
        world.count[name] += 1
        fault()
        world.at(1 + world.below(2 * world.options.calm), self.inject_fault)

    # machines

    def _random_server(self) -> Server | None:
        servers = [server for server in self._world.servers.values() if server.up]
        return servers[self._world.below(len(servers))] if servers else None

    def _crash_servers(self) -> None:
        world = self._world
        victims = [self._random_server()] if world.chance(0.8) else list(world.servers.values())
        for server in victims:
            if server is not None and server.up:
                server.crash(power=world.chance(0.6))
                world.at(100 + world.below(2500), server.restart)

    def _crash_while_writing(self) -> None:
        """Cut the power just before one of a disk's next operations."""
        server = self._random_server()
        if server is None:
            return
        limit = server.disk.operations + 1 + self._world.below(9)

        def watch(operation: str, name: str) -> None:
            if server.disk.operations >= limit:
                raise CrashedError(f"before {operation} of {name!r}")

        self._world.note(f"n{server.id} will crash while writing")
        server.disk.watch = watch

    def _pause(self) -> None:
        server = self._random_server()
        if server is not None and not server.paused:
            self._world.note(f"n{server.id} pauses")
            server.pause()
            self._world.at(100 + self._world.below(3000), server.resume)

    def _drift_clock(self) -> None:
        server = self._random_server()
        if server is not None:
            slowest, fastest = self._world.options.drift
            server.period = 10_000 // (slowest + self._world.below(fastest - slowest + 1))
            self._world.note(f"n{server.id} ticks every {server.period}")

    def _fail_disk(self) -> None:
        server = self._random_server()
        if server is not None:
            world = self._world
            operation = ["sync", "sync", "write", "create", "rename", "sync_names"][world.below(6)]
            server.disk.fail(operation, [errno.EIO, errno.ENOSPC][world.below(2)], skip=world.below(4))
            world.note(f"n{server.id}'s disk will fail a {operation}")

    def _damage_disk(self) -> None:
        """Flip a bit on a stopped node's disk. The node must detect the damage, and then never restarts.

        The group must therefore be able to continue without the node, and no membership change may be in
        progress. The process is killed without a power failure, because a damaged last batch would look like
        a torn write after a power failure.
        """
        world = self._world
        membership = world.membership
        if any(server.lost or server.damaged for server in world.servers.values()):
            return
        if (
            membership.voters_outgoing
            or len(membership.voters) < 3
            or not self._is_membership_stable(membership)
        ):
            return
        server = world.servers[membership.voters[world.below(len(membership.voters))]]
        if not server.up:
            return
        server.crash(power=False)
        names = [name for name in server.disk.names() if name.endswith((".segment", ".snapshot"))]
        name = names[world.below(len(names))]
        bit = world.below(8 * len(server.disk.contents(name)))
        server.disk.flip_bit(name, bit)
        server.damaged = True
        world.note(f"n{server.id}'s file {name} has bit {bit} flipped")
        world.at(100 + world.below(1000), server.restart)

    def _is_membership_stable(self, membership: ConfState) -> bool:
        """Return whether every voter is up, knows the membership, and has no further change in its log."""
        for node_id in membership.voters:
            server = self._world.servers[node_id]
            if server.member is None or server.log is None or server.conf_state != membership:
                return False
            if len(server.member.changes):
                return False
            last = server.log.last_index()
            if server.member.core.last_index != last:
                return False
            if last > server.applied:
                entries = server.log.entries(server.applied + 1, last + 1, 1 << 60)
                if any(entry.type is not EntryType.NORMAL for entry in entries):
                    return False
        return not self._world.is_change_in_flight()

    # the network

    def _random_split(self) -> tuple[list[int], list[int]]:
        world = self._world
        ids = sorted(node_id for node_id, server in world.servers.items() if not server.retired)
        world.rng.shuffle(ids)
        size = 1 + world.below(max(1, len(ids) // 2))
        return ids[:size], ids[size:]

    def _partition(self) -> None:
        one, other = self._random_split()
        self._world.note(f"part {one} {other}")
        self._world.network.partition(one, other)

    def _partition_one_way(self) -> None:
        one, other = self._random_split()
        if self._world.chance(0.5):
            one, other = other, one
        self._world.note(f"part {one} -> {other}")
        self._world.network.partition(one, other, both_ways=False)

    def _heal_network(self) -> None:
        world = self._world
        world.note("heal")
        world.network.heal()
        world.network.duplication = world.options.duplication

    def _start_packet_loss(self) -> None:
        self._world.note("storm")
        self._world.network.loss = self._world.options.loss

    # the group

    def _leader(self) -> Server | None:
        leaders = [
            server
            for server in self._world.servers.values()
            if server.node is not None and server.node.role is Role.LEADER
        ]
        return leaders[self._world.below(len(leaders))] if leaders else None

    def _transfer_leadership(self) -> None:
        leader, world = self._leader(), self._world
        if leader is not None and leader.conf_state.voters:
            target = leader.conf_state.voters[world.below(len(leader.conf_state.voters))]
            world.note(f"n{leader.id} is asked to hand over to n{target}")
            leader.call_core(lambda node: node.transfer_leader(target))

    def _campaign(self) -> None:
        server = self._random_server()
        if server is not None:
            self._world.note(f"n{server.id} is asked to campaign")
            server.call_core(lambda node: node.campaign())

    def _forget_leader(self) -> None:
        server = self._random_server()
        if server is not None:
            self._world.note(f"n{server.id} is asked to forget its leader")
            server.call_core(lambda node: node.forget_leader())

    def change_membership(self) -> None:
        """Propose a plausible membership change to a node that believes it is the leader."""
        leader, world = self._leader(), self._world
        if leader is None:
            return
        change = self._choose_membership_change(leader.conf_state)
        if change is None:
            return
        if len(change.changes) == 1 and not change.enters_joint and world.chance(0.5):
            self._request_membership_change(leader, change.changes[0])
            return
        v1 = len(change.changes) == 1 and not change.enters_joint and world.chance(0.3)

        def propose(node: RawNode) -> object:
            return node.propose_conf_change(change, v1=v1)

        if leader.call_core(propose):
            world.note(f"n{leader.id} is asked for {change.changes} {change.transition.name}")
            world.count["membership changes proposed"] += 1
            for part in change.changes:
                if part.type is not ChangeType.REMOVE:
                    world.boot(part.node_id)

    def _request_membership_change(self, leader: Server, part: Change) -> None:
        """Ask the leader for a membership change in the same way as `Node.add` and `Node.remove`.

        The leader itself chooses the steps that carry out the change.
        """
        world, goal = self._world, _GOAL_BY_CHANGE_TYPE[part.type]
        world.note(f"n{leader.id} is asked to make n{part.node_id} {goal.value}")
        if leader.request_membership_change(part.node_id, goal):
            world.count["goals for the membership"] += 1
            if goal is not Goal.GONE:
                world.boot(part.node_id)

    def _choose_membership_change(self, now: ConfState) -> ConfChange | None:
        world = self._world
        if now.voters_outgoing:
            return None if now.auto_leave else ConfChange.leave_joint()
        lost = [node_id for node_id in (*now.voters, *now.learners) if world.servers[node_id].lost]
        if lost or world.ending:
            return ConfChange.remove(lost[0]) if lost else None
        if any(server.damaged for server in world.servers.values()):
            return None
        if world.chance(0.35):
            parts = [
                part for part in (self._random_single_change(now) for _ in range(world.below(3) + 1)) if part
            ]
            names = {part.node_id for part in parts}
            removed = {part.node_id for part in parts if part.type is not ChangeType.ADD_VOTER}
            if not parts or len(names) < len(parts) or removed >= set(now.voters):
                return None
            transition = [Transition.AUTO, Transition.JOINT_IMPLICIT, Transition.JOINT_EXPLICIT][
                world.below(3)
            ]
            return ConfChange(tuple(parts), transition)
        single = self._random_single_change(now)
        return ConfChange((single,)) if single else None

    def _random_single_change(self, now: ConfState) -> Change | None:
        world = self._world
        voters, learners = now.voters, now.learners
        dice = world.below(10)
        if dice < 4 and len(voters) + len(learners) < MAX_MEMBERS:
            return Change(ChangeType.ADD_LEARNER, world.fresh_id())
        if dice < 5 and len(voters) < MAX_VOTERS:
            return Change(ChangeType.ADD_VOTER, world.fresh_id())
        if dice < 7 and learners and len(voters) < MAX_VOTERS:
            return Change(ChangeType.ADD_VOTER, learners[world.below(len(learners))])
        if dice < 8 and len(voters) > 1:
            return Change(ChangeType.ADD_LEARNER, voters[world.below(len(voters))])
        if dice < 9 and len(voters) > 1:
            return Change(ChangeType.REMOVE, voters[world.below(len(voters))])
        if learners:
            return Change(ChangeType.REMOVE, learners[world.below(len(learners))])
        return None
