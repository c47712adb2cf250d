"""`ww run --invoke`: call one exported function of a component, and print its result as JSON."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from wetware.admin.command_error import CommandError
from wetware.base.values import plain_data
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.vat import local
from wetware.cli.exit_codes import ExitCode
from wetware.errors import NotRunnableError, RemoteError
from wetware.host.exports import ExportServer
from wetware.wasm.compiling.runnable import MissingStartError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware import Process, Program
    from wetware.wasm.common.value_types import ValueType

__all__ = ["invoke", "parse_invocation", "print_result", "refuse_core_module"]


def refuse_core_module(name: str, error: NotRunnableError) -> None:
    """Raise `CommandError` if `error` is about a core module's `_start`, which `--invoke` would not call."""
    if any(isinstance(problem, MissingStartError) for problem in error.problems):
        raise CommandError(
            f"--invoke needs a component, but {name} is a core module",
            exit_code=ExitCode.NOT_RUNNABLE,
            hint="wrap it with `jco embed` and `jco new`: docs/guides/plugins.md#wrap-a-core-module",
        ) from None


def parse_invocation(program: Program, method: str | None, words: Sequence[str]) -> tuple[str, list[object]]:
    """Return the method and the arguments for the words after FILE. Raises `CommandError`."""
    functions = {} if program.functions is None else program.functions.exports
    if not functions:
        raise CommandError(
            "--invoke needs a component that exports functions, and is not a command or a web application",
            exit_code=ExitCode.NOT_RUNNABLE,
        )
    hint = f"ww inspect lists its functions: {', '.join(functions):.300}"
    if method is None:
        problem = "this component has no main function; call one of its functions with --invoke NAME"
        raise CommandError(problem, exit_code=ExitCode.NOT_RUNNABLE, hint=hint)
    if (function := functions.get(method := method.replace("-", "_"))) is None:
        hint = "put the arguments after the file: --invoke NAME FILE 1 2" if "(" in method else hint
        raise CommandError(f"there is no function {method!r}", exit_code=ExitCode.USAGE, hint=hint)
    kinds = [*function.signature.parameters, *[None] * len(words)]
    return method, list(map(_parse_argument, kinds, words))


def _parse_argument(kind: ValueType | None, word: str) -> object:
    if kind is None or kind.kind in ("string", "char", "enum"):
        return word
    try:
        return plain_data.decode(word.encode(errors="replace"))
    except ValueError:
        problem = f"invalid argument {word!r:.80}: write JSON for the type {kind.in_full():.300}"
        raise CommandError(problem, exit_code=ExitCode.USAGE) from None


async def invoke(process: Process, method: str, arguments: list[object]) -> bytes | CommandError:
    """Call a function, and let the process exit. Return the line to print, which is empty after a crash."""
    exports = process.offer.capability
    assert exports is not None
    server = local(exports)
    assert isinstance(server, ExportServer)
    try:
        result = await getattr(exports, method)(*arguments)
    except DisconnectedError:  # the caller reports the exit reason
        return b""
    except (TypeError, ValueError, RemoteError) as error:
        code = ExitCode.USAGE if isinstance(error, TypeError) else ExitCode.FAILED
        return CommandError(f"{method}: {error}", exit_code=code)
    finally:
        server.finish()
    return b"" if result is None else plain_data.encode(result) + b"\n"


def print_result(result: bytes | CommandError) -> None:
    """Print the line from `invoke`, or raise its error."""
    if isinstance(result, CommandError):
        raise result
    sys.stdout.write(result.decode())
    sys.stdout.flush()
