"""Commands, agents' snippets and `session.files` list the same entries, whatever their names are."""

import os

import pytest
from isolated_node import BOTH_WAYS

from wetware import Dir, Node
from wetware.agents.async_session import AsyncSession
from wetware.wasm.python.command_files import shell_commands

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed"),
    pytest.mark.parametrize("isolation", BOTH_WAYS),
]
LIST = """
import glob, os
print(*sorted(each.name for each in os.scandir("/") if each.stat() and os.lstat(each.path)))
folder = os.open("/a", os.O_RDONLY)
print(*glob.glob("/*/*/*.py"), os.stat("b/x.py", dir_fd=folder).st_size)
os.close(folder)
"""
EXPECTED = "a bin dev own repo tmp\n/a/b/x.py 5\n"


async def test_every_view_has_the_granted_directories_also_after_a_resume(isolation, tmp_path):
    (granted := tmp_path / "granted").mkdir()
    (granted / "x.py").write_text("text\n")
    (granted / os.fsdecode(b"caf\xe9.txt")).write_text("text\n")
    spec = {"dirs": [Dir(granted, "/repo"), Dir(granted, "/a/b")], "isolation": isolation, "keep": "one"}
    async with Node(blob_dir=tmp_path / "blobs") as node:
        async with AsyncSession(node, files={"own": ""}, **spec) as session:
            assert (await session.run(LIST)).result.stdout == EXPECTED
        async with AsyncSession(node, **spec) as session:
            assert (await session.run(LIST)).result.stdout == EXPECTED
            for command, expected in {
                f"python -c '{LIST}'": EXPECTED,
                "echo $(ls /)": EXPECTED.partition("\n")[0] + "\n",
                "echo /repo/*.py; grep -rh text /repo; ls -l /repo | wc -l": "/repo/x.py\ntext\ntext\n3\n",
            }.items():
                result = (await session.run_command(command)).result
                assert (result.stdout, result.stderr) == (expected, "")
            assert (await session.run(LIST)).result.stdout == EXPECTED

            async def names(path, **options):
                return [each.name for each in await session.with_files(lambda it: it.list(path, **options))]

            assert await names("/") == ["own"]
            assert await names("/", mounts=True) == EXPECTED.split()[:6]
            assert await names("/repo", mounts=True) == ["caf\udce9.txt", "x.py"]
