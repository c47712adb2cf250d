"""A simulated cluster in which some nodes are behind NAT, and every node has a relay."""

from collections import defaultdict

from cluster_simulation import SimulatedCluster

from wetware.cluster.core.messages import SendMessage
from wetware.cluster.core.paths import Paths

MAPPING_SECONDS = 30


class OneWayCluster(SimulatedCluster):
    """Chooses paths as `Membership` does. `partition` cuts only the direct paths."""

    def __init__(self, seed, **options):
        super().__init__(seed, **options)
        self.hidden = set()  # nodes that receive only from public nodes to which they have recently sent
        self._last_sent = defaultdict(lambda: float("-inf"))
        self._heard = set()

    def start(self, number, **options):
        peer = super().start(number, **options)
        self.nodes[peer].paths = Paths(peer, self.settings.interval)
        return peer

    def _carry_out(self, node, instructions):
        for each in instructions:
            if isinstance(each, SendMessage):
                node.paths.on_send(each, self.now)
        return super()._carry_out(node, instructions)

    def _post(self, sender, to, message):
        paths = self.nodes[sender].paths
        if (sender, to) not in self._heard:  # there is no session yet
            paths.doubt(to, self.now)
        if paths.start_greeting_if_due(to, self.now) is not None:
            self.sent["greeting"] += 1
            self._post_directly(sender, to, "greeting")
        if paths.is_in_doubt(to) and to in self.nodes:
            self.sent["relayed"] += 1
            arrival = self.now + 2 * self.random.uniform(*self.delay)
            self._at(arrival, ("message", self.nodes[to], sender, ("relayed", message)))
        self._post_directly(sender, to, message)

    def _post_directly(self, sender, to, message):
        self._last_sent[sender, to] = self.now
        is_mapped = sender not in self.hidden and self.now - self._last_sent[to, sender] < MAPPING_SECONDS
        if to not in self.hidden or is_mapped:
            super()._post(sender, to, message)

    def _receive(self, node, sender, message):
        if message == "greeting":
            self._post_directly(node.peer, sender, "reply")
            return 1
        self._heard.add((node.peer, sender))
        if message == "reply":
            node.paths.confirm(sender, self.now)
            return 0
        if isinstance(message, tuple):
            node.paths.doubt(sender, self.now)
            _, message = message
        return super()._receive(node, sender, message)
