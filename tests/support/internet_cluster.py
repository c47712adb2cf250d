"""Node processes on the servers and in the homes of a test internet."""

import asyncio
import contextlib
import time

import pytest
from network_namespaces import Internet, unavailable_reason
from node_fleet import WAIT_SECONDS, Fleet

from wetware import connect
from wetware.cluster.keys.key_file import load_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError

HOMES = {"kept_ports": {}, "random_ports": {"random_ports": True}, "no_udp": {"udp": False}}
"""The routers of three homes, by the name of the node in each."""
PORT = 7000
MAX_OUTAGE_SECONDS = 20
"""Ample on a busy machine, but too short for the keep-alive, which ends a dead connection after 30 s."""


class InternetCluster:
    """One user's nodes, each on its own host.

    Attributes:
        hosts: the hosts, by the name of their node.
        nodes: the node processes, by name.
        seed: the address of the first server, which is the only one that other nodes are given.
        desk: the public host on which the test itself runs.
    """

    def __init__(self, internet, fleet):
        self.internet = internet
        self.fleet = fleet
        self.hosts = {}
        self.nodes = {}
        self.seed = None
        [self.desk] = internet.add(1)
        fleet.ww("cluster", "key", "create", code=0)
        fleet.ww("whoami", "--id", code=0)

    def start(self, name, host, *words, **env):
        """Start a node on a host."""
        self.hosts[name] = host
        env["WW_RUNTIME"] = str(self.fleet.folder / name)
        words = [*map(str, words), "--meta", f"name={name}", *(("--peer", self.seed) if self.seed else ())]
        words += ["--blobs", str(self.fleet.folder / f"{name}.blobs")]  # by default, all would share theirs
        self.nodes[name] = self.fleet.start(*words, prefix=host.prefix, env=env)

    def server(self, name, *words, **env):
        """Start a node on a new public host."""
        [host] = self.internet.add(1)
        self.start(name, host, "--listen", f"*:{PORT}", "--no-multicast", *words, **env)
        self.seed = self.seed or f"{host.address}:{PORT}"

    def laptop(self, name, *words, **env):
        """Start a node in a new home, with the router that `HOMES` lists for its name."""
        self.start(name, *self.internet.home(**HOMES.get(name, {})).add(1), *words, **env)

    def meet(self):
        """Wait until each node has seen all others join."""
        self.fleet.meet(list(self.nodes.values()))

    def ww(self, name, *words, code=0):
        """Run `ww` on a node's host, and return its stdout."""
        runtime, prefix = str(self.fleet.folder / name), self.hosts[name].prefix
        return self.fleet.ww(*words, code=code, prefix=prefix, WW_RUNTIME=runtime).stdout.decode()

    def connect(self, *peers, runtime="run", **options):
        """Return `wetware.connect` with the user's keys."""
        folder = self.fleet.folder
        return connect(
            peers,
            key=load_key(folder / "data" / "account.key"),
            ring=load_ring(folder / "data" / "cluster.key"),
            runtime=RuntimeDirectory(folder / runtime),
            timeout=WAIT_SECONDS,
            **options,
        )

    @contextlib.asynccontextmanager
    async def sessions(self, *names):
        """Log in to these nodes, or to all, each from its own host. Yield their `RemoteNode`s by name."""
        async with contextlib.AsyncExitStack() as stack:
            nodes = {}
            for name in names or self.nodes:
                with self.hosts[name].entered():
                    client = await stack.enter_async_context(self.connect(runtime=name, reconnect=False))
                nodes[name] = await client.reached()
            yield nodes

    def removals(self):
        """Return each removal of a member so far, as the observer's name and the member's peer id."""
        return [(name, each["peer"]) for name, node in self.nodes.items() for each in node.told("left")]


@contextlib.contextmanager
def internet_cluster(folder):
    """Yield a cluster without nodes, or skip the test if namespaces and routers are unavailable."""
    if reason := unavailable_reason(routers=True):
        pytest.skip(reason)
    with contextlib.closing(Internet()) as internet, contextlib.closing(Fleet(folder)) as fleet:
        cluster = InternetCluster(internet, fleet)
        # Otherwise, a client would dial the members' addresses on the machine's real network.
        with cluster.desk.entered():
            yield cluster


async def call(caller, callee):
    """Make one node call another."""
    await (await caller.dial(callee.peer)).ps()


async def seconds_until_calls_work(pairs):
    """Repeat a call between each pair of nodes until it succeeds, and return the time for all pairs."""

    async def repeat(caller, callee):
        while True:
            with contextlib.suppress(BrokenError):
                return await call(caller, callee)
            await asyncio.sleep(0.1)

    began = time.monotonic()
    async with asyncio.timeout(WAIT_SECONDS):
        await asyncio.gather(*(repeat(*pair) for pair in pairs))
    return time.monotonic() - began
