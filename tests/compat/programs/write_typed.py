"""Writes the records and fields that format 13 has added, with its code; prints facts about them.

    python write_typed.py FOLDER

These are typed items, arguments and results, a job that has called a worker, templates and a sandbox with
public ports and a lifetime, a sandbox and a function that are bound to a volume, and a traffic token.
"""

import asyncio
import datetime as dt
import json
import sys
import tempfile
from decimal import Decimal
from pathlib import Path

import wetware
from wetware.cluster.keys.key_paths import load_ring
from wetware.services.volume_identity import VolumeIdentities
from wetware.tokens.client import TokenAdmin
from wetware.tokens.credentials import Credential

VALUE = (Decimal("1.10"), dt.date(2027, 1, 2), {1, 2}, {(3, 4): b"bytes"})
SHARED = {"accounts": "all", "isolation": "shared"}
TEMPLATES = {
    "public": {**SHARED, "public_ports": True, "max_lifetime": "36500d"},
    "bound": {**SHARED, "dirs": {"/data": "data"}},
}


async def write_typed_work(client):
    """Leave a finished and a waiting job, a finished function, and a registered one."""
    await (jobs := await client.jobs("typed")).use("item", typed=True)
    await jobs.add({"finished": VALUE})
    assert (await jobs.result("finished", wait="10m")).value == VALUE
    await jobs.pause()
    await jobs.add({"waiting": VALUE})
    await client.functions.register("def echo(value): return value", typed=True)
    await client.functions.start("echo", VALUE, name="finished")
    assert (await client.functions.wait("finished")).value == VALUE


async def write_worker_call(client):
    """Leave a job that a worker has refused. Return the idempotency key of its call."""
    keys = []

    def pay():
        keys.append(wetware.idempotency_key())
        raise ValueError("declined")

    worker = asyncio.create_task(client.provide("cluster/pay", pay))
    await (jobs := await client.jobs("payments")).use("await pay()", capabilities={"pay": "cluster/pay"})
    await jobs.add(["order"])
    assert not (await jobs.result("order", wait="10m")).ok
    worker.cancel()
    await asyncio.wait([worker])
    [key] = keys
    return key


async def write_sandboxes(client):
    """Create a sandbox from each template. They run no code, which would save an interpreter."""
    remote, facts = await client.reached(), {}
    for name, table in TEMPLATES.items():
        await TokenAdmin(remote).set_template(name, table)
        sandbox = remote.sandboxes[(await remote.sandboxes.create(name, public=name == "public")).id]
        await sandbox.pause()
        info = await sandbox.info()
        facts[name] = {"id": info.id, "public": info.public, "lifetime_ends": info.lifetime_ends}
    return facts


async def write_bindings(client, volume):
    """Leave a failed function that is bound to the volume, which replaces another. Return its identity."""
    source = "def read(): return open('/data/note').read()"
    await client.functions.start(source, name="bound", dirs={"/data": "data"})
    assert not (await client.functions.wait("bound")).ok
    identities = VolumeIdentities()
    identities.roots["data"] = volume
    await TokenAdmin(await client.reached()).accept_volume("0" * 12, identities.read("data"))
    return identities.read("data")


async def main(folder, volume):
    ring = load_ring(folder / "home" / "cluster.key")
    async with (
        wetware.Node(data=folder / "typed") as node,
        wetware.Cluster(node, listen="127.0.0.1:0", multicast=False, ring=ring, volumes={"data": volume}),
        wetware.connect(ring=ring) as client,
    ):
        await write_typed_work(client)
        facts = {"templates": TEMPLATES, "idempotency key": await write_worker_call(client)}
        facts["volume"] = await write_bindings(client, volume)
        facts["sandboxes"] = await write_sandboxes(client)
        remote = await client.reached()
        token = Credential.parse((await TokenAdmin(remote).create_token("visitor")).secret)
        facts["traffic token"] = token.traffic_token(facts["sandboxes"]["public"]["id"])
        marked = [item.key async for item in remote.work.items() if item.value.startswith(b'{"needs":"0.4"')]
    print(json.dumps({**facts, "marked": marked}))


with tempfile.TemporaryDirectory() as name:
    asyncio.run(main(Path(sys.argv[1]), Path(name)))
