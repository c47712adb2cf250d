"""With real frameworks, a generator's transaction takes no write with it that was acknowledged outside it."""

import subprocess
import sys
from importlib.util import find_spec

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

FRAMEWORKS = {
    "django": """
from django.conf import settings
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}})
from django.db import connection
from django.db.transaction import atomic
def execute(statement): connection.cursor().execute(statement)
""",
    "sqlalchemy": """
from contextlib import nullcontext
from sqlalchemy import create_engine, orm, text
sessions = orm.scoped_session(orm.sessionmaker(create_engine("sqlite:///shop.db")))
def atomic(): return nullcontext() if sessions().in_transaction() else sessions.begin()
def execute(statement): sessions.execute(text(statement))
""",
}
APPLICATION = """
import sqlite3, sys
from wetware import Sandbox

class Shop:
    def rows(self):
        with atomic():
            execute("insert into payments values ('in the generator')")
            yield from range(3)

    def pay(self):
        with atomic():
            execute("insert into payments values ('paid')")

database = sqlite3.connect("shop.db", isolation_level=None)
database.execute("create table payments (name)")
with Sandbox(capabilities={"shop": Shop()}, call_in=sys.argv[1]) as box:
    for ending in "pass", "break", "os.abort()":
        box.run(f"import os\\nasync for _ in await shop.rows(): {ending}\\nawait shop.pay()")
        assert box.run("await shop.pay()").ok
print(dict(database.execute("select name, count(*) from payments group by name")))
"""


@pytest.mark.parametrize("call_in", ["caller", "thread"])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_payments_after_a_read_abandoned_or_cut_off_stream_are_committed(framework, call_in, tmp_path):
    if find_spec(framework) is None:
        pytest.skip("needs the extra dev-agents")
    command = [sys.executable, "-c", FRAMEWORKS[framework] + APPLICATION, call_in]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.stdout == "{'in the generator': 1, 'paid': 5}\n", done.stderr
