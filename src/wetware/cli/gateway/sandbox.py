"""`ww sandbox`: the kept sandboxes and named sessions of a cluster."""

from __future__ import annotations

import asyncio
import json
import time
from functools import partial
from typing import TYPE_CHECKING, ClassVar, TypeVar, Unpack

import click

from wetware.admin.command_error import CommandError
from wetware.base.units import format_duration, format_size
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.connection_options import client_options
from wetware.cli.exit_codes import ExitCode
from wetware.cli.gateway.operator import ClientOptions, Report, prefer_embedded_node
from wetware.cli.removal import Removal
from wetware.cli.results import Fields, Table
from wetware.kept.records import NoSandboxError, SandboxInfo

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.admin.health import ClusterHealth

__all__ = ["ls", "rm", "sandbox", "show"]

T = TypeVar("T")
_Row = dict[str, object]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "create": (f"{__name__}_use", "create", "Start a kept sandbox."),
        "exec": (f"{__name__}_use", "exec_", "Run a command in a kept sandbox."),
        "cp": (f"{__name__}_use", "cp", "Copy files into or out of a kept sandbox."),
        "forward": (f"{__name__}_use", "forward", "Reach a port of a kept sandbox."),
        "ls": (__name__, "ls", "List kept sandboxes."),
        "show": (__name__, "show", "Describe a kept sandbox."),
        "rm": (__name__, "rm", "Delete kept sandboxes."),
    }


@click.group(cls=_Commands, epilog="Example: ww sandbox ls")
def sandbox() -> None:
    """Manage kept sandboxes (docs/guides/kept-sandboxes.md). An operator sees those of all accounts."""


def _query(options: ClientOptions, request: Callable[[ClusterHealth], Awaitable[T]]) -> T:
    from wetware.admin.health import ClusterHealth
    from wetware.cli.fleet_connection import fleet

    async def send() -> T:
        async with fleet(**prefer_embedded_node(options)) as cluster:
            return await request(ClusterHealth(cluster))

    return asyncio.run(send())


def _describe(row: _Row) -> dict[str, str]:
    info = SandboxInfo.decode(json.dumps(row).encode())

    def moment(at: float) -> str:
        return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at)) if at else "never"

    age = max(0, round(time.time() - info.unsaved_since))
    return {
        **{name: str(row[name]) for name in ("id", "state", "node")},
        # A line break could forge a row.
        **{name: getattr(info, name).replace("\n", "\\n") for name in ("name", "key", "template")},
        "account": str(row["owner"] or "(you)"),
        "created": moment(info.created),
        "saved": moment(info.saved),
        "unsaved": format_duration(age) if info.unsaved_since else "",
        "save error": info.save_error,
        "expires": moment(info.next_end),
        "lifetime ends": moment(info.lifetime_ends),
        "on timeout": info.on_timeout if info.expires else "",
        "memory limit": format_size(info.memory) if info.memory else "",
        "metadata": " ".join(f"{key}={value}" for key, value in info.metadata.items()),
        "notice": info.notice,
    }


@click.command(short_help="List kept sandboxes.", epilog="Example: ww sandbox ls --account ada")
@click.option("--account", metavar="NAME", help="Only this account, by name or id. For operators.")
@client_options
@json_option
def ls(*, account: str | None, **options: Unpack[ClientOptions]) -> Report:
    """List kept sandboxes and named sessions, with the age of their unsaved changes."""
    from wetware.admin.accounts import find_account

    async def read(health: ClusterHealth) -> list[_Row]:
        scope = "" if account is None else (await find_account(health, account)).id
        rows: list[_Row] = []
        after = ""
        while page := (await health.list_work_page(kind="sandboxes after", account=scope, name=after))[
            "rows"
        ]:
            rows += page
            after = "{account}/{id}".format_map(page[-1])
        return rows

    rows = _query(options, read)
    columns = ("id", "name", "account", "template", "state", "node", "unsaved", "expires", "key")
    cells = [[each[column] for column in columns] for each in map(_describe, rows)]
    return Report(Table("sandboxes", columns, cells), {"sandboxes": rows})


@click.command(short_help="Describe a kept sandbox.", epilog="Example: ww sandbox show 20a08c5f219d6d2690c0")
@click.argument("sandbox_id", metavar="ID")
@client_options
@json_option
def show(*, sandbox_id: str, **options: Unpack[ClientOptions]) -> Report:
    """Describe a kept sandbox, without waking it."""
    from wetware.admin.sandboxes import find_sandbox

    if (row := _query(options, partial(find_sandbox, sandbox=sandbox_id))) is None:
        raise CommandError(
            f"{NoSandboxError.PREFIX}{sandbox_id!r}", exit_code=ExitCode.NOT_FOUND, hint="see `ww sandbox ls`"
        )
    return Report(Fields([each for each in _describe(row).items() if each[1]]), row)


class RemovedSandboxes(Removal):
    """The result of `ww sandbox rm`."""

    JSON_KEY = "removed"


@click.command(short_help="Delete kept sandboxes.", epilog="Example: ww sandbox rm 20a08c5f219d6d2690c0")
@click.argument("ids", metavar="ID...", nargs=-1, required=True)
@client_options
@json_option
def rm(*, ids: tuple[str, ...], **options: Unpack[ClientOptions]) -> RemovedSandboxes:
    """End kept sandboxes, and delete their variables and files."""
    from wetware.admin.sandboxes import find_sandbox, remove_sandbox

    async def remove(health: ClusterHealth) -> RemovedSandboxes:
        removed = []
        for each in ids:
            if (row := await find_sandbox(health, each)) is not None:
                await remove_sandbox(health, str(row["account"]), each)
                removed.append(each)
        return RemovedSandboxes(removed, [each for each in ids if each not in removed])

    return _query(options, remove)
