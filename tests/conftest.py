"""Settings and fixtures that all tests share."""

import gc
import logging
import os
import signal
from pathlib import Path

import pytest
from guest_sources import read_guest_sources_once
from guests_fixtures import c_program, go_module, go_program, py_component, python_extension, wat_program
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers
from node_fleet import Fleet
from postgres_server import postgres_address, postgres_server
from timers import TEST_SECONDS, set_timers

from wetware import Node
from wetware.cli.main import GC_THRESHOLD

__all__ = ["c_program", "go_module", "go_program", "py_component", "python_extension", "wat_program"]
__all__ += ["postgres_address", "postgres_server"]

pytest_plugins = [
    "suites",
    "suite_check",
    "reruns",
    "resuming",
    "stress",
    "leaks",
    "forking",
    "shared_nodes",
    "default_isolation",
    "wetware.testing",
]

# Cache compiled programs in the repository's build directory, not in the user's cache.
os.environ["WW_CACHE"] = str(Path(__file__).parent.parent / "build" / "cache")


# Hypothesis deadlines are off, because a busy machine must not fail a test. The quick and integration suites
# and the gate draw the same examples on every run; `--slow` and `--soak` draw new ones.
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
def node_class():
    """Provide the default for the parameter of `ON_BOTH_NODES`."""
    return Node


@pytest.fixture(scope="session", autouse=True)
def generous_timers():
    """Make the product's timers generous, and provide their real values."""
    return set_timers(TEST_SECONDS)


@pytest.fixture(autouse=True)
def restored_logger():
    """Undo what a command has done to the logger, or later tests would find warnings in their stderr."""
    logger = logging.getLogger("wetware")
    handlers, propagate = list(logger.handlers), logger.propagate
    yield
    logger.handlers, logger.propagate = handlers, propagate


@pytest.fixture
def real_timers(generous_timers, real_processes):
    """Give the product's timers their real values, for a test that is about them."""
    set_timers(generous_timers)
    yield
    set_timers(TEST_SECONDS)


def pytest_configure(config):
    # A shell starts background jobs with these signals ignored, and child processes would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
    if config.getoption("--slow") or config.getoption("--soak"):
        settings.load_profile("slow")
    else:
        # Hypothesis would parse all our imported modules for literals. That takes seconds in each worker, and
        # the examples would depend on which tests ran before.
        providers.is_local_module_file = lambda _: False
    gc.set_threshold(GC_THRESHOLD)  # as in `ww`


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
    read_guest_sources_once()
