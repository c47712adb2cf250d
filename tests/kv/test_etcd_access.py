"""An etcd that requires client certificates and a login; idle connections."""

import asyncio

import pytest
from certificates import make_certificate
from etcd_server import HAS_ETCD, etcd_server

from wetware.errors import BrokenError, LocalError, WetwareError
from wetware.kv import Store
from wetware.kv.core.lease_times import etcd_renewal_interval
from wetware.kv.core.transaction import Lease
from wetware.kv.server import StoreService

pytestmark = pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd")


@pytest.fixture
async def guarded(tmp_path):
    """Start an etcd with TLS. Yield its port, and the query string with the client's files."""
    certificate, key = tmp_path / "cert.pem", tmp_path / "key.pem"
    for path, content in zip((certificate, key), make_certificate(), strict=True):
        path.write_bytes(content)
    files = ["--cert-file", certificate, "--key-file", key, "--trusted-ca-file", certificate]
    words = [*map(str, files), "--client-cert-auth"]
    async with etcd_server(tmp_path / "etcd", *words, scheme="https") as port:
        yield port, f"?ca={certificate}&cert={certificate}&key={key}"


def engine_at(address):
    from wetware.kv.etcd import EtcdAddress, EtcdEngine

    return EtcdEngine(EtcdAddress.parse(address), "tests")


async def enable_login(engine, name, password):
    """Enable authentication, and allow one user to write below `wetware/tests/`."""
    await engine.get([])
    rpc = engine.keys.rpc
    auth = rpc.AuthStub(engine.keys.connection.current.channel)
    for user in ("root", name):
        await auth.UserAdd(rpc.AuthUserAddRequest(name=user, password=password))
        await auth.RoleAdd(rpc.AuthRoleAddRequest(name=user))
        await auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=user, role=user))
    permission = rpc.Permission(
        permType=rpc.Permission.READWRITE, key=b"wetware/tests/", range_end=b"wetware/tests0"
    )
    await auth.RoleGrantPermission(rpc.AuthRoleGrantPermissionRequest(name=name, perm=permission))
    await auth.AuthEnable(rpc.AuthEnableRequest())


@pytest.mark.slow
async def test_etcd_store_is_usable_with_a_client_certificate_and_a_password(guarded):
    port, files = guarded
    root = engine_at(f"etcd://127.0.0.1:{port}{files}")
    await enable_login(root, "ada", "p@ss:word")
    try:
        with pytest.raises(WetwareError, match="permission denied"):
            await root.get(["a"])
    finally:
        await root.close()
    watching = engine_at(f"etcd://ada:p%40ss%3Aword@127.0.0.1:{port}{files}")
    engine = engine_at(f"etcd://ada:p%40ss%3Aword@127.0.0.1:{port}{files}")
    try:
        service = StoreService(lambda: engine)
        store = Store(service.handle())
        first = asyncio.ensure_future(watching.events("a", 1))  # its first call is a watch, not a read
        async with store.lease(1) as lease:
            version = await store.put("a", "1", lease=lease)
            assert await asyncio.wait_for(first, 10) == ([("a", b"1", version)], version)
            await asyncio.sleep(2.6)  # long enough to need a renewal
            assert (await store.get("a")).version == version
        gone, _ = await asyncio.wait_for(watching.events("a", version), 10)
        assert gone[0][:2] == ("a", None)
    finally:
        await engine.close()
        await watching.close()


@pytest.mark.slow
@pytest.mark.parametrize("has_certificate", [False, True])
async def test_password_works_before_and_after_authentication_is_enabled(guarded, tmp_path, has_certificate):
    async with etcd_server(tmp_path / "plain") as plain:
        port, files = guarded if has_certificate else (plain, "")
        engine = engine_at(f"etcd://ada:secret@127.0.0.1:{port}{files}")
        try:
            store = Store(StoreService(lambda: engine).handle())
            before = await store.put("a", "1")
            await enable_login(engine, "ada", "secret")
            after = await store.put("a", "2")
            assert (await store.changes("a", before))[0] == [("a", b"2", after)]
        finally:
            await engine.close()


async def test_lease_has_its_seconds_left_when_its_renewal_is_due(etcd):
    for seconds in (1, 6, 10.5, 120):
        request = etcd.keys.rpc.LeaseTimeToLiveRequest(ID=await etcd.grant_lease(Lease(seconds)))
        granted = (await etcd.keys.connection.current.leases.LeaseTimeToLive(request)).grantedTTL
        assert seconds + etcd_renewal_interval(seconds) <= granted <= seconds + 5


@pytest.mark.slow
async def test_wrong_password_and_tls_settings_are_reported(guarded, tmp_path):
    port, files = guarded
    root = engine_at(f"etcd://127.0.0.1:{port}{files}")
    await enable_login(root, "ada", "secret")
    await root.close()
    wrong = engine_at(f"etcd://ada:wrong@127.0.0.1:{port}{files}")
    with pytest.raises(LocalError, match="rejected the login of 'ada'"):
        await wrong.get(["a"])
    await wrong.close()
    with pytest.raises(LocalError, match=r"nowhere\.pem"):
        engine_at(f"etcd://127.0.0.1:{port}?ca=nowhere.pem")
    for address in (f"etcd://127.0.0.1:{port}", f"etcd://127.0.0.1:{port}?ca={tmp_path / 'cert.pem'}"):
        engine = engine_at(address)
        try:
            with pytest.raises(BrokenError, match=f"127.0.0.1:{port}"):
                await engine.get(["a"])
        finally:
            await engine.close()


async def test_idle_etcd_connection_is_dropped_and_is_reopened_by_the_next_call(etcd, monkeypatch):
    await etcd.get([])
    connection = etcd.keys.connection
    with monkeypatch.context() as patched:
        patched.setattr("wetware.kv.etcd.connection.IDLE_SECONDS", 0.0)
        await asyncio.wait(connection._tasks)
    assert connection.current is None
    assert (await etcd.get(["a"]))[0] == []
