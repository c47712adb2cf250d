"""Copies the output of a process on another node to this program's own, for `stdout="inherit"`.

Invariants:

1. The stream is a pipe, which is read one chunk at a time. So nothing is dropped, and nothing piles up here.
2. A wait for the process returns after its last output. `finish_copying` does the same for running ones.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.spawn.last_lines import END_OFFSET
from wetware.spawn.process import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.spawn.process import ProcessHandle

__all__ = ["copy_inherited_output", "finish_copying"]

FINISH_TIMEOUT_SECONDS: Final = 5.0
"""How long an unresponsive node can delay the end of a connection."""

_copies: Final[dict[asyncio.Task[None], _Copy]] = {}


class _Copy:
    """The copying of one stream."""

    def __init__(self, process: ProcessHandle, name: str) -> None:
        self._process = process
        self._name = name
        self._copied_bytes = 0
        self._has_ended = False
        self._changed = asyncio.Event()

    async def run(self) -> None:
        source = self._process.stderr if self._name == "stderr" else self._process.stdout
        try:
            with contextlib.suppress(WetwareError):  # a wait for the process reports its lost node
                while chunk := await source.read(CHUNK_BYTES):
                    _write(self._name, chunk)
                    self._copied_bytes += len(chunk)
                    self._changed.set()
        finally:
            self._has_ended = True
            self._changed.set()

    async def catch_up(self) -> None:
        with contextlib.suppress(WetwareError):
            written, _, _ = await self._process.log(stderr=self._name == "stderr", offset=END_OFFSET)
            while self._copied_bytes < written and not self._has_ended:
                self._changed.clear()
                await self._changed.wait()


def _write(name: str, chunk: bytes) -> None:
    stream = getattr(sys, name)
    # If this program's stream is closed, the pipe must still be read, or the process would block.
    with contextlib.suppress(OSError, ValueError, AttributeError):
        if hasattr(stream, "buffer"):
            stream.flush()
            stream.buffer.write(chunk)
        else:  # as in a notebook
            stream.write(chunk.decode(errors="replace"))
        stream.flush()


def copy_inherited_output(process: ProcessHandle, spec: Mapping[str, object]) -> None:
    """Start copying the streams that a spawn's options inherit."""
    for name in ("stdout", "stderr"):
        if spec.get(name) == "inherit":
            copy = _Copy(process, name)
            task = asyncio.create_task(copy.run(), name=f"copy {name}")
            _copies[task] = copy
            task.add_done_callback(_copies.pop)
            process.output_copies += (task,)


async def finish_copying() -> None:
    """Wait until all that the processes of this event loop have written so far has been copied."""
    loop = asyncio.get_running_loop()
    own = [copy for task, copy in list(_copies.items()) if task.get_loop() is loop]
    if own:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(FINISH_TIMEOUT_SECONDS):
                await asyncio.gather(*(copy.catch_up() for copy in own))
