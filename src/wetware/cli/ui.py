"""`ww ui`: a live view of the cluster in a browser. `dashboard/` has the routes and the page."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.cli.connection_options import LISTEN_ADDRESS_TYPE, client_options, cluster_connection
from wetware.cli.render import note
from wetware.cli.results import SilentResult
from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.dashboard.server import WebUi

__all__ = ["WebUi", "ui"]


def __getattr__(name: str) -> Any:
    """Import `WebUi` at its first use, because `ww --help` imports this module too."""
    if name != "WebUi":
        raise AttributeError(name)
    from wetware.dashboard.server import WebUi

    return WebUi


@dataclass(frozen=True, slots=True)
class UiResult(SilentResult):
    """The result of `ww ui`, which runs until Ctrl-C."""

    output_stream: Literal["stdout", "stderr"] = "stderr"

    def to_json(self) -> dict[str, object]:
        """Return an empty object."""
        return {}


@click.command(short_help="Show the cluster in a browser.", epilog="Example: ww ui --open")
@click.option(
    "--listen",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST:PORT",
    default="127.0.0.1:0",
    help="The loopback address to listen on; by default a free port.",
)
@click.option("--open", "opens", is_flag=True, help="Open the page in a browser.")
@click.option("--approvals-only", is_flag=True, help="Only list and answer approval requests.")
@client_options
def ui(*, listen: str, opens: bool, approvals_only: bool, **options: Any) -> UiResult:
    """Show the cluster's problems, work, nodes and processes in a browser, until Ctrl-C.

    You can retry and cancel jobs, answer approval requests, and pause and kill processes. Without a cluster,
    the page shows the calls and approval requests of your leashed programs (`ww mcp --leash`).

    Anyone who has the printed address can act as you. To use it from another machine, tunnel through SSH:
    ssh -t -L 8080:127.0.0.1:8080 HOST ww ui --listen 127.0.0.1:8080
    """
    asyncio.run(_serve(listen, opens, approvals_only, options))
    return UiResult()


async def _serve(listen: str, opens: bool, approvals_only: bool, options: dict[str, Any]) -> None:
    from wetware.admin.fleet import Fleet
    from wetware.admin.http_server import HttpServer
    from wetware.admin.nodes import NodeRow
    from wetware.cli.approve import cluster_approval_source
    from wetware.cluster.environment import default_peers
    from wetware.cluster.net.addresses import parse_address
    from wetware.cluster.net.dialer import UnreachableError
    from wetware.dashboard.origin import private_origin, redirect_file
    from wetware.dashboard.programs import ProgramViews
    from wetware.dashboard.server import WebUi
    from wetware.leashes.approvals.control_sockets import ControlConnections

    address = parse_address(listen, default_port=0)
    if not address.is_loopback:
        raise LocalError(
            f"cannot listen on {address}: the page is served without TLS, "
            "so only loopback addresses are allowed"
        )
    token = secrets.token_urlsafe(24)
    hosts: list[str] = []
    async with ControlConnections() as sockets, contextlib.AsyncExitStack() as stack:
        cluster, requests = None, None
        try:
            client = await stack.enter_async_context(cluster_connection(reconnect=True, **options))
        except UnreachableError:  # the user's local programs can be shown without a node
            if options["peers"] or default_peers():
                raise
        else:
            requests = cluster_approval_source(client)
            # An account that only answers approval requests may not even list the nodes.
            approvals_only = approvals_only or not client.session.view
            if not approvals_only:
                cluster = Fleet(
                    client, [NodeRow.of(each) for each in await client.nodes()], options["timeout"]
                )
        page = WebUi(cluster, token, hosts, ProgramViews(sockets, requests), approvals_only=approvals_only)
        async with HttpServer(address, page.handle_request) as server, private_origin(server) as origin:
            host = f"[{address.host}]" if ":" in address.host else address.host
            hosts += [f"{name}:{server.port}" for name in (host, "localhost")]
            hosts.append(origin)
            url = f"http://{origin}/#{token}"
            subject = "your programs are" if cluster is None else "the cluster is"
            subject = "approval requests are" if approvals_only else subject
            if sys.stderr.isatty():
                note(f"{subject} shown at {url} until Ctrl-C")
            else:  # scripts take the first address, and most resolvers know no names under `localhost`
                note(f"for scripts, {subject} shown at http://{hosts[0]}/#{token} until Ctrl-C")
                note(f"in a browser, open only {url}")
            if opens:
                import webbrowser

                await asyncio.to_thread(webbrowser.open, stack.enter_context(redirect_file(url)))
            await asyncio.get_running_loop().create_future()
