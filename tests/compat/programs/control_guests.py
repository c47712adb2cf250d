"""Uses each of the host's ways to control a guest, with names that the previous release has too."""

import asyncio
import json
from unittest import mock

import wetware
from wetware.agents.async_session import AsyncSession, run_single_step
from wetware.gateway.e2b.code import _run_with_variables
from wetware.kept.client import RelayedSandbox

USER = "import os; [os.getuid(), '__inline_figures__' in globals()]"
SIZES = "import os; [os.path.getsize('in/a'), len(v)]"
THREAD = "import sys, threading; threading.Thread(target=threading.Event().wait, name='one').start()"


async def main():
    async with wetware.connect() as client:
        node, spec = await client.reached(), {"isolation": "shared"}
        assert (await run_single_step(node, USER, spec, stdin="", files={})).result.value == [1000, False]
        inputs = {"files": {"in/a": b"\xff" * 1_100_000}, "values": {"v": bytes(100_000)}}
        assert (await node.run(SIZES, **inputs, **spec)).value == [1_100_000, 100_000]
        async with AsyncSession(node, keep="ada", **spec) as session:
            assert (await session.run(f"{THREAD}; {USER}")).result.value == [1000, False]
        async with node.interpreter(keep="ada", args=["a"]) as python:
            result = await python.run("sys.argv[1:]")
            assert (result.value, result.stdout) == (["a"], "")
            assert (await python.run(SIZES, **inputs)).value == [1_100_000, 100_000]
            assert python.notice == "Saving the session ended the thread one."
        sandbox, stream = node.sandboxes[(await node.sandboxes.create()).id], mock.AsyncMock()
        for variables, expected in ({"KEY": "a"}, "a"), ({}, "None"):
            source = "import os; exit(str(os.getenv('KEY')))"
            await _run_with_variables(RelayedSandbox(sandbox, quiet=True), stream, source, variables)
            event = json.loads(stream.write.call_args.args[0].splitlines()[-1])
            assert (event["name"], event["value"]) == ("SystemExit", expected)


asyncio.run(main())
print("done")
