"""What passes between a visitor and an application, and what a traffic token is. No test needs a sandbox."""

import base64

import pytest

from wetware.errors import LocalError
from wetware.gateway.page_headers import inward_headers, outward_headers
from wetware.services.http.core.response_parser import ResponseSyntaxError
from wetware.tokens.credentials import Credential
from wetware.tokens.templates import Template

BOX = "a" * 20


def inward(headers, *, behind_proxy=False):
    pairs = [(name.encode(), value.encode()) for name, value in headers.items()]
    scope = {"headers": pairs, "client": ("192.0.2.1", 5), "scheme": "http"}
    return {name.decode(): value.decode() for name, value in inward_headers(scope, behind_proxy=behind_proxy)}


def outward(*headers, is_private=False):
    return outward_headers(list(headers), has_length=True, is_private=is_private)


def test_application_gets_its_own_credentials_but_none_of_the_gateway():
    token = Credential.generate()
    own = {"authorization": "Bearer own", "x-api-key": "own", "x-access-token": "own", "cookie": "a=1"}
    assert own.items() <= inward(own).items()
    for secret in token.text, token.access_token(BOX), token.traffic_token(BOX):
        basic = "basic " + base64.b64encode(f"token:{secret}".encode()).decode()
        for value in secret, f"Bearer {secret}", basic:
            assert inward(dict.fromkeys([*own, "e2b-traffic-access-token", "other"], value)) == inward({})


def test_headers_that_connection_names_pass_in_neither_direction():
    assert inward({"connection": "close,\tX-Hop", "x-hop": "1", "http2-settings": "AAMA"}) == inward({})
    named = (b"Connection", b"X-A"), (b"connection", b"x-b , close"), (b"x-a", b"1"), (b"X-B", b"1")
    assert outward(*named) == outward()


def test_connection_cannot_remove_a_header_that_the_gateway_sets_or_relies_on():
    needed = {"host": "a", "x-forwarded-for": "10.0.0.1", "x-forwarded-proto": "https"}
    assert inward({"connection": ", ".join(needed), **needed}, behind_proxy=True) == needed
    length = b"content-length", b"1"
    naming = b"connection", b"content-length, cache-control, x-accel-buffering"
    assert outward(naming, length, is_private=True) == outward(length, is_private=True)


def test_only_a_proxy_can_state_the_address_of_a_visitor():
    claimed = {"x-forwarded-for": "10.0.0.1", "x-forwarded-proto": "https"}
    others = dict.fromkeys(["x-forwarded-host", "x_forwarded_for", "forwarded", "x-real-ip"], "10.0.0.2")
    assert inward(claimed | others) == {"x-forwarded-for": "192.0.2.1", "x-forwarded-proto": "http"}
    assert inward(claimed | others, behind_proxy=True) == claimed


def test_application_cannot_reach_its_neighbours_or_the_proxy_with_a_header():
    names = b"X-Accel-Redirect X-Accel-Buffering X-Sendfile Clear-Site-Data Alt-Svc Connection Upgrade"
    assert outward(*((name, b"x") for name in names.split())) == outward()
    cookie = b"Set-Cookie", b"a=1;DOMAIN = x.test; Path=/;\tdomain=y.test"
    assert outward(cookie)[0] == (b"set-cookie", b"a=1; Path=/")
    assert (b"cache-control", b"private") in outward((b"cache-control", b"max-age=9"), is_private=True)
    for invalid in [
        [(b"x-accel-redirect ", b"/")],
        [(b"a", b"\x01")],
        [(b"content-length", b"1"), (b"transfer-encoding", b"chunked")],
        [(b"content-length", b"+1")],
        [(b"transfer-encoding", b"gzip, chunked")],
    ]:
        with pytest.raises(ResponseSyntaxError):
            outward(*invalid)


def test_public_ports_is_not_taken_from_text():
    with pytest.raises(LocalError, match="use true or false"):
        Template.parse({"accounts": "all", "public_ports": "false"})


async def test_node_gives_a_traffic_token_only_the_ports_of_its_sandbox(gateway):
    node, token = gateway.node.features.tokens.service(), Credential.parse(gateway.token)
    traffic, access = token.traffic_token(BOX), token.access_token(BOX)
    for text in traffic, access:
        assert (await node.visit(None, text, BOX)).keys() == {"account", "methods", "ports"}
        assert await node.visit(None, text, "b" * 20) == {}
    for text in traffic, traffic.replace("wwt_", "wws_"):
        assert await node.open(None, text) == {}
    for text, sandbox in (gateway.token, BOX), (gateway.token, ""), ("", BOX), ("", ""):
        assert await node.visit(None, text, sandbox) == {}


async def test_host_name_of_a_page_reaches_no_route(gateway):
    traffic = Credential.parse(gateway.token).traffic_token(BOX)
    page = {"host": f"8000-{BOX}.localhost"}
    async with gateway.client() as http:
        for path in "/health", "/v2/sandboxes", "/files", "/openapi.json":
            assert (await http.get(path, headers=page)).status_code == 403
            answer = await http.get(path, headers={**page, "e2b-traffic-access-token": traffic})
            assert (answer.status_code, "sandbox was not found" in answer.text) == (502, True)
        by_header = await http.get(
            "/files?path=a", headers={"e2b-sandbox-id": BOX, "e2b-sandbox-port": "8000"}
        )
        assert (by_header.status_code, "PORT-ID.DOMAIN" in by_header.text) == (501, True)
        for host in "localhost", f"49983-{BOX}.localhost", f"8000-{'b' * 20}.localhost":
            answer = await http.get(
                "/v2/sandboxes", headers={"host": host, "origin": f"http://{page['host']}"}
            )
            assert (answer.status_code, "access-control-allow-origin" in answer.headers) == (403, False)
