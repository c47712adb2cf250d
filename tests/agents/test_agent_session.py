"""The session behind the agent adapters survives the code that it runs."""

from guests_fixtures import PYTHON_GUESTS

from wetware.agents.session import Session, format_result

pytestmark = PYTHON_GUESTS


def test_exit_restarts_the_interpreter_with_its_tools():
    async def double(number):
        return 2 * number

    with Session() as session:
        session.define({"double": double})
        assert "restarted" in format_result(session.run("x = 1\nraise SystemExit"))
        assert format_result(session.run("double(2), 'x' in globals()")) == "[4, False]"


def test_limit_is_reported_after_other_errors_and_long_output_is_truncated():
    source = "import sys\nprint('x' * 200_000)\nprint('old', file=sys.stderr)\nwhile True: pass"
    with Session() as session:
        assert "deadline" in format_result(session.run(source, timeout=0.3))
        text = format_result(session.run("print('x' * 200_000)"))
    assert "characters omitted" in text
    assert len(text) < 51_000
