"""Vats without I/O for tests of the core. The test decides when messages arrive and calls are answered."""

from collections import deque

from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.connection import promise
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.peer import Peer
from wetware.capnp.rpc.core.trace import describe
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.wire.builder import StructBuilder
from wetware.capnp.wire.framing import Framer
from wetware.capnp.wire.message import MessageBuilder
from wetware.capnp.wire.reader import StructReader

INTERFACE = 0xE


def content(*caps, text=""):
    """Build a message whose root has one pointer per capability, and one more for a text."""

    class Root(StructBuilder):
        __slots__ = ()
        _size = (0, len(caps) + 1)

    message = MessageBuilder()
    root = message.init_root(Root)
    for index, cap in enumerate(caps):
        root._set_cap(index * 8, cap)
    if text:
        root._set_text(len(caps) * 8, text)
    return message


def text_of(received, caps=0):
    return received.reader().root(StructReader)._text(caps * 8)


def cap_of(received, index):
    return received.reader().root(StructReader)._cap(index * 8)


class SimVat:
    """A vat whose objects put every call into `inbox`."""

    def __init__(self, name):
        self.name = name
        self.agenda = CallbackQueue()
        self.inbox = deque()
        self.dropped_objects = []
        self.links = {}

    # the core's Host

    def start(self, call):
        if call.interface_id != INTERFACE:
            call.finish(None, UnimplementedError("no such interface"))
        elif not call.done:
            self.receive(call)

    def receive(self, call):
        self.inbox.append(call)

    def on_server_unreferenced(self, server):
        self.dropped_objects.append(server)

    def object(self, name):
        return LocalCap(name, self)

    def promise(self):
        return promise(self.agenda)


class SimLink:
    """A connection of two vats; messages wait on either side until they are delivered."""

    def __init__(self, a, b, offers=None, log=None, **options):
        offers = offers or {}
        self.vats = (a, b)
        self.peers = {}
        self.ways = {}
        self.log = log
        self.names = None
        for vat, other in ((a, b), (b, a)):
            offer = offers.get(vat.name)
            self.peers[vat.name] = Peer(vat.agenda, lambda cap=offer: cap, **options)
            self.ways[vat.name] = deque()
            vat.links[other.name] = self
        self._framers = {vat.name: Framer() for vat in self.vats}

    def other(self, name):
        a, b = self.vats
        return b if a.name == name else a

    def pump(self):
        """Run both vats' agendas, and queue their output on the link as separate messages."""
        for vat in self.vats:
            vat.agenda.run()
            data = self.peers[vat.name].take_bytes()
            at = 0
            while at < len(data):
                size = frame_size(data, at)
                message = data[at : at + size]
                self.ways[vat.name].append(message)
                if self.log is not None:
                    self.log(f"{vat.name} → {self.other(vat.name).name}: {describe(message, self.names)}")
                at += size

    def deliver(self, name):
        """Deliver the oldest message that the vat `name` has sent; return whether there was one."""
        if not self.ways[name]:
            return False
        message = self.ways[name].popleft()
        self.peers[self.other(name).name].feed(message)
        self.pump()
        return True

    def settle(self):
        """Deliver everything."""
        self.pump()
        while any(self.deliver(vat.name) for vat in self.vats):
            pass

    def cut(self):
        for vat in self.vats:
            self.ways[vat.name].clear()
            self.peers[vat.name].end("the link was cut")
            self.peers[vat.name].take_bytes()

    def tick(self):
        """Let a second pass for flow control; return whether calls were waiting."""
        flows = [peer.connection.flow for peer in self.peers.values() if peer.connection.flow.waiting]
        for flow in flows:
            if flow.tick():
                # With only a few slots, calls that are forwarded in a circle can fill each connection on it.
                flow.room.max_calls += 1
        return bool(flows)

    def connection(self, name):
        return self.peers[name].connection

    def tables(self, name):
        c = self.connection(name)
        sizes = {
            "questions": len(c.questions.entries),
            "answers": len(c.answers.entries),
            "imports": len(c.imports.entries),
            "exports": len(c.exports.entries),
            "embargoes": len(c.embargoes.entries),
            "waiting": c.flow.waiting,
        }
        return {table: size for table, size in sizes.items() if size}


def frame_size(data, at=0):
    last = int.from_bytes(data[at : at + 4], "little")
    words = sum(int.from_bytes(data[at + 4 + 4 * i : at + 8 + 4 * i], "little") for i in range(last + 1))
    return ((8 + 4 * (last + 1)) & ~7) + 8 * words
