"""What the host keeps for a Python process that deals with other processes.

Invariants:

1. A child gets a session's input only as `wasi2/snippet_input.py` has it, and never the requests.
2. A snippet's reply travels in the root's output. Children wait while it is written (`holds_output`).
3. A descriptor on its way to another process is in the table of the sender or the receiver, which limits and
   finally closes it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.wasm.posix.component_files import standard_description
from wetware.wasm.posix.python.semaphores import OpenSemaphores
from wetware.wasm.posix.sandbox import process_of

if TYPE_CHECKING:
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker

__all__ = ["FIRST_SPARE_DESCRIPTOR", "PythonState", "signals_in", "state_of"]

FIRST_SPARE_DESCRIPTOR: Final = 3
"""The host reports a trap on descriptor 2, so nothing else may land there."""


def signals_in(mask: int) -> list[int]:
    """Return the signals of a set."""
    return [bit + 1 for bit in range(mask.bit_length()) if mask >> bit & 1]


def state_of(caller: Caller) -> PythonState:
    """Return the caller's state, and create it on first use. Raises `LocalError` as `process_of` does."""
    return _state_in(process_of(caller), caller)


def _state_in(process: SandboxProcess, caller: Caller) -> PythonState:
    with process.sandbox.lock:
        if process.python is None:
            process.python = PythonState(caller, process)
        return cast("PythonState", process.python)


class PythonState:
    """One process's state. Callers hold the sandbox's lock.

    Attributes:
        passed: For each descriptor of the next child, its number in this process's table.
    """

    def __init__(self, caller: Caller, process: SandboxProcess) -> None:
        self.caller, self.process, self.sandbox = caller, process, process.sandbox
        self.is_root = process is self.sandbox.root
        self.passed: dict[int, int] = {}
        self.semaphores: OpenSemaphores = OpenSemaphores(
            caller,
            None
            if self.is_root or self.sandbox.is_closed
            else _state_in(self.sandbox.root, self.sandbox.root_fiber).semaphores,
        )
        self._raised: set[int] = set()
        self.holds_output = False
        self.held_writers: Waker | None = None
        process.deliver = self.deliver_signals

    def deliver_signals(self) -> bool:
        """Trigger the handlers of the pending signals, and return whether a handler has yet to run.

        A signal can arrive after CPython's last check before a wait. That wait must end too.
        """
        if not (self.process.pending or self._raised) or (image := self.caller.image_memory) is None:
            return False
        addresses = cast("PythonProgram", self.caller.program).runner.parts.landmarks
        for signal in signals_in(self.process.take_signals()):
            addresses.raise_signal(image.mapping.loan, signal)
            self._raised.add(signal)
        self._raised = {each for each in self._raised if addresses.is_raised(image.mapping.loan, each)}
        return bool(self._raised)

    def standard_stream(self, number: int) -> Description:
        """Return a description of standard input, output or error. Raises `FileError`."""
        if self.is_root and number in (1, 2) and (output := self.caller.outputs.get(number)) is not None:
            return self.sandbox.files.stream(None, _OutputOfChildren(output, self))
        return standard_description(self.sandbox.files, self.caller, number)

    def hold_output(self, *, holds: bool) -> None:
        self.holds_output = holds
        if not holds and self.held_writers is not None:
            self.held_writers.wake()

    def pass_to_child(self, number: int, description: Description) -> None:
        """Keep a description, whose reference this takes over, for the next child. Raises `FileError`."""
        replaced = self.passed.get(number)
        self.passed[number] = self.process.files.add(description, FIRST_SPARE_DESCRIPTOR)
        if replaced is not None:
            self.process.files.close(replaced)

    def clear_passed(self) -> None:
        """Close the descriptions of `pass_to_child`. Raises `FileError` if another process has taken one."""
        while self.passed:
            self.process.files.close(self.passed.popitem()[1])


class _OutputOfChildren:
    """The root's output or error, as its children get it. Their waker stands for all of them."""

    def __init__(self, output: Output, root: PythonState) -> None:
        self._output, self._root, self.filetype = output, root, output.filetype

    def _is_open(self, waker: Waker) -> bool:
        self._root.held_writers = waker
        return not self._root.holds_output

    def write(self, waker: Waker, content: bytes) -> int | None:
        return self._output.write(waker, content) if self._is_open(waker) else None

    def writable(self, waker: Waker) -> bool:
        return self._is_open(waker) and self._output.writable(waker)

    def suspend(self) -> None:
        if not self._root.holds_output:
            self._output.suspend()

    def close(self) -> None:
        pass
