"""Limits on the bytes that accounts store, on all engines."""

import asyncio

import pytest

from wetware.cluster.core.policy import AccountLimits, Grant
from wetware.errors import LimitError, RemoteError
from wetware.kv import Store
from wetware.kv.server import StoreService
from wetware.kv.usage import STALE_SCAN_SECONDS

LIMIT_BYTES = 10_000


@pytest.fixture
async def services(engine):
    """Yield two services for one store, as on two nodes."""
    services = [StoreService(lambda: engine) for _ in range(2)]
    yield services
    for service in services:
        service.close()


def granted(service, account, **limits):
    limits = {name.replace("_", "/"): limit for name, limit in limits.items()}
    grant = Grant(frozenset({"store"}), limits=AccountLimits(store=limits or {"": LIMIT_BYTES}))
    return Store(service.handle_for_grant(account, grant))


async def test_limit_error_names_the_account_and_the_remedy(services):
    ada, bert = granted(services[0], "ada"), granted(services[0], "bert")
    await ada.put("a", b"x" * 6000)
    await ada.put("a", b"y" * 8000)  # replaces the old value
    with pytest.raises(LimitError, match=r"the account ada may hold 10000 bytes .* delete keys .* 'store'"):
        await ada.put("b", b"x" * 4000)
    await bert.put("b", b"x" * 9000)  # each account has its own limit
    await ada.delete("a")
    await ada.put("c", b"x" * 9000)


async def test_prefix_limit_applies_only_below_the_prefix(services):
    ada = granted(services[0], "ada", logs_=1000)
    await ada.put("other", b"x" * 5000)
    with pytest.raises(LimitError, match=r"below 'logs/'.*'store:logs/'"):
        await ada.commit(put={"logs/1": b"x" * 600, "logs/2": b"x" * 600})
    assert await ada.get("logs/1") is None


async def test_writes_through_every_node_count_toward_the_same_store_limit(services):
    here, there = (granted(service, "ada") for service in services)
    await here.put("a", b"x" * 4000)
    await there.put("b", b"x" * 4000)
    async with asyncio.timeout(60):
        with pytest.raises(LimitError):
            await _fill(here)  # the other node's write arrives a moment later
    later = StoreService(services[0].engine)  # a node that has just started
    with pytest.raises(LimitError):
        await granted(later, "ada").put("c", b"x" * 3000)
    later.close()


async def _fill(store):
    while True:
        await store.put("c", b"x" * 3000)
        await store.delete("c")


async def test_concurrent_writes_cannot_exceed_the_limit(services):
    ada = granted(services[0], "ada")
    writes = [ada.put(f"key {number}", b"x" * 3000) for number in range(8)]
    done = await asyncio.gather(*writes, return_exceptions=True)
    assert sum(isinstance(each, int) for each in done) == 3


async def test_key_no_longer_counts_toward_the_limit_after_another_account_overwrites_it(services):
    ada, bert = granted(services[0], "ada"), Store(services[0].handle())
    for key in ("a", "b", "c"):
        await ada.put(key, b"x" * 3000)
    await bert.put("a", b"his")
    await bert.delete("b")
    await ada.put("d", b"x" * 5000)
    with pytest.raises(LimitError):
        await ada.put("e", b"x" * 3000)


async def test_refusals_share_one_scan_for_overwritten_keys(services, monkeypatch):
    ada, bert = granted(services[0], "ada"), Store(services[0].handle())
    await ada.put("a", b"x" * 9000)
    with pytest.raises(LimitError):
        await ada.put("b", b"x" * 9000)
    await bert.delete("a")
    usage = services[0].usage("ada")
    with monkeypatch.context() as patch:
        patch.setattr(usage, "_next_scan_at", usage._next_scan_at + 1e6)
        patch.setattr(usage, "_engine", None)  # a refusal makes no scan
        with pytest.raises(LimitError):
            await ada.put("b", b"x" * 9000)
    usage._next_scan_at -= STALE_SCAN_SECONDS
    await ada.put("b", b"x" * 9000)


async def test_key_no_longer_counts_toward_the_limit_after_its_lease_ends(services):
    ada = granted(services[0], "ada")
    async with ada.lease(1) as lease:
        await ada.put("a", b"x" * 9000, lease=lease)
    async with asyncio.timeout(60):
        while await ada.get("a") is not None:  # noqa: ASYNC110 - a lease ends asynchronously
            await asyncio.sleep(0.01)
    await ada.put("b", b"x" * 9000)


async def test_account_with_a_quota_can_write_at_most_64_keys_per_transaction(services):
    ada = granted(services[0], "ada")
    await ada.commit(put=dict.fromkeys(map(str, range(64)), "x"))
    with pytest.raises(LimitError, match="at most 64 keys"):
        await ada.commit(put=dict.fromkeys(map(str, range(65)), "x"))


async def test_internal_records_are_hidden_from_accounts(services):
    store, node = granted(services[0], "ada"), Store(services[0].peer_handle())
    await node.commit(put={"\0a": "x", ".ww/names/cluster/x": "x", "+": "1", "b": "2"})
    assert [item.key async for item in store.items()] == ["+", "b"]
    assert [item.key async for item in store.items(".")] == []
    for key in ("\0a", ".ww/names/cluster/x"):
        for call in (store.get(key), store.put(key, "y"), store.narrowed(key).get("")):
            with pytest.raises(RemoteError, match="wetware's own"):
                await call
