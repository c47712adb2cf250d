"""A three-member etcd with host names, TLS and logins: failover, expired tokens, and other suites on it."""

import asyncio
import contextlib
import os
import signal
import sys
from pathlib import Path

import pytest
from etcd_server import HAS_ETCD, etcd_cluster

from wetware.errors import OutcomeUnknownError
from wetware.kv.core.transaction import Lease, Transaction
from wetware.kv.etcd import EtcdEngine, EtcdPlace

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd"),
]
ROOT = Path(__file__).parents[2]
SUITES = [
    *(f"tests/kv/test_{name}.py" for name in ("engines", "store_usage")),
    *(f"tests/work/test_{name}.py" for name in ("jobs", "functions", "services", "work_quota")),
]


def engine_at(address):
    return contextlib.aclosing(_Engine(EtcdPlace.parse(address), "tests"))


class _Engine(EtcdEngine):
    aclose = EtcdEngine.close

    async def put(self, key, value=b"", lease=0):
        return (await self.commit(Transaction(puts={key: value}, lease=lease))).revision


async def test_reads_watches_and_leases_survive_each_frozen_member(tmp_path):
    async with asyncio.timeout(120), etcd_cluster(tmp_path) as etcd, engine_at(etcd.address()) as engine:
        lease = await engine.grant(Lease(30))
        since = await engine.put("held", lease=lease)
        for _ in range(2):
            watch = asyncio.ensure_future(engine.events("colour", since))
            await asyncio.sleep(0.2)
            member = engine.keys.connection.current.endpoint
            process = etcd.processes[etcd.endpoints.index(member)]
            process.send_signal(signal.SIGSTOP)
            with pytest.raises(OutcomeUnknownError):
                await engine.put("unknown")
            assert (await engine.get(["held"]))[0][0].lease == lease
            assert engine.keys.connection.current.endpoint != member
            since = await engine.put("colour", b"green")
            assert await watch == ([("colour", b"green", since)], since)
            process.send_signal(signal.SIGCONT)
            async with engine_at(etcd.address(member)) as thawed:
                await thawed.get([])


async def test_expired_tokens_and_a_watch_far_behind(tmp_path):
    async with (
        asyncio.timeout(120),
        etcd_cluster(tmp_path, token_ttl="2s") as etcd,
        engine_at(etcd.address()) as engine,
        engine_at(etcd.address(user="root")) as root,
    ):
        since = await engine.put("held", lease=await engine.grant(Lease(5)))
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


async def test_suites_of_the_store_and_of_work_pass_on_etcd(tmp_path):
    async with etcd_cluster(tmp_path) as etcd:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "pytest", "-q", "-x", "--tb=short", "-p", "no:cacheprovider"),
            *("-p", "etcd_plugin", f"--etcd={etcd.address()}", f"--basetemp={tmp_path / 't'}"),
            *("-k", "not embedded and not large_values", *SUITES),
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
