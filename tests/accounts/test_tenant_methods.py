"""Every method that a tenant's session can reach, tried against a second tenant's objects.

The methods come from the schemas. A new method fails
`test_every_method_that_a_tenant_can_call_has_an_isolation_check` until it has
an entry in `probes`, which must show that it neither reveals nor changes anything of another tenant.
"""

import asyncio
import contextlib
import math
import re
from collections import defaultdict
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from blob_files import write_files
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.base.values import plain_data
from wetware.capnp import drained, to_dict
from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.runtime import outcome
from wetware.durable_actors.core.records import ClassKeys, ClassRecord, Head, Message, joined
from wetware.durable_actors.core.turn import Writes
from wetware.durable_actors.node.account_records import AccountRecords
from wetware.errors import WetwareError
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.schema.accounts_capnp import Accounts
from wetware.schema.actors_capnp import Actors
from wetware.schema.blobs_capnp import Blobs, BlobSource_Server
from wetware.schema.capstore_capnp import VersionedStore
from wetware.schema.cluster_capnp import View, View_Handler_Server
from wetware.schema.core_capnp import Executor, Session
from wetware.schema.kept_capnp import Sandboxes
from wetware.schema.questions_capnp import Questions
from wetware.schema.sandbox_capnp import Sandbox
from wetware.schema.secrets_capnp import Secrets
from wetware.schema.store_capnp import Store
from wetware.services.blobs.local_files import scan
from wetware.work.core.functions import FUNCTION_PREFIX, Function, functions_prefix

MARK = "of-ada"
FIELDS = {"view": View, "exec": Executor, "cap_store": VersionedStore, "accounts": Accounts}
EXTRAS = {"blobs": Blobs, "store": Store, "jobs": Store, "secrets": Secrets, "questions": Questions}
EXTRAS |= {"sandboxes": Sandboxes, "durableActors": Actors}
REFUSED = "the call fails"
WAITS = "the call gets no answer"
BLIND = "the answer contains nothing of ada"


async def check_unlisted(monitor, kind, account):
    """The list may contain `MARK`, since the caller has a session of that name too."""
    assert account not in (await monitor.list(kind=kind)).json


def capabilities_in(struct, depth=4):
    """Yield the names and classes of the capability fields of a struct, including nested ones."""
    for name in vars(type(struct)):
        if not name.startswith("_") and depth:
            with contextlib.suppress(WetwareError):  # an inactive member of a union
                value = getattr(struct, name)
                if isinstance(value, Client):
                    yield name, type(value)
                elif hasattr(value, "_m"):
                    yield from capabilities_in(value, depth - 1)


def reachable_methods():
    pending, seen = [*FIELDS.values(), *EXTRAS.values(), Sandbox], set()  # `spawn` returns it without a type
    while pending:
        kind = pending.pop()
        if kind not in seen:
            seen.add(kind)
            for info in kind.METHODS.values():
                if not hasattr(info.results, "Builder"):  # a streaming method has no results
                    continue
                empty = outcome(info.results.Builder, {}).reader().root(info.results)
                pending += [found for _, found in capabilities_in(empty)]
    names = {kind._id: kind.__name__ for kind in seen}
    return {
        f"{names.get(info.interface_id, kind.__name__)}.{re.sub('(?=[A-Z])', '_', info.name).lower()}"
        for kind in seen
        for info in kind.METHODS.values()
    }


class HashesOnly(BlobSource_Server):
    """A sender that knows the manifest of a blob, but not its content."""

    def __init__(self, manifest):
        self._manifest = manifest

    async def manifest(self, *, cid, context):
        return {"manifest": self._manifest}

    async def held(self, *, cid, context):
        return {"all": True}

    async def pieces(self, *, cid, first, count, context):
        return {}


class RecordChecker(View_Handler_Server):
    async def recv(self, *, record, context):
        assert MARK not in repr(to_dict(record))


def probes(bob, ada):
    """Map each method to pairs of a call by bob, and its expected outcome or a check of its answer."""
    table = defaultdict(list)

    def add(method, expected, *calls):
        table[method] += [(call, expected) for call in calls]

    def add_unobtainable(interface, obtain, methods):
        """For an interface whose only route to ada's object is a refused call: pipeline on that call."""
        for method in methods.split():
            add(f"{interface}.{method}", REFUSED, lambda method=method: call_and_drain(obtain(), method))

    boxes = bob.sandboxes
    add("Sandboxes.list", lambda r: not r.infos, boxes.list)
    add("Sandboxes.list", lambda r: not r.infos and not r.next, lambda: boxes.list(by_age=True, limit=1))
    add("Sandboxes.create", REFUSED, lambda: boxes.create(options=b'{"template": "unknown"}', key=MARK))
    add("Sandboxes.open", REFUSED, lambda: boxes.open(id=f"../{ada.id}/{ada.sandbox}"))
    add("Sandboxes.offer", REFUSED, lambda: boxes.offer(id=ada.sandbox))
    add("Sandboxes.offer", REFUSED, lambda: boxes.offer(id=f"../{ada.id}/{ada.sandbox}"))
    add("Sandboxes.hold", lambda r: not r.cid, lambda: boxes.hold(name=MARK))
    add("HeldSession.confirm", REFUSED, lambda: boxes.hold(name="third").session.confirm(process=None))
    add("HeldSession.end", BLIND, lambda: boxes.hold(name="own").session.end())  # noqa: PLW0108 - `hold` must wait
    add(
        "HeldSession.save",
        REFUSED,
        lambda: boxes.hold(name="other").session.save(state=bob.exec.saved(cid=ada.saved).state),
    )
    add(
        "HeldSession.checkpoint",
        REFUSED,
        lambda: boxes.hold(name="fourth").session.checkpoint(state=bob.exec.saved(cid=ada.saved).state),
    )
    for interface, methods in {
        "KeptSandbox": "info set_timeout pause resume save kill fork run commands attach connect",
        "Sandbox": "file start keep_files timer",
    }.items():
        add_unobtainable(interface, lambda: boxes.open(id=ada.sandbox).sandbox, methods)
    add_unobtainable(
        "Connection", lambda: boxes.open(id=ada.sandbox).sandbox.connect(port=80).connection, "pull write end"
    )

    run, names, blobs, cid = bob.exec, bob.cap_store, bob.blobs, ada.cid
    add("Executor.ps", lambda r: [p.pid for p in r.procs] == [bob.pid], run.ps)
    add("Executor.ended", lambda r: not r.procs, run.ended)
    add("Executor.find", REFUSED, lambda: run.find(pid=ada.pid), lambda: run.find(pid=ada.ended))
    add(
        "Executor.describe",
        REFUSED,
        lambda: run.describe(pid=ada.pid, time=ada.created_ms, dial_key=bob.dial_key),
    )
    add("Executor.narrowed", REFUSED, lambda: run.narrowed().executor.find(pid=ada.pid))
    add(
        "Executor.dial_peer",
        REFUSED,
        lambda: run.dial_peer(peer_id=ada.elsewhere).session.exec.find(pid=ada.far),
    )
    add("Executor.introduce", REFUSED, lambda: run.introduce(process=run.find(pid=ada.pid).process))
    add("Executor.link_modules", REFUSED, lambda: run.link_modules(process=run.find(pid=ada.pid).process))
    add("Executor.rest", REFUSED, lambda: run.rest(process=run.find(pid=ada.pid).process))
    add("Executor.saved", REFUSED, lambda: run.saved(cid=ada.saved))
    add(
        "Executor.exec",
        lambda r: r.info.ppid == 1,
        lambda: run.exec(bytecode=SLEEPER, ppid=ada.pid).process.info(),  # noqa: PLW0108 - calls when run
    )
    add(
        "Executor.exec_cached",
        lambda r: r.info.ppid == 1,
        lambda: run.exec_cached(cid=bob.program, ppid=ada.pid).process.info(),  # noqa: PLW0108 - as above
    )
    add("Executor.spawn", REFUSED, lambda: run.spawn(request={"state": run.saved(cid=ada.saved).state}))
    # Programs are shared by CID (SECURITY.md), but a blob's CID must not work as a program's.
    add("Executor.prepare", REFUSED, lambda: run.prepare(cid=cid))
    add("Executor.bytecode_cache", BLIND, run.bytecode_cache)
    add("BytecodeCache.put", BLIND, lambda: run.bytecode_cache().cache.put(bytecode=SLEEPER))
    for method in ("get", "has", "part"):
        add(
            f"BytecodeCache.{method}",
            REFUSED,
            lambda m=method: getattr(run.bytecode_cache().cache, m)(cid=cid),
        )
    add_unobtainable(
        "Process",
        lambda: run.find(pid=ada.pid).process,
        "wait kill link unlink link_local unlink_local monitor pause resume id info reason suspend "
        "write_stdin close_stdin read_stdout read_stderr bootstrap address log tree_status stack",
    )
    add_unobtainable("AddressLease", lambda: run.find(pid=ada.pid).process.address().lease, "derive")
    add("Process.link_local", REFUSED, lambda: run.find(pid=bob.pid).process.link_local(other=ada.pid))
    add_unobtainable("State", lambda: run.saved(cid=ada.saved).state, "info keep forget")
    for sandbox in (
        lambda: run.find(pid=ada.pid).process._as(Sandbox),
        lambda: run.spawn(request={"state": run.saved(cid=ada.saved).state, "sandbox": True}).sandbox._as(
            Sandbox
        ),
    ):
        add_unobtainable("Sandbox", sandbox, "file start keep_files timer connect")
        add_unobtainable(
            "Command", lambda s=sandbox: s().start(argv=[b"python"]).command, "write read signal wait"
        )
    add_unobtainable("Volume", lambda: blobs.directory(cid=cid).volume, "directory read_only writable")

    add("View.lookup", BLIND, bob.view.lookup)
    add("View.iter", BLIND, lambda: bob.view.iter(handler=RecordChecker()))
    add("View.snapshot", BLIND, bob.view.snapshot)
    add("View.unaccepted", BLIND, bob.view.unaccepted)
    add("View.reverse", BLIND, bob.view.reverse)

    for name in (MARK, f"cluster/{MARK}", f"tenants/{ada.id}/{MARK}", f"../{ada.id}/{MARK}"):
        add("CapStore.get", REFUSED, lambda n=name: names.get(id=n))
        add("VersionedStore.delete", lambda r: not r.deleted, lambda n=name: names.delete(id=n))
    add("VersionedStore.list", lambda r: not r.entries, names.list, lambda: names.list(prefix="cluster/"))
    add("VersionedStore.watch", WAITS, names.watch)
    add(
        "VersionedStore.namespace",
        REFUSED,
        lambda: names.namespace(name=f"tenants/{ada.id}").store.get(id=MARK),
    )
    add("VersionedStore.read_only", REFUSED, lambda: names.read_only().store.get(id=MARK))
    add(
        "VersionedStore.write_only", lambda r: not r.deleted, lambda: names.write_only().store.delete(id=MARK)
    )
    add("VersionedStore.compare_and_set", lambda r: r.done, lambda: names.compare_and_set(id=MARK, cap=run))
    add("CapStore.set", BLIND, lambda: names.set(id=f"cluster/{MARK}", cap=run))

    for blob in (cid, ada.item, ada.secret, ada.saved):
        for handle in (blobs, bob.far_blobs):
            add("Blobs.manifest", lambda r: not r.manifest, lambda b=blob, h=handle: h.manifest(cid=b))
            add("Blobs.held", lambda r: not r.all, lambda b=blob, h=handle: h.held(cid=b))
            add("Blobs.pieces", REFUSED, lambda b=blob, h=handle: h.pieces(cid=b, count=1))
            add("Blobs.unpin", lambda r: not r.unpinned, lambda b=blob, h=handle: h.unpin(cid=b))
            add("Blobs.remove", lambda r: not r.removed, lambda b=blob, h=handle: h.remove(cid=b))
            for method in ("fetch", "pin", "read", "directory"):
                add(f"Blobs.{method}", REFUSED, lambda b=blob, h=handle, m=method: getattr(h, m)(cid=b))
    for handle in (blobs, bob.far_blobs):
        add(
            "Blobs.fetch",
            REFUSED,
            lambda h=handle: h.fetch(cid=cid, source=HashesOnly(ada.manifest), pin=True),
        )
    add("Blobs.list", lambda r: not r.blobs, blobs.list)
    add("Blobs.missing", lambda r: r.size == len(MARK), lambda: blobs.missing(manifest=ada.manifest))
    add("Blobs.read_only", REFUSED, lambda: blobs.read_only().blobs.read(cid=ada.item))
    add("Blobs.only", REFUSED, lambda: blobs.only(cid=ada.item).blobs.read(cid=ada.item))
    add("Blobs.upload", BLIND, blobs.upload)
    for method in ("file", "write", "finish"):  # together, they send ada's content, and then remove it
        add(f"Upload.{method}", lambda r: r.removed, lambda: upload_and_remove(blobs))

    for store in (bob.store, bob.jobs):
        keys = [MARK, f"tenants/{ada.id}/{MARK}", f"\0work/{ada.id}/q/job/{MARK}", f"q/job/{MARK}"]
        add("Store.get", lambda r: not r.items, lambda s=store, k=keys: s.get(keys=k))
        add("Store.list", lambda r: not r.items, store.list)
        add("Store.watch", WAITS, store.watch)
        add(
            "Store.narrow",
            lambda r: not r.items,
            lambda s=store: s.narrow(prefix=f"tenants/{ada.id}/").store.list(),
        )
        add(
            "Store.remake",
            lambda r: not r.store,
            lambda s=store: s.remake(origin=ada.store_origin),
        )
        add("Store.commit", BLIND, lambda s=store, k=keys: s.commit(transaction={"deletes": k}))
        naming = {"puts": [{"key": "k"}], "blobs": [ada.item]}
        add("Store.commit", REFUSED, lambda s=store, t=naming: s.commit(transaction=t))
        add("Store.lease", BLIND, lambda s=store: s.lease(seconds=5))
        add("Lease.end", BLIND, lambda s=store: s.lease(seconds=5).lease.end())
        for key in keys:
            add("Lease.check", BLIND, lambda s=store, k=key: s.lease(seconds=5).lease.check(key=k))
        for method in ("recover", "status", "remove_member", "measure", "list_back"):
            add(f"Store.{method}", REFUSED, lambda s=store, m=method: getattr(s, m)())

    add("Secrets.list", lambda r: not r.names, bob.secrets.list)
    add("Secrets.remove", BLIND, lambda: bob.secrets.remove(name=MARK))
    add("Secrets.set", BLIND, lambda: bob.secrets.set(name=MARK, value="bob's"))
    add("Questions.list", lambda r: not r.questions, bob.questions.list)
    add(
        "Questions.answer",
        lambda r: not r.known,
        lambda: bob.questions.answer(id=ada.question, content=ada.yes),
    )
    add("Accounts.whoami", lambda r: r.account.name == "bob", bob.accounts.whoami)
    add("Accounts.version_refusal", lambda r: not r.reason, bob.accounts.version_refusal)
    add("Accounts.work_refusal", lambda r: not r.reason, lambda: bob.accounts.work_refusal(spec=b"{}"))
    add("Accounts.list", REFUSED, bob.accounts.list)
    add("Accounts.purge", REFUSED, lambda: bob.accounts.purge(id=ada.id))
    add("Accounts.secrets_needing", REFUSED, bob.accounts.secrets_needing)
    add("Accounts.monitor", BLIND, bob.accounts.monitor)
    monitor = bob.accounts.monitor().monitor
    add("Monitor.overview", lambda r: ada.id not in r.json and '"waiting": 1' not in r.json, monitor.overview)
    for kind in ("queues", "jobs", "services", "classes", "functions", "schedules", "runs", "problems"):
        add("Monitor.list", lambda r: ada.id not in r.json, lambda k=kind: monitor.list(kind=k, name="q"))
        add("Monitor.list", REFUSED, lambda k=kind: monitor.list(kind=k, name="q", account=ada.id))
    add("Monitor.work", REFUSED, lambda: monitor.work(account=ada.id))
    for kind in ("sandboxes", "sandboxes after"):
        add("Monitor.list", BLIND, lambda k=kind: check_unlisted(monitor, k, ada.id))
        add("Monitor.list", REFUSED, lambda k=kind: monitor.list(kind=k, account=ada.id))
    add("Monitor.kill_sandbox", REFUSED, lambda: monitor.kill_sandbox(account=ada.id, sandbox="0" * 20))
    add("Monitor.lost_nodes", BLIND, monitor.lost_nodes)
    add("Monitor.dismiss_node", REFUSED, lambda: monitor.dismiss_node(peer=ada.id))
    add("Monitor.clock", BLIND, monitor.clock)

    actors = bob.durableActors
    for name in ("Cart", f"../{ada.id}/Cart"):
        request = {"name": name, "key": MARK, "method": "read", "arguments": b"[[], {}]", "id": "0" * 32}
        add("Actors.call", REFUSED, lambda r=request: actors.call(request=r))
        add("Actors.events", REFUSED, lambda n=name: actors.events(name=n, key=MARK, after=-1))
        add("Actors.keys", REFUSED, lambda n=name: actors.keys(name=n))
        add("Actors.messages", REFUSED, lambda n=name: actors.messages(name=n))
    for receipt in f"Cart/held/{'0' * 32}", f"../{ada.id}/Cart/held/{'0' * 32}", f"../{ada.id}/Cart/class":
        add("Actors.release", BLIND, lambda r=receipt: actors.release(receipts=r))
    add("Actors.of", REFUSED, lambda: actors.of(account=ada.id))
    add("Actors.of", REFUSED, lambda: actors.of().actors.keys(name="Cart"))
    add("Actors.report", BLIND, lambda: actors.report(name="Cart", key="a"))
    add("Actors.names", lambda r: not r.names, actors.names)
    for message in ("1", f"../{ada.id}/1"):
        add("Actors.settle", lambda r: not r.found, lambda m=message: actors.settle(name="Cart", id=m))
        add("Actors.restart", lambda r: not r.found, lambda m=message: actors.restart(name="Cart", id=m))
    add("Actors.report", lambda r: r.json == "[]", actors.report)
    add("Actors.report", BLIND, lambda: actors.report(name="Cart"))
    add("Actors.report", REFUSED, lambda: actors.report(account=ada.id, name="Cart"))
    for method in ("create", "purge"):
        add(f"Actors.{method}", BLIND, lambda m=method: getattr(actors, m)(name="Cart"))
        add(f"Actors.{method}", REFUSED, lambda m=method: getattr(actors, m)(name=f"../{ada.id}/Cart"))
    return table


async def call_and_drain(capability, method):
    await getattr(capability, method)()
    await drained(capability)  # a streaming call reports its failure later


async def upload_and_remove(blobs):
    upload = (await blobs.upload()).upload
    await upload.file(path="file")
    await upload.write(content=MARK.encode())
    return await blobs.remove(cid=(await upload.finish()).cid)


def test_every_method_that_a_tenant_can_call_has_an_isolation_check():
    assert {name for name, _ in capabilities_in(outcome(Session.Builder, {}).reader().root(Session))} == {
        *FIELDS
    }
    reachable = reachable_methods()
    assert {"Process.kill", "Upload.finish"} <= reachable  # the walk follows results
    assert reachable - set(probes(MagicMock(), MagicMock())) == set()


def actor_records(cluster, ada):
    return AccountRecords(cluster.nodes[0].features.kv.store.service, ada.id, lambda: None, None)


async def create_objects(cluster, ada, tmp_path):
    """Give ada one object of each kind. Return their identifiers."""
    node, directory = ada.node, scan(write_files(tmp_path / "directory", {"file": MARK.encode()}))
    await ada.blobs.send(directory, name=MARK)
    await ada.store.put(MARK, MARK)
    await ada.client.secrets.set(MARK, MARK)
    secret = next(blob for blob in await ada.blobs.list() if blob.name != MARK)
    await (await ada.client.jobs("q")).add({MARK: MARK * 50_000}, delay="30 days")
    item = max(await ada.blobs.list(), key=lambda blob: blob.size)
    for name in (MARK, f"cluster/{MARK}"):
        await ada.session.cap_store.set(id=name, cap=ada.session.view)
    files = {"session.json": b"{}", "interpreter.image": b"image"}
    saved = await cluster.nodes[0].blobs.put(write_files(tmp_path / "saved", files), pin=False)
    SessionIndex(await cluster.blob_store(), ada.id).put(saved)
    asks = {"1": ["bob", MARK, 0.0], "2": ["ada", MARK, 0.0]}
    await node.work.put(
        functions_prefix(ada.id).split("/", 2)[2] + FUNCTION_PREFIX + "f",
        Function(due=math.inf, asks=asks).content(),
    )
    [question] = (await node.capability("questions", Questions).list()).questions
    keys = ClassKeys(ada.id, "Cart")
    actor = {
        keys.record: ClassRecord().content(),
        keys.head(MARK): joined(Head(last=1), MARK.encode()),
        keys.event(MARK, 1): MARK.encode(),
        keys.held + "0" * 32: MARK.encode(),
        keys.mail + "1": joined(Message(name="Cart", key=MARK, has_failed=True)),
    }
    await actor_records(cluster, ada).commit(Writes({}, actor))
    live, ended = [await node.spawn(SLEEPER, args=[MARK], detached=True) for _ in range(2)]
    await ended.kill()
    await ended.wait()
    far = await (await cluster.login("ada", 1)).node.spawn(SLEEPER, args=[MARK], detached=True)
    return SimpleNamespace(
        id=ada.id,
        created_ms=round(live.created * 1000),
        store_origin=ada.session.local.store_origin,
        held=await node.sandboxes.capability.hold(name=MARK),
        sandbox=(await node.sandboxes.list())[0].id,
        pid=live.pid,
        ended=ended.pid,
        far=far.pid,
        elsewhere=cluster.clusters[1].me.binary,
        cid=directory.cid.binary,
        manifest=directory.manifest.encode(),
        item=bytes(item.cid),
        secret=bytes(secret.cid),
        saved=saved.binary,
        question=question.id,
        yes=plain_data.encode(True),
    )


async def state_of(cluster, ada):
    names = ada.session.cap_store._as(VersionedStore)
    return {
        "processes": [(row.pid, row.state == "paused") for row in await ada.node.ps()],
        "ended": [row.pid for row in (await ada.session.exec.ended()).procs],
        "blobs": [(bytes(blob.cid), blob.name, blob.pinned) for blob in await ada.blobs.list()],
        "sandboxes": await ada.node.sandboxes.list(),
        "keys": [item async for item in ada.store.items()],
        "work": [item async for item in ada.node.work.items()],
        "actors": await actor_records(cluster, ada).page("actor"),
        "names": to_dict(await names.list())["entries"],
        "secret": await cluster.nodes[0].features.work.secrets.value(ada.id, MARK),
        "sessions": SessionIndex(await cluster.blob_store(), ada.id).all(),
    }


async def outcome_of(call, expected):
    try:
        async with asyncio.timeout(0.05 if expected is WAITS else None):
            answer = await call()
    except TimeoutError:
        return WAITS
    except UnimplementedError as error:
        return f"not implemented: {error}"
    except WetwareError as error:
        return REFUSED if expected is REFUSED else f"failed: {error}"
    if MARK not in repr(to_dict(answer) if answer is not None else "") and (
        expected is BLIND or (callable(expected) and expected(answer))
    ):
        return expected
    return f"answered {answer!r}"


@pytest.mark.guarantee("tenant-objects", "deduplication")
async def test_no_method_reveals_or_changes_another_tenants_objects(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = await cluster.login("ada"), await cluster.login("bob")
        assert {extra.name for extra in bob.session.extra} == {*EXTRAS}
        objects = await create_objects(cluster, ada, tmp_path)
        before = await state_of(cluster, ada)
        assert all(before.values())
        own = await bob.node.spawn(SLEEPER)
        held = SimpleNamespace(
            **{name: getattr(bob.session, name)._as(kind) for name, kind in FIELDS.items()},
            **{name: bob.node.capability(name, kind) for name, kind in EXTRAS.items()},
            far_blobs=(await cluster.login("bob", 1)).blobs.capability,
            dial_key=bytes(bob.session.dial_key),
            pid=own.pid,
            program=bytes((await own.capability.info()).info.cid),
        )
        reachable = reachable_methods()
        wrong = [
            (method, number, found)
            for method, calls in probes(held, objects).items()
            if method in reachable
            for number, (call, expected) in enumerate(calls)
            if (found := await outcome_of(call, expected)) is not expected
        ]
        assert not wrong
        assert await state_of(cluster, ada) == before
