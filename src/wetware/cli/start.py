"""`ww start`: run a node until a signal stops it.

Invariants:

1. SIGTERM, SIGINT and SIGHUP drain the node: it refuses new logins, ends its processes, notifies the callers
   waiting for them, and leaves the cluster. The exit code is then 0, or 1 if a sandbox could not be saved.
   A second signal, or exceeding `DRAIN_TIMEOUT_SECONDS`, stops the node immediately.
2. The log is for the operator. It is text on stderr or, with --json, one object per line on stdout, whose
   keys are part of the public interface (docs/reference/nodes.md).
"""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import logging
import os
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.command_error import check_all_saved
from wetware.cli.app import JSON_FLAG_KEY, json_option
from wetware.cli.connection_options import (
    ADDRESS,
    LISTEN_ADDRESS_TYPE,
    cluster_key_option,
    find_cluster_key_file,
    ns_option,
)
from wetware.cli.network import network_options, pop_network_options
from wetware.cli.node_options import NodeOptions, node_options
from wetware.cli.options import DURATION_TYPE
from wetware.cli.render import note, print_event_json
from wetware.cli.results import SilentResult
from wetware.cli.service_manager import notify_service_manager
from wetware.cluster.environment import GRACE_SECONDS
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.admin.traefik import TraefikSettings
    from wetware.cli.background import BackgroundNode, DetachedNode
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster_node import Cluster
    from wetware.node import Node
    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp

__all__ = ["handle_signals", "start"]

DRAIN_TIMEOUT_SECONDS = 75.0
"""The time allowed for saving sandboxes and draining, in addition to the grace period for jobs."""

_KEY_POLL_INTERVAL_SECONDS = 2.0
"""How often to check the cluster key file for changes."""

_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


@dataclass(frozen=True, slots=True)
class StoppedNode(SilentResult):
    """The result of `ww start`, once a signal has stopped the node."""

    peer: str
    signal: str
    output_stream: Literal["stdout", "stderr"] = "stderr"

    def to_json(self) -> dict[str, object]:
        """Return the node's peer id, and the signal."""
        return {"peer": self.peer, "signal": self.signal, "exit_code": 0}


class Log:
    """The node's log: text on stderr, or JSON lines on stdout."""

    def __init__(self, *, as_json: bool, background: BackgroundNode | None = None) -> None:
        self.as_json = as_json
        self.background = background

    def emit(self, event: str, words: str, **facts: Any) -> None:
        """Log an event. A text log shows `words`; a JSON log shows the keyword arguments as fields."""
        time = dt.datetime.now(dt.UTC).isoformat(timespec="milliseconds")
        if self.as_json:
            print_event_json({"time": time, "event": event, **facts})
        else:
            note(words if self.background is None else f"{time} {words}")
        if self.background is not None:
            self.background.rotate_log_if_full()

    def install(self) -> None:
        """Route the warnings of the `wetware` logger to this log."""
        handler = _WarningHandler(self)
        logger = logging.getLogger("wetware")
        logger.addHandler(handler)
        logger.propagate = False


class _WarningHandler(logging.Handler):
    def __init__(self, log: Log) -> None:
        super().__init__(logging.WARNING)
        self._log = log

    def emit(self, record: logging.LogRecord) -> None:
        message = record.getMessage()
        self._log.emit("warning", message, message=message)


@click.command(
    short_help="Start a node and join a cluster.",
    epilog="Example: ww start --peer anna:7000 --meta gpu=yes",
)
@click.option(
    "--listen",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST:PORT",
    help="The address to listen on; by default loopback, or all interfaces with a cluster key. Port 0 picks "
    "a free port.",
)
@click.option(
    "--advertise",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST[:PORT]",
    multiple=True,
    help="An address to advertise to other nodes. Repeatable.",
)
@ns_option
@click.option(
    "--peer",
    "peers",
    envvar="WW_PEERS",
    type=ADDRESS,
    multiple=True,
    metavar="HOST:PORT",
    help="Join the cluster through this node. Repeatable.",
)
@click.option(
    "--data",
    type=click.Path(path_type=Path),
    help="Persist the node's key and data in this directory; without it, each start is a new node.",
)
@click.option(
    "--store",
    default="",
    metavar="URL",
    help="Keep the key-value store in postgres://USER@HOST/DATABASE or etcd://HOST:2379; by default nodes "
    "with --data replicate it themselves.",
)
@click.option(
    "--vote/--no-vote",
    default=None,
    help="Whether this node may vote in the store; by default, only if other nodes can dial it.",
)
@click.option("--bootstrap", is_flag=True, help="Allow creating a store although no --peer has responded.")
@click.option(
    "--no-work",
    is_flag=True,
    help="Decline the cluster's work; run only what is sent to this node, or names it.",
)
@node_options
@network_options
@click.option(
    "--metrics",
    type=LISTEN_ADDRESS_TYPE,
    metavar="HOST:PORT",
    help="Serve /metrics (for Prometheus), /healthz and /readyz at this address.",
)
@click.option(
    "--traefik-token-file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Serve the routes of services at /traefik of --metrics, to clients with the token in this file.",
)
@click.option(
    "--traefik-domain",
    metavar="DOMAIN",
    help="The routes are SERVICE.ACCOUNT.DOMAIN; by default, DOMAIN is localhost.",
)
@click.option(
    "--log-format",
    type=click.Choice(["text", "json"]),
    default="text",
    help="The log format; json is the same as --json.",
)
@click.option(
    "--grace",
    type=DURATION_TYPE,
    default=GRACE_SECONDS,
    show_default="35s",
    help="How long running jobs, and calls to workers, get to finish when the node stops.",
)
@cluster_key_option
@click.option("--multicast/--no-multicast", default=None, help="Discover nodes on the local network.")
@click.option("--detach", "-d", is_flag=True, help="Run in the background and print the peer id.")
@json_option
@click.pass_context
def start(
    ctx: click.Context, /, *, detach: bool, log_format: str, **options: Any
) -> StoppedNode | DetachedNode:
    """Start a node, and run it until it is stopped with SIGTERM, Ctrl-C or `ww stop`.

    Without a cluster key, the node accepts only the current user on this machine. With one (see `ww cluster
    key create`), it accepts anyone who has the key.
    """
    os.environ["WW_HINTS_FOR"] = "cluster"
    background = None
    if detach:
        from wetware.cli.background import DetachedNode
        from wetware.cli.background import detach as fork

        forked = fork()
        if isinstance(forked, DetachedNode):
            return forked
        background = forked
    if log_format == "json":
        ctx.meta[JSON_FLAG_KEY] = True
    log = Log(as_json=bool(ctx.meta.get(JSON_FLAG_KEY)), background=background)
    log.install()
    http, tcp = pop_network_options(options)
    shared = NodeOptions.pop_from(options)
    stopped = asyncio.run(_serve(log, shared, http=http, tcp=tcp, **options))
    if background is not None:
        ctx.meta[JSON_FLAG_KEY] = False  # already logged, and the log may contain only events
    return stopped


async def _serve(
    log: Log,
    options: NodeOptions,
    *,
    listen: str | None,
    advertise: tuple[str, ...],
    ns: str,
    peers: tuple[str, ...],
    data: Path | None,
    cluster_key: Path | None,
    multicast: bool | None,
    http: Http | None,
    tcp: Tcp | None,
    metrics: str | None,
    traefik_token_file: Path | None,
    traefik_domain: str | None,
    store: str,
    vote: bool | None,
    bootstrap: bool,
    no_work: bool,
    grace: float,
) -> StoppedNode:
    from wetware.cli.loop_errors import LoopErrorHandler, raise_open_file_limit
    from wetware.cli.membership_log import log_membership_events
    from wetware.cluster.keys.key_paths import load_ring
    from wetware.wasm.system.installation import guard_imports

    def warn(message: str) -> None:
        log.emit("warning", message, message=message)

    asyncio.get_running_loop().set_exception_handler(LoopErrorHandler(warn, raise_open_file_limit()))
    key_path = find_cluster_key_file(cluster_key)
    # Read before the key, or a change to the file while the node starts would never be noticed.
    key_version = None if key_path is None else _file_version(key_path)
    ring = None if key_path is None else load_ring(key_path)
    traefik = _traefik_settings(metrics, traefik_token_file, traefik_domain)
    private_files = {"cluster key": key_path, "token for Traefik": traefik_token_file}
    with options.prepare(data, private_files) as setup:
        stop: asyncio.Future[signal.Signals] = asyncio.get_running_loop().create_future()
        with handle_signals(stop, grace):
            async with (
                setup.node(store=store) as node,
                setup.cluster(
                    node,
                    listen=listen,
                    advertise=advertise,
                    ring=ring,
                    peers=peers,
                    ns=ns,
                    multicast=multicast,
                    http=http,
                    tcp=tcp,
                    vote=vote,
                    bootstrap=bootstrap,
                    work=not no_work,
                ) as cluster,
            ):
                if log.background is not None:
                    names = [entry[5:] for entry in cluster.meta if entry.startswith("name=")]
                    log.background.report_started(str(cluster.me), str(cluster.address), names)
                guard_imports()
                _log_started(log, cluster, ring)
                notify_service_manager("READY=1", f"STATUS={cluster.me} listens on {cluster.address}")
                async with (
                    _serve_metrics(log, metrics, traefik, node, cluster, stop),
                    asyncio.TaskGroup() as tasks,
                ):
                    watching = [tasks.create_task(log_membership_events(log.emit, cluster))]
                    if key_path is not None:
                        watching.append(
                            tasks.create_task(_watch_key_file(log, cluster, key_path, key_version))
                        )
                    if (policy_file := setup.policy_file) is not None:
                        watching.append(tasks.create_task(policy_file.watch(cluster.use_policy, log.emit)))
                    received = await stop
                    notify_service_manager("STOPPING=1")
                    log.emit(
                        "stopping", f"{received.name}: ending processes and leaving", signal=received.name
                    )
                    unsaved = await cluster.drain(grace)
                    # The store and the data directory are released only after the node has left the cluster.
                    cluster._stay_locked_until_exit()  # noqa: SLF001 - only this command exits with its node
                    for task in watching:
                        task.cancel()
            log.emit("stopped", "stopped", peer=str(cluster.me))
    check_all_saved(unsaved)
    return StoppedNode(str(cluster.me), received.name)


def _log_started(log: Log, cluster: Cluster, ring: KeyRing | None) -> None:
    if ring is None:
        reach = "for this user on this machine only, because there is no cluster key"
    else:
        reach = f"for anyone with the cluster key {ring.keys[0].id.hex()}"
    log.emit(
        "started",
        f"{cluster.me} listens on {cluster.address} {reach}",
        peer=str(cluster.me),
        address=str(cluster.address),
        ns=cluster.ns,
        pid=os.getpid(),
        server=f"{cluster.server:016x}",
        cluster_key=None if ring is None else ring.keys[0].id.hex(),
        multicast=cluster.multicast,
    )


def _file_version(path: Path) -> tuple[int, int] | None:
    """Return a value that changes whenever the file is written or replaced, or None if it is missing."""
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_ino, found.st_mtime_ns


async def _watch_key_file(log: Log, cluster: Cluster, path: Path, seen: tuple[int, int] | None) -> None:
    """Reload the cluster key file when it changes, so that key rotation needs no restart."""
    from wetware.cluster.keys.key_paths import load_ring

    while True:
        await asyncio.sleep(_KEY_POLL_INTERVAL_SECONDS)
        now = _file_version(path)
        if now == seen:
            continue
        seen = now
        try:
            ring = load_ring(path)
        except LocalError as error:
            log.emit("warning", f"keeping the previous cluster key: {error}", message=str(error))
            continue
        cluster.use_ring(ring)
        names = [key.id.hex() for key in ring.keys]
        others = f", and accepts {', '.join(names[1:])}" if names[1:] else ""
        log.emit("key", f"uses the cluster key {names[0]} from now on{others}", keys=names)


@contextlib.contextmanager
def handle_signals(stop: asyncio.Future[signal.Signals], grace: float) -> Any:
    """Install signal handlers. The first signal sets `stop`, and a second one exits immediately."""
    loop = asyncio.get_running_loop()

    def receive(number: signal.Signals) -> None:
        if stop.done():
            os._exit(128 + number)
        stop.set_result(number)
        loop.call_later(grace + DRAIN_TIMEOUT_SECONDS, os._exit, 128 + number)

    handled = [number for number in _STOP_SIGNALS if signal.getsignal(number) is not signal.SIG_IGN]
    before = {number: signal.getsignal(number) for number in handled}
    for number in handled:
        loop.add_signal_handler(number, receive, number)
    try:
        yield
    finally:
        for number in handled:
            loop.remove_signal_handler(number)
            signal.signal(number, before[number])


def _traefik_settings(
    metrics: str | None, token_file: Path | None, domain: str | None
) -> TraefikSettings | None:
    if token_file is None and domain is None:
        return None
    if token_file is None or metrics is None:
        raise click.UsageError("routes for Traefik need both --metrics and --traefik-token-file")
    from wetware.admin.traefik import TraefikSettings

    return TraefikSettings.load(token_file, domain or "localhost")


@contextlib.asynccontextmanager
async def _serve_metrics(
    log: Log,
    address: str | None,
    traefik: TraefikSettings | None,
    node: Node,
    cluster: Cluster,
    stop: asyncio.Future[signal.Signals],
) -> AsyncIterator[None]:
    """Serve metrics and health checks at `address`, if it is given."""
    if address is None:
        yield
        return
    from wetware.cli.metrics import metrics_server
    from wetware.cluster.net.addresses import Address, parse_address

    wanted = parse_address(address, default_port=0)
    async with metrics_server(wanted, node, cluster, stop.done, traefik) as server:
        bound = Address(wanted.host, server.port)
        log.emit("metrics", f"serving metrics at http://{bound}/metrics", address=str(bound))
        yield
