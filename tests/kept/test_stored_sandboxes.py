"""The records and saved states of kept sandboxes: their format, their damage, and the space they take."""

import asyncio
import errno
import gc
import json
import weakref

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT
from waiting import until

from wetware.base.system.secret_files import write_private
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.kept.node.index import SandboxIndex
from wetware.kept.node.ledger import Address, Record
from wetware.kept.records import new_id
from wetware.kv.core import keyspace
from wetware.kv.core.transaction import Transaction
from wetware.sandbox.snapshots.session_store import SessionStore
from wetware.services.blobs import incoming
from wetware.services.blobs.usage import AccountUsage

pytestmark = PYTHON_GUESTS

FIRST_FORMAT = (
    b'{"template":"t","env":{"A":"a"},"metadata":{"k":"v"},"timeout":300,"on_timeout":"pause","idle":null,'
    b'"created":1.5,"name":"","expires":301.5,"saved":2.5,"paused":false,"running":true,"memory":1024,'
    b'"snippets":3,"notice":""}'
)
"""Stores hold such records: never change this sample."""


def record_with(**changes):
    return json.dumps(json.loads(FIRST_FORMAT) | changes).encode()


def test_stored_records_keys_and_ids_keep_their_format():
    record, address = Record.decode(FIRST_FORMAT), Address("ada", new_id("ada", "keep", "s"))
    assert json.loads(record.encode()).items() >= json.loads(FIRST_FORMAT).items()
    assert [address.record, address.state, address.holder] == [
        f"kept/{kind}/ada/20a08c5f219d6d2690c0" for kind in ("record", "state", "holder")
    ]


def test_rewritten_record_keeps_the_fields_of_a_later_version():
    written = Record.decode(record_with(region=["eu"])).as_paused().encode()
    assert (
        json.loads(written).items() >= json.loads(record_with(region=["eu"], paused=True, expires=0)).items()
    )


@pytest.mark.parametrize(
    "change", [{"expires": "x"}, {"saved": 1e300}, {"created": float("nan")}, {"env": 1}, {"notice": None}]
)
def test_record_with_an_invalid_field_is_refused(change):
    with pytest.raises(LocalError):
        Record.decode(record_with(**change))


@pytest.mark.slow
async def test_damaged_sandbox_can_be_listed_and_killed_and_affects_no_other(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        boxes, address = await sandboxes_of(cluster), Address(str(cluster.keys["ada"].peer), "0" * 20)
        await cluster.kept[0].keeper().ledger.store.put(address.record, record_with(expires="x"))
        other, blobs = await new_sandbox(boxes, "x = 1"), await cluster.blob_store()
        assert ["damaged" in each.notice for each in await boxes.list()] == [True, False]
        with pytest.raises(RemoteError, match="damaged"):
            await boxes[address.id].run("1")
        await other.pause()
        blobs.remove(*blobs.cids())
        with pytest.raises(BrokenError, match="cannot load the sandbox's saved state"):
            await other.run("x")
        await asyncio.gather(boxes[address.id].kill(), other.kill())
        assert await boxes.list() == []


@pytest.mark.slow
async def test_replaced_saves_leave_every_node_without_a_scan(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.kv.named_blobs.SCAN_INTERVAL_SECONDS", 3600)
    async with kept_cluster(tmp_path, 2) as cluster:
        await new_sandbox(await sandboxes_of(cluster))  # so that the replica follows the records
        box, replica = await new_sandbox(await sandboxes_of(cluster, number=1)), await cluster.blob_store()
        for number in range(3):
            await box.run(f"x = {number}")
            await box.pause()
        await until(lambda: replica.session_count() == 1)
        assert (await (await sandboxes_of(cluster))[box.id].run("x")).value == 2
        await box.kill()
        await until(lambda: not any(replica.usage().values()))


def test_event_from_before_the_listing_does_not_release_the_current_save():
    index, key = SandboxIndex(None, None, None), Address("ada", "0").state
    for cid, version in (b"current", 5), (b"older", 4), (b"current", 5):
        index._apply_state(key, cid, version)
    assert index.replaced.empty()
    index._apply_state(key, None, 6)
    assert index.replaced.get_nowait() == ("current", "ada")


@pytest.mark.slow
async def test_sandbox_that_cannot_be_saved_keeps_its_state(tmp_path, monkeypatch):
    def full_disk(*_, **__):
        raise OSError(errno.ENOSPC, "No space left on device")

    async with kept_cluster(tmp_path, ada=f'{TENANT}\nlimits = {{ blobs = "1GiB" }}') as cluster:
        boxes = await sandboxes_of(cluster)
        box = await new_sandbox(boxes, "x = 1")
        await box.save()
        await box.run("x = 2")
        with monkeypatch.context() as patch:
            patch.setattr(SessionStore, "_make_blob", full_disk)
            for request in box.pause, box.fork:
                with pytest.raises(BrokenError, match="No space left"):
                    await request()
        with monkeypatch.context() as patch:
            patch.setattr(
                incoming, "write_private", lambda *_, **how: write_private(tmp_path / "no/f", b"", **how)
            )
            with pytest.raises(BrokenError, match=r"^cannot save the sandbox: [^/]*$"):  # no path of the node
                await box.pause()
        usage = AccountUsage(size=1 << 30)
        monkeypatch.setattr(AccountUsage, "additional_bytes", lambda *_: 1)
        monkeypatch.setattr((await cluster.blob_store()).accounts, "for_account", lambda _: usage)
        await box.save()  # a full quota allows a replacement
        await box.run("x += 1")
        usage.size = 2 << 30
        with pytest.raises(LimitError, match="of blobs"):  # but no growth without end, in small steps
            await box.pause()
        assert ((await box.run("x")).value, len(await boxes.list())) == (3, 1)
        assert box.notice.startswith("The sandbox cannot be saved")


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_sleeping_sandbox_frees_its_state_without_a_garbage_collection(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box = await new_sandbox(await sandboxes_of(cluster), "open('f', 'w').write('x')")
        await box.pause()
        await box.files.read("f")
        fiber = cluster.nodes[0].find(cluster.nodes[0].ps()[0].pid).fiber
        held = [weakref.ref(fiber.program.state.source)]
        held += [weakref.ref(fiber._code.recipe)] if isolation == "process" else []
        gc.disable()
        try:
            await box.pause()
            await until(lambda: not any(each() for each in held))
        finally:
            gc.enable()


@pytest.mark.slow
async def test_full_store_saves_and_wakes_sandboxes_but_accepts_no_new_one(tmp_path, monkeypatch):
    async with kept_cluster(tmp_path) as cluster:
        sandboxes, store = await sandboxes_of(cluster), cluster.nodes[0].features.kv.store
        box = await new_sandbox(sandboxes, "x = 7")
        await store.commit(Transaction(puts={"a": bytes(100_000)}))
        await store.own.engine.open_reserve()
        monkeypatch.setattr(keyspace, "MAX_STORE_BYTES", 100_000)
        assert await box.pause()
        assert ((await box.run("x")).value, box.notice) == (7, "")
        with pytest.raises(LimitError, match="the store is full"):
            await new_sandbox(sandboxes)
