"""`ww blob`, and directories that `ww cluster run` uploads."""

import json
import os

import pytest
from blob_files import read_files, write_files
from node_fleet import Fleet
from waiting import block_until

pytestmark = pytest.mark.slow

FILES = {"a.txt": b"some\n", "deep/large": os.urandom(3_000_000)}


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    """Provide three nodes, each with its own blob store."""
    folder = tmp_path_factory.mktemp("fleet")
    made = Fleet(folder)
    try:
        made.meet([made.start("--data", str(folder / f"node{number}")) for number in range(3)])
        yield made
    finally:
        made.close()


@pytest.fixture
def data(tmp_path):
    return write_files(tmp_path / "data", FILES)


def listed(fleet, node):
    return json.loads(fleet.ww("blob", "ls", "--json", "--on", node.short, code=0).stdout)["blobs"]


def test_directory_can_be_uploaded_listed_fetched_and_removed(fleet, data, tmp_path):
    cid = fleet.ww("blob", "put", data, "--all", code=0).stdout.decode().strip()
    for node in fleet.nodes:
        (row,) = listed(fleet, node)
        assert row.pop("used") > 1e9
        assert row == {
            "cid": cid,
            "name": "data",
            "size": 3_000_005,
            "files": 2,
            "directory": True,
            "pinned": True,
        }
    copy = tmp_path / "copy"
    assert fleet.ww("blob", "get", "data", copy, code=0).stdout == b""
    assert read_files(copy) == FILES
    again = fleet.ww("blob", "get", cid, copy, code=1)
    assert b"already exists" in again.stderr
    assert b"data is a directory" in fleet.ww("blob", "get", "data", "-", code=1).stderr
    assert b"2.9 MiB" in fleet.ww("blob", "ls", code=0).stdout
    assert fleet.ww("blob", "rm", "--all", "data", "nix", code=127).stderr.split()[0] == b"nix"
    assert not any(listed(fleet, node) for node in fleet.nodes)
    assert fleet.ww("blob", "get", "data", code=127).stdout == b""


def test_blob_get_can_write_a_file_to_stdout(fleet, tmp_path):
    (tmp_path / "hello").write_bytes(b"hello\n")
    first, second = fleet.nodes[:2]
    fleet.ww("blob", "put", tmp_path / "hello", "--on", first.short, "--name", "greeting", code=0)
    assert [row["name"] for row in listed(fleet, first)] == ["greeting"]
    cid = listed(fleet, first)[0]["cid"]
    fleet.ww("blob", "pin", cid, "--on", second.short, "--name", "kept", code=0)
    assert fleet.ww("blob", "get", "kept", "-", "--on", second.short, code=0).stdout == b"hello\n"
    fleet.ww("blob", "rm", cid, "--all", code=0)


def test_blob_get_prints_no_error_when_the_reader_of_its_output_exits(fleet, tmp_path):
    (tmp_path / "large").write_bytes(bytes(9_000_000))
    fleet.ww("blob", "put", tmp_path / "large", code=0)
    with fleet.command("blob", "get", "large", "-") as get:
        assert get.stdout.read(10) == bytes(10)
        get.stdout.close()
        assert get.stderr.read() == b""
    fleet.ww("blob", "rm", "large", code=0)


def test_cluster_run_gives_the_program_a_read_only_copy_of_a_local_directory(fleet, data, c_program):
    program = c_program("files")
    where = f"--dir={data}:/data"
    done = fleet.ww("cluster", "run", "--spread", 3, where, program, "read", "/data/a.txt", code=0)
    assert [line.split(b": ", 1)[1] for line in done.stdout.splitlines()] == [b"some"] * 3
    cid = listed(fleet, fleet.nodes[0])[0]["cid"]
    assert not any(row["pinned"] for node in fleet.nodes for row in listed(fleet, node))
    two = ("--on", fleet.nodes[0].short, "--on", fleet.nodes[1].short)
    # succeeds once the nodes know that it is unused
    block_until(lambda: not fleet.ww("blob", "rm", cid, *two).returncode)
    # The node that has the directory is preferred.
    ran = fleet.ww("cluster", "run", "--json", where, program, "list", "/data", code=0)
    assert ran.stdout == b"a.txt\ndeep\n"
    assert json.loads(ran.stderr.splitlines()[-1])["processes"][0]["node"] == fleet.nodes[2].peer
    written = fleet.ww("cluster", "run", f"--dir={data}:/data:rw", program, code=2)
    assert b"--dir is read-only" in written.stderr
