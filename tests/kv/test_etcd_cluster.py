"""A three-member etcd with host names, TLS and logins: failover, expired tokens, and other suites on it."""

import asyncio
import contextlib
import os
import random
import signal
import sys
import time
from pathlib import Path

import pytest
from etcd_server import HAS_ETCD, etcd_cluster

from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv.core.transaction import Lease, Transaction
from wetware.kv.etcd import EtcdAddress, EtcdEngine

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd"),
]
ROOT = Path(__file__).parents[2]
SUITES = [
    *(f"tests/kv/test_{name}.py" for name in ("engines", "store_usage", "locks", "cluster_names")),
    *(f"tests/work/test_{name}.py" for name in ("jobs", "functions", "services", "work_quota")),
    *(f"tests/work/test_work_{name}.py" for name in ("secrets", "of_guests")),
]


def engine_at(address):
    return contextlib.aclosing(_Engine(EtcdAddress.parse(address), "tests"))


class _Engine(EtcdEngine):
    aclose = EtcdEngine.close

    async def put(self, key, value=b"", lease=0):
        return (await self.commit(Transaction(puts={key: value}, lease=lease))).revision


async def test_store_keeps_working_when_the_etcd_member_in_use_freezes(tmp_path):
    async with asyncio.timeout(120), etcd_cluster(tmp_path) as etcd, engine_at(etcd.address()) as engine:
        lease = await engine.grant_lease(Lease(30))
        since = await engine.put("held", lease=lease)
        for _ in range(2):
            watch = asyncio.ensure_future(engine.events("colour", since))
            await asyncio.sleep(0.2)
            member = engine.keys.connection.current.endpoint
            index = etcd.endpoints.index(member)
            etcd.freeze(index)
            with pytest.raises(OutcomeUnknownError):
                await engine.put("unknown")
            assert (await engine.get(["held"]))[0][0].lease == lease
            assert engine.keys.connection.current.endpoint != member
            since = await engine.put("colour", b"green")
            assert await watch == ([("colour", b"green", since)], since)
            etcd.processes[index].send_signal(signal.SIGCONT)
            await wait_until_healthy(etcd, member)


async def wait_until_healthy(etcd, endpoint):
    """Wait until a member serves reads. After a fault, it fails them until it has found the leader."""
    async with engine_at(etcd.address(endpoint)) as single:
        while not await succeeds(single.get([])):  # noqa: ASYNC110 - it recovers by itself
            await asyncio.sleep(0.1)


async def is_leader(engine, member):
    rpc = engine.keys.rpc
    status = await member.call(
        lambda _: rpc.MaintenanceStub(member.channel).Status(rpc.StatusRequest(), metadata=member.metadata)
    )
    return status.leader == status.header.member_id


async def fail_over(etcd, fault, *, leader):
    """Fail the member in use, and return the seconds until a write succeeds."""
    while True:
        for endpoint in etcd.endpoints:  # each member must be healthy, and the right one in use
            await wait_until_healthy(etcd, endpoint)
        async with engine_at(etcd.address(*random.sample(etcd.endpoints, 3))) as engine:
            try:
                since = await engine.put("colour", b"blue")
                member = engine.keys.connection.current
                if await is_leader(engine, member) != leader:
                    continue
            except BrokenError:  # an election, on a busy machine
                continue
            index = etcd.endpoints.index(member.endpoint)
            watch = asyncio.ensure_future(engine.events("colour", since))
            await asyncio.sleep(random.uniform(0.1, 0.6))  # any phase of the probe interval
            started = time.monotonic()
            if fault == "frozen":
                etcd.freeze(index)
            else:
                etcd.isolated.add(index)
            while not await succeeds(engine.put("colour", b"green")):
                pass
            seconds = time.monotonic() - started
            assert engine.keys.connection.current is not member
            assert (await watch)[0][0][:2] == ("colour", b"green")
            etcd.processes[index].send_signal(signal.SIGCONT)
            etcd.isolated.clear()
            return seconds


async def succeeds(call):
    try:
        await call
    except BrokenError:
        return False
    return True


async def test_writes_and_watches_fail_over_from_a_partitioned_leader(tmp_path):
    async with asyncio.timeout(120), etcd_cluster(tmp_path, proxied=True) as etcd:
        await fail_over(etcd, "partitioned", leader=True)


@pytest.mark.nightly
@pytest.mark.parametrize("role", ["leader", "follower"])
@pytest.mark.parametrize("fault", ["frozen", "partitioned"])
async def test_etcd_failover_completes_within_the_time_limit(tmp_path, fault, role):
    """Run with `-s` to see the times."""
    async with asyncio.timeout(280), etcd_cluster(tmp_path, proxied=True) as etcd:
        times = [await fail_over(etcd, fault, leader=role == "leader") for _ in range(6)]
    print(fault, role, *(f"{seconds:.2f}" for seconds in sorted(times)))


async def test_etcd_engine_keeps_working_after_its_token_expires_and_its_watch_falls_behind(tmp_path):
    async with (
        asyncio.timeout(120),
        etcd_cluster(tmp_path, token_ttl="2s") as etcd,
        engine_at(etcd.address()) as engine,
        engine_at(etcd.address(user="root")) as root,
    ):
        since = await engine.put("held", lease=await engine.grant_lease(Lease(5)))
        rpc = root.keys.rpc
        request = rpc.AuthUserAddRequest(name="bert", password="pw")  # outdates all tokens
        await root.keys.connection.call(
            lambda member: rpc.AuthStub(member.channel).UserAdd(request, metadata=member.metadata)
        )
        for _ in range(8):
            await engine.commit(Transaction(puts=dict.fromkeys(("v/a", "v/b", "v/c"), bytes(300_000))))
        await asyncio.sleep(6)
        assert (await engine.get(["held"]))[0]
        sizes = []
        while sum(sizes) < 24:
            events, since = await engine.events("v/", since)
            sizes.append(len(events))
        assert len(sizes) > 1  # in fragments
        assert all(size % 3 == 0 for size in sizes)  # of whole transactions


@pytest.mark.nightly
@pytest.mark.timeout(1200)  # it runs ten test files, each test with its own timeout
async def test_tests_of_the_key_value_store_and_of_durable_work_also_pass_on_etcd(tmp_path):
    async with etcd_cluster(tmp_path) as etcd:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "pytest", "-q", "-x", "--tb=short", "-p", "no:cacheprovider"),
            *("-p", "etcd_plugin", f"--etcd={etcd.address()}", f"--basetemp={tmp_path / 't'}"),
            *("-k", "not embedded and not large_values and not without_a_store", *SUITES),
            cwd=ROOT,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        try:
            output, _ = await process.communicate()
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
    assert process.returncode == 0, output.decode()
    print(output.decode())
