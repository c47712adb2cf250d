"""A process of a sandbox, and the start of a program in it.

Invariants:

1. A process keeps its pid and descriptors across `exec`, but each of its programs has a fiber of its own.
   The next fiber starts once the previous one is released, so `exec` needs no spare process.
2. A `spawn` or `fork` that fails leaves nothing behind, and an `exec` that fails changes nothing.
3. A parent learns of an exit only when no limit counts the child any more.
4. What the host keeps for a process, such as its arguments, is charged to the sandbox's memory.
"""

from __future__ import annotations

import contextlib
import posixpath
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import ClosedError, LimitError, WetwareError
from wetware.process.reasons import Exited, ExitReason, Killed, Limit, Trapped
from wetware.wasm.common import abi
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.commands import ENOEXEC, hint_for, resolve, search_path
from wetware.wasm.posix.core.signals import (
    SIGABRT,
    SIGALRM,
    SIGINT,
    SIGKILL,
    SIGSEGV,
    exit_status,
    signal_set,
)
from wetware.wasm.posix.host_streams import is_keyboard
from wetware.wasm.posix.terminal_input import prompt_arguments
from wetware.wasm.posix.tool_settings import settings_paths

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from wetware.wasm.posix.core.process_tree import Member, Waited
    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.posix.sandbox import Sandbox
    from wetware.wasm.posix.terminal_input import TerminalInput
    from wetware.wasm.runtime.fiber import Fiber
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.streams.waker import Waker

__all__ = ["MAX_ARGUMENT_BYTES", "MAX_LISTED_CHARACTERS", "MAX_LISTED_WORDS", "Launch", "SandboxProcess"]

MAX_ARGUMENT_BYTES: Final = 2 << 20
"""The maximum size of the arguments and the environment together, counted as on Linux."""
MAX_LISTED_WORDS, MAX_LISTED_CHARACTERS = 16, 100
_PROCESS_BYTES: Final = 64 << 10
"""The host's objects for a process, with a full descriptor table."""
_STRING_BYTES: Final = 48
_CANNOT_EXECUTE: Final = 126
_MIN_ALARM_INTERVAL_NS: Final = 1_000_000
_SHORT_OF_MEMORY: Final = ("memory", "total-memory", "node-memory")


class Launch:
    """A program on its way into `process`, at the request of `asker`. It may take a compilation.

    Attributes:
        error: Why the program could not be started, or None.
        on_done: Called once it has started or failed.
    """

    def __init__(
        self, asker: SandboxProcess, process: SandboxProcess, argv: Sequence[bytes], env: Sequence[bytes]
    ) -> None:
        self.process, self._asker, self._sandbox = process, asker, process.sandbox
        self.path, self.argv, self.env = asker.path, list(argv) or [b""], list(env)
        self.error: WetwareError | None = None
        self.on_done: Callable[[], None] | None = None
        self.program: Program | None = None
        self.is_fork = self.is_loading = self._is_started = False
        self._is_handed_over = False
        self.is_own_file = asker.runs_own_file
        self._fiber: Fiber | None = None
        self._errno = 0

    @property
    def words(self) -> list[str]:
        """The command line, shortened for listings and messages."""
        return _listed_words(self.argv)

    @property
    def _kept_bytes(self) -> int:
        strings = (*self.argv, *self.env)
        return _PROCESS_BYTES + sum(map(len, strings)) + _STRING_BYTES * len(strings)

    def reserve(self, size: int) -> None:
        """Charge the arguments, and `size` bytes that are needed until the start. Raises `FileError`."""
        if not self._sandbox.hold(self.process, "launch", size := size + self._kept_bytes):
            self._asker.hint = str(self._sandbox.usage.refusal(size))
            raise FileError(abi.ENOMEM)

    def _reserve_module(self, size: int) -> None:
        allowed = self._sandbox.root_fiber.limits.module_size
        if allowed is not None and size > allowed:
            self._asker.hint = (
                f"the WASI program has {size} bytes, and the limit `module_size` allows {allowed}: "
                "use bash or Python, or raise it in the run or the policy"
            )
            raise FileError(abi.EPERM)
        self.reserve(size)

    def load(self, path: str, *, search: bool) -> None:
        """Find the program, and begin to load it. Raises `FileError`."""
        strings, files = (*self.argv, *self.env), self.process.files
        if sum(map(len, strings)) + 9 * len(strings) > MAX_ARGUMENT_BYTES:
            raise FileError(abi.E2BIG)
        try:
            found = search_path(files, path, self.env) if search else path
            executable, self.argv = resolve(files, found, self.argv, self._reserve_module)
        except FileError as error:
            if error.number == abi.ENOENT:
                self._asker.hint = hint_for(error.filename or path)
            raise
        self.path = executable.path
        if executable.kind == "python" and _reads_keyboard(files):
            self.argv += prompt_arguments(self.path, self.argv)
        self.reserve(len(executable.content))
        self.is_loading, self.is_own_file = True, executable.kind == "file"
        if executable.kind == "python":
            # After a `#!` line, the first argument is the interpreter's path.
            command = self.argv[0].decode(errors="replace") if b"/" in self.argv[0] else found
            self._sandbox.interpreters.load(self.process.pid, files, command, self.env, self._on_loaded)
            if self.is_loading:
                from wetware.wasm.posix.slow_starts import explain_if_slow  # it imports this module

                explain_if_slow(self)
        else:
            self._sandbox.launcher.load(executable, self._on_loaded)

    def _on_loaded(self, program: Program | WetwareError) -> None:
        with self._sandbox.lock:
            self.is_loading = False
            if not self.process.is_live:
                self._sandbox.hold(self.process, "launch", 0)
            elif isinstance(program, WetwareError):
                self.fail(program, ENOEXEC)
            elif self.process.fiber is not None:
                self.program = program
                self._notify()
            else:
                self._sandbox.launcher.start(self, program)

    def poll(self, waker: Waker) -> int | None:
        """Return the pid once the program runs. Otherwise return None, and wake the fiber later.

        Raises:
            FileError: It cannot be started; the asker's `hint` says why.
            EndOfProcess: The caller's fiber must make way for the program.
        """
        with self._sandbox.lock:
            if self._errno:
                raise FileError(self._errno)
            if self._is_started or not self.process.is_live:
                return self.process.pid
            if self.program is not None:
                self.process.successor = self
                raise EndOfProcess(Exited(0))
            self.on_done = waker.wake
            return None

    def _notify(self) -> None:
        on_done, self.on_done = self.on_done, None
        if on_done is not None:
            on_done()

    def hand_over(self) -> None:
        """Let a command of the host count as started already, so that the host reads its output."""
        if self.process is not self._asker and self._sandbox.find(self.process.parent_pid) is None:
            self._is_handed_over = True
            self._notify()

    def abandon(self) -> None:
        """Stop waiting for the program, because its process has ended."""
        self._notify()

    # --- for the launcher ---
    def attach(self, fiber: Fiber) -> None:
        """Reserve the new fiber's memory. Raises `LimitError` or `ClosedError`."""
        if not self.process.is_live:  # `started` checks again, under the lock
            raise ClosedError("the subprocess has ended before it started")
        self._sandbox.usage.add(fiber, with_code=self.is_own_file)
        self._fiber = fiber

    def started(self) -> None:
        """Give the process its new fiber, which is about to run."""
        process, sandbox, fiber = self.process, self._sandbox, self._fiber
        assert fiber is not None
        with sandbox.lock:
            self._is_started, self._fiber = True, None
            process.fiber, fiber.posix = fiber, process
            process.path, process.argv, process.env = self.path, self.argv, self.env
            process.runs_own_file = self.is_own_file
            process.successor = process.starting = None
            process.leave_vfork()
            if process.is_live:
                sandbox.keep_for_program(process, self._kept_bytes)
                if not self.is_fork:  # a fork's program releases the copy of the memory when it takes it
                    sandbox.hold(process, "launch", 0)
                    process.files.exec()
                    if process.ignored & signal_set(SIGINT):  # as a shell starts its background jobs
                        process.terminal = None
                    if sandbox.files.tree.has_data_files:
                        process.files.settings = settings_paths(self.path, self.argv, self.env)
                    sandbox.perform(sandbox.tree.set_dispositions(process.member, process.ignored, 0))
            if process.member.killed_by or not process.is_live:
                fiber.ending = fiber.ending or Killed()
            self._notify()

    def fail(self, error: WetwareError, errno: int = abi.EAGAIN) -> None:
        """Give up, because the program cannot be loaded or a limit refuses its process."""
        process, sandbox = self.process, self._sandbox
        with sandbox.lock:
            if self._fiber is not None:
                sandbox.usage.remove(self._fiber)
                self._fiber = None
            if not process.is_live:
                return
            is_short = isinstance(error, LimitError) and error.limit in _SHORT_OF_MEMORY
            self.error, self._errno = error.with_traceback(None), abi.ENOMEM if is_short else errno
            self._asker.hint = str(error)
            process.starting = None
            sandbox.hold(process, "launch", 0)
            if process.successor is self or self._is_handed_over:  # nobody is left to handle the error
                process.report(f"{self.words[0]}: {error}")
                process.finish(exit_status(_CANNOT_EXECUTE))
            elif process is not self._asker:
                process.finish(None)
            self._notify()


class SandboxProcess:
    """The root of a sandbox, or a subprocess. Thread-safe. Its system calls raise `FileError`.

    Attributes:
        path, argv, env: What its current program was started with.
        runs_own_file: Whether that program came from the sandbox's files.
        terminal: The input of the terminal whose Ctrl-C it gets, or None.
        fiber: The fiber of that program; None before and between programs.
        start_state: What `fork` was given. The child's program takes it.
        hint: Why the last program could not be started, or "".
        launch: A place for a host call to keep its `Launch` between attempts.
        starting, successor: The launch into this process; and the same, once the old program has made way.
        child_events: A count that grows whenever a child ends.
        on_signal: Called before each time slice while a signal is pending.
        deliver: Triggers a Python process's signal handlers, and returns whether one has yet to run.
        python: The state of a Python process's host calls (`python/state.py`), or None.
        on_exit: Called with the wait status.
        limit: The limit that ended it, or None.
    """

    def __init__(self, sandbox: Sandbox, member: Member, files: ProcessFiles) -> None:
        self.sandbox, self.member, self.files, self.pid = sandbox, member, files, member.pid
        self.path = self.hint = ""
        self.argv: list[bytes] = []
        self.env: list[bytes] = []
        self.fiber: Fiber | None = None
        self.start_state: object = None
        self.python: object = None
        self.launch: Launch | None = None
        self.starting: Launch | None = None
        self.successor: Launch | None = None
        self.on_signal: Callable[[], None] | None = None
        self.deliver: Callable[[], bool] | None = None
        self.on_exit: Callable[[int], None] | None = None
        self.limit: Limit | None = None
        self.is_live, self.runs_own_file = True, False
        self.terminal: TerminalInput | None = None
        self.child_events = self._cpu_ns = 0
        self.vfork_parent: SandboxProcess | None = None
        self.vfork_child: SandboxProcess | None = None
        self._alarm_at: int | None = None
        self._alarm_interval = 0
        self._is_alarm_unseen = False

    @property
    def acting(self) -> SandboxProcess:
        """The process for which this one's fiber makes its calls: a child of `vfork`, or else itself."""
        return self.vfork_child or self

    @property
    def parent_pid(self) -> int:
        return self.member.parent

    @property
    def group(self) -> int:
        return self.member.group

    @property
    def ignored(self) -> int:
        return self.member.ignored

    @property
    def caught(self) -> int:
        return self.member.caught

    @property
    def pending(self) -> int:
        return self.member.pending

    def __str__(self) -> str:
        argv = self.argv if self.starting is None else self.starting.argv
        return f"{' '.join(_listed_words(argv))[:MAX_LISTED_CHARACTERS]} (pid {self.pid})"

    # --- new processes and programs ---
    def spawn(
        self,
        path: str,
        argv: Sequence[bytes],
        env: Sequence[bytes],
        files: ProcessFiles | None = None,
        *,
        search: bool = False,
        group: int | None = None,
        default_signals: Iterable[int] = (),
        for_host: bool = False,
    ) -> Launch:
        """Start a program in a new child.

        Args:
            path: The program or script.
            argv: Its arguments, beginning with its name.
            env: Its environment, as `NAME=value`.
            files: The child's descriptors, which it takes over also on failure; by default a copy.
            search: Whether to look for `path` in the PATH of `env`.
            group: The child's process group; 0 for a new one.
            default_signals: The signals that the child does not ignore, even if this process does.
            for_host: Whether the process has no parent.
        """
        tree = self.sandbox.tree
        with self.sandbox.lock:
            child = self.sandbox.add_process(self, files or self.files.fork(), for_host=for_host)
            launch = child.starting = Launch(self, child, argv, env)
            try:
                tree.set_dispositions(child.member, child.ignored & ~signal_set(*default_signals), 0)
                if group is not None:
                    tree.set_group(child.member, 0, group)
                launch.load(path, search=search)
            except BaseException:
                child.finish(None)
                raise
            return launch

    def fork(self, start_state: object, size: int = 0) -> Launch:
        """Start a child with the same program, from `start_state`, which takes `size` bytes until then."""
        with self.sandbox.lock:
            if self.fiber is None:
                raise FileError(abi.EINVAL)
            child = self.sandbox.add_process(self, self.files.fork())
            launch = child.starting = Launch(self, child, self.argv, self.env)
            launch.is_fork, child.start_state = True, start_state
            try:
                launch.reserve(size)
            except FileError:
                child.finish(None)
                raise
            self.sandbox.launcher.start(launch, self.fiber.program)
            return launch

    def vfork(self) -> SandboxProcess:
        """Add a child that borrows this process's fiber (`acting`), until its `exec` or `exit_vfork`."""
        with self.sandbox.lock:
            if self.fiber is None or self.vfork_child is not None:
                raise FileError(abi.EINVAL)
            child = self.vfork_child = self.sandbox.add_process(self, self.files.fork())
            child.vfork_parent, child.argv = self, self.argv
            return child

    def exit_vfork(self, code: int) -> None:
        """End a child of `vfork` that has not started a program."""
        with self.sandbox.lock:
            if self.vfork_parent is None:
                raise FileError(abi.EINVAL)
            self.finish(exit_status(code))

    def leave_vfork(self) -> None:
        """Give a borrowed fiber back."""
        if self.vfork_parent is not None:
            self.vfork_parent.vfork_child, self.vfork_parent = None, None

    def exec(self, path: str, argv: Sequence[bytes], env: Sequence[bytes], *, search: bool = False) -> Launch:
        """Replace this subprocess's program."""
        with self.sandbox.lock:
            self.hint = ""
            if self is self.sandbox.root or self.starting is not None or not self.is_live:
                raise FileError(abi.ENOTSUP)
            launch = self.starting = Launch(self, self, argv, env)
            try:
                launch.load(path, search=search)
            except BaseException:
                self.starting = None
                raise
            return launch

    # --- children, groups and signals; `ProcessTree` documents them ---
    def wait(self, pid: int) -> Waited | None:
        """Collect an ended child, or return None. The fiber is woken whenever a child ends."""
        with self.sandbox.lock:
            waited = self.sandbox.tree.wait(self.member, pid)
            self.sandbox.hold_exit_statuses()
            return waited

    def has_exited(self, pid: int) -> bool:
        """Return whether `wait` for this child would not return None."""
        child = self.member.children.get(pid)
        return child is None or child.status is not None

    def group_of(self, pid: int) -> int:
        with self.sandbox.lock:
            return self.sandbox.tree.group_of(self.member, pid)

    def set_group(self, pid: int, group: int) -> None:
        with self.sandbox.lock:
            self.sandbox.tree.set_group(self.member, pid, group)

    def kill(self, pid: int, signal: int) -> None:
        """Send a signal. Raises `EndOfProcess` if it is fatal to this process."""
        with self.sandbox.lock:
            self.sandbox.perform(self.sandbox.tree.kill(self.member, pid, signal))
            self._end_if_killed()

    def raise_signal(self, signal: int) -> None:
        self.kill(self.pid, signal)

    def set_dispositions(self, ignored: int, caught: int) -> None:
        with self.sandbox.lock:
            self.sandbox.perform(self.sandbox.tree.set_dispositions(self.member, ignored, caught))
            self._repeat_alarm()
            self._end_if_killed()

    def _end_if_killed(self) -> None:
        if self.fiber is not None and self.fiber.ending is not None:
            raise EndOfProcess(self.fiber.ending)

    def take_signals(self) -> int:
        with self.sandbox.lock:
            self._repeat_alarm()
            return self.sandbox.tree.take_signals(self.member)

    def set_alarm(self, nanoseconds: int, interval: int = 0) -> int:
        """Send SIGALRM after a time and then at an interval, or cancel that with 0. Return what was left."""
        with self.sandbox.lock:
            self._repeat_alarm()
            now, before = time.monotonic_ns(), self._alarm_at
            self._alarm_at = now + nanoseconds if nanoseconds > 0 else None
            self._alarm_interval = max(interval, _MIN_ALARM_INTERVAL_NS) if interval > 0 else 0
            if self._alarm_at != before:
                self.sandbox.launcher.set_timer(self.pid, self._alarm_at, self._on_alarm)
            return 0 if before is None else max(1, before - now)

    def _repeat_alarm(self) -> None:
        """Schedule an interval's next signal. Only a process that runs, and so pays, can cause that."""
        if self._is_alarm_unseen and self._alarm_at is not None:
            self._is_alarm_unseen, now = False, time.monotonic_ns()
            self._alarm_at = now + self._alarm_interval - (now - self._alarm_at) % self._alarm_interval
            self.sandbox.launcher.set_timer(self.pid, self._alarm_at, self._on_alarm)

    def _on_alarm(self) -> None:
        with self.sandbox.lock:
            if self._alarm_at is not None and self._alarm_at <= time.monotonic_ns():
                self._is_alarm_unseen = bool(self._alarm_interval)
                self._alarm_at = self._alarm_at if self._alarm_interval else None
                self.sandbox.perform(self.sandbox.tree.signal([self.member], SIGALRM))
            else:  # the timer was early, or has just been replaced
                self.sandbox.launcher.set_timer(self.pid, self._alarm_at, self._on_alarm)

    # --- the end ---
    def report(self, problem: str) -> None:
        """Print a line on the process's stderr, if that is possible without waiting."""
        with contextlib.suppress(OSError, EndOfProcess):
            self.files.get(2).write(self.sandbox.root_fiber, f"{problem}\n".encode(errors="replace"))

    def on_fiber_closed(self, fiber: Fiber, reason: ExitReason) -> None:
        """Release what a subprocess's fiber held. Called by the thread that owns the fiber."""
        sandbox = self.sandbox
        sandbox.usage.remove(fiber)
        with sandbox.lock:
            self._cpu_ns += fiber.cpu_ns
            self.on_signal = self.deliver = self.python = self.launch = self.start_state = None
            if self.vfork_child is not None:
                self.vfork_child.finish(SIGKILL)
            if isinstance(reason, Limit) and reason.which == "output":
                sandbox.launcher.end(sandbox.root_fiber, reason)
            elif isinstance(reason, Limit | Trapped):  # the status alone would not say why
                self.report(f"{_listed_words(self.argv)[0]}: {reason}")
            if self.successor is None:
                self.files.close_all()

    def ended(self, reason: ExitReason) -> None:
        """Start the next program, or tell the parent of the exit. Called by the launcher."""
        with self.sandbox.lock:
            assert self.fiber is not None
            self.fiber.posix, self.fiber = None, None
            launch, goes_on = self.successor, isinstance(reason, Exited) and not self.member.killed_by
            if launch is not None and launch.program is not None and goes_on:
                self.sandbox.launcher.start(launch, launch.program)
            else:
                self.limit = reason if isinstance(reason, Limit) else self.limit
                self.finish(_wait_status(reason))

    def finish(self, status: int | None) -> None:
        """End a process without a fiber, under the lock. With None, its parent never learns of it."""
        if not self.is_live:
            return
        self.is_live = False
        self.set_alarm(0)
        self.leave_vfork()
        self.files.close_all()
        self.sandbox.remove_process(self, status, self._cpu_ns)
        launch, on_exit = self.starting, self.on_exit
        self.starting = self.successor = self.on_exit = self.start_state = None
        if launch is not None:
            launch.abandon()
        if on_exit is not None and self.member.status is not None:
            on_exit(self.member.status)


def _reads_keyboard(files: ProcessFiles) -> bool:
    try:
        stdin = files.get(0)
    except FileError:
        return False
    return is_keyboard(stdin)


def _wait_status(reason: ExitReason) -> int:
    if isinstance(reason, Exited):
        return exit_status(reason.code)
    if isinstance(reason, Trapped):
        return SIGABRT if reason.message.startswith("unreachable") else SIGSEGV
    if isinstance(reason, Limit) and (code := reason.then.removeprefix("exited with code ")).isdecimal():
        return exit_status(int(code))  # it has handled the refusal itself
    return SIGKILL


def _listed_words(argv: Sequence[bytes]) -> list[str]:
    words = [posixpath.basename(argv[0]), *argv[1:MAX_LISTED_WORDS]] if argv else [b""]
    texts = (word[:MAX_LISTED_CHARACTERS].decode(errors="replace") for word in words)
    return [text if text.isprintable() else repr(text)[1:-1][:MAX_LISTED_CHARACTERS] for text in texts]
