"""The host functions for processes and signals. Signal numbers and wait statuses are those of Linux."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Exited
from wetware.wasm.common import abi
from wetware.wasm.common.abi import SUCCESS
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.calls.invocation import signed
from wetware.wasm.posix.calls.table import MAX_STRINGS, MAX_STRINGS_BYTES
from wetware.wasm.posix.core.process_tree import ESRCH
from wetware.wasm.posix.forked_memory import ForkedMemory

if TYPE_CHECKING:
    from wetware.wasm.posix.calls.invocation import Invocation
    from wetware.wasm.runtime.hostcall import Attempt

__all__ = ["HANDLERS"]

_START_INFO: Final = struct.Struct("<IIIIQ")
_WAIT_RESULT: Final = struct.Struct("<IIQ")
_DESCRIPTION: Final = struct.Struct("<IIIIQQQQI")
_MAX_DESCRIBED_WORDS, _MAX_DESCRIBED_BYTES = 128, 4096
_WIDE: Final = struct.Struct("<Q")
_NO_HANG: Final = 1
_MAX_ALARM_NS: Final = 1 << 60


def proc_start(call: Invocation, flag: int, result: int) -> int:
    """Register the signal flag, and store the pid, parent, group, umask and ignored signals."""
    process = call.process
    call.memory.check(flag, 4)
    call.signal_flag = flag
    info = process.pid, process.parent_pid, process.group, call.files.umask, process.ignored
    call.memory.write(result, _START_INFO.pack(*info))
    return SUCCESS


def proc_exit(_call: Invocation, code: int) -> int:
    raise EndOfProcess(Exited(code & 0xFF))


def _is_in_vfork(call: Invocation) -> bool:
    return call.process is not call.fiber.posix


def _end_vfork(call: Invocation) -> int:
    assert call.fiber.posix is not None
    call.act_as(call.fiber.posix)
    return SUCCESS


def _poll_launch(call: Invocation) -> int | None:
    """Return the pid that the pending fork or exec has started, or None to be called again."""
    launch, call.launch = call.launch, None  # a failed one must not answer the next call
    assert launch is not None
    try:
        pid = launch.poll(call.fiber)
    except FileError:
        if not launch.is_fork:  # "Exec format error" would not say what is wrong with a module
            call.process.report(f"{launch.words[0]}: {launch.error}")
        raise
    if pid is None:
        call.launch = launch
    return pid


def proc_fork(call: Invocation, start: int, end: int, result: int) -> int | None:
    """Start a child with a copy of the bytes from `start` to `end`, and store its pid."""
    if call.launch is None:
        if not call.can_fork or _is_in_vfork(call):
            return abi.ENOSYS
        size = end - start
        call.memory.check(start, size)
        call.memory.check(result, 4)
        if not call.fiber.charge_memory(size):
            return abi.ENOMEM
        copy = ForkedMemory(call.memory, start, end)
        call.fiber.charge_memory(-size)  # from here on, the child pays for it
        call.launch = call.process.fork(copy, size)
    if (pid := _poll_launch(call)) is None:
        return None
    call.memory.write_u32(result, pid)
    return SUCCESS


def proc_vfork(call: Invocation, result: int) -> int:
    """Create a child, and make all calls act for it until `proc_exec` succeeds or `proc_vfork_exit`."""
    if _is_in_vfork(call):
        return abi.EINVAL
    call.memory.check(result, 4)
    call.act_as(call.process.vfork())
    call.memory.write_u32(result, call.process.pid)
    return SUCCESS


def proc_vfork_exit(call: Invocation, code: int) -> int:
    """End the child of `proc_vfork`."""
    if not _is_in_vfork(call):
        return abi.EINVAL
    call.process.exit_vfork(code & 0xFF)
    return _end_vfork(call)


def _strings(call: Invocation, pointer: int, length: int) -> list[bytes]:
    if length > MAX_STRINGS_BYTES:
        raise FileError(abi.E2BIG)
    *strings, rest = call.memory.read(pointer, length).split(b"\0", MAX_STRINGS)
    if rest:
        raise FileError(abi.E2BIG if len(strings) == MAX_STRINGS else abi.EINVAL)
    return strings


def proc_exec(
    call: Invocation, path: int, length: int, argv: int, argv_length: int, env: int, env_length: int
) -> int | None:
    """Replace the program. The arguments and the environment are blocks of strings that end in NUL."""
    if call.launch is None:
        strings = _strings(call, argv, argv_length), _strings(call, env, env_length)
        call.launch = call.process.exec(call.path(path, length), *strings)
    return None if _poll_launch(call) is None else _end_vfork(call)  # without a vfork, success ends the fiber


def proc_wait(call: Invocation, pid: int, flags: int, result: int) -> int | None:
    """Collect a child like `waitpid`, and store its pid (0 for none), status and CPU time."""
    call.memory.check(result, _WAIT_RESULT.size)  # or a fault would lose the status
    waited = call.process.wait(signed(pid))
    if waited is None and not flags & _NO_HANG:
        return call.wait()
    call.memory.write(result, _WAIT_RESULT.pack(*waited or (0, 0, 0)))
    return SUCCESS


def proc_kill(call: Invocation, pid: int, signal: int) -> int:
    """Send a signal like `kill`."""
    call.process.kill(signed(pid), signal)
    return SUCCESS


def proc_group(call: Invocation, pid: int, group: int, result: int) -> int:
    """Set a process's group like `setpgid` unless `group` is negative, and store its group."""
    pid = pid or call.process.pid
    if signed(group) >= 0:
        call.process.set_group(pid, group)
    call.memory.write_u32(result, call.process.group_of(pid))
    return SUCCESS


def proc_describe(call: Invocation, after: int, result: int, size: int) -> int:
    """Store what `ps` shows of the sandbox's first process whose pid is above `after`."""
    if size < _DESCRIPTION.size:
        return abi.EINVAL
    sandbox = call.process.sandbox
    with sandbox.lock:
        member = next((each for each in sandbox.tree.members.values() if each.pid > after), None)
        if member is None:
            return ESRCH
        process = sandbox.find(member.pid)
        fiber = None if process is None else process.fiber
        words = [b"<defunct>"] if process is None else process.argv[:_MAX_DESCRIBED_WORDS] or [b"python"]
    command = b"\0".join([word[:_MAX_DESCRIBED_BYTES] for word in words])
    command = command[: min(size - _DESCRIPTION.size, _MAX_DESCRIBED_BYTES)]
    is_running = fiber is call.fiber or (fiber is not None and fiber.attempt is None)
    state = "Z" if process is None else "R" if is_running else "S"
    usage = (0, 0) if fiber is None else (fiber.cpu_ns, fiber.memory_bytes)
    numbers = member.pid, member.parent, member.group, ord(state), member.started_ns, *usage
    limit = sandbox.root_fiber.limits.memory or 0
    call.memory.write(result, _DESCRIPTION.pack(*numbers, limit, len(command)) + command)
    return SUCCESS


def proc_umask(call: Invocation, mask: int) -> int:
    """Set the permission bits that new files do not get."""
    call.files.umask = mask & 0o777
    return SUCCESS


def sig_actions(call: Invocation, ignored: int, caught: int) -> int:
    """Replace the sets of ignored and caught signals."""
    call.process.set_dispositions(ignored, caught)
    return SUCCESS


def sig_take(call: Invocation, result: int) -> int:
    """Store the set of pending signals, and clear it."""
    call.memory.check(result, _WIDE.size)
    call.memory.write(result, _WIDE.pack(call.process.take_signals()))
    return SUCCESS


def sig_alarm(call: Invocation, nanoseconds: int, left: int) -> int:
    """Set the time until SIGALRM, or cancel it with 0, and store the time that was left."""
    call.memory.write(left, _WIDE.pack(call.process.set_alarm(min(nanoseconds, _MAX_ALARM_NS))))
    return SUCCESS


_NAMED: Final[tuple[Attempt, ...]] = (
    *(proc_start, proc_exit, proc_fork, proc_vfork, proc_vfork_exit, proc_exec, proc_wait, proc_kill),
    *(proc_group, proc_describe, proc_umask, sig_actions, sig_take, sig_alarm),
)
HANDLERS: Final = {each.__name__: each for each in _NAMED}
