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
    sockets = {"port": port, "client": client, "server": port.accept(events) if "server" in order else None}
    for name in order.split():
        assert sum(charges) > 0
        sockets[name].close(*[events] if name == "port" else [])
    assert sum(charges) == 0


@pytest.mark.guarantee("own-loopback")
def test_shared_port_wakes_each_holder_and_is_refunded_after_the_last():
    charges, address, wakers = [], ip_address("127.0.0.1"), [Mock(), Mock()]
    loopback = Loopback(Mock(charge_memory=lambda more: charges.append(more) or True))
    parent, child = (SocketEvents(each, loopback) for each in wakers)
    port = child.joins = loopback.bind(parent, address, 80)
    assert loopback.bind(child, address, 80) is port
    port.is_listening = True
    assert [port.is_ready(parent), port.is_ready(child)] == [False, False]
    client = loopback.connect(SocketEvents(None, loopback), (address, 1), (address, 80))
    server = port.accept(child)
    assert [port.is_ready(parent), server.reader.available(None)] == [False, None]
    client.writer.write(None, b"only for the child")
    assert [each.wake.call_count for each in wakers] == [1, 2]
    client.close()
    server.close()
    port.close(parent)
    assert sum(charges) > 0
    port.close(child)
    assert sum(charges) == 0
