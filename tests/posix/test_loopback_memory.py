"""What a sandbox's root pays for its loopback."""

from ipaddress import ip_address
from unittest.mock import Mock

import pytest

from wetware.wasm.wasi2.loopback import Loopback, SocketEvents


@pytest.mark.parametrize("order", ["client server port", "port server client", "client port", "port client"])
def test_closing_everything_refunds_exactly_what_was_charged(order):
    charges, address = [], ip_address("127.0.0.1")
    root = Mock(charge_memory=lambda more: charges.append(more) or True)
    loopback = Loopback(root)
    events = SocketEvents(root, loopback)
    port = loopback.bind(events, address, 80)
    port.is_listening = True
    client = loopback.connect(events, (address, 1), (address, 80))
    client.writer.write(root, b"never read")
    sockets = {"port": port, "client": client, "server": port.accept() if "server" in order else None}
    for name in order.split():
        assert sum(charges) > 0
        sockets[name].close()
    assert sum(charges) == 0
