"""The host adds a secret to granted requests, and the snippet never sees it."""

import logging

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from web_server import WebServer

from wetware import Http

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

SECRET = "Bearer kept-from-snippets"


@pytest.fixture
async def servers():
    async with WebServer({"/": "hello"}) as other:
        away = 302, {"Location": "http://other.test/"}, b""
        async with WebServer({"/": "hello", "/away": away, "/gone": (404, {}, b"")}) as site:
            yield site, other


@ISOLATED_TOO
async def test_secret_header_is_sent_only_to_its_configured_host(node, servers, caplog):
    site, other = servers
    http = Http(
        *(f"site.test={site.at}", f"other.test={other.at}"),
        secrets={"site.test:80": {"Authorization": SECRET}},
    )
    source = """
import gc, os, urllib.error, urllib.request
seen = []
for path in ("", "away", "gone"):
    request = urllib.request.Request("http://site.test/" + path, headers={"Authorization": "mine"})
    try:
        with urllib.request.urlopen(request) as response:
            seen += [response.read().decode(), str(response.headers)]
    except urllib.error.HTTPError as error:
        seen += [str(error), str(error.headers)]
seen += map(str, (dict(os.environ), [o for o in gc.get_objects() if type(o) is dict]))
print(seen)
urllib.request.urlopen("http://" + not_granted)
"""
    with caplog.at_level(logging.DEBUG):
        result = await node.run(source, http=http, values={"not_granted": other.at})
    assert "hello" in result.stdout
    assert "PermissionError" in result.stderr or "HTTP Error 403" in result.stderr
    assert [asked.headers.get("authorization") for asked in site.asked] == [SECRET] * 3
    assert [asked.headers.get("authorization") for asked in other.asked] == ["mine"]
    for told in (result.stdout, result.stderr, caplog.text, repr(http), repr(node.ps())):
        assert "kept-from-snippets" not in told
