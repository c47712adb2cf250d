"""A pytest plugin that saves the start of workers in tests whose subject is not the isolation mode.

Those tests run with `WW_ISOLATION=shared`, and so do the programs that they start. Their own sandboxes and
agents' sessions still get workers. A test has the product's default if it has the mark `default_isolation`,
or if it is in one of `FOLDERS`.
"""

import os

import pytest

from wetware.agents import async_session
from wetware.api import async_sandbox
from wetware.spawn.options import changed, parse

FOLDERS = {"agents", "api", "examples", "manual"}


def _parse_with_a_worker(kind, given, function):
    options = parse(kind, given, function)
    has_mode = options.isolation or options.isolation_label or options.id or options.template is not None
    return options if has_mode else changed(options, isolation="process")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Choose the default before any fixture starts a node, which an automatic fixture could not."""
    is_real = item.path.parent.name in FOLDERS or item.get_closest_marker("default_isolation")
    os.environ["WW_ISOLATION"] = "" if is_real else "shared"
    async_sandbox.parse = async_session.parse = parse if is_real else _parse_with_a_worker
