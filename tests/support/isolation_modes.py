"""The parameter `isolation`, for tests whose runs and interpreters name no mode themselves.

A test that has its own values for this parameter replaces the fixture, and passes the mode on itself.
"""

import pytest

_DEFAULT = pytest.param(None, id=pytest.HIDDEN_PARAM)


def _also(mode, suite):
    return pytest.mark.parametrize("isolation", [_DEFAULT, pytest.param(mode, marks=suite)], indirect=True)


OTHER_MODE_NIGHTLY = pytest.mark.usefixtures("isolation")
"""For a file: repeats its tests nightly, isolated; or shared, for agents. The following marks override it."""
ISOLATED_TOO = _also("process", pytest.mark.slow)
SHARED_TOO = _also("shared", pytest.mark.slow)
DEFAULT_MODE_ONLY = pytest.mark.parametrize("isolation", [_DEFAULT], indirect=True)


def isolation_fixture(other_mode):
    """Return a fixture that gives its parameter to every run and interpreter, local or remote."""

    @pytest.fixture(params=[_DEFAULT, pytest.param(other_mode, marks=pytest.mark.nightly)])
    def isolation(request):
        with pytest.MonkeyPatch.context() as patch:
            if request.param is not None:
                _set_default(patch, request.param)
            yield request.param

    return isolation


def _set_default(patch, mode):
    from wetware.agents import async_session
    from wetware.api import async_sandbox
    from wetware.sandbox import run
    from wetware.sandbox.interpreter import Interpreter
    from wetware.spawn.options import Options, parse

    def in_mode(given):
        return Options(**{"isolation": mode, **given.given})

    def run_in_mode(node, source, given, on_start, original=run._run):
        return original(node, source, in_mode(given), on_start)

    def create_in_mode(self, node, idle, given, *more, original=Interpreter.__init__, **named):
        original(self, node, idle, in_mode(given), *more, **named)

    def parse_shared(kind, given, function):  # the other mode of agents' sessions
        return parse(kind, {"isolation": "shared", **given}, function)

    patch.setattr(run, "_run", run_in_mode)
    patch.setattr(Interpreter, "__init__", create_in_mode)
    for module in (async_sandbox, async_session) if mode == "shared" else ():
        patch.setattr(module, "parse", parse_shared)
