"""Clusters with a key-value store in virtual time: real code over a simulated network and disks.

One seed determines which nodes are partitioned, crash, stall or are lost, and what clients request. The
clients record their requests and responses.
"""

import asyncio
import contextlib
import random
from collections import deque
from types import SimpleNamespace

import virtual_time

import wetware.capnp.rpc.vat  # noqa: F401 - it makes capabilities of servers
from wetware.capnp.rpc.vat import Vat
from wetware.cluster.core.heartbeat import Reach
from wetware.cluster.core.versions import VERSION_META_ENTRY
from wetware.errors import BrokenError, OutcomeUnknownError, WetwareError
from wetware.kv import local_replica, replica_directory
from wetware.kv.cluster_store import ClusterStore
from wetware.kv.core.group import REPLICA_META_KEY, VOTE_META_ENTRIES
from wetware.kv.core.transaction import Lease, Transaction
from wetware.raft.node import running
from wetware.raft.node.store import MemoryLog
from wetware.raft.testing.linearizability import Operation
from wetware.schema.store_capnp import Member
from wetware.services.blobs.core.blob_cid import BlobCid

DEAD_AFTER_SECONDS = 3.0
"""Seconds without a heartbeat after which a node is declared dead."""


class Peer(str):
    """The id of a node, which is its name."""

    __slots__ = ()

    @property
    def text(self):
        return str(self)


class Disk:
    """The data that survives a host's process: its store replica, earlier replicas, and blobs."""

    def __init__(self):
        self.saved, self.before, self.pins, self.store = None, [], {}, ""
        self.histories, self.reasons = {}, {}

    # --- `ReplicaDirectory` interface
    is_copy = must_skip_revisions = False

    def record_skip(self):
        self.must_skip_revisions = False

    def record_place(self):
        return False  # like an image of a whole disk, which only other replicas can recognise

    def identity(self):
        return None if self.saved is None else self.saved[0]

    def create(self, identity):
        self.move_to_backup()
        self.saved = identity, MemoryLog()

    def move_to_backup(self, reason=""):
        if self.saved is not None:
            self.before.append(self.saved)
        path = f"store.before.{len(self.before)}"
        if reason:
            self.reasons[path] = reason
        self.saved, self.histories = None, {}
        self.must_skip_revisions = False
        return path

    def replica_backups(self):
        return self.reasons

    def history(self):
        return dict(self.histories)

    def save_history(self, history):
        self.histories = dict(history)

    def backup(self):
        """Return a copy of `store/`, as an operator would take it."""
        if self.saved is None:
            return None, {}
        identity, log = self.saved
        copied = MemoryLog()
        if log.snapshot_index:
            copied.apply_snapshot(log.snapshot())
        if log.last_index() > log.snapshot_index:
            copied.append(log.entries(log.snapshot_index + 1, log.last_index() + 1, 1 << 40))
        copied.set_hard_state(log.initial_state()[0])
        return (identity, copied), dict(self.histories)

    def log(self):
        return self.saved[1]

    def last_store_id(self):
        return self.store

    def save_store_id(self, store):
        self.store = store


class Blobs:
    """Stands in for `NodeBlobs`, its fetcher and its store. A blob is represented by its CID."""

    def __init__(self, host):
        self.host, self.store = host, self

    def saved_session_digests(self):
        return set()

    async def ensure_open(self):
        return self

    async def fetch(self, cid, pin, *, private):
        world, me = self.host.world, self.host
        await asyncio.sleep(world.chance.uniform(0.001, 0.1))
        if not any(cid in other.disk.pins for other in world.hosts if other.up and world.open(me, other)):
            raise BrokenError("no node that can be reached has it")
        pin(cid)

    def session_owner(self, _cid):
        return None

    def add_hold_within_limit(self, cid, hold, limit):
        self.host.disk.pins[cid] = hold

    def all_holds(self):
        return [(cid, [hold]) for cid, hold in self.host.disk.pins.items() if not isinstance(hold, str)]

    def release(self, cid, _chosen):
        self.host.disk.pins.pop(cid, None)


class Host:
    """A machine whose node is running or stopped. It implements `ClusterPeers` for the node's store."""

    def __init__(self, world, name, *, data=True):
        self.world, self.me, self.data = world, Peer(name), data
        self.disk, self.store, self.starts = Disk(), None, 0
        self.known = {}  # peer -> time and content of its last heartbeat
        self.links = {}
        self.vote, self.reach, self.silent_seeds = None, Reach.DIRECT, []
        self.frozen, self.version = False, VERSION_META_ENTRY

    @property
    def up(self):
        return self.store is not None

    def said(self):
        copy = self.store.replica_state
        vote = () if self.vote is None else (VOTE_META_ENTRIES[self.vote],)
        return (self.version,) if copy is None else (self.version, f"{REPLICA_META_KEY}={copy}", *vote)

    def records(self):
        return [
            SimpleNamespace(beat=SimpleNamespace(peer=peer, meta=meta, reach=self.world.named[peer].reach))
            for peer, (_, meta) in self.known.items()
        ]

    async def start(self):
        self.starts += 1
        self.frozen = False
        store = ClusterStore(self.disk if self.data else None, Blobs(self))
        await store.open()
        self.store, self.known = store, {}
        await store.join(
            self,
            self.records,
            self.starts,
            "sim",
            lambda: None,
            lambda peer: peer not in self.world.denied,
            self.vote,
            lambda: self.silent_seeds,
        )

    async def crash(self):
        """End the process as SIGKILL does, so that it sends nothing more."""
        store, self.store = self.store, None
        for peer in list(self.links):
            self.cut(peer)
        for other in self.world.hosts:
            other.cut(self.me)
        engine = store.own.engine
        tasks = [
            store._monitor_task,
            store.own._leader_task,
            engine and engine.node._main,
            store.blobs._following,
        ]
        tasks += [store._replica_check_task, store._fencing_task]
        tasks = [task for task in tasks if task is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        store._closing.set()

    # --- `ClusterPeers` interface
    async def peering(self, peer):
        other = self.world.named[peer]
        await asyncio.sleep(self.world.delay())
        if not self.world.open(self, other):
            await asyncio.sleep(2)
            raise BrokenError(f"{peer} does not answer")
        if not other.up or not self.up:
            raise BrokenError(f"{peer} refuses connections")
        if peer not in self.links or self.links[peer].over:
            self.links[peer] = Wire(self.world, self, other)
        return self.links[peer]

    async def dial_problem(self, peer):
        if (self.me, peer) in self.world.undialable:
            await asyncio.sleep(5)
            return "timed out"
        return "" if await self._running_start(peer) else "refused"

    @property
    def liveness(self):
        return self

    async def _running_start(self, peer):
        """Dial a host, and return the boot id of its node; 0 if the connection is refused."""
        other = self.world.named[peer]
        if self.frozen or other.frozen or not self.world.open(self, other):
            await asyncio.Event().wait()
        await asyncio.sleep(self.world.delay())
        return other.starts if other.up else 0

    async def is_running(self, peer, start):
        return await self._running_start(peer) == start

    def watch(self, peer):
        pass

    async def has_exited(self, peer, start):
        return await self._running_start(peer) != start

    def cut(self, peer):
        if (link := self.links.pop(peer, None)) is not None:
            link.cut()


class Wire:
    """A connection between two nodes. Bytes arrive delayed and in order, and are held during a partition."""

    def __init__(self, world, one, other):
        self.world, self.one, self.other, self.over = world, one, other, False
        vats = Vat(), Vat(other.store.member())
        self._under_way, self._timers = {"mine": deque(), "theirs": deque()}, set()
        mine, self._mine = vats[0].pipe(lambda data: self._send(data, "theirs"), lambda: None)
        _, self._theirs = vats[1].pipe(lambda data: self._send(data, "mine"), lambda: None)
        self.connection, self.vats = mine, vats

    def _send(self, data, to):
        now = asyncio.get_running_loop().time()
        self._under_way[to].append((now + self.world.delay(), bytes(data)))
        self._arrive(to)
        return True

    def _arrive(self, to):
        """Deliver the data that is due, in order."""
        loop, waiting = asyncio.get_running_loop(), self._under_way[to]
        held = self.one.frozen or self.other.frozen or not self.world.open(self.one, self.other)
        while waiting and not (self.over or held) and waiting[0][0] <= loop.time():
            (self._theirs if to == "theirs" else self._mine).feed(waiting.popleft()[1])
        if waiting and not self.over and to not in self._timers:
            self._timers.add(to)
            at = loop.time() + 0.1 if held else waiting[0][0]  # TCP retransmits
            loop.call_at(at, self._again, to)

    def _again(self, to):
        self._timers.discard(to)
        self._arrive(to)

    def cut(self):
        if not self.over:
            self.over = True
            for vat in self.vats:
                for connection in list(vat.connections):
                    connection.kill("the connection was lost")

    async def store(self):
        return SimpleNamespace(member=self.connection.bootstrap(Member))


class World:
    """Hosts, their network, and clients that write to a few keys.

    Args:
        seed: determines all random choices.
        count: the number of hosts.
    """

    def __init__(self, seed, count):
        self.chance = random.Random(seed)
        self.hosts = [Host(self, f"node{number}") for number in range(count)]
        self.named = {host.me: host for host in self.hosts}
        self.parted = set()  # pairs of hosts
        self.undialable = set()  # (caller, callee) pairs whose calls need a relay
        self.history, self.leases, self.watched, self.blobs = [], [], [], {}
        self.tasks = []
        self.denied = set()  # peers that the policy does not admit as nodes

    async def until(self, holds, seconds=180):
        """Wait until a condition holds, and fail on timeout."""
        loop = asyncio.get_running_loop()
        end = loop.time() + seconds
        while not holds():
            assert loop.time() < end, f"not within {seconds} seconds: {holds.__doc__}"
            await asyncio.sleep(0.5)

    def delay(self):
        return self.chance.choice((0.0005, 0.001, 0.02))

    def open(self, one, other):
        return frozenset((one.me, other.me)) not in self.parted

    def part(self, some):
        """Partition some hosts from the others."""
        self.parted = {
            frozenset((one.me, other.me)) for one in some for other in self.hosts if other not in some
        }

    async def gossip(self):
        """Notify each host of the live hosts, as heartbeats do. Silent hosts are disconnected."""
        while True:
            now = asyncio.get_running_loop().time()
            for host in self.hosts:
                for other in self.hosts if host.up and not host.frozen else ():
                    if (
                        other.up
                        and not other.frozen
                        and self.open(host, other)
                        and self.chance.random() < 0.8
                    ):
                        host.known[other.me] = now, other.said()
                    elif other.me in host.known and now - host.known[other.me][0] > DEAD_AFTER_SECONDS:
                        del host.known[other.me]
                        host.cut(other.me)
                        other.cut(host.me)
            await asyncio.sleep(0.25)

    def run(self, work):
        self.tasks.append(asyncio.create_task(work))

    async def rest(self):
        """Stop the clients, and raise the error of any that failed."""
        tasks, self.tasks = self.tasks, []
        for task in tasks:
            task.cancel()
        for failure in await asyncio.gather(*tasks, return_exceptions=True):
            if isinstance(failure, Exception):
                raise failure

    # --- clients
    def somewhere(self):
        up = [host for host in self.hosts if host.up and not host.frozen]
        return self.chance.choice(up) if up else None

    async def client(self, number):
        """Read and write through random nodes, and record requests and responses."""
        loop, count = asyncio.get_running_loop(), 0
        while True:
            await asyncio.sleep(self.chance.expovariate(4))
            host, key = self.somewhere(), f"k{self.chance.randrange(3)}"
            if host is None:
                continue
            store, count = host.store, count + 1
            value, called = f"{number}.{count}", loop.time()

            def note(given, output, called=called, key=key, *, known=True):
                self.history.append(
                    Operation(number, key, given, output, called, loop.time() if known else None)
                )

            given = ("put", value)
            try:
                if self.chance.random() < 0.7:
                    [item] = (await store.get([key]))[0] or [None]
                    old = None if item is None else item.value.decode()
                    note(("get",), old)
                    if self.chance.random() < 0.5:
                        continue
                    given, called = ("cas", old, value), loop.time()
                    expected = {key: 0 if item is None else item.version}
                    done = await store.commit(Transaction(expected, {key: value.encode()}))
                    note(given, done.done, called)
                else:
                    await store.commit(Transaction(puts={key: value.encode()}))
                    note(given, None)
            except OutcomeUnknownError:
                note(given, None, called, known=False)
            except asyncio.CancelledError:  # another client may have seen the write already
                note(given, None, called, known=False)
                raise
            except WetwareError:
                if not host.up or host.store is not store:  # it has crashed meanwhile
                    note(given, None, called, known=False)

    async def holder(self):
        """Acquire leases, and write with them until they expire."""
        while True:
            await asyncio.sleep(self.chance.expovariate(1))
            if (host := self.somewhere()) is None:
                continue
            store = host.store
            with contextlib.suppress(WetwareError):
                number = await store.grant_lease(Lease(5.0, store.service.home))
                self.leases.append(number)
                await store.commit(Transaction(puts={f"held/{number}": b"x"}, lease=number))
                await asyncio.sleep(self.chance.expovariate(1))
                await store.revoke_leases([number])

    async def watcher(self):
        """Watch all changes, and fail over when a node is lost."""
        since, told = 0, []
        self.watched.append(told)
        while True:
            await asyncio.sleep(0.1)
            if (host := self.somewhere()) is None:
                continue
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(10):  # after the timeout, another node is tried
                    while (store := host.store) is not None:
                        events, since = await store.events("", since)
                        told += events

    async def sender(self):
        """Write values that reference blobs."""
        for number in range(1000):
            await asyncio.sleep(self.chance.expovariate(0.5))
            if (host := self.somewhere()) is None:
                continue
            store, cid, key = host.store, BlobCid.of(f"{number}".encode()), f"blob/{number}"
            host.disk.pins[cid] = "somebody's"
            with contextlib.suppress(WetwareError):
                named, _ = await store.blobs.reference([key], [cid.binary])
                await store.commit(Transaction(puts={key: str(cid).encode(), **named}))
                self.blobs[cid] = key

    # --- faults
    async def trouble(self, seconds):
        """Inject host and network faults for a while. Then heal all but at most one permanently lost host."""
        loop = asyncio.get_running_loop()
        end, chance, lost = loop.time() + seconds, self.chance, None
        while loop.time() < end:
            await asyncio.sleep(chance.expovariate(0.5))
            host, what = chance.choice(self.hosts), chance.random()
            if host is lost:
                continue
            if what < 0.25:
                self.part(chance.sample(self.hosts, chance.randint(1, len(self.hosts) - 1)))
            elif what < 0.5:
                self.parted = set()
            elif what < 0.75:
                if host.up:
                    await host.crash()
                else:
                    await host.start()
            elif what < 0.85:
                host.frozen = not host.frozen
                if host.up and (engine := host.store.own.engine):
                    (engine.node.pause if host.frozen else engine.node.resume)()
            elif what < 0.95:
                loop._virtual.now += chance.choice((1, 30))  # every clock jumps, as after a suspend
            elif lost is None and len(self.hosts) > 3:
                lost = host
                if host.up:
                    await host.crash()
        self.parted = set()
        for host in self.hosts:
            if host.frozen:
                host.frozen = False
                if host.up and (engine := host.store.own.engine):
                    engine.node.resume()
            if not host.up and host is not lost:
                await host.start()
        return lost


def simulated(monkeypatch, seed, count, main):
    """Run `main(world)` on a started cluster of `count` hosts, and return the world."""
    chance = random.Random(f"of the code {seed}")
    monkeypatch.setattr(local_replica, "ReplicaDirectory", lambda disk: disk)
    monkeypatch.setattr(running, "random", SimpleNamespace(SystemRandom=lambda: chance))
    monkeypatch.setattr(running, "os", SimpleNamespace(urandom=chance.randbytes))
    drawn = SimpleNamespace(token_hex=lambda size: chance.randbytes(size).hex(), randbits=chance.getrandbits)
    monkeypatch.setattr(replica_directory, "secrets", drawn)
    monkeypatch.setattr(asyncio, "to_thread", _at_once)

    async def run():
        world = World(seed, count)
        gossip = asyncio.create_task(world.gossip())
        try:
            for host in world.hosts:
                await host.start()
            await asyncio.sleep(1)
            await main(world)
        except Exception as error:
            raise AssertionError(f"seed {seed}, {count} hosts: {error or type(error).__name__}") from error
        finally:
            with contextlib.suppress(Exception):  # the first failure is more informative
                await world.rest()
            gossip.cancel()
            for host in world.hosts:
                if host.up:
                    await host.crash()
        return world

    return virtual_time.run(run())


async def _at_once(function, *arguments):
    return function(*arguments)
