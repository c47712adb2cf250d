"""Runs one of CPython's test modules, in the sandbox or natively, and prints a line per event.

Usage: cpython_harness.py LIBRARY MODULE [TEST_TO_OMIT ...]
"""

import importlib
import json
import os
import signal
import sys
import sysconfig
import unittest
from pathlib import Path

MAX_NATIVE_TEST_SECONDS = 4
WITH_PROCESSES = ("subprocess", "multiprocessing_spawn")
CHILD_SETUP = """import sys, sysconfig
sys.path.append({!r})
sys.pycache_prefix = "/tmp/bytecode"
sysconfig.get_config_vars()["CONFIG_ARGS"] = ""
"""


def emit(outcome, name, details="", write=os.write, dumps=json.dumps):
    """Write past `sys.stdout`, with functions that the tests cannot replace."""
    write(1, f"\n@@@{dumps([outcome, name.removeprefix('test.'), details])}\n".encode())


class Reporter(unittest.TestResult):
    def startTest(self, test):  # noqa: N802 - unittest's names
        emit("start", test.id())
        if sys.platform != "wasi":  # the sandbox has its own CPU limit
            signal.setitimer(signal.ITIMER_PROF, MAX_NATIVE_TEST_SECONDS)

    def addSuccess(self, test):  # noqa: N802
        emit("pass", test.id())

    def addSkip(self, test, reason):  # noqa: N802
        emit("skip", test.id(), str(reason))

    def addError(self, test, err):  # noqa: N802
        emit("fail", test.id(), self._exc_info_to_string(err, test)[-1500:])

    addFailure = addError  # noqa: N815

    def addSubTest(self, test, _subtest, err):  # noqa: N802
        if err is not None:
            self.addError(test, err)


def cases_in(suite):
    for each in suite:
        yield from cases_in(each) if isinstance(each, unittest.TestSuite) else [each]


def prepare_children(library):
    """Let subprocesses import the package `test`, and let pools have two by default."""
    os.environ["WW_POOL_PROCESSES"] = "2"
    if sys.platform == "wasi":
        sys.dont_write_bytecode, sys.pycache_prefix = False, "/tmp/bytecode"  # or each child would compile
        (folder := Path("/tmp/.local/site-packages")).mkdir(parents=True)
        (folder / "sitecustomize.py").write_text(CHILD_SETUP.format(library))
    else:
        os.environ["PYTHONPATH"] = library


def main(library, module, *omitted):
    sys.path.insert(0, library)
    sys.dont_write_bytecode = True
    if module.startswith(WITH_PROCESSES):
        prepare_children(library)
    # In the sandbox's build this has an unbalanced quote, and `test.support` could not parse it.
    sysconfig.get_config_vars()["CONFIG_ARGS"] = ""
    support = importlib.import_module("test.support")
    support.use_resources, support.verbose = {}, 0
    support.has_subprocess_support = support.has_socket_support = support.has_fork_support = False
    if module.startswith(WITH_PROCESSES):
        support.has_subprocess_support = True
    # The tests assume that WASI has no threads.
    importlib.import_module("test.support.threading_helper").can_start_thread = True
    suite = unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module(f"test.test_{module}"))
    wanted = [case for case in cases_in(suite) if case.id().removeprefix("test.") not in omitted]
    unittest.TestSuite(wanted).run(Reporter())
    emit("end", module)


if __name__ == "__main__":
    main(*sys.argv[1:])
