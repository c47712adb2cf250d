"""`ww cap provide`: HTTP or connections of this machine, for the programs of a whole cluster.

Rules that hold here:

1. SIGTERM, Ctrl-C and SIGHUP take the capability away from every node, and the exit code is 0. While the
   command looks for a node, they end it as they end others.
2. When the node that was reached is lost, it goes on through another one; where none is found, it fails.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from wetware.cli.app import json_option
from wetware.cli.command_error import CommandError
from wetware.cli.interrupts import interruptible
from wetware.cli.joining import client_options, connected
from wetware.cli.network import network_given, network_options
from wetware.cli.results import Silent

if TYPE_CHECKING:
    from wetware.cli.interrupts import Interrupts
    from wetware.client.provider import Provider
    from wetware.cluster_client import ClusterClient

__all__ = ["Provided", "provide"]

EVERY: Final = 1.0
"""Seconds between two looks at the nodes of the cluster."""


@dataclass(frozen=True, slots=True)
class Provided(Silent):
    """A capability was provided until now."""

    name: str
    stream: Literal["stdout", "stderr"] = "stderr"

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
def provide(*, name: str, replace: bool, **options: Any) -> Provided:
    """Register a capability called NAME in every node's capability store, until Ctrl-C or SIGTERM.

    With --http the capability sends HTTP requests; with --connect it opens TCP connections. The traffic
    originates from this machine. Nodes that join later receive the capability too.
    """
    http, tcp = network_given(options)
    if (http is None) == (tcp is None):
        raise click.UsageError("specify exactly one of --http HOST and --connect HOST:PORT")
    from wetware.client.provider import Provider

    provider = Provider(name, http or tcp, replace=replace)  # type: ignore[arg-type]  # one of them is there
    asyncio.run(interruptible(lambda interrupts: _provide(provider, options, interrupts)))
    return Provided(name)


async def _provide(provider: Provider, options: dict[str, Any], interrupts: Interrupts) -> None:
    interrupts.patience += options["timeout"]  # nodes have this time to release the capability
    stop = asyncio.Event()
    async with connected(reconnect=True, **options) as client:
        # without a connection, no node can be asked to release the capability: the command is cancelled at
        # once
        interrupts.on_first = lambda: interrupts.cancel() if client.connection.is_closed else stop.set()
        serving = asyncio.create_task(_serve(provider, client, options["timeout"]))
        stopping = asyncio.create_task(stop.wait())
        try:
            await asyncio.wait({serving, stopping}, return_when=asyncio.FIRST_COMPLETED)
            if stop.is_set():
                await provider.withdraw()
            else:
                await serving
        finally:
            serving.cancel()
            stopping.cancel()
            await asyncio.gather(serving, stopping, return_exceptions=True)


async def _serve(provider: Provider, client: ClusterClient, patience: float) -> None:
    """Provide until cancelled, through whichever node is reached."""
    from wetware.cli.render import note
    from wetware.client.remote import RemoteNode

    telling, first = _Telling(provider), None
    while True:
        records = await client.nodes()
        if first is None or first.session is not client.session:
            if first is not None:
                note(f"lost the connection to {first.name}; continuing through {client.node}")
            first = RemoteNode(client.session, timeout=patience)
        servers = {record.peer: record.server for record in records}
        await provider.update(first, servers | {first.peer: client.session.local.server})
        telling.tell(len(servers))
        await asyncio.sleep(EVERY)


class _Telling:
    """Reports the nodes that have the capability, and the reasons of the others, each once."""

    def __init__(self, provider: Provider) -> None:
        self._provider = provider
        self._told: dict[str, str] = {}
        self._had = False

    def tell(self, nodes: int) -> None:
        """Report what has changed.

        Raises:
            CommandError: no node of the cluster has taken the capability yet, and all have refused it.
        """
        from wetware.cli.render import note

        provider = self._provider
        now = dict.fromkeys(provider.nodes, "") | provider.failed
        for peer, why in now.items():
            if self._told.get(peer) != why:
                note(f"{peer}: {why}" if why else f"{peer}: has {provider.name}")
        self._told = now
        self._had = self._had or bool(provider.nodes)
        if not self._had and len(provider.failed) >= nodes:
            raise CommandError(
                f"could not register {provider.name!r} on any node: {next(iter(provider.failed.values()))}",
                hint="use --replace to replace an existing provider of this name",
            )
