"""A subprocess of `peers.py` that reads commands from standard input and answers each with one line.

    python side.py wetware|system|cluster|nats-server PORT|nats-client PORT

Times are in microseconds, sizes in bytes, and rates in calls per second.
"""

import asyncio
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "benchmarks"))

from package import PACKAGE
from sizes import sized

sys.path[:0] = [str(PACKAGE), str(ROOT / "tests" / "support")]

from wetware.bench.measuring import median, percentile

EMPTY = b'(module (memory (export "memory") 1) (func (export "_start")))'
IDLE = b"""(module
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (func (export "_start")
    (i32.store (i32.const 16) (i32.const 1))
    (i64.store (i32.const 24) (i64.const 86400000000000))
    (drop (call $poll (i32.const 0) (i32.const 64) (i32.const 1) (i32.const 128)))))"""


def emit_json(*numbers):
    print(json.dumps(numbers), flush=True)


def figures(times):
    return median(times) * 1e6, percentile(times, 0.99) * 1e6


def own_memory(pid="self"):
    """Return a process's proportional set size in bytes."""
    text = Path(f"/proc/{pid}/smaps_rollup").read_text()
    return next(int(line.split()[1]) * 1024 for line in text.splitlines() if line.startswith("Pss:"))


async def lines():
    while line := await asyncio.to_thread(sys.stdin.readline):
        what, count = line.split()
        yield what, sized(int(count), 20)


async def timed(count, one):
    times = []
    for _ in range(count):
        began = time.perf_counter()
        await one()
        times.append(time.perf_counter() - began)
    emit_json(*figures(times))


async def wetware():
    from wetware import Limits, Node

    async with Node() as node:
        empty, idle = await node.load(EMPTY), await node.load(IDLE)

        async def spawn():
            await (await node.spawn(empty, stdout="null")).wait()

        emit_json("up")
        async for what, count in lines():
            if what == "spawn":
                await timed(count, spawn)
                continue
            parent = await node.spawn(idle, limits=Limits(children=count + 1))
            await asyncio.sleep(0.2)
            before = own_memory()
            quiet = {"parent": parent, "stdout": "null", "stderr": "null"}
            children = [await node.spawn(idle, **quiet) for _ in range(count)]
            while any(child.info().state != "waiting" for child in children):
                await asyncio.sleep(0.05)
            emit_json((own_memory() - before) / count)
            parent.kill()
            await parent.monitor()


async def cluster():
    """Start two nodes as subprocesses, and connect to the first as a client."""
    from node_fleet import Fleet

    from wetware.cluster.keys.key_file import ephemeral_key
    from wetware.cluster.net.runtime_directory import RuntimeDirectory
    from wetware.cluster_client import connect

    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Fleet(Path(folder))) as fleet:
        first, other = fleet.start_many(2)
        directory = RuntimeDirectory(Path(fleet.env["WW_RUNTIME"]))
        async with connect([first.address], runtime=directory, key=ephemeral_key()) as client:
            emit_json("up")
            async for what, count in lines():
                node = await client.at(first.peer if what == "here" else other.peer)
                if what == "watch":
                    process = await node.spawn(IDLE)
                    watching = asyncio.ensure_future(process.monitor())
                    await asyncio.sleep(0.5)
                    began = time.perf_counter()
                    other.send(9)
                    await watching
                    emit_json((time.perf_counter() - began) * 1e6)
                    other = await asyncio.to_thread(fleet.start)
                    await asyncio.to_thread(fleet.meet, [first, other])
                    continue
                process = await node.spawn(EMPTY)
                await process.wait()
                cid = process.cid

                async def spawn(node=node, cid=cid):
                    await (await node.spawn(cid)).monitor()

                await timed(count, spawn)


async def system():
    async def asyncio_true():
        await (await asyncio.create_subprocess_exec("/bin/true")).wait()

    async def posix_true():
        os.waitpid(os.posix_spawn("/bin/true", ["true"], {}), 0)

    emit_json("up")
    async for what, count in lines():
        if what == "memory":
            sleepers = [subprocess.Popen(["sleep", "1000"]) for _ in range(count)]
            await asyncio.sleep(0.5)
            emit_json(sum(own_memory(one.pid) for one in sleepers) / count)
            for one in sleepers:
                one.kill()
                one.wait()
        else:
            await timed(count, {"asyncio": asyncio_true, "posix": posix_true}[what])


# --- NATS: a request and its reply, through the server


async def nats_server(port):
    import nats

    link = await nats.connect(f"nats://127.0.0.1:{port}")

    async def answer(message):
        await message.respond((int.from_bytes(message.data, "little") + 1).to_bytes(8, "little"))

    await link.subscribe("ping", cb=answer)
    await link.flush()
    emit_json("up")
    await asyncio.to_thread(sys.stdin.read)


async def nats_client(port):
    import nats

    link = await nats.connect(f"nats://127.0.0.1:{port}")

    async def ping(n):
        return int.from_bytes(
            (await link.request("ping", n.to_bytes(8, "little"), timeout=30)).data, "little"
        )

    assert await ping(1) == 2
    emit_json("up")
    async for _, count in lines():
        began = time.perf_counter()
        for n in range(count):
            await ping(n)
        one = count / (time.perf_counter() - began)
        began = time.perf_counter()
        for _ in range(4):
            await asyncio.gather(*(ping(n) for n in range(1000)))
        emit_json(one, 4000 / (time.perf_counter() - began))


if __name__ == "__main__":
    kind, *rest = sys.argv[1:]
    asyncio.run(globals()[kind.replace("-", "_")](*rest))
