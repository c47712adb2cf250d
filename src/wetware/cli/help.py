"""`ww help`: show the same text as a command's `--help`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

import click
from click.shell_completion import CompletionItem

from wetware.cli.results import Block, Text

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["Help", "help_"]


@dataclass(frozen=True, slots=True)
class Help:
    """The help of one command."""

    text: str
    exit_code: int = 0
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the help text for display."""
        return [Text(self.text)]

    def to_json(self) -> dict[str, object]:
        """Return the help text as JSON."""
        return {"help": self.text}


def _complete(ctx: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    """Return the completions for a subcommand name that starts with `prefix`."""
    context = _context(ctx.find_root(), ctx.params.get("command") or ())
    group = context.command
    if not isinstance(group, click.Group):
        return []
    return [CompletionItem(name) for name in group.list_commands(context) if name.startswith(prefix)]


def _context(context: click.Context, names: Sequence[str]) -> click.Context:
    """Return the click context of the command with this path.

    Raises:
        CommandError: the command does not exist.
    """
    for name in names:
        group = context.command
        command = group.get_command(context, name) if isinstance(group, click.Group) else None
        if command is None:
            from wetware.cli.suggestions import unknown_command_error

            known = group.list_commands(context) if isinstance(group, click.Group) else ()
            raise unknown_command_error(name, context.command_path, known)
        context = click.Context(command, parent=context, info_name=name)
    return context


@click.command("help", short_help="Show the help of a command.", epilog="Example: ww help cluster run")
@click.argument("command", nargs=-1, shell_complete=_complete)
@click.pass_context
def help_(ctx: click.Context, command: tuple[str, ...]) -> Help:
    """Show the help of COMMAND, or list the commands if none is given."""
    return Help(_context(ctx.find_root(), command).get_help())
