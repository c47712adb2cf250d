"""Shipping a fix for functions that an older release has suspended."""

import asyncio
import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from versions import (
    LOOPBACK,
    ROOT,
    TIMEOUT_SECONDS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    ww,
)
from waiting import block_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]

SHARE = """async def share(total):
    extra = await expect()
    return (total + extra) // int(open("/data/parts").read())
"""


async def test_old_functions_can_be_retried_and_restarted(tmp_path):
    old, new = environment(checkout_or_skip(5), tmp_path), environment(ROOT, tmp_path)
    program, folder, names = tmp_path / "share.py", tmp_path / "volume", ["restarted", "retried"]
    # Only a node with the volume can run the functions.
    volume, dirs = ["--volume", f"data={folder}"], {"/data": "data"}
    store = [*LOOPBACK, "--data", tmp_path / "data"]

    async def command(env, *words, code=0):
        return await asyncio.to_thread(ww, env, *words, code=code)

    def listed_by_old():
        return json.loads(ww(old, "function", "ls", "--json"))["functions"]

    def is_settled(listed):
        assert all(each["state"] != "failed" for each in listed), listed
        return all(each["asks"] and each["state"] == "waiting" for each in listed)

    folder.mkdir()
    program.write_text(SHARE)
    await command(old, "run", program)  # builds its interpreter
    with NodeProcess(old, *store, *volume) as keeper:
        await command(old, "function", "register", program, "--volume", "data:/data")
        for name in names:  # one at a time: the old node fails a function whose volume is in use
            await command(old, "function", "start", "--name", name, "share", 10)
            block_until(listed_by_old, is_settled, seconds=10 * TIMEOUT_SECONDS)
            block_until(
                lambda: json.loads(ww(old, "ps", "--json"))["processes"],
                lambda found: not found,
                seconds=10 * TIMEOUT_SECONDS,
            )
        assert keeper.stop() == 0

    with NodeProcess(new, *store, *volume) as keeper:
        async with client_of(keeper, tmp_path) as client:
            await client.functions.answer("retried/1", 2)
            failed = await client.functions.wait("retried")
            assert failed.stderr.splitlines()[1] == '  File "<share>", line 3, in share', failed
        assert keeper.stop() == 0

    (folder / "parts").write_text("4")
    with NodeProcess(new, *store) as keeper:
        async with client_of(keeper, tmp_path) as client:
            functions = client.functions
            await functions.register("def share(total): return -total", dirs=dirs)
            await functions.start("share", 10, name="retried")
            listed = json.loads(await command(new, "function", "ls", "--old-code", "--json"))
            assert [each["name"] for each in listed["functions"]] == names
            await command(new, "job", "retry", "functions", *names, code=1)  # one has not failed
            assert "will repeat" in await command(new, "function", "restart", "restarted", "--json")
            await functions.start("def f(): return 1", name="timed", execution_timeout="1h", dirs=dirs)
            await functions.start("def f(n): return n or continue_as_new(2)", 0, name="next", dirs=dirs)
            names += ["timed", "next"]

            assert sorted([each.name async for each in functions.states()]) == sorted(names)
            with NodeProcess(new, *LOOPBACK, *volume, "--blobs", tmp_path / "new"):
                assert [(await functions.wait(name)).value for name in names] == [-10, 3, 1, 2]
            shown = json.loads(await command(new, "function", "show", "retried", "--json"))
            assert (shown["arguments"], shown["old_code"]) == ([10], True)
