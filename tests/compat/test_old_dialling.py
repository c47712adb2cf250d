"""A client that knows no dial key keeps its capabilities when it dials between current nodes."""

import subprocess
import sys

import pytest
from versions import ROOT, TIMEOUT_SECONDS, NodeProcess, checkout_or_skip, environment

pytestmark = pytest.mark.slow
CLIENT = """
import asyncio, sys, wetware
async def main():
    async with wetware.connect([sys.argv[1]]) as client:
        session = (await wetware.RemoteNode(client.session).dial(sys.argv[2])).session
        print(hasattr(session, "dial_key"), bool(session.accounts), *(each.name for each in session.extra))
asyncio.run(main())
"""


def test_old_client_that_dials_keeps_its_work_and_administration(tmp_path):
    old, new = environment(checkout_or_skip(5), tmp_path), environment(ROOT, tmp_path)
    alone = ["--listen", "127.0.0.1:0", "--no-multicast"]
    with NodeProcess(new, *alone) as here, NodeProcess(new, *alone, "--peer", here.address) as there:
        here.event("joined", peer=there.peer)
        command = [sys.executable, "-c", CLIENT, here.address, there.peer]
        output = subprocess.check_output(command, env=old, text=True, timeout=TIMEOUT_SECONDS)
    knows_keys, has_accounts, *extras = output.split()
    assert (knows_keys, has_accounts) == ("False", "True")
    assert {"jobs", "secrets"} <= set(extras)
