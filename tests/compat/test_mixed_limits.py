"""A node of format 6 runs nothing under a limit that it would ignore."""

import asyncio

import pytest
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, client_of, environment, ww

from wetware.errors import LocalError

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

EMPTY = b'(module (memory (export "memory") 1) (func (export "_start")))'
ZERO = {"children": 0}


async def test_old_node_leaves_limits_of_zero_to_a_current_node(tmp_path):
    old_env, new_env = environment(checkout_or_skip(6), tmp_path), environment(ROOT, tmp_path)
    ww(new_env, "whoami", "--id")  # creates the account
    with NodeProcess(old_env, *LOOPBACK, "--data", tmp_path / "data") as old:
        async with client_of(old, tmp_path) as client:
            node, functions = await client.reached(), client.functions
            assert (await node.run(EMPTY, limits={"subprocesses": 0, "files": 1, "total_cpu": 60})).ok
            with pytest.raises(LocalError, match="too old to enforce a limit of 0 on children"):
                await node.run(EMPTY, limits=ZERO)

            jobs, service = await client.jobs("zero"), await client.service("none")
            (program := tmp_path / "empty.wat").write_bytes(EMPTY)
            await jobs.use(program, limits=ZERO)
            await jobs.add(["a"])
            await service.run(EMPTY, limits=ZERO)
            await functions.start("async def f(): return 7", name="f", limits=ZERO)
            reasons = [()]
            while not all(reasons):
                await asyncio.sleep(0.1)
                function = await functions.state("f")
                assert function.reason is None
                reasons = [await jobs.waiting(), (await service.state()).waiting, function.stays]
            assert all("children" in str(each[0]) for each in reasons)

            with NodeProcess(new_env, *LOOPBACK, "--blobs", tmp_path / "blobs") as new:
                assert [(done.ok, done.attempts[0].node) async for done in jobs.results()] == [
                    (True, new.peer)
                ]
                assert (await functions.wait("f")).value == 7
