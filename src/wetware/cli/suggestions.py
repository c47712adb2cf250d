"""Suggestions for mistyped command lines; imported only after such an error."""

from __future__ import annotations

from difflib import get_close_matches
from pathlib import PurePath
from typing import TYPE_CHECKING, Final

import click

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.loading import SERVE_EXAMPLE

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["unknown_command_error", "usage_error"]

_PROGRAM_SUFFIXES: Final = frozenset({".wasm", ".wat", ".py", ".pyz"})
_MIN_SIMILARITY: Final = 0.65
"""The minimum similarity, from 0 to 1, for a word to be suggested."""
_SYNONYMS: Final = {
    "exec": "run",
    "serve": f"run {SERVE_EXAMPLE}",
    "up": f"run {SERVE_EXAMPLE}",
    "init": "new",
    "compile": "build",
    "list": "ls",
    "nodes": "ls",
    "processes": "ps",
    "stats": "top",
    "rm": "kill",
    "publish": "cluster publish",
    "subscribe": "cluster subscribe",
    "key": "cluster key",
    "version": "--version",
}
"""Maps other tools' command names, and subcommands typed at the top level, to `ww` commands."""
_WASMTIME_OPTIONS: Final = frozenset({"--fuel", "-W", "-S", "-O", "-C", "-D"})


def unknown_command_error(name: str, path: str, known: Iterable[str]) -> CommandError:
    """Return the error for an unknown command, with suggestions.

    Args:
        name: the word that was typed.
        path: the group in which it was looked up, such as `ww cluster`.
        known: the commands of that group.
    """
    meant = [f"{path} {each}" for each in get_close_matches(name, known, cutoff=_MIN_SIMILARITY)]
    if path == "ww" and name in _SYNONYMS:
        meant = [f"ww {_SYNONYMS[name]}"]
    elif path == "ww" and PurePath(name).suffix in _PROGRAM_SUFFIXES:
        meant = [f"ww run {name}"]
    return _error(f"no such command {name!r}", meant, f"{path} --help lists the commands")


def usage_error(problem: click.UsageError) -> CommandError:
    """Convert click's usage error, adding suggestions."""
    path = problem.ctx.command_path if problem.ctx else "ww"
    message, meant = problem.format_message(), list[str]()
    if isinstance(problem, click.MissingParameter):
        message = " ".join(message.split())  # click lists the choices one per line
        address = problem.ctx.params.get("serve") if problem.ctx else None
        if isinstance(address, str) and ":" not in address:
            message = (
                f"{message.removesuffix('.')}: --serve took {address!r} as its address; write {SERVE_EXAMPLE}"
            )
    if isinstance(problem, click.NoSuchOption):
        message, meant = f"no such option {problem.option_name!r}", list(problem.possibilities or ())
        if path == "ww run" and problem.option_name in _WASMTIME_OPTIONS:
            return _error(message, (), "for wasmtime's options, see docs/guides/run.md#coming-from-wasmtime")
    return _error(message, meant, f"{path} --help shows its usage")


def _error(message: str, meant: Iterable[str], help_: str) -> CommandError:
    offer = " or ".join(f"`{each}`" for each in meant)
    return CommandError(
        message, exit_code=ExitCode.USAGE, hint=f"did you mean {offer}? {help_}" if offer else help_
    )
