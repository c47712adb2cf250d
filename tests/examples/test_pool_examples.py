"""Two examples on one node: a pipeline, and a shop with a plug-in."""

import asyncio
import re
import signal
import sys
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS

EXAMPLES = Path(__file__).parents[2] / "examples"

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


async def example(*words, env=None):
    """Start an example as a user would."""
    return await asyncio.create_subprocess_exec(
        sys.executable, EXAMPLES / words[0], *words[1:], stdout=asyncio.subprocess.PIPE, env=env
    )


async def test_pipeline_example_prints_its_counts():
    output, _ = await (await example("pipeline/pipeline.py", "20")).communicate()
    assert output.decode().splitlines() == ["one 40", "text 20", "number 20"]


@pytest.mark.parametrize("options", [[], ["--cluster"]], ids=["alone", "cluster"])
async def test_shop_example_accepts_orders_until_its_plugin_reaches_a_limit(fleet, options):
    if options:
        await asyncio.to_thread(fleet.start, "--serve", "127.0.0.1:*")
    shop = await example("plugins/shop.py", str(EXAMPLES / "plugins" / "greeter"), *options, env=fleet.env)
    try:
        while not (found := re.search(r"is at (http\S+)", (await shop.stdout.readline()).decode())):
            assert not shop.stdout.at_eof(), "the shop has exited"

        def ask():
            with urllib.request.urlopen(found[1], timeout=60) as answer:
                return answer.read()

        for _ in range(5):
            assert await asyncio.to_thread(ask) == b"3 things were ordered\n"
        with pytest.raises(urllib.error.HTTPError, match="429") as refusal:
            await asyncio.to_thread(ask)
        refusal.value.close()
    finally:
        shop.send_signal(signal.SIGINT)
        output, _ = await shop.communicate()
    assert output.count(b"to ada: thank you for 3 things\n") == 5
    assert shop.returncode == 0
