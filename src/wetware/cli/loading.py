"""Conversion of program loading errors to command errors."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["INSPECT_HINT", "SERVE_EXAMPLE", "translate_load_errors"]

INSPECT_HINT: Final = "`ww inspect` shows what the file is"
SERVE_EXAMPLE: Final = "--serve 127.0.0.1:8080 FILE"


@contextlib.contextmanager
def translate_load_errors(name: str, hint: Callable[[], str]) -> Iterator[None]:
    """Convert loader errors raised in the block to `CommandError`.

    Args:
        name: the program's name, as the user gave it.
        hint: returns the remedy if the file is not a program.

    Raises:
        CommandError: the file does not exist (127), or is not a runnable program (126).
    """
    from wetware.wasm.loading.loader import NotFoundError, NotRunnableError, UnreadableError

    try:
        yield
    except NotFoundError as problem:
        raise CommandError(str(problem), exit_code=ExitCode.NOT_FOUND) from None
    except UnreadableError as problem:
        raise CommandError(str(problem), exit_code=ExitCode.NOT_RUNNABLE) from None
    except NotRunnableError as problem:
        raise CommandError(f"{name}: {problem}", exit_code=ExitCode.NOT_RUNNABLE, hint=hint()) from None
    except LimitError as problem:  # the file exceeds the maximum program size
        raise CommandError(f"{name}: {problem}", exit_code=ExitCode.NOT_RUNNABLE) from None
