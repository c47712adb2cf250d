"""`ww service`: run and manage replicated, long-running programs."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.admin.nodes import MIN_SHORT_NAME_LENGTH, PEER_ID_PREFIX
from wetware.cli.account_options import account_options
from wetware.cli.app import LazyGroup, json_option
from wetware.cli.completing import complete_service
from wetware.cli.connection_options import client_options, cluster_connection, where_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import (
    DURATION_TYPE,
    PROGRAM_TYPE,
    limit_arguments_from_options,
    limit_options,
)
from wetware.cli.removal import Removal
from wetware.cli.render import note
from wetware.cli.results import AbbreviatedCell, Block, Result, SilentResult, Table, Text
from wetware.cli.script_packages import bundle_script_packages
from wetware.cli.serving import pop_serving_options, serving_options
from wetware.cli.work.listing import list_work
from wetware.cli.work.options import no_fetch_option, pop_work_options, work_options
from wetware.spawn.options import Kind
from wetware.work.core.health import HEALTH_OPTIONS, READINESS_OPTIONS

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from click.shell_completion import CompletionItem

    from wetware.cluster_client import ClusterClient
    from wetware.work.services import CopyState, Service, ServiceState
    from wetware.work_methods import WorkMethods

__all__ = [
    "ServiceResult",
    "Services",
    "ls",
    "restart",
    "rm",
    "rollback",
    "run",
    "scale",
    "service",
    "update",
]

MAX_REPLICAS = 100


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "run": ("wetware.cli.work.service", "run", "Keep replicas of a program running."),
        "ls": ("wetware.cli.work.service", "ls", "List services, or the replicas of one."),
        "scale": ("wetware.cli.work.service", "scale", "Change the number of replicas."),
        "restart": ("wetware.cli.work.service", "restart", "Restart the replicas, one at a time."),
        "rollback": ("wetware.cli.work.service", "rollback", "Return to the previous version."),
        "update": ("wetware.cli.work.service", "update", "Replace the program, one replica at a time."),
        "logs": ("wetware.cli.work.service_logs", "logs", "Show the output of the replicas."),
        "rm": ("wetware.cli.work.service", "rm", "Stop and remove services."),
    }


@click.group(cls=_Commands, epilog="Example: ww service run web --replicas 3 app.py")
def service() -> None:
    """Run programs as replicated services that survive the loss of nodes (docs/guides/services.md)."""


name_argument = click.argument("name", shell_complete=complete_service)


class _NameFirstCommand(click.Command):
    """A command of the form `NAME [OPTIONS] FILE [ARGUMENTS]`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Rewrite a leading NAME as `--name NAME`, since click stops parsing options at an argument."""
        if args and not args[0].startswith("-"):
            args = ["--name", *args]
        return super().parse_args(ctx, args)

    @staticmethod
    def pop_name_and_file(given: dict[str, Any]) -> tuple[str, str]:
        """Pop and return the service's name and the program file. The program's arguments stay in `given`."""
        name, file = given.pop("name"), given.pop("file")
        if name is None:  # options came first
            if not given["arguments"]:
                raise click.UsageError("a service needs a name and a program: NAME FILE")
            name, (file, *given["arguments"]) = file, given["arguments"]
        return name, file


def _complete_name_or_file(
    ctx: click.Context, parameter: click.Parameter, prefix: str
) -> list[CompletionItem]:
    """Complete the first argument of a `_NameFirstCommand`, which is the name unless that was rewritten."""
    if ctx.params.get("name") is None:
        return complete_service(ctx, parameter, prefix)
    return parameter.type.shell_complete(ctx, parameter, prefix)


_name_option = click.option("--name", hidden=True, allow_from_autoenv=False)
_PROGRAM_OPTIONS = (
    where_option,
    work_options(Kind.SERVICE),
    click.option(
        "--max-surge",
        type=click.IntRange(0, 1),
        help="With 1, an update starts each new replica before it stops the old one.",
    ),
    partial(serving_options, tls=False),
    click.option("--health-path", metavar="PATH", help="A replica must answer GET PATH with 2xx or 3xx."),
    click.option("--health-interval", type=DURATION_TYPE, help="The time between checks; 5s by default."),
    click.option("--health-timeout", type=DURATION_TYPE, help="The timeout of a check; 5s by default."),
    click.option(
        "--healthy-after", type=int, help="Passes in a row that make a replica ready; 1 by default."
    ),
    click.option("--unhealthy-after", type=int, help="Failures in a row that restart it; 3 by default."),
    click.option("--health-host", metavar="NAME", help="The Host header of a check."),
    click.option("--start-timeout", type=DURATION_TYPE, help="The time to start; 60s by default."),
    click.option("--ready-after", type=DURATION_TYPE, help="How long a replica must run before it is ready."),
    click.option(
        "--drain", type=DURATION_TYPE, help="How long a replica keeps serving after it is taken out."
    ),
    click.option(
        "--grant",
        "granted",
        type=click.Choice(["executor", "cluster"]),
        help="Let each replica spawn children: on its own node, or on any node of the cluster.",
    ),
    click.option("--cap-store", is_flag=True, help="Let each replica register and look up names."),
    limit_options,
    no_fetch_option,
    click.option("--detach", "-d", is_flag=True, help="Do not wait until the replicas are ready."),
    client_options,
    json_option,
)


def _program_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that `run` and `update` share."""
    for option in reversed(_PROGRAM_OPTIONS):
        command = option(command)
    return command


@contextlib.asynccontextmanager
async def _service(name: str, options: Mapping[str, Any]) -> AsyncIterator[tuple[ClusterClient, Service]]:
    async with cluster_connection(reconnect=True, **options) as client:
        yield client, await client.service(name)


_CONNECTION_OPTIONS = ("peers", "ns", "cluster_key", "timeout")


def _service_state_json(state: ServiceState) -> dict[str, object]:
    return {**asdict(state), "ready": state.ready, "state": str(state)}


def _replica_row(copy: CopyState) -> tuple[str, ...]:
    pid, at, peer = copy.process.partition("@")
    short = f"{pid}{at}{peer.removeprefix(PEER_ID_PREFIX)[:MIN_SHORT_NAME_LENGTH]}"
    has_recovered = copy.state in ("ready", "stopping")
    end = f"{copy.why} ({copy.ends} in a row)" if copy.why and not has_recovered else copy.why
    state = f"{copy.state}: {copy.detail}" if copy.detail else copy.state
    return str(copy.number), state, AbbreviatedCell(copy.process, short), copy.address, end


@dataclass(frozen=True, slots=True)
class Services:
    """A list of services, or a list of the replicas of one service."""

    services: Sequence[ServiceState]
    copies: bool = False
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, regardless of the state of the services."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the table."""
        if not self.copies:
            rows = [
                (
                    f"{each.name} (actor class)" if each.is_actor_class else each.name,
                    f"{each.ready} of {each.wished}",
                    str(each),
                )
                for each in self.services
            ]
            return [Table("services", ("service", "replicas", "state"), rows)]
        copies = [_replica_row(copy) for each in self.services for copy in each.copies]
        return [Table("replicas", ("replica", "state", "process", "address", "last exit"), copies)]

    def to_json(self) -> dict[str, object]:
        """Return each service with its replicas."""
        return {
            "services": [{**asdict(each), "ready": each.ready, "state": str(each)} for each in self.services]
        }


@dataclass(frozen=True, slots=True)
class ServiceResult(SilentResult):
    """The state of a service that was started or changed."""

    state: ServiceState

    def output_blocks(self) -> Sequence[Block]:
        """Return the addresses at which the replicas serve HTTP, if any."""
        addresses = [copy.address for copy in self.state.copies if copy.address]
        return [Text("\n".join(addresses))] if addresses else []

    @property
    def output_stream(self) -> Literal["stdout", "stderr"]:
        """Always stdout, so that scripts can read the printed addresses."""
        return "stdout"

    def to_json(self) -> dict[str, object]:
        """Return the service with its replicas."""
        return _service_state_json(self.state)


async def _check_replacement(client: ClusterClient, name: str, file: str, app: str | None) -> None:
    """Refuse to stop a service's replica for a program that does not compile."""
    from wetware.cli.apply.compilation import check_program
    from wetware.work.access import ClientAccess
    from wetware.work.ownership import Part

    if await Part("service", name).read(ClientAccess(client)):
        await check_program(client, Path(file), app or "")


async def build_service_spec(client: ClusterClient, file: str, given: dict[str, Any]) -> dict[str, Any]:
    """Convert the options to the arguments of `Service.run` and `Service.update`."""
    path, fetch = Path(file), not given.pop("no_fetch")
    program = await asyncio.to_thread(bundle_script_packages, path, path.name) if fetch else path
    spec: dict[str, Any] = {
        "program": program,
        "fetch_packages": fetch,  # for a script, that was done above, with progress messages
        "where": given.pop("where"),
        "max_surge": given.pop("max_surge"),
        **{name: given.pop(name) for name in (*HEALTH_OPTIONS, *READINESS_OPTIONS, "drain")},
        "args": list(given.pop("arguments")),
        **await pop_work_options(client, given, Kind.SERVICE),
    }
    if granted := given.pop("granted"):
        spec["executor"] = granted == "executor" or granted
    if given.pop("cap_store"):
        spec["cap_store"] = True
    if (serve := pop_serving_options(given)) is not None:
        spec["serve"] = serve
    return {**spec, "limits": limit_arguments_from_options(given)}


def _change_and_wait(name: str, change: Callable[..., Any], given: dict[str, Any]) -> ServiceResult:
    """Change a service, and wait until its replicas are ready."""
    from wetware.cli.waiting import WaitIndicator
    from wetware.errors import RemoteError

    detach, options = given.pop("detach", False), {key: given.pop(key) for key in _CONNECTION_OPTIONS}

    async def run_operation() -> ServiceResult:
        async with _service(name, options) as (client, handle):
            await change(client, handle)
            if detach:
                return ServiceResult(await handle.state())
            with WaitIndicator() as waiting:
                waiting.begin(
                    f"waiting for the replicas of {name}; they start even if you stop waiting", after=1.0
                )
                try:
                    state = await handle.ready()
                except RemoteError as problem:
                    raise CommandError(
                        str(problem),
                        exit_code=ExitCode.FAILED,
                        hint=f"fix it with `ww service update {name} [OPTIONS] FILE`, repeating all "
                        f"options such as --serve; or remove it with `ww service rm {name}`",
                    ) from None
            if any(each.detail for each in state.replicas):
                note(f"{name}: {state}")
            return ServiceResult(state)

    return asyncio.run(run_operation())


@click.command(
    cls=_NameFirstCommand,
    context_settings={"allow_interspersed_args": False},
    options_metavar="NAME [OPTIONS]",
    short_help="Keep replicas of a program running.",
    epilog="Example: ww service run web --replicas 3 --serve 127.0.0.1:0 app.py",
)
@_name_option
@click.option(
    "--replicas", type=click.IntRange(0, MAX_REPLICAS), help="The number of replicas; 1 for a new service."
)
@click.argument("file", type=PROGRAM_TYPE)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@_program_options
def run(*, replicas: int | None, **given: Any) -> ServiceResult:
    """Create or update the service NAME, which runs FILE (.wasm, .wat, .py, or a folder) with ARGUMENTS.

    Its replicas are spread over the nodes, and run until `ww service rm`. A replica that exits or loses its
    node is restarted. Each gets its number in WW_COPY, and a fencing token in WW_FENCE.
    """
    name, file = _NameFirstCommand.pop_name_and_file(given)

    async def change(client: ClusterClient, handle: Service) -> None:
        await _check_replacement(client, name, file, given["app"])
        await handle.run(replicas=replicas, **await build_service_spec(client, file, given))

    return _change_and_wait(name, change, given)


@click.command(
    cls=_NameFirstCommand,
    context_settings={"allow_interspersed_args": False},
    options_metavar="NAME [OPTIONS]",
    short_help="Replace the program, one replica at a time.",
    epilog="Example: ww service update web --serve 127.0.0.1:0 app.py",
)
@_name_option
@click.argument("file", type=PROGRAM_TYPE, shell_complete=_complete_name_or_file)
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@_program_options
def update(**given: Any) -> ServiceResult:
    """Replace the program of service NAME with FILE, one replica at a time.

    Repeat all options: none is inherited from the previous version. If a new replica does not become ready,
    the update is rolled back.
    """
    name, file = _NameFirstCommand.pop_name_and_file(given)

    async def change(client: ClusterClient, handle: Service) -> None:
        await _check_replacement(client, name, file, given["app"])
        await handle.update(**await build_service_spec(client, file, given))

    return _change_and_wait(name, change, given)


@click.command(short_help="Restart the replicas, one at a time.", epilog="Example: ww service restart web")
@name_argument
@click.option("--detach", "-d", is_flag=True, help="Do not wait until the replicas are ready.")
@client_options
@json_option
def restart(*, name: str, **options: object) -> ServiceResult:
    """Replace the replicas of service NAME in a rolling update, with the same program and options.

    The new replicas get the current values of their secrets.
    """
    return _change_and_wait(name, lambda _client, handle: handle.restart(), options)


@click.command(short_help="Return to the previous version.", epilog="Example: ww service rollback web")
@name_argument
@click.option("--detach", "-d", is_flag=True, help="Do not wait until the replicas are ready.")
@client_options
@json_option
def rollback(*, name: str, **options: Any) -> ServiceResult:
    """Return service NAME to its previous program and options, one replica at a time.

    This also cancels an update in progress. After a complete rollback, a second one undoes the first.
    """

    async def change(_client: ClusterClient, handle: Service) -> None:
        previous = (await handle.state()).previous
        await handle.rollback()
        note(f"returning {name} to the program and options of version {previous}")

    return _change_and_wait(name, change, options)


@click.command(short_help="Change the number of replicas.", epilog="Example: ww service scale web 5")
@name_argument
@click.argument("copies", metavar="REPLICAS", type=click.IntRange(0, MAX_REPLICAS))
@client_options
@json_option
def scale(*, name: str, copies: int, **options: Any) -> ServiceResult:
    """Change the number of replicas of service NAME."""
    return _change_and_wait(name, lambda _client, handle: handle.scale(copies), options)


@click.command(short_help="List services, or the replicas of one.", epilog="Example: ww service ls web")
@click.argument("name", required=False, shell_complete=complete_service)
@account_options
@client_options
@json_option
def ls(*, name: str | None, **options: Any) -> Result:
    """List the services of this account, or the replicas of service NAME."""

    async def fetch(client: WorkMethods) -> Result:
        if name is None:
            return Services(await client.services())
        state = await (await client.service(name)).state()
        if state.trouble:
            note(f"{name} is at version {state.version}; {state.trouble}")
        return Services([state], copies=True)

    return list_work(fetch, options, service=name)


class RemovedServices(Removal):
    """The result of `ww service rm`: the removed services, and the names that were not found."""

    JSON_KEY = "removed"


@click.command(short_help="Stop and remove services.", epilog="Example: ww service rm web")
@click.argument("names", metavar="NAME...", nargs=-1, required=True, shell_complete=complete_service)
@client_options
@json_option
def rm(*, names: tuple[str, ...], **options: Any) -> RemovedServices:
    """Remove services, and stop all their replicas."""
    from wetware.errors import LocalError

    async def remove() -> RemovedServices:
        removed, missing = list[str](), list[str]()
        async with cluster_connection(reconnect=True, **options) as client:
            for name in names:
                handle = await client.service(name)
                try:
                    await handle.remove()
                except LocalError:
                    missing.append(name)
                else:
                    removed.append(name)
        return RemovedServices(removed, missing)

    return asyncio.run(remove())
