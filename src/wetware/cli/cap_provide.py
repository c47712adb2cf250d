"""`ww cap provide`: offer this machine's HTTP or TCP access to programs on the whole cluster.

Invariants:

1. SIGTERM, Ctrl-C and SIGHUP withdraw the capability from every node, and the exit code is 0. While the
   command is still looking for a node, they interrupt it like any other command.
2. If the entry node is lost, the command fails over to another node, and fails if there is none.
3. After a signal, the command names each node that did not confirm the withdrawal.
"""

from __future__ import annotations

import asyncio
import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.interrupts import interruptible
from wetware.cli.network import network_options, pop_network_options
from wetware.cli.results import SilentResult

if TYPE_CHECKING:
    from wetware.cli.interrupts import Interrupts
    from wetware.client.provider import Provider
    from wetware.cluster_client import ClusterClient

__all__ = ["ProvideResult", "provide"]

POLL_INTERVAL_SECONDS: Final = 1.0
"""How often to check the cluster for new nodes."""


@dataclass(frozen=True, slots=True)
class ProvideResult(SilentResult):
    """A capability that was provided until the command was stopped."""

    name: str
    output_stream: Literal["stdout", "stderr"] = "stderr"

    def to_json(self) -> dict[str, object]:
        """Return the name of the capability."""
        return {"name": self.name}


@click.command(
    short_help="Provide HTTP or TCP access to programs.",
    epilog="Example: ww cap provide web --http example.org",
)
@click.argument("name")
@network_options
@click.option("--replace", is_flag=True, help="Replace an existing provider of this name.")
@client_options
@json_option
def provide(*, name: str, replace: bool, **options: Any) -> ProvideResult:
    """Register a capability called NAME in every node's capability store, until Ctrl-C or SIGTERM.

    With --http the capability sends HTTP requests; with --connect it opens TCP connections. The traffic
    originates from this machine. Nodes that join later receive the capability too.
    """
    http, tcp = pop_network_options(options)
    if (http is None) == (tcp is None):
        raise click.UsageError("specify exactly one of --http HOST and --connect HOST:PORT")
    from wetware.client.provider import Provider

    provider = Provider(name, http or tcp, replace=replace)  # type: ignore[arg-type]  # exactly one is set
    asyncio.run(interruptible(lambda interrupts: _provide(provider, options, interrupts)))
    return ProvideResult(name)


async def _provide(provider: Provider, options: dict[str, Any], interrupts: Interrupts) -> None:
    interrupts.exit_timeout += options["timeout"]  # give the nodes time to release the capability
    stop = asyncio.Event()
    async with cluster_connection(reconnect=True, **options) as client:
        # Without a connection, the capability cannot be withdrawn, so cancel immediately.
        interrupts.on_first = lambda: interrupts.cancel() if client.connection.is_closed else stop.set()
        serving = asyncio.create_task(_provide_until_cancelled(provider, client, options["timeout"]))
        stopping = asyncio.create_task(stop.wait())
        try:
            await asyncio.wait({serving, stopping}, return_when=asyncio.FIRST_COMPLETED)
            if stop.is_set():
                serving.cancel()  # its next update would register the withdrawn capability again
                await provider.withdraw()
            else:
                await serving
        finally:
            serving.cancel()
            stopping.cancel()
            if interrupts.received is not None:
                _report_remaining_entries(provider)
            await asyncio.gather(serving, stopping, return_exceptions=True)


def _report_remaining_entries(provider: Provider) -> None:
    from wetware.cli.render import note

    for peer in sorted(provider.holders):
        note(
            f"{peer}: could not withdraw {provider.name!r}, so the node may list it as lost; "
            f"to delete it, run: ww cap rm {shlex.quote(provider.name)} --on {peer}"
        )


async def _provide_until_cancelled(provider: Provider, client: ClusterClient, timeout_seconds: float) -> None:
    """Provide the capability until cancelled, failing over between nodes."""
    from wetware.cli.render import note
    from wetware.client.remote import RemoteNode

    reporter, first = _StatusReporter(provider), None
    while True:
        records = await client.nodes()
        if first is None or first.session is not client.session:
            if first is not None:
                note(f"lost the connection to {first.name}; continuing through {client.node}")
            first = RemoteNode(client.session, timeout=timeout_seconds)
        servers = {record.peer: record.server for record in records}
        await provider.update(first, servers | {first.peer: client.session.local.server})
        reporter.report(len(servers))
        await asyncio.sleep(POLL_INTERVAL_SECONDS)


class _StatusReporter:
    """Logs status changes: which nodes have the capability, and why the other nodes lack it."""

    def __init__(self, provider: Provider) -> None:
        self._provider = provider
        self._reported: dict[str, str] = {}
        self._ever_accepted = False

    def report(self, nodes: int) -> None:
        """Log what changed since the last call.

        Raises:
            CommandError: every node has refused the capability, and none ever accepted it.
        """
        from wetware.cli.render import note

        provider = self._provider
        now = dict.fromkeys(provider.nodes, "") | provider.failed
        for peer, why in now.items():
            if self._reported.get(peer) != why:
                note(f"{peer}: {why}" if why else f"{peer}: has {provider.name}")
        self._reported = now
        self._ever_accepted = self._ever_accepted or bool(provider.nodes)
        if not self._ever_accepted and len(provider.failed) >= nodes:
            raise CommandError(
                f"could not register {provider.name!r} on any node: {next(iter(provider.failed.values()))}",
                hint="use --replace to replace an existing provider of this name",
            )
