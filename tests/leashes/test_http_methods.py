"""A leash's rule for an HTTP method applies however the program sends the request."""

import pytest
from web_server import WebServer

from wetware import Http, leash
from wetware.errors import LocalError, WetwareError

URL = "http://site.test/"


def deny(_call):
    return False


async def send(http, method):
    return (await http.client.request(request={"method": method, "url": URL})).response.status


@pytest.fixture
async def site():
    async with WebServer({"/": "hello"}) as web:
        yield Http(f"site.test={web.at}")


async def test_post_and_request_share_one_limit(site):
    http = leash(site, max_calls={"POST": 2})
    assert (await http.client.post(url=URL)).response.status == 200
    assert await send(http, "POST") == 200
    for method in ("POST", "post"):
        with pytest.raises(WetwareError, match="all 2 calls of POST"):
            await send(http, method)
    assert await send(http, "GET") == 200


async def test_lower_case_method_is_accepted_beside_request(site):
    assert await send(leash(site, max_calls={"POST": 1}, only=["post", "request"]), "POST") == 200


@pytest.mark.parametrize("rpc_method", ["post", "request"])
@pytest.mark.parametrize(
    ("rules", "allowed", "message"),
    [
        ({"max_calls": {"POST": 1}}, 1, "all 1 calls of POST"),
        ({"max_calls": {"request": 1}}, 1, "all 1 calls of request"),
        ({"ask": {"request": deny}}, 0, "did not permit it"),
        ({"only": ["GET"]}, 0, "POST was not granted"),
        ({"ask": {"request": lambda _: True, "POST": deny}}, 0, "did not permit it"),
        ({"ask": {"POST": deny}, "max_calls": {"request": 5}}, 0, "did not permit it"),
        ({"ask": {"POST": deny}, "max_calls": {"POST": 2, "request": 5}}, 2, "did not permit it"),
    ],
)
async def test_rules_allow_the_same_posts_through_each_rpc_method(site, rpc_method, rules, allowed, message):
    http = leash(site, **rules)

    async def post():
        if rpc_method == "request":
            return await send(http, "POST")
        return (await http.client.post(url=URL)).response.status

    assert [await post() for _ in range(allowed)] == [200] * allowed
    with pytest.raises(WetwareError, match=message):
        await post()


async def test_approver_for_request_decides_what_an_http_method_limit_does_not_cover(site):
    asked = []
    http = leash(site, max_calls={"POST": 2}, ask={"request": lambda call: asked.append(call) or True})
    for method, approvals in (("POST", 0), ("POST", 0), ("POST", 1), ("GET", 2)):
        assert await send(http, method) == 200
        assert len(asked) == approvals


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        ({"max_calls": {"PSOT": 1}}, "no method 'PSOT'.*POST"),
        ({"ask": ["PSOT"]}, "no method 'PSOT'"),
        ({"only": "GET"}, "must be a list"),
        ({"only": ["get"]}, "write 'GET'"),
        ({"max_calls": {"post": 1}}, "write 'POST'"),
        ({"ask": {"get": deny}, "only": ["GET"]}, "write 'GET'"),
    ],
)
def test_rule_that_would_not_match_its_http_method_is_rejected(rules, message):
    with pytest.raises(LocalError, match=message):
        leash(Http("site.test"), **rules)
