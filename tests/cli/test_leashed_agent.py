"""An agent behind `ww mcp --leash`, whose user watches, approves and revokes its calls in the browser."""

import asyncio
import os
import re
import sys
from asyncio.subprocess import PIPE

import pytest
from browser import NEEDS_BROWSER, opened
from guests_fixtures import PYTHON_GUESTS
from ww_process import START, environment

pytest.importorskip("mcp")

from mcp import Client, StdioServerParameters
from mcp.client.stdio import stdio_client

pytestmark = [pytest.mark.slow, *PYTHON_GUESTS, NEEDS_BROWSER]

TOOLS = '''
class Mail:
    """The user's mail."""

    async def email(self, to: str, text: str) -> str:
        """Send an e-mail."""
        with open({sent!r}, "a") as file:
            file.write(to + "\\n")
        return "sent"
'''
RULES = """
[mail]
object = "tools.py:Mail"
max_calls = { email = 5 }
ask = true
"""


async def called(client, source):
    return (await client.call_tool("run_python", {"source": source})).structured_content


async def test_user_can_deny_a_call_of_an_agent_and_revoke_its_access_in_the_browser(tmp_path):
    sent = tmp_path / "sent"
    (tmp_path / "tools.py").write_text(TOOLS.format(sent=str(sent)))
    (tmp_path / "rules.toml").write_text(RULES)
    given = environment(WW_RUNTIME=str(tmp_path / "run"), WW_DATA=str(tmp_path / "data"))
    agent = StdioServerParameters(
        command=sys.executable, args=["-c", START, "mcp", "--leash", str(tmp_path / "rules.toml")], env=given
    )
    ui = await asyncio.create_subprocess_exec(sys.executable, "-c", START, "ui", env=given, stderr=PIPE)
    try:
        told = (await ui.stderr.readline()).decode()
        url = re.search(r"http://\S+", told).group()
        async with opened(url, tmp_path / "browser") as page, Client(stdio_client(agent)) as client:
            await page.shows("No node runs here")
            (tool,) = [each for each in (await client.list_tools()).tools if each.name == "run_python"]
            assert "await mail.email(to: str, text: str) -> str (Send an e-mail)" in tool.description
            several = "[await mail.email(f'{n}@site.test', '<img src=x>') for n in range(5)]"
            assert (await called(client, several))["value"] == str(["sent"] * 5)
            await page.shows(
                "Leashed capabilities", "email('4@site.test', '<img src=x>') -> 'sent'", ", process "
            )
            sixth = asyncio.ensure_future(called(client, "await mail.email('eve@site.test', 'Hello')"))
            await page.shows("Waiting for your approval", "email('eve@site.test', 'Hello')")
            if shots := os.environ.get("WW_TEST_SCREENSHOTS"):
                await page.pictures(shots)
            await page.run("document.querySelector('[aria-label^=No]').click()")
            assert "PermissionError: the user did not permit it" in (await sixth)["stderr"]
            await page.shows("refused: the user did not permit it")
            await page.run("document.getElementById('take-back').click()")
            await page.shows("Revoked.")
            assert "the capability was revoked" in (await called(client, several))["stderr"]
        assert len(sent.read_text().splitlines()) == 5
    finally:
        ui.terminate()
        await ui.wait()
