"""Connects Python processes to a sandbox's files.

A component's libc has its own descriptor table. So descriptors are converted to descriptions when it starts a
child, and back when it is the child.
"""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import EINTR, FileError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.posix.descriptions import describe
from wetware.wasm.posix.host_streams import HostStream
from wetware.wasm.streams.inputs import BytesInput
from wetware.wasm.wasi2.descriptors import ForeignDescriptor, file_input_stream, file_output_stream
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.path_view import PathView

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.posix.sandbox_files import SandboxFiles
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.waker import Waker

__all__ = [
    "DescriptionInput",
    "DescriptionOutput",
    "description_of",
    "descriptor_of",
    "share_files",
    "standard_description",
]

_HOST_ERRNOS: Final = {abi.EPIPE: errno.EPIPE, abi.ENOSPC: errno.ENOSPC}


def share_files(caller: Caller, files: ProcessFiles) -> None:
    """Give a Python child its sandbox's files. It must have none of its own."""
    handles, sandbox = caller.handles, files.sandbox
    assert handles.tree is handles.files is None
    handles.lock, handles.tree, handles.files = sandbox.lock, sandbox.tree, sandbox.store
    handles.user = files.user
    handles.view = PathView(sandbox.mounts, sandbox.directories, is_root=False)


def description_of(sandbox: SandboxFiles, descriptor: Descriptor) -> Description:
    """Return a description that shares a component's open file and its cursor. Raises `FileError`."""
    with sandbox.lock:
        if descriptor.files not in (sandbox.tree, sandbox.store):  # a placeholder
            raise FileError(abi.EBADF)
        if isinstance(descriptor, _InheritedDescriptor):
            return descriptor.description.retain()
        return describe(descriptor.add_reference())


def standard_description(sandbox: SandboxFiles, caller: Caller, number: int) -> Description:
    """Return a description for a component's stdin, stdout or stderr. Raises `FileError`."""
    if number == 0:
        source, output = caller.handles.snippet_input or caller.inputs.get(0) or BytesInput(b""), None
    elif number in (1, 2) and number in caller.outputs:  # the other outputs are channels to the host
        source, output = None, caller.outputs[number]
    else:
        raise FileError(abi.EBADF)
    if isinstance(stream := source or output, _DescriptionStream):
        return stream.description.retain()
    return sandbox.stream(source, output)


def descriptor_of(caller: Caller, description: Description, number: int | None = None) -> Descriptor:
    """Return a component's descriptor for a description. With `number`, it also appears in `/dev/fd`."""
    handles = caller.handles
    with handles.lock:
        handles.tree.pipes.unwatched.discard(description.node)
        descriptor = _InheritedDescriptor(description.retain(), caller, number)
        if number is not None:
            handles.view.inherited[number] = descriptor
        if number == 0:  # for `/dev/stdin`
            caller.inputs[0].close()
            caller.inputs[0] = DescriptionInput(description)
        elif number in (1, 2):
            caller.outputs[number].close()
            caller.outputs[number] = DescriptionOutput(description)
        return descriptor


class _InheritedDescriptor(ForeignDescriptor):
    __slots__ = ("_caller", "_name", "_view", "description")

    def __init__(self, description: Description, caller: Caller, name: int | None) -> None:
        original = description.descriptor
        super().__init__(original.files, original.number, original.flags)
        self.cursor, self.blocking = original.cursor, description.blocking
        self.description, self._view, self._name = description, caller.handles.view, name
        self._caller = caller

    def input_stream(self, offset: int) -> InputStream:
        if isinstance(self.description, HostStream):
            return _HostInput(self)
        return file_input_stream(self, offset)

    def output_stream(self, offset: int | None) -> OutputStream:
        if isinstance(self.description, HostStream):
            return _HostOutput(self)
        return file_output_stream(self, None if self.description.append else offset)

    def _close(self) -> None:
        if self._name is not None and self._view.inherited.get(self._name) is self:
            del self._view.inherited[self._name]
            if self._name <= 2:
                stream = self._caller.inputs.get(self._name) or self._caller.outputs.get(self._name)
                if stream is not None:  # or a pipe would stay open
                    stream.close()
        self.description.release()


class _EventLoopWaker(NamedTuple):
    """Wakes a process, and tells its event loop to poll its pipes."""

    caller: Caller

    def wake(self) -> None:
        self.caller.handles.user.pipe_changes = -1
        self.caller.wake()

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        self.caller.call_on_loop(callback)


class _HostInput(InputStream):
    """Reads a stream of the host like a pipe (`files/pipes.py`): a signal or an error does not close it."""

    __slots__ = ("_descriptor", "_is_interrupted")

    def __init__(self, descriptor: _InheritedDescriptor) -> None:
        super().__init__(DescriptionInput(descriptor.description), owned=True)
        self._descriptor, self._is_interrupted = descriptor, False

    def on_interrupted(self) -> None:
        self._is_interrupted = True

    def ready(self, caller: Caller) -> bool:
        return self._descriptor.description.available(_EventLoopWaker(caller)) is not None

    def read(self, caller: Caller, limit: int) -> bytes | None:
        content, is_interrupted, self._is_interrupted = (
            super().read(caller, limit),
            self._is_interrupted,
            False,
        )
        if content is None and (is_interrupted or not self._descriptor.blocking):
            self._descriptor.failed = error = FileError(EINTR if is_interrupted else abi.EAGAIN)
            raise error.copy()
        return content


class _HostOutput(OutputStream):
    """Like `_HostInput`, for writing."""

    __slots__ = ("_descriptor", "_is_interrupted")

    def __init__(self, descriptor: _InheritedDescriptor) -> None:
        super().__init__(DescriptionOutput(descriptor.description), owned=True)
        self._descriptor, self._is_interrupted = descriptor, False

    def on_interrupted(self) -> None:
        self._is_interrupted = True

    def writable_byte_count(self, caller: Caller) -> int:
        is_interrupted, self._is_interrupted = self._is_interrupted, False
        if not (count := super().writable_byte_count(caller)) and is_interrupted:
            self._descriptor.failed = error = FileError(EINTR)
            raise error.copy()
        return count


class _DescriptionStream:
    """Holds one reference to a description, until it is closed."""

    __slots__ = ("_description", "filetype")

    def __init__(self, description: Description) -> None:
        self._description: Description | None = description.retain()
        self.filetype = abi.FILETYPE_UNKNOWN  # as a device, `/dev/null` would count as a terminal

    @property
    def description(self) -> Description:
        if self._description is None:
            raise FileError(abi.EBADF)
        return self._description

    def close(self) -> None:
        description, self._description = self._description, None
        if description is not None:
            description.release()


class DescriptionInput(_DescriptionStream):
    """An `Input` of the engine that reads a description. It waits even if that is non-blocking."""

    __slots__ = ()

    def read(self, waker: Waker, limit: int) -> bytes | None:
        try:
            return self.description.read(waker, limit)
        except FileError as error:
            if error.number != abi.EAGAIN:
                raise
        return None

    def available(self, waker: Waker) -> int | None:
        description = self._description
        return description.available(waker) if description is not None and description.reads else 0


class DescriptionOutput(_DescriptionStream):
    """An `Output` of the engine that writes to a description. It waits even if that is non-blocking."""

    __slots__ = ()

    def write(self, waker: Waker, content: bytes) -> int | None:
        try:
            return self.description.write(waker, content)
        except FileError as error:
            if error.number != abi.EAGAIN:
                raise OSError(_HOST_ERRNOS.get(error.number, errno.EIO), error.code) from None
        return None

    def writable(self, waker: Waker) -> bool:
        return not self.description.writes or self.description.writable(waker)

    def suspend(self) -> None:
        pass
