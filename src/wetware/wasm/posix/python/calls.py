"""The handlers of `wasi2/processes.py`, and of the commands in `wasi2/file_control.py` that move descriptors.

`guest/runner/guest.wit` documents the functions, and `guest/processes/` calls them.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.process_calls import Operation
from wetware.errors import LocalError
from wetware.wasm.common import abi
from wetware.wasm.files.confined_paths import escape_name, unescape_path
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.commands import bounded_search
from wetware.wasm.posix.component_files import description_of, descriptor_of
from wetware.wasm.posix.core.signals import SIGKILL
from wetware.wasm.posix.descriptor_table import MAX_DESCRIPTORS
from wetware.wasm.posix.process import MAX_ARGUMENT_BYTES
from wetware.wasm.posix.process_files import ProcessFiles
from wetware.wasm.posix.python.ports import PassedPort, join_port, passed_port
from wetware.wasm.posix.python.state import FIRST_SPARE_DESCRIPTOR, PythonState, signals_in, state_of
from wetware.wasm.posix.python_child import linking_problem
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.guest import schedule_wake_up_unless_expired

if TYPE_CHECKING:
    from wetware.wasm.files.open_files import Descriptor
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.runtime.caller import Caller

__all__ = [
    "control",
    "describe_start",
    "finish_spawn",
    "receive",
    "send",
    "spawn",
    "spawn_hint",
]

_NO_HANG: Final = 1
_IGNORE, _CATCH = 1, 2
_LAST_SIGNAL: Final = 64
_LONGEST_WAIT_NS: Final = 10**18


def _state(caller: Caller) -> PythonState:
    try:
        return state_of(caller)
    except LocalError:  # it is not a Python program, or is only preloading modules
        raise FileError(abi.ENOTSUP) from None


def _text(content: bytes) -> str:
    return content.decode(errors="surrogateescape")


def _words(content: bytes) -> list[bytes]:
    if len(content) + 8 * content.count(0) > MAX_ARGUMENT_BYTES:  # before the host creates an object for each
        raise FileError(abi.E2BIG)
    return content.split(b"\0")[:-1]


def _first_executable(files: ProcessFiles, paths: list[bytes]) -> str:
    """Return the first path that can be executed, or else the one whose error says most."""
    if len(paths) == 1:  # the launch checks it anyway
        return _text(paths[0])
    refused = []
    for path in bounded_search(files, map(_text, paths)):
        try:
            files.open_executable(path).release()
        except FileError as error:
            refused.append(
                (error.number in (abi.ENOENT, abi.ENOTDIR), not path.startswith("/usr/bin/"), path)
            )
        else:
            return path
    return min(refused)[-1] if refused else ""


def spawn(
    caller: Caller,
    paths: bytes,
    arguments: bytes,
    environment: bytes,
    directory: bytes,
    umask: int,
    group: int,
    default_signals: int,
) -> int | Blocked:
    """Begin to start a child."""
    try:
        state = _state(caller)
        process = state.process
        with state.sandbox.lock:
            if process.launch is not None:  # another thread is waiting for its child
                return -abi.EAGAIN
            process.hint = ""
            files = ProcessFiles(
                state.sandbox.files, umask=caller.handles.user.umask if umask < 0 else umask & 0o777
            )
            try:
                try:
                    for number, own in state.passed.items():
                        files.put(number, process.files.get(own).retain())
                finally:
                    state.clear_passed()
                start = _text(directory)
                is_granted = files.sandbox.mounts.grant_above(start) is not None
                files.chdir(unescape_path(start) if is_granted else start)  # Python has the escaped names
                command = _first_executable(files, _words(paths)), _words(arguments), _words(environment)
            except BaseException:
                files.close_all()
                raise
            process.launch = process.spawn(
                *command,
                files,
                group=None if group < 0 else group,
                default_signals=signals_in(default_signals),
            )
    except FileError as error:
        return -error.number
    return finish_spawn(caller)


def finish_spawn(caller: Caller, *_arguments: object) -> int | Blocked:
    """Wait until the child runs."""
    process = state_of(caller).process
    assert process.launch is not None
    try:
        if (result := process.launch.poll(caller)) is None:
            return BLOCKED
    except FileError as error:
        result = -error.number
    process.launch = None
    return result


def spawn_hint(caller: Caller) -> str:
    """Return why the last child did not start."""
    return "" if caller.posix is None else caller.posix.hint.encode(errors="replace").decode()


def describe_start(caller: Caller) -> str:
    """Return what a subprocess has inherited, as JSON."""
    process = caller.posix
    if process is None or process is process.sandbox.root:
        return "null"
    files = process.files
    with process.sandbox.lock:
        opened = {number: files.get(number) for number in files.numbers()}
    return json.dumps(
        {
            "pid": process.pid,
            "path": process.path,
            "arguments": [*map(_text, process.argv)],
            "environment": [*map(_text, process.env)],
            "directory": escape_name(files.cwd)
            if files.sandbox.mounts.grant_above(files.cwd) is not None
            else files.cwd,
            "umask": files.umask,
            "ignored": signals_in(process.ignored),
            "descriptors": [
                (number, each.reads, each.writes, each.filetype == abi.FILETYPE_REGULAR and not each.append)
                for number, each in opened.items()
            ],
            "ports": [
                (number, each.describe())
                for number, each in opened.items()
                if isinstance(each, PassedPort) and number >= FIRST_SPARE_DESCRIPTOR
            ],
            "has_data_files": files.sandbox.tree.has_data_files,
            "linking_problem": linking_problem(caller),
        }
    )


def control(caller: Caller, operation: int, first: int, second: int) -> int | Blocked:
    """Perform an `Operation`."""
    try:
        state = _state(caller)
        with state.sandbox.lock:
            return _perform(state, operation, first, second)
    except FileError as error:
        return -error.number


def _perform(state: PythonState, operation: int, first: int, second: int) -> int | Blocked:
    process = state.process
    match operation:
        case Operation.WAIT:
            if (ended := process.wait(first)) is None:
                return 0 if second & _NO_HANG else BLOCKED
            return ended.pid << 16 | ended.status
        case Operation.KILL:
            process.kill(first, second)
            state.deliver_signals()  # the process's own handler runs before `kill` returns
        case Operation.KILL_JOB:
            state.sandbox.signal_job(first, SIGKILL)
            if not process.has_exited(first):  # only a child of the root has a job of its own
                process.kill(first, SIGKILL)
        case Operation.PARENT:
            return process.parent_pid
        case Operation.GROUP:
            return process.group_of(first)
        case Operation.SET_GROUP:
            process.set_group(first, second)
        case Operation.SET_DISPOSITION if 0 < first <= _LAST_SIGNAL:
            bit = 1 << first - 1
            ignored, caught = bit * (second == _IGNORE), bit * (second == _CATCH)
            process.set_dispositions(process.ignored & ~bit | ignored, process.caught & ~bit | caught)
        case Operation.ALARM:
            left = process.set_alarm(min(first, _LONGEST_WAIT_NS), min(second, _LONGEST_WAIT_NS))
            state.deliver_signals()  # no signal of the previous alarm may follow
            return left
        case Operation.CLEAR_PASSED:
            state.clear_passed()
        case Operation.PASS_STREAM:
            state.pass_to_child(_checked_number(second), state.standard_stream(first))
        case Operation.PASS_PORT:
            state.pass_to_child(_checked_number(second), passed_port(state, first))
        case Operation.JOIN_PORT:
            join_port(state, first)
        case Operation.HOLD_OUTPUT:
            state.hold_output(holds=bool(first))
        case _:
            return _use_semaphore(state, operation, first, second)
    return 0


def _use_semaphore(state: PythonState, operation: int, first: int, second: int) -> int | Blocked:
    semaphores = state.semaphores
    match operation:
        case Operation.CREATE_SEMAPHORE:
            return semaphores.create(first, second)
        case Operation.OPEN_SEMAPHORE:
            return semaphores.open(first)
        case Operation.CLOSE_SEMAPHORE:
            return semaphores.close(first)
        case Operation.SEMAPHORE_VALUE:
            return semaphores.value(first)
        case Operation.RELEASE:
            return semaphores.release(first)
        case Operation.ACQUIRE:
            taken, timeout = semaphores.acquire(first), None if second < 0 else min(second, _LONGEST_WAIT_NS)
            return (
                BLOCKED
                if not taken and schedule_wake_up_unless_expired(state.caller, timeout)
                else int(taken)
            )
    raise FileError(abi.EINVAL)


def _checked_number(number: int) -> int:
    if not 0 <= number < MAX_DESCRIPTORS:
        raise FileError(abi.EBADF)
    return number


def send(caller: Caller, descriptor: Descriptor, command: str, numbers: list[int]) -> int:
    """Run a file command on a descriptor that other processes share. Raises `FileError`."""
    state = _state(caller)
    standard, files = descriptor.standard_number, state.sandbox.files
    with description_of(files, descriptor) if standard is None else state.standard_stream(standard) as shared:
        match command, *numbers:
            case "pass", int(number), appends:
                shared.append |= bool(appends)
                state.pass_to_child(_checked_number(number), shared.retain())
                return 0
            case ["offer"]:
                return state.process.files.add(shared.retain(), FIRST_SPARE_DESCRIPTOR)
            case "offer", int(pid):
                with state.sandbox.lock:  # nothing would close a descriptor that is added after its exit
                    return _python_process(state, pid).files.add(shared.retain(), FIRST_SPARE_DESCRIPTOR)
    raise FileError(abi.EINVAL)


def _python_process(state: PythonState, pid: int) -> SandboxProcess:
    """Return a Python process of this sandbox. Another program's spare descriptors are not offers."""
    if (found := state.sandbox.find(pid)) is None or found.python is None:
        raise FileError(abi.EBADF)
    return found


def receive(caller: Caller, command: str, numbers: list[int]) -> Descriptor:
    """Run a file command that opens another table's descriptor, or a child's exit. Raises `FileError`."""
    state = _state(caller)
    match command, *numbers:
        case "exit", int(pid):
            with _pipe_until_exit(state, pid) as reader:
                return descriptor_of(caller, reader)
        case "inherit", int(number) if not state.is_root:
            descriptor = descriptor_of(caller, state.process.files.get(number), number)
            if number != 2:  # the host reports a trap there
                state.process.files.close(number)
            return descriptor
        case "take" | "copy", int(pid), int(number) if number >= FIRST_SPARE_DESCRIPTOR:
            owner = _python_process(state, pid)
            descriptor = descriptor_of(caller, owner.files.get(number))
            if command == "take":
                owner.files.close(number)
            return descriptor
    raise FileError(abi.EINVAL)


def _pipe_until_exit(state: PythonState, pid: int) -> Description:
    """Return the read end of a pipe that is closed when a child ends, for which an event loop can wait."""
    child = None if state.process.has_exited(pid) else state.sandbox.find(pid)
    if child is not None and child.on_exit is not None:
        raise FileError(abi.EBUSY)
    ends = ProcessFiles(state.sandbox.files)
    reader = ends.get(ends.pipe()[0]).retain()
    if child is None:
        ends.close_all()
    else:
        child.on_exit = lambda _status: ends.close_all()
    return reader
