"""Unchanged clients from the package index, with TLS to real servers on loopback."""

import re
from pathlib import Path

import pytest
import real_servers
from authority import Authority
from guests_fixtures import PYTHON_GUESTS
from s3_servers import ACCESS_KEY, SECRET_KEY

from wetware.wasm.python import data_package

pytestmark = [*PYTHON_GUESTS, pytest.mark.timeout(900)]

ROOT = Path(__file__).parent.parent.parent
HEAD = """
import ssl
context = ssl.create_default_context(cafile="ca.pem")
IS_TLS = "select ssl from pg_stat_ssl where pid = pg_backend_pid()"
"""
PG8000 = """
import pg8000.native
pg8000.native.Connection("app", host, port=pg, password="pw", ssl_context=context).run(IS_TLS)[0][0]
"""
ASYNCPG = """
import asyncpg
await (await asyncpg.connect(f"postgresql://app:pw@{host}:{pg}", ssl=context)).fetchval(IS_TLS)
"""
PYMYSQL = """
import pymysql
cursor = pymysql.connect(host=host, port=my, user="app", ssl=context).cursor()
cursor.execute("show status like 'Ssl_version'")
cursor.fetchone()[1].startswith("TLS")
"""
REDIS = """
import redis.asyncio
options = dict(host=host, port=rediss, ssl=True, ssl_ca_certs="ca.pem", retry=None, socket_timeout=None)
redis.Redis(**options).set("key", bytes(1 << 20))
await redis.asyncio.Redis(**options).get("key") == bytes(1 << 20)
"""
SMTPLIB = """
import smtplib
with smtplib.SMTP(host, smtp) as mail:
    mail.starttls(context=context)
    mail.login("app", "pw")
smtplib.SMTP_SSL(host, smtps, context=context).sendmail("a@x.test", "b@x.test", "hello") == {}
"""
BOTO3 = """
import boto3
client = boto3.client("s3", "us-east-1", endpoint_url=f"https://{host}:{s3s}", verify="ca.pem")
client.put_object(Bucket="blobs", Key="key", Body=bytes(1 << 20))
client.get_object(Bucket="blobs", Key="key")["Body"].read() == bytes(1 << 20)
"""
AWS = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_MAX_ATTEMPTS": "1",
    "AWS_ACCESS_KEY_ID": ACCESS_KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
}
CLIENTS = {
    "pg8000": (real_servers.postgresql, PG8000),
    "asyncpg": (real_servers.postgresql, ASYNCPG),
    "pymysql": (real_servers.mariadb, PYMYSQL),
    "redis": (real_servers.redis, REDIS),
    "smtplib": (real_servers.mail, SMTPLIB),
    "boto3": (real_servers.bucket, BOTO3),
}


def packages_for(client):
    if client == "asyncpg" and client not in data_package.wheels():
        if not any((ROOT / "dist" / "data").glob("asyncpg-*.whl")):
            pytest.skip("asyncpg is not built: python3 make.py data")
        return [client, ROOT / "dist" / "data"]
    return [] if client == "smtplib" else [client]


@pytest.mark.parametrize(
    "client",
    [
        pytest.param(name, marks=pytest.mark.slow if name == "pg8000" else pytest.mark.upstream)
        for name in CLIENTS
    ],
)
async def test_client_accepts_only_a_valid_certificate(node, tmp_path, client):
    server, source = CLIENTS[client]
    authority, packages = Authority(tmp_path), packages_for(client)

    def run(ports, host="db.test", trusted=authority):
        tcp = [f"{host}:{port}=127.0.0.1:{port}" for port in ports.values()]
        given = {"values": {"host": host, **ports}, "files": {"ca.pem": trusted.pem}}
        return node.run(HEAD + source, packages=packages, tcp=tcp, env=AWS, **given)

    async with server(authority.issue("db.test")) as ports:
        result = await run(ports)
        assert result.value is True, result.stderr
        assert "certificate verify failed" in (await run(ports, trusted=Authority(tmp_path / "other"))).stderr
        assert re.search("mismatch|doesn't match", (await run(ports, "other.test")).stderr)
    async with server(authority.issue("db.test", expired=True)) as ports:
        assert "certificate has expired" in (await run(ports)).stderr


SQLALCHEMY = """
import asyncio, contextvars, importlib.util, threading
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.util import await_only

engine = create_async_engine("sqlite+aiosqlite:///a.db", pool_size=2, max_overflow=0)
user = contextvars.ContextVar("user")

async def query(number):
    async with AsyncSession(engine) as session:
        assert await session.run_sync(lambda _: asyncio.current_task()) is asyncio.current_task()
        await session.run_sync(lambda _: user.set(number))
        return await session.scalar(text(f"select {user.get()}"))

async def hang(waiting):
    async with engine.begin() as connection:
        await connection.run_sync(lambda _: (waiting.set(), await_only(asyncio.Future())))

for _ in range(3):  # more than the pool has
    task = asyncio.create_task(hang(waiting := asyncio.Event()))
    await waiting.wait()
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()

async def connect_and_query(number):
    async with engine.connect() as connection:
        return await connection.scalar(text(f"select {number}"))

for each in query, connect_and_query:  # more than there can be threads
    assert await asyncio.gather(*map(each, range(200))) == list(range(200))
assert engine.pool.checkedout() == 0
asyncio.get_running_loop().set_debug(True)  # the loop then checks which thread uses it
assert await asyncio.gather(*map(query, range(10))) == list(range(10))
await engine.dispose()
assert "SQLAlchemy" not in [thread.name for thread in threading.enumerate()]
assert importlib.util.find_spec("greenlet") is None
"""


@pytest.mark.parametrize(
    "version",
    [pytest.param(">=2.1", marks=pytest.mark.slow), pytest.param("==2.0.*", marks=pytest.mark.upstream)],
)
async def test_sqlalchemys_asyncio_layer_survives_cancellation(node, version):
    result = await node.run(SQLALCHEMY, packages=[f"sqlalchemy[asyncio]{version}", "aiosqlite"])
    assert result.ok, result.stderr


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("module", "packages"), [("psycopg", ["psycopg"]), ("psycopg", []), ("psycopg2", [])]
)
async def test_hint_for_psycopg_names_the_drivers_that_work(node, module, packages):
    assert "use pg8000 or asyncpg" in (await node.run(f"import {module}", packages=packages)).stderr


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("package", "connect"), [("websockets", "connect"), ("aiohttp", "ClientSession().ws_connect")]
)
async def test_hint_for_a_websocket_on_an_http_grant_names_tcp(node, package, connect):
    source = f"import {package}; await {package}.{connect}('wss://a.test/')"
    result = await node.run(source, packages=[package], http="a.test=127.0.0.1:1")
    assert "a WebSocket needs the grant `tcp`" in result.stderr
