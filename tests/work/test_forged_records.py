"""Records that no client would write must not stop the work of other accounts."""

import asyncio

import pytest
from test_job_rules import simulate, states

from wetware.kv.core.transaction import MAX_KEY_BYTES, MAX_TRANSACTION_BYTES
from wetware.kv.server import RESERVED_PREFIX
from wetware.work.core.records import Job, QueueConfig, Task

LONGEST_KEY = MAX_KEY_BYTES - len(f"{RESERVED_PREFIX}work/bob/")
LONG_QUEUE = "q" * (LONGEST_KEY - len("/program"))
FORGED = {
    "time beyond floats": {"q/job/x": Job(due=10**400)},
    "key too long to expire": {"q/old/".ljust(LONGEST_KEY, "x"): Task()},
    "key too long for a group": {
        f"{LONG_QUEUE}/program": QueueConfig("1", group_at_once=1),
        f"{LONG_QUEUE}/job/x": Job(item=0, group="g"),
    },
    "item too large for a result": {
        "q/use": QueueConfig("1"),
        "q/job/x": Job(begun=1, item="x" * (MAX_TRANSACTION_BYTES - 100)),
    },
}


@pytest.mark.parametrize("case", FORGED)
def test_forged_record_does_not_stop_the_jobs_of_other_accounts(case):
    async def scenario(world):
        jobs = world.queue()
        world.node()
        await jobs.use("1")
        await jobs.add({"before": 5})
        await asyncio.sleep(2)
        for key, record in FORGED[case].items():
            await world.records.put(f"work/bob/{key}", record.content())
        await asyncio.sleep(2)
        await jobs.add({"after": 1})
        await asyncio.sleep(5)
        assert await states(jobs) == {"before": "done", "after": "done"}

    simulate(scenario)
