"""A pytest plugin that forks `ww` commands and nodes from a preloaded process, instead of starting Python.

It works below `subprocess` and asyncio, and the command is a child of the test process, as usual. A command
gets a real process if a fork could differ in more than its imports: for example, with a terminal, a wrapper,
another source tree or locale, or a session of its own. Tests of start-up, signals and memory use the fixture
`real_processes`, and `--real-processes` turns forking off.
"""

import contextlib
import ctypes
import inspect
import json
import os
import re
import socket
import subprocess
import sys
import threading
from pathlib import Path

import preloaded
import pytest
import stalls

import wetware

START = "from wetware.cli.main import main; main()"
SOURCE = str(Path(wetware.__file__).parents[1])  # the package that is tested, compiled or not

_PR_SET_CHILD_SUBREAPER = 36
_STREAMS = ("p2cread", "c2pwrite", "errwrite")
_PIPE_ENDS = ("p2cread", "p2cwrite", "c2pread", "c2pwrite", "errread", "errwrite")
_SUPPORTED = {"self", "args", "cwd", "env", *_PIPE_ENDS}
_DEFAULTS = {"close_fds": True, "restore_signals": True, "umask": -1, "process_group": -1}
_START_UP_VARIABLES = re.compile(r"PYTHON(?!PATH).*|LANG|LC_.*|LD_.*|MALLOC_.*|TZ|TMPDIR|HOME")


def _inherited_state(env):
    """Return what Python reads when it starts, and what a child of this thread inherits."""
    own = Path("/proc/thread-self")
    return (
        {name: value for name, value in env.items() if _START_UP_VARIABLES.fullmatch(name)},
        re.findall(r"(?m)^(?:Umask|Uid|SigBlk|SigIgn|Cpus_allowed):.*", (own / "status").read_text()),
        (own / "ns/net").readlink(),
        # Nodes raise their soft limit on open files, also in the test process.
        re.sub(r"open files +\d+ +", "", (own / "limits").read_text()),
    )


@contextlib.contextmanager
def _adopting_orphans():
    """Adopt only briefly: the workers of a killed node would otherwise stay as zombies."""
    prctl = ctypes.CDLL(None).prctl
    assert prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    try:
        yield
    finally:
        prctl(_PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


class Preloaded:
    """A running `preloaded.py`. `modules` are those of `SKIPPED_MODULES` that it imports anyway."""

    def __init__(self, env, modules):
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, preloaded.__file__, str(theirs.fileno()), *modules],
                env={**env, "PYTHONPATH": SOURCE},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )

    def fork(self, request, streams):
        """Return the pid of a new child of this process."""
        with _adopting_orphans():
            socket.send_fds(self._socket, [request], streams)
            reply = self._socket.recv(64)
        if not reply.isdigit():
            raise ChildProcessError(f"forking has failed ({reply!r}): see stderr, or use --real-processes")
        return int(reply)

    def close(self):
        self._socket.close()
        self._process.kill()
        self._process.wait()


class Forker:
    """Replaces the method with which `subprocess.Popen` creates a process."""

    def __init__(self):
        self.is_enabled = True
        self._execute = subprocess.Popen._execute_child
        self._env = os.environ.copy()
        self._state = _inherited_state(self._env)
        self._servers = {}
        self._lock = threading.Lock()

    def execute_child(self, *arguments):
        options = inspect.signature(self._execute).bind(*arguments).arguments
        streams = [number if options[name] == -1 else options[name] for number, name in enumerate(_STREAMS)]
        request = self._request(options) if self.is_enabled else None
        message = json.dumps(request).encode()
        if request is None or len(message) > preloaded.MAX_REQUEST_BYTES or any(map(os.isatty, streams)):
            self._execute(*arguments)
            return
        modules = ("gateway", "mcp") if request["words"][2:3] in (["gateway"], ["mcp"]) else ()
        process = options["self"]
        with self._lock:
            if modules not in self._servers:
                self._servers[modules] = Preloaded(self._env, modules)
            try:
                process.pid = self._servers[modules].fork(message, streams)
            except BaseException:  # such as a test's timeout: the next request would get this one's reply
                self._servers.pop(modules).close()
                raise
        process._child_created = True
        process._close_pipe_fds(*(options[name] for name in _PIPE_ENDS))

    def _request(self, options):
        """Describe a command for `preloaded.py`, or return None if it needs a real process."""
        if not isinstance(options["args"], list | tuple):
            return None
        python, *words = map(os.fsdecode, options["args"])
        adds_cwd_to_path = words[:1] != ["-P"]
        words = words if adds_cwd_to_path else words[1:]
        is_ww = words[:2] == ["-m", "wetware"] or (words[:1] == ["-c"] and words[1].endswith(START))
        if python != sys.executable or not is_ww:
            return None
        others = {name: options[name] for name in options.keys() - _SUPPORTED}
        if any((value or None) != _DEFAULTS.get(name) for name, value in others.items()):
            return None
        given = os.environ if options["env"] is None else options["env"]
        env = {os.fsdecode(name): os.fsdecode(value) for name, value in given.items()}
        if env.get("PYTHONPATH", SOURCE) != SOURCE or _inherited_state(env) != self._state:
            return None
        return {
            "words": words,
            "env": env,
            "cwd": str(Path(options["cwd"] or "").absolute()),
            "adds_cwd_to_path": adds_cwd_to_path,
            "stall_seed": stalls.seed,
        }

    def close(self):
        for server in self._servers.values():
            server.close()


def pytest_addoption(parser):
    parser.getgroup("suites").addoption(
        "--real-processes", action="store_true", help="start Python for each `ww` command and node"
    )


@pytest.fixture(scope="session", autouse=True)
def forker(request):
    with contextlib.closing(Forker()) as forker, pytest.MonkeyPatch.context() as patch:
        forker.is_enabled = not request.config.option.real_processes

        def execute_child(process, *arguments):  # a bound method would not receive the process
            forker.execute_child(process, *arguments)

        patch.setattr(subprocess.Popen, "_execute_child", execute_child)
        yield forker


@pytest.fixture
def real_processes(forker):
    """Start Python for each `ww` command and node. These have the product's real timers."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(forker, "is_enabled", False)
        yield
