"""Step limits work in a session that an earlier version saved with them, or with limits for its lifetime."""

import subprocess
import sys

import pytest
import versions

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

SAVE = """
import asyncio, wetware
async def main():
    spec = dict(limits={"cpu": 20, "deadline": 90}, env={"MODE": "first"})
    async with wetware.Node() as node, node.interpreter(keep="ada", **spec) as py:
        await py.run("import os; x, os.environ['MODE'] = 7, 'own'")
asyncio.run(main())
"""
RESUME = """
import asyncio, wetware, wetware.sandbox.step_runner
wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS = 30
async def main():
    async with wetware.Node() as node:
        async with node.interpreter(keep="ada", args=["it's"], env={"MODE": "first"}) as py:
            assert (await py.run("os.environ['MODE']")).value == "own"
        assert py.notice.endswith("MODE."), py.notice
        for limits in (None, {}):
            spec = {"limits": limits, "step_limits": {"cpu": 0.2}, "installable": ["tree"], "name": "n"}
            async with node.interpreter(keep="ada", env={"MODE": "second"}, **spec) as py:
                assert (await py.run("import sys; sys.argv")).value == ["n", "it's"]
                assert (await py.run("import os; os.environ['MODE']")).value == "second"
                reason = (await py.run("while True: pass")).reason
                print(reason.allowed, (await py.run("x")).value, (await py.save()).limits.cpu == 20)
asyncio.run(main())
"""
SPIN = """
import asyncio, wetware, wetware.sandbox.step_runner
wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS = 30
async def main():
    async with wetware.Node() as node:
        for _ in range(2):  # the second one resumes what the current version saved
            async with node.interpreter(keep="ada") as py:
                print((await py.run("while True: pass")).reason.allowed, (await py.run("x")).value)
asyncio.run(main())
"""


@pytest.fixture
def run(tmp_path):
    def run(tree, source):
        env = versions.environment(tree, tmp_path)
        return subprocess.check_output([sys.executable, "-P", "-c", source], env=env, text=True, timeout=600)

    return run


def test_session_of_format_5_keeps_its_budget_and_arguments_until_options_replace_them(run):
    run(versions.checkout_or_skip(5), SAVE)
    assert run(versions.ROOT, RESUME).splitlines() == ["0.2 7 True", "0.2 7 False"]


@pytest.mark.parametrize("version", versions.formats(first=10))
def test_session_keeps_its_saved_step_limits(run, version):
    run(versions.checkout_or_skip(version), SAVE.replace("limits=", 'step_limits={"cpu": 0.3}, limits='))
    assert run(versions.ROOT, SPIN).splitlines() == ["0.3 7", "0.3 7"]
