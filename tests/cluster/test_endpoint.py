"""The addresses that a node listens on and advertises."""

import socket

import pytest

from wetware.cluster.net import endpoint as module
from wetware.cluster.net.addresses import Address, address_of, parse_address
from wetware.cluster.net.endpoint import Endpoint
from wetware.cluster.net.multicast import MULTICAST_GROUP_V4, Group
from wetware.errors import LocalError


@pytest.fixture
def bound():
    """Bind endpoints, and close their sockets after the test."""
    sockets = []

    async def bound(*arguments):
        endpoint = Endpoint(*arguments)
        streams, datagrams = await endpoint.bind()
        sockets.extend([*streams, *datagrams])
        return endpoint

    yield bound
    for sock in sockets:
        sock.close()


async def test_wildcard_listener_advertises_all_local_addresses(bound, monkeypatch):
    endpoint = await bound(None)
    assert endpoint.address.is_wildcard
    monkeypatch.setattr(module, "_ROUTE_PROBE_HOSTS", ())
    for found, told in (
        ({socket.AF_INET: ["10.0.0.1"], socket.AF_INET6: []}, ["10.0.0.1"]),
        ({socket.AF_INET: ["127.0.0.1"], socket.AF_INET6: []}, ["127.0.0.1"]),
    ):
        monkeypatch.setattr(module, "_interface_addresses", found.get)
        assert [address.host for address in endpoint.advertised_addresses()] == told
    if endpoint.dual_stack:
        monkeypatch.setattr(
            module, "_interface_addresses", {socket.AF_INET: [], socket.AF_INET6: ["fd00::1"]}.get
        )
        assert [str(address) for address in endpoint.advertised_addresses()] == [
            f"[fd00::1]:{endpoint.address.port}"
        ]


def resolve_anna(monkeypatch, *hosts):
    def resolve(name, *rest, real=socket.getaddrinfo, **options):
        return [real(host, *rest, **options)[0] for host in (hosts if name == "anna" else [name])]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)


async def test_advertised_name_that_resolves_to_loopback_logs_a_warning(bound, monkeypatch, caplog):
    """Many /etc/hosts files map the host name to loopback, which other nodes cannot reach."""
    resolve_anna(monkeypatch, "127.0.1.1")
    await bound(Address("127.0.0.1", 0), Address("anna", 0))
    assert "--advertise: anna resolves to 127.0.1.1 on this machine" in caplog.text


async def test_non_loopback_address_is_advertised_if_the_host_name_also_resolves_to_loopback(
    bound, monkeypatch
):
    resolve_anna(monkeypatch, "127.0.1.1", "10.0.0.7")
    endpoint = await bound(Address("127.0.0.1", 0), Address("anna", 5))
    assert endpoint.advertised_addresses() == [Address("10.0.0.7", 5)]


def test_link_local_address_keeps_its_scope_id():
    assert str(address_of(("fe80::1", 7, 0, 3))) == "[fe80::1%3]:7"
    assert parse_address("[fe80::1%3]:7") == address_of(("fe80::1", 7, 0, 3))
    assert address_of(("fd00::1", 7, 0, 0)) == Address("fd00::1", 7)
    assert address_of(("10.0.0.1", 7)) == Address("10.0.0.1", 7)


def test_multicast_group_is_joined_on_each_new_network_interface(monkeypatch):
    there, joined = [], []
    monkeypatch.setattr("wetware.cluster.net.multicast.interfaces", lambda: list(there))
    monkeypatch.setattr(Group, "_join", lambda _self, interface: joined.append(interface))
    group = Group(MULTICAST_GROUP_V4)
    with group.sock:
        with pytest.raises(OSError, match="no network"):
            group.join()
        for now in ([1], [1, 2], [1, 2], [1], [1, 2]):
            there[:] = now
            group.join()
    assert joined == [1, 2, 2]


async def test_asterisk_as_host_binds_all_addresses_and_the_advertised_ipv6_address_gets_the_bound_port(
    bound,
):
    endpoint = await bound(parse_address("*:0"), parse_address("fd00:10:244::5", default_port=0))
    assert endpoint.address.is_wildcard
    assert endpoint.dual_stack == (await bound(None)).dual_stack
    assert endpoint.advertised_addresses() == [Address("fd00:10:244::5", endpoint.address.port)]


async def test_advertised_ipv6_address_with_a_port_is_rejected_unless_it_has_brackets(bound, monkeypatch):
    monkeypatch.setattr(module, "own_addresses", lambda: {"fd00:10:244::5"})
    with pytest.raises(LocalError, match=r"write \[fd00:10:244::5\]:7000"):
        await bound(Address("127.0.0.1", 0), parse_address("fd00:10:244::5:7000", default_port=0))


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "::ffff:0.0.0.0", "224.0.0.1", "255.255.255.255"])
async def test_advertised_address_that_names_no_machine_is_reported_and_replaced(bound, caplog, host):
    endpoint = await bound(Address("127.0.0.1", 0), Address(host, 7000))
    assert endpoint.advertised_addresses() == [endpoint.address]
    assert f"--advertise {host} is a wildcard" in caplog.text


@pytest.mark.parametrize("host", ["127.0.0.2", "192.0.2.1"])
async def test_loopback_listener_that_advertises_an_outside_address_is_reported(bound, caplog, host):
    await bound(Address("127.0.0.1", 0), Address(host, 7000))
    assert ("other machines cannot reach" in caplog.text) == (host == "192.0.2.1")


async def test_each_usable_advertised_address_is_published_once_and_in_order(bound):
    given = [parse_address(each, default_port=0) for each in ("127.0.0.3:5", "::", "127.0.0.2", "127.0.0.2")]
    endpoint = await bound(Address("127.0.0.1", 0), *given)
    assert endpoint.advertised_addresses() == [given[0], Address("127.0.0.2", endpoint.address.port)]
