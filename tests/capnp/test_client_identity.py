"""A client's hash never changes, and clients that were equal stay equal when their promise resolves."""

import asyncio
import weakref

import pytest
from lab import Count
from lab_capnp import Echo

from wetware.capnp.client import hook_of, release, unbatched
from wetware.capnp.rpc.core.connection import promise
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.runner import Runner


def new_promise():
    return promise(Runner.current().agenda)


async def resolve(pending, target):
    pending.resolve(target)
    await Echo(hook_of(Count())).ping(n=1)  # behind the callbacks of the resolution


async def test_set_finds_a_promise_and_its_target_after_each_resolution():
    first, second, target = new_promise(), new_promise(), hook_of(Count())
    client = Echo(first)
    members, before = {client}, hash(client)
    for pending, end in (first, second), (second, target):
        await resolve(pending, end)
        assert Echo(end) in members
        assert hash(client) == hash(Echo(first)) == hash(unbatched(client)) == before
    assert Echo(hook_of(Count())) not in members
    assert len({hash(each) for each in [Echo(hook_of(Count())) for _ in range(20)]}) == 20


async def test_released_client_keeps_its_hash_but_not_its_capability():
    client = Echo(hook_of(Count()))
    members, hook = {client}, weakref.ref(hook_of(client))
    release(client)
    assert client in members
    assert hook() is None


async def test_clients_with_different_hashes_never_become_equal():
    pending, target = new_promise(), hook_of(Count())
    members = {Echo(pending), Echo(target)}
    await resolve(pending, target)
    assert Echo(pending) != Echo(target)
    assert members == {Echo(pending), Echo(target)}


async def test_equal_clients_stay_equal_if_only_one_was_hashed():
    first, second, target = new_promise(), new_promise(), hook_of(Count())
    await resolve(first, second)
    one, other = Echo(first), Echo(second)
    assert one == other
    members = {other, Echo(target)}
    await resolve(second, target)
    assert one == other
    assert one in members


@pytest.mark.guarantee("equal-handles")
async def test_identity_reveals_nothing_behind_a_membrane_and_survives_its_revocation():
    membrane, pending, target = Membrane(), new_promise(), Echo(hook_of(Count()))
    wrapped = membrane.wrap(Echo(pending))
    members = {wrapped}
    await resolve(pending, hook_of(target))
    await asyncio.sleep(0)
    again = membrane.wrap(target)
    assert again in members
    for stranger in target, Echo(pending), Membrane().wrap(target):
        assert stranger != wrapped
        assert hash(stranger) != hash(wrapped)
    membrane.revoke()
    assert wrapped in members
    assert again in members
