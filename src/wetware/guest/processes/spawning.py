"""Starts subprocesses: `os.posix_spawn`, `os.system`, and the function behind CPython's own `subprocess`.

There is no `fork`. The host creates a child in one call, from the descriptors that were passed before it.
"""

from __future__ import annotations

import contextlib
import errno
import os
import signal
import socket
import stat
import subprocess
import sys
import threading
from collections import deque
from functools import partial
from types import ModuleType
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.base.guest_protocol.process_calls import SAME_GROUP, Operation
from wetware.guest import host
from wetware.guest.processes import descriptors, signals, waiting
from wetware.guest.runner.os_functions import user_id

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from _typeshed import StrOrBytesPath as Path

__all__ = ["EXECUTABLE", "STARTED", "install", "kill_job", "run_shell", "spawn", "system"]

EXECUTABLE: Final = "/usr/bin/python3"
SHELL: Final = "/bin/sh"
STARTED: Final[deque[int]] = deque(maxlen=4096)
"""The children that the current snippet has started."""

_OPEN, _CLOSE, _DUP2, _CLOSE_FROM = range(4)
_ROOT_PID: Final = os.getpid()
_CANNOT_EXECUTE: Final = 126
_NOT_FOUND_STATUS: Final = 127 << 8
_IGNORED_BY_PYTHON: Final = (signal.SIGPIPE, signal.SIGXFSZ)
_passing: Final = threading.RLock()
"""The host collects the descriptors of one child at a time."""


def _joined(words: Iterable[Path]) -> bytes:
    encoded = [*map(os.fsencode, words), b""]
    if (joined := b"\0".join(encoded)).count(0) >= len(encoded):
        raise ValueError("embedded null byte")
    return joined


def _variables(environment: Mapping[str, str] | Mapping[bytes, bytes]) -> list[bytes]:
    pairs = [(os.fsencode(name), os.fsencode(value)) for name, value in environment.items()]
    if any(b"=" in name for name, _ in pairs):
        raise ValueError("illegal environment variable name")
    return [b"=".join(pair) for pair in pairs]


def spawn(
    name: Path,
    paths: Iterable[Path],
    arguments: Iterable[Path],
    variables: Iterable[bytes] | None,
    passed: Mapping[int, int],
    *,
    directory: Path | None = None,
    umask: int = -1,
    group: int = SAME_GROUP,
    default_signals: Iterable[int] = (),
) -> int:
    """Start the first of `paths` that exists, and return its pid. `name` is for the `OSError`.

    `passed` maps the child's descriptors to this process's.
    """
    if variables is None:  # libc's variables, which include those of `os.putenv`
        defaults = (
            {} if host.IN_SUBPROCESS else {b"PATH": b"/usr/local/bin:/usr/bin:/bin", b"LANG": b"C.UTF-8"}
        )
        variables = _variables(defaults | sys.modules["posix"]._create_environ())  # noqa: SLF001 - as `os.reload_environ`
    texts = [_joined(paths), _joined(arguments), _joined(variables), os.getcwdb()]  # noqa: PTH109 - bytes
    if directory is not None:
        if not stat.S_ISDIR(os.stat(directory).st_mode):  # noqa: PTH116 - it may be bytes
            raise OSError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), directory)
        texts[-1] = os.path.join(texts[-1], os.fsencode(directory))  # noqa: PTH118 - as above
    mask = sum(1 << number - 1 for number in set(default_signals) if number < signal.NSIG)
    signals.connect()
    with _passing:
        try:
            for number, descriptor in passed.items():
                descriptors.pass_to_child(descriptor, number)
            pid = host.spawn_process(texts, umask, group, mask)
        except BaseException:  # a pipe that stayed in the host would never end
            host.control_process(Operation.CLEAR_PASSED)
            raise
        if pid > 0:
            STARTED.append(pid)
            return pid
        error = OSError(-pid, os.strerror(-pid), name)
        vars(error)["spawn_hint"] = host.spawn_hint()  # for `runner/hints.py`
        vars(error)["refused_commands"] = [os.fsdecode(texts[1]).split("\0")[:-1]]
        raise error


def fork_exec(
    args: Sequence[Path],
    executable_list: Sequence[bytes],
    close_fds: bool,
    pass_fds: tuple[int, ...],
    cwd: Path | None,
    env: Sequence[bytes] | None,
    stdin: int,
    _stdin_of_parent: int,
    _stdout_of_parent: int,
    stdout: int,
    _stderr_of_parent: int,
    stderr: int,
    _errpipe_read: int,
    errpipe_write: int,
    restore_signals: bool,
    call_setsid: bool,
    pgid_to_set: int,
    gid: int | None,
    extra_groups: Sequence[int] | None,
    uid: int | None,
    child_umask: int,
    preexec_fn: object,
    /,
) -> int:
    """Start a child for `subprocess`. An error is raised here instead of being written to the pipe."""
    if any(type(each) is not int or not 0 <= each < 1 << 31 for each in pass_fds) or [*pass_fds] != sorted(
        {*pass_fds}
    ):
        raise ValueError("bad value(s) in fds_to_keep")
    if {uid, gid, *(extra_groups or ())} - {own := user_id(), None}:
        raise PermissionError(errno.EPERM, f"a guest has only user {own} and group {own}")
    if preexec_fn not in (None, os.setsid, os.setpgrp):
        raise OSError(
            errno.ENOTSUP,
            "a guest cannot fork, so preexec_fn cannot run: use start_new_session, process_group or umask",
        )
    kept = [each for each in descriptors.inheritable_descriptors() if each < 3 or not close_fds]
    passed = {each: each for each in (*kept, *pass_fds) if each != errpipe_write}
    passed.update((number, each) for number, each in enumerate((stdin, stdout, stderr)) if each != -1)
    group = 0 if call_setsid or preexec_fn else max(pgid_to_set, SAME_GROUP)
    return spawn(
        sys._getframe(1).f_locals.get("orig_executable", ""),  # noqa: SLF001 - `Popen` does not pass it
        *(executable_list, args, env, passed),
        directory=cwd,
        umask=child_umask,
        group=group,
        default_signals=_IGNORED_BY_PYTHON if restore_signals else (),
    )


def _posix_spawn(
    searches: bool,
    path: Path,
    argv: Sequence[Path],
    env: Mapping[str, str] | None,
    /,
    *,
    file_actions: Iterable[Sequence[object]] | None = (),
    setpgroup: int | None = None,
    resetids: bool = False,  # noqa: ARG001 - there is only one user
    setsid: bool = False,
    setsigdef: Iterable[int] = (),
) -> int:
    if not argv:
        raise ValueError("argv must not be empty")
    name = os.fsdecode(path)
    paths = (
        [f"{each or '.'}/{name}" for each in os.get_exec_path()] if searches and "/" not in name else [name]
    )
    passed = {each: each for each in descriptors.inheritable_descriptors()}
    with contextlib.ExitStack() as opened:
        for action in file_actions or ():
            match action:
                case kind, int(number), str() | bytes() | os.PathLike() as file, int(flags), int(mode) if (
                    kind == _OPEN
                ):
                    passed[number] = os.open(file, flags, mode)
                    opened.callback(os.close, passed[number])
                case kind, int(number) if kind == _CLOSE:
                    passed.pop(number, None)
                case kind, int(source), int(number) if kind == _DUP2:
                    passed[number] = passed.get(source, source)
                case kind, int(first) if kind == _CLOSE_FROM:
                    passed = {number: each for number, each in passed.items() if number < first}
                case _:
                    raise TypeError(f"invalid file action {action!r}")
        group = 0 if setsid else SAME_GROUP if setpgroup is None else setpgroup
        variables = None if env is None or env is os.environ else _variables(env)
        return spawn(path, paths, argv, variables, passed, group=group, default_signals=setsigdef)


def kill_job(pid: int) -> None:
    """Kill a child, and what it has started. They may have ended already."""
    host.control_process(Operation.KILL_JOB, pid)


def system(command: Path) -> int:
    """Run a command in a shell, and return its wait status."""
    sys.audit("os.system", command)
    try:
        pid = _posix_spawn(False, SHELL, ["sh", "-c", command], None, setsigdef=_IGNORED_BY_PYTHON)
    except OSError as error:
        print(f"sh: {vars(error).get('spawn_hint') or error.strerror}", file=sys.stderr)  # noqa: T201 - as a shell
        return _NOT_FOUND_STATUS
    try:
        return waiting.waitpid(pid, 0)[1]
    except BaseException:  # no terminal passes an interrupt on to the command, and the caller lacks its pid
        kill_job(pid)
        with contextlib.suppress(ChildProcessError):
            waiting.waitpid(pid, 0)
        raise


def _shell_exit_code(pid: int) -> int:
    code = waiting.waitstatus_to_exitcode(waiting.waitpid(pid, 0)[1])
    return code if code >= 0 else 128 - code


def run_shell(command: str, directory: str | None = None) -> NoReturn:
    """Run a command in bash, and exit with its code. Clients send this name (`sandbox/shell_source.py`)."""
    path, words, streams = "/bin/bash", ["bash", "-c", command, "bash", *sys.argv[1:]], {0: 0, 1: 1, 2: 2}
    try:
        pid = spawn(
            path, [path], words, None, streams, directory=directory, default_signals=_IGNORED_BY_PYTHON
        )
    except OSError as error:
        hint = vars(error).get("spawn_hint")
        sys.stderr.write(f"{error}\nhint: {hint}\n" if hint else f"{error}\n")
        raise SystemExit(_CANNOT_EXECUTE) from None
    raise SystemExit(_shell_exit_code(pid))


def _execve(path: Path, argv: Sequence[Path], env: Mapping[str, str] | None = None) -> NoReturn:
    """Run a program, and exit as it did. Unlike on Linux, the program has another pid."""
    os._exit(_shell_exit_code(_posix_spawn(False, path, argv, env)))


def getpid() -> int:
    """Return the pid. Modules that are preloaded keep this function, so a child cannot just replace it."""
    return host.IN_SUBPROCESS[0] if host.IN_SUBPROCESS else _ROOT_PID


def _change(operation: Operation, *numbers: int) -> None:
    host.control_process(operation, *numbers)


def install() -> None:
    """Add the functions for processes to `os`, and enable `subprocess`."""
    signals.install()
    vars(os).update(
        waiting.OS_NAMES,
        POSIX_SPAWN_OPEN=_OPEN,
        POSIX_SPAWN_CLOSE=_CLOSE,
        POSIX_SPAWN_DUP2=_DUP2,
        POSIX_SPAWN_CLOSEFROM=_CLOSE_FROM,
        dup=descriptors.dup,
        dup2=descriptors.dup2,
        execv=_execve,
        execve=_execve,
        get_inheritable=descriptors.get_inheritable,
        getpgid=partial(host.control_process, Operation.GROUP),
        getpgrp=partial(host.control_process, Operation.GROUP, 0),
        getpid=getpid,
        getppid=partial(host.control_process, Operation.PARENT),
        getsid=partial(host.control_process, Operation.GROUP),  # a session is only a group
        kill=signals.kill,
        killpg=signals.killpg,
        posix_spawn=partial(_posix_spawn, False),
        posix_spawnp=partial(_posix_spawn, True),
        set_inheritable=descriptors.set_inheritable,
        setpgid=partial(_change, Operation.SET_GROUP),
        setpgrp=partial(_change, Operation.SET_GROUP, 0, 0),
        setsid=partial(_change, Operation.SET_GROUP, 0, 0),
        system=system,
    )
    vars(socket)["dup"] = vars(sys.modules["_socket"])["dup"] = descriptors.dup
    vars(sys).update(executable=EXECUTABLE, _base_executable=EXECUTABLE)
    native = sys.modules["_posixsubprocess"] = ModuleType("_posixsubprocess")
    vars(native)["fork_exec"] = fork_exec
    # On WASI, `subprocess` leaves these out when it is imported.
    vars(subprocess).update(_can_fork_exec=True, _fork_exec=fork_exec)
    for name in ("waitpid", "waitstatus_to_exitcode", "WIFSTOPPED", "WSTOPSIG", "WNOHANG"):
        setattr(vars(subprocess)["_del_safe"], name, waiting.OS_NAMES[name])
