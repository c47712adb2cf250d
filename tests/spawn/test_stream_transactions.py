"""With real frameworks and databases, no way of leaving a stream loses an acknowledged write."""

import asyncio
import json
import subprocess
import sys
from contextlib import nullcontext
from importlib.util import find_spec

import pytest
import real_servers
from authority import Authority
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.guarantee("streams")]

HEAD = """
import sys
way, port = sys.argv[1], int(sys.argv[2])
"""
FRAMEWORKS = {
    "django": """
from django.conf import settings
sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db", "OPTIONS": {"timeout": 120}}
server = {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": port}
server |= {"NAME": "app", "USER": "app", "PASSWORD": "pw"}
settings.configure(DATABASES={"default": server if port else sqlite})
from django.db import connection
from django.db.transaction import atomic
def execute(statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.description and cursor.fetchall()
""",
    "sqlalchemy": """
from sqlalchemy import create_engine, orm, text
address = f"postgresql+psycopg://app:pw@127.0.0.1:{port}/app" if port else "sqlite:///shop.db?timeout=120"
savepoints = {} if port else {"autocommit": False}
engine = create_engine(address, connect_args=savepoints)
sessions = orm.scoped_session(orm.sessionmaker(engine))
def atomic(): return sessions.begin_nested() if sessions().in_transaction() else sessions.begin()
def execute(statement):
    result = sessions.execute(text(statement))
    return result.returns_rows and result.all()
""",
}
APPLICATION = """
import contextvars, itertools, json, threading, time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, nullcontext
import wetware
from wetware.agents.session import Session

user, acknowledged, both = contextvars.ContextVar("user"), [], threading.Barrier(2)

class Shop:
    def rows(self):
        with atomic():
            execute("select count(*) from products")
            yield from range(3)

    def slow_rows(self):
        with atomic():
            execute("insert into products values ('read')")
            for number in range(3):
                time.sleep(0.03)
                yield number

    def endless_rows(self):
        with atomic():
            execute("insert into products values ('overrun')")
            yield from itertools.repeat(bytes(8 << 20))

    def pay(self, payer: str):
        with atomic():
            execute(f"insert into payments values ('{user.get()}', '{payer}')")
        acknowledged.append(payer)

shop = wetware.exported(Shop())
READ = "async for _ in await shop.rows():\\n    await shop.pay(me)\\n    "
ENDINGS = {
    READ + "pass": True,
    READ + "break": True,
    READ + "1 / 0": False,
    READ + "import os; os.abort()": False,
    READ + "import time; time.sleep(600)": False,
    "kept = await shop.rows(); await anext(kept); await shop.pay(me)": True,
}
if way != "thread":  # there, functions are outside the request's transaction, and have no bound
    ENDINGS["import asyncio; await shop.pay(me); await asyncio.wait_for(shop.slow_rows(), 0.01)"] = False
    ENDINGS["await shop.pay(me); await shop.endless_rows()"] = False

def serve(name):
    user.set(name)
    options = {"capabilities": {"shop": shop}, "call_in": "thread" if way == "thread" else None}
    with ExitStack() as stack:
        if way == "run":
            run = lambda source, **given: wetware.run(source, **options, **given)
        else:
            run = stack.enter_context((Session if way == "session" else wetware.Sandbox)(**options)).run
        for (source, is_ok), request in itertools.product(ENDINGS.items(), [nullcontext, atomic]):
            if request is atomic and (way == "thread" or "time.sleep" in source):
                continue
            both.wait(120)
            with request():  # as with ATOMIC_REQUESTS, or a session for each request
                Shop().pay(name)
                result = run(source, values={"me": name}, timeout=1 if "time.sleep" in source else 120)
                assert result.ok == is_ok, result.stderr
                assert "endless" not in source or 'call_in="thread"' in result.stderr, result.stderr
                Shop().pay(name)
    Shop().pay(name)

if not port:
    import sqlite3
    sqlite3.connect("shop.db").execute("pragma journal_mode=wal")
with atomic():
    execute("create table products (name text)")
    execute("create table payments (context text, payer text)")
with ThreadPoolExecutor(2) as requests:
    list(requests.map(serve, ["ada", "bob"]))
with atomic():
    committed = sorted(map(list, execute("select * from payments")))
    assert not execute("select * from products where name = 'overrun'")
print(json.dumps([committed, [[name, name] for name in sorted(acknowledged)]]))
"""


@pytest.mark.parametrize("way", ["sandbox", "thread", "run", "session"])
@pytest.mark.parametrize("database", ["sqlite", "postgresql"])
@pytest.mark.parametrize("framework", FRAMEWORKS)
async def test_two_users_lose_no_acknowledged_write(framework, database, way, tmp_path):
    if not (find_spec(framework) and (database == "sqlite" or find_spec("psycopg"))):
        pytest.skip("needs the extra dev-agents")
    server = nullcontext({"pg": 0})
    if database == "postgresql":
        server = real_servers.postgresql(Authority(tmp_path).issue("db.test"))
    async with server as ports:
        command = [sys.executable, "-c", HEAD + FRAMEWORKS[framework] + APPLICATION, way, str(ports["pg"])]
        done = await asyncio.to_thread(subprocess.run, command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    committed, acknowledged = json.loads(done.stdout)
    assert committed == acknowledged
    assert len(committed) >= 2 * 20  # a snippet's timeout may precede its payment
