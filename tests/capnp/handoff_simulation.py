"""Three to five vats pass capabilities around at random, with three-party handoff (see `simulation.py`).

The seed also chooses the faults: lost connections, early timeouts, unreachable hosts, denied vats, revoked
givers and a vat of level 1. In addition to the properties of `simulation.py`:

- calls sent on a reference before it was passed on arrive before the recipient's calls on it
- a call fails only if the run has a fault that can break a capability
- without such a fault or an early timeout, every call is answered without the help of a timeout
"""

import itertools
import random

from core_vats import content
from handoff_vats import HandoffVat, join, leftovers
from simulation import GIVE, NOTE, Ref, Sim

from wetware.capnp.rpc.core.handoff import SILENT_GIVER_TIMEOUT_SECONDS
from wetware.capnp.wire.reader import StructReader


class RecordingVat(HandoffVat):
    def __init__(self, name, sim, level):
        super().__init__(name, level=level)
        self.sim = sim

    def receive(self, call):
        if call.method_id == NOTE:
            self.sim.record(self, call)
            call.finish(content(), None)
        else:
            self.inbox.append(call)


class HandoffSim(Sim):
    def __init__(self, seed, steps, log=None, limits=None):
        self.random = chance = random.Random(seed)
        names = "abcde"[: chance.randint(3, 5)]
        old = chance.choice(names) if chance.random() < 0.3 else None
        self.vats = [RecordingVat(name, self, 1 if name == old else 3) for name in names]
        self.roots = {
            vat.name: vat.object(vat.name + ("!" if chance.random() < 0.1 else "")) for vat in self.vats
        }
        pairs = list(itertools.combinations(self.vats, 2))
        if chance.random() < 0.3:
            pairs.append(chance.choice(pairs))  # two vats that have dialled each other at the same time
        tail_calls = chance.random() < 0.7
        self.links = [join(a, b, self.roots, log, tail_calls=tail_calls, limits=limits) for a, b in pairs]
        for vat in self.vats:
            for refusals in (vat.unreachable, vat.denied):
                if chance.random() < 0.1:
                    refusals.add(chance.choice(names))
        self.refs = {name: [Ref(self.roots[name], 0)] for name in names}
        for link in self.links:
            for vat in link.vats:
                self.refs[vat.name].append(Ref(link.connection(vat.name).bootstrap(), 0))
        self.permanent = {name: len(refs) for name, refs in self.refs.items()}
        self.promises = {name: [] for name in names}
        self.questions = {name: [] for name in names}
        self.arrived, self.fates = {}, {}
        self.position = {}  # (reference, note) -> its place in the order of all arrivals
        self.passed = {}  # birth of a call -> (reference, notes sent so far) for each of its capabilities
        self.parents = {}  # reference -> the same for the reference that it was passed as
        self.calls = self.now = 0
        self.failures = chance.random() < 0.2
        self.lossy, self.hasty, self.revoking = (chance.random() < share for share in (0.3, 0.3, 0.1))
        self.cut_links, self.stalled = [], []
        actions = {
            self.deliver: 60,
            self.stall: 3,
            self.note_all: 12,
            self.give: 16,
            self.answer: 22,
            self.promise: 3,
            self.resolve: 4,
            self.drop: 5,
            self.cancel: 2,
            self.dial: 4,
            self.expire: 2 * self.hasty,
            self.cut: 0.6 * self.lossy,
            self.revoke: 1 * self.revoking,
        }
        for action in chance.choices(list(actions), list(actions.values()), k=steps):
            action(chance.choice(self.vats))
            self.turn()
        self.finish()

    def turn(self):
        # one vat's agenda can write to any of its links
        for vat in self.vats:
            vat.agenda.run()
        for link in self.links:
            if any(peer.encoder.pieces or peer.connection.answers.finished for peer in link.peers.values()):
                link.pump()

    def deliver(self, _vat):
        """Deliver some messages, except in the directions that are stalled."""
        for _ in range(self.random.randint(1, 12)):
            ways = [(link, name) for link in self.links for name, way in link.ways.items() if way]
            ways = [way for way in ways if way not in self.stalled]
            if ways:
                link, name = self.random.choice(ways)
                link.deliver(name)
                self.dial(link.other(name))
                self.turn()

    def stall(self, _vat):
        """Hold up some directions for a while, so that a longer path can overtake them."""
        ways = [(link, vat.name) for link in self.links for vat in link.vats]
        self.stalled = self.random.sample(ways, self.random.randint(0, 2))

    def note_all(self, vat):
        for ref in self.refs[vat.name][-6:]:
            ref.sent += 1
            self.send(vat, ref, NOTE, content(text=f"{ref.id}:{ref.sent}"), (ref.id, ref.sent))

    def give(self, vat):
        ref, birth = self.pick(vat), self.tick()
        given = [self.pick(vat) for _ in range(self.random.randint(0, 2))]
        self.passed[birth] = [(one.id, one.sent) for one in given]
        answer = self.send(vat, ref, GIVE, content(*[one.cap for one in given], text=str(birth)), None)
        self.questions[vat.name].append(answer)
        if self.random.random() < 0.7:
            self.refs[vat.name].append(Ref(answer.pipeline((self.random.randint(0, 1),)), birth))

    def pick(self, vat, before=1 << 60):
        refs = [ref for ref in self.refs[vat.name] if ref.birth < before]
        # recent references have travelled furthest, and are the ones in the middle of a handoff
        return self.random.choice(refs[-3:] if self.random.random() < 0.6 else refs)

    def end(self, vat, call):
        if call.done or call.params is None:
            return
        received = call.params.reader()
        held = list(received.caps)
        birth = int(received.root(StructReader)._text(8 * len(held)))
        known = len(self.refs[vat.name])
        super().end(vat, call)
        for ref in self.refs[vat.name][known:]:
            if sum(cap is ref.cap for cap in held) == 1:
                self.parents[ref.id] = self.passed[birth][[cap is ref.cap for cap in held].index(True)]

    def drop(self, vat):
        refs, permanent = self.refs[vat.name], self.permanent[vat.name]
        if len(refs) > permanent:
            del refs[self.random.randrange(permanent, len(refs))]

    def dial(self, vat):
        while vat.dials and self.random.random() < 0.8:
            vat.dials.pop(self.random.randrange(len(vat.dials)))()

    def expire(self, vat):
        # Behind a giver that seems silent, the order is given up by design.
        if timers := [timer for timer in vat.timers if timer.seconds != SILENT_GIVER_TIMEOUT_SECONDS]:
            self.random.choice(timers).fire()

    def cut(self, vat):
        """Lose one connection, or all connections of a vat."""
        links = [link for link in self.links if vat in link.vats]
        for link in links if self.random.random() < 0.3 else [self.random.choice(links)]:
            link.cut()
            self.cut_links.append(link)

    def revoke(self, vat):
        vat.delegations.revoke(self.random.choice(self.vats).identity, "revoked")

    def record(self, vat, call):
        super().record(vat, call)
        text = call.params.reader().root(StructReader)._text(0)
        self.position[tuple(map(int, text.split(":")))] = len(self.position)

    def drain(self):
        """Answer, resolve, connect and deliver until nothing is left to do."""
        self.stalled = []
        for _ in range(100_000):
            self.turn()
            busy = any(way for link in self.links for way in link.ways.values())
            self.deliver(None)
            for vat in self.vats:
                busy = busy or bool(vat.inbox or vat.dials or self.promises[vat.name] or len(vat.agenda))
                while vat.inbox:
                    self.end(vat, vat.inbox.popleft())
                while vat.dials:
                    vat.dials.pop()()
                while self.promises[vat.name]:
                    self.promises[vat.name].pop()[0].resolve(self.roots[vat.name])
            if not (busy or sum(link.tick() for link in self.links)):
                return
        raise AssertionError("the vats do not come to rest")

    def finish(self):
        self.drain()
        while self.cut_links and (timers := [timer for vat in self.vats for timer in vat.timers]):
            min(timers, key=lambda timer: timer.seconds).fire()
            self.drain()
        self.check_calls()
        self.check_passing()
        if not (self.failures or self.cut_links or self.revoking):
            self.check_delivery()
        for table in (self.refs, self.questions):
            for entries in table.values():
                entries.clear()
        self.drain()
        for link in self.links:
            for vat in link.vats:
                error = link.connection(vat.name).error
                assert error is None or link in self.cut_links, f"{vat.name}: {error}"
        left = leftovers(self.vats, self.links)
        assert not left, left

    def check_passing(self):
        for ref, (parent, sent) in self.parents.items():
            if ref in self.arrived:
                first = self.position[ref, self.arrived[ref][0][0]]
                late = [n for n in range(1, sent + 1) if self.position.get((parent, n), -1) > first]
                assert not late, f"reference {ref} overtook the notes {late} of reference {parent}"

    def check_delivery(self):
        failed = [key for key, fate in self.fates.values() if key is not None and fate == "failed"]
        assert not failed, f"the notes {failed} failed without a fault"


def run(seed, steps=200, log=None, limits=None):
    Ref.count = 0
    return HandoffSim(seed, steps, log, limits)
