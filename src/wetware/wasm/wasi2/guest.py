"""`ww:guest/host`: a component's channel to its host (`guest/runner/guest.wit`).

Bytes are passed as text with one character per byte, because the engine copies a string in one piece, but a
list of bytes item by item.
"""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.base.guest_protocol.snippet_request import STDIN_PATH
from wetware.process.reasons import Exited, Limit
from wetware.wasm.common.abi import CHANNEL_DESCRIPTOR, EBADF
from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import MAX_PATH_BYTES, FileError
from wetware.wasm.runtime.deferred_warnings import print_warnings
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked, ComponentFunction, NoArgumentFunction
from wetware.wasm.streams.channel import Writer
from wetware.wasm.streams.outputs import Capture
from wetware.wasm.wasi.functions import errno_of, write_within_output_limit
from wetware.wasm.wasi2.descriptors import granted_directories
from wetware.wasm.wasi2.filesystem import Descriptor, file_identity_hash, tree_of
from wetware.wasm.wasi2.input_files import put_file, receive_files
from wetware.wasm.wasi2.signatures import MAX_READ_BYTES, WRITE_REFUSED
from wetware.wasm.wasi2.snippet_input import set_snippet_input

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from wetware.wasm.runtime.caller import Caller

__all__ = [
    "CHARACTER_BY_FLAG_BITS",
    "HOST_FUNCTIONS",
    "ready_events",
    "schedule_wake_up_unless_expired",
    "write_channel",
]

READABLE: Final = 1
WRITABLE: Final = 2
STDIN: Final = 4
SOCKETS_READY: Final = 16
CALL_REPLIES_READY: Final = 128
SHORT_READ: Final = 256
"""In the interest of `exchange`: the guest reads all but `_SHORT_READ_BYTES` with `memory-call`."""
_SHORT_READ_BYTES: Final = 4 << 10

FILES_ACCESSED_FLAG: Final = 1
FILES_OPEN_FLAG: Final = 2
OTHER_RESOURCES_OPEN_FLAG: Final = 4

_COPIES_OF_A_RESULT: Final = 4
"""How often a string exists in the host on its way to the guest."""

CLOSED: Final = -1
CHARACTER_BY_FLAG_BITS: Final = [chr(bits) for bits in range(256)]


def _read_channel(caller: Caller, limit: int) -> str | None:
    source = caller.inputs.get(CHANNEL_DESCRIPTOR)
    if source is None:
        return ""
    content = source.read(caller, limit)
    return None if content is None else content.decode("latin-1")


def write_channel(caller: Caller, data: bytes) -> int:
    """Write to the guest's channel without waiting. Return the number of bytes taken, or `CLOSED`."""
    output = caller.outputs.get(CHANNEL_DESCRIPTOR)
    if output is None:
        return CLOSED
    try:
        return output.write(caller, data) or 0 if data else 0
    except OSError:
        return CLOSED


def _close_channel(caller: Caller) -> None:
    output = caller.outputs.pop(CHANNEL_DESCRIPTOR, None)
    if output is not None:
        output.close()


def ready_events(caller: Caller, interest: int) -> int:
    """Return the events in `interest` that are ready now. The fiber is woken when another becomes ready."""
    ready = 0
    for bit, descriptor in ((READABLE, CHANNEL_DESCRIPTOR), (STDIN, 0)):
        if interest & bit:
            source = caller.inputs.get(descriptor)
            if source is None or source.available(caller) is not None:
                ready |= bit
    if interest & WRITABLE:
        output = caller.outputs.get(CHANNEL_DESCRIPTOR)
        try:
            if output is None or output.writable(caller):
                ready |= WRITABLE
        except OSError:
            ready |= WRITABLE
    if (
        interest & CALL_REPLIES_READY
        and caller.calls is not None
        and caller.calls.answered_call() is not None
    ):
        ready |= CALL_REPLIES_READY
    if interest & SOCKETS_READY and caller.network is not None and caller.network.poll_activity(caller):
        ready |= SOCKETS_READY
    if interest & SOCKETS_READY and (events := caller.handles.socket_events) and events.poll_activity():
        ready |= SOCKETS_READY
    if interest & SOCKETS_READY and (tree := caller.handles.tree) is not None:
        with tree.lock:
            if tree.pipes.poll_activity(caller, caller.handles.user):
                ready |= SOCKETS_READY
    if ready & SOCKETS_READY and caller.threads is not None:
        caller.threads.notify()  # the activity is reported once, but may be for another event loop
    return ready


def schedule_wake_up_unless_expired(caller: Caller, timeout: int | None) -> bool:
    """Return whether the fiber must sleep. If so, it will be woken when the timeout expires."""
    if timeout == 0:
        return False
    if caller.threads is not None and caller.threads.current.notified:
        caller.threads.current.notified = False
        return False
    deadlines = caller.waiting_for
    if deadlines is None and timeout is not None:
        caller.waiting_for = deadlines = [(0, 0, time.monotonic_ns() + timeout)]
    if deadlines:
        until = deadlines[0][2]
        if time.monotonic_ns() >= until:
            return False
        caller.wake_at(until)
    return True


def _wait_for_events(caller: Caller, interest: int, timeout: int | None) -> int | Blocked:
    ready = ready_events(caller, interest)
    return BLOCKED if not ready and schedule_wake_up_unless_expired(caller, timeout) else ready


def _send_and_receive(caller: Caller, content: bytes, interest: int, timeout: int) -> str | Blocked:
    if content:
        output = caller.outputs.get(CHANNEL_DESCRIPTOR)
        if not (isinstance(output, Writer) and output.write_all_or_nothing(caller, content)):
            return CHARACTER_BY_FLAG_BITS[WRITE_REFUSED]
        caller.run_loop_callbacks()
    return _finish_send_and_receive(caller, content, interest, timeout)


def _finish_send_and_receive(caller: Caller, _content: bytes, interest: int, timeout: int) -> str | Blocked:
    source = caller.inputs.get(CHANNEL_DESCRIPTOR) if interest & READABLE else None
    if source is None:
        ready = ready_events(caller, interest)
        content = None
    else:
        content = source.read(caller, _SHORT_READ_BYTES if interest & SHORT_READ else MAX_READ_BYTES)
        rest = interest & ~(READABLE | SHORT_READ)
        ready = ready_events(caller, rest) if rest else 0
        if content is not None:
            ready |= READABLE
    if not ready and schedule_wake_up_unless_expired(caller, None if timeout < 0 else timeout):
        return BLOCKED
    return (
        CHARACTER_BY_FLAG_BITS[ready] + content.decode("latin-1")
        if content
        else CHARACTER_BY_FLAG_BITS[ready]
    )


def _write_output(caller: Caller, descriptor: int, data: bytes) -> int | Blocked:
    output = caller.outputs.get(descriptor)
    if output is None or descriptor not in (1, 2):
        return -EBADF
    gathered = caller.gathered
    try:
        if gathered is not None and gathered.lost is not None:
            error, gathered.lost = gathered.lost, None
            raise error
        taken = write_within_output_limit(caller, output, data) if data else 0
    except OSError as error:
        return -errno_of(error)
    if taken is None:
        return BLOCKED
    if gathered is None:
        caller.count_short_write()
    else:
        gathered.allow_buffering(descriptor, output)
    return taken


def _finish_snippet(caller: Caller, reply: bytes, marker: bytes) -> int:
    output, errors, limit = caller.outputs.get(1), caller.outputs.get(2), caller.limits.output
    size = len(reply) + len(marker)
    if size > MAX_READ_BYTES or not _end_step_without_files(caller):
        return 0
    if limit is not None and caller.output_used + size > limit:
        return 0
    if isinstance(output, Capture) and isinstance(errors, Capture):
        if not (output.writable(caller) and errors.writable(caller)):
            return 0
        output.write_all(reply)
        errors.write_all(marker)
    elif (write := getattr(output, "write_reply", None)) is None or not write(reply, errors, marker):
        return 0  # only a worker's outputs have that method
    caller.output_used += size
    return 1


def _end_step_without_files(caller: Caller) -> bool:
    """Do what `changed-files` does, and return True, if the guest has no files to flush or to return."""
    flags, handles = _file_usage_flags(caller), caller.handles
    if not flags & (FILES_ACCESSED_FLAG | FILES_OPEN_FLAG):
        return True
    if flags & FILES_OPEN_FLAG or caller.posix is not None:  # with subprocesses, the guest has more to do
        return False
    with handles.lock:
        return (handles.tree is None or handles.tree.changed.is_empty) and _changed_files(caller) == "[]"


def _read_stdin(caller: Caller, limit: int) -> str | Blocked:
    source = caller.inputs.get(0)
    try:
        content = b"" if source is None else source.read(caller, limit)
    except OSError:  # a file that has become unreadable
        return ""
    return BLOCKED if content is None else content.decode("latin-1")


def _read_framed_request(caller: Caller) -> str | Blocked:
    source = caller.inputs.get(0)
    if source is not None and source.available(caller) is None:
        return BLOCKED
    read = getattr(source, "read_framed", None)  # only inputs with a buffer have it
    return "" if read is None else str(read(MAX_READ_BYTES), "latin-1")


def _exit_process(_caller: Caller, code: int) -> NoReturn:
    raise EndOfProcess(Exited(code))


def _enable_interrupts(caller: Caller, signal: int) -> None:
    caller.interrupt = caller.program.interrupt(caller, signal)
    caller.yield_now = True  # the process is watched from its next slice on (`isolation/guest_watch.py`)


def _module_bytecode(caller: Caller, path: str) -> str | Blocked:
    code = caller.program.module_code(caller, path)
    return BLOCKED if code is None else code.decode("latin-1")


def _file_usage_flags(caller: Caller) -> int:
    handles = caller.handles
    # The reply must wait for the files of its request to be reported, even if the snippet opened none.
    by_others = (handles.view is not None and handles.view.is_shared) or (
        handles.on_files is not None and handles.tree is not None and handles.tree.changed.possible
    )
    if not by_others and not handles.has_ever_held_a_resource:
        return 0
    kinds = {each.is_root if isinstance(each, Descriptor) else None for each in handles}
    return (
        (FILES_ACCESSED_FLAG if True in kinds or by_others else 0)
        | (FILES_OPEN_FLAG if False in kinds else 0)
        | (OTHER_RESOURCES_OPEN_FLAG if None in kinds else 0)
    )


def _put_file(caller: Caller, path: str, content: bytes) -> None:
    if path == STDIN_PATH:
        set_snippet_input(caller, content)
    else:
        put_file(caller, path, content)


def _encode_file_list(caller: Caller, rows: Iterable[Sequence[object]]) -> str:
    """Return a JSON array, which is charged while it is built: a path can be far larger than its entry."""
    memory, parts, size = caller.handles.memory, [], 0
    for row in rows:
        parts.append(json.dumps(row))
        size += _COPIES_OF_A_RESULT * len(parts[-1])
        memory.require(_encode_file_list, size, "list of files")
    memory.hold(_encode_file_list, 0)
    return f"[{', '.join(parts)}]"


def _changed_files(caller: Caller) -> str:
    print_warnings(caller)  # a snippet has ended
    caller.handles.report_files()
    tree, on_result = caller.handles.tree, caller.handles.on_result
    if tree is None:
        return "[]"
    try:
        listed = _encode_file_list(caller, tree.changed.take(with_content=on_result is None))
    except FileError:
        raise trap(
            f"the files cannot be returned, because a path has more than {MAX_PATH_BYTES} characters; "
            "keep deeply nested files in /tmp"
        ) from None
    if on_result is not None:
        on_result(tree, listed != "[]")
    return listed


def _source_changes(caller: Caller) -> int:
    tree: FileTree | None = caller.handles.tree
    if tree is None or tree.changed.has_linked_source or granted_directories(caller):
        return 0
    return tree.changed.source_changes


def _print_changed_files(caller: Caller, start: int) -> int | Blocked:
    output, tree = caller.outputs.get(1), caller.handles.tree
    if output is None or tree is None:
        return -EBADF
    total, limit = caller.output_used + tree.changed.size - start, caller.limits.output
    if (
        limit is not None and total > limit
    ):  # or the reader would collect copies of a hard-linked file in vain
        raise EndOfProcess(Limit("output", total, limit))
    try:
        taken = write_within_output_limit(caller, output, tree.changed.read(start))
    except OSError as error:
        return -errno_of(error)
    if taken is None:
        return BLOCKED
    tree.changed.mark_sent(start + taken)
    return taken


def _prepare_snapshot(caller: Caller) -> str:
    if caller.on_rest is not None:
        caller.on_rest.prepared = True
    tree: FileTree | None = caller.handles.tree
    if tree is None:
        return "[]"
    files = [
        each
        for each in caller.handles
        if isinstance(each, Descriptor) and each.files is tree and not each.is_root
    ]
    numbers = {each.number for each in files}
    paths = dict(zip(numbers, tree.paths_of(*numbers), strict=True))
    rows = (
        (
            file_identity_hash(tree.stat(each.number))[0],
            paths[each.number],
            "read" in each.flags,
            "write" in each.flags,
        )
        for each in files
    )
    return _encode_file_list(caller, rows)


def _disk_space(caller: Caller, path: str) -> str:
    tree = tree_of(caller)
    if tree is None:
        return "null"
    mounts = caller.handles.view.mounts
    try:
        if (grant := mounts.grant_above(path.rstrip("/"))) is not None:
            return json.dumps(mounts.disk_space(grant))
        space = tree.storage_space_containing(path)
    except FileError:
        return "null"
    free = max(0, caller.max_memory - caller.memory_bytes) if space.writable else 0
    if space.size is not None:
        free = min(free, space.size - space.used)
    return json.dumps([space.used + free, free])


def _thread_cpu_ns(caller: Caller) -> int:
    return caller.cpu_now_ns() if caller.threads is None else caller.threads.thread_cpu_ns()


def _forget_inherited_handles(_caller: Caller) -> None:
    """Do nothing. A libc wrapper inside the guest handles this call; it gets here only if there is none."""


def _forget_directories(_caller: Caller) -> None:
    """Do nothing. The guest's libc handles this call; it gets here only if it was not redirected to libc."""


def _file_function(attempt: Callable[..., object], *, root_only: bool = True) -> ComponentFunction:
    """Create a host function that uses the files, which subprocesses may be changing."""

    def locked(caller: Caller, *arguments: object) -> object:
        handles = caller.handles
        if root_only and handles.view is not None and not handles.view.is_root:
            raise trap("a subprocess cannot receive, return or save the files of its sandbox")
        with handles.lock:
            return attempt(caller, *arguments)

    return ComponentFunction(locked)


HOST_FUNCTIONS: Final[dict[str, ComponentFunction | NoArgumentFunction]] = {
    "leave": ComponentFunction(_exit_process),
    "reads": ComponentFunction(_read_channel),
    "writes": ComponentFunction(write_channel),
    "ends": ComponentFunction(_close_channel),
    "wait": ComponentFunction(_wait_for_events, cut=lambda *_: 0),
    "exchange": ComponentFunction(
        _send_and_receive, again=_finish_send_and_receive, cut=lambda *_: CHARACTER_BY_FLAG_BITS[0]
    ),
    "prints": ComponentFunction(_write_output, inline=True),
    "finish-snippet": ComponentFunction(_finish_snippet, inline=True),
    "inputs": ComponentFunction(_read_stdin),
    "request": ComponentFunction(_read_framed_request, inline=True),
    "interrupts": ComponentFunction(_enable_interrupts),
    "code": ComponentFunction(_module_bytecode, impersonal=True),
    "files": NoArgumentFunction(_file_usage_flags),
    "source-changes": NoArgumentFunction(_source_changes),
    "put-file": _file_function(_put_file),
    "receive-files": _file_function(receive_files),
    "changed-files": _file_function(_changed_files),
    "print-files": _file_function(_print_changed_files),
    "forget-directories": ComponentFunction(_forget_directories),
    "prepare-rest": _file_function(_prepare_snapshot),
    "disown": ComponentFunction(_forget_inherited_handles),
    "disk-space": _file_function(_disk_space, root_only=False),
    "process-cpu": NoArgumentFunction(lambda caller: caller.cpu_now_ns()),
    "thread-cpu": NoArgumentFunction(_thread_cpu_ns),
}
