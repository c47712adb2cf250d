"""With etcd and a bucket, every node can be replaced by one with an empty disk."""

import asyncio
import contextlib
import itertools
import os
import shutil
import sys

import pytest
from etcd_server import HAS_ETCD, etcd_server
from guests_fixtures import NEEDS_PYTHON_GUESTS
from s3_servers import WEED, seaweedfs, use_endpoint

from wetware import connect
from wetware.cluster.keys.key_file import load_or_create_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError
from wetware.testing import NodeProcess

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
    NEEDS_PYTHON_GUESTS,
    pytest.mark.skipif(not (HAS_ETCD and WEED), reason="needs the programs etcd and weed (SeaweedFS)"),
]

BUCKET = "--blob-store", "s3://blobs/a/prefix"
PADDING = "#" * 300_000  # so that each program is a blob
FUNCTION = """
async def remember(word):
    reply = expect("the rest")
    return word + await reply
"""


class Machines:
    """Nodes in processes, each with a disk that can be thrown away."""

    def __init__(self, folder):
        self.folder, self.nodes = folder, {}
        places = {"WW_RUNTIME": str(folder / "run"), "WW_DATA": str(folder / "home"), "WW_TIMEOUT": "2m"}
        self.environment = os.environ | places

    async def ww(self, *words):
        command = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "wetware", *map(str, words)),
            env=self.environment,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        output = (await command.communicate())[0].decode()
        assert not command.returncode or words[0] == "doctor", output
        return " ".join(output.split())

    async def start(self, name, *options):
        command = [
            sys.executable,
            "-m",
            "wetware",
            "start",
            "--json",
            "--listen=127.0.0.1:0",
            "--no-multicast",
        ]
        command += [f"--data={self.folder / name}", f"--meta=name={name}", *options]
        self.nodes[name] = await NodeProcess.launch(command, self.environment)
        await self.nodes[name].wait_for_joins(each.peer for each in self.nodes.values())

    async def stop(self, name, *, crash=False, keep_disk=False):
        node = self.nodes.pop(name)
        if not crash:
            node.process.terminate()
            assert await node.process.wait() == 0, node.log
        await node.end()
        if not keep_disk:
            shutil.rmtree(self.folder / name)

    def client(self):
        home, runtime = self.folder / "home", RuntimeDirectory(self.folder / "run")
        key, ring = load_or_create_key(home / "account.key"), load_ring(home / "cluster.key")
        return connect(key=key, ring=ring, runtime=runtime, timeout=120)


@pytest.fixture
async def machines(tmp_path, monkeypatch):
    async with seaweedfs(tmp_path / "weed") as endpoint, etcd_server(tmp_path / "etcd") as port:
        use_endpoint(monkeypatch, endpoint)
        machines = Machines(tmp_path)
        machines.etcd = "--store", f"etcd://127.0.0.1:{port}"
        await machines.ww("cluster", "key", "create")
        try:
            yield machines
        finally:
            await asyncio.gather(*(node.end() for node in machines.nodes.values()))


async def create_work(machines):
    """Create one of each kind of durable work, and return the sandbox's id."""
    (data := machines.folder / "data").mkdir()
    (data / "greeting").write_text("hello")
    async with machines.client() as client:
        await client.secrets.set("word", "secret")
        jobs = await client.jobs("echo")
        source = f"import os\nitem + os.environ['WORD']\n{PADDING}"
        await jobs.use(source, secrets={"WORD": "word"}, max_attempts=10)
        await jobs.add({"done": "d" * 200_000})
        await client.functions.start(FUNCTION, "sus", name="waits")
        (program := machines.folder / "idle.py").write_text(f"import time\ntime.sleep(1e6)\n{PADDING}")
        await (await client.service("idle")).run(program)
        template = machines.folder / "template.toml"
        cid = await client.blobs.put(data, pin=False)
        template.write_text(f'accounts = "all"\ndirs = {{"/data" = "{cid}"}}\n')
        await machines.ww("template", "set", "with-data", template)
        sandboxes = (await client.reached()).sandboxes
        box = sandboxes[(await sandboxes.create(template="with-data", timeout="1h")).id]
        await box.run("x = 42; open('/file', 'w').write('kept')")
        await box.pause()
        assert [result.key async for result in jobs.results()] == ["done"]
        while (await client.functions.state("waits")).state != "waiting":  # noqa: ASYNC110
            await asyncio.sleep(0.1)
    return box.id


async def check_work(machines, sandbox, added=()):
    async with machines.client() as client:
        jobs = await client.jobs("echo")
        await jobs.add({"new": "n"})
        results = {result.key: result.value async for result in jobs.results()}
        expected = {"done": "d" * 200_000, "new": "n", **{key: key * 50_000 for key in added}}
        assert {key for key, item in expected.items() if results.get(key) != item + "secret"} == set()
        await client.functions.answer("waits/1", "pended")
        assert (await client.functions.wait("waits")).value == "suspended"
        await (await client.service("idle")).ready()
        box = (await client.reached()).sandboxes[sandbox]
        source = "[x, open('/file').read(), open('/data/greeting').read()]"
        assert (await box.run(source)).value == [42, "kept", "hello"]


@contextlib.asynccontextmanager
async def adding_jobs(machines):
    """Add jobs whose inputs and results are blobs. Yield the keys of those that were acknowledged."""
    added = []

    async def add():
        async with machines.client() as client:
            jobs = await client.jobs("echo")
            for key in map("{:04}".format, itertools.count()):
                with contextlib.suppress(BrokenError):
                    await jobs.add({key: key * 50_000})
                    added.append(key)
                    await client.nodes()  # the client learns the addresses to which it can fail over
                await asyncio.sleep(0.3)

    async def progress():
        wanted = len(added) + 3
        while len(added) < wanted:
            assert not adding.done(), adding.exception()
            await asyncio.sleep(0.1)

    adding = asyncio.create_task(add())
    try:
        await progress()
        yield added, progress
    finally:
        adding.cancel()
        await asyncio.wait([adding])


@pytest.mark.nightly
async def test_all_work_continues_after_every_node_is_replaced_under_load(machines):
    options = *machines.etcd, *BUCKET
    for name in "ab":
        await machines.start(name, *options)
    sandbox = await create_work(machines)
    async with adding_jobs(machines) as (added, progress):
        for old, new, crash in ("a", "c", True), ("b", "d", False):
            await machines.start(new, *options)
            await progress()
            await machines.stop(old, crash=crash)
            await progress()
    for name in "cd":  # and all at once, so that no cache helps
        await machines.stop(name, crash=True)
    await machines.start("e", *options)
    await check_work(machines, sandbox, added)
    assert "all referenced blobs are in s3://blobs/a/prefix" in await machines.ww("doctor")


@pytest.mark.nightly
async def test_running_cluster_moves_to_the_bucket_and_back(machines):
    for name in "ab":
        await machines.start(name, *machines.etcd)
    sandbox = await create_work(machines)
    async with adding_jobs(machines) as (added, progress):
        for name in "ab":
            await machines.stop(name, keep_disk=True)
            await machines.start(name, *machines.etcd, *BUCKET)
            await progress()
            assert name == "b" or "b: started without --blob-store" in await machines.ww("doctor")
    while "all referenced blobs are in" not in await machines.ww("doctor"):  # noqa: ASYNC110
        await asyncio.sleep(1)
    for name in "ab":
        await machines.stop(name, crash=True)
    await machines.start("c", *machines.etcd, *BUCKET)
    await machines.ww("kv", "backup", backup := machines.folder / "backup")
    await machines.stop("c")
    await machines.start("d")
    await machines.ww("kv", "restore", backup)
    await check_work(machines, sandbox, added)
    await machines.stop("d")
    await machines.start("e", *machines.etcd, *BUCKET, "--ns=restored")
    await machines.ww("kv", "restore", backup, "--ns=restored")
    await machines.stop("e", crash=True)
    await machines.start("f", *machines.etcd, *BUCKET, "--ns=restored")
    assert "all referenced blobs are in" in await machines.ww("doctor", "--ns=restored")
    await machines.ww("kv", "backup", backup, "--ns=restored")  # which reads and verifies every blob
