"""Long lists in a tenant's calls and results take steps, and other tenants get their turns."""

import asyncio
import itertools
from types import SimpleNamespace
from unittest.mock import AsyncMock, MagicMock

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.base import steps
from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.kv.core.transaction import Event
from wetware.sandbox.run import files_as_bytes
from wetware.schema.store_capnp import Store
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs
from wetware.work.node.claimer import Claimer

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


@pytest.mark.guarantee("large-calls")
@pytest.mark.slow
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
    jobs = Jobs(AsyncMock(**{"call_with_record_store.return_value": {}}), "queue", data_only=is_guest)
    with pytest.raises(LocalError, match="invalid job key"):
        await jobs.add([*WORDS, ""])
    assert bool(taken) == is_guest
    with pytest.raises(LocalError, match="not plain data"):
        await jobs.add({"key": [WORDS, WORDS, object()]})
    assert bool(taken) == is_guest


async def test_files_of_a_guests_job_are_checked_in_steps(taken):
    files = {**dict.fromkeys(WORDS, ""), "last": 1}
    with pytest.raises(LocalError, match="must be text or bytes"):
        await Jobs(None, "queue", data_only=True).add(["key"], files={"key": files})
    assert len(taken) > 9  # for the names, the tree and the contents


async def test_file_name_needs_a_last_part_and_no_parent():
    for name in ("".join(each) for size in range(6) for each in itertools.product("./a", repeat=size)):
        if ".." in (parts := {*name.split("/")}) or parts <= {"", "."}:
            with pytest.raises(LocalError, match="invalid file name"):
                await files_as_bytes({name: ""})
        else:
            assert await files_as_bytes({name: ""}) == {name: b""}


@pytest.mark.nightly
async def test_snippet_with_many_files_takes_steps_and_is_not_overtaken(tmp_path, taken):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        nodes = [(await cluster.login("ada", number)).node for number in range(2)]
        info = await nodes[0].sandboxes.create()
        for number, node in enumerate(nodes):
            box, files = node.sandboxes[info.id], {f"{number}/{word}": word for word in WORDS[:1500]}
            await box.run("import os")
            taken.clear()
            _, after = await asyncio.gather(box.run("", files=files), box.run(f"len(os.listdir('{number}'))"))
            assert (after.value, len(taken) >= 3 + 2 * number) == (1500, True)


@pytest.mark.slow
async def test_session_with_many_capabilities_is_built_in_steps(tmp_path, taken):
    source = (
        "from wetware.guest import connect\nfrom wetware.kv.client import store_of\n"
        "async with connect() as host:\n"
        "    await store_of(host.session).put('names', ' '.join(each.name for each in host.session.extra))"
    )
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        ada = await cluster.login("ada")
        granted = {**dict.fromkeys(WORDS, Store(None)), "store": ada.store.capability}
        assert (await ada.node.run(source, capabilities=granted)).stderr == ""
        assert (await ada.store.get("names")).value.decode().split() == list(granted)
    assert len(taken) >= 7


async def test_claimer_pauses_between_large_transactions_but_not_within_one():
    events = [Event("key", bytes(100_000), version) for version in (1, 1, 2, 3)]
    store = MagicMock(revision=AsyncMock(), changes=AsyncMock(side_effect=[(events, 3), EOFError]))
    store.page = AsyncMock(return_value=([], False, 0))
    store.with_space.return_value = store
    claimer, seen = Claimer(store, "node", [], lease=MagicMock()), []

    def dispatch(_key, _value, version):
        seen.append(version)
        asyncio.get_running_loop().call_soon(seen.append, "other")

    claimer._dispatch_change = dispatch
    with pytest.raises(EOFError):
        await claimer._watch_records()
    assert seen == [1, 1, "other", "other", 2, "other", 3]


@pytest.mark.parametrize("last", [1, 10**4400], ids=["small", "huge"])
async def test_guest_and_client_encode_the_arguments_of_a_function_alike(last):
    arguments = [10**4000, WORDS, WORDS, last]
    encoded = await Functions(SimpleNamespace(served_account="ada"))._encode(arguments)
    assert encoded == plain_data.encode(arguments, large_numbers=True)
