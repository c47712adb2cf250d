"""What a sandbox needs from the node or the isolated worker that runs its fibers."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from types import ModuleType

    from wetware.errors import WetwareError
    from wetware.process.reasons import ExitReason
    from wetware.wasm.posix.commands import Executable
    from wetware.wasm.posix.process import Launch
    from wetware.wasm.python.loaded_interpreter import Runner
    from wetware.wasm.runtime.fiber import Fiber
    from wetware.wasm.runtime.program import Program

__all__ = ["Launcher", "python_handlers"]


class Launcher(Protocol):
    """Runs one sandbox's subprocesses. It is called on any thread, under the lock, and must not block."""

    def load(self, executable: Executable, done: Callable[[Program | WetwareError], None]) -> None:
        """Load a program other than Python, and call `done`, now or later."""

    def link(self, modules: Mapping[str, bytes], done: Callable[[Runner | None, str], None]) -> None:
        """Link native modules, and call `done`, now or later. There is one such call at a time.

        `done` gets the interpreter, or None for the root's, and the reason why that may lack the modules.
        """

    def start(self, launch: Launch, program: Program) -> None:
        """Start a fiber later, with `Sandbox.child_limits` and without streams.

        Call `launch.attach`, and then `launch.started` before the fiber runs; or else `launch.fail`. Once the
        fiber is closed and no limit counts it any more, call `SandboxProcess.ended`.
        """

    def end(self, fiber: Fiber, reason: ExitReason) -> None:
        """End the root's or a subprocess's fiber at its next yield."""

    def set_timer(self, key: int, deadline: int | None, callback: Callable[[], None]) -> None:
        """Replace the timer `key` by one for a `time.monotonic_ns` time; None only cancels it."""

    def close(self) -> None:
        """Abandon the loads and timers, because the root has ended."""


@cache
def python_handlers() -> ModuleType:
    """Load the handlers for `wasi2/processes.py`, which most processes never need."""
    from wetware.wasm.posix.python import calls

    return calls
