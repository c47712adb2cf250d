"""The capabilities at the start of the chains in `tests/leashes/test_chains.py`.

Effects are observed at the target, never taken from the success of a call: a change is a new fact in its
state, and a disclosure is a marker in the bytes of a reply.
"""

import re
from itertools import count, product
from typing import ClassVar

from tenant_cluster import SLEEPER

from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.schema.blobs_capnp import Blobs
from wetware.schema.capstore_capnp import VersionedStore
from wetware.schema.channel_capnp import Chan
from wetware.schema.cluster_capnp import Signer
from wetware.schema.core_capnp import Executor
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.http_capnp import Requester
from wetware.schema.process_capnp import Process
from wetware.schema.pubsub_capnp import Router, Topic
from wetware.schema.store_capnp import Store
from wetware.schema.tcp_capnp import Dialer
from wetware.services.channels.server import new_channel
from wetware.spawn.calls.host_objects import as_capability

PLACES = "ab"
JOB = "await getattr(held, item[0])(*item[1])"
_numbers = count(1)


def marker(verb, place):
    return f"<{verb}:{place}>"


class Target:
    """One object, and an account that may use it.

    Attributes:
        kind: its interface.
        grant: the account's grants.
        leash_name: its name in a policy's leashes, if it has one.
        of_account: whether revoking the account ends the capability.
        methods: the names by which rules can refer to each verb.
        harmless: the methods that only narrow it.
    """

    grant = ("view",)
    leash_name = None
    of_account = True
    harmless = ()
    places = PLACES

    def __init__(self, world, user):
        self.world, self.user, self.node = world, user, world.nodes[0]
        self.revokers = []

    def granted(self):
        return product(self.methods, self.places)

    async def facts(self):
        """Return the state, as tuples that start with the verb and the place that would have caused them."""
        return set()

    def disclosed(self, content):
        return set(re.findall(r"<(\w+):(\w)>", content.decode("latin-1")))

    narrow = None
    """Returns a narrower capability, and a predicate for the effects that it keeps."""


def _object_call(method, *positional):
    return {"method": method, "arguments": plain_data.encode((list(positional), {}))}


class CallsFromJobs(HostObject.Server):
    """Makes each call from within a job of the queue."""

    def __init__(self, queue):
        self.queue = queue

    async def call(self, *, method, arguments, number, context):
        key = str(next(_numbers))
        await self.queue.add({key: [method, plain_data.decode(bytes(arguments))[0]]})
        values = {done.key: done.value async for done in self.queue.results()}
        return {"result": plain_data.encode(values[key])}


class ObjectTarget(Target):
    kind, of_account, places = HostObject, False, "a"
    methods: ClassVar = {"find": ["find"], "email": ["email"]}

    async def open(self):
        calls = self.calls = set()

        class Shop:
            def find(self):
                return marker("find", "a")

            def email(self):
                calls.add(("email", "a", len(calls)))

            def _refund(self):
                calls.add(("refund", "a", len(calls)))

        return as_capability(Shop())

    async def facts(self):
        return set(self.calls)

    def arguments(self, held):
        return {"HostObject.call": [_object_call(name) for name in ("find", "email", "_refund")]}


class QueueTarget(Target):
    kind, of_account, places = HostObject, False, "a"
    methods: ClassVar = {"add": ["add"], "states": ["states"]}

    async def open(self):
        self.queue = await self.node.jobs(self.user.name)
        await self.queue.add([marker("states", "a")])
        return self.queue.capability

    async def facts(self):
        added = {("add", "a", state.key) async for state in self.queue.states()}
        return added | ({("use", "a")} if await self.queue.has_program() else set())

    def arguments(self, held):
        add = _object_call("add", [str(next(_numbers))])
        return {"HostObject.call": [add, _object_call("states"), _object_call("use", "1")]}


class HttpTarget(Target):
    kind, grant, leash_name, harmless = Requester, ("http",), "http", ("narrowed",)
    methods: ClassVar = {"GET": ["GET", "get"], "POST": ["POST", "post"], "PUT": ["PUT"]}

    async def open(self):
        return self.user.node.capability("http")

    async def facts(self):
        return {(got.method, got.headers["host"][0], at) for at, got in enumerate(self.world.web.asked)}

    def arguments(self, held):
        urls = [{"url": f"http://{place}.test/"} for place in PLACES]
        verbs = [*self.methods, "post"]
        return {
            "Requester.get": urls,
            "Requester.post": urls,
            "Requester.request": [{"request": {**url, "method": verb}} for url in urls for verb in verbs],
            "Requester.narrowed": [{"hosts": ["*.test"], "methods": list(self.methods)}],
        }

    async def narrow(self, held, random):
        place, verbs = random.choice(PLACES), random.sample(sorted(self.methods), 2)
        made = await held.narrowed(hosts=[f"{place}.test"], methods=verbs)
        self.revokers.append(made.revoker.revoke)
        return made.requester, lambda verb, at: verb in verbs and at == place


class TcpTarget(Target):
    kind, grant, leash_name, harmless = Dialer, ("tcp",), "tcp", ("narrowed",)
    methods: ClassVar = {"connect": ["connect"]}

    async def open(self):
        return self.user.node.capability("tcp")

    def arguments(self, held):
        return {
            "Dialer.connect": [{"host": f"{place}.test", "port": 7} for place in PLACES * 2],
            "Dialer.narrowed": [{"hosts": ["*.test:7"]}],
            "ByteSource.pull": [{}],
        }

    async def narrow(self, held, random):
        place = random.choice(PLACES)
        made = await held.narrowed(hosts=[f"{place}.test:7"])
        self.revokers.append(made.revoker.revoke)
        return made.dialer, lambda _, at: at == place


class _Entry(Signer.Server):
    def __init__(self, text=""):
        self.text = text

    async def sign(self, *, challenge, context):
        return {"signed": self.text.encode()}


class _NamedTarget(Target):
    """A tenant's part of a store. The place "x" is outside that part."""

    grant = ("tenant",)
    inside = False

    @property
    def roots(self):
        own = {place: f"tenants/{self.user.id}/{place}/" for place in PLACES}
        return {**own, "x": f"{self.user.name}/"}

    @property
    def prefixes(self):
        return ["", "a/", "b/", "../b/", self.roots["x"]]


class CapStoreTarget(_NamedTarget):
    kind, leash_name, harmless = VersionedStore, "capStore", ("namespace", "readOnly", "writeOnly")
    methods: ClassVar = {
        "get": ["get"],
        "list": ["list"],
        "set": ["set", "compareAndSet"],
        "delete": ["delete"],
    }

    async def open(self):
        for place, root in self.roots.items():
            for name in ("entry", "old", "b/watched", marker("list", place)):
                await self.node.cap_store.set(root + name, _Entry(marker("get", place)))
        return self.user.session.cap_store

    async def facts(self):
        found = set()
        for place, root in self.roots.items():
            names = {entry.name for entry in await self.node.cap_store.list(root)}
            found |= {("set", place, name) for name in names}
            found |= set() if root + "old" in names else {("delete", place)}
        return found

    def arguments(self, held):
        def new():
            return [{"id": f"{prefix}{next(_numbers)}", "cap": _Entry()} for prefix in self.prefixes]

        return {
            "CapStore.get": [{"id": prefix + "entry"} for prefix in self.prefixes],
            "CapStore.set": new(),
            "VersionedStore.compareAndSet": new(),
            "VersionedStore.delete": [{"id": prefix + "old"} for prefix in self.prefixes],
            "VersionedStore.list": [{}],
            "VersionedStore.watch": [{}],
            "VersionedStore.namespace": [{"name": "b"}],
            "Signer.sign": [{}],
        }

    async def narrow(self, held, random):
        if not self.inside and random.random() < 0.5:
            made, self.inside = await held.namespace(name="a"), True
            return made.store, lambda _, at: at == "a"
        if random.random() < 0.5:
            return (await held.read_only()).store, lambda verb, _: verb in ("get", "list")
        return (await held.write_only()).store, lambda verb, _: verb in ("set", "delete")


class StoreTarget(_NamedTarget):
    kind, leash_name, harmless = Store, "store", ("narrow",)
    methods: ClassVar = {"read": ["get"], "write": ["commit"]}

    async def open(self):
        self.since = await self.node.store.put("started", b"")
        await self.node.store.commit(
            put={root + "key": marker("read", at) for at, root in self.roots.items()}
        )
        return self.user.store.capability

    async def facts(self):
        roots = self.roots.items()
        return {("write", at, item.key) for at, root in roots async for item in self.node.store.items(root)}

    def arguments(self, held):
        puts = [{"puts": [{"key": f"{prefix}{next(_numbers)}"}]} for prefix in self.prefixes]
        return {
            "Store.get": [{"keys": [prefix + "key" for prefix in self.prefixes]}],
            "Store.list": [{}],
            "Store.watch": [{"since": self.since}],
            "Store.commit": [{"transaction": transaction} for transaction in puts],
            "Store.narrow": [{"read_only": False}],
        }

    async def narrow(self, held, random):
        if not self.inside and random.random() < 0.5:
            made, self.inside = await held.narrow(prefix="a/"), True
            return made.store, lambda _, at: at == "a"
        return (await held.narrow(read_only=True)).store, lambda verb, _: verb == "read"


class DurableStoreTarget(StoreTarget):
    """A store prefix that is written into a queue's record, and rebuilt for each job."""

    kind, leash_name, harmless, of_account, narrow = HostObject, None, (), False, None
    methods: ClassVar = {"read": ["items"], "write": ["put"]}

    def granted(self):
        return {("read", "a")}

    async def open(self):
        await super().open()
        # Plain data encodes bytes, which would hide the markers in the values.
        await self.node.store.commit(put={root + marker("read", at): "" for at, root in self.roots.items()})
        queue = await self.user.node.jobs("q")
        await queue.use(
            JOB, capabilities={"held": self.user.node.store.narrowed(read_only=True).narrowed("a/")}
        )
        return CallsFromJobs(queue)

    def arguments(self, held):
        return {"HostObject.call": [_object_call("items"), _object_call("put", "new", "value")]}


class BlobsTarget(Target):
    kind, grant, leash_name, harmless = Blobs, ("tenant",), "blobs", ("readOnly", "only")
    methods: ClassVar = {"read": ["read", "pieces"], "pin": ["pin"]}

    async def open(self):
        blobs = self.node.guests.blobs
        own = blobs.create_handle(None, blobs.rights_of(self.user.id))  # not leashed, and never revoked
        self.own, self.cids = type(self.user.blobs)(own), {}
        for place, owner in (("a", self.own), ("b", self.own), ("x", self.node.blobs)):
            self.cids[place] = await owner.put((marker("read", place) + self.user.id).encode())
        return self.user.blobs.capability

    async def facts(self):
        names = {blob.cid: blob.name for blob in await self.own.list()}
        return {("pin", place, names[cid]) for place, cid in self.cids.items() if cid in names}

    def arguments(self, held):
        cids = [{"cid": cid.binary} for cid in self.cids.values()]
        return {
            "Blobs.read": cids,
            "BlobSource.pieces": [{**cid, "count": 1} for cid in cids],
            "Blobs.pin": [{**cid, "name": str(next(_numbers))} for cid in cids],
            "Blobs.fetch": [{**cid, "name": str(next(_numbers)), "pin": True} for cid in cids[:2]],
            "Blobs.only": cids[1:],
        }

    async def narrow(self, held, random):
        if random.random() < 0.5:
            return (await held.read_only()).blobs, lambda verb, _: verb == "read"
        return (await held.only(cid=self.cids["a"].binary)).blobs, lambda *effect: effect == ("read", "a")


class ChannelTarget(Target):
    kind, of_account, places, harmless = Chan, False, "a", ("newSender", "newRecver", "newSendCloser")
    methods: ClassVar = {"send": ["send"], "receive": ["recv", "take"], "close": ["close"]}

    async def open(self):
        server = new_channel(1000)
        self.state, self.whole = server.host.channel, Chan(hook_of(server))
        for _ in range(60):  # enough that no call waits
            await self.whole.send(value=marker("receive", "a"))
        return self.whole

    async def facts(self):
        closed = {("close", "a")} if self.state._end else set()
        return closed | {("send", "a", number) for number in self.state._items}

    def arguments(self, held):
        cases = [{"channel": {"send": held}, "value": "new"}, {"channel": {"receive": held}}]
        return {
            "Sender.send": [{"value": "new"}],
            "Selectable.select": [{"cases": [case], "poll": True} for case in cases],
            "Receiving.next": [{"number": next(_numbers)} for _ in range(3)],
            **{name: [{}] for name in ("Receivable.receiving", "Recver.recv", "Recver.take", "Closer.close")},
        }

    async def narrow(self, held, random):
        if random.random() < 0.3:
            return (await held.new_send_closer()).send_closer, lambda verb, _: verb != "receive"
        if random.random() < 0.5:
            return (await held.new_sender()).sender, lambda verb, _: verb == "send"
        return (await held.new_recver()).recver, lambda verb, _: verb == "receive"


class TopicTarget(Target):
    kind, grant, places = Topic, ("pubsub",), "a"
    methods: ClassVar = {"publish": ["publish", "publishAll", "publishRow"]}

    async def open(self):
        cluster = self.world.clusters[0]
        own = (await cluster.pubsub.router(cluster.me).join(name=self.user.name, context=None))["topic"]
        self.mailbox = self.world.stack.enter_context(own.subscription(100)).mailbox
        return (await self.user.node.capability("pubsub", Router).join(name=self.user.name)).topic

    async def facts(self):
        return {("publish", "a", next(_numbers)) for _ in self.mailbox.take(100)[1]}

    def arguments(self, held):
        return {
            "Topic.publish": [{"msg": b"m"}],
            "Topic.publishAll": [{"messages": [b"m"]}],
            "Topic.publishRow": [{"sizes": [1], "contents": b"m"}],
        }


class ProcessTarget(Target):
    """A process of the node, which outlives the account that has looked it up."""

    kind, grant, places = Process, ("exec",), "a"
    methods: ClassVar = {"info": ["info"], "pause": ["suspend", "pause"], "kill": ["kill"]}

    async def open(self):
        self.process = await self.node.spawn(SLEEPER, name=marker("info", "a"))
        return (await self.user.node.executor.find(pid=self.process.pid)).process

    async def facts(self):
        if not self.process.entry.live:
            return {("kill", "a")}
        if self.process.info().state != "paused":
            return set()
        self.process.resume()
        return {("pause", "a", next(_numbers))}

    def arguments(self, held):
        return {f"Process.{name}": [{}] for names in self.methods.values() for name in names}


class ExecutorTarget(Target):
    """The places are the two nodes. The account has work records and secrets, which no executor includes."""

    kind, grant, leash_name = Executor, ("exec", "jobs", "secrets", "blobs"), "exec"
    harmless = ("narrowed", "dialPeer")
    methods: ClassVar = {"spawn": ["spawn", "exec", "execCached"], "list": ["ps"], "kill": ["find"]}
    place = "a"

    async def open(self):
        self.nodes = dict(zip(PLACES, self.world.nodes, strict=True))
        self.others = {
            at: await node.spawn(SLEEPER, name=marker("list", at)) for at, node in self.nodes.items()
        }
        self.records = type(self.node.store)(self.node.features.kv.store.service.internal_handle(""))
        return self.user.node.executor

    async def facts(self):
        found = {("kill", at) for at, process in self.others.items() if not process.entry.live}
        found |= {
            ("spawn", at, row.pid)
            for at, node in self.nodes.items()
            for row in node.ps()
            if "counted" in row.args
        }
        return found | {("write", item.key) async for item in self.records.items() if "forged" in item.key}

    def disclosed(self, content):
        return super().disclosed(content) - {("info", "a")}  # the name of another chain's process

    def arguments(self, held):
        counted, answer = {"args": ["counted"]}, {"key": "functions/answer/forged/1", "value": b"true"}
        return {
            "Executor.spawn": [{"request": {"program": {"bytecode": SLEEPER}, **counted}}],
            "Executor.exec": [{"bytecode": SLEEPER, **counted}],
            "Executor.execCached": [{"cid": self.others["a"].cid.binary, **counted}],
            "Executor.ps": [{}],
            "Executor.find": [{"pid": process.pid} for process in self.others.values()],
            "Executor.dialPeer": [{"peer_id": cluster.me.binary} for cluster in self.world.clusters],
            "Process.kill": [{}],
            "Store.commit": [{"transaction": {"puts": [answer]}}],
            "Secrets.set": [{"name": "forged", "value": "secret"}],
        }

    async def narrow(self, held, random):
        return (await held.narrowed()).executor, lambda *effect: effect == ("spawn", self.place)


TARGETS = [
    *(ObjectTarget, QueueTarget, HttpTarget, TcpTarget, CapStoreTarget, StoreTarget, BlobsTarget),
    *(ChannelTarget, TopicTarget, ProcessTarget),
    *[ExecutorTarget] * 3,  # it has the most ways to be passed on
    DurableStoreTarget,
]
