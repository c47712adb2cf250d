"""An actor works if either its creator or its node is of the previous release."""

import subprocess
import sys

import pytest
from versions import PREVIOUS_RELEASE, ROOT, NodeProcess, checkout_or_skip, environment, ww

pytestmark = pytest.mark.slow

PROGRAM = """
import asyncio, sys
from decimal import Decimal
import wetware

class Till:
    def total(self, price, postage):
        return price + postage

async def main():
    async with wetware.connect(sys.argv[1], timeout=60) as client:
        till = await client.actor(Till, stderr="null")
        store = (await client.reached()).cap_store
        await store.set("till", till)
        for each in till, await store.get("till"):
            print(repr(await each.total(Decimal(19), Decimal("4.90"))))
        try:
            await till.total(None, 1)
        except RuntimeError as error:
            print(str(error)[:23])
        try:
            await client.actor(Till, stop_timeout=1)
        except (TypeError, wetware.LocalError) as error:
            print(type(error).__name__)

asyncio.run(main())
"""


@pytest.mark.parametrize(("old_side", "refusal"), [("node", "OutdatedNodesError"), ("client", "TypeError")])
def test_actor_behaves_as_in_the_previous_release_and_refuses_a_stop_timeout(tmp_path, old_side, refusal):
    key = str(tmp_path / "cluster.key")
    trees = {"node": ROOT, "client": ROOT, old_side: checkout_or_skip(PREVIOUS_RELEASE)}
    node, client = (
        environment(trees[side], tmp_path / side, WW_CLUSTER_KEY=key) for side in ("node", "client")
    )
    ww(node, "cluster", "key", "create")
    (tmp_path / "program.py").write_text(PROGRAM)
    with NodeProcess(node, "--listen", "127.0.0.1:0", "--no-multicast") as running:
        command = [sys.executable, tmp_path / "program.py", running.address]
        done = subprocess.run(command, env=client, capture_output=True, text=True, check=False)
    expected = ["Decimal('23.90')", "'194.90'", "the function has failed", refusal]
    assert done.stdout.splitlines() == expected, done.stderr
