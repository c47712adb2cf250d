"""The application in examples/serving, running the installed Starlette in a sandbox."""

import importlib.util
import json
import shutil
from pathlib import Path

import pytest
from browser import NEEDS_BROWSER, opened
from guests_fixtures import PYTHON_GUESTS
from http_client import get

import wetware
from wetware import Serve

EXAMPLE = Path(__file__).parent.parent.parent / "examples" / "serving" / "app.py"
PACKAGES = ("starlette", "anyio", "idna", "typing_extensions")

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """Provide the example, built by `ww build` with its packages from an index."""
    folder = tmp_path_factory.mktemp("serving") / "app"
    folder.mkdir()
    shutil.copy(EXAMPLE, folder / "__main__.py")
    for package in PACKAGES:
        found = importlib.util.find_spec(package)
        if found is None:
            pytest.skip(f"{package} is not installed: pip install starlette")
        origin = Path(found.origin)
        if origin.name == "__init__.py":
            shutil.copytree(origin.parent, folder / package, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(origin, folder)
    return folder


@pytest.fixture
async def url(program):
    async with wetware.Node() as node:
        process = await node.spawn(program, serve=Serve("127.0.0.1:0"), env={"GREETING": "hi"})
        assert await process.site.ready()
        yield process.site.address


async def test_example_server_gives_the_expected_response_on_each_route(url):
    said = json.loads((await get(url, "/hello?name=ada")).body)
    assert said == {"hello": "ada", "request": 1, "greeting": "hi"}
    assert (await get(url, "/upload", method="POST", body=b"x" * 500_000)).body == b'{"bytes":500000}'
    assert (await get(url, "/ticks")).body == b"".join(b"tick %d\n" % number for number in range(5))
    assert (await get(url, "/nothing")).status == 404
    assert (await get(url, "/hello", method="DELETE")).status == 405


@NEEDS_BROWSER
async def test_browser_shows_the_json_the_stream_and_the_websocket_reply_on_the_example_page(url, tmp_path):
    async with opened(url, tmp_path) as browser:
        await browser.shows("browser", "tick 4", "you said hi")
