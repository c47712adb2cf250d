"""Writers race against collectors, on nodes that stall and crash, and no needed object is ever missing."""

import asyncio
import contextlib
import copy
import random
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
import virtual_time
from simulated_store import SimulatedStore

from wetware.errors import LocalError, WetwareError
from wetware.kv.blob_owners import parse_holds
from wetware.kv.blob_references import RECORD_PREFIX, BlobReferences
from wetware.kv.bucket import catalog as catalog_module
from wetware.kv.bucket import collector as collector_module
from wetware.kv.bucket.catalog import Catalog
from wetware.kv.bucket.collector import Collector
from wetware.kv.bucket.objects import Bucket, BucketError
from wetware.kv.bucket.parts import Part
from wetware.kv.bucket.records import (
    BACKUP_PREFIX,
    HOME_KEY,
    PART_PREFIX,
    BlobRecord,
    Home,
    PartRecord,
    blob_key,
)
from wetware.kv.core.transaction import Transaction
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid, digest_of

pytestmark = pytest.mark.search

ACCOUNTS = "ada", "bob"


class World:
    """A store and a bucket. While there is `trouble`, any request can fail, or take minutes to arrive."""

    def __init__(self, seed, trouble=0.0):
        self.chance, self.trouble = random.Random(seed), trouble
        self.store, self.identity = SimulatedStore(self.chance, trouble / 4), "original"
        self.objects, self.backups, self.late, self.deleted, self.requests = {}, [], set(), 0, 0

    async def delay(self):
        stalls = self.chance.random() < self.trouble
        await asyncio.sleep(self.chance.uniform(0, 200 if stalls else 0.1))

    async def request(self, effect):
        async def arrive():
            await self.delay()
            return effect()

        self.requests += 1
        self.late.add(task := asyncio.ensure_future(arrive()))  # it arrives even if its sender has given up
        if self.chance.random() < self.trouble / 4:
            raise TimeoutError("timed out")
        return await asyncio.shield(task)

    def find(self, name):
        if name not in self.objects:
            raise FileNotFoundError(name)
        return self.objects[name]

    # --- obstore's interface
    def put_async(self, name, content, **_options):
        return self.request(lambda: self.objects.update({name: content}))

    def head_async(self, name):
        return self.request(lambda: {"size": len(self.find(name))})

    def get_range_async(self, name, start, length):
        return self.request(lambda: self.find(name)[start : start + length])

    def delete_async(self, names):
        def delete():
            self.deleted += sum(self.objects.pop(name, None) is not None for name in names)
            self.check()

        return self.request(delete)

    # --- the invariant
    def needed_objects(self):
        keyspace = self.store.keyspace
        folder = Home.decode(keyspace.get(HOME_KEY).value).folder if keyspace.get(HOME_KEY) else ""
        names = {name for backup in self.backups for name in backup}
        for item in keyspace.page(RECORD_PREFIX)[0]:
            if (value := keyspace.get(key := item.key.removeprefix(RECORD_PREFIX))) is None:
                continue
            for cid, hold in parse_holds(key, item.value) if value.version == item.version else ():
                record = keyspace.get(blob_key(cid, hold))
                assert record is not None, f"{key} names a blob without a record"
                for part in BlobRecord.decode(record.key, record.value).parts:
                    listed = keyspace.get(PART_PREFIX + part)
                    assert listed is not None, f"{key} needs a part without a record"
                    names.add(f"{folder}/{PartRecord.decode(listed.key, listed.value).name}")
        return names

    def check(self):
        assert self.needed_objects() <= self.objects.keys()

    def stored_parts(self):
        return {name for name in self.objects if len(name.partition("/")[2]) == 32}


class SimulatedNode:
    def __init__(self, world):
        self.world = world
        self.catalog = Catalog(self, Bucket("s3://simulated", world))
        self.catalog.bucket._guard = None  # a request may take any time
        self.limits = {}
        self.collector = Collector(self, self.catalog, self.identity, self.limits.get)

    async def identity(self):
        return self.world.identity

    def __getattr__(self, name):
        async def call(*arguments, **options):  # a method of the store
            await self.world.delay()
            result = await getattr(self.world.store, name)(*arguments, **options)
            self.world.check()
            await self.world.delay()
            return result

        return call

    async def save(self, owner, key, contents):
        """Write a value whose blob has one part for each of the contents."""
        contents = [f"manifest of {contents}".encode(), *contents]
        parts = {Part(digest_of(owner.encode() + each)[:16].hex(), len(each)): each for each in contents}
        cid, key = BlobCid.of(contents[0]), f"\0kept/state/{owner}/{key}"
        record = BlobRecord(cid, Hold(owner, "named", private=True), False, [part.id for part in parts])

        async def read(part):
            return parts[part]

        while True:
            expected = await self.catalog.upload(record, list(parts), read)
            if await self.commit(Transaction(expected, {key: b"", RECORD_PREFIX + key: str(cid).encode()})):
                return

    async def remove(self, owner, key):
        await self.commit(Transaction(deletes=(f"\0kept/state/{owner}/{key}",)))

    async def collect(self):
        self.catalog.listing, _ = await self.catalog.read_listing()
        references = BlobReferences(self)
        await references.update()
        await self.collector.run_round(references.by_blob())

    async def back_up(self):
        key = f"{BACKUP_PREFIX}{self.world.chance.random()}"
        try:
            await self.commit(Transaction(puts={key: b""}))
            self.world.backups.append(needed := self.world.needed_objects())
            try:
                await asyncio.sleep(self.world.chance.uniform(0, 100))
            finally:
                self.world.backups.remove(needed)
        finally:
            self.world.store.keyspace.commit(Transaction(deletes=(key,)))  # its lease ends


async def act_at_random(world, nodes):
    chance = world.chance
    while True:
        node, owner, key = chance.choice(nodes), chance.choice(ACCOUNTS), chance.randrange(2)
        contents = sorted(chance.sample([b"a", b"bb", b"ccc", b"dddd"], chance.randint(1, 2)))
        action = chance.choices(
            [
                lambda: node.save(owner, key, contents),  # noqa: B023
                lambda: node.remove(owner, key),  # noqa: B023
                node.collect,
                lambda: node.collector.collect_now(owner),  # noqa: B023
                node.back_up,
            ],
            [10, 6, 5, 5, 0.3],
        )[0]
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(chance.uniform(0, 3) if chance.random() < 0.1 else None):  # a crash
                await action()


@pytest.fixture(autouse=True)
def seeded_names(monkeypatch):
    chance = random.Random(0)
    monkeypatch.setattr(catalog_module.secrets, "token_hex", lambda size: chance.randbytes(size).hex())
    monkeypatch.delenv("AWS_TIMEOUT", raising=False)


@pytest.mark.slow
@pytest.mark.seeds(range(200), quick=3)
def test_deletion_never_takes_an_object_that_a_save_or_a_backup_needs(seed):
    async def main():
        world = World(seed, trouble=0.01)
        nodes = [SimulatedNode(world) for _ in range(3)]
        actors = [asyncio.ensure_future(act_at_random(world, nodes)) for _ in range(6)]
        for failed in (await asyncio.wait(actors, timeout=400, return_when="FIRST_COMPLETED"))[0]:
            failed.result()
        for actor in actors:
            actor.cancel()
        await asyncio.wait(actors)
        for outcome in await asyncio.gather(*world.late, return_exceptions=True):
            assert not isinstance(outcome, AssertionError), outcome
        world.trouble = world.store._trouble = 0
        for _ in range(4):
            await nodes[0].collect()
        listing, _ = await nodes[0].catalog.read_listing()
        listed = {part.name for parts in listing.parts.values() for part in parts.values()}
        assert listed == {name.partition("/")[2] for name in world.needed_objects()}
        assert not listing.trash
        assert world.deleted

    virtual_time.run(main())


async def collect_all(node):
    for _ in range(3):
        await node.collect()


@virtual_time.in_virtual_time
async def test_replaced_objects_are_deleted_after_a_pause_and_then_no_request_is_made():
    node = SimulatedNode(world := World(0))
    await node.save("ada", "key", [b"shared", b"old"])
    await node.save("ada", "key", [b"shared", b"new"])
    await node.collect()
    assert len(world.stored_parts()) == 5
    await node.collect()
    assert world.stored_parts() == world.needed_objects()
    assert len(world.stored_parts()) == 3
    before = world.requests, world.store.keyspace.revision
    await collect_all(node)
    assert (world.requests, world.store.keyspace.revision) == before


@virtual_time.in_virtual_time
async def test_slow_upload_is_not_collected_again_and_again():
    writer, collector = SimulatedNode(world := World(0)), SimulatedNode(world)
    await writer.save("bob", "key", [b"first"])
    put = world.put_async

    async def put_slowly(name, content, **options):
        await asyncio.sleep(500 if content == b"large" else 0)
        await put(name, content, **options)

    world.put_async = put_slowly
    saving = asyncio.ensure_future(writer.save("ada", "key", [b"large"]))
    while not saving.done():
        await collector.collect()
        await asyncio.sleep(30)
    saving.result()
    assert not world.deleted


@virtual_time.in_virtual_time
async def test_empty_store_leaves_the_objects_of_another_store_alone():
    await SimulatedNode(world := World(0)).save("ada", "key", [b"content"])
    objects, world.store = dict(world.objects), SimulatedStore(world.chance, 0)
    node = SimulatedNode(world)
    await node.save("ada", "key", [b"content"])
    await node.remove("ada", "key")
    await collect_all(node)
    await node.collector.collect_now("ada")
    assert world.stored_parts() == objects.keys() & world.stored_parts() != set()
    assert objects.items() <= world.objects.items()


@virtual_time.in_virtual_time
async def test_earlier_state_of_the_store_deletes_nothing_and_uploads_what_has_gone():
    node = SimulatedNode(world := World(0))
    await node.save("ada", "kept", [b"kept"])
    await node.save("ada", "gone", [b"gone"])
    await node.remove("ada", "gone")
    snapshot = copy.deepcopy(world.store.keyspace.state())
    await collect_all(node)
    await node.save("ada", "later", [b"later"])
    world.store.keyspace.restore(snapshot)

    node = SimulatedNode(world)
    await node.save("ada", "again", [b"gone"])  # `World.check` would find it missing
    await node.remove("ada", "kept")
    objects = dict(world.objects)
    with pytest.raises(LocalError, match=r"no objects are deleted.*delete s3://simulated/\w+/sweeps"):
        await collect_all(node)
    assert world.objects == objects

    del world.objects[next(name for name in objects if name.endswith("/sweeps"))]
    await collect_all(node)
    assert {b"kept", b"later"} & set(world.objects.values()) == {b"later"}


@virtual_time.in_virtual_time
async def test_marks_from_a_lost_state_of_the_store_remove_no_upload_in_progress():
    node = SimulatedNode(world := World(0))
    await node.save("ada", "kept", [b"kept"])
    await node.collect()
    snapshot = copy.deepcopy(world.store.keyspace.state())
    for number in range(10):
        await node.save("ada", "key", [b"%d" % number])
        await node.collect()
    world.store.keyspace.restore(snapshot)
    del world.objects[next(name for name in world.objects if name.endswith("/sweeps"))]
    put = world.put_async

    async def put_slowly(name, content, **options):
        await asyncio.sleep(6 if content == b"large" else 0)
        await put(name, content, **options)

    world.put_async = put_slowly
    saving = asyncio.create_task(SimulatedNode(world).save("ada", "new", [b"large"]))
    await asyncio.sleep(2)
    await node.collect()
    await saving  # `World.check` would find the part without a record
    await collect_all(node)
    assert b"large" in world.objects.values()


@virtual_time.in_virtual_time
async def test_copy_of_the_store_elsewhere_deletes_nothing_and_keeps_saying_so():
    node = SimulatedNode(world := World(0))
    await node.save("ada", "key", [b"content"])
    await node.collect()
    world.identity, node = "copy", SimulatedNode(world)
    await node.remove("ada", "key")
    await node.collect()
    for _ in range(3):
        with pytest.raises(LocalError, match="another copy of this store"):
            await node.collect()
    assert not world.deleted


@pytest.mark.parametrize("value", [b"", b"../../other 5 ada", b"x" * 17])
@pytest.mark.parametrize("kind", ["part", "blob"])
def test_damaged_record_stops_all_deletion(kind, value):
    async def main():
        node = SimulatedNode(world := World(0))
        await node.save("ada", "key", [b"content"])
        await node.remove("ada", "key")
        key = world.store.keyspace.page(f"\0bucket/{kind}/")[0][0].key
        world.store.keyspace.commit(Transaction(puts={key: value}))
        with pytest.raises(LocalError, match="is damaged"):
            await node.collector.collect_now("ada")
        assert not world.deleted

    virtual_time.run(main())


@pytest.mark.parametrize("end", ["time", "count", "bytes"])
def test_objects_of_a_snapshot_are_retained_until_a_bound(monkeypatch, caplog, end):
    async def main():
        monkeypatch.setattr(collector_module, "time", SimpleNamespace(time=asyncio.get_running_loop().time))
        monkeypatch.setattr(catalog_module, "time", collector_module.time)
        node = SimulatedNode(world := World(0))
        node.catalog.bucket.delete_after, node.limits["ada"] = 3600, 3  # the old blob has 23 bytes
        await node.save("ada", "key", [b"old"])
        snapshot = world.needed_objects()
        await node.save("ada", "key", [b"new"])
        await collect_all(node)
        await node.collector.collect_now("bob")
        await asyncio.sleep(3500)
        requests = world.requests
        await collect_all(node)
        assert (snapshot <= world.stored_parts(), world.requests) == (True, requests)
        if end == "bytes":
            node.limits["ada"] = 2
        if end == "count":
            monkeypatch.setattr(collector_module, "MAX_RETAINED_OBJECTS", 1)
        await asyncio.sleep(100 if end == "time" else 0)
        await collect_all(node)
        assert world.stored_parts() == world.needed_objects()
        assert ("lower delete_after" in caplog.text) == (end != "time")

    virtual_time.run(main())


@pytest.mark.parametrize(
    ("respond", "is_silent", "seconds", "cause"),
    [  # the duration and the status of a request, by the time at which it is sent
        (lambda at: (0, 503 if at < 14.999 else 200), False, 15, ""),
        (lambda _: (0, 503), False, 15, "throttling"),
        (lambda _: (0, 400), False, 0, "400"),
        (lambda at: (1e6 if at < 1 else 0, 200), False, 10, ""),
        (lambda at: (1e6 if at < 11 else 0, 200), False, 20, ""),
        (lambda _: (100, 200), False, 100, ""),
        (lambda at: (100, 500 if at < 1 else 200), False, 200, ""),
        (lambda _: (1e6, 200), True, 30, "timed out"),
        (lambda _: (1e6, 200), False, 158, "timed out"),
    ],
    ids=[
        "throttled",
        "down",
        "refused",
        "stalled",
        "dropped",
        "slow",
        "slow and failing",
        "silent",
        "no uploads",
    ],
)
def test_time_bounds_a_request(respond, is_silent, seconds, cause):
    async def main():
        began = (clock := asyncio.get_running_loop().time)()

        async def put(*_, **__):
            duration, status = respond(clock() - began)
            await asyncio.sleep(duration)
            if status != 200:
                raise OSError(f"status code: {status}")

        bucket = Bucket(
            "", SimpleNamespace(put_async=put, head_async=lambda _: asyncio.sleep(1e6 * is_silent))
        )
        bucket.is_verified = True
        with pytest.raises(BucketError, match=cause) if cause else contextlib.nullcontext():
            await bucket.put("name", bytes(1 << 20))
        assert round(clock() - began) == seconds

    virtual_time.run(main())


async def test_missing_object_does_not_stop_the_deletion_of_others():
    async def delete(names):
        for name in names:
            del world.objects[world.find(name)]

    world = World(0)
    world.objects, world.delete_async = {"a": "a", "b": "b"}, delete
    await Bucket("", world).delete(["a", "absent", "b"])
    assert not world.objects
    with pytest.raises(BucketError, match="does not exist"):
        await Bucket("", world).delete(["status code: 404 NoSuchBucket"])


def test_overwrite_has_no_copy_and_a_stalled_probe_is_replaced():
    async def main():
        client = Mock(put_async=Mock(side_effect=lambda *_, **__: asyncio.sleep(1e6)))
        client.get_range_async.side_effect = asyncio.Future(), FileNotFoundError()
        bucket = Bucket("", client)
        for request in bucket.put("sweeps", b"1", overwrites=True), bucket.check_available():
            with pytest.raises(BucketError, match="timed out"):
                await request
        await asyncio.sleep(7)
        await bucket.check_available()
        assert (client.put_async.call_count, bucket.requests["GET"]) == (1, 2)

    virtual_time.run(main())


def test_deletion_without_bulk_requests_repeats_only_the_failed_object(monkeypatch):
    monkeypatch.setenv("AWS_DISABLE_BULK_DELETE", "True")
    delete = AsyncMock(side_effect=[None, OSError("status code: 503"), None])
    virtual_time.run(Bucket("", Mock(delete_async=delete)).delete(["a", "b"]))
    assert [each.args[0] for each in delete.call_args_list] == [["a"], ["b"], ["b"]]
