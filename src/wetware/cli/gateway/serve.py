"""`ww gateway`: serves sandboxes over HTTP. `gateway/` has the server and its routes."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from dataclasses import asdict
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from wetware.base.distribution.extras import extra_command
from wetware.cli.connection_options import (
    LISTEN_ADDRESS_TYPE,
    client_options,
)
from wetware.cli.gateway.operator import ClientOptions, is_namespace_given
from wetware.cli.gateway.plan import Plan, automatic_process_count
from wetware.cli.network import network_options, pop_network_options
from wetware.cli.node_options import NodeOptions, node_options
from wetware.cli.options import DURATION_TYPE, SIZE_TYPE, TextParamType
from wetware.cli.render import note
from wetware.cli.results import SilentResult
from wetware.cli.service_manager import notify_service_manager
from wetware.cluster.environment import EMBEDDED_NAMESPACE
from wetware.errors import LocalError
from wetware.gateway.settings import Settings

if TYPE_CHECKING:
    import signal
    from collections.abc import Awaitable, Callable, Collection, Iterator

    from wetware.gateway.endpoint import Endpoint

    _Started = tuple[Endpoint, str, Callable[[], Awaitable[str]]]
    """A gateway's address, its new token if it has one, and a function that returns its metrics."""

__all__ = ["gateway"]

_DEFAULTS: Final = Settings()
_FILE: Final = click.Path(path_type=Path, exists=True, dir_okay=False)
_MAX_PROCESSES: Final = 256


class _ProcessCountType(TextParamType):
    name = "N|auto"

    def read(self, text: str) -> int:
        """Return the number of processes; 0 for `auto`, which depends on other options."""
        if text == "auto":
            return 0
        if text not in map(str, range(1, _MAX_PROCESSES + 1)):
            raise ValueError(f"{text!r:.40} is not a number from 1 to {_MAX_PROCESSES}, or `auto`")
        return int(text)


@click.command(short_help="Serve sandboxes over HTTP.", epilog="Example: ww gateway")
@click.option(
    "--listen",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST:PORT",
    default=_DEFAULTS.listen,
    show_default=True,
    help="The address to listen on. Beyond loopback, it needs TLS or --behind-proxy.",
)
@click.option(
    "--processes",
    type=_ProcessCountType(),
    metavar="N|auto",
    default="1",
    show_default=True,
    help="Serve with this many processes, each with an embedded node; `auto` is one for two CPUs.",
)
@click.option("--cluster", is_flag=True, help="Use the nodes on this machine instead of an embedded one.")
@click.option(
    "--data",
    type=click.Path(path_type=Path),
    help="The embedded node's directory; by default `gateway` in the data directory.",
)
@click.option(
    "--installable",
    multiple=True,
    metavar="PACKAGE",
    help="A package that pip may add in the built-in templates, or * for any. Repeatable.",
)
@click.option(
    "--public-ports", is_flag=True, help="Serve the ports of the built-in templates without a token."
)
@click.option("--no-token", is_flag=True, help="Do not create or replace the embedded node's token.")
@click.option("--tls-cert", type=_FILE, help="The certificate chain, as a PEM file.")
@click.option("--tls-key", type=_FILE, help="The certificate's private key, as a PEM file.")
@click.option("--behind-proxy", is_flag=True, help="Allow plain HTTP beyond loopback: a proxy provides TLS.")
@click.option("--domain", default="", metavar="NAME", help="Route by host name, for clients' E2B_DOMAIN.")
@click.option("--allow-host", multiple=True, metavar="NAME", help="Also accept this Host. Repeatable.")
@click.option("--allow-origin", multiple=True, metavar="URL", help="Accept this web origin. Repeatable.")
@click.option("--max-body", type=SIZE_TYPE, help="Maximum size of a request; by default 4MiB.")
@click.option("--max-upload", type=SIZE_TYPE, help="Maximum size of an upload; by default 64MiB.")
@click.option("--max-requests", type=click.IntRange(1), help="Maximum requests in progress; by default 1024.")
@click.option("--max-connections", type=click.IntRange(1), help="Maximum connections; by default 4096.")
@click.option("--rate", type=click.IntRange(1), help="Requests per second of one token; by default 2000.")
@click.option(
    "--queue-timeout",
    type=DURATION_TYPE,
    help="For trainers: /run_code waits this long for capacity, and then gets 504 instead of 429 or 503.",
)
@click.option(
    "--access-log",
    type=click.Path(path_type=Path, dir_okay=False, readable=False),
    help="Append a line of JSON for each request to this file, with the account and without any token.",
)
@click.option(
    "--metrics",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST:PORT",
    help="Serve Prometheus metrics at this address, without authentication.",
)
@node_options
@network_options
@client_options
def gateway(
    *,
    cluster: bool,
    data: Path | None,
    installable: tuple[str, ...],
    public_ports: bool,
    no_token: bool,
    processes: int,
    metrics: str | None,
    **options: Any,
) -> SilentResult:
    """Serve sandboxes to clients of E2B, MCP and SandboxFusion, until Ctrl-C (docs/guides/gateway.md).

    By default, start an embedded node, create a token, and print the environment variables for clients. The
    options from --meta to --connect apply to that node, as for `ww start`. Only templates that have
    `network = true` get its network.

    With --peer or --cluster, the gateway is a client of a cluster, and keeps no state.
    """
    if not all(map(find_spec, ("fastapi", "mcp", "python_multipart", "uvicorn"))):
        raise LocalError(f"ww gateway requires the extra `gateway`: {extra_command('gateway')}")
    node = NodeOptions.pop_from(options)
    processes = processes or (1 if node.volumes or node.policy else automatic_process_count(node.max_memory))
    given = dict(options)
    pop_network_options(options)
    network = {name: value for name, value in given.items() if name not in options}
    client = ClientOptions(
        peers=options.pop("peers"),
        ns=options.pop("ns"),
        cluster_key=options.pop("cluster_key"),
        timeout=options.pop("timeout"),
    )
    if not cluster and not client["peers"]:
        from wetware.cluster.keys.key_paths import data_path

        client["ns"] = client["ns"] if is_namespace_given() else EMBEDDED_NAMESPACE
        data = data or data_path() / "gateway"
        for flag in _given(["cluster_key", "timeout"]):
            note(f"{flag} has no effect: it is for a client of a cluster, with --peer or --cluster")
        if processes > 1:  # a node locks its volumes, and a policy cannot name nodes without a lasting id
            _refuse(["volumes", "policy"], "needs --processes 1: for more, use `ww start` and --cluster")
    elif installable:
        raise click.UsageError(
            "--installable is for the embedded node: in a cluster, store a template that has `installable`, "
            "with `ww template set default FILE`"
        )
    else:
        _refuse(["public_ports"], "is for the embedded node: in a cluster, set `public_ports` in a template")
        _refuse(["data", *asdict(node), *network], "is for the embedded node: give it to `ww start`")
    plan = Plan(
        settings=Settings(**{name: value for name, value in options.items() if value is not None}),
        processes=processes,
        client=client,
        data=data,
        node=node,
        network=network,
        with_token=not no_token,
        with_metrics=metrics is not None,
        installable=installable,
        public_ports=public_ports,
    )
    asyncio.run(_serve(plan, metrics))
    return SilentResult()


def _refuse(names: Collection[str], problem: str) -> None:
    for flag in _given(names):
        raise click.UsageError(f"{flag} {problem}")


def _given(names: Collection[str]) -> Iterator[str]:
    """Yield the flags of those options that are set, unless by a variable that all commands share."""
    context, sources = click.get_current_context(), click.core.ParameterSource
    for option in context.command.params:
        source = context.get_parameter_source(option.name or "")
        is_set = source is sources.COMMANDLINE or (source is sources.ENVIRONMENT and not option.envvar)
        if is_set and option.name in names:
            yield option.opts[0]


async def _serve(plan: Plan, metrics: str | None) -> None:
    from wetware.cli.loop_errors import LoopErrorHandler, raise_open_file_limit

    asyncio.get_running_loop().set_exception_handler(LoopErrorHandler(note, raise_open_file_limit()))
    stop: asyncio.Future[signal.Signals] = asyncio.get_running_loop().create_future()
    async with contextlib.AsyncExitStack() as stack:
        endpoint, token, gather = await (_start_one if plan.processes == 1 else _start_several)(
            stack, plan, stop
        )
        if stop.done():
            return
        if metrics is not None:
            from wetware.cli.metrics import plain_metrics_server
            from wetware.cluster.net.addresses import Address, parse_address

            address = parse_address(metrics, default_port=0)
            exporter = await stack.enter_async_context(plain_metrics_server(address, gather))
            note(f"serving metrics at http://{Address(address.host, exporter.port)}/metrics")
        advice = "clients need these variables:" if token else "create tokens with `ww token create NAME`"
        note(f"the gateway listens at {endpoint.url} until Ctrl-C; {advice}")
        if token:
            for name, value in endpoint.client_environment(token).items():
                click.echo(f"export {name}={shlex.quote(value)}")
        notify_service_manager("READY=1", f"STATUS=listens at {endpoint.url}")
        await stop
        notify_service_manager("STOPPING=1")


async def _start_one(
    stack: contextlib.AsyncExitStack, plan: Plan, stop: asyncio.Future[signal.Signals]
) -> _Started:
    from wetware.cli.start import handle_signals
    from wetware.cluster.environment import GRACE_SECONDS
    from wetware.gateway.endpoint import SHUTDOWN_SECONDS
    from wetware.gateway.server import HttpGateway

    server = stack.enter_context(contextlib.closing(HttpGateway(plan.settings)))
    stack.enter_context(handle_signals(stop, SHUTDOWN_SECONDS + GRACE_SECONDS))
    running = await stack.enter_async_context(plan.backend())
    await stack.enter_async_context(server.serving(running.backend))
    return server, running.token, partial(running.metrics, server)


async def _start_several(
    stack: contextlib.AsyncExitStack, plan: Plan, stop: asyncio.Future[signal.Signals]
) -> _Started:
    from wetware.cli.gateway.supervisor import Supervisor
    from wetware.gateway.endpoint import Endpoint

    endpoint = stack.enter_context(contextlib.closing(Endpoint(plan.settings)))
    supervisor = Supervisor(plan, endpoint, stop)
    token = await stack.enter_async_context(supervisor.running())
    for line in () if stop.done() else plan.describe_division():
        note(line)
    return endpoint, token, supervisor.metrics
