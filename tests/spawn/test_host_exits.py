"""A host function's `SystemExit` fails its call, and that of a signal handler ends the program."""

import asyncio
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.base.signal_exits import is_from_signal_handler
from wetware.spawn.calls import callers

pytestmark = PYTHON_GUESTS


@pytest.mark.parametrize("rebound", [7, map(pytest.fail, ["it was iterated"])])
def test_exit_is_recognized_whatever_a_function_has_assigned_to_its_arguments(rebound):
    def leave(*words):
        words = rebound
        sys.exit(words)

    with pytest.raises(SystemExit) as end:
        leave()
    assert not is_from_signal_handler(end.value)


async def test_call_fails_even_if_the_check_of_its_exit_is_interrupted(monkeypatch):
    monkeypatch.setattr(callers, "is_interruption", lambda _: sys.exit(7))
    loop = asyncio.get_running_loop()
    failure = loop.create_future()
    with pytest.raises(SystemExit, match="7"):
        callers.run_and_report(sys.exit, loop, lambda _, error: failure.set_result(error))
    assert isinstance(await failure, Exception)
