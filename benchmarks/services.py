"""Benchmark a node's capability store, calls through it, channels and HTTP against well-known baselines.

    python benchmarks/services.py [store] [calls] [channels] [http] [--json FILE] [--quick]

A client calls a node (a local subprocess, so over a Unix socket), or a second node through it. The baselines
alternate with it, and all are measured first sequentially and then concurrently:

- `redis-server` stores bytes in place of capabilities, and uses a list in place of a channel;
- `nats-server` relays requests and replies between two clients, as the node does for a stored capability;
- httpcore, a plain HTTP client, calls the same web server from this process.

Redis and NATS are called through their usual libraries (redis-py, nats-py), and are skipped if not installed.
Each variant also reports the total CPU time per call of all processes in its best round, which is more
reliable than a rate on a busy machine. The bare TLS round trip is the lower bound for a call to another
machine: encrypted bytes between two event loops.
"""

import asyncio
import contextlib
import json
import os
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from report import Report, median, options
from services_baselines import echo, nats, redis, web
from sizes import sized
from wetware import RemoteNode, connect
from wetware.bench.measuring import children, cpu_time, ratio, run_interleaved_async
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.schema.http_capnp import Requester
from wetware.schema.process_capnp import BytecodeCache, BytecodeCache_Server
from wetware.services.channels import Channel

START = "from wetware.cli.main import main; main()"
CONCURRENCY = 32


class Thing(BytecodeCache_Server):
    """A capability to store and call."""

    async def has(self, *, cid, context):
        return {"has": True}


Thing.__abstractmethods__ = frozenset()


@contextlib.asynccontextmanager
async def node(folder, name, *words):
    """Start a node, and provide it with its start-up message."""
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        *("-c", START, "start", "--json", "--meta", f"name={name}", *words),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
        env={**os.environ, "WW_RUNTIME": f"{folder}/run", "WW_DATA": f"{folder}/{name}"},
    )
    try:
        yield json.loads(await process.stdout.readline())
    finally:
        process.terminate()
        await process.communicate()


async def rate(call, count, at_once):
    """Return the calls per second, the median latency in milliseconds, and the CPU microseconds."""
    pids = [os.getpid(), *children(os.getpid())]
    numbers = iter(range(count))
    took = []

    async def call_sequentially():
        for number in numbers:
            began = time.perf_counter()
            await call(number)
            took.append(time.perf_counter() - began)

    used, began = cpu_time(pids), time.perf_counter()
    await asyncio.gather(*(call_sequentially() for _ in range(at_once)))
    seconds, work = time.perf_counter() - began, cpu_time(pids) - used
    return count / seconds, 1000 * median(took), 1e6 * work / count


async def compare(report, what, ours, others, least, count, rounds):
    """Measure all variants alternately. `others` maps names to calls, and `least` is an empty call."""
    for at_once in (1, CONCURRENCY):
        ways = {
            name: partial(rate, call, count, at_once) for name, call in {"wetware": ours, **others}.items()
        }
        if at_once == 1:
            ways["a bare TLS round trip"] = partial(rate, least, count, 1)
        found = await run_interleaved_async(ways, rounds)
        label = f"{what}, {at_once} at a time"
        rates = {}
        for name, values in found.items():
            rates[name], times, work = zip(*values, strict=True)
            note = f"{median(rates[name]):,.0f}/s, p50 {median(times):.2f} ms"
            report.add(f"{label}: {name}", min(work), "µs", note=note)
        for name in others:
            faster = ratio(rates["wetware"], rates[name])
            report.add(f"{label}: rate relative to {name}", faster, "times")


async def of_store(measure, there, kept, _provider, _asks):
    thing, store = Thing(), there.cap_store
    key = [f"key {number}" for number in range(100)]

    async def put(number):
        await store.set(key[number % 100], thing)

    async def get(number):
        await store.get(key[number % 100])

    async def ask(one, words, number):
        await one.ask(words[0], b"key %d" % (number % 100), *words[1:])

    for what, ours, words in (("set", put, (b"SET", b"some value")), ("get", get, (b"GET",))):
        await measure(f"store: {what}", ours, {name: partial(ask, one, words) for name, one in kept.items()})


async def of_calls(measure, there, _kept, provider, asks):
    """Measure calls to a capability that another client has stored on the same node."""
    await provider.cap_store.set("thing", Thing())
    thing = await there.cap_store.get("thing", BytecodeCache)

    async def call(_):
        await thing.has(cid=b"some value")

    async def ask(one, _):
        await one.ask(b"some value")

    await measure(
        "call to another client's object", call, {name: partial(ask, one) for name, one in asks.items()}
    )


async def of_channels(measure, there, kept, _provider, _asks):
    channel = await Channel.make_at(there.session, bytes, CONCURRENCY)

    async def hand_over(_):
        await asyncio.gather(channel.send(b"some value"), channel.receive())

    async def push_and_pop(one, _):
        await asyncio.gather(one.ask(b"LPUSH", b"list", b"some value"), one.ask(b"BRPOP", b"list", b"0"))

    others = {name: partial(push_and_pop, one) for name, one in kept.items()}
    await measure("channel: send and receive", hand_over, others)


async def of_http(measure, there, get):
    requester = there.capability("http", Requester)

    async def ask(_):
        assert len((await requester.get(url="http://site.test/")).response.body) == 100

    await measure("HTTP: get", ask, {"a plain client": get}, share=4)


async def main():
    chosen = options(__doc__.partition("\n")[0], ["store", "calls", "channels", "http"])
    count, rounds = (sized(100, 4), 1) if chosen.quick else (300, 9)
    report = Report("services")
    async with contextlib.AsyncExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        port, get = await stack.enter_async_context(web())
        grant = ("--http", f"site.test=127.0.0.1:{port}")
        first = await stack.enter_async_context(node(folder, "one", *grant))
        second = await stack.enter_async_context(node(folder, "two", *grant))
        kept = await stack.enter_async_context(redis(folder))
        asks = await stack.enter_async_context(nats())
        least = await stack.enter_async_context(echo())
        runtime = RuntimeDirectory(Path(folder, "run"))

        async def client(facts):
            connected = connect([facts["address"]], runtime=runtime, key=ephemeral_key())
            return await stack.enter_async_context(connected)

        user = await client(first)
        while len(await user.nodes()) < 2:
            await asyncio.sleep(0.05)
        here = RemoteNode(user.session)
        for where, there, facts in (
            ("one node", here, first),
            ("two nodes", await here.dial(second["peer"]), second),
        ):

            async def measure(what, ours, others, share=1, where=where):
                await compare(report, f"{where}, {what}", ours, others, least, count // share, rounds)

            provider = RemoteNode((await client(facts)).session)
            for part, run in (("store", of_store), ("calls", of_calls), ("channels", of_channels)):
                if part in chosen.parts:
                    await run(measure, there, kept, provider, asks)
            if "http" in chosen.parts:
                await of_http(measure, there, get)
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
