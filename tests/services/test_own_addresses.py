"""Recognising this machine's addresses, with mock sockets."""

import errno
from ipaddress import ip_address
from unittest.mock import MagicMock

import pytest

from wetware.errors import BrokenError
from wetware.services.outbound import dialer

ADDRESS = ip_address("192.0.2.2")
FOREIGN = OSError(errno.EADDRNOTAVAIL, "not available")


@pytest.fixture
def probe(monkeypatch):
    monkeypatch.setattr(dialer, "socket", MagicMock())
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
