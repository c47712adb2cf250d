"""The guard for outbound connections: which destinations it permits and connects to.

Resolvers and connectors are fakes, so no test opens a socket.
"""

import asyncio
import socket
from ipaddress import ip_address

import pytest
from virtual_time import in_virtual_time

from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.services.outbound.core.addresses import parse_ip_literal, special_range_of
from wetware.services.outbound.core.destinations import AllowList, Destination, NotPermittedError
from wetware.services.outbound.core.hosts import normalize_host
from wetware.services.outbound.dialer import Dialer

PUBLIC = "93.184.216.34"
PUBLIC6 = "2606:2800:21f:cb07:6820:80da:af6b:8b2c"


def allow(*entries, ports=(80, 443)):
    return AllowList(tuple(Destination.parse(entry, ports) for entry in entries))


# --- addresses ---
@pytest.mark.parametrize(
    "address",
    [
        *("0.0.0.0", "0.1.2.3", "10.0.0.1", "100.64.0.1", "100.100.100.200", "127.0.0.1", "127.255.0.9"),
        *("168.63.129.16", "169.254.169.254", "172.16.0.1", "172.31.255.255", "192.0.0.192", "192.0.2.1"),
        *("192.88.99.1", "192.168.1.1", "198.18.0.1", "198.19.255.255", "198.51.100.7", "203.0.113.9"),
        *("224.0.0.1", "239.255.255.255", "240.0.0.1", "255.255.255.255"),
        *("::", "::1", "::2", "fc00::1", "fd00:ec2::254", "fe80::1", "fec0::1", "ff02::1", "100::1"),
        *("2001:db8::1", "2001::1", "2001:10::1", "2002:7f00:1::", "3fff::1", "64:ff9b:1::1", "4000::1"),
    ],
)
def test_special_addresses_are_recognized(address):
    assert special_range_of(ip_address(address))


@pytest.mark.parametrize("address", [PUBLIC, PUBLIC6, "1.1.1.1", "172.32.0.1", "100.128.0.1", "2001:4860::8"])
def test_public_addresses_are_in_no_special_purpose_range(address):
    assert special_range_of(ip_address(address)) == ""


@pytest.mark.parametrize("prefix", ["::ffff:", "64:ff9b::"])
def test_embedded_ipv4_address_is_checked(prefix):
    assert special_range_of(ip_address(f"{prefix}127.0.0.1")) == "loopback"
    assert special_range_of(ip_address(f"{prefix}169.254.169.254")) == "link-local"
    assert special_range_of(ip_address(f"{prefix}{PUBLIC}")) == ""
    assert special_range_of(ip_address("::127.0.0.1"))  # the deprecated IPv4-compatible form


# --- names ---
@pytest.mark.parametrize(
    ("text", "form"),
    [
        ("Example.ORG", "example.org"),
        ("example.org.", "example.org"),
        ("bücher.example", "xn--bcher-kva.example"),
        ("BÜCHER.example", "xn--bcher-kva.example"),
        ("\uff45xample.org", "example.org"),
        ("faß.example", "xn--fa-hia.example"),
        ("☕.example", "xn--53h.example"),
        ("i♥.BÜCHER.example", "xn--i-n3p.xn--bcher-kva.example"),
        ("_srv.example.org", "_srv.example.org"),
        ("127.0.0.1", "127.0.0.1"),
        ("[::1]", "::1"),
        ("0:0:0:0:0:0:0:1", "::1"),
        ("[::ffff:127.0.0.1]", "127.0.0.1"),
        ("127\u30020\u30020\u30021", "127.0.0.1"),
    ],
)
def test_host_names_are_normalized(text, form):
    assert normalize_host(text) == form


@pytest.mark.parametrize(
    "text",
    ["127.1", "2130706433", "0x7f.0.0.1", "0x7f000001", "0177.0.0.1", "127.0.0.01", "1.2.3.4.5", "a.0x"],
)
def test_nonstandard_address_notation_is_rejected(text):
    with pytest.raises(LocalError, match="non-standard notation"):
        normalize_host(text)


@pytest.mark.parametrize(
    "text",
    [
        *("", ".", "a..b", "a b", "a/b", "a@b", "a%2eb", "-a.b", "a" * 64, "a." * 127 + "b", "[1.2.3.4]"),
        *("fe80::1%eth0", "[::1", "a\n.b", "a\0b", "a:80", "☃\u200d.example.."),
    ],
)
def test_invalid_host_name_is_rejected(text):
    with pytest.raises(LocalError, match="invalid host name"):
        normalize_host(text)


# --- allow-lists ---
def test_only_granted_destinations_are_allowed():
    allowed = allow("example.org", "*.site.test", "other.org:8080", "any.org:*")
    for host, port in [
        ("example.org", 80),
        ("EXAMPLE.org.", 443),
        ("a.site.test", 80),
        ("a.b.site.test", 80),
        ("other.org", 8080),
        ("any.org", 22),
    ]:
        assert allowed.find(host, port).port == port
    for host, port in [
        ("example.org", 22),
        ("www.example.org", 80),
        ("example.org.evil.test", 80),
        ("site.test", 80),
        ("evilsite.test", 80),
        ("other.org", 80),
        ("127.0.0.1", 80),
        ("localhost", 80),
    ]:
        with pytest.raises(NotPermittedError, match=r"was not granted; granted: example\.org:80,443"):
            allowed.find(host, port)


def test_wildcard_allows_only_public_hosts():
    allowed = allow("*")
    assert allowed.find("example.org", 80).addresses == ()
    assert allowed.find(PUBLIC, 80).addresses == ()  # not listed, so the dialer checks it
    for host in ("localhost", "127.0.0.1", "[::1]", "169.254.169.254", "[::ffff:10.0.0.1]"):
        with pytest.raises(NotPermittedError):
            allowed.find(host, 80)


def test_special_address_is_allowed_when_granted_explicitly():
    allowed = allow("127.0.0.1:8080", "localhost:8081", "*.site.test=10.1.2.3:9000", "[fd00::1]")
    assert allowed.find("127.0.0.1", 8080).addresses == (ip_address("127.0.0.1"),)
    assert allowed.find("[::ffff:127.0.0.1]", 8080).addresses == (ip_address("127.0.0.1"),)
    assert {str(address) for address in allowed.find("localhost", 8081).addresses} == {"127.0.0.1", "::1"}
    route = allowed.find("a.site.test", 443)
    assert (route.addresses, route.port) == ((ip_address("10.1.2.3"),), 9000)
    assert allowed.find("fd00::1", 80).addresses == (ip_address("fd00::1"),)


def test_most_specific_host_pattern_determines_the_address():
    allowed = allow("*=127.0.0.1", "*.site.test=127.0.0.2", "*.b.site.test=127.0.0.3", "site.test")
    for host, address in [
        ("x.org", "127.0.0.1"),
        ("a.site.test", "127.0.0.2"),
        ("a.b.site.test", "127.0.0.3"),
    ]:
        assert allowed.find(host, 80).addresses == (ip_address(address),)
    assert allowed.find("site.test", 80).addresses == ()


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("https://example.org", "not a URL"),
        ("example.org/path", "not a URL"),
        ("::1", "in brackets"),
        ("example.org:http", "invalid port"),
        ("example.org:0", "invalid port"),
        ("example.org:65536", "invalid port"),
        ("example.org=other.org", "an IP address"),
        ("example.org=127.1", "an IP address"),
        ("*.127.0.0.1", "wildcard cannot be used with an IP address"),
        ("*.*.org", "invalid host name"),
        ("", "invalid host name"),
        ("a:1:2", "HOST or HOST:PORT"),
    ],
)
def test_malformed_allowlist_entry_is_rejected(text, problem):
    with pytest.raises(LocalError, match=problem):
        Destination.parse(text, (80,))


def test_allowlist_entry_without_a_port_is_rejected_if_there_is_no_default_port():
    with pytest.raises(LocalError, match="has no port"):
        Destination.parse("example.org")


# --- connecting ---
class Outside:
    """A resolver and a connector that record their calls."""

    def __init__(self, *answers, refuse=(), discovery=("192.0.0.170",)):
        self.discovery = discovery
        self.answers = list(answers)
        self.refuse = refuse
        self.asked = []
        self.connected = []
        self.dialer = Dialer(self.resolve, self.connect, lambda address: str(address) == "203.1.1.1")

    async def resolve(self, host, port):
        if host == "ipv4only.arpa.":
            return self.discovery
        self.asked.append(host)
        return self.answers.pop(0)

    async def connect(self, address, port):
        self.connected.append((address, port))
        if address in self.refuse:
            raise ConnectionRefusedError(111, "Connection refused")
        return f"socket to {address}"


async def test_dns_rebinding_is_refused():
    """The checked address is the one connected to, and each connection resolves and checks again."""
    outside = Outside([PUBLIC], ["127.0.0.1"])
    route = allow("example.org").find("example.org", 80)
    assert await outside.dialer.open(route) == f"socket to {PUBLIC}"
    with pytest.raises(NotPermittedError, match=r"127\.0\.0\.1 is loopback"):
        await outside.dialer.open(route)
    assert outside.connected == [(PUBLIC, 80)]


@pytest.mark.parametrize(
    "address",
    [
        "127.0.0.1",
        "::ffff:10.0.0.1",
        "64:ff9b::a9fe:a9fe",
        "fe80::1%eth0",
        "169.254.169.254",
        "0.0.0.0",
        "203.1.1.1",
    ],
)
async def test_special_addresses_from_dns_are_skipped(address):
    outside = Outside([address], [address, PUBLIC])
    route = allow("*").find("example.org", 80)
    with pytest.raises(NotPermittedError, match=r"example.org=ADDRESS"):
        await outside.dialer.open(route)
    await outside.dialer.open(route)
    assert outside.connected == [(PUBLIC, 80)]


@pytest.mark.guarantee("environment-and-network")
@pytest.mark.parametrize(
    "own",
    [
        "203.1.1.1",
        "::ffff:203.1.1.1",
        "64:ff9b::203.1.1.1",
        "::203.1.1.1",
        "2002:cb01:101::",
        "2001::34fe:fefe",
    ],
)
async def test_wildcard_does_not_reach_this_machine_by_any_form_of_its_address(own):
    outside = Outside([own])
    for host in (own, "own.test"):
        with pytest.raises(NotPermittedError):
            await outside.dialer.open(allow("*").find(host, 80))
    for host in (PUBLIC, "203.1.1.1"):
        await outside.dialer.open(allow("*", "203.1.1.1").find(host, 80))
    assert (outside.asked, outside.connected) == (["own.test"], [(PUBLIC, 80), ("203.1.1.1", 80)])


@pytest.mark.guarantee("environment-and-network")
@pytest.mark.parametrize(
    "layout",
    [
        "2600:1:{}{}:{}{}::",
        "2600:1:1{}:{}{}:{}::",
        "2600:1:1:{}{}:{}:{}00::",
        "2600:1:1:1{}:{}:{}{}::",
        "2600:1:1:1:{}:{}{}:{}00:0",
        "2600:1:1:1:0:1:{}{}:{}{}",
    ],
)
async def test_address_behind_a_custom_nat64_prefix_is_checked_as_ipv4(layout):
    def translated(ipv4):
        return str(ip_address(layout.format(*ip_address(ipv4).packed.hex(" ").split())))

    outside = Outside([translated("10.0.0.1")], discovery=["192.0.0.170", translated("192.0.0.170")])
    for host in ("inner.test", translated("192.168.1.1"), translated("203.1.1.1")):
        with pytest.raises(NotPermittedError, match=r"is private|of this machine"):
            await outside.dialer.open(allow("*").find(host, 80))
    permitted = [translated(PUBLIC), PUBLIC6, translated("10.0.0.1")]
    for host in permitted:
        await outside.dialer.open(allow("*", f"[{permitted[-1]}]").find(host, 80))
    assert outside.connected == [(host, 80) for host in permitted]


@in_virtual_time
async def test_resolver_that_ignores_the_nat64_name_gets_one_lookup_at_a_time_and_delays_only_the_first():
    loop, outside, lookups = asyncio.get_running_loop(), Outside(), []

    async def resolve(host, port):
        if host == "site.test":
            return [PUBLIC6, PUBLIC]
        lookups.append(loop.time())
        await asyncio.sleep(10)
        raise RemoteError("no response")

    dialer = Dialer(resolve, outside.connect, lambda _: False)
    for _ in range(20):
        await dialer.open(allow("*").find("site.test", 80))
    assert (lookups, set(outside.connected)) == ([0], {(PUBLIC, 80)})
    await asyncio.sleep(60)
    await dialer.open(allow("*").find(PUBLIC6, 80), seconds=1)
    assert len(lookups) == 2


async def test_grants_share_the_lookup_of_the_nat64_prefix(monkeypatch):
    lookups = []
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *_: lookups.append(host) or [])
    for _ in range(3):
        await Dialer(connect=Outside().connect, is_own=lambda _: False).open(allow("*").find(PUBLIC6, 80))
    assert lookups == ["ipv4only.arpa."]


@pytest.mark.parametrize("name", ["é" * 64, "é" * 2000, ".".join(["é" * 60] * 5)], ids=len)
def test_long_host_name_is_refused_before_it_is_encoded(name, monkeypatch):
    monkeypatch.setattr("encodings.punycode.punycode_encode", lambda _: pytest.fail("it was encoded"))
    with pytest.raises(LocalError, match="invalid host name"):
        normalize_host(name)


async def test_host_that_is_granted_with_a_fixed_address_is_not_looked_up_in_dns():
    outside = Outside()
    route = allow("*.site.test=127.0.0.1:8080").find("a.site.test", 80)
    assert await outside.dialer.open(route) == "socket to 127.0.0.1"
    assert (outside.asked, outside.connected) == ([], [("127.0.0.1", 8080)])


async def test_next_address_is_tried_if_a_connection_is_refused():
    outside = Outside([PUBLIC6, PUBLIC, PUBLIC], [PUBLIC], [], refuse={PUBLIC6})
    route = allow("example.org").find("example.org", 443)
    assert await outside.dialer.open(route) == f"socket to {PUBLIC}"
    outside.refuse = {PUBLIC}
    with pytest.raises(BrokenError, match="cannot be reached: Connection refused"):
        await outside.dialer.open(route)
    with pytest.raises(RemoteError, match="has no address"):
        await outside.dialer.open(route)


@pytest.mark.parametrize(("many", "one"), [("2600:9000::{}", PUBLIC), ("8.8.4.{}", PUBLIC6)])
async def test_dialer_tries_the_other_ip_version_right_after_the_first_address_fails(many, one):
    """The name has many addresses of a family that is unreachable here."""
    first = [many.format(number) for number in range(1, 12)]
    outside = Outside([*first, one], refuse=first)
    route = allow("example.org").find("example.org", 443)
    assert await outside.dialer.open(route) == f"socket to {one}"
    assert [address for address, _ in outside.connected] == [first[0], one]


async def test_unresponsive_address_times_out():
    async def never(address, port):
        await asyncio.Event().wait()

    dialer = Dialer(Outside([PUBLIC]).resolve, never, lambda _: False)
    with pytest.raises(BrokenError, match="timed out after"):
        await dialer.open(allow("example.org").find("example.org", 80), seconds=0.01)


def test_brackets_are_accepted_only_for_ipv6():
    assert parse_ip_literal("[::1]") == ip_address("::1")
    assert parse_ip_literal("[127.0.0.1]") is None
