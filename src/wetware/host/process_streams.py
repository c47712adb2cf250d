"""Creates the standard streams and the channel of a new process from its spawn arguments.

Streams that lead to the same terminal, pipe or file share one output, so that lines from different processes
never mix. Only one process at a time can read the host's stdin.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from wetware.errors import LocalError
from wetware.wasm.limits import CAPTURE_BUFFER_BYTES
from wetware.wasm.streams.channel import Channel
from wetware.wasm.streams.inputs import CLOSED_INPUT, BytesInput, InheritedInput, Input, PipeInput
from wetware.wasm.streams.outputs import (
    NULL_OUTPUT,
    RETAINED_OUTPUT_BYTES,
    BorrowedOutput,
    Capture,
    FileOutput,
    LoggedPipe,
    Output,
    PipeOutput,
    RetainedOutput,
)
from wetware.wasm.streams.shared_output import LineOutput, SharedOutput

if TYPE_CHECKING:
    from wetware.wasm.runtime.program import Program

__all__ = ["OutputFilterFactory", "ProcessStreams", "new_channel", "with_retention"]

OutputFilterFactory = Callable[[bytes], bytes]


class ProcessStreams:
    """Creates the standard streams of processes.

    Args:
        clean: creates a filter for each stream that a process inherits (for terminals); None for no filter.
    """

    def __init__(self, clean: Callable[[SharedOutput], OutputFilterFactory | None] | None = None) -> None:
        self._clean = clean
        self._shared: dict[int, SharedOutput] = {}
        self._stdin: InheritedInput | None = None

    def input(self, spec: Any) -> Input:
        """Create a process's stdin. Raises `LocalError` if `spec` is invalid or unavailable."""
        if spec == "closed":
            return CLOSED_INPUT
        if isinstance(spec, bytes):
            return BytesInput(spec)
        if spec == "pipe":
            return PipeInput()
        if spec == "inherit":
            if self._stdin is not None and not self._stdin.closed:
                raise LocalError(
                    "another process is already reading this program's stdin; only one can read it at a time"
                )
            self._stdin = InheritedInput()
            return self._stdin
        raise LocalError(f"invalid stdin {spec!r}; choose 'closed', 'inherit', 'pipe', or give bytes")

    def output(self, spec: Any, descriptor: int, owner: object) -> Output:
        """Create a process's stdout (descriptor 1) or stderr (2). Output lines are attributed to `owner`.

        Raises `LocalError` if `spec` is invalid or unavailable.
        """
        if spec == "inherit":
            shared = self._shared.get(descriptor) or self._shared_output_for(descriptor)
            return LineOutput(shared, owner, None if self._clean is None else self._clean(shared))
        if spec == "capture":
            return Capture()
        if spec == "pipe":
            return PipeOutput()
        if spec == "null":
            return NULL_OUTPUT
        if isinstance(spec, Path):
            return FileOutput(spec)
        if isinstance(spec, BorrowedOutput | RetainedOutput | LoggedPipe):
            return spec
        raise LocalError(
            f"invalid output {spec!r}; choose 'inherit', 'capture', 'pipe', 'null', or give a Path"
        )

    def _shared_output_for(self, descriptor: int) -> SharedOutput:
        """Return the shared output for a descriptor.

        Descriptors that lead to the same terminal, pipe or file get the same object.
        """
        # If Python was started without this stream, its descriptor number now belongs to some other file.
        original = {1: sys.__stdout__, 2: sys.__stderr__}[descriptor]
        try:
            if original is None:
                raise OSError(errno.EBADF, os.strerror(errno.EBADF))
            same = (
                shared for other, shared in self._shared.items() if os.path.sameopenfile(other, descriptor)
            )
            self._shared[descriptor] = next(same, None) or SharedOutput(descriptor)
        except OSError as error:
            name = {1: "stdout", 2: "stderr"}[descriptor]
            raise LocalError(
                f"the host program has no {name} to pass on to the new process ({error.strerror}); "
                "choose another output"
            ) from None
        return self._shared[descriptor]

    async def close(self, grace: float) -> None:
        """Flush the processes' remaining output, waiting at most `grace` seconds."""
        for shared in set(self._shared.values()):
            await shared.close(grace)


def with_retention(spec: object, *, detached: bool, pipes: bool = False) -> object:
    """Return the output to use instead of `spec`, so that the node retains the end of the stream."""
    if spec == "null":
        return RetainedOutput(CAPTURE_BUFFER_BYTES if detached else RETAINED_OUTPUT_BYTES)
    if spec == "pipe" and pipes:
        return LoggedPipe()
    if isinstance(spec, BorrowedOutput) and not spec.discards:
        spec.log = RetainedOutput(RETAINED_OUTPUT_BYTES)
    return spec


def new_channel(spec: str, program: Program) -> Channel | None:
    """Create the byte channel between a process and its host, or return None if it needs none.

    Raises `LocalError` if `spec` is invalid.
    """
    if spec == "none":
        return None
    if spec == "auto" and not program.can_talk:
        return None
    if spec not in ("auto", "listener", "stream"):
        raise LocalError(f"invalid channel {spec!r}; choose 'auto', 'listener', 'stream' or 'none'")
    return Channel(connected=not (program.accepts if spec == "auto" else spec == "listener"))
