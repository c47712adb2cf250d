"""A sandbox: a root process and its subprocesses, which share files and limits.

Invariants:

1. One re-entrant lock guards the files and the processes. Only calls to the disk block under it, so the
   event loop takes it through `lock_queue`.
2. The root's `memory`, `cpu` and `output` limits cover all processes. Running out of CPU time or output ends
   the root.
3. When the root's fiber closes, every subprocess is told to end, and no further one can start.
"""

from __future__ import annotations

import contextlib
import errno
import os
import time
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.snippet_request import FILES_VARIABLE
from wetware.errors import LocalError, WetwareError
from wetware.process.reasons import Exited, ExitReason, Killed, Limit
from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.commands import DEFAULT_PATH, ENOEXEC
from wetware.wasm.posix.core.process_tree import ROOT_PID, ProcessTree
from wetware.wasm.posix.core.signals import SIGINT, SIGKILL, SIGPIPE, shell_code, signal_set
from wetware.wasm.posix.lock_queue import LockQueue
from wetware.wasm.posix.process import Launch, SandboxProcess
from wetware.wasm.posix.process_files import ProcessFiles
from wetware.wasm.posix.sandbox_access import INTERRUPT_KEY_SIGNAL, TERMINAL_COMMAND
from wetware.wasm.posix.sandbox_files import SandboxFiles
from wetware.wasm.posix.terminal_input import TerminalInput
from wetware.wasm.posix.tree_usage import TreeUsage
from wetware.wasm.python.program import PythonProgram

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
    from typing import Literal

    from wetware.wasm.posix.child_interpreters import ChildInterpreters
    from wetware.wasm.posix.core.process_tree import Action
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.fiber import Fiber
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = ["DEFAULT_ENVIRONMENT", "LINUX_ERRNO", "Sandbox", "process_of", "with_sandbox"]

DEFAULT_ENVIRONMENT: Final = {"PATH": DEFAULT_PATH, "HOME": "/tmp", "LANG": "C.UTF-8"}  # noqa: S108 - in memory
LINUX_ERRNO: Final[dict[int, int]] = {
    22: errno.EFBIG,
    25: errno.EILSEQ,
    ENOEXEC: errno.ENOEXEC,
    **{getattr(abi, name): number for number, name in errno.errorcode.items() if hasattr(abi, name)},
}
_EXIT_STATUS_BYTES: Final = 640
"""What the process tree keeps for an ended process."""


def process_of(caller: Caller) -> SandboxProcess:
    """Return the caller's process, and create its sandbox on first use. Call this on the fiber's thread.

    Raises `LocalError` if the process cannot have subprocesses.
    """
    if caller.posix is None:
        if not isinstance(caller.program, PythonProgram):
            raise LocalError("only a Python program can have subprocesses; run the command in a session")
        caller.has_own_data = True
        caller.posix = Sandbox(cast("Fiber", caller)).root
    return caller.posix


def with_sandbox(fiber: Fiber, callback: Callable[[Sandbox | WetwareError], object]) -> None:
    """Pass a root's sandbox to `callback`, before its next time slice. An ended root never calls it."""

    def create() -> None:
        try:
            sandbox = process_of(fiber).sandbox
        except WetwareError as error:
            callback(error)
        else:
            callback(sandbox)

    fiber.errands += (create,)
    fiber.wake()


class Sandbox:
    """The processes that share the files and limits of `root_fiber`. Thread-safe.

    Attributes:
        child_limits: The limits of a subprocess's fiber, without those that apply only to the whole.
        hash_seed: Shared by its Python subprocesses, so that the workers of a pool agree on hashes.
    """

    def __init__(self, root_fiber: Fiber) -> None:
        self.root_fiber = root_fiber
        self.launcher = root_fiber.new_launcher()
        self.files = SandboxFiles(root_fiber)
        self.lock = self.files.lock
        self.lock_queue = LockQueue(self.lock)
        self.usage = TreeUsage(root_fiber)
        self.files.tree.limit_growth(self.usage.has_room_for_files)
        self.child_limits = replace(root_fiber.limits.own, deadline=None, cpu=None, output=None)
        self.tree = ProcessTree(time.time_ns())
        self.tree.set_dispositions(self.tree.root, signal_set(SIGPIPE), 0)  # as Python does
        self.root = SandboxProcess(self, self.tree.root, ProcessFiles(self.files))
        self.root.fiber = root_fiber
        self.is_closed = False
        self._processes = {ROOT_PID: self.root}
        self._held: dict[tuple[int, str], int] = {}
        self.hash_seed = os.urandom(16).hex()

    @cached_property
    def interpreters(self) -> ChildInterpreters:
        """The programs of its `python` commands."""
        from wetware.wasm.posix.child_interpreters import ChildInterpreters  # shell commands do not need it

        return ChildInterpreters(self)

    def find(self, pid: int) -> SandboxProcess | None:
        """Return a process that has not ended."""
        return self._processes.get(pid)

    @property
    def has_subprocesses(self) -> bool:
        """Whether a subprocess has not ended."""
        return len(self._processes) > 1

    def running(self) -> list[str]:
        """Describe the subprocesses that have neither ended nor been killed."""
        with self.lock:
            others = (each for each in self._processes.values() if each is not self.root)
            return [str(each) for each in others if not each.member.killed_by]

    @contextlib.contextmanager
    def charging_cpu(self) -> Iterator[None]:
        """Count what this thread does for a request of the host as the sandbox's CPU time."""
        begun = time.thread_time_ns()
        try:
            yield
        finally:
            if (over := self.usage.charge_cpu(time.thread_time_ns() - begun)) is not None:
                self.launcher.end(self.root_fiber, over)

    def start_command(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        cwd: str,
        streams: tuple[Input, Output, Output],
    ) -> Launch:
        """Begin to start a command for the host. It owns the streams, whose reader bounds the output.

        Hold the lock until the launch's and the process's callbacks are set. Raises `OSError`, with Linux's
        number.
        """
        wasi, (stdin, stdout, stderr) = self.root_fiber.wasi, streams
        terminal = TerminalInput(stdin) if len(argv) > 1 and argv[0] == TERMINAL_COMMAND else None
        if terminal is not None:
            argv = argv[1:]
            stdin = terminal
            if stderr is not stdout:
                stderr.close()
                stderr = stdout
        with self.charging_cpu(), self.lock:
            files = ProcessFiles(self.files)
            files.put(0, self.files.stream(stdin, None, owned=True))
            files.put(1, self.files.stream(None, stdout, owned=True, counted=False))
            if stderr is stdout:
                files.dup2(1, 2)
            else:
                files.put(2, self.files.stream(None, stderr, owned=True, counted=False))
            hint, self.root.hint, name = self.root.hint, "", cwd
            try:
                files.chdir(cwd or "/")
                name = argv[0] if argv else ""
                inherited = dict(wasi.environment if wasi is not None else ())
                inherited.pop(FILES_VARIABLE, None)
                variables = {**DEFAULT_ENVIRONMENT, **inherited, "PWD": files.cwd, **env}
                strings = _encoded(f"{key}={value}" for key, value in variables.items())
                launch = self.root.spawn(name, _encoded(argv), strings, files, search=True, for_host=True)
            except FileError as error:
                files.close_all()
                number = LINUX_ERRNO.get(error.number, errno.EIO)
                raise OSError(number, self.root.hint or os.strerror(number), name) from None
            finally:
                self.root.hint = hint
            launch.process.terminal = terminal
            return launch

    def signal_job(self, pid: int, signal: int) -> None:
        """Signal a command or a child of the root, and all its descendants, also after it has ended.

        In a terminal, SIGINT spares the background jobs.
        """
        with self.lock:
            first = self.find(pid) if signal in (SIGINT, INTERRUPT_KEY_SIGNAL) else None
            if first is not None and first.terminal is not None:
                if signal == INTERRUPT_KEY_SIGNAL:
                    first.terminal.on_interrupt()
                members = [
                    each.member for each in self._processes.values() if each.terminal is first.terminal
                ]
                self.perform(self.tree.signal(members, SIGINT))
            else:
                self.perform(self.tree.signal_job(pid, signal))

    # --- for its processes, under the lock ---
    def add_process(
        self, asker: SandboxProcess, files: ProcessFiles, *, for_host: bool = False
    ) -> SandboxProcess:
        """Add a process without a program. Raises `FileError`, and then closes `files`."""
        try:
            self._check_room(asker)
            member = self.tree.add(None if for_host else asker.member, time.time_ns())
        except FileError:
            files.close_all()
            raise
        process = self._processes[member.pid] = SandboxProcess(self, member, files)
        process.terminal = asker.terminal
        return process

    def _check_room(self, asker: SandboxProcess) -> None:
        allowed, asker.hint = self.root_fiber.limits.subprocesses, ""
        if allowed == 0:
            asker.hint = (
                "subprocesses are turned off: raise the limit `subprocesses`, in the run or the policy"
            )
            raise FileError(abi.EPERM)
        if allowed is not None and len(self._processes) > allowed:
            asker.hint = f"the sandbox has reached its limit of {allowed} subprocesses; end some or raise it"
            raise FileError(abi.EAGAIN)
        if self.is_closed:
            asker.hint = "the sandbox has ended; create a new one"
            raise FileError(abi.EAGAIN)
        if not self.hold_exit_statuses():
            asker.hint = str(self.usage.refusal(_EXIT_STATUS_BYTES))
            raise FileError(abi.ENOMEM)

    def hold_exit_statuses(self) -> bool:
        """Charge for the ended processes that nobody has waited for. Return False if a limit refuses that."""
        ended = len(self.tree.members) - len(self._processes)
        return self.hold(self.root, "statuses", ended * _EXIT_STATUS_BYTES)

    def remove_process(self, process: SandboxProcess, status: int | None, cpu_ns: int) -> None:
        """Forget a process that has ended with a wait status, or with None one that never started."""
        del self._processes[process.pid]
        # Otherwise killing each process during its load would let the node queue programs for free.
        if process.starting is None or not process.starting.is_loading:
            self.hold(process, "launch", 0)
        self.hold(process, "program", 0)
        if (parent := self._processes.get(process.parent_pid)) is not None:
            parent.child_events += 1
        if status is None:
            self.tree.remove(process.member)
        else:
            self.perform(self.tree.end(process.member, status, cpu_ns))
        self.hold_exit_statuses()  # a refusal counts like any other of the root's, and `_check_room` retries

    def hold(
        self, process: SandboxProcess, purpose: Literal["launch", "modules", "program", "statuses"], size: int
    ) -> bool:
        """Set the bytes that the host keeps for a process. Return False if a limit refuses them."""
        key = process.pid, purpose
        more = size - self._held.get(key, 0)
        if more and not self.usage.charge_memory(self.root_fiber, more) and more > 0:
            return False
        if size:
            self._held[key] = size
        else:
            self._held.pop(key, None)
        return True

    def keep_for_program(self, process: SandboxProcess, size: int) -> None:
        """Turn a part of a launch's charge into the charge for its program. No limit can refuse that."""
        self.hold(process, "program", 0)
        self._held[process.pid, "launch"] -= size
        self._held[process.pid, "program"] = size

    def perform(self, actions: Iterable[Action]) -> None:
        """Wake and end processes, as the process tree has decided."""
        for pid, signal in actions:
            process = self._processes[pid]
            fiber = (process.vfork_parent or process).fiber
            if fiber is None:
                if signal:
                    process.finish(signal)
            elif signal and process.vfork_parent is None:  # a borrowed fiber runs until it is given back
                self.launcher.end(fiber, Exited(shell_code(signal)) if process is self.root else Killed())
            else:
                fiber.wake()

    # --- for its fibers, on their own threads ---
    def charge_slice(self, fiber: Fiber, nanoseconds: int) -> None:
        """Apply the sandbox's limits after a time slice of one of its processes."""
        root = self.root_fiber
        fiber.over = fiber.over or self.usage.recount(fiber)
        if (over := self.usage.charge_cpu(0 if fiber is root else nanoseconds)) is not None:
            self.launcher.end(root, over)

    def close(self, reason: ExitReason) -> None:
        """End all subprocesses, because the root is ending."""
        with self.lock:
            self.is_closed = True
            self.usage.close()
            others = [each for each in self._processes.values() if each is not self.root]
            for process in others:
                process.limit = reason if isinstance(reason, Limit) else None
            self.perform(self.tree.signal([each.member for each in others], SIGKILL))
            self.root.deliver = self.root.python = self.root.on_signal = self.root.launch = None
            self.root.finish(SIGKILL)
            self.launcher.close()


def _encoded(texts: Iterable[str]) -> list[bytes]:
    try:
        strings = [text.encode(errors="surrogateescape") for text in texts]
    except UnicodeEncodeError:
        raise FileError(abi.EINVAL) from None
    if any(b"\0" in each for each in strings):
        raise FileError(abi.EINVAL)
    return strings
