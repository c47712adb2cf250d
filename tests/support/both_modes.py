"""A pytest plugin that repeats the tests of sandboxes and agents with the other default isolation.

A sample of the repetitions belongs to the integration suite, and the rest is nightly. A test that is marked
`one_mode`, or has the parameter `isolation`, is not repeated.
"""

import zlib

import pytest

OTHER_MODES = {"sandbox": "process", "agents": "shared"}
SAMPLE_ONE_IN = 16


@pytest.hookimpl(trylast=True)
def pytest_generate_tests(metafunc):
    test = metafunc.definition
    mode = OTHER_MODES.get(test.path.parent.name)
    if mode is None or test.get_closest_marker("one_mode") or "isolation" in metafunc.fixturenames:
        return
    is_sampled = zlib.crc32(test.name.encode()) % SAMPLE_ONE_IN == 0
    marks = [pytest.mark.slow, pytest.mark.one_case] if is_sampled else [pytest.mark.nightly]
    cases = [pytest.param(None, id=pytest.HIDDEN_PARAM), pytest.param(mode, id="other_mode", marks=marks)]
    metafunc.parametrize("default_isolation", cases, indirect=True)


@pytest.fixture(autouse=True)
def default_isolation(request):
    """Give the mode to every run and interpreter, local or remote, that names none."""
    if (mode := getattr(request, "param", None)) is None:
        yield None
        return
    from wetware.agents import options
    from wetware.sandbox import run
    from wetware.sandbox.interpreter import Interpreter

    def run_in_mode(node, source, spec, on_start, original=run._run):
        return original(node, source, {"isolation": mode, **spec}, on_start)

    def create_in_mode(self, node, idle, spec, *more, original=Interpreter.__init__, **named):
        original(self, node, idle, {"isolation": mode, **spec}, *more, **named)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(run, "_run", run_in_mode)
        patch.setattr(Interpreter, "__init__", create_in_mode)
        patch.setattr(options, "DEFAULT_ISOLATION", "shared")
        yield mode
