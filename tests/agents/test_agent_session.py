"""The session behind the agent adapters survives the code that it runs."""

from guests_fixtures import PYTHON_GUESTS

from wetware.agents.session import Session, format_result

pytestmark = PYTHON_GUESTS


def test_session_restarts_after_system_exit_and_keeps_its_tools():
    async def double(number):
        return 2 * number

    with Session() as session:
        session.define({"double": double})
        assert "restarted" in format_result(session.run("x = 1\nraise SystemExit"))
        assert format_result(session.run("double(2), 'x' in globals()")) == "[4, False]"


def test_formatted_result_mentions_an_exceeded_deadline_and_truncates_long_output():
    source = "import sys\nprint('x' * 200_000)\nprint('old', file=sys.stderr)\nwhile True: pass"
    with Session() as session:
        assert "deadline" in format_result(session.run(source, timeout=0.3))
        text = format_result(session.run("print('x' * 200_000)"))
    assert "characters omitted" in text
    assert len(text) < 51_000
