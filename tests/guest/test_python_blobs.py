"""Python guests that store blobs and pass them on."""

import asyncio
import json
from pathlib import Path

import pytest
from blob_files import write_files
from guests_fixtures import PYTHON_GUESTS
from node_fleet import Fleet

from wetware import Dir, Node
from wetware.services.blobs.local_files import scan

PROGRAM = Path(__file__).parent.parent / "guests" / "py" / "blobs.py"

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
TIMEOUT_SECONDS = 280.0
"""Timeout in seconds. It is long because the interpreter may have to be built first."""


async def test_guest_can_upload_blobs_and_give_its_children_access_to_them(tmp_path):
    data = write_files(tmp_path / "data", {"a.txt": b"some", "deep/b.txt": b"more"})
    (tmp_path / "large").write_bytes(bytes(range(256)) * 8192)
    async with asyncio.timeout(TIMEOUT_SECONDS), Node(runners=1, blob_dir=tmp_path / "blobs") as node:
        process = await node.spawn(
            PROGRAM,
            args=["keep"],
            executor=True,
            capabilities={"blobs": node.blobs},
            dirs=[Dir(data, "/data")],
            stdout="capture",
            stderr="capture",
        )
        assert await process.wait() == 0, process.stderr.read_nowait().decode()
        assert process.stdout.read_nowait().decode().splitlines() == [
            f"{scan(tmp_path / 'large').cid} b'\\xff\\x00\\x01' True",
            "[('shared', 8, True)]",
            "[('/given/a.txt', 'some'), ('/given/deep/b.txt', 'more')]",
            "child ended with 0",
            "2097152",
            "this handle is read-only: it cannot upload, pin or remove blobs",
            "guests cannot save blobs: read the blob instead, or have it mounted as a directory",
            "and the other with 0",
        ]
        assert scan(data).cid in (await node.guests.blobs.ensure_open()).store.cids()


def test_program_uses_node_blobs_only_when_granted(tmp_path):
    program = tmp_path / "keeps.py"
    program.write_text(
        "import asyncio\n"
        "from wetware.guest import connect\n"
        "async def main():\n"
        "    async with connect() as host:\n"
        "        print(await host.blobs.put(b'hello\\n', name='from a program'))\n"
        "asyncio.run(main())\n"
    )
    fleet = Fleet(tmp_path)
    try:
        fleet.start("--data", str(tmp_path / "node"), "--compile-time", "5m")
        ran = fleet.ww("cluster", "run", "--blobs", program, code=0)
        (row,) = json.loads(fleet.ww("blob", "ls", "--json", code=0).stdout)["blobs"]
        assert (ran.stdout.decode().strip(), "from a program") == (row["cid"], row["name"])
        refused = fleet.ww("cluster", "run", program, code=1)
        assert b"no capability 'blobs' was granted" in refused.stderr
    finally:
        fleet.close()
