"""Writes restricted work and an unfinished deployment, with the code of format 10; prints facts about them.

python write_restricted.py
"""

import asyncio
import json

import wetware
from wetware.cli.apply.turns import Turns
from wetware.work.access import ClientAccess
from wetware.work.core.call_keys import CARRIED_KEYS_PREFIX, CallKeys
from wetware.work.core.functions import PendingWaitsReport
from wetware.work.core.records import RecordKey
from wetware.work.core.replicas import REPLICA_PREFIX, WARNING_PREFIX, Health, Replica

EMPTY = b'(module (memory (export "memory") 1) (func (export "_start")))'


def carried_keys():
    """Return the record that a repeated attempt leaves at a timer, and the key of its next call."""
    keys = CallKeys(RecordKey("work/ada/functions/", "function/", "pay"), 1, None, 100.0)
    keys.next_key("bank", "charge", b"arguments")
    record = keys.carried_over(PendingWaitsReport(until=10.0), 0.0)
    return {
        "records": {f"{CARRIED_KEYS_PREFIX}2": record.hex()},
        "next": keys.next_key("bank", "charge", b"arguments"),
    }


def warned_replica():
    """Return the records of a running replica with a warning. They end with the lease of its node."""
    return {
        f"{REPLICA_PREFIX}0": Replica(holder=5, fence=7, ready=True).content().hex(),
        f"{WARNING_PREFIX}0/7": Health("a child has restarted").content().hex(),
    }


async def main():
    async with wetware.connect() as client:
        remote, jobs = await client.reached(), await client.jobs("apart")
        await jobs.use(EMPTY, isolation="account", isolation_label="ada")
        await jobs.pause()
        await jobs.add(["a"])
        offline = await remote.sandboxes.create("small", internet=False, timeout="1h", on_timeout="pause")

        turns = Turns(ClientAccess(client), "shop")
        async with turns.turn():
            await turns.announce(will_prune=True)
            keys = [item.key async for item in remote.work.items("applications/")]
    facts = {"sandbox": offline.id, "turn": keys, "call keys": carried_keys(), "replica": warned_replica()}
    print(json.dumps(facts))


asyncio.run(main())
