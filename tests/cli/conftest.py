"""Fixtures that run `ww` from this source tree in a separate process."""

import subprocess
import sys

import pytest
from ww_process import NOTE, START, environment


@pytest.fixture(scope="session")
def ww():
    """Run `ww` to completion: ww("run", "x.wasm", input=b"", env={...}, cwd=...).

    The note about a slow compilation is removed from stderr, because it appears only on slow machines.
    """

    def run(*arguments, env=None, timeout=60, **options):
        done = subprocess.run(
            [sys.executable, "-c", START, *map(str, arguments)],
            env=environment(**(env or {})),
            capture_output=True,
            timeout=timeout,
            check=False,
            **options,
        )
        done.stderr = NOTE.sub(b"", done.stderr)
        return done

    return run


@pytest.fixture(scope="session")
def python():
    """Run a Python program against this source tree and return what it printed."""

    def run(program, **options):
        done = subprocess.run(
            [sys.executable, "-c", program],
            env=environment(),
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            **options,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run
