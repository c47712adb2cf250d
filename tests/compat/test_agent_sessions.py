"""An agent's session that an earlier version saved, with its interpreter, resumes through every adapter."""

import subprocess
import sys

import pytest
from agent_adapters import ADAPTERS
from guests_fixtures import PYTHON_GUESTS
from versions import checkout_or_skip, environment

from wetware import blocking

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SAVE = """
import sys
from wetware.agents.session import Session
with Session(keep="ada") as session:
    if sys.argv[1] != "mcp":
        session.define({"price": lambda: 1})
    assert session.run("def add(n): return n + int(open('a').read())", files={"a": "41000"}).ok
"""


@pytest.mark.parametrize("adapter", ADAPTERS)
async def test_old_session_resumes_with_its_functions_and_files_and_new_tools(adapter, tmp_path, monkeypatch):
    env = environment(checkout_or_skip(5), tmp_path)
    subprocess.run([sys.executable, "-c", SAVE, adapter.__name__], env=env, check=True)  # noqa: ASYNC221 - nothing else runs
    monkeypatch.setenv("WW_DATA", env["WW_DATA"])
    monkeypatch.setattr(blocking, "_background", None)  # a running one has another data directory
    try:
        async with adapter({"price": lambda: 2}, keep="ada", step_limits={"cpu": 20}) as agent:
            assert "41002" in (await agent.ask(f"add({agent.before_tool}price())")).text
    finally:
        blocking.close()
