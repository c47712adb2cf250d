"""Rewrites newer_tests.txt with the tests that fail in a native CPython of the sandbox's version.

Usage: PYTHONPATH=native python tests/cpython/list_newer_tests.py PYTHON
"""

import subprocess
import sys
import tempfile

from cpython_package import HARNESS, MODULES, NEWER_TESTS, library_folder, results_in

HEADER = "# These tests fail or crash in native CPython 3.14.0 too. Written by list_newer_tests.py."


def failures(python, module):
    """Return a module's failing tests. After a crash, continue with the remaining tests."""
    failed, started = set(), []
    while True:
        with tempfile.TemporaryDirectory() as folder:
            command = [python, "-P", HARNESS.resolve(), library_folder(), module, *started]
            done = subprocess.run(command, cwd=folder, input=b"", capture_output=True, check=False)
        results = results_in(done.stdout.decode(errors="replace"))
        failed |= results["fail"].keys()
        if results["end"]:
            return failed
        if not results["start"]:
            raise SystemExit(f"test_{module} cannot be loaded:\n{done.stderr.decode(errors='replace')}")
        started += results["start"]
        failed.add(started[-1])


if __name__ == "__main__":
    found = sorted(name for module in MODULES for name in failures(sys.argv[1], module))
    NEWER_TESTS.write_text("\n".join([HEADER, *found, ""]), encoding="utf-8")
