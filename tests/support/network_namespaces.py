"""A private network for one test: network namespaces on a bridge, with links that can be cut.

The bridge has its own namespace, so the machine's network is not touched. This requires `ip` from iproute2
and the right to create namespaces (root, or CAP_SYS_ADMIN and CAP_NET_ADMIN).
"""

import os
import secrets
import shutil
import subprocess

__all__ = ["Host", "Network", "unavailable_reason"]


def ip(*words, check=True):
    done = subprocess.run(["ip", *words], capture_output=True, text=True, timeout=30, check=False)
    if check and done.returncode:
        raise OSError(f"ip {' '.join(words)}: {done.stderr.strip()}")
    return done


def unavailable_reason():
    """Return why a network cannot be created here, or an empty string if it can."""
    if shutil.which("ip") is None:
        return "there is no `ip` (iproute2) on this machine"
    name = f"ww{secrets.token_hex(3)}"
    try:
        network = Network(name)
        network.close()
    except OSError as error:
        return f"cannot create network namespaces: {error}"
    return ""


class Host:
    """One host.

    Attributes:
        prefix: the command prefix that runs a command on this host.
        address: its address in the network.
    """

    def __init__(self, network, number):
        self.name = f"{network.name}h{number}"
        self.address = f"10.77.0.{number}"
        self.prefix = ("ip", "netns", "exec", self.name)
        self._network = network
        self._port = f"p{number}"
        ip("netns", "add", self.name)
        ip(
            *("link", "add", "eth0", "netns", self.name, "type", "veth"),
            *("peer", "name", self._port, "netns", network.switch),
        )
        self._inside("link", "set", "lo", "up")
        self._inside("addr", "add", f"{self.address}/24", "brd", "+", "dev", "eth0")
        self._inside("link", "set", "eth0", "up")
        network.inside("link", "set", self._port, "master", "bridge")
        network.inside("link", "set", self._port, "up")
        # Multicast needs a route, and these hosts have none by default.
        self._inside("route", "add", "default", "dev", "eth0")

    def _inside(self, *words):
        ip("-n", self.name, *words)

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
        self._network.inside("link", "set", self._port, "down")

    def mend(self):
        """Restore the link."""
        self._network.inside("link", "set", self._port, "up")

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
