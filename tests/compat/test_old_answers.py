"""Clients of earlier versions answer the questions of a function on a current node."""

import asyncio
import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import (
    LOOPBACK,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    formats,
    ww,
)

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

REFUND = 'async def refund(): return [bool(await approve("ada", "refund?")), await expect("a receipt")]'


# Format 4 has no `ww function`, and format 5 does not record who answered.
@pytest.mark.parametrize("version", [*formats(first=6), 5])
async def test_old_client_approves_and_answers(version, tmp_path):
    old, new = environment(checkout_or_skip(version), tmp_path), environment(ROOT, tmp_path)
    ww(new, "whoami", "--id")
    with NodeProcess(new, *LOOPBACK, "--data", tmp_path / "data") as node:
        async with client_of(node, tmp_path) as client:

            async def asked(text):
                while text not in str([each.asks async for each in client.functions.states()]):  # noqa: ASYNC110
                    await asyncio.sleep(0.1)

            await client.functions.start(REFUND, name="r")
            await asked("refund?")
            [question] = json.loads(await asyncio.to_thread(ww, old, "approve", "--json"))["questions"]
            await asyncio.to_thread(ww, old, "approve", question["id"], "yes")
            await asked("a receipt")
            await asyncio.to_thread(ww, old, "function", "answer", "r/2", "7")
            assert (await client.functions.wait("r")).value == [True, 7]
