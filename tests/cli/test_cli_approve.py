"""`ww approve`: listing and answering approval requests."""

import asyncio
import json

import pytest

from wetware.cli.app import run_command_line
from wetware.leashes.approvals.local import local_approval_requests


@pytest.fixture
def ww(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))
    monkeypatch.setenv("WW_DATA", str(tmp_path / "data"))

    async def run(*arguments):
        code = await asyncio.to_thread(run_command_line, ["approve", *arguments])
        written = capsys.readouterr()
        return code, written.out or written.err  # stderr also contains the program's log

    return run


async def test_approval_requests_are_listed_and_answered(ww):
    assert await ww() == (0, "no pending approval requests\n")
    for given, answer in (
        ("yes", True),
        ("N", False),
        ("not today", "not today"),
        ('{"much": 3}', {"much": 3}),
    ):
        waiting = asyncio.ensure_future(local_approval_requests().ask("", "refund?\x1b[2J", by="shop.py"))
        await asyncio.sleep(0)
        while '"refund?' not in (told := (await ww("--json"))[1]):
            pass  # the control socket is not open yet
        (question,) = json.loads(told)["questions"]
        assert "refund? [2J" in (await ww())[1]
        code, told = await ww(question["id"][:6], given)
        assert (code, told.endswith(": refund? [2J\n")) == (0, True)
        assert await waiting == answer
        assert (await ww(question["id"], "yes"))[0] == 127


async def test_missing_answer_or_unknown_request_id_fails(ww):
    assert (await ww("abc"))[0] == 2
    code, told = await ww("abc", "yes")
    assert (code, "no pending request has the id 'abc'" in told) == (127, True)
