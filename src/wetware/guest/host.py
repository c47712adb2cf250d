"""Python wrappers for the host functions that a guest imports (`runner/guest.wit`).

Outside a sandbox, they raise `OutsideSandboxError`.
"""

from __future__ import annotations

import errno
import json
import operator
import os
from array import array
from typing import TYPE_CHECKING, Final, TypedDict, cast

from wetware.base.in_guest import IS_GUEST
from wetware.errors import LocalError


class OutsideSandboxError(LocalError):
    """The guest SDK was called by a program that is not running in a sandbox."""


def require_sandbox() -> None:
    """Raise `OutsideSandboxError` unless this program is a guest."""
    if not IS_GUEST:
        raise OutsideSandboxError(
            "this call of `wetware.guest` works only inside a sandbox: "
            "run the program with `ww run`, or test it with `wetware.testing`"
        )


class _MissingHost:
    def __getattr__(self, name: str) -> None:
        if not name.startswith("_"):  # tools probe for names such as `__wrapped__`
            require_sandbox()
        raise AttributeError(name)


if TYPE_CHECKING:

    class _Host:
        def reads(self, limit: int) -> str | None: ...
        def writes(self, content: str) -> int: ...
        def ends(self) -> None: ...
        def wait(self, interest: int, timeout: int | None) -> int: ...
        def exchange(self, content: str, interest: int, timeout: int) -> str: ...
        def serve(self, content: str, interest: int, timeout: int) -> str: ...
        def call_object(
            self, number: int, name: str, method: str, arguments: str, interest: int, timeout: int
        ) -> str: ...
        def next_reply(self) -> str: ...
        def cancel_call(self, number: int) -> None: ...
        def prints(self, descriptor: int, content: str) -> int: ...
        def finish_snippet(self, reply: str, marker: str) -> int: ...
        def inputs(self, limit: int) -> str: ...
        def request(self) -> str: ...
        def interrupts(self, signal: int) -> None: ...
        def code(self, path: str) -> str: ...
        def files(self) -> int: ...
        def source_changes(self) -> int: ...
        def put_file(self, path: str, content: str) -> None: ...
        def receive_files(self, count: int, may_refuse: bool) -> str: ...
        def changed_files(self) -> str: ...
        def print_files(self, start: int) -> int: ...
        def forget_directories(self) -> None: ...
        def prepare_rest(self) -> str: ...
        def disown(self) -> None: ...
        def disk_space(self, path: str) -> str: ...
        def duplicate(self, descriptor: int) -> int: ...
        def appends(self, descriptor: int) -> bool: ...
        def swap(self, first: int, second: int) -> bool: ...
        def spawn_process(self, *texts_and_numbers: str | int) -> int: ...
        def spawn_hint(self) -> str: ...
        def control_process(self, operation: int, first: int, second: int) -> int: ...
        def process_start(self) -> str: ...
        def process_cpu(self) -> int: ...
        def thread_cpu(self) -> int: ...

    class _Threads:
        def unpark(self, address: int, count: int) -> None: ...
        def memory_call(self, address: int) -> None: ...
        def yield_turn(self) -> None: ...
        def wake_loop(self, thread: int) -> None: ...
        def run_alone(self, alone: bool) -> None: ...
        def count(self) -> int: ...
        def describe(self, names: str) -> None: ...

    _host = _Host()
    _threads = _Threads()
elif not IS_GUEST:
    _host = _threads = _MissingHost()
else:
    from wit_world.imports import host as _host
    from wit_world.imports import threads as _threads

__all__ = [
    "CHANNEL_DESCRIPTOR",
    "FILES_ACCESSED_FLAG",
    "FILES_OPEN_FLAG",
    "IN_SUBPROCESS",
    "IN_SUBPROCESS_MESSAGE",
    "READABLE",
    "REQUESTS_READABLE",
    "REQUESTS_WRITABLE",
    "SNIPPET_NUMBER",
    "SOCKETS_READY",
    "STDIN",
    "STDIN_READABLE",
    "WRITABLE",
    "WRITE_REFUSED",
    "OutsideSandboxError",
    "ProcessStart",
    "WorkerExchange",
    "call_object",
    "changed_files",
    "control_process",
    "describe_threads",
    "disk_space",
    "duplicate_descriptor",
    "file_usage_flags",
    "finish_snippet",
    "forget_inherited_handles",
    "is_in_append_mode",
    "precompiled_code",
    "prepare_for_snapshot",
    "print_bytes",
    "print_files",
    "process_cpu_ns",
    "process_start",
    "put_file",
    "read",
    "read_input",
    "read_request",
    "read_rest",
    "receive_files",
    "require_sandbox",
    "reset_preopened_directories",
    "serve",
    "set_interrupt_signal",
    "set_thread_exclusive",
    "source_changes",
    "spawn_hint",
    "spawn_process",
    "swap_descriptors",
    "thread_count",
    "thread_cpu_ns",
    "wait",
    "wake_loop",
    "write",
    "write_eof",
    "write_wait_and_read",
    "yield_to_other_threads",
]

_MAX_PRINT_BYTES: Final = 128 << 10

STDIN: Final = 0
CHANNEL_DESCRIPTOR: Final = 1 << 30
"""The pseudo-descriptor by which the event loop refers to the stream to the host."""

READABLE: Final = 1
WRITABLE: Final = 2
STDIN_READABLE: Final = 4
WRITE_REFUSED: Final = 8
SOCKETS_READY: Final = 16
REQUESTS_READABLE: Final = 32
REQUESTS_WRITABLE: Final = 64
_CALL_REPLY_READY: Final = 128

FILES_ACCESSED_FLAG: Final = 1
FILES_OPEN_FLAG: Final = 2

IN_SUBPROCESS: Final[list[int]] = []
"""Holds the pid if this interpreter is the `python` command."""
IN_SUBPROCESS_MESSAGE: Final = (
    "a subprocess cannot call the host's function {}: await several calls with `asyncio.gather`, or use a "
    "ThreadPoolExecutor with `asyncio.run(f(x))` in the thread"
)
SNIPPET_NUMBER: Final = [0]
"""How many snippets this interpreter has started."""


class ProcessStart(TypedDict):
    """What a subprocess has inherited. `ignored` lists signals."""

    pid: int
    path: str
    arguments: list[str]
    environment: list[str]
    directory: str
    umask: int
    ignored: list[int]
    descriptors: list[tuple[int, bool, bool, bool]]
    ports: list[tuple[int, tuple[str, int, bool, bool]]]
    has_data_files: bool
    linking_problem: str


_SHORT_READ: Final = 256
_SHORT_BYTES: Final = 4 << 10
"""More bytes cross the channel with `memory-call`. As a string, they would be converted four times."""
_LONG_BYTES: Final = 256 << 10
_READ_CHANNEL: Final = 17
_WRITE_CHANNEL: Final = 18
_EXCHANGE: Final = 19
_EXCHANGE_BYTES: Final = 64 << 10
_CONTENT_OFFSET: Final = bytes.__basicsize__ - 1
"""The content is a bytes object's last field."""
_NO_TIMEOUT: Final = 0xFFFF_FFFF
_REQUEST_WORDS: Final = 10
_RESULT_WORDS: Final = 3


def _transfer(operation: int, buffer: bytes) -> int | None:
    """Fill or write a buffer (`wasm/wasi2/memory_calls.py`). Return the bytes moved, or None if declined."""
    words = array("I", [0] * (_REQUEST_WORDS + _RESULT_WORDS))
    address, _ = words.buffer_info()
    words[0] = operation
    words[1] = address + _REQUEST_WORDS * words.itemsize
    words[3] = id(buffer) + _CONTENT_OFFSET
    words[4] = len(buffer)
    _threads.memory_call(address)
    return words[-1] if words[0] == operation else None


class WorkerExchange:
    """Does the work of `write_wait_and_read` with `memory-call`, which only a worker can let wait."""

    def __init__(self) -> None:
        self._words = words = array("I", [0] * (_REQUEST_WORDS + 1))
        self._address, _ = words.buffer_info()
        words[1] = self._address + _REQUEST_WORDS * words.itemsize
        self._buffer = b""

    def open(self) -> bool:
        """Return whether this process runs in a worker."""
        if self.exchange(b"", 0, 0) is None:  # a worker takes any request without a buffer
            return False
        self._buffer = bytes(_EXCHANGE_BYTES)  # nothing else sees this object, so the host may change it
        self._words[5], self._words[6] = id(self._buffer) + _CONTENT_OFFSET, _EXCHANGE_BYTES
        return True

    def exchange(self, content: bytes, interest: int, seconds: float | None) -> bytes | None:
        """Return the bytes read, of which there may be none; or None if the call was declined."""
        words = self._words
        words[0] = _EXCHANGE
        words[2] = _NO_TIMEOUT if seconds is None else min(max(0, int(seconds * 1e6)), _NO_TIMEOUT - 1)
        words[3] = id(content) + _CONTENT_OFFSET
        words[4] = len(content)
        words[7] = interest
        _threads.memory_call(self._address)
        if words[0] != _EXCHANGE:
            return None
        size = words[_REQUEST_WORDS]
        # A slice of the whole buffer would be the buffer itself.
        return self._buffer[:size] if size < _EXCHANGE_BYTES else bytes(memoryview(self._buffer))


def read_rest(content: bytes) -> bytes:
    """Return what `write_wait_and_read` has left unread, given the bytes that it has read."""
    if len(content) != _SHORT_BYTES:
        return b""
    buffer = bytes(_LONG_BYTES)  # nothing else has seen this object, so the host may change it
    return buffer[: _transfer(_READ_CHANNEL, buffer) or 0]


def read(limit: int) -> bytes | None:
    """Read up to `limit` bytes without blocking. Return b"" at EOF, or None if no data is available."""
    content = _host.reads(limit)
    return None if content is None else content.encode("latin-1")


def write(content: bytes | bytearray | memoryview) -> int:
    """Write without blocking, and return the number of bytes accepted: 0 if the buffer is full.

    Raises:
        BrokenPipeError: The host has closed the channel.
    """
    if len(content) > _SHORT_BYTES:
        is_whole = type(content) is bytes and len(content) <= _LONG_BYTES
        chunk = cast("bytes", content) if is_whole else bytes(memoryview(content)[:_LONG_BYTES])
        if (taken := _transfer(_WRITE_CHANNEL, chunk)) is not None:
            return taken
    written = _host.writes(str(content, "latin-1"))
    if written < 0:
        raise BrokenPipeError("the host has closed the channel")
    return written


def write_eof() -> None:
    """Close the writing side of the channel."""
    _host.ends()


def wait(interest: int, seconds: float | None) -> int:
    """Block until an event in `interest` is ready or the timeout passes, and return the ready events."""
    return _host.wait(interest, None if seconds is None else max(0, int(seconds * 1e9)))


def write_wait_and_read(
    content: bytes | bytearray, interest: int, seconds: float | None
) -> tuple[int, bytes]:
    """Write all of `content`, wait like `wait`, and read, all in one host call.

    Returns:
        The ready events and the bytes read. `WRITE_REFUSED` means that the content was not accepted and
        nothing
            else was done. With `READABLE`, empty bytes mean EOF.
    """
    answer = _host.exchange(
        str(content, "latin-1"), interest | _SHORT_READ, -1 if seconds is None else max(0, int(seconds * 1e9))
    )
    return ord(answer[0]), answer[1:].encode("latin-1")


def serve(content: bytes, interest: int, seconds: float | None) -> tuple[int, bytes]:
    """Like `write_wait_and_read`, but on the request stream.

    It is read if `interest` includes `REQUESTS_READABLE`.
    """
    answer = _host.serve(
        str(content, "latin-1"), interest, -1 if seconds is None else max(0, int(seconds * 1e9))
    )
    return ord(answer[0]), answer[1:].encode("latin-1")


def call_object(name: str, method: str, arguments: str) -> str | None:
    """In a subprocess, call a granted object. Return its reply (`guest.wit`), or None if it was refused."""
    reply = _host.call_object(0, name, method, arguments, 0, -1)
    try:
        while not reply:  # a signal has ended the wait
            wait(_CALL_REPLY_READY, None)
            reply = _host.next_reply().partition(" ")[2]
    except BaseException:
        _host.cancel_call(0)
        raise
    return None if reply == "-" else reply


def _check_errno(written: int) -> int:
    if written < 0:
        raise OSError(-written, os.strerror(-written))
    return written


def print_bytes(descriptor: int, content: bytes | bytearray | memoryview) -> int:
    """Write to standard output or error, and return the number of bytes written. Raises `OSError`."""
    # Each call copies its text, and a pipe may take only a part. So one huge call would take quadratic time.
    done = 0
    while True:
        written = _host.prints(descriptor, str(content[done : done + _MAX_PRINT_BYTES], "latin-1"))
        if written < 0 < done:
            return done  # the next call reports the error
        done += _check_errno(written)
        if written < _MAX_PRINT_BYTES or done == len(content):
            return done


def finish_snippet(reply: str, marker: str) -> bool:
    """Write `reply` to standard output and `marker` to standard error, in one host call.

    Both must be ASCII text.

    Return False, with nothing written, if the process has used files or the writes might block.
    """
    return bool(_host.finish_snippet(reply, marker))


def read_input(limit: int) -> bytes:
    """Read up to `limit` bytes of standard input, blocking if necessary. Return b"" at EOF."""
    return _host.inputs(limit).encode("latin-1")


def read_request() -> str:
    """Return the next request on standard input, as a string with one character per byte.

    If the string is empty, the caller must read the length and the request with `read_input`.
    """
    return _host.request()


def set_interrupt_signal(signal: int) -> None:
    """Make the host trigger this signal's handler whenever standard input is readable."""
    _host.interrupts(signal)


def precompiled_code(path: str) -> bytes:
    """Return the precompiled code of one of this program's files, or b"" if the guest must compile it."""
    return _host.code(path).encode("latin-1")


def file_usage_flags() -> int:
    """Return bit flags that describe this process's use of files.

    `FILES_ACCESSED_FLAG` is set once the process has accessed any file. `FILES_OPEN_FLAG` is set while a file
    is open.
    """
    return _host.files()


def source_changes() -> int:
    """Return a number that grows whenever a Python file may have changed, or 0 if the host cannot tell."""
    return _host.source_changes()


def put_file(path: str, content: bytes) -> None:
    """Create a file and its parent folders in the in-memory file tree.

    `changed_files` does not report the new file.
    """
    _host.put_file(path, str(content, "latin-1"))


def receive_files(count: int, *, may_refuse: bool) -> str:
    """Let the host read an upload's files from standard input. Return why it has refused them, if so."""
    return _host.receive_files(count, may_refuse)


def changed_files() -> list[tuple[str, int]]:
    """Return the name and size of each file written since the last call."""
    changed: list[tuple[str, int]] = json.loads(_host.changed_files())
    return changed


def print_files(size: int) -> None:
    """Write the contents of the files that `changed_files` last listed to standard output, in order."""
    start = 0
    while start < size:
        start += _check_errno(_host.print_files(start))


def reset_preopened_directories() -> None:
    """Close all open files and directories, and make libc look up the preopened directories again."""
    _host.forget_directories()


def prepare_for_snapshot() -> list[tuple[int, str, bool, bool]]:
    """Prepare this process to be saved in a snapshot the next time it is idle.

    Returns a list of the in-memory files that are open, with their paths in a resumed process.
    Each entry is (inode, path, readable, writable). An unlinked file is given the path that it will have in a
    process that resumes from the snapshot.
    """
    return [(inode, path, reads, writes) for inode, path, reads, writes in json.loads(_host.prepare_rest())]


def disk_space(path: str) -> list[int] | None:
    """Return the total and the free bytes of the file system at a real path; None if they are unknown."""
    sizes: list[int] | None = json.loads(_host.disk_space(path))
    return sizes


def forget_inherited_handles() -> None:
    """Make the C library forget the handles that it inherited from a snapshot, without closing them."""
    _host.disown()


def duplicate_descriptor(descriptor: int) -> int:
    """Return a new descriptor for the same open file. Raises `OSError`."""
    new = _host.duplicate(descriptor)
    if new < 0:
        raise OSError(-new, os.strerror(-new))
    return new


def is_in_append_mode(descriptor: int) -> bool:
    """Return whether a descriptor is in append mode."""
    return _host.appends(descriptor)


def swap_descriptors(first: int, second: int) -> bool:
    """Exchange two descriptors. Return False, and do nothing, unless both are open."""
    return _host.swap(first, second)


def _signed(number: int, bits: int) -> int:
    """Check a program's number. The bindings would end the process for one that does not fit."""
    if (number := operator.index(number)).bit_length() >= bits:
        raise OverflowError(f"{number} does not fit into {bits} bits")
    return number


def spawn_process(texts: list[bytes], umask: int, group: int, default_signals: int) -> int:
    """Start a subprocess, and return its pid or a negated errno. See `spawn-process` for the arguments."""
    numbers = _signed(umask, 32), _signed(group, 32), default_signals
    return _host.spawn_process(*(str(each, "latin-1") for each in texts), *numbers)


def spawn_hint() -> str:
    """Return the reason why the last subprocess did not start, or "" if its errno says it all."""
    return _host.spawn_hint()


def control_process(operation: int, first: int = 0, second: int = 0, /) -> int:
    """Perform an operation of `guest_protocol/process_calls.py`, and return its result. Raises `OSError`."""
    return _check_errno(_host.control_process(int(operation), _signed(first, 64), _signed(second, 64)))


def process_start() -> ProcessStart:
    """Return what this subprocess has inherited. Raises `OSError` in any other process."""
    start: ProcessStart | None = json.loads(_host.process_start())
    if start is None:
        raise OSError(errno.EINVAL, "this process is not a subprocess")
    return start


def process_cpu_ns() -> int:
    """Return the CPU time of this process in nanoseconds."""
    return _host.process_cpu()


def thread_cpu_ns() -> int:
    """Return the CPU time of the calling thread in nanoseconds."""
    return _host.thread_cpu()


def yield_to_other_threads() -> None:
    """Yield to all other runnable threads."""
    _threads.yield_turn()


def wake_loop(thread: int) -> None:
    """Wake another thread from its current or next call of `wait`, `write_wait_and_read` or `serve`."""
    _threads.wake_loop(thread)


def set_thread_exclusive(*, alone: bool) -> None:
    """If `alone` is true, let other threads run only while the calling thread is waiting for a lock."""
    _threads.run_alone(alone)


def thread_count() -> int:
    """Return the number of threads besides the main thread, including those that are starting or ending."""
    return _threads.count()


def describe_threads(names: str) -> None:
    """Send the names of the running threads to the host, which lists them if it refuses a snapshot."""
    _threads.describe(names.encode(errors="replace").decode())
