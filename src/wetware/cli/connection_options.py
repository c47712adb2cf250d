"""The connection options shared by all commands that talk to a cluster."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

import click

from wetware.cli.options import DURATION_TYPE, TextParamType
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from contextlib import AbstractAsyncContextManager

    from wetware.cluster_client import ClusterClient

__all__ = [
    "ADDRESS",
    "LISTEN_ADDRESS_TYPE",
    "blob_store_option",
    "client_options",
    "cluster_connection",
    "cluster_key_option",
    "cluster_query",
    "find_cluster_key_file",
    "ns_option",
    "where_option",
]

F = TypeVar("F", bound="Callable[..., Any]")


class _AddressParamType(TextParamType):
    name = "host:port"

    def __init__(self, default_port: int | None = None) -> None:
        self._default_port = default_port

    def read(self, text: str) -> str:
        """Validate an address and return it unchanged."""
        from wetware.cluster.net.addresses import parse_address

        try:
            parse_address(text, default_port=self._default_port)
        except LocalError as problem:
            raise ValueError(str(problem)) from None
        return text


ADDRESS: Final = _AddressParamType()
LISTEN_ADDRESS_TYPE: Final = _AddressParamType(default_port=0)


def _keep_key_private(ctx: click.Context, _: click.Parameter, path: Path | None) -> Path | None:
    if path is not None:
        from wetware.base.system.private_paths import keep_private

        ctx.with_resource(keep_private({"cluster key (--cluster-key)": path}))
    return path


ns_option = click.option(
    "--ns",
    envvar="WW_NS",
    default="ww",
    show_default=True,
    help="The cluster namespace; nodes in other namespaces are ignored.",
)
blob_store_option = click.option(
    "--blob-store",
    default="",
    metavar="s3://BUCKET/PREFIX",
    help="Keep programs, saved sandboxes and other referenced blobs in this bucket (docs/guides/buckets.md).",
)
cluster_key_option = click.option(
    "--cluster-key",
    envvar="WW_CLUSTER_KEY",
    type=click.Path(path_type=Path),
    callback=_keep_key_private,
    help="The cluster key file; by default cluster.key in the data directory, if it exists.",
)
_peer_option = click.option(
    "--peer",
    "peers",
    envvar="WW_PEERS",
    type=ADDRESS,
    multiple=True,
    metavar="HOST:PORT",
    help="Connect to this node instead of a local one. Repeatable: the first to respond is used.",
)
_timeout_option = click.option(
    "--timeout",
    envvar="WW_TIMEOUT",
    type=DURATION_TYPE,
    default=15.0,
    show_default="15s",
    help="How long to wait for the cluster and for short requests. Runs and transfers have no limit.",
)


def client_options(command: F) -> F:
    """Add the options for `cluster_connection` to a command: `peers`, `ns`, `cluster_key` and `timeout`."""
    for option in (_timeout_option, cluster_key_option, ns_option, _peer_option):
        command = option(command)
    return command


def where_option(command: F) -> F:
    """Add the `--where` option to a command."""
    return click.option(
        "--where",
        multiple=True,
        metavar="KEY=VALUE",
        help="Only nodes whose peer, host, server or meta key has this value; VALUE* matches a prefix. "
        "Repeatable.",
    )(command)


def find_cluster_key_file(given: Path | None) -> Path | None:
    """Return the cluster key file: the given path, else the one in the data directory, else None."""
    from wetware.cluster.keys.key_paths import cluster_key_path

    if given is not None:
        return given
    try:
        usual = cluster_key_path()
    except LocalError:  # without a data directory, there is no key
        return None
    return usual if usual.exists() else None


def cluster_connection(
    *, peers: tuple[str, ...], ns: str, cluster_key: Path | None, timeout: float, reconnect: bool = False
) -> AbstractAsyncContextManager[ClusterClient]:
    """Connect to a node of the selected cluster. `reconnect` is passed on to `connect`."""
    from wetware.cluster.keys.key_paths import load_ring
    from wetware.cluster_client import connect

    path = find_cluster_key_file(cluster_key) if peers else None
    return connect(
        peers, ns=ns, ring=None if path is None else load_ring(path), timeout=timeout, reconnect=reconnect
    )


@contextlib.asynccontextmanager
async def cluster_query(
    *,
    peers: tuple[str, ...],
    ns: str,
    cluster_key: Path | None,
    timeout: float,  # noqa: ASYNC109 - an option of the command line
    reconnect: bool = False,
    writes: bool = False,
) -> AsyncIterator[ClusterClient]:
    """Connect for a short query or write. `timeout` limits connecting and the block together."""
    connecting = cluster_connection(
        peers=peers, ns=ns, cluster_key=cluster_key, timeout=timeout, reconnect=reconnect
    )
    started = time.monotonic()
    async with (
        connecting as client,
        client.deadline(timeout, elapsed=time.monotonic() - started, writes=writes),
    ):
        yield client
