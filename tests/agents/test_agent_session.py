"""The session behind the agent adapters survives the code that it runs."""

import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY, SHARED_TOO

from wetware.agents.options import describe_sandbox, limits_of_single_run
from wetware.agents.session import Session, format_result
from wetware.spawn.options import Options

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@SHARED_TOO
@pytest.mark.slow
def test_session_restarts_after_system_exit_and_keeps_its_tools():
    async def double(number):
        return 2 * number

    with Session() as session:
        session.define({"double": double})
        assert "restarted" in format_result(session.run("x = 1\nimport os; os._exit(0)"))
        assert format_result(session.run("double(2), 'x' in globals()")) == "(4, False)"


@pytest.mark.slow
def test_failed_step_names_its_calls_of_capabilities_even_if_it_is_killed():
    with Session(capabilities={"mail": lambda to: None}) as session:
        assert "effects remain: mail('ada')" in session.run("await mail('ada'); 1 / 0").stderr
        killed = session.run("import os; await mail('bob'); os.abort()")
        assert "may have already run: mail\n" in killed.stderr


def test_formatted_result_mentions_an_exceeded_deadline_and_truncates_long_output():
    source = "import sys\nprint('x' * 200_000)\nprint('old', file=sys.stderr)\nwhile True: pass"
    with Session() as session:
        assert "deadline" in format_result(session.run(source, timeout=0.3))
        text = format_result(session.run("print('x' * 200_000)"))
    assert "characters omitted" in text
    assert len(text) < 51_000


def test_failing_tools_do_not_make_the_snippet_wait_for_its_deadline(caplog):
    with Session() as session:
        session.define({"first": lambda: next(iter(())), "nested": lambda: session.run("1").value})
        for tool, logged in (("first", "raised StopIteration"), ("nested", "use a second session")):
            result = session.run(f"{tool}()")
            assert result.exit_code == 1
            assert "deadline" not in format_result(result)
            assert logged in caplog.text


def test_tool_can_use_a_second_session():
    with Session() as session, Session() as second:
        session.define({"evaluate": lambda source: second.run(source).value})
        assert session.run("evaluate('6 * 7')").value == 42


@pytest.mark.slow
def test_forked_child_can_neither_use_nor_close_an_inherited_session():
    source = """
import os, wetware
from wetware.agents.session import Session
session = Session()
if os.fork() == 0:
    try:
        session.run("1")
    except wetware.WetwareError as error:
        session.close()
        print(error, flush=True)
    os._exit(0)
os.wait()
print(session.run("6 * 7").value)
"""
    output = subprocess.check_output([sys.executable, "-c", source], text=True, timeout=120)
    assert output.endswith("create a new one after a fork\n42\n")


def test_call_does_not_wait_forever_for_one_that_the_framework_rejected(monkeypatch):
    monkeypatch.setattr("wetware.agents.call_order.PATIENCE_SECONDS", 0.01)
    with Session() as session:
        assert session.run("1", order=["rejected", "this"]).value == 1


def test_setup_does_not_swallow_the_notice_of_a_restart():
    with Session() as session:
        session.run("import os\nend = lambda: os._exit(0)")
        session.set_up("globals().get('end', int)()")
        session.define({"one": lambda: 1})
        assert "restarted" in session.run("one()").stderr
        assert session.run("one()").stderr == ""


def test_budget_of_a_session_does_not_lengthen_a_single_step():
    assert limits_of_single_run(Options(limits={"deadline": "2h"}, step_limits={})).deadline == 300
    assert limits_of_single_run(Options(limits={"deadline": 5}, step_limits={})).deadline == 5


def test_attachments_beyond_the_limit_are_counted(monkeypatch):
    monkeypatch.setattr("wetware.agents.answers.MAX_ATTACHMENTS", 2)
    with Session() as session:
        text = format_result(session.run("display(*[{'text/html': 'a'}] * 5, raw=True)"))
    assert text.count("Displayed") == 2
    assert "3 more were omitted" in text


def test_named_tuple_keeps_its_labels_in_the_text():
    with Session() as session:
        result = session.run("import collections\ncollections.namedtuple('Point', 'x y')(0, 1)")
        assert (result.value, format_result(result)) == ((0, 1), "Point(x=0, y=1)")
        assert format_result(session.run("[_]")) == "[Point(x=0, y=1)]"


def test_limits_that_a_session_survives_are_described_accurately():
    with Session(limits={"memory": "256MiB"}) as session:
        assert "a value above 4 MiB" in format_result(session.run("'a' * 4_200_000"))
        assert format_result(session.run("bytearray(10**9)")).endswith("then raised MemoryError")


def test_failed_setup_is_reported_in_the_next_step_only():
    with Session() as session:
        session.set_up("rate = 1 / 0")
        assert "ZeroDivisionError" in session.run("1").stderr
        assert session.run("1").stderr == ""


def test_description_offers_no_package_that_cannot_be_installed():
    assert "can add only tabulate." in describe_sandbox(Options(installable=["PyArrow>=1", "tabulate"]))
    assert "cannot add packages" in describe_sandbox(Options(installable=["torch"]))
    assert "can add any package" in describe_sandbox(Options(installable=["*"]))
