"""SQLite's local time and its wait for a lock, which the interpreter's own build lacks."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.process.reasons import Exited

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

DATES = """
import json, os, sqlite3, time
db, seen = sqlite3.connect(":memory:"), {}
for zone in ("UTC", "Europe/Berlin", "America/St_Johns", "Pacific/Kiritimati"):
    os.environ["TZ"] = zone
    time.tzset()
    for date in ("2025-01-15 23:30:00.2", "2025-03-30 02:30", "2025-10-26 02:30", "1960-07-01", "2090-07-01"):
        for modifiers in (
            ["localtime"], ["UTC"], ["+6 months", "LocalTime", "start of day"],
            ["localtime", "+1 day", "utc"], ["localtime", "nonsense"], ["localtimes"], [None, "utc"],
        ):
            query = f"select strftime('%Y-%m-%d %H:%M:%f', ?{', ?' * len(modifiers)})"
            seen[f"{zone} {date} {modifiers}"] = db.execute(query, [date, *modifiers]).fetchone()
    seen[zone] = db.execute(
        "select datetime(1751000000, 'unixepoch', 'localtime'), date('2025-06-01', 'utc'), time('x', 'utc')"
    ).fetchone()
print(json.dumps(seen))
"""
LOCKED = """
import sqlite3
holder, waiter = sqlite3.connect("a.db"), sqlite3.connect("a.db", timeout=2_000_000)
holder.executescript("create table t(x); begin; insert into t values (1)")
"""


@pytest.mark.slow
@pytest.mark.skipif(not Path("/usr/share/zoneinfo/Europe").is_dir(), reason="the C library has no time zones")
async def test_localtime_and_utc_modifiers_match_linux(node):
    result = await node.run(DATES)
    assert result.ok, result.stderr
    native = await asyncio.to_thread(subprocess.check_output, [sys.executable, "-c", DATES])
    assert json.loads(result.stdout) == json.loads(native)


async def test_repeating_the_localtime_or_utc_modifier_does_not_shift_the_time_again(node):
    source = """import sqlite3
sqlite3.connect('').execute('''select time('12:00', 'localtime', 'localtime'), time('12:00Z', 'utc'),
    time('12:00', 'utc', 'utc'), unixepoch('now', 'localtime') - unixepoch('now', 'utc')''').fetchone()"""
    assert (await node.run(source, env={"TZ": "JST-9"})).value == ("21:00:00", "12:00:00", "03:00:00", 32400)


async def test_localtime_modifier_is_allowed_in_a_column_default_but_not_in_an_index(node):
    source = """import sqlite3
db = sqlite3.connect('')
db.executescript("create table t(x, at default (date('now', 'localtime')))")
db.execute("insert into t(x) values ('12:00')")
print(len(db.execute('select at from t').fetchone()[0]))
db.execute("create index i on t(time(x, 'localtime'))")"""
    result = await node.run(source)
    assert result.stdout == "10\n"
    assert "non-deterministic use of time() in an index" in result.stderr


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_interpreter_survives_a_timeout_during_a_long_wait_for_a_lock(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        await python.run(LOCKED)
        assert not (await python.run("waiter.execute('insert into t values (2)')", timeout=0.2)).ok
        result = await python.run("holder.commit()\nwaiter.execute('select x from t').fetchall()")
        assert (result.reason, result.value) == (Exited(0), [(1,)])


async def test_wait_for_a_lock_lasts_for_its_whole_timeout(node):
    source = f"""{LOCKED}import time
began = time.monotonic()
try:
    sqlite3.connect("a.db", timeout=0.1).execute("insert into t values (2)")
except sqlite3.OperationalError:
    print(time.monotonic() - began >= 0.1)"""
    assert (await node.run(source)).stdout == "True\n"
