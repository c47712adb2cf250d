"""Volumes: node directories that programs are granted through the cluster."""

import asyncio
import contextlib

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from isolated_node import BOTH_WAYS
from memory_cluster import SLEEP

from wetware import Node, RemoteNode, connect
from wetware.base.system.private_directory import cache_root
from wetware.cluster.core.policy import Grant, Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.schema.core_capnp import Volume
from wetware.services.blobs import blobs_of
from wetware.wasm.python.command_files import shell_commands


class World:
    """A node with a volume, and clients of it."""

    def __init__(self, path, **options):
        self.path, self.options = path, options
        self.kept = path / "kept"
        self.kept.mkdir()
        self.stack = contextlib.AsyncExitStack()

    async def __aenter__(self):
        self.place = await self.stack.enter_async_context(NodeFactory(self.path))
        self.node = await self.stack.enter_async_context(Node(runners=1))
        self.cluster = await self.place.start(self.node, volumes={"kept": self.kept}, **self.options)
        return self

    async def __aexit__(self, *error):
        await self.stack.aclose()

    async def client(self, key=None):
        """Return a logged-in client."""
        client = await self.stack.enter_async_context(
            connect(
                [self.cluster.address],
                runtime=self.place.runtime,
                key=key or ephemeral_key(),
                timeout=TIMEOUT_SECONDS,
            )
        )
        return RemoteNode(client.session)


@pytest.fixture
async def world(tmp_path):
    async with asyncio.timeout(TIMEOUT_SECONDS), World(tmp_path) as made:
        yield made


@pytest.fixture
def files(c_program):
    async def run(there, *words, **dirs):
        process = await there.spawn(
            c_program("files"),
            args=words,
            stdout="capture",
            dirs={f"/{path}": volume for path, volume in dirs.items()},
        )
        code = await process.wait()
        return code, (await process.stdout.read()).decode().strip()

    return run


async def inner(volume, *names):
    for name in names:
        volume = (await volume.directory(name=name)).volume
    return volume


@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_subprocesses_use_a_volume_with_its_rights(tmp_path, isolation):
    async with World(tmp_path) as world:
        there = await world.client()
        volume = there.volume("kept")
        dirs = {"/data": await inner(volume, "rw"), "/view": (await inner(volume, "ro")).read_only().volume}
        (world.kept / "ro").mkdir()
        (world.kept / "ro/a").write_text("abc\n")
        async with there.interpreter(dirs=dirs, isolation=isolation) as session:
            command = """rev /view/a > a; python -c 'open("a", "a").write("d")'; cat a; rm -f /view/a"""
            result = await session.commands.run(command, cwd="/data")
        assert (result.stdout, result.exit_code) == ("cba\nd", 1), result.stderr
        assert (world.kept / "rw/a").read_text() == "cba\nd"


async def test_files_persist_between_programs(world, files):
    there = await world.client()
    volume = there.volume("kept")
    assert await files(there, "write", "/data/a", "some", data=volume) == (0, "wrote 4")
    assert (world.kept / "a").read_text() == "some"
    again = await world.client()
    assert await files(again, "read", "/data/a", data=again.volume("kept")) == (0, "some")
    code, said = await files(there, "read", "/data/../run", data=volume)
    assert code == 1, said
    assert (await files(there, "read", "/data/a"))[0] == 1  # a program without a grant has no access


async def test_subdirectory_of_a_volume_is_created_on_first_use_and_cannot_be_escaped(world, files):
    there = await world.client()
    deep = await inner(there.volume("kept"), "one", "two")
    assert not list(world.kept.iterdir())
    assert await files(there, "write", "/data/a", "some", data=deep) == (0, "wrote 4")
    assert (world.kept / "one" / "two" / "a").read_text() == "some"
    assert (world.kept / "one").stat().st_mode & 0o777 == 0o700
    assert (await files(there, "read", "/data/../a", data=deep))[0] == 1


async def test_read_only_volume_refuses_writes(world, files):
    there = await world.client()
    volume = there.volume("kept")
    assert (await volume.writable()).writable
    reading = (await (await inner(volume, "one")).read_only()).volume
    assert not (await reading.writable()).writable
    with pytest.raises(RemoteError, match="'one' is not a directory"):
        await files(there, "read", "/data/a", data=reading)
    await files(there, "write", "/data/a", "some", data=await inner(volume, "one"))
    assert await files(there, "read", "/data/a", data=reading) == (0, "some")
    assert (await files(there, "write", "/data/a", "other", data=reading))[0] == 1
    below = await inner(reading, "two")
    assert not (await below.writable()).writable
    assert (world.kept / "one" / "a").read_text() == "some"


async def test_volume_allows_one_writer_or_many_readers(world):
    there = await world.client()
    volume = there.volume("kept")
    one, other = await inner(volume, "one"), await inner(volume, "other")
    reading = volume.read_only().volume
    writer = await there.spawn(SLEEP, dirs={"/data": one})
    for above_same_below in (volume, one, await inner(one, "below"), reading):
        with pytest.raises(RemoteError, match=f"in use by process {writer.pid},.* read-only, as NAME:ro"):
            await there.spawn(SLEEP, dirs={"/data": above_same_below})
    beside = await there.spawn(SLEEP, dirs={"/data": other})
    for process in (writer, beside):
        await process.kill()
        await process.monitor()
    readers = [await there.spawn(SLEEP, dirs={"/data": reading, "/again": reading}) for _ in range(2)]
    with pytest.raises(RemoteError, match="in use by process"):
        await there.spawn(SLEEP, dirs={"/data": one})
    for process in readers:
        await process.kill()
        await process.monitor()
    with pytest.raises(RemoteError, match="in use by the same process"):
        await there.spawn(SLEEP, dirs={"/data": volume, "/again": one})
    await there.spawn(SLEEP, dirs={"/data": volume})  # the refused spawns left no lock behind


async def test_symlinks_are_not_followed(world, files):
    there = await world.client()
    volume = there.volume("kept")
    (world.path / "secret").mkdir()
    (world.kept / "out").symlink_to(world.path / "secret")
    (world.kept / "file").write_text("")
    for name in ("out", "file"):
        for way in ((name,), (name, "deeper")):
            with pytest.raises(RemoteError, match=f"'{name}' is not a directory"):
                await there.spawn(SLEEP, dirs={"/data": await inner(volume, *way)})
    assert not list((world.path / "secret").iterdir())
    assert (await files(there, "list", "/data/out", data=volume))[0] == 1


async def test_invalid_directory_names_are_rejected(world):
    volume = (await world.client()).volume("kept")
    for name in ("", ".", "..", "a/b", "/", "a\0b"):
        with pytest.raises(RemoteError, match="invalid directory name"):
            await volume.directory(name=name)
    with pytest.raises(RemoteError, match="too long"):
        await volume.directory(name="x" * 256)
    with pytest.raises(RemoteError, match="too deep"):
        await inner(volume, *["x"] * 17)


async def test_spawn_is_refused_if_a_volume_is_unknown_or_does_not_belong_to_the_node(world):
    there = await world.client()
    with pytest.raises(RemoteError, match="volumes of the node that it runs on"):
        await there.spawn(SLEEP, dirs={"/data": Volume(None)})

    class Stranger(Volume.Server):
        async def directory(self, *, name, context):
            return None

        async def read_only(self, *, context):
            return None

        async def writable(self, *, context):
            return {"writable": True}

    with pytest.raises(RemoteError, match="volumes of the node that it runs on"):
        await there.spawn(SLEEP, dirs={"/data": Stranger()})
    with pytest.raises((RemoteError, LimitError), match="maximum 16"):
        await there.spawn(
            SLEEP, dirs={f"/{number}": there.volume("kept").read_only().volume for number in range(17)}
        )
    with pytest.raises(LocalError, match=r"no volume 'other'.*kept"):
        there.volume("other")
    assert await there.ps() == []


@pytest.mark.slow
async def test_volume_passed_through_another_node_is_usable_only_on_its_own_node(world, files):
    """A volume capability passed through another node still belongs to its own node."""
    entry = await world.place.start(await world.stack.enter_async_context(Node(runners=1)))
    await all_see_all([entry, world.cluster])
    client = await world.stack.enter_async_context(
        connect([entry.address], runtime=world.place.runtime, key=ephemeral_key(), timeout=TIMEOUT_SECONDS)
    )
    here = RemoteNode(client.session)
    there = await here.dial(world.cluster.me)
    assert await files(there, "write", "/data/a", "some", data="kept") == (0, "wrote 4")
    deep = await inner(there.volume("kept"), "deep")
    assert await files(there, "write", "/data/b", "other", data=deep) == (0, "wrote 5")
    assert (world.kept / "deep" / "b").read_text() == "other"
    with pytest.raises(RemoteError, match="volumes of the node that it runs on"):
        await here.spawn(SLEEP, dirs={"/data": deep})
    with pytest.raises(LocalError, match="no volume 'kept'"):
        await here.spawn(SLEEP, dirs={"/data": "kept"})


async def test_policy_grants_volumes_by_name(tmp_path):
    policy = Policy("allow", Grant(frozenset({"exec"})))
    async with asyncio.timeout(TIMEOUT_SECONDS), World(tmp_path, policy=policy) as world:
        with pytest.raises(LocalError, match="has granted none"):
            (await world.client()).volume("kept")
    (tmp_path / "more").mkdir()
    policy = Policy("allow", Grant(frozenset({"exec", "volume:kept"})))
    async with asyncio.timeout(TIMEOUT_SECONDS), World(tmp_path / "more", policy=policy) as world:
        there = await world.client()
        await there.spawn(SLEEP, dirs={"/data": there.volume("kept")})


@pytest.mark.guarantee("authority")
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["directory", "blob"])
async def test_revocation_reaches_volumes_that_another_account_holds(world, kind):
    ada, bob = await world.client(key := ephemeral_key()), await world.client()
    (world.kept / "inner").mkdir()
    (world.kept / "inner" / "file").touch()
    volume, blobs = ada.volume("kept"), blobs_of(ada.session)
    if kind == "blob":
        volume = await blobs.directory(await blobs.put(world.kept))
    await ada.cap_store.set("lent", volume)
    lent = (await (await inner(await bob.cap_store.get("lent", Volume), "inner")).read_only()).volume
    own = (await bob.volume("kept").read_only()).volume
    borrower, bystander = [await bob.spawn(SLEEP, dirs={"/data": each}) for each in (lent, own)]

    world.node.guests.revoke(key.peer, "ada has left")
    await borrower.monitor()
    assert [each.pid for each in await bob.ps()] == [bystander.pid]
    for use in (lent.read_only, lambda: bob.spawn(SLEEP, dirs={"/data": lent})):
        with pytest.raises(RemoteError, match="ada has left"):
            await use()
    assert (await (await world.client(key)).volume("kept").writable()).writable


async def test_second_node_cannot_use_the_same_volume_directory(world):
    second = await world.stack.enter_async_context(Node(runners=1))
    with pytest.raises(LocalError, match="another node already uses"):
        await world.place.start(second, volumes={"kept": world.kept})
    assert len(world.cluster.members()) == 1


@pytest.mark.parametrize("name", ["", "a/b", "a b", "x" * 65])
async def test_invalid_volume_name_is_rejected(name, tmp_path):
    async with asyncio.timeout(TIMEOUT_SECONDS), Node(runners=1) as node, NodeFactory(tmp_path) as place:
        with pytest.raises(LocalError, match="invalid volume name"):
            await place.start(node, volumes={name: tmp_path})


async def test_unsafe_or_non_directory_path_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setenv("WW_DATA", str(tmp_path / "data"))
    (tmp_path / "data").mkdir()
    cache_root().mkdir(parents=True, exist_ok=True)
    (tmp_path / "link").symlink_to(cache_root())
    async with asyncio.timeout(TIMEOUT_SECONDS), Node(runners=1) as node, NodeFactory(tmp_path) as place:
        for path in (tmp_path / "data", tmp_path, cache_root(), tmp_path / "link", place.runtime.path, "/"):
            with pytest.raises(LocalError, match="programs could access"):
                await place.start(node, volumes={"it": path})
        with pytest.raises(LocalError, match="not a directory"):
            await place.start(node, volumes={"it": tmp_path / "nothing"})
    assert not list((tmp_path / "data").iterdir())
