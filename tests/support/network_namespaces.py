"""A private network for one test: network namespaces on a bridge, with links that can be cut.

The bridge has its own namespace, so the machine's network is not touched. This requires `ip` from iproute2
and the right to create namespaces (root, or CAP_SYS_ADMIN and CAP_NET_ADMIN).

`Internet` adds homes behind masquerading routers, and also requires `nft` from nftables.
"""

import contextlib
import ctypes
import json
import os
import secrets
import shutil
import subprocess
from pathlib import Path

__all__ = ["Home", "Host", "Internet", "Network", "ip", "unavailable_reason"]


def ip(*words, check=True):
    done = subprocess.run(["ip", *words], capture_output=True, text=True, timeout=30, check=False)
    if check and done.returncode:
        raise OSError(f"ip {' '.join(words)}: {done.stderr.strip()}")
    return done


def set_namespace(file):
    if ctypes.CDLL(None, use_errno=True).setns(
        file.fileno(), 0
    ):  # a Python for an old C library lacks `os.setns`
        raise OSError(ctypes.get_errno(), f"cannot enter the namespace {file.name}")


def unavailable_reason(*, routers=False):
    """Return why a network, or one with `routers`, cannot be created here, or an empty string if it can."""
    if shutil.which("ip") is None:
        return "there is no `ip` (iproute2) on this machine"
    if routers and shutil.which("nft") is None:
        return "there is no `nft` (nftables) on this machine"
    try:
        with contextlib.closing(Network()) as network:
            if routers:
                network.add(1)[0].rule("postrouting", "masquerade")
    except OSError as error:
        return f"cannot create network namespaces: {error}"
    return ""


class Host:
    """One host.

    Attributes:
        prefix: the command prefix that runs a command on this host.
        address: its address in the network.
        network: the network that it is in.
    """

    def __init__(self, network, number):
        self.name = f"{network.name}h{number}"
        self.prefix = ("ip", "netns", "exec", self.name)
        ip("netns", "add", self.name)
        self._inside("link", "set", "lo", "up")
        self._attach(network, number)

    def _attach(self, network, number):
        self.address = f"{network.subnet}.{number}"
        self.network = network
        self._port = f"p{number}"
        ip(
            *("link", "add", "eth0", "netns", self.name, "type", "veth"),
            *("peer", "name", self._port, "netns", network.switch),
        )
        self._inside("addr", "add", f"{self.address}/24", "brd", "+", "dev", "eth0")
        self._inside("link", "set", "eth0", "up")
        network.inside("link", "set", self._port, "master", "bridge")
        network.inside("link", "set", self._port, "up")
        # Multicast needs a route, and these hosts have none by default.
        via = ("via", network.gateway) if network.gateway else ()
        self._inside("route", "add", "default", *via, "dev", "eth0")

    def _inside(self, *words):
        ip("-n", self.name, *words)

    @contextlib.contextmanager
    def entered(self):
        """Run the calling thread on this host. The sockets and threads that it creates stay there."""
        with Path("/proc/thread-self/ns/net").open("rb") as before:
            with Path("/run/netns", self.name).open("rb") as here:
                set_namespace(here)
            try:
                yield
            finally:
                set_namespace(before)

    def rule(self, hook, rule):
        """Add an nftables rule for IPv4 to a hook, such as `input`."""
        kind = "nat" if hook.endswith("routing") else "filter"
        chain = f"add chain ip test {hook} {{ type {kind} hook {hook} priority 0; }}"
        ip("netns", "exec", self.name, "nft", f"add table ip test; {chain}; add rule ip test {hook} {rule}")

    @contextlib.contextmanager
    def parted_from(self, *others):
        """Drop the packets between this host and some others during the block. This needs `nft`."""
        addresses = ", ".join(other.address for other in others)
        self.rule("input", f"ip saddr {{ {addresses} }} drop")
        self.rule("output", f"ip daddr {{ {addresses} }} drop")
        try:
            yield
        finally:
            ip("netns", "exec", self.name, "nft", "delete table ip test")

    def forward(self, *, enabled):
        """Set whether the host is a router. A new namespace inherits the machine's setting."""
        with self.entered():
            Path("/proc/sys/net/ipv4/ip_forward").write_text(str(int(enabled)))

    def sent_bytes(self):
        """Return the number of bytes that the host has sent in its current network."""
        [link] = json.loads(ip("-n", self.name, "-json", "-stats", "link", "show", "eth0").stdout)
        return link["stats64"]["tx"]["bytes"]

    def move(self, network):
        """Give the host a new address, in the same or another network. No connection is closed."""
        self._inside("link", "del", "eth0")
        network.hosts.append(self)
        self._attach(network, len(network.hosts))

    def unplug(self):
        """Remove all networking except loopback."""
        self._inside("link", "set", "eth0", "down")
        self._inside("addr", "flush", "dev", "eth0")

    def plug(self):
        """Restore the host's address."""
        self._inside("link", "set", "eth0", "up")
        self._inside("addr", "add", f"{self.address}/24", "brd", "+", "dev", "eth0")

    def have(self, addresses):
        """Replace all addresses of the host with these IPv6 addresses."""
        self._inside("addr", "flush", "dev", "eth0")
        for address in addresses:
            self._inside("-6", "addr", "add", address, "dev", "eth0", "nodad")

    def cut(self):
        """Cut the host's link at the bridge, which the host itself cannot detect."""
        self.network.inside("link", "set", self._port, "down")

    def mend(self):
        """Restore the link."""
        self.network.inside("link", "set", self._port, "up")

    def lossy(self, percent):
        """Drop this percentage of outgoing packets. Raises `OSError` if `tc` does not support that."""
        done = subprocess.run(
            [
                *self.prefix,
                "tc",
                "qdisc",
                "replace",
                "dev",
                "eth0",
                "root",
                "netem",
                "loss",
                f"{percent}%",
            ],
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
        if done.returncode:
            raise OSError(f"tc: {done.stderr.strip()}")


class Network:
    """A bridge, and the hosts on it, until it is closed."""

    subnet = "10.77.0"
    gateway = None

    def __init__(self, name=None):
        self.name = name or f"ww{os.getpid()}{secrets.token_hex(2)}"
        self.switch = f"{self.name}sw"
        self.hosts = []
        ip("netns", "add", self.switch)
        try:
            self.inside("link", "add", "bridge", "type", "bridge", "forward_delay", "0")
            self.inside("link", "set", "bridge", "up")
            # With multicast snooping, the bridge would miss hosts that have just joined.
            self.inside("link", "set", "bridge", "type", "bridge", "mcast_snooping", "0")
        except OSError:
            self.close()
            raise

    def inside(self, *words):
        """Run `ip` in the bridge's namespace."""
        ip("-n", self.switch, *words)

    def add(self, count):
        """Add hosts."""
        for _ in range(count):
            self.hosts.append(Host(self, len(self.hosts) + 1))
        return self.hosts[-count:]

    def close(self):
        """Delete the network. All processes on its hosts must have ended."""
        for host in self.hosts:
            ip("netns", "del", host.name, check=False)
        ip("netns", "del", self.switch, check=False)


class Home(Network):
    """A private network behind a masquerading router, which drops all unrequested packets from outside."""

    def __init__(self, router, subnet):
        super().__init__(f"{router.name}n")
        self.router = router
        self.subnet = subnet
        self.gateway = f"{subnet}.254"

    def connect(self, *, random_ports, udp):
        """Attach and configure the router."""
        router = self.router
        self.inside("link", "add", "uplink", "type", "veth", "peer", "name", "lan", "netns", router.name)
        self.inside("link", "set", "uplink", "master", "bridge", "up")
        ip("-n", router.name, "addr", "add", f"{self.gateway}/24", "dev", "lan")
        ip("-n", router.name, "link", "set", "lan", "up")
        router.forward(enabled=True)
        router.rule("postrouting", f"oifname eth0 masquerade {'fully-random' if random_ports else ''}")
        for hook in ("input", "forward"):
            router.rule(hook, "iifname eth0 ct state new,invalid drop")
        if not udp:
            router.rule("forward", "meta l4proto udp drop")


class Internet(Network):
    """A network of public hosts and homes. Packets for a private address are lost without an error."""

    subnet = "203.0.113"

    def __init__(self):
        super().__init__()
        self.homes = []
        [dead_end] = self.add(1)
        dead_end.forward(enabled=False)
        self.gateway = dead_end.address

    def home(self, *, random_ports=False, udp=True, subnet=None):
        """Add a home. By default, its router keeps source ports, and no other home has its subnet."""
        home = Home(*self.add(1), subnet or f"192.168.{len(self.homes) + 1}")
        self.homes.append(home)
        home.connect(random_ports=random_ports, udp=udp)
        return home

    def close(self):
        for home in self.homes:
            home.close()
        super().close()
