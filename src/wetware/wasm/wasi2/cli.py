"""`wasi:cli`: arguments, environment, standard streams and exit.

Source: `wasi:cli@0.2.9` (github.com/WebAssembly/WASI, `wasip2/cli`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.process.reasons import Exited
from wetware.wasm.common.abi import FILETYPE_CHARACTER_DEVICE
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.runtime.typed_hostcall import ComponentFunction
from wetware.wasm.wasi2.io import OutputStream
from wetware.wasm.wasi2.snippet_input import standard_input

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.caller import Caller

__all__ = ["ENVIRONMENT", "EXIT_FUNCTIONS", "STDERR", "STDIN", "STDOUT", "TERMINAL_FUNCTIONS"]


def _environment(caller: Caller) -> list[tuple[str, str]]:
    return [] if caller.wasi is None or caller.program.given_arguments else caller.wasi.environment


def _arguments(caller: Caller) -> list[str]:
    return [] if caller.wasi is None or caller.program.given_arguments else caller.wasi.arguments


def _initial_directory(_caller: Caller) -> str | None:
    return None


def _exit(_caller: Caller, status: tuple[bool, None]) -> Any:
    raise EndOfProcess(Exited(0 if status[0] else 1))


def _exit_with_code(_caller: Caller, code: int) -> Any:
    raise EndOfProcess(Exited(code))


def _output_stream_getter(descriptor: int) -> Callable[[Caller], OutputStream]:
    return lambda caller: OutputStream(caller.outputs.get(descriptor))


class _Terminal:
    """The resource that marks a stream as a terminal. It has no methods."""


_TERMINAL: Final = _Terminal()


def _terminal_input(caller: Caller) -> _Terminal | None:
    source = caller.inputs.get(0)
    return _TERMINAL if source is not None and source.filetype == FILETYPE_CHARACTER_DEVICE else None


def _terminal_output(descriptor: int) -> Callable[[Caller], _Terminal | None]:
    def attempt(caller: Caller) -> _Terminal | None:
        output = caller.outputs.get(descriptor)
        return _TERMINAL if output is not None and output.filetype == FILETYPE_CHARACTER_DEVICE else None

    return attempt


ENVIRONMENT: Final = {
    "get-environment": ComponentFunction(_environment, impersonal=True),
    "get-arguments": ComponentFunction(_arguments, impersonal=True),
    "initial-cwd": ComponentFunction(_initial_directory),
}
EXIT_FUNCTIONS: Final = {
    "exit": ComponentFunction(_exit),
    "exit-with-code": ComponentFunction(_exit_with_code),
}
STDIN: Final = {"get-stdin": ComponentFunction(standard_input)}
STDOUT: Final = {"get-stdout": ComponentFunction(_output_stream_getter(1))}
STDERR: Final = {"get-stderr": ComponentFunction(_output_stream_getter(2))}
TERMINAL_FUNCTIONS: Final = {
    "get-terminal-stdin": ComponentFunction(_terminal_input),
    "get-terminal-stdout": ComponentFunction(_terminal_output(1)),
    "get-terminal-stderr": ComponentFunction(_terminal_output(2)),
}
