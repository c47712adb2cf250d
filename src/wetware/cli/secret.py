"""`ww secret`: values that the cluster keeps encrypted for jobs, services and functions."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.base.text import decoded
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.joining import client_options, connected
from wetware.cli.removal import Removal
from wetware.cli.results import Block, Silent, Table

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["Names", "ls", "rm", "secret", "set_"]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "set": ("wetware.cli.secret", "set_", "Keep a secret."),
        "ls": ("wetware.cli.secret", "ls", "List the names of secrets."),
        "rm": ("wetware.cli.secret", "rm", "Remove secrets."),
    }


@click.group(cls=_Commands, epilog="Example: ww secret set mail < token.txt")
def secret() -> None:
    """Values that the cluster keeps encrypted, and gives to jobs and services by name (docs/secrets.md)."""


def _value(name: str) -> str:
    if sys.stdin is not None and sys.stdin.isatty():
        return str(click.prompt(f"value of {name}", hide_input=True, err=True))
    content = b"" if sys.stdin is None else sys.stdin.buffer.read()
    return decoded(content, "standard input").removesuffix("\n")


@click.command("set", short_help="Keep a secret.", epilog="Example: ww secret set mail < token.txt")
@click.argument("name")
@client_options
@json_option
def set_(*, name: str, **options: Any) -> Silent:
    """Keep what stdin has, without its last end of line, as the secret NAME; a terminal is asked for it.

    The value is no argument, since other users can read command lines.
    """
    value = _value(name)
    if not value:
        raise click.UsageError(f"the value of {name} is empty: give it on standard input")

    async def keep() -> None:
        async with connected(reconnect=True, **options) as client:
            await client.secrets.set(name, value)

    asyncio.run(keep())
    return Silent()


@dataclass(frozen=True, slots=True)
class Names:
    """The names of this account's secrets."""

    names: Sequence[str]
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0, also without a secret."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the table."""
        return [Table("secrets", ("name",), [(name,) for name in self.names])]

    def to_json(self) -> dict[str, object]:
        """Return the names."""
        return {"secrets": list(self.names)}


@click.command(short_help="List the names of secrets.", epilog="Example: ww secret ls")
@client_options
@json_option
def ls(**options: Any) -> Names:
    """List the names of this account's secrets. No command shows a value."""

    async def ask() -> Names:
        async with connected(reconnect=True, **options) as client:
            return Names(await client.secrets.names())

    return asyncio.run(ask())


class Removed(Removal):
    """Secrets that were removed, and those that did not exist."""

    KEY = "removed"


@click.command(short_help="Remove secrets.", epilog="Example: ww secret rm mail")
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@client_options
@json_option
def rm(*, names: tuple[str, ...], **options: Any) -> Removed:
    """Remove secrets. What runs keeps the values that it has."""

    async def remove() -> Removed:
        async with connected(reconnect=True, **options) as client:
            there = await client.secrets.names()
            found = [name for name in names if name in there]
            for name in found:
                await client.secrets.remove(name)
            return Removed(found, [name for name in names if name not in there])

    return asyncio.run(remove())
