"""`ww job pause` and `resume`, and the options for groups."""

import json

import pytest
from node_fleet import WAIT_SECONDS

from wetware.cli.exit_codes import ExitCode


@pytest.mark.nightly
@pytest.mark.timeout(4 * WAIT_SECONDS)
def test_paused_queue_lists_its_pauses_and_the_groups_of_its_jobs(fleet):
    def job(*words):
        return json.loads(fleet.ww("job", *words, "--json", code=0).stdout or "{}")

    program, rows = fleet.folder / "empty.wat", fleet.folder / "rows.csv"
    program.write_text('(module (func (export "_start")))')
    rows.write_text("id,customer\n1,ada\n2,bob\n")
    fleet.start("--data", str(fleet.folder / "kept"))
    fleet.ww("job", "pause", "q", code=ExitCode.NOT_FOUND)
    job("use", "q", str(program), "--group-concurrency", "1", "--group-rate", "10/m")
    job("schedule", "q", "yearly", "--cron", "@yearly", "--group", "ada")
    assert job("pause", "q") == job("pause", "q", "--schedule", "yearly") == {"paused": True, "changed": True}
    job("add", "q", "--from", str(rows), "--group-by", "customer")
    listed = job("ls", "q")
    assert [(each["state"], each["group"]) for each in listed["jobs"]] == [
        ("waiting", "ada"),
        ("waiting", "bob"),
    ]
    assert (listed["paused"], listed["schedules"][0]["paused"]) == (True, True)
    assert b"q (paused)" in fleet.ww("job", "ls", code=0).stdout
    assert job("resume", "q") == {"paused": False, "changed": True}
