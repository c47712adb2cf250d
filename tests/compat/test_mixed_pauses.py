"""A client that really blocks for longer than the keep-alive, with the previous release on either side."""

import subprocess
import sys

import pytest
from versions import PREVIOUS_RELEASE, ROOT, TIMEOUT_SECONDS, NodeProcess, checkout_or_skip, environment

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]
CLIENT = """
import asyncio, sys, time, wetware
async def main():
    async with wetware.connect([sys.argv[1]]) as client:
        process = await (await client.reached()).spawn(sys.argv[2])
        time.sleep(45)
        try:
            print("alive" * ((await process.info()).pid == process.pid))
        except wetware.BrokenError as error:
            print(error)
asyncio.run(main())
"""


@pytest.mark.parametrize(
    ("old_side", "expected"),
    [("client", "alive"), ("node", "has disconnected this program, which was silent")],
)
def test_blocked_client_keeps_its_process_unless_the_node_is_old(tmp_path, old_side, expected):
    old, new = environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path), environment(ROOT, tmp_path)
    client_env, node_env = (old, new) if old_side == "client" else (new, old)
    with NodeProcess(node_env, "--listen", "127.0.0.1:0", "--no-multicast") as node:
        command = [sys.executable, "-c", CLIENT, node.address, ROOT / "tests/guests/wat/sleep_forever.wat"]
        output = subprocess.check_output(command, env=client_env, text=True, timeout=45 + TIMEOUT_SECONDS)
    assert expected in output
