"""Recognising this machine's addresses, with mock sockets and in a network namespace."""

import contextlib
import errno
from ipaddress import ip_address
from pathlib import Path
from unittest.mock import MagicMock

import pytest
from network_namespaces import Network, ip, unavailable_reason

from wetware.errors import BrokenError
from wetware.services.outbound import dialer

ADDRESS = ip_address("192.0.2.2")
FOREIGN = OSError(errno.EADDRNOTAVAIL, "not available")


@pytest.fixture
def probe(monkeypatch):
    monkeypatch.setattr(dialer, "socket", MagicMock())
    monkeypatch.setattr(dialer, "_has_local_route", lambda *_: False)
    made = dialer.socket.socket.return_value
    made.__enter__.return_value = made
    made.getsockname.return_value = ("192.0.2.1", 1)
    return made


@pytest.mark.parametrize(
    ("binds", "is_own"), [([None, FOREIGN], True), ([FOREIGN], False), ([None, None], False)]
)
def test_secondary_address_is_recognised_unless_every_address_can_be_bound(probe, binds, is_own):
    probe.bind.side_effect = binds
    assert dialer._is_local_address(ADDRESS) is is_own


def test_address_is_refused_if_no_port_is_free_for_the_check(probe):
    probe.connect.side_effect = BlockingIOError
    with pytest.raises(BrokenError, match="cannot be checked"):
        dialer._is_local_address(ADDRESS)


@pytest.mark.guarantee("environment-and-network")
@pytest.mark.slow
def test_secondary_addresses_and_local_ranges_are_recognised_under_nonlocal_bind(monkeypatch):
    if reason := unavailable_reason():
        pytest.skip(reason)

    def own(*addresses):
        return [each for each in addresses if dialer._is_local_address(ip_address(each))]

    with contextlib.closing(Network()) as network:
        [host] = network.add(1)
        ip("-n", host.name, "addr", "add", "10.77.0.9/24", "dev", "eth0")
        ip("-n", host.name, "addr", "add", "2001:db8::1/64", "dev", "eth0", "nodad")
        ip("-n", host.name, "route", "add", "local", "2001:db8:1::/64", "dev", "lo")
        with host.entered():
            for version in (4, 6):
                Path(f"/proc/sys/net/ipv{version}/ip_nonlocal_bind").write_text("1")
            assert own("2001:db8:1::5", "2001:db8::2", "2001:db8:2::5") == ["2001:db8:1::5"]
            for _ in ("with netlink", "without"):
                assert own(host.address, "10.77.0.9", "10.77.0.8", "10.78.0.1") == [host.address, "10.77.0.9"]
                monkeypatch.setattr(dialer, "_has_local_route", lambda *_: False)
