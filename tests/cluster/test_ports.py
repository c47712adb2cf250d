"""A node's sockets and advertised addresses."""

import errno
import socket

import pytest

from wetware.cluster.net.addresses import Address, is_loopback
from wetware.cluster.net.binding import bind_address, listening_hosts
from wetware.cluster.net.endpoint import reachable_hosts, resolve_address
from wetware.errors import LocalError


async def bind_tcp_and_udp(address):
    return bind_address(address, (await listening_hosts(address))[:1], udp=True)


def test_all_hosts_share_one_port_and_absent_ones_are_skipped():
    first, second = bind_address(Address("anna", 0), ["192.0.2.77", "127.0.0.1", "127.0.0.2"])
    with first, second:
        port = first.getsockname()[1]
        assert second.getsockname() == ("127.0.0.2", port)
        with pytest.raises(LocalError, match=f"anna:{port}: another program"):
            bind_address(Address("anna", port), ["127.0.0.3", "127.0.0.2"])
        bind_address(Address("127.0.0.3", port))[0].close()  # the failure has released it


def test_machine_without_ipv6_listens_on_ipv4(monkeypatch):
    class OnlyIpv4(socket.socket):
        def __init__(self, family, *rest):
            if family == socket.AF_INET6:
                raise OSError(errno.EAFNOSUPPORT, "not supported")
            super().__init__(family, *rest)

    monkeypatch.setattr("socket.socket", OnlyIpv4)
    [only] = bind_address(Address("localhost", 0), ["127.0.0.1", "::1"])
    only.close()


async def test_tcp_and_udp_share_one_port():
    stream, datagram = await bind_tcp_and_udp(Address("127.0.0.1", 0))
    with stream, datagram:
        assert stream.getsockname() == datagram.getsockname()
        port = stream.getsockname()[1]
        with pytest.raises(LocalError, match="already listening"):
            await bind_tcp_and_udp(Address("127.0.0.1", port))
    stream, datagram = await bind_tcp_and_udp(Address("localhost", port))
    stream.close()
    datagram.close()


async def test_another_port_is_tried_when_udp_is_taken(monkeypatch):
    """The kernel picks a free TCP port, which may be in use for UDP."""
    taken = []

    class Taken(socket.socket):
        def bind(self, address):
            if self.type == socket.SOCK_DGRAM and len(taken) < 3:
                taken.append(address[1])
                raise OSError(98, "Address already in use")
            super().bind(address)

    monkeypatch.setattr("socket.socket", Taken)
    stream, datagram = await bind_tcp_and_udp(Address("127.0.0.1", 0))
    with stream, datagram:
        assert len(taken) == 3
        assert stream.getsockname()[1] == datagram.getsockname()[1]


async def test_unbindable_address_is_reported():
    with pytest.raises(LocalError, match=r"cannot listen on 192\.0\.2\.77:0"):
        await bind_tcp_and_udp(Address("192.0.2.77", 0))
    with pytest.raises(LocalError, match=r"cannot listen on no-such-name\.invalid:0"):
        await bind_tcp_and_udp(Address("no-such-name.invalid", 0))


async def test_host_name_is_resolved_to_a_numeric_address():
    assert await resolve_address(Address("10.0.0.1", 5)) == Address("10.0.0.1", 5)
    found = await resolve_address(Address("localhost", 5))
    assert found.port == 5
    assert is_loopback(found.host)
    assert found.is_numeric
    with pytest.raises(LocalError, match=r"cannot resolve no-such-name\.invalid"):
        await resolve_address(Address("no-such-name.invalid", 5))


def test_wildcard_listen_address_expands_to_the_reachable_addresses_of_the_machine():
    """The wildcard is never advertised, and loopback only if there is no other address."""
    for wildcard in ("0.0.0.0", "::"):
        hosts = reachable_hosts(wildcard)
        assert 1 <= len(hosts) <= 8
        assert len(set(hosts)) == len(hosts)
        for host in hosts:
            assert (":" in host) == (":" in wildcard)
            assert not Address(host, 0).is_wildcard
        assert len(hosts) == 1 or not any(map(is_loopback, hosts))


def test_loopback_is_advertised_when_there_is_no_other_address(monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.endpoint._interface_addresses", lambda family: ["127.0.0.1"])
    monkeypatch.setattr("wetware.cluster.net.endpoint._ROUTE_PROBE_HOSTS", ())
    assert reachable_hosts("0.0.0.0") == ["127.0.0.1"]
    assert reachable_hosts("0.0.0.0", ["127.0.0.1", "name.invalid"]) == ["127.0.0.1"]


def test_at_most_eight_addresses_are_advertised(monkeypatch):
    monkeypatch.setattr(
        "wetware.cluster.net.endpoint._interface_addresses",
        lambda family: [f"10.0.0.{n}" for n in range(50)] * 2,
    )
    monkeypatch.setattr("wetware.cluster.net.endpoint._ROUTE_PROBE_HOSTS", ())
    assert reachable_hosts("0.0.0.0") == [f"10.0.0.{n}" for n in range(8)]
