"""Fixtures that provide a store on each engine."""

import contextlib

import pytest
from etcd_server import HAS_ETCD, etcd_server
from postgres_server import NEEDS_POSTGRES, postgres_engine

from wetware.kv import Store
from wetware.kv.embedded import EmbeddedEngine
from wetware.kv.server import StoreService
from wetware.raft.log import DurableLog


async def no_other_member(member):
    """Find no other member: the group has only one."""


@pytest.fixture
async def embedded(tmp_path):
    engine = EmbeddedEngine(1, no_other_member, log=DurableLog.open(tmp_path / "log"), founder=True)
    await engine.start()
    yield engine
    await engine.stop()


@pytest.fixture
async def etcd(tmp_path, request):
    from wetware.kv.etcd import EtcdAddress, EtcdEngine

    async with contextlib.AsyncExitStack() as stack:
        address = request.config.getoption("--etcd", "")  # see `etcd_plugin.py`
        if not address:
            address = f"etcd://127.0.0.1:{await stack.enter_async_context(etcd_server(tmp_path / 'etcd'))}"
        engine = EtcdEngine(EtcdAddress.parse(address), "tests")
        yield engine
        await engine.close()


@pytest.fixture
async def postgres(postgres_address):
    async with postgres_engine(postgres_address) as engine:
        yield engine


@pytest.fixture(
    params=[
        "embedded",
        pytest.param(
            "etcd",
            marks=pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd"),
        ),
        pytest.param("postgres", marks=NEEDS_POSTGRES),
    ]
)
def engine(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def service(engine):
    service = StoreService(lambda: engine)
    if isinstance(engine, EmbeddedEngine):
        service.local_engine = lambda: engine
    return service


@pytest.fixture
async def store(service):
    return Store(service.handle())
