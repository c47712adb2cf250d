"""`ww service`: programs of which the cluster keeps so many copies running."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.cli.app import LazyGroup, json_option
from wetware.cli.command_error import CommandError
from wetware.cli.durable_capabilities import capabilities_given, capability_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.joining import client_options, connected
from wetware.cli.network import headers_by_host
from wetware.cli.nodes import COMMON, SHORTEST, where_option
from wetware.cli.options import (
    GRANT,
    PROGRAM,
    VOLUME,
    environment_given,
    environment_options,
    limit_options,
    limits_of,
)
from wetware.cli.removal import Removal
from wetware.cli.results import Block, Shortened, Silent, Table, Text
from wetware.cli.script_packages import with_packages
from wetware.cli.serving import serving_given, serving_options

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from wetware.cluster_client import ClusterClient
    from wetware.work.services import CopyState, Service, ServiceState

__all__ = ["Output", "Services", "Started", "logs", "ls", "rm", "run", "scale", "service", "update"]

MOST = 100
KEPT = 1 << 20
"""Bytes of each stream that are shown, which is what nodes keep."""


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "run": ("wetware.cli.service", "run", "Keep copies of a program running."),
        "ls": ("wetware.cli.service", "ls", "List services, or the copies of one."),
        "scale": ("wetware.cli.service", "scale", "Change the number of copies."),
        "update": ("wetware.cli.service", "update", "Replace the program, one copy after the other."),
        "logs": ("wetware.cli.service", "logs", "Show what the copies have written."),
        "rm": ("wetware.cli.service", "rm", "End services."),
    }


@click.group(cls=_Commands, epilog="Example: ww service run web --replicas 3 app.py")
def service() -> None:
    """Programs that the cluster keeps running, whichever of its nodes are there (docs/services.md)."""


name_argument = click.argument("name")


class _Named(click.Command):
    """A command with a name before its options, after which a program and its own arguments come."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Read the arguments. The parser reads no options after the first argument: that is the program."""
        if args and not args[0].startswith("-"):
            args = ["--name", *args]
        return super().parse_args(ctx, args)

    @staticmethod
    def named(given: dict[str, Any]) -> tuple[str, str]:
        """The name and the program's file; the program's arguments stay in `given`."""
        name, file = given.pop("name"), given.pop("file")
        if name is None:  # options came first
            if not given["arguments"]:
                raise click.UsageError("a service has a name and a program: NAME FILE")
            name, (file, *given["arguments"]) = file, given["arguments"]
        return name, file


_name_option = click.option("--name", hidden=True, allow_from_autoenv=False)
_GIVEN = (
    where_option,
    environment_options,
    click.option(
        "--dir",
        "directories",
        type=GRANT,
        metavar="HOST[:GUEST]",
        multiple=True,
        help="Send a directory of this machine along, to be read only. Repeatable.",
    ),
    click.option(
        "--volume",
        "volumes",
        type=VOLUME,
        metavar="VOLUME[:GUEST]",
        multiple=True,
        help="Give a directory that each node has as a volume. Repeatable.",
    ),
    click.option("--network", is_flag=True, help="Give the HTTP and connections that its node grants you."),
    click.option(
        "--secret",
        "secrets",
        metavar="VARIABLE=NAME",
        multiple=True,
        help="Set an environment variable to the value of a secret (`ww secret`). Repeatable.",
    ),
    click.option(
        "--http-secret",
        metavar="HEADER=NAME@HOST",
        multiple=True,
        help="With --network: send HOST a header that no copy sees, with the value of a secret. Repeatable.",
    ),
    capability_option,
    click.option(
        "--max-surge",
        type=click.IntRange(0, 1),
        help="1: a new replica is ready before an update stops the old one.",
    ),
    serving_options,
    click.option("--isolated", is_flag=True, help="Run each copy in an operating-system process of its own."),
    limit_options,
    click.option(
        "--no-fetch",
        is_flag=True,
        help="Do not fetch the packages that the head of a Python file names (# /// script).",
    ),
    click.option("--detach", "-d", is_flag=True, help="Do not wait until the copies are ready."),
    client_options,
    json_option,
)


def _given(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add what `run` and `update` say of a program."""
    for option in reversed(_GIVEN):
        command = option(command)
    return command


@contextlib.asynccontextmanager
async def _service(name: str, options: Mapping[str, Any]) -> AsyncIterator[tuple[ClusterClient, Service]]:
    async with connected(reconnect=True, **options) as client:
        yield client, await client.service(name)


_REACH = ("peers", "ns", "cluster_key", "timeout")


def _json(state: ServiceState) -> dict[str, object]:
    return {**asdict(state), "ready": state.ready, "state": str(state)}


def _row(copy: CopyState) -> tuple[str, ...]:
    pid, at, peer = copy.process.partition("@")
    short = f"{pid}{at}{peer.removeprefix(COMMON)[:SHORTEST]}"
    end = f"{copy.why} ({copy.ends} in a row)" if copy.why and copy.state != "ready" else copy.why
    return str(copy.number), copy.state, Shortened(copy.process, short), copy.address, end


@dataclass(frozen=True, slots=True)
class Services:
    """Services, or the copies of one."""

    services: Sequence[ServiceState]
    copies: bool = False
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0, in whatever state they are."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the table."""
        if not self.copies:
            rows = [(each.name, f"{each.ready} of {each.wished}", str(each)) for each in self.services]
            return [Table("services", ("service", "copies", "state"), rows)]
        copies = [_row(copy) for each in self.services for copy in each.copies]
        return [Table("copies", ("copy", "state", "process", "address", "last end"), copies)]

    def to_json(self) -> dict[str, object]:
        """Return each service with its copies."""
        return {
            "services": [{**asdict(each), "ready": each.ready, "state": str(each)} for each in self.services]
        }


@dataclass(frozen=True, slots=True)
class Started(Silent):
    """The state of a service that was started or changed."""

    state: ServiceState

    def blocks(self) -> Sequence[Block]:
        """Return where it answers requests, if it does."""
        addresses = [copy.address for copy in self.state.copies if copy.address]
        return [Text("\n".join(addresses))] if addresses else []

    @property
    def stream(self) -> Literal["stdout", "stderr"]:
        """The stream of the addresses."""
        return "stdout"

    def to_json(self) -> dict[str, object]:
        """Return the service with its copies."""
        return _json(self.state)


async def _program(client: ClusterClient, file: str, given: dict[str, Any]) -> dict[str, Any]:
    """The arguments of `Service.run` and `update` that the options stand for."""
    from wetware.services.blobs.client import Blobs
    from wetware.work.access import ClientAccess

    path = Path(file)
    program = path if given.pop("no_fetch") else await asyncio.to_thread(with_packages, path, path.name)
    access, dirs = ClientAccess(client), dict[str, Any]()
    for volume in given.pop("volumes"):
        if volume.inside or volume.writable:
            raise click.UsageError("a service is given whole volumes, to be read: --volume VOLUME[:GUEST]")
        dirs[volume.guest] = volume.volume
    for grant in given.pop("directories"):
        if grant.writable:
            raise click.UsageError("a directory that is sent along can only be read")
        dirs[grant.guest] = await access.blobs(partial(Blobs.put, content=grant.host, pin=False))
    spec: dict[str, Any] = {
        "program": program,
        "where": given.pop("where"),
        "max_surge": given.pop("max_surge"),
        **await capabilities_given(client, given.pop("capability")),
        "args": list(given.pop("arguments")),
        "env": environment_given(given),
        "dirs": dirs,
        "network": given.pop("network"),
        "isolation": "process" if given.pop("isolated") else "shared",
    }
    if secrets := given.pop("secrets"):
        if not all("=" in text for text in secrets):
            raise click.UsageError("--secret takes VARIABLE=NAME, such as MAIL_TOKEN=mail")
        spec["secrets"] = dict(text.split("=", 1) for text in secrets)
    if headers := given.pop("http_secret"):
        spec["secret_headers"] = headers_by_host(headers, "NAME")
    if (serve := serving_given(given)) is not None:
        spec["serve"] = serve
    return {**spec, "limits": limits_of(given)}


def _changed(name: str, change: Callable[..., Any], given: dict[str, Any]) -> Started:
    """Change a service, and wait until its copies are ready."""
    from wetware.cli.waiting import Waiting
    from wetware.errors import RemoteError

    detach, options = given.pop("detach", False), {key: given.pop(key) for key in _REACH}

    async def do() -> Started:
        async with _service(name, options) as (client, wanted):
            await change(client, wanted)
            if detach:
                return Started(await wanted.state())
            with Waiting() as waiting:
                waiting.begin(f"waiting for the copies of {name}, which start in any case", after=1.0)
                try:
                    return Started(await wanted.ready())
                except RemoteError as problem:
                    raise CommandError(
                        str(problem),
                        exit_code=ExitCode.FAILED,
                        hint=f"`ww service update {name} FILE` replaces it, `ww service rm {name}` ends it",
                    ) from None

    return asyncio.run(do())


@click.command(
    cls=_Named,
    context_settings={"allow_interspersed_args": False},
    options_metavar="NAME [OPTIONS]",
    short_help="Keep copies of a program running.",
    epilog="Example: ww service run web --replicas 3 --serve 127.0.0.1:0 app.py",
)
@_name_option
@click.option("--replicas", type=click.IntRange(0, MOST), help="The number of replicas; 1 for a new service.")
@click.argument("file", type=PROGRAM)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@_given
def run(*, replicas: int | None, **given: Any) -> Started:
    """Keep copies of FILE (.wasm, .wat, .py, or a folder) running as service NAME, with ARGUMENTS.

    They run on as many nodes as there are, until `ww service rm`. One that ends, or whose node is lost, is
    started again. Each finds its number as WW_COPY, and the number of its run, which grows, as WW_FENCE.
    """
    name, file = _Named.named(given)

    async def change(client: ClusterClient, wanted: Service) -> None:
        await wanted.run(replicas=replicas, **await _program(client, file, given))

    return _changed(name, change, given)


@click.command(
    cls=_Named,
    context_settings={"allow_interspersed_args": False},
    options_metavar="NAME [OPTIONS]",
    short_help="Replace the program, one copy after the other.",
    epilog="Example: ww service update web --serve 127.0.0.1:0 app.py",
)
@_name_option
@click.argument("file", type=PROGRAM)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@_given
def update(**given: Any) -> Started:
    """Replace the program of service NAME by FILE, one copy after the other.

    All options are given anew. Where a new copy does not become ready, the service goes back to what it was.
    """
    name, file = _Named.named(given)

    async def change(client: ClusterClient, wanted: Service) -> None:
        await wanted.update(**await _program(client, file, given))

    return _changed(name, change, given)


@click.command(short_help="Change the number of copies.", epilog="Example: ww service scale web 5")
@name_argument
@click.argument("copies", type=click.IntRange(0, MOST))
@client_options
@json_option
def scale(*, name: str, copies: int, **options: Any) -> Started:
    """Change the number of copies of service NAME."""
    return _changed(name, lambda _client, wanted: wanted.scale(copies), options)


@click.command(short_help="List services, or the copies of one.", epilog="Example: ww service ls web")
@click.argument("name", required=False)
@client_options
@json_option
def ls(*, name: str | None, **options: Any) -> Services:
    """List the services of this account, or the copies of service NAME."""

    async def ask() -> Services:
        async with connected(reconnect=True, **options) as client:
            if name is None:
                return Services(await client.services())
            return Services([await (await client.service(name)).state()], copies=True)

    return asyncio.run(ask())


@dataclass(frozen=True, slots=True)
class Output:
    """The output of copies, by their numbers."""

    texts: Mapping[int, str]
    stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0, also without output."""
        return ExitCode.OK

    def blocks(self) -> Sequence[Block]:
        """Return the lines, each with the number of its copy if there are several."""
        several = len(self.texts) > 1
        lines = [
            f"{number}: {line}" if several else line
            for number, text in self.texts.items()
            for line in text.splitlines()
        ]
        return [Text("\n".join(lines))] if lines else []

    def to_json(self) -> dict[str, object]:
        """Return the output of each copy."""
        return {"copies": {str(number): text for number, text in self.texts.items()}}


@click.command(short_help="Show what the copies have written.", epilog="Example: ww service logs web")
@name_argument
@click.option("--copy", type=click.IntRange(0, MOST), help="Only that of this copy.")
@client_options
@json_option
def logs(*, name: str, copy: int | None, **options: Any) -> Output:
    """Show what the copies of service NAME have written, or have written last before they ended.

    `ww logs --follow PID@NODE` follows one of them; `ww service ls NAME` shows their processes.
    """

    async def ask() -> Output:
        async with _service(name, options) as (client, wanted):
            copies = [each for each in (await wanted.state()).copies if copy in (None, each.number)]
            return Output({each.number: await _written(client, each) for each in copies})

    return asyncio.run(ask())


async def _written(client: ClusterClient, copy: CopyState) -> str:
    from wetware.errors import WetwareError
    from wetware.work.node.last_output import last_output

    if copy.process:
        with contextlib.suppress(WetwareError):  # it has ended meanwhile
            return await last_output(await client.process(copy.process), KEPT)
    return copy.said


class Removed(Removal):
    """Services that have ended, and those that did not exist."""

    KEY = "removed"


@click.command(short_help="End services.", epilog="Example: ww service rm web")
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@client_options
@json_option
def rm(*, names: tuple[str, ...], **options: Any) -> Removed:
    """End services, with all of their copies."""
    from wetware.errors import LocalError

    async def remove() -> Removed:
        removed, missing = list[str](), list[str]()
        async with connected(reconnect=True, **options) as client:
            for name in names:
                wanted = await client.service(name)
                try:
                    await wanted.remove()
                except LocalError:
                    missing.append(name)
                else:
                    removed.append(name)
        return Removed(removed, missing)

    return asyncio.run(remove())
