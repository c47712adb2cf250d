"""Settings and fixtures that all tests share."""

import gc
import os
import signal
from pathlib import Path

import pytest
from guests_fixtures import c_program, go_module, go_program, py_component, python_extension, wat_program
from hypothesis import HealthCheck, settings
from node_fleet import Fleet

__all__ = ["c_program", "go_module", "go_program", "py_component", "python_extension", "wat_program"]

pytest_plugins = ["suites", "both_modes", "wetware.testing"]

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


@pytest.fixture
def patient(monkeypatch):
    """Give interruptions as much time as a loaded machine needs."""
    monkeypatch.setattr("wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS", 30.0)


def pytest_configure(config):
    # A shell starts background jobs with these signals ignored, and child processes would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
    if config.getoption("--slow"):
        settings.load_profile("slow")


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    gc.disable()  # it would take an eighth of the time, and find little
    try:
        return (yield)
    finally:
        gc.enable()


def pytest_collection_finish():
    # Collected tests live until the end. Unless frozen, each full garbage collection spends 0.5 s on them.
    gc.collect()
    gc.freeze()
