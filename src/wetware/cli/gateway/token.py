"""`ww token`: the credentials of the gateway's clients."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, ClassVar, Unpack

import click

from wetware.cli.app import LazyGroup, json_option
from wetware.cli.connection_options import client_options
from wetware.cli.gateway.operator import ClientOptions, Report, administer
from wetware.cli.removal import Removal
from wetware.cli.render import note
from wetware.cli.results import Table, Text

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.tokens.client import NewToken, TokenAdmin

__all__ = ["create", "ls", "revoke", "token"]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "create": (__name__, "create", "Create a token, and print it."),
        "ls": (__name__, "ls", "List tokens."),
        "revoke": (__name__, "revoke", "Revoke tokens."),
    }


@click.group(cls=_Commands, epilog="Example: ww token create backend")
def token() -> None:
    """Manage the tokens of the HTTP gateway (docs/guides/gateway.md)."""


@click.command(short_help="Create a token, and print it.", epilog="Example: ww token create backend")
@click.argument("name")
@click.option(
    "--account",
    metavar="ACCOUNT",
    help="The account as which it acts: a peer id, or a name in the policy. By default a new account.",
)
@client_options
@json_option
def create(*, name: str, account: str | None, **options: Unpack[ClientOptions]) -> Report:
    """Create a token with the label NAME, and print it. Only its hash is stored."""

    async def send(admin: TokenAdmin) -> NewToken:
        if not account and (others := [each.account for each in await admin.tokens() if each.name == name]):
            note(
                f"this token will not see the sandboxes of the other token named {name}: to replace that "
                f"one, pass --account {others[0]}"
            )
        return await admin.create_token(name, account or "")

    made = administer(options, send)
    note(f"the token {made.id} acts as the account {made.account}, and cannot be shown again")
    fields: dict[str, object] = {"id": made.id, "name": name, "account": made.account, "token": made.secret}
    return Report(Text(made.secret), fields)


@click.command(short_help="List tokens.", epilog="Example: ww token ls")
@client_options
@json_option
def ls(**options: Unpack[ClientOptions]) -> Report:
    """List the tokens of all accounts, without their secrets."""
    tokens = administer(options, lambda admin: admin.tokens(), writes=False)
    columns = ("id", "name", "account", "created")
    rows = [
        (each.id, each.name, each.account, time.strftime("%Y-%m-%d %H:%M", time.localtime(each.created)))
        for each in tokens
    ]
    listed = [{column: getattr(each, column) for column in columns} for each in tokens]
    return Report(Table("tokens", columns, rows), {"tokens": listed})


class RevokedTokens(Removal):
    """The result of `ww token revoke`."""

    JSON_KEY = "revoked"


@click.command(short_help="Revoke tokens.", epilog="Example: ww token revoke backend")
@click.argument("names", metavar="TOKEN...", nargs=-1, required=True)
@client_options
@json_option
def revoke(*, names: tuple[str, ...], **options: Unpack[ClientOptions]) -> RevokedTokens:
    """Revoke every token with one of these ids or names. Their open requests end within 5 seconds."""

    async def send(admin: TokenAdmin) -> RevokedTokens:
        found = [each for each in await admin.tokens() if each.id in names or each.name in names]
        for each in found:
            await admin.revoke(each.id)
        known = {name for each in found for name in (each.id, each.name)}
        return RevokedTokens([each.id for each in found], [name for name in names if name not in known])

    return administer(options, send)
