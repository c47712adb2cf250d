"""Tools work in an agent's session that an earlier version saved, and that keeps its old interpreter."""

import subprocess
import sys

import pytest
import versions

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

SAVE = """
from wetware.agents.session import Session
with Session(keep="ada") as session:
    session.define({"size": len})
    assert session.run("old_size = size").ok
"""
RESUME = '''
import asyncio, wetware.errors
from wetware.agents.tools import Tools

STEP = """
import asyncio, datetime
async def inside(): return size(datetime.date(2030, 1, 2)), size("x" * 300_000)
print(old_size("ab"), *asyncio.run(inside()))
"""
async def main():
    tools = Tools()
    source, values = tools.define({"size": len})
    async with wetware.Node() as node, node.interpreter(keep="ada", capabilities=tools.capabilities) as old:
        result = await old.run(source + STEP, values=values)
        print(result.stdout + result.stderr, end="")
        try:
            await old.commands.run(["python", "-V"])
        except (OSError, wetware.errors.WetwareError) as error:
            print("start a new session" in str(error))
asyncio.run(main())
'''


def test_old_and_new_tool_functions_work_in_a_session_of_format_5(tmp_path):
    def run(tree, source):
        env = versions.environment(tree, tmp_path)
        return subprocess.check_output([sys.executable, "-P", "-c", source], env=env, text=True, timeout=600)

    run(versions.checkout_or_skip(5), SAVE)
    assert run(versions.ROOT, RESUME) == "2 10 300000\nTrue\n"
