"""An interpreter that an earlier version saved can be saved again despite its threads."""

import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import checkout_or_skip, environment

import wetware

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SAVE = """
from wetware.agents.session import Session
with Session(keep="ada") as session:
    assert session.run("import threading, time; x = 1").ok
"""
START = "x += 1; threading.Thread(target=threading.Event().wait, daemon={}).start(); time.sleep(0.05)"


@pytest.mark.parametrize("version", [5, pytest.param(6, marks=pytest.mark.nightly)])
async def test_old_interpreter_is_saved_with_an_idle_thread_or_by_force(version, tmp_path, monkeypatch):
    env = environment(checkout_or_skip(version), tmp_path)
    subprocess.run([sys.executable, "-c", SAVE], env=env, check=True)  # noqa: ASYNC221 - nothing else runs
    monkeypatch.setenv("WW_DATA", env["WW_DATA"])
    async with wetware.Node() as node:
        async with node.interpreter(keep="ada") as python:
            await python.run(START.format(True))
            saved = await python.save()
            await python.run(START.format(False))
        for expected, options in (2, {"start": saved}), (3, {"keep": "ada"}):
            async with node.interpreter(**options) as python:
                assert (await python.run("[x, threading.active_count()]")).value == [expected, 1]
                assert "ended the thread" in python.notice
