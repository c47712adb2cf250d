"""Writes the records and fields that format 12 has added, with its code; prints facts about them.

    python write_versioned.py FOLDER

These are queues, functions, services and templates that need 0.3, a result's backtrace and cause, a sandbox's
key and losses, a session that was not closed, a bucket's retained objects, and an embedded node's key.
"""

import asyncio
import json
import sys
from dataclasses import replace
from importlib import import_module
from pathlib import Path

import wetware
from wetware.cluster.keys.key_paths import load_ring
from wetware.kept.node import ledger
from wetware.kv.bucket.records import RETAINED_PREFIX, Retained
from wetware.kv.internal_records import InternalRecords
from wetware.process.reasons import Linked, Trapped
from wetware.sandbox.core.losses import Kept, Loss, LossKind
from wetware.tokens.client import TokenAdmin
from wetware.work.results import pack

OPTIONS = {
    "auto": {"isolation": "auto"},
    "placed": {"where": ["disk=big"]},
    "read-only": {"dirs": {"/data": "kept:ro"}},
}
WRITE = """def write(name):
    try:
        open("/data/note", "a").close()
    except FileNotFoundError:
        return name
    except OSError:
        return open("/data/note").read()
"""
NAMES = b"""import asyncio, wetware.guest
class Greeter:
    def greet(self):
        return "hello"
async def main():
    async with wetware.guest.connect() as host:
        await host.cap_store.set("cluster/greeter", Greeter())
        await asyncio.Event().wait()
asyncio.run(main())
"""


def http_programs():
    """Return a command that uses wasi:http, and a handler that sends empty responses."""
    sys.path.append(str(Path(wetware.__file__).parents[2] / "tests" / "support"))
    components = import_module("http_components")
    command, handler = components.Code(), components.Code()
    command("fields")
    handler.finish(*handler.begin_response()[1:])
    return command.command(), handler.handler()


async def write_work(client):
    """Submit each kind of work with each option that needs 0.3. Return the keys of the marked records."""
    remote, (command, handler) = await client.reached(), http_programs()
    for name, options in OPTIONS.items():
        await (jobs := await client.jobs(name)).use(f"{WRITE}write(item)", **options)
        await jobs.add([name])
        await client.functions.start(WRITE, name, name=name, **options)
        await TokenAdmin(remote).set_template(name, {"accounts": "all", **options})
    await client.functions.register(WRITE, **OPTIONS["placed"])
    await (jobs := await client.jobs("http")).use(command)
    await jobs.add(["http"])
    await (await client.service("web")).run(handler, serve="127.0.0.1:0")
    await asyncio.to_thread(Path("names.py").write_bytes, NAMES)
    await (await client.service("names")).run("names.py", cap_store=True)
    return [item.key async for item in remote.work.items() if item.value.startswith(b'{"needs":"0.3"')]


async def write_sandbox(node, client):
    """Create a sandbox with a key, and give it each kind of loss. Real ones would save an interpreter."""
    sandboxes, store = (await client.reached()).sandboxes, InternalRecords(node.features.kv.store.service)
    created = await sandboxes.create("auto", key="ada", timeout="1h", on_timeout="pause")
    await sandboxes[created.id].pause()
    [item] = [item async for item in store.items(ledger.RECORD_PREFIX)]
    losses = [Loss(*each, "a cause", 1e9) for each in zip(LossKind, [*Kept, Kept.LAST_SAVE], strict=True)]
    record = replace(ledger.Record.decode(item.value), files_saved=1e9).with_losses(*losses)
    await store.put(item.key, record.encode())
    found = (await sandboxes[created.id].info()).losses
    return {"id": created.id, "losses": [[x.kind, x.kept, x.detail, x.saved, x.number] for x in found]}


async def main(folder):
    ring = load_ring(folder / "home" / "cluster.key")
    async with (
        wetware.Node(data=folder / "versioned") as node,
        wetware.Cluster(node, listen="127.0.0.1:0", multicast=False, ring=ring, work=False) as cluster,
        wetware.connect(ring=ring) as client,
    ):
        facts = {"peer": str(cluster.me), "options": OPTIONS, "marked": await write_work(client)}
        facts["sandbox"] = await write_sandbox(node, client)
        lock = (await node.sessions.index()).lock("unclosed")
        lock.mark(unsaved=True)
        lock.release()
    reasons = Trapped("unreachable", ("inner", "outer")), Linked(1, 2, cause="exited with code 3")
    facts["results"] = [pack(reason, "item", begun=1).hex() for reason in reasons]
    retained = Retained(10**9, 300, ["a" * 32, "b" * 32], "ada")
    facts["catalog"] = {RETAINED_PREFIX + retained.names[0]: retained.encode().hex()}
    print(json.dumps(facts))


asyncio.run(main(Path(sys.argv[1])))
