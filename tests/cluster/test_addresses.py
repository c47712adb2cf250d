import pytest

from wetware.cluster.net.addresses import Address, is_loopback, parse_address
from wetware.errors import LocalError


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("localhost:1", Address("localhost", 1)),
        ("10.0.0.1:8822", Address("10.0.0.1", 8822)),
        ("[::1]:0", Address("::1", 0)),
        (" node-7.example.com:65535 ", Address("node-7.example.com", 65535)),
        ("dns:nodes.example.com:7", Address("nodes.example.com", 7)),
        ("dns:53", Address("dns", 53)),
    ],
)
def test_address_is_parsed_and_can_be_parsed_again_after_formatting(text, address):
    assert parse_address(text) == address
    assert parse_address(str(address)) == address


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("10.0.0.1", Address("10.0.0.1", 5)),
        ("::1", Address("::1", 5)),
        ("[::1]", Address("::1", 5)),
        ("h:7", Address("h", 7)),
    ],
)
def test_default_port_is_applied(text, address):
    assert parse_address(text, default_port=5) == address


@pytest.mark.parametrize(
    "text",
    ["", ":", "host", "host:", ":1", "host:port", "host:65536", "host:-1", "::1", "[::1:1", "[]:1", "a b:1",
     "http://h:1", "h:\uff11", "h\n:1", "x" * 300 + ":1"],
)  # fmt: skip
def test_invalid_address_is_rejected(text):
    with pytest.raises(LocalError, match="invalid address"):
        parse_address(text)


def test_error_for_a_list_with_commas_says_how_to_give_several_addresses():
    with pytest.raises(LocalError, match="separate them with spaces"):
        parse_address("a:1,b:1")


def test_loopback_wildcard_and_numeric_addresses_are_classified():
    assert is_loopback("127.9.9.9")
    assert is_loopback("::1")
    assert is_loopback("localhost")
    assert not is_loopback("10.0.0.1")
    assert not is_loopback("127.0.0.1.example.com")
    assert Address("0.0.0.0", 1).is_wildcard
    assert Address("::", 1).is_wildcard
    assert not Address("name", 1).is_wildcard
    assert Address("10.0.0.1", 1).is_numeric
    assert not Address("name", 1).is_numeric
