"""A command that fails at a limit names that limit."""

import pytest
from isolated_node import BOTH_WAYS

from wetware import Dir, Node
from wetware.wasm.python.command_files import shell_commands

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed"),
]


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_an_error_at_a_limit_names_the_limit_once(isolation, tmp_path):
    for name in range(12):
        (tmp_path / str(name)).write_bytes(bytes(200_000))
    limits = {"files": "1MiB", "memory": "96MiB", "descriptors": 10, "subprocesses": 3}
    async with (
        Node() as node,
        node.interpreter(isolation=isolation, limits=limits, dirs=[Dir(tmp_path, "/in")]) as session,
    ):
        for command, expected in {
            "tar c -C /in . | tar x -C /mnt/data": "limit `files` of 1 MiB",
            "python -c \"open('/big', 'wb').write(bytes(2 << 20))\"": "limit `files` of 1 MiB",
            "head -c 200M /dev/zero > /tmp/big": "limit `memory` of 96 MiB",
            "rm /tmp/big; grep -a n /dev/zero": "limit `memory` of 96 MiB",
            "paste /in/*": "limit `descriptors` of 10",
            "timeout 100 timeout 100 timeout 100 true": "limit of 3 subprocesses",
        }.items():
            result = await session.commands.run(command, timeout=300)
            assert (result.ok, result.stderr.count(expected)) == (False, 1), (command, result.stderr)
        assert "hint" not in (await session.commands.run("cat /missing; echo > /in/new")).stderr
