"""`ww secret`: values that the cluster stores encrypted for jobs, services and functions."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, Literal, TypeVar, Unpack

import click

from wetware.base.text import decode_text
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.connection_options import client_options, cluster_query
from wetware.cli.exit_codes import ExitCode
from wetware.cli.gateway.operator import ClientOptions, administer
from wetware.cli.removal import Removal
from wetware.cli.render import note
from wetware.cli.results import Block, SilentResult, Table

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.tokens.client import AccountSecrets
    from wetware.work.secrets import Secrets

__all__ = ["SecretNames", "ls", "rm", "secret", "set_"]

_T = TypeVar("_T")

_account_option: Final = click.option(
    "--account",
    metavar="ACCOUNT",
    help="Use the secrets of a token's account, by its peer id or name. Needs the grant gateway:admin.",
)


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "set": ("wetware.cli.work.secret", "set_", "Store a secret."),
        "ls": ("wetware.cli.work.secret", "ls", "List the names of secrets."),
        "rm": ("wetware.cli.work.secret", "rm", "Remove secrets."),
    }


@click.group(cls=_Commands, epilog="Example: ww secret set mail < token.txt")
def secret() -> None:
    """Manage encrypted values that jobs and services receive by name (docs/guides/secrets.md)."""


def _ask(
    request: Callable[[Secrets | AccountSecrets], Awaitable[_T]],
    account: str | None,
    options: ClientOptions,
    *,
    writes: bool,
) -> _T:
    """Run a request on the secrets of this account, or as an administrator on those of `account`."""
    if account is not None:
        return administer(options, lambda admin: request(admin.secrets(account)), writes=writes)

    async def send() -> _T:
        async with cluster_query(reconnect=True, writes=writes, **options) as client:
            return await request(client.secrets)

    return asyncio.run(send())


def _read_secret_value(name: str) -> str:
    if sys.stdin is not None and sys.stdin.isatty():
        return str(click.prompt(f"value of {name}", hide_input=True, err=True))
    content = b"" if sys.stdin is None else sys.stdin.buffer.read()
    return decode_text(content, "standard input").removesuffix("\n")


@click.command("set", short_help="Store a secret.", epilog="Example: ww secret set mail < token.txt")
@click.argument("name")
@_account_option
@client_options
@json_option
def set_(*, name: str, account: str | None, **options: Unpack[ClientOptions]) -> SilentResult:
    """Store standard input, without its final newline, as the secret NAME.

    On a terminal, prompt for the value.

    The value cannot be an argument, since other users can read command lines.
    """
    value = _read_secret_value(name)
    if not value:
        raise click.UsageError(f"the value of {name} is empty: give it on standard input")
    if value != value.strip():
        note(f"the value of {name} starts or ends with whitespace or an empty line, which is stored with it")
    _ask(lambda secrets: secrets.set(name, value), account, options, writes=True)
    return SilentResult()


@dataclass(frozen=True, slots=True)
class SecretNames:
    """The names of this account's secrets."""

    names: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if there are no secrets."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the secret names."""
        return [Table("secrets", ("name",), [(name,) for name in self.names])]

    def to_json(self) -> dict[str, object]:
        """Return the secret names as JSON."""
        return {"secrets": list(self.names)}


@click.command(short_help="List the names of secrets.", epilog="Example: ww secret ls")
@_account_option
@client_options
@json_option
def ls(*, account: str | None, **options: Unpack[ClientOptions]) -> SecretNames:
    """List the names of this account's secrets. No command shows a value."""
    return SecretNames(_ask(lambda secrets: secrets.names(), account, options, writes=False))


class RemovedSecrets(Removal):
    """The result of `ww secret rm`: the removed secrets, and the names that were not found."""

    JSON_KEY = "removed"


@click.command(short_help="Remove secrets.", epilog="Example: ww secret rm mail")
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@_account_option
@client_options
@json_option
def rm(*, names: tuple[str, ...], account: str | None, **options: Unpack[ClientOptions]) -> RemovedSecrets:
    """Remove secrets. Jobs and services that are already running keep the values that they received."""

    async def remove(secrets: Secrets | AccountSecrets) -> RemovedSecrets:
        existing = await secrets.names()
        found = [name for name in names if name in existing]
        for name in found:
            await secrets.remove(name)
        return RemovedSecrets(found, [name for name in names if name not in existing])

    return _ask(remove, account, options, writes=True)
