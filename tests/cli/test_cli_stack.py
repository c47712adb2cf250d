"""`ww stack`, and the commands that show where a program was at its limit."""

import json

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from node_fleet import SLEEP
from waiting import block_until

pytestmark = [pytest.mark.slow, NEEDS_PYTHON_GUESTS]

WHERE = "in find_route (stuck.py:2)"


@pytest.fixture
def program(tmp_path):
    (path := tmp_path / "stuck.py").write_text("def find_route():\n    while True: pass\nfind_route()\n")
    return str(path)


def test_stack_of_a_process_is_shown_through_another_node(fleet, program):
    entry, home = fleet.start_many(2)

    def start(*words):
        return fleet.ww("cluster", "run", "-d", "--on", home.short, *words, code=0).stdout.decode().strip()

    def stack(*words, **options):
        return fleet.ww("stack", "--peer", entry.address, *words, **options)

    name = start(program)
    expected = f"thread main\n  {WHERE}\n  in <module> (stuck.py:3)\n"
    block_until(lambda: stack(name, code=0).stdout, expected.encode().__eq__)
    shown = json.loads(stack(name, "--json", code=0).stdout)
    assert shown["threads"][0]["frames"][0] == {"function": "find_route", "file": "stuck.py", "line": 2}
    assert (shown["process"], shown["tasks"], shown["truncated"]) == (
        f"{name.partition('@')[0]}@{home.peer}",
        [],
        False,
    )
    fleet.ww("kill", name, code=0)
    assert b"is not a Python program" in stack(start(SLEEP), code=1).stderr
    stack("999", code=127)

    name = start("--cpu", "0.3s", program)
    fleet.ww("wait", name, code=125)
    assert WHERE in stack(name, code=1).stderr.decode()
    assert WHERE in fleet.ww("logs", name, code=0).stderr.decode()


def test_run_and_job_say_where_they_were_at_their_limit(fleet, program):
    assert f"\n  {WHERE}\n" in fleet.ww("run", "--cpu", "0.3s", program, code=125).stderr.decode()
    fleet.start("--data", str(fleet.folder / "kept"))
    fleet.ww("job", "use", "q", program, "--cpu", "0.3s", "--max-attempts", "1", code=0)
    fleet.ww("job", "add", "q", "ada", code=0)
    show = ("job", "show", "q", "ada")
    shown = block_until(lambda: json.loads(fleet.ww(*show, "--json").stdout)["reason"])
    assert shown["backtrace"][0].startswith("find_route (")
    assert "find_route" not in shown["text"]
    for words in (show, ("job", "logs", "q", "ada")):
        assert "in find_route (" in fleet.ww(*words, code=0).stdout.decode()
