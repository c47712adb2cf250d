"""What the node computes for a subprocess counts as CPU time of its sandbox."""

import pytest
from waiting import until

from wetware import Node
from wetware.host.process import Process

pytestmark = pytest.mark.slow

START = """
from subprocess import PIPE, Popen
child = Popen(["python", "-c", "print(flush=True); input()"], stdin=PIPE, stdout=PIPE)
child.stdout.readline()
"""


@pytest.mark.parametrize("state", ["waiting", "running"])
async def test_charge_reaches_the_sandbox_in_any_state_of_the_subprocess(monkeypatch, state):
    join, children = Process.join_sandbox, []
    monkeypatch.setattr(Process, "join_sandbox", lambda it, root: children.append(it) or join(it, root))
    async with Node() as node, node.interpreter(isolation="shared") as session:
        assert (await session.run(START)).ok
        await until(lambda: children and children[0].fiber.state == "waiting")
        (child,) = children
        child.fiber.state = state
        child.charge_cpu(1000 * 10**9)
        child.fiber.state = "waiting"
        assert child.root.cpu_and_memory()[0] > 1000
