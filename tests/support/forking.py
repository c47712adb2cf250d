"""A pytest plugin that forks `ww` commands, nodes and nodes' helpers, instead of starting Python.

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
from typing import NamedTuple

import fork_requests
import preloaded
import preloaded_helper
import pytest
import stalls
from ww_start import START

import wetware
from wetware.wasm.system import helper_main, helper_process

SOURCE = str(Path(wetware.__file__).parents[1])  # the package that is tested, compiled or not

_PR_SET_CHILD_SUBREAPER = 36
_STREAMS = ("p2cread", "c2pwrite", "errwrite")
_PIPE_ENDS = ("p2cread", "p2cwrite", "c2pread", "c2pwrite", "errread", "errwrite")
_SUPPORTED = {"self", "args", "cwd", "env", "pass_fds", "start_new_session", *_PIPE_ENDS}
_DEFAULTS = {"close_fds": True, "restore_signals": True, "umask": -1, "process_group": -1}
_START_UP_VARIABLES = re.compile(
    r"PYTHON(?!PATH).*|LANG|LC_.*|LD_.*|MALLOC_.*|TZ|TMPDIR|HOME|WW_WASMTIME_LIBRARY"
)
_PIP_VARIABLES = re.compile(r"PIP_.*|XDG_.*|TMPDIR|HOME")
_HELPER = ["-P", "-S", helper_main.__file__]


def _start_up_variables(env):
    """Return the variables that a preloaded process has already read."""
    return {name: value for name, value in env.items() if _START_UP_VARIABLES.fullmatch(name)}


def _inherited_state():
    """Return what a child of this thread inherits."""
    own = Path("/proc/thread-self")
    return (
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


class Source(NamedTuple):
    """Python's arguments and environment for a process from which others are forked."""

    words: tuple[str, ...]
    env: tuple[tuple[str, str], ...]


class Preloaded:
    """A running `preloaded.py` or `preloaded_helper.py`."""

    def __init__(self, source):
        self._socket, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, *source.words, str(theirs.fileno())],
                env=dict(source.env),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )

    def fork(self, request, files):
        """Return the pid of a new child of this process."""
        with _adopting_orphans():
            socket.send_fds(self._socket, [request], files)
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
        self._state = _inherited_state()
        self._pid = os.getpid()
        self._python = sys.executable
        _, self._packages = helper_process._installation()
        self._servers = {}
        self._lock = threading.Lock()

    def execute_child(self, *arguments):
        options = inspect.signature(self._execute).bind(*arguments).arguments
        files = [number if options[name] == -1 else options[name] for number, name in enumerate(_STREAMS)]
        files += options["pass_fds"]
        source, request = self._plan(options) or (None, None)
        message = json.dumps(request).encode()
        if request is None or len(message) > fork_requests.MAX_REQUEST_BYTES or any(map(os.isatty, files)):
            self._execute(*arguments)
            return
        process = options["self"]
        with self._lock:
            if source not in self._servers:
                self._servers[source] = Preloaded(source)
            try:
                process.pid = self._servers[source].fork(message, files)
            except BaseException:  # such as a test's timeout: the next request would get this one's reply
                self._servers.pop(source).close()
                raise
        process._child_created = True
        process._close_pipe_fds(*(options[name] for name in _PIPE_ENDS))

    def _plan(self, options):
        """Return a process's `Source` and request, or None if it needs a real process."""
        if not self.is_enabled or os.getpid() != self._pid or not isinstance(options["args"], list | tuple):
            return None
        python, *words = map(os.fsdecode, options["args"])
        others = {name: options[name] for name in options.keys() - _SUPPORTED}
        if any((value or None) != _DEFAULTS.get(name) for name, value in others.items()):
            return None
        if python != self._python or _inherited_state() != self._state:
            return None
        given = os.environ if options["env"] is None else options["env"]
        request = {
            "words": words,
            "env": {os.fsdecode(name): os.fsdecode(value) for name, value in given.items()},
            "cwd": str(Path(options["cwd"] or "").absolute()),
            "numbers": [*range(len(_STREAMS)), *options["pass_fds"]],
            "new_session": options["start_new_session"],
        }
        if words[: len(_HELPER)] == _HELPER:
            return self._plan_helper(request)
        return None if options["pass_fds"] or request["new_session"] else self._plan_command(request)

    def _plan_command(self, request):
        env = request["env"]
        adds_cwd_to_path = request["words"][:1] != ["-P"]
        words = request["words"][0 if adds_cwd_to_path else 1 :]
        is_ww = words[:2] == ["-m", "wetware"] or (words[:1] == ["-c"] and words[1].endswith(START))
        if not is_ww or env.get("PYTHONPATH", SOURCE) != SOURCE:
            return None
        if _start_up_variables(env) != _start_up_variables(self._env):
            return None
        modules = ("gateway", "mcp") if words[2:3] in (["gateway"], ["mcp"]) else ()
        source = Source((preloaded.__file__, *modules), (*self._env.items(), ("PYTHONPATH", SOURCE)))
        return source, request | {
            "words": words,
            "adds_cwd_to_path": adds_cwd_to_path,
            "stall_seed": stalls.seed,
        }

    def _plan_helper(self, request):
        helper, *words = request["words"][len(_HELPER) :]
        if helper not in preloaded_helper.MODULES:
            return None
        *settings, packages, libraries = json.loads(request["env"].pop(helper_main.SETTINGS_VARIABLE))
        if packages != self._packages:  # a test's own pip, for example, would run in the preloaded process
            return None
        for module in fork_requests, preloaded_helper:
            packages[module.__name__] = [str(Path(module.__file__).parent)]
        # A helper has few variables. Only those of pip differ from one start to the next.
        env = {name: value for name, value in request["env"].items() if not _PIP_VARIABLES.fullmatch(name)}
        env[helper_main.SETTINGS_VARIABLE] = json.dumps([*settings, packages, libraries])
        source = Source((*_HELPER, "preloaded_helper:main", helper), tuple(env.items()))
        return source, request | {"words": words}

    def close(self):
        for server in self._servers.values():
            server.close()


def pytest_addoption(parser):
    parser.getgroup("suites").addoption(
        "--real-processes", action="store_true", help="start Python for each command, node and helper"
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
    """Start Python for each `ww` command, node and helper. These have the product's real timers."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(forker, "is_enabled", False)
        yield
