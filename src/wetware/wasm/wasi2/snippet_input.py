"""The standard input of a persistent interpreter's current snippet.

The process's own input carries the requests, which the interpreter reads through `guest.wit`. It hands each
snippet's input to the host, and WASI's standard input then reads that. Interpreters of older saved sessions
never do so, and keep the process's input.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.streams.inputs import BytesInput
from wetware.wasm.wasi2.io import InputStream

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["set_snippet_input", "standard_input"]


def set_snippet_input(caller: Caller, content: bytes) -> None:
    """Replace the unread input. Raises `EndOfProcess` if it exceeds the memory limit."""
    handles = caller.handles
    handles.memory.hold(set_snippet_input, 0)
    handles.memory.require(set_snippet_input, len(content), "standard input")
    if handles.snippet_input is None:
        handles.snippet_input = BytesInput(content)
    else:  # libc keeps its stream from one snippet to the next
        handles.snippet_input.replace(content)


def standard_input(caller: Caller) -> InputStream:
    """Return a stream for descriptor 0 or `/dev/stdin`."""
    return InputStream(caller.handles.snippet_input or caller.inputs.get(0))
