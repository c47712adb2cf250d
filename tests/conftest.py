"""Options and fixtures that all tests share."""

import gc
import os
import signal
from pathlib import Path

import pytest
from guests_fixtures import c_program, go_module, go_program, py_component, python_extension, wat_program
from hypothesis import HealthCheck, settings
from integration_suite import split_integration
from node_fleet import Fleet

__all__ = ["c_program", "go_module", "go_program", "py_component", "python_extension", "wat_program"]

# Cache compiled programs in the repository's build directory, not in the user's cache.
os.environ["WW_CACHE"] = str(Path(__file__).parent.parent / "build" / "cache")


# Hypothesis deadlines are off, because a busy machine must not fail a test. The quick and integration suites
# draw the same examples on every run; `--slow` draws new ones.
settings.register_profile(
    "normal", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=True, database=None
)
settings.register_profile("slow", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("normal")


@pytest.fixture
def fleet(tmp_path):
    """Provide nodes in separate processes, and stop them all after the test."""
    fleet = Fleet(tmp_path)
    yield fleet
    fleet.close()


def pytest_addoption(parser):
    parser.addoption("--slow", action="store_true", help="also run the tests marked slow or nightly")
    parser.addoption(
        "--integration", action="store_true", help="run only the integration suite: each slow test once"
    )


def pytest_configure(config):
    # A shell starts background jobs with these signals ignored, and child processes would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
    if config.getoption("--slow"):
        settings.load_profile("slow")


# Runs before pytest's own hook, so that `-m slow` selects nightly tests and `-k` cannot change which case of
# a test belongs to the integration suite.
@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    for item in items:
        if item.get_closest_marker("nightly"):
            item.add_marker(pytest.mark.slow)
    if config.getoption("--integration"):
        items[:], others = split_integration(items)
        config.hook.pytest_deselected(items=others)
    elif not config.getoption("--slow"):
        slow = [item for item in items if item.get_closest_marker("slow")]
        if config.args_source is pytest.Config.ArgsSource.TESTPATHS:
            # Reporting 5,000 skips would take 25 CPU seconds, and hide the tests that lack a requirement.
            items[:] = [item for item in items if not item.get_closest_marker("slow")]
            config.hook.pytest_deselected(items=slow)
        else:
            for item in slow:
                item.add_marker(pytest.mark.skip(reason="slow test; run with --slow or --integration"))


def pytest_collection_finish():
    # Collected tests live until the end. Unless frozen, each full garbage collection spends 0.5 s on them.
    gc.collect()
    gc.freeze()
