"""Deterministic simulation of a whole cluster in one thread, with real cores and logs, from one seed.

Invariants:

1. Time is simulated, and all randomness comes from one seeded generator, so a seed takes the same steps on
   any machine. `Result.trace` is a hash of all events.
2. A step is one event that had an effect: a message, a disk write, a request, a fault, or a tick that gave a
   node work. All invariants are checked at every step.
3. After the last step all faults are healed, and the group must converge: it has a leader, no member is
   behind, and every client is answered. Then the histories are checked for linearizability.
4. A failure reports its seed, the last events, and the command that reproduces it.

The approach is FoundationDB's: simulate the world, and run the real code.

Tests: `tests/raft/test_simulation.py`.
"""

from __future__ import annotations

import heapq
import random
from collections import Counter, deque
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import TYPE_CHECKING, cast

from wetware.raft.core import ConfState, MessageType, Role, Snapshot
from wetware.raft.node.core.codec import decode_snapshot_header, encode_snapshot_header
from wetware.raft.testing.clients import Client
from wetware.raft.testing.invariants import Invariants, ViolationError
from wetware.raft.testing.linearizability import check_register
from wetware.raft.testing.nemesis import Nemesis
from wetware.raft.testing.network import Network
from wetware.raft.testing.options import Options
from wetware.raft.testing.server import TIME_UNIT_SECONDS, Server

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.errors import WetwareError
    from wetware.raft.core import Message
    from wetware.raft.sessions import Answer
    from wetware.raft.testing.clients import Request

__all__ = ["Result", "Simulation", "SimulationFailure", "simulate"]

DEFAULT_STEP_COUNT = 3000
CONVERGENCE_TIMEOUT_TIME_UNITS = 100_000  # for a healed group: a thousand ticks
MAX_TRACE_LINES = 60  # how many of the last events a failure shows


class SimulationFailure(AssertionError):  # noqa: N818 - it is what a test's assertion would be
    """A run that found a bug.

    Attributes:
        seed: the run's seed.
        step: the step at which the bug appeared.
    """

    def __init__(self, what: str, run: Simulation) -> None:
        told = "\n".join(f"  {line}" for line in run.told)
        super().__init__(
            f"seed {run.seed} fails at step {run.step}: {what}\n{run.options}\nwhat happened last:\n{told}\n"
            f"show it again: python -m wetware.raft.testing --seed {run.seed} --steps {run.steps}"
        )
        self.seed = run.seed
        self.step = run.step


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of a run.

    Attributes:
        seed: its seed.
        steps: the number of steps, including those until convergence.
        trace: a hash of all events.
        count: event counters by name.
    """

    seed: int
    steps: int
    trace: str
    count: Counter[str] = field(compare=False)


class Simulation:
    """A simulated Raft cluster with its clients and faults. An instance can run only once.

    Args:
        seed: determines the whole run.
        steps: the number of steps during which faults are injected.
        options: settings to use instead of those derived from the seed.
        tell: called with each line of the trace.

    Attributes:
        step: the number of steps so far.
        told: the last lines of the trace.
        ending: whether fault injection has stopped, so that the group should converge.
    """

    def __init__(
        self,
        seed: int,
        steps: int = DEFAULT_STEP_COUNT,
        options: Options | None = None,
        tell: Callable[[str], None] | None = None,
    ) -> None:
        self.seed = seed
        self.rng = random.Random(seed)  # noqa: S311 - it must be reproducible, not secret
        self.options = Options.drawn(self.rng) if options is None else options
        self.network = Network(self.rng, delay=self.options.delay, duplication=self.options.duplication)
        self.invariants = Invariants()
        self.count: Counter[str] = Counter()
        self.servers: dict[int, Server] = {}
        self.step = 0
        self.ending = False
        self.steps = steps
        self._tell = tell
        self._now = 0
        self._order = 0
        self._events: list[tuple[int, int, Callable[..., object], tuple[object, ...]]] = []
        self._trace = blake2b(digest_size=16)
        self.told: deque[str] = deque(maxlen=MAX_TRACE_LINES)
        self._next_id = 0
        founders = [self.fresh_id() for _ in range(self.options.voters)]
        founding = Snapshot.for_new_cluster(founders)
        self._founding = founding.conf_state
        for node_id in founders:
            self.servers[node_id] = Server(self, node_id, founding)
        self._clients = [Client(self, number) for number in range(self.options.clients)]
        self._nemesis = Nemesis(self)

    # services for servers, clients and the nemesis

    @property
    def seconds(self) -> float:
        """The current time in seconds, as members see it."""
        return self._now * TIME_UNIT_SECONDS

    @property
    def events(self) -> int:
        """The number of events scheduled so far."""
        return self._order

    def below(self, limit: int) -> int:
        """Return a random integer in [0, limit)."""
        return int(self.rng.random() * limit)

    def chance(self, share: float) -> bool:
        """Return True with the given probability."""
        return self.rng.random() < share

    def at(self, delay: int, event: Callable[..., object], *arguments: object) -> None:
        """Schedule an event. An event can return True to say that it had no effect."""
        self._order += 1
        heapq.heappush(self._events, (self._now + delay, self._order, event, arguments))

    def note(self, line: str) -> None:
        """Write a line into the trace."""
        line = f"{self.step} {self._now} {line}"
        self._trace.update(line.encode())
        self.told.append(line)
        if self._tell is not None:
            self._tell(line)

    def failure(self, what: str) -> SimulationFailure:
        """Return the exception that reports a bug found by this run. `what` describes the bug."""
        return SimulationFailure(what, self)

    def fresh_id(self) -> int:
        """Return a node id that has never been used."""
        self._next_id += 1
        return self._next_id

    def boot(self, node_id: int) -> None:
        """Start a joining node with an empty log, unless it is already running."""
        if node_id not in self.servers:
            self.servers[node_id] = Server(self, node_id)
            self.servers[node_id].start()

    @property
    def membership(self) -> ConfState:
        """The newest membership that any node has applied."""
        return self.invariants.membership or self._founding

    def is_change_in_flight(self) -> bool:
        """Return whether a message in flight may deliver a membership change request to a leader."""
        return any(
            message.type is MessageType.PROP and any(entry.type for entry in message.entries)
            for _, _, event, arguments in self._events
            if event == self._deliver_messages
            for message in cast("Sequence[Message]", arguments[0])
        )

    def any_member(self) -> int:
        """Return a node to which a client can send a request."""
        membership = self.membership
        ids = (*membership.voters, *membership.voters_outgoing, *membership.learners)
        return ids[self.below(len(ids))]

    def changed(self, index: int, before: ConfState, after: ConfState) -> None:
        """Handle a newly applied membership, and schedule removed nodes for shutdown."""
        self.note(f"membership {after}")
        self.count["membership changes"] += 1
        if after.voters_outgoing:
            self.count["joint memberships"] += 1
        gone = {node_id for group in before[:3] for node_id in group} - {
            node_id for group in after[:3] for node_id in group
        }
        for node_id in sorted(gone):
            self.at(self.below(2000), self._shut_down_removed_node, node_id, index)

    def _shut_down_removed_node(self, node_id: int, index: int) -> None:
        """Shut down a removed node once the remaining members can elect a leader without it.

        Until a majority of the remaining members knows about the removal, they may still need the removed
        node's vote.
        """
        if any(node_id in group for group in self.membership[:3]):
            return  # it was added again
        voters = [self.servers[voter] for voter in self.membership.voters]
        know = [server for server in voters if server.log is not None and server.log.stored_commit >= index]
        if len(know) <= len(voters) // 2:
            self.at(500, self._shut_down_removed_node, node_id, index)
            return
        server = self.servers[node_id]
        if server.up:
            server.crash(power=False)
        server.retired = True
        self.note(f"n{node_id} is retired")

    def send(self, server: Server, peer: int, messages: Sequence[Message], batch: bytes) -> None:
        """Deliver a batch that a node sends.

        If the batch is lost, the sender may be notified, as it would be by a broken connection.
        """
        delays = self.network.delays()
        for delay in delays:
            self.at(delay, self._deliver_messages, messages, batch, server.id, peer, server.incarnation)
        if not delays:
            self.count["messages lost"] += 1
            self._maybe_report_lost_message(server.id, server.incarnation, peer)

    def _deliver_messages(
        self, messages: Sequence[Message], batch: bytes, sender: int, peer: int, incarnation: int
    ) -> None:
        receiver = self.servers.get(peer)
        if receiver is not None and receiver.up and self.network.delivers_messages(sender, peer):
            what = ", ".join(f"{one.type.name} {one.term} {one.index} {len(one.entries)}" for one in messages)
            self.note(f"n{sender}>n{peer} {what}")
            receiver.receive(batch, sender)
        else:
            self.count["messages cut"] += 1
            self._maybe_report_lost_message(sender, incarnation, peer)

    def _maybe_report_lost_message(self, sender: int, incarnation: int, peer: int) -> None:
        if self.chance(0.3):
            server = self.servers[sender]
            self.at(1 + self.below(100), server.on_message_lost, incarnation, peer)
            if self.chance(0.2):
                self.at(1 + self.below(100), server.on_peer_disconnected, incarnation, peer)

    def ended(self, server: Server, *, silently: bool) -> None:
        """Handle the end of a process. Its peers see their connections break, unless `silently` is set."""
        for other in self.servers.values():
            reached = other is not server and other.up and self.network.delivers_messages(server.id, other.id)
            if reached and not silently:
                self.at(1 + self.below(10), other.on_peer_disconnected, other.incarnation, server.id)

    def send_snapshot(self, server: Server, message: Message) -> None:
        """Deliver a snapshot, separately from the node's other messages.

        The sender is told whether it arrived.
        """
        delays = self.network.delays()
        self.at(
            max(delays, default=100),
            self._deliver_snapshot,
            server,
            server.incarnation,
            message,
            bool(delays),
        )

    def _deliver_snapshot(self, sender: Server, incarnation: int, message: Message, arrives: bool) -> None:
        receiver = self.servers.get(message.to)
        arrives = arrives and receiver is not None and receiver.up
        arrives = arrives and self.network.delivers_messages(sender.id, message.to)
        if receiver is not None and arrives:
            assert message.snapshot is not None, "a message of this type has one"
            head = decode_snapshot_header(encode_snapshot_header(message), message.to, sender.id)
            self.note(f"n{sender.id}>n{message.to} SNAP {message.term} {message.snapshot.index}")
            receiver.receive_snapshot(head.complete(message.snapshot.data))
        self.at(1 + self.below(100), self._on_snapshot_sent, sender, incarnation, message.to, arrives)

    def _on_snapshot_sent(self, sender: Server, incarnation: int, peer: int, ok: bool) -> None:
        sender.snapshot_sent(incarnation, peer, ok=ok)

    def ask(self, node_id: int, request: Request) -> None:
        """Deliver a client's request to a node.

        Clients can reach every node, but a node that is down does not receive the request.
        """
        if not self.chance(self.network.loss):
            self.at(1 + self.below(20), self._deliver_request, node_id, request)

    def _deliver_request(self, node_id: int, request: Request) -> None:
        self.servers[node_id].request(request)

    def answer(self, request: Request, answer: Answer | WetwareError | str | None) -> None:
        """Deliver a node's response to a client."""
        if not self.chance(self.network.loss):
            self.at(1 + self.below(20), request.client.on_response, request, answer)

    # the run

    def begin(self) -> None:
        """Start the servers and clients."""
        for server in self.servers.values():
            self.at(self.below(100), server.restart)
        for client in self._clients:
            self.at(self.below(300), client.begin)

    def run_for(self, time: int) -> None:
        """Run the simulation without faults for `time`, in hundredths of a tick. Call `begin` first."""
        end = self._now + time
        while self._events and self._events[0][0] <= end:
            self._take_step()
        self._now = end

    def run(self) -> Result:
        """Run all steps.

        Raises:
            SimulationFailure: a bug was found.
        """
        self.begin()
        self.at(self.options.calm, self._nemesis.inject_fault)
        try:
            while self.step < self.steps:
                self._take_step()
            self._converge()
        except ViolationError as error:
            raise self.failure(str(error)) from error
        except SimulationFailure:
            raise
        except Exception as error:
            raise self.failure(f"{type(error).__name__}: {error}") from error
        self._check_histories()
        return Result(self.seed, self.step, self._trace.hexdigest(), self.count)

    def _take_step(self) -> None:
        self.step += 1
        self._now, _, event, arguments = heapq.heappop(self._events)
        if event(*arguments) is True:
            self.step -= 1

    def _converge(self) -> None:
        self.note("heal for good")
        self.ending = True
        self.network.heal()
        self.network.delay = (1, 20)
        for server in list(self.servers.values()):
            server.disk.clear_faults()
            server.resume()
            server.period = 100
            server.restart()
        limit = self._now + CONVERGENCE_TIMEOUT_TIME_UNITS
        checked = 0
        while self._convergence_problem():
            if self._now > limit:
                raise self.failure(
                    f"liveness: the faults were healed {CONVERGENCE_TIMEOUT_TIME_UNITS // 100} ticks ago, "
                    f"but {self._convergence_problem()}"
                )
            checked += 1
            if checked % 200 == 0:
                # The administrator removes lost members and leaves any joint configuration.
                self._nemesis.change_membership()
            for _ in range(10):
                self._take_step()
        self.note("rest")

    def _members(self) -> list[Server]:
        membership = self.membership
        return [self.servers[node_id] for group in membership[:3] for node_id in group]

    def _convergence_problem(self) -> str:
        """Return why the group has not converged yet, or "" if it has."""
        if not all(client.idle for client in self._clients):
            return "a client waits for its answer"
        members = self._members()
        leaders = [
            server for server in members if server.node is not None and server.node.role is Role.LEADER
        ]
        if not leaders:
            return "there is no leader"
        leader = max(leaders, key=lambda server: server.node.term if server.node else 0)
        for server in members:
            if server.lost:
                return f"node {server.id} is lost and not removed"
            if server.applied != leader.applied or leader.applied < self.invariants.last_committed:
                return f"node {server.id} has applied {server.applied}, the leader {leader.applied}"
        states = {server.state() for server in members}
        if len(states) > 1:
            raise self.failure(
                "state-machine safety: members applied the same entries, but their states differ"
            )
        return ""

    def _check_histories(self) -> None:
        history = [
            operation for client in self._clients for operation in (*client.history, *client.unfinished())
        ]
        violation = check_register(history)
        if violation is not None:
            raise self.failure(f"linearizability: {violation}")
        answered = [operation for operation in history if operation.returned is not None]
        self.count["reads"] = sum(operation.input[0] == "get" for operation in answered)
        self.count["operations"] = len(answered)
        self.count["operations without an answer"] = len(history) - len(answered)
        self.count["elections"] = self.invariants.terms_with_a_leader
        self.count["entries committed"] = self.invariants.last_committed


def simulate(seed: int, steps: int = DEFAULT_STEP_COUNT) -> Result:
    """Run the simulation with one random seed.

    Raises:
        SimulationFailure: a bug was found.
    """
    return Simulation(seed, steps).run()
