"""A pytest plugin that makes a leak fail the file that has caused it.

Warnings are errors, and an unclosed socket warns when it is collected, which could be in any later test.
"""

import gc
import sys

import pytest


@pytest.fixture(scope="module", autouse=True)
def _collect_garbage():
    """Collect after the file's other fixtures have ended."""
    yield
    for name in ("last_type", "last_value", "last_traceback", "last_exc"):
        vars(sys).pop(name, None)  # pytest keeps a failed test's frames there until the next test
    gc.collect()
    gc.freeze()  # later files neither spend time on what is left, nor are blamed for it


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item: pytest.Function) -> None:
    item.funcargs.clear()  # or the fixtures of a file's last test would survive the collection
