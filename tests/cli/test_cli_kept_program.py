"""`ww run CID` and `ww cluster run CID`: running programs that nodes have stored."""

import json

import click
import pytest
from node_fleet import HELLO

from wetware.cli.program_by_cid import cid_of
from wetware.wasm.binary.cid import Cid

ABSENT = Cid.of(b"nobody has this")


def test_argument_is_parsed_as_a_cid_unless_such_a_file_exists(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert cid_of(str(ABSENT)) == ABSENT
    assert cid_of(ABSENT.base32) == ABSENT
    for file in ("prog.wasm", "-", "", "z", f"./{ABSENT}", "a" * 95):
        assert cid_of(file) is None
    (tmp_path / str(ABSENT)).write_bytes(b"")
    assert cid_of(str(ABSENT)) is None, "a file of that name goes first"


def test_malformed_cid_is_a_usage_error():
    with pytest.raises(click.UsageError, match=r"there is no file z.* not a valid program CID"):
        cid_of(str(ABSENT)[:-1])


@pytest.mark.nightly
def test_program_that_a_node_has_stored_can_be_run_by_its_cid(fleet):
    fleet.start()
    started = fleet.ww("cluster", "run", "--json", HELLO, code=0)
    cid = json.loads(started.stderr.splitlines()[-1])["cid"]
    assert fleet.ww("run", cid, code=0).stdout == b"hello, world\n"
    assert fleet.ww("cluster", "run", "--isolated", cid, code=0).stdout == b"hello, world\n"
    for words in (["run"], ["cluster", "run"]):
        done = fleet.ww(*words, ABSENT, code=127)
        assert f"no node of the cluster has the program {ABSENT}" in done.stderr.decode()


@pytest.mark.slow
def test_running_a_cid_exits_with_127_if_no_node_is_reachable(fleet):
    done = fleet.ww("run", ABSENT, "--json", code=127)
    assert b"no node could be reached to look it up as a CID" in done.stderr
