"""`ww ui` has a browser origin of its own, and keeps its token out of the process list."""

import asyncio
import contextlib
import re
import socket
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from browser import NEEDS_BROWSER, opened
from http_client import Client

from wetware.cli.ui import _serve
from wetware.dashboard.origin import _localhost_addresses


@pytest.fixture
def ui(tmp_path, monkeypatch, capsys):
    """Run `ww ui --open`, and yield the browser's argument and the printed addresses."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "run"))
    monkeypatch.setenv("WW_DATA", str(tmp_path / "data"))

    @contextlib.asynccontextmanager
    async def run(listen="127.0.0.1:0"):
        loop = asyncio.get_running_loop()
        argument = loop.create_future()
        monkeypatch.setattr("webbrowser.open", partial(loop.call_soon_threadsafe, argument.set_result))
        options = {"peers": (), "ns": "ui", "cluster_key": None, "timeout": 60.0}
        async with asyncio.TaskGroup() as group:
            task = group.create_task(_serve(listen, True, False, options))
            yield await argument, *map(urlsplit, re.findall(r"http://\S+", capsys.readouterr().err))
            task.cancel()

    return run


def mode_and_text(url):
    path = Path(urlsplit(url).path)
    return (path.stat().st_mode & 0o777, path.read_text()) if path.exists() else None


@pytest.mark.guarantee("dashboard-token")
async def test_browser_gets_the_token_in_a_private_file(ui):
    async with ui() as (argument, _, page):
        mode, text = mode_and_text(argument)
        assert page.fragment not in argument
        assert mode == 0o600
        assert page.geturl() in text
    assert mode_and_text(argument) is None


@pytest.mark.guarantee("dashboard-token")
async def test_each_run_has_a_new_origin_and_scripts_keep_their_address(ui, monkeypatch):
    async with ui() as (_, plain, first):
        assert plain.hostname == "127.0.0.1"
        for name, status in ((plain.netloc, 200), (first.netloc, 200), (f"ww-0.localhost:{plain.port}", 421)):
            async with Client(f"http://{plain.netloc}") as client:
                client.name = name
                answer = await client.ask("/state", headers=[("authorization", f"Bearer {plain.fragment}")])
                assert answer.status == status
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    async with ui() as (_, second):
        assert second.hostname.endswith(".localhost")
        assert second.hostname != first.hostname


async def test_no_other_program_can_listen_at_the_origin(ui):
    with socket.create_server(("127.0.0.1", 0)) as application:
        port = application.getsockname()[1]
        async with ui(f"127.0.0.2:{port}") as (_, plain, page):
            assert plain.port == port != page.port
            for host in _localhost_addresses():
                with pytest.raises(OSError, match="in use"):
                    await asyncio.start_server(print, host, page.port)


@pytest.mark.slow
@NEEDS_BROWSER
async def test_browser_follows_the_file_to_the_page(ui, tmp_path):
    async with ui() as (argument, _, page), opened(argument, tmp_path / "browser") as browser:
        await browser.shows("No node runs here")
        assert await browser.run("location.host") == page.netloc
