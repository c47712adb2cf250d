"""Long lists in a tenant's calls and results take steps, and other tenants get their turns."""

import asyncio
import itertools

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.base import steps
from wetware.errors import LocalError
from wetware.schema.store_capnp import Store
from wetware.work.jobs import Jobs

WORDS = [str(number) for number in range(4000)]


@pytest.fixture
async def taken(monkeypatch):
    """The account and the loop iteration of each step."""
    found, iterations, in_turns = [], [], steps.in_turns
    loop = asyncio.get_running_loop()
    run_once = loop._run_once

    def recorded(work, _charge, account):
        return in_turns(work, lambda _: found.append((account, len(iterations))), account)

    monkeypatch.setattr(loop, "_run_once", lambda: iterations.append(run_once()))
    monkeypatch.setattr(steps, "STEP_NS", 0)
    monkeypatch.setattr(steps, "in_turns", recorded)
    return found


async def test_arguments_are_read_and_listed_with_one_step_per_loop_iteration(tmp_path, taken):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        ada = await cluster.login("ada")
        process = await ada.node.spawn(SLEEPER, args=WORDS, env=dict.fromkeys(WORDS, "x"))
        assert len(taken) == 6
        assert list((await process.info()).args) == list((await ada.node.ps())[0].args) == WORDS
        await process.kill()
        await process.wait()
        assert (await process.info()).reason is not None
    assert len(set(taken)) == len(taken) >= 15


async def test_tenants_take_turns_at_long_gets(tmp_path, taken):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = await cluster.login("ada"), await cluster.login("bob")

        async def get(user):
            return await user.node.capability("store", Store).get(keys=WORDS)

        stored = WORDS[:1100]
        for first in range(0, len(stored), 100):
            await bob.store.commit(put=dict.fromkeys(stored[first : first + 100], b"x"))
        *empty, found = await asyncio.gather(*map(get, [ada] * 4), get(bob))
        assert [(each.key, bytes(each.value)) for each in found.items] == [(key, b"x") for key in stored]
        assert len(list(itertools.groupby(account for account, _ in taken))) >= 4
        assert not any(each.items for each in empty)


@pytest.mark.parametrize("is_guest", [False, True])
async def test_only_the_jobs_of_a_guest_are_checked_in_steps(is_guest, taken):
    jobs = Jobs(None, "queue", data_only=is_guest)
    with pytest.raises(LocalError, match="invalid job key"):
        await jobs.add([*WORDS, ""])
    assert bool(taken) == is_guest
    with pytest.raises(LocalError, match="not plain data"):
        await jobs.add({"key": [WORDS, WORDS, object()]})
    assert bool(taken) == is_guest
