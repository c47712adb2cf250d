"""Vats without I/O that take part in three-party handoff, on a network whose events the test triggers."""

import itertools

from core_vats import INTERFACE, SimLink, SimVat

from wetware.capnp.rpc.core.handoff import Handoff
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.provisions import Provisions
from wetware.capnp.rpc.delegations import Delegations
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.rpc.membrane import unwrap_membranes


class SimTimer:
    def __init__(self, timers, seconds, callback):
        self.timers, self.seconds, self.callback = timers, seconds, callback
        timers.append(self)

    def cancel(self):
        if self in self.timers:
            self.timers.remove(self)
        self.callback = None

    def fire(self):
        callback = self.callback
        self.cancel()
        callback()


class HandoffVat(SimVat):
    """A vat that is also its own `Network`. Objects whose name ends in "!" are not transferable.

    Attributes:
        dials: the pending connection attempts, as callbacks that complete them.
        denied: the vats that may neither give nor accept here.
        unreachable: the vats that this one cannot connect to.
        handoffs: the number of capabilities that this vat has accepted.
    """

    def __init__(self, name, *, level=3):
        super().__init__(name)
        self.level = level
        self.identity = name.encode()
        self.provisions = Provisions(self)
        self.delegations = Delegations()
        self.timers = []
        self.dials = []
        self.denied = set()
        self.unreachable = set()
        self.handoffs = 0
        self._tokens = itertools.count()

    def start(self, call):
        if call.interface_id == INTERFACE:
            super().start(call)
        else:
            call.finish(None, UnimplementedError("no such interface"))

    def random_bytes(self, count):
        return f"{self.name}{next(self._tokens)}".encode().ljust(count, b".")

    def call_later(self, seconds, callback):
        return SimTimer(self.timers, seconds, callback)

    def allows_giver(self, giver):
        return giver.decode() not in self.denied

    allows_recipient = allows_giver

    def is_transferable(self, cap):
        end = unwrap_membranes(cap)
        if isinstance(end, LocalCap):
            return not end.server.endswith("!")
        # as a node does for its guests, a vat stands in for its peers of level 1
        return end.connection is not None and (
            end.connection.handoff is None or getattr(end, "transferable", False)
        )

    def delegate(self, cap, giver):
        return self.delegations.delegate(cap, giver)

    def connect(self, host, done):
        link = None if host.decode() in self.unreachable else self.links.get(host.decode())
        self.dials.append(lambda: done(link and link.connection(self.name)))

    def on_handoff_accepted(self, cap, giver):
        self.handoffs += 1


def join(a, b, offers=None, log=None, **options):
    """Connect two vats. Each one of level 3 takes the other for a possible recipient."""
    link = SimLink(a, b, offers, log, **options)
    for vat, other in ((a, b), (b, a)):
        if vat.level == 3:
            Handoff(link.connection(vat.name), vat.provisions, other.identity, peer_accepts=True)
    return link


def leftovers(vats, links):
    """Return the entries of all tables, by vat."""
    found = {}
    for link in links:
        for vat in link.vats:
            tables, handoff = link.tables(vat.name), link.connection(vat.name).handoff
            for table in ("gifts", "receiving", "provided", "vines") if handoff else ():
                if getattr(handoff, table):
                    tables[table] = len(getattr(handoff, table))
            if tables:
                found[f"{vat.name} with {link.other(vat.name).name}"] = tables
    for vat in vats:
        if len(vat.provisions) or vat.timers:
            found[vat.name] = {"provisions": len(vat.provisions), "timers": len(vat.timers)}
    return found
