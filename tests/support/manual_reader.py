"""A reader of the manual: types its commands and programs in an empty folder, with wetware's defaults."""

import contextlib
import functools
import os
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

import pytest
from index_proxy import index_proxy, is_index_reachable
from manual_pages import ROOT
from network_namespaces import Network, ip, unavailable_reason

namespace_problem = functools.cache(unavailable_reason)


class Reader:
    """Runs commands as a user would, without any help from the tests' fixtures.

    Attributes:
        folder: the working directory.
        env: the variables of later commands.
        host: the private network's `Host`, or None if namespaces are unavailable.
        typed: every script, program and file so far.
    """

    def __init__(self, folder, home, host, resources):
        self.folder = folder
        self.host = host
        self.typed = []
        self._home = home
        self._resources = resources
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("WW_")}
        self.env |= {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT / "src"),
            "PYTHONUNBUFFERED": "1",
            "LANG": "C.UTF-8",
            "WW_CACHE": os.environ["WW_CACHE"],
            "WW_DATA": str(home / "data"),
            "WW_RUNTIME": str(home / "run"),
            "WW_TIMEOUT": "120s",  # a busy machine must not fail a test
        }

    def allow_index(self):
        """Let later commands fetch packages from PyPI, or skip the test if it is unreachable."""
        if not is_index_reachable():
            pytest.skip("PyPI is unreachable")
        self.env["PIP_PROXY"] = self._resources.enter_context(index_proxy(self.host))

    def write(self, name, text):
        """Save a file."""
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text), encoding="utf-8")
        self.typed.append(text)

    def sh(self, script):
        """Run a shell script, which must succeed without a traceback, and return its output."""
        return self.start(script).finish()

    def python(self, program):
        """Save a program and run it, with warnings as errors. Return its output."""
        path = self._home / f"program_{len(self.typed)}.py"
        path.write_text(textwrap.dedent(program), encoding="utf-8")
        self.typed.append(program)
        # Like a script in the working directory, it can import the modules there.
        return self.sh(f'PYTHONPATH="$PYTHONPATH:$PWD" exec python -W error {path}')

    def start(self, script):
        """Start a shell script in the background. It is killed when the test ends."""
        self.typed.append(script)
        prefix = self.host.prefix if self.host else ()
        words = [*prefix, "sh", "-euc", textwrap.dedent(script)]
        command = Command(words, self.folder, self.env, self._home / f"command_{len(self.typed)}")
        self._resources.callback(command.kill)
        return command

    def kill_daemons(self):
        """Kill what has left its command's process group, such as a node from `ww start --detach`."""
        while pids := ip("netns", "pids", self.host.name).stdout.split():
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)


class Command:
    """A running script. Its output goes to files, so that a daemon that inherits them blocks nothing."""

    def __init__(self, words, folder, env, log):
        self._stdout = log.with_suffix(".out")
        self._stderr = log.with_suffix(".err")
        with self._stdout.open("w") as stdout, self._stderr.open("w") as stderr:
            self.process = subprocess.Popen(
                words,
                cwd=folder,
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )

    @property
    def output(self):
        """Its standard output so far, and then its standard error."""
        return self._stdout.read_text(errors="replace") + self._stderr.read_text(errors="replace")

    def wait_for(self, text):
        """Wait until it has printed a text, and return its `output`. Fails if it ends first."""
        while True:
            has_ended = self.process.poll() is not None
            if text in self.output:
                return self.output
            assert not has_ended, self.output
            time.sleep(0.05)

    def finish(self):
        """Wait until it has succeeded without a traceback, and return its standard output."""
        assert self.process.wait() == 0, self.output
        assert "Traceback" not in self._stderr.read_text(errors="replace"), self.output
        return self._stdout.read_text(errors="replace")

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        print(self.output)  # pytest shows it after a failure


@contextlib.contextmanager
def open_reader(folder):
    """Yield a `Reader`, in a network namespace of its own if the system permits that."""
    with contextlib.ExitStack() as resources:
        # The path of a Unix socket must be short, and `tmp_path` contains the test's name.
        home = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="ww-reader-")))
        host = None
        if not namespace_problem():
            [host] = resources.enter_context(contextlib.closing(Network())).add(1)
        reader = Reader(folder, home, host, resources)
        try:
            yield reader
        finally:
            if host:
                reader.kill_daemons()  # first, because the proxy waits for its clients
