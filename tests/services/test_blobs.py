"""A node's blobs as capabilities, and their access control."""

import asyncio
import os

import pytest
from blob_files import read_files, write_files
from blob_nodes import blob_nodes
from memory_cluster import until

from wetware.cluster.core.policy import AccountLimits, Grant, Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.services.blobs import blobs_of, server
from wetware.services.blobs.core.blob_cid import BlobCid

FILES = {"a": os.urandom(3_000_000), "b/c": b"some"}


@pytest.fixture
def data(tmp_path):
    return write_files(tmp_path / "data", FILES)


@pytest.mark.slow
async def test_blob_round_trips_between_nodes(tmp_path, data):
    async with blob_nodes(tmp_path, 2) as world:
        one, two = [blobs_of((await world.client(number)).session) for number in range(2)]
        told = []
        cid = await one.put(data, on_progress=lambda *how: told.append(how))
        assert told[-1] == (3_000_004, 3_000_004)
        await two.fetch(str(cid), pin=True, name="mine")
        await two.save(cid, tmp_path / "copy")
        assert read_files(tmp_path / "copy") == FILES
        assert await two.read(cid, "a", offset=5, size=10) == FILES["a"][5:15]
        assert await two.read(cid, "a") == FILES["a"]
        assert await two.read(cid, "b/c", offset=9) == b""
        assert [(blob.name, blob.pinned, blob.files) for blob in await two.list()] == [("mine", True, 2)]
        small = await one.put(b"hello\n", name="greeting", pin=False)
        assert await one.read(small) == b"hello\n"
        assert {blob.name for blob in await one.list()} == {"data", ""}
        await one.pin(small, "greeting")
        assert await one.unpin(small)
        assert await one.remove(small)
        assert not await one.remove(small)
        for question in (one.read(small), one.pin(small), one.fetch(small), one.read(cid, "nix")):
            with pytest.raises(RemoteError):
                await question


async def test_handle_can_be_restricted_but_not_widened(tmp_path, data):
    async with blob_nodes(tmp_path, 1) as world:
        whole = world.nodes[0].blobs
        cid, other = await whole.put(data), await whole.put(b"other")
        reading, one = await whole.read_only(), await whole.only(cid)
        assert await reading.read(other) == b"other"
        assert await one.read(cid, "b/c") == b"some"
        assert await one.directory(cid)
        assert [bytes(blob.cid) for blob in await one.list()] == [cid.binary]
        for handle in (reading, one, await one.read_only()):
            calls = (
                handle.put(b"x"),
                handle.pin(cid),
                handle.unpin(cid),
                handle.remove(cid),
                handle.fetch(cid),
            )
            for call in calls:
                with pytest.raises(RemoteError, match="read-only"):
                    await call
        for call in (one.read(other), one.only(other), one.directory(other)):
            with pytest.raises(RemoteError, match="restricted to the blob"):
                await call
        missing = BlobCid.parse("z22FzFvWZQ5e1YzyswAwRwEyNYGWsvXDbm9mdpGcmNsYGGS25Fasbc")
        with pytest.raises(RemoteError, match="read-only"):
            await reading.directory(missing)


async def test_policy_controls_blob_access(tmp_path):
    anna, bert = ephemeral_key(), ephemeral_key()
    accounts = {anna.peer: Grant(frozenset({"blobs"})), bert.peer: Grant(frozenset({"blobs:read"}))}
    async with blob_nodes(tmp_path, 1, policy=Policy("allow", Grant(), accounts)) as world:
        annas = blobs_of((await world.client(key=anna)).session)
        berts = blobs_of((await world.client(key=bert)).session)
        cid = await annas.put(b"for all")
        assert await berts.read(cid) == b"for all"
        with pytest.raises(RemoteError, match="read-only"):
            await berts.put(b"x")
        with pytest.raises(LocalError, match="must grant 'blobs'"):
            blobs_of((await world.client()).session)
        world.nodes[0].guests.revoke(str(anna.peer), "anna has left")
        for call in (annas.read(cid), annas.put(b"x"), annas.list()):
            with pytest.raises(RemoteError, match="anna has left"):
                await call
        assert await berts.read(cid) == b"for all"


@pytest.mark.slow
async def test_saved_sessions_of_other_accounts_are_unreadable(tmp_path):
    """An account that knows a session's CID can make nodes store it, but cannot read it anywhere."""
    saved = {"session.json": b"{}", "interpreter.image": b"image", "pages/0": b"password"}
    async with blob_nodes(tmp_path, 2) as world:
        cid = await world.nodes[0].blobs.put(write_files(tmp_path / "saved", saved))
        for number in range(2):
            other = blobs_of((await world.client(number)).session)
            await other.fetch(cid, pin=True, name="mine")
            await other.fetch(cid)
            assert await other.list() == []
            calls = (
                other.read(cid, "pages/0"),
                other.directory(cid),
                other.save(cid, tmp_path / "copy"),
                other.pin(cid),
                other.unpin(cid),
                other.remove(cid),
                (await other.only(cid)).read(cid, "pages/0"),
                other.capability.pieces(cid=cid.binary, first=0, count=1),
                other.capability.held(cid=cid.binary),
            )
            for call in calls:
                with pytest.raises(WetwareError, match=r"is not on this node|does not have it"):
                    await call
            assert await world.nodes[number].blobs.read(cid, "pages/0") == b"password"


@pytest.mark.slow
async def test_number_of_open_blob_handles_is_limited_per_account(tmp_path, data, monkeypatch):
    monkeypatch.setitem(server._ACCOUNT_LIMITS, server._UPLOAD_QUOTA, 2)
    monkeypatch.setitem(server._ACCOUNT_LIMITS, server._DIRECTORY_QUOTA, 2)
    async with blob_nodes(tmp_path, 1) as world:
        anna, bert = [blobs_of((await world.client()).session) for _ in range(2)]
        cid = await anna.put(data)
        for hold in (anna.capability.upload, lambda: anna.directory(cid)):
            held = [await hold() for _ in range(2)]
            with pytest.raises(RemoteError, match=r"this node's quota of .* is used up"):
                await hold()
            held.clear()
            await until(lambda: not any(world.nodes[0].guests.blobs._quotas.node.used.values()))
            await hold()
        # Sources that never respond.
        hanging = [
            asyncio.ensure_future(anna.capability.fetch(cid=other, source=Hanging())) for other in OTHERS
        ]
        await asyncio.sleep(0)
        await bert.put(write_files(tmp_path / "other", {"x": b"x"}))
        for waiting in hanging:
            waiting.cancel()


@pytest.mark.slow
async def test_pinned_bytes_are_limited_per_account(tmp_path, data):
    policy = Policy("allow", Grant(everything=True, limits=AccountLimits(blobs=3_500_000)))
    async with blob_nodes(tmp_path, 1, policy=policy) as world:
        key = ephemeral_key()
        anna, again, bert = [blobs_of((await world.client(0, who)).session) for who in (key, key, None)]
        cid = await anna.put(data)
        large = write_files(tmp_path / "large", {"x": os.urandom(600_000)})
        (tmp_path / "small").write_bytes(bytes(100_000))
        with pytest.raises(
            RemoteError, match=r"your account uses .* MiB, and this blob would add .* KiB: unpin or remove"
        ):
            await again.put(large)
        assert [bytes(blob.cid) for blob in await anna.list()] == [
            cid.binary
        ]  # it was refused before the transfer
        await anna.put(tmp_path / "small")
        await anna.put(data)  # existing content counts once
        other = await bert.put(large)
        with pytest.raises(RemoteError, match="unpin or remove"):
            await anna.pin(other)
        await again.unpin(cid)
        await anna.pin(other)


class Hanging(BlobSource_Server):
    """A source that claims to have a blob, and never responds."""

    async def held(self, *, cid, context):
        return {"all": True}

    async def manifest(self, *, cid, context):
        await asyncio.Event().wait()

    async def pieces(self, *, cid, first, count, context):
        raise NotImplementedError


OTHERS = [BlobCid.of(bytes([number])).binary for number in range(8)]


async def test_calls_fail_while_the_store_directory_is_unusable_and_succeed_after_a_repair(tmp_path):
    async with blob_nodes(tmp_path, 1) as world:
        (tmp_path / "blobs0").rmdir()
        (tmp_path / "blobs0").write_bytes(b"")
        with pytest.raises(WetwareError):
            await world.nodes[0].blobs.list()
        (tmp_path / "blobs0").unlink()
        assert await world.nodes[0].blobs.list() == []
