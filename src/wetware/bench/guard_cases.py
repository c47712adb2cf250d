"""The workloads that the guard counts: small, single-threaded and deterministic.

Invariants:

1. Nothing in a case depends on timing: no timers, no second thread, no other process.
2. A case counts its own traffic. Everything else is counted from outside (`guard_counts.py`).
"""

from __future__ import annotations

import asyncio
import random
import socket
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from wetware.capnp import frame
from wetware.capnp.rpc.vat import Connection, Vat
from wetware.cluster.core.gossip import Gossip
from wetware.cluster.core.heartbeat import Heartbeat as Beat
from wetware.cluster.core.messages import Obituary, SendMessage
from wetware.cluster.core.settings import Settings
from wetware.cluster.keys.identity import PeerId
from wetware.process.instructions import Release, Start
from wetware.process.reasons import Exited
from wetware.process.stimuli import Released, Spawn, Started, Stopped
from wetware.process.table import ProcessTable
from wetware.raft.core import Config, Entry, HardState, MemoryStorage, RawNode, Snapshot
from wetware.raft.log import DurableLog
from wetware.raft.node.core.codec import encode_batch
from wetware.schema.cluster_capnp import Heartbeat, Signer, Signer_Server
from wetware.services.pubsub.core.subscriber_queue import Mailbox, Quota
from wetware.services.pubsub.core.topics import Topics

__all__ = ["CASES", "Traffic"]

_PAYLOAD: Final = bytes(100)


@dataclass(slots=True)
class Traffic:
    """The messages and bytes sent so far."""

    messages: int = 0
    bytes: int = 0


Run = Callable[[int], Coroutine[Any, Any, None]]
Case = Callable[[Path, Traffic], Any]
"""Takes a private directory and returns an asynchronous context manager.

The context's value is a function that runs the workload a given number of times.
"""


class _EchoServer(Signer_Server):
    async def sign(self, *, challenge: Any, context: Any) -> Any:  # noqa: ARG002 - as its schema has it
        return {"signed": challenge}


@asynccontextmanager
async def _message_case(_folder: Path, traffic: Traffic) -> AsyncIterator[Run]:
    """Encode a Cap'n Proto struct with text fields and a list, and decode it again."""

    async def run(count: int) -> None:
        for number in range(count):
            beat = Heartbeat.new(ttl=number, server=7, host="anna", meta=["name=anna", "gpu=yes"])
            data = bytes(frame(beat))
            read = Heartbeat.read(data)
            assert (read.ttl, read.host, list(read.meta)) == (number, "anna", ["name=anna", "gpu=yes"])
            traffic.messages += 1
            traffic.bytes += len(data)

    yield run


def _count_traffic(connection: Connection, traffic: Traffic) -> None:
    """Count the messages and bytes that this end of a connection sends."""
    link: Any = connection.link
    send = link.send

    def counted(pieces: list[Any]) -> None:
        traffic.bytes += sum(map(len, pieces))
        send(pieces)

    link.send = counted

    def count_message(_line: str) -> None:
        traffic.messages += 1

    connection.trace(count_message)


@asynccontextmanager
async def _call_case(_folder: Path, traffic: Traffic) -> AsyncIterator[Run]:
    """Make sequential calls within one process."""
    async with Vat() as vat, Vat(_EchoServer()) as other:
        mine, _ = vat.connect_memory(other)
        echo = mine.bootstrap(Signer)
        await echo.sign(challenge=_PAYLOAD)
        _count_traffic(mine, traffic)

        async def run(count: int) -> None:
            for _ in range(count):
                assert (await echo.sign(challenge=_PAYLOAD)).signed == _PAYLOAD

        yield run


@asynccontextmanager
async def _concurrent_calls_case(_folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Make concurrent calls over a socket."""
    left, right = socket.socketpair()
    async with Vat() as vat, Vat(_EchoServer()) as other:
        ends = await asyncio.gather(vat.connect_socket(left), other.connect_socket(right))
        echo = ends[0].bootstrap(Signer)
        await echo.sign(challenge=_PAYLOAD)

        async def run(count: int) -> None:
            answers = await asyncio.gather(*(echo.sign(challenge=_PAYLOAD) for _ in range(count)))
            assert all(answer.signed == _PAYLOAD for answer in answers)

        yield run


@asynccontextmanager
async def _process_table_case(_folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Simulate process lifecycles in the process table, from spawn to exit, without running guests."""
    table = ProcessTable()

    async def run(count: int) -> None:
        for _ in range(count):
            (start,) = table.handle(Spawn(monitors=("told",)))
            assert isinstance(start, Start)
            table.handle(Started(start.entry))
            (release,) = table.handle(Stopped(start.entry, Exited(0)))
            assert isinstance(release, Release)
            table.handle(Released(release.entry))

    yield run


@asynccontextmanager
async def _raft_case(_folder: Path, traffic: Traffic) -> AsyncIterator[Run]:
    """Commit entries sequentially on three members, without disk or network."""
    stores = {one: MemoryStorage(Snapshot.for_new_cluster((1, 2, 3))) for one in (1, 2, 3)}
    nodes = {
        one: RawNode(Config(id=one), store, random.Random(one).randrange)  # noqa: S311 - a seed, no secret
        for one, store in stores.items()
    }

    def settle() -> None:
        while any(node.has_ready() for node in nodes.values()):
            for one, node in nodes.items():
                if not node.has_ready():
                    continue
                ready = node.ready()
                if ready.hard_state is not None:
                    stores[one].set_hard_state(ready.hard_state)
                stores[one].append(ready.entries)
                for message in ready.messages:
                    traffic.messages += 1
                    traffic.bytes += len(encode_batch([message]))
                    nodes[message.to].step(message)
                node.advance()

    nodes[1].campaign()
    settle()

    async def run(count: int) -> None:
        for _ in range(count):
            nodes[1].propose(_PAYLOAD)
            settle()

    yield run


@asynccontextmanager
async def _durable_log_case(folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Append entries to the Raft log, syncing each one to disk before the next."""
    log = DurableLog.open(folder)
    log.save(HardState(1, 1, 1), snapshot=Snapshot.for_new_cluster([1]))
    at = 1

    async def run(count: int) -> None:
        nonlocal at
        for _ in range(count):
            at += 1
            log.save(entries=[Entry(1, at, data=_PAYLOAD)])

    try:
        yield run
    finally:
        log.close()


class _UnsignedMessageFactory:
    """Creates a node's messages in the simulated gossip, without signing them."""

    def __init__(self, me: PeerId) -> None:
        self._me = me

    def sign_heartbeat(self, epoch: int, seq: int, ttl: int, lag: int) -> Beat:
        return Beat(self._me, epoch, seq, ttl, server=epoch, host="anna", meta=("name=anna",), lag=lag)

    def obituary(self, peer: PeerId, epoch: int, seq: int) -> Obituary:
        return Obituary(peer, epoch, seq, self._me)


@asynccontextmanager
async def _membership_case(_folder: Path, traffic: Traffic) -> AsyncIterator[Run]:
    """Simulate nodes that monitor each other over a network without loss or delay."""
    peers = [PeerId.from_public_key(bytes([number]) * 32) for number in range(8)]
    nodes = {
        peer: Gossip(peer, _UnsignedMessageFactory(peer), 1, random.Random(number), 0.0, contacts=peers[:1])  # noqa: S311 - a seed
        for number, peer in enumerate(peers)
    }
    tick = Settings().tick
    now = 0.0

    def advance_time(ticks: int) -> None:
        nonlocal now
        for _ in range(ticks):
            now += tick
            waiting = [(peer, one) for peer, node in nodes.items() for one in node.advance(now)]
            while waiting:
                peer, one = waiting.pop(0)
                if isinstance(one, SendMessage) and one.to in nodes:
                    traffic.messages += 1
                    waiting += [(one.to, more) for more in nodes[one.to].receive(peer, one.message, now)]

    advance_time(1000)
    assert all(len(list(node.table)) == len(nodes) for node in nodes.values())

    async def run(count: int) -> None:
        advance_time(count)

    yield run


@asynccontextmanager
async def _topic_case(_folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Publish messages on one node and receive them on another, using only the I/O-free state machines."""
    quota = Quota({"topics": 10, "waiting bytes": 1 << 20})
    here, there = (
        Topics(PeerId.from_public_key(bytes([number]) * 32), lambda: 7, lambda: None) for number in (1, 2)
    )
    hold, other = here.join("news", quota), there.join("news", quota)
    box = Mailbox(10, quota, lambda: None)
    there.subscribe(other.topic, box)
    here.set_peer_subscriptions(there.me, ["news"], 0.0)

    async def run(count: int) -> None:
        for _ in range(count):
            here.publish(hold.topic, [_PAYLOAD])
            for batch, _ in here.flush():
                there.on_batch_received(here.me, batch)
            _, heard = box.take(10)
            assert len(heard) == 1

    yield run


def _node_case(name: str) -> Case:
    """Return a case of `guard_node_cases.py`, which is imported only when the case runs.

    The trace that counts a call's messages searches all imported interfaces, so more imports add steps to it.
    """

    def case(folder: Path, traffic: Traffic) -> Any:
        return getattr(import_module("wetware.bench.guard_node_cases"), name)(folder, traffic)

    return case


CASES: Final[dict[str, tuple[str, Case]]] = {
    "message": ("a message, encoded and decoded", _message_case),
    "call": ("a sequential call", _call_case),
    "calls": ("a call over a socket, 200 in flight", _concurrent_calls_case),
    "process": ("a process in the table", _process_table_case),
    "membership": ("a membership tick of eight nodes", _membership_case),
    "topic": ("a published message, two nodes", _topic_case),
    "raft": ("a Raft entry, three members", _raft_case),
    "log": ("a durable entry", _durable_log_case),
    "remote spawn": ("a remote spawn and monitor", _node_case("remote_spawn_case")),
    "job": ("a job, from `add` to its removal", _node_case("job_case")),
    "put": ("a put and its watch, one member", _node_case("put_case")),
}
