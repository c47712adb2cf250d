"""Logs, keys, directories, blobs, messages and tokens written by earlier versions are read completely.

`make_data.py` wrote the `data_v*` archives with the commits in `versions.FORMATS`. `expected.json` lists
their contents.
"""

import base64
import contextlib
import hashlib
import json

import pytest
from versions import FORMATS, LATEST_FIRST, ROOT, NodeProcess, environment, recorded, restore, ww

from wetware import Node
from wetware.capnp.rpc.sturdy import Sealer, SturdyRef, SturdyRefs
from wetware.capnp.rpc.vat import Vat
from wetware.cluster.core.heartbeat import read_heartbeat
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.keys.key_file import load_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.kv.replica_directory import ReplicaDirectory
from wetware.raft.core.messages import Entry, EntryType, HardState, MessageType
from wetware.raft.log import DurableLog, LogConfig
from wetware.raft.node import Options, RaftNode
from wetware.raft.node.core.codec import decode_batch as decode_messages
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.raft_capnp import Raft
from wetware.services.blobs.core.manifest import Manifest
from wetware.services.blobs.incoming import IncomingBlob
from wetware.services.blobs.store import BlobStore
from wetware.services.pubsub.signed_batches import decode_batch
from wetware.wasm.binary.cid import Cid

SMALL = LogConfig(segment_size=4096)
UNLIMITED = 1 << 62


@pytest.fixture(params=FORMATS)
def written(request):
    """Provide the data folder of an earlier version."""
    return recorded(request.param)


@pytest.fixture
def expected(written):
    """Provide its expected contents."""
    return json.loads((written / "expected.json").read_text(encoding="utf-8"))


@pytest.fixture
def stored(written, tmp_path):
    """Provide a copy of the files, with their modes and empty directories restored."""
    restore(written, tmp_path)
    return tmp_path


def content_of(log):
    """Return a log's contents in the format of `expected.json`."""
    state, membership = log.initial_state()
    snapshot = log.snapshot()
    entries = log.entries(log.first_index(), log.last_index() + 1, UNLIMITED)
    return {
        "state": list(state),
        "membership": [*map(list, membership[:4]), membership.auto_leave],
        "snapshot": [snapshot.index, snapshot.term, hashlib.sha256(snapshot.data).hexdigest()],
        "entries": [
            [one.index, one.term, one.type.name, hashlib.sha256(one.data).hexdigest()[:16]] for one in entries
        ],
    }


@pytest.mark.parametrize("name", ["1", "2", "joint"])
def test_old_raft_log_opens_completely_and_accepts_appends(stored, expected, name):
    with DurableLog.open(stored / "raft" / name, SMALL) as log:
        assert log.cut == 0
        assert content_of(log) == expected["logs"][name]
        state, _ = log.initial_state()
        more = Entry(state.term, log.last_index() + 1, EntryType.NORMAL, b"written today")
        log.save(HardState(state.term, state.vote, more.index), [more])
    with DurableLog.open(stored / "raft" / name, SMALL) as log:
        *before, last = content_of(log)["entries"]
        assert before == expected["logs"][name]["entries"]
        assert last[0] == log.initial_state()[0].commit == more.index


@contextlib.asynccontextmanager
async def member(folder, number):
    """Start a member of the group from its stored log."""

    async def find(other):
        return (await vat.connect_unix(str(folder / f"{other}.sock"))).bootstrap(Raft)

    log = DurableLog.open(folder / "raft" / str(number), SMALL)
    node = RaftNode(number, find, store=log, options=Options(timeout=60.0))
    async with Vat(node.capability) as vat:
        await vat.listen_unix(str(folder / f"{number}.sock"))
        await node.start()
        try:
            yield node
        finally:
            node.pause()  # skips the leadership transfer
            await node.stop()


@pytest.mark.slow
async def test_raft_members_resume_from_logs_written_by_an_earlier_version(stored, expected):
    """Two of three members are a majority, so they elect a leader and have all items."""
    async with member(stored, 1) as first, member(stored, 2) as second:
        for node in (first, second):
            items = {key.decode(): bytes(value).decode() for key, value in await node.items()}
            assert items == expected["group"]["items"]
            assert sorted(node.status().voters) == expected["group"]["voters"]
        await first.put(b"new", b"item")
        assert await second.get(b"new") == b"item"


@pytest.mark.slow
def test_old_key_files_are_read(stored, expected):
    keys = expected["node"]["cluster keys"]
    assert str(load_key(stored / "node" / "node.key").peer) == expected["node"]["peer"]
    assert load_key(stored / "home" / "account.key")
    assert [[key.id.hex(), key.show()] for key in load_ring(stored / "home" / "cluster.key").keys] == keys
    secret = (stored / "run" / "runtime.key").read_bytes()
    assert RuntimeDirectory(stored / "run").key() == ClusterKey(secret)


@pytest.mark.slow
def test_node_starts_from_an_old_data_directory(stored, expected):
    """The peer id, blobs, cluster key, account and volume files are all preserved."""
    env = environment(ROOT, stored)
    words = ["--data", stored / "node", "--volume", f"kept={stored / 'volume'}"]
    account = (stored / "home" / "account.key").read_bytes()
    with NodeProcess(env, *words, "--listen", "127.0.0.1:0", "--no-multicast") as node:
        assert node.peer == expected["node"]["peer"]
        assert node.event("started")["cluster_key"] == expected["node"]["cluster keys"][0][0]
        given = ["--volume", "kept:/data", stored / "programs" / "guest.wasm", "show", "/data/note"]
        assert ww(env, "cluster", "run", *given) == "kept by a program\n"
        if "blob" in expected["node"]:
            [blob] = json.loads(ww(env, "blob", "ls", "--json"))["blobs"]
            assert (blob["cid"], blob["name"], blob["pinned"]) == (
                expected["node"]["blob"],
                "kept data",
                True,
            )
            ww(env, "blob", "get", "kept data", stored / "copy")
            assert (stored / "copy" / "long").read_text() == "data\n" * 60_000
            assert (stored / "copy" / "run.sh").stat().st_mode & 0o111
        assert node.stop() == 0
    assert (stored / "home" / "account.key").read_bytes() == account


async def test_store_written_by_an_earlier_version_keeps_its_items_and_their_history(stored, expected):
    """This includes events from before the snapshot. New leases get new numbers."""
    if "store" not in expected["node"]:
        pytest.skip("the earlier version has no store")
    kept = expected["node"]["store"]
    items = [(item["key"], value_of(item), item["version"]) for item in kept["items"]]
    events = [(event["key"], value_of(event), event["version"]) for event in kept["events"]]
    for turn in range(2):  # the second start reads what the current version wrote
        async with (
            Node(data=stored / "node") as node,
            contextlib.aclosing(node.store.watch(since=kept.get("since", 0))) as watch,
        ):
            assert [item[:3] async for item in node.store.items()] == items
            assert [await anext(watch) for _ in events] == events
            async with node.store.lease() as lease:
                assert lease.number > events[-1][-1]
            version = await node.store.put("new", str(turn))
            items = sorted([*(item for item in items if item[0] != "new"), ("new", b"%d" % turn, version)])
            events.append(("new", b"%d" % turn, version))
    assert ReplicaDirectory(stored / "node").identity().store == kept["store"]


def value_of(told):
    """Return the value in the JSON of an item or event, or None for a deletion."""
    if "base64" in told:
        return base64.b64decode(told["base64"])
    return None if "deleted" in told else told["value"].encode()


@pytest.mark.slow
def test_blob_transfer_left_unfinished_by_an_earlier_version_keeps_its_chunks(stored, expected):
    """Chunks that were already received are not fetched again."""
    if "interrupted" not in expected["node"]:
        pytest.skip("the earlier version has no blobs")
    cid, here = expected["node"]["interrupted"]
    store = BlobStore(stored / "node" / "blobs")
    [(found, folder)] = store.incoming_manifests()
    assert str(found) == cid
    with contextlib.closing(
        IncomingBlob(store, found, Manifest.parse((folder / "manifest").read_bytes()))
    ) as rest:
        assert list(rest.present_pieces) == here
        assert set(here) == {0, 1}


@pytest.mark.slow
@pytest.mark.parametrize("written", LATEST_FIRST, indirect=True)
def test_native_code_cached_by_another_version_is_recompiled(stored):
    cache = stored / "cache" / "compiled"
    [stub] = cache.glob("*.cwasm")
    env = environment(ROOT, stored, WW_CACHE=str(stored / "cache"))
    hello = ROOT / "examples" / "hello.wat"
    assert ww(env, "run", hello) == "hello, world\n"
    made = {*cache.glob("*.cwasm")} - {stub}
    assert made
    for each in made:
        each.write_bytes(stub.read_bytes())
    assert ww(env, "run", hello) == "hello, world\n"
    assert all(each.stat().st_size > stub.stat().st_size for each in made)


def test_old_wire_messages_are_read(written, expected):
    key, ring = NodeKey(bytes(range(32))), KeyRing([ClusterKey(bytes(range(32, 64)))])
    sent = {path.name: path.read_bytes() for path in (written / "sent").iterdir()}
    assert str(key.peer) == expected["sent"]["peer"]
    beat = read_heartbeat(sent["heartbeat"]).verify()
    assert (beat.peer, beat.version, beat.ttl, beat.server, beat.lag) == (key.peer, (7, 8), 5000, 9, 1)
    assert (beat.host, beat.meta) == ("anna", ("disk=big", "ww.load=2"))
    assert ring.open("gossip/ww", sent["sealed"]) == b"content"
    batch = decode_batch(key.peer, sent["batch"][64:], sent["batch"][:64])
    assert (batch.topic, batch.stream, batch.first) == ("news", 5, 6)
    assert batch.messages == (b"one", b"", b"three")
    [message] = decode_messages(sent["raft"], 2, 1)
    assert (message.type, message.term, message.index, message.commit) == (MessageType.APP, 3, 9, 8)
    assert [tuple(entry) for entry in message.entries] == [(3, 10, EntryType.NORMAL, b"data")]


class Inbox(CapStore.Server):
    async def set(self, *, id, cap, context): ...  # noqa: A002 - the schema's name
    async def get(self, *, id, context): ...  # noqa: A002 - as above


async def test_sturdy_reference_saved_by_an_earlier_version_is_restored(written):
    kept = {b"inbox/7": Inbox()}
    refs = SturdyRefs(Sealer(bytes(range(64, 96))), restore=kept.get)
    assert refs.restore(SturdyRef((written / "sent" / "sturdy").read_bytes()))


def test_programs_keep_their_cids(written, expected):
    found = {path.name: str(Cid.of(path.read_bytes())) for path in (written / "programs").iterdir()}
    assert found == expected["programs"]
