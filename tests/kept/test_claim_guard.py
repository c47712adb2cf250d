"""A sandbox's processes run only while its claim is certain."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from tenant_cluster import SLEEPER
from virtual_time import in_virtual_time

from wetware import Node
from wetware.kept.node.claim_guard import ClaimGuard


def guard_with_unconfirmed_lease(process=None):
    """Return a guard whose claim is still in the key-value store, and its lease."""
    lease = SimpleNamespace(take=AsyncMock(), is_confirmed=False)
    ledger = SimpleNamespace(check=AsyncMock(return_value=Mock(record=Mock(paused=False))))
    return ClaimGuard(ledger, lease, Mock(), lambda: process, AsyncMock(), Mock()), lease


@in_virtual_time
async def test_sandbox_stays_frozen_until_its_lease_is_confirmed():
    guard, lease = guard_with_unconfirmed_lease()
    guard.freeze()
    await asyncio.sleep(5)
    assert not guard.thawed.is_set()
    lease.is_confirmed = True
    await asyncio.wait_for(guard.thawed.wait(), 5)


@in_virtual_time
async def test_answer_from_before_a_doubt_does_not_thaw_it_and_none_does_after_a_lost_claim():
    guard, lease = guard_with_unconfirmed_lease()
    lease.is_confirmed = True
    lease.take = lambda: asyncio.sleep(10)
    guard.freeze()
    await asyncio.sleep(5)
    guard.freeze()
    await asyncio.sleep(10)
    assert not guard.is_certain
    await asyncio.sleep(10)
    assert guard.is_certain
    guard.close()
    guard.check()
    await asyncio.sleep(60)
    assert not guard.is_certain


async def test_spawned_descendants_freeze_and_thaw_with_the_sandbox():
    async with Node(features=False) as node:
        root, unrelated = await node.spawn(SLEEPER), await node.spawn(SLEEPER)
        child = await node.spawn(SLEEPER, parent=root)
        family = root, child, await node.spawn(SLEEPER, parent=child)
        guard, lease = guard_with_unconfirmed_lease(root)
        guard.freeze()
        assert [bool(each.entry.suspended) for each in (*family, unrelated)] == [True, True, True, False]
        lease.is_confirmed = True
        await guard.thawed.wait()
        assert not any(each.entry.suspended for each in family)
