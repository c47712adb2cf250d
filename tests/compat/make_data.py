"""Writes data with one version of wetware, for the tests of all later versions to read.

    python tests/compat/versions.py N tests/compat/make_data.py /tmp/data_vN

N is the format that you are adding: this script imports modules by their current paths. It fills the folder,
and packs it as `/tmp/data_vN.tar.xz`. Move the archive to `tests/compat/`. A store records its path, so write
the folder outside your home directory.

The archive contains:

- `raft/1`, `raft/2`: two of three members of a group, with snapshots, several segments and a membership
  change.
- `raft/joint`: a log with a replaced tail, whose snapshot has a joint membership with learners.
- `home`, `run`: a user's data and runtime directories, with account and cluster keys.
- `node`, `volume`: the directory of `ww start --data`, and files that a program wrote to its volume.
- `node/blobs` (since format 2): a directory, and half of another whose transfer was interrupted.
- `node/store` (since format 3): the node's store replica, and one that it has replaced.
- `work` (since format 4): another node's directory, with a secret, jobs, schedules and a service.
  Since format 5, it also has a registered function, and a job with durable capabilities.
- `deployed` (since format 6): a node's directory with tokens, templates, pauses, groups and the application
  `programs/shop`.
- `full` (since format 6): a node's directory whose store has opened its reserve, and that store's snapshot.
- `restricted` (since format 10): a node's directory that was moved, with a queue with account isolation, a
  sandbox without internet, and a deployment that has yet to prune.
- `skipped` (since format 11): a node's directory that was moved three times. The first skip of revisions is
  in its snapshot, the second is in its log, and the third is still due.
- `purged` (since format 11): a node's directory with two purged accounts, each with a pinned blob. The blob
  store has applied only the first purge.
- `run/routed` (since format 11): an address that a load balancer may still use.
- `versioned` (since format 12): an embedded node's directory, with work and templates that need 0.3, and the
  other records that `programs/write_versioned.py` lists.
- `typed` (since format 13): an embedded node's directory, with work, templates and sandboxes that need 0.4,
  and the other records that `programs/write_typed.py` lists.
- `durable` (since format 14): an embedded node's directory, with durable actors and a function's journal, as
  `programs/write_durable.py` lists.
- `retries` (since format 15): an embedded node's directory, with the retried jobs and the message that
  `programs/write_retries.py` lists.
- `pickles.json` (since format 13): pickles of public objects, from `programs/pickles.py`. It takes the names
  from the format's `interface_v*.json`, so collect that first.
- `cache`: one compiled program, of which only the name is valid.
- `sent`: messages and tokens, as bytes.
- `programs`: a C program and a Python program with a generated module, both from `ww build`.
- `modes.json`: the modes of all directories and files. The archive stores only the files' contents.
- `expected.json`: the contents of all the above, as read by the version that wrote them.

All keys and tokens in it were generated for these tests, and are used nowhere else.
"""

import asyncio
import contextlib
import hashlib
import json
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from importlib import import_module
from pathlib import Path
from unittest import mock

from versions import FORMATS, LOOPBACK, NodeProcess, environment, pack, run_program, with_clock_set_back, ww

import wetware
from wetware.capnp import Sealer, SturdyRefs, Vat, frame
from wetware.capnp.generate.__main__ import main as generate
from wetware.cluster.core.heartbeat import sign_heartbeat
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.kv import embedded
from wetware.kv.core import keyspace
from wetware.kv.core.entries import encode_snapshot_parts
from wetware.kv.core.transaction import Space, Transaction
from wetware.kv.replica_directory import ReplicaDirectory
from wetware.raft.core.messages import (
    Change,
    ChangeType,
    ConfChange,
    ConfState,
    Entry,
    EntryType,
    HardState,
    Message,
    MessageType,
    Snapshot,
    Transition,
)
from wetware.raft.log import DurableLog, LogConfig
from wetware.raft.node import Options, RaftNode
from wetware.raft.node.core.codec import encode_batch as encode_messages
from wetware.schema.raft_capnp import Raft
from wetware.schema.relay_capnp import Relay_Batch
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.incoming import IncomingBlob
from wetware.services.blobs.local_files import scan
from wetware.services.blobs.store import BlobStore
from wetware.services.pubsub.packed_messages import pack_messages
from wetware.services.pubsub.signed_batches import SIGNATURE_DOMAIN
from wetware.serving.routed_addresses import RoutedAddresses
from wetware.tokens.credentials import Credential
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.compiled_cache import CompiledCache
from wetware.work.core.records import RecordKey
from wetware.work.core.replicas import REPLICA_PREFIX
from wetware.work.endpoints import Endpoint, endpoint_key

TREE = Path(wetware.__file__).parents[2]
PROGRAMS = Path(__file__).parent / "programs"
SMALL = LogConfig(segment_size=4096)
UNLIMITED = 1 << 62


def content_of(log):
    """Return a log's contents as JSON. `test_stored_data.py` reads logs the same way."""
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


async def make_group(folder):
    """Run three members with 80 items, replace one with a fourth, and keep the logs of two."""
    options = Options(tick=0.05, snapshot_bytes=5000, keep_entries=20)
    nodes, vats = {}, {}

    async def start(number, founders=()):
        vat = vats[number] = Vat()

        async def find(other):
            return (await vat.connect_unix(f"{folder}/{other}.sock")).bootstrap(Raft)

        log = DurableLog.open(folder / str(number), SMALL)
        node = nodes[number] = RaftNode(number, find, store=log, founders=founders, options=options)
        vat.offer = node.capability
        await vat.listen_unix(f"{folder}/{number}.sock")
        await node.start()

    for number in (1, 2, 3):
        await start(number, (1, 2, 3))
    items = {b"key %d" % at: b"value %d " % at * 12 for at in range(80)}
    for key, value in list(items.items())[:60]:
        await nodes[1].put(key, value)
    await start(4)
    await nodes[1].add(4)
    await nodes[1].remove(3)
    for key, value in list(items.items())[60:]:
        await nodes[2].put(key, value)
    found = dict(await nodes[1].items())
    voters = list(nodes[1].status().voters)
    assert {key: bytes(value) for key, value in found.items()} == items
    for node in nodes.values():
        node.pause()
    for node in nodes.values():
        await node.stop()
    for vat in vats.values():
        await vat.close()
    return {
        "items": {key.decode(): value.decode() for key, value in items.items()},
        "voters": sorted(voters),
    }


def make_joint_log(folder):
    """Write a log with the remaining features: a joint membership and a replaced tail."""
    membership = ConfState((1, 2, 2**64 - 3), (3, 4), (5,), (4,), auto_leave=False)
    change = ConfChange((Change(ChangeType.ADD_LEARNER, 9),), Transition.JOINT_EXPLICIT, b"context")
    with DurableLog.open(folder, SMALL) as log:
        log.save(snapshot=Snapshot(40, 3, membership, b"state " * 20))
        log.save(HardState(3, 1, 40), [Entry(3, at, EntryType.NORMAL, b"lost") for at in range(41, 46)])
        tail = [
            Entry(5, 42, EntryType.CONF_CHANGE, change.encode()),
            Entry(5, 43, EntryType.NORMAL, b""),
            Entry(6, 44, EntryType.NORMAL, bytes(range(256))),
        ]
        log.save(HardState(6, 2**64 - 3, 42), tail)


def write_files(folder, word):
    """Create a directory with a file of two chunks, and an executable file."""
    folder.mkdir()
    (folder / "long").write_text(f"{word}\n" * 60_000)
    (folder / "run.sh").write_text(f"echo {word}\n")
    (folder / "run.sh").chmod(0o755)
    return folder


def make_store(env, address):
    """Write a store with every kind of log entry after a snapshot, and return its contents."""
    ww(env, "kv", "put", "colour", "blue")
    ww(env, "kv", "txn", "--expect", "colour=1", "--put", "size=4", "--put", "name/ü=anna")
    ww(env, "kv", "put", "gone", "x")
    ww(env, "kv", "put", "bytes", "-", stdin=bytes(range(256)))
    # starts from a snapshot of the old store
    before = json.loads(ww(env, "kv", "recover", "--json"))["store"]
    since = int(ww(env, "kv", "put", "gone", "y"))  # a watch cannot start before a recovery
    ww(env, "kv", "rm", "gone")
    ww(env, "kv", "put", "colour", "green")
    subprocess.run([sys.executable, PROGRAMS / "lease.py", address], env=env, check=True)
    items = json.loads(ww(env, "kv", "ls", "--json"))["items"]
    last = max(item["version"] for item in items)
    events = ww(env, "kv", "watch", "--since", str(since), "--count", "6", "--json").splitlines()
    changes = {"since": since, "events": list(map(json.loads, events))}
    return {"store": before, "last": last, "items": items, **changes}


def make_node(folder):
    """Write a user's files by running `ww start` with a cluster key, and a program with a volume."""
    env = environment(TREE, folder)
    key = folder / "home" / "cluster.key"
    ww(env, "cluster", "key", "create")
    ww(env, "cluster", "key", "rotate")
    words = ["--data", folder / "node", "--volume", f"kept={folder / 'volume'}"]
    words += ["--listen", "127.0.0.1:0", "--no-multicast"]
    (folder / "volume" / "empty").mkdir(parents=True)
    with NodeProcess(env, *words) as node, tempfile.TemporaryDirectory() as name:
        program = folder / "programs" / "guest.wasm"
        given = ["--volume", "kept:/data:rw", program, "write", "/data/note", "kept by a program\n"]
        ww(env, "cluster", "run", *given)
        data, half = write_files(Path(name, "data"), "data"), write_files(Path(name, "half"), "half")
        blob = ww(env, "blob", "put", "--name", "kept data", data).strip()
        store = make_store(env, node.address)
        assert node.stop() == 0
        peer = node.peer
        interrupted = scan(half)
        transfer = IncomingBlob(BlobStore(folder / "node" / "blobs"), interrupted.cid, interrupted.manifest)
        transfer.write(0, 1, interrupted.read_pieces(0, 1))
        transfer.close()
    shown = json.loads(ww(env, "cluster", "key", "show", "--json"))
    assert Path(shown["path"]) == key
    return {
        "peer": peer,
        "cluster keys": [(one["id"], one["key"]) for one in shown["keys"]],
        "blob": blob,
        "interrupted": [str(interrupted.cid), list(transfer.present_pieces)],
        "store": store,
    }


def make_work(folder):
    """Write the directory of a node that has unfinished work; return facts for `expected.json`."""
    with tempfile.TemporaryDirectory() as name:
        env = with_clock_set_back(environment(TREE, folder), Path(name))
        with NodeProcess(env, "--data", folder / "work", *LOOPBACK) as node:
            facts = json.loads(run_program(env, "write_work.py"))
            assert node.stop() == 0
    return facts


def make_deployed(folder):
    """Write the directory of a node with tokens, templates and an application; return facts about them."""
    with tempfile.TemporaryDirectory() as name:
        env = with_clock_set_back(environment(TREE, folder), Path(name))
        with NodeProcess(env, "--data", folder / "deployed", *LOOPBACK) as node:
            account = ww(env, "whoami", "--id").strip()
            tokens = {
                token: json.loads(ww(env, "token", "create", token, "--json", *words))
                for token, words in {"own": ["--account", account], "other": [], "revoked": []}.items()
            }
            ww(env, "token", "revoke", "revoked")
            run_program(env, "write_deployed.py")
            private = Path(name, "private.toml")
            private.write_text(f'accounts = ["{account}"]\nsecrets = {{ TOKEN = "mail" }}\n')
            ww(env, "template", "set", "private", private)
            ww(env, "template", "set", "small", PROGRAMS / "small.toml")
            ww(env, "apply", PROGRAMS / "shop" / "app.toml")
            assert node.stop() == 0
    access = Credential.parse(tokens["own"]["token"]).access_token("0" * 20)
    return {"tokens": tokens, "access token": access}


def make_restricted(folder):
    """Write the directory of a node that was moved and has restricted work; return facts about that work."""
    env = environment(TREE, folder)
    with NodeProcess(env, "--data", folder / "unmoved", *LOOPBACK) as node:
        ww(env, "template", "set", "small", PROGRAMS / "small.toml")
        assert node.stop() == 0
    (folder / "unmoved").rename(folder / "restricted")
    with NodeProcess(env, "--data", folder / "restricted", *LOOPBACK) as node:
        facts = json.loads(run_program(env, "write_restricted.py"))
        assert node.stop() == 0
    return facts


async def make_skipped(folder):
    """Move a node's directory three times, and write before each move; return the versions of the writes."""
    place, versions = folder / "never moved", {}
    async with wetware.Node(data=place) as node:
        versions["original"] = await node.store.put("original", "")

    place = place.rename(folder / "moved once")
    with mock.patch.object(embedded, "Options", partial(Options, snapshot_bytes=1000)):
        async with asyncio.timeout(60), wetware.Node(data=place) as node:
            versions["in the snapshot"] = await node.store.put("in the snapshot", bytes(1000))
            status = node.features.kv.store.own.engine.node.status
            while status().snapshot_index < status().applied:  # noqa: ASYNC110 - no event reports it
                await asyncio.sleep(0.05)

    place = place.rename(folder / "moved twice")
    async with wetware.Node(data=place) as node:
        versions["in the log"] = await node.store.put("in the log", "")

    directory = ReplicaDirectory(place.rename(folder / "skipped"))
    assert directory.record_place()  # as a node does that stops before its first request
    return {"versions": versions}


async def make_purged(folder):
    """Write the directory of a node that has missed one of two purges; return the accounts and blobs."""
    env, data = environment(TREE, folder), folder / "purged"
    applied, missed = sorted(str(NodeKey(bytes([seed]) * 32).peer) for seed in (1, 2))
    with NodeProcess(env, "--data", data, *LOOPBACK) as node:
        for account in applied, missed:
            ww(env, "account", "purge", "--yes", account)
        assert node.stop() == 0
    mark = data / "blobs" / "purged" / missed
    facts = {"applied": applied, "missed": missed, "time": mark.read_text(), "blobs": {}}
    mark.unlink()
    async with wetware.Node(blob_dir=data / "blobs") as node:
        blobs = (await node.guests.blobs.ensure_open()).store
        for account in applied, missed:
            cid = await node.blobs.put(account.encode(), pin=False)
            blobs.add_hold_within_limit(cid, Hold(account, "pin", private=True))
            facts["blobs"][account] = cid.hex
    return facts


async def make_route(runtime):
    """Publish an address; return its endpoint's record, which would end with the lease of its node."""
    routed, endpoint = RoutedAddresses(), Endpoint("ada", "web", "http://127.0.0.1:9")
    routed.share_through(runtime)
    with routed.published(Address("127.0.0.1", 9), endpoint.account):
        key = endpoint_key(RecordKey("work/ada/web/", REPLICA_PREFIX, "0"), 7)
        return {key: endpoint.content().hex()}


async def make_full_store(folder, limit=16_000):
    """Fill a store that has a small limit, and then its reserve. The log also has the refused writes."""
    with mock.patch.object(keyspace, "MAX_STORE_BYTES", limit), tempfile.TemporaryDirectory() as scratch:
        async with (
            asyncio.timeout(60),
            wetware.Node(data=folder) as node,
            wetware.Cluster(node, key=ephemeral_key(), runtime=RuntimeDirectory(Path(scratch, "run"))),
        ):
            await node.store.put("data", bytes(limit - 1000))
            store = node.features.kv.store
            while not store.own.engine.keyspace.has_reserve:  # noqa: ASYNC110 - no event reports it
                await asyncio.sleep(0.05)
            for space in Space:
                for size in (3000, 900):
                    with contextlib.suppress(LimitError):
                        await store.commit(
                            Transaction(puts={f"{space.name} {size}": bytes(size)}, space=space)
                        )
            state = store.own.engine.keyspace
            (folder / "snapshot").write_bytes(b"".join(encode_snapshot_parts(state.state())))
            items = [[item.key, len(item.value), item.version] for item in state.items()]
            return {"limit": limit, "size": state.size, "items": items}


def make_programs(folder):
    """Build a C program and a Python program from their sources in `programs`."""
    env = environment(TREE, folder)
    folder.mkdir()
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        for source in PROGRAMS.iterdir():
            (shutil.copytree if source.is_dir() else shutil.copy)(source, scratch / source.name)
        (scratch / "guest").mkdir()
        shutil.copy(TREE / "src/wetware/cli/templates/c/session.h.txt", scratch / "guest" / "session.h")
        (scratch / "guest.c").rename(scratch / "guest" / "guest.c")
        assert generate([str(scratch / "shapes.capnp"), "-o", str(scratch / "app")]) == 0
        ww(env, "build", scratch / "guest", "--output", folder / "guest.wasm")
        ww(env, "build", scratch / "app", "--output", folder / "app.pyz")
    return {path.name: str(Cid.of(path.read_bytes())) for path in sorted(folder.iterdir())}


def make_typed(folder):
    """Write the directory of a node with records that need 0.4; return facts about them."""
    with tempfile.TemporaryDirectory() as name:
        env = with_clock_set_back(environment(TREE, folder), Path(name))
        return json.loads(run_program(env, "write_typed.py", folder))


def make_durable(folder):
    """Write the directory of a node with durable actors and a journal; return facts about them."""
    with tempfile.TemporaryDirectory() as name:
        env = with_clock_set_back(environment(TREE, folder), Path(name))
        return json.loads(run_program(env, "write_durable.py", folder))


def make_pickles(path):
    """Write pickles of the public objects."""
    interface = Path(__file__).with_name(f"interface_v{max(FORMATS)}.json")
    with tempfile.TemporaryDirectory() as name:
        path.write_text(run_program(environment(TREE, Path(name)), "pickles.py", "write", interface))


def make_sent(folder):
    """Write messages and tokens, using known keys."""
    folder.mkdir()
    key = NodeKey(bytes(range(32)))
    ring = KeyRing([ClusterKey(bytes(range(32, 64)))])
    beat = sign_heartbeat(
        key, epoch=7, seq=8, ttl=5000, server=9, host="anna", meta=["disk=big", "ww.load=2"], lag=1
    )
    (folder / "heartbeat").write_bytes(beat.signed)
    (folder / "sealed").write_bytes(ring.seal("gossip/ww", b"content", bytes(24)))
    sizes, contents = pack_messages((b"one", b"", b"three"))
    payload = bytes(frame(Relay_Batch.new(topic="news", stream=5, first=6, sizes=sizes, contents=contents)))
    signature = key.sign(SIGNATURE_DOMAIN, payload)
    (folder / "batch").write_bytes(signature + payload)
    refs = SturdyRefs(Sealer(bytes(range(64, 96))), restore=lambda _: None)
    (folder / "sturdy").write_bytes(refs.save(b"inbox/7").reveal())
    message = Message(
        MessageType.APP, to=2, from_=1, term=3, log_term=2, index=9, commit=8,
        entries=(Entry(3, 10, EntryType.NORMAL, b"data"),),
    )  # fmt: skip
    (folder / "raft").write_bytes(encode_messages([message]))
    sys.path.insert(0, str(folder.parent / "programs" / "app.pyz"))
    shapes = import_module("shapes_capnp")
    shape = shapes.Shape.new(
        name="star", colour=shapes.Colour.BLUE, points=[{"x": 1}, {"x": 2, "y": 3}], weights=[0.5, -1.0],
        flags=[True, False, True], names=["a", "ü"], raw=b"raw", sides=[1, 2, 65535],
        place={"at": {"x": 7, "y": 8}, "layer": 9}, boxed={"content": {"x": 4, "y": 5}, "label": "box"},
    )  # fmt: skip
    (folder / "shape").write_bytes(frame(shape))
    return {"peer": str(key.peer)}


def main(folder):
    """Write all data, replacing the folder's contents and the archive beside it."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    expected = {"programs": make_programs(folder / "programs")}
    expected["node"] = make_node(folder)
    expected["work"] = make_work(folder)
    expected["deployed"] = make_deployed(folder)
    expected["restricted"] = make_restricted(folder)
    expected["skipped"] = asyncio.run(make_skipped(folder))
    expected["purged"] = asyncio.run(make_purged(folder))
    expected["versioned"] = json.loads(run_program(environment(TREE, folder), "write_versioned.py", folder))
    expected["typed"] = make_typed(folder)
    expected["durable"] = make_durable(folder)
    run_program(environment(TREE, folder), "write_retries.py", folder)
    make_pickles(folder / "pickles.json")
    expected["endpoints"] = asyncio.run(make_route(folder / "run"))
    expected["full"] = asyncio.run(make_full_store(folder / "full"))
    (folder / "raft").mkdir()
    with tempfile.TemporaryDirectory() as name:
        expected["group"] = asyncio.run(make_group(Path(name)))
        for number in ("1", "2"):
            shutil.copytree(Path(name, number), folder / "raft" / number)
    make_joint_log(folder / "raft" / "joint")
    expected["logs"] = {}
    for path in sorted((folder / "raft").iterdir()):
        with DurableLog.open(path, SMALL) as log:
            expected["logs"][path.name] = content_of(log)
    expected["sent"] = make_sent(folder / "sent")
    assert CompiledCache(folder / "cache" / "compiled").store("0" * 64, b"no native code")
    modes = {
        str(path.relative_to(folder)): f"{path.stat().st_mode & 0o777:o}" + ("/" if path.is_dir() else "")
        for path in sorted(folder.rglob("*"))
    }
    (folder / "modes.json").write_text(json.dumps(modes, indent=1) + "\n")
    (folder / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")
    (archive := folder.with_name(f"{folder.name}.tar.xz")).unlink(missing_ok=True)
    pack(folder, archive)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
